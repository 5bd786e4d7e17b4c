"""ALTER TABLE ... SET (distribution), on a standalone node and on three nodes."""

from __future__ import annotations

import itertools

import psycopg
import pytest
from psycopg import errors

from tests.lib.cluster_process import running_cluster
from tests.lib.node_process import running
from tests.lib.redistributed import (
    LONG_LENGTH,
    change,
    contents,
    distribution_of,
    make_tables,
    rows_of,
)

BOTH_WAYS = pytest.mark.parametrize(("start", "end"), [("home", "hash"), ("hash", "home")])
LOCKED, ONLINE = 30, 2500
"""With so few rows a change holds its lock throughout, and with so many it is online."""
_numbers = itertools.count()


def both_ways_and_sizes(online_from):
    """The gate runs one direction online, and the other under the lock."""
    cases = [
        pytest.param(
            start,
            end,
            rows,
            marks=[] if (start == online_from) == (rows == ONLINE) else [pytest.mark.slow],
        )
        for start, end in (("home", "hash"), ("hash", "home"))
        for rows in (LOCKED, ONLINE)
    ]
    return pytest.mark.parametrize(("start", "end", "rows"), cases)


@pytest.fixture(
    scope="module",
    params=["standalone", pytest.param("one group", marks=pytest.mark.slow), "cluster"],
)
def nodes(request, tmp_path_factory):
    directory = tmp_path_factory.mktemp("distribution")
    if request.param == "standalone":
        with running(directory / "store") as node:
            yield [node]
    else:
        flags = ("--num-groups", "1") if request.param == "one group" else ()
        with running_cluster(directory, 3, *flags) as cluster:
            yield cluster.nodes


@pytest.fixture
def connect(nodes):
    """Open sessions in a new schema, each at the next node."""
    schema, turns, opened = f"s{next(_numbers)}", itertools.cycle(nodes), []

    def open_session():
        opened.append(next(turns).connect(options=f"-c search_path={schema}"))
        return opened[-1]

    open_session().execute(f"CREATE SCHEMA {schema}")
    yield open_session
    for connection in opened:
        connection.close()


@both_ways_and_sizes(online_from="home")
def test_rows_indexes_and_constraints_come_along(connect, start, end, rows):
    first, second = connect(), connect()
    make_tables(first, start, rows)
    if rows > 100:
        first.execute("UPDATE t SET body = repeat(id::text, %s) WHERE id < 3", (LONG_LENGTH,))
    first.execute("""
        CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''fired''; END';
        CREATE TRIGGER r BEFORE INSERT OR UPDATE OR DELETE ON t FOR EACH ROW EXECUTE FUNCTION refuse()
    """)
    before = contents(second)
    for table in ("t", "child", "owner"):
        change(first, table, end)
    assert distribution_of(second, "t") == end
    assert contents(second) == before
    assert rows_of(second, "SELECT reloptions FROM pg_class WHERE oid = 't'::regclass") == [(None,)]
    second.execute("DROP TRIGGER r ON t")
    for error, text in (
        (errors.UniqueViolation, "INSERT INTO t (email) VALUES ('e7')"),
        (errors.UniqueViolation, "INSERT INTO t (email, code) VALUES ('E8', 1)"),
        (errors.UniqueViolation, "INSERT INTO t (place) VALUES (9)"),
        (errors.UniqueViolation, "INSERT INTO t (amount, code) VALUES (8, 1)"),
        (errors.ForeignKeyViolation, "INSERT INTO t (owner) VALUES (77)"),
        (errors.ForeignKeyViolation, "INSERT INTO child VALUES (-1)"),
        (errors.ForeignKeyViolation, "DELETE FROM owner"),
    ):
        with pytest.raises(error):
            second.execute(text)
    assert rows_of(first, "INSERT INTO t DEFAULT VALUES RETURNING id")[0][0] > rows
    first.execute("DELETE FROM t")
    assert contents(second) == rows_of(second, "SELECT * FROM child") == []


@both_ways_and_sizes(online_from="hash")
def test_older_snapshots_read_the_former_storage(connect, start, end, rows):
    admin, old, serial, past = connect(), connect(), connect(), connect()
    make_tables(admin, start, rows)
    admin.execute("CREATE TABLE other (id int PRIMARY KEY)")
    admin.execute(
        "CREATE FUNCTION email_of(n int) RETURNS text LANGUAGE plpgsql STABLE"
        " AS 'BEGIN RETURN (SELECT email FROM t WHERE id = n); END'"
    )
    before = contents(admin)
    ((moment,),) = rows_of(admin, "SELECT clock_timestamp()::text FROM pg_sleep(0.02)")
    old.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT * FROM other")
    serial.execute("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT * FROM other")
    admin.execute("SELECT pg_sleep(0.02); UPDATE t SET email = 'first' WHERE id = 7")
    change(admin, "t", end)
    admin.execute("UPDATE t SET email = 'second' WHERE id = 7")
    change(admin, "t", start)

    def emails(connection):
        by_key = connection.execute("SELECT email FROM t WHERE id = %s", (7,), prepare=True)
        texts = ("SELECT email FROM t WHERE id = 7", "SELECT email_of(7)")
        return {by_key.fetchone(), *(rows_of(connection, text)[0] for text in texts)}

    assert emails(past) == emails(past) == {("second",)}
    as_of = f"AS OF SYSTEM TIME '{moment}'"
    assert rows_of(past, f"SELECT email FROM t {as_of} WHERE id = 7") == [("e7",)]
    past.execute(f"BEGIN {as_of}")
    for connection in (old, serial, past):
        assert emails(connection) == {("e7",)}
        assert contents(connection) == before
        with connection.cursor().copy("COPY t (email) TO STDOUT") as copy:
            assert ("e7",) in list(copy.rows())
        connection.execute("DECLARE c CURSOR FOR SELECT count(*) FROM t")
        assert rows_of(connection, "FETCH c") == [(rows,)]
    past.execute("COMMIT")
    assert emails(past) == {("second",)}
    ((exported,),) = rows_of(old, "SELECT pg_export_snapshot()")
    past.execute(f"BEGIN ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '{exported}'")
    assert emails(past) == {("e7",)}
    past.execute("COMMIT")
    for text in ("UPDATE t SET code = 1 WHERE id = 7", "INSERT INTO child VALUES (3)"):
        with pytest.raises(errors.SerializationFailure), old.transaction():
            old.execute(text)
    old.execute("INSERT INTO other VALUES (1); COMMIT")
    with pytest.raises(errors.SerializationFailure):
        serial.execute("INSERT INTO other VALUES (2); COMMIT")
    admin.execute("ALTER TABLE t ALTER body TYPE varchar(400000)")
    with pytest.raises(errors.ObjectNotInPrerequisiteState):
        past.execute(f"SELECT * FROM t {as_of}")


def test_a_serializable_reader_of_the_former_storage_causes_no_write_skew(connect):
    admin, serial = connect(), connect()
    admin.execute("""
        CREATE TABLE t (n int) WITH (distribution = 'home'); INSERT INTO t VALUES (0);
        CREATE TABLE other (n int)
    """)
    serial.execute("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT FROM other")
    change(admin, "t", "hash")
    admin.execute("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT FROM other; UPDATE t SET n = 1")
    admin.execute("COMMIT")
    assert rows_of(serial, "SELECT n FROM t") == [(0,)]
    with pytest.raises(errors.SerializationFailure):
        serial.execute("INSERT INTO other VALUES (1); COMMIT")


@both_ways_and_sizes(online_from="home")
def test_partitions_follow_their_table(connect, start, end, rows):
    admin, old = connect(), connect()
    admin.execute(f"""
        CREATE TABLE p (id int PRIMARY KEY, v text) PARTITION BY RANGE (id)
            WITH (distribution = '{start}');
        CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (0) TO (10);
        CREATE TABLE p2 PARTITION OF p FOR VALUES FROM (10) TO (9999) PARTITION BY HASH (id);
        CREATE TABLE p3 PARTITION OF p2 FOR VALUES WITH (MODULUS 1, REMAINDER 0);
        CREATE TABLE other (id int);
        INSERT INTO p SELECT g, repeat('v', 100) FROM generate_series(1, {rows}) g
    """)
    old.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT * FROM other")
    change(admin, "ONLY p", end)
    assert distribution_of(admin, "p1") == start
    change(admin, "p", end)
    admin.execute("CREATE TABLE p4 PARTITION OF p DEFAULT; DELETE FROM p WHERE id = 20")
    assert {distribution_of(admin, name) for name in ("p1", "p3", "p4")} == {end}
    assert rows_of(admin, "SELECT count(*) FROM p") == [(rows - 1,)]
    assert rows_of(old, "SELECT count(*) FROM p") == [(rows,)]
    assert rows_of(old, "SELECT id FROM p WHERE id = %s", 20) == [(20,)]


@BOTH_WAYS
def test_in_a_block_it_commits_or_rolls_back_with_the_rest(connect, start, end):
    first, second = connect(), connect()
    make_tables(first, start, 30)
    before = contents(second)
    steps = f"""
        BEGIN; DELETE FROM t WHERE id = 3;
        ALTER TABLE t SET (distribution = '{end}', fillfactor = 50), ADD more int DEFAULT 1;
        ALTER TABLE t SET (distribution = '{start}'); DELETE FROM t WHERE id = 4;
        ALTER TABLE t SET (distribution = '{end}'), DROP more
    """
    first.execute(f"{steps}; ROLLBACK")
    assert (distribution_of(second, "t"), contents(second)) == (start, before)
    first.execute(f"{steps}; COMMIT")
    assert (distribution_of(second, "t"), contents(second)) == (end, before[:2] + before[4:])


def test_auto_brings_a_small_table_home_and_other_kinds_change_too(connect):
    connection = connect()
    connection.execute("""
        CREATE TABLE a (id int PRIMARY KEY) WITH (distribution = 'hash');
        CREATE TEMP TABLE b (id int PRIMARY KEY) WITH (distribution = 'hash');
        CREATE MATERIALIZED VIEW c WITH (distribution = 'hash') AS SELECT 1 AS id;
        INSERT INTO a VALUES (1); INSERT INTO b VALUES (1)
    """)
    connection.execute("ALTER TABLE a RESET (distribution)")
    change(connection, "b", "AUTO")
    connection.execute("ALTER MATERIALIZED VIEW c SET (distribution = home)")
    assert {distribution_of(connection, name) for name in "ab"} == {"home"}
    assert rows_of(connection, "TABLE a UNION ALL TABLE b UNION ALL TABLE c") == [(1,)] * 3


def test_ddl_under_an_older_snapshot_checks_the_present_rows(connect):
    admin, old = connect(), connect()
    admin.execute("""
        CREATE DOMAIN amount AS int; CREATE TABLE other (id int);
        CREATE TABLE a (n amount) WITH (distribution = 'hash'); INSERT INTO a VALUES (-1)
    """)
    old.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT * FROM other")
    change(admin, "a", "home")
    for text in ("ALTER DOMAIN amount ADD CHECK (VALUE > 0)", "ALTER TABLE a ADD CHECK (n > 0)"):
        with pytest.raises(errors.CheckViolation), old.transaction():
            old.execute(text)


def test_bad_requests_are_refused(connect):
    connection = connect()
    ((schema,),) = rows_of(connection, "SELECT current_schema()")
    connection.execute(f"""
        CREATE TABLE d (a int, b int, c int[], PRIMARY KEY (a, b)) WITH (distribute_by = 'a');
        CREATE INDEX ON d USING gin (c); INSERT INTO d VALUES (1, 2, '{{3}}');
        CREATE ROLE {schema}; GRANT ALL ON SCHEMA {schema} TO {schema}; GRANT ALL ON d TO {schema}
    """)
    with pytest.raises(errors.InvalidParameterValue) as raised:
        change(connection, "d", "range")
    assert "auto, hash, home" in raised.value.diag.message_hint
    with pytest.raises(errors.InvalidParameterValue, match="distribute_by"):
        change(connection, "d", "home")
    connection.execute(f"SET ROLE {schema}")
    with pytest.raises(psycopg.errors.InsufficientPrivilege):
        change(connection, "d", "hash")
    connection.execute("RESET ROLE; ALTER TABLE d RESET (distribute_by), SET (distribution = home)")
    change(connection, "d", "hash")
    assert rows_of(connection, "SELECT b FROM d WHERE c @> '{3}' AND a = 1") == [(2,)]
