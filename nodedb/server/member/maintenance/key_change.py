"""Replacing the key of a node's certificate while the node runs.

Members refuse any key but the pinned one under a node's id, unless its certificate is valid for the
node's host. The node therefore first announces the new key over connections made with the old one,
and only then presents it. If the announcement fails, the old key stays in force.

The old connections stay open until the other members know the new key. A member that does not know
it would refuse the node, which may be the only one that can tell it.
"""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.metadata.command import NodeUpdate
from cluster.transport.api import TransportError
from nodedb.runtime.tasks import loop_result
from sql.errors import SqlError

if TYPE_CHECKING:
    from cluster.transport.credentials.driver import Credentials
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.server.member.member import ClusterMember

_LOGGER: Final = logging.getLogger("nodedb.member")
_LOOK_SECONDS: Final = 0.25
_LOOKS_MAX: Final = 120
"""A member that is unreachable for longer learns the key from the others."""


def is_new_key(member: ClusterMember, credentials: Credentials) -> bool:
    """Tell whether the credentials have another key than the one that this node uses now."""
    return member.transport.spki_pin != credentials.certificates[0].spki_pin


async def change_key(
    member: ClusterMember, metadata: MetadataState, credentials: Credentials
) -> None:
    """Record the new key in the metadata group, and then start presenting it."""
    record = metadata.cluster.nodes[member.node_id]
    known = {name: getattr(record, name) for name in NodeUpdate.__struct_fields__}
    pin = bytes.fromhex(credentials.certificates[0].spki_pin)
    update = msgspec.structs.replace(NodeUpdate(**known), spki_pin=pin)
    try:
        refusal = metadata.refusal(await loop_result(member.propose_metadata(update)))
    except (TransportError, SqlError) as error:
        refusal = str(error)
    if refusal:
        _LOGGER.error("this node keeps its old key, and will try again: %s", refusal)
        return
    member.transport.use(credentials)
    version = metadata.cluster.topology_version
    for _ in range(_LOOKS_MAX):
        if all(peer.topology_version >= version for peer in member.health.monitor.reports()):
            break
        await asyncio.sleep(_LOOK_SECONDS)
    member.transport.reintroduce()
    _LOGGER.info("this node has a new key, and the cluster knows it")
