"""Bounds on the connections of the HTTP port, whatever clients do or leave undone.

Each connection stands between its transport and aiohttp's protocol. One timer for all of them ends
those whose client takes too long: for the rest of a request's head, for a next request, or to read
an answer. When as many are open as may be, a further one takes the place of the one that has waited
longest for its client, so that idle connections never keep a health check out.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final, NamedTuple, cast

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from aiohttp import web

CONNECTIONS_MAX: Final = 256
_SWEEP_SECONDS: Final = 1.0


class ClientTimeouts(NamedTuple):
    """How long a client may take."""

    head_seconds: float = 10.0
    """From the first byte of a request to the end of its head."""
    body_seconds: float = 20.0
    """For all of a request's body."""
    idle_seconds: float = 75.0
    """Without a request; longer than proxies and Prometheus keep theirs."""
    answer_seconds: float = 20.0
    """Without taking anything of an answer."""


class HttpConnection(asyncio.Protocol):
    """One client. ``asyncio.Protocol`` towards the transport, and its caller towards ``inner``."""

    def __init__(self, owner: Connections, inner: asyncio.Protocol) -> None:
        self._owner = owner
        self._inner = inner
        self._transport: asyncio.Transport | None = None
        self.is_busy = False
        self.waiting_since = owner.now()
        self._head_since: float | None = None
        self._blocked_since: float | None = None

    def begin_request(self) -> None:
        """Say that a request is being answered."""
        self.is_busy = True
        self._head_since = None

    def end_request(self) -> None:
        """Say that it has been, and that the next one is waited for."""
        self.is_busy = False
        self.waiting_since = self._owner.now()

    def is_overdue(self, now: float, limits: ClientTimeouts) -> bool:
        """Tell whether the client has taken longer than it may."""
        if self._blocked_since is not None and now - self._blocked_since > limits.answer_seconds:
            return True
        if self.is_busy:
            return False
        if self._head_since is not None:
            return now - self._head_since > limits.head_seconds
        return now - self.waiting_since > limits.idle_seconds

    def abort(self) -> None:
        """End it at once; what was not sent yet is dropped."""
        if self._transport is not None:
            self._transport.abort()

    # asyncio.Protocol

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Take a place."""
        self._transport = cast("asyncio.Transport", transport)  # uvloop's is no subclass
        self._inner.connection_made(transport)
        self._owner.add(self)

    def data_received(self, data: bytes) -> None:
        """Pass on what came."""
        if not self.is_busy and self._head_since is None:
            self._head_since = self._owner.now()
        self._inner.data_received(data)

    def eof_received(self) -> bool | None:
        """Pass on that nothing more will come."""
        return self._inner.eof_received()

    def pause_writing(self) -> None:
        """Remember since when the client does not read."""
        self._blocked_since = self._owner.now()
        self._inner.pause_writing()

    def resume_writing(self) -> None:
        """Remember that it reads again."""
        self._blocked_since = None
        self._inner.resume_writing()

    def connection_lost(self, exc: Exception | None) -> None:
        """Leave the place."""
        self._owner.remove(self)
        self._inner.connection_lost(exc)


@contextlib.contextmanager
def answering(request: web.Request) -> Iterator[None]:
    """Say for the length of a block that a request's client waits for us."""
    connection = None if request.transport is None else request.transport.get_protocol()
    if not isinstance(connection, HttpConnection):
        yield  # Its client has gone.
        return
    connection.begin_request()
    try:
        yield
    finally:
        connection.end_request()


class Connections:
    """All connections of a port; called for the protocol of a new one."""

    def __init__(
        self, make_inner: Callable[[], asyncio.Protocol], limits: ClientTimeouts, size_max: int
    ) -> None:
        self._make_inner = make_inner
        self._limits = limits
        self._size_max = size_max
        self._open: dict[HttpConnection, None] = {}
        self._timer: asyncio.TimerHandle | None = None
        self.now = asyncio.get_running_loop().time

    def __call__(self) -> HttpConnection:
        """Return a new connection's protocol."""
        return HttpConnection(self, self._make_inner())

    def add(self, connection: HttpConnection) -> None:
        """Count a connection, and make room for it."""
        if len(self._open) >= self._size_max:
            waiting = [one for one in self._open if not one.is_busy]
            oldest = min(waiting, key=lambda one: one.waiting_since, default=connection)
            self._open.pop(oldest, None)
            oldest.abort()
            if oldest is connection:
                return
        self._open[connection] = None
        if self._timer is None:
            self._wait()

    def remove(self, connection: HttpConnection) -> None:
        """Forget a connection that has ended."""
        self._open.pop(connection, None)

    def close(self) -> None:
        """Stop looking; the connections are ended by their server."""
        if self._timer is not None:
            self._timer.cancel()

    def _wait(self) -> None:
        self._timer = asyncio.get_running_loop().call_later(_SWEEP_SECONDS, self._sweep)

    def _sweep(self) -> None:
        self._timer = None
        if self._open:
            self._wait()
        now = self.now()
        for connection in [one for one in self._open if one.is_overdue(now, self._limits)]:
            connection.abort()
