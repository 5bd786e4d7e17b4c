"""Order-preserving keys: the tuple of a key's datums to bytes that compare as the tuple does.

A key is ``prefix | column | column ...``. A column is ``marker:1 | value``, without the marker when
it cannot be null; the marker is 02, for a null 01 (nulls first) or 03 (nulls last). The bytes of a
descending value are inverted. Values of fixed width are big-endian and biased::

    int2, int4, int8, oid, reg types, time, timestamp, timestamptz, float4, float8, money   8
    xid8, pg_lsn (without a sign: not biased) 8
    date 4 · bool 1 · uuid 16 · macaddr 6 · macaddr8 8 · timetz 12 (UTC microseconds:8 | zone:4)

All integer types have one form, so that a column can be widened without touching its keys, and a
key can be looked up by a value of any of them. The other types: ``key_parts``.

An encoder is compiled from source for its columns: the fixed-width case is one ``struct`` call. No
name and no value of a user is part of that source.
"""

# It is suspended only while it waits for a value or is self-contained.
__suspension_class__ = "sql"

import struct
from collections.abc import Callable, Sequence
from decimal import Decimal
from functools import lru_cache
from typing import Any, Final, NamedTuple

from nodedb.storage.codecs.generated import code_of
from nodedb.storage.codecs.key_parts import (
    INVERTED,
    array_key,
    bpchar_key,
    bytea_key,
    float_bits,
    interval_key,
    jsonb_key,
    numeric_key,
    range_key,
    text_key,
)
from sql.errors import UndefinedFunction
from sql.types import catalog
from sql.types.base import Datum, Row, SqlType
from sql.types.methods import ExtensionType
from sql.types.record import RecordValue
from sql.types.scalars.network import INET_BYTES_MAX, inet_bytes
from sql.types.stored import stored_type
from sql.types.text_search.tsquery import tsquery_key
from sql.types.text_search.tsvector import tsvector_key

KeyEncoder = Callable[[tuple[Datum, ...]], bytes]
KeyDecoder = Callable[[bytes], tuple[Datum, ...]]

VALUE_MARKER: Final = 2
_NULL_FIRST: Final = 1
_NULL_LAST: Final = 3
_ONLY_NULLS: Final = b"\x04"
"""Ends a row: above a NULL that a value follows."""
_ROW_ENCODERS_MAX: Final = 256
_BYTE_AFTER: Final = tuple(bytes((number + 1,)) for number in range(0xFF))


class KeyColumn(NamedTuple):
    """One column of a key. ``nulls_first`` is explicit: PostgreSQL's default is the binder's."""

    type: SqlType
    descending: bool = False
    nulls_first: bool = False
    nullable: bool = True


class _Fixed(NamedTuple):
    """Struct codes, and for each an expression over ``{v}``; ``{i}`` ones when descending."""

    codes: str
    ascending: tuple[str, ...]
    descending: tuple[str, ...]


_INT64: Final = _Fixed("Q", ("{v} + 0x8000000000000000",), ("0x7fffffffffffffff - {v}",))
_UINT64: Final = _Fixed("Q", ("{v}",), ("0xffffffffffffffff - {v}",))
_INT32: Final = _Fixed("I", ("{v} + 0x80000000",), ("0x7fffffff - {v}",))
_BOOL: Final = _Fixed("B", ("{v}",), ("not {v}",))
_FLOAT: Final = _Fixed("Q", ("float_bits({v})",), ("0xffffffffffffffff - float_bits({v})",))
_UUID: Final = _Fixed("16s", ("{v}",), ("{v}.translate(INVERTED)",))
_MACADDR: Final = _UUID._replace(codes="6s")
_MACADDR8: Final = _UUID._replace(codes="8s")
_TIMETZ: Final = _Fixed(
    "QI",
    ("{v}[0] + {v}[1] * 1000000 + 0x8000000000000000", "{v}[1] + 0x80000000"),
    ("0x7fffffffffffffff - {v}[0] - {v}[1] * 1000000", "0x7fffffff - {v}[1]"),
)

_FIXED: Final[dict[SqlType, _Fixed]] = {
    catalog.BOOL: _BOOL,
    catalog.INT2: _INT64,
    catalog.INT4: _INT64,
    catalog.INT8: _INT64,
    catalog.MONEY: _INT64,
    catalog.OID: _INT64,
    catalog.REGPROC: _INT64,
    catalog.REGPROCEDURE: _INT64,
    catalog.REGOPER: _INT64,
    catalog.REGOPERATOR: _INT64,
    catalog.REGCLASS: _INT64,
    catalog.REGTYPE: _INT64,
    catalog.REGROLE: _INT64,
    catalog.REGNAMESPACE: _INT64,
    catalog.REGCOLLATION: _INT64,
    catalog.REGCONFIG: _INT64,
    catalog.REGDICTIONARY: _INT64,
    catalog.FLOAT4: _FLOAT,
    catalog.FLOAT8: _FLOAT,
    catalog.DATE: _INT32,
    catalog.TIME: _INT64,
    catalog.TIMESTAMP: _INT64,
    catalog.TIMESTAMPTZ: _INT64,
    catalog.TIMETZ: _TIMETZ,
    catalog.UUID: _UUID,
    catalog.XID8: _UINT64,
    catalog.PG_LSN: _UINT64,
    catalog.MACADDR: _MACADDR,
    catalog.MACADDR8: _MACADDR8,
}

# The inline form saves a call for the most common type.
_TEXT_INLINE: Final = r'{v}.encode().replace(b"\0", b"\0\xff") + b"\0\1"'

_VARYING: Final[dict[SqlType, Callable[[Any], bytes]]] = {
    catalog.TEXT: text_key,
    catalog.VARCHAR: text_key,
    catalog.NAME: text_key,
    catalog.CHAR: text_key,
    catalog.BPCHAR: bpchar_key,
    catalog.BIT: text_key,
    catalog.VARBIT: text_key,
    catalog.BYTEA: bytea_key,
    catalog.TID: lambda tid: numeric_key(Decimal(tid[0] << 16 | tid[1])),
    catalog.NUMERIC: numeric_key,
    catalog.INTERVAL: interval_key,
    catalog.JSONB: jsonb_key,
    catalog.TSVECTOR: tsvector_key,
    catalog.TSQUERY: tsquery_key,
    # Their datums are made for it.
    catalog.INET: bytes,
    catalog.CIDR: bytes,
}


def is_key_type(sql_type: SqlType) -> bool:
    """Return whether values of the type can stand in a key (PostgreSQL: has a btree class)."""
    if sql_type.element is not None:
        return is_key_type(sql_type.element)
    if sql_type.subtype is not None:
        return is_key_type(sql_type.subtype)
    if sql_type.member is not None:
        return is_key_type(sql_type.member)
    if isinstance(sql_type, ExtensionType):
        return sql_type.methods.order is not None
    return sql_type in _FIXED or sql_type in _VARYING or sql_type is catalog.RECORD


def fixed_width(sql_type: SqlType) -> int:
    """Return how many bytes each value of a type takes in a key; 0 if that varies."""
    fixed = _FIXED.get(sql_type)
    return 0 if fixed is None else struct.calcsize(">" + fixed.codes)


def key_encoder(columns: Sequence[KeyColumn], prefix: bytes = b"") -> KeyEncoder:
    """Return the function from a tuple of exactly these columns' datums to a key.

    ``prefix`` stands before every key. The function raises ValueError for a tuple of another
    length. All types must be key types.
    """
    if not columns:
        return _constant_encoder(prefix)
    names: dict[str, Any] = {
        "prefix": prefix,
        "INVERTED": INVERTED,
        "float_bits": float_bits,
    }
    body = []
    fused = _fused_expression(columns, names, prefix)
    if fused is not None:
        condition = " and ".join(
            f"v{number} is not None" for number, column in enumerate(columns) if column.nullable
        )
        body.append(f"    if {condition}:" if condition else "    if True:")
        body.append(f"        return {fused}")
    parts = [f"({_expression(number, column, names)})" for number, column in enumerate(columns)]
    body.append(f"    return {' + '.join((['prefix'] if prefix else []) + parts)}")
    values = "".join(f"v{number}, " for number in range(len(columns)))
    source = "\n".join(["def encode(row):", f"    ({values}) = row", *body])
    exec(code_of(source, "exec"), names)  # noqa: S102  built from the tables above only
    # Taken out: a function that stands in its own globals is garbage only the collector finds.
    encoder: KeyEncoder = names.pop("encode")
    return encoder


def keys_encoder(
    columns: Sequence[KeyColumn], positions: Sequence[int], prefix: bytes
) -> Callable[[Sequence[Row]], list[bytes]]:
    """Return the function from many rows to their keys, of the datums at these positions."""
    names: dict[str, Any] = {"prefix": prefix, "INVERTED": INVERTED, "float_bits": float_bits}
    parts = [f"({_expression(number, column, names)})" for number, column in enumerate(columns)]
    key = " + ".join(["prefix", *parts])
    if (fused := _fused_expression(columns, names, prefix)) is not None:
        tests = [f"v{n} is not None" for n, column in enumerate(columns) if column.nullable]
        key = f"{fused} if {' and '.join(tests)} else {key}" if tests else fused
    values = "".join(f" for v{n} in (row[{position:d}],)" for n, position in enumerate(positions))
    source = f"lambda rows: [{key} for row in rows{values}]"
    encoder: Callable[[Sequence[Row]], list[bytes]] = eval(code_of(source, "eval"), names)  # noqa: S307  as above
    return encoder


def prefix_encoder(columns: Sequence[KeyColumn], count: int, prefix: bytes = b"") -> KeyEncoder:
    """Return the encoder of the first ``count`` datums of a key; see ``prefix_end``."""
    return key_encoder(columns[:count], prefix)


def prefix_end(prefix: bytes) -> bytes:
    """Return the exclusive end of all keys that start with ``prefix``.

    The prefix must hold a byte below ff; every encoded column does.
    """
    stem = prefix.rstrip(b"\xff")
    assert stem, prefix
    return stem[:-1] + _BYTE_AFTER[stem[-1]]


def _constant_encoder(prefix: bytes) -> KeyEncoder:
    def encode(row: tuple[Datum, ...]) -> bytes:
        () = row
        return prefix

    return encode


def _fused_expression(
    columns: Sequence[KeyColumn], names: dict[str, Any], prefix: bytes
) -> str | None:
    """Return one pack call for all columns when all have fixed width, none of them null."""
    codes = [">"]
    arguments = []
    if prefix:
        codes.append(f"{len(prefix)}s")
        arguments.append("prefix")
    for number, column in enumerate(columns):
        fixed = _FIXED.get(column.type)
        if fixed is None:
            return None
        if column.nullable:
            codes.append("B")
            arguments.append(str(VALUE_MARKER))
        codes.append(fixed.codes)
        arguments += _fixed_arguments(fixed, column, number)
    names["pack"] = struct.Struct("".join(codes)).pack
    return f"pack({', '.join(arguments)})"


def _fixed_arguments(fixed: _Fixed, column: KeyColumn, number: int) -> list[str]:
    chosen = fixed.descending if column.descending else fixed.ascending
    return [template.replace("{v}", f"v{number}") for template in chosen]


def _expression(number: int, column: KeyColumn, names: dict[str, Any]) -> str:
    """Return the expression for one column's bytes, nulls included."""
    value = f"v{number}"
    fixed = _FIXED.get(column.type)
    if fixed is not None:
        code = "B" + fixed.codes if column.nullable else fixed.codes
        names[f"pack{number}"] = struct.Struct(">" + code).pack
        arguments = [str(VALUE_MARKER)] if column.nullable else []
        arguments += _fixed_arguments(fixed, column, number)
        encoded = f"pack{number}({', '.join(arguments)})"
    else:
        function = _varying_function(column.type)
        if function is text_key:
            encoded = _TEXT_INLINE.replace("{v}", value)
        else:
            names[f"encode{number}"] = function
            encoded = f"encode{number}({value})"
        if column.descending:
            encoded = f"({encoded}).translate(INVERTED)"
        if column.nullable:
            encoded = f'b"\\x{VALUE_MARKER:02x}" + {encoded}'
    if not column.nullable:
        return encoded
    null = _NULL_FIRST if column.nulls_first else _NULL_LAST
    return f'{encoded} if {value} is not None else b"\\x{null:02x}"'


def _varying_function(sql_type: SqlType) -> Callable[[Any], bytes]:
    if sql_type.element is not None:
        encode_element = key_encoder([KeyColumn(sql_type.element, nullable=False)])
        return array_key(lambda element: encode_element((element,)))
    if sql_type.subtype is not None:
        encode_bound = key_encoder([KeyColumn(sql_type.subtype, nullable=False)])
        return range_key(lambda bound: encode_bound((bound,)))
    if sql_type.member is not None:
        encode_range = _varying_function(sql_type.member)
        # 02 before each range and 01 behind the last: the longer of two goes last.
        return lambda value: b"".join([b"\x02" + encode_range(each) for each in value]) + b"\x01"
    if isinstance(sql_type, ExtensionType) and sql_type.methods.order is not None:
        return sql_type.methods.order.key_bytes
    function = _row_key if sql_type is catalog.RECORD else _VARYING.get(sql_type)
    assert function is not None, f"{sql_type} cannot stand in a key"
    return function


def _row_key(row: RecordValue) -> bytes:
    """Encode the fields as columns, NULLs last.

    The NULLs at its end are left out, so that a key stays as it is when an attribute is added.
    """
    count = len(row)
    while count and row[count - 1] is None:
        count -= 1
    return _fields_encoder(row.types[:count])(row[:count]) + _ONLY_NULLS


@lru_cache(_ROW_ENCODERS_MAX)
def _fields_encoder(types: tuple[SqlType, ...]) -> KeyEncoder:
    stored = [catalog.TEXT if each is catalog.UNKNOWN else stored_type(each) for each in types]
    for each in stored:
        if not is_key_type(each):
            raise UndefinedFunction(
                f"could not identify a comparison function for type {each.display_name}"
            )
    return key_encoder([KeyColumn(each) for each in stored])


# Decoding

_ColumnDecoder = Callable[[bytes, int], tuple[Datum, int]]


def _int64_decoder(*, descending: bool) -> _ColumnDecoder:
    unpack = struct.Struct(">Q").unpack_from
    if descending:
        return lambda key, at: (0x7FFFFFFFFFFFFFFF - unpack(key, at)[0], at + 8)
    return lambda key, at: (unpack(key, at)[0] - 0x8000000000000000, at + 8)


def _uint64_decoder(*, descending: bool) -> _ColumnDecoder:
    unpack = struct.Struct(">Q").unpack_from
    if descending:
        return lambda key, at: (0xFFFFFFFFFFFFFFFF - unpack(key, at)[0], at + 8)
    return lambda key, at: (unpack(key, at)[0], at + 8)


def _int32_decoder(*, descending: bool) -> _ColumnDecoder:
    unpack = struct.Struct(">I").unpack_from
    if descending:
        return lambda key, at: (0x7FFFFFFF - unpack(key, at)[0], at + 4)
    return lambda key, at: (unpack(key, at)[0] - 0x80000000, at + 4)


def _bool_decoder(*, descending: bool) -> _ColumnDecoder:
    return lambda key, at: (bool(key[at]) != descending, at + 1)


def _fixed_bytes_decoder(size: int) -> Callable[..., _ColumnDecoder]:
    def make(*, descending: bool) -> _ColumnDecoder:
        if descending:
            return lambda key, at: (key[at : at + size].translate(INVERTED), at + size)
        return lambda key, at: (key[at : at + size], at + size)

    return make


def _inet_decoder(*, descending: bool) -> _ColumnDecoder:
    def decode(key: bytes, at: int) -> tuple[Datum, int]:
        value = key[at : at + INET_BYTES_MAX]
        if descending:
            value = value.translate(INVERTED)
        size = inet_bytes(value)
        return value[:size], at + size

    return decode


def _bytes_end(key: bytes, at: int, *, descending: bool) -> int:
    """Return the offset of the terminator, skipping escaped zeros."""
    zero, escaped = (b"\xff", 0x00) if descending else (b"\x00", 0xFF)
    end = key.index(zero, at)
    while key[end + 1] == escaped:
        end = key.index(zero, end + 2)
    return end


def _bytea_decoder(*, descending: bool) -> _ColumnDecoder:
    def decode(key: bytes, at: int) -> tuple[Datum, int]:
        end = _bytes_end(key, at, descending=descending)
        value = key[at:end].translate(INVERTED) if descending else key[at:end]
        return value.replace(b"\0\xff", b"\0"), end + 2

    return decode


def _text_decoder(*, descending: bool) -> _ColumnDecoder:
    decode_bytes = _bytea_decoder(descending=descending)

    def decode(key: bytes, at: int) -> tuple[Datum, int]:
        value, end = decode_bytes(key, at)
        return value.decode(), end

    return decode


_DECODERS: Final[dict[SqlType, Callable[..., _ColumnDecoder]]] = {
    **{sql_type: _int64_decoder for sql_type, fixed in _FIXED.items() if fixed is _INT64},
    catalog.XID8: _uint64_decoder,
    catalog.PG_LSN: _uint64_decoder,
    catalog.DATE: _int32_decoder,
    catalog.BOOL: _bool_decoder,
    catalog.UUID: _fixed_bytes_decoder(16),
    catalog.MACADDR: _fixed_bytes_decoder(6),
    catalog.MACADDR8: _fixed_bytes_decoder(8),
    catalog.INET: _inet_decoder,
    catalog.CIDR: _inet_decoder,
    catalog.BYTEA: _bytea_decoder,
    catalog.TEXT: _text_decoder,
    catalog.VARCHAR: _text_decoder,
    catalog.NAME: _text_decoder,
    catalog.CHAR: _text_decoder,
    catalog.BIT: _text_decoder,
    catalog.VARBIT: _text_decoder,
}


def is_decodable(sql_type: SqlType) -> bool:
    """Return whether the datum can be read back from a key; others are read from the row."""
    return sql_type in _DECODERS


def prefix_measure(
    columns: Sequence[KeyColumn], count: int, prefix_bytes: int = 0
) -> Callable[[bytes], int] | None:
    """Return the function from a key to where its first ``count`` columns end.

    They cannot be null. None when one of their types cannot be read from a key.
    """
    if not all(is_decodable(column.type) for column in columns[:count]):
        return None
    plan = tuple(_DECODERS[c.type](descending=c.descending) for c in columns[:count])

    def measure(key: bytes) -> int:
        at = prefix_bytes
        for decode_column in plan:
            _, at = decode_column(key, at)
        return at

    return measure


def key_decoder(columns: Sequence[KeyColumn], prefix_bytes: int = 0) -> KeyDecoder:
    """Return the function from a key, whose first bytes are skipped, to the tuple of its datums.

    All types must be decodable. It is compiled, as encoders are.
    """
    names: dict[str, Any] = {"uint64": struct.Struct(">Q").unpack_from}
    lines = ["def decode(key):", f"    at = {prefix_bytes:d}"]
    for number, column in enumerate(columns):
        indent = "    "
        if column.nullable:
            lines += [
                f"    if key[at] != {VALUE_MARKER}:",
                f"        v{number} = None",
                "        at += 1",
            ]
            lines += ["    else:", "        at += 1"]
            indent *= 2
        lines += [indent + line for line in _decoding_lines(number, column, names)]
    lines.append(f"    return ({''.join(f'v{number}, ' for number in range(len(columns)))})")
    source = "\n".join(lines)
    exec(code_of(source, "exec"), names)  # noqa: S102  built from the tables above only
    decoder: KeyDecoder = names.pop("decode")
    return decoder


def _decoding_lines(number: int, column: KeyColumn, names: dict[str, Any]) -> list[str]:
    """Return what reads one column's value at ``at``, and moves behind it; inline where common."""
    make = _DECODERS[column.type]
    if make is _int64_decoder:
        value = "uint64(key, at)[0]"
        code = (
            f"0x7fffffffffffffff - {value}"
            if column.descending
            else f"{value} - 0x8000000000000000"
        )
        return [f"v{number} = {code}", "at += 8"]
    if make is _text_decoder and not column.descending:
        # A zero of the value is followed by ff, so this is the end; texts have none.
        return [
            r'end = key.index(b"\0\1", at)',
            rf'v{number} = key[at:end].replace(b"\0\xff", b"\0").decode()',
            "at = end + 2",
        ]
    names[f"decode{number}"] = make(descending=column.descending)
    return [f"v{number}, at = decode{number}(key, at)"]
