"""Timers that share their wake-ups, for periodic work that may begin a little late.

Most rounds of such work find nothing to do, and waking the process costs more than the round.
"""

from __future__ import annotations

from heapq import heappop, heappush
from itertools import count
from math import inf
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.timers import Timer, Timers


class _Call:
    __slots__ = ("callback",)

    def __init__(self, callback: Callable[[], None]) -> None:
        self.callback: Callable[[], None] | None = callback

    def cancel(self) -> None:
        self.callback = None


class SpacedTimers:
    """Leaves ``spacing()`` seconds between two wake-ups. A call is late by at most that much.

    Implements ``Timers``.
    """

    def __init__(self, timers: Timers, spacing: Callable[[], float]) -> None:
        self.supervisor = timers.supervisor
        self._timers = timers
        self._now = timers.supervisor.now
        self._spacing = spacing
        self._calls: list[tuple[float, int, _Call]] = []
        self._numbers = count()
        self._timer: Timer | None = None
        self._wakes_at = inf
        self._rests_until = -inf

    def soon(self, callback: Callable[[], None]) -> None:
        """Call at the end of this iteration."""
        self._timers.soon(callback)

    def later(self, seconds: float, callback: Callable[[], None]) -> Timer:
        """Call at the first wake-up after a delay; punctually if that or the spacing is 0."""
        if not (self._spacing() and seconds):
            return self._timers.later(seconds, callback)
        due, call = self._now() + seconds, _Call(callback)
        heappush(self._calls, (due, next(self._numbers), call))
        if due < self._wakes_at:
            self._arm()
        return call

    def _arm(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._wakes_at = max(self._calls[0][0], self._rests_until)
        self._timer = self._timers.later(max(self._wakes_at - self._now(), 0.0), self._wake)

    def _wake(self) -> None:
        calls, now = self._calls, max(self._now(), self._wakes_at)  # The loop rounds its times.
        self._timer, self._wakes_at = None, -inf  # The calls that these add need no timer yet.
        try:
            while calls and calls[0][0] <= now:
                if (callback := heappop(calls)[2].callback) is not None:
                    callback()
        finally:
            self._wakes_at, self._rests_until = inf, self._now() + self._spacing()
            if calls:
                self._arm()
