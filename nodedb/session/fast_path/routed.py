"""The fast path's statements on one row where every process coordinates: the row may be elsewhere.

A read is one request to the row's leader. A write asks for its locks, which bring the newest
versions along, and then is the plain call that it is on a node by itself. Each asks once: a leader
that has changed, like all else out of the ordinary, is left to the ordinary path.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.kv import request as r
from nodedb.kv.locks.table import ACCESS_SHARE, ROW_UPDATE
from nodedb.runtime.errors import SurelyNotCommitted
from nodedb.runtime.waiter import Waiter
from nodedb.session.execution.point import blind_mode, lock_row, purpose_of
from nodedb.session.fast_path.base import NO_ROWS
from nodedb.session.fast_path.local import FastRead
from nodedb.session.fast_path.optimistic import OptimisticWrite
from nodedb.txn.large_buffer import PAYLOAD
from nodedb.txn.transaction import COMMAND_STEP
from sql.errors import SqlError
from sql.functions.long_calls import falls_back

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.api import FastPathOutcome
    from nodedb.session.context.context import SessionContext as Session
    from nodedb.session.context.prepared import PreparedStatement
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.txn.participants import RowWait
    from nodedb.txn.rows.store import StatementStore
    from nodedb.txn.transaction import Transaction
    from sql.planner.physical import PointPlan
    from sql.types.base import Datum, Row


class RoutedRead(FastRead):
    """SELECT of one row; without a snapshot it takes no timestamp (PROTOCOL rules 6, 11)."""

    __slots__ = ("_answer", "_router", "_routing_version")

    _answer: Waiter[r.Answer | None]

    def __init__(
        self, session: Session, prepared: PreparedStatement, plan: PreparedPlan, point: PointPlan
    ) -> None:
        super().__init__(session, prepared, plan, point)
        assert self._manager.router is not None
        self._router = self._manager.router
        self._routing_version = 0

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Read the row, or ask for it."""
        if not self._stands() or not self._leadership.may_serve:
            return None
        block, locks, transaction = self._session.block, self._manager.locks, None
        if block.state == "idle":
            if not locks.is_free(self._table_id, ACCESS_SHARE):
                return None
        elif (transaction := self._usable(block)) is None or transaction.is_snapshot:
            return super().run_with(parameters)
        elif not locks.try_acquire(transaction, self._table_id, ACCESS_SHARE):
            return None
        now = self._begin()
        context = self._context(parameters, now, block.started_at or now)
        try:
            return self._find(context, transaction)
        except SqlError:
            return None

    @falls_back()
    def _find(self, context: Any, transaction: Transaction | None) -> FastPathOutcome:
        key = self._key = self._point.make_key(context)
        if key is None:
            return self._show(None, context)
        encoded = self._encode_key(key)
        if transaction is not None and encoded in transaction.writes:
            return self._show(transaction.writes[encoded][PAYLOAD], context)
        router, session = self._router, self._session
        vshard = self._codec.vshard(encoded, key)
        group_id = router.routing.group_at(vshard)
        group = router.local.showing(group_id, (encoded,))
        if group is not None:
            return self._show(group.newest(encoded), context)
        self._routing_version = self._node.metadata.cluster.routing_version
        answer = self._answer = Waiter()
        router.coordinator.send(group_id, r.Get(encoded, vshard), answer.set_result)
        if answer.done:
            return self.finish()
        session.interrupts.watch(answer)
        session.is_running = True
        return answer

    def finish(self, failure: BaseException | None = None) -> FastPathOutcome:
        """Show the row that has come.

        Outside a block the table was not locked meanwhile. But nobody writes by a new definition
        before this process has applied it, or has lost its lease.
        """
        session, answer = self._session, self._answer.value
        error = failure or self._answer.error if answer is None else None
        del self._answer
        session.is_running = False
        session.interrupts.unwatch(error)
        if error is not None:
            raise error
        metadata = self._node.metadata
        if (
            type(answer) is not r.Payloads
            or self._snapshot is not metadata.catalog
            or self._routing_version != metadata.cluster.routing_version
            or not self._leadership.may_serve
        ):
            return None
        try:
            return self._show(answer.payloads[0], session.point_context)
        except SqlError:
            return None

    @falls_back()
    def _show(self, payload: bytes | None, context: Any) -> FastPathOutcome:
        point, block = self._point, self._session.block
        row = self._codec.decode(payload) if payload else None
        if row is None or (point.condition is not None and not point.condition(row, context)):
            self.rows, self.tag = NO_ROWS, "SELECT 0"
        else:
            self.rows, self.tag = (point.project(row, context),), "SELECT 1"
        tally = self._found if payload else self._missed
        if block.transaction is None:
            block.statistics.commits += 1
            tally.count += 1
        else:
            block.transaction.count(tally.key, 1)
            block.has_snapshot = True
        self._note(len(self.rows))
        return True


class RoutedWrite(OptimisticWrite):
    """A write that stops where it has asked for locks, and is begun again when they are there."""

    __slots__ = ("_locking", "_parameters", "_row", "_was_stopped")

    def __init__(
        self, session: Session, prepared: PreparedStatement, plan: PreparedPlan, point: PointPlan
    ) -> None:
        super().__init__(session, prepared, plan, point)
        self._locking: Waiter[Any] | None = None
        self._parameters: tuple[Datum, ...] = ()
        self._was_stopped = False
        self._row: Row | None = None
        """The row whose keys were asked for: made again, it might have others."""

    def _lock_keys(self, store: StatementStore, gone: Sequence[Row], come: Sequence[Row]) -> bool:
        """Ask for the keys that change as a row goes and comes; False: that is to be awaited."""
        places = store.places_to_write(self._codec, self._makers, gone, come)
        self._locking = store.begin_lock(places, ROW_UPDATE)
        if self._locking is None:
            return True
        self._row = (come or gone)[0]
        return False

    def _queue(self, transaction: Transaction, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Wait for the locks that were asked for; decline if it is something else."""
        locking = self._locking
        if locking is None:
            self._fall_back(transaction)
            return None
        self._parameters = parameters
        if locking.done:
            return self.finish()
        self._session.is_running = True
        return locking

    def finish(self, failure: BaseException | None = None) -> FastPathOutcome:
        """Complete a commit, or write the row whose locks have come."""
        locking, self._locking = self._locking, None
        if locking is None:
            return super().finish(failure)
        self._session.is_running = False
        self._was_stopped = True
        parameters, self._parameters = self._parameters, ()
        try:
            return self._go_on(parameters, failure or locking.error)
        finally:
            if self._locking is None:
                self._was_stopped, self._row = False, None

    def _go_on(self, parameters: tuple[Datum, ...], error: BaseException | None) -> FastPathOutcome:
        session = self._session
        transaction, is_alone = session.block.transaction, session.block.state == "implicit"
        assert transaction is not None
        if error is not None and not (is_alone and isinstance(error, SurelyNotCommitted)):
            raise error
        if error is not None or transaction.epoch != self._manager.epoch or not self._stands():
            self._fall_back(transaction)
            return None
        count = self._write(transaction, parameters, session.query_start)
        if count is None:
            return self._queue(transaction, parameters)
        transaction.command += COMMAND_STEP
        self.tag = self._tags[count]
        if is_alone:
            self._row_count = count
            return self._commit()
        self._note(count)
        return True


class RoutedInsert(RoutedWrite):
    """INSERT: the row's key and its unique entries are asked for at once."""

    __slots__ = ()

    @falls_back()
    def _write_row(self, store: StatementStore, context: Any) -> Row | None:
        codec, row = self._codec, self._row
        if row is None:
            self._node.ensure_free_space()
            row = self._point.make_row(None, context)
            self._key = codec.clustering_of(row) if codec.rowid_position < 0 else None
            if self._key is not None and not self._lock_keys(store, (), (row,)):
                return None
        return row if store.insert_row(codec, self._makers, row) else None


class RoutedChange(RoutedWrite):
    """UPDATE and DELETE: the row is asked for, and then the unique entries that change with it."""

    __slots__ = ("_asked", "_encoded", "_mode", "_purpose")

    def __init__(
        self, session: Session, prepared: PreparedStatement, plan: PreparedPlan, point: PointPlan
    ) -> None:
        super().__init__(session, prepared, plan, point)
        self._mode = blind_mode(point)
        self._purpose = purpose_of(point)
        self._encoded = b""
        self._asked: RowWait | None = None

    def finish(self, failure: BaseException | None = None) -> FastPathOutcome:
        """Go on with the answer of the row's leader, or with whatever else was awaited."""
        wait, self._asked = self._asked, None
        if wait is not None:
            session = self._session
            session.interrupts.unwatch(None)
            if failure is not None:
                wait.call.error, failure = failure, None  # Whoever goes on waiting takes it back.
            assert session.block.point_store is not None
            locking = session.block.point_store.take_row(wait)
            if locking is not None:
                self._locking = locking
                if not locking.done:
                    return locking
        return RoutedWrite.finish(self, failure)

    @falls_back()
    def _write_row(self, store: StatementStore, context: Any) -> Row | None:
        point = self._point
        if not self._was_stopped:
            if point.kind != "delete":
                self._node.ensure_free_space()
            self._key = point.make_key(context)
            if self._key is None:
                return ()
            if not self._lock_row(store, self._key):
                return None
        assert self._key is not None
        old = lock_row(store, point, self._codec, self._encoded, self._key, context)
        if not old:
            return old
        new = None if point.kind == "delete" else self._row or point.make_row(old, context)
        is_written = self._replace(store, old, new) or (
            self._row is None
            and self._lock_keys(store, (old,), (new,) if new else ())
            and self._replace(store, old, new)
        )
        return new or old if is_written else None

    def _lock_row(self, store: StatementStore, key: Row) -> bool:
        """Ask for the row, unless it has to be looked at first; False: that is to be awaited."""
        session = self._session
        transaction = session.block.transaction
        assert transaction is not None
        encoded = self._encoded = self._encode_key(key)
        if self._mode and encoded not in transaction.writes:
            transaction.lock_timeout_ms = session.settings.lock_timeout_ms
            transaction.log_waits_ms = session.settings.log_waits_ms
            wait = store.ask_for_row(self._codec, encoded, key, self._mode, self._purpose)
            if wait is not None:
                self._asked, self._locking = wait, wait.call
                session.interrupts.watch(wait.call)
                return False
        return True

    def _replace(self, store: StatementStore, old: Row, new: Row | None) -> bool:
        if new is None:
            return store.delete_row(self._codec, self._makers, old)
        kept_key = b"" if self._point.changes_key else self._encoded
        return store.update_row(self._codec, self._makers, old, new, kept_key)
