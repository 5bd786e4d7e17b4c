"""Look-ups by a primary key without the tenant, which try one tenant before the key's index.

The entries of such a key are in other groups, but a row is stored under its tenant and that key. A
hit is final, because the key is unique. A miss is final only if the statement is confined to the
tenant (PROTOCOL rule 161).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from nodedb.storage.codecs.long_values import HasLongValues
from nodedb.txn.groups.local_groups import NotLocal
from nodedb.txn.rows.cursors.scan import BATCH_ROWS, DecodingScan
from sql.executor.store import KeySpan
from sql.types.compare import compatible

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from nodedb.txn.encoding.table_codec import IndexCodec, TableCodec, Values
    from nodedb.txn.groups.confinement import RowTenant
    from nodedb.txn.rows.cursors.routed_keys import RoutedKeys
    from nodedb.txn.rows.row_view import RowView
    from sql.catalog.descriptor import Table
    from sql.executor.store import Cursor
    from sql.types.base import Row


class WrongGuess(NotLocal):
    """A row is not in the tenant of the session's last statement."""


class FirstTry(NamedTuple):
    """The tenant to try, and whether it is the only one that matters."""

    tenant: RowTenant
    is_only: bool

    def row_keys(self, keys: Sequence[Values]) -> list[Values]:
        """Return the clustering keys that some primary keys have in this tenant."""
        values = self.tenant.values
        return [values + key for key in keys]

    def is_final(self, payloads: Sequence[bytes | None]) -> bool:
        """Tell whether what was found under those keys makes the index needless."""
        return self.is_only or None not in payloads


def first_try(routed: RoutedKeys, table: Table) -> FirstTry | None:
    """Return where a statement looks first for a table's rows, if anywhere."""
    if (tenant := routed.within.tenants.get(table.storage_id)) is not None:
        return FirstTry(tenant, is_only=True)
    tenant = likely_tenant(routed, table)
    return None if tenant is None else FirstTry(tenant, is_only=False)


def likely_tenant(routed: RoutedKeys, table: Table) -> RowTenant | None:
    """Return the statement's tenant, if a table can have it.

    A mere guess is worth a request only if the transaction has locks in the tenant's group.
    """
    tenant = routed.within.tenant
    if tenant is None or not (tenant.table is table or _have_like_tenants(tenant.table, table)):
        return None
    if routed.within.is_guess and not routed.router.is_local(tenant.vshard):
        group_id = routed.router.routing.group_at(tenant.vshard)
        return tenant if group_id in routed.participants.lock_leases else None
    return tenant


def _have_like_tenants(one: Table, other: Table) -> bool:
    return len(one.distribute_by) == len(other.distribute_by) and all(
        compatible(one.columns[here].type, other.columns[there].type)
        for here, there in zip(one.distribute_by, other.distribute_by, strict=True)
    )


def keys_in_order(
    index: IndexCodec, spans: Sequence[KeySpan] | None, *, reverse: bool
) -> list[Values]:
    """Return the keys of spans in the order of their scan; none unless each span is one key."""
    count, keys = len(index.own_columns), []
    for start, end, has_start, has_end in spans or ():
        if start is not end or len(start) != count or None in start or not (has_start and has_end):
            return []
        keys.append(start)
    if len(keys) <= 1:
        return keys
    encoded = {index.entries.partial(key): key for key in keys}
    return [encoded[each] for each in sorted(encoded, reverse=reverse)]


class TenantFirstScan(DecodingScan):
    """A cursor that turns to ``by_index`` at the first batch that the tenant cannot answer."""

    __slots__ = ("_by_index", "_first", "_keys", "_rest", "_store")

    def __init__(
        self,
        store: RowView,
        codec: TableCodec,
        columns: frozenset[int] | None,
        first: FirstTry,
        keys: list[Values],
        by_index: Callable[[Sequence[KeySpan]], Cursor],
    ) -> None:
        super().__init__(codec, columns, store.fetching)
        self._store = store
        self._first = first
        self._keys = keys
        self._by_index = by_index
        self._rest: Cursor | None = None

    async def next_batch(self) -> list[Row]:
        """Return the next rows, [] at the end."""
        if self._long:
            return await self._long.next_batch()
        while self._keys and self._rest is None:
            tried = self._first.row_keys(self._keys[:BATCH_ROWS])
            payloads, skipped = await self._store.read_rows(self._codec, tried)
            if not self._first.is_final(payloads):
                self._rest = self._by_index([KeySpan(key, key) for key in self._keys])
                break
            del self._keys[:BATCH_ROWS]
            if present := list(filter(None, payloads)):
                try:
                    return self._decode(present, skipped)
                except HasLongValues as long:
                    return await self._begin_long(long.rows)
        return [] if self._rest is None else await self._rest.next_batch()
