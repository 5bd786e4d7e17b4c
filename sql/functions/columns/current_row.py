"""The key of the row that a cursor stands on, as WHERE CURRENT OF compares it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.functions.registry import Function
from sql.types.catalog import ANY, BOOL, INT4, INT8, TEXT
from sql.types.weak_cache import weak_cache

if TYPE_CHECKING:
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row, SqlType


def _key_part(
    context: ExecutionContext, cursor: str, table_name: str, table_id: int, number: int
) -> Datum:
    key = context.session.cursor_key(cursor, table_name, table_id)
    return None if key is None else key[number]


def _is_current(
    context: ExecutionContext, cursor: str, table_name: str, table_id: int, key: Row
) -> bool:
    found = context.session.cursor_key(cursor, table_name, table_id)
    return found is not None and found[1:] == key


IS_CURRENT_KEY: Final = Function(
    0,
    "is_current_row_key",
    (TEXT, TEXT, INT8, ANY),
    BOOL,
    _is_current,
    volatility="stable",
    needs_context=True,
)
"""For hierarchies whose members have different keys: compares a whole one."""


@weak_cache
def key_function(sql_type: SqlType) -> Function:
    """Return ``f(cursor, table name, table id, number)``: the row's table (0), or of its key."""
    return Function(
        0,
        "current_row_key",
        (TEXT, TEXT, INT8, INT4),
        sql_type,
        _key_part,
        volatility="stable",
        needs_context=True,
    )
