"""The fast path's writes of one row outside a block, where several processes coordinate: no locks.

The row is read, unless it is a new one or its leader can edit it
(``nodedb.kv.leader.read_modify_write``), and the commit says what it has presumed
(``nodedb.txn.preconditions``). If that holds the statement has run in one moment, which is right at
every isolation level. Otherwise nothing has happened, and it runs again with locks, in line with
all others; so do its next executions, the more of them the more often that happens.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from nodedb.kv import request as r
from nodedb.kv.leader.read_modify_write import NEVER_HELD
from nodedb.kv.locks.table import ROW_EXCLUSIVE
from nodedb.runtime.errors import SurelyNotCommitted
from nodedb.runtime.waiter import Waiter
from nodedb.session.fast_path.base import FastStatement
from nodedb.session.fast_path.local import FastWrite
from nodedb.txn.leader_requests import FRESH_SECONDS
from nodedb.txn.preconditions import Preconditions
from nodedb.txn.rows.store import StatementStore
from sql.errors import SqlError
from sql.functions.long_calls import falls_back

if TYPE_CHECKING:
    from nodedb.session.context.api import FastPathOutcome
    from nodedb.session.context.context import SessionContext as Session
    from nodedb.session.context.prepared import PreparedStatement
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.txn.transaction import Transaction
    from sql.planner.physical import PointModification, PointPlan
    from sql.types.base import Datum, Row

LOCKING_RUNS_MAX: Final = 256
MODIFICATION_TEXT_MAX: Final = 4096
"""Of a statement that is compiled as an edit, which nobody may interrupt."""
ROW_BYTES_MAX: Final = 1 << 14
"""Of what is presumed, which travels twice, and of what is written."""


class OptimisticWrite(FastWrite):
    """INSERT and edits are nothing but a commit, others a read and a commit; subclasses lock."""

    __slots__ = (
        "_committing",
        "_given",
        "_locking_runs",
        "_may_be_optimistic",
        "_modification",
        "_penalty",
        "_reading",
        "_router",
        "_row_key",
    )

    def __init__(
        self, session: Session, prepared: PreparedStatement, plan: PreparedPlan, point: PointPlan
    ) -> None:
        super().__init__(session, prepared, plan, point)
        assert self._manager.router is not None
        self._router = self._manager.router
        self._may_be_optimistic = (
            self._codec.rowid_position < 0
            and not point.changes_key
            and all(index.is_public and not index.is_deferrable for index in self._codec.indexes)
        )
        may_modify = self._may_be_optimistic and len(prepared.text) <= MODIFICATION_TEXT_MAX
        self._modification = (
            point.make_modification() if point.make_modification and may_modify else None
        )
        self._locking_runs = self._penalty = 0
        """So many executions are still to lock, and so many after the next failure."""
        self._given: tuple[Datum, ...] = ()
        self._row_key = b""
        self._reading: Waiter[r.Answer | None] | None = None
        self._committing: Waiter[Any] | None = None

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Ask for the row, or begin the commit."""
        session = self._session
        if session.block.state != "idle" or not self._may_be_optimistic:
            return FastWrite.run_with(self, parameters)
        cluster, leaders = self._node.metadata.cluster, self._router.coordinator
        if (
            self._locking_runs
            or len(cluster.epochs) == 1  # It commits in all its groups by one flush.
            or cluster.wanted
            or session.portals
            or session.has_on_commit_tables
            or session.settings.is_read_only
            or session.block.completes is not None
            or leaders.now() - leaders.fresh_at > FRESH_SECONDS
            or not (self._stands() and self._leadership.may_serve)
        ):
            self._locking_runs = max(self._locking_runs - 1, 0)
            return FastWrite.run_with(self, parameters)
        self._given = parameters
        now = self._begin()
        context = self._context(parameters, now, now)
        if self._point.kind == "insert":
            return self._begin_optimistic(None, context)
        return self._find(context)

    @falls_back()
    def _find(self, context: Any) -> FastPathOutcome:
        try:
            key = self._key = self._point.make_key(context)
            if key is None:
                return None
            encoded = self._row_key = self._encode_key(key)
        except SqlError:
            return None
        if self._modification is not None:
            return self._begin_optimistic(NEVER_HELD, context)
        router, vshard = self._router, self._codec.vshard(encoded, key)
        reading = self._reading = Waiter()
        request = r.Get(encoded, vshard)
        router.coordinator.send(router.routing.group_at(vshard), request, reading.set_result)
        if reading.done:
            return self.finish()
        self._session.interrupts.watch(reading)
        self._session.is_running = True
        return reading

    def finish(self, failure: BaseException | None = None) -> FastPathOutcome:
        """Go on with the row that has come, or after the commit."""
        session, reading, committing = self._session, self._reading, self._committing
        if committing is not None:
            self._committing = None
            error = failure or committing.error
            if not isinstance(error, SurelyNotCommitted):
                self._given, self._penalty = (), self._penalty * 7 // 8
                self._written[self._point.kind] += error is None
                for tally in self._tallies:
                    tally.count += error is None
                return FastStatement.finish(self, failure)
            session.is_running = False
            session.block.abandon()
            return self._lock_instead()
        if reading is None:
            return FastStatement.finish(self, failure)
        self._reading, answer = None, reading.value
        error = failure or reading.error if answer is None else None
        session.is_running = False
        session.interrupts.unwatch(error)
        if error is not None:
            raise error
        payload = answer.payloads[0] if type(answer) is r.Payloads else None
        may_go_on = self._stands() and self._leadership.may_serve
        if not payload or len(payload) > ROW_BYTES_MAX or not may_go_on:
            return self._lock_instead()
        return self._begin_optimistic(payload, session.point_context)

    def _lock_instead(self) -> FastPathOutcome:
        self._locking_runs = self._penalty
        self._penalty = min(2 * self._penalty + 2, LOCKING_RUNS_MAX)
        parameters, self._given = self._given, ()
        return FastWrite.run_with(self, parameters)

    def _begin_optimistic(self, payload: bytes | None, context: Any) -> FastPathOutcome:
        """Write the row that has this payload, or a new one, and begin the commit."""
        session = self._session
        transaction = session.block.ensure_transaction(session.query_start)
        try:
            row = self._write_optimistically(transaction, payload, context)
        except SqlError:
            row = None  # It may be of a row that is not the newest, or is waited for.
        if row is None or transaction.byte_count > ROW_BYTES_MAX:
            self._fall_back(transaction)
            return self._lock_instead()
        self.tag, self._row_count = self._tags[1], 1
        committing = self._committing = session.block.commit_rows()
        session.is_running = True
        return committing

    @falls_back()
    def _write_optimistically(
        self, transaction: Transaction, payload: bytes | None, context: Any
    ) -> Row | None:
        manager, point, codec = self._manager, self._point, self._codec
        keys = Preconditions(self._router.batches.take_name(), transaction.epoch)
        if not keys.id or not manager.locks.try_acquire(transaction, self._table_id, ROW_EXCLUSIVE):
            return None
        if point.kind != "delete":
            self._node.ensure_free_space()
        if self._modification is not None:
            return self._write_modification(transaction, keys, self._modification, context)
        row: Row | None
        if payload is None and not codec.table.has_unordered_indexes:
            row = point.make_row(None, context)
            transaction.preconditions = keys
            self._key = keys.insert(transaction.put, codec, self._makers, row)
        else:
            store = StatementStore(manager, transaction, 0, transaction.command)
            store.use_preconditions(keys)
            if payload is not None:
                keys.payloads[self._row_key] = payload
            row = self._write_through(store, payload, context)
        if row is not None and self.columns is not None:
            self.rows = (point.project(row, context),)
        return row

    def _write_through(
        self, store: StatementStore, payload: bytes | None, context: Any
    ) -> Row | None:
        point, codec = self._point, self._codec
        if payload is None:
            row: Row = point.make_row(None, context)
            self._key = codec.clustering_of(row)
            store.insert_row(codec, self._makers, row)
            return row
        old: Row = codec.decode(payload)
        if point.condition is not None and not point.condition(old, context):
            return None
        if point.kind == "delete":
            store.delete_row(codec, self._makers, old)
            return old
        new: Row = point.make_row(old, context)
        store.update_row(codec, self._makers, old, new, self._row_key)
        return new

    def _write_modification(
        self,
        transaction: Transaction,
        keys: Preconditions,
        modification: PointModification,
        context: Any,
    ) -> Row | None:
        operands = modification.make_operands(context)
        if operands is not None:
            assert self._key is not None
            codec, key = self._codec, self._row_key
            keys.payloads[key], keys.modifications, transaction.preconditions = (
                NEVER_HELD,
                modification.changes,
                keys,
            )
            transaction.put(key, codec.encode(operands), codec.vshard(key, self._key))
        return operands
