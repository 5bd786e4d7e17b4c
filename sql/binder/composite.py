"""Rows of a table's own type: ``ROW(1, 'a')::t``, ``'(1,a)'::t`` and ``NULL::t``.

Source: PostgreSQL docs, "Composite Types".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.query import NullLiteral, QualifiedName, RowConstructor, StringLiteral, TypeCast
from sql.binder.bound import BoundExpr, Const
from sql.binder.coerce import coerce_row, null_row, read_row
from sql.binder.dispatch import bind
from sql.catalog.descriptor import Table
from sql.errors import CannotCoerce, SqlError
from sql.types.catalog import UNKNOWN, type_by_name

if TYPE_CHECKING:
    from sql.binder.scope import Scope
    from sql.binder.state import BindState


def row_of_table(state: BindState, node: TypeCast, scope: Scope) -> BoundExpr | None:
    """Bind NULL, a literal or a row constructor cast to a table's row type; None for others."""
    name, operand = node.type_name, node.operand
    if name.array_dimensions or name.modifiers or type_by_name(name.name) is not None:
        return None
    try:
        relation = state.catalog.find_relation(QualifiedName(name.name, name.schema))
    except SqlError:
        return None
    if not isinstance(relation, Table):
        return None
    columns = relation.visible_columns
    shape = tuple((c.name, c.type, c.typmod) for c in columns)
    if isinstance(operand, NullLiteral):
        return null_row(state, shape, node.span)
    if isinstance(operand, StringLiteral):
        return read_row(state, Const(operand.value, UNKNOWN, span=operand.span), shape)
    assert isinstance(operand, RowConstructor)
    values = [bind(state, item, scope) for item in operand.items]
    if len(values) != len(columns):
        few = "few" if len(values) < len(columns) else "many"
        raise CannotCoerce(
            f"cannot cast type record to {relation.name}",
            span=node.span,
            detail=f"Input has too {few} columns.",
        )
    return coerce_row(state, values, shape, node.span)
