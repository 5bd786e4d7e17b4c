"""Simplifies EXISTS and IN."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.binder.analysis.labels import without_label
from sql.planner.analysis.hashable_in import comparing
from sql.planner.estimates.estimate import is_evaluable
from sql.planner.walk import free_columns, is_equality, is_volatile, used_columns

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.planner.estimates.estimate import ColumnOrigins


def rows_of_exists(plan: Any, origins: ColumnOrigins) -> Any:
    """Leave out what cannot decide whether there is a row: select list, order, DISTINCT, LIMIT."""
    rows = plan
    while (
        type(rows) in {b.SortPlan, b.DistinctPlan}
        or (type(rows) is b.LimitPlan and _keeps_a_row(rows, origins))
        or (type(rows) is b.ProjectPlan and not rows.is_barrier)
    ):
        is_first = type(rows) is b.ProjectPlan and type(rows.input) is b.ProjectPlan
        rows = rows.input
        if is_first:
            return rows  # That is a sub-query in FROM, which has its own rules.
    return plan if type(rows) is b.LockPlan else rows


def _keeps_a_row(plan: b.LimitPlan, origins: ColumnOrigins) -> bool:
    limit = plan.limit and without_label(plan.limit)
    value = limit.operand if type(limit) is b.CastExpr and is_evaluable(limit) else limit
    if plan.offset is not None or type(value) not in {b.Const, b.ParameterRef}:
        return False
    return origins.is_so(("positive",), (value,), _is_positive)


def _is_positive(values: Sequence[Any]) -> bool:
    return type(values[0]) is int and values[0] > 0


def with_cast_inside(subquery: b.SubqueryExpr, new_column_id: Callable[[], int]) -> b.SubqueryExpr:
    """Return an uncorrelated IN whose test casts the sub-query's column as one that does not."""
    test: Any = subquery.test
    if subquery.kind != "any" or subquery.equalities or not is_equality(test):
        return subquery
    (left, right), own = test.args, {column.id for column in subquery.plan.columns}
    if type(right) is not b.CastExpr or used_columns(right) != own or used_columns(left) & own:
        return subquery
    if is_volatile(test) or free_columns(subquery.plan):
        return subquery
    return comparing(subquery, left, right, test.operator, new_column_id())
