"""One value that takes minutes to compute: others are served, and it can be ended."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING, Any

import psycopg
import pytest

from tests.lib.cluster_process import wait_for
from tests.lib.node_process import NodeProcess, running

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.timeout(120)

TEXT = "repeat('a', 1000) || 'b'"
PATTERN = r"'^(a*)(a*)(a*)\1\2\3$'"
"""Takes minutes to find out that the text does not match."""
ENDLESS = f"SELECT {TEXT} ~ {PATTERN}"
WITHIN = {
    "select list": ENDLESS,
    "set operation": f"{ENDLESS} UNION ALL {ENDLESS}",
    "where": f"SELECT 1 FROM long WHERE v ~ {PATTERN}",
    "where by key": f"SELECT 1 FROM long WHERE id = 1 AND v ~ {PATTERN}",
    "order by": f"SELECT id FROM long ORDER BY v ~ {PATTERN}",
    "group by": f"SELECT count(*) FROM long GROUP BY v ~ {PATTERN}",
    "aggregate": f"SELECT bool_or(v ~ {PATTERN}) FROM long",
    "join": f"SELECT 1 FROM long a JOIN short b ON a.v || b.v ~ {PATTERN}",
    "any": f"SELECT {TEXT} ~ ANY (ARRAY['x', {PATTERN}])",
    "update": f"UPDATE long SET v = 'x' WHERE v ~ {PATTERN}",
    "update by key": f"UPDATE long SET v = regexp_replace(v, {PATTERN}, '') WHERE id = 1",
    "delete by key": f"DELETE FROM long WHERE id = 1 AND v ~ {PATTERN}",
    "check": f"INSERT INTO checked VALUES (1, {TEXT})",
    "check of many": f"INSERT INTO checked SELECT id, v FROM long",  # noqa: F541
    "generated column": f"INSERT INTO generated VALUES ({TEXT})",
    "index": f"INSERT INTO indexed VALUES (1, {TEXT})",
    "index of many": "INSERT INTO indexed SELECT id, v FROM long",
    "index, updated": "UPDATE indexed SET v = (SELECT max(v) FROM long)",
    "create index": f"CREATE INDEX ON long ((v ~ {PATTERN}))",
    "alter type": f"ALTER TABLE long ALTER v TYPE bool USING v ~ {PATTERN}",
    "add check": f"ALTER TABLE long ADD CHECK (v !~ {PATTERN})",
    "copy to": f"COPY (SELECT v ~ {PATTERN} FROM long) TO STDOUT",
    "table as": f"CREATE TABLE made AS SELECT v ~ {PATTERN} FROM long",
    "materialized view": f"CREATE MATERIALIZED VIEW made AS SELECT v ~ {PATTERN} FROM long",
    "cursor with hold": f"DECLARE c CURSOR WITH HOLD FOR SELECT v ~ {PATTERN} FROM long; FETCH c",
    "execute": f"EXECUTE given({TEXT} ~ {PATTERN})",
    "explain analyze": f"EXPLAIN ANALYZE {ENDLESS}",
    "matches": f"SELECT regexp_matches({TEXT}, {PATTERN}, 'g')",
    "split": f"SELECT regexp_split_to_array({TEXT}, {PATTERN})",
    "jsonpath": f"""SELECT jsonb_path_exists(to_jsonb({TEXT}), '$ ? (@ like_regex "{PATTERN[1:-1]}")'
        ::text::jsonpath)""".replace("\\", "\\\\"),
    "not a regex": "SELECT initcap(repeat('ab ', 20000000))",
}


@pytest.fixture
def tables(connection: psycopg.Connection) -> psycopg.Connection:
    connection.execute(f"""
        CREATE TABLE short (id int PRIMARY KEY, v text);
        CREATE TABLE long (id int PRIMARY KEY, v text);
        CREATE TABLE checked (id int PRIMARY KEY, v text CHECK (v !~ {PATTERN}));
        CREATE TABLE generated (v text, m bool GENERATED ALWAYS AS (v ~ {PATTERN}) STORED);
        CREATE TABLE indexed (id int PRIMARY KEY, v text);
        CREATE INDEX ON indexed ((v ~ {PATTERN}));
        INSERT INTO short SELECT i, '' FROM generate_series(1, 3) i;
        INSERT INTO long SELECT i, {TEXT} FROM generate_series(1, 3) i;
        INSERT INTO indexed VALUES (0, 'x');
        PREPARE given(bool) AS SELECT $1
    """)
    connection.execute("SET statement_timeout = '50ms'")
    return connection


@pytest.mark.parametrize("place", WITHIN)
def test_the_time_limit_ends_it(tables: psycopg.Connection, place: str) -> None:
    with pytest.raises(psycopg.errors.QueryCanceled) as caught, tables.cursor() as cursor:
        if place == "copy to":
            with cursor.copy(WITHIN[place]) as copy:
                copy.read()
        cursor.execute(WITHIN[place])
    assert caught.value.diag.message_primary == "canceling statement due to statement timeout"
    tables.execute("RESET statement_timeout")
    assert tables.execute("SELECT count(*) FROM long").fetchone() == (3,)


@pytest.mark.parametrize("place", ["where", "where by key", "update by key", "aggregate", "index"])
def test_a_prepared_one_ends_too(tables: psycopg.Connection, place: str) -> None:
    """From the second time on it would run in one step."""
    for _ in range(3):
        with pytest.raises(psycopg.errors.QueryCanceled):
            tables.execute(WITHIN[place], prepare=True)


def test_rows_in_several_groups(store: Path) -> None:
    """Their leaders compute conditions for the statement's node, and give up on such a one."""
    with running(store, groups="3") as node, node.connect() as connection:
        made = f"CREATE TABLE long AS SELECT i AS id, {TEXT} AS v FROM generate_series(1, 3) i"
        connection.execute(made)
        connection.execute("ALTER TABLE long ADD PRIMARY KEY (id)")
        connection.execute("CREATE TABLE indexed (id int PRIMARY KEY, v text)")
        connection.execute(f"CREATE INDEX ON indexed ((v ~ {PATTERN}))")
        connection.execute("SET statement_timeout = '50ms'")
        for place in ("where", "aggregate", "update by key", "index"):
            with pytest.raises(psycopg.errors.QueryCanceled):
                connection.execute(WITHIN[place])
        connection.execute("RESET statement_timeout")
        assert connection.execute("SELECT count(*) FROM long").fetchone() == (3,)


def in_background(
    connection: psycopg.Connection, statement: str
) -> tuple[threading.Thread, list[Any]]:
    """Run a statement in a thread; its rows, or what it raised, come into the list."""
    outcome: list[Any] = []

    def run() -> None:
        try:
            outcome.append(connection.execute(statement).fetchall())
        except psycopg.Error as error:
            outcome.append(error)

    thread = threading.Thread(target=run)
    thread.start()
    return thread, outcome


def test_others_are_served_and_can_cancel_it(
    node: NodeProcess, connection: psycopg.Connection
) -> None:
    busy = [node.connect() for _ in range(2)]
    running_now = [in_background(each, ENDLESS) for each in busy]
    active = "SELECT pid FROM pg_stat_activity WHERE query = %s AND state = 'active'"
    wait_for(lambda: len(connection.execute(active, [ENDLESS]).fetchall()) == 2, 30, "both run")
    connection.execute("CREATE TABLE t (id int PRIMARY KEY)")
    for number in range(50):
        connection.execute("INSERT INTO t VALUES (%s)", [number])
    assert connection.execute("SELECT count(*) FROM t").fetchone() == (50,)
    assert len(connection.execute(active, [ENDLESS]).fetchall()) == 2, "neither has ended"
    for each in busy:
        connection.execute("SELECT pg_cancel_backend(%s)", [each.info.backend_pid])
    for thread, outcome in running_now:
        thread.join()
        assert isinstance(outcome[0], psycopg.errors.QueryCanceled)
    assert busy[0].execute("SELECT 1").fetchone() == (1,)


def test_the_node_stops_all_the_same(store: Path) -> None:
    with running(store, "--drain-seconds", "0") as node:
        busy = node.connect()
        thread, outcome = in_background(busy, ENDLESS)
        with node.connect() as connection:
            active = "SELECT 1 FROM pg_stat_activity WHERE query = %s AND state = 'active'"
            wait_for(lambda: connection.execute(active, [ENDLESS]).fetchall() != [], 30, "it runs")
        assert node.stop() == 0
        thread.join()
        assert isinstance(outcome[0], psycopg.errors.AdminShutdown)


def test_what_is_left_amid_its_work_comes_to_its_result(
    node: NodeProcess, connection: psycopg.Connection
) -> None:
    """Each takes some tens of milliseconds or more, several at a time."""
    statements = {
        r"SELECT repeat('abcdefg', 300) ~ '(\w+) \1'": False,
        r"SELECT repeat('abcdefg', 300) || 'xy xy' ~ '(\w+) \1'": True,
        r"SELECT regexp_replace(repeat('ab ', 100000), '\s+', '-', 'g') = repeat('ab-', 100000)": True,
        r"SELECT length(initcap(repeat('ab ', 50000)))": 150_000,
        r"SELECT count(*) FROM generate_series(1, 2000) i WHERE repeat('ab', i % 300) ~ 'a+b+a$'": 0,
    }
    started = [in_background(node.connect(), statement) for statement in [*statements] * 2]
    for (thread, outcome), expected in zip(started, [*statements.values()] * 2, strict=True):
        thread.join()
        assert outcome == [[(expected,)]]


def test_an_index_is_complete_whatever_is_written_while_it_is_built(
    node: NodeProcess, connection: psycopg.Connection
) -> None:
    """Its expression is left amid rows that others change."""
    connection.execute("CREATE TABLE t (id int PRIMARY KEY, v text)")
    connection.execute(
        "INSERT INTO t SELECT i, repeat('abcdefg', 60) || i FROM generate_series(1, 300) i"
    )
    builder = node.connect()
    thread, outcome = in_background(
        builder, r"CREATE INDEX t_v ON t ((substring(v FROM '(\w+) \1') IS NULL), (right(v, 5)))"
    )
    count = 0
    while thread.is_alive():
        count += 1
        row = count * 7 % 300 + 1
        connection.execute("UPDATE t SET v = v || 'x' WHERE id = %s", [row])
        connection.execute("DELETE FROM t WHERE id = %s", [(row + 3) % 300])
        connection.execute("INSERT INTO t VALUES (%s, %s)", [1000 + count, f"new {count}"])
    assert isinstance(outcome[0], psycopg.ProgrammingError), "no rows to fetch, and no other error"
    ordered = r"SELECT id, v FROM t ORDER BY substring(v FROM '(\w+) \1') IS NULL, right(v, 5), id"
    by_index = connection.execute(ordered).fetchall()
    connection.execute("DROP INDEX t_v")
    assert by_index == connection.execute(ordered).fetchall()
