"""Compares the stored expressions of a parent and a child table.

Releases differ in the casts that they spell out (``sql.ddl.expressions.analyzed``). So one text may
be stored as two trees, if the parent is older than the table that is attached to it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.pins import pins_of, unpinned
from sql.ast.query import TypeCast
from sql.ast.walk import strip_spans, transform
from sql.binder.bound import OutputColumn
from sql.binder.statement import bind_expression
from sql.ddl.expressions.analyzed import analyzed
from sql.ddl.expressions.system_names import columns_for
from sql.errors import SqlError

if TYPE_CHECKING:
    from sql.ast.node import Node
    from sql.ast.query import Expression
    from sql.catalog.descriptor import Table
    from sql.ddl.environment import DdlCatalog


def is_same_expression(
    env: DdlCatalog, table: Table, one: Expression | None, other: Expression | None
) -> bool:
    """Tell whether two stored expressions over a table's columns would be stored alike today."""
    if one == other:
        return True
    if one is None or other is None or pins_of(one) != pins_of(other):
        return False
    try:
        return _analyzed_anew(env, table, one) == _analyzed_anew(env, table, other)
    except SqlError:  # One of them names what the table does not have, such as another's row.
        return False


def _analyzed_anew(env: DdlCatalog, table: Table, stored: Expression) -> Node:
    columns = columns_for(table, stored)
    bound = bind_expression(
        stored,
        [OutputColumn(at, each.name, each.type, each.typmod) for at, each in enumerate(columns)],
        env.catalog,
        purpose="using",
        relation=table.name,
        is_computed=False,
        is_stored=True,
    )
    return transform(strip_spans(analyzed(unpinned(stored), bound)), _without_repeated_cast)


def _without_repeated_cast(node: Node) -> Node:
    """Drop the second cast of ``('2024-01-01'::timestamptz)::timestamptz``, as 0.5.0 stored it."""
    match node:
        case TypeCast(TypeCast() as inner, name) if inner.type_name == name:
            return inner
    return node
