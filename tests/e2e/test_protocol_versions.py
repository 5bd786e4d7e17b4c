"""Protocol 3.2 with its long cancel keys, and what libpq 18 asks for."""

import contextlib
import subprocess

import pytest

from tests.lib import postgres_18
from tests.lib.authority import Authority
from tests.lib.cluster_process import wait_for
from tests.lib.node_process import running
from tests.lib.raw_client import RawClient, query, request_cancel


def connected(node, minor):
    return contextlib.closing(RawClient(node.host, node.port, minor=minor))


@pytest.mark.parametrize(
    ("minor", "offers", "key_bytes"), [(0, [], 4), (1, [], 4), (2, [], 32), (9999, [(3, 2)], 32)]
)
def test_the_version_decides_the_length_of_the_key(node, minor, offers, key_bytes):
    with connected(node, minor) as client:
        assert [version for tag, version in client.greeting if tag == "v"] == offers
        assert len(client.key) - 4 == key_bytes
        assert ("D", ("1",)) in client.simple("SELECT 1")


def check_only_the_whole_key_cancels(node, minor):
    """Each request is a new connection, so it reaches the next node, or another process."""
    holder = node.connect()

    def begin_waiting():
        holder.execute("SELECT pg_advisory_lock(32)")
        client.send(query("SELECT pg_advisory_xact_lock(32)"))
        waiting = "SELECT FROM pg_locks WHERE NOT granted"
        wait_for(lambda: holder.execute(waiting).rowcount, 20, "a waiting statement")

    with connected(node, minor) as client:
        key = client.key
        begin_waiting()
        for wrong in {key[:8], key + b"\0", key[:-1] + bytes([key[-1] ^ 1])} - {key}:
            for _ in range(3):
                request_cancel(node.host, node.port, wrong)
        holder.execute("SELECT pg_advisory_unlock_all()")
        assert ("C", "SELECT 1") in client.read_to_ready()
        for _ in range(3):
            begin_waiting()
            request_cancel(node.host, node.port, key)
            assert ("E", "57014") in client.read_to_ready()
    holder.execute("SELECT pg_advisory_unlock_all()")


@pytest.mark.parametrize("minor", [0, 2])
def test_only_the_whole_key_cancels(node, minor):
    check_only_the_whole_key_cancels(node, minor)


def test_a_long_key_reaches_another_process(store):
    with running(store, "--processes", "3") as node:
        check_only_the_whole_key_cancels(node, 2)
        node.close_connections()


@pytest.mark.sample(1)
@pytest.mark.skipif(postgres_18.BINARIES is None, reason="needs PostgreSQL 18")
@pytest.mark.parametrize("processes", ["1", "2"])
def test_libpq_18_with_direct_tls(store, tmp_path, processes):
    certificates = tmp_path / "certificates"
    certificates.mkdir()
    Authority("green").issue(certificates)
    with running(store, "--certs-dir", str(certificates), "--processes", processes) as node:
        dsn = node.dsn(sslmode="require", sslnegotiation="direct", min_protocol_version="3.2")
        command = postgres_18.program("psql"), "-XAt", dsn, "-c", r"\conninfo", "-c", "SELECT 6 * 7"
        lines = subprocess.check_output(command, text=True, timeout=60).splitlines()
    assert {"Protocol Version|3.2", "ALPN|postgresql", "42"} <= set(lines)
