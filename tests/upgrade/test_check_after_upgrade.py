"""Replicas whose entries were applied by different releases do not count as different."""

from __future__ import annotations

from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.cluster.test_check import check, findings
from tests.fault.test_cluster_change import READY_SECONDS, is_ready
from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.releases import RELEASES, unpack

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

WORK = """
    CREATE TABLE t{0} (id serial PRIMARY KEY, name text UNIQUE, v numeric CHECK (v > 0));
    CREATE INDEX ON t{0} (lower(name), v) WHERE v > 5;
    INSERT INTO t{0} (name, v) SELECT 'Name' || i, i FROM generate_series(1, 300) i;
    DELETE FROM t{0} WHERE id % 3 = 0;
    CREATE VIEW v{0} AS SELECT name FROM t{0};
    CREATE ROLE r{0}; GRANT SELECT ON t{0} TO r{0};
    ANALYZE t{0}"""


def has_worked(node: NodeProcess, name: str) -> bool:
    try:
        query(node, WORK.format(name))
    except psycopg.OperationalError:
        return False
    except psycopg.errors.DuplicateTable:
        pass  # An attempt with an unknown outcome has committed.
    return True


@pytest.mark.slow
@pytest.mark.distribution("auto")
@pytest.mark.parametrize("release", RELEASES)
def test_a_rolling_upgrade_leaves_no_finding(tmp_path: Path, release: str) -> None:
    old = unpack(release, tmp_path / "old")
    with running_cluster(tmp_path, 3, "--num-groups", "3", environment=old) as cluster:
        for step, upgraded in enumerate(cluster.nodes):
            for place, node in enumerate(cluster.nodes):
                name = f"{step}_{place}"
                wait_for(lambda n=node, name=name: has_worked(n, name), READY_SECONDS, "a commit")
            assert upgraded.stop() == 0
            upgraded.environment = {}
            upgraded.start()
            wait_for(lambda node=upgraded: is_ready(node), READY_SECONDS, "a ready node")
        assert findings(check(cluster.nodes[0], "WAIT")) == []
