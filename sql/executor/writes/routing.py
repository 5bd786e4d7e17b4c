"""Rows between the tables of a hierarchy: their layouts, and the partition that takes each.

Source: PostgreSQL docs, "Table Partitioning", "Inheritance".
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, NamedTuple, NoReturn

from sql.errors import SqlError
from sql.executor.node import chunks
from sql.executor.violations import RowFaults, no_partition
from sql.executor.writes.triggers import picker
from sql.types.base import Row

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Table
    from sql.functions.context import ExecutionContext

Conversion = Callable[[Row], Row]


def conversion(source: Table, goal: Table) -> Conversion:
    """Return what lays a row out as another table does; NULL where that has other columns."""
    found, lacking = source.column_by_name, len(source.columns)
    places = [lacking] * len(goal.columns)
    for column in goal.visible_columns:
        if column.name in found:
            places[column.position] = found[column.name].position
    pick = picker(places)
    return (lambda row: pick((*row, None))) if lacking in places else pick


def replacement(source: Table, goal: Table) -> Callable[[Row, Row], Row]:
    """Return ``f(new, old)``: the row ``old`` of ``goal`` with the values of one of ``source``.

    Generated columns are NULL until the row is verified.
    """
    found, width = source.column_by_name, len(source.columns)
    places = list(range(width, width + len(goal.columns)))
    for column in goal.visible_columns:
        if column.generated is not None:
            places[column.position] = width + len(goal.columns)
        elif column.name in found:
            places[column.position] = found[column.name].position
    pick = picker(places)
    return lambda new, old: pick((*new, *old, None))


class Division(NamedTuple):
    """One partitioned table: the key of a row, and the id of a key's partition, 0 for none."""

    table: Table
    key_of: Conversion
    find: Callable[[Row], int]


class RowRouter:
    """Tells where rows belong that are laid out as ``table`` has them.

    ``divide`` is asked once for each table that a row comes to; None: that one has rows itself.
    """

    __slots__ = ("_above", "_divide", "_divisions", "_faults", "_table")

    def __init__(
        self,
        table: Table,
        catalog: Catalog,
        divide: Callable[[int], Division | None],
        faults: RowFaults,
    ) -> None:
        self._table = table
        self._divide = divide
        self._faults = faults
        self._divisions: dict[int, Division | None] = {}
        self._above: list[tuple[Division, int]] = []
        below: Table | None = table
        while below is not None and below.is_partition:
            division = divide(below.parent_ids[0])
            assert division is not None, below.id
            self._above.append((division, below.id))
            below = catalog.snapshot.table(below.parent_ids[0])

    def fits(self, row: Row) -> bool:
        """Tell whether a row is within the bounds of the table, and of those above it."""
        for (_, key_of, find), table_id in self._above:  # noqa: SIM110 (once for each row)
            if find(key_of(row)) != table_id:
                return False
        return True

    def refuse(self, row: Row, context: ExecutionContext) -> NoReturn:
        """Raise CheckViolation (23514) for a row that does not fit."""
        self._faults.outside_bounds(row, context)

    def route(self, row: Row, context: ExecutionContext) -> int:
        """Return the id of the partition that stores a row; CheckViolation (23514)."""
        if self._above and not self.fits(row):
            self.refuse(row, context)
        table_id, divisions = self._table.id, self._divisions
        while True:
            if table_id not in divisions:
                divisions[table_id] = self._divide(table_id)
            division = divisions[table_id]
            if division is None:
                return table_id
            key = division.key_of(row)
            table_id = division.find(key)
            if not table_id:
                raise no_partition(division.table, key, context)

    async def route_all(
        self, rows: Sequence[Row], context: ExecutionContext
    ) -> tuple[list[int], SqlError | None]:
        """Route rows up to the first that has no place; returns the ids, and why that has none."""
        ids: list[int] = []
        try:
            for batch in chunks(rows):
                for row in batch:
                    ids.append(self.route(row, context))  # noqa: PERF401 (what is done is kept)
                await context.checkpoint()
        except SqlError as fault:
            return ids, fault
        return ids, None
