"""NOTIFY in a cluster: notifications travel in the metadata log.

A transaction with notifications takes two entries of that log: one opens its ticket before the
commit, and one brings its notifications afterwards (``ticket_writer``). Its client waits only for
the first, and listeners that must hear the commit wait for the second (``answered_tickets``). Each
process delivers to its own listeners as it applies the log, at its own pace
(``nodedb.kv.metadata.notification_order``, PROTOCOL rule 86).
"""

from __future__ import annotations

import contextlib
from collections import deque
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.metadata.command import Announce, CloseTicket, OpenTicket, TicketNotifications
from cluster.transport.methods import NOTIFY_ANSWERED, NOTIFY_BACKLOG, NOTIFY_LOG
from nodedb.kv.metadata.notification_order import Lost, Released
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Waiter
from nodedb.server.member.transactions.answered_tickets import AnsweredTickets
from nodedb.server.member.transactions.ticket_writer import ENTRY_BYTES, ITEM_BYTES, TicketWriter
from nodedb.txn.liveness.calls import CALL_SECONDS, started
from sql.errors import CannotConnectNow, SqlError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Iterator

    from nodedb.kv.metadata.notification_order import NotificationOrder
    from nodedb.session.context.notifications import NotificationHub
    from nodedb.txn.liveness.host import MetadataAccess
    from nodedb.txn.liveness.process import Liveness
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.transaction import Transaction

TICK_SECONDS: Final = 0.25
CHANNELS_MAX: Final = 1000
"""A transaction with more channels is treated as notifying on all channels."""
EARLY_BYTES_MAX: Final = 16 * 1024
"""A commit with more notifications waits for the log, so that they count in the backlogs first."""
REPORTED_BYTES: Final = 1 << 20
"""A backlog that has grown by this much is reported at once, and not at the next tick."""
RECENT_SECONDS_MAX: Final = 1.0
"""How long a listener's request waits for the notifications that were committed before it."""
_backlogs: Final = msgspec.msgpack.Decoder(tuple[int, int])
_entries: Final = msgspec.msgpack.Decoder(Announce)


class NotifyLog:
    """Logs this process's notifications, and delivers those of all processes to its listeners.

    Implements ``nodedb.session.context.notifications.Announcer``. ``on_lost(database, channels)``
    ends the sessions that listen on those channels.
    """

    def __init__(
        self,
        hub: NotificationHub,
        order: NotificationOrder,
        *,
        liveness: Liveness,
        host: MetadataAccess,
        transactions: TransactionManager,
        on_lost: Callable[[int | None, Iterable[str] | None], None],
    ) -> None:
        self.order = order
        self.transactions = transactions
        self._hub = hub
        self._liveness = liveness
        self._host = host
        self.on_lost = on_lost
        self._writer: TicketWriter | None = None
        self._answered = AnsweredTickets(order, transactions.timers)
        self._outcomes: deque[Released | Lost] = deque()
        self._awaited: list[tuple[Released, Waiter[None]]] = []
        self._open_tickets: set[tuple[int, int]] = set()
        """The tickets that were open at the last tick."""

    def attach(self) -> None:
        """Start sending and receiving. The caller repeats ``tick``."""
        self.order.on_outcome = self._on_outcome
        self.order.on_backlogs = self._follow_order
        self._host.on_begin.append(self._answered.inherit)
        self._liveness.before_resigning.append(self._finish_writing)
        self._liveness.when_started(self._become_announcer)
        self._liveness.on_leader_call(NOTIFY_LOG, self._append)
        self._liveness.on_leader_call(NOTIFY_ANSWERED, self._answered.note)
        self._liveness.on_call(NOTIFY_BACKLOG, self._tell_backlog)

    def _become_announcer(self) -> None:
        """Take over from the hub, now that sessions listen in their own processes."""
        self._hub.announcer = self

    def _follow_order(self) -> None:
        self._note_backlogs()
        self._answered.follow()

    def tick(self) -> None:
        """Report this process's backlog, and as the leader the senders that others may wait for."""
        earlier, self._open_tickets = self._open_tickets, self.order.open_tickets()
        if self._host.leader_term:
            for sender, _ in sorted(earlier & self._open_tickets):
                self._liveness.suspect(sender)
        self._report_backlog(1)

    # Backlogs

    def _report_backlog(self, change_bytes_min: int) -> None:
        epoch = self._liveness.epoch
        if epoch and self.order.is_in_use:
            reported, _ = self.order.backlogs.get(epoch, (0, 0))
            if abs(self._hub.backlog[0] - reported) >= change_bytes_min:
                self.writer_of(epoch).start()

    def _note_backlogs(self) -> None:
        order, own = self.order, self._liveness.epoch
        if order.is_in_use:
            others = [backlog for epoch, backlog in order.backlogs.items() if epoch != own]
            self._hub.backlog_elsewhere = max([(order.held_bytes, 0), *others])

    async def measure_backlogs(self) -> None:
        """Ask all processes for their backlogs as of now. Raises 40001, 57P03."""
        index = await self._liveness.ask_leader(NOTIFY_LOG, b"")
        answers = await self._liveness.ask_all(NOTIFY_BACKLOG, index)
        answers.pop(self._liveness.node_id, None)
        others = map(_backlogs.decode, answers.values())
        self._hub.backlog_elsewhere = max([(self.order.held_bytes, 0), *others])

    async def _tell_backlog(self, _node_id: int, _epoch: int, index: bytes) -> bytes:
        await self._deliver_up_to(index)
        self._report_backlog(1)
        return msgspec.msgpack.encode(self._hub.backlog)

    # Sending

    def news_of(
        self, database_id: int, process_id: int, notifications: list[tuple[str, str]]
    ) -> _LoggedNews:
        """Return the object that delivers a transaction's notifications to all processes."""
        return _LoggedNews(self, Released(database_id, process_id, notifications))

    def writer_of(self, epoch: int) -> TicketWriter:
        """Return the writer of this process's epoch. Raises 40001 for any other epoch."""
        if not epoch or epoch != self._liveness.epoch:
            raise LeaderChanged
        if self._writer is None or self._writer.epoch != epoch:
            self._writer = TicketWriter(epoch, self._liveness, self.transactions, self._hub)
        return self._writer

    async def _finish_writing(self) -> None:
        if self._writer is not None:
            await self._writer.finish()

    async def _append(self, _node_id: int, epoch: int, payload: bytes) -> bytes:
        """As the leader, log an entry and return the applied index.

        Without an entry, return an index at which all commits that have returned are logged.
        """
        if payload:
            await self._host.propose(_entries.decode(payload))
            if self._liveness.has_ended(epoch):
                raise LeaderChanged  # The entry may have come after the end, and been ignored.
        elif not (closed := self._answered.closed()).done:
            await _within_limit(self.transactions, closed)
        return msgspec.msgpack.encode(self._host.applied_index)

    # Receiving

    async def catch_up(self) -> None:
        """Deliver here the notifications of all commits that have returned. Raises 40001, 57P03."""
        await _within_limit(self.transactions, started(self._catch_up()))

    async def hear_recent(self) -> None:
        """Deliver what the leader has released, unless that takes over ``RECENT_SECONDS_MAX``."""
        heard = started(self._deliver_logged(RECENT_SECONDS_MAX))
        with contextlib.suppress(SqlError):
            await _within_limit(self.transactions, heard, seconds=RECENT_SECONDS_MAX)

    async def _deliver_logged(self, seconds: float) -> None:
        if self._writer is not None:
            self._writer.stop_lingering()
        await self._deliver_up_to(await self._liveness.ask_leader(NOTIFY_LOG, b"", seconds))

    async def _deliver_up_to(self, index: bytes) -> None:
        await self._liveness.applied(msgspec.msgpack.decode(index, type=int))
        self._deliver()

    async def _catch_up(self) -> None:
        await self._deliver_logged(CALL_SECONDS)
        if (last := self.order.last_held()) is not None:
            delivered: Waiter[None] = Waiter()
            self._awaited.append((last, delivered))
            await delivered

    def _on_outcome(self, outcome: Released | Lost) -> None:
        # Sessions must not run in the middle of the state machine's step.
        if not self._outcomes:
            self.transactions.timers.soon(self._deliver)
        self._outcomes.append(outcome)

    def _deliver(self) -> None:
        while self._outcomes:
            outcome = self._outcomes.popleft()
            if isinstance(outcome, Released):
                self._hub.deliver(*outcome)
            else:
                self.on_lost(*outcome)
            if self._awaited:
                self._wake(outcome)
        self._report_backlog(REPORTED_BYTES)

    def _wake(self, outcome: Released | Lost) -> None:
        is_gap = outcome == Lost(None, None)
        due = [waiter for last, waiter in self._awaited if is_gap or last is outcome]
        self._awaited = [each for each in self._awaited if each[1] not in due]
        for waiter in due:
            waiter.set_result(None)


class _LoggedNews:
    """Implements ``nodedb.session.context.notifications.CommitNews`` for one transaction."""

    def __init__(self, log: NotifyLog, commit: Released) -> None:
        self._log = log
        self._manager = log.transactions
        self._commit = commit
        self._writer: TicketWriter | None = None
        self._ticket = self._timestamp = 0

    async def foretell(self, transaction: Transaction) -> None:
        await self._open(transaction)
        if not transaction.has_rows:
            await self._manager.catch_up(transaction.interrupts)  # Its commit takes no timestamp.
        self._timestamp = self._manager.shown_timestamp()

    async def _open(self, transaction: Transaction) -> None:
        writer = self._writer = self._log.writer_of(transaction.epoch)
        self._ticket = next(writer.tickets)
        database_id, process_id, notifications = self._commit
        channels = tuple(sorted({channel for channel, _ in notifications}))
        named = channels if len(channels) <= CHANNELS_MAX else None
        byte_count = sum(ITEM_BYTES + len(each.encode()) for each in named or ("",))
        opened = writer.open(OpenTicket(self._ticket, database_id, process_id, named), byte_count)
        await _within_limit(self._manager, opened, transaction.interrupts.wait)

    async def tell(self, timestamp: int) -> None:
        writer, parts = self._writer, list(_in_parts(self._commit.notifications))
        assert writer is not None
        closing = CloseTicket(self._ticket, "committed", timestamp or self._timestamp)
        some, byte_count = parts[0]
        if byte_count <= EARLY_BYTES_MAX:  # It is the only part.
            told = writer.close_early(TicketNotifications(self._ticket, some), byte_count, closing)
        else:
            for some, byte_count in parts:
                writer.write(TicketNotifications(self._ticket, some), byte_count)
            told = writer.write(closing)
        # The commit stands. If the step is never logged, the epoch's end tells the listeners.
        with contextlib.suppress(SqlError):
            await _within_limit(self._manager, told)

    def call_off(self, *, may_have_committed: bool) -> None:
        if self._writer is not None:
            self._writer.write(
                CloseTicket(self._ticket, "unknown" if may_have_committed else "aborted", 0)
            )


def _in_parts(
    notifications: list[tuple[str, str]],
) -> Iterator[tuple[tuple[tuple[str, str], ...], int]]:
    """Yield runs of notifications that fit into a step, with their sizes."""
    start = size = 0
    for end, (channel, payload) in enumerate(notifications, 1):
        size += ITEM_BYTES + len(channel.encode()) + len(payload.encode())
        if size >= ENTRY_BYTES or end == len(notifications):
            yield tuple(notifications[start:end]), size
            start, size = end, 0


async def _within_limit(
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
