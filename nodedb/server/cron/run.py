"""One attempt at a claimed run: a session of the schedule's owner that executes its command.

The last commit of the command takes the claim away, so a claim that is still there says that the
effects are not. A command that commits on its way says so in the claim, with that commit.
"""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.runtime.errors import DamagedValue, LeaderChanged
from nodedb.runtime.fibers import FiberRunner
from nodedb.runtime.timers import pause_for
from nodedb.runtime.waiter import Interrupts
from nodedb.server.cron.message import RunReport
from nodedb.session.context.attachments import SESSION, Attachment
from nodedb.session.context.client import WithoutConnection
from nodedb.txn import run_records
from sql.errors import (
    ActiveSqlTransaction,
    CannotConnectNow,
    FeatureNotSupported,
    QueryCanceled,
    SqlError,
    StatementCompletionUnknown,
    TooManyConnections,
    TransactionRollback,
)
from sql.types.catalog import TIMESTAMPTZ
from sql.types.io import text_output

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.timers import Timer
    from nodedb.session.context.api import Result
    from nodedb.session.manager import SessionManager
    from nodedb.session.session import Session
    from nodedb.txn.run_records import CronRun
    from nodedb.txn.transaction import Transaction
    from sql.catalog.descriptors.schedules import CronSchedule

BACK_OFF_SECONDS: Final = 0.1
"""An attempt waits so long for each one before it."""
INSIST_SECONDS: Final = 1.0
"""A run that has caught its cancellation gets another one so often."""
PASSING_ERRORS: Final = (
    TransactionRollback,
    StatementCompletionUnknown,
    CannotConnectNow,
    TooManyConnections,
)
"""After these a run is tried again, if its claim is still there."""
_LOGGER: Final = logging.getLogger("nodedb.cron")


class ScheduledRun(Attachment):
    """When it ``has_ended`` without an ``error``, ``record`` is the one of its success."""

    lifetime = SESSION

    def __init__(self, node: SessionManager, schedule: CronSchedule, record: CronRun) -> None:
        self.schedule = schedule
        self.record = record
        self.has_ended = False
        self.ended_at = 0.0
        self.error: BaseException | None = None
        self._node = node
        self._epoch = node.leadership.leader_term
        self._session: Session | None = None
        self._timer: Timer | None = None

    def start(self, on_end: Callable[[], None]) -> None:
        """Run it beside the clients' sessions."""

        def ended(error: BaseException | None) -> None:
            if error is not None and not isinstance(error, SqlError):
                _LOGGER.error('schedule "%s" failed', self.schedule.name, exc_info=error)
            self.has_ended, self.ended_at, self.error = True, self._node.clock.monotonic(), error
            on_end()

        self._runner = FiberRunner(self._run(), ended)
        self._runner.step()

    def report(self) -> RunReport:
        """Return its present state."""
        text = None if self.error is None else str(self.error)
        return RunReport(self.record, self.has_ended, text, isinstance(self.error, PASSING_ERRORS))

    def abort(self, error: SqlError) -> None:
        """End it with an error, unless its last commit is under way."""
        if self._session is not None:
            self._abort_in(INSIST_SECONDS, error)
            self._session.interrupt(error)

    def _abort_in(self, seconds: float, error: SqlError) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self._node.timers.later(seconds, lambda: self.abort(error))

    async def _run(self) -> None:
        if repeats := self.record.attempts - 1:
            await pause_for(self._node.timers, Interrupts(), repeats * BACK_OFF_SECONDS)
        self._check_epoch()
        session = self._session = self._open_session()
        if self.schedule.timeout_ms:
            timeout = QueryCanceled("canceling run due to schedule timeout")
            self._abort_in(self.schedule.timeout_ms / 1000, timeout)
        try:
            message = await self._execute(session)
            if session.transaction_status != b"I":
                raise ActiveSqlTransaction("the command has left a transaction block open")
            now = session.context.now()
            self.record = replace(self.record, status="succeeded", ended_at=now, message=message)
            await session.sync()
        except Exception as error:
            explained = session.explain_damage(error) if isinstance(error, DamagedValue) else None
            await session.on_error(explained or error)
            await self._close(session)
            if explained is not None:
                raise explained from None
            raise
        await self._close(session)

    async def _close(self, session: Session) -> None:
        self._session = None
        session.context.block.attached.remove(self)
        if self._timer is not None:
            self._timer.cancel()
        session.context.interrupts.clear()
        await session.close()

    def _open_session(self) -> Session:
        parameters = {
            "application_name": f"schedule {self.schedule.name}",
            "cron.scheduled_at": text_output(TIMESTAMPTZ)(self.record.scheduled_at),
            "client_min_messages": "error",
        }
        session = self._node.open_session(
            user=self.record.user,
            database=self.record.database,
            parameters=parameters,
            peer="",
            tls=False,
        )
        session.context.block.attached.add(self)
        session.context.attached.add(WithoutConnection(self.abort))
        self._runner.charge_to(session.time_slice.scheduler.meter, session.time_slice.job)
        self._runner.on_pause, self._runner.index_caller = session.pause, session.index_caller
        self._runner.check_memory = session.check_memory
        self.record = replace(self.record, process_id=session.process_id)
        return session

    async def _execute(self, session: Session) -> str:
        """Run the command up to its commit, and return what its last statement answers."""
        statements = session.simple_statements(self.schedule.command)
        if len(statements) == 1:
            # As a batch of its own, so that it may be VACUUM, or a procedure that commits.
            await session.parse("", self.schedule.command, ())
            await session.bind("", "", (), (), ())
            return await _drained(await session.execute("", 0, ends_batch=True))
        message = ""
        for statement in statements:
            message = await _drained(await session.execute_simple(statement, is_last=False))
        return message

    def _check_epoch(self) -> None:
        if self._node.leadership.leader_term != self._epoch:
            raise LeaderChanged  # Another process may have had the claim in between.

    async def write_records(self, transaction: Transaction) -> None:
        """Say in the claim that the command has committed."""
        self._check_epoch()
        assert self._session is not None
        if not self._session.context.is_stale_read:
            run_records.write_run(transaction, replace(self.record, has_committed=True))


async def _drained(result: Result) -> str:
    if result.copy_in is not None or result.copy_out is not None:
        raise FeatureNotSupported("a schedule cannot COPY from or to a client")
    count = len(result.rows)
    while result.more is not None and (batch := await result.more()):
        count += len(batch)
    if result.finish is not None:
        await result.finish()
    if result.columns is None:
        return result.tag
    return "1 row" if count == 1 else f"{count} rows"
