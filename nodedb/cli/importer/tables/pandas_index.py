"""Makes a column of the index that pandas has written only as a start, a stop and a step."""

from __future__ import annotations

import itertools
from typing import TYPE_CHECKING, Final

import pyarrow as pa

from nodedb.cli.importer.findings import Grade
from nodedb.cli.importer.tables.parquet_part import ParquetColumn
from nodedb.parquet.annotations import range_index

if TYPE_CHECKING:
    from nodedb.cli.importer.tables.parquet_part import ParquetPart
    from nodedb.cli.importer.tables.target import ImportedTable
    from nodedb.parquet.annotations import RangeIndex

_UNNAMED: Final = "__index_level_0__"
"""What pandas calls the column of an index that has no name, or the name of another column."""


def restore_index(parts: list[ParquetPart], table: ImportedTable) -> None:
    """Add the index to each part, unless it has no name and only counts the rows from 0."""
    indexes = {part: index for part in parts if (index := _whole_index(part, table))}
    starts = {0, *(index.values.stop for index in indexes.values())}
    is_counter = not any(_UNNAMED in part.schema.names for part in parts) and all(
        values.step == 1 and values.start in starts for _, values in indexes.values()
    )
    for part, (name, values) in indexes.items():
        if is_counter if name is None else _is_stored(part, name, values):
            continue
        taken = [*part.schema.names, *part.keys]
        label = name or _UNNAMED
        while label in taken:
            label = _UNNAMED if label == name != _UNNAMED else f"{label}_"
        if table.accepts_implied_column(label):
            part.add_index(label, values)


def _whole_index(part: ParquetPart, table: ImportedTable) -> RangeIndex | None:
    try:
        index = range_index(part.schema)
    except ValueError:
        table.note(0, f"the metadata of pandas in {part.name} is damaged, so an index may be lost")
        return None
    if index is None or len(index.values) == part.row_count or not part.schema.names:
        return index
    # With partition_cols, each part gets the range of the whole frame.
    is_counter = index.name is None and index.values == range(len(index.values))
    if part.row_count and not is_counter and index.name not in (*part.schema.names, *part.keys):
        reason = (
            "pandas has stored this index only as a range, which does not fit the rows of each "
            "file: write the data again with to_parquet(index=True)"
        )
        table.omit_column(
            Grade.LEFT_OUT if index.name else Grade.CHANGED, index.name or _UNNAMED, reason
        )
    return None


def _is_stored(part: ParquetPart, label: str, values: range) -> bool:
    """Tell whether a column repeats the index, as after ``set_index(drop=False)``."""
    column = ParquetColumn(label)
    if column not in part.fields or not pa.types.is_integer(part.fields[column].type):
        return False
    stored = itertools.chain.from_iterable(array.to_pylist() for array in part.arrays(column))
    return all(one == other for one, other in zip(stored, values, strict=False))
