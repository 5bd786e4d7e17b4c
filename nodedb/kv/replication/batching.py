"""Batching: delay a log flush or a network frame so that more requests share its fixed cost.

The delay is a few event-loop iterations, not a timer. An empty iteration takes microseconds, so an
idle process loses nothing, while a busy one collects whatever arrived during the last iteration.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.timers import Timers

BATCH_SECONDS: Final = 0.008
"""The longest delay; it is shorter than the time slice of a long statement that runs alone."""


class Batcher:
    """Calls ``work`` once for all earlier calls of ``begin``, ``iteration_count`` iterations on."""

    __slots__ = (
        "_iteration_count", "_left", "_now", "_soon", "_until", "_work", "has_backlog", "is_due",
    )  # fmt: skip

    def __init__(
        self,
        timers: Timers,
        now: Callable[[], float],
        work: Callable[[], None],
        iteration_count: int,
    ) -> None:
        self.is_due = False
        self.has_backlog: Callable[[], bool] | None = None
        """Tells whether the last iteration has left requests that had arrived to later ones."""
        self._soon = timers.soon
        self._now = now
        self._work = work
        self._iteration_count = iteration_count
        self._left = 0
        self._until = 0.0

    def begin(self) -> None:
        """Schedule the work, unless it is scheduled already."""
        if not self.is_due:
            self.is_due = True
            self._left, self._until = self._iteration_count, self._now() + BATCH_SECONDS
            self._soon(self._on_iteration)

    def join(self) -> None:
        """Schedule the work and restart the count: after one request, more are likely to come."""
        self.begin()
        self._left = self._iteration_count

    def _on_iteration(self) -> None:
        if self._left and self._now() < self._until:
            self._left -= 1
            self._soon(self._on_iteration)
        elif self.has_backlog is not None and self.has_backlog() and self._now() < self._until:
            self._soon(self._on_iteration)
        else:
            self.is_due = False
            self._work()
