"""Functions that online DDL calls have the client's variables, and keep their writes and notices."""

import psycopg
import pytest

FUNCTIONS = """CREATE TABLE t (id int PRIMARY KEY, v int, pad text); CREATE TABLE seen (v int);
CREATE FUNCTION note(v int) RETURNS void LANGUAGE plpgsql
    AS 'BEGIN INSERT INTO seen VALUES (v); END';
CREATE FUNCTION noted(v int) RETURNS int IMMUTABLE LANGUAGE plpgsql
    AS $$BEGIN IF v % 100 = 0 THEN RAISE NOTICE '%', v; PERFORM note(v); END IF; RETURN v; END$$;
CREATE FUNCTION told(v int) RETURNS int IMMUTABLE LANGUAGE plpgsql
    AS $$BEGIN RAISE NOTICE '%', v; RETURN v; END$$"""
DAYS = """CREATE TABLE t (at timestamptz); INSERT INTO t VALUES ('2026-01-01 20:00+00');
CREATE FUNCTION day_of(at timestamptz) RETURNS date IMMUTABLE LANGUAGE plpgsql
    AS $$BEGIN RETURN at::date + coalesce(current_setting('app.shift', true), '0')::int; END$$"""
NOTED = [100, 200, 300, 400]
SMALL, LARGE = 0, 1000


def prepare(connection: psycopg.Connection, width: int = SMALL) -> list[int]:
    """Make the table, and return the list to which the notices go."""
    connection.execute(FUNCTIONS)
    connection.execute(
        f"INSERT INTO t SELECT g, g, repeat('x', {width}) FROM generate_series(1, 400) g"
    )
    notices: list[int] = []
    connection.add_notice_handler(lambda notice: notices.append(int(notice.message_primary)))
    return notices


def column(connection: psycopg.Connection, query: str) -> list:
    return sorted(value for (value,) in connection.execute(query))


def rows_of_day(connection: psycopg.Connection, day: str) -> int:
    query = f"SELECT at FROM t WHERE day_of(at) = '{day}'"
    connection.execute("SET enable_seqscan = off")
    assert "by_day" in str(column(connection, f"EXPLAIN {query}"))
    return len(column(connection, query))


@pytest.mark.parametrize(
    ("statement", "width"),
    [
        ("CREATE INDEX ON t (noted(v))", SMALL),
        ("CREATE INDEX IF NOT EXISTS i ON t (v) WHERE noted(v) > 0", LARGE),
        ("CREATE INDEX CONCURRENTLY ON t (noted(v))", SMALL),
        ("CREATE INDEX CONCURRENTLY ON t (noted(v))", LARGE),
    ],
)
def test_each_write_and_notice_arrives_once(connection, statement, width):
    notices = prepare(connection, width)
    connection.execute(statement)
    assert column(connection, "TABLE seen") == sorted(notices) == NOTED
    valid = column(connection, "SELECT indisvalid FROM pg_index WHERE indrelid = 't'::regclass")
    assert valid == [True, True]


@pytest.mark.parametrize(
    "action",
    ["ALTER v TYPE bigint USING noted(v)", "ADD w int GENERATED ALWAYS AS (noted(v)) STORED"],
)
def test_a_rewrite_keeps_each_write_once(connection, action):
    notices = prepare(connection, LARGE)
    connection.execute(f"ALTER TABLE t {action}")
    # The notices of the copy that was given up may come first.
    assert column(connection, "TABLE seen") == sorted(notices[-len(NOTED) :]) == NOTED


def test_a_rewrite_keeps_the_writes_of_an_index(connection):
    prepare(connection, LARGE)
    connection.execute("CREATE INDEX ON t (noted(v)); TRUNCATE seen")
    connection.execute("ALTER TABLE t ALTER id TYPE bigint")
    assert column(connection, "TABLE seen") == NOTED


def test_a_failed_build_takes_the_writes_back(connection):
    prepare(connection)
    with pytest.raises(psycopg.errors.UniqueViolation):
        connection.execute("CREATE UNIQUE INDEX i ON t ((noted(v) % 399))")
    assert column(connection, "TABLE seen") == []
    assert column(connection, "SELECT to_regclass('i')") == [None]


def test_more_notices_than_are_held_back_arrive_unless_they_are_hidden(connection):
    notices = prepare(connection)
    connection.execute("CREATE INDEX ON t (told(v))")
    connection.execute("SET client_min_messages = warning")
    connection.execute("CREATE INDEX ON t (told(id))")
    assert sorted(notices) == list(range(1, 401))


@pytest.mark.parametrize("how", ["", "CONCURRENTLY"])
def test_notifications_are_sent_and_the_own_table_is_not_written(connection, how):
    prepare(connection)
    note = "CREATE OR REPLACE FUNCTION note(v int) RETURNS void LANGUAGE sql AS $${}$$"
    connection.execute(note.format("SELECT pg_notify('built', v::text)") + "; LISTEN built")
    connection.execute(f"CREATE INDEX {how} ON t (noted(v))")
    assert sorted(int(n.payload) for n in connection.notifies(timeout=20, stop_after=4)) == NOTED
    connection.execute(note.format("INSERT INTO t VALUES (-v, 1)"))
    with pytest.raises(psycopg.errors.ObjectInUse):
        connection.execute(f"CREATE INDEX {how} ON t (noted(id))")


def test_a_build_has_the_variables_of_its_client(connection):
    connection.execute(f"{DAYS}; SET TimeZone = 'Asia/Tokyo'; SET app.shift = 10")
    connection.execute("CREATE INDEX by_day ON t (day_of(at))")
    assert rows_of_day(connection, "2026-01-12") == 1


def test_work_without_a_client_has_the_variables_of_the_database(node, connection):
    connection.execute("CREATE DATABASE tokyo")
    connection.execute("ALTER DATABASE tokyo SET TimeZone = 'Asia/Tokyo'")
    with node.connect(dbname="tokyo") as local:
        local.execute(f"{DAYS}; CREATE INDEX by_day ON t (day_of(at))")
    assert "by_day" not in str(connection.execute("CHECK CLUSTER").fetchall())
    connection.execute("CREATE DATABASE osaka TEMPLATE tokyo")
    with node.connect(dbname="osaka") as local:
        local.execute("SET TimeZone = 'Asia/Tokyo'")
        assert rows_of_day(local, "2026-01-02") == 1
    for name in ("tokyo", "osaka"):
        connection.execute(f"DROP DATABASE {name} (FORCE)")
