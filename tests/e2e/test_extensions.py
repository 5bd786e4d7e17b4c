"""Extensions' types through drivers, columns, dumps, backups and a restart."""

from __future__ import annotations

import asyncio
import subprocess
from typing import TYPE_CHECKING

import asyncpg
import psycopg
import pytest
from psycopg.types import TypeInfo
from psycopg.types.hstore import register_hstore

from tests.e2e.test_backup import back_up, needs_pg_dump, restore
from tests.e2e.test_ddl_dump import dump
from tests.lib.node_process import NodeProcess, running

if TYPE_CHECKING:
    from pathlib import Path

PAIRS = {"a": "1", 'é "\\': None, "": "NULL"}
OBJECTS = """
CREATE SCHEMA shelf;
CREATE EXTENSION citext;
CREATE EXTENSION hstore SCHEMA shelf;
CREATE EXTENSION earthdistance CASCADE;
CREATE DOMAIN mail AS citext CHECK (VALUE ~ '^[a-z]');
CREATE TABLE person (mail mail PRIMARY KEY, facts shelf.hstore DEFAULT 'a=>1', nicks citext[]);
CREATE TABLE pet (owner citext REFERENCES person, place earth);
CREATE UNIQUE INDEX ON person (shelf.fetchval(facts, 'a'));
CREATE INDEX ON person USING gin (nicks);
CREATE INDEX ON person USING gist (facts shelf.gist_hstore_ops (siglen = 32));
CREATE INDEX ON pet (owner citext_pattern_ops);
CREATE VIEW anns AS SELECT facts['a'] FROM person WHERE mail LIKE 'ann%';
REVOKE ALL ON FUNCTION shelf.akeys FROM PUBLIC;
INSERT INTO person VALUES ('Ann@x', DEFAULT, '{A,NULL}'), ('bob@x', 'a=>2, b=>NULL', NULL);
INSERT INTO pet VALUES ('ANN@X', ll_to_earth(1, 2));
"""


def check_objects(connection: psycopg.Connection) -> None:
    execute = connection.execute
    assert execute("SELECT * FROM anns").fetchall() == [("1",)]
    found = execute("SELECT facts::text FROM person WHERE mail = 'BOB@X'")
    assert found.fetchall() == [('"a"=>"2", "b"=>NULL',)]
    execute("SET enable_seqscan = off")
    for condition in ("nicks @> '{a}'", "facts OPERATOR(shelf.@>) 'a=>1'"):
        search = f"SELECT mail::text FROM person WHERE {condition}"
        assert "Bitmap Index Scan" in str(execute(f"EXPLAIN {search}").fetchall())
        assert execute(search).fetchall() == [("Ann@x",)]
    found = execute("SELECT typinput::text FROM pg_type WHERE typname = 'citext'")
    assert found.fetchall() == [("citextin",)]
    for statement, sqlstate in (
        ("INSERT INTO person VALUES ('aNN@x', '')", "23505"),
        ("INSERT INTO person VALUES ('cy@x', 'a=>2')", "23505"),
        ("DELETE FROM person", "23503"),
        ("DROP FUNCTION citext_eq", "2BP01"),
        ("DROP EXTENSION cube", "2BP01"),
    ):
        with pytest.raises(psycopg.Error) as raised:
            execute(statement)
        assert raised.value.sqlstate == sqlstate


@needs_pg_dump
def test_dump_backup_and_restart(tmp_path: Path) -> None:
    with running(tmp_path / "store") as node:
        for name in ("shop", "dumped"):
            node.connect().execute(f"CREATE DATABASE {name}")
        node.connect(dbname="shop").execute(OBJECTS)
        expected, archive = dump(node, "shop"), tmp_path / "archive"
        assert "CREATE EXTENSION IF NOT EXISTS hstore WITH SCHEMA shelf" in expected
        assert "CREATE FUNCTION" not in expected
        for command in (
            ("pg_dump", "-Fc", "-f", archive, node.dsn(dbname="shop")),
            ("pg_restore", "--exit-on-error", "-d", node.dsn(dbname="dumped"), archive),
        ):
            subprocess.run(command, check=True, timeout=120)
        back_up(node, tmp_path / "backup")
        restore(node, tmp_path / "backup", "--database", "shop=restored")
    with running(tmp_path / "store") as node:
        for name in ("shop", "dumped", "restored"):
            assert dump(node, name) == expected
            with node.connect(dbname=name) as connection:
                check_objects(connection)


@pytest.mark.parametrize("encoding", ["UTF8", "LATIN1"])
def test_psycopg_in_both_formats(node: NodeProcess, encoding: str) -> None:
    connection = node.connect(client_encoding=encoding)
    connection.execute("CREATE EXTENSION hstore; CREATE EXTENSION citext")
    connection.execute("CREATE TABLE t (h hstore, c citext DEFAULT 'É')")
    info = TypeInfo.fetch(connection, "hstore")
    assert info is not None
    register_hstore(info, connection)
    connection.execute("INSERT INTO t VALUES (%t), (%b)", (PAIRS, PAIRS))
    with connection.cursor().copy("COPY t TO STDOUT (FORMAT binary)") as source:
        data = b"".join(source)
    with connection.cursor().copy("COPY t FROM STDIN (FORMAT binary)") as target:
        target.write(data)
    for binary in (False, True):
        found = connection.execute("SELECT h, ARRAY[h] FROM t WHERE c = 'é'", binary=binary)
        assert found.fetchall() == [(PAIRS, [PAIRS])] * 4


@pytest.mark.parametrize(
    ("data", "sqlstate"),
    [
        ("00", "08P01"),
        ("ffffffff", "54000"),
        ("00000001 ffffffff ffffffff", "22004"),
        ("00000001 00000009 61", "08P01"),
        ("00000001 00000001 ff ffffffff", "22021"),
        ("00000000 00", "22P03"),
    ],
)
def test_a_bad_binary_hstore(connection: psycopg.Connection, data: str, sqlstate: str) -> None:
    connection.execute("CREATE EXTENSION hstore")
    result = connection.pgconn.exec_params(b"SELECT $1::hstore", [bytes.fromhex(data)], None, [1])
    assert result.error_field(psycopg.pq.DiagnosticField.SQLSTATE) == sqlstate.encode()


def test_asyncpg(node: NodeProcess) -> None:
    node.connect().execute("CREATE EXTENSION hstore; CREATE EXTENSION citext")

    async def ask() -> tuple[object, ...]:
        client = await asyncpg.connect(host="127.0.0.1", port=node.port, user="nodedb")
        try:
            await client.set_builtin_type_codec("hstore", codec_name="pg_contrib.hstore")
            return tuple(await client.fetchrow("SELECT $1::hstore, $2::citext = 'A'", PAIRS, "a"))
        finally:
            await client.close()

    assert asyncio.run(ask()) == (PAIRS, True)


def test_spilled_and_columnar_queries_keep_the_type_s_equality(
    connection: psycopg.Connection,
) -> None:
    execute = connection.execute
    execute("CREATE EXTENSION hstore; CREATE EXTENSION citext")
    execute(
        "CREATE TABLE t AS SELECT n, (translate(n::text, '01', 'aA') || n % 2)::citext c,"
        " hstore('k', n::text) h FROM generate_series(1, 8000) n"
    )
    queries = {
        "SELECT count(DISTINCT c) FROM t": "SELECT count(DISTINCT lower(c)) FROM t",
        "SELECT count(*) FROM t WHERE c = 'aa1'": "SELECT count(*) FROM t WHERE lower(c) = 'aa1'",
        "SELECT count(*) FROM t a JOIN t b USING (c) WHERE a.h <> b.h": (
            "SELECT count(*) FROM t a JOIN t b ON lower(a.c) = lower(b.c) WHERE a.n <> b.n"
        ),
        "SELECT n, h FROM t ORDER BY c, n": "SELECT n, h FROM t ORDER BY lower(c), n",
        "SELECT sum(n) FROM t": "SELECT 4000 * 8001",
    }
    expected = [execute(query).fetchall() for query in queries.values()]
    for setting in ("nodedb.columns = always", "query_memory_limit = '2MB'"):
        execute(f"RESET ALL; SET {setting}")
        assert [execute(query).fetchall() for query in queries] == expected


def test_statement_statistics_in_their_newest_version(connection: psycopg.Connection) -> None:
    execute = connection.execute
    execute("CREATE EXTENSION pg_stat_statements")
    execute("ALTER EXTENSION pg_stat_statements UPDATE TO '1.12'")
    execute("SELECT 1 AS counted")
    figures = (
        "SELECT calls, shared_blk_read_time, min_exec_time > 0, stats_since < minmax_stats_since,"
        " stats_since > now() - interval '1 hour' FROM pg_stat_statements WHERE query ~ 'counted$'"
    )
    assert execute(figures).fetchall() == [(1, 0, True, False, True)]
    execute("SELECT pg_stat_statements_reset(minmax_only => true)")
    assert execute(figures).fetchall() == [(1, 0, False, True, True)]
    execute("SELECT pg_stat_statements_reset()")
    assert execute(figures).fetchall() == []
    execute("DROP EXTENSION pg_stat_statements")


def test_foreign_connections_are_described(node: NodeProcess) -> None:
    execute = node.connect().execute
    execute(
        "CREATE EXTENSION postgres_fdw VERSION '1.2'; CREATE VIEW v AS SELECT pg_backend_pid() pid;"
        "CREATE SERVER s FOREIGN DATA WRAPPER postgres_fdw"
        f" OPTIONS (host '{node.host}', port '{node.port}', dbname 'nodedb');"
        "CREATE USER MAPPING FOR PUBLIC SERVER s;"
        "CREATE FOREIGN TABLE f (pid int) SERVER s OPTIONS (table_name 'v')"
    )
    (pid,) = execute("TABLE f").fetchone()
    listed = execute("SELECT * FROM postgres_fdw_get_connections()")
    assert listed.fetchall() == [("s", "public", True, False, None, pid)]
