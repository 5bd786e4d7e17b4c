"""Statements and commits of a node's transactions: all that a session knows of where rows are.

A statement gets a ``nodedb.txn.rows.store.StatementStore``. COMMIT makes entries of the write
buffer, and lets go of the locks when they are applied. While one log has all rows it orders the
commits (``nodedb.txn.log_commit``); with more groups keys are routed (``nodedb.txn.router``), and
commits are ordered by their timestamps (``nodedb.txn.routed_commit``).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from cluster.ids import FIRST_DATA_GROUP
from nodedb.kv.disposal import FREED_AT_ONCE, emptying
from nodedb.kv.leader.closed_timestamps import is_settled
from nodedb.kv.recall import recall
from nodedb.kv.recent_writes import ReadSet
from nodedb.storage.key_codec import prefix_end
from nodedb.txn import log_commit, routed_commit
from nodedb.txn.before_v9 import requests
from nodedb.txn.large_buffer import PAYLOAD
from nodedb.txn.local_groups import NotLocal
from nodedb.txn.numbering import TransactionNumbers
from nodedb.txn.prepared_rows import drop_left_over
from nodedb.txn.rows.deferred import count_holders, defer_keys, waiting_check
from nodedb.txn.rows.routed_keys import RoutedKeys
from nodedb.txn.rows.row_versions import stamp_rows
from nodedb.txn.rows.store import StatementStore
from nodedb.txn.running import RELEASED_AT_ONCE, RunningTransactions
from nodedb.txn.staging import unstage_left_over
from nodedb.txn.timestamps import leader_has_changed
from nodedb.txn.transaction import COMMAND_STEP, Transaction, UndoMark
from sql.errors import FeatureNotSupported, StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable

    from nodedb.runtime.waiter import Interrupts, Waiter
    from nodedb.txn.participants import Participants
    from nodedb.txn.relocation_status import RelocationStatus
    from nodedb.txn.router import Router
    from nodedb.txn.table_codec import TableCodec, Values

SETTLE_SECONDS: Final = 0.001
RUNS_FREED_AT_ONCE: Final = 8
UNDONE_AT_ONCE: Final = 2048
KEPT_COST: Final = 4
"""Putting a write into a new buffer takes as long as undoing so many."""


class TransactionManager(RunningTransactions):
    """The transactions of one node. Its ``router`` is None while there is one data group."""

    router: Router | None = None

    def __init__(self, **parts: Any) -> None:
        """Take what ``RunningTransactions`` does."""
        super().__init__(**parts)
        self.numbers = TransactionNumbers(self._clock)
        unstage_left_over(self)
        if not self.is_replicated:
            drop_left_over(self)

    def route_by(self, router: Router) -> None:
        """Reach rows in several groups from now on; between two terms."""
        assert not self.leader_term
        assert not self.is_committing
        self.router = router

    def relocation_status(self) -> RelocationStatus | None:
        """Say what vshards are being moved; None where another node would know."""
        return self.router.relocation.status() if self.router and self.leader_term else None

    def end_leader_term(self) -> None:
        """Stop what this node was doing as the coordinator."""
        super().end_leader_term()
        if self.router is not None:
            self.router.newest_commit = 0
            self.router.relocation.abandon()
            self.router.gateway_transactions.begin_leader_term()

    async def block_gateway_transactions(self, transaction: Transaction) -> None:
        """Have no other node change rows until a transaction ends, for it changes their tables.

        Or locks them against writers.
        """
        if self.router is not None and not self.is_distributed:
            await self.router.gateway_transactions.block(transaction)

    def status_of(self, number: int) -> str | None:
        """Return what has become of the transaction with a number, if that is known."""
        next_id = self._next_id if self.router is None else None
        return self.numbers.status(number, self.epoch, self._active.values(), next_id)

    def snapshot_numbers(self, own: Transaction, timestamp: int) -> tuple[int, int, list[int]]:
        """Return xmin, xmax, and those between them whose rows are not there at a timestamp."""
        if self.router is not None:
            raise FeatureNotSupported(
                "snapshots of transaction IDs are not supported with several data groups"
            )
        return self.numbers.snapshot(own, timestamp, self._active.values(), self._next_id)

    # Statements

    async def catch_up(self, interrupts: Interrupts) -> None:
        """Have the next snapshots show all that was committed before this call. 57P03."""
        if self.router is not None:
            await self.router.catch_up(interrupts)

    def recent_timestamp(self) -> int:
        """Return a timestamp above all that were given before the last ``catch_up``."""
        if self.router is not None and self.is_distributed:
            return self.router.fresh_timestamp()
        return self.allocate_timestamp()

    def point_store(self, transaction: Transaction) -> StatementStore:
        """Return the rows for a statement that looks at newest versions only, or at its snapshot.

        That takes no timestamp (rule 11). Raises NotLocal where ``catch_up`` has to come first.
        """
        router, command = self.router, transaction.command
        if router is None:
            if transaction.is_snapshot:
                return self.statement_store(transaction)
            timestamp = self.group.last_timestamp
            transaction.snapshot = transaction.snapshot or timestamp
            return StatementStore(self, transaction, timestamp, command)
        if not self.is_distributed:
            return self.statement_store(transaction)
        if not router.participants_of(transaction).id:
            raise NotLocal
        if transaction.is_snapshot:
            if not transaction.snapshot and not router.batches.renew():
                raise NotLocal
            return self.statement_store(transaction)
        timestamp = router.coordinator.newest.value
        routed = RoutedKeys(router, transaction, timestamp, command)
        return StatementStore(self, transaction, timestamp, command, None, routed)

    def statement_store(self, transaction: Transaction) -> StatementStore:
        """Return the rows as a statement beginning now sees them, with lives after ``catch_up``.

        Of a snapshot transaction, as its first one did.
        """
        router, command, routed = self.router, transaction.command, None
        if transaction.is_snapshot and not transaction.snapshot:
            transaction.began = self._clock.monotonic()  # Its snapshot's age counts.
        if router is not None:
            timestamp = router.take_snapshot(transaction)
            routed = RoutedKeys(router, transaction, timestamp, command)
        elif transaction.snapshot:
            timestamp = (
                transaction.snapshot if transaction.is_snapshot else self.group.last_timestamp
            )
        else:
            timestamp = transaction.snapshot = self.group.last_timestamp
            if transaction.is_validated:
                transaction.reads = ReadSet()
                self._watch(transaction)
        return StatementStore(self, transaction, timestamp, command, transaction.reads, routed)

    def read_row(
        self, transaction: Transaction | None, codec: TableCodec, key: bytes, clustering: Values
    ) -> bytes | None:
        """Return the only row that a query reads, under this node's lease. Raises NotLocal.

        The newest state in one step is a snapshot: it takes no timestamp (PROTOCOL rules 6, 11).
        """
        if transaction is not None:
            if transaction.is_snapshot:
                if transaction.writes:
                    self.validate(transaction)
                store_of = self.point_store if self.is_distributed else self.statement_store
                return store_of(transaction).read_now(codec, key, clustering)
            write = transaction.writes.get(key)
            if write is not None:
                return write[PAYLOAD] or None
        if self.router is None:
            return self.group.newest(key)
        return self.router.newest(key, codec.vshard(key, clustering))

    def shown_timestamp(self) -> int:
        """Return from where on a stale read shows all that this node has shown (rule 48)."""
        return self.router.shown_timestamp() if self.router else self.group.last_timestamp

    def has_row(self, key: bytes) -> bool:
        """Tell whether a key that somebody has locked is that of a committed row."""
        return self.router.has_row(key) if self.router else self.group.newest(key) is not None

    async def settle(self, start: bytes, end: bytes) -> None:
        """Wait until the system's own rows of a range are there that have committed."""
        if self.router is not None:
            await self.router.settle(start, end)

    async def settle_at(self, timestamp: int, interrupts: Interrupts) -> None:
        """Wait until a timestamp that the oracle has reached can be read at (72000: too old)."""
        if self.router is not None:
            return  # Each read waits for the marks that it meets.
        self.group.check_readable(timestamp)
        while not is_settled(self.group, self.replicator.in_flight(FIRST_DATA_GROUP), timestamp):
            await self.pause(SETTLE_SECONDS)
            interrupts.check()

    def end_statement(self, transaction: Transaction) -> None:
        """Let the next statement see what this one wrote.

        UniqueViolation (23505) of deferrable constraints that are not deferred. 40001 where COMMIT
        would fail: the transaction had better not keep others waiting until then.
        """
        if transaction.writes:
            self.validate(transaction)
        if transaction.unchecked:
            defer_keys(transaction)
            self.check_keys(transaction, list(transaction.unchecked))
        transaction.command += COMMAND_STEP

    async def load_keys(self, transaction: Transaction, keys: Iterable[bytes]) -> None:
        """Ask the groups how many rows share each key, where ``check_keys`` cannot tell."""
        store = None
        for key in keys:
            check = waiting_check(transaction, key)
            if check is not None and check.is_optimistic and transaction.participants is not None:
                if store is None:
                    store = self.statement_store(transaction)
                    await store.catch_up()
                    store = store.current()
                transaction.participants.row_counts[key] = await store.count_keys(
                    key, prefix_end(key), 2
                )

    def check_keys(self, transaction: Transaction, keys: Iterable[bytes]) -> None:
        """Check keys of deferrable constraints that wait, and forget those that are in order.

        UniqueViolation (23505). What ``load_keys`` has still to ask for goes on waiting.
        """
        participants = transaction.participants
        for key in keys:
            check = waiting_check(transaction, key)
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
                raise check.violation()
            transaction.unchecked.pop(key, None)
            transaction.deferred.pop(key, None)

    def rollback_to(self, transaction: Transaction, mark: UndoMark, *, release_locks: bool) -> None:
        """Undo the writes since a mark; for a savepoint, the locks taken since go too."""
        self._undo(transaction, mark)
        if release_locks:
            released = transaction.held[mark.locks :]
            self.locks.release_since(transaction, mark.locks)
            if self.router is not None:
                self.router.unlock_rows(transaction, released)
                self.table_locks.follow(transaction)

    async def undo_incrementally(self, transaction: Transaction, mark: UndoMark) -> None:
        """Do ahead of ``rollback_to`` what would take it long; that has to follow."""
        while mark.undo > UNDONE_AT_ONCE and len(transaction.undo) - mark.undo > UNDONE_AT_ONCE:
            transaction.undo_to(mark._replace(undo=len(transaction.undo) - UNDONE_AT_ONCE))
            await self.give_way()

    def _undo(self, transaction: Transaction, mark: UndoMark) -> None:
        """Restore the write buffer by the shorter way: from what stays, or from what goes."""
        if len(transaction.undo) - mark.undo > max(FREED_AT_ONCE, KEPT_COST * mark.undo):
            self._free_buffer(transaction)
            transaction.keep_first(mark.undo)
        if runs := transaction.undo_to(mark):
            self.disposal.add(emptying(runs, RUNS_FREED_AT_ONCE))

    def _free_buffer(self, transaction: Transaction) -> None:
        writes = transaction.writes
        self.disposal.free(transaction.undo)
        self.disposal.add(emptying(writes) if isinstance(writes, dict) else writes.emptying())

    def restart(self, transaction: Transaction) -> None:
        """Take a transaction back to its beginning: it keeps its age and its locks.

        Without lives only those in this node.
        """
        if self.is_distributed and transaction.participants is not None:
            transaction.participants.reads.clear()
            transaction.participants.is_overtaken = False
        elif self.router is not None:
            self.router.leave(transaction)
        self._undo(transaction, UndoMark(0, 0, 0))
        self._forget_reads(transaction)
        transaction.snapshot = 0

    def let_go(self, transaction: Transaction) -> None:
        """Give up all locks of a transaction that has lost some, and is to be restarted."""
        if self.router is not None and self.is_distributed:
            self.router.leave(transaction)
            self.table_locks.release_all(transaction)

    # The end

    async def prepare_commit(self, transaction: Transaction) -> None:
        """Get a long transaction ready: after this it can only commit or roll back.

        Raises OutOfMemory (53200) where there is no room for what its commit makes.
        """
        if transaction.stamped:
            for _ in stamp_rows(transaction):
                await self.give_way()
        if self.router is None:
            await log_commit.encode_long_writes(self, transaction)
        else:
            routed_commit.ensure_memory(self.router, transaction)

    async def commit(
        self,
        transaction: Transaction,
        catalog_change: Callable[[], bytes | None] | None = None,
    ) -> int:
        """Make the transaction durable and visible, then release its locks.

        Returns the metadata index of the catalog change, 0 without one. ``catalog_change`` makes it
        of the newest catalog, in the turn in which it is proposed, or raises what it conflicts
        with. DiskFull (53100) and 40001 mean surely not committed, 40003 that nobody knows.
        """
        transaction.is_active = False
        has_rows = transaction.has_rows
        try:
            self._begin_commit(transaction)
            if self.router is None:
                index = await log_commit.commit(self, transaction, catalog_change)
            else:
                index = await routed_commit.commit(self.router, transaction, catalog_change)
        except GeneratorExit:
            raise  # Torn down amid the flush, it must not free rows that are still coming.
        except BaseException as error:
            self.end_commit(transaction, error)
            raise
        try:
            self._note_commit(transaction, is_counted=has_rows or index > 0)
            if len(transaction.held) > RELEASED_AT_ONCE:
                await self.release_many(transaction)
        finally:
            self._end(transaction)
        return index

    def commit_rows(self, transaction: Transaction) -> Waiter[int] | None:
        """Begin to commit a short transaction of nothing but rows, for callers without coroutine.

        None when there is nothing to commit, and it is over. Otherwise ``end_commit`` follows once
        the waiter is done.
        """
        transaction.is_active = False
        try:
            if transaction.stamped:
                list(stamp_rows(transaction))
            if transaction.writes or (
                transaction.participants is not None and transaction.participants.modes
            ):
                self._begin_commit(transaction)
                if self.router is None:
                    return log_commit.commit_rows(self, transaction)
                return routed_commit.commit_rows(self.router, transaction)
            if transaction.has_lost_locks:
                self.check_epoch(transaction)
        except BaseException:
            self._end(transaction)
            raise
        self._end(transaction)
        return None

    def _begin_commit(self, transaction: Transaction) -> None:
        """Refuse (40001) what is of another term, or a request that another executor has."""
        if transaction.epoch != self.epoch:
            raise leader_has_changed()
        if transaction.completion is None:
            return
        name = transaction.completion.name
        if name in self._requests or self.recorded_answer(*name) is not None:
            transaction.completion = None  # The name is the other one's.
            raise leader_has_changed()
        self._requests.add(name)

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
            if self.router is not None and participants is not None and participants.open_until:
                leaders = self.router.coordinator
                leaders.later(
                    self._keep_locks(transaction, leaders.until_past(participants.open_until))
                )
        self._end(transaction)

    async def _keep_locks(self, transaction: Transaction, expired: Awaitable[None]) -> None:
        """Keep the tables of a commit as they are while it may still get a timestamp (rule 85)."""
        held, transaction.held = transaction.held, []
        try:
            await expired
        finally:
            transaction.held = held
            self.table_locks.release_all(transaction)

    def _note_commit(self, transaction: Transaction, *, is_counted: bool) -> None:
        self.commit_count += is_counted
        if transaction.participants is not None:
            self._free_participants(transaction, transaction.participants)
            transaction.participants = None
        if transaction.moves and self.router is None:
            timestamp = max(self.group.newest_version(m.key)[0] for m in transaction.moves)
            self.note_moves(transaction, timestamp)

    def _free_participants(self, transaction: Transaction, participants: Participants) -> None:
        if len(transaction.writes) + len(participants.modes) > FREED_AT_ONCE:
            self.disposal.free(*participants.give_up_tables())

    def rollback(self, transaction: Transaction) -> None:
        """Forget the transaction's writes and release its locks. Idempotent."""
        if transaction.is_active:
            self.rollback_count += 1
        transaction.is_active = False
        if transaction.number:
            self.numbers.note_end(transaction, self.group.last_timestamp, is_aborted=True)
        self.locks.forget(transaction)
        self._end(transaction)

    def _end(self, transaction: Transaction) -> None:
        self._active.pop(transaction.id, None)
        if transaction.number:
            self.numbers.note_end(transaction, self.group.last_timestamp, is_aborted=False)
        if transaction.reads is not None:
            self._forget_reads(transaction)
        if self.router is not None:
            if (participants := transaction.participants) is not None:
                self.router.leave(transaction)
                self._free_participants(transaction, participants)
            if not self.is_distributed:
                self.router.gateway_transactions.readmit(transaction)
        if len(transaction.undo) > FREED_AT_ONCE or len(transaction.writes) > FREED_AT_ONCE:
            self._free_buffer(transaction)
        transaction.forget_writes()
        self.locks.release_all(transaction)
        if self.is_distributed:
            self.table_locks.follow(transaction)
        completion = transaction.completion
        # One whose fate is unknown may yet be committed in this term: it keeps its name.
        if completion is not None and not transaction.is_unknown:
            self._requests.discard(completion.name)

    # Requests that may be sent again (PROTOCOL rule 17).

    def is_under_way(self, origin: int, number: int) -> bool:
        """Tell whether a request's commit was begun here, and may take effect any time."""
        return (origin, number) in self._requests

    def find_request(self, origin: int, number: int, since: int) -> bytes | None:
        """Return the recorded answer of a request that has committed; None: it has not.

        b"" if it was too long to keep, or nobody knows. ``since`` is a timestamp from before it.
        """
        answer = self.recorded_answer(origin, number)
        if answer is not None or self.covers_requests(since):
            return answer
        replica = self.replicator.replicas[self.group.group_id]
        recall(self.group, replica.log, replica.applied_index, since)
        answer = self.recorded_answer(origin, number)
        return answer if answer is not None or self.covers_requests(since) else b""

    def recorded_answer(self, origin: int, number: int) -> bytes | None:
        """Return the answer of a request that is known to have committed, else None."""
        if self.router is not None:
            return requests.find(self.group, origin, number)
        return self.group.completions.find(origin, number)

    def covers_requests(self, since: int) -> bool:
        """Tell whether a request that can only have committed above ``since`` would be known."""
        if self.router is not None:
            return requests.covers(self.group, since)
        return self.group.completions.covers(since)
