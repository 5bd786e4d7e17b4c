"""Fetches the value of one damaged key from the other replicas of its group.

Replicas are at different log indexes, so a peer answers with every version of the key that it has.
The asker's stored checksum then proves which of them, if any, is the one that it had.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.transport.api import RemoteError, TransportError
from cluster.transport.methods import VALUE_COPIES
from nodedb.kv.group import DataGroup
from nodedb.kv.versions.shared import filled, is_shortened
from nodedb.runtime.errors import DamagedValue
from nodedb.storage.snapshot_format import group_of_space

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.transport.api import Peer, Transport
    from nodedb.kv.replication.replica import Replica
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.storage.engine import Engine

ANSWER_SECONDS: Final = 2.0
VERSIONS_MAX: Final = 256
VERSION_BYTES_MAX: Final = 8 * 1024 * 1024
_TIMESTAMP_BYTES: Final = 8

Place = tuple[str, bytes]
"""A space and a key."""


class ValueCopies(msgspec.Struct, frozen=True, array_like=True):
    """A peer's answer. ``is_sound``: it knows of no damage at the key, nor to its whole replica."""

    values: list[bytes]
    is_sound: bool


_place: Final = msgspec.msgpack.Decoder(Place)
_copies: Final = msgspec.msgpack.Decoder(ValueCopies)


class ValueCalls:
    """Asks and answers. ``was_damaged(place)`` tells whether this process has met damage there."""

    def __init__(
        self,
        replicator: Replicator,
        engine: Engine,
        transport: Transport,
        address_of: Callable[[int], str | None],
        was_damaged: Callable[[Place], bool],
    ) -> None:
        self._replicator = replicator
        self._engine = engine
        self._transport = transport
        self._address_of = address_of
        self._was_damaged = was_damaged
        transport.on_call(VALUE_COPIES, self._on_call)

    async def ask_peers(self, replica: Replica, place: Place) -> list[ValueCopies | None]:
        """Return the answers of all other voters, with None for one that gives none."""
        peers = set(replica.core.configuration.voters) - {self._replicator.node_id}
        return await asyncio.gather(*(self._ask(peer, place) for peer in sorted(peers)))

    async def _ask(self, node_id: int, place: Place) -> ValueCopies | None:
        address = self._address_of(node_id)
        if address is None:
            return None
        payload = msgspec.msgpack.encode(place)
        try:
            return _copies.decode(
                await self._transport.call(address, VALUE_COPIES, payload, ANSWER_SECONDS)
            )
        except TransportError:
            return None

    async def _on_call(self, _peer: Peer, payload: bytes) -> bytes:
        place = _place.decode(payload)
        group_id = group_of_space(place[0])
        replica = None if group_id is None else self._replicator.replicas.get(group_id)
        if replica is None or place[0] not in self._engine.space_names():
            raise RemoteError("", "this node has no replica of that group")
        values: list[bytes] = []
        is_sound = replica.withdrawal is None or replica.withdrawal.is_usable
        try:
            self._gather(replica, place, values)
        except DamagedValue:
            is_sound = False
        return msgspec.msgpack.encode(
            ValueCopies(values, is_sound and not self._was_damaged(place))
        )

    def _gather(self, replica: Replica, place: Place, values: list[bytes]) -> None:
        """Add a key's value. A row's version may be the newest here or a replaced one."""
        (name, key), group = place, replica.machine
        if (value := self._engine.space(name).get(key)) is not None:
            values.append(value)
        if not isinstance(group, DataGroup):
            return
        if name == group.rows.name:
            end = key + b"\xff" * (_TIMESTAMP_BYTES + 1)
            room = VERSION_BYTES_MAX
            for old in group.history.scan_values(key, end, VERSIONS_MAX, VERSION_BYTES_MAX)[0]:
                # The asker's newest version is whole, although its values may be shared here.
                whole = filled(old, values[-1:]) if is_shortened(key, old) else old
                if whole is None or room <= 0:
                    break
                values.append(whole)
                room -= len(whole)
        elif name == group.history.name and value is None and len(key) > _TIMESTAMP_BYTES:
            values += filter(None, [group.rows.get(key[:-_TIMESTAMP_BYTES])])
