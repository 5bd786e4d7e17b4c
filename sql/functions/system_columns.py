"""System columns as functions of a table's id and a row's clustering key (ADR 0076).

A ``ctid`` is that key as one number, whose lowest 16 bits are the offset. Of a key that is one
integer it keeps the order. A key with a NULL is that of no row: the far side of an outer join.

Those that need the store are coroutines, waiting or not: point plans have none, and leave these.
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, Any, Final, Protocol, cast

from sql.functions.registry import Function
from sql.types.array import ArrayValue
from sql.types.catalog import ANY, CID, INT2, INT4, INT8, OID, TID, XID

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

    from sql.catalog.descriptor import Table
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row, SqlType

Tid = tuple[int, int]
_WIDE: Final = 1 << 64
_BIASES: Final = {INT2: 1 << 31 | 1, INT4: 1 << 31 | 1, INT8: _WIDE}
"""Added to a key: no row is at (0,0), and no block is near the greatest of PostgreSQL."""
_BITS: Final = {INT2: 16, INT4: 32, INT8: 64}


class RowFacts(Protocol):
    """What a statement's store knows of rows besides their values."""

    def own_xid(self, tables: Iterable[Table]) -> int:
        """Return the transaction's xid, which its rows of these tables will keep as ``xmin``."""

    async def xmin(self, table: Table, clustering: Row, *, is_newest: bool = False) -> int | None:
        """Return that of a row as it was read, or of a locked one as it is now."""

    async def read_xmins(self, table: Table, clusterings: Sequence[Row]) -> None:
        """Get ready for ``xmin`` of many rows."""

    def command_of(self, table: Table, clustering: Row, *, is_newest: bool = False) -> int:
        """Return the number of this transaction's command that wrote a row; 0 for others' rows."""

    def has_replaced(self, table: Table, clustering: Row) -> bool:
        """Tell whether a row that was just written took the place of another."""

    async def new_row_id(self) -> int:
        """Return the hidden key for a row that is about to be inserted."""

    def packed_key(self, table: Table, clustering: Row) -> bytes:
        """Return a row's clustering key as bytes."""

    def unpacked_key(self, table: Table, data: bytes) -> Row | None:
        """Return the clustering key of such bytes; None if they are none of this table."""


def _versions(context: ExecutionContext) -> RowFacts:
    return cast("RowFacts", context.store)


def _table(context: ExecutionContext, table_id: int) -> Table:
    table = context.catalog.snapshot.table(table_id)
    assert table is not None, table_id
    return table


def integer_key(table: Table) -> SqlType | None:
    """Return the type of a clustering key that is one integer."""
    key_type = table.columns[table.clustering_key[0]].type.base
    return key_type if len(table.clustering_key) == 1 and key_type in _BIASES else None


async def _ctid(context: ExecutionContext, table_id: int, *key: Datum) -> Tid:
    table = _table(context, table_id)
    if (key_type := integer_key(table)) is not None:
        number = key[0] + _BIASES[key_type]
    else:
        number = _WIDE + int.from_bytes(_versions(context).packed_key(table, key), "big")
    return number >> 16, number & 0xFFFF


def _key_part(context: ExecutionContext, table_id: int, place: int, tid: Tid) -> Datum:
    table, number = _table(context, table_id), tid[0] << 16 | tid[1]
    if (key_type := integer_key(table)) is not None:
        number -= _BIASES[key_type]
        return number if number == _within(number, key_type) else None
    if (number := number - _WIDE) <= 0:
        return None
    data = number.to_bytes((number.bit_length() + 7) // 8, "big")
    key = _versions(context).unpacked_key(table, data)
    return None if key is None else key[place]


def _key_parts(context: ExecutionContext, table_id: int, place: int, tids: ArrayValue) -> Datum:
    parts = tuple(tid and _key_part(context, table_id, place, tid) for tid in tids.elements)
    return ArrayValue(parts, (len(parts),), (1,)) if parts else tids


def _nearest_key(context: ExecutionContext, table_id: int, tid: Tid) -> int:
    key_type = integer_key(_table(context, table_id))
    assert key_type is not None
    return _within((tid[0] << 16 | tid[1]) - _BIASES[key_type], key_type)


def _within(number: int, key_type: SqlType) -> int:
    limit = 1 << _BITS[key_type] - 1
    return max(-limit, min(number, limit - 1))


async def _xmin(context: ExecutionContext, table_id: int, *key: Datum) -> int | None:
    return await _versions(context).xmin(_table(context, table_id), key)


async def _newest_xmin(context: ExecutionContext, table_id: int, *key: Datum) -> int | None:
    return await _versions(context).xmin(_table(context, table_id), key, is_newest=True)


def _with_descendants(context: ExecutionContext, table_id: int) -> Iterator[Table]:
    if (table := context.catalog.snapshot.table(table_id)) is not None:
        yield table
        for child_id in table.child_ids:
            yield from _with_descendants(context, child_id)


async def _written_xmin(context: ExecutionContext, table_id: int) -> int:
    found = context.cache.get((_written_xmin, table_id))
    if found is None:
        found = _versions(context).own_xid(_with_descendants(context, table_id))
        context.cache[_written_xmin, table_id] = found
    return cast("int", found)


async def _deleted_xmax(context: ExecutionContext, *_: Datum) -> int:
    return _versions(context).own_xid(())


def _upserted_xmax(context: ExecutionContext, table_id: int, *key: Datum) -> int:
    versions = _versions(context)
    return versions.own_xid(()) if versions.has_replaced(_table(context, table_id), key) else 0


async def _command(context: ExecutionContext, table_id: int, *key: Datum) -> int:
    return _versions(context).command_of(_table(context, table_id), key)


async def _newest_command(context: ExecutionContext, table_id: int, *key: Datum) -> int:
    return _versions(context).command_of(_table(context, table_id), key, is_newest=True)


async def _row_id(context: ExecutionContext) -> int:
    return await _versions(context).new_row_id()


async def read_xmins(context: ExecutionContext, keys: Iterable[Row]) -> None:
    """Get ready for ``XMIN`` with each of these arguments."""
    by_table: dict[int, list[Row]] = {}
    for table_id, *key in keys:
        if table_id is not None and None not in key:
            by_table.setdefault(table_id, []).append(tuple(key))
    for table_id, clusterings in by_table.items():
        await _versions(context).read_xmins(_table(context, table_id), clusterings)


def _function(name: str, result: SqlType, code: Callable[..., Any], **more: Any) -> Function:
    more.setdefault("volatility", "stable")
    return Function(0, name, (OID, ANY), result, code, needs_context=True, **more)


CTID: Final = _function("ctid", TID, _ctid, is_async=True)
XMIN: Final = _function("xmin", XID, _xmin, is_async=True)
NEWEST_XMIN: Final = _function("xmin", XID, _newest_xmin, is_async=True)
WRITTEN_XMIN: Final = _function("xmin", XID, _written_xmin, is_async=True)
XMAX: Final = _function("xmax", XID, lambda *_: 0)
DELETED_XMAX: Final = _function("xmax", XID, _deleted_xmax, is_async=True)
UPSERTED_XMAX: Final = _function("xmax", XID, _upserted_xmax)
COMMAND: Final = _function("cmin", CID, _command, is_async=True)
NEWEST_COMMAND: Final = _function("cmin", CID, _newest_command, is_async=True)
ROW_ID: Final = _function("row_id", INT8, _row_id, volatility="volatile", is_async=True)


@cache
def of_member(function: Function) -> Function:
    """Return the same function of a table's id and a key that is one tuple."""
    code = function.implementation
    return _function(
        function.name,
        function.return_type,
        lambda context, table_id, key: code(context, table_id, *key),
        is_async=function.is_async,
    )


@cache
def key_part(sql_type: SqlType) -> Function:
    """Return ``f(table id, place, tid)``: one column of the key; NULL where the tid has none."""
    return _function("ctid_key", sql_type, _key_part)


@cache
def key_parts(array_type: SqlType) -> Function:
    """Return the same for an array of tids."""
    return _function("ctid_keys", array_type, _key_parts)


@cache
def nearest_key(sql_type: SqlType) -> Function:
    """Return ``f(table id, tid)``: the integer key that is at a tid, or next to it."""
    return _function("ctid_key", sql_type, _nearest_key)
