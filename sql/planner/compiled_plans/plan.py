"""A physical plan's compiled form: when it is made, and when it is worth trying."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.executor.scan import StageNode, TableScanNode
from sql.functions.numbers.random_values import RANDOM_FUNCTIONS
from sql.planner.compiled_plans.locking import LOCK_EMITTERS, locks_at_top
from sql.planner.compiled_plans.queries import QUERY_EMITTERS
from sql.planner.compiled_plans.writer import NotCompilable, PlanWriter
from sql.planner.compiled_plans.writes import WRITE_EMITTERS
from sql.planner.walk import called_functions, walk

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.binder.bound import BoundStatement
    from sql.executor.node import PlanNode
    from sql.functions.context import ExecutionContext
    from sql.functions.registry import Function
    from sql.planner.compiled_plans.writer import Emitter
    from sql.planner.compiler.subplan import SubPlan
    from sql.types.base import Row

EMITTERS: Final[dict[type, Emitter]] = {**QUERY_EMITTERS}
"""By a node's exact class, so that a subclass with other behaviour is never mistaken for it."""
FIRST_EXECUTIONS: Final = 3
"""Operators run so many, because compiling costs as much as a few executions save."""
COST_MAX: Final = 2000.0
"""A plan whose estimate is higher is not expected to be short."""
_PAUSE_DOUBLINGS_MAX: Final = 10
_WRITES: Final = (b.InsertPlan, b.UpdatePlan, b.DeletePlan)
_TAKEN_BACK: Final = RANDOM_FUNCTIONS | {"nextval", "clock_timestamp"}
"""The volatile functions whose effects go when a write gives up, if they have any."""


class WholePlan:
    """What all sessions share of one plan's compiled form.

    ``run(context)`` returns all rows. It needs ``context.allowance``, and may raise anything.
    """

    __slots__ = (
        "_bound",
        "_is_refused",
        "_misses",
        "_root",
        "_sub_plans",
        "is_locking",
        "is_writing",
        "pause",
        "run",
        "source",
    )

    def __init__(self, bound: BoundStatement, root: PlanNode, sub_plans: Sequence[SubPlan]) -> None:
        self._bound = bound
        self._root = root
        self._sub_plans = sub_plans
        self._is_refused = False
        self._misses = 0
        self.is_writing = type(root) in WRITE_EMITTERS
        self.is_locking = locks_at_top(root)
        """It is a query that locks the rows that it returns."""
        self.pause = FIRST_EXECUTIONS
        """How many executions operators take before the function is tried (again)."""
        self.run: Callable[[ExecutionContext], list[Row]] | None = None
        self.source = ""

    def is_due(self, *, is_forced: bool) -> bool:
        """Tell whether this execution should try ``run``, which is compiled if need be."""
        if self._is_refused:
            return False
        if is_forced:
            self.pause = 0
        elif self.pause:
            self.pause -= 1
            return False
        elif self._root.total_cost > COST_MAX:
            return False
        if self.run is None:
            try:
                self._compile()
            except NotCompilable:
                self._is_refused = True
        return self.run is not None

    def note_success(self) -> None:
        """Note that ``run`` has done an execution."""
        self._misses = 0

    def note_miss(self) -> None:
        """Note that ``run`` has given up. Each time in a row doubles the pause that follows."""
        self.pause = 1 << self._misses
        self._misses = min(self._misses + 1, _PAUSE_DOUBLINGS_MAX)

    def _compile(self) -> None:
        plan = self._bound.plan
        if not (_may_take_back(plan) if self.is_writing else _may_repeat_all(plan)):
            raise NotCompilable
        emitters = EMITTERS | WRITE_EMITTERS if self.is_writing else EMITTERS
        if self.is_locking:
            emitters = EMITTERS | LOCK_EMITTERS
        compiled = PlanWriter(emitters).function(self._root)
        for sub_plan in self._sub_plans:
            sub_plan.compiled = _compile_subquery(sub_plan)
        self.run, self.source = compiled.call, compiled.source


def may_repeat(function: Function) -> bool:
    """Tell whether a call never waits, and can be made again by operators without being noticed.

    A routine that is not volatile may try either, and then gives up (``context.may_wait``).
    """
    return function.volatility != "volatile" and not function.is_async


def _may_repeat_all(node: Any) -> bool:
    return all(map(may_repeat, called_functions(node)))


def _may_take_back(write: Any) -> bool:
    """Tell whether a write calls nothing but what may be repeated, or is ``_TAKEN_BACK``.

    Its queries may not call the latter, because their emitters do not care how often they do.
    """
    queries = []
    for each in walk(write):
        if type(each) in (b.SubqueryExpr, b.CteDefinition):
            queries.append(each)
        elif type(each) in _WRITES and type(each.input) is not b.ValuesPlan:
            queries.append(each.input)
    return _may_repeat_all(tuple(queries)) and all(
        may_repeat(each) or (each.call is None and each.name in _TAKEN_BACK)
        for each in called_functions(write)
    )


def _compile_subquery(sub_plan: SubPlan) -> Callable[[ExecutionContext], list[Row]]:
    writer, wanted, node = PlanWriter(EMITTERS), sub_plan.wanted_rows, sub_plan.node
    while type(node) is StageNode and not node.filters:
        node = node.children[0]
    if wanted and sub_plan.few and type(node) is TableScanNode and not node.filters:
        writer.first_rows[node] = wanted
    return writer.function(sub_plan.node, str(wanted or "")).call
