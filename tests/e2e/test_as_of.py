"""AS OF SYSTEM TIME on one node: statements, blocks, sessions; what is refused."""

from __future__ import annotations

import time
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import psycopg
import pytest
from psycopg import errors

from tests.lib.cluster_process import wait_for
from tests.lib.node_process import running

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

pytestmark = pytest.mark.every_run


@pytest.fixture
def marks(node: NodeProcess) -> dict[str, str]:
    """Moments in the life of table ``aged``: before it, with one row, with that one changed."""
    found = {}
    with node.connect() as connection:
        connection.autocommit = True

        def mark(name: str) -> None:
            time.sleep(0.005)  # Times are told apart by the millisecond.
            found[name] = str(connection.execute("SELECT clock_timestamp()").fetchone()[0])  # type: ignore[index]
            time.sleep(0.005)

        mark("never")
        connection.execute("CREATE TABLE aged (id int PRIMARY KEY, v int)")
        mark("empty")
        connection.execute("INSERT INTO aged VALUES (1, 10), (2, 20)")
        mark("first")
        connection.execute("UPDATE aged SET v = v + 1")
        connection.execute("INSERT INTO aged VALUES (3, 30)")
        connection.execute("GRANT SELECT ON aged TO PUBLIC")
        connection.execute("ANALYZE aged")
        mark("second")
    return found


def rows(connection: psycopg.Connection[Any], text: str) -> list[Any]:
    return connection.execute(text).fetchall()  # type: ignore[arg-type]


def test_a_select_sees_what_was_there(
    connection: psycopg.Connection, marks: dict[str, str]
) -> None:
    def at(name: str, rest: str = "") -> list[Any]:
        return rows(connection, f"SELECT v FROM aged AS OF SYSTEM TIME '{marks[name]}' {rest}")

    assert at("empty") == []
    assert at("first", "ORDER BY v") == [(10,), (20,)]
    assert at("second", "ORDER BY v") == [(11,), (21,), (30,)]
    assert at("first", "WHERE id = 1") == [(10,)]
    assert at("first", "WHERE id = 3") == []
    assert rows(connection, "SELECT v FROM aged WHERE id = 1") == [(11,)]
    text = "SELECT a.v, b.v FROM aged a JOIN aged b USING (id) AS OF SYSTEM TIME '{}' WHERE id = 1"
    assert rows(connection, text.format(marks["first"])) == [(10, 10)]


def test_a_table_is_never_seen_without_the_rows_it_was_made_with(
    connection: psycopg.Connection,
) -> None:
    counts = set()
    for number in range(5):
        connection.execute(f"BEGIN; CREATE TABLE made{number} AS SELECT generate_series(1, 500)")
        began_ms = time.time_ns() // 1_000_000
        connection.execute("COMMIT")
        ended_ms = time.time_ns() // 1_000_000 + 3
        wait_for(lambda ms=ended_ms: time.time_ns() // 1_000_000 > ms, 5.0, "the clock")
        for ms in range(began_ms, ended_ms):
            with suppress(errors.ObjectNotInPrerequisiteState):
                text = f"SELECT count(*) FROM made{number} AS OF SYSTEM TIME '{ms * 1_000_000}'"
                counts.add(rows(connection, text)[0][0])
    assert counts == {500}


def test_prepared_statements(connection: psycopg.Connection, marks: dict[str, str]) -> None:
    text = f"SELECT v FROM aged AS OF SYSTEM TIME '{marks['first']}' WHERE id = %s"
    for _ in range(8):
        assert connection.execute(text, [2], prepare=True).fetchall() == [(20,)]
        assert connection.execute(
            "SELECT v FROM aged WHERE id = %s", [2], prepare=True
        ).fetchall() == [(21,)]


@pytest.mark.parametrize("how", ["BEGIN AS OF", "START TRANSACTION READ ONLY, AS OF", "SET"])
def test_a_block_reads_at_one_time_and_writes_nothing(
    connection: psycopg.Connection, marks: dict[str, str], how: str
) -> None:
    time_text = f"SYSTEM TIME '{marks['first']}'"
    if how == "SET":
        connection.execute("BEGIN")
        connection.execute(f"SET TRANSACTION AS OF {time_text}")
    else:
        connection.execute(f"{how} {time_text}")
    assert rows(connection, "SELECT v FROM aged WHERE id = 1") == [(10,)]
    assert rows(connection, "SELECT sum(v) FROM aged") == [(30,)]
    with pytest.raises(errors.ReadOnlySqlTransaction):
        connection.execute("UPDATE aged SET v = 0")
    connection.execute("ROLLBACK")
    assert rows(connection, "SELECT v FROM aged WHERE id = 1") == [(11,)]


def test_a_session(connection: psycopg.Connection, marks: dict[str, str]) -> None:
    text = f"SET SESSION CHARACTERISTICS AS TRANSACTION AS OF SYSTEM TIME '{marks['first']}'"
    connection.execute(text)
    for _ in range(8):
        assert connection.execute(
            "SELECT v FROM aged WHERE id = %s", [1], prepare=True
        ).fetchall() == [(10,)]
    for refused in ("DELETE FROM aged", "CREATE TABLE never_made (a int)"):
        with pytest.raises(errors.ReadOnlySqlTransaction):
            connection.execute(refused)
    connection.execute("BEGIN")
    assert rows(connection, "SELECT sum(v) FROM aged") == [(30,)]
    connection.execute("COMMIT")
    connection.execute("RESET nodedb.as_of_system_time")
    assert rows(connection, "SELECT v FROM aged WHERE id = 1") == [(11,)]


@pytest.mark.parametrize(
    "when",
    ["'-0.001s'", "interval '-1 ms'", "follower_read_timestamp()", "with_max_staleness('9s')"],
)
def test_ways_to_say_when(connection: psycopg.Connection, marks: dict[str, str], when: str) -> None:
    def is_there() -> bool:
        """Tell whether the time that is meant is late enough to show the rows."""
        try:
            found = rows(connection, f"SELECT count(*) FROM aged AS OF SYSTEM TIME {when}")
        except errors.ObjectNotInPrerequisiteState:
            return False  # The table is younger.
        return found == [(3,)]

    wait_for(is_there, 10, "the rows of that time")


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("SELECT 1 FROM aged AS OF SYSTEM TIME '2100-01-01'", errors.InvalidParameterValue),
        ("SELECT 1 FROM aged AS OF SYSTEM TIME '1s'", errors.InvalidParameterValue),
        ("SELECT 1 FROM aged AS OF SYSTEM TIME 'infinity'", errors.InvalidParameterValue),
        ("SELECT 1 FROM aged AS OF SYSTEM TIME 'soon'", errors.InvalidParameterValue),
        ("SELECT 1 FROM aged AS OF SYSTEM TIME ''", errors.SyntaxError),
        ("SELECT 1 FROM aged AS OF SYSTEM TIME now()", errors.SyntaxError),
        ("SELECT (SELECT 1 FROM aged AS OF SYSTEM TIME '-1ms')", errors.SyntaxError),
        ("INSERT INTO aged SELECT * FROM aged AS OF SYSTEM TIME '-1ms'", errors.SyntaxError),
        ("SELECT v FROM aged AS OF SYSTEM TIME '-1ms' FOR UPDATE", errors.ReadOnlySqlTransaction),
        ("BEGIN AS OF SYSTEM TIME with_max_staleness('1s')", errors.FeatureNotSupported),
        ("SET nodedb.as_of_system_time = 'soon'", errors.InvalidParameterValue),
    ],
)
def test_refusals(
    connection: psycopg.Connection, marks: dict[str, str], text: str, error: type[Exception]
) -> None:
    with pytest.raises(error):
        connection.execute(text)
    assert rows(connection, "SELECT count(*) FROM aged") == [(3,)]


def test_definitions_as_of_an_earlier_time_are_not_there(
    connection: psycopg.Connection, marks: dict[str, str]
) -> None:
    """PROTOCOL rule 49: refused, and not answered with today's columns, storage or index."""
    connection.execute("CREATE TABLE shape (id int PRIMARY KEY, v int)")
    connection.execute("CREATE VIEW seen AS SELECT v FROM shape")
    for change in (
        "SELECT 1",
        "ALTER TABLE shape ADD COLUMN w int DEFAULT 7",
        "CREATE INDEX ON shape (v)",
        "TRUNCATE shape",
        "CREATE OR REPLACE VIEW seen AS SELECT v, id FROM shape",
    ):
        (before,) = rows(connection, "SELECT clock_timestamp()::text")[0]
        time.sleep(0.01)
        connection.execute(change)
        time.sleep(0.01)
        text = f"SELECT count(*) FROM seen AS OF SYSTEM TIME '{before}'"
        if change == "SELECT 1":
            assert rows(connection, text) == [(0,)]
        else:
            with pytest.raises(errors.ObjectNotInPrerequisiteState):
                connection.execute(text)
        assert rows(connection, "SELECT count(*) FROM seen AS OF SYSTEM TIME '-1ms'") == [(0,)]


def test_below_the_collection_threshold(store: Path) -> None:
    with running(store, "--gc-ttl-seconds", "0") as node, node.connect() as connection:
        connection.autocommit = True
        connection.execute("CREATE TABLE t (id int PRIMARY KEY)")
        time.sleep(0.01)
        (early,) = rows(connection, "SELECT clock_timestamp()::text")[0]
        text = f"SELECT count(*) FROM t AS OF SYSTEM TIME '{early}'"
        assert rows(connection, text) == [(0,)]
        time.sleep(0.01)
        connection.execute("INSERT INTO t VALUES (1)")
        connection.execute("VACUUM")
        with pytest.raises(psycopg.Error) as caught:
            connection.execute(text)
        assert caught.value.sqlstate == "72000"


def test_copy_and_held_cursors_read_the_past(connection, marks):
    def copied(text):
        with connection.cursor().copy(text) as copy:
            return sorted(copy.rows())

    first = [("1", "10"), ("2", "20")]
    query = f"SELECT * FROM aged AS OF SYSTEM TIME '{marks['first']}'"
    assert copied(f"COPY ({query}) TO STDOUT") == first
    with pytest.raises(errors.SyntaxError) as raised:
        connection.execute(f"CREATE TABLE kept AS {query}")
    assert "COPY (SELECT" in raised.value.diag.message_hint
    connection.execute(f"SET nodedb.as_of_system_time = '{marks['first']}'")
    assert copied("COPY aged TO STDOUT") == first
    connection.execute("DECLARE c CURSOR WITH HOLD FOR SELECT v FROM aged ORDER BY id")
    assert rows(connection, "FETCH ALL c") == [(10,), (20,)]


@pytest.mark.parametrize("later", ["", "WHERE id = 1", "AS OF SYSTEM TIME '-1ms'"])
def test_no_later_query_inherits_the_time_of_a_select(connection, marks, later):
    timed = f"SELECT * FROM aged AS OF SYSTEM TIME '{marks['first']}'"
    with pytest.raises(errors.FeatureNotSupported, match="last statement"):
        connection.execute(f"{timed}; SELECT * FROM aged {later}")
    assert len(rows(connection, timed)) == 2


@pytest.mark.parametrize(
    "text",
    [
        "PREPARE x AS {}; CREATE TABLE kept AS EXECUTE x",
        "DO $$ BEGIN EXECUTE $q$ {} $q$; END $$",
        "DO $$ BEGIN EXECUTE $q$ EXPLAIN ANALYZE {} $q$; END $$",
        "PREPARE x AS {}; DO $$ BEGIN EXECUTE 'EXECUTE x'; END $$",
        "DO $$ DECLARE n int; BEGIN FOR n IN {} LOOP END LOOP; END $$",
        "CREATE FUNCTION f() RETURNS SETOF int STABLE LANGUAGE sql AS $$ {} $$; SELECT * FROM f()",
        "SELECT query_to_xml($$ {} $$, true, true, '')",
        "BEGIN AS OF SYSTEM TIME '-1ms'; SELECT pg_export_snapshot()",
    ],
)
def test_a_time_that_cannot_be_followed_is_refused(connection, marks, text):
    with pytest.raises(
        (errors.FeatureNotSupported, errors.SyntaxError), match=r"top-level|the past"
    ):
        connection.execute(text.format(f"SELECT v FROM aged AS OF SYSTEM TIME '{marks['first']}'"))
    connection.rollback()


def test_the_past_is_not_mixed_with_the_writes_of_its_transaction(connection, marks):
    before = rows(connection, "SELECT * FROM aged ORDER BY 1")
    timed = f"SELECT * FROM aged AS OF SYSTEM TIME '{marks['first']}'"
    with pytest.raises(errors.ActiveSqlTransaction, match="has written"):
        connection.execute(f"DELETE FROM aged; {timed}")
    assert rows(connection, "SELECT * FROM aged ORDER BY 1") == before


@pytest.mark.parametrize(
    ("texts", "sqlstate"),
    [
        (["DELETE FROM aged; BEGIN AS OF SYSTEM TIME {}"], "25001"),
        (["BEGIN", "TABLE aged", "BEGIN AS OF SYSTEM TIME {}"], "25001"),
        (["BEGIN AS OF SYSTEM TIME '-1ms'", "BEGIN AS OF SYSTEM TIME {}"], "25001"),
        (
            ["SET nodedb.as_of_system_time = {}", "SELECT 1; BEGIN AS OF SYSTEM TIME '-1ms'"],
            "25001",
        ),
        (["DO $$ BEGIN COMMIT; SET TRANSACTION AS OF SYSTEM TIME {}; END $$"], "0A000"),
        (["BEGIN AS OF SYSTEM TIME {}", "COMMIT AND CHAIN"], "0A000"),
        (["SET nodedb.as_of_system_time = {}", "BEGIN", "ROLLBACK AND CHAIN"], "0A000"),
    ],
)
def test_a_block_never_reads_another_time_than_it_names(connection, marks, texts, sqlstate):
    *first, last = (text.format(f"'{marks['first']}'") for text in texts)
    for text in first:
        connection.execute(text)
    with pytest.raises(errors.Error) as raised:
        connection.execute(last)
    assert raised.value.sqlstate == sqlstate
    connection.rollback()


def test_the_time_counts_after_the_begin_of_a_driver(connection, marks):
    with connection.transaction():
        connection.execute(f"BEGIN AS OF SYSTEM TIME '{marks['first']}'")
        assert rows(connection, "SELECT v FROM aged ORDER BY id") == [(10,), (20,)]


def test_explain_follows_the_time_of_a_prepared_query(connection, marks):
    connection.execute(f"PREPARE x AS SELECT * FROM aged AS OF SYSTEM TIME '{marks['first']}'")
    assert "rows=2 " in rows(connection, "EXPLAIN (ANALYZE, COSTS off) EXECUTE x")[0][0]


@pytest.mark.parametrize("query", ["SELECT v FROM aged WHERE id = 1", "SELECT min(v) FROM aged"])
@pytest.mark.parametrize(
    "texts",
    [
        ["BEGIN", "SET {time}", "{query}"],
        ["BEGIN", "{query}", "SET LOCAL {time}", "{query}"],
        ["BEGIN AS OF SYSTEM TIME '-1ms'", "SET LOCAL {time}", "{query}"],
        ["BEGIN", "SET LOCAL {time}", "DECLARE c CURSOR FOR {query}; FETCH c"],
        ["BEGIN", "SELECT lo_create(7)", "SET LOCAL {time}", "SELECT lo_get(7)"],
        ["SET {time}", "DO $$ DECLARE n int; BEGIN {query} INTO n; END $$"],
        ["BEGIN", "CREATE TEMP TABLE r (v int)", "SET LOCAL {time}", "INSERT INTO r {query}"],
        ["BEGIN", "SET LOCAL {time}", "WITH q AS ({query}) UPDATE aged SET v = (TABLE q)"],
        ["BEGIN", "SET LOCAL {time}", "UPDATE aged SET v = v + 1 WHERE id = 1"],
        ["BEGIN", "SET LOCAL {time}", "SELECT v FROM aged WHERE id = 1 FOR SHARE"],
        ["CREATE FUNCTION f() RETURNS int SET {time} LANGUAGE sql AS '{query}'", "SELECT f()"],
        [
            "CREATE FUNCTION f(OUT n int) STABLE SET {time} LANGUAGE plpgsql"
            " AS 'BEGIN {query} INTO n; END'",
            "SELECT f()",
        ],
    ],
)
def test_the_variable_is_never_ignored(connection, marks, texts, query):
    setting = f"nodedb.as_of_system_time = '{marks['first']}'"
    *first, last = (text.format(time=setting, query=query) for text in texts)
    for text in first:
        connection.execute(text)
    with pytest.raises(errors.FeatureNotSupported, match="cannot follow"):
        connection.execute(last)
    connection.rollback()


def test_a_variable_that_is_set_in_a_block_holds_for_the_next_ones(connection, marks):
    connection.execute(f"BEGIN; SET nodedb.as_of_system_time = '{marks['first']}'")
    assert rows(connection, "SELECT 1") == [(1,)]
    connection.execute("COMMIT")
    assert rows(connection, "SELECT sum(v) FROM aged") == [(30,)]
    connection.execute(f"BEGIN AS OF SYSTEM TIME '{marks['second']}'")
    assert rows(connection, "SELECT sum(v) FROM aged") == [(62,)]
    connection.rollback()


def test_a_time_may_follow_a_function_without_an_alias(connection, marks):
    text = f"SELECT sum(v) FROM aged, generate_series(1, 2) AS OF SYSTEM TIME '{marks['first']}'"
    assert rows(connection, text) == [(60,)]
