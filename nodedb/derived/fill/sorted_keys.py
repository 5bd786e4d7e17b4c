"""Sorts more keys than fit in memory, and keeps those that come twice.

A key with its payload and vshard is one string, a *record*. Records sort as their keys do, because
no key is the prefix of another. They are sorted in runs that fit the CPU's cache, which
``sql.executor.spilling.external_sort`` merges as it does a query's.
"""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Any, Final

from nodedb.derived.fill.batches import BATCH_KEYS
from nodedb.storage.files.extent_file import ExtentFile
from nodedb.storage.spill.space import packed, unpacked
from nodedb.txn.buffer.large_buffer import KeyBatch
from sql.executor.spilling.external_sort import ExternalSort

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterable, Iterator, Sequence

    from nodedb.derived.fill.batches import FillBatches
    from nodedb.storage.spill.space import SpillSpace
    from sql.functions.context import Extent

RUN_RECORDS: Final = 16_384
RUN_BYTES: Final = 2 << 20
MERGED_RUNS_MAX: Final = 128
"""A run has as many blocks, so that a merge holds about as much as one run."""
_TAIL: Final = struct.Struct(">IH")
"""The length of a record's key, and its vshard."""


class KeySorter:
    """The keys of one load. It has to be closed."""

    def __init__(self, batches: FillBatches) -> None:
        self._batches = batches
        self._blocks = _RecordBlocks(batches.manager.spill)
        self._sort = ExternalSort(self._blocks, batches.owner.checkpoint, MERGED_RUNS_MAX)
        self._run: list[bytes] = []
        self._run_bytes = 0

    def close(self) -> None:
        """Give memory and disk back."""
        self._batches.manager.disposal.add(self._blocks.emptying())

    async def add(self, batch: KeyBatch) -> None:
        """Take keys in any order. Raises DiskFull (53100)."""
        tails = map(_TAIL.pack, map(len, batch.keys), batch.vshards)
        records = sorted(map(b"".join, zip(batch.keys, batch.payloads, tails, strict=True)))
        self._run += records
        self._run_bytes += sum(map(len, records))
        if len(self._run) >= RUN_RECORDS or self._run_bytes >= RUN_BYTES:
            await self._end_run()
        else:
            await self._batches.owner.checkpoint()

    async def _end_run(self) -> None:
        run, self._run, self._run_bytes = sorted(self._run), [], 0
        await self._sort.add([run])

    async def in_order(self) -> AsyncIterator[KeyBatch]:
        """Yield all keys, at most as many at a time as one transaction takes."""
        await self._end_run()
        await self._sort.finish()
        records: list[bytes] = []
        for chunk in self._sort.in_order():
            await self._batches.owner.checkpoint()
            records += chunk
            while len(records) >= BATCH_KEYS or sum(map(len, records)) >= RUN_BYTES:
                yield _taken_apart(records[:BATCH_KEYS])
                del records[:BATCH_KEYS]
        if records:
            yield _taken_apart(records)


class _RecordBlocks:
    """The sort's ``BlockFile``. Blocks stay in memory while they fit its share of the space.

    Such a block is known by a negative start, which is its place in ``_kept`` inverted.
    """

    def __init__(self, space: SpillSpace) -> None:
        self._space = space
        self._file = ExtentFile(space.files)
        self._kept: list[Any] = []
        """Their bytes. The first ``_moved`` have gone to the file after all, and are extents."""
        self._moved = self._kept_bytes = 0

    def block_length(self, items: Sequence[bytes]) -> int:
        fitting = RUN_BYTES * len(items) // max(sum(map(len, items)), 1)
        return max(min(fitting, RUN_RECORDS) // MERGED_RUNS_MAX, 1)

    def write(self, items: list[bytes]) -> Extent:
        data, share = packed(items), self._space.share_of(self)
        if self._kept_bytes + len(data) <= share:
            self._kept.append(data)
            self._kept_bytes += len(data)
            return ~(len(self._kept) - 1), 0
        if self._kept_bytes > share:  # Others have come to share the memory.
            oldest = self._kept[self._moved]
            self._kept[self._moved] = self._file.write(oldest)
            self._moved += 1
            self._kept_bytes -= len(oldest)
        return self._file.write(data)

    def read(self, block: Extent) -> Any:
        found = self._kept[~block[0]] if block[0] < 0 else block
        return unpacked(found if isinstance(found, bytes) else self._file.read(*found))

    def free(self, blocks: Iterable[Extent]) -> None:
        self._file.free(block for block in blocks if block[0] >= 0)

    def emptying(self) -> Iterator[None]:
        self._space.leave(self)
        self._kept = []
        return self._file.shrinking()


def _taken_apart(records: list[bytes]) -> KeyBatch:
    keys, payloads, vshards = [], [], []
    unpack, end = _TAIL.unpack_from, -_TAIL.size
    for record in records:
        length, vshard = unpack(record, end)
        keys.append(record[:length])
        payloads.append(record[length:end])
        vshards.append(vshard)
    return KeyBatch(keys, payloads, vshards)
