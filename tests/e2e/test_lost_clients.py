"""Clients that go amid a statement: what becomes of it, and of its locks."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

import pytest

from tests.lib.raw_client import RawClient, query
from tests.lib.serving_nodes import WAYS, forward_all, serving_node

if TYPE_CHECKING:
    from collections.abc import Iterator

    import psycopg

    from tests.lib.node_process import NodeProcess

BOUND_SECONDS = 20.0


@pytest.fixture(scope="module", params=WAYS)
def way(request: pytest.FixtureRequest) -> str:
    return request.param


@pytest.fixture(scope="module")
def started(way: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    """A node that serves its clients itself, or is their gateway."""
    setup = (
        "CREATE TABLE item (id int PRIMARY KEY, note text);"
        "INSERT INTO item VALUES (1, 'a'), (2, 'b')"
    )
    with serving_node(way, tmp_path_factory.mktemp("lost"), setup) as node:
        yield node


@pytest.fixture
def asked(started: NodeProcess) -> Iterator[NodeProcess]:
    """The node; a test's connections are closed after it."""
    yield started
    started.close_connections()


@pytest.fixture
def client(way: str, asked: NodeProcess) -> RawClient:
    """The client that goes."""
    client = RawClient(asked.host, asked.port)
    if way == "forwarded":
        forward_all(asked, client.simple)
    return client


def wait_until(watcher: psycopg.Connection, condition: str) -> None:
    """Poll until a condition in SQL is true."""
    deadline = time.monotonic() + BOUND_SECONDS
    while watcher.execute(f"SELECT {condition}").fetchone() != (True,):
        assert time.monotonic() < deadline, watcher.execute("TABLE pg_stat_activity").fetchall()
        time.sleep(0.02)


def activity(client: RawClient, state: str) -> str:
    process_id = int.from_bytes(client.key[:4], "big")
    return f"EXISTS (SELECT FROM pg_stat_activity WHERE pid = {process_id} AND {state})"


def hang_up(client: RawClient) -> None:
    """Close the socket as the system does for a process that has ended."""
    client._socket.close()


STATEMENTS = {
    "computes": "SELECT count(*) FROM generate_series(1, 30000) a, generate_series(1, 30000) b WHERE a + b = 7",
    "sleeps": "SELECT pg_sleep(600)",
    "waits for a row": "UPDATE item SET note = 'c' WHERE id = 2",
    "waits for a table": "LOCK TABLE item",
    "receives": "COPY item FROM STDIN",
    "sends": "COPY (SELECT repeat('x', 1000) FROM generate_series(1, 1000000)) TO STDOUT",
}


@pytest.mark.parametrize("statement", STATEMENTS.values(), ids=STATEMENTS.keys())
def test_the_statement_of_a_lost_client_ends_with_its_locks(
    asked: NodeProcess, client: RawClient, statement: str
) -> None:
    watcher, holder = asked.connect(), asked.connect(autocommit=False)
    holder.execute("SELECT FROM item WHERE id = 2 FOR UPDATE")
    client.simple("SET client_connection_check_interval = '100ms'")
    client.simple("BEGIN")
    client.simple("UPDATE item SET note = 'lost' WHERE id = 1")
    client.send(query(statement))
    wait_until(watcher, activity(client, "state = 'active'"))
    hang_up(client)
    wait_until(watcher, "NOT " + activity(client, "true"))
    watcher.execute("SET lock_timeout = '10s'")
    watcher.execute("UPDATE item SET note = note WHERE id = 1")
    assert watcher.execute("SELECT note FROM item WHERE id = 1").fetchone() == ("a",)


def test_a_client_that_only_sends_is_lost_too(asked: NodeProcess, client: RawClient) -> None:
    """While a statement runs nobody reads what comes; PostgreSQL notices all the same."""
    watcher = asked.connect()
    client.simple("SET client_connection_check_interval = '100ms'")
    client.send(query("SELECT pg_sleep(600)"))
    wait_until(watcher, activity(client, "state = 'active'"))
    # More than the node takes while it is busy, and less than the system keeps for it.
    client.send(query("SELECT '" + "x" * 400_000 + "'"))
    hang_up(client)
    wait_until(watcher, "NOT " + activity(client, "true"))


def test_without_the_setting_a_statement_runs_to_its_end(
    asked: NodeProcess, client: RawClient
) -> None:
    watcher = asked.connect()
    with (holder := asked.connect()).transaction():
        holder.execute("LOCK item")  # Otherwise the statement might end before it is seen.
        client.send(query("INSERT INTO item SELECT 10, 'done' FROM pg_sleep(0.5)"))
        wait_until(watcher, activity(client, "wait_event_type = 'Lock'"))
        hang_up(client)
    wait_until(watcher, "NOT " + activity(client, "true"))
    assert watcher.execute("DELETE FROM item WHERE id = 10").rowcount == 1


def test_tcp_settings_are_those_of_the_socket(asked: NodeProcess) -> None:
    connection = asked.connect(options="-c tcp_keepalives_idle=77")

    def show(name: str) -> str:
        row = connection.execute(f"SHOW {name}").fetchone()
        assert row is not None
        return str(row[0])

    assert show("tcp_keepalives_idle") == "77"
    before = show("tcp_keepalives_interval")
    assert int(before) > 0  # The system's: never the 0 that stands for it.
    connection.execute("SET tcp_keepalives_interval = 11; SET tcp_keepalives_count = 4")
    connection.execute("SET tcp_user_timeout = '3s'")
    names = ("tcp_keepalives_interval", "tcp_keepalives_count", "tcp_user_timeout")
    assert [show(name) for name in names] == ["11", "4", "3000"]
    connection.execute("RESET tcp_keepalives_interval")
    assert show("tcp_keepalives_interval") == before
