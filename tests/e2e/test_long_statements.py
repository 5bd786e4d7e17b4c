"""Statements that take long to read: others are served meanwhile, and they can be ended."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.lib.node_process import NodeProcess, running

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.timeout(120)

NUMBERS = ",".join(map(str, range(200_000)))
# Each has a fault at its end, which is what a node answers that hears nothing meanwhile.
FAULTY: dict[str, tuple[str, list[str] | None]] = {
    "text": (f"SELECT 1 IN ({NUMBERS}) syntax error", None),
    "text with parameters": (f"SELECT %s IN ({NUMBERS}) syntax error", ["1"]),
    "dynamic": (
        "DO $$ BEGIN EXECUTE 'SELECT 1 IN (' || repeat('1,', 200000) || '1) syntax error'; END $$",
        None,
    ),
    "statements": ("SET work_mem = 100;" * 20_000 + "SELECT 1 / 0", None),
    "array": ("SELECT %s::numeric[]", [f"{{{NUMBERS},{NUMBERS},x}}"]),
    "jsonb": ("SELECT %s::jsonb", [f"[{NUMBERS},{NUMBERS},x]"]),
}


@pytest.mark.parametrize("what", FAULTY)
def test_the_time_limit_ends_it(connection: psycopg.Connection, what: str) -> None:
    connection.execute("SET statement_timeout = '5ms'")
    with pytest.raises(psycopg.errors.QueryCanceled):
        connection.execute(*FAULTY[what])


def test_too_many_parentheses(connection: psycopg.Connection) -> None:
    with pytest.raises(psycopg.errors.StatementTooComplex):
        connection.execute(f"SELECT {'(' * 100_000}1{')' * 100_000}")


def test_rows_fit_a_table_that_is_changed_while_they_are_read(
    node: NodeProcess, connection: psycopg.Connection
) -> None:
    connection.execute("CREATE TABLE t (id int PRIMARY KEY, n int)")
    rows = ",".join(f"({number}, {number})" for number in range(20_000))
    with node.connect() as writer:
        thread = threading.Thread(target=writer.execute, args=[f"INSERT INTO t VALUES {rows}"])
        thread.start()
        count = 0
        while thread.is_alive() and count < 20:
            connection.execute(f"ALTER TABLE t ADD c{count} int DEFAULT {count}")
            count += 1
        connection.execute("CREATE INDEX ON t (n)")
        thread.join()
    connection.execute("SET enable_seqscan = off")
    found = connection.execute(f"SELECT count(*), min(c{count - 1}) FROM t WHERE n >= 0")
    assert found.fetchall() == [(20_000, count - 1)]


@pytest.mark.parametrize("groups", [None, "3"])
def test_rows_found_by_a_long_list_are_changed_once(store: Path, groups: str | None) -> None:
    """They move to keys that are looked up later."""
    with running(store, **{"groups": groups} if groups else {}) as node, node.connect() as client:
        client.execute("CREATE TABLE t (id int PRIMARY KEY, n int); CREATE INDEX ON t (n)")
        client.execute("INSERT INTO t SELECT 2 * g, 2 * g FROM generate_series(1, 1000) g")
        client.execute("SET enable_seqscan = off")
        keys = [list(range(20_000))]
        for column in ("id", "n"):
            text = f"UPDATE t SET {column} = {column} + 5001 WHERE {column} = ANY (%s::int[])"
            assert client.execute(text, keys).rowcount == 1000
        found = client.execute(
            "SELECT id, n FROM t WHERE id = ANY (%s::int[]) ORDER BY id DESC", keys
        )
        assert found.fetchall() == [(n, n) for n in range(7001, 5001, -2)]
