"""Gives Arrow's types their SQL types, and writes their values as the server reads them."""

from __future__ import annotations

import decimal
import json
import math
import uuid
from typing import Any, Final

import pyarrow as pa
import pyarrow.compute as pc

from nodedb.parquet.times import MARKED_TYPES, mark_of, time_texts

_TYPES: Final = {
    **dict.fromkeys(("int8", "uint8", "int16"), "smallint"),
    **dict.fromkeys(("uint16", "int32"), "integer"),
    **dict.fromkeys(("uint32", "int64"), "bigint"),
    **dict.fromkeys(("halffloat", "float"), "real"),
    **dict.fromkeys(("string", "large_string", "string_view", "null"), "text"),
    **dict.fromkeys(("binary", "large_binary", "binary_view", "fixed_size_binary"), "bytea"),
    **dict.fromkeys(("date32", "date64"), "date"),
    **dict.fromkeys(("time32", "time64"), "time"),
    "bool": "boolean",
    "uint64": "numeric(20)",
    "double": "double precision",
    "duration": "interval",
    "extension<arrow.uuid>": "uuid",
    "extension<arrow.json>": "json",
}
_PLACES: Final = {"s": 0, "ms": 3, "us": 6, "ns": 9}


def column_texts(array: Any, type_name: str) -> list[str | None]:
    """Return an array's values for a column of the given type."""
    return [None if value is None else _field(value, type_name) for value in _values(array)]


def counts_nanoseconds(arrow: Any) -> bool:
    """Tell whether a type can be finer than the server's times."""
    return getattr(getattr(arrow, "storage_type", arrow), "unit", "") == "ns"


def _is_list(arrow: Any) -> bool:
    return "list" in str(arrow).partition("<")[0]


def sql_type(arrow: Any) -> str:
    """Return the SQL type that holds a type's values."""
    if known := MARKED_TYPES.get(mark_of(arrow)) or _TYPES.get(str(arrow).partition("[")[0]):
        return known
    if isinstance(arrow, pa.BaseExtensionType):
        return sql_type(arrow.storage_type)
    if pa.types.is_dictionary(arrow):
        return sql_type(arrow.value_type)
    if pa.types.is_decimal(arrow):
        return f"numeric({arrow.precision},{arrow.scale})"
    if pa.types.is_timestamp(arrow):
        return "timestamptz" if arrow.tz else "timestamp"
    if _is_list(arrow) and not counts_nanoseconds(arrow.value_type):
        element = sql_type(arrow.value_type)
        if not element.endswith(("jsonb", "[]")):
            return f"{element}[]"
    return "jsonb"


def _values(array: Any) -> list[Any]:
    """Return Python values. Times become text, because datetime has no nanoseconds."""
    arrow = array.type
    if pa.types.is_dictionary(arrow):
        return _values(array.dictionary_decode())
    if isinstance(arrow, pa.BaseExtensionType) and not mark_of(arrow):
        stored = _values(array.storage)
        is_uuid = sql_type(arrow) == "uuid"
        return [each and uuid.UUID(bytes=each) for each in stored] if is_uuid else stored
    if pa.types.is_nested(arrow):
        return _nested_values(array)
    if pa.types.is_duration(arrow):
        scale, counts = -_PLACES[arrow.unit], array.cast(pa.int64()).to_pylist()
        return [n if n is None else f"{decimal.Decimal(n).scaleb(scale):f} seconds" for n in counts]
    is_time = mark_of(arrow) or pa.types.is_temporal(arrow)
    return time_texts(array) if is_time else list(array.to_pylist())


def _nested_values(array: Any) -> list[Any]:
    arrow = array.type
    if pa.types.is_struct(arrow):
        if len(set(arrow.names)) < len(arrow.names):
            raise ValueError("two of its fields have one name, which JSON does not allow")
        rows = zip(array.is_valid().to_pylist(), *map(_values, array.flatten()), strict=True)
        return [dict(zip(arrow.names, row, strict=True)) if valid else None for valid, *row in rows]
    if pa.types.is_map(arrow):
        entries = array.cast(pa.list_(pa.struct([arrow.key_field, arrow.item_field])))
        return [None if each is None else _map(each) for each in _values(entries)]
    elements, lengths = iter(_values(array.flatten())), pc.list_value_length(array).to_pylist()
    return [None if n is None else [next(elements) for _ in range(n)] for n in lengths]


def _map(entries: list[dict[str, Any]]) -> object:
    """Return a map as an object; if a key is repeated, as the list of its entries."""
    by_key = {_field(key): value for key, value in map(dict.values, entries)}
    return by_key if len(by_key) == len(entries) else entries


def _field(value: object, type_name: str = "") -> str:
    if isinstance(value, list) and type_name.endswith("[]"):
        return "{" + ",".join(map(_array_element, value)) + "}"
    if isinstance(value, (list, dict, bool)):
        return _json(value)
    return f"\\x{value.hex()}" if isinstance(value, bytes) else str(value)


def _array_element(value: object) -> str:
    if value is None:
        return "NULL"
    return '"' + _field(value).replace("\\", "\\\\").replace('"', '\\"') + '"'


def _json(value: object) -> str:
    """Write JSON in which decimals are exact, and NaN and infinities are strings."""
    if isinstance(value, dict):
        return "{" + ",".join(f"{_json(key)}:{_json(each)}" for key, each in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ",".join(map(_json, value)) + "]"
    if isinstance(value, (float, decimal.Decimal)) and math.isfinite(value):
        return str(value)
    return json.dumps(value if value is None or isinstance(value, int) else _field(value))
