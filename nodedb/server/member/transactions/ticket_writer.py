"""Logs the steps of one epoch's transactions with notifications, in order and in shared entries.

One entry is in flight, and the next one carries all steps that have come meanwhile. An entry is
repeated until the metadata leader confirms it.

A commit may *close early*: its client is answered as soon as the leader has noted the ticket
(``answered_tickets``), and the closing steps are logged behind it. A client that commits again at
once would then wait for that entry before its next ticket could open, and would gain nothing. So
once that has happened, closing steps *linger* for the time of one entry, to share the entry of the
next opening. If none comes, they are sent alone, and later ones do not linger.
"""

from __future__ import annotations

from collections import deque
from itertools import count
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.metadata.command import Announce, CloseTicket
from cluster.transport.methods import NOTIFY_ANSWERED, NOTIFY_LOG
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Waiter
from nodedb.txn.liveness.calls import RETRY_SECONDS, in_background
from nodedb.txn.ticket_slots import TicketSlots
from sql.errors import DiskFull, SqlError

if TYPE_CHECKING:
    from collections.abc import Iterable

    from cluster.metadata.command import OpenTicket, TicketStep
    from nodedb.runtime.timers import Timer
    from nodedb.session.context.notifications import NotificationHub
    from nodedb.txn.liveness.process import Liveness
    from nodedb.txn.manager import TransactionManager

ENTRY_BYTES: Final = 256 * 1024
"""An entry takes no further step once it has this size, and a step is not much larger."""
ITEM_BYTES: Final = 16
"""What a step, a channel or a notification counts for besides its text."""
LINGER_SECONDS_MAX: Final = 0.01
FINISH_SECONDS: Final = 2.0
"""How long a process that stops waits for the log to take the steps of its answered commits."""


class TicketWriter:
    """The writer of one epoch. Its waiters fail with 40001 or 53100."""

    def __init__(
        self, epoch: int, liveness: Liveness, transactions: TransactionManager, hub: NotificationHub
    ) -> None:
        self.epoch = epoch
        self.tickets = count(1)
        self.slots = TicketSlots(epoch)
        self._liveness = liveness
        self._transactions = transactions
        self._timers = transactions.timers
        self._hub = hub
        self._serials = count(1)
        self._queue: deque[tuple[TicketStep, int, Waiter[None]]] = deque()
        self._is_running = False
        self._entry_seconds = 0.0
        """How long the last entry has taken."""
        self._closing: set[int] = set()
        """The tickets that have closed early, until the log has that."""
        self._unnoted: dict[int, Waiter[None]] = {}
        """Those of them that the leader has yet to be told of."""
        self._may_linger = False
        self._lingering: Timer | None = None

    def write(self, step: TicketStep, byte_count: int = ITEM_BYTES) -> Waiter[None]:
        """Log a step. The waiter is done when a majority has it."""
        logged = self._enqueue(step, byte_count)
        self.start()
        return logged

    def open(self, step: OpenTicket, byte_count: int) -> Waiter[None]:
        """Do as ``write`` for a transaction that is about to commit."""
        if self._closing:
            self._may_linger = True
        return self.write(step, byte_count)

    def close_early(
        self, unlogged: Iterable[tuple[TicketStep, int]], closing: CloseTicket
    ) -> Waiter[None]:
        """Log a commit's last steps. The waiter is done when the leader has noted the ticket."""
        for step, byte_count in unlogged:
            self._enqueue(step, byte_count)
        told = self._enqueue(closing, ITEM_BYTES)
        self._closing.add(closing.ticket)
        if not self._unnoted:
            self._timers.soon(lambda: in_background(self._timers, "notifications", self._tell()))
        self._unnoted[closing.ticket] = told
        if not self._may_linger:
            self.start()
        elif self._lingering is None and not self._is_running:
            seconds = min(self._entry_seconds, LINGER_SECONDS_MAX)
            self._lingering = self._timers.later(seconds, self.stop_lingering)
        return told

    def stop_lingering(self) -> None:
        """Send the steps that wait for a next opening, if there are any."""
        if self._lingering is not None:
            self._may_linger = False
            self.start()

    async def finish(self) -> None:
        """Wait for the steps of answered commits: the epoch's end may end their listeners."""
        manager = self._transactions
        deadline = manager.clock.monotonic() + FINISH_SECONDS
        while self._closing and manager.clock.monotonic() < deadline:
            await manager.pause(RETRY_SECONDS)

    def start(self) -> None:
        """Have an entry logged, unless one is in flight. Every entry reports the backlog."""
        if self._lingering is not None:
            self._lingering.cancel()
            self._lingering = None
        if not self._is_running:
            self._is_running = True
            self._timers.soon(
                lambda: in_background(self._timers, "notifications", self._log_entry())
            )

    def _enqueue(self, step: TicketStep, byte_count: int) -> Waiter[None]:
        logged: Waiter[None] = Waiter()
        self._queue.append((step, byte_count, logged))
        return logged

    async def _tell(self) -> None:
        """Have the leader note tickets. If that fails, their clients wait for the log."""
        unnoted, self._unnoted = self._unnoted, {}
        if self._liveness.epoch == self.epoch:
            await self._liveness.ask_leader(NOTIFY_ANSWERED, msgspec.msgpack.encode(list(unnoted)))
            for told in unnoted.values():
                told.set_result(None)

    async def _log_entry(self) -> None:
        steps: list[TicketStep] = []
        waiters: list[Waiter[None]] = []
        size = 0
        while self._queue and size < ENTRY_BYTES:
            step, byte_count, waiter = self._queue.popleft()
            steps.append(step)
            waiters.append(waiter)
            size += byte_count
        entry = Announce(self.epoch, next(self._serials), tuple(steps), self._hub.backlog)
        began = self._transactions.clock.monotonic()
        is_logged = await self._send(msgspec.msgpack.encode(entry), waiters)
        self._entry_seconds = self._transactions.clock.monotonic() - began
        for step in steps:
            if isinstance(step, CloseTicket):
                self._closing.discard(step.ticket)
                self.slots.free(step.ticket)
        self._is_running = False
        if self._queue:
            self.start()
        for waiter in waiters:
            if is_logged:
                waiter.set_result(None)
            else:
                waiter.set_error(LeaderChanged())

    async def _send(self, payload: bytes, waiters: list[Waiter[None]]) -> bool:
        """Return True once the entry is logged, or False if the epoch ends first."""
        while self._liveness.epoch == self.epoch:
            try:
                await self._liveness.ask_leader(NOTIFY_LOG, payload)
            except Exception as error:  # noqa: BLE001  all later entries wait for this one
                self._timers.supervisor.note_end("notifications", error, (SqlError,))
                if isinstance(error, DiskFull):
                    for waiter in waiters:
                        waiter.set_error(DiskFull(error.message))
                await self._transactions.pause(RETRY_SECONDS)
            else:
                return True
        return False
