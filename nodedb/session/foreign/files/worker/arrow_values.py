"""Arrow's columns as those of a foreign table.

Where the types correspond the values are datums (``sql.types.base``). All others become texts, for
the input function of the table's column: so any value fits any type that can read it, and what does
not fit has PostgreSQL's error.
"""

from __future__ import annotations

import json
import math
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final
from uuid import UUID

import pyarrow as pa
import pyarrow.compute as pc
from pyarrow import types as t

from nodedb.parquet.times import MARKED_TYPES, mark_of, time_texts
from nodedb.session.foreign.files.message import ColumnValues

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.session.foreign.files.message import WantedColumn

Texts = list[str | None]
_INTEGERS: Final = {"int2": pa.int16(), "int4": pa.int32(), "int8": pa.int64()}
_EPOCH_DAYS: Final = 10957
_EPOCH_US: Final = _EPOCH_DAYS * 86_400_000_000
_DAYS: Final = range(-719_162, 2_932_897)
"""The years 1 to 9999, from 1970; the input functions decide about others."""
_MICROSECONDS: Final = range(_DAYS.start * 86_400_000_000, _DAYS.stop * 86_400_000_000)
_PER_SECOND: Final = {"s": 1, "ms": 10**3, "us": 10**6, "ns": 10**9}
_UUID_BYTES: Final = 16
_SQL_TYPES: Final = {
    pa.bool_(): "boolean",
    **dict.fromkeys((pa.int8(), pa.uint8(), pa.int16()), "smallint"),
    **dict.fromkeys((pa.uint16(), pa.int32()), "integer"),
    **dict.fromkeys((pa.uint32(), pa.int64()), "bigint"),
    pa.uint64(): "numeric(20)",
    **dict.fromkeys((pa.float16(), pa.float32()), "real"),
    pa.float64(): "double precision",
}


def sql_type_name(kind: Any) -> str:
    """Return the SQL type that holds a column's values."""
    if isinstance(kind, pa.BaseExtensionType):
        known = {"arrow.uuid": "uuid", "arrow.json": "jsonb"}.get(kind.extension_name)
        return known or MARKED_TYPES.get(mark_of(kind)) or sql_type_name(kind.storage_type)
    if t.is_dictionary(kind):
        return sql_type_name(kind.value_type)
    if t.is_decimal(kind):
        return f"numeric({kind.precision},{kind.scale})"
    if t.is_timestamp(kind):
        return "timestamptz" if kind.tz else "timestamp"
    if _is_list(kind) and not t.is_nested(kind.value_type):
        return f"{sql_type_name(kind.value_type)}[]"
    tests = {
        "jsonb": t.is_nested,
        "bytea": _is_binary,
        "date": t.is_date,
        "time": t.is_time,
        "interval": t.is_duration,
    }
    return next((name for name, test in tests.items() if test(kind)), _SQL_TYPES.get(kind, "text"))


def column_values(array: Any, wanted: WantedColumn) -> ColumnValues:
    """Return the values of a column. Raises ValueError and Arrow's errors."""
    name, array = wanted.type_name, _plain(array)
    if _is_binary(array.type) and name.lstrip("_") not in ("bytea", "uuid"):
        array = array.cast(pa.large_binary()).cast(pa.large_string())  # As old writers have it.
    if not wanted.has_modifier:
        with suppress(pa.ArrowInvalid):
            if (datums := _datums(array, name)) is not None:
                return ColumnValues(datums)
    is_json = name in ("json", "jsonb") and not _is_string(array.type)
    return ColumnValues(_jsons(array) if is_json else _texts(array, name), are_texts=True)


def _datums(array: Any, name: str) -> list[Any] | None:
    """Return datums, None if the types do not correspond; ArrowInvalid if a value does not."""
    if mark_of(array.type) == "unbounded":
        array = array.storage  # Infinity is no whole number of microseconds, so its cast fails.
    kind, found = array.type, None
    if name in _INTEGERS and (t.is_integer(kind) or t.is_floating(kind) or t.is_decimal(kind)):
        found = array.cast(_INTEGERS[name])
    elif (name, kind) in (("bool", pa.bool_()), ("float4", pa.float32()), ("float8", pa.float64())):
        found = array
    elif name == "bytea" and (_is_binary(kind) or _is_string(kind)):
        found = array.cast(pa.large_binary())
    elif name in ("text", "varchar") and _is_string(kind):
        return list(_strings(array))
    elif name == "date" and t.is_date(kind):
        found = _since_2000(array.cast(pa.date32()).cast(pa.int32()), _DAYS, _EPOCH_DAYS)
    elif t.is_timestamp(kind) and name == ("timestamptz" if kind.tz else "timestamp"):
        numbers = array.cast(pa.timestamp("us", kind.tz)).cast(pa.int64())
        found = _since_2000(numbers, _MICROSECONDS, _EPOCH_US)
    return None if found is None else list(found.to_pylist())


def _since_2000(numbers: Any, usual: range, epoch: int) -> Any:
    extremes = pc.min_max(numbers).as_py().values()
    return pc.subtract(numbers, epoch) if all(n is None or n in usual for n in extremes) else None


def _strings(array: Any) -> Texts:
    texts: Texts = array.to_pylist()
    if "\0" in "".join(filter(None, texts)):
        raise ValueError("a text has the character 0x00")
    return texts


def _texts(array: Any, name: str) -> Texts:
    """Return values as the input function of a type reads them; what is nested as JSON."""
    array = _plain(array)
    kind = array.type
    if _is_list(kind) and name.startswith("_"):
        return _array_literals(array, name[1:])
    if t.is_nested(kind):
        return _jsons(array)
    if _is_string(kind):
        return _strings(array)
    if _is_binary(kind):
        return _each(array, lambda data: _binary_text(data, name))
    if t.is_decimal(kind):
        return _each(array, lambda number: format(number, "f"))
    if t.is_duration(kind):
        per_second = _PER_SECOND[kind.unit]
        return _each(array.cast(pa.int64()), lambda count: _duration_text(count, per_second))
    if t.is_temporal(kind) or mark_of(kind):
        return time_texts(array)
    if t.is_float16(kind):
        array = array.cast(pa.float32())
    return list(array.cast(pa.string()).to_pylist())


def _binary_text(data: bytes, name: str) -> str:
    if name == "uuid":
        return str(UUID(bytes=data)) if len(data) == _UUID_BYTES else data.decode()
    return f"\\x{data.hex()}"


def _duration_text(count: int, per_second: int) -> str:
    seconds, part = divmod(abs(count), per_second)
    clock = f"{seconds // 3600}:{seconds // 60 % 60:02}:{seconds % 60:02}"
    return f"{'-' * (count < 0)}{clock}.{part * 10**9 // per_second:09}"


def _array_literals(array: Any, name: str) -> Texts:
    elements = _plain(array.flatten())
    if _is_list(elements.type) and name not in ("json", "jsonb"):
        texts = _array_literals(elements, name)
    else:
        texts = [text if text is None else _quoted(text) for text in _texts(elements, name)]
    return _regrouped(array, texts, "{%s}", "NULL")


def _quoted(text: str) -> str:
    return '"' + text.replace("\\", "\\\\").replace('"', '\\"') + '"'


def _jsons(array: Any) -> Texts:
    is_uuid = array.type == pa.uuid()
    array = _plain(array)
    kind = array.type
    if t.is_map(kind):
        entries = array.cast(pa.list_(pa.struct([kind.key_field, kind.item_field])))
        keys, values = entries.flatten().flatten()
        pairs = zip(_texts(keys, "text"), _jsons(values), strict=True)
        return _regrouped(entries, [_member(*pair) for pair in pairs], "{%s}", "")
    if _is_list(kind):
        return _regrouped(array, _jsons(array.flatten()), "[%s]", "null")
    if t.is_struct(kind):
        names, rows = (
            [field.name for field in kind],
            zip(*map(_jsons, array.flatten()), strict=True),
        )
        return [
            f"{{{', '.join(map(_member, names, row))}}}" if is_valid else None
            for row, is_valid in zip(rows, array.is_valid().to_pylist(), strict=True)
        ]
    texts = _texts(array, "uuid" if is_uuid else "text")
    if t.is_boolean(kind) or t.is_integer(kind) or t.is_decimal(kind):
        return texts
    is_float = t.is_floating(kind)
    return [
        text if text is None or (is_float and math.isfinite(float(text))) else _json_string(text)
        for text in texts
    ]


def _json_string(text: str | None) -> str:
    return json.dumps(text, ensure_ascii=False)


def _member(key: str | None, value: str | None) -> str:
    return f"{_json_string(key)}: {value or 'null'}"


def _regrouped(lists: Any, texts: Texts, form: str, null: str) -> Texts:
    """Return the texts of lists, given those of all their elements."""
    result: Texts = []
    at = 0
    for length in pc.list_value_length(lists).to_pylist():
        elements = texts[at : at + (length or 0)]
        at += len(elements)
        result.append(None if length is None else form % ", ".join(e or null for e in elements))
    return result


def _each(array: Any, text_of: Callable[[Any], str]) -> Texts:
    return [None if value is None else text_of(value) for value in array.to_pylist()]


def _plain(array: Any) -> Any:
    """Return a column without what only says how it is kept."""
    if isinstance(array.type, pa.BaseExtensionType) and not mark_of(array.type):
        array = array.storage
    return array.dictionary_decode() if t.is_dictionary(array.type) else array


def _is_string(kind: Any) -> bool:
    return bool(t.is_string(kind) or t.is_large_string(kind) or t.is_string_view(kind))


def _is_binary(kind: Any) -> bool:
    tests = t.is_binary, t.is_large_binary, t.is_fixed_size_binary, t.is_binary_view
    return any(test(kind) for test in tests)


def _is_list(kind: Any) -> bool:
    tests = t.is_list, t.is_large_list, t.is_fixed_size_list, t.is_list_view, t.is_large_list_view
    return any(test(kind) for test in tests)
