"""How fast a check works, and how it is stopped."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.derived.index_build.lockers import pause_for

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.clock import Clock
    from nodedb.runtime.timers import Timers
    from nodedb.runtime.waiter import Interrupts

COUNTED_SECONDS_MAX: Final = 0.2
"""A step that has taken longer was held up by something else."""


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
        self._timers = timers
        self._share = share

    async def pause(self, seconds: float) -> None:
        """Wait. Raises what interrupts the check."""
        await pause_for(self._timers, self.interrupts, seconds)

    async def rest_after(self, seconds: float) -> None:
        """Let others run after a step that has taken so long."""
        await self.pause(min(seconds, COUNTED_SECONDS_MAX) * (1 / self._share() - 1))
