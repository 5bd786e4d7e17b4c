"""Sorts any number of keys in a fixed memory, and keeps those that come twice.

A key with its payload and vshard is one string, a *record*. Records sort as their keys do, because
no key is the prefix of another. They are sorted in runs that fit the CPU's cache, and cut into
pages, which a ``SpillingMap`` orders by their first keys. Whoever reads the pages in that order has
all records below the last of those keys, and holds at most one page of each run beyond it. Later
runs have shorter pages, so that this rest stays below a few runs however many there are.
"""

from __future__ import annotations

import struct
from bisect import bisect_left
from typing import TYPE_CHECKING, Final

from nodedb.derived.fill.batches import BATCH_KEYS
from nodedb.storage.key_codec import prefix_end
from nodedb.storage.spill.space import packed, unpacked
from nodedb.storage.spill.spilling_map import SpillingMap
from nodedb.txn.buffer.large_buffer import KeyBatch

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterator

    from nodedb.derived.fill.batches import FillBatches

RUN_RECORDS: Final = 16_384
RUN_BYTES: Final = 2 << 20
RUN_PAGES_MIN: Final = 64
_TAIL: Final = struct.Struct(">IH")
"""The length of a record's key, and its vshard."""
_NUMBER_BYTES: Final = 8


class KeySorter:
    """The keys of one load. It has to be closed."""

    def __init__(self, batches: FillBatches) -> None:
        self._batches = batches
        self._pages: SpillingMap[bytes] = SpillingMap(batches.manager.spill)
        self._run: list[bytes] = []
        self._run_bytes = self._run_count = 0

    def close(self) -> None:
        """Give memory and disk back."""
        self._batches.manager.disposal.add(self._pages.emptying())

    async def add(self, batch: KeyBatch) -> None:
        """Take keys in any order. Raises DiskFull (53100)."""
        tails = map(_TAIL.pack, map(len, batch.keys), batch.vshards)
        records = sorted(map(b"".join, zip(batch.keys, batch.payloads, tails, strict=True)))
        self._run += records
        self._run_bytes += sum(map(len, records))
        if len(self._run) >= RUN_RECORDS or self._run_bytes >= RUN_BYTES:
            self._end_run()
        await self._batches.owner.checkpoint()

    def _end_run(self) -> None:
        run, self._run, self._run_bytes = sorted(self._run), [], 0
        self._run_count += 1
        step = max(len(run) // (RUN_PAGES_MIN + self._run_count), 1)
        firsts = enumerate(_taken_apart(run[::step]).keys, self._pages.count)
        names = [key + number.to_bytes(_NUMBER_BYTES, "big") for number, key in firsts]
        pages = [packed(run[at : at + step]) for at in range(0, len(run), step)]
        for name, page in zip(names, pages, strict=True):
            self._pages.put(name, page, len(name) + len(page))
        if self._pages.refusal is not None:
            raise self._pages.refusal

    async def in_order(self) -> AsyncIterator[KeyBatch]:
        """Yield all keys, at most as many at a time as one transaction takes."""
        self._end_run()
        for records in self._merged():
            await self._batches.owner.checkpoint()
            for at in range(0, len(records), BATCH_KEYS):
                yield _taken_apart(records[at : at + BATCH_KEYS])

    def _merged(self) -> Iterator[list[bytes]]:
        held: list[bytes] = []
        left_count = byte_count = 0
        for names, pages in self._pages.batches():
            for name, page in zip(names, pages, strict=True):
                held += unpacked(page)
                byte_count += len(page)
                if 2 * (len(held) - left_count) >= RUN_RECORDS or byte_count >= RUN_BYTES:
                    held.sort()
                    # No later page has a lower key. Equal keys are taken, for they may be many.
                    end = bisect_left(held, prefix_end(name[:-_NUMBER_BYTES]))
                    end -= end % BATCH_KEYS if end > BATCH_KEYS else 0
                    yield held[:end]
                    del held[:end]
                    left_count, byte_count = len(held), 0
        yield sorted(held)


def _taken_apart(records: list[bytes]) -> KeyBatch:
    keys, payloads, vshards = [], [], []
    unpack, end = _TAIL.unpack_from, -_TAIL.size
    for record in records:
        length, vshard = unpack(record, end)
        keys.append(record[:length])
        payloads.append(record[length:end])
        vshards.append(vshard)
    return KeyBatch(keys, payloads, vshards)
