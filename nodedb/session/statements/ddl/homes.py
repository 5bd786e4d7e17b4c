"""Finds or creates the home of a database or a schema.

A home is created by an entry of the metadata log of its own, not by the transaction that needs it,
because that transaction may write rows there before it commits. A rollback leaves an empty home.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from cluster.ids import FIRST_DATA_GROUP
from cluster.membership.spreading import groups_with_rows
from cluster.metadata.command import CreateHome
from cluster.metadata.data import HOMES_VERSION
from nodedb.session.context.cluster_version import has_version, require_version
from sql.errors import ObjectNotInPrerequisiteState

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext


async def home_for(session: SessionContext, owner_id: int, *, is_required: bool) -> int:
    """Return the vshard of a database's or a schema's home; 0 if there cannot be homes yet."""
    node = session.node
    if is_required:
        require_version(node, HOMES_VERSION, "a table at home")
    if not has_version(node, HOMES_VERSION):
        return 0
    if not (cluster := node.metadata.cluster).home_of(owner_id):
        counts = Counter(home.group_id for home in cluster.homes)
        groups = sorted(groups_with_rows(cluster)) or [FIRST_DATA_GROUP]
        command = CreateHome(owner_id, min(groups, key=counts.__getitem__))
        if refusal := node.metadata.refusal(await node.propose_metadata(command)):
            raise ObjectNotInPrerequisiteState(refusal)
    return node.metadata.cluster.home_of(owner_id)
