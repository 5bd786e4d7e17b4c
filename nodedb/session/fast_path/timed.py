"""The fast path of a session that limits the time of its statements, or its client's silence.

No timer can fire during a synchronous call, so a statement's limit is armed only when it waits.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.session.fast_path.base import FastCommit, FastStatement

if TYPE_CHECKING:
    from nodedb.session.context.api import FastPathOutcome
    from nodedb.session.context.prepared import PreparedStatement
    from sql.types.base import Datum


class TimedStatement(FastStatement):
    """Runs another statement, and keeps the session's timers as the general path does."""

    __slots__ = ("_statement",)

    def __init__(self, prepared: PreparedStatement, statement: FastStatement) -> None:
        super().__init__(statement.session, prepared, statement.plan)
        self._statement = statement
        self.columns = statement.columns

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Run the statement."""
        session, statement = self.session, self._statement
        if not session.settings.is_only_timed:
            return None
        statement.text = self.text
        outcome = statement.run_with(parameters)
        if outcome is True:
            self._end()
        elif outcome is not None:
            timeouts, limit_ms = session.timeouts, session.settings.statement_timeout_ms
            self._started = self._monotonic() - timeouts.waited_ms / 1000
            timeouts.stop()
            if limit_ms and not isinstance(statement, FastCommit):
                timeouts.start_statement(limit_ms)
        return outcome

    def finish(self, failure: BaseException | None = None) -> FastPathOutcome:
        """Go on after a wait. That wait counts if the statement falls back or is run again."""
        try:
            outcome = self._statement.finish(failure)
        except BaseException:
            self.is_repeatable = self._statement.is_repeatable
            self._hand_on_time()
            raise
        if outcome is True:
            self._end()
        elif outcome is None:
            self._hand_on_time()
        return outcome

    def _hand_on_time(self) -> None:
        """Charge the next attempt. ``Session.on_error`` undoes that if there is none."""
        session = self.session
        session.timeouts.stop_statement()
        if session.settings.statement_timeout_ms:
            session.timeouts.waited_ms = int((self._monotonic() - self._started) * 1000)

    def _end(self) -> None:
        session, statement = self.session, self._statement
        self.rows, self.tag = statement.rows, statement.tag
        self.is_repeatable = statement.is_repeatable
        session.timeouts.waited_ms = 0
        session.timeouts.stop()
        if session.block.state != "implicit":  # A forwarded request has yet to commit.
            session.watch_idleness()

    @property
    def reads_closed(self) -> bool:
        """Ask the statement."""
        return self._statement.reads_closed

    def is_outdated(self) -> bool:
        """Tell whether a newly made statement would run where this one falls back."""
        return self._statement.is_outdated()

    def note_round_trips(self) -> None:
        """Count them for the statement."""
        self._statement.note_round_trips()
