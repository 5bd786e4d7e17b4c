"""The texts inside a value's binary form, converted from one encoding to another.

In binary format too the client gets and sends text in its own encoding, however deep in an array or
a record it stands; numbers, times and bytea are the same for everybody. A form that is malformed is
left as it is from there on: the type's input function says what is wrong. XML is sent with the name
of its encoding, and is read in the encoding that it names, whatever the client's is.

Source: PostgreSQL docs, "Message Formats", DataRow; the layouts are those of ``sql.types.binary``.
"""

import functools
import struct
from collections.abc import Callable
from typing import Final, NamedTuple

from sql.types import catalog
from sql.types.base import SqlType
from sql.types.catalog import type_by_oid
from sql.types.encodings.encoding import Encoding
from sql.types.methods import ExtensionType, is_text_like
from sql.types.scalars.xml import with_encoding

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
_OPERAND: Final = 1
_FOLLOWED_BY: Final = b"\2\4"
"""The operator of tsquery that has a distance."""


class _Direction(NamedTuple):
    text: Convert
    xml: Convert | None


def from_client(kind: SqlType, encoding: Encoding | None) -> Convert | None:
    """Return what makes the texts in a type's values UTF-8; None if there is nothing to do."""
    if encoding is None or encoding.is_utf8:
        return None
    return _converter(kind, _Direction(encoding.to_utf8, None))


def to_client(kind: SqlType, encoding: Encoding | None) -> Convert | None:
    """Return the reverse of ``from_client``."""
    if encoding is None or encoding.is_utf8:
        return None

    def xml(data: bytes) -> bytes:
        return encoding.encode(with_encoding(data.decode(), encoding.name))

    return _converter(kind, _Direction(encoding.from_utf8, xml))


def _converter(kind: SqlType, direction: _Direction) -> Convert | None:
    kind, convert = kind.base, direction.text
    if kind is catalog.XML:
        return direction.xml
    if kind in (catalog.TSVECTOR, catalog.TSQUERY):
        convert_all = _convert_vector if kind is catalog.TSVECTOR else _convert_query
        return functools.partial(convert_all, convert=convert)
    if kind in _TEXTS or kind.kind == "e" or is_text_like(kind):
        return convert
    texts = kind.methods.texts if isinstance(kind, ExtensionType) else ""
    if texts == "counted":
        return functools.partial(_convert_parts, at=_LENGTH_BYTES, inner=convert)
    if kind in _VERSIONED or texts == "versioned":
        return lambda data: data[:1] + convert(data[1:])
    part = kind.subtype or kind.member
    if part is not None and (inner := _converter(part, direction)) is not None:
        start = _LENGTH_BYTES if kind.subtype is None else _RANGE_FLAGS_BYTES
        return functools.partial(_convert_parts, at=start, inner=inner)
    if catalog.is_row(kind):
        return functools.partial(_convert_record, direction=direction)
    if kind is catalog.ANYARRAY or (
        kind.element is not None and _converter(kind.element, direction) is not None
    ):
        return functools.partial(_convert_array, direction=direction)
    return None


def _convert_vector(data: bytes, convert: Convert) -> bytes:
    """Convert the lexemes of a tsvector: each ends with a zero, and counted positions follow."""
    at = _LENGTH_BYTES
    parts = [data[:at]]
    while (end := data.find(0, at)) >= 0:
        after = end + 3 + 2 * int.from_bytes(data[end + 1 : end + 3], "big")
        parts += (convert(data[at:end]), data[end:after])
        at = after
    return b"".join((*parts, data[at:]))


def _convert_query(data: bytes, convert: Convert) -> bytes:
    """Convert the lexemes of a tsquery, which stand between its operators."""
    at = _LENGTH_BYTES
    parts = [data[:at]]
    while at < len(data):
        start = at
        if data[at] == _OPERAND and (end := data.find(0, at + 3)) >= 0:
            parts += (data[at : at + 3], convert(data[at + 3 : end]), b"\0")
            at = end + 1
        else:
            at += 4 if data.startswith(_FOLLOWED_BY, at) else 2
            parts.append(data[start:at])
    return b"".join(parts)


def _convert_array(data: bytes, direction: _Direction) -> bytes:
    if len(data) < _ARRAY_HEADER_BYTES:
        return data
    element = type_by_oid(_uint32.unpack_from(data, _ELEMENT_OID_OFFSET)[0])
    inner = None if element is None else _converter(element, direction)
    if inner is None:
        return data
    at = _ARRAY_HEADER_BYTES + _DIMENSION_BYTES * max(_int32.unpack_from(data)[0], 0)
    return _convert_parts(data, at, inner)


def _convert_parts(data: bytes, at: int, inner: Convert) -> bytes:
    parts = [data[:at]]
    while at < len(data):
        at = _convert_field(data, at, inner, parts)
    return b"".join(parts)


def _convert_record(data: bytes, direction: _Direction) -> bytes:
    at = _LENGTH_BYTES
    parts = [data[:at]]
    while at + _LENGTH_BYTES <= len(data):
        kind = type_by_oid(_uint32.unpack_from(data, at)[0])
        parts.append(data[at : at + _LENGTH_BYTES])
        inner = None if kind is None else _converter(kind, direction)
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
