"""Stored rows (``nodedb.storage.row_codec``) as Arrow's arrays."""

from __future__ import annotations

import contextlib
import struct
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final

import msgspec
import pyarrow as pa
import pyarrow.compute as pc

from nodedb.derived.columns.worker.packed import leading_columns, slices
from nodedb.storage.codecs.packed_rows import COMPRESSED_CODE, decompressed
from nodedb.storage.codecs.stamps import STAMP_MARK, unstamped
from sql.errors import DataCorrupted

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.derived.columns.message import CopiedColumn

_ARROW_TYPES: Final = {
    "BOOLEAN": pa.bool_(),
    "SMALLINT": pa.int16(),
    "INTEGER": pa.int32(),
    "BIGINT": pa.int64(),
    "DOUBLE": pa.float64(),
    "VARCHAR": pa.string(),
    "BLOB": pa.binary(),
}
_ARRAY32: Final = struct.Struct(">BI").pack
_ARRAY32_TAG: Final = 0xDD
_DIGITS: Final = 38
_MINUS_ZERO: Final = -(1 << 63)
"""The bits of that float."""


class ArrayMaker:
    """Makes the arrays of some columns.

    A column with a value that the engine cannot hold is NULL from then on, and is ``unfit``.
    """

    def __init__(self, columns: Sequence[CopiedColumn]) -> None:
        self.unfit: set[int] = set()
        self.held = [each for column in columns for each in _held(column)]
        """Names and types of the engine's columns."""
        self._columns = columns
        wanted = {column.position: column for column in columns}
        self._types = {at: _stored_type(column) for at, column in wanted.items()}
        # Raw values are passed over, not made, as is all behind the last field.
        fields: list[Any] = [
            (f"v{at}", Any, _missing(wanted[at])) if at in wanted else (f"v{at}", msgspec.Raw, None)
            for at in range(max(wanted, default=-1) + 1)
        ]
        row: Any = msgspec.defstruct("StoredRow", fields, array_like=True, gc=False)
        self._decode = msgspec.msgpack.Decoder(list[row], ext_hook=_value_of).decode

    def arrays(self, data: Any, starts: Any, ends: Any) -> list[Any]:
        """Return an array for each of ``held``, of the rows at some places of a buffer."""
        stored = leading_columns(data, starts, self._types)
        if others := self._types.keys() - stored.keys() - self.unfit:
            rows = self._rows(slices(data, starts, ends).to_pylist())
            stored |= {at: list(map(attrgetter(f"v{at}"), rows)) for at in others}
        return [a for column in self._columns for a in self._arrays(column, stored, len(starts))]

    def _rows(self, payloads: list[bytes]) -> Any:
        head = _ARRAY32(_ARRAY32_TAG, len(payloads))
        data = b"".join((head, *payloads))
        if STAMP_MARK in data:
            data = b"".join((head, *map(unstamped, payloads)))
        return self._decode(data)

    def _arrays(self, column: CopiedColumn, stored: dict[int, Any], count: int) -> list[Any]:
        if (at := column.position) not in self.unfit:
            try:
                return _converted(column, pa.array(stored[at], self._types[at]))
            except (ValueError, TypeError, OverflowError):
                self.unfit.add(column.position)
        return [pa.nulls(count, _ARROW_TYPES[kind]) for _, kind in _held(column)]


def _value_of(code: int, data: memoryview) -> Any:
    """Decompress a value. Any other extension makes its column unfit, and so does damage.

    The query then reads the rows itself, and reports the damage if it needs that value.
    """
    with contextlib.suppress(DataCorrupted):
        if code == COMPRESSED_CODE:
            return decompressed(data)
    return msgspec.msgpack.Ext(code, b"")


def _stored_type(column: CopiedColumn) -> Any:
    return pa.string() if column.type == "numeric" else _ARROW_TYPES[column.held_as]


def _held(column: CopiedColumn) -> list[tuple[str, str]]:
    scales = [(column.scale_name, "INTEGER")] if column.scale_name else []
    return [(column.name, column.held_as), *scales]


def _missing(column: CopiedColumn) -> Any:
    return msgspec.msgpack.decode(column.missing_value)[0] if column.missing_value else None


def _converted(column: CopiedColumn, array: Any) -> list[Any]:
    """Raise ValueError for NaN or more than 63 bits in a numeric, and for a float's minus zero.

    That value equals zero, and PostgreSQL's groups and minima have whichever comes first.
    """
    if column.type == "numeric":
        numbers = array.cast(pa.decimal128(_DIGITS, column.scale))
        units = numbers.view(pa.decimal128(_DIGITS, 0)).cast(pa.int64())
        return [units, _scales(array, column.scale)] if column.scale_name else [units]
    if column.type == "bpchar":
        return [pc.ascii_rtrim(array, " ")]
    if column.held_as == "DOUBLE" and pc.min(array.view(pa.int64())).as_py() == _MINUS_ZERO:
        raise ValueError("minus zero")
    return [array]


def _scales(texts: Any, scale_max: int) -> Any:
    """Return the digits behind the point of each numeric. Raises ValueError for too many."""
    point = pc.find_substring(texts, ".")
    digits = pc.subtract(pc.subtract(pc.binary_length(texts), point), 1)
    scales = pc.if_else(pc.less(point, 0), 0, digits).cast(pa.int32())
    if (pc.max(scales).as_py() or 0) > scale_max or pc.any(pc.match_substring(texts, "E")).as_py():
        raise ValueError("a long scale")
    return scales
