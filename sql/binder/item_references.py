"""References to a FROM entry itself: the qualifier of a column or star, and its whole row."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.query import ColumnRef, Expression, QualifiedName
from sql.binder.bound import BoundExpr, RowExpr
from sql.binder.scopes.scope import find_item, located, missing_table
from sql.binder.state import note_column
from sql.catalog.catalog import relation_oid
from sql.catalog.lookup.row_types import RowRelation, row_type
from sql.errors import (
    FeatureNotSupported,
    InvalidObjectDefinition,
    InvalidSchemaName,
    SqlSyntaxError,
)
from sql.types.catalog import RECORD

if TYPE_CHECKING:
    from sql.binder.scopes.scope import Item, Scope
    from sql.binder.state import BindState
    from sql.catalog.catalog import Catalog
    from sql.span import Span
    from sql.types.base import SqlType


def qualified_item(
    catalog: Catalog, qualifier: tuple[str, ...], span: Span, scope: Scope, column: str = "*"
) -> tuple[Scope, Item]:
    """Find the relation of ``[catalog.][schema.]table`` or raise 42P01."""
    relation_id = 0
    if len(qualifier) > 3:
        dotted = ".".join((*qualifier, column))
        raise SqlSyntaxError(
            f"improper qualified name (too many dotted names): {dotted}", span=span
        )
    if len(qualifier) == 3 and qualifier[0] != catalog.database_name:
        dotted = ".".join((*qualifier, column))
        raise FeatureNotSupported(
            f"cross-database references are not implemented: {dotted}", span=span
        )
    if len(qualifier) > 1:
        relation_id = _relation_id(catalog, qualifier[-2], qualifier[-1])
    found = None
    if relation_id >= 0:
        found = find_item(scope, qualifier[-1], span, relation_id)
    if found is None:
        raise missing_table(scope, qualifier[-1], span)
    return found


def _relation_id(catalog: Catalog, schema: str, name: str) -> int:
    try:
        relation = catalog.find_relation(QualifiedName(name, schema))
    except InvalidSchemaName:
        return -1
    return -1 if relation is None else relation_oid(relation)


def whole_row(state: BindState, level: Scope, item: Item, span: Span) -> BoundExpr:
    """Make the row of all of an item's columns; a scalar function's item is its one column."""
    if level.clause == "generated":
        raise InvalidObjectDefinition(
            "cannot use whole-row variable in column generation expression",
            detail="This would cause the generated column to depend on its own value.",
            span=span,
        )
    for expression in item.expressions:
        note_column(state, level, item, expression)
    if item.whole_row_scalar:
        return located(item.expressions[0], span)
    names, expressions = item.row or (item.names, item.expressions)
    items = tuple(located(e, span) for e in expressions)
    presence = tuple(located(e, span) for e in item.presence())
    return RowExpr(items, tuple(names), _type_of(state.catalog, item), span=span, presence=presence)


def _type_of(catalog: Catalog, item: Item) -> SqlType:
    relation = catalog.relation_by_id(item.relation_id) if item.relation_id else None
    return item.row_type or (row_type(relation) if isinstance(relation, RowRelation) else RECORD)


def row_item(
    catalog: Catalog, node: Expression, operand: BoundExpr, scope: Scope
) -> tuple[Scope, Item] | None:
    """Return the FROM entry whose whole row ``node`` was bound to, None for any other operand."""
    if type(node) is not ColumnRef or not isinstance(operand, RowExpr):
        return None
    return qualified_item(catalog, node.parts, node.span, scope)
