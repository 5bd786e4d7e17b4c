"""A node's HTTP port with its console, from the first moment of the start on.

A node inside a program has none, and does not import their server, which takes long.
"""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING

from nodedb.server.http.starting import StartingResponder, listen

if TYPE_CHECKING:
    import socket
    from collections.abc import Iterator

    from nodedb.pgwire.driver import PgWireServer
    from nodedb.runtime.clock import Clock
    from nodedb.runtime.config import NodeConfig
    from nodedb.server.console.console import Console
    from nodedb.server.http.port import HttpPort
    from nodedb.server.http.services import HttpServices
    from nodedb.session.manager import SessionManager


class NodeHttp:
    """Without ``NodeConfig.has_http`` every step does nothing."""

    def __init__(
        self, config: NodeConfig, services: HttpServices, clock: Clock, connections_max: int
    ) -> None:
        self.port = 0
        self._address = config.http_addr
        self._phases = services.phases
        self._listener: socket.socket | None = None
        self._console: Console | None = None
        self._server: HttpPort | None = None
        if config.has_http:
            from nodedb.server.console import console  # noqa: PLC0415
            from nodedb.server.http import port  # noqa: PLC0415

            self._console = console.Console(services, clock)
            install = self._console.install
            self._server = port.HttpPort(services, install, connections_max=connections_max)

    @contextlib.contextmanager
    def answering_early(self) -> Iterator[None]:
        """Listen, and answer from a thread while the log is read."""
        if self._server is None:
            yield
            return
        self._listener = listen(*self._address)
        self.port = self._listener.getsockname()[1]
        responder = StartingResponder(self._listener, self._phases)
        responder.start()
        try:
            yield
        finally:
            responder.stop()

    async def start(self) -> None:
        """Serve on the event loop from now on."""
        if self._server is not None:
            await self._server.start(self._listener)

    async def take(self, connection: socket.socket) -> None:
        """Answer a connection that a supervisor has accepted."""
        assert self._server is not None
        await self._server.take(connection)

    def open_console(self, sessions: SessionManager, sql: PgWireServer) -> None:
        """Let the console ask by SQL."""
        if self._console is not None:
            self._console.open(sessions, sql)

    async def close(self) -> None:
        """Stop listening; requests that run get a second."""
        if self._server is not None:
            await self._server.close()
        if self._listener is not None:
            self._listener.close()
