"""The retry loop: it holds a request back until this process may serve it.

It looks again at once when the leadership has changed, and otherwise after a pause that grows. When
the budget is spent, the client gets 57P03.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Protocol

from nodedb.runtime.waiter import Waiter
from sql.errors import CannotConnectNow

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.clock import Clock
    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.leadership import Leadership, LeadershipWatch

BUDGET_SECONDS_MAX: Final = 10.0
"""How long a client waits at most for a node to serve its request."""
PAUSE_SECONDS_MIN: Final = 0.02
PAUSE_SECONDS_MAX: Final = 0.5


class RetryTimer(Protocol):
    """A callback to come."""

    def cancel(self) -> None:
        """Do not call back."""


class RetryTimers(Protocol):
    """The loop's timers."""

    def later(self, seconds: float, callback: Callable[[], None]) -> RetryTimer:
        """Call after a delay."""


class Retry:
    """What the retries of one node have in common."""

    def __init__(
        self, leadership: Leadership, watch: LeadershipWatch, timers: RetryTimers, clock: Clock
    ) -> None:
        self._leadership = leadership
        self._watch = watch
        self._timers = timers
        self._clock = clock

    async def until_served(
        self, seconds: float, interrupts: Interrupts, *, or_else: Callable[[], bool] = bool
    ) -> None:
        """Return once this process may serve, ``or_else`` the request can do without that.

        Raises CannotConnectNow (57P03) after ``seconds``, and what interrupts the wait.
        """
        deadline = self._clock.monotonic() + seconds
        pause = PAUSE_SECONDS_MIN
        while not (self._leadership.may_serve or or_else()):
            left = deadline - self._clock.monotonic()
            if left <= 0:
                raise _cannot_serve()
            has_changed = await self._wait(min(pause, left), interrupts)
            # A new leader may need a moment before it serves: it is asked often at first.
            pause = PAUSE_SECONDS_MIN if has_changed else min(2 * pause, PAUSE_SECONDS_MAX)

    async def _wait(self, seconds: float, interrupts: Interrupts) -> bool:
        """Wait for a change, but not for ever: this node may learn of it late."""
        waiter: Waiter[bool] = Waiter()
        timer = self._timers.later(seconds, lambda: _wake(waiter, has_changed=False))
        unsubscribe = self._watch.subscribe(lambda: _wake(waiter, has_changed=True))
        try:
            return await interrupts.wait(waiter)
        finally:
            timer.cancel()
            unsubscribe()


def budget_seconds(statement_timeout_ms: int, used_seconds: float = 0.0) -> float:
    """Return how long a statement may wait to be served."""
    if not statement_timeout_ms:
        return BUDGET_SECONDS_MAX
    return min(statement_timeout_ms / 1000 - used_seconds, BUDGET_SECONDS_MAX)


def _cannot_serve() -> CannotConnectNow:
    return CannotConnectNow(
        "the database system is not accepting connections",
        detail="The leader of the metadata group cannot be reached: no leader is known. "
        "Nothing was executed.",
        hint="Try again in a moment.",
    )


def _wake(waiter: Waiter[bool], *, has_changed: bool) -> None:
    waiter.set_result(has_changed)
