"""The interface for scheduling calls on the event loop. Simulation passes its own."""

from collections.abc import Callable
from typing import Protocol

from nodedb.runtime.task_supervisor import TaskSupervisor
from nodedb.runtime.waiter import Interrupts, Waiter


class Timer(Protocol):
    """A call that has been scheduled."""

    def cancel(self) -> None:
        """Forget it; harmless afterwards."""


class Timers(Protocol):
    """The services of an event loop that need no socket."""

    @property
    def supervisor(self) -> TaskSupervisor:
        """The record of the background tasks that run on these timers."""

    def soon(self, callback: Callable[[], None]) -> None:
        """Call at the end of this iteration."""

    def later(self, seconds: float, callback: Callable[[], None]) -> Timer:
        """Call after a delay, unless cancelled."""


async def pause_for(timers: Timers, interrupts: Interrupts, seconds: float) -> None:
    """Yield for a while, 0 for one event-loop iteration; raises what interrupts it."""
    waiter: Waiter[None] = Waiter()

    def wake() -> None:
        waiter.set_result(None)

    if not seconds:
        timers.soon(wake)
        await interrupts.wait(waiter)
        return
    timer = timers.later(seconds, wake)
    try:
        await interrupts.wait(waiter)
    finally:
        timer.cancel()
