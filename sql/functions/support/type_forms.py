"""A type's functions for input, output, sending and modifiers, made from its forms.

``array_in`` and its kin return a pseudo-type, because only an argument says which type they read.
Such a value is its text, or for ``anyarray`` an array of texts.

Source: PostgreSQL docs, "CREATE TYPE", "Pseudo-Types".
"""

from __future__ import annotations

import re
from functools import partial
from typing import TYPE_CHECKING, Final

from sql.errors import (
    ArraySubscriptError,
    DatatypeMismatch,
    InternalError,
    InvalidParameterValue,
    NullValueNotAllowed,
    UndefinedObject,
)
from sql.functions.containers.domains import check_value
from sql.functions.naming.object_names import type_place
from sql.types import catalog as types_of
from sql.types.array import AnyArrayValue
from sql.types.base import NO_TYPMOD, TIMESTAMP_INFINITY
from sql.types.catalog import BYTEA, CSTRING, INT4, INTERVAL, type_by_name, type_by_oid
from sql.types.encodings.encoding import encoding_named
from sql.types.io import client_binary_output, text_input, text_output
from sql.types.plain_io import refusing
from sql.types.times.interval import FULL_RANGE
from sql.types.typmod import (
    HEADER_BYTES,
    INTERVAL_FIELD_NAMES,
    apply_typmod,
    format_type,
    typmod_in,
)

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.functions.context import ExecutionContext
    from sql.functions.tables import Signature
    from sql.types.array import ArrayValue
    from sql.types.base import Datum, SqlType

    Types = tuple[SqlType, ...]

_KINDS_READ: Final = {
    "domain_in": ("d", "domain"),
    "enum_in": ("e", "enum"),
    "multirange_in": ("m", "multirange"),
    "range_in": ("r", "range"),
    "record_in": ("c", "composite type"),
}
_WITHOUT_OUTPUT: Final = (
    *(types_of.ANY, types_of.ANYELEMENT, types_of.ANYNONARRAY),
    *(types_of.ANYCOMPATIBLE, types_of.ANYCOMPATIBLENONARRAY),
)
_TYPE_WORDS: Final = re.compile(r"bpchar|\"bit\"|character varying|bit varying|\w+")


def support_code(row: Signature) -> Callable[..., Datum] | None:
    """Return the code of such a function, None for any other."""
    name, first = row.name, row.arguments[0] if row.arguments else None
    modified = type_by_name(name.partition("typmod")[0])
    if "typmod" in name and modified is not None:
        return partial(_encode_modifier if row.result is INT4 else _show_modifier, modified)
    if modified is row.result is first and row.arguments[1:2] == (INT4,):
        return partial(_fit, row.result)
    if name.endswith("send") and row.result is BYTEA:
        return _send
    if name.endswith("out") and row.result is CSTRING:
        if first in _WITHOUT_OUTPUT:
            return refusing(f"cannot display a value of type {row.arguments[0].name}")
        return _write
    if name == "array_in":
        return _read_array
    if name in _KINDS_READ:
        return partial(_read_by_oid, *_KINDS_READ[name])
    if name.startswith("any") and first is CSTRING:
        return refusing(f"cannot accept a value of type {row.result.name}")
    return partial(_read, row.result) if first is CSTRING else None


def _read(
    sql_type: SqlType,
    context: ExecutionContext,
    text: str,
    _oid: int = 0,
    typmod: int = NO_TYPMOD,
    **_: Types,
) -> Datum:
    return text_input(sql_type, context.format)(text, _usable(sql_type, typmod))


def _named_type(context: ExecutionContext, oid: int) -> SqlType:
    found = type_by_oid(oid) if type_place(context.catalog, oid) else None
    if found is None:
        raise UndefinedObject(f"type with OID {oid} does not exist")
    return found


def _read_array(context: ExecutionContext, text: str, oid: int, typmod: int, **_: Types) -> Datum:
    element = _named_type(context, oid)
    if element.array is None:
        raise UndefinedObject(f"could not find array type for data type {element.display_name}")
    typmod = _usable(element, typmod)
    array = check_value(context, element.array, _read(element.array, context, text, oid, typmod))
    write = text_output(element, context.format)
    texts = tuple(None if each is None else write(each) for each in array.elements)
    return AnyArrayValue(texts, element, array.dims, array.lower_bounds)


def _read_by_oid(
    kind: str,
    noun: str,
    context: ExecutionContext,
    text: str | None,
    oid: int | None,
    *_typmod: int,
    **_: Types,
) -> Datum:
    """Only ``domain_in`` is called with NULL, which the domain may forbid."""
    if oid is None:
        return None
    sql_type = _named_type(context, oid)
    if sql_type.kind != kind:
        raise DatatypeMismatch(f"type {sql_type.display_name} is not a {noun}")
    value = check_value(context, sql_type, None if text is None else _read(sql_type, context, text))
    return value if value is None or kind == "c" else _write(context, value, types=(sql_type,))


def _write(context: ExecutionContext, value: Datum, *, types: Types) -> str:
    return text_output(types[0], context.format)(value)


def _send(context: ExecutionContext, value: Datum, *, types: Types) -> bytes:
    encoding = encoding_named(context.session.get_setting("client_encoding") or "UTF8")
    return client_binary_output(types[0], context.format, encoding)(value)


def _check_modifier(sql_type: SqlType, typmod: int) -> None:
    """Refuse an interval's modifier that no declaration could have made."""
    fields = typmod >> 16 & FULL_RANGE
    if sql_type is INTERVAL and typmod >= 0 and fields not in (FULL_RANGE, *INTERVAL_FIELD_NAMES):
        raise InternalError(f"unrecognized interval typmod: {typmod}")


def _usable(sql_type: SqlType, typmod: int) -> int:
    """Return a caller's modifier, or none for one that PostgreSQL ignores; 22023 if too large."""
    _check_modifier(sql_type, typmod)
    if sql_type is types_of.BPCHAR and typmod > HEADER_BYTES:
        return typmod_in(sql_type, (typmod - HEADER_BYTES,))  # It bounds the padding.
    if sql_type in (types_of.BIT, types_of.VARBIT):
        return typmod_in(sql_type, (typmod,)) if typmod > 0 else NO_TYPMOD
    return NO_TYPMOD if sql_type is types_of.NUMERIC and typmod < HEADER_BYTES else typmod


def _fit(
    sql_type: SqlType,
    _context: ExecutionContext,
    value: Datum,
    typmod: int,
    *is_explicit: bool,
    **_: Types,
) -> Datum:
    is_timestamp = sql_type in (types_of.TIMESTAMP, types_of.TIMESTAMPTZ)
    if is_timestamp and abs(value) < TIMESTAMP_INFINITY and not NO_TYPMOD <= typmod <= 6:
        raise InvalidParameterValue(f"timestamp({typmod}) precision must be between 0 and 6")
    return apply_typmod(sql_type, value, _usable(sql_type, typmod), any(is_explicit))


def _encode_modifier(
    sql_type: SqlType, _context: ExecutionContext, words: ArrayValue, **_: Types
) -> int:
    if len(words.dims) != 1:
        raise ArraySubscriptError("typmod array must be one-dimensional")
    if None in words.elements:
        raise NullValueNotAllowed("typmod array must not contain nulls")
    if sql_type is not INTERVAL:
        return typmod_in(sql_type, words.elements)
    mask = text_input(INT4)(words.elements[0], NO_TYPMOD)
    if mask not in (FULL_RANGE, *INTERVAL_FIELD_NAMES):
        raise InvalidParameterValue("invalid INTERVAL type modifier")
    return typmod_in(sql_type, words.elements[1:], (INTERVAL_FIELD_NAMES.get(mask, ""),))


def _show_modifier(sql_type: SqlType, _context: ExecutionContext, typmod: int, **_: Types) -> str:
    """Return what follows the type's name in a declaration."""
    _check_modifier(sql_type, typmod)
    return _TYPE_WORDS.sub("", format_type(sql_type, typmod), count=1)
