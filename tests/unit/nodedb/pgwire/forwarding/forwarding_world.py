"""Gateways and forwarded sessions in one process; the test controls the clock and leadership.

All nodes of a ``World`` share one data group, as if replication took no time; each has sessions,
locks names and listeners of its own. Losing a node breaks its streams, which rolls back what its
forwarded sessions had open. A client speaks the protocol and gets its answers as short texts::

    client.run("SELECT 1")          ["T", "D 1", "C SELECT 1", "Z I"]
"""

from __future__ import annotations

import struct
from functools import partial
from typing import TYPE_CHECKING, Any, cast

import msgspec

from cluster.ids import METADATA_GROUP
from cluster.metadata.command import CatalogCommand, encode_command
from cluster.transport.api import CallUnanswered, Peer, PeerHealth, PeerUnavailable
from nodedb.pgwire.config import PgWireSettings
from nodedb.pgwire.connection import Connection
from nodedb.pgwire.handshake import Door
from nodedb.pgwire.messages.errors import FatalError
from nodedb.runtime.waiter import Waiter
from nodedb.server.member.monitoring.activity import Activity
from nodedb.server.older_clusters.forwarding.forwarder import CoordinatorForwarder
from nodedb.server.older_clusters.forwarding.sessions import CoordinatorSessions
from nodedb.server.older_clusters.forwarding.way import WayToCoordinator
from nodedb.server.older_clusters.requests.records import RequestRecords
from nodedb.server.older_clusters.single_group.coordination import SingleGroupCoordination
from nodedb.session.manager import SessionManager
from sql.ddl.databases.bootstrap import bootstrap_catalog
from sql.system_catalogs import virtual_tables
from tests.lib.fake_cluster import FakeView, node_status
from tests.lib.loopback import Loopback
from tests.unit.nodedb.txn.simulation import SimulatedNode

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cluster.transport.api import Stream, Transport
    from sql.errors import SqlError

SYNC = b"S\0\0\0\x04"
FLUSH = b"H\0\0\0\x04"
COPY_DONE = b"c\0\0\0\x04"


class ScriptedLeadership:
    """Says what the test has set, and tells whoever asked to be told of changes."""

    def __init__(self, *, may_serve: bool = False, leader_address: str | None = None) -> None:
        self.may_serve = may_serve
        self.leader_term = int(may_serve)
        self.leader_address = leader_address
        self.may_serve_stale = True
        self.awaited = "Group 1"
        self._waiters: list[Waiter[None]] = []

    @property
    def has_lease(self) -> bool:
        return self.may_serve

    def changed(self) -> Waiter[None]:
        waiter: Waiter[None] = Waiter()
        self._waiters.append(waiter)
        return waiter

    def change(self, leader_address: str | None, *, may_serve: bool = False) -> None:
        self.leader_address = leader_address
        self.may_serve = may_serve
        self.leader_term = int(may_serve)
        waiters, self._waiters = self._waiters, []
        for waiter in waiters:
            waiter.set_result(None)


class Server:
    """One node: its sessions, and its forwarded sessions under ``address``."""

    def __init__(self, world: World, node_id: int, leadership: ScriptedLeadership) -> None:
        self.address = f"node{node_id}"
        self.leadership = leadership
        self.settings = PgWireSettings()
        node = world.node
        self.manager = SessionManager(
            transactions=node.transactions,
            metadata=node.metadata,
            virtual_tables=virtual_tables(),
            timers=node.timers,
            clock=node.timers,
            make_scram_secret=lambda text, **_: text,
            collect_garbage=_nothing,
            defaults={},
            node_id=node_id,
            rpc_address=self.address,
            connections_max=100,
        )
        self.manager.forward_by(leadership, cast("Transport", world.network))
        self.manager.sessions.front_end = self
        way = WayToCoordinator(self.manager.forwarding, world.requests)
        self.manager.forwarding.older_gate = partial(CoordinatorForwarder, way)
        self.manager.stale_reads.without_leader = world.coordination.without_leader
        self.forwarded_sessions = CoordinatorSessions(self.manager, self.settings, way)
        self.clients: dict[int, Client] = {}
        self.client_options: dict[int, tuple[int, dict[str, int]]] = {}
        self.is_frozen = False
        self._thaw: list[Waiter[None]] = []
        world.network.serve(self.address, self._serve)

    async def _serve(self, peer: Peer, payload: bytes, stream: Stream) -> None:
        await self.forwarded_sessions.serve(peer, payload, FreezableStream(self, stream))

    def freeze(self) -> None:
        """Say nothing and hear nothing from now on, as a process that was stopped."""
        self.is_frozen = True

    def thaw(self) -> None:
        self.is_frozen = False
        waiters, self._thaw = self._thaw, []
        for waiter in waiters:
            waiter.set_result(None)

    async def wait_for_thaw(self) -> None:
        while self.is_frozen:
            waiter: Waiter[None] = Waiter()
            self._thaw.append(waiter)
            await waiter

    # nodedb.session.context.session_list.LocalFrontEnd

    def deliver_asynchronous(self, process_id: int) -> None:
        self.clients[process_id].connection.cycle.deliver_asynchronous()

    def terminate(self, process_id: int, error: SqlError) -> bool:
        self.clients[process_id].connection.terminate(FatalError(error))
        return True

    def tls_facts(self) -> dict[int, Any]:
        return {}

    def client_waits(self) -> dict[int, str]:
        return {}

    def set_client_options(
        self, process_id: int, check_interval_ms: int, tcp_options: dict[str, int]
    ) -> None:
        self.client_options[process_id] = check_interval_ms, tcp_options

    def tcp_option(self, process_id: int, name: str) -> str | None:
        return None


class FreezableStream:
    """A forwarded session's end of a stream, which stands still while its node is frozen."""

    def __init__(self, server: Server, stream: Stream) -> None:
        self._server = server
        self._stream = stream

    async def send(self, chunk: bytes) -> None:
        await self._server.wait_for_thaw()
        await self._stream.send(chunk)

    def try_send(self, chunk: bytes) -> bool:
        return not self._server.is_frozen and self._stream.try_send(chunk)

    async def receive(self, _take=None) -> bytes | None:
        chunk = await self._stream.receive()
        await self._server.wait_for_thaw()
        return chunk

    def finish(self) -> None:
        self._stream.finish()

    def abort(self, reason: str) -> None:
        self._stream.abort(reason)


class World:
    """Three nodes; the first leads, as far as the second, the gateway, knows."""

    def __init__(self) -> None:
        self.node = SimulatedNode()
        command = CatalogCommand(bootstrap_catalog("").encode())
        self.node.replicator.propose(METADATA_GROUP, encode_command(command), command)
        self.node.timers.run()
        manager = self.node.transactions
        self.requests = RequestRecords(manager)
        self.coordination = SingleGroupCoordination(manager, self.node.metadata, self.requests)
        manager.use(self.coordination)
        self.network = Loopback()
        self.servers = [
            Server(self, 1, ScriptedLeadership(may_serve=True)),
            Server(self, 2, ScriptedLeadership(leader_address="node1")),
            Server(self, 3, ScriptedLeadership(leader_address="node1")),
        ]

    @property
    def gateway(self) -> Server:
        return self.servers[1]

    def client(self, number: int = 2, **parameters: str) -> Client:
        """Connect to a node, the gateway unless told otherwise."""
        return Client(self, self.servers[number - 1], parameters)

    def run(self) -> None:
        self.node.timers.run()

    def advance(self, seconds: float) -> None:
        """Let time pass in steps that no timer notices."""
        for _ in range(round(seconds / 0.01)):
            self.node.timers.advance(0.01)

    def lose(self, number: int) -> None:
        """Lose a node with all that its forwarded sessions had open."""
        server = self.servers[number - 1]
        server.leadership.change(None)
        self.network.lose(server.address)
        self.run()

    def elect(self, number: int) -> None:
        """Have a node lead, and all of them know."""
        for server in self.servers:
            is_leader = server is self.servers[number - 1]
            server.leadership.change(None if is_leader else f"node{number}", may_serve=is_leader)
        self.run()


class Client:
    """One connection; see the module for its answers."""

    def __init__(self, world: World, server: Server, parameters: dict[str, str]) -> None:
        self.world = world
        self.server = server
        self.is_closed = False
        self._written: list[bytes] = []
        self._buffer = b""
        door = Door(
            factory=server.manager,
            peer="192.0.2.1:4711",
            server_address="192.0.2.2",
            is_trusted=True,
            nonce="nonce",
            mock_secret=b"mock",
            start_tls=None,
            admit=lambda: None,
            on_startup=lambda: None,
            on_authenticated=lambda: None,
        )
        self.connection = Connection(self, server.settings, door.open, lambda: None)
        self.connection.start()
        body = struct.pack("!i", 196608)
        for name, value in {"user": "nodedb", "database": "nodedb", **parameters}.items():
            body += name.encode() + b"\0" + value.encode() + b"\0"
        self.connection.receive(struct.pack("!i", len(body) + 5) + body + b"\0")
        self.take()
        self.session: Any = self.connection.wire.session
        self.process_id: int = self.session.process_id
        server.clients[self.process_id] = self

    def send(self, *messages: bytes) -> list[str]:
        """Send, let everything happen that needs no time, and return what was answered."""
        self.connection.receive(b"".join(messages))
        self.world.run()
        return self.take()

    def run(self, text: str) -> list[str]:
        return self.send(query(text))

    def rows(self, text: str) -> list[str]:
        """Run a query and return its rows."""
        return [answer[2:] for answer in self.run(text) if answer.startswith("D ")]

    def leave(self) -> None:
        """Vanish."""
        self.connection.lost()
        self.world.run()

    def take(self) -> list[str]:
        """Return what has been answered since."""
        self._buffer += b"".join(self._written)
        self._written.clear()
        answers = []
        while len(self._buffer) >= 5:
            end = 1 + int.from_bytes(self._buffer[1:5], "big")
            assert end <= len(self._buffer), "cut message"
            answers.append(_shown(chr(self._buffer[0]), self._buffer[5:end]))
            self._buffer = self._buffer[end:]
        return answers

    # nodedb.pgwire.io.ConnectionIo

    def write(self, data: bytes) -> None:
        self._written.append(data)

    def pause_input(self) -> None:
        """Nothing: what is sent is sent."""

    def resume_input(self) -> None:
        """As above."""

    def close(self) -> None:
        self.is_closed = True


async def _nothing() -> None:
    pass


def _shown(tag: str, body: bytes) -> str:
    if tag in "CZ":
        return f"{tag} {body.rstrip(bytes(1)).decode()}"
    if tag in "EN":
        fields = {part[:1]: part[1:].decode() for part in body.split(b"\0") if part}
        return f"{tag} {fields[b'S']} {fields[b'C']} {fields[b'M']}"
    if tag == "A":
        channel, payload = body[4:].decode().split("\0")[:2]
        return f"A {channel} {payload}"
    if tag == "S":
        name, value = body.decode().split("\0")[:2]
        return f"S {name}={value}"
    if tag == "D":
        return f"D {','.join(_values(body))}"
    if tag == "d":
        return f"d {body.decode(errors='replace')}".rstrip()
    return tag


def _values(body: bytes) -> list[str]:
    values = []
    offset = 2
    for _ in range(int.from_bytes(body[:2], "big")):
        length = int.from_bytes(body[offset : offset + 4], "big", signed=True)
        offset += 4
        values.append(
            "NULL" if length < 0 else body[offset : offset + length].decode(errors="replace")
        )
        offset += max(length, 0)
    return values


def message(tag: str, body: bytes = b"") -> bytes:
    return tag.encode() + struct.pack("!i", len(body) + 4) + body


def query(text: str) -> bytes:
    return message("Q", text.encode() + b"\0")


def parse(text: str, name: str = "") -> bytes:
    return message("P", name.encode() + b"\0" + text.encode() + b"\0\0\0")


def bind(*values: str, statement: str = "", portal: str = "") -> bytes:
    body = portal.encode() + b"\0" + statement.encode() + b"\0" + struct.pack("!hh", 0, len(values))
    for value in values:
        body += struct.pack("!i", len(value.encode())) + value.encode()
    return message("B", body + struct.pack("!h", 0))


def execute(portal: str = "", limit: int = 0) -> bytes:
    return message("E", portal.encode() + b"\0" + struct.pack("!i", limit))


def copy_data(text: str) -> bytes:
    return message("d", text.encode())


class Calls:
    """Calls from any node to any other, in place of the transport; ``answers`` as they went."""

    def __init__(self, world: World) -> None:
        self.silent: set[str] = set()
        """Who hears nothing: calls end after their time."""
        self.lost: set[str] = set()
        self.handlers: dict[tuple[str, int], Callable[[Peer, bytes], Awaitable[bytes]]] = {}
        self.answers: list[Any] = []
        self.called: list[tuple[str, int]] = []
        self.health: list[PeerHealth] = []
        self.activities: list[Activity] = []
        self.timers = world.node.timers
        nodes = [
            node_status(number, rpc_address=server.address)
            for number, server in enumerate(world.servers, 1)
        ]
        for number, server in enumerate(world.servers, 1):
            server.manager.cluster = FakeView(number, node_list=nodes)
            addresses = {number: server.address for number, server in enumerate(world.servers, 1)}
            transport = cast("Transport", CallEnd(self, server))
            self.activities.append(Activity(server.manager, transport, addresses.get, {}))


class CallEnd:
    """One node's side of ``Calls``."""

    def __init__(self, calls: Calls, server: Server) -> None:
        self._calls = calls
        self._address = server.address

    def on_call(self, method: int, handler: Callable[[Peer, bytes], Awaitable[bytes]]) -> None:
        self._calls.handlers[self._address, method] = handler

    def health(self) -> list[PeerHealth]:
        return self._calls.health

    async def call(self, address: str, method: int, payload: bytes, seconds: float) -> bytes:
        calls = self._calls
        if address in calls.lost:
            raise PeerUnavailable("connection refused")
        if address in calls.silent:
            late: Waiter[bytes] = Waiter()
            error = CallUnanswered(f"no answer within {seconds:g} s")
            calls.timers.later(seconds, lambda: late.set_error(error))
            return await late
        calls.called.append((address, method))
        answer = await calls.handlers[address, method](Peer(1, "c", self._address, 1, 1), payload)
        calls.answers.append(msgspec.msgpack.decode(answer))
        return answer
