"""Executing a program's queries and DML, without a portal.

In a volatile program each is a command with a snapshot of its own. Any other reads what its caller
reads. A serializable transaction's reads are not validated after each, as after a client's
statement: that looks at all commits since its snapshot, which a loop cannot afford.

Source: PostgreSQL docs, "Function Volatility Categories", "Visibility of Data Changes".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from nodedb.session.execution import admission, compiled, constraints, point, preparing
from nodedb.session.execution.tenants import confinement_of
from nodedb.session.programs.nested_points import NestedPoint, is_plain_point
from nodedb.txn.groups.local_groups import NotLocal
from sql.binder.bound import OneRow, ProjectPlan, SubqueryExpr
from sql.binder.tree import walk
from sql.errors import SqlError
from sql.executor.node import row_bytes
from sql.executor.pace import Pace, paced
from sql.executor.scan_counts import by_index
from sql.functions.collated_fields import with_collations
from sql.functions.long_calls import TakesLong
from sql.planner.compiler.codegen import value_function
from sql.planner.physical import DoneExecution, Execution
from sql.programs.host import StatementOutcome

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.session.context.context import SessionContext
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.session.programs.call_stack import CallStack
    from sql.binder.bound import BoundStatement
    from sql.executor.node import PlanNode
    from sql.functions.context import ExecutionContext
    from sql.functions.programs import RowFields
    from sql.planner.physical import PhysicalPlan, PointPlan
    from sql.programs.host import RowReceiver
    from sql.types.base import Datum, Row

_FALLBACKS_MAX: Final = 4
"""A write of one row that has needed operators so often in a row always gets them."""


class NestedPlan:
    """A plan, and what one session has found to be the quickest way to run it."""

    def __init__(self, session: SessionContext, plan: PreparedPlan) -> None:
        self.plan = plan
        self.shared_snapshot = session.block.shared_snapshot
        """The caller's snapshot, if the plan is only for that one."""
        bound = plan.bound
        self.command = bound.kind.upper()
        self.fields: RowFields | None = None
        if bound.kind == "select" or bound.has_returning:
            fields = tuple((c.name, c.type, c.typmod) for c in bound.columns)
            self.fields = with_collations(fields, [c.collation for c in bound.columns])
        self.compute = _without_tables(bound)
        """Gives the one row of a query that needs no executor."""
        self.one_row = NestedPoint(session, plan) if is_plain_point(plan) else None
        self.with_keys: PreparedPlan | None = None
        """The same query for a cursor that WHERE CURRENT OF can name."""
        self._session = session
        self._point: Any = plan.plan.point
        if self._point is not None and self._point.needs_foreign_keys:
            self._point = None
        self._route = plan.plan.route
        self._fallback_count = 0
        self._paced: tuple[PhysicalPlan, int, PlanNode] | None = None

    def run_at_once(self, stack: CallStack, values: tuple[Datum, ...]) -> list[Row] | None:
        """Run the compiled plan without a command or a coroutine; None if it takes more."""
        session, plan = self._session, self.plan
        is_volatile = stack.activations[-1].is_volatile
        if plan.is_writing:
            if not is_volatile or session.tables_in_work:
                return None
            stack.checkpoint()
        transaction = admission.running_transaction(session)
        if (
            transaction is None
            or self.shared_snapshot
            or not (admission.has_lasting_rights(plan) and compiled.is_allowed(session))
            or session.catalog() is not stack.context.catalog
        ):
            return None
        if is_volatile:
            allowance = stack.trigger_allowance()
        else:
            allowance = None if stack.in_subtransaction else stack.caller_allowance()
        if allowance is None:
            stack.before_effect()  # Only a compiled caller can share its snapshot or its attempt.
        elif is_volatile and plan.plan.whole is not None:
            plan.plan.whole.is_due(is_forced=True)  # Nothing else compiles a point statement.
        context = session.make_context(values, None)
        whole = plan.compiled_for(context, session.settings.get)
        if whole is None or whole.is_locking:
            return None
        if not is_volatile:
            if not (stack.shared_snapshot() and admission.lock_now(session, plan, transaction)):
                return None
            context.store = stack.caller_store()
            if plan.tenants is not None:
                context.store = context.store.within(confinement_of(session, plan, values))
            return compiled.attempt(session, whole, context, allowance)
        session.block.ensure_transaction(session.query_start)  # It learns the isolation level.
        transaction.buffer.enter_nested()
        try:
            context.store = admission.admit_now(session, plan, transaction, values)
            return context.store and compiled.attempt(session, whole, context, allowance)
        finally:
            transaction.buffer.leave_nested()

    async def run(
        self, context: ExecutionContext, limit: int, take: RowReceiver | None
    ) -> StatementOutcome:
        """Run it in an admitted context; rows go to ``take``, or else into the outcome."""
        session = self._session
        single = self._point if self._route is None else self._point_of_partition(context)
        outcome = None if single is None else await self._run_point(single, context, take)
        if outcome is None:
            outcome = await self._run_operators(context, limit, take)
        transaction = session.block.transaction
        assert transaction is not None
        if transaction.unique_checks is not None and transaction.unique_checks.unchecked:
            await constraints.check_statement(session)
        return outcome

    def _point_of_partition(self, context: ExecutionContext) -> PointPlan | None:
        assert self._route is not None
        try:
            found = self._route.plan_of(self._route.find(context.parameters), context.catalog)
        except SqlError:
            return None  # It is for operators to fail.
        return None if found is None or found.needs_foreign_keys else found

    async def _run_point(
        self, plan: Any, context: ExecutionContext, take: RowReceiver | None
    ) -> StatementOutcome | None:
        """Read or write one row; None if it takes operators, and nothing is written."""
        store = context.store
        if plan.kind == "get":
            key = plan.make_key(context)
            row = None if key is None else await store.get(plan.table, key)
            store.count_scan(by_index(plan.table), 1, row is not None)
            if row is not None and plan.condition is not None and not plan.condition(row, context):
                row = None
        else:
            context.may_wait = False
            try:
                row = await point.write_row(store, plan, context)
            except (TakesLong, NotLocal):
                self._fallback_count += 1
                if self._fallback_count == _FALLBACKS_MAX:
                    self._point = self._route = None
                return None
            finally:
                context.may_wait = True
            self._fallback_count = 0
        rows = () if row is None or self.fields is None else (plan.project(row, context),)
        if take is not None and self.fields is not None:
            take(self.fields, rows)
            rows = ()
        return StatementOutcome(self.command, int(row is not None), self.fields, rows)

    async def _run_operators(
        self, context: ExecutionContext, limit: int, take: RowReceiver | None
    ) -> StatementOutcome:
        suited = preparing.suited_plan(self._session, self.plan, context)
        stops = limit > 0 and not self.plan.is_writing
        execution: Execution
        found = None
        if not (stops and suited.whole is not None and suited.whole.is_locking):
            found = compiled.rows_if_due(self._session, self.plan, suited, context)
        if found is not None:
            execution = DoneExecution(found, context)
        else:
            root = self._paced_root(suited, limit) if stops else suited.root
            execution = Execution(suited, context, root)
        rows: list[Row] = []
        count = 0
        try:
            while not (stops and count >= limit) and (batch := await execution.next_batch()):
                count += len(batch)
                if take is not None:
                    take(self.fields or (), batch)
                elif limit:
                    rows += batch[: limit - len(rows)]
                else:
                    context.memory.charge(row_bytes(batch) * len(batch))
                    rows += batch
        finally:
            execution.close()
        if not count and take is not None and self.fields is not None:
            take(self.fields, ())
        if self.plan.bound.kind != "select":
            count = execution.affected_rows
        elif limit:
            count = len(rows)
        return StatementOutcome(self.command, count, self.fields, rows)

    def _paced_root(self, suited: PhysicalPlan, limit: int) -> PlanNode:
        """Return operators that neither compute nor lock a row that is not wanted."""
        if self._paced is None or self._paced[:2] != (suited, limit):
            self._paced = suited, limit, paced(suited.root, Pace(limit))
        return self._paced[2]


def _without_tables(bound: BoundStatement) -> Callable[[ExecutionContext], Row] | None:
    plan = bound.plan
    if not isinstance(plan, ProjectPlan) or not isinstance(plan.input, OneRow):
        return None
    if plan.columns != bound.columns or bound.relations:
        return None
    if any(isinstance(node, SubqueryExpr) for node in walk(plan)):
        return None
    compiled = value_function(plan.expressions, None)
    return None if compiled.is_async else compiled.call
