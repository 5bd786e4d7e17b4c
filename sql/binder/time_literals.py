"""Reads the literals of dates and times once, for a statement that a client prepares.

The binder leaves such literals to execution, because all sessions share its result
(``sql.binder.literal``). PostgreSQL reads them when it analyzes the statement, so a later SET of
``TimeZone`` or ``DateStyle`` does not change them, and 'now' stays the time of the preparation.

Source: PostgreSQL docs, "Date/Time Input", "PREPARE".
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from sql.binder.bound import CastExpr, Const, SubqueryExpr
from sql.binder.tree import transform, transform_children, walk
from sql.catalog.row_types import types_within
from sql.errors import SqlError
from sql.types.catalog import DATE, INTERVAL, TIME, TIMESTAMP, TIMESTAMPTZ, TIMETZ
from sql.types.io import text_input

if TYPE_CHECKING:
    from sql.binder.bound import BoundStatement
    from sql.catalog.catalog import Catalog
    from sql.types.io import FormatContext

_TIME_TYPES: Final = frozenset((DATE, INTERVAL, TIME, TIMESTAMP, TIMESTAMPTZ, TIMETZ))


def has_unread_times(bound: BoundStatement, catalog: Catalog) -> bool:
    """Tell whether a statement has literals of dates or times that depend on the session."""
    return any(_is_unread_time(node, catalog) for node in walk(bound.plan))


def read_times(bound: BoundStatement, catalog: Catalog, context: FormatContext) -> BoundStatement:
    """Return a statement with those literals as constants. Raises their types' input errors."""
    subqueries: dict[int, Any] = {}  # One that stands in several places has to stay one.

    def change(node: Any) -> Any:
        if type(node) is SubqueryExpr:
            if id(node) not in subqueries:
                subqueries[id(node)] = transform_children(node, change)
            return subqueries[id(node)]
        if not _is_unread_time(node, catalog):
            return None
        try:
            value = text_input(node.type, context)(node.operand.value, node.typmod)
        except SqlError as error:
            raise error.of_literal(node.span) from None
        return Const(value, node.type, node.typmod, node.span)

    return replace(bound, plan=transform(bound.plan, change))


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
