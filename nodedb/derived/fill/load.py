"""Loads rows, or only their index entries, into storage that is empty.

Rows are written at once for as long as they come in the order of their keys. All other keys are
sorted first, so the engine writes each page once, and a duplicate stands beside its twin (PROTOCOL
rule 136).
"""

from __future__ import annotations

from bisect import bisect_right
from functools import partial
from itertools import compress, count
from operator import eq, lt
from typing import TYPE_CHECKING

from nodedb.derived.fill.entries import entries_of
from nodedb.derived.fill.snapshot import stored_rows
from nodedb.derived.fill.sorted_keys import KeySorter
from nodedb.kv.keys import PREFIX
from nodedb.storage.codecs.long_values import NAME_BYTES
from nodedb.txn.buffer.large_buffer import KeyBatch
from nodedb.txn.encoding.table_codec import codec_of, index_values
from nodedb.txn.encoding.violations import entry_violation, primary_violation
from nodedb.txn.rows.row_ids import fetch_rowids, with_rowids
from nodedb.txn.rows.writes.long_writes import ChunkWrites, has_long_values

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.derived.fill.batches import FillBatches
    from nodedb.derived.fill.progress import BuildCounters
    from nodedb.derived.fill.snapshot import HeldSnapshot
    from nodedb.txn.rows.store import StatementStore
    from sql.errors import UniqueViolation
    from sql.executor.store import TableAccess
    from sql.types.base import Row


async def with_keys(batches: FillBatches, rows: Sequence[Row]) -> Sequence[Row]:
    """Give new row ids to rows that need them."""
    codec = codec_of(batches.table)
    if codec.rowid_position < 0 or rows[0][codec.rowid_position] is not None:
        return rows
    return await batches.run(lambda store: with_rowids(store, codec, rows))


class StorageLoad:
    """One load, which has to be closed."""

    def __init__(self, batches: FillBatches, access: TableAccess, progress: BuildCounters) -> None:
        self._batches = batches
        self._access = access
        self._progress = progress
        self._codec = codec_of(access.table)
        self._sorted = KeySorter(batches)
        self._last_row = b""
        """The highest key that was written without being sorted."""
        self._is_ascending = True

    def close(self) -> None:
        """Give its temporary files back."""
        self._sorted.close()

    async def add_rows(self, rows: Sequence[Row]) -> KeyBatch:
        """Take rows with their long values and entries, and return them as they are stored."""
        codec, rows = self._codec, await with_keys(self._batches, rows)
        keys = codec.keys_of(rows)
        payloads = codec.payloads_of(await self._with_references(rows))
        batch = KeyBatch(keys, payloads, codec.vshards_of(keys, rows))
        self._is_ascending &= all(map(lt, (self._last_row, *keys), keys))
        if self._is_ascending:
            await self._batches.put(batch)
            self._last_row = keys[-1]
        else:
            await self._sorted.add(batch)
        await self.add_entries(keys, rows)
        return batch

    async def add_entries(self, keys: Sequence[bytes], rows: Sequence[Row]) -> None:
        """Take only the index entries of rows."""
        for batch in entries_of(self._access, keys, rows):
            await self._sorted.add(batch)
        self._progress.row_count += len(rows)

    async def _with_references(self, rows: Sequence[Row]) -> Sequence[Row]:
        """Commit the long values of rows, and return the rows as they are stored."""
        if not has_long_values(self._codec, rows):
            return rows
        stored: list[Row] = []

        async def write(store: StatementStore) -> bytes:
            chunks = ChunkWrites(store, self._codec, partial(_new_name, store))
            stored[:] = [await chunks.come(row) for row in rows]
            return store.buffer.undo[0]

        await self._batches.commit(write)
        return stored

    async def finish(self, source: HeldSnapshot | None = None) -> None:
        """Write what was sorted. Raises UniqueViolation (23505).

        ``source`` has the rows, if only their entries were added.
        """
        last = b""
        async for keys, payloads, vshards in self._sorted.in_order():
            at = await self._first_duplicate(last, keys, vshards)
            await self._batches.put(KeyBatch(keys[:at], payloads[:at], vshards[:at]))
            if at is not None:
                describe = partial(self._violation, keys[at], payloads[at])
                raise await (describe(source.store) if source else self._batches.run(describe))
            last = keys[-1]
            self._progress.key_count += len(keys)

    async def _first_duplicate(
        self, last: bytes, keys: Sequence[bytes], vshards: Sequence[int]
    ) -> int | None:
        found = [*compress(count(), map(eq, (last, *keys), keys))]
        if end := bisect_right(keys, self._last_row):
            places = list(zip(keys[:end], vshards[:end], strict=True))
            stored = await self._batches.run(lambda store: stored_rows(store, places))
            found += [keys.index(key) for key, _ in stored[:1]]
        return min(found, default=None)

    async def _violation(
        self, key: bytes, payload: bytes, store: StatementStore
    ) -> UniqueViolation:
        codec = self._codec
        if key.startswith(codec.rows.prefix):
            return primary_violation(codec, codec.clustering_of(codec.decode_unfetched(payload)))
        index = codec.index_by_id[PREFIX.unpack_from(key)[1]]
        (row,) = await store.get_many(codec.table, [codec.decode_clustering(payload)])
        assert row is not None, "rows are written before entries"
        values = index_values(index, dict(self._access.makers), row)
        assert values is not None, "the row has an entry"
        return entry_violation(codec, index, values)


async def _new_name(store: StatementStore, _key: bytes, _position: int) -> bytes:
    return (await fetch_rowids(store, 1)).to_bytes(NAME_BYTES, "big")
