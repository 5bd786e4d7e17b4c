"""The fast path under distributed coordination, where another process may lead the row's group.

A read is one request to the row's leader. A write requests its locks, whose grants carry the newest
versions, and then makes the same synchronous call as on a standalone node. Each request is sent
once. If the leader has changed, or anything else is unusual, the statement falls back.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.kv.locks.table import ROW_UPDATE
from nodedb.kv.requests import request as r
from nodedb.runtime.errors import DamagedValue, LostValue, SurelyNotCommitted
from nodedb.runtime.waiter import Waiter
from nodedb.session.execution.point import blind_mode, lock_row, purpose_of
from nodedb.session.execution.tenants import note_row
from nodedb.session.fast_path.base import NO_ROWS, FastStatement
from nodedb.session.fast_path.local import FastRead, FastWrite
from nodedb.session.fast_path.optimistic import OptimisticWrite, may_be_optimistic
from nodedb.txn.buffer.large_buffer import PAYLOAD
from nodedb.txn.buffer.write_buffer import COMMAND_STEP
from nodedb.txn.groups.coordinator import FRESH_SECONDS
from nodedb.txn.groups.local_groups import ColdKey, NotLocal
from nodedb.txn.rows.routed_store import RoutedStore
from nodedb.txn.rows.writes.row_writes import delete_row, insert_row, update_row
from nodedb.txn.snapshots.granted import GrantedSnapshot
from nodedb.txn.snapshots.replica_snapshots import Miss
from sql.catalog.descriptor import PRIMARY_INDEX_ID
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
    """SELECT of one row. Under READ COMMITTED it takes no timestamp (PROTOCOL rules 6, 11).

    A session that reads at replicas asks for a grant instead of the row, and for the row only if
    the grant does not show it.
    """

    __slots__ = ("_answer", "_place", "_router", "_routing_version")

    _answer: Waiter[Any]
    _place: tuple[bytes, int]
    """The key and its vshard, while it waits for a grant."""

    def __init__(
        self, session: Session, prepared: PreparedStatement, plan: PreparedPlan, point: PointPlan
    ) -> None:
        super().__init__(session, prepared, plan, point)
        assert self.manager.router is not None
        self._router = self.manager.router
        self._routing_version = 0

    @property
    def reads_closed(self) -> bool:
        """Return True."""
        return True

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Read the row, or ask for it."""
        block = self.session.block
        transaction = block.transaction
        if transaction is not None and transaction.is_snapshot:
            return super().run_with(parameters)
        if not self.admission.admit():
            return self._read_closed(parameters) if block.read_timestamp else None
        now = self.start_clock() if self._cold is None else self.session.query_start
        context = self.context_for(parameters, now, block.started_at or now)
        try:
            return self._find(context, transaction)
        except ColdKey as cold:
            return self._await_pages(cold, parameters)
        except SqlError:
            return None

    @falls_back()
    def _read_closed(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Answer a stale read, if the row is here and in memory."""
        if not self.admission.admit_stale_read():
            return None
        router, block, now = self._router, self.session.block, self.start_clock()
        context, timestamp = self.context_for(parameters, now, now), block.read_timestamp
        try:
            if (key := self.point.make_key(context)) is None:
                return None
            self.key, encoded = key, self.encode_key(key)
            group_id = router.routing.group_at(self.codec.vshard(encoded, key), timestamp)
            group = router.local.showing(group_id, (encoded,), timestamp)
            if group is None or (
                group.cold.pages.may_miss and group.cold.lacks_keys((encoded,), timestamp)
            ):
                return None
            outcome = self._show(group.read(encoded, timestamp), context)
        except (SqlError, DamagedValue):
            return None
        if outcome:
            block.enter_present()
        return outcome

    @falls_back()
    def _find(self, context: Any, transaction: Transaction | None) -> FastPathOutcome:
        key = self.key = self.point.make_key(context)
        if key is None:
            return self._show(None, context)
        encoded = self.encode_key(key)
        if transaction is not None and encoded in transaction.buffer.writes:
            return self._show(transaction.buffer.writes[encoded][PAYLOAD], context)
        router, session = self._router, self.session
        if self.codec.table.is_replicated and (mirror := router.mirrors.current(self.codec.table)):
            return self._show(mirror.newest(encoded), context)
        vshard = self.codec.vshard(encoded, key)
        if self.codec.vshard_positions:
            note_row(session, self.codec, key, vshard)
        group_id = router.routing.group_at(vshard)
        group = router.local.showing(group_id, (encoded,))
        if group is not None:
            if group.cold.pages.may_miss and group.cold.rows.lacks_keys((encoded,)):
                raise ColdKey(group, encoded)
            return self._show(group.newest(encoded), context)
        if self.plan is not None and self.plan.has_waiting_calls:
            return None
        self._routing_version = self.node.metadata.cluster.routing_version
        if not (session.settings.reads_at_replicas and router.replica_snapshots.follows(group_id)):
            return self._ask_for_row(group_id, encoded, vshard)
        self._place = encoded, vshard
        self._answer = router.replica_snapshots.ask(group_id, session.interrupts)
        session.interrupts.watch(self._answer)
        session.is_running = True
        return self._answer

    def _ask_for_row(self, group_id: int, encoded: bytes, vshard: int) -> FastPathOutcome:
        coordinator, session = self._router.coordinator, self.session
        session.interrupts.round_trips += coordinator.distances.to_leader(group_id)
        answer = self._answer = Waiter()
        coordinator.send(group_id, r.Get(encoded, vshard), answer.set_result, session.interrupts)
        if answer.done:
            return self._take_answer(None)
        session.interrupts.watch(answer)
        session.is_running = True
        return answer

    def finish(self, failure: BaseException | None = None) -> FastPathOutcome:
        """Go on after a wait for the disk, or for the leader."""
        return self._take_answer(failure) if self._cold is None else super().finish(failure)

    def _take_answer(self, failure: BaseException | None) -> FastPathOutcome:
        """Answer with the row that has arrived, unless it may have moved meanwhile."""
        session, answer = self.session, self._answer.value
        error = failure or self._answer.error if answer is None else None
        del self._answer
        session.is_running = False
        session.interrupts.unwatch(error)
        if error is not None:
            raise error
        routing_version = self.node.metadata.cluster.routing_version
        if routing_version != self._routing_version or not self.admission.may_show_fetched():
            return None
        try:
            if type(answer) is r.Payloads:
                return self._show(answer.payloads[0], session.point_context)
            return self._read_granted(answer) if isinstance(answer, GrantedSnapshot) else None
        except SqlError:
            return None

    def _read_granted(self, granted: GrantedSnapshot) -> FastPathOutcome:
        try:
            payload = granted.read(*self._place, granted.timestamp)
        except (NotLocal, DamagedValue):
            self._router.replica_snapshots.misses[Miss.NOT_RECENT] += 1
            return self._ask_for_row(granted.group.group_id, *self._place)
        self._router.replica_snapshots.read_count += 1
        return self._show(payload, self.session.point_context)

    @falls_back()
    def _show(self, payload: bytes | None, context: Any) -> FastPathOutcome:
        point = self.point
        row = self.decode_row(payload) if payload else None
        if row is None or (point.condition is not None and not point.condition(row, context)):
            self.rows, self.tag = NO_ROWS, "SELECT 0"
        else:
            self.rows, self.tag = (point.project(row, context),), "SELECT 1"
        self.counts.add_lookup(payload)
        self._note(len(self.rows))
        return True


class RoutedWrite(FastWrite):
    """INSERT, UPDATE or DELETE of one row. It stops to wait for locks, and then starts over.

    An INSERT requests the row's key and its unique entries together. An UPDATE or DELETE requests
    the row first, and then the unique entries that change with it. Outside a block the statement is
    first tried as an ``OptimisticWrite``.
    """

    __slots__ = (
        "_asked",
        "_encoded",
        "_locking",
        "_mode",
        "_optimistic",
        "_parameters",
        "_purpose",
        "_row",
        "_was_stopped",
    )

    def __init__(
        self, session: Session, prepared: PreparedStatement, plan: PreparedPlan, point: PointPlan
    ) -> None:
        super().__init__(session, prepared, plan, point)
        self._locking: Waiter[Any] | None = None
        self._parameters: tuple[Datum, ...] = ()
        self._was_stopped = False
        self._row: Row | None = None
        """The row whose keys were requested. Computed again, it might have other keys."""
        self._mode = 0 if point.kind == "insert" else blind_mode(point)
        self._purpose = purpose_of(point)
        self._encoded = b""
        self._asked: RowWait | None = None
        self._optimistic = OptimisticWrite(self, prepared.text) if may_be_optimistic(self) else None

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Write the row: optimistically outside a block if the table allows it, else with locks."""
        session, optimistic = self.session, self._optimistic
        if session.block.state != "idle" or optimistic is None:
            return FastWrite.run_with(self, parameters)
        cluster, leaders = self.node.metadata.cluster, optimistic.router.coordinator
        if (
            optimistic.locking_runs
            or len(cluster.epochs) == 1  # A single process commits with one flush.
            or cluster.wanted
            or session.portals
            or session.has_on_commit_tables
            or session.block.commits_with_answer
            or leaders.now() - leaders.fresh_at > FRESH_SECONDS
            or not self.admission.admit()
        ):
            optimistic.locking_runs = max(optimistic.locking_runs - 1, 0)
            return FastWrite.run_with(self, parameters)
        optimistic.given = parameters
        now = self.start_clock()
        context = self.context_for(parameters, now, now)
        if self.point.kind == "insert":
            return optimistic.begin_commit(self, None, context)
        return optimistic.find(self, context)

    def _lock_keys(self, store: StatementStore, gone: Sequence[Row], come: Sequence[Row]) -> bool:
        """Request the keys that change with the row; return False if that has to be awaited."""
        assert isinstance(store, RoutedStore)
        places = store.locker.places_to_write(self.codec, self.makers, gone, come)
        self._locking = store.locker.begin_free(places, ROW_UPDATE)
        if self._locking is None:
            return True
        self._row = (come or gone)[0]
        return False

    def _queue(self, transaction: Transaction, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Wait for the locks that were requested; fall back if the write stopped otherwise."""
        locking = self._locking
        if locking is None:
            self.fall_back(transaction)
            return None
        self._parameters = parameters
        if locking.done:
            return self.finish()
        self.session.is_running = True
        return locking

    def finish(self, failure: BaseException | None = None) -> FastPathOutcome:
        """Continue with the locks that were granted, an optimistic write, or the commit."""
        wait, self._asked = self._asked, None
        if wait is not None:
            session = self.session
            session.interrupts.unwatch(None)
            if failure is not None:
                wait.call.error, failure = failure, None  # The next wait withdraws the request.
            assert isinstance(session.block.point_store, RoutedStore)
            locking = session.block.point_store.locker.take_row(wait)
            if locking is not None:
                self._locking = locking
                if not locking.done:
                    return locking
        locking, self._locking = self._locking, None
        if locking is None:
            optimistic = self._optimistic
            if optimistic is None or (optimistic.committing is None and optimistic.reading is None):
                return FastStatement.finish(self, failure)
            return optimistic.finish(self, failure)
        self.session.is_running = False
        self._was_stopped = True
        self.note_waits(retries=isinstance(locking.error, SurelyNotCommitted))
        parameters, self._parameters = self._parameters, ()
        try:
            return self._go_on(parameters, failure or locking.error)
        finally:
            if self._locking is None:
                self._was_stopped, self._row = False, None

    def _go_on(self, parameters: tuple[Datum, ...], error: BaseException | None) -> FastPathOutcome:
        session = self.session
        transaction, is_alone = session.block.transaction, session.block.state == "implicit"
        assert transaction is not None
        may_repeat = is_alone and isinstance(error, SurelyNotCommitted)
        if error is not None and not may_repeat and not isinstance(error, LostValue):
            raise error
        if error is not None or not self.admission.admit(has_waited=True):
            self.fall_back(transaction)
            return None
        count = self._write(transaction, parameters, session.query_start)
        if count is None:
            return self._queue(transaction, parameters)
        transaction.buffer.command += COMMAND_STEP
        self.tag = self.tags[count]
        if is_alone:
            self.row_count = count
            return self._commit()
        self._note(count)
        return True

    @falls_back()
    def _write_row(self, store: StatementStore, context: Any) -> Row | None:
        point = self.point
        if point.kind == "insert":
            codec, row = self.codec, self._row
            if row is None:
                row = point.make_row(None, context)
                self.key = codec.clustering_of(row) if codec.rowid_position < 0 else None
                if self.key is not None and not self._lock_keys(store, (), (row,)):
                    return None
            return row if insert_row(store.locker, codec, self.makers, row) else None
        if not self._was_stopped:
            self.key = point.make_key(context)
            if self.key is None:
                return ()
            if not self._lock_row(store, self.key):
                return None
        assert self.key is not None
        old = lock_row(store, point, self.codec, self._encoded, self.key, context)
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
        """Request the row, unless it must be read first; False if that has to be awaited."""
        session = self.session
        transaction = session.block.transaction
        assert transaction is not None
        encoded = self._encoded = self.encode_key(key)
        if self.codec.key_index_id != PRIMARY_INDEX_ID:
            note_row(session, self.codec, key, self.codec.vshard(encoded, key))
        if self._mode and encoded not in transaction.buffer.writes:
            transaction.lock_timeout_ms = session.settings.lock_timeout_ms
            transaction.log_waits_ms = session.settings.log_waits_ms
            assert isinstance(store, RoutedStore)
            wait = store.locker.ask_for_row(self.codec, encoded, key, self._mode, self._purpose)
            if wait is not None:
                self._asked, self._locking = wait, wait.call
                session.interrupts.watch(wait.call)
                return False
        return True

    def _replace(self, store: StatementStore, old: Row, new: Row | None) -> bool:
        if new is None:
            return delete_row(store.locker, self.codec, self.makers, old)
        kept_key = b"" if self.point.changes_key else self._encoded
        return update_row(store.locker, self.codec, self.makers, old, new, kept_key)
