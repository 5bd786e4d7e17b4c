"""Rows as MessagePack arrays: the tuple of a table version's columns to bytes and back.

Datums that MessagePack knows exactly (bool, int, float, str, bytes, null) are written as they are;
the rest takes a stored form:

=================  ==============================================
numeric            its text, which keeps the scale
timetz, interval   array of their integers
geometric types    array of their numbers (``sql.types.scalars.plane``)
ranges             ``[lower, upper, flags]``, bounds in stored form
multiranges        array of ranges
composites         array of all attributes there have been so far, dropped ones too
arrays             ``[elements, dims, lower bounds]``, elements in stored form
=================  ==============================================

A row that was stored before a column was added is shorter; decoding appends the column's default.
A row of a newer version is longer; what this version does not know is left out. Rows of columns
without a stored form of their own go through one msgspec call.

A long value may lie outside its row (``nodedb.storage.codecs.long_values``). Decoders raise
``HasLongValues`` where such a one is wanted, so that nobody takes its reference for it. Behind
the values a row may have a stamp (``nodedb.storage.codecs.stamps``), which no decoder hands out.

The encoders here make plain rows. Decoders also take packed ones
(``nodedb.storage.codecs.packed_rows``), and decompress only the values that are wanted.
"""

import struct
from collections.abc import Callable, Sequence
from decimal import Decimal
from functools import lru_cache, partial
from operator import itemgetter
from typing import Any, Final, NamedTuple, NoReturn

import msgspec
from msgspec.msgpack import Ext

from nodedb.storage.codecs.generated import code_of
from nodedb.storage.codecs.long_values import MARK, HasLongValues
from nodedb.storage.codecs.packed_rows import COMPRESSED_CODE, PACKED_TAG, decompressed
from nodedb.storage.codecs.stamps import STAMP_CODE, STAMP_MARK, is_stamp, unstamped
from sql.errors import DatatypeMismatch
from sql.types import catalog
from sql.types.array import ArrayValue
from sql.types.base import Datum, Row, SqlType
from sql.types.methods import ExtensionType
from sql.types.record import RecordValue
from sql.types.stored import StoredRowType


class _HasStamp(Exception):
    """A row has to be decoded without its last element."""


class _HasCompressed(Exception):
    """A row has a compressed value, which may not be wanted."""


def _refuse_extension(code: int, _data: memoryview) -> NoReturn:
    if code == COMPRESSED_CODE:
        raise _HasCompressed
    raise _HasStamp if code == STAMP_CODE else HasLongValues


def _decompress_or_refuse(code: int, data: memoryview) -> Any:
    return decompressed(data) if code == COMPRESSED_CODE else _refuse_extension(code, data)


def _decompress_or_keep(code: int, data: memoryview) -> Any:
    return decompressed(data) if code == COMPRESSED_CODE else Ext(code, bytes(data))


_encode: Final = msgspec.msgpack.Encoder().encode
# An untyped tuple keeps exactly what MessagePack says: int is int, float is float.
_decode: Final = msgspec.msgpack.Decoder(tuple, ext_hook=_decompress_or_refuse).decode
_decode_plain: Final = msgspec.msgpack.Decoder(tuple, ext_hook=_refuse_extension).decode
_decode_many: Final = msgspec.msgpack.Decoder(list[tuple[Any, ...]]).decode
_decode_stored: Final[Callable[[bytes], Row]] = msgspec.msgpack.Decoder(
    tuple, ext_hook=_decompress_or_keep
).decode
_decode_packed: Final[Callable[[bytes], Row]] = msgspec.msgpack.Decoder(tuple).decode
encode_stored: Final[Callable[[Row], bytes]] = _encode


def decode_stored(data: bytes) -> Row:
    """Return a row as it was written: values in their stored forms, references as ``Ext``."""
    return _decode_stored(unstamped(data))


def decode_packed(data: bytes) -> Row:
    """Like ``decode_stored``, but with an ``Ext`` for each compressed value too."""
    return _decode_packed(unstamped(data))


class _Conversion(NamedTuple):
    """Between a non-null datum and its stored form."""

    to_stored: Callable[[Any], Any]
    from_stored: Callable[[Any], Any]


def _stored_tid(tid: tuple[int, int]) -> tuple[int | str, int]:
    """Write a block that is too great for a number of MessagePack as a text."""
    return tid if abs(tid[0]) < 1 << 63 else (hex(tid[0]), tid[1])


def _tid_of(stored: Sequence[Any]) -> tuple[int, int]:
    block, offset = stored
    return int(block, 16) if isinstance(block, str) else block, offset


_CONVERSIONS: Final[dict[SqlType, _Conversion]] = {
    catalog.NUMERIC: _Conversion(str, Decimal),
    catalog.TIMETZ: _Conversion(tuple, tuple),
    catalog.INTERVAL: _Conversion(tuple, tuple),
    catalog.RECORD: _Conversion(tuple, tuple),
    catalog.TID: _Conversion(_stored_tid, _tid_of),
    **dict.fromkeys(catalog.GEOMETRIC_TYPES, _Conversion(tuple, tuple)),
}


BatchDecoder = Callable[[Sequence[bytes], int], list[Row]]
"""Rows of many values, each behind so many bytes of something else."""


class RowCodec(NamedTuple):
    """The functions for one table version.

    ``batch_decoder(columns)`` makes the decoder of many rows at once. Columns at other positions
    than these (None: all are wanted) are left in any form: nobody may look at them.
    ``decoder(columns)`` makes the like for one row.
    """

    encode: Callable[[Row], bytes]
    decode: Callable[[bytes], Row]
    batch_decoder: Callable[[frozenset[int] | None], BatchDecoder]
    decoder: Callable[[frozenset[int] | None], Callable[[bytes], Row]]


def row_codec(types: Sequence[SqlType], defaults: Sequence[Datum]) -> RowCodec:
    """Return the codec of rows with these columns.

    ``defaults[i]`` is what column ``i`` is in rows that are older than the column. Encoding takes
    a tuple of all columns.
    """
    assert len(types) == len(defaults), (types, defaults)
    conversions = [_conversion(sql_type) for sql_type in types]
    stored_defaults = [
        _to_stored(conversion, datum)
        for conversion, datum in zip(conversions, defaults, strict=True)
    ]

    def batch_decoder(columns: frozenset[int] | None) -> BatchDecoder:
        wanted = range(len(types)) if columns is None else columns
        return _batch_decoder(types, conversions, stored_defaults, frozenset(wanted))

    if not any(conversions):
        plain_decoder = partial(_stored_decoder, stored_defaults)
        return RowCodec(_encode, plain_decoder(None), batch_decoder, plain_decoder)
    # MessagePack's encoder writes a numeric as its text by itself.
    encoded = [None if t is catalog.NUMERIC else c for t, c in zip(types, conversions, strict=True)]
    to_stored = _row_function([conversion and conversion.to_stored for conversion in encoded])
    from_stored = _row_function(
        [conversion and conversion.from_stored for conversion in conversions]
    )

    def encode(row: Row) -> bytes:
        return _encode(to_stored(row))

    def decoder(columns: frozenset[int] | None) -> Callable[[bytes], Row]:
        decode_whole = _stored_decoder(stored_defaults, columns)
        return lambda data: from_stored(decode_whole(data))

    return RowCodec(encode if any(encoded) else _encode, decoder(None), batch_decoder, decoder)


def missing_datum(sql_type: SqlType, missing_value: bytes) -> Datum:
    """Return what a column is in rows older than it: ``Column.missing_value`` as a datum."""
    return row_codec([sql_type], [None]).decode(missing_value)[0] if missing_value else None


_STORED_TYPES: Final[dict[SqlType, Any]] = {
    catalog.BOOL: bool,
    catalog.INT2: int,
    catalog.INT4: int,
    catalog.INT8: int,
    catalog.FLOAT4: float,
    catalog.FLOAT8: float,
    catalog.TEXT: str,
    catalog.VARCHAR: str,
    catalog.BPCHAR: str,
    catalog.BIT: str,
    catalog.VARBIT: str,
    catalog.NUMERIC: str,
    catalog.BYTEA: bytes,
}
"""What MessagePack holds for these types: a decoder that knows it is faster than one that looks."""
_SKIPPED_MIN: Final = 3
"""So many columns have to stand behind the last wanted one for rows to be made in two steps."""
_ARRAY32: Final = struct.Struct(">BI").pack
_ARRAY32_TAG: Final = 0xDD
_NARROW_MAX: Final = 64


def _batch_decoder(
    types: Sequence[SqlType],
    conversions: Sequence[_Conversion | None],
    stored_defaults: Sequence[Any],
    columns: frozenset[int],
) -> BatchDecoder:
    """Return the decoder of many rows: joined, they are one MessagePack array and one call."""
    count = len(types)
    if not columns:
        blank = (None,) * count
        return lambda values, _skip: [blank] * len(values)
    filler = tuple(stored_defaults)
    expected = []
    for position, sql_type in enumerate(types):
        kind = _STORED_TYPES.get(sql_type, Any)
        if position not in columns and sql_type is catalog.BOOL:
            kind = Any  # A column that was dropped: older rows have what it was.
        if sql_type is catalog.NUMERIC and position in columns:
            kind = Decimal  # From its text: here a row need not be made a second time for it.
        expected.append(kind if kind is Any else kind | None)
    wanted = [conversion if n in columns else None for n, conversion in enumerate(conversions)]
    convert = _rows_function([one and one.from_stored for one in wanted])
    rest = [None if types[n] is catalog.NUMERIC else one for n, one in enumerate(wanted)]
    from_stored = [one and one.from_stored for one in rest]
    is_by_fields = count - max(columns) - 1 >= _SKIPPED_MIN
    fast, convert_rest = _typed_decoder(expected, from_stored, columns, is_by_fields=is_by_fields)
    expects_packed = False

    def decode(values: Sequence[bytes], skip: int) -> list[Row]:
        # This must not call itself: as a cycle it would stay until a full garbage collection.
        nonlocal fast, convert_rest, is_by_fields, expects_packed
        payloads = map(itemgetter(slice(skip, None)), values) if skip else values
        data = b"".join((_ARRAY32(_ARRAY32_TAG, len(values)), *payloads))
        rows: Any
        while True:
            try:
                rows = fast(data)
            except (msgspec.ValidationError, HasLongValues, _HasStamp, _HasCompressed):
                # Rows of another version of the table, a datum in its own form, or an extension.
                has_packed = PACKED_TAG in map(itemgetter(skip), values)
            else:
                return rows if convert_rest is None else convert_rest(rows)
            if has_packed and not expects_packed:
                is_by_fields = expects_packed = True
                fast, convert_rest = _packed_decoder(wanted, columns)
            elif not is_by_fields and STAMP_MARK in data:
                is_by_fields = True  # That passes over stamps, of which more will come.
                fast, convert_rest = _typed_decoder(
                    expected, from_stored, columns, is_by_fields=True
                )
            else:
                break
        rows = _decode_many(data)
        if STAMP_MARK in data:
            rows = [row[:-1] if is_stamp(row[-1]) else row for row in rows]
        rows = [row + filler[len(row) :] if len(row) < count else row[:count] for row in rows]
        if has_packed:
            rows = [_with_wanted(row, columns) for row in rows]
        return _without_references(convert(rows), columns) if MARK in data else convert(rows)

    return decode


def _typed_decoder(
    expected: Sequence[Any],
    from_stored: Sequence[Callable[[Any], Any] | None],
    columns: frozenset[int],
    *,
    is_by_fields: bool,
) -> tuple[Callable[[bytes], Any], Callable[[Any], list[Row]] | None]:
    """Return the decoder of an array of rows with these types, and what has to follow it."""
    if is_by_fields:
        # A structure takes a kilobyte for each field, so wide tables get few different ones.
        count = max(columns) + 1
        count = count if count <= _NARROW_MAX else 1 << count.bit_length()
        decode = _array_decoder(tuple(expected[:count]), is_by_fields=True)
        return decode, _fields_function(from_stored, columns)
    decode = _array_decoder(tuple(expected), is_by_fields=False)
    return decode, _rows_function(from_stored) if any(from_stored) else None


def _packed_decoder(
    conversions: Sequence[_Conversion | None], columns: frozenset[int]
) -> tuple[Callable[[bytes], Any], Callable[[Any], list[Row]]]:
    """Return the same for rows with compressed values. It passes over those that are not wanted."""
    expected = tuple([Any if at in columns else msgspec.Raw for at in range(max(columns) + 1)])
    decode = _array_decoder(expected, is_by_fields=True, ext_hook=_decompress_or_refuse)
    return decode, _fields_function([one and one.from_stored for one in conversions], columns)


def _with_wanted(row: Row, columns: frozenset[int]) -> Row:
    """Decompress the wanted values of a row, and put NULL in place of other compressed ones."""
    if Ext not in map(type, row):
        return row
    return tuple(
        [
            (decompressed(bytes(value.data)) if at in columns else None)
            if type(value) is Ext and value.code == COMPRESSED_CODE
            else value
            for at, value in enumerate(row)
        ]
    )


def _array_decoder(expected: tuple[Any, ...], **options: Any) -> Callable[[bytes], Any]:
    """Versions of a table, and tables that are alike, share what is dear to make."""
    return (_kept_narrow if len(expected) <= _NARROW_MAX else _kept_wide)(expected, **options)


def _new_array_decoder(
    expected: tuple[Any, ...],
    *,
    is_by_fields: bool,
    ext_hook: Callable[[int, memoryview], Any] = _refuse_extension,
) -> Callable[[bytes], Any]:
    if is_by_fields:
        fields = [(f"v{number}", kind) for number, kind in enumerate(expected)]
        # Whatever stands behind the fields of a structure is passed over, not made.
        shape: Any = msgspec.defstruct("Row", fields, array_like=True, gc=False)
    else:
        shape = tuple[expected]  # type: ignore[valid-type]
    return msgspec.msgpack.Decoder(list[shape], ext_hook=ext_hook).decode


_kept_narrow: Final = lru_cache(256)(_new_array_decoder)
_kept_wide: Final = lru_cache(16)(_new_array_decoder)


def _without_references(rows: list[Row], columns: frozenset[int]) -> list[Row]:
    """Put NULL in place of those that nobody wants. Raises HasLongValues if there are others."""
    rows = [
        tuple([None if type(v) is Ext and at not in columns else v for at, v in enumerate(row)])
        if Ext in map(type, row)
        else row
        for row in rows
    ]
    if any(Ext in map(type, row) for row in rows):
        raise HasLongValues(rows)
    return rows


def _stored_decoder(
    stored_defaults: Sequence[Any], columns: frozenset[int] | None
) -> Callable[[bytes], Row]:
    """Return the decoder that brings every row to this version's length."""
    count = len(stored_defaults)
    filler = tuple(stored_defaults)
    decode_row: Callable[[bytes], Row] = _decode if columns is None else _decode_plain

    def decode(data: bytes) -> Row:
        try:
            row = decode_row(data)
        except _HasStamp:
            row = decode_row(unstamped(data))
        except _HasCompressed:
            assert columns is not None
            row = _with_wanted(decode_packed(data), columns)
            if Ext in map(type, row):
                raise HasLongValues from None
        length = len(row)
        if length == count:
            return row
        return row + filler[length:] if length < count else row[:count]

    return decode


def _to_stored(conversion: _Conversion | None, datum: Datum) -> Any:
    return datum if conversion is None or datum is None else conversion.to_stored(datum)


def _conversion(sql_type: SqlType) -> _Conversion | None:
    if isinstance(sql_type, StoredRowType):
        return _composite_conversion(sql_type)
    if sql_type.element is not None:
        return _array_conversion(_conversion(sql_type.element))
    if sql_type.subtype is not None:
        return _range_conversion(_conversion(sql_type.subtype))
    if sql_type.member is not None:
        member = _conversion(sql_type.member)
        assert member is not None
        into, out_of = member.to_stored, member.from_stored
        return _Conversion(
            lambda value: tuple(map(into, value)), lambda stored: tuple(map(out_of, stored))
        )
    base = sql_type.base
    if isinstance(base, ExtensionType) and base.methods.storage is not None:
        return _Conversion(*base.methods.storage)
    return _CONVERSIONS.get(base)


def _composite_conversion(row: StoredRowType) -> _Conversion:
    """Attributes that were added after a value was stored are NULL in it."""
    fields = list(zip(row.places, map(_conversion, row.stored), strict=True))
    length = max(row.places, default=-1) + 1

    def to_stored(value: RecordValue) -> list[Any]:
        if value.types != row.types:
            raise DatatypeMismatch(f'value does not have the attributes that "{row.name}" has now')
        stored = [None] * length
        for (place, conversion), datum in zip(fields, value, strict=True):
            stored[place] = _to_stored(conversion, datum)
        return stored

    def from_stored(stored: list[Any]) -> RecordValue:
        values = []
        for place, conversion in fields:
            form = stored[place] if place < len(stored) else None
            values.append(
                form if form is None or conversion is None else conversion.from_stored(form)
            )
        return RecordValue(values, row.types, row.names)

    return _Conversion(to_stored, from_stored)


def _range_conversion(bound: _Conversion | None) -> _Conversion:
    if bound is None:
        return _Conversion(tuple, tuple)

    def convert(function: Callable[[Any], Any]) -> Callable[[Any], Any]:
        def apply(value: Sequence[Any]) -> tuple[Any, ...]:
            lower, upper, flags = value
            return (
                None if lower is None else function(lower),
                None if upper is None else function(upper),
                flags,
            )

        return apply

    return _Conversion(convert(bound.to_stored), convert(bound.from_stored))


def _array_conversion(element: _Conversion | None) -> _Conversion:
    if element is None:
        return _Conversion(
            lambda value: (value.elements, value.dims, value.lower_bounds),
            lambda stored: ArrayValue(tuple(stored[0]), tuple(stored[1]), tuple(stored[2])),
        )
    into, out_of = element.to_stored, element.from_stored

    def to_stored(value: ArrayValue) -> tuple[Any, ...]:
        elements = [None if item is None else into(item) for item in value.elements]
        return elements, value.dims, value.lower_bounds

    def from_stored(stored: list[Any]) -> ArrayValue:
        elements = tuple([None if item is None else out_of(item) for item in stored[0]])
        return ArrayValue(elements, tuple(stored[1]), tuple(stored[2]))

    return _Conversion(to_stored, from_stored)


def _row_function(functions: Sequence[Callable[[Any], Any] | None]) -> Callable[[Row], Row]:
    """Compile the function that converts the columns which need it; nulls stay."""
    names, values, results = _conversion_source(functions)
    source = f"def convert(row):\n    ({values}) = row\n    return ({results})"
    exec(code_of(source, "exec"), names)  # noqa: S102  numbered names only
    convert: Callable[[Row], Row] = names.pop("convert")
    return convert


def _rows_function(
    functions: Sequence[Callable[[Any], Any] | None],
) -> Callable[[list[Row]], list[Row]]:
    """Compile the same for a list of rows."""
    if not any(functions):
        return list
    names, values, results = _conversion_source(functions)
    source = f"def convert(rows):\n    return [({results}) for ({values}) in rows]"
    exec(code_of(source, "exec"), names)  # noqa: S102  numbered names only
    convert: Callable[[list[Row]], list[Row]] = names.pop("convert")
    return convert


def _fields_function(
    functions: Sequence[Callable[[Any], Any] | None], columns: frozenset[int]
) -> Callable[[Any], list[Row]]:
    """Compile what makes rows of structures ``v0``, ``v1``...: NULL in columns nobody wants."""
    names: dict[str, Any] = {f"f{number}": function for number, function in enumerate(functions)}
    results = []
    for number, function in enumerate(functions):
        value = f"s.v{number}" if number in columns else "None"
        if function is not None:
            value = f"f{number}({value}) if {value} is not None else None"
        results.append(f"{value}, ")
    source = f"lambda rows: [({''.join(results)}) for s in rows]"
    return eval(code_of(source, "eval"), names)  # type: ignore[no-any-return]  # noqa: S307


def _conversion_source(
    functions: Sequence[Callable[[Any], Any] | None],
) -> tuple[dict[str, Any], str, str]:
    """Return the namespace, the names of a row's values, and the expressions of the converted."""
    names: dict[str, Any] = {f"f{number}": function for number, function in enumerate(functions)}
    values = "".join(f"v{number}, " for number in range(len(functions)))
    results = "".join(
        f"v{number}, "
        if function is None
        else f"f{number}(v{number}) if v{number} is not None else None, "
        for number, function in enumerate(functions)
    )
    return names, values, results
