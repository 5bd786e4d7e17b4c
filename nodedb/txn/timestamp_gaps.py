"""Timestamps that are kept free below that of a commit which is not decided yet (ADR 0096).

While a gap is open all timestamps come from it, so they fall behind the clock. For readers of the
past it is remembered when each was given.
"""

from __future__ import annotations

from array import array
from bisect import bisect_left
from typing import Final

from cluster.metadata.oracle import physical_ms

GAP_TIMESTAMPS: Final = 1 << 22
"""Those of 16 ms."""


class _Gap:
    """From ``first`` to ``last``, which is its owner's; the oracle had got to ``until`` at its end.

    ``given[n]`` is the highest that was given in the millisecond ``given_ms[n]`` of the oracle.
    """

    def __init__(self, first: int, last: int) -> None:
        self.first = self.newest = first
        self.last = last
        self.until = 0
        self.given_ms = array("Q")
        self.given = array("Q")


class TimestampGaps:
    """A node's; ``owner`` names the transaction whose gap is open, 0 for none."""

    def __init__(self) -> None:
        self.owner = 0
        self._gaps: list[_Gap] = []

    def open(self, owner: int, first: int, count: int) -> int:
        """Begin to give from so many timestamps of the oracle; returns the owner's."""
        assert not self.owner
        self.owner = owner
        self._gaps.append(_Gap(first, first + count - 1))
        return self._gaps[-1].last

    def take(self, fresh: int, count: int) -> int:
        """Return the first of some timestamps in place of fresh ones; these if the gap is full."""
        gap = self._gaps[-1]
        if gap.newest + count >= gap.last:
            self.close(fresh)
            return fresh
        gap.newest += count
        if gap.given_ms and gap.given_ms[-1] == physical_ms(fresh):
            gap.given[-1] = gap.newest
        else:
            gap.given_ms.append(physical_ms(fresh))
            gap.given.append(gap.newest)
        return gap.newest - count + 1

    def close(self, fresh: int) -> int:
        """End the open gap at a fresh timestamp; returns its owner's."""
        self.owner, self._gaps[-1].until = 0, fresh
        return self._gaps[-1].last

    def read_at(self, timestamp: int) -> int:
        """Return where to read what was committed before the millisecond of a timestamp."""
        for gap in reversed(self._gaps):
            if gap.first < timestamp and (not gap.until or timestamp < gap.until):
                count = bisect_left(gap.given_ms, physical_ms(timestamp))
                return gap.given[count - 1] if count else gap.first
        return timestamp

    def forget_below(self, timestamp: int) -> None:
        """Forget the gaps that ended where nobody can read any more; while none is open."""
        self._gaps = [gap for gap in self._gaps if gap.until >= timestamp]
