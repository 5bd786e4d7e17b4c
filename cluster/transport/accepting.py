"""Listening sockets whose connections are accepted a few at a time.

asyncio and uvloop accept all that stand in line before anybody can refuse one: hundreds of file
descriptors, which are then missing elsewhere. Here it is ``ACCEPTED_AT_ONCE`` per event-loop
iteration, so the owner's bound holds up to that many. Without a descriptor, or without memory for a
connection, accepting rests for ``REST_SECONDS`` while clients wait in line; that is logged once.
"""

from __future__ import annotations

import asyncio
import errno
import logging
import os
import socket
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Callable

_LOGGER: Final = logging.getLogger("cluster.transport")
ACCEPTED_AT_ONCE: Final = 16
REST_SECONDS: Final = 0.25
_BACKLOG: Final = 512
_EXHAUSTED: Final = frozenset((errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM))


class Acceptor:
    """Listens at an address, and gives each connection a protocol of ``make_protocol``."""

    def __init__(self, make_protocol: Callable[[], asyncio.BaseProtocol]) -> None:
        self._make_protocol = make_protocol
        self._listeners: list[socket.socket] = []
        self._resting: dict[socket.socket, asyncio.TimerHandle] = {}
        self._tasks: set[asyncio.Task[Any]] = set()
        self._has_told = False

    async def listen(self, host: str, port: int) -> int:
        """Listen at all addresses of a host; port 0 takes a free one. Returns the port."""
        found = await asyncio.get_running_loop().getaddrinfo(
            host, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE
        )
        try:
            for family, address in dict.fromkeys((each[0], each[4]) for each in found):
                where: Any = (address[0], port, *address[2:])
                listener = socket.create_server(where, family=family, backlog=_BACKLOG)
                self._listeners.append(listener)
                port = port or listener.getsockname()[1]
        except OSError:
            self.close()
            raise
        for listener in self._listeners:
            self.serve(listener)
        return port

    def serve(self, listener: socket.socket) -> None:
        """Accept from a listening socket, which is closed with this."""
        if listener not in self._listeners:
            self._listeners.append(listener)
        listener.setblocking(False)  # noqa: FBT003  the socket's own interface
        asyncio.get_running_loop().add_reader(listener, self._accept, listener)

    def close(self) -> None:
        """Stop listening. Idempotent; connections stay."""
        for timer in self._resting.values():
            timer.cancel()
        self._resting.clear()
        listeners, self._listeners = self._listeners, []
        for listener in listeners:
            asyncio.get_running_loop().remove_reader(listener)
            listener.close()

    def _accept(self, listener: socket.socket) -> None:
        for _ in range(ACCEPTED_AT_ONCE):
            try:
                accepted, _address = listener.accept()
            except (BlockingIOError, InterruptedError, ConnectionAbortedError):
                return
            except OSError as error:
                self._rest(listener, error)
                return
            accepted.setblocking(False)  # noqa: FBT003  the socket's own interface
            task = asyncio.get_running_loop().create_task(self._connect(accepted))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def _connect(self, accepted: socket.socket) -> None:
        try:
            await asyncio.get_running_loop().connect_accepted_socket(self._make_protocol, accepted)
        except OSError:
            accepted.close()  # Gone before it was there.

    def _rest(self, listener: socket.socket, error: OSError) -> None:
        """Leave queued connections waiting: the socket would be readable all the time."""
        if not self._has_told or error.errno not in _EXHAUSTED:
            self._has_told = True
            reason = os.strerror(error.errno or 0).lower()
            _LOGGER.error("cannot accept connections: %s; trying again", reason)
        loop = asyncio.get_running_loop()
        loop.remove_reader(listener)
        self._resting[listener] = loop.call_later(REST_SECONDS, self._resume, listener)

    def _resume(self, listener: socket.socket) -> None:
        del self._resting[listener]
        asyncio.get_running_loop().add_reader(listener, self._accept, listener)
