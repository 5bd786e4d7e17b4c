"""Values that were sent for a column's old type are not misread after ALTER COLUMN TYPE."""

import struct
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from tests.lib.cluster_process import wait_for
from tests.lib.node_process import SqlServer

INT8, FLOAT8 = 20, 701
INSERT = b"INSERT INTO t VALUES ($1)"


@pytest.mark.parametrize("name", [b"put", b""])
def test_a_parameter_keeps_its_type_until_the_next_parse(
    node: SqlServer, connection: psycopg.Connection, name: bytes
) -> None:
    connection.execute("CREATE TABLE t (v bigint)")
    clients = [node.connect() for _ in range(3)]
    for client in clients:
        client.pgconn.prepare(name, INSERT)
    connection.execute("ALTER TABLE t ALTER v TYPE float8")
    for client in (each.pgconn for each in clients):
        for _ in range(4):
            assert client.exec_prepared(name, [struct.pack("!q", 5)], [1]).command_tuples == 1
        assert client.describe_prepared(name).param_type(0) == INT8
        for _ in range(4):
            assert client.exec_params(INSERT, [struct.pack("!d", 5)], None, [1]).command_tuples == 1
        assert client.describe_prepared(b"").param_type(0) == FLOAT8
    assert connection.execute("SELECT v, count(*) FROM t GROUP BY v").fetchall() == [(5.0, 24)]


@pytest.mark.parametrize(
    ("text", "stored"),
    [
        ("INSERT INTO t VALUES ({}, '2020-01-01 10:00')", "01:00:00"),
        ("INSERT INTO t SELECT {}, '2020-01-01 10:00+02'", "08:00:00"),
        ("EXECUTE put({}, '2020-01-01 10:00+02')", "01:00:00"),
    ],
)
def test_a_statement_that_waits_for_the_change(
    node: SqlServer, connection: psycopg.Connection, text: str, stored: str
) -> None:
    connection.execute("CREATE TABLE t (id int PRIMARY KEY, at timestamp)")
    clients = [node.connect() for _ in range(3)]
    for number, client in enumerate(clients, 10):
        client.execute("SET TimeZone = 'Asia/Tokyo'; PREPARE put AS INSERT INTO t VALUES ($1, $2)")
        client.execute(text.format(number))
    waiting = "SELECT count(DISTINCT pid) = 3 FROM pg_locks WHERE NOT granted"
    with ThreadPoolExecutor() as pool, connection.transaction():
        connection.execute("ALTER TABLE t ALTER at TYPE timestamptz")
        sent = [pool.submit(each.execute, text.format(n)) for n, each in enumerate(clients)]
        wait_for(lambda: connection.execute(waiting).fetchone()[0], 30, "three waiting writers")
    assert [each.result().rowcount for each in sent] == [1, 1, 1]
    times = "SELECT (at AT TIME ZONE 'UTC')::time::text FROM t WHERE id < 10"
    assert connection.execute(times).fetchall() == [(stored,)] * 3


@pytest.mark.parametrize(
    "making",
    [
        "CREATE TABLE made AS SELECT %s + 1 AS n, %s AS word",
        "CREATE TEMP TABLE made AS SELECT %s + 1 AS n, %s AS word",
        "SELECT %s + 1 AS n, %s AS word INTO made",
    ],
)
def test_the_query_that_makes_a_table_takes_parameters(
    node: SqlServer, connection: psycopg.Connection, making: str
) -> None:
    for client in (connection, node.connect(), node.connect()):
        for number, is_named in enumerate((False, True, True)):
            assert client.execute(making, (number, "x"), prepare=is_named).rowcount == 1
            assert client.execute("TABLE made").fetchall() == [(number + 1, "x")]
            client.pgconn.exec_(b"DROP TABLE made")  # The driver would forget its statements.
        with pytest.raises(psycopg.errors.FeatureNotSupported, match="bound parameters"):
            client.execute("CREATE MATERIALIZED VIEW kept AS SELECT %s", (1,))
