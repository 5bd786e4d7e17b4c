"""How a table with ``distribute_by`` is stored (ADR 0150). A *tenant* is a value of those columns.

Rows are clustered by their tenant, and then by what identifies them: the primary key or the row id.
If the primary key does not begin with the tenant, it is an index like any other unique one.
In a column that the option marks as nullable, NULL is one more tenant (ADR 0183).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from sql.catalog.inheritance.partitioned_indexes import all_indexes
from sql.catalog.key_orders import key_equality
from sql.catalog.keys import identity_index, row_identity
from sql.types import catalog as types
from sql.types.methods import ExtensionType
from sql.types.stored import stored_type

if TYPE_CHECKING:
    from sql.catalog.descriptor import FormerStorage, Index, IndexKey, Table

DELIMITED_TYPES: Final = (
    *(types.BOOL, types.INT2, types.INT4, types.INT8, types.OID, types.MONEY, types.NUMERIC),
    *(types.FLOAT4, types.FLOAT8, types.UUID, types.MACADDR, types.MACADDR8),
    *(types.DATE, types.TIME, types.TIMETZ, types.TIMESTAMP, types.TIMESTAMPTZ),
    *(types.TEXT, types.VARCHAR, types.BPCHAR, types.NAME, types.CHAR, types.BYTEA),
)
"""The end of these, and of citext, can be found in a key. The list is part of the stored format."""


class TenantKey(NamedTuple):
    """The columns by which rows are hashed, and the nullable ones among them."""

    positions: tuple[int, ...] = ()
    nullable: tuple[int, ...] = ()


NO_TENANT: Final = TenantKey()


def tenant_key(stored: Table | FormerStorage) -> TenantKey:
    """Return the tenant of a storage."""
    return TenantKey(stored.distribute_by, stored.nullable_tenant)


def is_beside_rows(table: Table, index: Index) -> bool:
    """Tell whether every entry of an index is in the vshard of its row."""
    if table.home or not index.unique:
        return True
    return index.follows_tenant and _shows_tenant(table, index)


def tenant_places(table: Table, index: Index) -> tuple[int, ...]:
    """Return where each column of ``distribute_by`` stands among an index's keys; () if one lacks.

    A key under a nondeterministic collation does not count, because it equates different tenants.
    """
    positions = [key.position if key_equality(key).is_deterministic else -1 for key in index.keys]
    if not set(table.distribute_by) <= set(positions):
        return ()
    return tuple(map(positions.index, table.distribute_by))


def _shows_tenant(table: Table, index: Index) -> bool:
    """Tell whether the tenant can be cut out of an entry's key, which is all that a lock has."""
    places = tenant_places(table, index)
    return bool(places) and all(_is_delimited(table, key) for key in index.keys[: max(places) + 1])


def _is_delimited(table: Table, key: IndexKey) -> bool:
    own = table.columns[key.position].type if key.position >= 0 else types.known_type(key.type_oid)
    kind = stored_type(own)
    if isinstance(kind, ExtensionType):
        return kind.methods.order is not None and kind.methods.order.is_terminated
    return kind in DELIMITED_TYPES


def clustered_by(table: Table, tenant: TenantKey) -> Table:
    """Return a table as a new storage has it, hashed by its tenant or else by its whole key.

    An index that this makes of the primary key lacks the orderings and the version of its keys.
    """
    identity, (first, nullable) = row_identity(table), tenant
    key = (*first, *(position for position in identity if position not in first))
    if key != identity:
        table = with_indexed_primary(table)
    elif (index := identity_index(table)) is not None and index.constraint_id == index.id + 1:
        table = with_primary_as_clustering(table, index)
    indexes = tuple(replace(i, follows_tenant=i.unique and bool(first)) for i in table.indexes)
    return replace(
        table, clustering_key=key, distribute_by=first, nullable_tenant=nullable, indexes=indexes
    )


def with_indexed_primary(table: Table) -> Table:
    """Return a table whose primary key, if it has one, is an index."""
    if not table.primary_name:
        return table
    index = replace(next(all_indexes(table)), index_id=table.next_index_id)
    return replace(with_primary_as_index(table, index), next_index_id=table.next_index_id + 1)


def with_primary_as_index(table: Table, primary: Index) -> Table:
    """Return a table whose primary key is this index, and not its clustering key."""
    return replace(
        without_clustering_name(table),
        indexes=(primary, *(index for index in table.indexes if not index.primary)),
    )


def without_clustering_name(table: Table) -> Table:
    """Return a table whose clustering key stands for no constraint."""
    return replace(
        table,
        primary_name="",
        primary_id=0,
        primary_parent_oid=0,
        primary_include=(),
        primary_options=(),
        primary_comment="",
        primary_constraint_comment="",
    )


def with_primary_as_clustering(table: Table, primary: Index) -> Table:
    """Return a table whose clustering key takes the place of its primary key's index."""
    return replace(
        table,
        indexes=tuple(index for index in table.indexes if not index.primary),
        primary_name=primary.name,
        primary_id=primary.id,
        primary_parent_oid=primary.parent_oid,
        primary_include=primary.include,
        primary_options=primary.options,
        primary_comment=primary.comment,
        primary_constraint_comment=primary.constraint_comment,
    )


def with_referenced_index(child: Table, parent_id: int, old_id: int, new_id: int) -> Table:
    """Return a table whose foreign keys follow an index of a parent to its new number."""
    keys = tuple(
        replace(key, referenced_index_id=new_id)
        if (key.referenced_table_id, key.referenced_index_id) == (parent_id, old_id)
        else key
        for key in child.foreign_keys
    )
    return replace(child, foreign_keys=keys)
