"""The way of a node's transactions to several data groups.

With lives every process coordinates its own clients' transactions. Snapshots, names and row ids are
then those of ``nodedb.txn.timestamp_batches``, and a row is locked at its group's leader alone.

Below cluster version 9 the metadata leader coordinates (``nodedb.server.member.leadership``), and
takes a row's lock in its own table first. Other nodes run only queries and single statements on
rows, as gateway transactions (``nodedb.txn.before_v9.gateway_transactions``).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.ids import FIRST_DATA_GROUP
from cluster.metadata.oracle import pack_timestamp
from nodedb.kv import request as r
from nodedb.kv.locks.table import ROW_UPDATE, rows_in
from nodedb.runtime.waiter import Interrupts
from nodedb.txn.before_v9.gateway_transactions import GatewayTransactions
from nodedb.txn.decisions import Decisions
from nodedb.txn.distributed import Coordinator, Level
from nodedb.txn.key_changes import KeyChanges
from nodedb.txn.leader_requests import PAUSE_SECONDS_MIN, REQUEST_SECONDS
from nodedb.txn.local_groups import LocalGroups, NotLocal
from nodedb.txn.participants import Participants, interruptible
from nodedb.txn.refusals import unreachable
from nodedb.txn.relocation import Relocation
from nodedb.txn.timestamps import leader_has_changed
from nodedb.txn.transaction import Transaction
from sql.errors import DiskFull, SerializationFailure

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Hashable, Sequence

    from nodedb.txn.routing import Routing
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.timestamp_batches import BatchedTimestamps

RECENT_MS: Final = 5_000
"""A snapshot so recent is protected from collection anyhow."""
_READ_COMMITTED: Final = Level.READ_COMMITTED


class Router:
    """``has_lease()`` tells whether this node is the metadata leader at this very moment."""

    batches: BatchedTimestamps
    """Given by who knows the way to the oracle, before every process coordinates."""
    may_keys_have_changed: Callable[[bytes, int], Awaitable[bool]]
    """Likewise: asks the ``key_changes`` of all processes."""

    def __init__(
        self,
        running: RunningTransactions,
        coordinator: Coordinator,
        routing: Routing,
        local: LocalGroups,
        fence_groups: Callable[[int], Awaitable[None]],
        has_lease: Callable[[], bool],
    ) -> None:
        self.running = running
        self.coordinator = coordinator
        self.routing = routing
        self.local = local
        self.has_lease = has_lease
        self.newest_commit = 0
        """No commit of this term is above it, in any group; 0: not known yet."""
        self.gateway_transactions = GatewayTransactions(
            coordinator, lambda: routing.groups, lambda: routing.cluster_version
        )
        self.key_changes = KeyChanges(coordinator)
        self.decisions = Decisions(running, coordinator, fence_groups)
        self.relocation = Relocation(
            running, coordinator, routing, local, self.gateway_transactions, self.decisions
        )

    def newest(self, key: bytes, vshard: int) -> bytes | None:
        """Return a row's newest payload, without a timestamp (rules 0, 6). Raises NotLocal."""
        group = self.local.showing(self.routing.group_at(vshard), (key,))
        if group is None:
            raise NotLocal
        return group.newest(key)

    def is_locked_plainly(self, key: bytes, mode: int) -> bool:
        """Tell whether a transaction that this node coordinates has a row locked against a mode."""
        holders = self.running.locks.holders(key, mode)
        return any(isinstance(each, Transaction) and not each.is_gateway for each in holders)

    async def allocate(self) -> int:
        """Return a fresh timestamp, for a commit. Raises Unanswered."""
        if not self.running.leader_term:
            raise r.Unanswered("this node does not lead the metadata group")
        if self.running.timestamps.is_ahead:
            try:
                await self.running.timestamps.ready(Interrupts())
            except (SerializationFailure, DiskFull) as error:
                raise r.Unanswered(error.message) from error
        self.newest_commit = self.fresh_timestamp()
        return self.newest_commit

    def shown_timestamp(self) -> int:
        """Return a timestamp at or above all commits that this node has shown to its clients."""
        if self.running.is_distributed or not self.running.leader_term:
            return self.coordinator.newest.value
        self.newest_commit = self.newest_commit or self.fresh_timestamp()
        return self.newest_commit

    async def catch_up(self, interrupts: Interrupts) -> None:
        """Have ``fresh_timestamp`` be above all that were given before this call. 57P03."""
        if not self.running.is_distributed or self.batches.renew():
            return
        try:
            await interrupts.wait(self.batches.allocate().join())
        except r.Unanswered:
            await interruptible(self.coordinator.timestamp(REQUEST_SECONDS), interrupts)

    def fresh_timestamp(self) -> int:
        """Return a timestamp to read at; with lives it is as fresh as the last ``catch_up``."""
        return (
            self.batches.recent if self.running.is_distributed else self.decisions.fresh_timestamp()
        )

    def take_rowids(self, count: int) -> int:
        """Return the first of so many row ids. Raises NotLocal: they come with ``catch_up``."""
        if not self.running.is_distributed:
            return self.running.allocate_timestamp(count)
        if first := self.batches.take_rowids(count):
            return first
        raise NotLocal

    def participants_of(self, transaction: Transaction) -> Participants:
        """Return a transaction's part in the data groups, beginning it.

        Its name is 0 while none is to be had: statements without rows need no oracle.
        """
        participants = transaction.participants
        if not self.running.is_distributed:
            if participants is None:
                # One that reads in the past has its snapshot already.
                snapshot = transaction.snapshot or self.fresh_timestamp()
                participants = Participants(
                    self.coordinator, snapshot, _level_of(transaction), self.local
                )
                transaction.participants, participants.is_gateway = (
                    participants,
                    transaction.is_gateway,
                )
            return participants
        if participants is None:
            name = self.batches.take_name()
            participants = transaction.participants = Participants(
                self.coordinator, name, _READ_COMMITTED, self.local
            )
        elif not (participants.id and participants.epoch):
            participants.id = self.batches.take_name()  # It has done nothing yet.
        participants.epoch = transaction.epoch
        return participants

    def take_snapshot(self, transaction: Transaction) -> int:
        """Return the timestamp at which a statement beginning now reads."""
        if self.running.is_distributed:
            participants, timestamp = self.participants_of(transaction), self.batches.recent
            transaction.snapshot = transaction.snapshot or timestamp
            if transaction.is_snapshot:
                timestamp = transaction.snapshot
                if participants.level is _READ_COMMITTED:
                    participants.level = _level_of(transaction)
            participants.snapshot = timestamp
            return timestamp
        is_first = transaction.participants is None
        participants = self.participants_of(transaction)
        timestamp = participants.snapshot
        if not (transaction.is_snapshot or transaction.is_gateway or is_first):
            timestamp = self.fresh_timestamp()
        # An idle block of READ COMMITTED lets go of its snapshot (``SessionManager``).
        transaction.snapshot = transaction.snapshot or timestamp
        return timestamp

    def leave(self, transaction: Transaction) -> None:
        """Free what a transaction has locked at the leaders."""
        participants, transaction.participants = transaction.participants, None
        if participants is not None:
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

    def check_name(self, transaction: Transaction) -> None:
        """Raise LeaderChanged (40001) without timestamps, except for a gateway transaction.

        A transaction that began there has one that others have too: as its name in the groups it
        would end theirs.
        """
        if self.running.is_distributed:
            if not self.participants_of(transaction).id:
                raise leader_has_changed()
        elif not self.running.leader_term and not transaction.is_gateway:
            raise leader_has_changed()

    def has_row(self, key: bytes) -> bool:
        """Tell whether a key has a row, by what those who have locked it were told."""
        for owner in self.running.locks.holders(key, ROW_UPDATE):
            participants = owner.participants if isinstance(owner, Transaction) else None
            if participants is not None and participants.known.get(key, (0, None))[1] is not None:
                return True
        return False

    def unlock_rows(self, transaction: Transaction, released: Sequence[Hashable]) -> None:
        """Let go at the leaders of rows that were just let go of here."""
        participants = transaction.participants
        if participants is not None and self.running.is_distributed:
            participants.give_back(released)
        elif participants is not None and released:
            modes_of = self.running.locks.modes_of
            left = {key: modes_of(transaction, key) for key in rows_in(released)}
            participants.unlock_keys(left)

    async def settle(self, start: bytes, end: bytes) -> None:
        """Wait until all that has committed in a range of the first data group is there.

        Rows that are committed with definitions, or in several groups, come a moment later. 40001
        where only another node coordinates: this one's replica may be behind.
        """
        if self.running.is_distributed:
            await self.catch_up(Interrupts())
            await self._ask(FIRST_DATA_GROUP, r.Scan(start, end, self.fresh_timestamp(), 1))
            await self._follow_first_group()
            return
        if self.running.leader_term:
            await self._ask(FIRST_DATA_GROUP, r.Scan(start, end, self.fresh_timestamp(), 1))
        if not self.running.leader_term:
            raise leader_has_changed()

    async def _follow_first_group(self) -> None:
        """Wait until the replica here is as far as its leader is now. 57P03."""
        leaders = self.coordinator
        applied, _ = await leaders.until_served(FIRST_DATA_GROUP, r.AskApplied(), REQUEST_SECONDS)
        assert isinstance(applied, r.AppliedUpTo)
        deadline = leaders.now() + REQUEST_SECONDS
        while self.running.replicator.applied_index(FIRST_DATA_GROUP) < applied.index:
            if leaders.now() > deadline:
                raise unreachable(FIRST_DATA_GROUP, "this node's replica is behind")
            await leaders.pause(PAUSE_SECONDS_MIN)

    def clear(self, prefixes: Sequence[bytes]) -> None:
        """Have all groups drop storage that no definition leads to any more."""
        if prefixes:
            self.relocation.note_cleared(prefixes)
            for group_id in self.routing.groups:
                request = r.Clear(tuple(prefixes))
                self.coordinator.later(self._ask(group_id, request))

    async def _ask(self, group_id: int, request: r.Request) -> None:
        await self.coordinator.until_served(group_id, request, 60.0)


def _level_of(transaction: Transaction) -> Level:
    if not transaction.is_snapshot:
        return Level.READ_COMMITTED
    return Level.SERIALIZABLE if transaction.is_validated else Level.REPEATABLE_READ
