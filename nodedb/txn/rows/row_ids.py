"""The hidden keys of rows in tables without a primary key: timestamps, so each comes once.

A part of ``nodedb.txn.rows.store.StatementStore``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import vshard_of
from nodedb.txn.local_groups import NotLocal
from nodedb.txn.rows.row_reads import RowReads

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.txn.table_codec import TableCodec
    from sql.types.base import Row

_ROWID_TRIES: Final = 16


class RowIds(RowReads):
    """Gives one statement its row ids."""

    __slots__ = ()

    async def catch_up(self) -> None:
        """Have the views below show all that is committed by now. 57P03."""
        if self._routed is not None and self._manager.is_distributed:
            router = self._routed.router
            await router.catch_up(self._transaction.interrupts)
            self._routed.participants.checked_at = router.fresh_timestamp()

    def _take_rowids(self, count: int) -> int:
        """Return the first of so many row ids, which grow. Raises NotLocal."""
        if self._routed is None:
            return self._manager.timestamps.allocate_fresh(count)
        return self._routed.router.take_rowids(count)

    def _rowid_nearby(self, codec: TableCodec) -> int:
        """Return a row id; if it can be, one that adds no group to the commit. Raises NotLocal."""
        assert self._routed is not None
        router, groups = self._routed.router, self._routed.participants.lock_leases
        if not groups or len(codec.table.clustering_key) > 1:
            return router.take_rowids(1)
        first = router.take_rowids(_ROWID_TRIES)
        for rowid in range(first, first + _ROWID_TRIES):
            if router.routing.group_at(vshard_of(codec.rows.key((rowid,))[6:])) in groups:
                return rowid
        return first

    async def _rowids(self, count: int) -> int:
        while True:
            try:
                return self._take_rowids(count)
            except NotLocal:
                await self.catch_up()

    async def _with_rowids(self, codec: TableCodec, rows: Sequence[Row]) -> list[Row]:
        position, following = codec.rowid_position, await self._rowids(len(rows))
        return [
            (*row[:position], rowid, *row[position + 1 :]) if row[position] is None else row
            for rowid, row in enumerate(rows, following)
        ]
