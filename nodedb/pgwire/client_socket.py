"""Sets the options of a client's socket, and detects that the client has gone.

It notices that even while the node does not read the socket, as when a statement is running.
"""

from __future__ import annotations

import contextlib
import os
import socket
from typing import TYPE_CHECKING, Final

from nodedb.runtime.system import sockets

if TYPE_CHECKING:
    import asyncio

_OPTIONS: Final = {
    "tcp_keepalives_idle": sockets.KEEPALIVE_IDLE,
    "tcp_keepalives_interval": sockets.KEEPALIVE_INTERVAL,
    "tcp_keepalives_count": sockets.KEEPALIVE_COUNT,
    "tcp_user_timeout": sockets.USER_TIMEOUT,
}


class ClientSocket:
    """The socket below a transport."""

    def __init__(self, transport: asyncio.Transport) -> None:
        self._socket: socket.socket | None = transport.get_extra_info("socket")
        self._defaults: dict[str, int] = {}
        if self._socket is not None:
            # So that a client whose machine vanished does not hold its locks for ever.
            with contextlib.suppress(OSError):  # macOS refuses options once the client is gone.
                self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)

    def set_options(self, options: dict[str, int]) -> None:
        """Set TCP options; 0 means the system's default. A rejected option stays unchanged."""
        if self._socket is None:
            return
        for name, value in options.items():
            if (option := _OPTIONS[name]) is None:
                continue
            with contextlib.suppress(OSError):
                if name not in self._defaults:
                    self._defaults[name] = self._socket.getsockopt(socket.IPPROTO_TCP, option)
                self._socket.setsockopt(socket.IPPROTO_TCP, option, value or self._defaults[name])

    def option(self, name: str) -> str | None:
        """Return a TCP option as the system has it, 0 if it has none; None without a socket."""
        if (option := _OPTIONS[name]) is None:
            return "0"
        if self._socket is not None:
            if self._socket.family == socket.AF_UNIX:
                return "0"
            with contextlib.suppress(OSError):
                return str(self._socket.getsockopt(socket.IPPROTO_TCP, option))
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
        return sockets.has_peer_left(self._socket.fileno())


def try_option(name: str, value: int) -> str | None:
    """Return what a new socket makes of an option's value; None if the system rejects it."""
    if (option := _OPTIONS[name]) is None:
        return "0"
    with contextlib.suppress(OSError), socket.socket() as trial:
        if value:
            trial.setsockopt(socket.IPPROTO_TCP, option, value)
        return str(trial.getsockopt(socket.IPPROTO_TCP, option))
    return None
