"""The texts inside a value's binary form, converted from one encoding to another.

In binary format too the client gets and sends text in its own encoding, however deep in an array or
a record it stands; numbers, times and bytea are the same for everybody. A form that is malformed is
left as it is from there on: whoever reads it says what is wrong.

Source: PostgreSQL docs, "Message Formats", DataRow; the layouts are those of ``sql.types.binary``.
"""

import functools
import struct
from collections.abc import Callable
from typing import Final

from sql.types import catalog
from sql.types.base import SqlType
from sql.types.catalog import type_by_oid
from sql.types.methods import ExtensionType, is_text_like

Convert = Callable[[bytes], bytes]

_TEXTS: Final = frozenset(
    {
        catalog.TEXT,
        catalog.VARCHAR,
        catalog.BPCHAR,
        catalog.NAME,
        catalog.UNKNOWN,
        catalog.CSTRING,
        catalog.REFCURSOR,
        catalog.PG_NODE_TREE,
        catalog.JSON,
        catalog.XML,
    }
)
_VERSIONED: Final = frozenset({catalog.JSONB, catalog.JSONPATH})
"""One byte of a version, and a text."""
_int32 = struct.Struct("!i")
_uint32 = struct.Struct("!I")
_LENGTH_BYTES: Final = 4
_ARRAY_HEADER_BYTES: Final = 12
_DIMENSION_BYTES: Final = 8
_RANGE_FLAGS_BYTES: Final = 1
_ELEMENT_OID_OFFSET: Final = 8


def binary_converter(kind: SqlType, convert: Convert) -> Convert | None:
    """Return what converts all texts in values of a type, None for a type that has none."""
    kind = kind.base
    if kind in _TEXTS or kind.kind == "e" or is_text_like(kind):
        return convert
    texts = kind.methods.texts if isinstance(kind, ExtensionType) else ""
    if texts == "counted":
        return functools.partial(_convert_parts, at=_LENGTH_BYTES, inner=convert)
    if kind in _VERSIONED or texts == "versioned":
        return lambda data: data[:1] + convert(data[1:])
    part = kind.subtype or kind.member
    if part is not None and (inner := binary_converter(part, convert)) is not None:
        start = _LENGTH_BYTES if kind.subtype is None else _RANGE_FLAGS_BYTES
        return functools.partial(_convert_parts, at=start, inner=inner)
    if catalog.is_row(kind):
        return functools.partial(_convert_record, convert=convert)
    if kind is catalog.ANYARRAY or (
        kind.element is not None and binary_converter(kind.element, convert) is not None
    ):
        return functools.partial(_convert_array, convert=convert)
    return None


def _convert_array(data: bytes, convert: Convert) -> bytes:
    if len(data) < _ARRAY_HEADER_BYTES:
        return data
    element = type_by_oid(_uint32.unpack_from(data, _ELEMENT_OID_OFFSET)[0])
    inner = None if element is None else binary_converter(element, convert)
    if inner is None:
        return data
    at = _ARRAY_HEADER_BYTES + _DIMENSION_BYTES * max(_int32.unpack_from(data)[0], 0)
    return _convert_parts(data, at, inner)


def _convert_parts(data: bytes, at: int, inner: Convert) -> bytes:
    parts = [data[:at]]
    while at < len(data):
        at = _convert_field(data, at, inner, parts)
    return b"".join(parts)


def _convert_record(data: bytes, convert: Convert) -> bytes:
    at = _LENGTH_BYTES
    parts = [data[:at]]
    while at + _LENGTH_BYTES <= len(data):
        kind = type_by_oid(_uint32.unpack_from(data, at)[0])
        parts.append(data[at : at + _LENGTH_BYTES])
        inner = None if kind is None else binary_converter(kind, convert)
        at = _convert_field(data, at + _LENGTH_BYTES, inner, parts)
    parts.append(data[at:])
    return b"".join(parts)


def _convert_field(data: bytes, at: int, convert: Convert | None, parts: list[bytes]) -> int:
    """Append a length and what it counts, converted; return the offset behind it."""
    start = at + _LENGTH_BYTES
    length = _int32.unpack_from(data, at)[0] if start <= len(data) else -1
    end = start + max(length, 0)
    if length < 0 or convert is None or end > len(data):
        parts.append(data[at:end])
        return end
    value = convert(data[start:end])
    parts += (_int32.pack(len(value)), value)
    return end
