"""Parts of a statement that a constant condition leaves without rows.

PostgreSQL's planner removes them, together with whatever is joined to them. Clients can tell: those
parts raise no errors, and a UNION ALL of which one arm is left has the modifiers of that arm.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.binder.analysis.volatility import is_immutable
from sql.errors import SqlError
from sql.executor.columnar import ColumnarNode
from sql.executor.scan import EmptyNode, StageNode
from sql.executor.set_operations import DistinctNode
from sql.executor.sort import SortNode
from sql.planner.compiler.given_values import evaluator
from sql.planner.estimates.estimate import is_evaluable
from sql.planner.walk import conjuncts, set_arms, walk
from sql.types.catalog import BOOL

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.executor.node import PlanNode
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum


def empty_node(layout: Sequence[int]) -> PlanNode:
    """Return the node that stands for such a part."""
    node = EmptyNode(layout)
    node.rows = 0.0
    node.details.append(("One-Time Filter", [b.Const(False, BOOL)]))  # noqa: FBT003
    return node


def is_never_true(conditions: Sequence[Any]) -> bool:
    """Tell whether one of the conditions is the constant false or NULL."""
    return any(type(each) is b.Const and each.value is not True for each in conditions)


def joins_nothing(kind: str, left: PlanNode, right: PlanNode, conditions: Sequence[Any]) -> bool:
    """Tell whether a join is sure to have no rows."""
    if kind in {"inner", "semi"}:
        return _is_empty(left) or _is_empty(right) or is_never_true(conditions)
    return kind in {"left", "anti"} and _is_empty(left)


def _is_empty(node: PlanNode) -> bool:
    while type(node) in {StageNode, SortNode, DistinctNode, ColumnarNode}:
        node = node.children[0]
    return type(node) is EmptyNode


def executed_typmods(
    bound: b.BoundStatement, new_context: Callable[[], ExecutionContext]
) -> list[int]:
    """Return the modifiers that describe a statement's rows once it is planned.

    ``new_context`` is for computing constant conditions, where a modifier depends on them.
    """
    analyzed = [column.typmod for column in bound.columns]
    plan: Any = bound.plan
    while type(plan) is b.WithPlan or _passes_all_columns(plan):
        plan = plan.body if type(plan) is b.WithPlan else plan.input
    if type(plan) is b.SetOperationPlan and plan.operator == "union" and plan.all:
        arms = set_arms(plan)
        typmods = [[column.typmod for column in arm.columns] for arm in arms]
        if any(own != analyzed for own in typmods) and not any(map(_is_cast, arms)):
            evaluate = evaluator(new_context())
            left = [at for at, arm in enumerate(arms) if not _selects_nothing(arm, evaluate)]
            if len(left) == 1 and type(arms[left[0]]) is b.ProjectPlan:
                return typmods[left[0]]
    return analyzed


def _passes_all_columns(plan: Any) -> bool:
    return type(plan) is b.ProjectPlan and [
        each.id if type(each) is b.ColumnVar else None for each in plan.expressions
    ] == [column.id for column in plan.input.columns]


def _selects_nothing(arm: Any, evaluate: Callable[[Any], Datum]) -> bool:
    source = arm.input if type(arm) is b.ProjectPlan else None
    if type(source) is not b.FilterPlan:
        return False
    try:
        return not all(map(evaluate, filter(_is_constant, conjuncts(source.condition))))
    except SqlError:
        return False  # It is for the execution to fail, if it comes to that.


def _is_constant(condition: Any) -> bool:
    has_parameters = any(type(each) is b.ParameterRef for each in walk(condition))
    return not has_parameters and is_evaluable(condition) and is_immutable(condition)


def _is_cast(arm: Any) -> bool:
    """Tell whether an arm's select list stands below another one, which converts its types."""
    return type(arm) is b.ProjectPlan and type(arm.input) is b.ProjectPlan
