"""The functions of schema information_schema, which drivers and PostgREST call.

Most say what a type and its modifier come to in the views' columns. Source: PostgreSQL docs, "The
Information Schema"; the OIDs are those that initdb gives them in PostgreSQL 15.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.catalog.inheritance.partitioned_indexes import find_index
from sql.functions.registry import Function
from sql.types import catalog as types
from sql.types.catalog import ANYARRAY, ANYELEMENT, INT2, INT4, OID, RECORD, TEXT
from sql.types.typmod import format_type

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.functions.context import ExecutionContext
    from sql.types.array import ArrayValue
    from sql.types.base import Datum, Row, SqlType
    from sql.types.record import RecordValue

SCHEMA: Final = "information_schema"
_LENGTH_BYTES: Final = 4
"""What the modifiers of strings and numerics have added."""
_CHARACTER_BYTES_MAX: Final = 4
_OCTETS_MAX: Final = 1 << 30
_LOW_HALF: Final = 0xFFFF
_SECOND_DIGITS: Final = 6
_INTEGER_BITS: Final = {INT2.oid: 16, INT4.oid: 32, types.INT8.oid: 64}
_BITS: Final = _INTEGER_BITS | {types.FLOAT4.oid: 24, types.FLOAT8.oid: 53}
_STRINGS: Final = (types.BPCHAR.oid, types.VARCHAR.oid)
_TIMES: Final = (types.TIME.oid, types.TIMETZ.oid, types.TIMESTAMP.oid, types.TIMESTAMPTZ.oid)
_ROWS: Final = tuple(
    types.composite_type(oid, name, name)
    for oid, name in ((1249, "pg_attribute"), (1247, "pg_type"))
)
_ATTTYPID: Final = 2
_TYPTYPE, _TYPBASETYPE, _TYPTYPMOD = 6, 25, 26


def _expand_array(array: ArrayValue) -> list[tuple[Datum, int]]:
    """Return (element, position from 1); NULL elements for an array of several dimensions."""
    if len(array.dims) > 1:
        return [(None, number) for number in range(1, array.dims[0] + 1)]
    return [(element, number) for number, element in enumerate(array.elements, 1)]


def _index_position(context: ExecutionContext, oid: int, number: int) -> int | None:
    found = find_index(context.catalog.snapshot, oid)
    if found is None:
        return None
    table, index = found
    positions = (*(key.position for key in index.keys), *index.include)
    numbers = [table.columns[at].number if at >= 0 else 0 for at in positions]
    return numbers.index(number) + 1 if number in numbers else None


def _true_type(attribute: Row, its_type: Row) -> Datum:
    return its_type[_TYPBASETYPE] if its_type[_TYPTYPE] == "d" else attribute[_ATTTYPID]


def _true_typmod(attribute: RecordValue, its_type: Row) -> Datum:
    if its_type[_TYPTYPE] == "d":
        return its_type[_TYPTYPMOD]
    return attribute[attribute.names.index("atttypmod")]  # Its position depends on the version.


def _length(oid: int, typmod: int) -> int | None:
    if typmod != -1 and oid in _STRINGS:
        return typmod - _LENGTH_BYTES
    return typmod if typmod != -1 and oid in (types.BIT.oid, types.VARBIT.oid) else None


def _octets(oid: int, typmod: int) -> int | None:
    if oid != TEXT.oid and oid not in _STRINGS:
        return None
    if typmod == -1:
        return _OCTETS_MAX
    length = _length(oid, typmod)
    return None if length is None else length * _CHARACTER_BYTES_MAX


def _precision(oid: int, typmod: int) -> int | None:
    if oid == types.NUMERIC.oid and typmod != -1:
        return (typmod - _LENGTH_BYTES) >> 16 & _LOW_HALF
    return _BITS.get(oid)


def _radix(oid: int, _typmod: int) -> int | None:
    if oid == types.NUMERIC.oid:
        return 10
    return 2 if oid in _BITS else None


def _scale(oid: int, typmod: int) -> int | None:
    if oid == types.NUMERIC.oid and typmod != -1:
        return (typmod - _LENGTH_BYTES) & _LOW_HALF
    return 0 if oid in _INTEGER_BITS else None


def _second_digits(oid: int, typmod: int) -> int | None:
    if oid == types.INTERVAL.oid:
        digits = typmod & _LOW_HALF
        return _SECOND_DIGITS if typmod < 0 or digits == _LOW_HALF else digits
    if oid in _TIMES:
        return _SECOND_DIGITS if typmod < 0 else typmod
    return 0 if oid == types.DATE.oid else None


def _interval_fields(oid: int, typmod: int) -> str | None:
    if oid != types.INTERVAL.oid:
        return None
    return format_type(types.INTERVAL, typmod).partition(" ")[2].upper() or None


TYPE_FACTS: Final[dict[str, Callable[[int, int], Datum]]] = {
    "character_maximum_length": _length,
    "character_octet_length": _octets,
    "numeric_precision": _precision,
    "numeric_precision_radix": _radix,
    "numeric_scale": _scale,
    "datetime_precision": _second_digits,
    "interval_type": _interval_fields,
}
"""The views' columns that follow from a type's OID and its modifier."""


def _function(
    oid: int,
    name: str,
    code: Callable[..., Any],
    arguments: tuple[SqlType, ...] = (OID, INT4),
    result: SqlType = INT4,
    **more: Any,
) -> Function:
    return Function(oid, name, arguments, result, code, schema=SCHEMA, **more)


INFORMATION_SCHEMA_FUNCTIONS: Final = (
    _function(
        13208,
        "_pg_expandarray",
        _expand_array,
        (ANYARRAY,),
        RECORD,
        returns_set=True,
        columns=(("x", ANYELEMENT), ("n", INT4)),
    ),
    _function(
        13209,
        "_pg_index_position",
        _index_position,
        (OID, INT2),
        needs_context=True,
        volatility="stable",
    ),
    _function(13210, "_pg_truetypid", _true_type, _ROWS, OID),
    _function(13211, "_pg_truetypmod", _true_typmod, _ROWS),
    _function(13212, "_pg_char_max_length", _length),
    _function(13213, "_pg_char_octet_length", _octets),
    _function(13215, "_pg_numeric_precision", _precision),
    _function(13216, "_pg_numeric_precision_radix", _radix),
    _function(13217, "_pg_numeric_scale", _scale),
    _function(13218, "_pg_datetime_precision", _second_digits),
    _function(13219, "_pg_interval_type", _interval_fields, result=TEXT),
)
