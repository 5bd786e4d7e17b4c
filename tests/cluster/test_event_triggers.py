"""Event triggers in a cluster: what they write commits with the DDL, at whichever node."""

from __future__ import annotations

from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.lib.cluster_process import running_cluster

if TYPE_CHECKING:
    from pathlib import Path

WATCH = """
CREATE TABLE heard (name text PRIMARY KEY CHECK (name <> 'public.secret'));
CREATE FUNCTION hear() RETURNS event_trigger LANGUAGE plpgsql AS
    'BEGIN INSERT INTO heard SELECT object_identity FROM pg_event_trigger_ddl_commands(); END';
CREATE EVENT TRIGGER hear ON ddl_command_end EXECUTE FUNCTION hear();
"""


def test_a_trigger_made_at_one_follower_fires_at_another(tmp_path: Path) -> None:
    with running_cluster(tmp_path, 3, "--num-groups", "3") as cluster:
        leader = cluster.leader()
        first, second = (node for node in cluster.nodes if node is not leader)
        with first.connect() as maker, second.connect() as other:
            maker.execute(WATCH)
            other.execute("CREATE TABLE t AS SELECT 1 AS a")
            other.execute("CREATE INDEX CONCURRENTLY online ON t (a)")
            with pytest.raises(psycopg.errors.CheckViolation):
                other.execute("CREATE INDEX secret ON t (a)")
            heard = maker.execute("SELECT name, to_regclass('secret') FROM heard ORDER BY 1")
            assert heard.fetchall() == [("public.online", None), ("public.t", None)]
