"""The number by which monitors and subscribers tell one cluster from another."""

from __future__ import annotations

import hashlib
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext


def system_identifier(session: SessionContext) -> int:
    """Return a positive int8 that all nodes of a cluster share."""
    node = session.node
    digest = hashlib.sha256((node.cluster.cluster_id or node.store_cluster_id).encode()).digest()
    return int.from_bytes(digest[:8], "big") >> 1
