"""Tells the peers how much each writer may commit while this process's disk is overloaded.

A follower applies every row that its leader does, and any process may coordinate the writers. So a
limit goes to all of them, as a plain message that is repeated while it holds.
"""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.transport.methods import WRITE_LIMIT
from nodedb.kv.replication.write_throttle import WriteLimit

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.transport.api import Peer, Transport
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.replication.replicator import Replicator

_LOGGER: Final = logging.getLogger("nodedb.links")
_decode: Final = msgspec.msgpack.Decoder(WriteLimit).decode


def share_write_limits(
    replicator: Replicator,
    metadata: MetadataState,
    transport: Transport,
    address_of: Callable[[int], str | None],
) -> None:
    """Send this process's limits from now on, and obey those of its peers."""

    def send(limit: WriteLimit) -> None:
        payload = msgspec.msgpack.encode(limit)
        for node_id, record in metadata.cluster.nodes.items():
            is_peer = node_id != replicator.node_id and record.state != "decommissioned"
            if is_peer and (address := address_of(node_id)) is not None:
                transport.send(address, WRITE_LIMIT, payload)

    def receive(peer: Peer, payload: bytes) -> None:
        try:
            replicator.applier.throttle.take(peer.node_id, _decode(payload))
        except msgspec.MsgspecError as error:
            _LOGGER.warning("node %d's limit on writes cannot be read: %s", peer.node_id, error)

    replicator.applier.announce = send
    transport.on_message(WRITE_LIMIT, receive)
