"""Foreign keys that stand for another one at a partition of either of its tables (ADR 0073)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.inheritance.partitioned_indexes import partitions_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.descriptor import ForeignKey, Table
    from sql.catalog.snapshot import CatalogSnapshot


def derived_from(
    snapshot: CatalogSnapshot, table: Table, key: ForeignKey
) -> Iterator[tuple[Table, ForeignKey]]:
    """Yield the keys that are directly derived from one of a table, with their tables."""
    for holder in (table, *(() if key.only_acts else partitions_of(snapshot, table))):
        yield from ((holder, each) for each in holder.foreign_keys if each.parent_key_id == key.id)


def all_derived(
    snapshot: CatalogSnapshot, table: Table, key: ForeignKey
) -> Iterator[tuple[Table, ForeignKey]]:
    """Yield the keys that are derived from one, at any depth."""
    for holder, each in derived_from(snapshot, table, key):
        yield holder, each
        yield from all_derived(snapshot, holder, each)


def origins_of(snapshot: CatalogSnapshot, key: ForeignKey) -> Iterator[tuple[Table, ForeignKey]]:
    """Yield the key that one is derived from, and so on up to the one that was declared."""
    while key.parent_key_id and (table := snapshot.table_of_part(key.parent_key_id)) is not None:
        key = next(each for each in table.foreign_keys if each.id == key.parent_key_id)
        yield table, key


def declared_key(
    snapshot: CatalogSnapshot, table: Table, key: ForeignKey
) -> tuple[Table, ForeignKey]:
    """Return the key that was declared, which may be the given one, with its table."""
    return [(table, key), *origins_of(snapshot, key)][-1]


def same_columns(source: Table, positions: tuple[int, ...], target: Table) -> tuple[int, ...]:
    """Return the positions that some columns have in another table of their hierarchy."""
    return tuple(target.column_by_name[source.columns[at].name].position for at in positions)
