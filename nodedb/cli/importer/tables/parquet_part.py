"""One Parquet file of a table: its columns, and its rows a batch at a time."""

from __future__ import annotations

import contextlib
import functools
from collections import Counter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import pyarrow as pa
import pyarrow.parquet as pq

from nodedb.cli.importer.findings import ImportStopped
from nodedb.cli.importer.tables.parquet_remarks import encoded_columns
from nodedb.parquet.annotations import annotated_schema, int96_overflows

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.cli.importer.files import InputFile

_BATCH_ROWS: Final = 2048
_BUFFER_BYTES: Final = 1 << 20


class ParquetColumn(NamedTuple):
    """Identifies a column in all parts. A file may have several with one label."""

    label: str
    repetition: int = 0


class ParquetPart:
    """A file, which is open only while it is read. Raises ImportStopped."""

    def __init__(self, file: InputFile, keys: dict[str, str | None]) -> None:
        self.name = file.name
        self.keys = keys
        self._opened = functools.partial(_opened, file)
        with self._opened("ns") as parquet:
            overflows = int96_overflows(parquet, parquet.schema_arrow.names, self._opened)
        self.int96_unit = "us" if overflows else "ns"
        with self._opened(self.int96_unit) as parquet:
            self.schema = annotated_schema(parquet)
            self.row_count: int = parquet.metadata.num_rows
            self.encodings = encoded_columns(parquet)
        self.fields: dict[ParquetColumn, Any] = {}
        seen: Counter[str] = Counter()
        for field in self.schema:
            self.fields[ParquetColumn(field.name, seen[field.name])] = field
            seen[field.name] += 1
        self._index: range | None = None

    def add_index(self, label: str, values: range) -> None:
        """Add a last column, with a value for each row."""
        self.fields[ParquetColumn(label)] = pa.field(label, pa.int64())
        self._index, self.row_count = values, len(values)

    def batches(self) -> Iterator[dict[ParquetColumn, Any]]:
        """Yield the arrays of all fields, as they are stored."""
        start = 0
        for count, arrays in self._stored_batches():
            if self._index is not None:
                arrays.append(pa.array(self._index[start : start + count], pa.int64()))
            start += count
            yield dict(zip(self.fields, arrays, strict=True))

    def _stored_batches(self) -> Iterator[tuple[int, list[Any]]]:
        if not self.schema.names:
            yield from ((_BATCH_ROWS, []) for _ in range(0, self.row_count, _BATCH_ROWS))
            return
        with self._opened(self.int96_unit) as file:
            yield from ((len(batch), batch.columns) for batch in file.iter_batches(_BATCH_ROWS))

    def arrays(self, column: ParquetColumn) -> Iterator[Any]:
        """Yield the arrays of one stored column, with its annotated type."""
        with self._opened(self.int96_unit) as file:
            for batch in file.iter_batches(_BATCH_ROWS, columns=[column.label]):
                position = batch.schema.get_all_field_indices(column.label)[column.repetition]
                yield batch.column(position).cast(self.fields[column].type)


def column_labels(file: InputFile) -> list[str]:
    """Return the names of a file's columns. Raises ImportStopped."""
    with _opened(file, "ns") as parquet:
        return list(parquet.schema_arrow.names)


@contextlib.contextmanager
def _opened(file: InputFile, unit: str) -> Iterator[Any]:
    try:
        with pq.ParquetFile(
            file.on_disk(),
            buffer_size=_BUFFER_BYTES,
            pre_buffer=False,
            coerce_int96_timestamp_unit=unit,
            page_checksum_verification=True,
        ) as parquet:
            yield parquet
    except (pa.ArrowException, OSError, UnicodeError) as error:
        raise ImportStopped(f"{file.name}: it cannot be read as Parquet: {error}") from None
