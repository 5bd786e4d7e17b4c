"""Indexes are built while clients of all nodes write, and go on when the lead changes."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from tests.lib.cluster_process import ClusterProcess, http, query, running_cluster, wait_for
from tests.lib.online_load import Load, Statement, check_index, make_table

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

PROGRESS = "SELECT 1 FROM pg_stat_progress_create_index WHERE tuples_done > 0"
OWNERS = "SELECT DISTINCT group_id FROM [SHOW ROUTING]"
VALID = "SELECT indisvalid FROM pg_index WHERE indexrelid = to_regclass('t_v')"


@pytest.fixture(
    scope="module", params=["3", pytest.param("1", marks=pytest.mark.slow)], ids="{} groups".format
)
def shared(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[ClusterProcess]:
    flags = "--fault-injection", "--num-groups", request.param
    with running_cluster(tmp_path_factory.mktemp("index"), 3, *flags) as cluster:
        if request.param != "1":
            wait_for(cluster.leads_everywhere, 20, "groups led by all nodes")
        yield cluster


@pytest.fixture
def cluster(shared: ClusterProcess) -> ClusterProcess:
    for node in shared.nodes:
        node.close_connections()
    query(shared.nodes[0], "DROP TABLE IF EXISTS t")
    return shared


@pytest.mark.parametrize("rows", [4000, pytest.param(10_000, marks=pytest.mark.slow)])
def test_clients_of_all_nodes_go_on_writing(cluster: ClusterProcess, rows: int) -> None:
    connection = cluster.nodes[1].connect()
    make_table(connection, rows)
    loads = [Load(node, rows, 2, seed) for seed, node in enumerate(cluster.nodes, 1)]
    with loads[0], loads[1], loads[2]:
        for definition in ("INDEX t_v ON t (v)", "UNIQUE INDEX t_v ON t (v, id)"):
            wait_for_writes(loads)
            connection.execute("DROP INDEX IF EXISTS t_v")
            connection.execute(f"CREATE {definition}")
    for load, node in zip(loads, cluster.nodes, strict=True):
        load.report(node.store.name)
    check_index(connection)


@pytest.mark.parametrize(
    ("rows", "is_held"), [(6000, True), pytest.param(60_000, False, marks=pytest.mark.slow)]
)
def test_index_build_finishes_when_leadership_returns_to_the_former_leader(
    cluster: ClusterProcess, rows: int, *, is_held: bool
) -> None:
    """A short build would be over before the lead returns, so a block holds it at its last row."""
    first = cluster.leader(1)
    make_rows(first, rows)
    second = next(node for node in cluster.nodes if node is not first)
    hand_over(cluster, first, second)
    holder = second.connect()
    if is_held:
        holder.execute(f"BEGIN; SELECT FROM t WHERE id = {rows} FOR UPDATE")
    build = Statement(second, "CREATE INDEX t_v ON t (v)")
    wait_for(lambda: query(second, PROGRESS), 20, "a build under way")
    hand_over(cluster, second, first)
    holder.close()
    assert build.end() is None
    check_built(first, rows)


@pytest.mark.parametrize("rows", [6000, pytest.param(60_000, marks=pytest.mark.slow)])
@pytest.mark.distribution("hash")
def test_index_build_goes_on_while_the_only_group_is_split(tmp_path: Path, rows: int) -> None:
    with running_cluster(tmp_path, 3, "--num-groups", "1") as cluster:
        leader = cluster.leader(1)
        make_rows(leader, rows)
        holder = leader.connect()  # The build stands at the last row until this block ends.
        holder.execute(f"BEGIN; SELECT FROM t WHERE id = {rows} FOR UPDATE")
        build = Statement(leader, "CREATE INDEX t_v ON t (v)")
        wait_for(lambda: query(leader, PROGRESS), 20, "a build under way")
        query(leader, "ALTER GROUP 1 SPLIT")
        wait_for(lambda: len(query(leader, OWNERS)) == 2, 60, "two groups with rows")
        holder.execute("COMMIT")
        assert build.end() is None
        check_built(leader, rows)


def make_rows(node: NodeProcess, rows: int) -> None:
    query(node, "CREATE TABLE t (id int PRIMARY KEY, v int)")
    query(node, f"INSERT INTO t SELECT i, i % 1000 FROM generate_series(1, {rows}) i")


def check_built(node: NodeProcess, rows: int) -> None:
    wait_for(lambda: query(node, VALID) == [(True,)], 60, "the index")
    assert query(node, "SELECT count(*) FROM t WHERE v = 7") == [(rows // 1000,)]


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
