"""The columns of a plan that is being bound: their ids, and what their types do not tell.

A sub-query's output is a new column with a new id. Some facts have to follow a value through such
steps, such as the table column that it comes from.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from sql.binder.bound import OutputColumn
from sql.types.base import NO_TYPMOD, SqlType
from sql.types.catalog import TID

if TYPE_CHECKING:
    from sql.catalog.descriptor import Table

RecordShape = tuple[tuple[str, SqlType, int], ...]
"""The (name, type, typmod) of each field of an expression of type ``record``."""

TID_TYPES: Final = frozenset((TID, TID.array))


class TableRow(NamedTuple):
    """The columns of a table's row in a plan. If there is one more, it is ``tableoid``."""

    table: Table
    columns: tuple[OutputColumn, ...]

    def by_virtual(self) -> dict[int, TableRow]:
        """Return the row under the id of each of its virtual columns."""
        return {self.columns[each.position].id: self for each in self.table.virtual_columns}


class PlanColumns:
    """Hands out column ids, and keeps facts about columns by those ids."""

    __slots__ = ("has_tids", "next_id", "origins", "record_shapes", "virtual_rows")

    def __init__(self) -> None:
        self.next_id = 0
        """The highest id that is in use. WITH queries take their ids from this counter too."""
        self.has_tids = False
        """Whether a column has the type ``tid``, and so may hold ctids that were stored."""
        self.origins: dict[int, tuple[int, int]] = {}
        """The (table OID, column number) that a column comes from, as a client is told it."""
        self.record_shapes: dict[int, RecordShape] = {}
        """The fields of each column of type ``record``, where they are known."""
        self.virtual_rows: dict[int, TableRow] = {}
        """The row from which each virtual generated column is computed."""

    def new(
        self,
        name: str,
        sql_type: SqlType,
        typmod: int = NO_TYPMOD,
        table_oid: int = 0,
        column_number: int = 0,
    ) -> OutputColumn:
        """Make an output column with a fresh id."""
        self.next_id += 1
        if sql_type.base in TID_TYPES:
            self.has_tids = True
        if table_oid:
            self.origins[self.next_id] = (table_oid, column_number)
        return OutputColumn(self.next_id, name, sql_type, typmod, table_oid, column_number)

    def note_row(self, table: Table, columns: tuple[OutputColumn, ...]) -> None:
        """Note the columns of a table's row, for ``sql.binder.virtual_columns``."""
        if table.virtual_columns:
            self.virtual_rows |= TableRow(table, columns).by_virtual()
