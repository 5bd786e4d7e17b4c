"""The transactions that run in this process, and what they share: locks, timestamps, the life.

``epoch`` is the epoch in which this process coordinates transactions, 0 while it does not. What
began in one life is never committed in another (PROTOCOL rules 3, 27): locks and validation are in
memory. ``leader_term`` is the term in which it is the metadata leader, and constant on a node by
itself. Unless the cluster ``is_distributed`` only that leader coordinates, and its term is its
life.

Statements and commits are built on this (``nodedb.txn.manager``).
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from cluster.ids import METADATA_GROUP
from cluster.metadata.command import (
    ForgetDecisions,
    encode_command,
)
from nodedb.kv.disposal import Disposal
from nodedb.kv.keys import TIMESTAMP_MAX
from nodedb.kv.leader.served_group import wake
from nodedb.kv.locks.table import LockTable
from nodedb.kv.log_commands import (
    CollectGarbage,
    Completing,
    FinishPrepared,
    LongWrites,
    RowWrites,
    encode_log_command,
)
from nodedb.kv.recent_writes import RecentWrites
from nodedb.runtime.memory import TRANSACTION_BYTES_MAX, UNLIMITED, NodeMemory
from nodedb.runtime.waiter import Interrupts, Waiter
from nodedb.txn.checks import ALL_CHECKS, Checks
from nodedb.txn.exported import ExportedSnapshots
from nodedb.txn.moves import Moves
from nodedb.txn.table_locks import TableLocks
from nodedb.txn.timestamps import LocalTimestamps, leader_has_changed
from nodedb.txn.transaction import Transaction
from nodedb.txn.violations import reads_have_changed
from nodedb.txn.waiting import LockWaits
from nodedb.txn.written_rows import WrittenRows

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterable

    from cluster.metadata.oracle import TimestampOracle
    from nodedb.kv.group import DataGroup
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.runtime.clock import Clock
    from nodedb.runtime.timers import Timers
    from sql.catalog.descriptor import Table

SNAPSHOT_AGE_SECONDS_MAX_DEFAULT: Final = 3600.0
"""How long a transaction keeps the versions that it may still read from being collected."""
RELEASED_AT_ONCE: Final = 20_000
"""Locks released in one turn of the loop: some ten milliseconds."""
REMOVED_BYTES: Final = 100
"""What removing a version costs the engine's open transaction, roughly."""

EVERY_KEY: Final = (b"", b"\xff" * 32)
"""The span of a bulk commit whose keys nobody wrote down."""

SIBLINGS_MIN: Final = 5
"""So many transactions have to run for a commit to wait, as with PostgreSQL's commit_siblings."""

DECISIONS_MAX: Final = 64
"""So many decisions about finished transactions are kept before they are forgotten together."""

ID_STEP: Final = 256
"""Processes whose ids differ by less number their transactions differently."""
_FIRST_ID: Final = 3
_FIRST_IDS: Final = 1 << 29
_SCATTER: Final = 2_654_435_761
_VOID_EPOCH: Final = -1
"""Of transactions that may commit in no life."""
SOLE_LEADER_TERM: Final = 1
"""Of a node by itself, whose term nobody contests."""

# What the planner assumes of a table that was never analyzed.
ROWS_UNKNOWN: Final = 1000


class RunningTransactions:
    """All of one node. ``group`` is the first data group, which has the system's own rows."""

    # With those of the subclasses they would be too many for CPython's compact attributes.
    __slots__ = (
        "_active",
        "_bytes_max",
        "_clock",
        "_finished",
        "_id_step",
        "_next_id",
        "_requests",
        "_snapshot_age_seconds_max",
        "allocate_timestamp",
        "change_count",
        "checks",
        "commit_count",
        "disposal",
        "epoch",
        "exported",
        "finishing_count",
        "group",
        "is_distributed",
        "is_replicated",
        "leader_term",
        "lock_waits",
        "locks",
        "may_write_chunks",
        "memory",
        "moves",
        "needed_snapshots",
        "outcome_of",
        "recent_writes",
        "replicator",
        "rollback_count",
        "table_locks",
        "timers",
        "timestamps",
        "written",
    )  # fmt: skip

    def __init__(
        self,
        *,
        group: DataGroup,
        replicator: Replicator,
        oracle: TimestampOracle,
        clock: Clock,
        timers: Timers,
        bytes_max: int = TRANSACTION_BYTES_MAX,
        checks: Checks = ALL_CHECKS,
        snapshot_age_seconds_max: float = SNAPSHOT_AGE_SECONDS_MAX_DEFAULT,
        memory: NodeMemory = UNLIMITED,
        outcome_of: Callable[[int], str] | None = None,
    ) -> None:
        """Take over a group that has been started; ``checks`` is for tests of tests.

        ``outcome_of`` is given by a member of a cluster, which has no leader's term until it is
        elected.
        """
        self.group = group
        self.locks = LockTable()
        self.disposal = Disposal(timers)
        self.locks.run_later = group.row_cache.run_later = self.disposal.add
        self.lock_waits = LockWaits(self.locks, timers, clock)
        self.table_locks = TableLocks(
            self.locks, self.lock_waits, timers, clock, lambda: self.is_distributed
        )
        self.replicator = replicator
        self.timestamps = LocalTimestamps(oracle, replicator, clock, timers)
        self.allocate_timestamp = self.timestamps.allocate
        self.timestamps.is_elsewhere = lambda: self.is_distributed and not self.leader_term
        self._clock = clock
        self.timers = timers
        self._bytes_max = bytes_max
        self.memory = memory
        """Of the node: whoever is about to hold much asks it."""
        if memory is not UNLIMITED:
            memory.give_up = self._give_up_memory
        self._next_id = self._id_step = 1
        self._active: dict[int, Transaction] = {}
        self.recent_writes = RecentWrites()
        self.checks = checks
        self._snapshot_age_seconds_max = snapshot_age_seconds_max
        self.needed_snapshots = young_snapshot
        """Returns what a transaction may read at, of what was taken since a monotonic time."""
        self.may_write_chunks: Callable[[], bool] = lambda: True
        """Tells whether all who may read this node's rows know of long values outside them."""
        self.exported = ExportedSnapshots()
        self.moves = Moves()
        self.written = WrittenRows()
        self.commit_count = 0
        self.rollback_count = 0
        self.epoch = self.leader_term = SOLE_LEADER_TERM if outcome_of is None else 0
        self.is_distributed = False
        """Every process coordinates. Set between two terms, for good."""
        self.is_replicated = self.timestamps.is_replicated = outcome_of is not None
        """Other nodes hold replicas: an entry is not durable by this node's flush alone."""
        self.finishing_count = 0
        """Decided transactions whose rows are not applied yet: nothing begins meanwhile."""
        self._finished: list[int] = []
        """Prepared transactions that are over, whose decisions are still remembered."""
        self.change_count = 0
        """Commits under way whose rows may become visible before their catalog change does."""
        self._requests: set[tuple[int, int]] = set()
        """Names of requests whose commit was begun in this term, until they are recorded."""
        self.outcome_of = outcome_of or _always_applied
        """Why the metadata group refused the entry at an index, "" if it did not."""

    def _give_up_memory(self) -> None:
        self.group.row_cache.clear()
        self.disposal.finish()

    @property
    def is_committing(self) -> bool:
        """Tell whether the commit of a transaction is on its way."""
        return any(not transaction.is_active for transaction in self._active.values())

    @property
    def has_siblings(self) -> bool:
        """Tell whether a commit may wait for others: enough of them wait for no lock."""
        return len(self._active) - self.locks.waiter_count >= SIBLINGS_MIN

    def running(self) -> list[Transaction]:
        """Return the transactions that have not ended."""
        return list(self._active.values())

    def scatter_ids(self) -> None:
        """Begin to count anywhere: an id may be kept as a row's ``xmin``, and outlive a restart."""
        self._next_id = _FIRST_ID + self._clock.wall_us() * _SCATTER % _FIRST_IDS

    def begin_epoch(self, epoch: int) -> None:
        """Begin to coordinate transactions."""
        assert epoch > 0
        self.end_epoch()
        self.recent_writes = RecentWrites()
        # Commits of this node's last life may still be on their way, if no other node has led.
        committing = (t.completion for t in self._active.values() if not t.is_active)
        self._requests = {completion.name for completion in committing if completion is not None}
        if self.is_distributed:
            self._id_step = ID_STEP
            self._next_id += (self.replicator.node_id - self._next_id) % ID_STEP
        self.epoch = epoch

    def end_epoch(self) -> None:
        """Stop coordinating: the transactions that run lose their locks, and end with 40001."""
        if not self.epoch:
            return
        self.epoch = 0
        for transaction in list(self._active.values()):
            if transaction.is_active:
                if transaction.held or transaction.writes or transaction.snapshot:
                    # A leader may begin again, in the same term.
                    transaction.epoch = _VOID_EPOCH
                self.locks.forget(transaction)
                transaction.has_lost_locks = bool(transaction.held)
                self.locks.release_all(transaction)
                self._forget_reads(transaction)
                transaction.interrupts.interrupt(leader_has_changed())

    def check_epoch(self, transaction: Transaction) -> None:
        """Raise SerializationFailure (40001) for a transaction of another life."""
        if transaction.epoch != self.epoch:
            raise leader_has_changed()

    def begin_leader_term(self, leader_term: int, oracle: TimestampOracle) -> None:
        """Begin to lead; the state is that of everything any earlier leader has acknowledged."""
        assert leader_term > 0
        self.end_leader_term()
        self.timestamps.reset(oracle)
        self._finished = []
        self.leader_term = leader_term
        if not self.is_distributed:
            self.begin_epoch(leader_term)

    def end_leader_term(self) -> None:
        """Stop what this node was doing as the leader: another one has taken over, or may have."""
        if not self.leader_term:
            return
        self.leader_term = 0
        self.finishing_count = 0
        if not self.is_distributed:
            self.end_epoch()

    @property
    def fence(self) -> int:
        """What a catalog change of this term carries; 0 on a node by itself."""
        return self.leader_term if self.is_replicated else 0

    def begin(self, process_id: int, interrupts: Interrupts) -> Transaction:
        """Start a transaction; nothing is written until it commits."""
        began = self._clock.monotonic()
        transaction = Transaction(
            self._next_id, process_id, interrupts, self._bytes_max, began, self.memory
        )
        transaction.epoch = self.epoch
        self._active[self._next_id] = transaction
        self._next_id += self._id_step
        return transaction

    def _watch(self, transaction: Transaction) -> None:
        """Have what is committed from now on, above the snapshot, remembered for validation."""
        recent = self.recent_writes
        is_first = not recent.is_watched
        recent.watch(transaction.id, transaction.snapshot)
        if not is_first:
            return
        if self.group.amid_timestamp:
            recent.note(self.group.amid_timestamp, (), [EVERY_KEY])
        for proposed in self.replicator.in_flight(self.group.group_id):
            command = proposed.wrapped if isinstance(proposed, Completing) else proposed
            if isinstance(command, RowWrites):
                keys = [key for _, key, _ in command.writes]
                recent.note(command.commit_timestamp, keys)
            elif isinstance(command, (LongWrites, FinishPrepared)) and command.commit_timestamp:
                recent.note(command.commit_timestamp, (), [EVERY_KEY])

    def validate(self, transaction: Transaction, until: int = TIMESTAMP_MAX) -> None:
        """Check that what a serializable transaction has read still stands (40001 if not).

        As of ``until``, a commit timestamp; by default now, commits on their way included.
        """
        reads = transaction.reads
        if (
            reads is not None
            and self.recent_writes.conflict(reads, transaction.snapshot, until) is not None
            and self.checks.validates_reads
        ):
            raise reads_have_changed()

    def note_decision(self, transaction: Transaction) -> None:
        """Have serializable transactions see what a prepared one is about to write (rules 1, 9).

        Until its rows are visible nobody begins to read, so those that run now are all.
        """
        if self.recent_writes.is_watched:
            spans = transaction.encoded_spans.values()
            self.recent_writes.note(self.allocate_timestamp(), list(transaction.writes), spans)

    def note_finished(self, transaction_id: int) -> None:
        """Have the decisions about prepared transactions forgotten, many at a time."""
        self._finished.append(transaction_id)
        if len(self._finished) >= DECISIONS_MAX and self.leader_term:
            self.forget_decisions(self._finished)
            self._finished = []

    def forget_decisions(self, transaction_ids: Iterable[int]) -> None:
        """Have the metadata group forget decisions whose rows are visible (PROTOCOL rule 20)."""
        command = ForgetDecisions(tuple(sorted(transaction_ids)))
        self.replicator.propose(METADATA_GROUP, encode_command(command), command)

    def note_moves(self, transaction: Transaction, timestamp: int) -> None:
        """Tell where a commit's rows have gone, before those who wait for them get the locks."""
        if transaction.moves and not self.is_distributed:
            self.moves.record(transaction.moves, timestamp, self.oldest_snapshot())
            transaction.moves.clear()

    def timestamp_of_long(self, transaction: Transaction, name: int = 0) -> int:
        """Return a timestamp to commit at what ``prepare_commit`` has encoded, now.

        ``name`` is that of its pieces, if these may be staged.
        """
        timestamp = self.timestamps.close_gap(name)
        if self.recent_writes.is_watched:
            self.recent_writes.note(timestamp, (), transaction.encoded_spans.values())
        return timestamp

    async def release_many(self, transaction: Transaction) -> None:
        """Release most of the locks of a transaction that has committed, if it has very many.

        A million at once would stop the loop for as long as a leader may be silent.
        """
        while len(transaction.held) > RELEASED_AT_ONCE:
            self.locks.release_since(transaction, len(transaction.held) - RELEASED_AT_ONCE)
            await self.pause(0.0)

    def _forget_reads(self, transaction: Transaction) -> None:
        if transaction.reads is not None:
            transaction.reads = None
            self.recent_writes.unwatch(transaction.id)

    async def give_way(self) -> None:
        """Let all else that is ready run."""
        waiter: Waiter[None] = Waiter()
        self.timers.soon(partial(wake, waiter))
        await waiter

    async def pause(self, seconds: float) -> None:
        """Let time pass."""
        waiter: Waiter[None] = Waiter()
        self.timers.later(seconds, partial(wake, waiter))
        await waiter

    async def wait_for_lock(
        self, transaction: Transaction, resource: Hashable, mode: int, purpose: str = "locking"
    ) -> None:
        """Queue for a lock and wait until it is granted; see ``LockWaits.wait``.

        Who cannot commit any more does not wait for a row, but is told at once (40001). Commits
        still on their way do not count: begun again at once, it would meet them again.
        """
        if isinstance(resource, int):
            await self.table_locks.wait(transaction, transaction, resource, mode)
            return
        if isinstance(resource, bytes):
            self.validate(transaction, self.group.last_timestamp)
        await self.lock_waits.wait(transaction, resource, mode, transaction, purpose)

    def approximate_rows(self, table: Table) -> int:
        """Return what ANALYZE found, ``ROWS_UNKNOWN`` before it ran."""
        if table.statistics is not None:
            return table.statistics.rows
        return ROWS_UNKNOWN

    def raise_watermark(self, watermark: int) -> Waiter[int]:
        """Propose a new garbage collection watermark for the group.

        Held back by running transactions' snapshots.
        """
        watermark = min(watermark, self.oldest_snapshot())
        if watermark <= self.group.watermark:
            done: Waiter[int] = Waiter()
            done.set_result(0)
            return done
        command = CollectGarbage(watermark)
        return self.replicator.propose(self.group.group_id, encode_log_command(command), command)

    def collect(self, position: bytes, limit: int) -> tuple[bytes | None, int]:
        """Collect garbage as ``DataGroup.collect``.

        Sees to it that the engine commits what was removed.
        """
        following, removed = self.group.collect(position, limit)
        if removed:
            self.replicator.note_local_change(removed * REMOVED_BYTES)
        return following, removed

    def oldest_snapshot(self) -> int:
        """Return the oldest timestamp that a running transaction may read at and still protects."""
        earliest = self._clock.monotonic() - self._snapshot_age_seconds_max
        snapshots = [s for t in self._active.values() for s in self.needed_snapshots(t, earliest)]
        snapshots += self.exported.timestamps(earliest)
        return min(snapshots, default=TIMESTAMP_MAX)


def young_snapshot(transaction: Transaction, earliest: float) -> list[int]:
    """Return a transaction's snapshot unless it is too old, or there is none."""
    is_needed = transaction.snapshot and transaction.began >= earliest
    return [transaction.snapshot] if is_needed else []


def _always_applied(index: int) -> str:
    del index
    return ""
