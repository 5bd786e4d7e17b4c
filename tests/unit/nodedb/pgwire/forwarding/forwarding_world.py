"""Gateways and upstreams in one process; the test controls the clock, the losses and the elections.

A ``World`` is a cluster of three members (``tests.lib.memory_member``) with one data group. The first
leads it, so it is the upstream of the others' sessions. Followers do not read, as in a cluster whose
gateways have no replica. A client speaks the protocol and gets its answers as short texts::

    client.run("SELECT 1")          ["T", "D 1", "C SELECT 1", "Z I"]
"""

from __future__ import annotations

import struct
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any, ClassVar
from weakref import WeakSet

import msgspec

from cluster.transport.methods import CANCEL, PING, STATUS
from nodedb.pgwire.connection import Connection
from nodedb.pgwire.handshake import Door
from nodedb.pgwire.messages.errors import FatalError
from nodedb.runtime.waiter import Waiter
from nodedb.txn.liveness.leases import LEASE_SECONDS
from tests.lib.instant_network import Network
from tests.lib.memory_member import GROUPS, RAFT, MemoryMember, first_command

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.pgwire.client_socket import ClientSocket
    from nodedb.pgwire.forwarded_session import ForwardedSession
    from sql.errors import SqlError

SYNC = b"S\0\0\0\x04"
FLUSH = b"H\0\0\0\x04"
COPY_DONE = b"c\0\0\0\x04"
NODE_IDS = 1, 2, 3
MOMENT_SECONDS = 0.01
"""Enough for an idle cluster to renew its leases."""
SOCKET_BYTES = 256 * 1024
"""A socket is full with more unread bytes than this."""


class Server(MemoryMember):
    """One node, with the front end of its clients."""

    def __init__(self, network: Network, node_id: int) -> None:
        super().__init__(network, node_id, NODE_IDS, {"nodedb.replica_reads": "off"})
        self.manager.sessions.front_end = self
        self.clients: dict[int, Client] = {}
        self.client_sockets: dict[int, ClientSocket] = {}
        self._may_renew: Waiter[None] = Waiter()
        self._may_renew.set_result(None)
        self._take_lease, self.liveness._take_lease = self.liveness._take_lease, self._renew

    @property
    def forwarded_count(self) -> int:
        """How many batches of its clients upstreams have answered."""
        return self.manager.forwarding.homes.sent_count

    def lose_lease(self) -> None:
        """Have the epoch lease run out now, and stay out until ``regain_lease``."""
        self.liveness._fresh_until = self.liveness._lease_until = -inf
        self._may_renew = Waiter()

    def regain_lease(self) -> None:
        self._may_renew.set_result(None)

    async def _renew(self) -> bool:
        await self._may_renew
        return await self._take_lease()

    def end_epoch(self) -> None:
        """End the epoch with all its transactions, as a fence does. The node then gets a new one."""
        self.liveness.give_up()

    def freeze(self) -> None:
        """Say nothing and hear nothing from now on, as a process that was stopped."""
        self.timers.is_frozen = True

    def thaw(self) -> None:
        self.timers.thaw()

    def mute(self) -> None:
        """Go on with everything, but have the answers to gateways get lost."""
        self.transport.is_mute = True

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
        if process_id in self.client_sockets:
            self.client_sockets[process_id].set_options(tcp_options)

    def tcp_option(self, process_id: int, name: str) -> str | None:
        found = self.client_sockets.get(process_id)
        return None if found is None else found.option(name)


class World:
    """Three nodes, of which the first leads."""

    unclosed: ClassVar[WeakSet[World]] = WeakSet()

    def __init__(self) -> None:
        World.unclosed.add(self)
        self.network = Network()
        self.servers = [Server(self.network, node_id) for node_id in NODE_IDS]
        self.network.seconds = (
            RAFT.silence_seconds
        )  # A replica that has just started does not vote.
        self._campaign(self.upstream)
        self.upstream.leadership.propose(first_command(NODE_IDS))
        self.wait_for(lambda: all(each.metadata.cluster.groups for each in self.servers))
        for server in self.servers:
            server.groups.start()
        self.wait_for(lambda: all(each.serving.may_serve for each in self.servers))

    @property
    def upstream(self) -> Server:
        """The node that leads at first."""
        return self.servers[0]

    @property
    def gateway(self) -> Server:
        return self.servers[1]

    def close(self) -> None:
        """End the forwarded sessions, which the process's loggers would otherwise keep for ever."""
        for server in self.servers:
            server.home_sessions.close()

    def client(self, number: int = 2, **parameters: str) -> Client:
        """Connect to a node, the gateway unless told otherwise."""
        return Client(self, self.servers[number - 1], parameters)

    def run(self) -> None:
        """Let everything happen that needs no time."""
        self.network.run()

    def advance(self, seconds: float) -> None:
        self.network.advance(seconds)

    def wait_for(self, condition: Callable[[], object], seconds: float = 20.0) -> None:
        """Let time pass until something is so."""
        deadline = self.network.seconds + seconds
        self.run()
        while not condition():
            assert self.network.seconds < deadline, f"not so after {seconds} s"
            self.advance(0.01)

    def lose(self, number: int) -> None:
        """Kill a node. If it has led, nobody does until ``elect``."""
        self.servers[number - 1].transport.close()
        self.run()

    def go_without_leader(self) -> None:
        """Kill the first node, and wait until the others' leases have run out."""
        self.lose(1)
        self.advance(LEASE_SECONDS)

    def elect(self, number: int) -> None:
        """Have a node lead. That takes about a second if the leader cannot hand over."""
        elected = self.servers[number - 1]
        running = [each for each in self.servers if not each.timers.is_frozen]
        for server in running:
            server.replicator.wake_all()
            for group_id in filter(server.leads, GROUPS):
                server.replicator.transfer_leadership(group_id, number)
        self._campaign(elected)
        self.wait_for(lambda: elected.leadership.may_serve)
        self.wait_for(lambda: all(each.serving.may_serve for each in running))

    def _campaign(self, server: Server) -> None:
        server.links.may_campaign = True
        self.wait_for(lambda: all(map(server.leads, GROUPS)))
        server.links.may_campaign = False


class Client:
    """One connection; see the module for its answers."""

    def __init__(
        self, world: World, server: Server, parameters: dict[str, str], peer: str = "192.0.2.1:4711"
    ) -> None:
        self.world = world
        self.server = server
        self.is_closed = False
        self.unread = bytearray()
        self._is_reading = True
        self._is_full = False
        self._written: list[bytes] = []
        self._buffer = b""
        door = Door(
            factory=server.manager,
            peer=peer,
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
        """Send, let a moment pass, and return what was answered."""
        self.connection.receive(b"".join(messages))
        self.world.advance(MOMENT_SECONDS)
        return self.take()

    def forward(self, *messages: bytes | str) -> list[str]:
        """Send one batch or query, which an upstream has to answer at once."""
        before = self.server.forwarded_count
        answers = self.send(*(query(each) if type(each) is str else each for each in messages))
        assert self.server.forwarded_count == before + 1, f"not forwarded: {answers}"
        return answers

    def begin_there(self, *messages: bytes | str) -> None:
        """Send one batch or query, which has to reach the first node and stay without an answer."""
        assert self.send(*(query(each) if type(each) is str else each for each in messages)) == []
        assert self.upstream_session.is_in_batch

    @property
    def upstream_session(self) -> ForwardedSession:
        """Its session's copy at the first node."""
        return self.world.upstream.home_sessions.sessions[self.process_id]

    def pin(self, table: str = "t") -> Client:
        """Tie the session to its upstream with a held cursor, so that every batch is forwarded."""
        self.forward(f"BEGIN; SELECT FROM {table} FOR KEY SHARE")
        self.forward("DECLARE pin CURSOR WITH HOLD FOR SELECT 1; COMMIT")
        return self

    def have_effect(self) -> None:
        """Give its forwarded block an effect outside the transaction, so it cannot run again."""
        self.world.client(1).run("CREATE SEQUENCE IF NOT EXISTS effect")
        assert self.forward("SELECT setval('effect', 5)")[-1] == "Z T"

    def run(self, text: str) -> list[str]:
        return self.send(query(text))

    def rows(self, text: str) -> list[str]:
        """Run a query and return its rows."""
        return [answer[2:] for answer in self.run(text) if answer.startswith("D ")]

    def answers(self, seconds: float = 20.0) -> list[str]:
        """Let time pass until a batch or the session has ended, and return what was answered."""
        answers: list[str] = []

        def has_ended() -> bool:
            answers.extend(self.take())
            return self.is_closed or any(each[0] == "Z" for each in answers)

        self.world.wait_for(has_ended, seconds)
        return answers

    def stop_reading(self) -> None:
        """Leave the answers in the node's buffer for the socket, as ``unread``."""
        self._is_reading = False

    def read_on(self) -> None:
        self._is_reading, self._is_full = True, False
        self._written.append(bytes(self.unread))
        self.unread.clear()
        self.connection.wire.backpressure.socket_drained()
        self.world.advance(MOMENT_SECONDS)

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
        if self._is_reading:
            self._written.append(data)
            return
        self.unread += data
        if len(self.unread) > SOCKET_BYTES and not self._is_full:  # asyncio tells that once.
            self._is_full = True
            self.connection.wire.backpressure.socket_full(len(self.unread))

    def pause_input(self) -> None:
        """Nothing: what is sent is sent."""

    def resume_input(self) -> None:
        """As above."""

    def close(self) -> None:
        self.is_closed = True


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
    """Notes the calls about sessions that the nodes answer from now on."""

    def __init__(self, world: World) -> None:
        self.called: list[tuple[str, int]] = []
        self.answers: list[Any] = []
        for server in world.servers:
            handlers = server.transport.calls
            for method in (CANCEL, PING, STATUS):
                handlers[method] = partial(self._answer, (server.address, method), handlers[method])

    async def _answer(self, call: tuple[str, int], handler: Any, peer: Any, data: bytes) -> bytes:
        self.called.append(call)
        answer = await handler(peer, data)
        if call[1] != PING:
            self.answers.append(msgspec.msgpack.decode(answer))
        return answer
