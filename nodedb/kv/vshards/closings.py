"""Decides when a move may close a busy vshard to new transactions (PROTOCOL rule 115).

A vshard that is never free of locks can move only if new transactions wait while the holders
finish. If a holder takes too long, they have waited in vain. So the vshard is not closed again
while that holder is there, nor before a rest that doubles each time.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

FIRST_SECONDS: Final = 0.3
LATER_SECONDS: Final = 1.0
"""How long the first closing of a vshard lasts at most, and how long the later ones do."""
REST_SECONDS_MIN: Final = 1.0
REST_SECONDS_MAX: Final = 64.0
FORGET_SECONDS: Final = 900.0


class _VainClosing(NamedTuple):
    at: float
    rest_seconds: float
    holders: set[int]


class VshardClosings:
    """The failed closings at one leader. ``lockers`` maps vshards to their lock holders' ids."""

    def __init__(self) -> None:
        self._failed: dict[int, _VainClosing] = {}

    def hopeless(self, lockers: Mapping[int, set[int]], now: float) -> set[int]:
        """Return the locked vshards that are to stay open for now."""
        self._failed = {v: f for v, f in self._failed.items() if now < f.at + FORGET_SECONDS}
        return {
            vshard
            for vshard, last in self._failed.items()
            if vshard in lockers
            if now < last.at + last.rest_seconds or not last.holders.isdisjoint(lockers[vshard])
        }

    def seconds_for(self, vshards: Iterable[int]) -> float:
        """Return how long some vshards may stay closed."""
        return LATER_SECONDS if all(v in self._failed for v in vshards) else FIRST_SECONDS

    def note_end(self, vshards: Iterable[int], lockers: Mapping[int, set[int]], now: float) -> None:
        """Record which of the closed vshards are still locked."""
        for vshard in vshards:
            last = self._failed.pop(vshard, None)
            if vshard in lockers:
                rest = min(2 * last.rest_seconds, REST_SECONDS_MAX) if last else REST_SECONDS_MIN
                self._failed[vshard] = _VainClosing(now, rest, lockers[vshard])
