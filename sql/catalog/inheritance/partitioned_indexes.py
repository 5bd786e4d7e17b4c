"""Indexes of partitioned tables: they have no entries, and stand for one index of each partition.

Source: PostgreSQL docs, "Table Partitioning", "CREATE INDEX" (ONLY).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.descriptor import PRIMARY_INDEX_ID, Index, IndexKey

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.descriptor import Table
    from sql.catalog.snapshot import CatalogSnapshot


def all_indexes(table: Table) -> Iterator[Index]:
    """Yield a table's indexes, the clustering primary key first, in the shape of an Index."""
    if table.primary_name:
        yield Index(
            id=table.primary_id,
            name=table.primary_name,
            owner=table.owner,
            comment=table.primary_comment,
            index_id=PRIMARY_INDEX_ID,
            keys=tuple(IndexKey(position=position) for position in table.clustering_key),
            unique=True,
            primary=True,
            include=table.primary_include,
            options=table.primary_options,
            constraint=True,
            constraint_id=table.primary_id + 1,
            constraint_comment=table.primary_constraint_comment,
            parent_oid=table.primary_parent_oid,
        )
    yield from table.indexes


def find_index(snapshot: CatalogSnapshot, oid: int) -> tuple[Table, Index] | None:
    """Return any index with its table, by its OID."""
    place = snapshot.index_by_id(oid)
    if place is None:
        return None
    return place.table, place.definition or next(all_indexes(place.table))


def partitions_of(snapshot: CatalogSnapshot, table: Table) -> list[Table]:
    """Return the direct partitions of a table; child tables are none."""
    return list(filter(None, map(snapshot.table, table.child_ids))) if table.partitioning else []


def partition_tree_of(snapshot: CatalogSnapshot, table: Table) -> Iterator[Table]:
    """Yield a table and its partitions at any depth."""
    yield table
    for partition in partitions_of(snapshot, table):
        yield from partition_tree_of(snapshot, partition)


def attached_index(partition: Table, parent_oid: int) -> Index | None:
    """Return a partition's part of an index of its parent."""
    return next((each for each in all_indexes(partition) if each.parent_oid == parent_oid), None)


def all_parts(snapshot: CatalogSnapshot, table: Table, index: Index) -> Iterator[Index]:
    """Yield the parts of an index at any depth."""
    for partition in partitions_of(snapshot, table):
        if (part := attached_index(partition, index.id)) is not None:
            yield part
            yield from all_parts(snapshot, partition, part)


def is_complete(snapshot: CatalogSnapshot, table: Table, oid: int) -> bool:
    """Tell whether every partition, at any depth, has its part of an index, and has it built."""
    for partition in partitions_of(snapshot, table):
        if partition.foreign is not None:
            continue
        part = attached_index(partition, oid)
        if part is None or not is_valid(snapshot, partition, part):
            return False
    return True


def is_valid(snapshot: CatalogSnapshot, table: Table, index: Index) -> bool:
    """Tell whether an index holds for all rows: pg_index.indisvalid."""
    return index.state in ("public", "invisible") and is_complete(snapshot, table, index.id)
