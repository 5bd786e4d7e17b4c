"""Chooses the clustering key of a new storage, and the form that the primary key has there.

The primary key keeps its name, OIDs and comments in both forms (``sql.catalog.tenants``). Only its
``index_id`` changes, and the foreign keys that rely on it follow (PROTOCOL rule 157).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.catalog.descriptor import Column
from sql.catalog.inheritance.partitioned_indexes import all_indexes
from sql.catalog.tenants import (
    clustered_by,
    with_indexed_primary,
    with_referenced_index,
    without_clustering_name,
)
from sql.ddl.keys.key_collations import ordered_index, with_key_version
from sql.types.catalog import INT8

if TYPE_CHECKING:
    from sql.catalog.descriptor import Index, Table
    from sql.catalog.tenants import TenantKey
    from sql.ddl.environment import DdlCatalog


def laid_out(env: DdlCatalog, table: Table, tenant: TenantKey) -> Table:
    """Return a table whose rows are hashed by their tenant, or else by their whole key."""
    return _completed(env, table, clustered_by(table, tenant))


def unclustered(env: DdlCatalog, table: Table) -> Table:
    """Return a table that keeps its primary key as an index, and is clustered by a row id."""
    return _completed(env, table, with_rowid(with_indexed_primary(table)))


def _completed(env: DdlCatalog, old: Table, new: Table) -> Table:
    indexes = [placed_index(new, each) for each in new.indexes]
    if old.primary_name and not new.primary_name:
        indexes[0] = with_key_version(env, ordered_index(env, new, indexes[0]))
    return replace(new, indexes=tuple(indexes))


def placed_index(table: Table, index: Index) -> Index:
    """Return an index that has no entries yet, with their placement (PROTOCOL rule 158)."""
    follows = index.unique and bool(table.distribute_by)
    return index if follows == index.follows_tenant else replace(index, follows_tenant=follows)


def with_rowid(table: Table) -> Table:
    """Return a table that is clustered by a new hidden column alone."""
    position = len(table.columns)
    rowid = Column(
        name="rowid", type_oid=INT8.oid, position=position, number=0, not_null=True, hidden=True
    )
    return replace(
        without_clustering_name(table),
        columns=(*table.columns, rowid),
        clustering_key=(position,),
        distribute_by=(),
        nullable_tenant=(),
    )


def follow_primary_key(env: DdlCatalog, old: Table, new: Table) -> Table:
    """Point foreign keys to the primary key's new form: put the other tables, and return this."""
    before, after = ([i.index_id for i in all_indexes(each) if i.primary] for each in (old, new))
    if not before or not after or before == after:
        return new
    others = tuple(each for each in new.referenced_by if each != new.id)
    point_references(env, replace(new, referenced_by=others), before[0], after[0])
    return with_referenced_index(new, new.id, before[0], after[0])


def point_references(env: DdlCatalog, table: Table, old_id: int, new_id: int) -> None:
    """Have the foreign keys that rely on an index follow it to its new number."""
    for other in filter(None, map(env.overlay.snapshot.table, table.referenced_by)):
        if (changed := with_referenced_index(other, table.id, old_id, new_id)) != other:
            env.overlay.put(changed)
