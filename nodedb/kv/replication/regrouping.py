"""Lets the writers that a slow flush has woken join the next one.

Busy writers tend to split into two sets that take turns: while one set's flush is under way, the
other gets its answers, writes again, and waits for that flush's end. Each commit then costs two
flushes. If the writers come back in less time than a flush takes, it is faster to wait for them.

That is a bet, which costs one flush's time when it is lost. So it is placed only among several
writers, and rarely while it fails, as it does with clients that pause between their commits.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.timers import Timer, Timers

WRITERS_MIN: Final = 4
"""Fewer entries may be those of one session and of background work."""
WAIT_SECONDS_MAX: Final = 0.02
LOSS_CREDIT: Final = 16
"""What a wait in vain costs. A successful wait earns 1, and so does a flush while in debt."""
CREDIT_MAX: Final = 32


class Regrouping:
    """Holds back one log's next flush. ``flush`` is called when a wait has been in vain."""

    def __init__(self, timers: Timers, flush: Callable[[], None]) -> None:
        self.awaited_count = 0
        """The proposals for which the next flush waits, or 0."""
        self._timers = timers
        self._flush = flush
        self._timer: Timer | None = None
        self._credit = 0

    def begin(self, writer_count: int, flush_seconds: float) -> None:
        """Note the end of a flush. ``writer_count`` is its proposals and the queued ones."""
        if writer_count < WRITERS_MIN:
            return
        if self._credit < 0:
            self._credit += 1
            return
        self.end()
        self.awaited_count = writer_count
        self._timer = self._timers.later(min(flush_seconds, WAIT_SECONDS_MAX), self._give_up)

    def holds(self, queued_count: int) -> bool:
        """Tell, during a wait, whether it goes on with so many proposals in the queue."""
        if queued_count < self.awaited_count:
            return True
        self._credit = min(self._credit + 1, CREDIT_MAX)
        self.end()
        return False

    def end(self) -> None:
        """Wait no longer."""
        if self._timer is not None:
            self._timer.cancel()
        self.awaited_count, self._timer = 0, None

    def _give_up(self) -> None:
        self._credit -= LOSS_CREDIT
        self.end()
        self._flush()
