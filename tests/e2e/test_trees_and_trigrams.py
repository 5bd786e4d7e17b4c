"""ltree, intarray and pg_trgm as drivers and pg_dump meet them."""

from pathlib import Path

import psycopg
import pytest

from tests.e2e.test_ddl_dump import PG_DUMP, dump
from tests.lib.node_process import NodeProcess

SCHEMA = """
CREATE EXTENSION ltree; CREATE EXTENSION intarray; CREATE EXTENSION pg_trgm;
CREATE TABLE goods (
    path ltree PRIMARY KEY CHECK (path ~ 'shop.*'), also ltree[], rule lquery, words ltxtquery,
    name text, tags int[], wanted query_int DEFAULT '1&!2');
CREATE INDEX ON goods USING gist (path gist_ltree_ops (siglen = 16), also);
CREATE INDEX ON goods USING gin (name gin_trgm_ops, tags gin__int_ops);
CREATE VIEW pots AS SELECT path, #tags AS count FROM goods WHERE name % 'pot' AND tags @@ wanted;
INSERT INTO goods VALUES ('shop.pots', '{a.b,""}', '*.a@{1,}', 'a|b&!c', 'pots', '{1,3}');
"""


@pytest.mark.skipif(PG_DUMP is None, reason="pg_dump is not installed")
@pytest.mark.usefixtures("needs_psql")
def test_a_dump_restores(node: NodeProcess, connection: psycopg.Connection, tmp_path: Path) -> None:
    connection.execute("CREATE DATABASE before")
    connection.execute("CREATE DATABASE after")
    try:
        with node.connect(dbname="before") as before:
            before.execute(SCHEMA)
        text, script = dump(node, "before"), tmp_path / "dump.sql"
        script.write_text(text)
        node.psql("-q", "-d", node.dsn(dbname="after"), "-f", str(script))
        assert dump(node, "after") == text
        with node.connect(dbname="after") as after:
            assert after.execute("SELECT * FROM pots").fetchall() == [("shop.pots", 2)]
    finally:
        connection.execute("DROP DATABASE before")
        connection.execute("DROP DATABASE after")


def test_binary_forms_are_a_version_and_the_text(connection: psycopg.Connection) -> None:
    connection.execute("CREATE EXTENSION ltree; CREATE TABLE t (a ltree, b lquery, c ltxtquery)")

    def load(*row: bytes) -> None:
        with connection.cursor().copy("COPY t FROM STDIN (FORMAT binary)") as copy:
            copy.write_row(row)

    load("\1a.é".encode(), b"\1*{0,}.b", b"\1a&b")
    assert connection.execute("SELECT * FROM t", binary=True).fetchall() == [
        ("\1a.é".encode(), b"\1*.b", b"\1a & b")
    ]
    with pytest.raises(psycopg.errors.InternalError, match="unsupported ltree version number 2"):
        load(b"\2a", b"\1a", b"\1a")
    with pytest.raises(psycopg.errors.SyntaxError, match="lquery syntax error at character 3"):
        load(b"\1a", b"\1a..b", b"\1a")


def test_a_prepared_search_follows_the_threshold(connection: psycopg.Connection) -> None:
    connection.execute(
        "CREATE EXTENSION pg_trgm; CREATE TABLE t (name text);"
        " CREATE INDEX ON t USING gin (name gin_trgm_ops);"
        " INSERT INTO t VALUES ('harbour'), ('harbor'), ('hat'), ('mill'); SET enable_seqscan = off"
    )
    for threshold, count in ((0.9, 1), (0.3, 2), (0.1, 3), (0, 4), (0.9, 1)):
        connection.execute("SELECT set_limit(%s::real)", [threshold])
        query = "SELECT count(*) FROM t WHERE name %% %s"
        assert connection.execute(query, ["harbour"], prepare=True).fetchone() == (count,)
