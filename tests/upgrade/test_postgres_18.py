"""A release's store has names and rights to which PostgreSQL 16 to 18 gave other meanings."""

from pathlib import Path

import pytest

from tests.lib.cluster_process import query
from tests.lib.node_process import NodeProcess

DEFINITIONS = """
CREATE ROLE readers; CREATE ROLE aloof NOINHERIT IN ROLE readers; CREATE ROLE heir IN ROLE readers;
CREATE FUNCTION casefold(text) RETURNS text IMMUTABLE RETURN 'folded';
CREATE FUNCTION json_value(jsonb, text) RETURNS text IMMUTABLE RETURN 'value';
CREATE FUNCTION uuidv7() RETURNS text RETURN 'id';
CREATE FUNCTION key_of(text) RETURNS text IMMUTABLE LANGUAGE plpgsql
    AS 'BEGIN RETURN casefold($1); END';
CREATE TABLE t (system_user text NOT NULL, id text DEFAULT uuidv7(), n numeric DEFAULT 10.0,
    g numeric GENERATED ALWAYS AS (n ^ 20) STORED);
CREATE INDEX ON t (key_of(system_user));
CREATE TABLE child () INHERITS (t); ALTER TABLE child ALTER system_user DROP NOT NULL;
INSERT INTO t VALUES ('A'); INSERT INTO child VALUES (NULL);
CREATE FUNCTION number_of(text) RETURNS int IMMUTABLE LANGUAGE plpgsql
    AS 'BEGIN RETURN $1::int; EXCEPTION WHEN others THEN RETURN -1; END';
CREATE TABLE codes (code text PRIMARY KEY); CREATE INDEX ON codes (number_of(code));
INSERT INTO codes VALUES ('2024_01'), ('0x10');
GRANT ALL ON t TO readers;
CREATE FUNCTION add(new t) RETURNS text
    BEGIN ATOMIC INSERT INTO t VALUES ('B') RETURNING new.id; END;
CREATE VIEW named AS SELECT system_user, id, g::text, json_value('1', '$') FROM t;
CREATE VIEW members AS SELECT * FROM pg_auth_members WHERE roleid = 'readers'::regrole
"""
QUESTIONS = (
    "DELETE FROM codes WHERE code = '2024_01' RETURNING number_of(code)",
    "SELECT code FROM codes WHERE number_of(code) = -1",
    "SELECT add(('C', 'given', 1, 1))",
    "SELECT * FROM named ORDER BY 1",
    "SELECT * FROM members ORDER BY 2",
    "SELECT count(*) FROM t WHERE key_of(system_user) = 'folded'",
    "SELECT count(*) FROM t WHERE system_user IS NULL",
    "SELECT has_table_privilege(r, 't', 'SELECT') FROM unnest('{aloof,heir}'::name[]) r",
)


def answers(node: NodeProcess, options: str = "") -> list[object]:
    connection = node.connect(options=f"-c enable_seqscan=off {options}")
    with connection, connection.transaction(force_rollback=True):
        return [connection.execute(question).fetchall() for question in QUESTIONS]


@pytest.mark.sample(1)
@pytest.mark.parametrize("commit", ["4457c64", "866eff54"])
def test_its_definitions_answer_as_before_under_both_versions(
    tmp_path: Path, release, commit: str
) -> None:
    node = NodeProcess(tmp_path / "store")
    try:
        node.environment = release(commit)
        query(node.start(), DEFINITIONS)
        before = answers(node)
        assert node.stop() == 0
        node.environment = {}
        assert answers(node.start()) == before
        assert answers(node, "-c nodedb.postgres_version=18") == before
    finally:
        node.kill()
