"""Which fields the rows of an expression have.

Those of a composite type are in the catalog; what fields a record has is known from its expression.

Source: PostgreSQL docs, "Composite Types".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.binder.bound import (
    ArrayExpr,
    BoundExpr,
    CallExpr,
    CaseExpr,
    CastExpr,
    CoalesceExpr,
    ColumnVar,
    FieldExpr,
    MinMaxExpr,
    NullIfExpr,
    OutputColumn,
    ParameterRef,
    RowExpr,
    SubqueryExpr,
    SubscriptExpr,
)
from sql.binder.tree import children
from sql.catalog.lookup.row_types import attributes_of, fields_of
from sql.functions.containers.rows import renewing_cast
from sql.types.catalog import RECORD, is_row

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.ast.query import FieldSelect
    from sql.binder.plan_columns import RecordShape
    from sql.binder.state import BindState
    from sql.catalog.catalog import Catalog
    from sql.span import Span
    from sql.types.base import SqlType


_HANDS_ON: Final = frozenset(
    (ArrayExpr, CallExpr, CaseExpr, CoalesceExpr, MinMaxExpr, NullIfExpr, SubscriptExpr)
)


def has_rows(sql_type: SqlType) -> bool:
    """Tell whether values of a type are rows or arrays of rows."""
    return sql_type is RECORD or sql_type.element is RECORD


def record_shape(state: BindState, expression: BoundExpr) -> RecordShape | None:
    """Return the fields of a row, or of the rows of an array; None when they are not known."""
    row_type = expression.type.element or expression.type
    if row_type.category == "C":
        return fields_of(state.catalog, row_type)
    if isinstance(expression, RowExpr):
        return tuple(
            (n, e.type, e.typmod) for n, e in zip(expression.names, expression.items, strict=True)
        )
    if isinstance(expression, ParameterRef) and expression.fields is not None:
        return expression.fields
    if isinstance(expression, CallExpr) and expression.function.call and expression.type is RECORD:
        return expression.function.call.result_fields or None
    if isinstance(expression, ColumnVar):
        return state.plan_columns.record_shapes.get(expression.id)
    if isinstance(expression, SubqueryExpr):
        columns = expression.plan.columns
        if len(columns) == 1:
            return state.plan_columns.record_shapes.get(columns[0].id)
        return tuple((c.name, c.type, c.typmod) for c in columns)
    if isinstance(expression, CallExpr) and expression.function.columns:
        return tuple((n, t, -1) for n, t in expression.function.columns)
    if type(expression) in _HANDS_ON and has_rows(expression.type):
        # unnest(rows), rows[1], COALESCE(row, ...): rows of one of the operands.
        parts = (part for part in children(expression) if has_rows(part.type))
        return next((s for s in (record_shape(state, part) for part in parts) if s), None)
    return None


def note_shape(state: BindState, column: OutputColumn, sources: Sequence[BoundExpr]) -> None:
    """Remember what fields the rows of a computed column have: those of its first source."""
    if sources and has_rows(column.type):
        shape = record_shape(state, sources[0])
        if shape is not None:
            state.plan_columns.record_shapes[column.id] = shape


def note_field(state: BindState, node: FieldSelect, operand: BoundExpr) -> None:
    """Remember for a stored tree whose attribute is selected: that may be renamed or dropped."""
    if state.recorder is not None and (attributes := attributes_of(state.catalog, operand.type)):
        places = {each.name: at for at, each in enumerate(attributes) if not each.dropped}
        if node.field == "*" or node.field in places:
            state.recorder.fields[node.field, node.span] = operand.type.base.oid, places


def field_named(state: BindState, operand: BoundExpr, name: str, span: Span) -> BoundExpr | None:
    """Return a field of a row; None if it has none of that name, or is no row."""
    shape = (record_shape(state, operand) or ()) if is_row(operand.type) else ()
    for index, (field, _, _) in enumerate(shape):
        if field == name:
            return field_at(state, operand, shape, index, span)
    return None


def field_at(
    state: BindState, row: BoundExpr, shape: RecordShape, index: int, span: Span
) -> BoundExpr:
    """Return one of a row's fields, with the collation of its attribute."""
    live = [each for each in attributes_of(state.catalog, row.type) or () if not each.dropped]
    collation = live[index].collation if live else ""
    if isinstance(row, RowExpr) and not collation:
        return row.items[index]
    state.collated |= bool(collation)
    _, sql_type, typmod = shape[index]
    return FieldExpr(renewed(state.catalog, row), index, sql_type, typmod, span, collation)


def renewed(catalog: Catalog, row: BoundExpr) -> BoundExpr:
    """Return a row fit to be taken apart: a program may have kept it while its type changed."""
    root = row
    while isinstance(root, FieldExpr | SubscriptExpr | CastExpr):
        root = root.operand
    fields = fields_of(catalog, row.type) if isinstance(root, ParameterRef) else None
    if fields is None:
        return row
    return CastExpr(row, row.type, "function", renewing_cast(row.type, fields), explicit=False)
