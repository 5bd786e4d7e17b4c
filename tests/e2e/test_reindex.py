"""REINDEX of a schema or a database rebuilds every index in it."""

import psycopg
import pytest

KEY = "CREATE OR REPLACE FUNCTION r.k(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS "
TABLES = """
CREATE TABLE r.plain AS SELECT 1 AS n; CREATE UNIQUE INDEX ON r.plain (r.k(n));
CREATE MATERIALIZED VIEW r.kept AS SELECT 1 AS n; CREATE INDEX ON r.kept (r.k(n));
CREATE TABLE r.parted (n int) PARTITION BY LIST (n); CREATE INDEX ON r.parted (r.k(n));
CREATE TABLE r.part PARTITION OF r.parted DEFAULT; INSERT INTO r.parted VALUES (1)
"""


@pytest.mark.parametrize("what", ["SCHEMA r", "SCHEMA CONCURRENTLY r", "DATABASE"])
def test_indexes_follow_a_replaced_function(node, connection, what: str) -> None:
    connection.execute(f"CREATE SCHEMA r; {KEY} 'BEGIN RETURN n; END'; {TABLES}")
    connection.execute(f"{KEY} 'BEGIN RETURN n + 1; END'; SET enable_seqscan = off")
    texts = [f"SELECT n FROM r.{name} WHERE r.k(n) = 2" for name in ("plain", "kept", "parted")]
    assert [connection.execute(text).fetchall() for text in texts] == [[]] * 3
    with psycopg.connect(node.dsn(dbname=connection.info.dbname)) as other:
        other.execute("CREATE TEMP TABLE own (n int UNIQUE); COMMIT")
        connection.execute(f"REINDEX {what}")
    assert [connection.execute(text).fetchall() for text in texts] == [[(1,)]] * 3
    connection.execute("DROP SCHEMA r CASCADE")
