"""The latest writes of a lane that nobody has read yet, in the order in which they came.

A DELETE writes its index entries and their locks in no order, and reads none of them before its
commit. Sorting such writes once costs a fraction of what keeping them searchable does.
"""

from __future__ import annotations

from functools import reduce
from operator import iadd, itemgetter
from typing import TYPE_CHECKING, Any, Final

from nodedb.storage.spill.runs import RunPage

if TYPE_CHECKING:
    from collections.abc import Sequence

PILE_BYTES: Final = 4 << 20
"""A pile of this size has at most 20,000 writes, and takes a few milliseconds to sort."""


class WritePile:
    """``count`` is the number of writes. ``byte_count`` estimates their size in memory."""

    __slots__ = ("_batches", "byte_count", "count")

    def __init__(self) -> None:
        self._batches: list[RunPage] = []
        """Unlike the pages of a run, these are in the order of their positions."""
        self.count = self.byte_count = 0

    @property
    def is_full(self) -> bool:
        """Tell whether it should become a segment."""
        return self.byte_count >= PILE_BYTES

    @property
    def bounds(self) -> tuple[int, int]:
        """The position of its first write, and the one after its last. It must not be empty."""
        return self._batches[0].positions[0], self._batches[-1].positions[-1] + 1

    def add(self, batch: RunPage) -> None:
        """Take writes at consecutive positions."""
        self._batches.append(batch)
        self.count += len(batch.keys)
        self.byte_count += batch.byte_count

    def in_order(self) -> RunPage:
        """Return all writes as one page. The sort is stable, so a key's writes keep their order."""
        keys, positions, values = (self._joined(field) for field in range(3))
        if len(keys) > 1:
            arrange = itemgetter(*sorted(range(len(keys)), key=keys.__getitem__))
            return RunPage(arrange(keys), arrange(positions), arrange(values), self.byte_count)
        return RunPage(tuple(keys), tuple(positions), tuple(values), self.byte_count)

    def _joined(self, field: int) -> Sequence[Any]:
        joined: list[Any] = reduce(iadd, map(itemgetter(field), self._batches), [])
        return joined

    def cut(self, limit: int) -> None:
        """Take back the writes at positions from ``limit`` on."""
        while self._batches and (last := self._batches[-1]).positions[-1] >= limit:
            kept = last.part(0, max(limit - last.positions[0], 0))
            self._batches[-1:] = [kept] if kept.keys else []
            self.count -= len(last.keys) - len(kept.keys)
            self.byte_count -= last.byte_count - kept.byte_count
