"""The number by which monitors and subscribers tell one cluster from another."""

from __future__ import annotations

import hashlib
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext


class StoreIdentity(NamedTuple):
    """The cluster's id as the store has it. It is an attachment of the node.

    A standalone node has the id nowhere else, and keeps it when it bootstraps a cluster.
    """

    cluster_id: str = ""


def system_identifier(session: SessionContext) -> int:
    """Return a positive int8 that all nodes of a cluster share."""
    node = session.node
    cluster_id = node.cluster.cluster_id or node.attached.ensure(StoreIdentity).cluster_id
    digest = hashlib.sha256(cluster_id.encode()).digest()
    return int.from_bytes(digest[:8], "big") >> 1
