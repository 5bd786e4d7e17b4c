"""Notifications where every process coordinates: all listeners hear them in the order of commits.

A transaction with notifications holds a lock in the book from before its commit until they have
reached every living process. The metadata leader numbers them and sends them round. A process takes
nothing that is numbered below what it has, which is late, and nothing twice, which a sender has
repeated to another leader.

They are in no log. If the sender's process is lost between commit and sending, nobody hears them.
"""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.transport.api import RemoteError
from cluster.transport.methods import NOTIFY, NOTIFY_DELIVER
from nodedb.errors import LeaderChanged
from nodedb.lives.calls import in_background
from sql.errors import CannotConnectNow

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.context.notifications import NotificationHub
    from nodedb.lives.process import Lives
    from nodedb.schedule import Schedule

_LOGGER: Final = logging.getLogger("nodedb.member")
SENT_AT_ONCE: Final = 100
"""Notifications in one message: less than 1 MiB."""
SEND_SECONDS: Final = 60.0
BACKLOG_SECONDS: Final = 0.25
"""How often a sender asks again while notifications wait in another process."""


class _Announcement(msgspec.Struct, frozen=True, array_like=True):
    """Notifications of one transaction; ``serial`` grows within the sender's life."""

    life: int
    serial: int
    database_id: int
    process_id: int
    notifications: list[tuple[str, str]]


_announcements: Final = msgspec.msgpack.Decoder(_Announcement)
_numbered: Final = msgspec.msgpack.Decoder(tuple[tuple[int, int], _Announcement])
_backlogs: Final = msgspec.msgpack.Decoder(tuple[int, int])
_encode: Final = msgspec.msgpack.encode


class NotifyCalls:
    """Sender, leader and receiver. Implements ``nodedb.context.notifications.Announcer``."""

    def __init__(
        self, hub: NotificationHub, lives: Lives, leader_term: Callable[[], int], schedule: Schedule
    ) -> None:
        self._hub = hub
        self._lives = lives
        self._leader_term = leader_term
        self._schedule = schedule
        self._is_watching = False
        self._serial = self._number = 0
        self._heard_number = self._heard_last = (0, 0)
        self._heard_serials: dict[int, int] = {}

    def attach(self) -> None:
        """Begin to send and to hear."""
        self._hub.announcer = self
        self._lives.on_leader_call(NOTIFY, self._send_round)
        self._lives.on_call(NOTIFY_DELIVER, self._hear)

    @property
    def is_on(self) -> bool:
        """Tell whether sessions listen in their own processes."""
        return self._lives.is_on

    async def announce(
        self, database_id: int, process_id: int, notifications: list[tuple[str, str]]
    ) -> None:
        """Bring a committed transaction's notifications to all processes. Raises nothing."""
        life = self._lives.life
        for start in range(0, len(notifications), SENT_AT_ONCE):
            self._serial += 1
            some = notifications[start : start + SENT_AT_ONCE]
            payload = _encode(_Announcement(life, self._serial, database_id, process_id, some))
            try:
                answers = await self._lives.ask_leader(NOTIFY, payload, SEND_SECONDS)
            except (LeaderChanged, CannotConnectNow) as error:
                _LOGGER.warning("notifications of session %d may be lost: %s", process_id, error)
                return
            self._note_backlogs(msgspec.msgpack.decode(answers, type=dict[int, bytes]))

    def _note_backlogs(self, answers: dict[int, bytes]) -> None:
        answers.pop(self._lives.node_id, None)
        longest = max(map(_backlogs.decode, answers.values()), default=(0, 0))
        self._hub.backlog_elsewhere = longest
        if longest[0] and not self._is_watching:
            self._is_watching = True
            self._schedule.later(BACKLOG_SECONDS, lambda: in_background(self._ask_backlogs()))

    async def _ask_backlogs(self) -> None:
        answers: dict[int, bytes] = {}
        try:
            answers = await self._lives.ask_all(NOTIFY_DELIVER, b"")
        finally:
            self._is_watching = False
            self._note_backlogs(answers)

    async def _send_round(self, _node_id: int, _life: int, payload: bytes) -> bytes:
        announcement = _announcements.decode(payload)
        if self._lives.has_ended(announcement.life):
            raise LeaderChanged
        self._number += 1
        numbered = (self._leader_term(), self._number), announcement
        self._take(*numbered)
        if self._heard_last != (announcement.life, announcement.serial):
            # A stray of an earlier try: a process that has started since would take it for news.
            return _encode({})
        try:
            return _encode(await self._lives.ask_all(NOTIFY_DELIVER, _encode(numbered)))
        except LeaderChanged as error:
            raise RemoteError("", error.message) from error

    async def _hear(self, _node_id: int, _life: int, payload: bytes) -> bytes:
        if payload:
            self._take(*_numbered.decode(payload))
        return _encode(self._hub.backlog)

    def _take(self, number: tuple[int, int], heard: _Announcement) -> None:
        if self._is_new(number, heard):
            self._heard_number, self._heard_last = number, (heard.life, heard.serial)
            self._heard_serials[heard.life] = heard.serial
            self._hub.deliver(heard.database_id, heard.process_id, heard.notifications)

    def _is_new(self, number: tuple[int, int], heard: _Announcement) -> bool:
        return number > self._heard_number and heard.serial > self._heard_serials.get(heard.life, 0)
