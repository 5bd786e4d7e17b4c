"""The layout of a storage that a change of distribution has replaced (PROTOCOL rule 159)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.catalog.descriptor import FormerStorage
from sql.catalog.keys import identity_index, key_index_id
from sql.catalog.tenants import clustered_by, with_primary_as_index

if TYPE_CHECKING:
    from sql.catalog.descriptor import Table


def as_former(table: Table, successor_id: int) -> FormerStorage:
    """Return what has to be remembered of a table's present storage."""
    following = tuple(index.index_id for index in table.indexes if index.follows_tenant)
    place = table.storage_id, table.home, table.distribute_by
    return FormerStorage(*place, successor_id, key_index_id(table), following)


def in_former(table: Table, former: FormerStorage) -> Table:
    """Return a table with its present definition, as one of its former storages has it."""
    old = clustered_by(table, former.distribute_by)
    if (index := identity_index(old)) is not None and index.index_id != former.key_index_id:
        # The index that the key had then is gone, and with it the order of its entries.
        old = with_primary_as_index(old, replace(index, state="invisible"))
    indexes = (
        replace(i, follows_tenant=i.index_id in former.tenant_index_ids) for i in old.indexes
    )
    return replace(old, storage_id=former.storage_id, home=former.home, indexes=tuple(indexes))
