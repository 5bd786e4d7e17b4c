"""What a node keeps of simple queries that come again changes none of their answers."""

import psycopg
import pytest
from psycopg import errors

from tests.lib.node_process import NodeProcess

REPEATS = range(6)
"""Enough for a plan to be compiled, and then to take the fast path."""


def ask(connection: psycopg.Connection, text: str) -> list[tuple] | None:
    cursor = connection.execute(text, prepare=False)
    return cursor.fetchall() if cursor.description else None


def test_texts_of_drivers_share_their_plans(connection: psycopg.Connection) -> None:
    ask(connection, "CREATE TABLE events (id text PRIMARY KEY, body text)")
    for n in REPEATS:
        ask(connection, ";".join(rf"INSERT INTO events VALUES ('${n}{k}', E'\\{n}')" for k in "ab"))
        query = f"""WITH found AS (SELECT body FROM events -- it's 1
            WHERE id = ANY(ARRAY['${n}a','$none'])) SELECT body FROM found"""
        assert ask(connection, query) == [(rf"\{n}",)]
    counted = (
        "SELECT calls FROM pg_stat_statements WHERE query ~ '^(INS|WITH).* events ' ORDER BY 1"
    )
    assert ask(connection, counted) == [(6,), (12,)]
    text = "INSERT INTO events VALUES ('x', 'y'); SELECT 'x'::int"
    with pytest.raises(errors.InvalidTextRepresentation) as raised:
        ask(connection, text)
    assert int(raised.value.diag.statement_position) == text.rindex("'x'") + 1
    assert ask(connection, "SELECT body FROM events WHERE id = 'x'") == []


@pytest.mark.parametrize(("value", "shown"), [("1000", "1s"), ("DEFAULT", "0")])
def test_a_repeated_set_still_sets(connection: psycopg.Connection, value: str, shown: str) -> None:
    repeated = f"SET lock_timeout = {value}"
    for before in (repeated, "SET lock_timeout = 5", "BEGIN; SET LOCAL lock_timeout = 7"):
        ask(connection, before)
        ask(connection, repeated)
        assert ask(connection, "SHOW lock_timeout") == [(shown,)]
    with pytest.raises(errors.DivisionByZero):
        ask(connection, "SELECT 1 / 0")
    with pytest.raises(errors.InFailedSqlTransaction):
        ask(connection, repeated)
    ask(connection, "ROLLBACK")


def test_a_search_path_that_returns_has_its_own_tables(node: NodeProcess) -> None:
    with node.connect() as connection:
        for name in ("north", "south"):
            ask(connection, f"CREATE SCHEMA {name}; SET search_path = {name}")
            ask(connection, "CREATE TABLE t (id int PRIMARY KEY, name text)")
            ask(connection, f"INSERT INTO t VALUES (1, '{name}')")
        query = "SELECT name, current_schema() FROM t WHERE id = 1"
        for n in REPEATS:
            assert ask(connection, query) == [("south", "south")]
            ask(connection, "BEGIN; SET LOCAL search_path = north")
            assert ask(connection, query + " AND true" * (n % 2)) == [("north", "north")]
            ask(connection, "COMMIT")


def test_rows_that_end_with_their_commit_leave_the_others(connection: psycopg.Connection) -> None:
    ask(
        connection,
        "CREATE TEMP TABLE staged (id int PRIMARY KEY, v text UNIQUE) ON COMMIT DELETE ROWS",
    )
    ask(connection, "CREATE TABLE totals (n bigint)")
    steps = [(2, ""), (2, "ANALYZE staged"), (2, "CREATE TABLE beside ()"), (5000, ""), (2, "")]
    for count, more in steps:
        ask(connection, "BEGIN")
        ask(connection, f"INSERT INTO staged SELECT n, n FROM generate_series(1, {count}) n")
        ask(connection, f"INSERT INTO totals SELECT count(*) FROM staged; {more}")
        ask(connection, "COMMIT")
        assert ask(connection, "TABLE staged") == []
    assert ask(connection, "SELECT count(*), sum(n) FROM totals") == [(5, 5008)]
    live = "SELECT n_live_tup FROM pg_stat_all_tables WHERE relname = 'staged'"
    assert ask(connection, live) == [(0,)]


def test_positions_stay_while_other_numbers_vary(connection: psycopg.Connection) -> None:
    ask(connection, "CREATE TABLE pairs AS SELECT n, -n AS m FROM generate_series(0, 9) n")
    for position in (1, 2):
        for n in range(9):
            query = f"SELECT n, m FROM pairs WHERE n >= {n} ORDER BY {position} LIMIT 1"
            assert ask(connection, query) == [(n, -n) if position == 1 else (9, -9)]
