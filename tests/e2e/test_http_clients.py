"""Clients of the HTTP port that leave things undone or send what is no request, on a real node."""

import socket
import urllib.parse

import pytest

from tests.lib.node_process import NodeProcess

HEAD = b"HTTP/1.1\r\nHost: 127.0.0.1\r\n"
# The node gives ten seconds for a head.
WAIT_SECONDS = 60.0


def client(node: NodeProcess, sent: bytes) -> socket.socket:
    address = urllib.parse.urlsplit(node.http_url)
    connection = socket.create_connection((address.hostname, address.port), WAIT_SECONDS)
    connection.sendall(sent)
    return connection


def test_an_unfinished_request_is_ended_and_a_broken_one_answered(node: NodeProcess) -> None:
    with client(node, b"GET /healthz HTTP/1.1\r\nHost: 127.0") as unfinished:
        for sent, status in (
            (b"nonsense\r\n\r\n", b"400"),
            (b"GET /healthz " + HEAD + b"X-Any: \xff\r\n\r\n", b"400"),
            (b"GET /\xff " + HEAD + b"\r\n", b"400"),
            (
                b"POST /cluster/tokens "
                + HEAD
                + b"Content-Encoding: gzip\r\nContent-Length: 5\r\n\r\nabcde",
                b"400",
            ),
            (b"GET /healthz " + HEAD + b"\r\n", b"200"),
        ):
            with client(node, sent) as connection:
                assert connection.recv(4096).split()[1] == status, sent
        try:
            assert unfinished.recv(1) == b""
        except ConnectionResetError:
            pass
        except TimeoutError:
            pytest.fail("the unfinished request is still held")
    assert "Traceback" not in node.log()
