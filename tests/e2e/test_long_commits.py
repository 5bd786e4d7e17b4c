"""A long commit of a real node that is ended anywhere leaves all of its rows or none."""

from __future__ import annotations

import contextlib
import threading
import time
from typing import TYPE_CHECKING, Any

import psycopg
import pytest

from tests.lib.node_process import running

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.timeout(180)

ROWS = 30_000
UPDATE = "UPDATE t SET n = n + 1"


def updates_seen(connection: psycopg.Connection[Any], row_count: int) -> int:
    """Return how many have taken effect; rows, columns and the index must agree."""
    found = set()
    for columns in "off", "always":
        connection.execute(f"SET nodedb.columns = {columns}".encode())
        found |= set(connection.execute("SELECT n - id, count(*) FROM t GROUP BY 1"))
    connection.execute("RESET nodedb.columns")
    ((count, rows),) = found
    assert rows == row_count
    for key in 1, row_count:
        by_index = connection.execute("SELECT id FROM t WHERE n = %s", [key + count])
        assert by_index.fetchall() == [(key,)]
    return int(count)


@pytest.mark.parametrize("rows", [17_000, pytest.param(ROWS, marks=pytest.mark.slow)])
def test_cancelled_or_killed_anywhere(tmp_path: Path, rows: int) -> None:
    with running(tmp_path / "store") as node, node.connect() as writer, node.connect() as reader:
        writer.execute("CREATE TABLE t (id int PRIMARY KEY, n int); CREATE INDEX ON t (n)")
        writer.execute("INSERT INTO t SELECT g, g FROM generate_series(1, %s::int) g", [rows])
        began = time.monotonic()
        writer.execute(UPDATE)
        seconds, count = time.monotonic() - began, 1
        for share in 0.6, 0.75, 0.9:
            writer.execute(f"SET statement_timeout = {round(share * seconds * 1000)}".encode())
            with contextlib.suppress(psycopg.errors.QueryCanceled):
                writer.execute(UPDATE)
                count += 1
            assert updates_seen(reader, rows) == count
        writer.execute("RESET statement_timeout")
        killer = threading.Timer(0.8 * seconds, node.kill)
        killer.start()
        possible = {count, count + 1}
        with contextlib.suppress(psycopg.OperationalError):
            writer.execute(UPDATE)
            possible = {count + 1}
        killer.join()
        node.start()
        with node.connect() as again:
            assert updates_seen(again, rows) in possible


def test_the_past_shows_commits_beside_a_long_one_at_their_times(tmp_path: Path) -> None:
    with running(tmp_path / "store") as node, node.connect() as writer, node.connect() as other:
        writer.execute("CREATE TABLE t (id int PRIMARY KEY, n int); CREATE INDEX ON t (n)")
        writer.execute("CREATE TABLE ticks (at timestamptz)")
        load = "INSERT INTO t SELECT g, g * 7919 %% 100003 FROM generate_series(1, %s::int) g"
        long = threading.Thread(target=writer.execute, args=(load, [3 * ROWS]))
        long.start()
        times = []
        while long.is_alive():
            times += other.execute("INSERT INTO ticks VALUES (now()) RETURNING at").fetchone() or ()
            past = f"SELECT max(at) FROM ticks AS OF SYSTEM TIME '{times[-1]}'".encode()
            assert other.execute(past).fetchall() != [(times[-1],)]
        for number, at in list(enumerate(times))[:: len(times) // 40 + 1]:
            past = f"SELECT count(*) FROM ticks AS OF SYSTEM TIME '{at}'".encode()
            ((count,),) = other.execute(past)
            assert count <= number
        assert writer.execute("SELECT count(*) FROM t").fetchall() == [(3 * ROWS,)]
        node.kill()
        node.start()
        refused = 0
        with node.connect() as again:
            for number, at in list(enumerate(times))[:: len(times) // 200 + 1]:
                past = f"SELECT count(*) FROM ticks AS OF SYSTEM TIME '{at}'".encode()
                try:
                    assert again.execute(past).fetchall()[0][0] <= number
                except psycopg.errors.SnapshotTooOld:
                    refused += 1
                    assert number > 0
            assert refused
            present = "SELECT count(*) FROM ticks AS OF SYSTEM TIME '-1ms'"
            assert again.execute(present).fetchall() == [(len(times),)]
