"""The tables that a statement writes or reads for its foreign keys, though it names none."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.inheritance.hierarchy import Hierarchy
from sql.catalog.inheritance.partitioned_indexes import partition_tree_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.binder.bound import BoundStatement
    from sql.catalog.descriptor import Table
    from sql.catalog.snapshot import CatalogSnapshot

_CHECKS_ONLY: Final = frozenset(("no action", "restrict"))


def cascaded_relations(bound: BoundStatement, snapshot: CatalogSnapshot) -> list[int]:
    """Return the tables that foreign keys' actions may write, those actions' own included."""
    pending = list(written_tables(bound, snapshot, {"w", "d"}))
    found: dict[int, None] = {}
    while pending:
        table = pending.pop()
        for child in filter(None, map(snapshot.table, table.referenced_by)):
            if child.id not in found and any(
                key.referenced_table_id == table.id
                and key.enforced
                and not {key.on_delete, key.on_update} <= _CHECKS_ONLY
                for key in child.foreign_keys
            ):
                members = list(partition_tree_of(snapshot, child))
                found.update((each.id, None) for each in members)
                pending += members
    return list(found)


def checked_relations(
    bound: BoundStatement, snapshot: CatalogSnapshot, cascaded: list[int]
) -> set[int]:
    """Return the tables that the rows written refer to, or are referred to from."""
    ends: set[int] = set()
    found: set[int] = set()
    cascaded_tables = list(filter(None, map(snapshot.table, cascaded)))
    for table in (*written_tables(bound, snapshot, {"a", "w", "d"}), *cascaded_tables):
        ends.update(key.referenced_table_id for key in table.foreign_keys if not key.only_acts)
        ends.update(table.referenced_by)
    for table in filter(None, map(snapshot.table, ends)):
        found.update(each.id for each in partition_tree_of(snapshot, table))
    for table in cascaded_tables:
        # A partition's bounds are in its parent.
        above: Table | None = table
        while above is not None and above.is_partition:
            found.add(above.parent_ids[0])
            above = snapshot.table(above.parent_ids[0])
    return found


def bounding_relations(bound: BoundStatement, snapshot: CatalogSnapshot) -> set[int]:
    """Return the tables that have the bounds of the partitions which are written."""
    found: set[int] = set()
    for table in written_tables(bound, snapshot, {"a", "w"}):
        above: Table | None = table
        while above is not None and above.is_partition and above.parent_ids[0] not in found:
            found.add(above.parent_ids[0])
            above = snapshot.table(above.parent_ids[0])
    return found


def written_tables(
    bound: BoundStatement, snapshot: CatalogSnapshot, wanted: set[str]
) -> Iterator[Table]:
    """Yield the tables of which some privileges are asked, and those below that it reaches."""
    privileges = [*bound.privileges, *[entry[1:] for entry in bound.view_privileges]]
    for relation_id, letters in privileges:
        table = snapshot.table(relation_id) if wanted.intersection(letters) else None
        if table is not None and not table.child_ids:
            yield table
        elif table is not None:
            reached = set(bound.relations)
            below = Hierarchy(snapshot, table).tables.values()
            yield from (each for each in below if each.id in reached)
