"""The asyncio side of the front end: listening socket, TLS upgrade, timers, drain.

It decides nothing about the protocol; see ``connection`` and ``handshake``. The bytes of one
``data_received`` are processed at once on the loop's stack, and their answers are sent in one write
through ``nodedb.pgwire.outbox``.

Each connection takes a file descriptor, so their number is limited: ``max_connections`` for
sessions, and ``handshakes_max`` for connections without one. If the latter limit is reached, a new
connection replaces the oldest, because a real client needs only milliseconds for its startup.

Source: PostgreSQL docs, "Message Flow" (Termination, SSL Session Encryption).
"""

import asyncio
import base64
import contextlib
import ipaddress
import secrets
import socket
import ssl
from functools import partial
from typing import TYPE_CHECKING, Final, cast

from cluster.transport.accepting import Acceptor
from nodedb.pgwire.client_socket import ClientSocket
from nodedb.pgwire.client_socket import try_option as try_option  # noqa: PLC0414  for upstreams
from nodedb.pgwire.closing import Closing
from nodedb.pgwire.config import PgWireSettings
from nodedb.pgwire.connection import Connection
from nodedb.pgwire.handshake import Door
from nodedb.pgwire.login.client_hello import read_hello
from nodedb.pgwire.login.logins import LoginFailures
from nodedb.pgwire.login.tls import TlsChannel, TlsOffer, replay, tls_facts
from nodedb.pgwire.messages.errors import ConnectionLost, FatalError
from nodedb.pgwire.outbox import ClientOutbox
from nodedb.runtime.waiter import Waiter
from nodedb.session.context.api import SessionFactory
from sql.errors import (
    AdminShutdown,
    CannotConnectNow,
    IdleSessionTimeout,
    QueryCanceled,
    SqlError,
    TooManyConnections,
)
from sql.types.base import Row

if TYPE_CHECKING:
    from collections.abc import Callable

DISMISSAL_SECONDS: Final = 0.25
"""A draining node sends 57P01 unasked to a client that has been idle for this long."""
_NONCE_BYTES: Final = 18
_MOCK_SECRET_BYTES: Final = 32
# Pieces of output_bytes_flush that the socket may hold before we wait for it.
_WRITE_BUFFERS: Final = 4
_IDLE_SWEEPS_PER_TIMEOUT: Final = 4
# uvloop reads a socket that stays full 32 times in a row, 8 MB, before it looks at the next.
_ITERATION_BYTES: Final = 128 * 1024


class PgWireServer:
    """Accepts clients and leads them to sessions of the factory.

    A server is started once. ``drain`` lets open transactions end, ``close`` does not.
    """

    def __init__(
        self, factory: SessionFactory, settings: PgWireSettings, outbox: ClientOutbox
    ) -> None:
        self.factory = factory
        self.outbox = outbox
        self.settings = settings
        self.mock_secret = settings.mock_secret or secrets.token_bytes(_MOCK_SECRET_BYTES)
        self.tls: TlsOffer | None = None  # replaced as a whole, for handshakes that begin later
        self.offers_tls: Callable[[], bool] = lambda: True
        self.login_failures = LoginFailures()
        self.protocols: dict[_ClientProtocol, None] = {}  # a dict, because it keeps the order
        self._entering: dict[_ClientProtocol, None] = {}  # no sessions yet, or never
        self._found: dict[int, Connection] = {}
        self._networks = [ipaddress.ip_network(text) for text in settings.insecure_networks]
        self._acceptor = Acceptor(lambda: _ClientProtocol(self, asyncio.get_running_loop()))
        self._port = 0
        self._admitted = 0
        self._is_draining = False
        self._all_gone: asyncio.Event = asyncio.Event()
        self._idle_sweep: asyncio.TimerHandle | None = None

    async def start(
        self,
        host: str,
        port: int,
        ssl_context: ssl.SSLContext | None = None,
        certificate_der: bytes = b"",
    ) -> None:
        """Listen; port 0 takes a free one. Our ``certificate_der`` enables SCRAM-SHA-256-PLUS."""
        assert not self._port, "started twice"
        if ssl_context is not None:
            self.tls = TlsOffer.of(ssl_context, certificate_der)
        self.start_behind(await self._acceptor.listen(host, port))

    def start_behind(self, port: int) -> None:
        """Serve the clients of a port that is listened on already."""
        self._port = port
        if self.settings.idle_timeout_seconds > 0:
            self._sweep_idle(asyncio.get_running_loop())

    async def take(self, connection: socket.socket) -> None:
        """Serve a connection that another process has accepted. Raises OSError."""
        loop = asyncio.get_running_loop()
        await loop.connect_accepted_socket(lambda: _ClientProtocol(self, loop), connection)

    def listen_locally(self, listener: socket.socket) -> None:
        """Admit clients that can open this Unix socket, as any role (``storage.local_socket``)."""
        self._acceptor.serve(listener)

    @property
    def port(self) -> int:
        """The port listened on."""
        assert self._port, "not started"
        return self._port

    @property
    def connection_count(self) -> int:
        """Connections past their startup message."""
        return self._admitted

    @property
    def open_count(self) -> int:
        """Connections that are not closed yet, whether introduced or not."""
        return len(self.protocols)

    def enter(self, protocol: "_ClientProtocol") -> None:
        """Register a connection that has no session yet."""
        if len(self._entering) >= self.settings.handshakes_max:
            oldest = next(iter(self._entering))
            del self._entering[oldest]
            oldest.abort()
        self.protocols[protocol] = self._entering[protocol] = None

    def admit(self, protocol: "_ClientProtocol") -> None:
        """Count a connection as a session. Raises TooManyConnections or CannotConnectNow."""
        if self._is_draining:
            raise CannotConnectNow("the database system is shutting down")
        if self._admitted >= self.settings.max_connections:
            raise TooManyConnections("sorry, too many clients already")
        self._admitted += 1
        self._entering.pop(protocol, None)

    def forget(self, protocol: "_ClientProtocol", *, was_admitted: bool) -> None:
        """Remove a connection that has ended."""
        self._admitted -= was_admitted
        self.protocols.pop(protocol, None)
        self._entering.pop(protocol, None)
        session = protocol.connection.wire.session
        if session is not None:
            self._found.pop(session.process_id, None)
        if not self.protocols:
            self._all_gone.set()

    def is_insecure_peer(self, address: str) -> bool:
        """Tell whether a peer's address lies in one of the insecure networks."""
        try:
            parsed = ipaddress.ip_address(address)
        except ValueError:
            return False
        if isinstance(parsed, ipaddress.IPv6Address) and parsed.ipv4_mapped is not None:
            parsed = parsed.ipv4_mapped
        return any(parsed in network for network in self._networks)

    def deliver_asynchronous(self, process_id: int) -> None:
        """Send what a session has pending for its idle client: notifications, notices, settings."""
        connection = self._find(process_id)
        if connection is not None:
            connection.cycle.deliver_asynchronous()

    def terminate(self, process_id: int, error: SqlError) -> bool:
        """End a session with a FATAL error, amid its statement if need be; False: no such one."""
        connection = self._find(process_id)
        if connection is None:
            return False
        connection.terminate(FatalError(error))
        return True

    def client_waits(self) -> dict[int, str]:
        """Return which sessions wait for their clients: ClientRead or ClientWrite by session."""
        waits: dict[int, str] = {}
        for protocol in self.protocols:
            connection = protocol.connection
            event = connection.wire.client_wait
            if event and connection.wire.session is not None:
                waits[connection.wire.session.process_id] = event
        return waits

    def set_client_options(
        self, process_id: int, check_interval_ms: int, tcp_options: dict[str, int]
    ) -> None:
        """Set options of a session's socket, and how often to look whether its client is there."""
        protocol = self._find_protocol(process_id)
        if protocol is not None:
            protocol.set_options(check_interval_ms / 1000, tcp_options)

    def tcp_option(self, process_id: int, name: str) -> str | None:
        """Return an option of a session's socket; None when there is no such session."""
        protocol = self._find_protocol(process_id)
        return None if protocol is None else protocol.client_socket.option(name)

    def tls_facts(self) -> dict[int, Row]:
        """Return how the client of each session is connected, as pg_stat_ssl shows it."""
        return {
            protocol.connection.wire.session.process_id: tls_facts(protocol.ssl_object)
            for protocol in self.protocols
            if protocol.connection.wire.session is not None
        }

    async def drain(self) -> None:
        """Stop listening; end each connection with 57P01 once it is outside a transaction block.

        Those that stay longer than ``drain_timeout_seconds`` are ended amid their statement.
        """
        self.stop_listening()
        self.end_sessions_when_idle()
        if not await self._wait_all_gone(self.settings.drain_timeout_seconds):
            self.end_sessions_now()

    def stop_listening(self) -> None:
        """Accept no new clients. Those that have not sent their startup message get 57P03."""
        self._stop_listening()
        self._is_draining = True

    def end_sessions_when_idle(self) -> None:
        """End each connection with 57P01 once it is outside a transaction block."""
        for protocol in list(self.protocols):
            protocol.connection.dismiss(_shutdown())
        self._end_silent({})

    def _end_silent(self, before: dict[Connection, int]) -> None:
        """End the idle connections whose ``steps`` have not changed since the last look."""
        idle: dict[Connection, int] = {}
        for connection in [protocol.connection for protocol in self.protocols]:
            if connection.wire.session is None or connection.is_silent:
                idle[connection] = connection.wire.steps
                if before.get(connection) == connection.wire.steps:
                    connection.terminate(_shutdown())
        if self.protocols:
            asyncio.get_running_loop().call_later(DISMISSAL_SECONDS, self._end_silent, idle)

    def end_sessions_now(self) -> None:
        """End every connection with 57P01, amid its statement if need be."""
        for protocol in list(self.protocols):
            protocol.connection.terminate(_shutdown())

    async def close(self) -> None:
        """End every connection now. Idempotent.

        One that is amid a request just breaks: an error would say that nothing was committed.
        """
        self.stop_listening()
        for protocol in list(self.protocols):
            if not protocol.connection.wire.is_busy:
                protocol.connection.terminate(_shutdown())
        for protocol in list(self.protocols):
            protocol.abort()
        await self._wait_all_gone(1.0)

    async def _wait_all_gone(self, timeout_seconds: float) -> bool:
        if not self.protocols:
            return True
        self._all_gone.clear()
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(self._all_gone.wait(), timeout_seconds)
        return not self.protocols

    def _stop_listening(self) -> None:
        self._acceptor.close()
        if self._idle_sweep is not None:
            self._idle_sweep.cancel()
            self._idle_sweep = None

    def _find(self, process_id: int) -> Connection | None:
        # Asked for each listener of each notification: found once, it is remembered.
        connection = self._found.get(process_id)
        if connection is not None:
            return connection
        for protocol in self.protocols:
            connection = protocol.connection
            if (
                connection.wire.session is not None
                and connection.wire.session.process_id == process_id
            ):
                self._found[process_id] = connection
                return connection
        return None

    def _find_protocol(self, process_id: int) -> "_ClientProtocol | None":
        connection = self._find(process_id)
        return next((each for each in self.protocols if each.connection is connection), None)

    def _sweep_idle(self, loop: asyncio.AbstractEventLoop) -> None:
        """End sessions idle for too long. A sweep costs the hot path nothing but a counter."""
        timeout = self.settings.idle_timeout_seconds
        now = loop.time()
        self._idle_sweep = loop.call_later(
            timeout / _IDLE_SWEEPS_PER_TIMEOUT, self._sweep_idle, loop
        )
        for protocol in list(self.protocols):
            protocol.end_if_idle(now, timeout)


def _shutdown() -> FatalError:
    return FatalError(AdminShutdown("terminating connection due to administrator command"))


def _drop(_data: bytes) -> None:
    """Write to a socket that is lost or closing."""


class _ClientProtocol(asyncio.Protocol):
    """The socket of one connection: its ConnectionIo and its timers."""

    def __init__(self, server: PgWireServer, loop: asyncio.AbstractEventLoop) -> None:
        self._server = server
        self._outbox = server.outbox
        self._loop = loop
        self._transport: asyncio.Transport | None = None
        # The socket itself, below TLS.
        self._socket: asyncio.Transport | None = None
        # The transport, until it is lost or closing.
        self._open: asyncio.Transport | None = None
        self.write: Callable[[bytes], None] = _drop
        self._closing: Closing | None = None
        self._was_admitted = False
        self._is_startup_seen = False
        self._authentication_timer: asyncio.TimerHandle | None = None
        self._upgrade: asyncio.Task[None] | None = None
        self._check_timer: asyncio.TimerHandle | None = None
        self._idle_mark = (-1, 0.0)
        self._is_ended = False
        self._is_lost = False
        self._is_aborted = False
        self._is_input_paused = False
        self.connection: Connection
        self.client_socket: ClientSocket

    # asyncio.Protocol

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = self._socket = cast("asyncio.Transport", transport)
        self._write_to(self._transport)
        self.client_socket = ClientSocket(self._transport)
        server = self._server
        peer = transport.get_extra_info("peername") or ("", 0)
        own = transport.get_extra_info("sockname") or ("", 0)
        is_local = isinstance(own, str)
        has_tls = server.tls is not None and server.offers_tls()
        door = Door(
            factory=server.factory,
            peer="" if is_local else f"{peer[0]}:{peer[1]}",
            server_address="" if is_local else own[0],
            is_trusted=is_local or server.is_insecure_peer(peer[0]),
            nonce=base64.b64encode(secrets.token_bytes(_NONCE_BYTES)).decode(),
            mock_secret=server.mock_secret,
            start_tls=self.start_tls if has_tls and not is_local else None,
            admit=self._admit,
            on_startup=self._on_startup,
            on_authenticated=self._on_authenticated,
            failures=server.login_failures,
        )
        self.connection = Connection(self, server.settings, door.open, self._on_end)
        self._set_up_socket()
        server.enter(self)
        timeout = server.settings.authentication_timeout_seconds
        if timeout > 0:
            self._authentication_timer = self._loop.call_later(timeout, self._expire)
        self.connection.start()

    def data_received(self, data: bytes) -> None:
        self.connection.receive(data)
        self._outbox.send_overdue()
        if len(data) >= _ITERATION_BYTES and self._was_admitted:
            self._give_way()

    def eof_received(self) -> bool:
        self.connection.eof()
        # True keeps the sending half open; the connection closes it after its last answer. TLS
        # has no half: there the answer counts as no.
        return self._upgrade is None

    def connection_lost(self, error: Exception | None) -> None:
        if self._is_lost:
            return
        self._is_lost = True
        self._write_to(None)
        if self._closing is not None:
            self._closing.stop()
        # Over TLS the end of what the client sends is the end of all.
        is_ours = self._is_aborted or self._closing is not None
        has_left = error is None and not is_ours and self._transport is not self._socket
        self.connection.lost(has_left=has_left)
        self._forget_if_over()

    def pause_writing(self) -> None:
        unsent_bytes = 0 if self._transport is None else self._transport.get_write_buffer_size()
        self.connection.wire.backpressure.socket_full(unsent_bytes)

    def resume_writing(self) -> None:
        self.connection.wire.backpressure.socket_drained()

    # ConnectionIo

    def _write_to(self, transport: asyncio.Transport | None) -> None:
        """Bind ``write`` to this transport, or discard writes, without an extra call."""
        self._open = transport
        self.write = _drop if transport is None else partial(self._outbox.write, transport)

    def pause_input(self) -> None:
        self._is_input_paused = True
        if not self._is_lost and self._transport is not None:
            self._transport.pause_reading()

    def resume_input(self) -> None:
        self._is_input_paused = False
        if not self._is_lost and self._transport is not None:
            self._transport.resume_reading()

    def close(self) -> None:
        if self._transport is None or self._socket is None or self._is_lost or self._closing:
            return
        self._outbox.send()
        if self._upgrade is not None and not self._upgrade.done():
            self._socket.abort()  # Amid the TLS handshake nothing can be said.
            return
        self._write_to(None)
        self._closing = Closing(self._transport, self._socket, self._loop.call_later)
        self._closing.start()
        if self._transport is self._socket and not self._socket.get_write_buffer_size():
            self.client_socket.stop_sending()

    # The rest.

    @property
    def ssl_object(self) -> ssl.SSLObject | None:
        """The TLS session, None without one."""
        transport = self._transport
        return None if transport is None else transport.get_extra_info("ssl_object")

    def _give_way(self) -> None:
        """Stop reading for the rest of this event-loop iteration."""
        if self._open is not None and not self._is_input_paused:
            self._open.pause_reading()
            self._loop.call_soon(self._read_on)

    def _read_on(self) -> None:
        if self._open is not None and not self._is_input_paused:
            self._open.resume_reading()

    def _set_up_socket(self) -> None:
        assert self._transport is not None
        self._transport.set_write_buffer_limits(
            high=_WRITE_BUFFERS * self._server.settings.output_bytes_flush
        )

    def abort(self) -> None:
        """End without sending what is buffered."""
        self._is_aborted = True
        self._outbox.send()
        if self._socket is not None:
            self._socket.abort()

    def set_options(self, check_seconds: float, tcp_options: dict[str, int]) -> None:
        """Set options of the socket, and how often to look whether the client is still there."""
        self.client_socket.set_options(tcp_options)
        if self._check_timer is not None:
            self._check_timer.cancel()
            self._check_timer = None
        if check_seconds > 0 and not self._is_ended:
            self._check_client(check_seconds)

    def _check_client(self, seconds: float) -> None:
        """End the statement of a client that has gone, like PostgreSQL, even if it only sends."""
        if self.connection.wire.is_busy and (self._is_lost or self.client_socket.is_left):
            self.connection.terminate(ConnectionLost("connection to client lost"))
        self._check_timer = self._loop.call_later(seconds, self._check_client, seconds)

    def end_if_idle(self, now: float, timeout: float) -> None:
        """End the session if it has been idle since before ``now - timeout``."""
        steps, since = self._idle_mark
        if not self.connection.is_silent or steps != self.connection.wire.steps:
            self._idle_mark = (self.connection.wire.steps, now)
        elif now - since >= timeout:
            error = IdleSessionTimeout("terminating connection due to idle-session timeout")
            self.connection.terminate(FatalError(error))

    def start_tls(self, hello: bytes) -> Waiter[TlsChannel]:
        """Become a TLS server, and answer S unless the client has sent its ``hello`` already."""
        assert self._transport is not None
        # Nothing may be read as plain text from here on; start_tls resumes reading.
        self._transport.pause_reading()
        self._outbox.send()
        if not hello:
            self._transport.write(b"S")
        waiter: Waiter[TlsChannel] = Waiter()
        self._upgrade = self._loop.create_task(self._start_tls(waiter, hello))
        return waiter

    async def _start_tls(self, waiter: Waiter[TlsChannel], hello: bytes) -> None:
        offer = self._server.tls
        assert self._transport is not None
        assert offer is not None
        peer = self._transport.get_extra_info("peername") or ("", 0)
        transport = None
        try:
            hello = await read_hello(self._transport, hello)
            # This runs when start_tls has put its layer in, and before it reads on.
            self._loop.call_soon(replay, self._transport, hello)
            transport = await self._loop.start_tls(
                self._transport, self, offer.context, server_side=True
            )
        except (OSError, ssl.SSLError) as error:
            message = f"could not accept SSL connection: {str(error) or 'EOF detected'}"
            self._server.login_failures.note("tls", message, peer=f"{peer[0]}:{peer[1]}")
        if transport is None or self._socket is None or self._socket.is_closing():
            waiter.set_error(ConnectionLost("no TLS handshake"))
            # The protocol is not told if the connection ends before TLS is established.
            self.abort()
            self.connection_lost(None)
            return
        self._transport = transport
        self._write_to(transport)
        self._set_up_socket()
        session = transport.get_extra_info("ssl_object")
        client = session.getpeercert(binary_form=True) or b""
        waiter.set_result(TlsChannel(offer.binding, client, session.selected_alpn_protocol()))

    def _admit(self) -> None:
        self._server.admit(self)
        self._was_admitted = True

    def _on_startup(self) -> None:
        self._is_startup_seen = True

    def _on_authenticated(self) -> None:
        if self._authentication_timer is not None:
            self._authentication_timer.cancel()
            self._authentication_timer = None

    def _expire(self) -> None:
        self._authentication_timer = None
        if self._is_startup_seen:
            error = QueryCanceled("canceling authentication due to timeout")
            self.connection.terminate(FatalError(error))
        else:
            # A peer that has sent nothing of the protocol gets no error message in it.
            self.connection.terminate(ConnectionLost("no startup message in time"))

    def _on_end(self) -> None:
        self._on_authenticated()
        if self._check_timer is not None:
            self._check_timer.cancel()
        self._is_ended = True
        self._forget_if_over()

    def _forget_if_over(self) -> None:
        # Both must be over: the statement of a lost client still runs, and the last words of an
        # ended session are still being sent.
        if self._is_ended and self._is_lost:
            self._server.forget(self, was_admitted=self._was_admitted)
            self._was_admitted = False
