"""Each process's background work for replication slots, once the cluster has had a slot.

It renews its sessions' holds. As a data group's leader it has the journal follow the slots, and
gives up those that keep too much. As a replica it removes what is below the journal's floor.
"""

from __future__ import annotations

import logging
from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.metadata.slots import needed_above
from nodedb.derived.feed.holds import ALL_DATABASES
from nodedb.kv.group import TIMESTAMP_MIN, DataGroup
from nodedb.kv.log_commands import KeepChanges, encode_log_command
from nodedb.runtime.errors import StorageError
from nodedb.runtime.supervised import SupervisedTask
from nodedb.txn.liveness.calls import in_background

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cluster.metadata.command import ReplicationSlot
    from cluster.metadata.state import ClusterState
    from nodedb.derived.feed.holds import SlotHolds
    from nodedb.derived.feed.source import JournalSource
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.replication.replicator import Replicator

_LOGGER: Final = logging.getLogger("nodedb.slots")
TICK_SECONDS: Final = 1.0
COLLECT_PAUSE_SECONDS: Final = 0.001


def begin_journal(replicator: Replicator, metadata: MetadataState, group: DataGroup) -> bool:
    """As a group's leader, switch on a journal that is due; tell whether the group may serve.

    A new slot waits for the journals of all groups. A new group has to wait for its own: a commit
    before that, such as one in a new home, would be a gap for the older slots (rule 190).

    Only the version counts. An older one may be on for a slot that is gone, with the entry that
    switches it off under way. A newer one would ignore this leader's entry.
    """
    cluster, group_id = metadata.cluster, group.group_id
    if group_id == FIRST_DATA_GROUP or group.last_timestamp > TIMESTAMP_MIN:
        return True
    if group_id not in cluster.groups:
        return False  # This process is behind, and may not know the older slots either.
    needed = needed_above(cluster)
    if needed is None or group.journal.version >= cluster.slots_version:
        return True
    if not any(isinstance(each, KeepChanges) for each in replicator.in_flight(group_id)):
        command = KeepChanges(cluster.slots_version, needed)
        replicator.propose(group_id, encode_log_command(command), command)
    return False


class SlotRetention:
    """``bytes_max()`` is what one group may keep, -1 for no limit.

    ``idle_seconds_max()`` is for how long a slot may go unused, 0 for ever.
    """

    def __init__(
        self,
        source: JournalSource,
        holds: SlotHolds,
        bytes_max: Callable[[], int],
        idle_seconds_max: Callable[[], int],
    ) -> None:
        self._metadata = source.metadata
        self._transactions = source.transactions
        self._replicator = source.transactions.replicator
        self._timers = source.transactions.timers
        self._holds = holds
        self._bytes_max = bytes_max
        self._idle_seconds_max = idle_seconds_max
        self._version = 0
        self._busy: set[tuple[str, int]] = set()
        """What is under way, and for which group."""
        self._task = SupervisedTask(
            self._timers, "replication slots", self._tick, period=TICK_SECONDS
        )
        self._observe(self._metadata.cluster)
        self._metadata.on_cluster_change.append(self._observe)

    def _observe(self, cluster: ClusterState) -> None:
        if cluster.slots_version != self._version:
            self._timers.soon(self._look if self._version else self._task.run_now)
            self._version = cluster.slots_version

    def _tick(self) -> None:
        for hold in list(self._holds.held.values()):
            if not hold.is_renewing:
                in_background(self._timers, "slot retention", self._holds.renew(hold))
        self._look()

    def _look(self) -> None:
        for group_id, replica in list(self._replicator.replicas.items()):
            if not replica.is_readable:
                continue
            group = replica.machine
            if isinstance(group, DataGroup):
                self._begin("collect", group_id, partial(self._collect, group))
                if replica.core.is_leader:
                    self._begin("lead", group_id, partial(self._lead, group))
            elif group_id == METADATA_GROUP and replica.core.is_leader:
                self._begin("lead", group_id, self._lead_metadata)

    def _begin(self, kind: str, group_id: int, work: Callable[[], Awaitable[None]]) -> None:
        async def run() -> None:
            try:
                await work()
            except StorageError:
                pass  # The engine is closed, or has failed: the node stops.
            finally:
                self._busy.discard((kind, group_id))

        if (kind, group_id) not in self._busy:
            self._busy.add((kind, group_id))
            in_background(self._timers, "slot retention", run())

    def _is_open(self, group: DataGroup) -> bool:
        replica = self._replicator.replicas.get(group.group_id)
        return replica is not None and replica.machine is group and replica.is_readable

    async def _collect(self, group: DataGroup) -> None:
        while self._is_open(group):
            await group.journal.await_unneeded()
            if not (self._is_open(group) and (byte_count := group.journal.collect())):
                return
            self._replicator.note_local_change(byte_count)
            await self._transactions.pause(COLLECT_PAUSE_SECONDS)

    async def _lead(self, group: DataGroup) -> None:
        journal = group.journal
        while self._is_open(group):
            cluster = self._metadata.cluster
            version, needed = cluster.slots_version, needed_above(cluster)
            if version < journal.version or (needed is None and not journal.is_on):
                return
            if version == journal.version and not journal.has_entries(journal.floor, needed or 0):
                break
            command = KeepChanges(version, needed)
            await self._replicator.propose(group.group_id, encode_log_command(command), command)
            self._begin("collect", group.group_id, partial(self._collect, group))
            if version == self._metadata.cluster.slots_version:
                break
        needed = needed_above(self._metadata.cluster)
        if needed and self._is_open(group) and not journal.has_entries(0, needed):
            await self._limit(journal.byte_count, needed)

    async def _lead_metadata(self) -> None:
        for name in list(self._metadata.cluster.slots):
            await self._holds.change(
                name, self._expired
            )  # It drops what nobody sees any more, too.
        past, needed = self._metadata.past, needed_above(self._metadata.cluster)
        if needed and not past.has_any_up_to(needed):
            await self._limit(past.byte_count, needed)

    def _expired(self, slot: ReplicationSlot | None) -> ReplicationSlot | None:
        """Give up a slot that was idle for too long. An archive reads its slot without a hold."""
        if slot is None or slot.is_lost or slot.process_id or slot.database_id == ALL_DATABASES:
            return slot
        if not 0 < self._idle_seconds_max() < self._holds.unchanged_seconds(slot):
            return slot
        _LOGGER.warning('invalidating slot "%s": idle_replication_slot_timeout is over', slot.name)
        return replace(slot, is_lost="idle")

    async def _limit(self, byte_count: int, needed: int) -> None:
        """Give up the slots that are furthest behind, if what is kept for them is too much."""
        if not 0 <= self._bytes_max() < byte_count:
            return

        def lost(slot: ReplicationSlot | None) -> ReplicationSlot | None:
            if slot is None or slot.is_lost or slot.confirmed != needed:
                return slot
            _LOGGER.warning(
                'invalidating slot "%s": %d bytes of changes exceed max_slot_wal_keep_size',
                slot.name,
                byte_count,
            )
            return replace(slot, is_lost=True)

        for name in list(self._metadata.cluster.slots):
            await self._holds.change(name, lost)
