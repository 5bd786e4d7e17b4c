"""The vshards to which one execution of a statement is confined (PROTOCOL rule 160)."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from nodedb.kv.keys import PREFIX, index_prefix
from sql.catalog.descriptor import PRIMARY_INDEX_ID, Table
from sql.catalog.tenants import is_beside_rows
from sql.types.base import Row

_PREFIX_BYTES: Final = PREFIX.size


@dataclass(slots=True, eq=False)
class RowTenant:
    """The values of a table's ``distribute_by`` columns, and their vshard, which may be 0."""

    vshard: int
    table: Table
    values: Row


@dataclass(slots=True, eq=False)
class Confinement:
    """For this execution, some tables with tenants are as good as at home.

    The same object decides which vshards a local snapshot is taken for, and which ones are read.
    """

    tenants: Mapping[int, RowTenant | None]
    """By storage id, the only tenant whose rows matter; None if any tenant's may."""
    storages: Mapping[bytes, int]
    """By prefix, the storage ids of those indexes whose keys lie in their tenants' vshards."""
    tenant: RowTenant | None = None
    """The tenant whose rows the statement writes, or else reads first."""
    is_guess: bool = False
    """The statement names no tenant, and ``tenant`` is that of an earlier one."""
    is_tentative: bool = False
    """The execution gives up unless ``tenant`` has all that it reads of unconfined tables."""
    is_of_check: bool = False
    """It is about the keys of a constraint's check, and so holds for later timestamps too."""

    def tenant_under(self, key: bytes) -> RowTenant | None:
        """Return the tenant to whose vshard a scan of a key's index is confined, if it is."""
        return self.tenants.get(self.storages.get(key[:_PREFIX_BYTES], 0))

    def is_open(self, key: bytes) -> bool:
        """Tell whether the statement may need any tenant's rows in the table of a key."""
        storage_id = int.from_bytes(key[:4], "big")
        return storage_id in self.tenants and self.tenants[storage_id] is None

    def snapshot_tenant(self, storage_id: int) -> RowTenant | None:
        """Return the only tenant for which a snapshot of a storage has to be recent, if any."""
        tenant = self.tenants.get(storage_id)
        if tenant is None and self.is_tentative and storage_id in self.tenants:
            return self.tenant
        return tenant

    def snapshot_vshard(self, table: Table) -> int | None:
        """Return a table's home, or else the vshard of that tenant, if any."""
        if table.home:
            return table.home
        tenant = self.snapshot_tenant(table.storage_id)
        return None if tenant is None else tenant.vshard


UNCONFINED: Final = Confinement({}, {})


def storages_of(table: Table) -> dict[bytes, int]:
    """Return a table's part of ``Confinement.storages``."""
    beside = [index.index_id for index in table.indexes if is_beside_rows(table, index)]
    storage_id = table.storage_id
    return {index_prefix(storage_id, each): storage_id for each in (PRIMARY_INDEX_ID, *beside)}
