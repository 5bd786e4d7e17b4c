"""The entries of an inverted index (ADR 0066): one for each token of a row, in the row's vshard.

    key     prefix(storage, i) | key number:1 | token, with 00 as 00 ff | 00 01 | row
    value   row [ | vshard:2 ]

``row`` is the row's key without its prefix. The value is the row's *pointer*: the same bytes in
all its entries, ordered as the rows are. It has the vshard where that is not the whole key's.
"""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import PREFIX, VSHARD_HEADERS, index_prefix
from nodedb.storage.key_codec import KeyColumn, is_decodable, is_key_type, key_decoder, key_encoder
from nodedb.txn.encoding.clustering import clustering_columns
from sql.ast.query import ColumnRef, Star
from sql.ast.walk import walk
from sql.errors import UndefinedFunction
from sql.functions.long_calls import suspendable
from sql.indexes.classes import TAG_BYTES, Tokenizer
from sql.types.compare import has_one_form
from sql.types.stored import stored_type

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.catalog.descriptor import Index, Table
    from sql.types.base import Datum, Row, SqlType

_ENCODERS_MAX: Final = 256
_STRATA: Final = 48
"""This is small, because no other task runs during the sampling."""
_MEASURED_ENTRIES: Final = 256
_NODE_BYTES: Final = 10
"""What the engine needs for a key besides its bytes and those of its value."""
_TOKEN_AT: Final = PREFIX.size + 1


@lru_cache(_ENCODERS_MAX)
def value_encoder(sql_type: SqlType) -> Callable[[Datum], bytes]:
    """Return what makes a key of one value; UndefinedFunction (42883) for a type without order."""
    stored = stored_type(sql_type)
    if not is_key_type(stored):
        raise UndefinedFunction(
            f"could not identify a comparison function for type {sql_type.display_name}"
        )
    encode = key_encoder([KeyColumn(stored, nullable=False)])
    return lambda value: encode((value,))


def token_key(storage: bytes, token: bytes) -> bytes:
    """Return the least key that an entry of a tagged token, or of a later one, can have."""
    return storage + token[:TAG_BYTES] + token[TAG_BYTES:].replace(b"\0", b"\0\xff")


def token_range(storage: bytes, token: bytes) -> tuple[bytes, bytes]:
    """Return the range of the entries of a tagged token."""
    stem = token_key(storage, token)
    return stem + b"\0\1", stem + b"\0\2"


def token_in(key: bytes) -> bytes:
    """Return the tagged token of an entry."""
    escaped = key[_TOKEN_AT : key.index(b"\0\1", _TOKEN_AT)]
    return key[_TOKEN_AT - TAG_BYTES : _TOKEN_AT] + escaped.replace(b"\0\xff", b"\0")


def has_vshard_in_pointer(table: Table) -> bool:
    """Tell whether a row's vshard follows from a part of its key only."""
    is_partial = 0 < len(table.distribute_by) < len(table.clustering_key)
    return not table.home and (is_partial or bool(table.nullable_tenant))


def pointer_reader(
    table: Table, columns: frozenset[int]
) -> Callable[[list[bytes]], list[Row]] | None:
    """Return what makes rows with some columns of pointers alone; None: they are not in them."""
    if not columns.issubset(table.clustering_key):
        return None
    key = clustering_columns(table) if columns else ()
    return _pointer_reader(key, table.clustering_key, len(table.columns))


@lru_cache(_ENCODERS_MAX)
def _pointer_reader(
    key: tuple[KeyColumn, ...], positions: tuple[int, ...], width: int
) -> Callable[[list[bytes]], list[Row]] | None:
    if not key:
        blank = (None,) * width
        return lambda pointers: [blank] * len(pointers)
    if not all(is_decodable(each.type) and has_one_form(each.type) for each in key):
        return None
    decode = key_decoder(key)
    codes = [f"k[{positions.index(at)}]" if at in positions else "None" for at in range(width)]
    source = f"lambda pointers: [({', '.join(codes)},) for k in map(decode, pointers)]"
    reader: Callable[[list[bytes]], list[Row]] = eval(source, {"decode": decode})  # noqa: S307  built from positions only
    return reader


class TokenEntries:
    """Makes the entries of one index."""

    __slots__ = ("_has_vshard", "_positions", "_tokenizer")

    def __init__(self, table: Table, index: Index) -> None:
        prefix = index_prefix(table.storage_id, index.index_id)
        self._tokenizer = Tokenizer(table, index, prefix, value_encoder)
        self._has_vshard = has_vshard_in_pointer(table)
        self._positions = _positions_read(table, index)

    def pointer(self, row_key: bytes, vshard: int) -> bytes:
        """Return what a row's entries hold."""
        row = row_key[PREFIX.size :]
        return row + VSHARD_HEADERS[vshard] if self._has_vshard else row

    @suspendable
    def keys(self, values: tuple[Datum, ...] | None, row_key: bytes) -> set[bytes]:
        """Return the keys of a row's entries; a row that the predicate leaves out has no values."""
        if values is None:
            return set()
        row = row_key[PREFIX.size :]
        return {head + row for head in self._tokenizer.heads(values)}

    def is_untouched(self, old: Row, new: Row) -> bool:
        """Tell, without computing an expression, that an UPDATE leaves the tokens as they are."""
        return all(old[position] is new[position] for position in self._positions)


def _positions_read(table: Table, index: Index) -> tuple[int, ...]:
    found = {key.position for key in index.keys if key.expression is None}
    for tree in filter(None, (index.predicate, *(key.expression for key in index.keys))):
        for node in walk(tree):
            parts = node.parts if isinstance(node, ColumnRef) else ()
            if len(parts) == 1 and (column := table.column_by_name.get(parts[0])):
                found.add(column.position)
            elif isinstance(node, ColumnRef | Star):  # It may be the whole row.
                return tuple(range(len(table.columns)))
    return tuple(found)
