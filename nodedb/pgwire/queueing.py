"""Holds a client's request back until the scheduler lets it begin, or refuses it.

A queued request is bytes that the connection has not seen yet, as if they were still in the socket.
It has no snapshot and no locks, so refusing it undoes nothing.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.pgwire.messages.templates import SYNC
from nodedb.runtime.scheduling.accounts import Job, Lane
from sql.catalog.options.shares import QUEUE_TIMEOUT, WEIGHT
from sql.errors import InsufficientResources

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.pgwire.wire import ClientWire
    from nodedb.session.context.api import FrontEndSession

HELD_BYTES_MAX: Final = 256 * 1024
"""A request that grows beyond this begins at once, so that the connection's limits apply to it."""
_HEADER_BYTES: Final = 5


class RequestQueueing:
    """One connection's place in the queue. Implements ``QueuedRequest``.

    ``receive`` has the connection process bytes. ``refuse`` answers a whole batch with an error.
    """

    def __init__(
        self,
        wire: ClientWire,
        session: FrontEndSession,
        receive: Callable[[bytes], None],
        refuse: Callable[[Exception], None],
    ) -> None:
        self.since = 0.0
        self._wire = wire
        self._receive = receive
        self._refuse = refuse
        self._session = session
        self._time_slice = session.time_slice
        self._scheduler = session.time_slice.scheduler
        self._account = session.time_slice.job.account
        self._job = Job(self._account)
        """Is charged for the fast path, whose statements are not timed one by one."""
        self._held = b""
        self._lane = Lane.ORDINARY
        self._is_passing = False

    @property
    def holds_request(self) -> bool:
        """Whether a request waits to begin."""
        return bool(self._held)

    def takes(self, data: bytes) -> bool:
        """Pass bytes on to the connection, now or later; False leaves them to the caller."""
        if self._held:
            self._held += data
            if len(self._held) > HELD_BYTES_MAX:
                self.leave()
        elif self._is_passing or not data or not self._wire.awaits_request:
            return False
        elif self._scheduler.admits(self._account):
            self._pass(data)
        else:
            self._held, self.since = data, self._scheduler.now()
            self._lane = self._session.lane() if self._wire.is_idle else Lane.HOLDER
            self._time_slice.leave_queue = self.leave
            self._scheduler.enqueue(self._account, self._lane, self)
        return True

    def start(self) -> None:
        """Begin the request, which the scheduler has taken from the queue."""
        self._pass(self._take_held())

    def expire(self) -> None:
        """Refuse the request, or let it wait on if one error cannot answer it."""
        if not (self._wire.is_idle and is_one_batch(self._held)):
            self._lane = Lane.HOLDER
            self._scheduler.enqueue(self._account, self._lane, self)
            return
        self._take_held()
        self._account.refused_count += 1
        self._refuse(_overloaded(self._scheduler.now() - self.since))

    def leave(self, *, runs: bool = True) -> None:
        """Begin or drop a queued request now, so that a cancellation or an end comes after it."""
        if self._held:
            self._account.lanes[self._lane].remove(self)
            data = self._take_held()
            if runs:
                self._pass(data)

    def _take_held(self) -> bytes:
        data, self._held, self._time_slice.leave_queue = self._held, b"", None
        self._time_slice.job.note_wait(self._scheduler.now() - self.since)
        return data

    def _pass(self, data: bytes) -> None:
        meter, job = self._scheduler.meter, self._job
        job.slice_start, self._is_passing = job.cpu_seconds, True
        outer = meter.switch(job)
        try:
            self._receive(data)
        finally:
            meter.switch(outer)
            self._is_passing = False


def is_one_batch(data: bytes) -> bool:
    """Tell whether bytes are exactly one Query, or extended-query messages and their Sync."""
    if data.startswith(b"Q"):
        return _end_of_message(data, 0) == len(data)
    at = 0
    while at < len(data) and data[at] in b"PBDEH":
        at = _end_of_message(data, at)
    return at > 0 and data[at:] == SYNC


def _end_of_message(data: bytes, start: int) -> int:
    return start + 1 + int.from_bytes(data[start + 1 : start + _HEADER_BYTES], "big")


def _overloaded(seconds: float) -> InsufficientResources:
    return InsufficientResources(
        "the node is overloaded",
        detail=f"The request waited {seconds * 1000:.0f} ms to begin, and was not executed.",
        hint="Try again later, or use fewer connections. "
        f'A superuser can raise the database\'s "{WEIGHT}" or "{QUEUE_TIMEOUT}".',
    )
