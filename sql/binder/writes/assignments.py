"""SET lists of UPDATE, ON CONFLICT and MERGE, and the checks that INSERT shares with them.

Source: PostgreSQL docs, "UPDATE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.query import (
    Assignment,
    DefaultMarker,
    Expression,
    ReplicatedAssignment,
    RowConstructor,
    ScalarSubquery,
)
from sql.binder.bound import RowExpr
from sql.binder.dispatch import bind
from sql.binder.expressions.comparison import bind_row_subquery
from sql.binder.parts.subscript_target import Slot, slot_of
from sql.binder.targets import expand_row_items, is_row_star
from sql.binder.writes.view_target import Destination, NotWritable
from sql.errors import FeatureNotSupported, GeneratedAlways, SqlSyntaxError
from sql.types.catalog import is_row

if TYPE_CHECKING:
    from sql.binder.bound import BoundExpr
    from sql.binder.scopes.scope import Scope
    from sql.binder.state import BindState
    from sql.catalog.descriptor import Column


def assigned_twice(destination: Destination, column: Column) -> SqlSyntaxError:
    """Return the error for two columns of a view over one of the table, which has its name."""
    name = destination.table.columns[column.position].name
    return SqlSyntaxError(f'multiple assignments to same column "{name}"')


def forbid_default_part(slot: Slot) -> None:
    """Raise 0A000 when DEFAULT is meant for a part of a column."""
    if slot.subscripts:
        part = "a subfield" if isinstance(slot.path[0], str) else "an array element"
        raise FeatureNotSupported(f"cannot set {part} to DEFAULT", span=slot.span)


def bind_assignments(
    state: BindState, assignments: tuple[Assignment, ...], destination: Destination, scope: Scope
) -> tuple[tuple[int, BoundExpr], ...]:
    """Bind SET: (position, value) in the order written; 42601 for a column set twice."""
    result: dict[int, BoundExpr] = {}
    whole: set[int] = set()
    target = scope.items[0]
    # All values are read before any is assigned: so faults come in PostgreSQL's order.
    given = [_assigned_values(state, assignment, scope) for assignment in assignments]
    for assignment, values in zip(assignments, given, strict=True):
        spans = assignment.column_spans or (assignment.span,) * len(assignment.columns)
        columns = [
            destination.writable(name, span)
            for name, span in zip(assignment.columns, spans, strict=True)
        ]
        if _is_stored_list(assignment, columns[0]):
            assert isinstance(values[0], RowExpr)
            values[0] = values[0].items[0]
        for name, column, value in zip(assignment.columns, columns, values, strict=True):
            slot = slot_of(column, assignment.subscripts, assignment.span)
            position = column.position
            if position in whole or (position in result and not slot.subscripts):
                if [n for a in assignments for n in a.columns].count(name) > 1:
                    raise SqlSyntaxError(f'multiple assignments to same column "{name}"')
                raise assigned_twice(destination, column)
            if not slot.subscripts:
                whole.add(position)
            if value is None:
                forbid_default_part(slot)
                if destination.is_view:
                    _check_updatable(state, column)
                default = destination.default_on_update(state, column, name)
                if default is not None:
                    result[position] = default
                continue
            if not isinstance(assignment, ReplicatedAssignment):
                _check_updatable(state, column)
            coerced = slot.coerce(state, value, assignment.span)
            if state.recorder is not None and (written := _written_for(assignment, name)):
                state.recorder.bound[id(written)] = coerced
            before = result.get(position)
            if slot.subscripts and before is None:
                before = target.expressions[target.index[assignment.columns[0]]]
            result[position] = slot.stored(state, coerced, before, scope)
    return tuple(result.items())


def _is_stored_list(assignment: Assignment, column: Column) -> bool:
    """Tell ``(a) = ROW(x)`` in a stored tree, which has no spans to show its parentheses."""
    value = assignment.value
    return (
        assignment.span.start < 0
        and not (assignment.column_spans or assignment.subscripts or is_row(column.type))
        and isinstance(value, RowConstructor)
        and len(assignment.columns) == len(value.items) == 1
    )


def _written_for(assignment: Assignment, column: str) -> Expression | None:
    """Return the expression that stands for one column alone, if there is one."""
    value = assignment.value
    if len(assignment.columns) == 1 and not assignment.column_spans:
        return value
    if not isinstance(value, RowConstructor) or any(map(is_row_star, value.items)):
        return None
    return value.items[assignment.columns.index(column)]


def _check_updatable(state: BindState, column: Column) -> None:
    """Raise 428C9 for generated columns and GENERATED ALWAYS identities."""
    if state.any_target:
        return
    if column.generated is not None:
        what = "a generated column"
    elif column.identity == "always":
        what = "an identity column defined as GENERATED ALWAYS"
    else:
        return
    raise NotWritable(
        GeneratedAlways(
            f'column "{column.name}" can only be updated to DEFAULT',
            detail=f'Column "{column.name}" is {what}.',
        )
    )


def _assigned_values(
    state: BindState, assignment: Assignment, scope: Scope
) -> list[BoundExpr | None]:
    """Return the values of one assignment, None for DEFAULT."""
    value, columns = assignment.value, assignment.columns
    if len(columns) == 1 and not (assignment.column_spans and isinstance(value, RowConstructor)):
        return [value_or_default(state, value, scope)]
    if isinstance(value, RowConstructor):
        if any(is_row_star(item) for item in value.items):
            spread: list[BoundExpr | None] = [*expand_row_items(state, value.items, scope)]
        else:
            spread = [value_or_default(state, item, scope) for item in value.items]
        if len(spread) != len(columns):
            raise SqlSyntaxError(
                "number of columns does not match number of values", span=value.span
            )
        return spread
    if isinstance(value, ScalarSubquery):
        fields = bind_row_subquery(state, value, scope)
        if len(fields) != len(columns):
            raise SqlSyntaxError(
                "number of columns does not match number of values", span=value.span
            )
        return list(fields)
    raise FeatureNotSupported(
        "source for a multiple-column UPDATE item must be a sub-SELECT or ROW() expression",
        span=value.span,
    )


def value_or_default(state: BindState, node: Expression, scope: Scope) -> BoundExpr | None:
    """Bind a value; None for DEFAULT."""
    return None if type(node) is DefaultMarker else bind(state, node, scope)
