"""Statistics of columns outlast an upgrade, and the next ANALYZE adds those of indexes."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from tests.fault.test_cluster_change import READY_SECONDS
from tests.lib.cluster_process import query, wait_for
from tests.lib.upgrading import upgrade_all
from tests.upgrade.test_changed_keys import nodes_of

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


@pytest.mark.parametrize("size", [1, pytest.param(3, marks=pytest.mark.slow)])
def test_a_table_of_a_release_without_them(tmp_path: Path, release, size: int) -> None:
    with nodes_of(tmp_path, release("c6f27bdb"), size) as nodes:
        query(nodes[0], TABLE)
        query(nodes[0], "ALTER TABLE a SET (autovacuum_enabled = off)")
        query(nodes[0], "ANALYZE a")
        upgrade_all(nodes)
        assert [estimates(node) for node in nodes] == [OF_COLUMNS] * len(nodes)
        query(nodes[0], "ANALYZE a")
        for node in nodes:
            wait_for(lambda node=node: estimates(node) == OF_INDEXES, READY_SECONDS, "statistics")
