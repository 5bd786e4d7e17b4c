"""The transport over TCP and TLS 1.3: sockets, timers, certificates. It decides nothing else.

One connection per direction and peer: the dialler's messages and requests and their answers. It is
dialled when something is to be said, and kept. Frames are read into the decoder's own buffer; what
one event-loop iteration has to say to a peer leaves in one write, but for messages, which leave at
once. Works on asyncio's loop and on uvloop.

Handlers run on the stack of the read until they first wait for something of the event loop; only
then a task is made of them. So before its first such wait a handler has no current task, and may
use neither ``asyncio.timeout`` nor ``TaskGroup``.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import secrets
import socket
import ssl
import time
from typing import TYPE_CHECKING, Any, Final, cast

from cluster.transport.accepting import Acceptor
from cluster.transport.address import join_address, split_address
from cluster.transport.api import HandshakeRefusal, Peer, PeerHealth, PeerUnavailable
from cluster.transport.certificate import (
    CertificateInfo,
    KeyPin,
    is_node_certificate,
    names_host,
    spki_pin,
)
from cluster.transport.config import FRAME_BYTES_MAX, LocalIdentity, TransportSettings
from cluster.transport.connection import ChannelSecurity, PeerConnection
from cluster.transport.credentials.driver import load_credentials
from cluster.transport.detours.driver import HANDSHAKE_ROUND_TRIPS, SILENCE, Detours
from cluster.transport.detours.tunnel import Tunnel
from cluster.transport.environment import Counters
from cluster.transport.frame import ENVELOPE_VERSION, HELLO, REFUSED, encode_frame
from cluster.transport.handshake import (
    NONCE_BYTES,
    HandshakeRefused,
    Hello,
    clean_reason,
    identity_objection,
    write_reason,
)
from cluster.transport.link import Link
from cluster.transport.methods import FIND_DETOUR, RELAY
from cluster.transport.refusal import Refusals, tls_sentence
from cluster.transport.reporting import reported
from cluster.transport.runner import HandlerRun
from cluster.transport.session import PeerSession
from cluster.transport.sightings import Sightings

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from cluster.transport.api import Duplex, DuplexOwner, Stream
    from cluster.transport.connection import Socket
    from cluster.transport.credentials.driver import Credentials
    from cluster.transport.faults import FaultPolicy
    from cluster.transport.stream import StreamEnd

_LOGGER: Final = logging.getLogger("cluster.transport")
# What the socket may hold before parts of streams wait in our own queue, where messages pass them.
_WRITE_BYTES_HIGH: Final = 64 * 1024
_TCP_NOTSENT_LOWAT: Final[int] = getattr(socket, "TCP_NOTSENT_LOWAT", 25)
"""Linux's number: a Python that was built against an old C library lacks the name."""
_UNSENT_BYTES_MAX: Final = 128 * 1024
_TLS_READ_BYTES: Final = 64 * 1024
_TLS_WRITE_BYTES: Final = 256 * 1024
_CLOSE_SECONDS: Final = 1.0
_CLOSED: Final = "this node's transport was closed"
_NO_TLS: Final = "what the peer says is not TLS (does it run with --insecure?)"
_TLS_ONLY: Final = "this node speaks TLS only: it needs certificates (see nodedb cert)"
_RESTARTED: Final = "the peer has restarted"
_BROKEN_LINK: Final = "the link is silent, though the peer answers others"
_RETURN_INTERVALS: Final = 2
_GUESS_SECONDS: Final = 0.5
"""How long a guessed IP address may keep the dialler from trying the name."""


class TcpTransport:
    """Implements ``api.Transport`` over TCP. Made first, started once, closed once.

    ``identity`` stays the owner's: it fills in what becomes known and calls ``reintroduce``.
    ``admit(peer)`` returns why a peer that has proved itself is refused all the same, or "".
    Raises ValueError for impossible settings, CredentialsError for unusable files.
    """

    def __init__(
        self,
        identity: LocalIdentity,
        settings: TransportSettings,
        *,
        admit: Callable[[Peer], str] = lambda _peer: "",
        faults: FaultPolicy | None = None,
        now: Callable[[], float] = time.monotonic,
        credentials: Credentials | None = None,
    ) -> None:
        if problems := settings.faults():
            raise ValueError("; ".join(problems))
        self.identity = identity
        self.settings = settings
        self.admit = admit
        self.faults = faults
        self.now = now
        self.counters = Counters()
        self.messages: dict[int, Callable[[Peer, bytes], None]] = {}
        self.calls: dict[int, Callable[[Peer, bytes], Awaitable[bytes]]] = {}
        self.streams: dict[int, Callable[[Peer, bytes, Any], Awaitable[None]]] = {}
        self.own_duplex: Callable[[Duplex], DuplexOwner] | None = None
        self.loop: Any = None  # the event loop, from start on
        self.connections: dict[_SocketConnection, None] = {}  # a dict, because it keeps the order
        self.accepted: dict[tuple[int, str, str], PeerConnection] = {}
        self.credentials = credentials or self.read_credentials()
        self._pins: dict[int, KeyPin] = {}
        self._sightings = Sightings()
        self._links: dict[str, Link] = {}
        self._refusals = Refusals()
        self._lost_handlers: list[Callable[[str], None]] = []
        self._acceptor = Acceptor(lambda: _SocketConnection(self))
        self._entering: dict[PeerConnection, None] = {}  # accepted, and nothing is proved yet
        self._tasks: set[asyncio.Task[Any]] = set()
        self._sweep_timer: asyncio.TimerHandle | None = None
        self._dial_count = 0
        self._is_closed = False
        self._detours = Detours(self, self._links)
        self.on_call(FIND_DETOUR, self._detours.on_search)
        self.on_stream(RELAY, self._detours.on_relay)

    # Starting and stopping.

    async def start(self, host: str, port: int) -> int:
        """Listen; port 0 takes a free one. Returns the port. Raises OSError."""
        assert self.loop is None, "started twice"
        loop = self.loop = asyncio.get_running_loop()
        bound = await self._acceptor.listen(host, port)
        if not self.identity.address:
            self.identity.address = join_address(host, bound)
        self._sweep_timer = loop.call_later(self.settings.ping_interval_seconds, self._sweep)
        # The processes of a multi-process node without peers speak over loopback, with a secret of
        # their own.
        if self.credentials is None and not (self.settings.secret and host == "127.0.0.1"):
            _LOGGER.warning("INSECURE: nodes speak without encryption on %s", self.identity.address)
        return bound

    def messenger(self) -> TcpTransport:
        """Return a transport for the calling thread's event loop, which can only send messages.

        It does not listen, and has no node id: peers must not take its connections for this one's.
        """
        own = self.identity
        identity = LocalIdentity(0, own.cluster_id, f"{own.address} (messenger)", own.incarnation)
        made = TcpTransport(identity, self.settings, now=self.now, credentials=self.credentials)
        made.loop = asyncio.get_running_loop()
        made.set_pins(self._pins)
        return made

    async def close(self) -> None:
        """End everything: calls and streams fail, handlers that run in tasks are cancelled."""
        self._is_closed = True
        self._acceptor.close()
        if self._sweep_timer is not None:
            self._sweep_timer.cancel()
        for connection in list(self.connections):
            connection.fail(_CLOSED)
        for link in self._links.values():
            session = link.put_away()
            if session is not None:
                session.lose(_CLOSED)
        for task in list(self._tasks):
            task.cancel()
        if self._tasks:
            await asyncio.wait(self._tasks, timeout=_CLOSE_SECONDS)

    def read_credentials(self) -> Credentials | None:
        """Read certificates and keys without using them. Raises CredentialsError."""
        return None if self.settings.tls is None else load_credentials(self.settings.tls)

    def use(self, credentials: Credentials | None) -> list[CertificateInfo]:
        """Use what was read, for connections made from now on; returns what that is."""
        self.credentials = credentials
        return self.certificates()

    def reintroduce(self) -> None:
        """Let peers learn a changed identity: the next thing said goes over a new connection.

        What is under way ends on the old one.
        """
        for link in self._links.values():
            link.put_away()

    def on_evidence(self, address: str) -> None:
        """Take that a peer was heard in another way: there is no reason to wait with dialling."""
        if (link := self._links.get(address)) is not None:
            link.on_evidence(self.now())

    def set_pins(self, pins: Mapping[int, KeyPin]) -> None:
        """Demand, per node id, a certificate with this key or for this host; others need none."""
        self._pins = dict(pins)

    def admit_anew(self) -> None:
        """End the connections of the peers that ``admit`` refuses by now."""
        for connection in list(self.connections):
            peer = None if connection.session is None else connection.session.peer
            if peer is not None and (reason := self.admit(peer)):
                connection.fail(reason)

    # What is known.

    def peers(self) -> list[Peer]:
        """Return who has proved itself on each connection."""
        sessions = (connection.session for connection in self.connections)
        return [each.peer for each in sessions if each is not None and each.peer is not None]

    def certificates(self) -> list[CertificateInfo]:
        """Return the certificates in use, with their expiry; none without TLS."""
        return [] if self.credentials is None else list(self.credentials.certificates)

    @property
    def spki_pin(self) -> str:
        """The pin of this node's own certificate, "" without TLS."""
        return "" if self.credentials is None else self.credentials.certificates[0].spki_pin

    def health(self) -> list[PeerHealth]:
        """Return what is known of the peers dialled, by address."""
        now = self.now()
        return [self._links[address].health(now) for address in sorted(self._links)]

    def ip_of(self, address: str) -> str:
        """Return the IP address at which a peer is connected directly, or ""."""
        link = self._links.get(address)
        if link is None or link.via or link.session is None or not link.session.is_connected:
            return ""
        return link.ip

    def is_another_member(self, target: str, peer: Peer) -> bool:
        """Tell whether one member's address has led to another, which may share its certificate."""
        addresses = {pin.address for pin in self._pins.values()}
        return peer.address != target and addresses >= {peer.address, target}

    def refusals(self) -> list[HandshakeRefusal]:
        """Return the newest refused handshakes, oldest first."""
        return self._refusals.newest()

    # api.Transport

    def on_message(self, kind: int, handler: Callable[[Peer, bytes], None]) -> None:
        """Set the handler of a kind; it must not block and should not raise."""
        self.messages[kind] = handler

    def on_call(self, method: int, handler: Callable[[Peer, bytes], Awaitable[bytes]]) -> None:
        """Set the handler of a method; see the head of this module for what it may await."""
        self.calls[method] = handler

    def on_stream(
        self, method: int, handler: Callable[[Peer, bytes, Any], Awaitable[None]]
    ) -> None:
        """Set the handler of streams; the same holds."""
        self.streams[method] = handler

    def on_peer_lost(self, handler: Callable[[str], None]) -> None:
        """Be told the address of a peer whose connection, in either direction, was lost."""
        self._lost_handlers.append(handler)

    def send(self, address: str, kind: int, payload: bytes) -> bool:
        """Send one way. False: not accepted."""
        link = self._links.get(address) or self._link(address)
        session = link.session
        if session is None:
            _check_length(payload)
            link.wanted_at = self.now()
            # What cannot leave soon is stale when it could: it is dropped, and its owner repeats.
            if link.wait_seconds(self.now()) or not link.breaker.may_try(self.now()):
                link.dropped_count += 1
                self.counters.messages_dropped += 1
                return False
            session = self._dial(link)
        elif len(payload) > FRAME_BYTES_MAX:
            _check_length(payload)
        return session.send_message(kind, payload)

    async def call(
        self, address: str, method: int, payload: bytes, timeout_seconds: float
    ) -> bytes:
        """Ask and wait for the answer."""
        _check_length(payload)
        return await self._session(address).call(method, payload, timeout_seconds)

    async def open_stream(self, address: str, method: int, payload: bytes) -> StreamEnd:
        """Open a stream once there is a connection."""
        _check_length(payload)
        return await self._session(address).open_stream(method, payload)

    def duplex_with(self, node_id: int, address: str) -> DuplexOwner:
        """Return what ``own_duplex`` has made for a connection. Raises PeerUnavailable.

        Both sides prefer the one that the lower node id has dialled: then one frame carries
        requests and answers, and acknowledges the last one for TCP too.
        """
        session = None
        if node_id < self.identity.node_id:
            accepted = self.accepted.get((node_id, address, self.identity.address))
            session = None if accepted is None else accepted.session
        session = session or self._session(address)
        if session.lost_by:
            raise PeerUnavailable(f"{address}: {session.lost_by}")
        owner = session.duplex_owner()
        assert owner is not None
        return owner

    # session.Environment

    def later(self, seconds: float, callback: Callable[[], None], /) -> asyncio.TimerHandle:
        """Call back after a time."""
        return cast("asyncio.TimerHandle", self.loop.call_later(seconds, callback))

    def run(
        self,
        coroutine: Awaitable[Any],
        on_finish: Callable[[Any, BaseException | None], None],
        /,
    ) -> None:
        """Drive a handler: here while it can go on, over waiters, else in a task."""
        HandlerRun(coroutine, on_finish, loop=self.loop, spawn=self.spawn).step()

    def spawn(self, coroutine: Any) -> asyncio.Task[Any]:
        """Make a task that ``close`` cancels."""
        task: asyncio.Task[Any] = self.loop.create_task(coroutine)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    # connection.Owner

    def hello(self, target: str, serial: int) -> Hello:
        """Return the first words of a connection."""
        own = self.identity
        return Hello(
            node_id=own.node_id,
            cluster_id=own.cluster_id,
            address=own.address,
            incarnation=own.incarnation,
            version_min=self.settings.wire_version_min,
            version_max=self.settings.wire_version_max,
            nonce=secrets.token_bytes(NONCE_BYTES),
            target=target,
            serial=serial,
        )

    def check(self, peer: Peer, target: str, certificate: bytes) -> str:
        """Return why a peer is refused before it proved itself, or ""."""
        objection = identity_objection(self.identity, peer, target)
        pin = self._pins.get(peer.node_id)
        if objection or pin is None or self.credentials is None or pin.spki_pin == peer.spki_pin:
            return objection
        # TLS has verified the authority, which so vouches for the new key (PROTOCOL rule 156).
        host, _ = split_address(pin.address)
        if names_host(certificate, host):
            return ""
        return (
            f"the certificate of node {peer.node_id} at {peer.address} has another key "
            f"than the one pinned for it, and is not valid for {host}"
        )

    def is_cut(self, address: str) -> bool:
        """Tell whether an injected fault keeps connections with a peer from being made."""
        faults = self.faults
        return faults is not None and any(
            faults.of(address, direction).is_cut for direction in ("in", "out")
        )

    def note_refusal(self, address: str, node_id: int, by: str, reason: str) -> None:
        """Remember a refused handshake."""
        self.counters.handshakes_refused += 1
        self._refusals.note(self.now(), address, node_id, by, reason)
        link = self._links.get(address)
        if link is not None and link.session is None:
            link.last_error = reason  # of one whom we refused when it dialled us

    def on_accepted(self, connection: PeerConnection, peer: Peer, target: str) -> PeerSession:
        """Take an accepted connection whose peer has proved itself; returns its session."""
        self._entering.pop(connection, None)
        address = peer.address or connection.socket_address
        session = PeerSession(self, address, is_dialler=False, is_relayed=connection.is_relayed)
        key = (peer.node_id, peer.address, target)
        other = self.accepted.get(key)
        if other is None or other.peer is None:
            self.accepted[key] = connection
        elif other.peer.incarnation != peer.incarnation:
            other.fail(_RESTARTED)
            self.accepted[key] = connection
        elif connection.peer_serial >= other.peer_serial:
            self.accepted[key] = connection
            other.supersede()
            if connection.is_relayed:
                other.abort(_BROKEN_LINK)  # The peer has ended it, but that cannot arrive.
        else:
            # Begun before the other one and done after it: the peer has put it away meanwhile.
            session.is_superseded = True
        for link in list(self._links.values()):
            if link.address != peer.address and not (peer.node_id and link.node_id == peer.node_id):
                continue
            # The peer is up: dial it at once. If it has restarted, our connection is dead.
            link.on_evidence(self.now())
            known = None if link.session is None else link.session.peer
            # At another address the earlier process may live on, if its store was copied.
            is_here = known is not None and peer.address in (link.address, known.address)
            if known is not None and is_here and known.incarnation != peer.incarnation:
                self._lose_link(link, _RESTARTED)
        if not connection.is_relayed:
            self._note_source(peer.address, connection.socket_address)
        return session

    def _note_source(self, address: str, source: str) -> None:
        """Give up a dial that may be waiting at a peer's old IP address."""
        link = self._links.get(address)
        if self._sightings.note(address, source) and link is not None and link.breaker.failures:
            is_waiting = link.session is not None and not link.session.is_connected
            if is_waiting and source != link.ip:
                self.redial(link, "")

    def on_end(self, connection: Any, reason: str) -> None:
        """Take the end of a connection, established or not."""
        self.connections.pop(connection, None)
        self._entering.pop(connection, None)
        session = connection.session
        if session is None:
            return
        self.counters.connections_lost += 1
        reason = clean_reason(reason)
        is_news = not session.is_superseded
        link = connection.link
        if link is None:
            session.lose(reason)
            key = next((key for key, each in self.accepted.items() if each is connection), None)
            if key is not None:
                del self.accepted[key]
            # A peer that has another connection to us has only put this one away.
            others = (each.peer for each in self.accepted.values())
            is_news = is_news and all(
                peer is None or peer.address != session.address for peer in others
            )
        elif link.session is session:
            link.on_lost(self.now(), reason)
        else:
            session.lose(reason)
            is_news = False
        if is_news and not self._is_closed:
            self._tell_lost(session.address, reason)

    def _tell_lost(self, address: str, reason: str) -> None:
        _LOGGER.info("connection with %s ended: %s", address, reason)
        for handler in self._lost_handlers:
            handler(address)

    def enter(self, connection: PeerConnection) -> None:
        """Take an accepted connection, in the place of the oldest that has proved nothing.

        A node needs milliseconds for that: the oldest connection is the least likely to be one.
        """
        if len(self._entering) >= self.settings.handshakes_max:
            next(iter(self._entering)).abort("too many handshakes are under way")
        self._entering[connection] = None

    # detours.driver.DetourHost

    def accepted_from(self, address: str) -> list[PeerSession]:
        """Return the connections that a peer has dialled."""
        sessions = (each.session for each in self.accepted.values())
        return [each for each in sessions if each is not None and each.address == address]

    def redial(self, link: Link, via: str) -> None:
        """End a link's connection, and dial it through a relay; or directly, for ""."""
        old = link.put_away()
        link.on_evidence(self.now())
        if via:
            link.begin_detour(via, self.now())
        self._dial(link)  # First, so that whoever hears of the loss finds the new one.
        if old is not None:
            was_connected = old.is_connected
            for connection in [each for each in self.connections if each.session is old]:
                connection.abort(_BROKEN_LINK)
            old.lose(_BROKEN_LINK)
            if was_connected:
                self._tell_lost(link.address, _BROKEN_LINK)

    async def dial_directly(self, link: Link) -> bool:
        """Try to replace a link's detour by a direct connection, and tell whether that worked."""
        detour, via = link.session, link.via
        if detour is None or not via:
            return False
        seconds = _RETURN_INTERVALS * self.settings.ping_interval_seconds
        seconds += HANDSHAKE_ROUND_TRIPS * (detour.round_trip_seconds or 0.0)
        session = self._new_session(link, "")
        connection, error = await self._establish(link, session, "", seconds)
        if error is not None:
            session.lose(_dial_sentence(error))
        if link.session is not detour:
            return False
        if not session.lost_by:
            link.end_detour(session, self.now())
        elif connection.peer is not None:
            # The peer may have accepted it, and then drops the messages of the older connection.
            link.put_away()
            link.via = via
            self._dial(link)
        return not session.lost_by

    async def accept_tunnel(self, stream: Stream) -> None:
        """Accept the connection that a stream carries, and return when it has ended."""
        await self._begin_tunnel(_SocketConnection(self), stream)

    def _begin_tunnel(self, connection: _SocketConnection, stream: Stream) -> asyncio.Task[Any]:
        tunnel = Tunnel(stream, connection, self.loop, self.spawn)
        connection.is_relayed = True
        connection.begin(tunnel)
        return self.spawn(tunnel.read())

    # The rest.

    def _link(self, address: str) -> Link:
        link = self._links[address] = Link(address, self.settings)
        return link

    def _session(self, address: str) -> PeerSession:
        """Return the connection, made or being made. Raises PeerUnavailable."""
        link = self._links.get(address) or self._link(address)
        if link.session is not None:
            return link.session
        if self._is_closed:
            raise PeerUnavailable(f"{address}: {_CLOSED}")
        link.wanted_at = self.now()
        if not link.breaker.may_try(self.now()):
            raise PeerUnavailable(f"{address}: circuit breaker is open: {link.last_error}")
        return self._dial(link)

    def _new_session(self, link: Link, via: str) -> PeerSession:
        session = PeerSession(
            self,
            link.address,
            is_dialler=True,
            is_relayed=bool(via),
            on_silent_call=lambda: self._on_silent_call(link),
        )
        self._dial_count += 1
        session.serial = self._dial_count
        return session

    def _dial(self, link: Link) -> PeerSession:
        assert self.loop is not None, "not started"
        session = link.session = self._new_session(link, link.via)
        if self._is_closed:
            link.put_away()
            session.lose(_CLOSED)
        else:
            self.spawn(self._connect(link, session, link.via, link.wait_seconds(self.now())))
        return session

    async def _connect(
        self, link: Link, session: PeerSession, via: str, wait_seconds: float
    ) -> None:
        """Make a session's connection, or let the session fail."""
        if wait_seconds:
            await asyncio.sleep(wait_seconds)
        seconds = self.settings.rpc_timeout_seconds
        if not via and link.breaker.failures and (guess := self._sightings.guess(link.address)):
            _, error = await self._establish(link, session, "", seconds, guess)
            if session.lost_by:
                return
            self._sightings.on_tried(link.address, guess, has_worked=error is None)
            if error is None:
                return
        connection, error = await self._establish(link, session, via, seconds)
        if error is None:
            return
        if link.session is session:
            link.is_refused = connection.is_heard and not isinstance(error, TimeoutError)
            link.on_failed(self.now(), _dial_sentence(error))
        else:
            session.lose(_dial_sentence(error))

    async def _establish(
        self, link: Link, session: PeerSession, via: str, seconds: float, guess: str = ""
    ) -> tuple[PeerConnection, Exception | None]:
        """Dial for a session, and return the connection and why it has failed, if it has."""
        outcome: asyncio.Future[Exception | None] = self.loop.create_future()

        def decide(error: Exception | None) -> None:
            if not outcome.done():
                outcome.set_result(error)

        connection = _SocketConnection(self, link, session, decide)
        connection.guess = guess
        error: Exception | None
        try:
            async with asyncio.timeout(seconds):
                await self._open(connection, link.address, via)
                error = await outcome
        except TimeoutError:
            what = "handshake" if connection.is_heard else "answer"
            error = TimeoutError(f"no {what} within {seconds:g} s")
        except (OSError, ValueError, PeerUnavailable) as caught:
            error = caught
        if error is not None:
            connection.abort(_dial_sentence(error))
        return connection, error

    async def _open(self, connection: _SocketConnection, address: str, via: str) -> None:
        if via:
            self._begin_tunnel(connection, await self._detours.open(via, address))
            return
        if self.is_cut(address):
            await self.loop.create_future()  # a partition answers nothing, not even a refusal
        host, port = split_address(address)
        async with asyncio.timeout(_GUESS_SECONDS if connection.guess else None):
            await self.loop.create_connection(lambda: connection, connection.guess or host, port)

    def _on_silent_call(self, link: Link) -> None:
        if link.breaker.on_failure(self.now()):
            self._lose_link(link, f"{link.breaker.failures} failures in a row, nothing heard")

    def _lose_link(self, link: Link, reason: str) -> None:
        for connection in list(self.connections):
            if connection.link is link and connection.session is link.session:
                connection.fail(reason)

    def _sweep(self) -> None:
        """Ping, and end what is silent. One timer for all connections."""
        self._sweep_timer = self.loop.call_later(self.settings.ping_interval_seconds, self._sweep)
        for accepted in self.accepted.values():
            if accepted.session is not None and accepted.session.was_just_heard:
                self.on_evidence(accepted.session.address)
        for connection in list(self.connections):
            with reported("connection sweep"):
                connection.on_interval()
        if len(self._links) > 1:  # A detour needs a third node.
            self._detours.mark()
            self.later(SILENCE * self.settings.ping_interval_seconds, self._look_for_detours)

    def _look_for_detours(self) -> None:
        if not self._is_closed:
            self._detours.look(self.now())


def _check_length(payload: bytes) -> None:
    if len(payload) > FRAME_BYTES_MAX:
        raise ValueError(f"a message has at most {FRAME_BYTES_MAX} bytes, not {len(payload)}")


def _dial_sentence(error: Exception) -> str:
    """Say why a connection could not be made."""
    if isinstance(error, HandshakeRefused):
        return f"refused{' by the peer' if error.by == 'peer' else ''}: {error.reason}"
    if isinstance(error, ssl.SSLError):
        return _tls_sentence(error)
    if isinstance(error, ConnectionRefusedError):
        return "connection refused"
    if isinstance(error, socket.gaierror):
        return f"the host's name cannot be resolved: {error.strerror}"
    if isinstance(error, OSError) and error.strerror:
        return error.strerror.lower()
    return str(error) or type(error).__name__


def _tls_sentence(error: ssl.SSLError) -> str:
    verify_message = getattr(error, "verify_message", "")
    return tls_sentence(error.reason or "", verify_message)


class _TlsSocket:
    """TLS over memory: what the socket brings goes in, what it shall send comes out.

    Done by hand because both event loops keep the reasons of failed handshakes to themselves on
    the accepting side, and differ in when they begin to read.
    """

    def __init__(self, below: Socket, context: ssl.SSLContext, target: str) -> None:
        self.is_established = False
        self.buffer = memoryview(bytearray(_TLS_READ_BYTES))
        self._below = below
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()
        self._tls = context.wrap_bio(
            self._incoming,
            self._outgoing,
            server_side=not target,
            server_hostname=split_address(target)[0] if target else None,
        )

    def take(self, count: int) -> None:
        """Take what was read into ``buffer``."""
        self._incoming.write(self.buffer[:count])

    def establish(self) -> bool:
        """Go on with the TLS handshake; True once it is done. Raises SSLError."""
        try:
            self._tls.do_handshake()
            self.is_established = True
        except ssl.SSLWantReadError:
            pass
        finally:
            self._flush()  # also the alert that tells the peer what is wrong
        return self.is_established

    def read_into(self, buffer: memoryview) -> int:
        """Decrypt; returns the count of bytes, 0 when more is needed. Raises SSLError."""
        if self.is_established and not (self._incoming.pending or self._tls.pending()):
            return 0  # cheaper than to be told so by an exception
        try:
            return cast("int", self._tls.read(len(buffer), buffer))  # the stub says bytes
        except ssl.SSLWantReadError:
            return 0
        except ssl.SSLError:
            self._flush()
            raise

    def begins_with(self, frame_type: int) -> bool:
        """Tell whether what came instead of TLS is such a frame of the handshake, in plain."""
        return not self.is_established and self.buffer[:2] == bytes((ENVELOPE_VERSION, frame_type))

    def write_plain(self, data: bytes) -> None:
        """Send bytes as they are."""
        self._below.write(data)

    def peer_der(self) -> bytes:
        """Return the peer's certificate."""
        return self._tls.getpeercert(binary_form=True) or b""

    # connection.Socket

    def write(self, data: bytes) -> None:
        """Encrypt and send, in chunks: OpenSSL is slow to grow its memory for much at once."""
        view = memoryview(data)
        while view:
            view = view[self._tls.write(view[:_TLS_WRITE_BYTES]) :]
            self._flush()

    def close(self) -> None:
        """Say goodbye in TLS, and close once what was written is sent."""
        with contextlib.suppress(ssl.SSLError, ValueError):
            self._tls.unwrap()
        self._flush()
        self._below.close()

    def abort(self) -> None:
        """Close at once."""
        self._below.abort()

    def pause_reading(self) -> None:
        """Stop reading."""
        self._below.pause_reading()

    def resume_reading(self) -> None:
        """Read again."""
        self._below.resume_reading()

    def get_write_buffer_size(self) -> int:
        """Return how many bytes the system has not taken yet."""
        return self._below.get_write_buffer_size()

    def _flush(self) -> None:
        if self._outgoing.pending:
            self._below.write(self._outgoing.read())


class _SocketConnection(PeerConnection, asyncio.BufferedProtocol):
    """A connection and its socket."""

    _owner: TcpTransport

    def __init__(
        self,
        owner: TcpTransport,
        link: Link | None = None,
        session: PeerSession | None = None,
        on_outcome: Callable[[Exception | None], None] = lambda _error: None,
    ) -> None:
        super().__init__(owner, link, session, on_outcome)
        self._credentials = owner.credentials
        self._tls: _TlsSocket | None = None
        self.guess = ""  # the IP address that is dialled in place of the link's host

    def _establish(self) -> None:
        """Make sure that a guess, or an outdated answer of DNS, has led to the right node."""
        link, peer = self.link, self.peer
        if link is not None and peer is not None and not self.is_relayed:
            is_wrong_guess = self.guess and peer.address != link.address
            if is_wrong_guess or self._owner.is_another_member(link.address, peer):
                self.abort(f"the node at {self.socket_address} is {peer.address}")
                return
            link.ip = self.socket_address
        super()._establish()

    # asyncio.BufferedProtocol

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        stream = cast("asyncio.Transport", transport)
        peer = stream.get_extra_info("peername")
        if peer:
            self.socket_address = peer[0]  # the port says nothing, and differs each time
        _set_up(stream)
        self.begin(stream)

    def begin(self, stream: Socket) -> None:
        """Begin TLS and the handshake, on a socket or in a tunnel."""
        owner = self._owner
        self.socket = stream
        owner.connections[self] = None
        if self.link is None:
            self.limit_handshake()
            owner.enter(self)
        credentials = self._credentials
        if credentials is None:
            self.begin_handshake(ChannelSecurity())
        elif self.link is None:
            self.socket = self._tls = _TlsSocket(stream, credentials.server, "")
        else:
            self.socket = self._tls = _TlsSocket(stream, credentials.client, self.link.address)
            self._read_tls()

    def get_buffer(self, _size_hint: int) -> memoryview:
        return self._decoder.get_buffer() if self._tls is None else self._tls.buffer

    def buffer_updated(self, count: int) -> None:
        if self._tls is None:
            self.read(count)
        elif not self.is_over:
            self._tls.take(count)
            self._read_tls()

    def eof_received(self) -> bool:
        return False

    def connection_lost(self, error: Exception | None) -> None:
        reason = "the peer closed the connection"
        if error is not None:
            reason = f"the connection was lost: {_dial_sentence(error)}"
        self.end(reason, error)

    def pause_writing(self) -> None:
        if self.session is not None:
            self.session.pause()

    def resume_writing(self) -> None:
        if self.session is not None and not self.is_over:
            self.session.resume()

    # TLS

    def _read_tls(self) -> None:
        tls = self._tls
        assert tls is not None
        try:
            if not tls.is_established:
                if not tls.establish():
                    return
                self.begin_handshake(self._channel(tls))
            while not self.is_over and (count := tls.read_into(self._decoder.get_buffer())):
                self.read(count)
        except ssl.SSLZeroReturnError:
            self.fail("the peer closed the connection")
        except ssl.SSLError as error:
            self._fail_tls(tls, error)

    def _fail_tls(self, tls: _TlsSocket, error: ssl.SSLError) -> None:
        reason = _dial_sentence(error)
        if tls.begins_with(REFUSED):
            reason = _NO_TLS
        if tls.begins_with(HELLO):
            # In its own words: a node that was started with --insecure reads no TLS alert.
            tls.write_plain(encode_frame(ENVELOPE_VERSION, REFUSED, 1, write_reason(_TLS_ONLY)))
        if self.session is None:
            address = self.socket_address if self.link is None else self.link.address
            self._owner.note_refusal(address, 0, "us", reason)
        self.end(reason, ConnectionError(reason))
        self.fail(reason)

    def _channel(self, tls: _TlsSocket) -> ChannelSecurity:
        """Return what both sides know of the TLS session: whose certificates it was made with."""
        assert self._credentials is not None
        ours, theirs = self._credentials.der, tls.peer_der()
        binding = theirs + ours if self.link is None else ours + theirs  # dialler, accepter
        if not is_node_certificate(theirs):
            return ChannelSecurity(objection="the certificate shown is not that of a node")
        return ChannelSecurity(binding, spki_pin(theirs), certificate=theirs)


def _set_up(stream: asyncio.Transport) -> None:
    stream.set_write_buffer_limits(high=_WRITE_BYTES_HIGH)
    raw = stream.get_extra_info("socket")
    if raw is not None:
        with contextlib.suppress(OSError):  # macOS refuses options once the peer is gone.
            raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            # The kernel's own buffer would hold megabytes of a stream before a heartbeat.
            raw.setsockopt(socket.IPPROTO_TCP, _TCP_NOTSENT_LOWAT, _UNSENT_BYTES_MAX)
