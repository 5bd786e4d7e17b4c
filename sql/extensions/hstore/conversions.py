"""Between hstore and texts, arrays, JSON and rows."""

import re
from collections.abc import Callable, Iterator
from typing import Final

from sql.catalog.lookup.row_types import fields_of
from sql.errors import ArraySubscriptError, DatatypeMismatch, FeatureNotSupported
from sql.extensions.hstore.value import EMPTY, MODULE, Hstore, Pair, as_dict, from_pairs
from sql.functions.containers.domains import check_value
from sql.functions.context import ExecutionContext
from sql.types.array import ArrayValue
from sql.types.base import NO_TYPMOD, Datum, Row, SqlType
from sql.types.catalog import RECORD, is_row
from sql.types.io import text_input, text_output
from sql.types.json.text import jsonb_in, quote_json
from sql.types.record import Fields, RecordValue, record_types, row_maker
from sql.types.typmod import apply_typmod

_TAKES_NULLS: Final = "IMMUTABLE PARALLEL SAFE"
_JSON_NUMBER: Final = re.compile(r"-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][+-]?[0-9]+)?")
_JSON_BOOLEANS: Final = {"t": "true", "f": "false"}


@MODULE.function(
    "tconvert(text, text) RETURNS hstore", "hstore(text, text) RETURNS hstore", options=_TAKES_NULLS
)
def _of_pair(key: str | None, value: str | None) -> Hstore | None:
    return None if key is None else ((key,), (value,))


def _check_dimensions(array: ArrayValue, most: int) -> None:
    if len(array.dims) > most:
        raise ArraySubscriptError("wrong number of array subscripts")


@MODULE.function("hstore(text[], text[]) RETURNS hstore", options=_TAKES_NULLS)
def _of_arrays(keys: ArrayValue | None, values: ArrayValue | None) -> Hstore | None:
    if keys is None:
        return None
    _check_dimensions(keys, 1)
    if values is None:
        return from_pairs((key, None) for key in keys.elements)
    _check_dimensions(values, 1)
    if (keys.dims, keys.lower_bounds) != (values.dims, values.lower_bounds):
        raise ArraySubscriptError("arrays must have same bounds")
    return from_pairs(zip(keys.elements, values.elements, strict=True))


@MODULE.function("hstore(text[]) RETURNS hstore")
def _of_array(array: ArrayValue) -> Hstore:
    _check_dimensions(array, 2)
    if array.dims[1:] not in ((), (2,)):
        raise ArraySubscriptError("array must have two columns")
    if len(array) % 2:
        raise ArraySubscriptError("array must have even number of elements")
    return from_pairs(zip(array.elements[::2], array.elements[1::2], strict=True))


@MODULE.function("hstore_to_array(hstore) RETURNS text[]")
def _to_array(store: Hstore) -> ArrayValue:
    return ArrayValue(tuple(text for pair in _each(store) for text in pair))


@MODULE.function("hstore_to_matrix(hstore) RETURNS text[]")
def _to_matrix(store: Hstore) -> ArrayValue:
    return ArrayValue(_to_array(store).elements, (len(store[0]), 2) if store[0] else ())


@MODULE.function("each(hs hstore, OUT key text, OUT value text) RETURNS SETOF record")
def _each(store: Hstore) -> Iterator[Pair]:
    return zip(*store, strict=True)


MODULE.function("akeys(hstore) RETURNS text[]")(lambda store: ArrayValue(store[0]))
MODULE.function("avals(hstore) RETURNS text[]")(lambda store: ArrayValue(store[1]))
MODULE.function("skeys(hstore) RETURNS SETOF text")(lambda store: store[0])
MODULE.function("svals(hstore) RETURNS SETOF text")(lambda store: store[1])


def _loose_json(text: str) -> str:
    return text if _JSON_NUMBER.fullmatch(text) else _JSON_BOOLEANS.get(text) or quote_json(text)


def _declare_json(suffix: str, write: Callable[[str], str]) -> None:
    def to_json(store: Hstore) -> str:
        members = [f"{quote_json(k)}: {'null' if v is None else write(v)}" for k, v in _each(store)]
        return "{" + ", ".join(members) + "}"

    MODULE.function(f"hstore_to_json{suffix}(hstore) RETURNS json")(to_json)
    MODULE.function(f"hstore_to_jsonb{suffix}(hstore) RETURNS jsonb")(
        lambda store: jsonb_in(to_json(store))
    )


_declare_json("", quote_json)
_declare_json("_loose", _loose_json)


def _fields(context: ExecutionContext, row: Row | None, row_type: SqlType) -> Fields:
    """Return a row's fields, by its type if that has a name."""
    if row_type is not RECORD:
        return fields_of(context.catalog, row_type) or ()
    if row is None:
        raise FeatureNotSupported("record type has not been registered")
    types = record_types(row)
    names = row.names if isinstance(row, RecordValue) else ()
    names = names or tuple(f"f{number}" for number in range(1, len(types) + 1))
    return tuple((name, each, NO_TYPMOD) for name, each in zip(names, types, strict=True))


@MODULE.function("hstore(record) RETURNS hstore", options=_TAKES_NULLS, context=True, types=True)
def _of_row(context: ExecutionContext, row: Row | None, *, types: tuple[SqlType, ...]) -> Hstore:
    is_named = isinstance(row, RecordValue) and row.names
    fields = _fields(context, row, RECORD if is_named else types[0])
    return from_pairs(
        (name, None if value is None else text_output(sql_type, context.format)(value))
        for (name, sql_type, _), value in zip(fields, row or (None,) * len(fields), strict=True)
    )


def _read_field(context: ExecutionContext, text: str | None, kind: SqlType, typmod: int) -> Datum:
    value = None if text is None else text_input(kind, context.format)(text, typmod)
    if value is not None and typmod >= 0:
        value = apply_typmod(kind, value, typmod, explicit=False)
    return check_value(context, kind, value)


@MODULE.function(
    "populate_record(anyelement, hstore) RETURNS anyelement",
    options=_TAKES_NULLS,
    context=True,
    types=True,
)
def _into_row(
    context: ExecutionContext, row: Row | None, store: Hstore | None, *, types: tuple[SqlType, ...]
) -> Datum:
    if not is_row(types[0]):
        raise DatatypeMismatch("first argument must be a rowtype")
    if store is None or (row is not None and store == EMPTY):
        return row
    fields, found = _fields(context, row, types[0]), as_dict(store)
    values = [
        _read_field(context, found.get(name), sql_type, typmod)
        if row is None or name in found
        else row[at]
        for at, (name, sql_type, typmod) in enumerate(fields)
    ]
    return check_value(context, types[0], row_maker(fields)(values))


MODULE.operator("", "%%", "hstore", "hstore_to_array")
MODULE.operator("", "%#", "hstore", "hstore_to_matrix")
MODULE.operator("anyelement", "#=", "hstore", "populate_record")
MODULE.script += [
    "CREATE CAST (text[] AS hstore) WITH FUNCTION hstore(text[])",
    "CREATE CAST (hstore AS json) WITH FUNCTION hstore_to_json(hstore)",
    "CREATE CAST (hstore AS jsonb) WITH FUNCTION hstore_to_jsonb(hstore)",
]
