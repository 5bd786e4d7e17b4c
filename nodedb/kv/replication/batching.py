"""Work that costs the same for much as for little lets a few turns of the loop go first.

A frame, or a flush of the log, is then shared with what has arrived while the last turn ran. An
empty turn takes microseconds, and no timer is involved: a process with little to do loses nothing.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.timers import Timers

BATCH_SECONDS: Final = 0.008
"""No further turn is awaited after so long; less than a long statement's time slice."""


class Batcher:
    """Calls ``work`` once for all ``begin`` before it, after so many further turns."""

    __slots__ = ("_iteration_count", "_left", "_now", "_soon", "_until", "_work", "is_due")

    def __init__(
        self,
        timers: Timers,
        now: Callable[[], float],
        work: Callable[[], None],
        iteration_count: int,
    ) -> None:
        self.is_due = False
        self._soon = timers.soon
        self._now = now
        self._work = work
        self._iteration_count = iteration_count
        self._left = 0
        self._until = 0.0

    def begin(self) -> None:
        """Have the work done soon."""
        if not self.is_due:
            self.is_due = True
            self._left, self._until = self._iteration_count, self._now() + BATCH_SECONDS
            self._soon(self._on_iteration)

    def join(self) -> None:
        """Do as ``begin``, and count the turns anew: where one has come, more are likely to."""
        self.begin()
        self._left = self._iteration_count

    def _on_iteration(self) -> None:
        if self._left and self._now() < self._until:
            self._left -= 1
            self._soon(self._on_iteration)
        else:
            self.is_due = False
            self._work()
