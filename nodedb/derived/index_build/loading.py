"""Gives a large table's index its entries by a fill, and then repairs those of changed rows.

The entries of one snapshot are loaded under an index id that no writer knows. Once the index has
that id, and all writers remove entries, no further entry can become stale; the stale ones are then
removed. Once all writers make entries too, the missing ones are added (PROTOCOL rule 141).
"""

from __future__ import annotations

from contextlib import ExitStack, closing
from typing import TYPE_CHECKING

from nodedb.derived.fill.changes import WrittenKeys, differences
from nodedb.derived.fill.entries import entries_of
from nodedb.derived.fill.load import StorageLoad
from nodedb.derived.fill.progress import LOADING_TREE, SCANNING_TABLE
from nodedb.derived.fill.snapshot import HeldSnapshot, SnapshotScan
from nodedb.derived.index_build.backfill import BackfillBatch, Contended, places_of
from nodedb.kv.locks.table import ROW_SHARE_LOCK, ROW_UPDATE
from nodedb.txn.encoding.table_codec import codec_of

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.derived.fill.batches import FillBatches
    from nodedb.derived.fill.progress import BuildCounters
    from nodedb.txn.rows.cursors.routed_keys import ShardedKey
    from nodedb.txn.rows.store import StatementStore
    from sql.executor.store import TableAccess


class IndexLoad:
    """``access`` is the table with only the index, under its new id. It has to be closed."""

    _loaded: HeldSnapshot

    def __init__(
        self, batches: FillBatches, access: TableAccess, progress: BuildCounters, timeout_ms: int
    ) -> None:
        self._batches = batches
        self._access = access
        self._progress = progress
        self._codec = codec_of(access.table)
        (self._index,) = self._codec.indexes
        self._written = WrittenKeys(batches, access.table, progress, timeout_ms)
        self._had_gap = False
        """The logs have lost writes while no writer knew of the entries."""
        self._held = ExitStack()
        changes, prefix = batches.manager.group.changes, self._codec.rows.prefix
        if prefix not in changes.logs:
            self._held.callback(changes.end, prefix)

    def close(self) -> None:
        """Give up its snapshot, and the change log that it has begun in this process."""
        self._held.close()

    async def load(self) -> None:
        """Write the entries of one snapshot. Raises 23505, and what the expressions raise."""
        snapshot = self._loaded = self._held.enter_context(closing(await self._written.begin()))
        columns = None if self._index.columns is None else frozenset(self._index.positions)
        scan = SnapshotScan(snapshot)
        self._progress.begin_phase(SCANNING_TABLE)
        with closing(StorageLoad(self._batches, self._access, self._progress)) as load:
            while items := await scan.next_items():
                async for keys, rows in snapshot.decoded(items, columns):
                    await load.add_entries(keys, rows)
            self._progress.begin_phase(LOADING_TREE)
            await load.finish(snapshot)
        with closing(await self._newest()) as newest:
            self._had_gap = await self._written.until(newest) is None
        if self._had_gap:
            (await self._written.begin()).close()

    async def _newest(self) -> HeldSnapshot:
        return await HeldSnapshot.take(self._batches, self._access.table)

    async def repair_stale(self, repair: Callable[[list[ShardedKey]], Awaitable[None]]) -> None:
        """Hand over the rows that are no longer as they were loaded."""
        with closing(await self._newest()) as newest:
            written = await self._written.until(newest)
            among = None if self._had_gap else written
            async for gone, _ in differences(self._loaded, newest, among):
                await repair(places_of(self._codec, gone))

    async def remove_loaded(self, store: StatementStore, places: list[ShardedKey]) -> BackfillBatch:
        """Buffer the removal of the loaded entries of rows, up to the first that is locked."""
        store.codec_of(self._access.table)
        count = await store.locker.lock_free(places, ROW_SHARE_LOCK)
        gone: list[ShardedKey] = []
        async for keys, rows in self._loaded.decoded(await self._loaded.present(places[:count])):
            for entries in entries_of(self._access, keys, rows):
                gone += zip(entries.keys, entries.vshards, strict=True)
        if self._index.is_unique and (at := await store.locker.lock_free(gone, ROW_UPDATE)) < len(
            gone
        ):
            return BackfillBatch(0, Contended(gone[at][0], ROW_UPDATE))
        for key, vshard in gone:
            store.buffer.put(key, b"", vshard)
        contended = Contended(places[count][0], ROW_SHARE_LOCK) if count < len(places) else None
        return BackfillBatch(count, contended)

    async def repair_missing(self, repair: Callable[[list[ShardedKey]], Awaitable[None]]) -> bool:
        """Hand over the rows that may lack entries. Returns False if any row may.

        Snapshots cannot tell: a row that was changed and changed back has lost its entry.
        """
        with closing(await self._newest()) as newest:
            if (written := await self._written.until(newest)) is None:
                return False
            await repair(written)
            async for _, come in differences(self._loaded, newest, None if self._had_gap else []):
                await repair(places_of(self._codec, come))
        return True
