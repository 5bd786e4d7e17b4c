"""The steps that one transaction with notifications takes in the metadata log (PROTOCOL rule 86).

Its ticket says how others can find out the outcome, if the sender cannot tell them:

* A transaction with rows writes a slot beside them (``nodedb.txn.ticket_slots``).
* One that only changes the catalog names its ticket in that change.
* One that changes nothing opens and closes its ticket at once, and that entry is its commit.

In these cases the notifications are logged with the opening. A transaction that has only locked
rows leaves no trace, and may still fail when it releases them. It opens a *plain* ticket, and logs
its notifications after its commit. So do all transactions below ``features.SETTLED_TICKETS``.
"""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Final

from cluster.metadata.command import (
    CloseTicket,
    DoubtTicket,
    OpenLoggedTicket,
    OpenRowsTicket,
    OpenTicket,
    TicketNotifications,
)
from nodedb.server.member.transactions.ticket_writer import ENTRY_BYTES, ITEM_BYTES
from nodedb.txn.liveness.calls import CALL_SECONDS
from sql.errors import CannotConnectNow, SqlError, StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator

    from nodedb.kv.metadata.notification_order import Released
    from nodedb.runtime.waiter import Waiter
    from nodedb.server.member.transactions.ticket_writer import TicketWriter
    from nodedb.txn.home_requests import HomeRequest
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.transaction import Transaction

CHANNELS_MAX: Final = 1000
"""A transaction with more channels is treated as notifying on all channels."""
EARLY_BYTES_MAX: Final = 16 * 1024
"""A commit with more notifications waits for the log, so that they count in the backlogs first."""


class LoggedNews:
    """Implements ``nodedb.session.context.notifications.CommitNews`` for one transaction.

    It is also that transaction's ``nodedb.txn.transaction.Ticket``. ``writer_of(epoch)`` raises
    40001 for an epoch that has ended.
    """

    def __init__(
        self,
        commit: Released,
        manager: TransactionManager,
        writer_of: Callable[[int], TicketWriter],
        *,
        may_settle: bool,
    ) -> None:
        self.open_until = 0
        self._commit = commit
        self._manager = manager
        self._writer_of = writer_of
        self._may_settle = may_settle
        self._writer: TicketWriter | None = None
        self._ticket = self._timestamp = 0
        self._record: HomeRequest | None = None
        self._opened: OpenTicket | None = None
        """The opening, while the ticket waits for its last step."""
        self._unlogged: list[tuple[TicketNotifications, int]] = []
        self._byte_count = 0

    # What the commit asks

    def attach_to(self, transaction: Transaction) -> None:
        """Become the transaction's ticket, if the cluster can settle one."""
        if self._may_settle:
            transaction.ticket = self

    def write_slot(self, transaction: Transaction) -> None:
        """Add the ticket's record to the writes, if there are any. Raises 40001, 53200."""
        router = self._manager.router
        if router is not None and transaction.buffer.writes:
            slots = self._take_number(transaction).slots
            self._record = slots.write(self._ticket, transaction.buffer, router.routing)

    def logged_number(self) -> int:
        """Return the ticket's number if the catalog change is its only trace, or else 0."""
        return self._ticket if isinstance(self._opened, OpenLoggedTicket) else 0

    def _take_number(self, transaction: Transaction) -> TicketWriter:
        if self._writer is None:
            self._writer = self._writer_of(transaction.epoch)
            self._ticket = next(self._writer.tickets)
        return self._writer_of(self._writer.epoch)

    # Before the commit

    async def foretell(self, transaction: Transaction) -> None:
        """Open the ticket. Raises 40001 or 57P03, and 40003 where that is the commit."""
        writer = self._take_number(transaction)
        self._unlogged = list(_in_parts(self._ticket, self._commit.notifications))
        self._byte_count = sum(byte_count for _, byte_count in self._unlogged)
        named = self._named()
        if self._record is not None:
            opening = OpenRowsTicket(*named, self._record.vshard, self._record.slot)
            await self._open(writer, opening, transaction)
        elif transaction.ticket is self and transaction.has_ddl:
            await self._open(writer, OpenLoggedTicket(*named), transaction)
        elif transaction.ticket is self and _only_notifies(transaction):
            await self._commit_at_once(writer, OpenLoggedTicket(*named), transaction)
        else:
            await self._open(writer, OpenTicket(*named), transaction)
            if not transaction.has_rows:  # Its commit takes no timestamp.
                await self._manager.catch_up(transaction.interrupts)
            self._timestamp = self._manager.shown_timestamp()

    def _named(self) -> tuple[int, int, int, tuple[str, ...] | None]:
        """Return the fields that all openings have."""
        database_id, process_id, notifications = self._commit
        channels = tuple(sorted({channel for channel, _ in notifications}))
        named = channels if len(channels) <= CHANNELS_MAX else None
        return self._ticket, database_id, process_id, named

    async def _open(
        self, writer: TicketWriter, opening: OpenTicket, transaction: Transaction
    ) -> None:
        self._opened = opening
        steps = [writer.open(opening, _size_of(opening))]
        if type(opening) is not OpenTicket:
            steps += self._write_notifications(writer)
        for logged in steps:
            await within_limit(self._manager, logged, transaction.interrupts.wait)

    async def _commit_at_once(
        self, writer: TicketWriter, opening: OpenTicket, transaction: Transaction
    ) -> None:
        """Log all steps. Whatever could refuse the commit comes before the first of them."""
        manager = self._manager
        await manager.catch_up(transaction.interrupts)
        manager.check_epoch(transaction)
        closing = CloseTicket(self._ticket, "committed", manager.shown_timestamp())
        steps = [writer.open(opening, _size_of(opening)), *self._write_notifications(writer)]
        steps.append(writer.write(closing))
        try:
            for logged in steps:
                await within_limit(manager, logged)
            manager.check_epoch(transaction)  # Otherwise the commit would report a rollback.
        except SqlError as error:
            raise StatementCompletionUnknown(
                "could not determine whether the transaction was committed",
                detail=f"The metadata group has not confirmed its notifications: {error.message}.",
                hint="Listeners may still get them.",
            ) from error

    def _write_notifications(self, writer: TicketWriter) -> list[Waiter[None]]:
        unlogged, self._unlogged = self._unlogged, []
        return [writer.write(step, byte_count) for step, byte_count in unlogged]

    # After it

    async def tell(self, timestamp: int) -> None:
        """Close the ticket of a transaction that has committed."""
        writer = self._writer
        if writer is None or self._opened is None:
            return
        closing = CloseTicket(self._ticket, "committed", timestamp or self._timestamp)
        if self._byte_count <= EARLY_BYTES_MAX:
            told = writer.close_early(self._unlogged, closing)
        else:
            self._write_notifications(writer)
            told = writer.write(closing)
        # The commit stands. If the step is never logged, the epoch's end decides the ticket.
        with contextlib.suppress(SqlError):
            await within_limit(self._manager, told)

    def call_off(self, *, may_have_committed: bool) -> None:
        """Close the ticket of a commit that has failed, or leave it to the metadata leader."""
        writer = self._writer
        if writer is None:
            return
        if self._opened is None:
            writer.slots.free(self._ticket)
        elif may_have_committed and self._record is not None:
            writer.slots.retire(self._ticket)
            writer.write(DoubtTicket(self._ticket, self.open_until))
        else:
            writer.write(
                CloseTicket(self._ticket, "unknown" if may_have_committed else "aborted", 0)
            )


def _only_notifies(transaction: Transaction) -> bool:
    """Tell whether its commit asks no group, so that only the end of its epoch can refuse it."""
    participants = transaction.participants
    return not (transaction.has_changes or (participants and participants.lock_leases))


def _size_of(opening: OpenTicket) -> int:
    return sum(ITEM_BYTES + len(each.encode()) for each in opening.channels or ("",))


def _in_parts(
    ticket: int, notifications: list[tuple[str, str]]
) -> Iterator[tuple[TicketNotifications, int]]:
    """Yield the steps that carry the notifications, with their sizes."""
    start = size = 0
    for end, (channel, payload) in enumerate(notifications, 1):
        size += ITEM_BYTES + len(channel.encode()) + len(payload.encode())
        if size >= ENTRY_BYTES or end == len(notifications):
            yield TicketNotifications(ticket, tuple(notifications[start:end])), size
            start, size = end, 0


async def within_limit(
    manager: TransactionManager,
    waiter: Waiter[None],
    wait: Callable[[Waiter[None]], Awaitable[None]] = lambda waiter: waiter,
    seconds: float = CALL_SECONDS,
) -> None:
    """Wait for the metadata log, and raise 57P03 if that takes too long."""

    def expire() -> None:
        waiter.set_error(
            CannotConnectNow(
                "the database system is not accepting connections",
                detail="The metadata group, which orders notifications, does not answer in time.",
                hint="Try again in a moment.",
            )
        )

    timer = manager.timers.later(seconds, expire)
    try:
        await wait(waiter)
    finally:
        timer.cancel()
