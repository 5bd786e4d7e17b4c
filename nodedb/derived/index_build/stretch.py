"""Names the rows of a stretch of a table, for a build that has to look at every row.

Entries that come in the order of the rows lie all over the index, so each commit of the engine
would write most of its pages again. Where it pays, a stretch therefore sorts its rows by their
entries. The build still locks and reads each row again when it writes the entry.
"""

from __future__ import annotations

from contextlib import closing
from typing import TYPE_CHECKING, Final

from nodedb.derived.fill.sorted_keys import KeySorter
from nodedb.derived.index_build.backfill import next_rows, places_of
from nodedb.storage.codecs.long_values import HasLongValues
from nodedb.txn.buffer.large_buffer import KeyBatch
from nodedb.txn.encoding.table_codec import codec_of
from nodedb.txn.rows.cursors.scan import BATCH_BYTES

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.derived.fill.batches import FillBatches
    from nodedb.txn.rows.cursors.routed_keys import ShardedKey
    from nodedb.txn.rows.store import StatementStore

    RowsTaker = Callable[[list[ShardedKey]], Awaitable[None]]

PAGE_ROWS: Final = 512
"""So many rows are read at a time."""
UNORDERED_ROWS: Final = 4096
"""The length of a stretch that is not sorted. The first never is: its entries are on few pages."""
ORDERED_ROWS: Final = 2 << 20
"""The length of a sorted stretch, which is what a crash may cost."""


class TableStretch:
    """Rows from a key on. ``position`` is the key behind those read, None at the table's end."""

    def __init__(self, batches: FillBatches, index_id: int, position: bytes) -> None:
        self.position: bytes | None = position
        self.row_count = 0
        self._batches = batches
        self._codec = codec_of(batches.table)
        self._index = self._codec.index_by_id[index_id]
        self._widest = 1
        """The most bytes that the rows of a page have had on average."""

    async def hand_over(self, take: RowsTaker, *, is_first: bool) -> None:
        """Call ``take`` for all its rows, with as many at a time as fit into memory."""
        # A row's tokens lie all over an inverted index in any order. An expression would be
        # computed twice, and of rows that are gone.
        if is_first or self._index.tokens is not None or self._index.columns is None:
            await self._in_row_order(take)
        else:
            await self._in_index_order(take)

    async def _in_row_order(self, take: RowsTaker) -> None:
        while self.position is not None and self.row_count < UNORDERED_ROWS:
            places, self.position = await self._batches.run(self._read_places)
            self.row_count += len(places)
            await take(places)

    async def _read_places(self, store: StatementStore) -> tuple[list[ShardedKey], bytes | None]:
        assert self.position is not None
        items, following = await next_rows(store, self._codec, self.position, PAGE_ROWS)
        return places_of(self._codec, items), following

    async def _in_index_order(self, take: RowsTaker) -> None:
        with closing(KeySorter(self._batches)) as sorter:
            while self.position is not None and self.row_count < ORDERED_ROWS:
                page, self.position = await self._batches.run(self._read_entries)
                self.row_count += len(page.keys)
                await sorter.add(page)
            limit = max(1, BATCH_BYTES // self._widest)
            async for _, row_keys, vshards in sorter.in_order():
                places = list(zip(row_keys, vshards, strict=True))
                for at in range(0, len(places), limit):
                    await take(places[at : at + limit])

    async def _read_entries(self, store: StatementStore) -> tuple[KeyBatch, bytes | None]:
        """Return the next rows' entries, each with its row's key and vshard."""
        assert self.position is not None
        codec, index = self._codec, self._index
        items, following = await next_rows(store, codec, self.position, 2 * PAGE_ROWS)
        if not items:
            return KeyBatch((), (), ()), following
        keys, payloads = [key for key, _ in items], [payload for _, payload in items]
        self._widest = max(self._widest, sum(map(len, payloads)) // len(payloads))
        try:
            rows = codec.batch_decoder(frozenset(index.positions))(payloads, 0)
        except HasLongValues as long:
            rows = await store.fetching(codec.table, long.rows).all()
        entries = index.entries.keys_of(rows, index.positions)
        return KeyBatch(entries, keys, codec.vshards_of(keys, rows)), following
