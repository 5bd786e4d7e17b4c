"""The fast path's statements on one row that is stored in this process."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.runtime.errors import DamagedValue
from nodedb.session.context.statement_tracking import take_disk_reads
from nodedb.session.execution.admission import shared_point_store
from nodedb.session.execution.point import lock_row, purpose_of
from nodedb.session.fast_path.base import NO_ROWS, FastStatement
from nodedb.storage.cold.fetch import FetchWait
from nodedb.txn.buffer.write_buffer import COMMAND_STEP
from nodedb.txn.groups.local_groups import ColdKey, NotLocal
from nodedb.txn.rows.checked_keys import checked_prefixes
from nodedb.txn.rows.writes.row_writes import delete_row, insert_row, update_row
from sql.errors import SerializationFailure, SqlError
from sql.functions.long_calls import falls_back

if TYPE_CHECKING:
    from nodedb.runtime.waiter import Waiter
    from nodedb.session.context.api import FastPathOutcome
    from nodedb.session.context.context import SessionContext as Session
    from nodedb.session.context.prepared import PreparedStatement
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.txn.rows.store import StatementStore
    from nodedb.txn.transaction import Transaction
    from sql.planner.physical import PointPlan
    from sql.types.base import Datum, Row


class FastRead(FastStatement):
    """SELECT of one row, in a block or outside. It waits once for cold pages, and starts over."""

    __slots__ = ("_cold",)

    def __init__(
        self, session: Session, prepared: PreparedStatement, plan: PreparedPlan, point: PointPlan
    ) -> None:
        super().__init__(session, prepared, plan, point)
        self._cold: tuple[FetchWait, tuple[Datum, ...]] | None = None
        """The wait and the parameters, from the wait's beginning to the end of the second run."""

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Read the row."""
        if not self.admission.admit():
            return None
        block = self.session.block
        now = self.start_clock() if self._cold is None else self.session.query_start
        context = self.context_for(parameters, now, block.started_at or now)
        try:
            row = self._read(context, block.transaction)
        except SerializationFailure:
            raise  # Only in a block, which has failed.
        except ColdKey as cold:
            return self._await_pages(cold, parameters)
        except (SqlError, NotLocal):
            return None
        if row is None:
            self.rows, self.tag = NO_ROWS, "SELECT 0"
            self._note(0)
        else:
            self.rows, self.tag = (row,), "SELECT 1"
            self._note(1)
        return True

    def _await_pages(self, cold: ColdKey, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        if self._cold is not None:  # They have been evicted again.
            return None
        fetch = cold.group.cold.fetch_keys((cold.key,), cold.timestamp, self._interrupts)
        if fetch is None:
            return None
        wait = FetchWait(fetch)
        self._cold = wait, parameters
        self._interrupts.watch(wait.waiter)
        self.session.is_running = True
        return wait.waiter

    def finish(self, failure: BaseException | None = None) -> FastPathOutcome:
        """Run again with all checks, now that the pages have come (PROTOCOL rule 188)."""
        assert self._cold is not None
        wait, parameters = self._cold
        error = failure or wait.waiter.error
        try:
            wait.end()
            self.session.is_running = False
            self._interrupts.unwatch(error)
            if error is not None:
                take_disk_reads(self.session, self._entry)
                raise error
            return self.run_with(parameters)
        finally:
            self._cold = None

    def is_outdated(self) -> bool:
        """Tell whether a newly made statement would run where this one falls back."""
        return FastStatement.is_outdated(self) or bool(self.plan and self.plan.prefers_compiled)

    @falls_back()
    def _read(self, context: Any, transaction: Transaction | None) -> Row | None:
        point = self.point
        key = self.key = point.make_key(context)
        if key is None:
            payload = None
        else:
            payload = self.manager.read_row(transaction, self.codec, self.encode_key(key), key)
        row: Row | None = None
        if payload:
            found = self.decode_row(payload)
            if point.condition is None or point.condition(found, context):
                row = point.project(found, context)
        self.counts.add_lookup(payload)
        return row


class FastWrite(FastStatement):
    """INSERT, UPDATE or DELETE of one row, in a block or committing by itself."""

    __slots__ = ("_taken", "_waiting", "makers", "tags")

    def __init__(
        self,
        session: Session,
        prepared: PreparedStatement,
        plan: PreparedPlan,
        point: PointPlan,
    ) -> None:
        super().__init__(session, prepared, plan, point)
        verb = "INSERT 0" if point.kind == "insert" else point.kind.upper()
        self.tags = f"{verb} 0", f"{verb} 1"
        self.makers = dict(point.access.makers)
        self._taken: tuple[bytes, int] | None = None
        """The row key that the last run found locked, and the lock mode that it needs."""
        self._waiting: tuple[Waiter[None], StatementStore, tuple[Datum, ...], bytes] | None = None
        """While it waits for a row: the waiter, the statement's view, its parameters, the key."""
        if not plan.bound.has_returning:
            self.columns = None

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Write the row; outside a block, begin the commit."""
        if not self.admission.admit():
            return None
        session = self.session
        block = session.block
        is_alone, transaction = block.state == "idle", block.transaction
        if is_alone:
            if session.portals or session.has_on_commit_tables:
                return None
            now = self.start_clock()
            transaction = block.ensure_transaction(now)
            if not self.admission.lock_for(transaction):
                self.fall_back(transaction)
                return None
        else:
            now = self.start_clock()
            if (
                transaction is None
                or transaction.buffer.bytes_max != session.settings.transaction_bytes_max
            ):
                transaction = block.ensure_transaction(now)
        count = self._write(transaction, parameters, now)
        if count is None:
            return self._queue(transaction, parameters)
        transaction.buffer.command += COMMAND_STEP
        self.tag = self.tags[count]
        if is_alone:
            self.row_count = count
            return self._commit()
        self._note(count)
        return True

    def fall_back(self, transaction: Transaction) -> None:
        """Abandon the implicit transaction, if the statement has begun one."""
        if self.session.block.state == "implicit":
            transaction.is_active = False  # It is not counted: the statement runs again.
            self.session.block.abandon()

    def _queue(self, transaction: Transaction, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Wait for a row that another transaction has locked; ``finish`` goes on with it."""
        taken, manager = self._taken, self.manager
        is_alone = self.session.block.state == "implicit"
        if is_alone or manager.coordination is not self.admission.coordination:
            self.fall_back(transaction)
            return None
        # With an older snapshot the wait mostly ends in an error, which the general path reports.
        if taken is None or transaction.is_snapshot or not manager.checks.looks_again:
            return None
        key, mode = taken
        if manager.locks.try_acquire(transaction, key, mode):
            return None  # The key is free here, but its leader has to be asked.
        self.session.block.ensure_transaction(self.session.query_start)  # Its time limits.
        store = manager.statement_store(transaction)
        waiter = manager.lock_waits.queue(transaction, key, mode, purpose_of(self.point))
        if waiter is None:
            return None
        self._waiting = waiter, store, parameters, key
        if waiter.done:
            return self.finish()
        self.session.is_running = True
        return waiter

    def finish(self, failure: BaseException | None = None) -> FastPathOutcome:
        """Complete a commit, or write the row that was waited for."""
        if self._waiting is None:
            return super().finish(failure)
        (waiter, store, parameters, key), self._waiting = self._waiting, None
        session, manager = self.session, self.manager
        session.is_running = False
        transaction = session.block.transaction
        assert transaction is not None
        self._interrupts.lock_wait_ms += (self._monotonic() - self._started) * 1000
        self.note_waits()
        manager.lock_waits.leave(transaction, failure or waiter.error)
        if not self.admission.admit():
            return None
        # If the row's key has changed, the statement's condition on the old key finds nothing.
        is_gone = bool(manager.moves) and store.locker.where_now(key, purpose_of(self.point)) != key
        count = 0 if is_gone else self._write(transaction, parameters, session.query_start)
        if count is None:
            return self._queue(transaction, parameters)
        transaction.buffer.command += COMMAND_STEP
        self.tag = self.tags[count]
        self._note(count)
        return True

    def _write(
        self, transaction: Transaction, parameters: tuple[Datum, ...], now: int
    ) -> int | None:
        """Return how many rows were written, or None if the statement must wait or fall back."""
        self._taken = None
        block = self.session.block
        try:
            store = block.point_store or shared_point_store(self.session, transaction)
        except NotLocal:
            return None
        context = self.context_for(parameters, now, block.started_at)
        before = len(store.buffer.undo)
        try:
            row = self._write_row(store, context)
            if transaction.reads is not None:
                self.manager.validate(transaction)
            if row and self.columns is not None:
                self.rows = (self.point.project(row, context),)
        except (SqlError, NotLocal, DamagedValue) as error:
            if isinstance(error, SerializationFailure) and self.session.block.state == "open":
                raise  # The block has failed; outside one the statement may be run again.
            if len(store.buffer.undo) != before:
                store.buffer.undo_to(before)
            return None
        if row:
            self.counts.add_written()
            return 1
        self.rows = NO_ROWS
        if row is None:
            return None
        self.counts.add_lookup(None)
        return 0

    def _write_row(self, store: StatementStore, context: Any) -> Row | None:
        """Return the row written, () if there was none, or None if a key is locked."""
        raise NotImplementedError

    def _require_warm_indexes(self, store: StatementStore) -> None:
        """Raise NotLocal if a unique check might read a cold page.

        It is asked before the row is computed, because that may draw from a sequence.
        """
        if store.group.cold.rows.doubts_any(checked_prefixes(self.codec)):
            raise NotLocal


class FastInsert(FastWrite):
    """INSERT."""

    __slots__ = ()

    @falls_back()
    def _write_row(self, store: StatementStore, context: Any) -> Row | None:
        if store.group.cold.pages.may_miss:
            self._require_warm_indexes(store)
        point = self.point
        row: Row = point.make_row(None, context)
        self.key = self.codec.clustering_of(row) if self.codec.rowid_position < 0 else None
        return row if insert_row(store.locker, self.codec, self.makers, row) else None


class FastChange(FastWrite):
    """UPDATE and DELETE."""

    __slots__ = ()

    @falls_back()
    def _write_row(self, store: StatementStore, context: Any) -> Row | None:
        point = self.point
        key = self.key = point.make_key(context)
        if key is None:
            return ()
        if point.key_columns and store.group.cold.pages.may_miss:
            self._require_warm_indexes(store)
        codec, encoded = self.codec, self.encode_key(key)
        old = lock_row(store, point, codec, encoded, key, context)
        if not old:
            self._taken = store.locker.contended if old is None else None
            return old
        if point.kind == "delete":
            return old if delete_row(store.locker, codec, self.makers, old) else None
        new: Row = point.make_row(old, context)
        kept_key = b"" if point.changes_key else encoded
        return new if update_row(store.locker, codec, self.makers, old, new, kept_key) else None
