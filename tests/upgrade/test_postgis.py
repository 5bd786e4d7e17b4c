"""The extension postgis waits for cluster version 21, and then works at every node."""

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


def test_it_waits_for_the_cluster_version(tmp_path: Path) -> None:
    old = unpack(LAST_COMMITS[20], tmp_path / "old")
    with running_cluster(tmp_path, 3, environment=old) as cluster:
        nodes = cluster.nodes
        for node in nodes:
            assert node.stop() == 0
            node.environment = {}
            node.start()
            wait_for(lambda node=node: is_ready(node), READY_SECONDS, "a ready node")
            if node is nodes[0]:
                with pytest.raises(psycopg.Error) as raised:
                    query(node, "CREATE EXTENSION postgis")
                assert raised.value.sqlstate in ("55000", "0A000")  # The latter from an older node.
        wait_for(lambda: is_raised(nodes[0]), READY_SECONDS, "the new version")
        query(nodes[0], "CREATE EXTENSION postgis")
        query(nodes[1], "CREATE TABLE t (g geometry(Point, 4326))")
        query(nodes[2], "CREATE INDEX ON t USING gist (ST_Transform(g, 3857))")
        for node in nodes:
            query(node, "INSERT INTO t VALUES ('POINT(1 0)')")
        for node in nodes:
            near = "ST_DWithin(ST_Transform(g, 3857), 'SRID=3857;POINT(111319 0)', 1)"
            assert query(node, f"SELECT count(*) FROM t WHERE {near}") == [(3,)]
