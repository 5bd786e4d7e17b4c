"""Finds a relay for a link that has gone silent, serves as one, and returns to the direct link.

A link is *silent* if its ping is unanswered after half a ping interval, or if it is needed and
cannot be dialled. That alone does not say whether the link or the peer is at fault. So this node
asks others to call the peer, which says whether anything arrives from here. If the peer answers
twice while one direction carries nothing, the link is broken, and is dialled anew through the first
of those nodes. A peer that is only busy or frozen answers both ways together. It keeps its
connection, and so does one whose ping waits behind much else.

A detour has one relay, whose own two links are direct. While it is in use the direct link is
dialled again and again. The first connection that is made takes over, and what is under way ends on
the detour.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from typing import TYPE_CHECKING, Any, Final, Protocol

import msgspec

from cluster.transport.api import PeerUnavailable, RemoteError, StreamBroken, TransportError
from cluster.transport.methods import FIND_DETOUR, RELAY

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from cluster.transport.api import Peer, Stream
    from cluster.transport.config import LocalIdentity, TransportSettings
    from cluster.transport.link import Link
    from cluster.transport.session import PeerSession, SessionMark

_LOGGER: Final = logging.getLogger("cluster.transport")
RELAYS_ASKED: Final = 3
"""How many nodes are asked at once. The next search asks the next ones."""
HANDSHAKE_ROUND_TRIPS: Final = 4
# In ping intervals:
SILENCE: Final = 0.5
_HEARD_LATELY: Final = 0.4
_SECOND_LOOK: Final = 0.1
_ANSWER: Final = 0.9
"""Below 1, so that a search for a dead peer counts against no circuit breaker."""
_WANTED: Final = 3.0
_HEARD: Final = b"\1"
_decode_search: Final = msgspec.msgpack.Decoder(tuple[str, str]).decode
"""The address that is sought, or "" if that is the receiver's; and the seeker's."""


class DetourHost(Protocol):
    """What detours need of their transport."""

    identity: LocalIdentity
    settings: TransportSettings
    now: Callable[[], float]

    def spawn(self, coroutine: Any) -> asyncio.Task[Any]:
        """Make a task that ends with the transport."""

    async def call(
        self, address: str, method: int, payload: bytes, timeout_seconds: float
    ) -> bytes:
        """Ask and wait for the answer."""

    async def open_stream(self, address: str, method: int, payload: bytes) -> Stream:
        """Open a stream once there is a connection."""

    def accepted_from(self, address: str) -> list[PeerSession]:
        """Return the connections that a peer has dialled."""

    def redial(self, link: Link, via: str) -> None:
        """End a link's connection, and dial it through a relay; or directly, for ""."""

    async def dial_directly(self, link: Link) -> bool:
        """Try to replace a link's detour by a direct connection, and tell whether that worked."""

    async def accept_tunnel(self, stream: Stream) -> None:
        """Accept the connection that a stream carries, and return when it has ended."""


class Detours:
    """The detours of one transport, and those that it relays."""

    def __init__(self, host: DetourHost, links: Mapping[str, Link]) -> None:
        self._host = host
        self._links = links
        self._interval = host.settings.ping_interval_seconds
        self._marks: dict[str, tuple[PeerSession, SessionMark]] = {}
        self._searching: set[str] = set()
        self._returning: set[str] = set()
        self._search_count = 0

    # As the dialler

    def mark(self) -> None:
        """Note how far each link has come. Its ping has just left."""
        self._marks = {
            address: (link.session, link.session.progress())
            for address, link in self._links.items()
            if link.session is not None
        }

    def look(self, now: float) -> None:
        """Act on the links, ``SILENCE`` after ``mark``."""
        for address, link in list(self._links.items()):
            mark = self._marks.get(address)
            if not _is_silent(link, mark):
                if link.session is not None and link.session.is_connected:
                    link.silent_since = None
            elif mark is not None or now - link.wanted_at < _WANTED * self._interval:
                link.silent_since = link.silent_since or now
                if address not in self._searching:
                    self._searching.add(address)
                    self._host.spawn(self._search(link, mark))
            elif self._host.accepted_from(address):
                link.silent_since = None  # The peer is back, and nobody has needed to dial it yet.
            if link.via and now >= link.return_at and address not in self._returning:
                self._returning.add(address)
                self._host.spawn(self._return(link))

    async def _search(self, link: Link, mark: tuple[PeerSession, SessionMark] | None) -> None:
        try:
            began = self._host.now()
            via = await self._find_relay(link.address)
            if not via or not _is_silent(link, mark):
                return
            if link.session is None:
                # The peer may have just started. A new attempt knows better than an old failure.
                self._host.redial(link, "")
            pause = _SECOND_LOOK * self._interval
            if link.session is not None and not link.session.is_connected:
                mark = link.session, link.session.progress()
                pause += HANDSHAKE_ROUND_TRIPS * (self._host.now() - began)
            if link.session is not None:
                link.session.ping()
            await asyncio.sleep(pause)
            answer = await self._ask_through(via, link.address)
            if answer is None or not _is_silent(link, mark):
                return
            hears = mark is not None and mark[0].progress().heard_count != mark[1].heard_count
            if answer == _HEARD and hears:
                link.silent_since = None
            else:
                _LOGGER.warning("the link to %s is broken: going through %s", link.address, via)
                self._host.redial(link, via)
        finally:
            self._searching.discard(link.address)

    async def _find_relay(self, address: str) -> str:
        """Return the node through which a peer answers first, or ""."""
        relays = [
            other
            for other, link in sorted(self._links.items())
            if other not in (address, self._host.identity.address)
            and link.silent_since is None
            and _may_relay(link)
        ]
        self._search_count += 1
        # Far apart in the list, since neighbours in it may be processes of one machine.
        count, first = len(relays), self._search_count
        places = {(first + n * count // RELAYS_ASKED) % count for n in range(RELAYS_ASKED) if count}

        async def ask(via: str) -> str:
            return "" if await self._ask_through(via, address) is None else via

        asked = [self._host.spawn(ask(relays[place])) for place in sorted(places)]
        for answer in asyncio.as_completed(asked):
            if via := await answer:
                return str(via)
        return ""

    async def _ask_through(self, via: str, address: str) -> bytes | None:
        try:
            return await self._ask(via, address, self._host.identity.address)
        except TransportError:
            return None

    async def _ask(self, address: str, sought: str, seeker: str) -> bytes:
        payload = msgspec.msgpack.encode((sought, seeker))
        return await self._host.call(address, FIND_DETOUR, payload, _ANSWER * self._interval)

    async def _return(self, link: Link) -> None:
        try:
            if await self._host.dial_directly(link):
                _LOGGER.info("the link to %s works again", link.address)
        finally:
            self._returning.discard(link.address)

    async def open(self, via: str, address: str) -> Stream:
        """Return a stream that a relay joins to a peer. Raises PeerUnavailable."""
        if not _may_relay(self._links.get(via)):
            raise PeerUnavailable(f"its relay {via} is out of reach")
        return await self._host.open_stream(via, RELAY, address.encode())

    # As the relay, and as the peer that is sought

    async def on_search(self, _peer: Peer, payload: bytes) -> bytes:
        """Answer FIND_DETOUR: call the peer that is sought, or be it."""
        try:
            sought, seeker = _decode_search(payload)
        except msgspec.MsgspecError as error:
            raise RemoteError("", f"the search cannot be read: {error}") from error
        if not sought:
            sessions, seconds = self._host.accepted_from(seeker), _HEARD_LATELY * self._interval
            return _HEARD if any(each.reassure(seconds) for each in sessions) else b""
        # A peer that has dialled this node is a peer too, though this node may not have dialled it.
        if not (_may_relay(self._links.get(sought)) or self._is_only_accepted(sought)):
            raise RemoteError("", f"this node has no direct link to {sought}")
        try:
            return await self._ask(sought, "", seeker)
        except TransportError as error:
            raise RemoteError("", str(error)) from error

    def _is_only_accepted(self, address: str) -> bool:
        link = self._links.get(address)
        return (link is None or link.session is None) and bool(self._host.accepted_from(address))

    async def on_relay(self, _peer: Peer, payload: bytes, stream: Stream) -> None:
        """Serve RELAY: join the stream to the peer that it names, or be that peer."""
        if not payload:
            await self._host.accept_tunnel(stream)
            return
        address = payload.decode(errors="replace")
        # Only to an authenticated peer: a relay never dials an address that it is given.
        if not _may_relay(self._links.get(address)):
            raise RemoteError("", f"this node has no direct link to {address}")
        try:
            onward = await self._host.open_stream(address, RELAY, b"")
        except TransportError as error:
            raise RemoteError("", str(error)) from error
        back = self._host.spawn(_copy(onward, stream))
        await _copy(stream, onward)
        await back


def _is_silent(link: Link, mark: tuple[PeerSession, SessionMark] | None) -> bool:
    session = link.session
    if link.is_refused and (session is None or not session.is_connected):
        return False  # The peer is there, and would say the same through a relay.
    if session is None or mark is None or mark[0] is not session:
        return link.breaker.failures > 0 and (session is None or not session.is_connected)
    return not session.has_answered(mark[1])


def _may_relay(link: Link | None) -> bool:
    """Tell whether a link can carry one half of a detour."""
    session = None if link is None or link.via else link.session
    return session is not None and session.peer is not None and session.is_connected


async def _copy(source: Stream, target: Stream) -> None:
    """Copy one direction. If either stream breaks, so does the other."""
    with contextlib.suppress(StreamBroken):
        while (chunk := await source.receive()) is not None:
            await target.send(chunk)
        target.finish()
        return
    for stream in (source, target):
        stream.abort("the relay has lost the other end")
