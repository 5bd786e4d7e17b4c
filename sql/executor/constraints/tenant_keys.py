"""What the keys of a constraint say of their rows' tenant, in a table with ``distribute_by``."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.key_orders import key_equality
from sql.catalog.key_versions.key_changes import is_readable
from sql.catalog.keys import identity_index
from sql.executor.constraints.key_partitions import converted
from sql.types.locales.names import PLAIN

if TYPE_CHECKING:
    from collections.abc import Iterable

    from sql.catalog.descriptor import Table
    from sql.executor.constraints.key_partitions import Key
    from sql.executor.store import SomeStore


def follows_tenant_in_rows(table: Table, index_id: int) -> bool:
    """Tell whether a tenant and a key of this index make up a row's clustering key.

    No other tenant can then have that key while such a row exists (PROTOCOL rule 161).
    """
    index = identity_index(table) if table.distribute_by else None
    if index is None or index.index_id != index_id or index.deferrable:
        return False
    return (
        is_readable(table, index)
        and (*table.distribute_by, *[key.position for key in index.keys]) == table.clustering_key
        and all(key_equality(key) == PLAIN for key in index.keys)
    )


def store_for_keys(
    store: SomeStore, table: Table, columns: tuple[int, ...], keys: Iterable[Key]
) -> SomeStore:
    """Return the store in which to seek rows by some columns: one tenant's, if all keys name it."""
    if not table.distribute_by or not set(table.distribute_by) <= set(columns):
        return store
    places = [(position, columns.index(position)) for position in table.distribute_by]
    tenants = (tuple([converted(table, p, key[at]) for p, at in places]) for key in keys)
    first = next(tenants, (None,))
    if None in first or any(each != first for each in tenants):
        return store
    return store.of_tenant(table, first)
