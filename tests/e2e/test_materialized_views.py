"""Materialized views under readers that do not stop, and across restarts."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING

import psycopg
import pytest
from psycopg import IsolationLevel, errors

from tests.lib.cluster_process import query
from tests.lib.node_process import running

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

ROW_COUNT = 2000
REFRESHES = ("REFRESH MATERIALIZED VIEW seen", "REFRESH MATERIALIZED VIEW CONCURRENTLY seen")


def make_view(connection: psycopg.Connection) -> None:
    """Make a view of rows that all say in which round they were written."""
    connection.execute("CREATE TABLE source (id int PRIMARY KEY, round int)")
    connection.execute("INSERT INTO source SELECT g, 0 FROM generate_series(1, %s) g", [ROW_COUNT])
    connection.execute("CREATE MATERIALIZED VIEW seen AS SELECT * FROM source")
    connection.execute("CREATE UNIQUE INDEX ON seen (id)")
    connection.execute("CREATE INDEX ON seen (round)")


def refresh_under_readers(nodes: Sequence[NodeProcess], round_count: int) -> None:
    """Refresh both ways while every node is asked: all rows are of one round, and none is missing."""
    is_over = threading.Event()
    found: set[tuple[int, int, int]] = set()

    def read(node: NodeProcess) -> None:
        with psycopg.connect(node.dsn(), autocommit=True) as connection:
            while not is_over.is_set():
                cursor = connection.execute("SELECT count(*), min(round), max(round) FROM seen")
                found.update(cursor.fetchall())

    readers = [threading.Thread(target=read, args=(node,)) for node in nodes]
    for reader in readers:
        reader.start()
    try:
        with psycopg.connect(nodes[-1].dsn(), autocommit=True) as connection:
            for number in range(1, round_count + 1):
                connection.execute("UPDATE source SET round = %s", [number])
                connection.execute(REFRESHES[number % 2])
    finally:
        is_over.set()
        for reader in readers:
            reader.join()
    assert all(count == ROW_COUNT and low == high for count, low, high in found), found
    assert len(found) > 1
    for node in nodes:
        assert query(node, "SELECT count(*) FROM seen WHERE round = %s", round_count) == [
            (ROW_COUNT,)
        ]


def test_readers_see_the_old_rows_or_the_new_ones(
    node: NodeProcess, connection: psycopg.Connection
) -> None:
    make_view(connection)
    refresh_under_readers([node, node], 8)


def test_only_a_plain_refresh_locks_readers_out(
    node: NodeProcess, connection: psycopg.Connection
) -> None:
    make_view(connection)
    connection.execute("UPDATE source SET round = 1")
    with node.connect() as reader:
        reader.execute("SET lock_timeout = '100ms'")
        for refresh in REFRESHES:
            with connection.transaction(force_rollback=True):
                connection.execute(refresh)
                if "CONCURRENTLY" in refresh:
                    assert reader.execute("SELECT max(round) FROM seen").fetchone() == (0,)
                else:
                    with pytest.raises(errors.LockNotAvailable):
                        reader.execute("SELECT max(round) FROM seen")
                assert connection.execute("SELECT min(round) FROM seen").fetchone() == (1,)
        assert reader.execute("SELECT max(round) FROM seen").fetchone() == (0,)


def test_an_old_snapshot_never_finds_the_view_empty(
    node: NodeProcess, connection: psycopg.Connection
) -> None:
    make_view(connection)
    with node.connect(autocommit=False) as reader:
        reader.isolation_level = IsolationLevel.REPEATABLE_READ
        reader.execute("SELECT count(*) FROM source")
        connection.execute("UPDATE source SET round = 1")
        connection.execute("REFRESH MATERIALIZED VIEW CONCURRENTLY seen")
        assert reader.execute("SELECT min(round), max(round) FROM seen").fetchone() == (0, 0)
        reader.rollback()
        reader.execute("SELECT count(*) FROM source")
        connection.execute("REFRESH MATERIALIZED VIEW seen")
        with pytest.raises(errors.SerializationFailure):
            reader.execute("SELECT min(round), max(round) FROM seen")
        reader.rollback()
        assert reader.execute("SELECT min(round), max(round) FROM seen").fetchone() == (1, 1)


def test_it_survives_a_crash(tmp_path: Path) -> None:
    with running(tmp_path / "store") as node:
        with node.connect() as connection:
            make_view(connection)
            connection.execute("CREATE MATERIALIZED VIEW empty AS SELECT 1 AS a WITH NO DATA")
        node.kill()
        node.start()
        with node.connect() as connection:
            assert connection.execute("SELECT count(*) FROM seen").fetchone() == (ROW_COUNT,)
            with pytest.raises(errors.ObjectNotInPrerequisiteState):
                connection.execute("TABLE empty")
            connection.execute("UPDATE source SET round = 1")
            connection.execute("REFRESH MATERIALIZED VIEW CONCURRENTLY seen")
            assert connection.execute("SELECT min(round) FROM seen").fetchone() == (1,)
