"""An immutable set of ids in their order, of which changed copies are cheap."""

from __future__ import annotations

from bisect import bisect_left
from itertools import chain
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterator

RUN_IDS: Final = 256
"""Ids that differ by less may share a run. A change copies its own run and the list of runs."""


class IdSet:
    """Sorted runs of ids, which a changed copy shares but for one."""

    __slots__ = ("_count", "_runs")

    def __init__(self, runs: dict[int, tuple[int, ...]], count: int) -> None:
        self._count = count
        self._runs = runs

    def __iter__(self) -> Iterator[int]:
        """Yield the ids in ascending order."""
        return chain.from_iterable(map(self._runs.__getitem__, sorted(self._runs)))

    def __len__(self) -> int:
        """Return the number of ids."""
        return self._count

    def adding(self, number: int) -> IdSet:
        """Return the set with an id that it lacks."""
        place = number // RUN_IDS
        run = self._runs.get(place, ())
        at = bisect_left(run, number)
        return IdSet(self._runs | {place: (*run[:at], number, *run[at:])}, self._count + 1)

    def removing(self, number: int) -> IdSet | None:
        """Return the set without an id that it has; None in place of an empty one."""
        place, runs = number // RUN_IDS, self._runs.copy()
        run = runs.pop(place)
        at = run.index(number)
        if len(run) > 1:
            runs[place] = run[:at] + run[at + 1 :]
        return IdSet(runs, self._count - 1) if runs else None


NO_IDS: Final = IdSet({}, 0)
