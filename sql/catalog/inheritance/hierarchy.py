"""A table with all its partitions or child tables, at any depth, in one catalog."""

from __future__ import annotations

from copy import copy
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from sql.catalog.descriptor import Table
    from sql.catalog.snapshot import CatalogSnapshot


class Hierarchy:
    """``tables`` by id, the root first and then level by level; ``members`` are those with rows.

    Temporary child tables of other sessions than ``session_id`` are left out; None leaves out
    nothing.
    """

    __slots__ = ("members", "root", "tables", "top")

    def __init__(
        self, snapshot: CatalogSnapshot, root: Table, session_id: int | None = None
    ) -> None:
        self.root = self.top = root
        self.tables = {root.id: root}
        found = [root]
        for table in found:
            for child_id in table.child_ids:
                child = None if child_id in self.tables else snapshot.table(child_id)
                if child and (session_id is None or child.temporary_session in (0, session_id)):
                    self.tables[child_id] = child
                    found.append(child)
        self.members = tuple(table for table in found if table.partitioning is None)

    def narrowed(self, partition_id: int) -> Hierarchy:
        """Return it with the members of one partition of ``top`` alone, which is top then."""
        result = copy(self)
        result.top = self.tables[partition_id]
        above, below = [self.top], [result.top]
        while above[-1] is not self.root:
            above.append(self.tables[above[-1].parent_ids[0]])
        for table in below:
            below += [self.tables[each] for each in table.child_ids if each in self.tables]
        result.tables = {table.id: table for table in (*reversed(above), *below)}
        result.members = tuple(table for table in below if table.partitioning is None)
        return result


def ancestor_ids(snapshot: CatalogSnapshot, table: Table) -> list[int]:
    """Return the parents of a table, and theirs, each once."""
    found = list(table.parent_ids)
    for parent in filter(None, map(snapshot.table, found)):
        found += [number for number in parent.parent_ids if number not in found]
    return found


def has_members(table: Table) -> bool:
    """Tell whether a table's name may stand for other rows than its own."""
    return table.partitioning is not None or bool(table.inheritor_ids)


def members(snapshot: CatalogSnapshot, table: Table) -> tuple[Table, ...]:
    """Return the tables that hold the rows which a table's name stands for."""
    return Hierarchy(snapshot, table).members
