"""A node of this release does not run beside those of a cluster that has yet to change over."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster.transport.config import WIRE_VERSION
from tests.lib.cluster_process import READY_SECONDS, query, running_cluster, wait_for
from tests.lib.node_process import NodeFailed
from tests.lib.upgrading import cluster_version_at, start_all, upgrade_all
from tests.upgrade.interrupted_work import InterruptedWork
from tests.upgrade.test_change_over import (
    FIRST,
    LAST,
    NEXT_TO_LAST,
    TOO_OLD,
    kill_all,
    old_cluster,
    require_refusal_and_go_back,
    slow,
)

pytestmark = [pytest.mark.timeout(600), pytest.mark.every_run]


@pytest.mark.parametrize("history", [FIRST, *slow(*TOO_OLD[1:]), f"{NEXT_TO_LAST}-{LAST}"])
def test_a_node_beside_older_ones_exits_and_leaves_its_store(tmp_path, release, chance, history):
    with old_cluster(tmp_path, release, history, "--num-groups", "1") as cluster:
        node = chance.choice(cluster.nodes)
        version, work = cluster_version_at(node), InterruptedWork(node)
        work.go_on_at(node)
        require_refusal_and_go_back(node)
        work.go_on_at(node)
        work.check(node)
        assert cluster_version_at(node) == version


@pytest.mark.parametrize("commit", [FIRST, *slow(NEXT_TO_LAST)])
def test_a_node_with_an_empty_store_waits_and_names_the_step(tmp_path, release, commit):
    with (
        ThreadPoolExecutor(1) as pool,
        running_cluster(tmp_path, 1, environment=release(commit)) as cluster,
    ):
        (old,), new = cluster.nodes, cluster.make_node(1)
        cluster.nodes.append(new)
        starting = pool.submit(new.start, 3 * READY_SECONDS)
        wait_for(lambda: "stop all nodes" in new.log(), READY_SECONDS, "word of the step")
        assert query(old, "SELECT count(node_id) FROM [SHOW NODES]") == [(1,)]
        upgrade_all([old])
        starting.result()
        assert cluster_version_at(new) == WIRE_VERSION


def start_without_waiting(node, environment):
    """Return the future of a start that may take its time."""
    node.environment = environment
    pool = ThreadPoolExecutor(1)
    try:
        return pool.submit(node.start)
    finally:
        pool.shutdown(wait=False)


def test_a_member_that_comes_back_with_the_last_release_stays_out(tmp_path, release):
    with old_cluster(tmp_path, release, f"{NEXT_TO_LAST}-{LAST}") as cluster:
        *early, late = cluster.nodes
        work = InterruptedWork(early[0])
        kill_all(cluster.nodes)
        start_all(early)
        starting = start_without_waiting(late, release(LAST))
        refusals = "SELECT * FROM [SHOW PEER HEALTH]"
        wait_for(lambda: "upgrade the node" in str(query(early[0], refusals)), READY_SECONDS, "it")
        work.go_on_at(early[1])
        starting.result()
        late.kill()
        start_all([late])
        work.check(late)


def test_a_node_exits_if_the_older_ones_start_after_it(tmp_path, release):
    with old_cluster(tmp_path, release, f"{NEXT_TO_LAST}-{LAST}") as cluster:
        first, *others = cluster.nodes
        work, version = InterruptedWork(first), cluster_version_at(first)
        kill_all(cluster.nodes)
        starting = start_without_waiting(first, {})
        wait_for(lambda: "changes over once" in first.log(), READY_SECONDS, "its wait")
        start_all(others, release(LAST))
        with pytest.raises(NodeFailed, match=r"ended with [1-9](?s:.*)stop all nodes"):
            starting.result()
        assert cluster_version_at(others[0]) == version
        work.go_on_at(others[0])
        upgrade_all(others)
        start_all([first])
        work.check(first)
