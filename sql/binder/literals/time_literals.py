"""Reads the literals of dates and times once, for a prepared statement or a stored definition.

The binder leaves such literals to execution, because all sessions share its result
(``sql.binder.literals.literal``). PostgreSQL reads them when it analyzes the statement, so a later
SET of ``TimeZone`` or ``DateStyle`` does not change them, and 'now' stays the time of the
preparation.
The same holds for a default, a view and every other tree that DDL stores.

Source: PostgreSQL docs, "Date/Time Input", "PREPARE".
"""

from __future__ import annotations

from dataclasses import replace
from itertools import chain
from typing import TYPE_CHECKING, Any, Final, TypeVar, cast

from sql.ast import walk as syntax
from sql.ast.node import Node
from sql.ast.query import StringLiteral
from sql.binder.bound import CastExpr, Const
from sql.binder.tree import transform, transform_plan, walk
from sql.catalog.lookup.row_types import types_within
from sql.errors import SqlError
from sql.types.catalog import DATE, INTERVAL, TIME, TIMESTAMP, TIMESTAMPTZ, TIMETZ
from sql.types.io import FormatContext, text_input, text_output

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from sql.binder.bound import BoundExpr, BoundStatement
    from sql.catalog.catalog import Catalog
    from sql.span import Span
    from sql.types.base import Datum

NodeT = TypeVar("NodeT", bound=Node)
_TIME_TYPES: Final = frozenset((DATE, INTERVAL, TIME, TIMESTAMP, TIMESTAMPTZ, TIMETZ))


def has_unread_times(bound: BoundStatement, catalog: Catalog) -> bool:
    """Tell whether a statement has literals of dates or times that depend on the session."""
    return any(_is_unread_time(node, catalog) for node in walk(bound.plan))


def read_times(bound: BoundStatement, catalog: Catalog, context: FormatContext) -> BoundStatement:
    """Return a statement with those literals as constants. Raises their types' input errors."""

    def change(node: Any) -> Const | None:
        if not _is_unread_time(node, catalog):
            return None
        return Const(_value(node, context), node.type, node.typmod, node.span)

    return replace(bound, plan=transform_plan(bound.plan, change))


def with_read_times(
    expression: BoundExpr, catalog: Catalog, formats: Callable[[], FormatContext]
) -> BoundExpr:
    """Return an expression without sub-queries with its dates and times as constants.

    ``formats`` is called only if the expression has such a literal.
    """

    def change(node: Any) -> Const | None:
        if not _is_unread_time(node, catalog):
            return None
        return Const(_value(node, formats()), node.type, node.typmod, node.span)

    return cast("BoundExpr", transform(expression, change))


def with_fixed_times(
    tree: NodeT, bound: Iterable[BoundExpr], catalog: Catalog, context: FormatContext
) -> NodeT:
    """Return a syntax tree with those literals written so that all sessions read them alike.

    ``bound`` has what its literals were bound to. One that is read as two types stays as it is.
    """
    standard = FormatContext(reg_resolver=context.reg_resolver)
    readings: dict[Span, set[tuple[str, str] | None]] = {}
    operands: set[int] = set()
    for node in chain.from_iterable(map(walk, bound)):
        if _is_unread_time(node, catalog):
            operands.add(id(node.operand))
            fixed = text_output(node.type, standard)(_value(node, context))
            readings.setdefault(node.span, set()).add((node.operand.value, fixed))
        elif type(node) is Const and id(node) not in operands:
            readings.setdefault(node.span, set()).add(None)

    def change(node: Node) -> Node:
        if type(node) is StringLiteral and len(found := readings.get(node.span, set())) == 1:
            (reading,) = found
            if reading is not None and reading[0] == node.value:
                return StringLiteral(reading[1], node.span)
        return node

    return cast("NodeT", syntax.transform(tree, change)) if operands else tree


def _value(literal: Any, context: FormatContext) -> Datum:
    try:
        return text_input(literal.type, context)(literal.operand.value, literal.typmod)
    except SqlError as error:
        raise error.of_literal(literal.span) from None


def _is_unread_time(node: Any, catalog: Catalog) -> bool:
    return (
        type(node) is CastExpr
        and node.method == "text"
        and type(node.operand) is Const
        and node.operand.value is not None
        and node.operand.span == node.span
        and node.span.start >= 0
        and not _TIME_TYPES.isdisjoint(types_within(catalog, node.type))
    )
