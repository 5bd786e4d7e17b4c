"""Sending and receiving Raft snapshots, for a replica that needs entries which the log has dropped.

The leader offers a snapshot over a stream of the transport, and the receiver answers how much of it
has already arrived. The remaining chunks follow, and the receiver confirms when it has installed
them. Either side may fail at any point. A transfer can be resumed while the leader's reader is
open, and a partly received snapshot is never used (PROTOCOL rule 63).

A chunk of up to 4 MiB is sent in parts that fit the stream. Each part begins with a byte that is 1
if more of the chunk follows.
"""

from __future__ import annotations

import asyncio
import logging
from collections import Counter
from typing import TYPE_CHECKING, Final

from cluster.transport.api import RemoteError, TransportError
from cluster.transport.methods import SNAPSHOT
from nodedb.kv.replication.applier import ROOM_SECONDS
from nodedb.runtime.errors import DamagedValue, MapFull, StorageFull, TooManySnapshots
from nodedb.runtime.tasks import loop_result
from nodedb.storage.snapshot_format import (
    SnapshotError,
    SnapshotRefused,
    decode_chunk,
    decode_offer,
    decode_resume_point,
    encode_chunk,
    encode_offer,
    encode_resume_point,
)
from nodedb.storage.snapshot_install import SnapshotLoad

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.transport.api import Peer, Stream, Transport
    from nodedb.kv.replication.replica import Replica
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.runtime.clock import Clock
    from nodedb.runtime.tasks import BackgroundTasks
    from nodedb.storage.engine import Engine
    from nodedb.storage.snapshot_receive import SnapshotInbox, SnapshotReceiver
    from nodedb.storage.snapshot_source import SnapshotReader, SnapshotSources

_LOGGER: Final = logging.getLogger("nodedb.snapshots")
PART_BYTES: Final = 512 * 1024
INSTALLED: Final = b"installed"
_FAILURES: Final = (
    TransportError,
    SnapshotError,
    StorageFull,
    MapFull,
    TooManySnapshots,
    DamagedValue,
)
COLLECT_SECONDS: Final = 60.0
READERS_SECONDS: Final = 5.0
TRIMMED_BYTES: Final = 64 * 1024
"""One step of removal counts as this many bytes towards the next commit, which frees its pages."""


class SnapshotTransfers:
    """Sends snapshots of the groups led here, receives those of the others."""

    def __init__(
        self,
        *,
        replicator: Replicator,
        engine: Engine,
        sources: SnapshotSources,
        inbox: SnapshotInbox,
        transport: Transport,
        tasks: BackgroundTasks,
        clock: Clock,
        address_of: Callable[[int], str | None],
        reload: Callable[[int], None],
    ) -> None:
        """Wire it up. ``reload(group_id)`` makes a group's state machine read its state again."""
        self._replicator = replicator
        self._engine = engine
        self._sources = sources
        self._inbox = inbox
        self._transport = transport
        self._tasks = tasks
        self._clock = clock
        self._address_of = address_of
        self._reload = reload
        self.is_lost: Callable[[DamagedValue], bool] = lambda _damage: False
        """Tells whether a snapshot may name a damaged value as lost, because no replica has it."""
        self.on_offer: Callable[[], None] = lambda: None
        """Called before a snapshot begins to arrive."""
        self.receiving: Counter[int] = Counter()
        """How many snapshots of each group are arriving or being installed."""
        self._sending: Counter[int] = Counter()
        self.sent_count = 0
        self.received_count = 0
        self.failed_count = 0
        self.sent_bytes = 0

    def attach(self) -> None:
        """Start receiving snapshots, and removing what abandoned transfers have left."""
        self._transport.on_stream(SNAPSHOT, self._on_offer)
        self._collect()
        self._tasks.repeat("collect snapshots", COLLECT_SECONDS, self._collect)
        self._tasks.repeat("close snapshots", READERS_SECONDS, self._close_readers)

    def _close_readers(self) -> None:
        """Close readers that have long been idle: they keep the engine from reusing pages."""
        self._sources.collect(self._clock.monotonic())
        if self._engine.trim_dropped(1):
            self._tasks.start("free old rows", self._trim())

    def forget(self, group_id: int) -> None:
        """Close a group's open snapshot, and free the disk space of a removed replica."""
        self._sources.forget(group_id)
        self._tasks.start("free old rows", self._trim())

    def _collect(self) -> None:
        self._inbox.collect(self._clock.wall_us() / 1_000_000)
        while self._inbox.trim():
            pass

    # Sending

    def start(self, group_id: int, node_id: int) -> None:
        """Send a snapshot in the background; the replicator learns how it ended."""
        self._tasks.start(
            "sending a snapshot",
            self._send(self._replicator.replicas[group_id], node_id),
        )

    async def _send(self, replica: Replica, node_id: int) -> None:
        group_id = replica.group_id
        index = 0
        is_installed = False
        try:
            await self._between_entries(replica, commits=True)
            _require_sound(replica)
            progress = replica.core.progress.get(node_id)
            requested = 0 if progress is None else progress.requested_index
            reader = self._sources.open(
                group_id,
                index_min=max(replica.log.first_index() - 1, requested),
                now=self._clock.monotonic(),
            )
            index, reader.is_lost = reader.header.index, self.is_lost
            self._replicator.retention.hold(group_id, index)
            self._sending[group_id] += 1
            try:
                await self._transfer(replica, reader, node_id)
            finally:
                self._replicator.retention.release(group_id, index)
                self._sending[group_id] -= 1
                if not (self._sending[group_id] or self._replicator.retention.kept_bytes_max):
                    # Under an open reader each commit takes new pages, of a reserve that is short.
                    self._sources.forget(group_id)
            is_installed = True
            self.sent_count += 1
            _LOGGER.info(
                "group %d: node %d has installed the snapshot at index %d",
                *(group_id, node_id, index),
                extra={"group": group_id},
            )
        except _FAILURES as error:
            self.failed_count += 1
            _LOGGER.warning(
                "group %d: no snapshot for node %d: %s",
                *(group_id, node_id, error),
                extra={"group": group_id},
            )
        finally:
            if self._replicator.replicas.get(group_id) is replica:
                self._replicator.on_snapshot_result(group_id, node_id, index, ok=is_installed)

    async def _transfer(self, replica: Replica, reader: SnapshotReader, node_id: int) -> None:
        address = self._address_of(node_id)
        if address is None:
            raise SnapshotRefused(f"no address of node {node_id} is known")
        stream = await self._transport.open_stream(address, SNAPSHOT, encode_offer(reader.offer))
        try:
            number = reader.resume(decode_resume_point(await _received(stream)))
            while reader.chunk_count is None or number < reader.chunk_count:
                _require_sound(replica)
                fetching = reader.fetched_chunk(number, self._clock.monotonic())
                chunk = encode_chunk(await loop_result(fetching))
                _require_sound(replica)
                for start in range(0, len(chunk), PART_BYTES):
                    part = chunk[start : start + PART_BYTES]
                    follows = start + len(part) < len(chunk)
                    await stream.send(bytes((follows,)) + part)
                self.sent_bytes += len(chunk)
                number += 1
                await asyncio.sleep(0)
            stream.finish()
            if await _received(stream) != INSTALLED:
                raise SnapshotRefused("the receiver did not install the snapshot")
        except BaseException as error:
            stream.abort(str(error))
            raise

    # Receiving

    async def _on_offer(self, peer: Peer, payload: bytes, stream: Stream) -> None:
        """Receive and install a snapshot, or tell the sender why not.

        A refusal is routine: for example, a new leader's transfer displaces the old leader's.
        """
        try:
            await self._receive(peer, payload, stream)
        except (SnapshotError, StorageFull, MapFull) as error:
            _LOGGER.warning("no snapshot from node %d: %s", peer.node_id, error)
            raise RemoteError("", str(error)) from error

    async def _receive(self, peer: Peer, payload: bytes, stream: Stream) -> None:
        offer = decode_offer(payload)
        replica = self._replicator.replicas.get(offer.group_id)
        if replica is None or replica.core.is_leader:
            raise SnapshotRefused(f"group {offer.group_id} takes no snapshot here")
        receiver = self._inbox.begin(
            offer,
            applied_index=replica.superseded_index,
            wall_now=self._clock.wall_us() / 1_000_000,
        )
        self.on_offer()
        self.receiving[offer.group_id] += 1
        try:
            await stream.send(encode_resume_point(receiver.resume_point()))
            while not receiver.is_complete:
                receiver.accept(
                    decode_chunk(await _received_chunk(stream)), self._clock.wall_us() / 1_000_000
                )
            await self._install(replica, receiver)
        finally:
            self.receiving[offer.group_id] -= 1
        _LOGGER.info(
            "group %d: installed the snapshot at index %d from node %d",
            offer.group_id,
            offer.index,
            peer.node_id,
            extra={"group": offer.group_id},
        )
        await stream.send(INSTALLED)

    async def _install(self, replica: Replica, receiver: SnapshotReceiver) -> None:
        replicator, group_id = self._replicator, replica.group_id
        await self._between_entries(replica)
        if replica.is_installing:
            raise SnapshotRefused(f"a snapshot of group {group_id} is being installed")
        replicator.begin_install(group_id)
        try:
            load = SnapshotLoad(self._engine, receiver)
            for byte_count in load.slices():
                replicator.note_local_change(byte_count)
                await self._give_way()
            await self._between_entries(replica, commits=True)
            if replica.core.is_leader:
                load.discard()
                raise SnapshotRefused(f"this node leads group {group_id} by now")
            installed = load.switch(is_repair=replica.withdrawal is not None)
        except BaseException:
            replicator.cancel_install(group_id)
            raise
        self._sources.forget(group_id)
        self._reload(group_id)
        replicator.finish_install(group_id, installed.index, installed.term)
        self.received_count += 1
        await self._trim()

    async def _trim(self) -> None:
        """Remove the received file and the old state, one step in each event-loop iteration."""
        engine = self._engine
        while self._inbox.trim() or engine.trim_dropped(await loop_result(engine.await_dropped())):
            self._replicator.note_local_change(TRIMMED_BYTES)
            await self._give_way()
        self._replicator.note_local_change(1)

    async def _give_way(self) -> None:
        """Let others run, and let the disk catch up."""
        await asyncio.sleep(0)
        while not self._replicator.applier.has_room:  # noqa: ASYNC110  it changes with time
            await asyncio.sleep(ROOM_SECONDS)

    async def _between_entries(self, replica: Replica, *, commits: bool = False) -> None:
        """Wait until no entry is partly applied, and until a caller that ``commits`` may do so.

        Raises SnapshotRefused if the replica is gone.
        """
        group_id, applier = replica.group_id, self._replicator.applier
        while True:
            if applier.is_amid_entry(group_id):
                await asyncio.sleep(0 if applier.has_room else ROOM_SECONDS)
            elif commits and not applier.may_stand_still():
                await asyncio.sleep(ROOM_SECONDS)
            else:
                break
        if self._replicator.replicas.get(group_id) is not replica:
            raise SnapshotRefused(f"the replica of group {group_id} is removed")


def _require_sound(replica: Replica) -> None:
    if replica.core.is_withdrawn:
        raise SnapshotRefused("this node's replica has withdrawn")


async def _received(stream: Stream) -> bytes:
    chunk = await stream.receive()
    if chunk is None:
        raise SnapshotRefused("the other side has ended the transfer")
    return chunk


async def _received_chunk(stream: Stream) -> bytes:
    parts = []
    while True:
        part = await _received(stream)
        parts.append(part[1:])
        if part[:1] != b"\1":
            return b"".join(parts)
