"""An older node runs a routine over PostgreSQL's C symbol; what it lacks waits for version 21."""

from __future__ import annotations

from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.fault.test_cluster_change import READY_SECONDS, is_ready
from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.releases import LAST_COMMITS, unpack
from tests.upgrade.test_rolling import is_raised

if TYPE_CHECKING:
    from pathlib import Path

LINKED = """
CREATE EXTENSION unaccent;
CREATE FUNCTION plain(text) RETURNS text LANGUAGE c STRICT AS '$libdir/unaccent', 'unaccent_dict';
CREATE VIEW shown AS SELECT concat(plain('é'), 'a', NULL)
"""
WAITING = (
    "CREATE VIEW v AS SELECT textin(int4out(1))",
    "CREATE EXTENSION amcheck",
    "CREATE EXTENSION pg_trgm SCHEMA pg_catalog",
)


def test_only_what_older_nodes_lack_waits(tmp_path: Path) -> None:
    old = unpack(LAST_COMMITS[20], tmp_path / "old")
    with running_cluster(tmp_path, 3, environment=old) as cluster:
        nodes = cluster.nodes
        for node in nodes:
            assert node.stop() == 0
            node.environment = {}
            node.start()
            wait_for(lambda node=node: is_ready(node), READY_SECONDS, "a ready node")
            if node is nodes[0]:
                query(node, LINKED)
                for statement in WAITING:
                    with pytest.raises(psycopg.Error, match="needs cluster version 21"):
                        query(node, statement)
            assert [query(each, "TABLE shown") for each in nodes] == [[("ea",)]] * len(nodes)
        wait_for(lambda: is_raised(nodes[0]), READY_SECONDS, "the new version")
        for statement in WAITING:
            query(nodes[0], statement)
        assert query(nodes[2], "SELECT *, similarity('a', 'a') FROM v") == [("1", 1.0)]
