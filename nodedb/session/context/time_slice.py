"""Time slices: after a statement has used one up, everything else that is ready runs."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.runtime.memory import STEP_BYTES, UNLIMITED, NodeMemory
from nodedb.runtime.waiter import Waiter
from sql.errors import QueryCanceled

if TYPE_CHECKING:
    from nodedb.runtime.clock import Clock
    from nodedb.runtime.timers import Timers
    from nodedb.runtime.waiter import Interrupts

SLICE_SECONDS: Final = 0.01
"""How long a statement may keep the loop before it lets others run."""


class TimeSlice:
    """The present slice of one session's statement."""

    __slots__ = ("_interrupts", "_last_pause", "_memory", "_monotonic", "_timers", "start")

    def __init__(
        self,
        clock: Clock,
        timers: Timers,
        interrupts: Interrupts,
        memory: NodeMemory = UNLIMITED,
    ) -> None:
        self._monotonic = clock.monotonic
        self._timers = timers
        self._interrupts = interrupts
        self._memory = memory
        self._last_pause = -1.0, 0
        """The ``start`` of the slice that followed it, and the node's available memory then."""
        self.start = 0.0
        """On the monotonic clock; the code that begins a statement sets it."""

    @property
    def is_over(self) -> bool:
        """Whether it is time to let others run."""
        return self._monotonic() - self.start > SLICE_SECONDS

    async def checkpoint(self) -> None:
        """Raise a pending cancellation; after a time slice, let other sessions run."""
        interrupts = self._interrupts
        if interrupts.pending is not None:
            interrupts.check()
        if self._monotonic() - self.start > SLICE_SECONDS:
            await self.give_way()

    async def pause(self) -> None:
        """Do as at a checkpoint, amid the computation of a value (``nodedb.runtime.preemption``).

        Half a slice is enough here, for the next chance may be a whole one away. Such work asks for
        no memory, so it ends here (53200) if it is what grows into the node's reserve.
        """
        start, room = self._last_pause
        if start == self.start and self._memory.available_bytes() < min(room, 0):
            self._memory.ensure(STEP_BYTES)
        try:
            self._interrupts.check()
            if self._monotonic() - self.start > SLICE_SECONDS / 2:
                await self.give_way()
        except QueryCanceled as error:
            # Some callers take an expression's error for its own, and go on: the next checkpoint
            # has to stop them.
            self._interrupts.pending = error
            raise
        self._last_pause = self.start, self._memory.available_bytes()

    async def give_way(self) -> None:
        """Let all else that is ready run. Raises what has interrupted the statement."""
        await self._interrupts.wait(self.next_iteration())
        self.start = self._monotonic()

    def next_iteration(self) -> Waiter[None]:
        """Return what is done when all else that is ready has run."""
        waiter: Waiter[None] = Waiter()
        self._timers.soon(lambda: _wake(waiter))
        return waiter


def _wake(waiter: Waiter[None]) -> None:
    waiter.set_result(None)
