"""Processes that share one clock, and a transport between them that takes no time and no chance.

All that reaches a process runs in a later turn of its loop, and so waits while it is frozen.
"""

from __future__ import annotations

from collections import deque
from functools import partial
from heapq import heappop, heappush
from itertools import count

from cluster.transport.api import (
    CallUnanswered,
    Peer,
    PeerUnavailable,
    RemoteError,
    StreamBroken,
)
from cluster.transport.config import WIRE_VERSION
from nodedb.runtime.waiter import Runner, Waiter
from tests.lib.loopback import Loopback
from tests.lib.supervision import StrictSupervisor

START_US = 1_700_000_000_000_000
CLUSTER_ID = "c"


class Network:
    """The clock, the order of all turns, and who can be reached."""

    def __init__(self) -> None:
        self.seconds = 0.0
        self.transports: dict[str, InstantTransport] = {}
        self.streams = Loopback()
        self.ready: deque[Call] = deque()
        self._timers: list[tuple[float, int, Call]] = []
        self._numbers = count()

    def later(self, seconds: float, call: Call) -> None:
        if seconds > 0:
            heappush(self._timers, (self.seconds + seconds, next(self._numbers), call))
        else:
            self.ready.append(call)

    def run(self) -> None:
        """Let everything happen that needs no time."""
        while self.ready:
            self.ready.popleft().run()

    def advance(self, seconds: float) -> None:
        """Let time pass, from timer to timer."""
        end, timers = self.seconds + seconds, self._timers
        self.run()
        while timers and timers[0][0] <= end:
            due, _, call = heappop(timers)
            self.seconds = max(self.seconds, due)
            call.run()
            self.run()
        self.seconds = max(self.seconds, end)

    def jump(self, seconds: float) -> None:
        """Let time pass at once, and run the timers that are due before what is ready."""
        self.seconds += seconds
        due = []
        while self._timers and self._timers[0][0] <= self.seconds:
            due.append(heappop(self._timers)[2])
        self.ready.extendleft(reversed(due))
        self.run()


class Call:
    """A callback that a loop has been asked for."""

    def __init__(self, loop: Loop, callback) -> None:
        self._loop = loop
        self._callback = callback

    def cancel(self) -> None:
        self._callback = None

    def run(self) -> None:
        if self._callback is None:
            return
        if self._loop.is_frozen:
            self._loop.missed.append(self)
        else:
            self._callback()


class Loop:
    """One process's timers and clocks."""

    def __init__(self, network: Network) -> None:
        self.supervisor = StrictSupervisor()
        self.is_frozen = False
        self.missed: list[Call] = []
        self._network = network

    def soon(self, callback) -> None:
        self._network.ready.append(Call(self, callback))

    def later(self, seconds: float, callback) -> Call:
        call = Call(self, callback)
        self._network.later(seconds, call)
        return call

    def turn(self) -> Waiter[None]:
        """Return a waiter that is done in a later turn."""
        waiter: Waiter[None] = Waiter()
        self.soon(partial(waiter.set_result, None))
        return waiter

    def thaw(self) -> None:
        self.is_frozen = False
        self._network.ready += self.missed
        self.missed = []

    def monotonic(self) -> float:
        return self._network.seconds

    def wall_us(self) -> int:
        return START_US + int(self._network.seconds * 1_000_000)


class InstantTransport:
    """One process's transport. Implements ``cluster.transport.api.Transport``."""

    own_duplex = None

    def __init__(self, network: Network, loop: Loop, node_id: int, address: str) -> None:
        self.peer = Peer(node_id, CLUSTER_ID, address, 1, WIRE_VERSION)
        self.loop = loop
        self.now = loop.monotonic
        self.calls = {}
        self.ignored: set[int] = set()
        """The methods whose calls it never answers."""
        self.is_mute = False
        """What it sends on streams gets lost."""
        self.peer_health = []
        self._network = network
        self._messages = {}
        self._dialled: dict[str, DuplexEnd] = {}
        self._unanswered: dict[Waiter[bytes], str] = {}
        self._on_peer_lost = []
        network.transports[address] = self

    def close(self) -> None:
        """Go away as a killed process does: the others' connections break."""
        address = self.peer.address
        self.loop.is_frozen = True
        del self._network.transports[address]
        self._network.streams.lose(address)
        for other in self._network.transports.values():
            other.loop.soon(partial(other._lose, self))

    def _lose(self, other: InstantTransport) -> None:
        address, accepted = other.peer.address, other._dialled.get(self.peer.address)
        for end in (self._dialled.pop(address, None), accepted and accepted.far):
            if end is not None:
                end.owner.on_lost("the connection is lost", was_connected=True)
        for answer in [each for each, asked in self._unanswered.items() if asked == address]:
            answer.set_error(CallUnanswered("the connection is lost"))
        for handler in self._on_peer_lost:
            handler(address)

    def _reach(self, address: str) -> InstantTransport:
        if address not in self._network.transports:
            raise PeerUnavailable("connection refused")
        return self._network.transports[address]

    def on_message(self, kind: int, handler) -> None:
        self._messages[kind] = handler

    def on_call(self, method: int, handler) -> None:
        self.calls[method] = handler

    def on_stream(self, _method: int, handler) -> None:
        async def serve(peer: Peer, payload: bytes, stream) -> None:
            await self.loop.turn()
            await handler(peer, payload, StreamEnd(self, stream))

        self._network.streams.serve(self.peer.address, serve)

    def on_peer_lost(self, handler) -> None:
        self._on_peer_lost.append(handler)

    def health(self) -> list:
        return self.peer_health

    def refusals(self) -> list:
        return []

    def send(self, address: str, kind: int, payload: bytes) -> bool:
        target = self._network.transports.get(address)
        if target is not None:
            target.loop.soon(partial(target._messages[kind], self.peer, payload))
        return target is not None

    async def call(self, address: str, method: int, payload: bytes, seconds: float) -> bytes:
        target, answer = self._reach(address), Waiter()

        async def serve() -> None:
            await target.loop.turn()
            if method in target.ignored:
                return
            try:
                reply = partial(answer.set_result, await target.calls[method](self.peer, payload))
            except RemoteError as error:
                reply = partial(answer.set_error, error)
            self.loop.soon(reply)

        Runner(serve(), _raise).step()
        late = CallUnanswered(f"no answer within {seconds:g} s")
        timer = self.loop.later(seconds, partial(answer.set_error, late))
        self._unanswered[answer] = address
        try:
            return await answer
        finally:
            timer.cancel()
            del self._unanswered[answer]

    async def open_stream(self, address: str, method: int, payload: bytes) -> StreamEnd:
        stream = await self._network.streams.open_stream(address, method, payload, self.peer)
        return StreamEnd(self, stream)

    def duplex_with(self, _node_id: int, address: str):
        target = self._reach(address)
        if address not in self._dialled:
            if target.own_duplex is None:
                raise PeerUnavailable("it does not know its cluster yet")
            near = self._dialled[address] = DuplexEnd(self)
            near.far = DuplexEnd(target)
            near.far.far = near
        return self._dialled[address].owner


class DuplexEnd:
    """Implements ``cluster.transport.api.Duplex``."""

    far: DuplexEnd

    def __init__(self, transport: InstantTransport) -> None:
        self.loop = transport.loop
        self.owner = transport.own_duplex(self)

    def send_duplex(self, payload: bytes) -> None:
        self.far.loop.soon(partial(self.far.owner.on_frame, payload))

    def violate(self, reason: str) -> None:
        raise AssertionError(reason)


class StreamEnd:
    """Has a loop-back stream's chunks arrive in turns of their own."""

    def __init__(self, transport: InstantTransport, stream) -> None:
        self._transport = transport
        self._stream = stream
        self.try_send, self.finish, self.abort = stream.try_send, stream.finish, stream.abort

    async def send(self, chunk: bytes) -> None:
        if not self._transport.is_mute:
            await self._stream.send(chunk)

    async def receive(self, take=None) -> bytes | None:
        while True:
            try:
                chunk = await self._stream.receive()
            except StreamBroken:
                await self._transport.loop.turn()
                raise
            await self._transport.loop.turn()
            if chunk is None or take is None or not take(chunk):
                return chunk


def _raise(error: BaseException | None) -> None:
    if error is not None:
        raise error
