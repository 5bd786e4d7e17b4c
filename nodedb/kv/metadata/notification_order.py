"""Puts the notifications of the metadata log into the order of their commits (PROTOCOL rule 86).

A transaction with notifications opens a *ticket* in the log before it commits, and closes it with
its commit timestamp. Transactions commit concurrently, so they may close in another order than they
committed. A closed ticket is therefore held until the tickets that were open at that moment have
closed too. A ticket that opens later commits later. Every process applies the same entries, and so
releases the same sequence.

If its epoch ends while a ticket is open, the kind of its opening says what becomes of it:

* An ``OpenRowsTicket`` is *in doubt*, as it is when its sender does not know the outcome. It stays
  open until the metadata leader has read its slot, and *settles* it.
* An ``OpenLoggedTicket`` has committed if its catalog change was applied, and otherwise never will.
* A plain ``OpenTicket`` is *lost*, as is any ticket that closes as unknown. The sessions that
  listen on its channels must then be ended.

Only the open tickets are stored, and no notifications. A replica that installs a snapshot in place
of entries with notifications reports all channels as lost.
"""

from __future__ import annotations

from bisect import insort
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec
from msgspec.structs import replace

from cluster.metadata.command import (
    AnyOpenTicket,
    CloseTicket,
    DoubtTicket,
    OpenLoggedTicket,
    OpenRowsTicket,
    OpenTicket,
    TicketNotifications,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from cluster.metadata.command import Announce, NotifyingChange, SettleTicket

_Name = tuple[int, int]
"""A ticket's epoch, and its number within that epoch."""


class Released(NamedTuple):
    """The notifications of one commit, whose turn has come."""

    database_id: int
    process_id: int
    notifications: list[tuple[str, str]]


class Lost(NamedTuple):
    """Notifications may be missing. None stands for all databases, or for all channels."""

    database_id: int | None
    channels: tuple[str, ...] | None


class _Ticket(msgspec.Struct, array_like=True):
    position: int
    """Its place among all tickets that were ever opened."""
    opened: AnyOpenTicket
    has_notifications: bool = False


class _StoredOrder(msgspec.Struct, array_like=True):
    entry_count: int = 0
    ticket_count: int = 0
    serials: dict[int, int] = {}
    """By epoch, the serial of its last entry."""
    backlogs: dict[int, tuple[int, int]] = {}
    tickets: dict[_Name, _Ticket] = {}
    """The open tickets, oldest first."""


class _Held(NamedTuple):
    timestamp: int
    position: int
    barrier: int
    """It waits for the open tickets up to this position."""
    byte_count: int
    commit: Released


_decoder: Final = msgspec.msgpack.Decoder(_StoredOrder)


class NotificationOrder:
    """The part of the metadata group's state machine that applies ``Announce``."""

    def __init__(self) -> None:
        self.on_outcome: Callable[[Released | Lost], None] = lambda _outcome: None
        self.on_backlogs: Callable[[], None] = lambda: None
        """Called when ``backlogs`` or ``held_bytes`` may have changed."""
        self.is_saved = True
        self.held_bytes = 0
        """The size of the payloads that wait for earlier tickets."""
        self._stored = _StoredOrder()
        self._arriving: dict[_Name, list[tuple[str, str]]] = {}
        self._held: list[_Held] = []

    @property
    def is_in_use(self) -> bool:
        """Tell whether the cluster has ever opened a ticket."""
        return self._stored.ticket_count > 0

    @property
    def backlogs(self) -> dict[int, tuple[int, int]]:
        """By epoch, the last reported backlog of its listeners."""
        return self._stored.backlogs

    def open_tickets(self) -> set[_Name]:
        """Return the epochs and numbers of the open tickets."""
        return set(self._stored.tickets)

    def in_doubt(self) -> dict[_Name, OpenRowsTicket]:
        """Return the tickets that the leader has to settle."""
        return {
            name: ticket.opened
            for name, ticket in self._stored.tickets.items()
            if isinstance(ticket.opened, OpenRowsTicket) and ticket.opened.open_until is not None
        }

    def has_tickets_of(self, epoch: int) -> bool:
        """Tell whether an epoch has an open ticket."""
        return any(its_epoch == epoch for its_epoch, _ in self._stored.tickets)

    def incomplete_tickets(self) -> set[_Name]:
        """Return the open tickets that may yet commit, and whose notifications are missing here."""
        return set(filter(self._is_incomplete, self._stored.tickets))

    def last_held(self) -> Released | None:
        """Return the commit that will be released last, of those that are held now."""
        return self._held[-1].commit if self._held else None

    def apply(self, entry: Announce) -> None:
        """Apply an entry of a live epoch, unless it repeats an earlier one."""
        stored = self._stored
        if not self._is_new(entry):
            return
        self.is_saved = False
        stored.entry_count += 1
        stored.serials[entry.epoch], stored.backlogs[entry.epoch] = entry.serial, entry.backlog
        barrier = stored.ticket_count  # Those that this entry opens have yet to commit.
        for step in entry.steps:
            name = entry.epoch, step.ticket
            match step:
                case OpenTicket():
                    stored.ticket_count += 1
                    stored.tickets[name] = _Ticket(stored.ticket_count, step)
                case TicketNotifications():
                    self._collect(name, step)
                case CloseTicket():
                    self._close(name, step, barrier)
                case DoubtTicket():
                    self._doubt(name, step.open_until)
        self._release()

    def settle(self, entry: SettleTicket) -> None:
        """Close a ticket that is in doubt. Of several such entries, the first counts."""
        self.is_saved = False
        self._close((entry.epoch, entry.closing.ticket), entry.closing, self._stored.ticket_count)
        self._release()

    def note_change(self, entry: NotifyingChange) -> None:
        """Note that a ticket has committed. It stays open until all processes have the change."""
        ticket = self._stored.tickets.get((entry.change.fence, entry.ticket))
        if ticket is not None and isinstance(ticket.opened, OpenLoggedTicket):
            self.is_saved = False
            ticket.opened = replace(ticket.opened, committed_at=entry.timestamp)

    def follow_epochs(self, live_epochs: Collection[int]) -> None:
        """Forget the epochs that have ended. Their senders will close no more tickets."""
        stored = self._stored
        for epoch in [each for each in stored.serials if each not in live_epochs]:
            self.is_saved = False
            del stored.serials[epoch], stored.backlogs[epoch]
            for name in [each for each in stored.tickets if each[0] == epoch]:
                self._abandon(name)
        self._release()

    def encode(self) -> bytes:
        """Return what a snapshot must carry."""
        return msgspec.msgpack.encode(self._stored)

    def restore(self, encoded: bytes | None) -> None:
        """Continue from a stored state, at a start or after a snapshot was installed."""
        known, stored = self._stored, _decoder.decode(encoded) if encoded else _StoredOrder()
        self._stored, self.is_saved = stored, True
        if (stored.entry_count, stored.tickets) != (known.entry_count, known.tickets):
            self._arriving, self._held, self.held_bytes = {}, [], 0
            self.on_outcome(Lost(None, None))
            self.on_backlogs()

    def _is_new(self, entry: Announce) -> bool:
        return entry.serial > self._stored.serials.get(entry.epoch, 0)

    def _collect(self, name: _Name, step: TicketNotifications) -> None:
        ticket = self._stored.tickets.get(name)
        if ticket is not None and not ticket.has_notifications:
            ticket.has_notifications, self._arriving[name] = True, []
        # A replica that has missed the first part drops the rest.
        if name in self._arriving:
            self._arriving[name] += step.notifications

    def _is_incomplete(self, name: _Name) -> bool:
        """Leave out plain tickets, which had committed before this replica's sessions listened."""
        ticket = self._stored.tickets[name]
        is_missing = ticket.has_notifications and name not in self._arriving
        return is_missing and isinstance(ticket.opened, OpenRowsTicket | OpenLoggedTicket)

    def _abandon(self, name: _Name) -> None:
        match self._stored.tickets[name].opened:
            case OpenRowsTicket():
                self._doubt(name, 0)  # An ended epoch gets no more timestamps (rule 73).
            case OpenLoggedTicket():  # Unless its change is there, the log now refuses that.
                self._close(name, CloseTicket(name[1], "aborted", 0), self._stored.ticket_count)
            case _:
                self.on_outcome(self._lose(name))

    def _doubt(self, name: _Name, open_until: int) -> None:
        ticket = self._stored.tickets.get(name)
        if ticket is not None and isinstance(ticket.opened, OpenRowsTicket):
            ticket.opened = replace(ticket.opened, open_until=open_until)

    def _close(self, name: _Name, step: CloseTicket, barrier: int) -> None:
        if name not in self._stored.tickets:
            return
        opened = self._stored.tickets[name].opened
        if isinstance(opened, OpenLoggedTicket) and opened.committed_at:
            step = CloseTicket(step.ticket, "committed", opened.committed_at)  # The log knows best.
        if step.outcome == "unknown" or (step.outcome == "committed" and self._is_incomplete(name)):
            self.on_outcome(self._lose(name))
            return
        ticket, notifications = self._stored.tickets.pop(name), self._arriving.pop(name, None)
        if step.outcome == "committed" and notifications:
            byte_count = sum(len(payload) for _, payload in notifications)
            commit = Released(ticket.opened.database_id, ticket.opened.process_id, notifications)
            insort(self._held, _Held(step.timestamp, ticket.position, barrier, byte_count, commit))
            self.held_bytes += byte_count

    def _lose(self, name: _Name) -> Lost:
        self._arriving.pop(name, None)
        opened = self._stored.tickets.pop(name).opened
        return Lost(opened.database_id, opened.channels)

    def _release(self) -> None:
        while self._held and not self._must_wait(self._held[0]):
            first = self._held.pop(0)
            self.held_bytes -= first.byte_count
            self.on_outcome(first.commit)
        self.on_backlogs()

    def _must_wait(self, held: _Held) -> bool:
        oldest = next(iter(self._stored.tickets.values()), None)
        return oldest is not None and oldest.position <= held.barrier
