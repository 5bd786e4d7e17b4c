"""The socket between the supervisor and a process. It carries whole messages and connections."""

from __future__ import annotations

import asyncio
import socket
from typing import TYPE_CHECKING, Final

import msgspec

from nodedb.server.multiprocess.message import SupervisorMessage

if TYPE_CHECKING:
    from collections.abc import Callable

_MESSAGE_BYTES_MAX: Final = 16 * 1024
_decoder: Final = msgspec.msgpack.Decoder(SupervisorMessage)


class SupervisorChannel:
    """One end of a pair of SOCK_SEQPACKET sockets. Neither side ever waits for the other."""

    def __init__(
        self,
        end: socket.socket,
        on_message: Callable[[SupervisorMessage, socket.socket | None], None],
    ) -> None:
        self._end = end
        self._on_message = on_message
        end.settimeout(0)
        asyncio.get_running_loop().add_reader(end.fileno(), self._receive)

    def send(self, message: SupervisorMessage, connection: socket.socket | None = None) -> bool:
        """Send a note; False if the other side is gone, or has hundreds unread."""
        descriptors = [] if connection is None else [connection.fileno()]
        try:
            socket.send_fds(self._end, [msgspec.msgpack.encode(message)], descriptors)
        except OSError:
            return False
        return True

    def close(self) -> None:
        """Take the other side's last messages, and end."""
        self._receive()
        asyncio.get_running_loop().remove_reader(self._end.fileno())
        self._end.close()

    def _receive(self) -> None:
        while True:
            try:
                data, descriptors, _, _ = socket.recv_fds(self._end, _MESSAGE_BYTES_MAX, 1)
            except BlockingIOError:
                return
            except ConnectionResetError:
                continue  # Told once, before what it had sent.
            if not data:
                asyncio.get_running_loop().remove_reader(self._end.fileno())
                return
            connection = None
            if descriptors:
                connection = socket.socket(fileno=descriptors[0])
                connection.set_inheritable(False)
                connection.settimeout(0)
            self._on_message(_decoder.decode(data), connection)
