"""The outcomes of a client's numbered writes. A write succeeded unless it is noted here.

Needs memory only for those that failed, so that a run may last for days.
"""

from __future__ import annotations

from itertools import pairwise
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from nodedb.cli.workload.failure import Failed


class Ledger:
    """The writes 1 to ``last`` of one client."""

    def __init__(self) -> None:
        self.last = 0
        self._absent: set[int] = set()
        self._unknown: set[int] = set()

    def next(self) -> int:
        """Begin a write and return its number."""
        self.last += 1
        return self.last

    def refuse(self, number: int) -> None:
        """Note that a write was not done."""
        self._absent.add(number)

    def fail(self, number: int, failed: Failed) -> None:
        """Note that a write was not acknowledged."""
        (self._unknown if failed.may_be_done else self._absent).add(number)

    def was_done(self, number: int) -> bool:
        """Tell whether a write was acknowledged."""
        return 0 < number <= self.last and number not in self._absent | self._unknown

    def contradictions(self, first: int, end: int, found: Sequence[int]) -> Iterator[str]:
        """Yield what is wrong with the writes found of ``[first, end)``, which are in order."""
        there = set(found)
        for number in range(first, end):
            if number in self._absent:
                if number in there:
                    yield f"{number} was refused, but is there"
            elif number not in there and number not in self._unknown:
                yield f"{number} was acknowledged, but is lost"
        if len(there) != len(found):
            twice = {a for a, b in pairwise(found) if a == b}
            yield from (f"{number} was done more than once" for number in sorted(twice))
