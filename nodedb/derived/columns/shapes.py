"""What a copy needs of a table's definition. It travels, for catalogs may be out of step."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from nodedb.derived.columns.message import CopiedColumn
from sql.executor.columnar import column_name, column_scale, copy_name, engine_type, scale_name
from sql.planner.estimates.estimate import table_rows
from sql.types.catalog import NUMERIC

if TYPE_CHECKING:
    from collections.abc import Collection

    from sql.catalog.descriptor import Column, Table

_KEY_BYTES: Final = 24
_STRING_BYTES: Final = 16
_NARROW_BYTES: Final = 80


class CopyShape(msgspec.Struct, frozen=True):
    """A table, or a node's share of it. The columns that can be copied go by their positions."""

    name: str
    """Of the copy in a query's text."""
    table_name: str
    rows: float
    columns: dict[int, CopiedColumn]
    column_names: dict[int, str]
    column_bytes: dict[int, int]
    """An estimate of what a value takes in a worker."""

    def copy_bytes(self, positions: Collection[int]) -> int:
        """Estimate the size of a copy."""
        return int(self.rows * (_KEY_BYTES + sum(self.column_bytes[at] for at in positions)))

    def narrow_columns(self) -> set[int]:
        """Return the columns that cost little more while the rows are read anyway."""
        return {at for at, size in self.column_bytes.items() if size <= _NARROW_BYTES}


def shape_of(table: Table, *, is_share: bool = False) -> CopyShape:
    """Describe a table."""
    known = table.statistics.columns if table.statistics else ()
    widths = {each.position: each.average_width for each in known}
    columns = {each.position: each for each in map(_copied_column, table.columns) if each}
    sizes = {
        at: _STRING_BYTES + widths.get(at, _NARROW_BYTES) if c.held_as in ("VARCHAR", "BLOB") else 8
        for at, c in columns.items()
    }
    name = copy_name(table.storage_id, is_share=is_share)
    names = {at: table.columns[at].name for at in columns}
    return CopyShape(name, table.name, table_rows(table), columns, names, sizes)


def _copied_column(column: Column) -> CopiedColumn | None:
    """Return how a column is copied, None if it cannot be."""
    if column.dropped:
        return None
    base = column.type.base
    held_as, scale = engine_type(base), column_scale(column) if base is NUMERIC else 0
    if held_as is None or scale is None:
        return None
    name, kind = column_name(column.position), "enum" if base.kind == "e" else base.name
    scales, missing = scale_name(column), column.missing_value
    return CopiedColumn(column.position, name, kind, held_as, scale, scales, missing)
