"""NOTIFY in a cluster: notifications travel in the metadata log.

A transaction with notifications takes two entries of that log: one opens its ticket before the
commit, and one closes it afterwards (``logged_news``, ``ticket_writer``). Its client waits only for
the first, and listeners that must hear the commit wait for the second (``answered_tickets``). The
metadata leader closes the tickets that their senders cannot (``doubtful_tickets``). Each process
delivers to its own listeners as it applies the log, at its own pace
(``nodedb.kv.metadata.notification_order``, PROTOCOL rule 86).
"""

from __future__ import annotations

import contextlib
from collections import deque
from typing import TYPE_CHECKING, Final

import msgspec

from cluster import features
from cluster.metadata.command import Announce
from cluster.transport.methods import NOTIFY_ANSWERED, NOTIFY_BACKLOG, NOTIFY_LOG
from nodedb.kv.metadata.notification_order import Lost, Released
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Waiter
from nodedb.server.member.transactions.answered_tickets import AnsweredTickets
from nodedb.server.member.transactions.doubtful_tickets import DoubtfulTickets
from nodedb.server.member.transactions.logged_news import LoggedNews, within_limit
from nodedb.server.member.transactions.ticket_writer import TicketWriter
from nodedb.txn.liveness.calls import CALL_SECONDS, started
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from nodedb.kv.metadata.notification_order import NotificationOrder
    from nodedb.session.context.notifications import NotificationHub
    from nodedb.txn.liveness.host import MetadataAccess
    from nodedb.txn.liveness.process import Liveness
    from nodedb.txn.manager import TransactionManager

TICK_SECONDS: Final = 0.25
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
        self._doubtful = DoubtfulTickets(order, host, transactions)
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
        """Report this process's backlog, and as the leader look after tickets that stay open."""
        earlier, self._open_tickets = self._open_tickets, self.order.open_tickets()
        if self._host.leader_term:
            for sender, _ in sorted(earlier & self._open_tickets):
                self._liveness.suspect(sender)
            self._doubtful.settle()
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
    ) -> LoggedNews:
        """Return the object that delivers a transaction's notifications to all processes."""
        commit = Released(database_id, process_id, notifications)
        return LoggedNews(commit, self.transactions, self.writer_of, may_settle=self._may_settle)

    @property
    def _may_settle(self) -> bool:
        return features.SETTLED_TICKETS.is_active(self._host.cluster.cluster_version)

    async def note_returned(self) -> None:
        """Have the leader count all open tickets as answered. Raises 40001, 57P03."""
        if self._may_settle:
            await self._liveness.ask_leader(NOTIFY_ANSWERED, b"")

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
            await within_limit(self.transactions, closed)
        return msgspec.msgpack.encode(self._host.applied_index)

    # Receiving

    async def catch_up(self) -> None:
        """Deliver here the notifications of all commits that have returned. Raises 40001, 57P03."""
        await within_limit(self.transactions, started(self._catch_up()))

    async def hear_recent(self) -> None:
        """Deliver what the leader has released, unless that takes over ``RECENT_SECONDS_MAX``."""
        heard = started(self._deliver_logged(RECENT_SECONDS_MAX))
        with contextlib.suppress(SqlError):
            await within_limit(self.transactions, heard, seconds=RECENT_SECONDS_MAX)

    async def _deliver_logged(self, seconds: float) -> None:
        if self._writer is not None:
            self._writer.stop_lingering()
        await self._deliver_up_to(await self._liveness.ask_leader(NOTIFY_LOG, b"", seconds))

    async def _deliver_up_to(self, index: bytes) -> None:
        await self._liveness.applied(msgspec.msgpack.decode(index, type=int))
        self._deliver()

    async def _catch_up(self) -> None:
        await self._deliver_logged(CALL_SECONDS)
        # This replica has started after their notifications, so a new listener would miss them.
        if incomplete := self.order.incomplete_tickets():
            await self._answered.closing_of(incomplete)
            self._deliver()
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
