"""What a process uses to reach the data groups.

The router holds the routing table, the ``Coordinator`` that sends requests to the leaders, the
groups that this process can read directly, and the state of vshard moves. Every member of a cluster
has one.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Protocol

from cluster.ids import FIRST_DATA_GROUP
from cluster.metadata.oracle import pack_timestamp
from nodedb.kv.requests import request as r
from nodedb.runtime.waiter import Interrupts
from nodedb.txn.commit.decisions import Decisions
from nodedb.txn.groups.coordinator import PAUSE_SECONDS_MIN, REQUEST_SECONDS
from nodedb.txn.groups.local_groups import ColdKey, LocalGroups, NotLocal
from nodedb.txn.groups.refusals import unreachable
from nodedb.txn.participants import Level, Participants
from nodedb.txn.replicated.mirrors import Mirrors
from nodedb.txn.sharding.lock_claims import LockClaims
from nodedb.txn.sharding.relocation import Relocation
from nodedb.txn.snapshots.granting import Granting
from nodedb.txn.snapshots.local_snapshots import LocalSnapshots
from nodedb.txn.snapshots.replica_snapshots import ReplicaSnapshots

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence

    from nodedb.txn.commit.ordered_changes import OrderedChanges
    from nodedb.txn.groups.coordinator import Coordinator
    from nodedb.txn.groups.key_changes import KeyChanges
    from nodedb.txn.groups.routing import Routing
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.snapshots.readers import GroupReaders
    from nodedb.txn.snapshots.timestamp_batches import BatchedTimestamps
    from nodedb.txn.transaction import Transaction

RECENT_MS: Final = 5_000
"""Garbage collection keeps the versions of so recent a snapshot anyway."""
CLEAR_SECONDS: Final = 0.1
"""How long dropped storage is gathered before the groups are told of it."""
_READ_COMMITTED: Final = Level.READ_COMMITTED


class RoomCheck(Protocol):
    """Raises DiskFull (53100) unless so many bytes, by group, fit on the replicas' disks."""

    def __call__(self, needed: Mapping[int, int], *, is_deletion: bool) -> Awaitable[None]:
        """Ask all processes."""


class Router:
    """One process's router. ``has_lease()`` tells whether it is the metadata leader right now.

    ``may_keys_have_changed(table, since)`` asks the ``key_changes`` of all processes.
    """

    def __init__(
        self,
        running: RunningTransactions,
        coordinator: Coordinator,
        routing: Routing,
        local: LocalGroups,
        *,
        batches: BatchedTimestamps,
        readers: GroupReaders,
        flush_soon: Callable[[], None],
        ordered_changes: OrderedChanges,
        key_changes: KeyChanges,
        may_keys_have_changed: Callable[[bytes, int], Awaitable[bool]],
        require_room: RoomCheck,
        has_lease: Callable[[], bool],
    ) -> None:
        self.running = running
        self.coordinator = coordinator
        self.routing = routing
        self.local = local
        self.batches = batches
        self.ordered_changes = ordered_changes
        self.key_changes = key_changes
        self.may_keys_have_changed = may_keys_have_changed
        self.require_room = require_room
        self.has_lease = has_lease
        self.claims = LockClaims(running)
        self.decisions = Decisions(running, coordinator)
        self.relocation = Relocation(running, coordinator, routing, self.decisions)
        self.mirrors = Mirrors(running, coordinator, routing, local)
        current = self.mirrors.current
        self.snapshots = LocalSnapshots(coordinator, batches, routing, local, current)
        self.granting = Granting(coordinator, batches, routing, local, running.scheduler.note_grant)
        self.replica_snapshots = ReplicaSnapshots(
            coordinator, routing, local, readers, current, running.timers, flush_soon
        )
        self._dropped: list[bytes] = []
        local.route_by(routing)

    def participants_of(self, transaction: Transaction) -> Participants:
        """Return a transaction's state in the data groups, and create it if there is none yet.

        Its name stays 0 while the stock is empty, so that statements without rows need no oracle.
        """
        participants = transaction.participants
        if participants is None:
            participants = transaction.participants = Participants(
                self.coordinator, self.batches.take_name(), _READ_COMMITTED, self.local
            )
            participants.interrupts = transaction.interrupts
        elif not (participants.id and participants.epoch):
            participants.id = self.batches.take_name()  # It has done nothing yet.
        participants.epoch = transaction.epoch
        return participants

    def take_rowids(self, count: int) -> int:
        """Return the first of ``count`` row ids. Raises NotLocal if ``catch_up`` must get more."""
        if first := self.batches.take_rowids(count):
            return first
        raise NotLocal

    async def settle(self, start: bytes, end: bytes) -> None:
        """Wait until the local replica has all committed system rows of a range. Raises 57P03."""
        await self.batches.catch_up(Interrupts())
        # A scan makes the leader wait for the pending writes.
        await self.tell(FIRST_DATA_GROUP, r.Scan(start, end, self.batches.recent, 1))
        leaders = self.coordinator
        applied, _ = await leaders.until_served(FIRST_DATA_GROUP, r.AskApplied(), REQUEST_SECONDS)
        assert isinstance(applied, r.AppliedUpTo)
        deadline = leaders.now() + REQUEST_SECONDS
        replica = self.running.replicator.replicas[FIRST_DATA_GROUP]
        while replica.applied_index < applied.index or replica.core.is_withdrawn:
            if leaders.now() > deadline:
                raise unreachable(FIRST_DATA_GROUP, "this node's replica is behind")
            await leaders.pause(PAUSE_SECONDS_MIN)

    def is_deciding(self, transaction_id: int) -> bool:
        """Tell whether a catalog change or a move of this process is about to decide it."""
        is_moving = self.decisions.is_deciding(transaction_id)
        return is_moving or transaction_id in self.ordered_changes.deciding

    def is_local(self, vshard: int) -> bool:
        """Tell whether this process leads a vshard's group."""
        leader = self.local.leaders.get(self.routing.group_at(vshard))
        return leader is not None and leader.state.is_leading

    def newest(self, key: bytes, vshard: int) -> bytes | None:
        """Return a row's newest payload, without a timestamp (rules 0, 6). Raises NotLocal."""
        group = self.local.showing(self.routing.group_at(vshard), (key,))
        if group is None:
            raise NotLocal
        if group.cold.pages.may_miss and group.cold.rows.lacks_keys((key,)):
            raise ColdKey(group, key)
        return group.newest(key)

    def leave(self, transaction: Transaction) -> None:
        """Free what a transaction has locked at the leaders."""
        participants, transaction.participants = transaction.participants, None
        if participants is not None and (participants.asked or participants.lock_leases):
            self.coordinator.later(participants.rollback())

    def names_by_group(self) -> dict[int, tuple[int, ...]]:
        """Return the running transactions' names by the groups in which they have locks."""
        found: dict[int, list[int]] = {}
        for participants in (
            self.relocation.participants,
            *(each.participants for each in self.running.running()),
        ):
            if participants is not None:
                for group_id in participants.locked_groups:
                    found.setdefault(group_id, []).append(participants.id)
        return {group_id: tuple(names) for group_id, names in found.items()}

    def oldest_long_snapshot(self) -> int:
        """Return the oldest timestamp that is read at and no longer recent, 0 if there is none."""
        oldest = self.running.oldest_snapshot()
        recent = self.running.group.last_timestamp - pack_timestamp(RECENT_MS)
        return oldest if oldest < recent else 0

    def clear(self, prefixes: Sequence[bytes]) -> None:
        """Have all groups drop the storage that no descriptor refers to any more.

        Each group logs that request. If it left at once, the session's next statement would wait
        behind those flushes, and a series of drops would cause them again and again.
        """
        if prefixes:
            is_due = bool(self._dropped)
            self._dropped += prefixes
            if not is_due:
                self.coordinator.later(self._clear_dropped())

    async def _clear_dropped(self) -> None:
        await self.coordinator.pause(CLEAR_SECONDS)
        request, self._dropped = r.Clear(tuple(self._dropped)), []
        for group_id in self.routing.groups:
            self.coordinator.later(self.tell(group_id, request))

    async def tell(self, group_id: int, request: r.Request) -> None:
        """Have a group carry out a request, and look for its leader for up to a minute."""
        await self.coordinator.until_served(group_id, request, 60.0)
