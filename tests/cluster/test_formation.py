"""Three nodes from clean stores become one cluster, whatever the order and the time between them."""

from __future__ import annotations

import itertools
import random
import shutil
import time
from typing import TYPE_CHECKING

import pytest

from tests.lib.cluster_process import ClusterProcess, http, query, running_cluster, wait_sparingly
from tests.lib.node_process import NodeFailed, NodeProcess, run_to_end

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

ORDERS = list(itertools.permutations(range(3)))
READY_AFTER_LAST_SECONDS = 10.0
SLOW_MACHINE_SECONDS = 30.0
"""What a test that runs beside others allows; the figure is printed."""


def cluster_ids(cluster: ClusterProcess) -> set[str]:
    return {dict(query(node, "SHOW CLUSTER"))["cluster_id"] for node in cluster.nodes}


def voters(cluster: ClusterProcess) -> bool:
    for node in cluster.nodes:
        rows = query(node, "SELECT group_id, members FROM [SHOW RAFT GROUPS]")
        if [row[1] for row in rows] != [len(cluster.nodes)] * 4:
            return False
    return True


def form(directory: Path, order: tuple[int, ...], seed: int, pause_max: float) -> float:
    """Start three nodes; returns the seconds from the last start to the last ready line."""
    chance = random.Random(seed)
    pauses = [chance.uniform(0, pause_max) for _ in range(2)]
    print(f"order {order}, pauses {pauses[0]:.1f} {pauses[1]:.1f}, seed {seed}")
    cluster = ClusterProcess(directory, 3)
    try:
        began = time.monotonic()
        cluster.start(order, pauses)
        seconds = time.monotonic() - began - sum(pauses)
        assert len(cluster_ids(cluster)) == 1
        assert sorted(cluster.node_ids()) == [1, 2, 3]
        wait_sparingly(lambda: voters(cluster), 20, "three voters in all groups")
        query(cluster.nodes[2], "CREATE TABLE t (a int)")
        query(cluster.nodes[1], "INSERT INTO t VALUES (1)")
        for node in cluster.nodes:
            assert query(node, "SELECT a FROM t") == [(1,)]
        return seconds
    except BaseException:
        print(cluster.logs())
        raise
    finally:
        cluster.close()


@pytest.mark.parametrize(
    ("order", "pause_max", "seconds_max"),
    [
        ((2, 1, 0), 2.0, SLOW_MACHINE_SECONDS),
        pytest.param((0, 1, 2), 0.0, SLOW_MACHINE_SECONDS, marks=pytest.mark.slow),
        *(
            pytest.param(order, 10.0, READY_AFTER_LAST_SECONDS, marks=pytest.mark.slow)
            for order in ORDERS
        ),
    ],
)
def test_any_order_and_any_pauses(
    tmp_path: Path, order: tuple[int, ...], pause_max: float, seconds_max: float
) -> None:
    seconds = form(tmp_path, order, random.randrange(1 << 30), pause_max)
    print(f"ready {seconds:.1f} s after the last start")
    assert seconds < seconds_max


def test_five_at_once_have_one_cluster_id(tmp_path: Path) -> None:
    cluster = ClusterProcess(tmp_path, 5)
    cluster.rpc.sort()
    for node in cluster.nodes:
        node.flags[node.flags.index("--join") + 1] = ",".join(cluster.rpc)
    try:
        cluster.start()
        assert len(cluster_ids(cluster)) == 1
        assert sorted(cluster.node_ids()) == [1, 2, 3, 4, 5]
    finally:
        cluster.close()


@pytest.fixture(scope="module")
def shared(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    with running_cluster(tmp_path_factory.mktemp("formed")) as cluster:
        yield cluster


@pytest.fixture
def cluster(shared: ClusterProcess) -> ClusterProcess:
    """Return the cluster, after starting the nodes that an earlier test has killed."""
    if killed := [place for place, node in enumerate(shared.nodes) if node not in shared.running()]:
        shared.start(killed)
    alive = "SELECT count(*) FROM [SHOW NODES] WHERE liveness = 'alive'"
    wait_sparingly(
        lambda: all(query(node, alive) == [(3,)] for node in shared.nodes), 30, "three nodes"
    )
    return shared


def test_a_restarted_cluster_is_the_same_one(cluster: ClusterProcess) -> None:
    query(cluster.nodes[0], "CREATE TABLE restarted (a int)")
    query(cluster.nodes[1], "INSERT INTO restarted SELECT generate_series(1, 500)")
    before = cluster_ids(cluster)
    ids = cluster.node_ids()
    for node in cluster.nodes:
        node.kill()
    cluster.start((2, 0, 1))
    assert cluster_ids(cluster) == before
    assert cluster.node_ids() == ids
    for node in cluster.nodes:
        assert query(node, "SELECT count(*) FROM restarted") == [(500,)]


def test_health_tells_the_truth_about_the_quorum(cluster: ClusterProcess) -> None:
    node = cluster.nodes[0]
    wait_sparingly(lambda: http(node, "/health/ready")[0] == 200, 20, "readiness")
    cluster.nodes[1].kill()
    cluster.nodes[2].kill()
    wait_sparingly(lambda: http(node, "/health/ready")[0] == 503, 20, "loss of the quorum")
    assert http(node, "/health/live")[0] == 200
    assert http(node, "/healthz")[0] == 200
    cluster.nodes[1].start()
    wait_sparingly(lambda: http(node, "/health/ready")[0] == 200, 20, "the quorum again")


def test_a_node_that_is_lost_is_forgotten_and_replaced(cluster: ClusterProcess) -> None:
    keeper, lost = cluster.nodes[0], cluster.nodes[2]
    query(keeper, "CREATE TABLE kept (id int PRIMARY KEY)")
    query(keeper, "INSERT INTO kept SELECT generate_series(1, 500)")
    node_id = cluster.node_ids()[2]
    url = f"postgresql://nodedb@{keeper.host}:{keeper.port}/nodedb"
    forget = ["node", "forget", str(node_id), "--url", url]
    done = run_to_end(forget)
    assert done.returncode == 1
    assert f"node {node_id} is alive" in done.stderr
    lost.kill()
    wait_sparingly(lambda: liveness(keeper, node_id) == "dead", 30, "its death")
    for _ in range(2):
        done = run_to_end(forget)
        assert (done.returncode, done.stderr) == (0, "")
    assert liveness(keeper, node_id) == ""
    query(keeper, "INSERT INTO kept VALUES (0)")
    # With its old store it is told that it is no member any more.
    with pytest.raises(NodeFailed, match=f"node_id {node_id} was removed from the cluster"):
        lost.start()
    shutil.rmtree(lost.store)
    # The same machine, with an empty disk, is a new node.
    lost.start()
    wait_sparingly(cluster.is_whole, 60, "three voters again")
    assert cluster.node_ids()[2] > 3
    cluster.nodes[1].kill()
    assert query(lost, "SELECT count(*) FROM kept") == [(501,)]


def test_node_with_a_lost_disk_is_refused_with_an_explanation(cluster: ClusterProcess) -> None:
    """This comes last, because the node does not come back."""
    lost = cluster.nodes[2]
    lost.kill()
    shutil.rmtree(lost.store)
    with pytest.raises(NodeFailed, match="is a member with another store"):
        lost.start()
    told = wait_sparingly(
        lambda: [
            row
            for node in cluster.nodes[:2]
            for row in http(node, "/cluster/status")[1]["refusals"]
        ],
        10,
        "a refusal",
    )
    assert any("another store" in str(row) for row in told)


def liveness(node: NodeProcess, node_id: int) -> str:
    """Return what a node thinks of another one, "" if it knows none of that id."""
    rows = query(node, "SELECT liveness FROM [SHOW NODES] WHERE node_id = %s", node_id)
    return str(rows[0][0]) if rows else ""


def test_a_malformed_seed_stops_the_start(tmp_path: Path) -> None:
    done = run_to_end(
        ["start", "--store", str(tmp_path / "s"), "--insecure", "--join", "localhost:x,a:1"]
    )
    assert done.returncode == 2
    assert "localhost:x" in done.stderr


def test_start_fails_and_names_each_seed_if_none_answers(tmp_path: Path) -> None:
    done = run_to_end(
        [
            *("start", "--store", str(tmp_path / "s"), "--insecure"),
            *("--sql-addr", "127.0.0.1:0", "--http-addr", "127.0.0.1:0"),
            *("--rpc-addr", "127.0.0.1:0", "--join", "127.0.0.1:1,127.0.0.1:2"),
            *("--join-budget-seconds", "2"),
        ]
    )
    assert done.returncode == 1
    assert "127.0.0.1:1" in done.stderr
    assert "127.0.0.1:2" in done.stderr
