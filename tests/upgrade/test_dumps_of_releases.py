"""Definitions that a release has stored keep their meaning in a dump."""

from pathlib import Path

import psycopg
import pytest

from tests.isolation.postgresql import BINARIES, running_postgresql
from tests.lib.cluster_process import query
from tests.lib.dumps import output_of
from tests.lib.node_process import NodeProcess

pytestmark = pytest.mark.skipif(
    not (BINARIES / "postgres").exists(), reason="PostgreSQL 15 is missing"
)
DEFINITIONS = """
CREATE EXTENSION citext;
CREATE TEXT SEARCH CONFIGURATION plain (COPY = simple);
CREATE FUNCTION same(json, json) RETURNS bool IMMUTABLE RETURN $1::jsonb = $2::jsonb;
CREATE OPERATOR = (LEFTARG = json, RIGHTARG = json, FUNCTION = same);
CREATE DOMAIN letter AS citext CHECK (VALUE BETWEEN 'a' AND 'z');
CREATE TABLE t (w citext CHECK (w BETWEEN 'a' AND 'z'), l letter, j json, EXCLUDE (w WITH =));
CREATE FUNCTION word_of(t) RETURNS citext IMMUTABLE RETURN ($1).w;
ALTER TABLE t ADD CHECK (word_of(t) BETWEEN 'a' AND 'z') NO INHERIT;
CREATE TABLE heir () INHERITS (t);
INSERT INTO t VALUES ('M', 'M', '1');
CREATE TABLE p (w citext) PARTITION BY LIST (NULLIF(w, 'M'));
CREATE TABLE part PARTITION OF p FOR VALUES IN (NULL);
INSERT INTO p VALUES ('m');
CREATE TABLE log (w citext, n int, j json DEFAULT NULLIF('1'::json, ' 1'));
CREATE UNIQUE INDEX ON log (n) WHERE w IS NOT DISTINCT FROM 'm';
CREATE STATISTICS s ON (NULLIF(j, '1') IS NULL), NULLIF(w, 'm') FROM log;
CREATE VIEW v AS SELECT *, (w, 1) = ('m', 1) AND to_tsvector('plain', w) @@ 'm' AS ok
    FROM t JOIN p USING (w) WHERE j IN (SELECT ' 1'::json) AND w BETWEEN 'a' AND 'z';
CREATE MATERIALIZED VIEW m AS SELECT CASE w WHEN 'm' THEN ok END AS ok FROM v;
CREATE RULE r AS ON INSERT TO v DO INSTEAD INSERT INTO log SELECT new.w, 1
    WHERE new.w BETWEEN 'a' AND 'z' ON CONFLICT (n) WHERE w IS NOT DISTINCT FROM 'm' DO NOTHING;
CREATE FUNCTION bump(x citext) RETURNS int
    BEGIN ATOMIC UPDATE log SET n = n + 1 WHERE (w, 1) = (x, n) RETURNING n; END
"""


@pytest.mark.sample(1)
@pytest.mark.parametrize("commit", ["4457c64", "267f1499", "820dd788"])
def test_stored_definitions_are_restored(tmp_path: Path, release, commit: str) -> None:
    node = NodeProcess(tmp_path / "store")
    try:
        node.environment = release(commit)
        query(node.start(), DEFINITIONS)
        assert node.stop() == 0
        node.environment = {}
        query(node.start(), "CREATE DATABASE restored")
        dump = output_of(BINARIES / "pg_dump", node.dsn(), "--no-owner")
        with running_postgresql() as postgres:
            for dsn in (postgres, node.dsn(dbname="restored")):
                output_of(BINARIES / "psql", dsn, "-Xqb", "-vON_ERROR_STOP=1", script=dump)
                with psycopg.connect(dsn) as restored:
                    restored.execute("INSERT INTO v VALUES ('M'), ('M')")
                    found = restored.execute("SELECT v.ok, m.ok, log.j, bump('m') FROM v, m, log")
                    assert found.fetchall() == [(True, True, None, 2)]
    finally:
        node.kill()
