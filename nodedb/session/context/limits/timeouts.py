"""The time limits of a session: on its statements, its transactions, and on doing nothing."""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

from sql.errors import (
    IdleInTransactionSessionTimeout,
    IdleSessionTimeout,
    QueryCanceled,
    TransactionTimeout,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.runtime.timers import Timer, Timers
    from nodedb.runtime.waiter import Interrupts
    from nodedb.session.context.limits.ceilings import Ceiling
    from sql.errors import SqlError

INSIST_SECONDS: Final = 1.0
"""A statement that goes on beyond its ceiling is cancelled again so often."""


class TimeCeilingReached(QueryCanceled):
    """A cancellation that no stored program can catch."""


class Timeouts:
    """One session's timers: for its statement, its transaction, and its client's silence."""

    __slots__ = (
        "_ceiling",
        "_ceiling_timer",
        "_end_session",
        "_idle",
        "_interrupts",
        "_is_queued",
        "_statement",
        "_timers",
        "_transaction",
        "deducted_ms",
        "waited_ms",
    )

    def __init__(
        self,
        timers: Timers,
        interrupts: Interrupts,
        end_session: Callable[[SqlError], None],
        is_queued: Callable[[], bool] = bool,
    ) -> None:
        self._timers = timers
        self._interrupts = interrupts
        self._end_session = end_session
        self._is_queued = is_queued
        self._statement: Timer | None = None
        self._ceiling: Ceiling | None = None
        self._ceiling_timer: Timer | None = None
        self._idle: Timer | None = None
        self._transaction: Timer | None = None
        self.waited_ms = 0
        """How much of its time the next statement has used up at its gateway or in an attempt."""
        self.deducted_ms = 0
        """What that was when the latest statement began."""

    def start_statement(self, milliseconds: int) -> None:
        """Arm statement_timeout and the ceiling, less what the statement has waited elsewhere."""
        self.stop_statement()
        ceiling = self._ceiling
        if ceiling is None or milliseconds < ceiling.value:
            self._statement = self._after(milliseconds, self._cancel)
        if ceiling is not None:
            self._ceiling_timer = self._after(ceiling.value, self._enforce_ceiling)
        self.deducted_ms, self.waited_ms = self.waited_ms, 0

    def _after(self, milliseconds: int, act: Callable[[], None]) -> Timer:
        return self._timers.later(max(milliseconds - self.waited_ms, 1) / 1000, act)

    def set_ceiling(self, ceiling: Ceiling | None) -> None:
        """Limit the time of the statements that begin from now on."""
        self._ceiling = ceiling

    def _enforce_ceiling(self) -> None:
        if (ceiling := self._ceiling) is not None:
            self._ceiling_timer = self._timers.later(INSIST_SECONDS, self._enforce_ceiling)
            message = f"canceling statement due to the {ceiling}"
            self._interrupts.interrupt(TimeCeilingReached(message, hint=ceiling.hint))

    def _cancel(self) -> None:
        self._interrupts.interrupt(QueryCanceled("canceling statement due to statement timeout"))

    def stop_statement(self) -> None:
        """Disarm statement_timeout and the ceiling."""
        if self._statement is not None:
            self.keep_only_ceiling()
        if self._ceiling_timer is not None:
            self._ceiling_timer.cancel()
            self._ceiling_timer = None

    def keep_only_ceiling(self) -> None:
        """Disarm statement_timeout."""
        if self._statement is not None:
            self._statement.cancel()
            self._statement = None

    @contextmanager
    def suspending_statement(self, milliseconds: int) -> Iterator[None]:
        """Disarm statement_timeout for a while. If it was armed, it then begins anew."""
        was_armed = self._statement is not None
        self.keep_only_ceiling()
        try:
            yield
        finally:
            if was_armed and milliseconds:
                self._statement = self._after(milliseconds, self._cancel)

    def start_transaction(self, milliseconds: int) -> None:
        """Arm transaction_timeout, unless it is running already."""
        if self._transaction is None:
            self._transaction = self._timers.later(max(milliseconds, 1) / 1000, self._terminate)

    def _terminate(self) -> None:
        self._end_session(TransactionTimeout("terminating connection due to transaction timeout"))

    def stop_transaction(self) -> None:
        """Disarm transaction_timeout."""
        if self._transaction is not None:
            self._transaction.cancel()
            self._transaction = None

    def start_idle(self, milliseconds: int, *, in_transaction: bool) -> None:
        """Arm the end of a session whose client says nothing for too long."""
        self.stop_idle()

        def end_if_silent() -> None:
            if self._is_queued():
                self.start_idle(milliseconds, in_transaction=in_transaction)
            elif in_transaction:
                message = "terminating connection due to idle-in-transaction timeout"
                self._end_session(IdleInTransactionSessionTimeout(message))
            else:
                message = "terminating connection due to idle-session timeout"
                self._end_session(IdleSessionTimeout(message))

        self._idle = self._timers.later(milliseconds / 1000, end_if_silent)

    def stop_idle(self) -> None:
        """Disarm it."""
        if self._idle is not None:
            self._idle.cancel()
            self._idle = None

    def stop(self) -> None:
        """Disarm all but transaction_timeout, which ends with its transaction."""
        self.stop_statement()
        self.stop_idle()
