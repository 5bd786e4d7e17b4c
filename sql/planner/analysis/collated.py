"""Columns in a locale's order, as access paths and orders name them.

A column under a collated type has an id of its own, made of both. So a key in the order of bytes
serves no comparison by a locale, nor the other way round, without anybody looking at collations.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b

if TYPE_CHECKING:
    from sql.types.base import SqlType

_IDS: Final = 1 << 40
"""More than a statement has columns; those that stand for expressions are negative."""


def collated_column(column: int, sql_type: SqlType) -> int:
    """Return the id of a column under a type; its own unless that is a collated one."""
    return column + sql_type.label_number * _IDS


def plain_column(column: int) -> int:
    """Return the id of the column itself."""
    return (column + _IDS // 2) % _IDS - _IDS // 2


def column_of(expression: Any) -> int | None:
    """Return the id of an expression that is a column, perhaps under a collated type."""
    if type(expression) is b.ColumnVar:
        return expression.id
    if type(expression) is b.CastExpr and type(expression.operand) is b.ColumnVar:
        column = collated_column(expression.operand.id, expression.type)
        return None if column == expression.operand.id else column
    return None
