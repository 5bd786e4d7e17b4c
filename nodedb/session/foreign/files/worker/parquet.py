"""Parquet files: only the columns that are wanted, of the row groups that may have such rows."""

from __future__ import annotations

import json
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import pyarrow as pa
import pyarrow.parquet as pq

from nodedb.parquet.annotations import annotated_schema, as_meant, int96_overflows, range_index
from nodedb.session.foreign.files import message as m
from nodedb.session.foreign.files.worker.arrow_values import column_values, sql_type_name
from nodedb.session.foreign.files.worker.faults import Unreadable, opened, system_fault

if TYPE_CHECKING:
    from collections.abc import Iterator

_BATCH_ROWS: Final = 2048
_BATCH_BYTES: Final = 1 << 20
"""More is sent only for a single row."""
_UNITS: Final = {"milliseconds": "ms", "microseconds": "us", "nanoseconds": "ns"}


@contextmanager
def _parquet_file(path: str, int96: str = "ns") -> Iterator[Any]:
    with opened(path) as file:
        try:
            yield pq.ParquetFile(
                file,
                buffer_size=_BATCH_BYTES,
                pre_buffer=False,
                page_checksum_verification=True,
                coerce_int96_timestamp_unit=int96,
            )
        except MemoryError:
            raise Unreadable("OutOfMemory", f'out of memory while reading file "{path}"') from None
        except (pa.ArrowException, OSError, ValueError) as error:
            message = f'could not read Parquet file "{path}"'
            raise Unreadable("BadCopyFileFormat", message, detail=str(error).strip()) from None


def read_rows(request: m.ReadParquet) -> Iterator[m.FileRows]:
    """Yield a file's rows."""
    with _parquet_file(request.path) as file:
        schema, indexes = _columns(file)
        fields = [_field(schema, each.name, request.path) for each in request.columns]
        names = list(dict.fromkeys(field.name for field in fields if field.name not in indexes))
        reopened = partial(_parquet_file, request.path)
        if not int96_overflows(file, names, reopened):
            yield from _rows(file, request, schema, indexes)
            return
    with reopened("us") as file:
        yield from _rows(file, request, *_columns(file))


def _columns(file: Any) -> tuple[Any, dict[str, range]]:
    """Return the schema, and the values of a named index that pandas has stored as a range."""
    schema = annotated_schema(file)
    with suppress(ValueError):
        name, values = range_index(schema) or (None, range(0))
        if name and name not in schema.names and len(values) == file.metadata.num_rows:
            return schema.append(pa.field(name, pa.int64())), {name: values}
    return schema, {}


def _rows(
    file: Any, request: m.ReadParquet, schema: Any, indexes: dict[str, range]
) -> Iterator[m.FileRows]:
    pairs = [(_field(schema, each.name, request.path), each) for each in request.columns]
    names = list(dict.fromkeys(field.name for field, _ in pairs if field.name not in indexes))
    end = 0
    for number in range(file.num_row_groups):
        group = file.metadata.row_group(number)
        start, end = end, end + group.num_rows
        if any(_is_ruled_out(group, *pair) for pair in pairs if pair[1].bounds):
            continue
        for count, arrays in _batches(file, number, names):
            for name, values in indexes.items():
                arrays[name] = pa.array(values[start : start + count], pa.int64())
            columns = [_values(arrays[f.name], f.type, c, request.path) for f, c in pairs]
            yield m.FileRows(start + 1, count, columns)
            start += count


def _batches(file: Any, group: int, names: list[str]) -> Iterator[tuple[int, dict[str, Any]]]:
    """Yield counts of rows, with their arrays by name."""
    if not names:
        count = file.metadata.row_group(group).num_rows
        yield from ((min(_BATCH_ROWS, count - at), {}) for at in range(0, count, _BATCH_ROWS))
        return
    for batch in file.iter_batches(_BATCH_ROWS, [group], names, use_threads=False):
        step = max(1, batch.num_rows * _BATCH_BYTES // max(batch.nbytes, _BATCH_BYTES))
        for at in range(0, batch.num_rows, step):
            piece = batch.slice(at, step)
            yield piece.num_rows, {name: piece.column(name) for name in names}


def _values(array: Any, annotated: Any, wanted: m.WantedColumn, path: str) -> m.ColumnValues:
    try:
        return column_values(as_meant(array, annotated, wanted.type_name), wanted)
    except (pa.ArrowException, ValueError) as error:
        message = f'could not convert column "{wanted.name}" of Parquet file "{path}"'
        detail = f"Its type there is {array.type}: {error}"
        raise Unreadable("DataException", message, detail=detail) from None


def _field(schema: Any, name: str, path: str) -> Any:
    """Find a column by its name; if none has it, by its name in lower case."""
    found = [field for field in schema if field.name == name]
    found = found or [field for field in schema if field.name.lower() == name]
    if len(found) > 1:
        raise Unreadable("AmbiguousColumn", f'column "{name}" is ambiguous in file "{path}"')
    if not found:
        raise Unreadable(
            "UndefinedColumn",
            f'column "{name}" does not exist in Parquet file "{path}"',
            detail=f"Its columns are: {', '.join(schema.names)}.",
        )
    return found[0]


def _is_ruled_out(group: Any, field: Any, wanted: m.WantedColumn) -> bool:
    """Tell whether a row group's statistics show that no row is within a column's bounds."""
    extremes = _extremes(group, field, wanted)
    if extremes is None:
        return False
    least, greatest = extremes
    if wanted.type_name == "float8":
        greatest = float("inf")  # Statistics leave out NaN, which is above all.
    return any(
        value is None
        or (test in ("=", "<=") and least > value)
        or (test == "<" and least >= value)
        or (test in ("=", ">=") and greatest < value)
        or (test == ">" and greatest <= value and wanted.type_name != "float8")
        for test, value in wanted.bounds
    )


def _extremes(group: Any, field: Any, wanted: m.WantedColumn) -> list[Any] | None:
    """Return a column's least and greatest datum, if they are known and keep their order."""
    chunks = [
        c for c in map(group.column, range(group.num_columns)) if c.path_in_schema == field.name
    ]
    statistics = chunks[0].statistics if len(chunks) == 1 else None
    if statistics is None or not statistics.has_min_max or pa.types.is_nested(field.type):
        return None
    stored = getattr(field.type, "storage_type", field.type)
    try:
        if pa.types.is_timestamp(stored):
            unit = _UNITS[json.loads(statistics.logical_type.to_json())["timeUnit"]]
            raw = [statistics.min_raw, statistics.max_raw]
            array = pa.array(raw, pa.timestamp(unit, stored.tz))
        else:
            array = pa.array([statistics.min, statistics.max])
        found = column_values(array, wanted)
    except (pa.ArrowException, ValueError, KeyError, OverflowError):
        return None
    return None if found.are_texts else found.values


def describe_folder(request: m.DescribeFolder) -> m.FolderTables:
    """Return the columns of a folder's files."""
    try:
        paths = sorted(each for each in Path(request.path).iterdir() if each.suffix == ".parquet")
    except OSError as error:
        raise system_fault(error, f'could not open directory "{request.path}"') from None
    tables = []
    for path in paths:
        is_chosen = request.limit_to is None or path.stem in request.limit_to
        if is_chosen and path.stem not in request.excepted:
            with _parquet_file(str(path)) as file:
                columns = [(field.name, sql_type_name(field.type)) for field in _columns(file)[0]]
            tables.append((path.stem, str(path), columns))
    return m.FolderTables(tables)
