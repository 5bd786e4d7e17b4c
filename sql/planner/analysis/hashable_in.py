"""``x IN (sub-query)`` between different types, restated so that its rows can be hashed.

Times of different types are converted to the wider one, as the operator would, but only where no
index and no join has taken the condition as it is.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.planner.analysis.implied import equality_operator
from sql.planner.analysis.mixed_times import are_mixed, is_wider, restated
from sql.planner.walk import free_columns

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.functions.registry import Operator


def hashable(condition: Any, new_column_id: Callable[[], int]) -> Any:
    """Return a condition with its uncorrelated INs restated, under NOT and OR too."""
    if type(condition) is b.BoolExpr:
        operands = tuple([hashable(each, new_column_id) for each in condition.operands])
        is_same = all(new is old for new, old in zip(operands, condition.operands, strict=True))
        return condition if is_same else replace(condition, operands=operands)
    if type(condition) is not b.SubqueryExpr or len(condition.equalities) != 1:
        return condition
    left, right, _ = condition.equalities[0]
    if not are_mixed(left.type, right.type) or free_columns(condition.plan):
        return condition
    value: Any = right
    if is_wider(right.type, left.type):
        left = restated(right.type, "=", left).value
    else:
        value = restated(left.type, "=", right).value
    operator = equality_operator(value.type.base, value.type.base)
    assert operator is not None
    return comparing(condition, left, value, operator, new_column_id())


def comparing(
    subquery: b.SubqueryExpr, left: Any, value: Any, operator: Operator, column_id: int
) -> b.SubqueryExpr:
    """Return an IN that compares ``left`` with what ``value`` makes of the sub-query's rows."""
    right = b.ColumnVar(column_id, value.type)
    plan = b.ProjectPlan(subquery.plan, (value,), (b.OutputColumn(column_id, "", value.type),))
    test = b.CallExpr(operator.function, (left, right), subquery.type, operator)
    return replace(subquery, plan=plan, test=test, equalities=((left, right, operator),))
