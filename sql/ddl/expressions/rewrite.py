"""Walks over AST nodes.

Finding column references, renaming them, making expressions fit for storing.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, TypeVar, cast

import msgspec

from sql.ast.node import Node
from sql.ast.pins import pins_of, with_pins
from sql.ast.query import (
    NO_PINS,
    ColumnRef,
    Expression,
    FieldSelect,
    FunctionCall,
    Pins,
    SqlValueFunction,
    Star,
    StringLiteral,
    TypeCast,
    TypeName,
)
from sql.ast.sql_json import form_of
from sql.ast.walk import strip_spans, transform, walk
from sql.binder import tree
from sql.binder.bound import ColumnVar, Const, OutputColumn
from sql.binder.literals.time_literals import with_fixed_times
from sql.binder.stored.pinning import pin_routines
from sql.catalog.base import FIRST_USER_ID
from sql.catalog.descriptors.text_search import ESTONIAN_IDS
from sql.catalog.descriptors.user_types import Domain
from sql.catalog.lookup.types import pinned_type
from sql.catalog.trees import PINNED_REG_TYPES
from sql.ddl.expressions.analyzed import analyzed
from sql.ddl.expressions.system_names import columns_for
from sql.ddl.naming.objects import resolve_regclass
from sql.functions.naming.reg import RegResolver
from sql.types.catalog import type_by_name

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.binder.bound import BoundExpr
    from sql.catalog.descriptor import Table
    from sql.ddl.environment import DdlCatalog

NodeT = TypeVar("NodeT", bound=Node)


def transformed(node: NodeT, change: Callable[[Node], Node]) -> NodeT:
    """Return ``transform(node, change)``, which keeps the root's class."""
    result = transform(node, change)
    assert isinstance(result, type(node)), result
    return result


def storable(
    env: DdlCatalog, expression: Expression, bound: BoundExpr, table: Table | None = None
) -> Expression:
    """Return an expression of one table as stored.

    Analyzed, with unqualified columns, the whole row as ``table.*``, sequences and users' types
    and routines by OID, dates and times as this session reads them, without spans.
    """
    row = None
    if table is not None and table.name not in table.column_by_name:
        row = Star((table.name,))

    def change(node: Node) -> Node:
        if isinstance(node, ColumnRef):
            if row is not None and node.parts[-1:] == row.qualifier:
                return row
            if node.parts == ("system_user",) and not (
                table and "system_user" in table.column_by_name
            ):
                return SqlValueFunction("system_user")
            return ColumnRef(node.parts[-1:])
        if isinstance(node, FieldSelect) and node.operand == row and table is not None:
            return ColumnRef((node.field,)) if node.field in table.column_by_name else node
        if isinstance(node, TypeName):
            return pinned_type(env.catalog, node)
        return pinned_regclass(env, node)

    named, pins = _pinned(env, expression, bound, table)
    named = with_fixed_times(named, (bound,), env.catalog, env.settings.formats)
    stored = transform(strip_spans(analyzed(named, bound)), change)
    return with_stored_pins(cast("Expression", stored), pins)


def repinned(
    env: DdlCatalog, stored: Expression, bound: BoundExpr, table: Table | None = None
) -> Expression:
    """Return a stored expression that was bound anew with the further pins that it needs now."""
    old, new = pins_of(stored), _pinned(env, stored, bound, table)[1] or NO_PINS
    casts, operator_ids = (*old.casts, *new.casts), (*old.operator_ids, *new.operator_ids)
    pins = Pins(
        tuple(dict.fromkeys(casts)), tuple(dict.fromkeys(operator_ids)), old.sees_older_operators
    )
    return with_pins(stored, pins)


def with_stored_pins(expression: Expression, pins: Pins | None) -> Expression:
    """Return an expression with the pins that were recorded for it; with None it keeps its own."""
    return expression if pins is None else with_pins(expression, pins)


def pinned_regclass(env: DdlCatalog, node: Node) -> Node:
    """Return a node of a tree to store; a constant that names a user's object has its OID."""
    match node:
        case FunctionCall(args=(StringLiteral() as first, *rest)) if (
            node.name[-1] in SEQUENCE_FUNCTIONS and not node.routine_id
        ):
            named = pinned_regclass(env, TypeCast(first, TypeName("regclass")))
            return msgspec.structs.replace(node, args=(named, *rest))
        case TypeCast(StringLiteral(text), TypeName("regclass", array_dimensions=0)):
            found = None if text.isdecimal() else resolve_regclass(env, text)
            return node if found is None else regclass(found)
        case TypeCast(StringLiteral(text), TypeName(name, array_dimensions=0)) if (
            name in PINNED_REG_TYPES
            and not text.isdecimal()
            and text not in ("-", "")
            and (sql_type := type_by_name(name))
        ):
            resolver = RegResolver(env.catalog)
            oid = resolver.input(sql_type, text)
            is_made = env.overlay.snapshot.defining(oid) is not None and oid >= FIRST_USER_ID
            is_pinned = is_made or oid in ESTONIAN_IDS
            stored = str(oid) if is_pinned else resolver.output(sql_type, oid) or text
            return TypeCast(StringLiteral(stored), node.type_name)
        case _:
            return node


def _pinned(
    env: DdlCatalog, expression: Expression, bound: BoundExpr, table: Table | None
) -> tuple[Expression, Pins | None]:
    """Return what ``pin_routines`` does; without a table the expression may have VALUE."""
    has_casts = bool(env.catalog.user_casts())
    is_plain = not any(map(form_of, walk(expression)))
    if isinstance(bound, Const) and not has_casts and is_plain:
        return expression, None
    if table is None:
        found = [
            (Domain.VALUE, n.type, n.typmod) for n in tree.walk(bound) if isinstance(n, ColumnVar)
        ][:1]
    else:
        found = [
            (column.name, column.type, column.typmod) for column in columns_for(table, expression)
        ]
    columns = [OutputColumn(number, *column) for number, column in enumerate(found)]
    return pin_routines(
        expression,
        columns,
        env.catalog,
        relation="" if table is None else table.name,
        target_type=bound.type if has_casts else None,
    )


SEQUENCE_FUNCTIONS = frozenset(("nextval", "currval", "setval"))


def regclass(relation_id: int) -> TypeCast:
    """Return the constant ``'<oid>'::regclass``."""
    return TypeCast(StringLiteral(str(relation_id)), TypeName("regclass"))


def nextval(sequence_id: int) -> FunctionCall:
    """Return the default of a serial column."""
    return FunctionCall(("nextval",), (regclass(sequence_id),))


def columns_in(expression: Node) -> list[str]:
    """Return the column names an expression of one table mentions, in order of first appearance."""
    seen: dict[str, None] = {}
    for node in walk(expression):
        if isinstance(node, ColumnRef):
            seen.setdefault(node.parts[-1])
    return list(seen)


def has_whole_row(expression: Node) -> bool:
    """Tell whether a stored expression of one table reads the row as a whole."""
    return any(isinstance(node, Star) for node in walk(expression))


def rename_column(node: NodeT, old: str, new: str) -> NodeT:
    """Return a stored expression of one table with a column renamed."""

    def change(item: Node) -> Node:
        if isinstance(item, ColumnRef) and item.parts[-1] == old:
            return msgspec.structs.replace(item, parts=(*item.parts[:-1], new))
        return item

    return transformed(node, change)


def rename_row(node: Node, old: str, new: str) -> Node:
    """Return a node of a stored expression; the whole row of a renamed table has its new name."""
    return Star((new,)) if isinstance(node, Star) and node.qualifier == (old,) else node
