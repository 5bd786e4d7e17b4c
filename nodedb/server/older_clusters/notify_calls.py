"""NOTIFY under distributed coordination below cluster version 12; ``notify_log`` replaces it.

A transaction with notifications holds a global lock from before its commit until they have reached
every live process. The metadata leader numbers them and broadcasts them. A process ignores an
announcement with a lower number than its last one, which is late, and one that it already has,
which the sender repeated to a new leader.

Notifications are not logged, so a crash can lose them. Before the commit, every process is
therefore told on which channels to expect some, and a process that begins an epoch asks for the
latest announcement. If the sender's epoch ends before it has sent them all, or it does not know the
outcome of its commit, the sessions that listen on those channels are disconnected.
"""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Final

import msgspec
from msgspec.structs import replace

from cluster.transport.api import RemoteError
from cluster.transport.methods import NOTIFY, NOTIFY_DELIVER, NOTIFY_LAST, NOTIFY_LAST_HERE
from nodedb.runtime.errors import LeaderChanged
from nodedb.server.member.transactions.notify_log import CHANNELS_MAX
from nodedb.txn.liveness.calls import CALL_SECONDS, in_background
from sql.errors import CannotConnectNow

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.timers import Timers
    from nodedb.session.context.notifications import NotificationHub
    from nodedb.txn.liveness.process import Liveness

_LOGGER: Final = logging.getLogger("nodedb.member")
SENT_AT_ONCE: Final = 100
"""The most notifications in one message, which keeps it below 1 MiB."""
SEND_SECONDS: Final = 60.0
BACKLOG_SECONDS: Final = 0.25
"""How often a sender checks again while another process has undelivered notifications."""


class _Announcement(msgspec.Struct, frozen=True, array_like=True):
    """Some notifications of one transaction. ``serial`` increases within the sender's epoch."""

    epoch: int
    serial: int
    database_id: int
    process_id: int
    notifications: list[tuple[str, str]]
    commit: int
    """The serial of the transaction's first announcement."""
    coming: list[str] | None
    """The channels on which more notifications will follow. None means any channel."""


_announcements: Final = msgspec.msgpack.Decoder(_Announcement)
_numbered: Final = msgspec.msgpack.Decoder(tuple[tuple[int, int], _Announcement])
_NOTHING: Final = _Announcement(0, 0, 0, 0, [], 0, [])
_backlogs: Final = msgspec.msgpack.Decoder(tuple[int, int])
_encode: Final = msgspec.msgpack.encode


class NotifyCalls:
    """Sends, numbers and receives notifications.

    ``on_lost(database, channels)`` ends the sessions that listen on those channels.
    """

    def __init__(
        self,
        hub: NotificationHub,
        liveness: Liveness,
        leader_term: Callable[[], int],
        timers: Timers,
        on_lost: Callable[[int, list[str] | None], None],
    ) -> None:
        self.is_superseded: Callable[[], bool] = lambda: False
        """Tells whether the leader must turn away transactions that have not begun to send."""
        self.is_forgotten: Callable[[], bool] = lambda: False
        """Tells whether other processes may have started without this protocol."""
        self._on_lost = on_lost
        self._hub = hub
        self._liveness = liveness
        self._leader_term = leader_term
        self._timers = timers
        self._is_watching = False
        self._serial = self._number = 0
        self._heard_number, self._heard_last = (0, 0), _NOTHING
        self._informed_epoch = -1
        """The epoch in which this process last caught up with the announcements."""
        self._heard_serials: dict[int, int] = {}

    def attach(self) -> None:
        """Start sending and receiving."""
        self._liveness.on_leader_call(NOTIFY, self._send_round)
        self._liveness.on_call(NOTIFY_DELIVER, self._hear)
        self._liveness.on_leader_call(NOTIFY_LAST, self._find_last)
        self._liveness.on_call(NOTIFY_LAST_HERE, self._tell_last)
        self._liveness.before_serving.append(self._catch_up)
        self._liveness.on_fenced.append(lambda _node_id, _epoch: self._check_sender())

    def news_of(
        self, database_id: int, process_id: int, notifications: list[tuple[str, str]]
    ) -> BroadcastNews:
        """Return the object that delivers a transaction's notifications to all processes."""
        whole = _Announcement(0, 0, database_id, process_id, notifications, 0, [])
        return BroadcastNews(self, self._liveness, whole)

    def next_serial(self) -> int:
        """Return the serial for the next announcement."""
        self._serial += 1
        return self._serial

    async def send(self, announcement: _Announcement, seconds: float) -> bool:
        """Wait until all live processes have an announcement. Raises 40001 or 57P03.

        Returns False if the leader has turned it away.
        """
        answers = await self._liveness.ask_leader(NOTIFY, _encode(announcement), seconds)
        if answers:
            self._note_backlogs(msgspec.msgpack.decode(answers, type=dict[int, bytes]))
        return bool(answers)

    def _note_backlogs(self, answers: dict[int, bytes]) -> None:
        answers.pop(self._liveness.node_id, None)
        longest = max(map(_backlogs.decode, answers.values()), default=(0, 0))
        self._hub.backlog_elsewhere = longest
        if longest[0] and not self._is_watching:
            self._is_watching = True
            self._timers.later(
                BACKLOG_SECONDS,
                lambda: in_background(self._timers, "notifications", self._ask_backlogs()),
            )

    async def _ask_backlogs(self) -> None:
        answers: dict[int, bytes] = {}
        try:
            answers = await self._liveness.ask_all(NOTIFY_DELIVER, b"")
        finally:
            self._is_watching = False
            self._note_backlogs(answers)

    async def _send_round(self, _node_id: int, _epoch: int, payload: bytes) -> bytes:
        announcement = _announcements.decode(payload)
        if self._liveness.has_ended(announcement.epoch):
            raise LeaderChanged
        if announcement.serial == announcement.commit and self.is_superseded():
            return b""
        self._number += 1
        numbered = (self._leader_term(), self._number), announcement
        self._take(*numbered)
        if (self._heard_last.epoch, self._heard_last.serial) != (
            announcement.epoch,
            announcement.serial,
        ):
            # This is a late copy of an earlier attempt. A process that has started since then would
            # deliver it as new.
            return _encode({})
        return _encode(await self._ask_all(NOTIFY_DELIVER, _encode(numbered)))

    async def _ask_all(self, method: int, payload: bytes) -> dict[int, bytes]:
        try:
            return await self._liveness.ask_all(method, payload, as_leader=True)
        except LeaderChanged as error:
            raise RemoteError("", error.message) from error

    async def _hear(self, _node_id: int, _epoch: int, payload: bytes) -> bytes:
        if payload:
            self._take(*_numbered.decode(payload))
        return _encode(self._hub.backlog)

    def _take(self, number: tuple[int, int], heard: _Announcement) -> None:
        if self._is_new(number, heard):
            if (heard.epoch, heard.commit) != (self._heard_last.epoch, self._heard_last.commit):
                self._lose_rest()
            self._heard_number, self._heard_last = number, replace(heard, notifications=[])
            self._heard_serials[heard.epoch] = heard.serial
            self._hub.deliver(heard.database_id, heard.process_id, heard.notifications)
            self._check_sender()

    def _is_new(self, number: tuple[int, int], heard: _Announcement) -> bool:
        return number > self._heard_number and heard.serial > self._heard_serials.get(
            heard.epoch, 0
        )

    # Lost notifications

    def _check_sender(self) -> None:
        if self._liveness.has_ended(self._heard_last.epoch):
            self._lose_rest()

    def _lose_rest(self) -> None:
        last = self._heard_last
        if last.coming != []:
            self._heard_last = replace(last, coming=[])
            self._on_lost(last.database_id, last.coming)

    async def _catch_up(self, epoch: int) -> None:
        if self.is_forgotten():
            return
        self._take(*_numbered.decode(await self._liveness.ask_leader(NOTIFY_LAST, b"")))
        self._informed_epoch = epoch

    async def _find_last(self, node_id: int, epoch: int, payload: bytes) -> bytes:
        if self._informed_epoch == self._liveness.epoch:
            return await self._tell_last(node_id, epoch, payload)
        answers = await self._ask_all(NOTIFY_LAST_HERE, b"")
        own = await self._tell_last(node_id, epoch, payload)
        return max([own, *answers.values()], key=lambda answer: _numbered.decode(answer)[0])

    async def _tell_last(self, _node_id: int, _epoch: int, _payload: bytes) -> bytes:
        return _encode((self._heard_number, self._heard_last))


class BroadcastNews:
    """One transaction's notifications. Its caller holds the global lock ``NOTIFY_COMMIT``."""

    def __init__(self, calls: NotifyCalls, liveness: Liveness, whole: _Announcement) -> None:
        self._calls = calls
        self._liveness = liveness
        self._notifications = whole.notifications
        channels = sorted({channel for channel, _ in whole.notifications})
        coming = channels if len(channels) <= CHANNELS_MAX else None
        self._first = replace(whole, notifications=[], coming=coming)

    async def foretell(self) -> bool:
        """Name the channels before the commit. Returns False if the log must be used instead."""
        serial = self._calls.next_serial()
        self._first = replace(self._first, epoch=self._liveness.epoch, serial=serial, commit=serial)
        if await self._calls.send(self._first, CALL_SECONDS):
            return True
        await self.call_off(may_have_committed=False)  # An earlier leader may have passed it on.
        return False

    async def tell(self) -> None:
        """Send the notifications after the commit."""
        for start in range(0, len(self._notifications), SENT_AT_ONCE):
            end = start + SENT_AT_ONCE
            coming = self._first.coming if end < len(self._notifications) else []
            some = self._notifications[start:end]
            await self._go_on(replace(self._first, notifications=some, coming=coming))

    async def call_off(self, *, may_have_committed: bool) -> None:
        """Say that the notifications will not come."""
        if self._first.commit:
            # Naming another commit tells the receivers that the rest of this one is lost.
            commit = 0 if may_have_committed else self._first.commit
            await self._go_on(replace(self._first, commit=commit, coming=[]))

    async def _go_on(self, announcement: _Announcement) -> None:
        """Send the next announcement. On failure end the epoch, which tells the listeners."""
        liveness, calls = self._liveness, self._calls
        if liveness.epoch != announcement.epoch:
            return
        try:
            await calls.send(replace(announcement, serial=calls.next_serial()), SEND_SECONDS)
        except (LeaderChanged, CannotConnectNow) as error:
            _LOGGER.warning(
                "notifications of session %d are lost: %s", announcement.process_id, error
            )
            if liveness.epoch == announcement.epoch:
                liveness.give_up()
