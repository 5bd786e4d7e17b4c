"""The WHERE of a published table. It is computed long after the commit, so only by built-ins.

Source: PostgreSQL docs, "Row Filters".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, cast

from sql.ast.query import ColumnRef, Star, TypeCast
from sql.ast.walk import transform, walk
from sql.binder import bound as b
from sql.binder import tree
from sql.binder.scopes.scope import SYSTEM_COLUMNS
from sql.catalog.base import FIRST_USER_ID
from sql.catalog.descriptors.collations import user_collation_id
from sql.ddl.expressions.binding import bind_over
from sql.ddl.expressions.rewrite import storable
from sql.errors import FeatureNotSupported
from sql.parser import parse_type_name
from sql.types.typmod import format_type

if TYPE_CHECKING:
    from sql.ast.node import Node
    from sql.ast.query import Expression
    from sql.catalog.descriptor import Table
    from sql.ddl.environment import DdlCatalog
    from sql.span import Span

_ONLY_SIMPLE: Final = (
    "Only columns, constants, built-in operators, built-in data types, built-in collations, and"
    " immutable built-in functions are allowed."
)
_MUTABLE: Final = "User-defined or built-in mutable functions are not allowed."
_COLLATED: Final = "User-defined collations are not allowed."


def stored_filter(env: DdlCatalog, table: Table, condition: Expression) -> Expression:
    """Return a row filter as it is stored; 0A000 for what may not be in one."""
    for node in walk(condition):
        if isinstance(node, ColumnRef) and node.parts[-1] in (*SYSTEM_COLUMNS, "tableoid"):
            raise _invalid("System columns are not allowed.", node.span)
    columns, condition = table.visible_columns, _without_virtual(table, condition)
    bound = bind_over(env, condition, columns, relation=table.name, purpose="publication")
    for part in tree.walk(bound):
        if fault := _fault(table, part):
            raise _invalid(fault, getattr(part, "span", None))
    stored = storable(env, condition, bound, table)
    if any(isinstance(node, Star) for node in walk(stored)):
        raise _invalid("User-defined types are not allowed.", None)
    return stored


def _without_virtual(table: Table, condition: Expression) -> Expression:
    """Put their expressions in the place of virtual columns, which a changed row does not hold."""

    def change(node: Node) -> Node:
        column = table.column_by_name.get(node.parts[-1]) if isinstance(node, ColumnRef) else None
        if column is None or column.generated is None or not column.is_virtual:
            return node
        return TypeCast(column.generated, parse_type_name(format_type(column.type, column.typmod)))

    return cast("Expression", transform(condition, change))


def _invalid(detail: str, span: Span | None) -> FeatureNotSupported:
    return FeatureNotSupported("invalid publication WHERE expression", detail=detail, span=span)


def _fault(table: Table, node: object) -> str:
    """Say what is wrong with one node of a bound condition, "" if nothing is."""
    operator = getattr(node, "operator", None) or getattr(node, "equals", None)
    if getattr(operator, "oid", 0) >= FIRST_USER_ID:
        return "User-defined operators are not allowed."
    if isinstance(node, b.SubqueryExpr | b.SubscriptExpr | b.FieldExpr):
        return _ONLY_SIMPLE
    if getattr(getattr(node, "type", None), "oid", 0) >= FIRST_USER_ID:
        return "User-defined types are not allowed."
    match node:
        case b.CastExpr(method="text" | "array"):
            return _ONLY_SIMPLE
        case b.CallExpr() | b.CastExpr() | b.ScalarArrayExpr():
            holder = operator or getattr(node, "cast", None) or node
            function = getattr(holder, "function", None)
            is_fit = function is None or (
                function.volatility == "immutable" and function.oid < FIRST_USER_ID
            )
            return "" if is_fit else _MUTABLE
        case b.CollateExpr() if user_collation_id(node.collation):
            return _COLLATED
        case b.ColumnVar() if user_collation_id(table.visible_columns[node.id].collation):
            return _COLLATED
        case _:
            return ""
