"""A dictionary that goes on in temporary files, for what a write has to look up row by row.

Entries that do not fit are written as a run in the order of their hashes, and runs of like size are
merged. A look-up reads one small block of each run. Of each block 16 bytes stay in memory.
"""

from __future__ import annotations

from array import array
from bisect import bisect_left
from heapq import merge
from itertools import islice
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final

from sql.executor.node import HASH_ENTRY_BYTES, RowMeter, row_bytes
from sql.executor.spilling.external_sort import BY_NUMBER
from sql.executor.spilling.ordering import sorted_positions
from sql.executor.spilling.spill import OverflowingFile, SpillFile

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.functions.context import ExecutionContext

    _Entry = tuple[int, Any, Any]
    """A key's hash, the key, and its value."""

_BLOCK_ENTRIES: Final = 32
_MAP_SHARE: Final = 8
"""A map holds at most this part of the query's memory."""
_FILTER_BYTES_MAX: Final = 4 << 20
_SAMPLE_ENTRIES: Final = 8


def entry_bytes(entries: dict[Any, Any]) -> int:
    """Estimate the bytes of one entry from the newest ones."""
    return HASH_ENTRY_BYTES + row_bytes(list(islice(reversed(entries.items()), _SAMPLE_ENTRIES)))


class _HashRun:
    """Entries in a file, by their hashes. Of two with one key the newer comes first."""

    def __init__(self, file: SpillFile, level: int) -> None:
        self.file = file
        self.level = level
        self._last_hashes = array("q")
        self._offsets = array("q", [0])

    def append(self, entries: list[_Entry]) -> None:
        self.file.write(tuple(zip(*entries, strict=True)))
        self._last_hashes.append(entries[-1][0])
        self._offsets.append(self.file.size)

    def _block(self, number: int) -> Any:
        return self.file.read((self._offsets[number], self._offsets[number + 1]))

    def __iter__(self) -> Iterator[_Entry]:
        for number in range(len(self._last_hashes)):
            yield from zip(*self._block(number), strict=True)

    def get(self, hashed: int, key: Any) -> Any:
        for number in range(bisect_left(self._last_hashes, hashed), len(self._last_hashes)):
            hashes, keys, values = self._block(number)
            if key in keys:
                return values[keys.index(key)]
            if hashes[-1] != hashed:
                break
        return None


class SpilledMap:
    """Its owner puts entries into ``recent``, and then calls ``make_room``. No value is None."""

    def __init__(self, context: ExecutionContext) -> None:
        self.recent: dict[Any, Any] = {}
        self._context = context
        self._meter = RowMeter(context)
        self._measured = 0
        self._runs: list[_HashRun] = []
        self._filter = bytearray()
        """Has a bit set for each hash on disk, which saves most reads for absent keys."""

    def get(self, key: Any) -> Any:
        """Return a key's value; None if it has none."""
        value = self.recent.get(key)
        if value is None and self._runs:
            hashed = hash(key)
            if self._filter[(hashed >> 3) % len(self._filter)] >> (hashed & 7) & 1:
                for run in reversed(self._runs):
                    if (value := run.get(hashed, key)) is not None:
                        break
        return value

    async def make_room(self) -> None:
        """Account for the new entries, or put all on disk."""
        count, memory = len(self.recent) - self._measured, self._context.memory
        if count < _BLOCK_ENTRIES:
            return
        more = count * entry_bytes(self.recent)
        total, share = self._meter.bytes + more, memory.limit_bytes // _MAP_SHARE
        if memory.new_file is not None and (total > share or memory.is_short_for(total)):
            self._filter = self._filter or bytearray(min(share // 4, _FILTER_BYTES_MAX))
            await self._spill()
        else:
            self._meter.add_bytes(more)
        self._measured = len(self.recent)
        await self._context.checkpoint()

    def _sorted_recent(self) -> Iterator[_Entry]:
        keys, bits = list(self.recent), self._filter
        hashes = list(zip(map(hash, keys), strict=True))
        for at in sorted_positions(hashes, BY_NUMBER):
            (hashed,), key = hashes[at], keys[at]
            bits[(hashed >> 3) % len(bits)] |= 1 << (hashed & 7)
            yield hashed, key, self.recent[key]

    async def _spill(self) -> None:
        merged = [run for level, run in enumerate(reversed(self._runs)) if run.level == level]
        run = _HashRun(OverflowingFile(self._context.memory, may_exceed_limit=True), len(merged))
        self._runs.append(run)
        entries = iter(merge(self._sorted_recent(), *merged, key=itemgetter(0)))
        while block := list(islice(entries, _BLOCK_ENTRIES)):
            run.append(block)
            await self._context.checkpoint()
        for each in merged:
            each.file.close()
            self._runs.remove(each)
        self._meter.release(self.recent)
        self.recent = {}

    def close(self) -> None:
        """Give everything back; idempotent."""
        self._meter.release(self.recent)
        self.recent = {}
        while self._runs:
            self._runs.pop().file.close()
