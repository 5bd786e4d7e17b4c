"""Follows the groups' change logs of one table, to know which rows have to be copied again."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.kv.changes.change_log import PAGE_ENTRIES

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.kv.requests.request import ChangesPlace
    from nodedb.txn.rows.store import StatementStore
    from sql.catalog.descriptor import Table


class WrittenKeys:
    """The rows of a table that were written since they were last copied."""

    def __init__(self, table: Table) -> None:
        self.keys: dict[bytes, tuple[int, int]] = {}
        """Each with its vshard and the timestamp of its newest write."""
        self.has_gap = False
        """Some writes are unknown: a log has just begun, overflowed, or gone with its leader."""
        self._table = table
        self._places: dict[int, ChangesPlace] = {}
        self._cutover = 0
        """When the table's home last moved."""

    async def follow(self, store: StatementStore) -> None:
        """Learn of all writes up to a view's timestamp, and perhaps of later ones."""
        versions = store.versions(self._table)
        groups, cutover = versions.written_groups(self._table.home)
        if cutover > self._cutover:
            self._cutover, self.has_gap = cutover, True
        for group_id in groups:
            count = PAGE_ENTRIES
            while count == PAGE_ENTRIES:
                page = await versions.changes(group_id, self._places.get(group_id))
                self.has_gap |= page.changes is None
                for key, vshard, timestamp in page.changes or ():
                    self.keys[key] = vshard, max(timestamp, self.keys.get(key, (0, 0))[1])
                self._places[group_id], count = page.place, len(page.changes or ())

    def forget(self, keys: Sequence[bytes], timestamp: int) -> None:
        """Note that rows were copied as of a timestamp. Those with a later write stay."""
        for key in keys:
            if self.keys[key][1] <= timestamp:
                del self.keys[key]
