"""The transactions of one process, and what they share: locks, timestamps and the epoch.

A session begins a transaction here, gets a ``nodedb.txn.rows.store.StatementStore`` for each
statement, and ends with ``commit`` or ``rollback``. The manager does what is the same in every
cluster, and leaves the rest to its ``coordination`` (``nodedb.txn.coordination``).

``epoch`` is the epoch in which this process coordinates transactions, or 0 while it does not. A
transaction that began in one epoch never commits in another, because its locks and its validation
are only in memory (PROTOCOL rules 3, 27). ``leader_term`` is the term in which this process is the
metadata leader; on a standalone node both are constant.
"""

from __future__ import annotations

from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakKeyDictionary

from cluster.ids import METADATA_GROUP
from cluster.metadata.command import (
    ForgetDecisions,
    encode_command,
)
from nodedb.kv.disposal import FREED_AT_ONCE, Disposal
from nodedb.kv.keys import TIMESTAMP_MAX
from nodedb.kv.leader.state import wake
from nodedb.kv.locks.table import LockTable
from nodedb.kv.log_commands import (
    CollectGarbage,
    encode_log_command,
)
from nodedb.kv.recent_writes import RecentWrites
from nodedb.runtime.memory import UNLIMITED, NodeMemory
from nodedb.runtime.scheduling.scheduler import FairScheduler
from nodedb.runtime.waiter import Interrupts, Waiter
from nodedb.storage.spill.space import IN_MEMORY, SpillSpace
from nodedb.txn.buffer.moves import Moves
from nodedb.txn.buffer.write_buffer import COMMAND_STEP
from nodedb.txn.checks import ALL_CHECKS, Checks
from nodedb.txn.commit.prepared_rows import drop_left_over
from nodedb.txn.commit.recording import attach_record
from nodedb.txn.commit.staging import unstage_left_over
from nodedb.txn.coordination.kinds import standalone_coordination
from nodedb.txn.encoding.violations import reads_have_changed
from nodedb.txn.ids.numbering import ID_STEP
from nodedb.txn.ids.transaction_ids import TransactionIds
from nodedb.txn.liveness.calls import started
from nodedb.txn.locking.table_locks import TableLocks
from nodedb.txn.locking.waiting import LockWaits
from nodedb.txn.rows.reads.row_reads import count_under
from nodedb.txn.rows.row_locker import count_holders
from nodedb.txn.rows.row_versions import stamp_rows
from nodedb.txn.snapshots.exported import ExportedSnapshots
from nodedb.txn.snapshots.mvcc_gc import (
    HURRIED_TTL_SECONDS,
    REMOVED_BYTES,
    REPLICATED_TTL_SECONDS_MIN,
)
from nodedb.txn.snapshots.timestamps import LocalTimestamps, leader_has_changed
from nodedb.txn.statistics.written_rows import WrittenRows
from nodedb.txn.transaction import Transaction, UndoMark
from sql.errors import SqlError, StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterable, Iterator, MutableMapping

    from cluster.metadata.oracle import TimestampOracle
    from nodedb.kv.group import DataGroup
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.runtime.clock import Clock
    from nodedb.runtime.timers import Timers
    from nodedb.txn.coordination.kinds import Coordination
    from nodedb.txn.participants import Participants
    from nodedb.txn.sharding.relocation_status import RelocationStatus

BYTES_MAX_DEFAULT: Final = 0x7FFF_FFFF << 10
"""The highest value of ``max_transaction_bytes``, so that the disk is the limit."""
SNAPSHOT_AGE_SECONDS_MAX_DEFAULT: Final = 3600.0
"""How long a transaction keeps the versions that it may still read from being collected."""
RELEASED_AT_ONCE: Final = 20_000
"""How many locks are released in one event-loop iteration, which takes some ten milliseconds."""


SIBLINGS_MIN: Final = 5
"""How many transactions must run before a commit waits for others (like commit_siblings)."""

DECISIONS_MAX: Final = 64
"""How many decisions about finished transactions are kept before all are forgotten together."""

_FIRST_ID: Final = 3
_FIRST_IDS: Final = 1 << 29
_SCATTER: Final = 2_654_435_761
_VOID_EPOCH: Final = -1
"""The epoch of a transaction that may never commit."""
SOLE_LEADER_TERM: Final = 1
"""The leader term of a standalone node."""


class TransactionManager:
    """The transactions of one process. ``group`` is the first data group, with the system rows.

    Implements ``nodedb.txn.running.RunningTransactions``.
    """

    # There are too many attributes for CPython's compact instance dictionaries.
    __slots__ = (
        "__dict__",
        "_active",
        "_bytes_max",
        "_commits",
        "_finished",
        "_id_step",
        "_next_id",
        "_release_locks",
        "_snapshot_age_seconds_max",
        "allocate_timestamp",
        "catch_up",
        "checks",
        "clock",
        "cluster_version",
        "commit_count",
        "coordination",
        "disposal",
        "epoch",
        "exported",
        "group",
        "has_row",
        "ids",
        "key_directories",
        "leader_term",
        "let_go",
        "lock_waits",
        "locks",
        "memory",
        "moves",
        "needed_snapshots",
        "outcome_of",
        "point_store",
        "read_row",
        "recent_timestamp",
        "recent_writes",
        "replicator",
        "rollback_count",
        "router",
        "scheduler",
        "settle",
        "settle_at",
        "shown_timestamp",
        "spill",
        "statement_store",
        "storage_since",
        "table_locks",
        "timers",
        "timestamps",
        "written",
    )

    def __init__(
        self,
        *,
        group: DataGroup,
        replicator: Replicator,
        oracle: TimestampOracle,
        clock: Clock,
        timers: Timers,
        bytes_max: int = BYTES_MAX_DEFAULT,
        checks: Checks = ALL_CHECKS,
        snapshot_age_seconds_max: float = SNAPSHOT_AGE_SECONDS_MAX_DEFAULT,
        memory: NodeMemory = UNLIMITED,
        spill: SpillSpace = IN_MEMORY,
        outcome_of: Callable[[int], str] | None = None,
        storage_since: Callable[[int], int] = lambda _storage_id: 0,
    ) -> None:
        """Take over a group that has been started. Tests of the anomaly checkers pass ``checks``.

        Only a member of a cluster passes ``outcome_of``. It has no leader term until it is elected.
        """
        self.group = group
        self.spill = spill
        self.storage_since = storage_since
        """Returns when a storage took its rows over from another one, or 0."""
        self.locks = LockTable(spill)
        self.disposal = Disposal(timers)
        self.locks.run_later = group.row_cache.run_later = self.disposal.add
        self.lock_waits = LockWaits(self.locks, timers, clock)
        self.table_locks = TableLocks(
            self.locks, self.lock_waits, timers, clock, lambda: self.coordination.is_distributed
        )
        self.replicator = replicator
        self.timestamps = LocalTimestamps(oracle, replicator, clock, timers)
        self.allocate_timestamp = self.timestamps.allocate
        self.timestamps.is_elsewhere = lambda: (
            self.coordination.is_distributed and not self.leader_term
        )
        self.clock = clock
        self.timers = timers
        self.scheduler = FairScheduler(timers, clock.monotonic)
        self._bytes_max = bytes_max
        self.memory = memory
        """The node's memory budget. Code that is about to allocate much asks it first."""
        if memory is not UNLIMITED:
            memory.give_up = self._give_up_memory
        self._next_id = self._id_step = 1
        self._active: dict[int, Transaction] = {}
        self.recent_writes = RecentWrites()
        self.checks = checks
        self._snapshot_age_seconds_max = snapshot_age_seconds_max
        self.needed_snapshots = young_snapshot
        """Returns a transaction's snapshots that were taken since a monotonic time."""
        self.cluster_version: Callable[[], int] = lambda: 0
        """It returns 0 on a standalone node."""
        self.exported = ExportedSnapshots()
        self.moves = Moves()
        self.written = WrittenRows()
        self.key_directories: MutableMapping[object, Any] = WeakKeyDictionary()
        self.commit_count = 0
        self.rollback_count = 0
        self.epoch = self.leader_term = SOLE_LEADER_TERM if outcome_of is None else 0
        self.timestamps.waits_for_window = outcome_of is not None
        self.spared: dict[Transaction, Waiter[None]] = {}
        """The readers that may go on in the next epoch, each with a waiter for that decision."""
        self._finished: list[int] = []
        """Finished prepared transactions whose decisions the metadata group still has."""
        self.outcome_of = outcome_of or _always_applied
        """Why the metadata group refused the entry at an index, "" if it did not."""
        self.use(standalone_coordination(self))  # A member has no epoch until this is replaced.
        self.ids = TransactionIds(self)
        unstage_left_over(self)
        if outcome_of is None:
            drop_left_over(self)

    def use(self, coordination: Coordination) -> None:
        """Coordinate in this way from now on.

        Sessions call the methods below on the manager. Binding them here saves each statement a
        call; the parts of ``Coordination`` describe them.
        """
        self.coordination: Coordination = coordination
        self.router = coordination.router
        rows, snapshots, locks = coordination.rows, coordination.snapshots, coordination.locks
        self.point_store = rows.point_store
        self.statement_store = rows.statement_store
        self.read_row = rows.read_row
        self.catch_up = snapshots.catch_up
        self.recent_timestamp = snapshots.recent_timestamp
        self.shown_timestamp = snapshots.shown_timestamp
        self.settle = snapshots.settle
        self.settle_at = snapshots.settle_at
        self.has_row = locks.has_row
        self.let_go = locks.let_go
        self._release_locks = locks.end
        self._commits = coordination.commits

    @property
    def hurried_ttl_seconds(self) -> int:
        """How long replaced versions are kept while the disk is nearly full."""
        return HURRIED_TTL_SECONDS if self.router is None else REPLICATED_TTL_SECONDS_MIN

    def relocation_status(self) -> RelocationStatus | None:
        """Say which vshards are being moved, if this process is a cluster's metadata leader."""
        if self.router is None or not self.leader_term:
            return None
        return self.router.relocation.status()

    def _give_up_memory(self) -> None:
        self.group.row_cache.clear()
        if self.router is not None:
            self.router.mirrors.clear()
        self.disposal.finish()

    @property
    def is_committing(self) -> bool:
        """Tell whether a commit is in flight."""
        return any(not transaction.is_active for transaction in self._active.values())

    @property
    def has_siblings(self) -> bool:
        """Tell whether enough transactions are running, and not blocked, to batch their commits."""
        return len(self._active) - self.locks.waiter_count >= SIBLINGS_MIN

    def running(self) -> list[Transaction]:
        """Return the transactions that have not ended."""
        return list(self._active.values())

    def is_running(self, transaction: Transaction) -> bool:
        """Tell whether a transaction has not ended."""
        return transaction.id in self._active

    def scatter_ids(self) -> None:
        """Start the ids at an arbitrary number, because a row's ``xmin`` outlives a restart."""
        self._next_id = _FIRST_ID + self.clock.wall_us() * _SCATTER % _FIRST_IDS

    def begin_epoch(self, epoch: int) -> None:
        """Begin to coordinate transactions."""
        assert epoch > 0
        self.end_epoch()
        self.recent_writes = RecentWrites()
        self._id_step = ID_STEP
        self._next_id += (self.replicator.node_id - self._next_id) % self._id_step
        self.epoch = epoch

    def end_epoch(self) -> None:
        """Stop coordinating: the transactions that run lose their locks, and end with 40001."""
        if not self.epoch:
            return
        self.epoch = 0
        for transaction in list(self._active.values()):
            if transaction.is_active and transaction not in self.spared:
                self.take_locks_away(transaction)

    def take_locks_away(self, transaction: Transaction) -> None:
        """Have a transaction whose epoch has ended fail with 40001."""
        if (
            transaction.held
            or transaction.buffer.writes
            or transaction.snapshot
            or transaction.number
        ):
            transaction.epoch = _VOID_EPOCH  # A leader may begin again, in the same term.
        self.locks.forget(transaction)
        transaction.has_lost_locks = bool(transaction.held)
        self.locks.release_all(transaction)
        self._forget_reads(transaction)
        transaction.interrupts.interrupt(leader_has_changed())

    def check_epoch(self, transaction: Transaction) -> None:
        """Raise SerializationFailure (40001) for a transaction of another epoch."""
        if transaction.epoch != self.epoch:
            raise leader_has_changed()

    def begin_leader_term(self, leader_term: int, oracle: TimestampOracle) -> None:
        """Begin to lead. The state already has everything that an earlier leader acknowledged."""
        assert leader_term > 0
        self.end_leader_term()
        self.timestamps.reset(oracle)
        self._finished = []
        self.leader_term = leader_term

    def end_leader_term(self) -> None:
        """Stop what this node was doing as the leader: another one has taken over, or may have."""
        if self.leader_term:
            self.leader_term = 0
            self.timestamps.gaps.forget()
        if self.router is not None:
            self.router.relocation.abandon()

    def begin(self, process_id: int, interrupts: Interrupts) -> Transaction:
        """Start a transaction; nothing is written until it commits."""
        transaction = self._active[self._next_id] = Transaction(
            self._next_id,
            process_id,
            interrupts,
            self._bytes_max,
            self.clock.monotonic(),
            self.memory,
            self.spill,
            self.epoch,
        )
        self._next_id += self._id_step
        return transaction

    def validate(self, transaction: Transaction, until: int = TIMESTAMP_MAX) -> None:
        """Check that what a serializable transaction has read still stands (40001 if not).

        As of ``until``, a commit timestamp; by default now, including commits in flight.
        """
        reads = transaction.reads
        if (
            reads is not None
            and self.recent_writes.conflict(reads, transaction.snapshot, until) is not None
            and self.checks.validates_reads
        ):
            raise reads_have_changed()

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

    def timestamp_of_long(self, transaction: Transaction, name: int = 0) -> int:
        """Return the commit timestamp for the writes that ``prepare_commit`` has encoded.

        ``name`` identifies the transaction's chunks, if they may be staged.
        """
        self.timestamps.make_room(transaction.record)
        timestamp = transaction.commit_timestamp = self.timestamps.close_gap(name)
        if self.recent_writes.is_watched:
            self.recent_writes.note(timestamp, (), transaction.buffer.encoded_writes.spans.values())
        return timestamp

    async def release_many(self, transaction: Transaction) -> None:
        """Release most of the locks of a transaction that has committed, if it has very many.

        This is for locks that do not spill: a million would block the loop for an election timeout.
        """
        while len(transaction.held) > RELEASED_AT_ONCE:
            self.locks.release_since(transaction, len(transaction.held) - RELEASED_AT_ONCE)
            await self.pause(0.0)

    def _forget_reads(self, transaction: Transaction) -> None:
        if transaction.reads is not None:
            transaction.reads = None
            self.recent_writes.unwatch(transaction.id)

    async def give_way(self) -> None:
        """Let the other tasks that are ready run."""
        await self.scheduler.give_way()

    async def pause(self, seconds: float) -> None:
        """Let time pass."""
        waiter: Waiter[None] = Waiter()
        self.timers.later(seconds, partial(wake, waiter))
        await waiter

    async def wait_for_lock(
        self, transaction: Transaction, resource: Hashable, mode: int, purpose: str = "locking"
    ) -> None:
        """Queue for a lock and wait until it is granted; see ``LockWaits.wait``.

        A transaction that would fail validation gets 40001 at once, instead of waiting for a row.
        Commits in flight do not count for that, because an immediate retry would meet them again.
        """
        if isinstance(resource, int):
            await self.table_locks.wait(transaction, transaction, resource, mode)
            return
        if isinstance(resource, bytes):
            self.validate(transaction, self.group.last_timestamp)
        await self.lock_waits.wait(transaction, resource, mode, transaction, purpose)

    def raise_watermark(self, watermark: int) -> Waiter[int]:
        """Propose a new garbage collection watermark for the group.

        The watermark stays at or below the snapshots of running transactions.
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

        It also makes the storage engine commit the removals.
        """
        following, removed = self.group.collect(position, limit)
        if removed:
            self.replicator.note_local_change(removed * REMOVED_BYTES)
        return following, removed

    def oldest_snapshot(self) -> int:
        """Return the oldest timestamp that a running transaction may read at and still protects."""
        earliest = self.clock.monotonic() - self._snapshot_age_seconds_max
        snapshots = [s for t in self._active.values() for s in self.needed_snapshots(t, earliest)]
        snapshots += self.exported.timestamps(earliest)
        return min(snapshots, default=TIMESTAMP_MAX)

    # Statements

    def end_statement(self, transaction: Transaction) -> None:
        """Let the next statement see what this one wrote.

        Raises UniqueViolation (23505) for deferrable constraints that are not deferred. Raises
        40001 if COMMIT would fail, so that the transaction does not block others until then.
        """
        if transaction.buffer.writes:
            self.validate(transaction)
        if transaction.unique_checks is not None and transaction.unique_checks.unchecked:
            transaction.unique_checks.defer(transaction.defers)
            self.check_keys(transaction, list(transaction.unique_checks.unchecked))
        transaction.buffer.command += COMMAND_STEP

    async def load_keys(self, transaction: Transaction, keys: Iterable[bytes]) -> None:
        """Ask the groups how many rows share each key, where ``check_keys`` cannot tell.

        Raises 40001 if a SERIALIZABLE transaction may have overlooked one of those rows.
        """
        participants, checks = transaction.participants, transaction.unique_checks
        if checks is None:
            return
        wanted = sorted({key for key in keys if (c := checks.check_of(key)) and c.is_optimistic})
        if wanted and participants is not None:
            store = self.statement_store(transaction)
            await store.catch_up()
            counts = await count_under(store.current(), wanted)
            for key, count in counts.items():
                if count > 1 and (check := checks.check_of(key)):
                    await check.refuse_overlooked(store, key)
            participants.row_counts.update(counts)
        elif participants is None and transaction.buffer.writes:
            self.validate(transaction)

    def check_keys(self, transaction: Transaction, keys: Iterable[bytes]) -> None:
        """Check the waiting keys of deferrable constraints, and forget those that are unique.

        Raises UniqueViolation (23505). A key that ``load_keys`` has yet to look up keeps waiting.
        """
        participants, checks = transaction.participants, transaction.unique_checks
        if checks is None:
            return
        for key in keys if participants else chain.from_iterable(checks.in_slices(list(keys))):
            check = checks.check_of(key)
            if check is None:
                continue
            count = (
                participants.row_counts.pop(key, None)
                if participants
                else count_holders(self.group, transaction, key, 2)
            )
            if count is None:
                continue
            if count > 1:
                raise check.violation(check.values)
            checks.forget(key)

    def rollback_to(self, transaction: Transaction, mark: UndoMark, *, release_locks: bool) -> None:
        """Undo the writes since a mark; for a savepoint, the locks taken since go too."""
        transaction.undo_to(mark)
        if release_locks:
            released = transaction.held[mark.locks :]
            self.locks.release_since(transaction, mark.locks)
            self.coordination.locks.release_elsewhere(transaction, released)

    def restart(self, transaction: Transaction) -> None:
        """Take a transaction back to its beginning. It keeps its age and its locks."""
        self.coordination.locks.restart(transaction)
        transaction.undo_to(UndoMark(0, 0, 0))
        self._forget_reads(transaction)
        transaction.has_unchecked_reads = False
        transaction.snapshot = 0

    # The end

    async def prepare_commit(self, transaction: Transaction) -> None:
        """Prepare a long transaction. After this it can only commit or roll back.

        Raises OutOfMemory (53200) if there is not enough memory for its commit.
        """
        if transaction.record is not None and transaction.record.has_xid:
            await self.ids.assign(transaction)
        if transaction.number:
            for _ in stamp_rows(transaction):
                await self.give_way()
            self._record_id(transaction)
        if transaction.ticket is not None:
            transaction.ticket.write_slot(transaction)
        if transaction.record is not None:
            for _ in self._attach_record(transaction):
                await self.give_way()
        await self._commits.prepare_commit(transaction)

    def _attach_record(self, transaction: Transaction) -> Iterator[None]:
        assert transaction.record is not None
        xid = transaction.xid if transaction.record.has_xid else 0
        return attach_record(transaction, self.replicator.node_id, xid)

    async def commit(
        self,
        transaction: Transaction,
        catalog_change: Callable[[], bytes | None] | None = None,
    ) -> int:
        """Make the transaction durable and visible, then release its locks.

        Returns the metadata index of the catalog change, or 0 without one. ``catalog_change``
        encodes the change against the newest catalog, or raises a conflict; it is called in the
        iteration in which the change is proposed. After DiskFull (53100) or 40001 the transaction
        has certainly not committed. After 40003 its outcome is unknown.
        """
        transaction.is_active = False
        has_rows, index = transaction.has_rows, 0
        try:
            self._begin_commit(transaction)
            if catalog_change is None:
                await self._commits.commit(transaction)
            else:
                index = await self._commits.commit_ddl(transaction, catalog_change)
        except GeneratorExit:
            raise  # The node stops during the flush. The rows may still commit, so keep the locks.
        except BaseException as error:
            self.end_commit(transaction, error)
            raise
        try:
            self._note_commit(transaction, is_counted=has_rows or index > 0)
            if len(transaction.held) > RELEASED_AT_ONCE and isinstance(transaction.held, list):
                await self.release_many(transaction)
        finally:
            self._end(transaction)
        return index

    def commit_rows(self, transaction: Transaction) -> Waiter[int] | None:
        """Begin to commit a short transaction that has only rows, without a coroutine.

        Returns None if there was nothing to commit, and then the transaction has ended. Otherwise
        the caller calls ``end_commit`` when the waiter is done.
        """
        transaction.is_active = False
        if transaction.record is not None and transaction.record.has_xid and not transaction.number:
            return started(self._commit_rows_with_id(transaction))
        try:
            if transaction.number:
                list(stamp_rows(transaction))
                self._record_id(transaction)
            if transaction.record is not None:
                list(self._attach_record(transaction))
            if transaction.buffer.writes or (
                transaction.participants is not None and transaction.participants.modes
            ):
                self._begin_commit(transaction)
                return self._commits.commit_rows(transaction)
            if transaction.has_lost_locks:
                self.check_epoch(transaction)
        except BaseException:
            self._end(transaction)
            raise
        self._end(transaction)
        return None

    async def _commit_rows_with_id(self, transaction: Transaction) -> int:
        try:
            await self.ids.assign(transaction)
            if self.timestamps.is_ahead:
                await self.timestamps.ready(transaction.interrupts)
            committed = self.commit_rows(transaction)
        except SqlError:
            await self.give_way()  # The caller expects the end in a later iteration.
            raise
        assert committed is not None
        return await committed

    def _record_id(self, transaction: Transaction) -> None:
        """Add the commit record. A transaction that has only read still needs no validation."""
        if not transaction.has_changes:
            self._forget_reads(transaction)
            transaction.has_unchecked_reads = False
            if transaction.participants is not None:
                transaction.participants.reads.clear()
                transaction.participants.is_overtaken = False
        self.ids.prepare_commit(transaction)

    def _begin_commit(self, transaction: Transaction) -> None:
        """Refuse (40001) a transaction of another epoch, or one whose reads cannot be checked."""
        if transaction.epoch != self.epoch:
            raise leader_has_changed()
        if transaction.has_unchecked_reads and transaction.has_changes:
            raise reads_have_changed()

    def end_commit(self, transaction: Transaction, error: BaseException | None) -> None:
        """Release a transaction's locks after its commit was decided, either way, or given up."""
        if error is None:
            self._note_commit(transaction, is_counted=True)
        elif isinstance(error, StatementCompletionUnknown):
            transaction.is_unknown = True
            participants, transaction.participants = (
                transaction.preconditions or transaction.participants,
                None,
            )
            if participants is not None and participants.open_until:
                if transaction.ticket is not None:
                    transaction.ticket.open_until = participants.open_until
                self._commits.keep_table_locks(transaction, participants.open_until)
        self._end(transaction)

    def _note_commit(self, transaction: Transaction, *, is_counted: bool) -> None:
        self.commit_count += is_counted
        if transaction.participants is not None:
            self._free_participants(transaction, transaction.participants)
            transaction.participants = None
        if transaction.buffer.moves:
            self._commits.note_moves(transaction)

    def _free_participants(self, transaction: Transaction, participants: Participants) -> None:
        if len(transaction.buffer.writes) + len(participants.modes) > FREED_AT_ONCE:
            self.disposal.free(*participants.give_up_tables())

    def rollback(self, transaction: Transaction) -> None:
        """Forget the transaction's writes and release its locks. Idempotent."""
        if transaction.is_active:
            self.rollback_count += 1
        transaction.is_active = False
        self.locks.forget(transaction)
        self._end(transaction)

    def _end(self, transaction: Transaction) -> None:
        self._active.pop(transaction.id, None)
        if transaction.number:
            self.ids.end(transaction)
        if transaction.reads is not None:
            self._forget_reads(transaction)
        if (participants := transaction.participants) is not None:
            assert self.router is not None
            self.router.leave(transaction)
            self._free_participants(transaction, participants)
        buffer = transaction.buffer
        if type(buffer.writes) is not dict or len(buffer.writes) > FREED_AT_ONCE:
            self.disposal.add(buffer.free_in_steps())
        buffer.forget_writes()
        if transaction.unique_checks is not None or transaction.maps is not None:
            transaction.give_back_memory()
        self._release_locks(transaction)


def young_snapshot(transaction: Transaction, earliest: float) -> list[int]:
    """Return a transaction's snapshot unless it is too old, or there is none."""
    is_needed = transaction.snapshot and transaction.began >= earliest
    return [transaction.snapshot] if is_needed else []


def _always_applied(index: int) -> str:
    del index
    return ""
