"""Finds the rows of a table that differ between two snapshots (PROTOCOL rule 108).

The groups' change logs name them at little cost, but are in their leaders' memory. After a gap in a
log both snapshots are read whole and compared, which holds across any failover or move.
"""

from __future__ import annotations

from bisect import bisect_right
from contextlib import closing
from functools import partial
from operator import itemgetter
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.derived.fill.lockers import wait_for_lockers
from nodedb.derived.fill.progress import WAITING_FOR_WRITERS
from nodedb.derived.fill.snapshot import HeldSnapshot, SnapshotScan
from nodedb.kv.changes.change_log import PAGE_ENTRIES, Change

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from nodedb.derived.fill.batches import FillBatches
    from nodedb.derived.fill.progress import BuildCounters
    from nodedb.kv.group import Item
    from nodedb.kv.requests.request import ChangesPlace
    from nodedb.txn.rows.cursors.routed_keys import ShardedKey
    from sql.catalog.descriptor import Table

WRITES_MAX: Final = 200_000
"""More writes are not kept in memory, and count as a gap."""
LOOKED_UP_ROWS: Final = 256
"""So many written rows are read at a time."""


class RowDifference(NamedTuple):
    """Some rows that differ, as the older snapshot has them and as the newer one does."""

    gone: list[Item]
    come: list[Item]


class WrittenKeys:
    """Follows the change logs of one table."""

    def __init__(
        self, batches: FillBatches, table: Table, progress: BuildCounters, lock_timeout_ms: int
    ) -> None:
        self.has_gap = False
        """Some writes are unknown: a log has just begun, overflowed, or gone with its leader."""
        self._batches = batches
        self._table = table
        self._progress = progress
        self._lock_timeout_ms = lock_timeout_ms
        self._writes: list[Change] = []
        self._places: dict[int, ChangesPlace] = {}
        self._cutover = 0
        """When the table's home last moved."""

    async def begin(self) -> HeldSnapshot:
        """Return a snapshot above which the logs name every write, until their next gap."""
        batches, progress = self._batches, self._progress
        with closing(await HeldSnapshot.take(batches, self._table)) as snapshot:
            await self.until(snapshot)
        # A long commit may have put rows in place before the logs began, and show them later.
        progress.begin_phase(WAITING_FOR_WRITERS)
        interrupts, timeout = batches.owner.interrupts, self._lock_timeout_ms
        wait = partial(wait_for_lockers, batches.manager, 0, interrupts, progress, timeout)
        await batches.repeating(partial(wait, table_id=self._table.id))
        self.has_gap = False
        return await HeldSnapshot.take(batches, self._table)

    async def until(self, snapshot: HeldSnapshot) -> list[ShardedKey] | None:
        """Return the keys that were written up to a snapshot, in order; None after a gap."""
        await self._batches.repeating(partial(self._follow, snapshot))
        if self.has_gap:
            return None
        timestamp = snapshot.store.timestamp
        return sorted({(key, vshard) for key, vshard, at in self._writes if at <= timestamp})

    def forget(self, snapshot: HeldSnapshot) -> None:
        """Keep only the writes above a snapshot."""
        timestamp = snapshot.store.timestamp
        self._writes = [write for write in self._writes if write[2] > timestamp]

    async def _follow(self, snapshot: HeldSnapshot) -> None:
        versions = snapshot.store.versions(self._table)
        groups, cutover = versions.written_groups(self._table.home)
        if cutover > self._cutover:
            self._cutover, self.has_gap = cutover, True
        for group_id in groups:
            count = PAGE_ENTRIES
            while count == PAGE_ENTRIES:
                page = await versions.changes(group_id, self._places.get(group_id))
                self._writes += page.changes or ()
                self._places[group_id], count = page.place, len(page.changes or ())
                if page.changes is None or len(self._writes) > WRITES_MAX:
                    self._writes, self.has_gap = [], True


async def differences(
    old: HeldSnapshot, new: HeldSnapshot, keys: list[ShardedKey] | None
) -> AsyncIterator[RowDifference]:
    """Yield the rows that differ among some keys, or with None among all."""
    if keys is None:
        async for each in _compared(SnapshotScan(old), SnapshotScan(new)):
            yield each
        return
    for at in range(0, len(keys), LOOKED_UP_ROWS):
        some = keys[at : at + LOOKED_UP_ROWS]
        yield _difference(await old.present(some), await new.present(some))
        await new.batches.owner.checkpoint()


async def _compared(old: SnapshotScan, new: SnapshotScan) -> AsyncIterator[RowDifference]:
    olds, news = await old.next_items(), await new.next_items()
    while olds or news:
        last = min(items[-1][0] for items in (olds, news) if items)
        old_end, new_end = (bisect_right(items, last, key=itemgetter(0)) for items in (olds, news))
        if olds[:old_end] != news[:new_end]:
            yield _difference(olds[:old_end], news[:new_end])
        olds = olds[old_end:] or await old.next_items()
        news = news[new_end:] or await new.next_items()


def _difference(olds: list[Item], news: list[Item]) -> RowDifference:
    """Compare the payloads alone: a long value gets a new name when it changes."""
    before, after = set(olds), set(news)
    return RowDifference(sorted(before - after), sorted(after - before))
