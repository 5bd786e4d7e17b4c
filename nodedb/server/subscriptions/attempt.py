"""One attempt of a worker: claim, copy and stream, until an error, which it then records."""

from __future__ import annotations

import logging
import math
from typing import TYPE_CHECKING, Final

from nodedb.runtime.errors import DamagedValue
from nodedb.server.subscriptions.first_copy import InitialCopy, NeedsPieces
from nodedb.server.subscriptions.hidden_rows import doubtful_copies
from nodedb.server.subscriptions.progress import SubscriptionProgress, Superseded, error_text
from nodedb.server.subscriptions.stream import ChangeStream
from nodedb.session.context.replication_progress import ReceiverProgress, ReplicationProgress
from nodedb.session.foreign.publisher import Publisher, connect_publisher
from sql.access import acl
from sql.errors import InternalError, SqlError
from sql.types.scalar_text import pg_lsn_out

if TYPE_CHECKING:
    from nodedb.server.subscriptions.local_session import LocalSession

QUIET_FAILURES: Final = 3
"""So many transient errors in a row are only logged: a change of leader causes them."""
_TRANSIENT: Final = ("080", "40", "53300", "55006", "57")
"""Lost connections, rollbacks, too many connections, a slot in use, and shutdowns."""
_LOGGER: Final = logging.getLogger("nodedb.subscriptions")


class ApplyAttempt:
    """``failure_count`` attempts before it have failed in a row; see ``ChangeStream`` too."""

    def __init__(self, local: LocalSession, *, failure_count: int, singly_until: int) -> None:
        self.local = local
        self.progress = SubscriptionProgress(local)
        self.shown = ReceiverProgress(local.context.process_id)
        self.singly_until = singly_until
        self.retry_seconds = int(local.context.settings.get("wal_retrieve_retry_interval")) / 1000
        self.doubtful_tables: list[str] = []
        """Those whose first copy may lack rows, as the publisher has last told."""
        self._failure_count = failure_count
        self._subscription = local.subscription
        self._publisher: Publisher | None = None
        self._stream: ChangeStream | None = None

    async def run(self) -> None:
        """Work under a claim. Raises Superseded, and errors that could not be recorded."""
        receivers = self.local.context.node.attached.ensure(ReplicationProgress).receivers
        receivers[self._subscription.id] = self.shown
        try:
            await self._copy_and_stream()
        except Superseded:
            raise
        except Exception as error:  # noqa: BLE001  whatever stops a subscription has to be shown
            await self._fail(self._as_sql_error(error))
        finally:
            del receivers[self._subscription.id]
            self._disconnect()

    async def _copy_and_stream(self) -> None:
        now = self.local.context.node.clock.monotonic
        began = now()
        for table_id in self.progress.uncopied:
            self.shown.copied_table_id = table_id
            await self._copy(table_id)
        self.shown.copied_table_id = 0
        publisher = await self._connected()
        self.doubtful_tables = await doubtful_copies(self.local, self.progress, publisher)
        # Copies that keep failing get at most half of the time.
        seconds = max(self.retry_seconds, now() - began) if self.progress.uncopied else math.inf
        self._stream = ChangeStream(
            self.local, self.progress, publisher, self.shown, self.singly_until
        )
        await self._stream.run(seconds)

    async def _copy(self, table_id: int, *, is_too_large: bool = False) -> None:
        """Copy a table. If that is refused, the other tables go on without it."""
        publisher = await self._connected()
        table = self.local.context.catalog().snapshot.table(table_id)
        if table is None:
            raise Superseded
        place = f"first copy of table {self.local.name_of(table)}"
        try:
            copy = InitialCopy(self.local, self.progress, publisher, table)
            await copy.run(is_too_large=is_too_large)
        except NeedsPieces:
            _LOGGER.info('subscription "%s" makes the %s in pieces', self._subscription.name, place)
            self._disconnect()
            await self.local.roll_back()
            await self._copy(table_id, is_too_large=True)
        except SqlError as error:
            error.add_context(place)
            if _is_transient(error) or self._subscription.disable_on_error:
                raise
            await self._fail(error)
        else:
            _LOGGER.info('subscription "%s" has finished the %s', self._subscription.name, place)

    async def _connected(self) -> Publisher:
        if self._publisher is None:
            subscription, context = self._subscription, self.local.context
            catalog = context.node.metadata.catalog
            self._publisher = await connect_publisher(
                subscription.conninfo,
                context.interrupts,
                application_name=subscription.name,
                user=acl.role_name(catalog, subscription.owner),
                needs_password=subscription.password_required and not self.local.is_superuser,
                # A host may let us in and yet be of no use.
                first_host=max(self._failure_count - QUIET_FAILURES, 0),
            )
        return self._publisher

    def _disconnect(self) -> None:
        if self._publisher is not None:
            self._publisher.close()
            self._publisher = None

    def _as_sql_error(self, error: Exception) -> SqlError:
        if isinstance(error, SqlError):
            return error
        if isinstance(error, DamagedValue):
            return self.local.session.explain_damage(error)
        _LOGGER.error('subscription "%s" failed', self._subscription.name, exc_info=error)
        return InternalError(f"internal error: {error!r}")

    async def _fail(self, error: SqlError) -> None:
        self._disconnect()
        await self.local.roll_back()
        self.progress.counts.clear()
        uncommitted = [] if self._stream is None else self._stream.uncommitted
        if len(uncommitted) > 1 and (not _is_transient(error) or error.sqlstate == "40P01"):
            # The next attempt commits those before the faulty one, and so can name it.
            self.singly_until = uncommitted[-1].finish_lsn
        elif _is_transient(error) and self._failure_count < QUIET_FAILURES:
            _LOGGER.info('subscription "%s" starts again: %s', self._subscription.name, error)
        elif len(uncommitted) == 1:
            lsn, _, xid = uncommitted[0]
            error.add_context(f"remote transaction {xid}, finished at {pg_lsn_out(lsn)}")
            await self._record(error, lsn)
        else:
            await self._record(error, None)

    async def _record(self, error: SqlError, finish_lsn: int | None) -> None:
        progress, name = self.progress, self._subscription.name
        stage = "sync" if self.shown.copied_table_id else "apply"
        progress.counts[f"{stage}_error_count"] = 1
        if self._stream is not None and self._stream.applier.conflict:
            progress.counts[self._stream.applier.conflict] = 1
        disables = self._subscription.disable_on_error and not _is_transient(error)
        if disables:
            await progress.alter(enabled=False)
        await progress.commit_failure(error, finish_lsn)
        outcome = "has been disabled" if disables else "will try again"
        _LOGGER.warning('subscription "%s" %s after an error: %s', name, outcome, error_text(error))


def _is_transient(error: SqlError) -> bool:
    return error.sqlstate.startswith(_TRANSIENT)
