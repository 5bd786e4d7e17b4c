"""How fast a check works, and how it is stopped."""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

from nodedb.runtime.timers import pause_for
from sql.errors import QueryCanceled

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.runtime.clock import Clock
    from nodedb.runtime.timers import Timer, Timers
    from nodedb.runtime.waiter import Interrupts

COUNTED_SECONDS_MAX: Final = 0.2
"""A step that has taken longer was held up by something else."""
TOO_SLOW: Final = "reading its entries or computing one of them takes too long"


class CheckPace:
    """``share`` returns the part of a core that the check may use in any process, up to 1.

    The check waits for ``patience_seconds`` before it goes on without what is not ready.
    """

    def __init__(
        self,
        clock: Clock,
        timers: Timers,
        interrupts: Interrupts,
        share: Callable[[], float],
        patience_seconds: float,
    ) -> None:
        self.now = clock.monotonic
        self.interrupts = interrupts
        self.patience_seconds = patience_seconds
        self.on_step: Callable[[], None] = lambda: None
        self._timers = timers
        self._share = share

    async def pause(self, seconds: float) -> None:
        """Wait. Raises what interrupts the check."""
        await pause_for(self._timers, self.interrupts, seconds)

    async def rest_after(self, seconds: float) -> None:
        """Let others run after a step that has taken so long."""
        self.on_step()
        await self.pause(min(seconds, COUNTED_SECONDS_MAX) * (1 / self._share() - 1))

    @contextmanager
    def impatiently(self) -> Iterator[None]:
        """Interrupt some work with ``TOO_SLOW`` (57014) each time that the patience runs out."""
        error = QueryCanceled(TOO_SLOW)
        timer: Timer

        def on_time() -> None:
            nonlocal timer
            timer = self._timers.later(self.patience_seconds, on_time)
            if self.interrupts.pending is None:
                self.interrupts.interrupt(error)

        timer = self._timers.later(self.patience_seconds, on_time)
        try:
            yield
        finally:
            timer.cancel()
            if self.interrupts.pending is error:
                self.interrupts.clear()
