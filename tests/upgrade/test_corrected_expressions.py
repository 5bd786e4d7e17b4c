"""Definitions whose meaning 0.7.0 has corrected, as earlier releases have stored them."""

import psycopg
import pytest

from tests.lib.cluster_process import query, wait_for
from tests.lib.node_process import NodeProcess

LISTS = """
CREATE TABLE t (r real, c char(4)); INSERT INTO t VALUES (0.1, 'ab');
CREATE INDEX ON t (c) WHERE r IN (1 / 10.0, 2 / 10.0);
CREATE VIEW reals AS SELECT * FROM t WHERE r IN (0.1::numeric, 0.2::numeric);
CREATE VIEW padded AS SELECT * FROM t WHERE c IN ('ab '::text, 'cd'::text);
CREATE TABLE checked (r real CHECK (r NOT IN (1 / 10.0, 2 / 10.0)))
"""
COLLATIONS = """
CREATE COLLATION ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE FUNCTION me() RETURNS text IMMUTABLE LANGUAGE sql AS $$ SELECT 'ann' COLLATE public.ci $$;
CREATE TABLE doc (id int PRIMARY KEY, owner text, w text COLLATE "en-x-icu", v text COLLATE "en-x-icu");
CREATE INDEX ON doc ((owner = me()));
CREATE INDEX ON doc ((greatest(ROW(w), ROW(v)) IS NOT DISTINCT FROM ROW(v)));
INSERT INTO doc VALUES (1, 'ann', 'a', 'B'), (2, 'ANN', 'c', 'B')
"""


@pytest.fixture
def upgraded(tmp_path, release):
    node = NodeProcess(tmp_path / "store")

    def from_release(commit, definitions):
        node.environment = release(commit)
        query(node.start(), definitions)
        assert node.stop() == 0
        node.environment = {}
        node.start()
        outdated = "TABLE nodedb_internal.outdated_indexes"
        wait_for(lambda: not query(node, outdated), 60, "the renewal")
        return node.connect(options="-c enable_seqscan=off")

    yield from_release
    node.kill()


def test_a_stored_in_compares_by_the_type_of_its_left_side(upgraded):
    client = upgraded("820dd788", LISTS)
    for view in ("reals", "padded"):
        [(text,)] = client.execute("SELECT pg_get_viewdef(%s)", [view])
        assert len(client.execute(f"TABLE {view}").fetchall()) == 1
        assert len(client.execute(text).fetchall()) == 1
    indexed = "SELECT count(*) FROM t WHERE c = 'ab' AND r IN (1 / 10.0, 2 / 10.0)"
    assert client.execute(indexed).fetchone() == (1,)
    with pytest.raises(psycopg.errors.CheckViolation):
        client.execute("INSERT INTO checked VALUES (0.1)")
    written = "(r = ANY (ARRAY[0.1, 0.2]), 1) IN (SELECT true, 1)"
    client.execute(f"CREATE VIEW written AS SELECT * FROM t WHERE {written}")
    assert client.execute("TABLE written").fetchall() == []


def test_indexes_with_lent_collations_are_renewed(upgraded):
    client = upgraded("8d9495ce", COLLATIONS)
    for condition, key in (
        ("(owner = me()) = false", 2),
        ("(greatest(ROW(w), ROW(v)) IS NOT DISTINCT FROM ROW(v)) = true", 1),
    ):
        assert client.execute(f"SELECT id FROM doc WHERE {condition}").fetchall() == [(key,)]
    client.execute("CREATE EXTENSION amcheck")
    indexes = "pg_index WHERE indrelid = 'doc'::regclass"
    client.execute(f"SELECT bt_index_check(indexrelid, true) FROM {indexes}")
