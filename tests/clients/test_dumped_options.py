"""Dumps of tables with nodedb's own options load, and the options work afterwards."""

import itertools

import psycopg
import pytest

from nodedb.cli.main import main
from tests.clients.test_pg_dump import dump, execute, new_database, run
from tests.isolation.postgresql import BINARIES

pytestmark = pytest.mark.skipif(
    not (BINARIES / "pg_dump").exists(), reason="the clients of PostgreSQL 15 are not installed"
)

NUMBERS = itertools.count()
TABLES = """
CREATE TABLE docs (tenant int, id int UNIQUE, tags int[], body text, PRIMARY KEY (tenant, id))
    WITH (distribute_by = 'tenant', fillfactor = 70);
CREATE INDEX ON docs USING gin (tags);
CREATE TABLE parted (tenant int, id int, PRIMARY KEY (tenant, id), FOREIGN KEY (tenant, id) REFERENCES docs)
    PARTITION BY RANGE (id) WITH (distribute_by = 'tenant');
CREATE TABLE low PARTITION OF parted FOR VALUES FROM (0) TO (20);
CREATE TABLE high PARTITION OF parted DEFAULT;
CREATE TABLE pinned (id int PRIMARY KEY);
CREATE TABLE loose (id int PRIMARY KEY, tenant int) WITH (distribute_by = 'tenant NULL');
INSERT INTO loose VALUES (1, NULL), (2, 2);
INSERT INTO docs SELECT g % 2, g, ARRAY[g % 5], repeat(md5(g::text), g * 9) FROM generate_series(1, 40) g;
INSERT INTO parted SELECT tenant, id FROM docs;
INSERT INTO pinned VALUES (1);
ALTER TABLE parted RENAME tenant TO "The, ""Tenant""\";
ALTER TABLE parted SET (writer_node = 9, fillfactor = 70);
ALTER TABLE pinned SET (writer_node = 9);
CREATE TABLE tasks (id int PRIMARY KEY, tenant int NOT NULL) PARTITION BY RANGE (id);
CREATE TABLE all_tasks PARTITION OF tasks DEFAULT;
CREATE TABLE notes (task int REFERENCES tasks, tenant int NOT NULL) WITH (distribute_by = 'tenant');
INSERT INTO tasks SELECT id, tenant FROM docs;
INSERT INTO notes TABLE tasks;
ALTER TABLE tasks SET (distribute_by = 'tenant');
"""


@pytest.fixture(scope="module")
def server(serve, tmp_path_factory):
    with serve(tmp_path_factory.mktemp("node")) as node:
        yield node


@pytest.fixture(scope="module")
def dumps(server, tmp_path_factory):
    folder, original = tmp_path_factory.mktemp("dumps"), new_database(server.dsn(), "old", TABLES)
    for name, *flags in ("plain",), ("custom", "-Fc"), ("inserts", "--inserts"):
        assert run("pg_dump", original, *flags, "--file", folder / name) == ""
    return folder, dump(original)


def assert_spread_by_tenant(connection, table):
    routing = f"SHOW ROUTING FOR TABLE {table} KEY "
    keys = "(1)", "(1, 3)", "(1, 25)", "(0)"
    *same, other = (connection.execute(routing + key).fetchone()[0] for key in keys)
    assert len(set(same)) == 1
    assert other not in same


@pytest.mark.sample(2)
@pytest.mark.parametrize(
    "command",
    [
        "psql -Xq -f plain",
        "pg_restore -1 custom",
        "psql -Xq -1 -f plain",
        "psql -Xq -f inserts",
        "pg_restore custom",
        "pg_restore -j2 custom",
        "import plain",
    ],
)
def test_a_dump_loads(server, dumps, command):
    (folder, expected), (program, *flags, file) = dumps, command.split()
    name = f"new_{next(NUMBERS)}"
    dsn = f"{server.dsn()} dbname={name}"
    if program == "import":
        url = f"postgresql://nodedb@{server.host}:{server.port}/nodedb"
        assert main(["import", str(folder / file), "--url", url, "--database", name]) == 0
    else:
        execute(server.dsn(), f"CREATE DATABASE {name}")
        assert ":" not in run(program, dsn, *flags, folder / file)
    assert dump(dsn) == expected
    with psycopg.connect(dsn, autocommit=True) as connection:
        for table in "docs", "low", "high", "all_tasks":
            assert_spread_by_tenant(connection, table)
        connection.execute("SET enable_seqscan = off")
        found = "SELECT sum(length(body)) FROM docs WHERE tenant = 0 AND tags @> '{0}'"
        assert connection.execute(found).fetchone() == (100 * 9 * 32,)
        with pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
            connection.execute("DELETE FROM pinned")


def test_a_new_primary_key_keeps_the_rows_of_a_tenant_together(server):
    with psycopg.connect(new_database(server.dsn(), "rekeyed", ""), autocommit=True) as connection:
        connection.execute("""
            CREATE TABLE t (a int, b int, c int, PRIMARY KEY (a, b)) WITH (distribute_by = 'a');
            INSERT INTO t SELECT g % 2, g, -g FROM generate_series(1, 40) g""")
        connection.execute("ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (a, c)")
        assert_spread_by_tenant(connection, "t")
        assert connection.execute("SELECT sum(b) FROM t WHERE a = 1").fetchone() == (400,)
