"""Statements over many rows that lie on three nodes: batches do what single rows do."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import pytest

from tests.cluster import test_remote_rows
from tests.cluster.test_remote_rows import outcome
from tests.lib.cluster_process import ClusterProcess, query, wait_for

if TYPE_CHECKING:
    import psycopg

ROWS = 12_000
cluster = test_remote_rows.cluster


def filled(nodes: ClusterProcess, table: str) -> psycopg.Connection:
    connection = nodes.nodes[0].connect()
    connection.execute(f"CREATE TABLE {table} (id int PRIMARY KEY, code int UNIQUE, n int)")
    connection.execute(f"CREATE INDEX ON {table} (n)")
    connection.execute(f"INSERT INTO {table} SELECT g, -g, 0 FROM generate_series(1, {ROWS}) g")
    return connection


@pytest.mark.parametrize(
    "level", [pytest.param("read committed", marks=pytest.mark.slow), "serializable"]
)
def test_rows_and_indexes_agree(cluster: ClusterProcess, level: str) -> None:
    table = level.replace(" ", "_")
    connection = filled(cluster, table)
    rows = {g: (-g, 0) for g in range(1, ROWS + 1)}
    connection.execute(f"BEGIN ISOLATION LEVEL {level}")
    connection.execute(f"UPDATE {table} SET n = id % 7, code = code - {ROWS}")
    rows = {g: (code - ROWS, g % 7) for g, (code, _) in rows.items()}
    connection.execute("SAVEPOINT s")
    for taken in (f"g, g FROM generate_series({ROWS}", f"g + {ROWS}, -g FROM generate_series(1"):
        inserting = f"INSERT INTO {table} SELECT {taken}, {ROWS + 100}) g"
        assert outcome(connection, inserting) == "23505"
        connection.execute("ROLLBACK TO s")
    connection.execute(f"DELETE FROM {table} WHERE id % 3 = 0")
    connection.execute(f"INSERT INTO {table} SELECT g, g, 9 FROM generate_series(3, 3000, 3) g")
    rows = {g: row for g, row in rows.items() if g % 3} | {g: (g, 9) for g in range(3, 3001, 3)}
    connection.execute("COMMIT")
    other = cluster.nodes[2].connect()
    found = other.execute(f"SELECT id, code, n FROM {table} ORDER BY id").fetchall()
    assert found == sorted((g, *row) for g, row in rows.items())
    other.execute("SET enable_seqscan = off")
    for at, column in enumerate(("code", "n")):
        indexed = other.execute(f"SELECT {column}, id FROM {table} WHERE {column} < {ROWS}")
        assert sorted(indexed) == sorted((row[at], g) for g, row in rows.items())


def test_a_savepoint_frees_its_rows_and_no_others(cluster: ClusterProcess) -> None:
    connection, other = filled(cluster, "kept"), cluster.nodes[1].connect()
    free = "SELECT count(*), min(id) FROM (SELECT id FROM kept FOR SHARE SKIP LOCKED) rows"
    connection.execute("BEGIN; UPDATE kept SET n = 1 WHERE id <= 5000")
    connection.execute("SELECT FROM kept WHERE id <= 7000 FOR KEY SHARE")
    connection.execute("SAVEPOINT s; DELETE FROM kept")
    assert other.execute(free).fetchall() == [(0, None)]
    connection.execute("ROLLBACK TO s")
    assert other.execute(free).fetchall() == [(ROWS - 5000, 5001)]
    assert outcome(other, "SELECT FROM kept WHERE id = 6999 FOR UPDATE NOWAIT") == "55P03"
    connection.execute("ROLLBACK")
    assert outcome(other, "SELECT FROM kept FOR UPDATE NOWAIT")[0] == f"SELECT {ROWS}"


def test_a_row_that_was_changed_meanwhile_is_read_again(cluster: ClusterProcess) -> None:
    connection, other = filled(cluster, "met"), cluster.nodes[1].connect()
    other.execute("BEGIN; UPDATE met SET n = 100 WHERE id = 6000")
    with ThreadPoolExecutor(1) as pool:
        updating = pool.submit(connection.execute, "UPDATE met SET n = n + 1")
        waits = "SELECT count(*) FROM pg_locks WHERE NOT granted"
        wait_for(lambda: query(cluster.nodes[0], waits) != [(0,)], 30, "the wait")
        other.execute("UPDATE met SET n = 1000 WHERE id = 9000; DELETE FROM met WHERE id = 11000")
        other.execute("COMMIT")
        assert updating.result().rowcount == ROWS - 1
    assert query(cluster.nodes[2], "SELECT sum(n) FROM met") == [(ROWS - 1 + 1100,)]
