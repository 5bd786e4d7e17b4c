"""The worker of one version of a subscription: it makes attempts, with pauses between them."""

from __future__ import annotations

import logging
import math
from typing import TYPE_CHECKING, Final

from nodedb.runtime.clock import sql_timestamp
from nodedb.runtime.errors import StorageError
from nodedb.runtime.fibers import FiberRunner
from nodedb.server.subscriptions.attempt import QUIET_FAILURES, ApplyAttempt
from nodedb.server.subscriptions.local_session import LocalSession
from nodedb.server.subscriptions.progress import Superseded, error_text
from nodedb.session.context.client import WithoutConnection
from nodedb.session.context.replication_progress import (
    ReceiverFailure,
    ReceiverProgress,
    ReplicationProgress,
)
from sql.errors import InternalError, InvalidAuthorizationSpecification, SqlError

if TYPE_CHECKING:
    from nodedb.session.manager import SessionManager
    from sql.catalog.descriptors.subscriptions import Subscription

FIRST_PAUSE_SECONDS: Final = 0.1
"""The pause doubles with each failure in a row, up to ``wal_retrieve_retry_interval``."""
HEALTHY_SECONDS: Final = 5.0
"""An attempt that has streamed for so long, or has applied something, ends a row of failures."""
_DOUBLINGS_MAX: Final = 20
_LOGGER: Final = logging.getLogger("nodedb.subscriptions")


class SubscriptionWorker:
    """That of a disabled subscription only reads its last error."""

    def __init__(self, node: SessionManager, subscription: Subscription) -> None:
        self.subscription = subscription
        self._node = node
        self._runner: FiberRunner | None = None
        self._attempt: ApplyAttempt | None = None
        self._claimed: ApplyAttempt | None = None
        """The last attempt that has read the durable state."""
        self._unrecorded_error: str | None = None
        self._failure_count = 0
        self._next_at = 0.0

    @property
    def error(self) -> str | None:
        """What keeps the subscription from going on, if anything does."""
        recorded = None if self._claimed is None else self._claimed.progress.failures.message
        return self._unrecorded_error or recorded

    @property
    def doubtful_tables(self) -> list[str]:
        """The tables whose first copy may lack rows."""
        return [] if self._claimed is None else self._claimed.doubtful_tables

    def keep_going(self) -> None:
        """Begin an attempt, if none is under way and the pause is over."""
        if self._attempt is not None and self._attempt.local.has_lost_rights:
            self._interrupt()  # The next attempt logs in with the rights that are left.
        if self._runner is None and self._node.clock.monotonic() >= self._next_at:
            self._runner = FiberRunner(self._run(), self._on_end)
            self._runner.step()

    def stop(self) -> bool:
        """Interrupt the attempt, and tell whether it has ended."""
        self._interrupt()
        if self._runner is None:
            self._node.attached.ensure(ReplicationProgress).receivers.pop(
                self.subscription.id, None
            )
        return self._runner is None

    def _interrupt(self) -> None:
        if self._runner is not None and self._attempt is not None:
            context = self._attempt.local.context
            if not context.is_closed:
                context.interrupts.interrupt(Superseded())

    def _check_login(self) -> None:
        """Raise 28000 if the owner lacks LOGIN. As in PostgreSQL, a running worker goes on."""
        owner = self._node.metadata.catalog.role_by_id(self.subscription.owner)
        if self.subscription.enabled and owner is not None and not owner.login:
            raise InvalidAuthorizationSpecification(
                f'role "{owner.name}" is not permitted to log in'
            )

    async def _run(self) -> None:
        self._check_login()
        local = LocalSession(self._node, self.subscription)
        session, runner = local.session, self._runner
        assert runner is not None
        runner.charge_to(session.time_slice.scheduler.meter, session.time_slice.job)
        runner.on_pause, runner.index_caller = session.pause, session.index_caller
        runner.check_memory = session.check_memory
        local.context.attached.add(WithoutConnection(session.interrupt))
        attempt = self._attempt = ApplyAttempt(
            local,
            failure_count=self._failure_count,
            singly_until=0 if self._attempt is None else self._attempt.singly_until,
        )
        try:
            await attempt.progress.claim()
            attempt.doubtful_tables = self.doubtful_tables
            self._claimed, self._unrecorded_error = attempt, None
            self._node.attached.ensure(ReplicationProgress).receivers.pop(
                self.subscription.id, None
            )
            if self.subscription.enabled:
                await attempt.run()
            else:
                self._next_at = math.inf
        finally:
            streamed_us = attempt.shown.received_at - local.context.client.connected_at
            if attempt.shown.transaction_count or streamed_us > HEALTHY_SECONDS * 1e6:
                self._failure_count = 0
            await session.close()

    def _on_end(self, error: BaseException | None) -> None:
        self._runner = None
        if isinstance(error, SqlError | StorageError):
            _LOGGER.info('subscription "%s" starts again: %s', self.subscription.name, error)
            if self._failure_count >= QUIET_FAILURES:
                self._show_unrecorded(error)
        elif error is not None and not isinstance(error, Superseded):
            title = f'subscription "{self.subscription.name}"'
            self._node.timers.supervisor.report("subscription worker", error, title)
            self._show_unrecorded(error)
        longest = HEALTHY_SECONDS if self._attempt is None else self._attempt.retry_seconds
        pause = min(FIRST_PAUSE_SECONDS * 2 ** min(self._failure_count, _DOUBLINGS_MAX), longest)
        self._next_at = max(self._next_at, self._node.clock.monotonic() + pause)
        self._failure_count += 1

    def _show_unrecorded(self, error: BaseException) -> None:
        """Show an error that has kept the worker from opening a session, or from committing."""
        known = error if isinstance(error, SqlError) else InternalError(str(error) or repr(error))
        self._unrecorded_error = error_text(known)
        now = sql_timestamp(self._node.clock.wall_us())
        failure = ReceiverFailure(now, known.sqlstate, self._unrecorded_error)
        self._node.attached.ensure(ReplicationProgress).receivers[self.subscription.id] = (
            ReceiverProgress(0, failure=failure)
        )
