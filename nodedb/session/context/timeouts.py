"""The time limits of a session: on its statements, and on doing nothing."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.errors import IdleInTransactionSessionTimeout, IdleSessionTimeout, QueryCanceled

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.timers import Timer, Timers
    from nodedb.runtime.waiter import Interrupts
    from sql.errors import SqlError


class Timeouts:
    """One session's timers: one for its statement, one for its client's silence."""

    __slots__ = ("_end_session", "_idle", "_interrupts", "_statement", "_timers", "waited_ms")

    def __init__(
        self,
        timers: Timers,
        interrupts: Interrupts,
        end_session: Callable[[SqlError], None],
    ) -> None:
        self._timers = timers
        self._interrupts = interrupts
        self._end_session = end_session
        self._statement: Timer | None = None
        self._idle: Timer | None = None
        self.waited_ms = 0
        """How much of its time the next statement has used up at its gateway."""

    def start_statement(self, milliseconds: int) -> None:
        """Arm statement_timeout, less what the statement has waited elsewhere."""
        self.stop_statement()
        milliseconds = max(milliseconds - self.waited_ms, 1)
        self.waited_ms = 0
        self._statement = self._timers.later(milliseconds / 1000, self._cancel)

    def _cancel(self) -> None:
        self._interrupts.interrupt(QueryCanceled("canceling statement due to statement timeout"))

    def stop_statement(self) -> None:
        """Disarm statement_timeout."""
        if self._statement is not None:
            self._statement.cancel()
            self._statement = None

    def start_idle(self, milliseconds: int, *, in_transaction: bool) -> None:
        """Arm the end of a session whose client says nothing for too long."""
        self.stop_idle()
        error: SqlError
        if in_transaction:
            error = IdleInTransactionSessionTimeout(
                "terminating connection due to idle-in-transaction timeout"
            )
        else:
            error = IdleSessionTimeout("terminating connection due to idle-session timeout")
        self._idle = self._timers.later(milliseconds / 1000, lambda: self._end_session(error))

    def stop_idle(self) -> None:
        """Disarm it."""
        if self._idle is not None:
            self._idle.cancel()
            self._idle = None

    def stop(self) -> None:
        """Disarm both."""
        self.stop_statement()
        self.stop_idle()
