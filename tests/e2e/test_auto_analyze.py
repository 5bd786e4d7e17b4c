"""Statistics that the node gathers by itself: when, of what, and whom it leaves alone."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

import pytest

from tests.lib.cluster_process import running_cluster
from tests.lib.node_process import running

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    import psycopg

pytestmark = pytest.mark.timeout(180)
WAIT_SECONDS = 90
COUNTS = """SELECT n_live_tup, n_mod_since_analyze, autoanalyze_count, last_autoanalyze IS NULL,
    analyze_count, last_analyze IS NULL FROM pg_stat_user_tables WHERE relname = %s"""


@pytest.fixture(scope="module")
def connection(tmp_path_factory: pytest.TempPathFactory) -> Iterator[psycopg.Connection]:
    store = tmp_path_factory.mktemp("analyze") / "store"
    with running(store, "--set", "autovacuum_naptime=1") as node, node.connect() as connection:
        yield connection


def fill(connection: psycopg.Connection, table: str, first: int, last: int) -> None:
    connection.execute(
        f"INSERT INTO {table} SELECT g, g %% 5 FROM generate_series(%s::int, %s::int) g",
        (first, last),
    )


def counts(connection: psycopg.Connection, table: str) -> tuple[object, ...] | None:
    return connection.execute(COUNTS, (table,)).fetchone()


def wait_for_analyze(connection: psycopg.Connection, table: str, times: int = 1) -> None:
    deadline = time.monotonic() + WAIT_SECONDS
    while (found := counts(connection, table)) is None or found[2] != times:
        assert time.monotonic() < deadline, found
        time.sleep(0.05)


def test_much_has_changed(connection: psycopg.Connection) -> None:
    connection.execute("CREATE TABLE t (id int PRIMARY KEY, v int)")
    fill(connection, "t", 1, 1000)
    wait_for_analyze(connection, "t")
    assert counts(connection, "t") == (1000, 0, 1, False, 0, True)
    query = "SELECT attname, n_distinct FROM pg_stats WHERE tablename = 't' ORDER BY 1"
    assert connection.execute(query).fetchall() == [("id", -1.0), ("v", 5.0)]
    audited = "SELECT count(*) FROM nodedb_ddl_audit WHERE commands = '{ANALYZE}'"
    assert connection.execute(audited).fetchone() == (0,)
    connection.execute("ANALYZE t")
    assert counts(connection, "t") == (1000, 0, 1, False, 1, False)
    fill(connection, "t", 1001, 3000)  # More than twice what is known: at once.
    wait_for_analyze(connection, "t", 2)
    assert counts(connection, "t") == (3000, 0, 2, False, 1, False)


def test_who_is_left_alone(connection: psycopg.Connection) -> None:
    connection.execute("CREATE TABLE off (id int, v int) WITH (autovacuum_enabled = false)")
    connection.execute("CREATE TABLE high (id int, v int) WITH (autovacuum_analyze_threshold=500)")
    connection.execute("CREATE TABLE few (id int, v int)")
    connection.execute("CREATE TEMP TABLE mine (id int, v int)")
    for table in ("off", "high", "mine"):
        fill(connection, table, 1, 400)
    fill(connection, "few", 1, 50)
    connection.execute("CREATE TABLE last (id int, v int)")
    fill(connection, "last", 1, 51)
    wait_for_analyze(connection, "last")
    for table in ("off", "high", "few"):
        assert counts(connection, table)[2] == 0, table  # type: ignore[index]


def test_a_locked_table_waits_for_its_turn(connection: psycopg.Connection) -> None:
    connection.execute("CREATE TABLE locked (id int, v int)")
    connection.execute("CREATE TABLE beside (id int, v int)")
    with connection.transaction():
        # Written, but not committed: nobody may take these rows for all there is.
        fill(connection, "locked", 1, 400)
        connection.execute("LOCK TABLE locked")
        wait_for_next_round(connection)
        assert counts(connection, "locked")[2] == 0  # type: ignore[index]
    wait_for_analyze(connection, "locked")
    assert counts(connection, "locked")[:2] == (400, 0)  # type: ignore[index]


def wait_for_next_round(connection: psycopg.Connection) -> None:
    info = connection.info
    with connection.connect(
        host=info.host, port=info.port, user=info.user, dbname=info.dbname, autocommit=True
    ) as other:
        fill(other, "beside", 1, 100)
        wait_for_analyze(other, "beside")


def test_one_node_of_a_cluster_does_it(tmp_path: Path) -> None:
    flags = ("--num-groups", "3", "--set", "autovacuum_naptime=1")
    log_all = ("--set", "log_autovacuum_min_duration=0")
    with running_cluster(tmp_path, 3, *flags, *log_all) as cluster:
        connections = [node.connect() for node in cluster.nodes]
        connections[0].execute("CREATE TABLE t (id int PRIMARY KEY, v int)")
        for number in range(120):  # Each node runs its own.
            connections[number % 3].execute("INSERT INTO t VALUES (%s, 0)", (number,))
        deadline = time.monotonic() + WAIT_SECONDS
        while any((counts(each, "t") or (0, 0, 0))[2] == 0 for each in connections):
            assert time.monotonic() < deadline
            time.sleep(0.05)
        busy = [node for node in cluster.nodes if "automatic analyze of table" in node.log()]
        assert len(busy) == 1
