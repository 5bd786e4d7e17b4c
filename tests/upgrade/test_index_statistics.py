"""Statistics of indexes wait for cluster version 21; those of columns outlast the upgrade."""

from __future__ import annotations

from typing import TYPE_CHECKING

from tests.fault.test_cluster_change import READY_SECONDS, is_ready
from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.releases import LAST_COMMITS, unpack
from tests.upgrade.test_rolling import is_raised

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

TABLE = """
CREATE TABLE a (id int PRIMARY KEY, n int, tags int[]);
CREATE INDEX ON a (nullif(id % 4, 0));
CREATE INDEX ON a USING gin (tags);
INSERT INTO a SELECT g, g % 10, ARRAY[g % 2, g + 10] FROM generate_series(1, 2000) g;
"""
CONDITIONS = ("n = 1", "nullif(id % 4, 0) IS NULL", "tags @> '{1}'")
OF_COLUMNS = [200, 10, 10]
OF_INDEXES = [200, 500, 1000]


def estimates(node: NodeProcess) -> list[int]:
    explained = (f"EXPLAIN (FORMAT JSON) SELECT * FROM a WHERE {each}" for each in CONDITIONS)
    return [query(node, text)[0][0][0]["Plan"]["Plan Rows"] for text in explained]


def test_they_wait_for_the_cluster_version(tmp_path: Path) -> None:
    old = unpack(LAST_COMMITS[20], tmp_path / "old")
    with running_cluster(tmp_path, 3, environment=old) as cluster:
        nodes = cluster.nodes
        query(nodes[0], TABLE)
        query(nodes[0], "ANALYZE a")
        for node in nodes:
            assert node.stop() == 0
            node.environment = {}
            node.start()
            wait_for(lambda node=node: is_ready(node), READY_SECONDS, "a ready node")
            assert estimates(node) == OF_COLUMNS
            query(node, "ANALYZE a")
            assert [estimates(each) for each in nodes] == [OF_COLUMNS] * len(nodes)
        wait_for(lambda: is_raised(nodes[0]), READY_SECONDS, "the new version")
        query(nodes[0], "ANALYZE a")
        for node in nodes:
            wait_for(lambda node=node: estimates(node) == OF_INDEXES, READY_SECONDS, "statistics")
