"""Replicas whose entries were applied by different releases do not count as different."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.cluster.test_check import check, findings
from tests.fault.test_cluster_change import READY_SECONDS
from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.releases import RELEASES
from tests.lib.upgrading import start_all, upgrade, upgrade_all

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

pytestmark = pytest.mark.distribution("auto")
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


def work_at(nodes: list[NodeProcess], step: int) -> None:
    for place, node in enumerate(nodes):
        wait_for(partial(has_worked, node, f"{step}_{place}"), READY_SECONDS, "a commit")


def test_a_rolling_upgrade_leaves_no_finding(tmp_path: Path, release) -> None:
    old = release(RELEASES[-1])
    with running_cluster(tmp_path, 3, "--num-groups", "3", environment=old) as cluster:
        for step, node in enumerate(cluster.nodes):
            work_at(cluster.nodes, step)
            upgrade(node)
        assert findings(check(cluster.nodes[0], "WAIT")) == []


@pytest.mark.sample(1)
@pytest.mark.parametrize("commit", RELEASES[:-1])
def test_a_node_that_catches_up_after_the_change_over_leaves_no_finding(
    tmp_path: Path, release, commit: str
) -> None:
    """This release applies entries there which the others have applied with the earlier one."""
    with running_cluster(tmp_path, 3, "--num-groups", "3", environment=release(commit)) as cluster:
        behind, *others = cluster.nodes
        work_at(cluster.nodes, 0)
        behind.kill()
        work_at(others, 1)
        upgrade_all(others)
        start_all([behind])
        work_at(cluster.nodes, 2)
        assert findings(check(behind, "WAIT")) == []
