"""What an owner holds, in the order in which it took it. A savepoint is a position in that order.

That is a list until the owner has ``BULK_KEYS`` locks. A ``LongHeld`` then takes the list's place,
with the same length, so that earlier savepoints stay valid. It only counts the row locks, which
move to a map that can spill: ``nodedb.kv.locks.spilled`` in a lock table, and
``nodedb.txn.groups.spilled_keys`` at a cluster's coordinator.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Hashable, Iterable, Iterator
from dataclasses import dataclass
from typing import Final, TypeAlias

BULK_KEYS: Final = 8192


@dataclass(frozen=True, slots=True)
class RowsAfter:
    """Stands for the row locks of a ``LongHeld`` that came after the first ``count``."""

    count: int


class LongHeld:
    """The ``entries`` that are no rows, and between them ``row_count`` changes of row locks."""

    __slots__ = ("_rows_before", "entries", "row_count")

    def __init__(self) -> None:
        self.entries: list[Hashable] = []
        self._rows_before: list[int] = []
        self.row_count = 0

    def __len__(self) -> int:
        """Return the position of the next lock."""
        return len(self.entries) + self.row_count

    def __iter__(self) -> Iterator[Hashable]:
        """Yield the entries, and one ``RowsAfter`` for all rows."""
        return iter(self[0:])

    def __getitem__(self, tail: slice) -> list[Hashable]:
        """Return what was taken from a position on. The rows come last, as one ``RowsAfter``."""
        at, row_count = self._split(tail)
        return self.entries[at:] + ([RowsAfter(row_count)] if row_count < self.row_count else [])

    def __delitem__(self, tail: slice) -> None:
        """Forget what was taken from a position on."""
        at, self.row_count = self._split(tail)
        del self.entries[at:], self._rows_before[at:]

    def append(self, entry: Hashable) -> None:
        """Add an entry that stays in memory."""
        self.entries.append(entry)
        self._rows_before.append(self.row_count)

    def extend(self, entries: Iterable[Hashable]) -> None:
        """Do as ``append`` for each."""
        for entry in entries:
            self.append(entry)

    def pop(self, at: int) -> None:
        """Remove one of ``entries``."""
        del self.entries[at], self._rows_before[at]

    def rows_below(self, mark: int) -> int:
        """Return how many changes of row locks come before a position."""
        return self._split(slice(mark, None))[1]

    def _split(self, tail: slice) -> tuple[int, int]:
        """Return how many entries, and how many rows, come before a tail."""
        assert tail.stop is None
        before = self._rows_before
        at = bisect_left(range(len(before)), tail.start, key=lambda each: each + before[each])
        return at, min(tail.start - at, self.row_count)


Held: TypeAlias = list[Hashable] | LongHeld


def has_rows(held: Held) -> bool:
    """Tell whether an owner has locked a row."""
    return any(isinstance(entry, bytes | RowsAfter) for entry in held)
