"""Closes a connection, allowing a limited time for the remaining output to be sent.

A client that reads gets ``CLOSING_SECONDS_MAX``. One that has taken nothing for ``PAUSE_SECONDS``
is cut off. Over TLS the node does not wait for the client's close_notify, which many never send:
the socket closes as soon as the node's own has been sent.
"""

from collections.abc import Callable
from typing import Final, Protocol

PAUSE_SECONDS: Final = 2.0
CLOSING_SECONDS_MAX: Final = 30.0
_LOOKS_MAX: Final = int(CLOSING_SECONDS_MAX / PAUSE_SECONDS)


class ClosableTransport(Protocol):
    """What is asked of asyncio's transports."""

    def close(self) -> None:
        """Close once what was written is sent."""

    def abort(self) -> None:
        """Close at once."""

    def get_write_buffer_size(self) -> int:
        """Return how many bytes the layer below has not taken yet."""


class ClosingTimer(Protocol):
    """A timer that runs."""

    def cancel(self) -> None:
        """Stop it."""


class Closing:
    """Closes ``transport``, which is ``socket`` or TLS above it."""

    def __init__(
        self,
        transport: ClosableTransport,
        socket: ClosableTransport,
        later: Callable[[float, Callable[[], None]], ClosingTimer],
    ) -> None:
        self._transport = transport
        self._socket = socket
        self._later = later
        self._unsent_bytes = 0
        self._looks = 0
        self._timer: ClosingTimer | None = None

    def start(self) -> None:
        """Begin to close the connection."""
        self._transport.close()
        self._unsent_bytes = self._count_unsent()
        self._timer = self._later(PAUSE_SECONDS, self._look)
        self._close_below()

    def stop(self) -> None:
        """Note that the connection is gone."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _look(self) -> None:
        before, self._unsent_bytes = self._unsent_bytes, self._count_unsent()
        self._looks += 1
        if self._unsent_bytes >= before or self._looks >= _LOOKS_MAX:
            self._timer = None
            self._socket.abort()
            return
        self._timer = self._later(PAUSE_SECONDS, self._look)
        self._close_below()

    def _close_below(self) -> None:
        if self._transport is not self._socket and not self._transport.get_write_buffer_size():
            self._socket.close()

    def _count_unsent(self) -> int:
        unsent = self._socket.get_write_buffer_size()
        if self._transport is not self._socket:
            unsent += self._transport.get_write_buffer_size()
        return unsent
