"""The client's current request: its clock, its time limits, and its statistics.

A request is a simple query, or an extended one up to its Sync. Each statement in it has a time and
a time limit of its own. Between two requests the client's silence is what is timed.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.runtime.clock import POSTGRES_EPOCH_US
from nodedb.runtime.errors import LeaderChanged
from nodedb.session.context.statement_tracking import counts_for, take_disk_reads
from nodedb.session.execution import plan_log, used_plans
from nodedb.session.execution.statement_log import StatementLog
from sql.errors import QueryCanceled

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext


class Request:
    """The running request of a session, or the last one."""

    __slots__ = (
        "_clock",
        "_cpu_seconds",
        "_has_executed",
        "_node",
        "_records",
        "_session",
        "latency",
        "log",
        "statistics_text",
        "trace_context",
    )

    def __init__(self, session: SessionContext) -> None:
        self._session = session
        self._node = session.node
        self._clock = session.node.clock
        self._cpu_seconds = 0.0
        """The session's processor time when the running statement began."""
        self._has_executed = False
        self._records = session.node.statements
        self.latency = self._records.latency
        self.log = StatementLog(session)
        self.statistics_text = ""
        """What the running statement is counted as, "" for the text of the request."""
        self.trace_context = ""
        """What the node says of it that the request came by."""

    def begin(self, text: str) -> None:
        """Begin a client's request: its clock, its time limit."""
        session = self._session
        if self._has_executed and session.is_running:  # A Parse amid a pipeline.
            self._record(self._clock.monotonic())
        # ``session.now()``, without the frames around it.
        session.query_start = session.state_change = self._clock.wall_us() - POSTGRES_EPOCH_US
        session.query_text = text
        self.statistics_text = ""  # A query that was looked at here may have run elsewhere.
        session.is_running = True
        session.interrupts.rows_read = 0  # The fast path leaves those of single rows.
        session.timeouts.stop_idle()
        session.time_slice.start = session.work_start = self._clock.monotonic()
        self._cpu_seconds = session.time_slice.cpu_seconds()
        self._forget_cancellation()
        self._has_executed = False
        if self._node.tracer is not None:
            self._begin_trace(text)
        if session.settings.statement_timeout_ms:
            session.timeouts.start_statement(session.settings.statement_timeout_ms)

    def next_statement(self, text: str) -> None:
        """Another statement of the same request begins.

        It has a time and a time limit of its own.
        """
        if not self._has_executed:
            self._has_executed = True
            return
        session = self._session
        now = self._clock.monotonic()
        self._record(now)
        session.work_start = now
        self.statistics_text = text
        session.timeouts.stop_statement()
        if session.settings.statement_timeout_ms:
            session.timeouts.start_statement(session.settings.statement_timeout_ms)

    def end(self, *, has_failed: bool = False) -> None:
        """Mark the request as finished: the session waits for its client again."""
        session = self._session
        if session.on_request_end:
            session.finish_request()
        if not session.is_running:
            if has_failed and session.block.forwarded_state == "idle":
                session.watch_idleness()  # The request was refused, but its client is not silent.
            return
        session.is_running = False
        if session.trace is not None:
            self._end_trace()
        self._record(self._clock.monotonic(), has_run=self._has_executed, has_failed=has_failed)
        self._has_executed = False
        session.state_change = session.query_start
        session.timeouts.stop_statement()
        self._forget_cancellation()
        session.watch_idleness()

    def used_ms(self) -> int:
        """Return how much of its time limit the running statement has used, in all attempts."""
        session = self._session
        if not (session.is_running and session.settings.statement_timeout_ms):
            return 0
        seconds = self._clock.monotonic() - session.work_start
        return session.timeouts.deducted_ms + int(seconds * 1000)

    def count_from(self, started_at: float) -> None:
        """Have the next statement's time limit count from an earlier monotonic time."""
        if self._session.settings.statement_timeout_ms:
            self._session.timeouts.waited_ms = int((self._clock.monotonic() - started_at) * 1000)

    def begin_elsewhere(self, text: str) -> None:
        """Begin a request that runs on another node, which looks after its time limit."""
        session = self._session
        session.query_start = session.state_change = session.now()
        session.query_text = text
        session.is_running = True
        session.timeouts.stop()
        self._has_executed = False
        self._forget_cancellation()
        if self._node.tracer is not None:
            self._begin_trace(text)

    def end_elsewhere(self) -> None:
        """Do the same as at a request's end, after a request that ran on another node."""
        session = self._session
        session.is_running = False
        self._end_trace()
        if session.interrupts.disk_wait_ms:  # It was tried here first.
            take_disk_reads(session, None)
        session.state_change = session.now()
        self._forget_cancellation()
        if session.block.forwarded_state == "idle":
            session.watch_idleness()

    def _begin_trace(self, text: str) -> None:
        session = self._session
        if session.trace is not None and session.trace.text == text:
            return  # It was looked at before, to learn where it may run.
        self._end_trace()
        assert self._node.tracer is not None
        session.trace = self._node.tracer.begin_request(text, self.trace_context)

    def _end_trace(self) -> None:
        trace, self._session.trace = self._session.trace, None
        if trace is not None:
            trace.end()

    def _record(self, now: float, *, has_run: bool = True, has_failed: bool = False) -> None:
        """Count what has just been executed: its time, its rows."""
        records, session = self._records, self._session
        interrupts, recent = session.interrupts, session.recent_rows
        seconds = now - session.work_start
        cpu_before, self._cpu_seconds = self._cpu_seconds, session.time_slice.cpu_seconds()
        session.block.times.active_seconds += seconds
        text = self.statistics_text or session.query_text
        entry = None
        # What was only prepared is no call; its execution may be counted by another node.
        if has_run or has_failed:
            bucket = self.latency.record(seconds)
            entry = counts_for(session, text, has_run=not has_failed)
            if records.latency.count >= records.load.next_count:
                recent.count_load(recent.vshard, bucket, session.query_start)
            entry.round_trips += interrupts.round_trips
            entry.cpu_ms += (self._cpu_seconds - cpu_before) * 1000
            entry.rows_read += interrupts.rows_read
            entry.add(seconds * 1000, session.row_count)
            if interrupts.lock_wait_ms or interrupts.retries:
                entry.take_waits(interrupts)
            if session.executed is not None and entry.account is not None:
                used_plans.note_execution(session, entry.account)
        if interrupts.disk_wait_ms or interrupts.disk_bytes:
            take_disk_reads(session, entry)
        interrupts.round_trips = interrupts.rows_read = 0
        session.executed = None
        if session.settings.logs_statements:
            text = self.statistics_text if session.batch.in_multi_statement else ""
            self.log.note_duration(seconds * 1000, text or session.query_text)
        if session.attached:
            plan_log.log_plans(session, now)
        recent.vshard = recent.tenant_named_at = -1
        self.statistics_text = ""
        session.row_count = 0

    def _forget_cancellation(self) -> None:
        """Drop what was meant for the last statement; an end of the session stays."""
        interrupts = self._session.interrupts
        pending = interrupts.pending
        if isinstance(pending, QueryCanceled) or (
            isinstance(pending, LeaderChanged) and not self._session.block.is_touched
        ):
            interrupts.clear()
