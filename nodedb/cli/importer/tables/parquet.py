"""Makes one table of Parquet files. Their schemas give the columns' types."""

from __future__ import annotations

import contextlib
import re
from typing import TYPE_CHECKING, Any, Final

import pyarrow as pa

from nodedb.cli.importer.findings import Grade, ImportStopped
from nodedb.cli.importer.tables.datasets import SEPARATE_HINT
from nodedb.cli.importer.tables.notations import readings_of
from nodedb.cli.importer.tables.pandas_index import restore_index
from nodedb.cli.importer.tables.parquet_part import ParquetColumn, ParquetPart
from nodedb.cli.importer.tables.parquet_remarks import VARIANT, column_remarks, table_remarks
from nodedb.cli.importer.tables.parquet_values import column_texts, counts_nanoseconds, sql_type
from nodedb.parquet.annotations import as_meant
from nodedb.parquet.times import has_nanoseconds

if TYPE_CHECKING:
    from nodedb.cli.importer.progress import ImportProgress
    from nodedb.cli.importer.tables.datasets import DatasetPart
    from nodedb.cli.importer.tables.target import ImportedTable

_WIDENINGS: Final = (
    ("smallint", "integer", "bigint"),
    ("smallint", "integer", "real", "double precision"),
    ("smallint", "integer", "bigint", "real", "double precision", "numeric"),
)
"""The last type of each series holds the values of all the others."""
_NO_VALUES: Final = (pa.null(), pa.list_(pa.null()), pa.large_list(pa.null()))
"""The types that pandas and polars write for a column that has no value in one part."""


class ParquetImport:
    """The import of one table. Raises ImportStopped."""

    def __init__(self, parts: list[DatasetPart], table: ImportedTable) -> None:
        self._parts = [ParquetPart(*part) for part in parts]
        self._table = table
        self._names: dict[ParquetColumn, str] = {}
        self._types: dict[str, str] = {}
        self._loaded_count = 0

    def run(self, progress: ImportProgress) -> None:
        """Create the table and load its rows."""
        table = self._table
        restore_index(self._parts, table)
        widest = max(self._parts, key=lambda part: len(part.fields))
        for part in self._parts:
            self._examine(part, widest)
        for column in widest.fields:
            self._add_column(column)
        for label in widest.keys:
            self._add_key(label)
        if table.create(self._types) and self._types:
            total = sum(part.row_count for part in self._parts)
            progress.begin(f"loading {table.name}", total, "", lambda: self._loaded_count)
            for part in self._parts:
                self._load(part)

    def _examine(self, part: ParquetPart, widest: ParquetPart) -> None:
        if extra := [column.label for column in part.fields if column not in widest.fields]:
            missing = next(column.label for column in widest.fields if column not in part.fields)
            raise _difference(part, widest, f'it has "{extra[0]}" and lacks "{missing}"')
        if part.int96_unit == "us":
            self._table.note(0, "its INT96 timestamps are read to the microsecond")
        for remark in table_remarks(part.schema):
            self._table.note(0, remark)

    def _add_column(self, column: ParquetColumn) -> None:
        table, name = self._table, self._table.add_column(column.label)
        parts = [part for part in self._parts if column in part.fields]
        if any(part.encodings.get(column.label) == VARIANT for part in parts):
            reason = "import cannot read the type VARIANT: cast it to JSON when you write the file"
            table.omit_column(Grade.REFUSED, name, reason)
            return
        lacking = [part.name for part in self._parts if column not in part.fields]
        if lacking and column.label not in parts[0].keys:
            table.note(0, f"it is NULL for the files that lack it, such as {lacking[0]}", name)
        self._names[column] = name
        self._types[name] = table.chosen_type(name) or self._column_type(column, parts)

    def _column_type(self, column: ParquetColumn, parts: list[ParquetPart]) -> str:
        table, name = self._table, self._names[column]
        option = f"--type {table.name}.{name}"
        parts = [part for part in parts if part.fields[column].type != pa.null()] or parts
        parts = [part for part in parts if part.fields[column].type not in _NO_VALUES] or parts
        by_type = {sql_type(part.fields[column].type): part for part in parts}
        if not (type_name := _common_type(set(by_type))):
            (one, first), *_, (other, last) = by_type.items()
            fault = f'"{column.label}" is {other} here and {one} there. {option}=text takes both'
            raise _difference(last, first, fault)
        if len(by_type) > 1:
            table.note(0, f"the files have {' and '.join(by_type)}, so it is {type_name}", name)
        fine = [part for part in parts if counts_nanoseconds(part.fields[column].type)]
        if any(has_nanoseconds(array) for part in fine for array in part.arrays(column)):
            reason = (
                f"it is finer than a microsecond, so it is text; {option}={type_name} rounds it"
            )
            table.note(0, reason, name)
            return "text"
        for part in parts:
            for remark in column_remarks(part.fields[column]):
                table.note(0, remark, name)
            if encoding := part.encodings.get(column.label):
                table.note(0, f"its {encoding} values are kept as they are stored", name)
        return type_name

    def _add_key(self, label: str) -> None:
        table, column = self._table, ParquetColumn(label)
        if column in self._names:
            if part := next((each for each in self._parts if _contradicts_key(each, column)), None):
                reason = f"its values in {part.name} are kept, although the path gives another"
                table.note(0, reason, self._names[column])
        else:
            name = self._names[column] = table.add_column(label)
            self._types[name] = table.chosen_type(name) or _key_type(self._parts, label)

    def _load(self, part: ParquetPart) -> None:
        self._table.begin_rows(part.name, self._types)
        first = 1
        for batch in part.batches():
            count = max(map(len, batch.values()), default=0)
            columns = [
                self._texts(part, column, batch[column], first)
                if column in batch
                else [part.keys.get(column.label)] * count
                for column in self._names
            ]
            for number, row in enumerate(zip(*columns, strict=True), first):
                self._table.add_row(number, row)
            first += count
            self._loaded_count += count

    def _texts(
        self, part: ParquetPart, column: ParquetColumn, array: Any, first: int
    ) -> list[str | None]:
        type_name, annotated = self._types[self._names[column]], part.fields[column].type
        try:
            return column_texts(as_meant(array, annotated, type_name), type_name)
        except (pa.ArrowException, ValueError) as error:
            if len(array) > 1:  # Find the row.
                for offset in range(len(array)):
                    self._texts(part, column, array.slice(offset, 1), first + offset)
            place = f"{part.name}:{first}: column {column.label}"
            raise ImportStopped(f"{place}: it cannot be read as {array.type}: {error}") from None


def _difference(part: ParquetPart, other: ParquetPart, fault: str) -> ImportStopped:
    return ImportStopped(
        f"{part.name}: its columns differ from those of {other.name}: {fault}. {SEPARATE_HINT}"
    )


def _common_type(types: set[str]) -> str:
    """Return a type that holds the values of all these exactly, or an empty string."""
    if len(types) == 1:
        return min(types)
    bare = {re.sub(r"\(.*\)", "", each) for each in types}
    return next((series[-1] for series in _WIDENINGS if bare <= set(series)), "")


def _key_type(parts: list[ParquetPart], label: str) -> str:
    """Return the type that reads each value of a key as it is written; ``007`` needs text."""
    with contextlib.suppress(KeyError, TypeError, ValueError):
        for column in parts[0].schema.pandas_metadata["columns"]:
            is_text = column["pandas_type"] == "unicode" or column["numpy_type"] in (
                "str",
                "string",
            )
            if column["name"] == label and is_text:
                return "text"
    types = set()
    for text in {part.keys[label] for part in parts}:
        if text is not None:
            unchanged = (each.type for each in readings_of(text).values() if each.text == text)
            types.add(
                "text" if re.search(r":\d\d\.\d{6}0*[1-9]", text) else next(unchanged, "text")
            )
    return _common_type(types or {"text"}) or "text"


def _contradicts_key(part: ParquetPart, column: ParquetColumn) -> bool:
    """Tell whether a file has other values than its path for a key. polars writes both."""
    if column not in part.fields:
        return False
    try:
        key = pa.array([part.keys[column.label]], pa.string()).cast(part.fields[column].type)
        expected = set(column_texts(key, ""))
        return any(set(column_texts(each.unique(), "")) != expected for each in part.arrays(column))
    except (pa.ArrowException, ValueError):
        return True
