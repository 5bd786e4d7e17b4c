"""Sockets in memory, which asyncio's own loop and blocking clients use as they use real ones.

A packet is ``(kind, source, target, payload)``. The network keeps the packets of a stream in order
and loses none, so only TCP's handshake, its window and its two ways to end are modelled.
"""

import errno
import itertools
import os
import select
import selectors
import socket
from collections import deque
from selectors import EVENT_READ, EVENT_WRITE

from tests.simulation.whole.system.kernel import KERNEL

CONNECT, ACCEPT, DATA, WINDOW, END, RESET, DATAGRAM = (
    "connect", "accept", "data", "window", "end", "reset", "datagram"
)  # fmt: skip
WINDOW_BYTES = 1 << 20
SEGMENT_BYTES = 1 << 16
FIRST_DESCRIPTOR = 1 << 24
"""Above every real descriptor, so that a real system call on one fails."""
_RealSocket = socket.socket


def _error(code: int) -> OSError:
    return OSError(code, os.strerror(code))


class Interface:
    """The sockets of one process."""

    def __init__(self) -> None:
        self.boot("", 0, None)

    def boot(self, host: str, process_number: int, transmit) -> None:
        self.host = host
        self.transmit = transmit
        self.by_descriptor = {}
        self.bound = {}
        self.streams = {}
        self.selecting = []
        self.readable = set()
        self.descriptors = itertools.count(FIRST_DESCRIPTOR)
        # A restarted process must not reuse a port whose packets are still on their way.
        self.ports = itertools.count(10_000 + process_number * 997 % 40_000)

    def receive(self, packet) -> None:
        kind, source, target, payload = packet
        if kind == DATAGRAM:
            if bound := self.bound.get((socket.SOCK_DGRAM, target[1])):
                bound.enqueue((payload, source))
        elif kind == CONNECT and (bound := self.bound.get((socket.SOCK_STREAM, target[1]))):
            bound.enqueue(Socket().answer(target, source))
        elif stream := self.streams.get((target, source)):
            stream.receive(kind, payload)
        elif kind in (CONNECT, ACCEPT, DATA):
            self.transmit((RESET, target, source, b""))


INTERFACE = Interface()


class Socket:
    """A listener, a datagram socket, or one end of a stream."""

    makefile = _RealSocket.makefile

    def __init__(self, family=socket.AF_INET, kind=socket.SOCK_STREAM, proto=0, **named) -> None:
        self.family, self.type, self.proto = family, named.get("type", kind), proto
        self.events = EVENT_WRITE if self.type == socket.SOCK_DGRAM else 0
        self.has_peer_left = False
        self._descriptor = next(INTERFACE.descriptors)
        INTERFACE.by_descriptor[self._descriptor] = self
        self._own = self._peer = self._twin = self._timeout = None
        self._queue = deque()
        self._received = bytearray()
        self._window = self._consumed = self._failure = self._io_refs = 0
        self._has_ended = False
        self._waiters = []
        self._options = {}

    def __enter__(self) -> "Socket":
        return self

    def __exit__(self, *_) -> None:
        self.close()

    # What the network does to it

    def enqueue(self, arrival) -> None:
        self._queue.append(arrival)
        self._notify()

    def answer(self, own, peer) -> "Socket":
        self._window = WINDOW_BYTES
        self._open(own, peer, ACCEPT)
        self._update()
        return self

    def receive(self, kind: str, payload) -> None:
        if kind == DATA:
            self._received += payload
        elif kind == WINDOW:
            self._window += payload
        elif kind == ACCEPT:
            self._window = WINDOW_BYTES
        else:
            self.has_peer_left = True
            if kind != END:
                self._failure = errno.ECONNRESET if self._window else errno.ECONNREFUSED
        self._notify()

    def _update(self) -> None:
        can_read = self._received or self._queue or self.has_peer_left
        can_write = self._window or self._failure or self.type == socket.SOCK_DGRAM
        self.events = (EVENT_READ if can_read else 0) | (EVENT_WRITE if can_write else 0)
        (INTERFACE.readable.add if can_read else INTERFACE.readable.discard)(self._descriptor)

    def _notify(self) -> None:
        self._update()
        KERNEL.wake(self._waiters or INTERFACE.selecting)

    def _await(self, event: int) -> None:
        if self._descriptor < 0:
            raise _error(errno.EBADF)
        if not self.events & event and not KERNEL.wait_until(
            self._waiters, lambda: self.events & event, self._timeout
        ):
            raise TimeoutError("timed out") if self._timeout else _error(errno.EAGAIN)

    def _transmit(self, kind: str, payload=b"") -> None:
        if self._twin is not None:
            self._twin.receive(kind, payload)
        elif self._peer is not None:
            INTERFACE.transmit((kind, self._own, self._peer, payload))

    def _open(self, own, peer, kind: str) -> None:
        self._own, self._peer = own, peer
        INTERFACE.streams[own, peer] = self
        self._transmit(kind)

    # Connecting

    def bind(self, address) -> None:
        if self.family == socket.AF_UNIX:
            return  # Nobody else runs on this machine.
        port = address[1] or next(INTERFACE.ports)
        if INTERFACE.bound.setdefault((self.type, port), self) is not self:
            raise _error(errno.EADDRINUSE)
        self._own = INTERFACE.host, port

    def listen(self, backlog: int = 0) -> None:
        """A bound socket already queues its connections."""

    def accept(self):
        accepted = self._dequeue()
        return accepted, accepted.getpeername()

    def _dequeue(self):
        self._await(EVENT_READ)
        arrival = self._queue.popleft()
        self._update()
        return arrival

    def connect(self, address) -> None:
        if self.family == socket.AF_UNIX:
            raise _error(errno.ENOENT)
        self._open((INTERFACE.host, next(INTERFACE.ports)), tuple(address[:2]), CONNECT)
        self._await(EVENT_WRITE)
        if self._failure:
            raise _error(self._failure)

    def shutdown(self, how: int) -> None:
        if how != socket.SHUT_RD and not self._has_ended:
            self._has_ended = True
            self._transmit(END)
        if how != socket.SHUT_WR:
            self.receive(END, b"")

    def dup(self) -> "Socket":
        self._io_refs += 1
        return self

    def close(self) -> None:
        if self._io_refs:
            self._io_refs -= 1
        elif INTERFACE.by_descriptor.get(self._descriptor) is self:
            del INTERFACE.by_descriptor[self._descriptor]
            INTERFACE.readable.discard(self._descriptor)
            self._descriptor = -1
            self.shutdown(socket.SHUT_RDWR)
            if self._peer is not None:
                INTERFACE.streams.pop((self._own, self._peer), None)
                if self._received:
                    self._transmit(RESET)
            elif self._own is not None:
                del INTERFACE.bound[self.type, self._own[1]]
                while self.type == socket.SOCK_STREAM and self._queue:
                    self._queue.popleft().close()

    _decref_socketios = close

    # Bytes

    def send(self, data, flags: int = 0) -> int:
        self._await(EVENT_WRITE)
        if self._failure or self._has_ended:
            raise _error(errno.EPIPE)
        sent = bytes(data[: self._window])
        self._window -= len(sent)
        for start in range(0, len(sent), SEGMENT_BYTES):
            self._transmit(DATA, sent[start : start + SEGMENT_BYTES])
        if not self._window:
            self._update()
        return len(sent)

    def sendmsg(self, buffers) -> int:
        return self.send(b"".join(buffers))

    def sendall(self, data) -> None:
        rest = memoryview(data)
        while rest:
            rest = rest[self.send(rest) :]

    def recv(self, size: int, flags: int = 0) -> bytes:
        self._await(EVENT_READ)
        data = bytes(self._received[:size])
        if self._failure and not data:
            raise _error(self._failure)
        if not flags:
            del self._received[:size]
            self._consumed += len(data)
            if self._consumed >= WINDOW_BYTES // 4:
                self._transmit(WINDOW, self._consumed)
                self._consumed = 0
            self._update()
        return data

    def recv_into(self, buffer, size: int = 0) -> int:
        data = self.recv(size or len(buffer))
        buffer[: len(data)] = data
        return len(data)

    def sendto(self, data, address) -> int:
        INTERFACE.transmit((DATAGRAM, self._own, tuple(address[:2]), bytes(data)))
        return len(data)

    def recvfrom(self, size: int):
        return self._dequeue()

    # Attributes

    def fileno(self) -> int:
        return self._descriptor

    def getsockname(self):
        return self._own or "\0"  # A Unix socket has an abstract name, and so no file.

    def getpeername(self):
        if self._peer is None:
            raise _error(errno.ENOTCONN)
        return self._peer

    def settimeout(self, seconds: float | None) -> None:
        self._timeout = seconds

    def gettimeout(self) -> float | None:
        return self._timeout

    def setblocking(self, is_blocking: bool) -> None:
        self._timeout = None if is_blocking else 0

    def setsockopt(self, level: int, option: int, value) -> None:
        self._options[level, option] = value

    def getsockopt(self, level: int, option: int):
        is_error = (level, option) == (socket.SOL_SOCKET, socket.SO_ERROR)
        return self._failure if is_error else self._options.get((level, option), 0)


def _socket_pair(*_) -> tuple[Socket, Socket]:
    one, other = Socket(socket.AF_UNIX), Socket(socket.AF_UNIX)
    one._twin, other._twin = other, one
    one._transmit(ACCEPT)
    other._transmit(ACCEPT)
    return one, other


def _resolve(host, port, family=0, kind=0, *_, **named):
    """A name is its own address."""
    kind = named.get("type", kind) or socket.SOCK_STREAM
    return [(socket.AF_INET, kind, 0, "", (host or INTERFACE.host, int(port or 0)))]


class Selector(selectors._BaseSelectorImpl):
    def __init__(self) -> None:
        super().__init__()
        self._writers = set()

    def register(self, fileobj, events: int, data=None):
        key = super().register(fileobj, events, data)
        if events & EVENT_WRITE:
            self._writers.add(key.fd)
        return key

    def unregister(self, fileobj):
        key = super().unregister(fileobj)
        self._writers.discard(key.fd)
        return key

    def select(self, timeout: float | None = None):
        KERNEL.give_way()
        found = self._ready()
        if found or (timeout is not None and timeout <= 0):
            return found
        KERNEL.wait(INTERFACE.selecting, timeout)
        return self._ready()

    def _ready(self):
        sockets, found = INTERFACE.by_descriptor, []
        for descriptor in sorted(INTERFACE.readable | self._writers):
            key = self._fd_to_key.get(descriptor)
            if key and key.fd in sockets and (events := sockets[key.fd].events & key.events):
                found.append((key, events))
        return found


class _HangUpPoll(list):
    """A node polls only to ask, without waiting, whether a client has gone."""

    def register(self, descriptor: int, events: int) -> None:
        assert events == select.POLLRDHUP
        self.append(INTERFACE.by_descriptor[descriptor])

    def poll(self, timeout: int):
        return [(each.fileno(), select.POLLRDHUP) for each in self if each.has_peer_left]


def install() -> None:
    socket.socket, socket.socketpair, socket.getaddrinfo = Socket, _socket_pair, _resolve
    socket.gethostname = lambda: INTERFACE.host
    selectors.DefaultSelector = Selector
    select.poll = _HangUpPoll
    fchmod = os.fchmod
    os.fchmod = lambda fd, mode: None if fd >= FIRST_DESCRIPTOR else fchmod(fd, mode)
