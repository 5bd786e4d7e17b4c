"""Copies a table into a new storage while writers go on, who know nothing of it.

The copy is loaded from one snapshot. Each *round* then takes it to a later one: it deletes the old
form of every row that differs, and only then inserts the new forms. So two rows never want one
unique key unless they have it at the same time (PROTOCOL rule 108).
"""

from __future__ import annotations

from contextlib import ExitStack, closing, nullcontext
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.derived.fill.batches import BATCH_KEYS
from nodedb.derived.fill.changes import WrittenKeys, differences
from nodedb.derived.fill.load import StorageLoad, with_keys
from nodedb.derived.fill.moved_keys import MovedKeys
from nodedb.derived.fill.progress import CATCHING_UP, COPYING, WRITING_SORTED
from nodedb.derived.fill.snapshot import HeldSnapshot, SnapshotScan
from nodedb.storage.codecs.long_values import MARK
from nodedb.txn.encoding.table_codec import codec_of

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence
    from contextlib import AbstractContextManager

    from nodedb.derived.fill.batches import FillBatches
    from nodedb.derived.fill.progress import BuildCounters
    from nodedb.kv.group import Item
    from nodedb.txn.rows.cursors.routed_keys import ShardedKey
    from nodedb.txn.rows.store import StatementStore
    from sql.catalog.descriptor import Table
    from sql.executor.store import TableAccess
    from sql.types.base import Row

NEAR_KEYS: Final = 256
"""After a round of at most so many written rows, it is worth locking the table."""
LOCKED_KEYS_MAX: Final = 1024
"""No more rows are copied while writers wait."""
STALLS_MAX: Final = 4
"""After so many rounds that were no shorter than an earlier one, the writers count as faster."""
TOKENS_GUESSED: Final = 16
"""How many entries a row is taken to have in an inverted index."""


async def _unchanged(rows: list[Row]) -> Sequence[Row]:
    return rows


class CopyTarget(NamedTuple):
    """The new table, how it gets its rows, and the context in which its indexes are computed."""

    access: TableAccess
    convert: Callable[[list[Row]], Awaitable[Sequence[Row]]] = _unchanged
    as_owner: Callable[[], AbstractContextManager[None]] = nullcontext


class OnlineCopy:
    """One copy, whose owner holds SHARE UPDATE EXCLUSIVE on the table. It has to be closed."""

    def __init__(
        self,
        batches: FillBatches,
        source: Table,
        target: CopyTarget,
        progress: BuildCounters,
        lock_timeout_ms: int = 0,
    ) -> None:
        self.row_count = 0
        self._batches = batches
        self._source = source
        self._target = target
        self._progress = progress
        self._codec = codec_of(target.access.table)
        self._written = WrittenKeys(batches, source, progress, lock_timeout_ms)
        self._moved = MovedKeys(batches)
        self._copied: HeldSnapshot | None = None
        """The snapshot whose rows the new storage has."""
        entry_counts = (TOKENS_GUESSED if each.tokens else 1 for each in self._codec.indexes)
        self._batch_rows = max(BATCH_KEYS // (1 + sum(entry_counts)), 1)

    def close(self) -> None:
        """Give up its snapshot and its temporary files."""
        self._moved.close()
        if self._copied is not None:
            self._copied.close()

    async def load(self) -> None:
        """Copy the first snapshot, unless that is done."""
        if self._copied is None:
            self._copied = await self._written.begin()
            await self._load(self._copied)

    async def approach(self, *, may_give_up: bool = False) -> bool:
        """Copy until only a few written rows are left. Returns False if it has given that up."""
        await self.load()
        shortest, stall_count = inf, 0
        while not (may_give_up and stall_count >= STALLS_MAX):
            self._progress.begin_phase(CATCHING_UP)
            count = await self._follow_logs()
            if count is None:
                newer = await self._written.begin()
                self._progress.begin_phase(CATCHING_UP)
                await self._advance(newer, None)
            elif count <= NEAR_KEYS:
                return True
            if count is not None and count < shortest:
                shortest = count
            else:
                stall_count += 1
        return False

    @property
    def has_gap(self) -> bool:
        """Whether the next round is known to need a read of all rows."""
        return self._written.has_gap

    async def follow(self) -> None:
        """Make one round, unless that would need a wait for writers and a read of all rows."""
        await self._follow_logs()

    async def finish(self, *, may_take_long: bool = False) -> bool:
        """Copy the rest, with all writers locked out. Returns False if that would take too long."""
        if not may_take_long:
            return await self._follow_logs(LOCKED_KEYS_MAX) is not None
        if await self._follow_logs() is None:
            await self._advance(await HeldSnapshot.take(self._batches, self._source), None)
        return True

    async def _load(self, snapshot: HeldSnapshot) -> None:
        target, scan = self._target, SnapshotScan(snapshot)
        self._progress.begin_phase(COPYING)
        with closing(StorageLoad(self._batches, target.access, self._progress)) as load:
            while items := await scan.next_items():
                async for keys, rows in snapshot.decoded(items):
                    converted = await target.convert(rows)
                    with target.as_owner():
                        stored = await load.add_rows(converted)
                    self._moved.note(keys, stored.keys, stored.vshards)
                self.row_count += len(items)
            self._progress.begin_phase(WRITING_SORTED)
            with target.as_owner():
                await load.finish()

    async def _follow_logs(self, count_max: int | None = None) -> int | None:
        """Make a round, and return how many keys the logs have named; None if none was made."""
        with ExitStack() as unused:
            newer = await HeldSnapshot.take(self._batches, self._source)
            unused.callback(newer.close)
            keys = await self._written.until(newer)
            if keys is None or (count_max is not None and len(keys) > count_max):
                return None
            unused.pop_all()
        await self._advance(newer, keys)
        return len(keys)

    async def _advance(self, newer: HeldSnapshot, keys: list[ShardedKey] | None) -> None:
        older, self._copied = self._copied, newer
        assert older is not None
        with closing(older):
            async for gone, _ in differences(older, newer, keys):
                await self._remove(gone)
            async for _, come in differences(older, newer, keys):
                await self._add(newer, come)
        self._written.forget(newer)

    async def _remove(self, items: list[Item]) -> None:
        for at in range(0, len(items), self._batch_rows):
            places = [self._moved.place_of(key) for key, _ in items[at : at + self._batch_rows]]
            with self._target.as_owner():
                await self._batches.follow(partial(self._delete, places))
        self.row_count -= len(items)

    async def _add(self, snapshot: HeldSnapshot, items: list[Item]) -> None:
        for at in range(0, len(items), self._batch_rows):
            async for keys, rows in snapshot.decoded(items[at : at + self._batch_rows]):
                converted = await with_keys(self._batches, await self._target.convert(rows))
                with self._target.as_owner():
                    await self._batches.follow(partial(self._insert, converted))
                news = self._codec.keys_of(converted)
                self._moved.note(keys, news, self._codec.vshards_of(news, converted))
        self.row_count += len(items)
        self._progress.key_count += len(items)

    async def _delete(self, places: list[ShardedKey], store: StatementStore) -> bytes:
        """Delete as any writer does, which takes care of entries and long values."""
        codec, access = self._codec, self._target.access
        keys = [key for key, _ in places]
        await self._batches.lock(store, places)
        self._leave_uncounted(store, "delete", len(keys))
        short = []
        for payload in store.locker.locked_payloads(keys):
            assert payload, "the copy has every row of its snapshot"
            row = codec.decode_unfetched(payload)
            if MARK not in payload:
                short.append(row)
            elif (whole := await store.fetch_newest(codec, row)) is not None:
                await store.delete(access, [whole])
        if short:
            await store.delete(access, short)
        store.buffer.moves.clear()  # No statement waits to learn where these rows went.
        return keys[0]

    async def _insert(self, rows: Sequence[Row], store: StatementStore) -> bytes:
        self._leave_uncounted(store, "insert", len(rows))
        await store.insert(self._target.access, rows)
        return self._codec.key_of(rows[0])

    def _leave_uncounted(self, store: StatementStore, kind: str, count: int) -> None:
        """Offset the count of the next writes, or the planner and ANALYZE would see a change."""
        store.count_written(self._codec.table, kind, -count)
