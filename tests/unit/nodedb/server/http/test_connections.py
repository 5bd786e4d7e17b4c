"""What clients leave undone on the HTTP port, and what they send that is no request."""

import asyncio
import contextlib
import gzip
import http.client
import json
import logging
import socket
import time
from collections.abc import Callable, Iterator
from types import SimpleNamespace
from typing import cast

import pytest
from aiohttp import web

from nodedb.server.http.connections import ClientTimeouts, Connections, HttpConnection
from nodedb.server.http.port import HttpPort
from nodedb.server.http.services import HttpServices
from nodedb.server.http.starting import listen
from tests.unit.nodedb.server.http.test_port import Port

LONG = ClientTimeouts(*[600.0] * 4)
HEAD = b"HTTP/1.1\r\nHost: 127.0.0.1\r\n"
WAIT_SECONDS = 20.0


def serving(
    ask: Callable[[int], None],
    services: HttpServices | None = None,
    limits: ClientTimeouts = LONG,
    connections_max: int = 256,
    install: Callable[[web.Application], object] | None = None,
) -> None:
    """Serve while ``ask`` talks to the port."""

    async def serve() -> None:
        port = HttpPort(services or Port().services, install, limits, connections_max)
        await port.start(listen("127.0.0.1", 0))
        try:
            await asyncio.to_thread(ask, port.port)
        finally:
            await port.close()

    asyncio.run(serve())


@contextlib.contextmanager
def client(port: int, sent: bytes = b"") -> Iterator[socket.socket]:
    with socket.create_connection(("127.0.0.1", port), timeout=WAIT_SECONDS) as connection:
        connection.sendall(sent)
        yield connection


def is_ended(connection: socket.socket) -> bool:
    """Tell whether the node ends a connection without another word, before we lose patience."""
    try:
        return connection.recv(1) == b""
    except ConnectionResetError:
        return True


def status_of(connection: socket.socket) -> int:
    return int(connection.recv(65536).split()[1])


def test_an_unfinished_head_is_ended() -> None:
    def ask(port: int) -> None:
        with client(port, b"GET /healthz HTTP/1.1\r\nHos") as connection:
            assert is_ended(connection)

    serving(ask, limits=LONG._replace(head_seconds=0.5))


@pytest.mark.parametrize("sent", [b"", b"GET /healthz " + HEAD + b"\r\n"])
def test_a_silent_connection_is_ended(sent: bytes) -> None:
    def ask(port: int) -> None:
        with client(port, sent) as connection:
            if sent:
                assert status_of(connection) == 200
            assert is_ended(connection)

    serving(ask, limits=LONG._replace(idle_seconds=0.5))


def test_how_long_a_client_may_take() -> None:
    clock = [0.0]
    limits = ClientTimeouts(head_seconds=10, idle_seconds=75, answer_seconds=20)
    owner = SimpleNamespace(now=lambda: clock[0])
    connection = HttpConnection(cast("Connections", owner), asyncio.Protocol())

    def is_overdue(seconds: float) -> bool:
        clock[0] += seconds
        return connection.is_overdue(clock[0], limits)

    assert not is_overdue(70)
    connection.data_received(b"GET /hea")
    assert not is_overdue(9)
    connection.data_received(b"lthz HT")
    assert is_overdue(2), "a little now and then is no excuse"
    connection.begin_request()
    assert not is_overdue(1000), "now it waits for us"
    connection.pause_writing()
    assert not is_overdue(19)
    assert is_overdue(2)
    connection.resume_writing()
    connection.end_request()
    assert not is_overdue(74)
    assert is_overdue(2)


def test_an_unfinished_body_is_answered_and_ended() -> None:
    def ask(port: int) -> None:
        sent = b"POST /cluster/tokens " + HEAD + b"Content-Length: 100\r\n\r\n{"
        with client(port, sent) as connection:
            assert status_of(connection) == 408
            assert is_ended(connection)

    serving(ask, limits=LONG._replace(body_seconds=0.5, idle_seconds=1.0))


def test_a_client_that_does_not_read_is_ended() -> None:
    async def large(request: web.Request) -> web.Response:
        return web.Response(body=bytes(32 << 20))

    def ask(port: int) -> None:
        with client(port, b"GET /large " + HEAD + b"\r\n") as connection:
            deadline = time.monotonic() + WAIT_SECONDS
            # Nothing is read; a reset shows when something is sent.
            with pytest.raises(ConnectionError):
                while time.monotonic() < deadline:
                    connection.sendall(b"\r\n")
                    time.sleep(0.05)

    serving(
        ask,
        limits=LONG._replace(answer_seconds=0.5),
        install=lambda app: app.router.add_get("/large", large),
    )


def test_a_crowd_of_silent_connections_keeps_nobody_out() -> None:
    def ask(port: int) -> None:
        with contextlib.ExitStack() as stack:
            crowd = [stack.enter_context(client(port)) for _ in range(20)]
            for _ in range(3):
                with client(port, b"GET /health/live " + HEAD + b"\r\n") as probe:
                    assert status_of(probe) == 200
            assert is_ended(crowd[0]), "the one that has waited longest makes room"
            crowd[-1].sendall(b"GET /health/live " + HEAD + b"\r\n")
            assert status_of(crowd[-1]) == 200

    serving(ask, connections_max=8)


BROKEN = [
    (b"nonsense\r\n\r\n", 400),
    (b"GET / HTTP/1.1\r\nHo st: x\r\n\r\n", 400),
    (b"GET /\xff " + HEAD + b"\r\n", 400),
    (b"GET /healthz " + HEAD + b"X-Any: \xff\r\n\r\n", 400),
    (b"POST /health/drain " + HEAD + b"Authorization: Bearer \xff\r\n\r\n", 400),
    (b"POST /cluster/tokens " + HEAD + b"Transfer-Encoding: chunked\r\n\r\nzz\r\n", 400),
    (b"GET /healthz " + HEAD + b"X-Any: " + b"a" * 9000 + b"\r\n\r\n", 400),
    (b"POST /cluster/tokens " + HEAD + b"Content-Length: 300000\r\n\r\n" + b" " * 300_000, 413),
    *(
        (
            b"POST /cluster/tokens "
            + HEAD
            + b"Content-Encoding: %s\r\nContent-Length: 5\r\n\r\n{}  x" % encoding,
            400,
        )
        for encoding in (b"gzip", b"deflate", b"br")
    ),
]


@pytest.mark.parametrize(("sent", "status"), BROKEN, ids=range(len(BROKEN)))
def test_broken_requests_are_the_clients_fault(
    sent: bytes, status: int, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO)

    def ask(port: int) -> None:
        with client(port, sent) as connection:
            assert status_of(connection) == status
        with client(port, b"GET /health/live " + HEAD + b"\r\n") as connection:
            assert status_of(connection) == 200

    serving(ask)
    assert not caplog.records


def test_a_whole_gzip_body_is_read() -> None:
    body = gzip.compress(json.dumps({"ttl_seconds": 0}).encode())

    def ask(port: int) -> None:
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=WAIT_SECONDS)
        connection.request(
            "POST", "/cluster/nodes/x/decommission", body, {"Content-Encoding": "gzip"}
        )
        answer = connection.getresponse()
        assert (answer.status, json.loads(answer.read())) == (
            400,
            {"error": "expected the number of a node"},
        )

    serving(ask)


def test_faults_of_our_own_are_logged(caplog: pytest.LogCaptureFixture) -> None:
    made = Port()

    def fail() -> int:
        raise RuntimeError("broken inside")

    made.services.connection_count = fail

    def ask(port: int) -> None:
        with client(port, b"GET /health " + HEAD + b"\r\n") as connection:
            assert status_of(connection) == 500

    serving(ask, services=made.services)
    assert "broken inside" in caplog.text
