"""LISTEN and NOTIFY on one node: collected in the transaction, carried out when it has committed.

What holds:

* Nobody hears of a transaction that did not commit, nor of what ROLLBACK TO took back.
* Delivery happens in the event-loop iteration in which the commit is learned, to all listeners at
  once: they all see the same order, and it is the order of the commits. Within a transaction the
  order is that of the statements; the same channel and payload a second time is dropped.
* LISTEN and UNLISTEN come before the same transaction's own notifications, wherever they stood.
* A session gets its notifications while it is outside a transaction; until then they wait here.
  Those of a channel that the session has left meanwhile are dropped.

What waits is bounded: ``BACKLOG_BYTES_MAX`` over all sessions, a notification counting once for
each session it waits for. A session that stays in a transaction, or whose client does not read,
fills it; then COMMIT of a transaction with notifications fails (54000) until that session goes on
or ends, and from half of it on there is a warning that names the session. PostgreSQL does the same
with its queue on disk. What waits for a session that ends is dropped with it.

Source: PostgreSQL docs, "NOTIFY", "LISTEN"; its async.c for limits, texts and the order of actions.

In a cluster a session listens in its own process, and delivery goes by way of the ``Announcer``.
Each process has a backlog, and the longest counts.
"""

from __future__ import annotations

import contextlib
from functools import partial
from typing import TYPE_CHECKING, Final, Protocol

from nodedb.session.context.api import Notification
from nodedb.session.context.attachments import Attachment, Callbacks
from nodedb.txn.liveness.calls import started
from sql.errors import (
    AdminShutdown,
    InvalidParameterValue,
    ProgramLimitExceeded,
    SqlError,
    StatementCompletionUnknown,
)

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable

    from nodedb.runtime.clock import Clock
    from nodedb.runtime.waiter import Interrupts
    from nodedb.session.context.batch_position import BatchPosition
    from nodedb.session.context.block import TransactionBlock
    from nodedb.txn.transaction import Transaction

CHANNEL_BYTES_MAX: Final = 63
PAYLOAD_BYTES_MAX: Final = 7999
BACKLOG_BYTES_MAX: Final = 64 << 20
NOTIFICATION_BYTES: Final = 64
"""What a waiting notification costs besides its text, roughly."""
WARNING_INTERVAL_SECONDS: Final = 5.0
_WARNING_SHARE: Final = 0.5
_LARGE_SHARE: Final = 1 / 64
_OVERFLOW_SHARE: Final = 2
"""Senders in other processes hear of a backlog late. At this multiple of the limit it is cut."""


class Channels(dict[str, None]):
    """The channels that a session listens to, in the order of LISTEN, and what it has heard."""

    __slots__ = ("version", "waiting")

    def __init__(self) -> None:
        self.version = 0
        """Grows with each change, so that forwarding sends the channels only when it has to."""
        self.waiting: list[Notification] = []
        """The notifications that the client has not been sent yet."""

    def restore(self, channels: Iterable[str]) -> None:
        """Take over the channels that the session has in another process."""
        self.clear()
        self.update(dict.fromkeys(channels))
        self.version += 1


class ChannelUser(Protocol):
    """A session, as far as it listens and notifies."""

    process_id: int
    database_id: int
    batch: BatchPosition
    block: TransactionBlock
    interrupts: Interrupts
    query_start: int
    is_closed: bool
    channels: Channels

    def notice(self, severity: str, sqlstate: str, message: str, detail: str, hint: str) -> None:
        """Queue a notice for the client."""

    def notify_front_end(self) -> None:
        """Have what is pending sent to the client, which may be idle."""

    def note_hold(self) -> None:
        """Note that it relies on this process's lease from now on."""

    def end(self, reason: SqlError) -> None:
        """End the session."""


class CommitNews(Protocol):
    """A transaction's notifications, for all processes."""

    def attach_to(self, transaction: Transaction) -> None:
        """Have the commit leave a trace, by which others can find out its outcome."""

    async def foretell(self, transaction: Transaction) -> None:
        """Say that they may come, before the commit. Raises 40001, 40003, 57P03."""

    async def tell(self, timestamp: int) -> None:
        """Have them delivered in the order of the commit's timestamp, which is 0 without one."""

    def call_off(self, *, may_have_committed: bool) -> None:
        """Say that the commit has failed, or that its outcome is unknown."""


class Announcer(Protocol):
    """The way to all processes' listeners (``nodedb.server.member.transactions.notify_log``)."""

    def news_of(
        self, database_id: int, process_id: int, notifications: list[tuple[str, str]]
    ) -> CommitNews:
        """Return what has every process ``deliver`` them."""

    async def catch_up(self) -> None:
        """Deliver here the notifications of all commits that have returned. Raises 40001, 57P03."""

    async def hear_recent(self) -> None:
        """Do the same, but only briefly, and without waiting for other commits. Never raises."""

    async def note_returned(self) -> None:
        """Count all commits under way as returned: one is answered for its lost sender. 57P03."""

    async def measure_backlogs(self) -> None:
        """Bring ``backlog_elsewhere`` up to date. Raises 40001, 57P03."""


class _Pending:
    """What a session's transaction will do when it has committed."""

    def __init__(self, *, is_lone_statement: bool) -> None:
        self.is_lone_statement = is_lone_statement
        # (is LISTEN, channel); UNLISTEN * has the channel "".
        self.actions: list[tuple[bool, str]] = []
        # A dict for its order; the values say nothing.
        self.notifications: dict[tuple[str, str], None] = {}
        self.text_bytes = 0
        self.reserved_bytes = 0
        self.is_announced = False

    def take_back(self) -> None:
        """Forget the newest notification."""
        (_, payload), _ = self.notifications.popitem()
        self.text_bytes -= len(payload)


class CommitAnnouncement(Attachment):
    """How a commit with NOTIFY reaches the listeners of all processes."""

    has_effects = True

    def __init__(self, news: CommitNews, hear: Callable[[], Awaitable[None]] | None) -> None:
        """``hear`` delivers the commit's own notifications, if the session listens to them."""
        self._news, self._hear = news, hear
        self._transaction: Transaction | None = None

    async def write_records(self, transaction: Transaction) -> None:
        """Have the commit leave a trace."""
        self._transaction = transaction
        self._news.attach_to(transaction)

    async def foretell(self, transaction: Transaction) -> None:
        """Say that notifications may come."""
        await self._news.foretell(transaction)

    def call_off(self, error: BaseException) -> None:
        """Say that the commit has failed, or that its outcome is unknown."""
        self._news.call_off(may_have_committed=isinstance(error, StatementCompletionUnknown))

    async def after_commit(self) -> None:
        """Have them delivered."""
        assert self._transaction is not None
        await self._news.tell(self._transaction.commit_timestamp)
        if self._hear is not None:
            with contextlib.suppress(SqlError):  # The commit stands, and they arrive later.
                await self._hear()


class _LookAround(Attachment):
    """What a commit with LISTEN or NOTIFY asks of other processes, after all callbacks."""

    def __init__(self, ask: Callable[[], Awaitable[None]], interrupts: Interrupts) -> None:
        self._ask, self._interrupts = ask, interrupts

    async def prepare(self) -> None:
        await self._interrupts.wait(started(self._ask()))


class NotificationHub:
    """The listeners of each channel, and the notifications that wait for each of them."""

    def __init__(self, clock: Clock, backlog_bytes_max: int = BACKLOG_BYTES_MAX) -> None:
        self._clock = clock
        self._listeners: dict[tuple[int, str], dict[int, ChannelUser]] = {}
        self._pending: dict[int, _Pending] = {}
        self._backlog_bytes_max = backlog_bytes_max
        # Bytes that wait, by session; and what transactions that are committing will add.
        self._backlogs: dict[ChannelUser, int] = {}
        self._backlog_bytes = 0
        self._reserved_bytes = 0
        self._warned_at = float("-inf")
        self.announcer: Announcer | None = None
        self.backlog_elsewhere = (0, 0)
        """The longest ``backlog`` of another process, as last heard."""

    # What statements do

    def listen(self, session: ChannelUser, channel: str) -> None:
        """LISTEN; takes effect at commit."""
        self._act(session, is_listen=True, channel=channel)

    def unlisten(self, session: ChannelUser, channel: str) -> None:
        """UNLISTEN a channel, or with "" all; takes effect at commit."""
        self._act(session, is_listen=False, channel=channel)

    def notify(self, session: ChannelUser, channel: str, payload: str) -> None:
        """NOTIFY at commit. InvalidParameterValue (22023) for what is empty or too long."""
        if not channel:
            raise InvalidParameterValue("channel name cannot be empty")
        if len(channel.encode()) > CHANNEL_BYTES_MAX:
            raise InvalidParameterValue("channel name too long")
        if len(payload.encode()) > PAYLOAD_BYTES_MAX:
            raise InvalidParameterValue("payload string too long")
        pending = self._ensure_pending(session)
        key = (channel, payload)
        if key not in pending.notifications:
            pending.notifications[key] = None
            pending.text_bytes += len(payload)
            session.block.attached.ensure(Callbacks).on_rollback.append(pending.take_back)

    def pending_bytes(self, session: ChannelUser) -> int:
        """Return the size of the payloads that a session's transaction is to send."""
        pending = self._pending.get(session.process_id)
        return 0 if pending is None else pending.text_bytes

    def is_about_to_listen(self, session: ChannelUser) -> bool:
        """Tell whether a session's transaction has run LISTEN."""
        pending = self._pending.get(session.process_id)
        return pending is not None and any(is_listen for is_listen, _ in pending.actions)

    @property
    def usage(self) -> float:
        """The share of the backlog that is in use."""
        return max(self._backlog_bytes, self.backlog_elsewhere[0]) / self._backlog_bytes_max

    @property
    def backlog(self) -> tuple[int, int]:
        """The bytes that wait here, and the session that most of them wait for (0: none)."""
        slowest = max(self._backlogs, key=self._backlogs.__getitem__, default=None)
        return self._backlog_bytes, 0 if slowest is None else slowest.process_id

    # What becomes of a session

    def taken(self, session: ChannelUser) -> None:
        """Note that what waited for a session is on its way to the client."""
        self._backlog_bytes -= self._backlogs.pop(session, 0)

    def forget(self, session: ChannelUser) -> None:
        """Forget a session that is over."""
        self._drop(session.process_id)
        self.taken(session)
        self.detach(session)

    def attach(self, session: ChannelUser) -> None:
        """Deliver to a session what it listens to: its statements run on this node now."""
        for channel in session.channels:
            self._listen(session, channel)

    async def skip_earlier(self) -> None:
        """Wait before ``attach``, so that a session does not hear again what its upstream sent."""
        if self.announcer is not None:
            with contextlib.suppress(SqlError):  # Without a leader the lease runs out as well.
                await self.announcer.catch_up()

    def detach(self, session: ChannelUser) -> None:
        """Deliver no more to a session, which goes on elsewhere, or is over."""
        for channel in session.channels:
            self._forget_listener(session, channel)

    # The transaction

    def _act(self, session: ChannelUser, *, is_listen: bool, channel: str) -> None:
        actions = self._ensure_pending(session).actions
        actions.append((is_listen, channel))
        session.block.attached.ensure(Callbacks).on_rollback.append(actions.pop)

    def _ensure_pending(self, session: ChannelUser) -> _Pending:
        process_id = session.process_id
        pending = self._pending.get(process_id)
        if pending is None:
            session.block.ensure_transaction(session.query_start)
            callbacks = session.block.attached.ensure(Callbacks)
            is_lone = session.block.state != "open" and not session.batch.in_implicit_block
            pending = self._pending[process_id] = _Pending(is_lone_statement=is_lone)
            callbacks.before_commit.append(partial(self._prepare, session, pending))
            callbacks.on_commit.append(partial(self._commit, session, pending))
            # A savepoint may take these back; the next statement then starts again.
            callbacks.on_rollback.append(partial(self._drop, process_id))
        return pending

    def _drop(self, process_id: int) -> None:
        pending = self._pending.pop(process_id, None)
        if pending is not None:
            self._reserved_bytes -= pending.reserved_bytes

    def _prepare(self, session: ChannelUser, pending: _Pending) -> None:
        """Reserve space, and tell the block how its commit reaches the other processes."""
        announcer, attached = self.announcer, session.block.attached
        if pending.notifications:
            self._reserve(session, pending)
        if announcer is None:
            return
        ask = partial(self._look_around, announcer, session, pending)
        attached.add(_LookAround(ask, session.interrupts))
        if pending.notifications:
            pending.is_announced = True
            sent = session.database_id, session.process_id, list(pending.notifications)
            own = {*session.channels, *(channel for _, channel in pending.actions)}
            hears = any(channel in own for channel, _ in pending.notifications)
            attached.add(
                CommitAnnouncement(announcer.news_of(*sent), announcer.catch_up if hears else None)
            )

    async def _look_around(
        self, announcer: Announcer, session: ChannelUser, pending: _Pending
    ) -> None:
        """Deliver earlier commits before the channels change, and recheck a tight backlog."""
        if pending.actions and (session.channels or self.is_about_to_listen(session)):
            await announcer.catch_up()
        # The other processes report late, and a few large transactions would overrun the limit.
        is_large = pending.reserved_bytes > self._backlog_bytes_max * _LARGE_SHARE
        if is_large and self._used_share(0) > _WARNING_SHARE:
            await announcer.measure_backlogs()
            self._check_room(0)

    def _reserve(self, session: ChannelUser, pending: _Pending) -> None:
        """Reserve space for the transaction's notifications. ProgramLimitExceeded (54000)."""
        wanted = sum(map(_bytes_of, pending.notifications))
        self._check_room(wanted)
        self._reserved_bytes += wanted
        pending.reserved_bytes = wanted
        if self._used_share(0) > _WARNING_SHARE and self.usage:
            self._warn(session, self._used_share(0))

    def _check_room(self, wanted_bytes: int) -> None:
        if self._used_share(wanted_bytes) > 1:
            raise ProgramLimitExceeded("too many notifications in the NOTIFY queue")

    def _used_share(self, wanted_bytes: int) -> float:
        waiting = max(self._backlog_bytes, self.backlog_elsewhere[0])
        return (waiting + self._reserved_bytes + wanted_bytes) / self._backlog_bytes_max

    def _warn(self, session: ChannelUser, share: float) -> None:
        now = self._clock.monotonic()
        if now - self._warned_at < WARNING_INTERVAL_SECONDS:
            return
        self._warned_at = now
        _, slowest = max(self.backlog, self.backlog_elsewhere)
        session.notice(
            "WARNING",
            "01000",
            f"NOTIFY queue is {share * 100:.0f}% full",
            f"The server process with PID {slowest} is among those with the oldest transactions.",
            "The NOTIFY queue cannot be emptied until that process ends its current transaction.",
        )

    def _commit(self, session: ChannelUser, pending: _Pending) -> None:
        self._drop(session.process_id)
        # A session may have ended while its commit was made durable; the others still hear of it.
        for is_listen, channel in () if session.is_closed else pending.actions:
            session.channels.version += 1
            if is_listen:
                session.channels[channel] = None
                self._listen(session, channel)
                continue
            for each in [channel] if channel else list(session.channels):
                if session.channels.pop(each, "") is None:
                    self._forget_listener(session, each)
        if pending.actions and session in self._backlogs:
            self._drop_unwanted(session, keeps_earlier=pending.is_lone_statement)
        if not pending.is_announced:
            self.deliver(session.database_id, session.process_id, pending.notifications)

    def _drop_unwanted(self, session: ChannelUser, *, keeps_earlier: bool) -> None:
        """Drop what waits for a session on the channels that it has left.

        The session was idle before a lone UNLISTEN, so PostgreSQL would have sent what others had
        committed by then. Here that may have arrived only since, and ``keeps_earlier`` spares it.
        """
        waiting = session.channels.waiting
        waiting[:] = [
            each
            for each in waiting
            if each.channel in session.channels
            or (keeps_earlier and each.process_id != session.process_id)
        ]
        self.taken(session)
        if waiting:
            self._backlogs[session] = sum(_bytes_of(each[1:]) for each in waiting)
            self._backlog_bytes += self._backlogs[session]

    def _listen(self, session: ChannelUser, channel: str) -> None:
        key = (session.database_id, channel)
        self._listeners.setdefault(key, {})[session.process_id] = session
        session.note_hold()

    def _forget_listener(self, session: ChannelUser, channel: str) -> None:
        key = (session.database_id, channel)
        listeners = self._listeners.get(key)
        if listeners is None or listeners.get(session.process_id) is not session:
            return
        del listeners[session.process_id]
        if not listeners:
            del self._listeners[key]

    def listeners_of(
        self, database_id: int | None, channels: Iterable[str] | None
    ) -> list[ChannelUser]:
        """Return the sessions here that listen on some channels. None stands for any."""
        wanted = None if channels is None else set(channels)
        found: dict[int, ChannelUser] = {}
        for (its_database, channel), listeners in self._listeners.items():
            if database_id in (None, its_database) and (wanted is None or channel in wanted):
                found |= listeners
        return [found[process_id] for process_id in sorted(found)]

    def deliver(
        self, database_id: int, sender: int, notifications: Iterable[tuple[str, str]]
    ) -> None:
        """Give a session's (channel, payload) pairs to those who listen here."""
        reached: dict[int, ChannelUser] = {}
        for key in notifications:
            listeners = self._listeners.get((database_id, key[0]))
            if not listeners:
                continue
            notification = Notification(sender, *key)
            for process_id, listener in listeners.items():
                listener.channels.waiting.append(notification)
                self._backlogs[listener] = self._backlogs.get(listener, 0) + _bytes_of(key)
                self._backlog_bytes += _bytes_of(key)
                reached[process_id] = listener
        for listener in reached.values():
            listener.notify_front_end()
        if self.announcer is not None:
            self._cut_overflow()

    def _cut_overflow(self) -> None:
        while self._backlog_bytes > self._backlog_bytes_max * _OVERFLOW_SHARE:
            slowest = max(self._backlogs, key=self._backlogs.__getitem__)
            self.detach(slowest)
            self.taken(slowest)
            slowest.channels.waiting.clear()
            slowest.end(notifications_lost("Too many of them have waited for the session."))


def notifications_lost(detail: str) -> AdminShutdown:
    """Return the error that ends a listener which may have missed notifications."""
    return AdminShutdown(
        "terminating connection because notifications for it may have been lost",
        detail=detail,
        hint="Connect again.",
    )


def _bytes_of(key: tuple[str, str]) -> int:
    """Return what a notification of this channel and payload costs while it waits, roughly."""
    return NOTIFICATION_BYTES + len(key[0]) + len(key[1])
