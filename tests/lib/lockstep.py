"""Counts the messages between real nodes that a client has to wait for, one after the other.

The nodes advertise the ports of a ``Relay``, so all that they say to each other passes through it.
While it counts, it holds everything back until all nodes are idle, and then delivers what it holds
as one *hop*. Messages that are sent side by side share a hop, and a message that answers another
one needs the next. Two hops are a round trip.

The relay knows nothing of what it carries, so no kind of message can escape it. Heartbeats travel
with the hops that there are anyway. A count is never too low. It is too high if a node was idle
only because it waited for a timer, so callers repeat a count.
"""

from __future__ import annotations

import contextlib
import selectors
import socket
import threading
import time
from pathlib import Path
from typing import TYPE_CHECKING, TypeVar

from nodedb.cli.free_ports import free_ports
from tests.lib.cluster_process import READY_SECONDS, ClusterProcess, wait_for
from tests.lib.node_process import NodeProcess
from tests.lib.servers import has_spread

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

HOST = "127.0.0.1"
ANSWER_SECONDS = 60.0
POLL_SECONDS = 0.001
T = TypeVar("T")


class Relay:
    """Passes on what arrives at ``ports`` to ``targets``, for the length of a block.

    Datagrams are never held: they belong to the failure detector, for which no statement waits.
    """

    def __init__(self, targets: Sequence[int]) -> None:
        self.ports = free_ports(len(targets))
        self._selector = selectors.DefaultSelector()
        self._held: list[tuple[socket.socket, bytes]] = []
        self._mailboxes: dict[int, socket.socket] = {}
        self._lock = threading.Lock()
        self._is_flowing = threading.Event()
        self._is_over = False
        self._thread = threading.Thread(target=self._flow)
        for port, target in zip(self.ports, targets, strict=True):
            listener = socket.create_server((HOST, port))
            self._selector.register(listener, selectors.EVENT_READ, (self._accept, target))
            mailbox = self._mailboxes[target] = socket.socket(type=socket.SOCK_DGRAM)
            mailbox.bind((HOST, port))
            self._selector.register(mailbox, selectors.EVENT_READ, (self._pass_datagram, target))

    def __enter__(self) -> Relay:
        self._is_flowing.set()
        self._thread.start()
        return self

    def __exit__(self, *_error: object) -> None:
        self._is_over = True
        self._thread.join()
        for key in list(self._selector.get_map().values()):
            key.fileobj.close()
        self._selector.close()

    @contextlib.contextmanager
    def holding(self) -> Iterator[None]:
        """Deliver nothing for the length of a block, except in ``hops_until``."""
        self._is_flowing.clear()
        try:
            with self._lock:
                yield
        finally:
            self._is_flowing.set()

    def hops_until(self, poll: Callable[[], T | None], processes: Sequence[int]) -> tuple[int, T]:
        """Deliver hop by hop until ``poll`` has a result. Returns their number and the result."""
        hops, deadline = 0, time.monotonic() + ANSWER_SECONDS
        while time.monotonic() < deadline:
            is_idle = are_idle(processes)
            if (result := poll()) is not None:
                return hops, result
            has_read = self._read(0 if is_idle and self._held else POLL_SECONDS)
            if is_idle and self._held and not has_read:
                self._deliver()
                hops += 1
        raise AssertionError(f"no answer within {ANSWER_SECONDS:.0f} s, after {hops} hops")

    def _flow(self) -> None:
        while self._is_flowing.wait() and not self._is_over:
            with self._lock:
                self._deliver()
                self._read(10 * POLL_SECONDS)

    def _read(self, seconds: float) -> bool:
        """Take in what has arrived, and tell whether there was anything."""
        ready = self._selector.select(seconds)
        for key, _ in ready:
            handle, target = key.data
            handle(key.fileobj, target)
        return bool(ready)

    def _deliver(self) -> None:
        held, self._held = self._held, []
        for target, data in held:
            with contextlib.suppress(OSError):
                if data:
                    target.sendall(data)
                else:
                    target.shutdown(socket.SHUT_RDWR)

    def _accept(self, listener: socket.socket, port: int) -> None:
        near, _ = listener.accept()
        try:
            far = socket.create_connection((HOST, port))
        except OSError:
            near.close()
            return
        for source, target in ((near, far), (far, near)):
            source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self._selector.register(source, selectors.EVENT_READ, (self._hold, target))

    def _hold(self, source: socket.socket, target: socket.socket) -> None:
        data = b""
        with contextlib.suppress(OSError):
            data = source.recv(1 << 18)
        self._held.append((target, data))
        if not data:
            self._selector.unregister(source)
            source.close()

    def _pass_datagram(self, mailbox: socket.socket, port: int) -> None:
        """Pass a datagram on from its sender's advertised port, where the answer is expected."""
        data, (_, sender) = mailbox.recvfrom(1 << 16)
        if sender in self._mailboxes:
            self._mailboxes[sender].sendto(data, (HOST, port))


def are_idle(processes: Sequence[int]) -> bool:
    """Tell whether all threads of some processes sleep, and none waits for a core or a disk."""

    def look() -> list[tuple[bytes, bytes]]:
        tasks = [task for each in processes for task in Path(f"/proc/{each}/task").iterdir()]
        return [
            (
                (task / "stat").read_bytes().rpartition(b") ")[2][:1],
                (task / "schedstat").read_bytes(),
            )
            for task in tasks
        ]

    try:
        # One thread may wake another while they are looked at, so nothing may have run meanwhile.
        first = look()
        return all(state == b"S" for state, _ in first) and look() == first
    except (FileNotFoundError, ProcessLookupError):  # A thread has just ended.
        return False


@contextlib.contextmanager
def relayed_cluster(directory: Path, *flags: str) -> Iterator[tuple[ClusterProcess, Relay]]:
    """Run a default cluster of three nodes that speak to each other through a relay."""
    ports = free_ports(3)
    cluster = ClusterProcess(directory, 0)
    with Relay(ports) as relay, contextlib.closing(cluster):
        cluster.rpc = [f"{HOST}:{port}" for port in relay.ports]
        cluster.nodes = [
            NodeProcess(
                directory / f"node{place + 1}",
                *("--rpc-addr", f"{HOST}:{port}", "--advertise-rpc", cluster.rpc[place]),
                *("--join", ",".join(cluster.rpc), *flags),
            )
            for place, port in enumerate(ports)
        ]
        cluster.start()
        wait_for(lambda: cluster.is_whole() and has_spread(cluster), READY_SECONDS, "spread rows")
        yield cluster, relay
