"""Finds the types and columns that only a file's annotations and its writer's metadata tell."""

from __future__ import annotations

import itertools
import json
import re
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import pyarrow as pa

from nodedb.parquet.times import PERIODS, marked

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

SPARK_SCHEMA: Final = b"org.apache.spark.sql.parquet.row.metadata"
_RAW_TYPES: Final = re.compile(r"_?(bytea|(small|big)?int(eger|\d)?|numeric|float\d)\b")


class RangeIndex(NamedTuple):
    """An index of evenly spaced integers, for which pandas writes no column."""

    name: str | None
    values: range


def range_index(schema: Any) -> RangeIndex | None:
    """Return the index that is only in the metadata. Raises ValueError if that is malformed."""
    try:
        for index in (schema.pandas_metadata or {}).get("index_columns", ()):
            if not isinstance(index, str):
                values = range(index["start"], index["stop"], index["step"])
                pa.array([len(values), *values[:1], *values[-1:]], pa.int64())  # Checks their size.
                return RangeIndex(None if index["name"] is None else str(index["name"]), values)
    except (AttributeError, KeyError, TypeError, OverflowError) as error:
        raise ValueError(error) from None
    return None


def annotated_schema(file: Any) -> Any:
    """Return a file's schema with the marks of ``times``. Its arrays can be cast to these types."""
    leaves = zip(
        file.schema, itertools.chain(_spark_types(file), itertools.repeat("")), strict=False
    )
    is_of_duckdb = (file.metadata.created_by or "").startswith("DuckDB")

    def annotated(field: Any) -> Any:
        if children := child_fields(field.type):
            changed = [annotated(child) for child in children]
            return field if changed == children else field.with_type(_nested(field.type, changed))
        column, spark_type = next(leaves)
        return field.with_type(
            _leaf(field, column.logical_type, spark_type, is_of_duckdb=is_of_duckdb)
        )

    return pa.schema(map(annotated, file.schema_arrow), file.metadata.metadata)


def as_meant(array: Any, annotated: Any, type_name: str) -> Any:
    """Give an array its annotated type, unless the SQL type asks for its bytes or numbers."""
    return (
        array if array.type == annotated or _RAW_TYPES.match(type_name) else array.cast(annotated)
    )


def child_fields(arrow: Any) -> list[Any]:
    """Return the fields directly within a type."""
    arrow = getattr(arrow, "storage_type", arrow)
    return [arrow.field(position) for position in range(arrow.num_fields)]


def int96_overflows(file: Any, names: list[str], reopened: Callable[[str], Any]) -> bool:
    """Tell whether some columns have INT96 timestamps that pyarrow's nanoseconds cannot hold.

    Spark writes this type, often with 9999-12-31. ``reopened`` opens the file with another unit.
    """
    paths = [f"{column.path}." for column in file.schema if column.physical_type == "INT96"]
    if wide := [name for name in names if any(path.startswith(f"{name}.") for path in paths)]:
        schema = file.read_row_groups([], columns=wide).schema
        with reopened("us") as coarse:
            for batch in coarse.iter_batches(columns=wide, use_threads=False):
                try:
                    batch.cast(schema)
                except pa.ArrowInvalid:
                    return True
    return False


def extension_of(field: Any) -> tuple[str, str]:
    """Return the name and parameters of a type that pyarrow does not know, or empty strings."""
    name, parameters = (
        (field.metadata or {}).get(key, b"").decode(errors="replace")
        for key in (b"ARROW:extension:name", b"ARROW:extension:metadata")
    )
    return name, parameters


def _leaf(field: Any, logical: Any, spark_type: str, *, is_of_duckdb: bool) -> Any:
    arrow, (extension, parameters) = field.type, extension_of(field)
    if str(logical) == "Enum":
        return pa.string()
    mark = ""
    if str(logical) == "Interval":  # Its attribute ``type`` has no name for this.
        mark = "interval"
    elif spark_type.startswith("interval ") and pa.types.is_integer(arrow):
        mark = "months" if arrow == pa.int32() else "microseconds"
    elif extension == "pandas.period" and arrow == pa.int64():
        mark = next((each for each in PERIODS if f'"{each}"' in parameters), "")
    elif is_of_duckdb and pa.types.is_time(arrow):
        # Other writers set this flag for local times too.
        mark = "timetz" if json.loads(logical.to_json())["isAdjustedToUTC"] else ""
    elif is_of_duckdb and pa.types.is_timestamp(arrow) and arrow.unit == "ns":
        # To pandas the extreme values are not infinite, but in the years 1677 and 2262.
        mark = "unbounded"
    return marked(arrow, mark) if mark else arrow


def _nested(arrow: Any, children: list[Any]) -> Any:
    arrow = getattr(arrow, "storage_type", arrow)
    if pa.types.is_struct(arrow):
        return pa.struct(children)
    return pa.map_(*children[0].type) if pa.types.is_map(arrow) else pa.large_list(children[0])


def _spark_types(file: Any) -> list[str]:
    """Return Spark's type for each leaf column, unless another program has changed the columns."""
    try:
        schema = json.loads(file.metadata.metadata[SPARK_SCHEMA])
        names, types = [field["name"] for field in schema["fields"]], list(_spark_leaves(schema))
    except (AttributeError, KeyError, TypeError, ValueError):
        return []
    return types if (names, len(types)) == (file.schema_arrow.names, len(file.schema)) else []


def _spark_leaves(kind: Any) -> Iterator[str]:
    if isinstance(kind, str):
        yield kind
        return
    inner = [kind[key] for key in ("elementType", "keyType", "valueType", "sqlType") if key in kind]
    for child in inner or [field["type"] for field in kind["fields"]]:
        yield from _spark_leaves(child)
