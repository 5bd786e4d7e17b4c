"""Sets the options of a client's socket, and detects that the client has gone.

Linux reports that the client has closed its end (``POLLRDHUP``) even while the node does not read
the socket, as when a statement is running and further input waits.
"""

from __future__ import annotations

import contextlib
import os
import select
import socket
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    import asyncio

_OPTIONS: Final = {
    "tcp_keepalives_idle": socket.TCP_KEEPIDLE,
    "tcp_keepalives_interval": socket.TCP_KEEPINTVL,
    "tcp_keepalives_count": socket.TCP_KEEPCNT,
    "tcp_user_timeout": socket.TCP_USER_TIMEOUT,
}
_GONE: Final = select.POLLRDHUP | select.POLLHUP | select.POLLERR | select.POLLNVAL


class ClientSocket:
    """The socket below a transport."""

    def __init__(self, transport: asyncio.Transport) -> None:
        self._socket: socket.socket | None = transport.get_extra_info("socket")
        self._defaults: dict[str, int] = {}
        if self._socket is not None:
            # So that a client whose machine vanished does not hold its locks for ever.
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)

    def set_options(self, options: dict[str, int]) -> None:
        """Set TCP options; 0 means the system's default. A rejected option stays unchanged."""
        if self._socket is None:
            return
        for name, value in options.items():
            option = _OPTIONS[name]
            with contextlib.suppress(OSError):
                if name not in self._defaults:
                    self._defaults[name] = self._socket.getsockopt(socket.IPPROTO_TCP, option)
                self._socket.setsockopt(socket.IPPROTO_TCP, option, value or self._defaults[name])

    def option(self, name: str) -> str | None:
        """Return a TCP option as the system has it; None without a socket."""
        if self._socket is not None:
            with contextlib.suppress(OSError):
                return str(self._socket.getsockopt(socket.IPPROTO_TCP, _OPTIONS[name]))
        return None

    def stop_sending(self) -> None:
        """Tell the client that nothing more will come.

        Closing a socket with unread input resets the connection. If the client was told first, it
        sees the end of the stream after the last message instead of an error.
        """
        if self._socket is None or self._socket.fileno() < 0:
            return
        # The loop's stand-in for the socket refuses ``shutdown``.
        with (
            contextlib.suppress(OSError),
            socket.socket(fileno=os.dup(self._socket.fileno())) as twin,
        ):
            twin.shutdown(socket.SHUT_WR)

    @property
    def is_left(self) -> bool:
        """Tell whether the client has closed its end, or the connection is gone."""
        if self._socket is None or self._socket.fileno() < 0:
            return True
        poll = select.poll()
        poll.register(self._socket.fileno(), select.POLLRDHUP)
        return any(event & _GONE for _, event in poll.poll(0))
