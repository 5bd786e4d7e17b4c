"""Stored rows (``nodedb.storage.row_codec``) as Arrow's arrays."""

from __future__ import annotations

import struct
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final

import msgspec
import pyarrow as pa
import pyarrow.compute as pc

from nodedb.storage.stamps import STAMP_HEAD, unstamped

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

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
        # Raw values are passed over, not made, as is all behind the last field.
        fields: list[Any] = [
            (f"v{at}", Any, _missing(wanted[at])) if at in wanted else (f"v{at}", msgspec.Raw, None)
            for at in range(max(wanted, default=-1) + 1)
        ]
        row: Any = msgspec.defstruct("StoredRow", fields, array_like=True, gc=False)
        self._decode = msgspec.msgpack.Decoder(list[row]).decode

    def arrays(self, payloads: Iterable[bytes], count: int) -> list[Any]:
        """Return an array for each of ``held``."""
        if not self._columns:
            return []
        head, stored = _ARRAY32(_ARRAY32_TAG, count), list(payloads)
        data = b"".join((head, *stored))
        if STAMP_HEAD in data:
            data = b"".join((head, *[unstamped(bytes(each)) for each in stored]))
        rows = self._decode(data)
        return [array for column in self._columns for array in self._arrays(column, rows)]

    def _arrays(self, column: CopiedColumn, rows: list[Any]) -> list[Any]:
        if column.position not in self.unfit:
            try:
                return _converted(column, list(map(attrgetter(f"v{column.position}"), rows)))
            except (ValueError, TypeError, OverflowError):
                self.unfit.add(column.position)
        return [pa.nulls(len(rows), _ARROW_TYPES[kind]) for _, kind in _held(column)]


def _held(column: CopiedColumn) -> list[tuple[str, str]]:
    scales = [(column.scale_name, "INTEGER")] if column.scale_name else []
    return [(column.name, column.held_as), *scales]


def _missing(column: CopiedColumn) -> Any:
    return msgspec.msgpack.decode(column.missing_value)[0] if column.missing_value else None


def _converted(column: CopiedColumn, stored: list[Any]) -> list[Any]:
    """Raise ValueError for NaN or more than 63 bits in a numeric, and for a float's minus zero.

    That value equals zero, and PostgreSQL's groups and minima have whichever comes first.
    """
    if column.type == "numeric":
        texts = pa.array(stored, pa.string())
        numbers = texts.cast(pa.decimal128(_DIGITS, column.scale))
        units = numbers.view(pa.decimal128(_DIGITS, 0)).cast(pa.int64())
        return [units, _scales(texts, column.scale)] if column.scale_name else [units]
    array = pa.array(stored, _ARROW_TYPES[column.held_as])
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
