"""The statistics views over the fast paths, and of sessions and files."""

from __future__ import annotations

import os
import socket
from typing import TYPE_CHECKING, Any

import pytest

from tests.lib.cluster_process import wait_for

if TYPE_CHECKING:
    from collections.abc import Iterator

    import psycopg

    from tests.lib.node_process import NodeProcess
    from tests.lib.servers import Serve

SECONDS = 40
TABLE = "CREATE TABLE t (id int PRIMARY KEY, v text) WITH (autovacuum_enabled = off)"
COUNTS = (
    "SELECT idx_scan, idx_tup_fetch, n_tup_ins, n_tup_upd, n_tup_del, n_live_tup"
    " FROM pg_stat_user_tables WHERE relname = 't'"
)


@pytest.fixture(scope="module")
def own_node(serve: Serve, tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    with serve(tmp_path_factory.mktemp("counts")) as node:
        yield node


@pytest.fixture
def admin(own_node: NodeProcess) -> Iterator[psycopg.Connection]:
    with own_node.connect() as connection:
        connection.execute(f"DROP TABLE IF EXISTS t; {TABLE}")
        connection.execute("SELECT pg_stat_reset()")
        yield connection


def of_database(connection: psycopg.Connection, columns: str) -> Any:
    text = f"SELECT {columns} FROM pg_stat_database WHERE datname = current_database()"
    return connection.execute(text).fetchone()


def work(connection: psycopg.Connection, first: int) -> None:
    """Insert 10 rows, update 6 and delete 4, in 23 scans that fetch 20 rows."""
    for number in range(first, first + 10):
        connection.execute("INSERT INTO t VALUES (%s, 'new')", (number,), prepare=True)
    for number in range(first, first + 13):
        connection.execute("SELECT v FROM t WHERE id = %s", (number,), prepare=True)
    for number in range(first, first + 6):
        connection.execute("UPDATE t SET v = 'old' WHERE id = %s", (number,), prepare=True)
    for number in range(first, first + 4):
        connection.execute("DELETE FROM t WHERE id = %s", (number,), prepare=True)


def test_the_fast_paths_count(admin: psycopg.Connection) -> None:
    work(admin, 100)
    assert admin.execute(COUNTS).fetchall() == [(23, 20, 10, 6, 4, 6)]
    with admin.transaction(force_rollback=True):
        work(admin, 200)
        own = "SELECT idx_scan, n_tup_ins FROM pg_stat_xact_user_tables"
        assert admin.execute(own).fetchall() == [(23, 10)]
    assert admin.execute(COUNTS).fetchall() == [(46, 40, 20, 12, 8, 6)]
    assert of_database(admin, "tup_fetched, tup_inserted, xact_rollback") == (40, 20, 1)


def test_replaced_versions_are_dead_rows(admin: psycopg.Connection) -> None:
    admin.execute("INSERT INTO t SELECT generate_series(1, 50)")
    admin.execute("UPDATE t SET v = 'again' WHERE id <= 20")
    admin.execute("DELETE FROM t WHERE id > 45")
    dead = "SELECT n_dead_tup FROM pg_stat_user_tables"
    wait_for(lambda: admin.execute(dead).fetchall() == [(25,)], SECONDS, "the old versions")


def test_temporary_files_and_idle_time(own_node: NodeProcess, admin: psycopg.Connection) -> None:
    with admin.transaction():
        own_node.connect().execute("SELECT pg_sleep(0.05)")
    idle, active = of_database(admin, "idle_in_transaction_time, active_time")
    assert min(idle, active) >= 45
    admin.execute("SET query_memory_limit = '4MB'")
    admin.execute("SELECT md5(n::text) FROM generate_series(1, 40000) n ORDER BY 1 OFFSET 39999")
    files, byte_count = of_database(admin, "temp_files, temp_bytes")
    assert files >= 1
    assert byte_count > 100_000


def test_how_sessions_end(own_node: NodeProcess, admin: psycopg.Connection) -> None:
    orderly, abandoned, killed, fatal = (own_node.connect() for _ in range(4))
    orderly.close()
    with socket.socket(fileno=os.dup(abandoned.fileno())) as line:
        line.shutdown(socket.SHUT_RDWR)
    admin.execute("SELECT pg_terminate_backend(%s)", (killed.info.backend_pid,))
    fatal.execute("SET idle_session_timeout = 1")
    columns = "sessions, sessions_abandoned, sessions_killed, sessions_fatal"
    wait_for(lambda: of_database(admin, columns) == (4, 1, 1, 1), SECONDS, "three ends")


def test_progress_of_copy(own_node: NodeProcess, admin: psycopg.Connection) -> None:
    text = "SELECT relid::regclass::text, command, bytes_processed FROM pg_stat_progress_copy"
    admin.execute("CREATE ROLE bystander LOGIN")
    with own_node.connect().cursor().copy("COPY t FROM STDIN") as copy:
        copy.write("1\tone\n")
        copy.connection.pgconn.flush()
        shown = [("t", "COPY FROM", 6)]
        wait_for(lambda: admin.execute(text).fetchall() == shown, SECONDS, "the first row")
        assert own_node.connect(user="bystander").execute(text).fetchall() == [(None,) * 3]
    assert admin.execute(text).fetchall() == []
