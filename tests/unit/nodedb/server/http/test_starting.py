"""The HTTP port while the node starts."""

import contextlib
import http.client
import socket

import pytest

from nodedb.server.http.phases import StartPhases
from nodedb.server.http.starting import StartingResponder, listen


def test_it_is_alive_but_not_ready_and_hands_the_socket_over() -> None:
    listener = listen("127.0.0.1", 0)
    port = listener.getsockname()[1]
    phases = StartPhases()
    phases.enter("wal_recovery")
    responder = StartingResponder(listener, phases)
    responder.start()
    answers = []
    for path in ("/health/live", "/healthz", "/health/ready", "/health", "/metrics"):
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=10)
        connection.request("GET", path)
        response = connection.getresponse()
        answers.append((path, response.status, response.read()))
        connection.close()
    responder.stop()
    starting = b'{"status": "starting", "phase": "wal_recovery"}'
    assert answers == [
        ("/health/live", 200, b'{"status": "alive"}'),
        ("/healthz", 503, starting),
        ("/health/ready", 503, starting),
        ("/health", 503, starting),
        ("/metrics", 503, starting),
    ]
    assert listener.fileno() >= 0
    with pytest.raises(OSError, match=f"could not listen on 127.0.0.1:{port}"):
        listen("127.0.0.1", port)
    listener.close()


def test_silent_clients_delay_no_probe() -> None:
    with listen("127.0.0.1", 0) as listener, contextlib.ExitStack() as stack:
        address = listener.getsockname()
        responder = StartingResponder(listener)
        responder.start()
        # More than are kept, some of them in the middle of a request; one after the other they would
        # outlast the probe.
        crowd = [stack.enter_context(socket.create_connection(address, 20)) for _ in range(100)]
        for number, connection in enumerate(crowd):
            # One that has been ended already says so.
            with contextlib.suppress(ConnectionError):
                connection.sendall(b"GET /hea" if number % 2 else b"")
        connection = http.client.HTTPConnection(*address, timeout=20)
        connection.request("GET", "/health/live")
        assert connection.getresponse().status == 200
        responder.stop()
        assert listener.fileno() >= 0
