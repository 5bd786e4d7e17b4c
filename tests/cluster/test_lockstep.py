"""The counter of round trips gives known answers for a conversation with an echo server."""

from __future__ import annotations

import contextlib
import socket
import subprocess
import sys

import pytest

from nodedb.cli.free_ports import free_port
from tests.lib.lockstep import HOST, Relay

SLOW_ECHO = """
import socket, sys
listener = socket.create_server(("127.0.0.1", int(sys.argv[1])))
print(flush=True)
connection, _ = listener.accept()
connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
while data := connection.recv(1):
    sum(range(300_000))
    connection.sendall(data)
"""


@pytest.fixture
def echo():
    """Gives a relay, the server's process, a connection to it, and one that only carries noise."""
    port = free_port()
    command = [sys.executable, "-c", SLOW_ECHO, str(port)]
    with contextlib.ExitStack() as stack:
        server = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE))
        stack.callback(server.kill)
        server.stdout.readline()
        sink = stack.enter_context(socket.create_server((HOST, 0)))
        relay = stack.enter_context(Relay([port, sink.getsockname()[1]]))
        talk, noise = (
            stack.enter_context(socket.create_connection((HOST, n))) for n in relay.ports
        )
        for each in (talk, noise):
            each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        talk.sendall(b"?")
        assert talk.recv(1) == b"?"
        talk.setblocking(False)
        yield relay, server.pid, talk, noise


@pytest.mark.parametrize(
    ("rounds", "expected"), [([], 0), ([1], 2), ([1, 1, 1], 6), ([8], 2), ([8, 1, 5], 6)]
)
def test_messages_count_once_for_each_round(echo, rounds, expected):
    """The server is slow, and noise keeps coming: hops would be wasted if they did not wait."""
    relay, process_id, talk, noise = echo
    left, awaited, polls = list(rounds), 0, 0

    def poll():
        nonlocal awaited, polls
        polls += 1
        if polls % 3 == 0:
            noise.sendall(b".")
        with contextlib.suppress(BlockingIOError):
            awaited -= len(talk.recv(100))
        if not awaited and left:
            awaited = left.pop(0)
            talk.sendall(b"?" * awaited)
            return None
        return None if awaited else "done"

    with relay.holding():
        poll()
        assert relay.hops_until(poll, [process_id]) == (expected, "done")
