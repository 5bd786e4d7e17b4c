"""Places for connections: how many there are, for whom, and who loses one."""

from __future__ import annotations

import contextlib
import socket
import threading
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.lib.limited_node import LimitedNode
from tests.lib.node_process import running

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.lib.node_process import NodeProcess


@contextlib.contextmanager
def limited(store: Path, *flags: str) -> Iterator[LimitedNode]:
    node = LimitedNode(store, *flags, limits=(64, 256))
    try:
        yield node.start()
    except BaseException:
        print(node.log())
        raise
    finally:
        node.close_connections()
        node.kill()


def test_silent_connections_take_nothing_from_the_log(store: Path) -> None:
    """More of them than the node has descriptors, while its log needs new segments."""
    with limited(store, "--wal-segment-bytes", str(1 << 20)) as node:
        writer = node.connect()
        writer.execute("CREATE TABLE note (id int PRIMARY KEY, body text)")
        [(shown,)] = writer.execute("SHOW max_connections").fetchall()
        assert f"at most {shown} clients are served" in node.log()
        assert 100 < int(shown) < 256
        is_over = threading.Event()
        failures: list[BaseException] = []

        def write() -> None:
            number = 0
            try:
                while not is_over.is_set() or number < 40:
                    number += 1
                    body = "x" * 100_000
                    writer.execute("INSERT INTO note VALUES (%s, %s)", (number, body))
            except BaseException as error:  # noqa: BLE001  looked at below
                failures.append(error)

        thread = threading.Thread(target=write)
        thread.start()
        silent = []
        try:
            http = node.http_url.removeprefix("http://").rpartition(":")[2]
            for number in range(300):
                silent.append(socket.create_connection((node.host, node.port), timeout=20))
                if number < 10:
                    silent.append(socket.create_connection(("127.0.0.1", int(http)), timeout=20))
                if number % 50 == 49:
                    # Who says who he is gets in all the while.
                    assert node.connect().execute("SELECT 1").fetchone() == (1,)
        finally:
            is_over.set()
            thread.join()
            for each in silent:
                each.close()
        assert not failures
        assert not node.has_ended
        assert "too many open files" not in node.log().lower()
        assert node.stop() == 0


def test_the_last_places_are_for_superusers(store: Path) -> None:
    flags = "--max-connections", "8", "--set", "authentication_timeout=3"
    with running(store, *flags) as node:
        silent = socket.create_connection((node.host, node.port), timeout=20)
        superuser = node.connect()
        assert superuser.execute("SHOW max_connections").fetchone() == ("8",)
        assert superuser.execute("SHOW superuser_reserved_connections").fetchone() == ("3",)
        superuser.execute("CREATE ROLE anna LOGIN")
        for _ in range(4):
            node.connect(user="anna")
        with pytest.raises(psycopg.OperationalError) as refused:
            node.connect(user="anna")
        assert (
            "FATAL:  remaining connection slots are reserved for "
            "non-replication superuser connections" in str(refused.value)
        )
        for _ in range(3):
            node.connect()
        for user in ("anna", "nodedb"):
            with pytest.raises(psycopg.OperationalError, match="sorry, too many clients already"):
                node.connect(user=user)
        node.close_connections()
        # Meanwhile, or soon, somebody has had enough time to say who he is.
        assert silent.recv(1) == b""
        silent.close()


@pytest.mark.one_node
def test_connection_limits_of_roles_and_databases(node: NodeProcess) -> None:
    superuser = node.connect()
    superuser.execute("CREATE ROLE bert LOGIN CONNECTION LIMIT 1")
    superuser.execute("CREATE DATABASE small CONNECTION LIMIT 2")
    superuser.execute("CREATE ROLE carl LOGIN")
    try:
        node.connect(user="bert")
        with pytest.raises(psycopg.OperationalError, match='too many connections for role "bert"'):
            node.connect(user="bert")
        superuser.execute("ALTER ROLE bert CONNECTION LIMIT 2")
        node.connect(user="bert")
        node.connect(user="carl", dbname="small")
        node.connect(user="carl", dbname="small")
        with pytest.raises(
            psycopg.OperationalError, match='too many connections for database "small"'
        ):
            node.connect(user="carl", dbname="small")
        node.connect(dbname="small")  # Limits are not for superusers.
        superuser.execute("ALTER DATABASE small CONNECTION LIMIT -1")
        node.connect(user="carl", dbname="small")
    finally:
        node.close_connections()
        with node.connect() as superuser:
            superuser.execute("DROP DATABASE small WITH (FORCE)")
            superuser.execute("DROP ROLE bert, carl")
