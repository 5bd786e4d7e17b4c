"""The fast path's statements that have a compiled plan (``sql.planner.compiled_plans``).

Only the general path compiles. A statement comes here once its compiled plan has run there.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.session.execution import compiled
from nodedb.session.execution.admission import admit_now, lone_reader
from nodedb.session.execution.counting import count_lone_reader
from nodedb.session.fast_path.base import FastStatement
from nodedb.session.plans.counted_vshard import NO_TABLE
from nodedb.txn.rows.row_locker import RowLocker
from sql.errors import SqlError

if TYPE_CHECKING:
    from nodedb.session.context.api import FastPathOutcome
    from nodedb.session.context.context import SessionContext as Session
    from nodedb.session.context.prepared import PreparedStatement
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.txn.transaction import Transaction
    from sql.planner.compiled_plans.plan import WholePlan
    from sql.types.base import Datum, Row


class FastCompiled(FastStatement):
    """A query, in a block or outside."""

    __slots__ = ("_catalog",)

    plan: PreparedPlan

    def __init__(self, session: Session, prepared: PreparedStatement, plan: PreparedPlan) -> None:
        super().__init__(session, prepared, plan)
        self.columns = session.result_columns(plan)
        self._catalog = session.catalog()

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Admit the statement, run its plan, and end its transaction if it is alone in one."""
        session, plan = self.session, self.plan
        block = session.block
        if not (self.admission.admit() and compiled.is_allowed(session)):
            return None
        is_alone = block.state == "idle"
        now = self.start_clock()
        context = self._context(parameters, now, now if is_alone else block.started_at)
        whole = plan.compiled_for(context, session.settings.get)
        if whole is None or (whole.is_locking and is_alone):  # Its commit may have to wait.
            return None
        transaction = block.ensure_transaction(now)
        try:
            context.store = admit_now(session, plan, transaction, parameters)
        except SqlError:
            context.store = None
        rows = context.store and self._attempt(whole, context, is_alone=is_alone)
        if rows is not None:
            return self._end(transaction, rows, is_alone=is_alone)
        if is_alone:
            transaction.is_active = False  # It is not counted: the statement runs again.
            block.abandon()
        return None

    def _attempt(
        self, whole: WholePlan, context: Any, *, is_alone: bool = False
    ) -> list[Row] | None:
        """Run the plan on the context's store, and count the rows read; None if it gives up."""
        interrupts = self._interrupts
        interrupts.rows_read = 0
        rows = compiled.attempt(self.session, whole, context, is_alone=is_alone)
        self._entry.rows_read += interrupts.rows_read
        context.store = None
        return rows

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
        rows = self._attempt(whole, context)
        if rows is None:
            return None
        count_lone_reader(self.session.block, reader)
        self.rows, self.tag = rows, f"SELECT {len(rows)}"
        self._note(len(rows))
        return True

    def _vshard(self) -> int:
        vshard = self.plan.counted_vshard
        return -1 if vshard == NO_TABLE else vshard


class FastTableQuery(FastCompiled):
    """A query that uses nothing of its transaction but the rows that it sees.

    Outside a block, on a standalone node, it needs neither a transaction nor locks.
    """

    __slots__ = ("_locker", "_reader")

    def __init__(self, session: Session, prepared: PreparedStatement, plan: PreparedPlan) -> None:
        super().__init__(session, prepared, plan)
        self._reader = lone_reader(session)
        self._locker = RowLocker(self.manager, self._reader, 0, 0)
        """A store needs one. The query locks no row, so all its runs share this one."""

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Run the plan."""
        session, admission = self.session, self.admission
        block = session.block
        if block.state != "idle" or self.manager.coordination is not admission.coordination:
            return FastCompiled.run_with(self, parameters)
        if not (admission.admit() and compiled.is_allowed(session)):
            return None
        now = self.start_clock()
        context = self._context(parameters, now, now)
        whole = self.plan.compiled_for(context, session.settings.get)
        if whole is None:
            return None
        context.store = admission.lone_store(self._reader, self._locker)
        return self._read_alone(self._reader, whole, context)
