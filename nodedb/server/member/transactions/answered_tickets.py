"""The metadata leader's list of commits that have returned, but whose tickets are still open.

A sender answers its client once the leader has noted the ticket here, which takes no flush. A
listener that must hear all commits that have returned asks the leader, and the leader replies when
the log has closed the noted tickets (PROTOCOL rule 179).

The list is only in memory. A new leader does not know what its predecessor has noted, so it begins
with all tickets that are open. A ticket is logged before it is noted, so none is missing.

A gateway that answers a commit for its lost upstream does not know the ticket, and has all open
tickets noted.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from nodedb.runtime.waiter import Waiter

if TYPE_CHECKING:
    from nodedb.kv.metadata.notification_order import NotificationOrder
    from nodedb.runtime.timers import Timers

_Names = set[tuple[int, int]]
"""Tickets, each by its epoch and its number."""
_numbers: Final = msgspec.msgpack.Decoder(list[int])


class AnsweredTickets:
    """The list, and the listeners' requests that wait for some of its tickets."""

    def __init__(self, order: NotificationOrder, timers: Timers) -> None:
        self._order = order
        self._timers = timers
        self._names: _Names = set()
        self._waiting: list[tuple[_Names, Waiter[None]]] = []

    def inherit(self) -> None:
        """Begin a term as the leader."""
        self._names = self._order.open_tickets()

    async def note(self, _node_id: int, epoch: int, payload: bytes) -> bytes:
        """Answer a sender's call, which has the numbers of its tickets. No payload notes all."""
        if not payload:
            self._names = self._order.open_tickets()
            return b""
        noted = {(epoch, number) for number in _numbers.decode(payload)}
        self._names = (self._names | noted) & self._order.open_tickets()
        return b""

    def closed(self) -> Waiter[None]:
        """Return a waiter that is done when the tickets that are listed now have closed."""
        self._names = self._names & self._order.open_tickets()
        return self.closing_of(self._names)

    def closing_of(self, names: _Names) -> Waiter[None]:
        """Return a waiter that is done when some open tickets have closed, in any process."""
        waiter: Waiter[None] = Waiter()
        if names:
            self._waiting = [each for each in self._waiting if not each[1].done]
            self._waiting.append((names, waiter))
        else:
            waiter.set_result(None)
        return waiter

    def follow(self) -> None:
        """Note that tickets may have closed."""
        if self._waiting:
            # Requests must not be answered in the middle of the state machine's step.
            self._timers.soon(self._wake)

    def _wake(self) -> None:
        still_open = self._order.open_tickets()
        due = [waiter for names, waiter in self._waiting if names.isdisjoint(still_open)]
        self._waiting = [each for each in self._waiting if not each[0].isdisjoint(still_open)]
        for waiter in due:
            waiter.set_result(None)
