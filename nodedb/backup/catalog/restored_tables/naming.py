"""Names for what comes with a restored table: partitions, sequences, indexes, statistics objects.

Each keeps its name if that is free. Beside the table that it is a copy of, it is not: then the
table's old name in it becomes the new one, so ``orders_pkey`` is ``orders_back_pkey``.
"""

from __future__ import annotations

from itertools import count
from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.catalog.descriptor import Table
from sql.catalog.listed.made_up_names import NAME_BYTES_MAX, clip

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.snapshot import CatalogSnapshot


class FreeNames:
    """Gives out names that neither the live catalog has, nor anything else of the restore."""

    def __init__(self, target: CatalogSnapshot) -> None:
        self._target = target
        self._given: set[tuple[int, str]] = set()
        self._statistics = {
            (table.schema_id, each.name)
            for table in target.all(Table)
            for each in table.statistics_objects
        }

    def is_taken(self, schema_id: int, name: str) -> bool:
        """Tell whether a relation, an index or a type has a name, in a schema by its live id."""
        target = self._target
        return (schema_id, name) in self._given or any(
            find(schema_id, name) for find in (target.relation, target.index, target.user_type)
        )

    def give(self, schema_id: int, name: str) -> None:
        """Have a name be taken."""
        self._given.add((schema_id, name))

    def choose(self, schema_id: int, name: str, renaming: tuple[str, str]) -> str:
        """Give out a name for a part of a table; ``renaming`` is its old and its new name."""
        name = _followed(name, *renaming)
        name = next(each for each in _variants(name) if not self.is_taken(schema_id, each))
        self.give(schema_id, name)
        return name

    def with_free_parts(self, table: Table, schema_id: int, renaming: tuple[str, str]) -> Table:
        """Return a table whose indexes and statistics objects have free names."""
        primary = table.primary_name and self.choose(schema_id, table.primary_name, renaming)
        indexes = [replace(i, name=self.choose(schema_id, i.name, renaming)) for i in table.indexes]
        objects = []
        for each in table.statistics_objects:
            names = _variants(_followed(each.name, *renaming))
            name = next(name for name in names if (schema_id, name) not in self._statistics)
            self._statistics.add((schema_id, name))
            objects.append(replace(each, name=name))
        return replace(
            table, primary_name=primary, indexes=tuple(indexes), statistics_objects=tuple(objects)
        )


def _followed(name: str, old: str, new: str) -> str:
    if old == new:
        return name
    return clip(
        name.replace(old, new, 1) if name.startswith(old) else f"{new}_{name}", NAME_BYTES_MAX
    )


def _variants(name: str) -> Iterator[str]:
    yield name
    for number in map(str, count(1)):
        yield clip(name, NAME_BYTES_MAX - len(number)) + number
