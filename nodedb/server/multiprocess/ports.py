"""The supervisor's sockets: where it listens, and how a connection gets to a process."""

from __future__ import annotations

import asyncio
import os
import socket
from collections import Counter
from typing import TYPE_CHECKING, Any, Final

from cluster.transport.accepting import Acceptor
from nodedb.server.multiprocess.connection_counts import ENDED
from nodedb.server.multiprocess.dispatch import Dispatcher
from nodedb.server.multiprocess.message import Knock, TakeClient

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.runtime.config.node_config import Address
    from nodedb.server.multiprocess.channel import SupervisorChannel
    from nodedb.server.multiprocess.connection_counts import ConnectionCounts
    from nodedb.server.multiprocess.dispatch import Arrival

_LOOK_SECONDS: Final = 0.1


def reserve(address: Address, purpose: str) -> list[socket.socket]:
    """Bind a port at all addresses of a host, without listening. Raises OSError, naming it.

    The system gives such a port to nobody as a free one, yet a process may listen on it.
    """
    host, port = address
    bound: list[socket.socket] = []
    try:
        found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)
        for family, name in dict.fromkeys((each[0], each[4]) for each in found):
            bound.append(socket.socket(family))
            bound[-1].setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            if family == socket.AF_INET6:
                bound[-1].setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
            where: Any = (name[0], port, *name[2:])
            bound[-1].bind(where)
            port = bound[-1].getsockname()[1]
    except OSError as error:
        for each in bound:
            each.close()
        reason = error.strerror or os.strerror(error.errno or 0)
        message = f"could not listen on {address} ({purpose}): {reason}"
        raise OSError(error.errno, message) from error
    return bound


class SocketAcceptor(Acceptor):
    """Gives its connections away as they are, with nothing read."""

    def __init__(self, take: Callable[[socket.socket], Awaitable[None]]) -> None:
        super().__init__(asyncio.Protocol)
        self._take = take

    async def _connect(self, accepted: socket.socket) -> None:
        await self._take(accepted)


class Switchboard:
    """Carries out what ``nodedb.server.multiprocess.dispatch`` decides."""

    def __init__(self, shared_counts: ConnectionCounts) -> None:
        self._shared_counts = shared_counts
        self._loop = asyncio.get_running_loop()
        self._channels: dict[int, SupervisorChannel] = {}
        self._handed: Counter[int] = Counter()
        self._timer: asyncio.TimerHandle | None = None
        self.dispatcher: Dispatcher[socket.socket] = Dispatcher(self._load_of)

    def add_process(self, number: int, channel: SupervisorChannel, *, takes_sql: bool) -> None:
        """Hand connections to a process that has just started."""
        self._channels[number], self._handed[number] = channel, 0
        self.dispatcher.add_process(number, takes_sql=takes_sql)
        self._knock()

    def hand(self, connection: socket.socket, arrival: Arrival) -> None:
        """Give a connection away; it is closed here."""
        dropped = self.dispatcher.arrive(connection, arrival)
        if dropped is not None:
            dropped.close()
        self._knock()

    def withdraw(self, connection: socket.socket) -> None:
        """Close a connection if it still waits."""
        self.dispatcher.waiting.pop(connection, None)
        connection.close()

    def on_present(self, number: int) -> None:
        """Take the answer to a knock."""
        for connection, arrival in self.dispatcher.on_answer(number, self._loop.time()):
            if self._channels[number].send(TakeClient(arrival.is_sql), connection):
                self._handed[number] += arrival.is_sql
                connection.close()
            else:
                self.hand(connection, arrival)
        self._knock()

    def _load_of(self, number: int) -> int:
        return self._handed[number] - self._shared_counts.parts[number][ENDED]

    def _knock(self) -> None:
        for number in self.dispatcher.knocks(self._loop.time()):
            self._channels[number].send(Knock())
        if self.dispatcher.waiting and self._timer is None:
            self._timer = self._loop.call_later(_LOOK_SECONDS, self._look)

    def _look(self) -> None:
        self._timer = None
        self._knock()
