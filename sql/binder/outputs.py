"""The output columns of a bound query, to match them to others by count, place, type."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from sql.binder.bound import (
    BoundExpr,
    ColumnVar,
    DistinctPlan,
    FilterPlan,
    LimitPlan,
    LockPlan,
    LogicalPlan,
    OutputColumn,
    ProjectPlan,
    SetOperationPlan,
    SortPlan,
    ValuesPlan,
    WithPlan,
)
from sql.binder.coerce import coerce_to_common
from sql.binder.state import BindState, BoundQuery, var_of
from sql.binder.tree import location
from sql.errors import CannotCoerce, SqlSyntaxError
from sql.span import NO_SPAN
from sql.types.catalog import UNKNOWN

if TYPE_CHECKING:
    from sql.ast.query import SetOperation


def check_widths(node: SetOperation, left: BoundQuery, right: BoundQuery) -> None:
    """Raise 42601 unless both sides have as many columns."""
    if len(left.columns) != len(right.columns):
        span = NO_SPAN
        if right.columns:
            span = location(output_expression(right, 0))
        raise SqlSyntaxError(
            f"each {node.operator.upper()} query must have the same number of columns", span=span
        )


def _output_project(plan: LogicalPlan) -> LogicalPlan:
    while isinstance(plan, LimitPlan | SortPlan | LockPlan | DistinctPlan | FilterPlan):
        plan = plan.input
    if isinstance(plan, WithPlan):
        return _output_project(plan.body)
    return plan


def output_expression(query: BoundQuery, index: int) -> BoundExpr:
    """Return what computes an output column, for its place and for unknown literals."""
    column = query.columns[index]
    plan = _output_project(query.plan)
    if isinstance(plan, ProjectPlan):
        for output, expression in zip(plan.columns, plan.expressions, strict=True):
            if output.id == column.id:
                if isinstance(expression, ColumnVar) and expression.span.start < 0:
                    # Sorting by what is not returned needs a projection below this one.
                    below = BoundQuery(plan.input, (replace(output, id=expression.id),))
                    return output_expression(below, 0)
                return expression
    if isinstance(plan, ValuesPlan) and plan.rows[0][index].type is UNKNOWN:
        return plan.rows[0][index]
    if isinstance(plan, SetOperationPlan):
        places = {c.id: place for c, place in zip(plan.columns, plan.places, strict=False)}
        return var_of(column, span=places.get(column.id, NO_SPAN))
    return var_of(column)


def with_types(
    state: BindState, query: BoundQuery, wanted: list[OutputColumn], word: str
) -> LogicalPlan:
    """Return the query's plan with its columns cast to the wanted types.

    A literal of unknown type is read as the wanted type where it stands, in the projection.
    """
    if all(c.type is w.type for c, w in zip(query.columns, wanted, strict=True)):
        return query.plan
    plan = query.plan
    expressions: list[BoundExpr] = []
    own: dict[int, BoundExpr] = {}
    if isinstance(plan, ProjectPlan):
        own = {c.id: e for c, e in zip(plan.columns, plan.expressions, strict=True)}
    for index, (column, want) in enumerate(zip(query.columns, wanted, strict=True)):
        expression = output_expression(query, index)
        if expression.type is not UNKNOWN and expression is not own.get(column.id):
            # A node further down computes the value, so this one refers to its column.
            below = own.get(column.id)
            place = location(expression)
            if isinstance(below, ColumnVar):
                expression = replace(below, span=place)
            else:
                expression = var_of(column, span=place)
        if not state.resolver.can_coerce(expression.type, want.type, "implicit"):
            raise CannotCoerce(
                f"{word} could not convert type {expression.type.display_name} "
                f"to {want.type.display_name}",
                span=location(expression),
            )
        expressions.append(coerce_to_common(state, expression, want.type, word))
    columns = tuple(state.plan_columns.new(w.name, w.type, w.typmod) for w in wanted)
    if isinstance(plan, ProjectPlan):
        return ProjectPlan(plan.input, tuple(expressions), columns)
    return ProjectPlan(plan, tuple(expressions), columns)
