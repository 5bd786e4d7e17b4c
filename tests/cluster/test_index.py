"""Indexes are built while clients of all nodes write, and go on when the lead changes."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from tests.lib.cluster_process import ClusterProcess, http, query, running_cluster, wait_for
from tests.lib.online_load import Load, Statement, check_index, make_table

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

ROWS = 60_000
PROGRESS = "SELECT 1 FROM pg_stat_progress_create_index WHERE tuples_done > 0"
OWNERS = "SELECT DISTINCT group_id FROM [SHOW ROUTING]"
VALID = "SELECT indisvalid FROM pg_index WHERE indexrelid = to_regclass('t_v')"


@pytest.mark.parametrize("count", [1, 3], ids=["one group", "three groups"])
def test_clients_of_all_nodes_go_on_writing(tmp_path: Path, count: int) -> None:
    with running_cluster(tmp_path, 3, "--num-groups", str(count)) as cluster:
        if count > 1:
            wait_for(cluster.leads_everywhere, 20, "groups led by all nodes")
        connection = cluster.nodes[1].connect()
        make_table(connection, 10_000)
        loads = [Load(node, 10_000, 2, seed) for seed, node in enumerate(cluster.nodes, 1)]
        with loads[0], loads[1], loads[2]:
            for definition in ("INDEX t_v ON t (v)", "UNIQUE INDEX t_v ON t (v, id)"):
                wait_for_writes(loads)
                connection.execute("DROP INDEX IF EXISTS t_v")
                connection.execute(f"CREATE {definition}")
        for load, node in zip(loads, cluster.nodes, strict=True):
            load.report(node.store.name)
        check_index(connection)


@pytest.mark.parametrize("count", [1, 3], ids=["one group", "three groups"])
def test_index_build_finishes_when_leadership_returns_to_the_former_leader(
    tmp_path: Path, count: int
) -> None:
    with running_cluster(tmp_path, 3, "--fault-injection", "--num-groups", str(count)) as cluster:
        first = cluster.leader(1)
        make_rows(first)
        second = next(node for node in cluster.nodes if node is not first)
        hand_over(cluster, first, second)
        build = Statement(second, "CREATE INDEX t_v ON t (v)")
        wait_for(lambda: query(second, PROGRESS), 20, "a build under way")
        hand_over(cluster, second, first)
        assert build.end() is None
        check_built(first)


@pytest.mark.distribution("hash")
def test_index_build_goes_on_while_the_only_group_is_split(tmp_path: Path) -> None:
    with running_cluster(tmp_path, 3, "--num-groups", "1") as cluster:
        leader = cluster.leader(1)
        make_rows(leader)
        holder = leader.connect()  # The build stands at the last row until this block ends.
        holder.execute(f"BEGIN; SELECT FROM t WHERE id = {ROWS} FOR UPDATE")
        build = Statement(leader, "CREATE INDEX t_v ON t (v)")
        wait_for(lambda: query(leader, PROGRESS), 20, "a build under way")
        query(leader, "ALTER GROUP 1 SPLIT")
        wait_for(lambda: len(query(leader, OWNERS)) == 2, 60, "two groups with rows")
        holder.execute("COMMIT")
        assert build.end() is None
        check_built(leader)


def make_rows(node: NodeProcess) -> None:
    query(node, "CREATE TABLE t (id int PRIMARY KEY, v int)")
    query(node, f"INSERT INTO t SELECT i, i % 1000 FROM generate_series(1, {ROWS}) i")


def check_built(node: NodeProcess) -> None:
    wait_for(lambda: query(node, VALID) == [(True,)], 60, "the index")
    assert query(node, "SELECT count(*) FROM t WHERE v = 7") == [(ROWS // 1000,)]


def wait_for_writes(loads: list[Load]) -> None:
    """Wait until clients have written for a while since."""
    before = sum(load.writes for load in loads)
    wait_for(lambda: sum(load.writes for load in loads) > before + 50, 20, "writers")


def hand_over(cluster: ClusterProcess, source: NodeProcess, target: NodeProcess) -> None:
    """Have a node lead the data, and wait until it does."""
    group = {"group": 1, "target": int(dict(query(target, "SHOW CLUSTER"))["node_id"])}

    def is_done() -> bool:
        http(source, "/debug/fault", {"transfer": [group]})
        return cluster.leader(1) is target

    wait_for(is_done, 20, "another leader")
