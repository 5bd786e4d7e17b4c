"""Programs and event triggers that run at any node, over rows in several data groups."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest
from psycopg import errors

from tests.lib.cluster_process import ClusterProcess, query, running_cluster

if TYPE_CHECKING:
    from collections.abc import Iterator

SCHEMA = """
CREATE TABLE codes (id int PRIMARY KEY, uses int DEFAULT 0);
CREATE FUNCTION is_code(k int) RETURNS bool STABLE LANGUAGE plpgsql
  AS 'BEGIN RETURN EXISTS (SELECT FROM codes WHERE id = k); END';
CREATE FUNCTION use(k int) RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO codes VALUES (k);
  RETURN true;
EXCEPTION WHEN unique_violation THEN
  UPDATE codes SET uses = uses + 1 WHERE id = k;
  RETURN false;
END $$;
CREATE PROCEDURE use_all(high int) LANGUAGE plpgsql AS $$
BEGIN
  FOR k IN 1..high LOOP
    PERFORM use(k);
    IF k % 4 = 0 THEN COMMIT; END IF;
  END LOOP;
  ROLLBACK;
END $$;
CREATE DOMAIN code AS int CHECK (is_code(VALUE));
CREATE TABLE orders (id int PRIMARY KEY, first code, second int CHECK (is_code(second)))"""
WATCH = """
CREATE TABLE heard (name text PRIMARY KEY CHECK (name <> 'public.secret'));
CREATE FUNCTION hear() RETURNS event_trigger LANGUAGE plpgsql AS
    'BEGIN INSERT INTO heard SELECT object_identity FROM pg_event_trigger_ddl_commands(); END';
CREATE EVENT TRIGGER hear ON ddl_command_end EXECUTE FUNCTION hear();
"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    with running_cluster(tmp_path_factory.mktemp("programs"), 3, "--num-groups", "3") as started:
        yield started


def test_programs_read_and_write_all_groups_from_every_node(cluster: ClusterProcess) -> None:
    connections = [node.connect() for node in cluster.nodes]
    connections[0].execute(SCHEMA)
    for place, connection in enumerate(connections):
        connection.execute("CALL use_all(%s)", [14])
        assert connection.execute("SELECT is_code(12), is_code(13)").fetchone() == (True, False)
        assert connection.execute("SELECT 12::code").fetchone() == (12,)
        connection.execute("INSERT INTO orders VALUES (%s, 1, 2)", [place])
        with pytest.raises(errors.CheckViolation):
            connection.execute("INSERT INTO orders VALUES (9, 1, 13)")
        with connection.transaction(force_rollback=True):
            used = "SELECT count(*) FROM codes WHERE use(id + 6) AND NOT is_code(id + 6)"
            assert connection.execute(used).fetchone() == (6,)
    for connection in connections:
        totals = connection.execute("SELECT count(*), sum(uses) FROM codes").fetchone()
        assert totals == (12, 24)
        connection.close()


def test_a_trigger_made_at_one_follower_fires_at_another(cluster: ClusterProcess) -> None:
    """What it writes commits with the DDL."""
    leader = cluster.leader()
    query(leader, "CREATE DATABASE watched")
    first, second = (node for node in cluster.nodes if node is not leader)
    with first.connect(dbname="watched") as maker, second.connect(dbname="watched") as other:
        maker.execute(WATCH)
        other.execute("CREATE TABLE t AS SELECT 1 AS a")
        other.execute("CREATE INDEX CONCURRENTLY online ON t (a)")
        with pytest.raises(errors.CheckViolation):
            other.execute("CREATE INDEX secret ON t (a)")
        heard = maker.execute("SELECT name, to_regclass('secret') FROM heard ORDER BY 1")
        assert heard.fetchall() == [("public.online", None), ("public.t", None)]
