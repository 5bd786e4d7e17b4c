"""The fast path's statements that have a compiled plan (``sql.planner.whole``).

Only the general path compiles. A statement comes here once its compiled plan has run there.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.kv.locks.table import ACCESS_SHARE
from nodedb.session.execution import compiled
from nodedb.session.fast_path.base import FastStatement
from nodedb.session.plans.counted_vshard import NO_TABLE
from nodedb.txn.rows.store import StatementStore
from nodedb.txn.transaction import Transaction
from sql.errors import SqlError

if TYPE_CHECKING:
    from nodedb.session.context.api import FastPathOutcome
    from nodedb.session.context.context import SessionContext as Session
    from nodedb.session.context.prepared import PreparedStatement
    from nodedb.session.plans.plan_cache import PreparedPlan
    from sql.planner.whole.plan import WholePlan
    from sql.types.base import Datum, Row


def lone_reader(session: Session) -> Transaction:
    """Return what stands for a transaction that has written nothing, unknown to the manager."""
    return Transaction(0, session.process_id, session.interrupts, 0)


class FastCompiled(FastStatement):
    """A query, in a block or outside."""

    __slots__ = ("_catalog",)

    plan: PreparedPlan

    def __init__(self, session: Session, prepared: PreparedStatement, plan: PreparedPlan) -> None:
        super().__init__(session, prepared, plan)
        self.columns = session.result_columns(plan)
        self.manager = session.node.transactions
        self._catalog = session.catalog()

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Admit the statement, run its plan, and end its transaction if it is alone in one."""
        session, plan = self.session, self.plan
        block = session.block
        if not (self.is_current() and self.leadership.may_serve and compiled.is_allowed(session)):
            return None
        is_alone = block.state == "idle"
        if not is_alone and self.usable_transaction(block) is None:
            return None
        now = self.start_clock()
        context = self._context(parameters, now, now if is_alone else block.started_at)
        whole = plan.compiled_for(context, session.settings.get)
        if whole is None or (whole.is_locking and is_alone):  # Its commit may have to wait.
            return None
        transaction = block.ensure_transaction(now)
        try:
            context.store = compiled.admit_now(session, plan, transaction, parameters)
        except SqlError:
            context.store = None
        self._interrupts.rows_read = 0
        rows = context.store and compiled.attempt(session, whole, context, is_alone=is_alone)
        context.store = None
        if rows is not None:
            block.has_snapshot = True
            self._entry.rows_read += self._interrupts.rows_read
            return self._end(transaction, rows, is_alone=is_alone)
        if is_alone:
            transaction.is_active = False  # It is not counted: the statement runs again.
            block.abandon()
        return None

    def _context(self, parameters: tuple[Datum, ...], now: int, began: int) -> Any:
        """Return the reusable context, or a new one if it has another catalog or memory limit."""
        session = self.session
        context = session.point_context
        if context is not None and (
            context.catalog is not self._catalog
            or context.memory.limit_bytes != session.settings.query_memory_bytes
        ):
            self._catalog, session.point_context = session.catalog(), None
        return self.context_for(parameters, now, began)

    def _end(self, transaction: Transaction, rows: list[Row], *, is_alone: bool) -> FastPathOutcome:
        """End a statement whose plan has run. Raises 40001 in a block that can no longer commit."""
        self.rows, self.tag = rows, f"SELECT {len(rows)}"
        if is_alone:
            self.session.block.end_reading()
        else:
            self.manager.end_statement(transaction)
        self._note(len(rows))
        return True

    def _read_alone(self, reader: Transaction, whole: WholePlan, context: Any) -> FastPathOutcome:
        """Run the plan on a store of a ``lone_reader``, and count it as a transaction."""
        self._interrupts.rows_read = 0
        rows = compiled.attempt(self.session, whole, context)
        if rows is None:
            return None
        statistics = self.session.block.statistics
        statistics.commits += 1
        statistics.end_transaction(reader.counts, committed=True)
        reader.counts.clear()
        self._entry.rows_read += self._interrupts.rows_read
        self.rows, self.tag = rows, f"SELECT {len(rows)}"
        self._note(len(rows))
        return True

    def _vshard(self) -> int:
        vshard = self.plan.counted_vshard
        return -1 if vshard == NO_TABLE else vshard


class FastTableQuery(FastCompiled):
    """A query that uses nothing of its transaction but the rows that it sees.

    Outside a block, on a standalone node, it needs neither a transaction nor locks. It reads the
    newest applied state in one event-loop iteration, which is a snapshot (PROTOCOL rules 6, 11).
    """

    __slots__ = ("_reader",)

    def __init__(self, session: Session, prepared: PreparedStatement, plan: PreparedPlan) -> None:
        super().__init__(session, prepared, plan)
        self._reader = lone_reader(session)

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Run the plan."""
        session, plan, manager = self.session, self.plan, self.manager
        block = session.block
        if (
            block.state != "idle"
            or manager.coordination is not self._coordination
            or block.is_placed
        ):
            return FastCompiled.run_with(self, parameters)
        if not (self.is_current() and self.leadership.may_serve and compiled.is_allowed(session)):
            return None
        for relation_id in plan.lock_relations:
            if not manager.locks.is_free(relation_id, ACCESS_SHARE):
                return None
        now = self.start_clock()
        context = self._context(parameters, now, now)
        whole = plan.compiled_for(context, session.settings.get)
        if whole is None:
            return None
        context.store = StatementStore(manager, self._reader, manager.group.last_timestamp, 0)
        return self._read_alone(self._reader, whole, context)
