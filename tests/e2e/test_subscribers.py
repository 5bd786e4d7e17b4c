"""PostgreSQL as a subscriber, and as the measure of what pgoutput says."""

from __future__ import annotations

import re
import struct
import subprocess
from typing import TYPE_CHECKING, Final

import pytest

from tests.e2e.test_backup import needs_pg_dump
from tests.lib import postgres_18
from tests.lib.cluster_process import wait_for
from tests.lib.subscribers import WAIT_SECONDS, running_postgresql

if TYPE_CHECKING:
    from collections.abc import Iterator

    import psycopg

    from bench.servers import Server
    from tests.lib.node_process import NodeProcess

TABLES: Final = """
CREATE TYPE mood AS ENUM ('low', 'high');
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE TABLE plain (
    id int PRIMARY KEY, gone int, t varchar(9), n numeric(6, 2), at timestamptz, j jsonb, a int[],
    b bytea, m mood, p positive, twice int GENERATED ALWAYS AS (id * 2) STORED
);
ALTER TABLE plain DROP gone;
CREATE TABLE whole (a int, b text);
ALTER TABLE whole REPLICA IDENTITY FULL;
CREATE TABLE indexed (a int NOT NULL UNIQUE, b text, secret text);
ALTER TABLE indexed REPLICA IDENTITY USING INDEX indexed_a_key;
CREATE TABLE parted (k int PRIMARY KEY, v text) PARTITION BY RANGE (k);
CREATE TABLE low PARTITION OF parted FOR VALUES FROM (0) TO (10);
CREATE TABLE high (v text, k int NOT NULL);
ALTER TABLE parted ATTACH PARTITION high FOR VALUES FROM (10) TO (20);
"""
PUBLICATIONS: Final = """
CREATE PUBLICATION everything FOR ALL TABLES;
CREATE PUBLICATION few FOR TABLE plain, whole, indexed (a, b) WHERE (a < 10), parted WHERE (k <> 12)
    WITH (publish_via_partition_root);
CREATE PUBLICATION "New" FOR TABLE indexed (a, b) WHERE (a = 50), low WITH (publish = 'insert');
"""
CHANGES: Final = (
    """INSERT INTO plain VALUES (1, 'é', 1.5, '2020-01-02 03:04:05+00', '{"a": [1]}', '{1,NULL}',
        '\\x00ff', 'low', 3), (2, DEFAULT, NULL, NULL, NULL, NULL, NULL, NULL, NULL)""",
    "UPDATE plain SET m = 'high' WHERE id = 1",
    "DELETE FROM plain WHERE id = 2",
    "INSERT INTO whole VALUES (1, NULL)",
    "UPDATE whole SET b = 'x'",
    "DELETE FROM whole",
    "INSERT INTO indexed VALUES (1, 'in', 's')",
    "INSERT INTO indexed VALUES (50, 'out', 's')",
    "UPDATE indexed SET b = 'same key' WHERE a = 1",
    "UPDATE indexed SET a = 2 WHERE a = 1",
    "UPDATE indexed SET a = 20 WHERE a = 2",
    "UPDATE indexed SET a = 3 WHERE a = 50",
    "DELETE FROM indexed WHERE a = 20",
    "INSERT INTO parted VALUES (1, 'low')",
    "INSERT INTO parted VALUES (11, 'high'), (12, 'filtered')",
    "UPDATE parted SET v = 'higher' WHERE k = 11",
    "TRUNCATE parted",
    "INSERT INTO parted VALUES (13, 'again')",
    "TRUNCATE whole RESTART IDENTITY CASCADE",
    "BEGIN; INSERT INTO whole VALUES (7, 'undone'); ROLLBACK",
    """INSERT INTO plain (id) VALUES (4); SELECT pg_logical_emit_message(true, 'p', 'between');
    UPDATE plain SET id = 5 WHERE id = 4; DELETE FROM plain WHERE id = 5""",
    "SELECT pg_logical_emit_message(false, 'p', '\\x00ff'::bytea)",
)
READINGS: Final = (("everything", "off"), ("few", "on"), ('few, "New"', "off"), ('"New"', "off"))
SHOWN: Final = (
    "SELECT r::text FROM plain r UNION ALL SELECT w::text FROM whole w"
    " UNION ALL SELECT (a, b)::text FROM indexed WHERE a < 10"
    " UNION ALL SELECT p::text FROM parted p WHERE k <> 12"
)


@pytest.fixture(scope="module")
def postgresql() -> Iterator[Server]:
    with running_postgresql() as server:
        yield server


@pytest.fixture
def other(postgresql: Server) -> Iterator[psycopg.Connection]:
    with postgresql.connect() as connection:
        connection.execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
        connection.execute(TABLES)
        yield connection
        if connection.execute("SELECT FROM pg_subscription").rowcount:  # The test has failed.
            connection.execute("ALTER SUBSCRIPTION s DISABLE")
            connection.execute("ALTER SUBSCRIPTION s SET (slot_name = NONE)")
            connection.execute("DROP SUBSCRIPTION s")


def decoded(connection: psycopg.Connection) -> list[list[bytes]]:
    """Return the messages of each reading, with names for OIDs and without LSNs and times."""
    connection.execute(PUBLICATIONS)
    connection.execute("SELECT pg_create_logical_replication_slot('compared', 'pgoutput', true)")
    for statement in CHANGES:
        connection.execute(statement)
    connection.execute("ALTER TABLE whole ADD c int DEFAULT 4")
    connection.execute("INSERT INTO whole VALUES (2, 'wider')")
    connection.execute(
        """INSERT INTO whole VALUES (3); ALTER TABLE whole DROP b; ALTER PUBLICATION "New" ADD TABLE whole;
        INSERT INTO whole VALUES (4); ALTER PUBLICATION few DROP TABLE whole; DELETE FROM whole WHERE a = 4"""
    )
    names = connection.execute(
        "SELECT oid, relname FROM pg_class WHERE relnamespace = 'public'::regnamespace"
        " UNION ALL SELECT oid, typname FROM pg_type WHERE typname IN ('mood', 'positive')"
    ).fetchall()
    by_oid = {struct.pack("!I", oid): f"<{name}>".encode() for oid, name in names}
    oids = re.compile(b"|".join(map(re.escape, by_oid)))
    found = []
    for publications, binary in READINGS:
        rows = connection.execute(
            "SELECT data FROM pg_logical_slot_peek_binary_changes('compared', NULL, NULL,"
            " 'proto_version', '1', 'publication_names', %s, 'binary', %s, 'messages', 'on')",
            (publications, binary),
        )
        messages: list[bytes] = []
        for (data,) in rows:
            is_frame = data[:1] in b"BC"
            plain = data[:1] * len(data) if is_frame else oids.sub(lambda m: by_oid[m[0]], data)
            if data[:1] == b"M":
                plain = data[:2] + data[10:]
            # When a description is repeated is up to the sender.
            if data[:1] not in b"RY" or plain not in messages:
                messages.append(plain)
        found.append(messages)
    connection.execute("SELECT pg_drop_replication_slot('compared')")
    connection.execute('DROP PUBLICATION everything, few, "New"')
    return found


def test_pgoutput_says_what_that_of_postgresql_says(
    connection: psycopg.Connection, other: psycopg.Connection
) -> None:
    connection.execute(TABLES)
    for ours, theirs in zip(decoded(connection), decoded(other), strict=True):
        assert theirs
        assert ours == theirs


def follow(node: NodeProcess, other: psycopg.Connection, options: str, version: int = 15) -> None:
    """Have PostgreSQL copy tables, follow their changes, take one more, and leave."""
    connection = node.connect()
    connection.execute(TABLES + PUBLICATIONS)
    connection.execute("INSERT INTO plain (id, t) SELECT g, g FROM generate_series(10, 1500) g")
    connection.execute("INSERT INTO indexed VALUES (7, 'copied', 's'), (70, 'left', 's')")

    def wait_for_copies() -> None:
        syncing = "SELECT FROM pg_subscription_rel WHERE srsubstate <> 'r'"
        wait_for(lambda: not other.execute(syncing).rowcount, WAIT_SECONDS, "the copies")

    def wait_until_equal(query: str) -> None:
        wanted = sorted(connection.execute(query))
        wait_for(lambda: sorted(other.execute(query)) == wanted, WAIT_SECONDS, "equal rows")

    dsn = node.dsn(options=f"-cnodedb.postgres_version={version}")
    other.execute(f"CREATE SUBSCRIPTION s CONNECTION $${dsn}$$ PUBLICATION few {options}")
    for statement in CHANGES:
        if statement.startswith("TRUNCATE"):
            wait_for_copies()  # One that it came before would fail, and be made again.
        connection.execute(statement)
    wait_until_equal(SHOWN)
    for each in (connection, other):
        each.execute("CREATE TABLE late (a int PRIMARY KEY)")
    connection.execute("INSERT INTO late VALUES (1); ALTER PUBLICATION few ADD TABLE late")
    other.execute("ALTER SUBSCRIPTION s REFRESH PUBLICATION")
    wait_for_copies()
    connection.execute("INSERT INTO late VALUES (2); UPDATE plain SET id = -id WHERE id % 3 = 0")
    wait_until_equal(f"{SHOWN} UNION ALL SELECT a::text FROM late")
    assert other.execute("SELECT count(*), count(secret) FROM indexed").fetchone() == (2, 0)
    errors = "SELECT apply_error_count + sync_error_count FROM pg_stat_subscription_stats"
    assert other.execute(errors).fetchall() == [(0,)]
    other.execute("DROP SUBSCRIPTION s")
    assert connection.execute("SELECT slot_name FROM pg_replication_slots").fetchall() == []
    connection.execute('DROP PUBLICATION everything, few, "New"')


def test_postgresql_follows_a_node(node: NodeProcess, other: psycopg.Connection) -> None:
    follow(node, other, "")


@pytest.fixture
def newer() -> Iterator[psycopg.Connection]:
    if postgres_18.BINARIES is None:
        pytest.skip("needs PostgreSQL 18")
    with running_postgresql(postgres_18.BINARIES) as server, server.connect() as connection:
        yield connection


@pytest.mark.parametrize("version", [pytest.param(15, marks=pytest.mark.slow), 18])
def test_postgresql_18_follows(node: NodeProcess, newer: psycopg.Connection, version: int) -> None:
    newer.execute(TABLES)
    follow(node, newer, "WITH (binary, streaming = parallel, origin = none, failover)", version)


@needs_pg_dump
def test_generated_columns_are_published(node: NodeProcess, newer: psycopg.Connection) -> None:
    execute, dsn = node.connect().execute, node.dsn(options="-cnodedb.postgres_version=18")
    execute("CREATE TABLE t (a int PRIMARY KEY, b int GENERATED ALWAYS AS (a * 2) STORED)")
    execute("CREATE PUBLICATION p FOR TABLE t WITH (publish_generated_columns = stored)")
    execute("INSERT INTO t VALUES (1)")
    newer.execute("CREATE TABLE t (a int PRIMARY KEY, b int)")
    newer.execute(f"CREATE SUBSCRIPTION s CONNECTION $${dsn}$$ PUBLICATION p WITH (enabled = off)")
    newer.execute("ALTER SUBSCRIPTION s SET (failover)")
    newer.execute("ALTER SUBSCRIPTION s ENABLE")
    wait_for(lambda: newer.execute("TABLE t").fetchall() == [(1, 2)], WAIT_SECONDS, "the copy")
    execute("UPDATE t SET a = 4")
    wait_for(lambda: newer.execute("TABLE t").fetchall() == [(4, 8)], WAIT_SECONDS, "the change")
    newer.execute("DROP SUBSCRIPTION s")
    older = subprocess.run(["pg_dump", node.dsn()], capture_output=True, text=True, check=False)
    assert 'publication "p" cannot be dumped' in older.stderr
    dumped = subprocess.check_output([postgres_18.program("pg_dump"), dsn], text=True)
    assert "publish_generated_columns = stored" in dumped
    execute("DROP PUBLICATION p")
