"""A cluster below the last release's version changes over once its nodes start with this release.

Until all its nodes have been stopped, a node of this release refuses to run in it.
"""

import contextlib
import hashlib
import os
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster.transport.config import WIRE_VERSION
from tests.cluster.test_check import check, findings
from tests.fault.test_machines import groups_of, is_settled
from tests.lib.cluster_process import (
    READY_SECONDS,
    ClusterProcess,
    http,
    query,
    running_cluster,
    wait_for,
)
from tests.lib.machine_process import is_running, one_in_each, pids, rpc_addresses
from tests.lib.node_process import NodeFailed, NodeProcess
from tests.lib.releases import LAST_COMMITS, RELEASES
from tests.lib.servers import has_spread
from tests.lib.upgrading import cluster_version_at, start_all, upgrade_all
from tests.upgrade.interrupted_work import InterruptedWork

pytestmark = [pytest.mark.timeout(600), pytest.mark.every_run]
*TOO_OLD, LAST = RELEASES
FIRST, NEXT_TO_LAST = TOO_OLD[0], TOO_OLD[-1]
MOVE = "ALTER CLUSTER MOVE VSHARDS 0-1023 TO GROUP 2"
MOVE_STEPS = ("copied", "fenced", "prepared", "decided")
NEWER = """CREATE TABLE hosts (address inet CHECK (family(address) = 4) NOT ENFORCED);
    CREATE FUNCTION one() RETURNS int LANGUAGE sql AS 'SELECT 1';
    CREATE COLLATION c (provider = icu, locale = 'en', rules = '&a < g');
    CREATE TABLE tenants (org int) WITH (distribute_by = 'org NULL');
    CREATE EXTENSION amcheck; CREATE ROLE auditor IN ROLE pg_read_past"""
"""Definitions of which each release lacks some."""


def slow(*values):
    return [pytest.param(each, marks=pytest.mark.slow) for each in values]


@contextlib.contextmanager
def old_cluster(directory, release, history, *flags):
    """Run a cluster that the first of some commits has founded, and whose version is still that."""
    founder, *later = history.split("-")
    with running_cluster(directory, 3, *flags, environment=release(founder)) as cluster:
        for commit in later:
            upgrade_all(cluster.nodes, release(commit))
        yield cluster


def kill_all(nodes):
    """Kill the nodes at the same moment, so that none takes over from another."""
    for node in nodes:
        if not node.has_ended:
            node.signal(signal.SIGKILL)
    for node in nodes:
        node.kill()


def run_until_step(cluster, statement, step):
    """Order an operation, and return once a node has died at a step of it."""
    for node in cluster.nodes:
        assert http(node, "/debug/fault", {"kill_at": {"step": step, "passing": 1}})[0] == 200
    with ThreadPoolExecutor(1) as pool:
        order = pool.submit(query, cluster.nodes[0], statement)  # Its answer may be lost.
        try:
            wait_for(lambda: any(node.has_ended for node in cluster.nodes), READY_SECONDS, step)
        except AssertionError:
            order.result(0)
            raise
        finally:
            kill_all(cluster.nodes)


def change_over(nodes, work, chance):
    """Start killed nodes with this release: the last only after the others have served."""
    *early, late = chance.sample(nodes, len(nodes))
    old_bytes = {node: node.log_path.stat().st_size for node in nodes}
    for starting in filter(None, (early, [late])):
        start_all(starting)
        for node in starting:
            assert cluster_version_at(node) == WIRE_VERSION
            work.check(node)
            work.go_on_at(node)
    query(late, NEWER)
    work.check(nodes[0])
    assert findings(check(late, "WAIT")) == []
    for node in nodes:
        assert b"Traceback" not in node.log_path.read_bytes()[old_bytes[node] :]


# The cases that are not slow take the releases in turns: with one group, and with several.
@pytest.mark.parametrize("history", [*TOO_OLD[::2], *slow(*TOO_OLD[1::2], f"{FIRST}-{LAST}")])
def test_a_killed_cluster_with_one_group(tmp_path, release, chance, history):
    with old_cluster(tmp_path, release, history, "--num-groups", "1") as cluster:
        work = InterruptedWork(cluster.nodes[0])
        with work.under_way(cluster.nodes):
            kill_all(cluster.nodes)
        change_over(cluster.nodes, work, chance)


@pytest.mark.parametrize(
    "history",
    [
        *TOO_OLD[1::2],
        f"{NEXT_TO_LAST}-{LAST}",
        *slow(*TOO_OLD[::2], f"{FIRST}-{LAST}"),
        pytest.param(LAST_COMMITS[8], marks=pytest.mark.slow, id="the last central coordination"),
    ],
)
def test_a_cluster_with_several_groups_that_was_killed_amid_a_move(
    tmp_path, release, chance, history
):
    flags = "--num-groups", "3", "--fault-injection"
    with old_cluster(tmp_path, release, history, *flags) as cluster:
        query(cluster.nodes[0], "ALTER CLUSTER SET rebalance_interval = 0")
        work = InterruptedWork(cluster.nodes[0])
        with work.under_way(cluster.nodes):
            run_until_step(cluster, MOVE, f"relocation/{chance.choice(MOVE_STEPS)}")
        change_over(cluster.nodes, work, chance)
        owners = "SELECT DISTINCT group_id FROM [SHOW ROUTING] WHERE vshard_id < 1024"
        wait_for(lambda: query(cluster.nodes[0], owners) == [(2,)], READY_SECONDS, "the move's end")
        work.check(cluster.nodes[1])


@pytest.mark.sample(1)
@pytest.mark.distribution("hash")
@pytest.mark.parametrize("step", ["second_group/begin", "second_group/end"])
def test_a_cluster_that_was_killed_amid_its_first_split(tmp_path, release, chance, step):
    flags = "--num-groups", "1", "--fault-injection"
    with old_cluster(tmp_path, release, f"{FIRST}-{LAST}", *flags) as cluster:
        work = InterruptedWork(cluster.nodes[0])
        with work.under_way(cluster.nodes):
            run_until_step(cluster, "ALTER GROUP 1 SPLIT", step)
        change_over(cluster.nodes, work, chance)


def test_a_killed_cluster_of_the_last_release_keeps_its_version(tmp_path, release):
    with old_cluster(tmp_path, release, LAST, "--num-groups", "3") as cluster:
        work = InterruptedWork(cluster.nodes[0])
        with work.under_way(cluster.nodes):
            kill_all(cluster.nodes)
        start_all(cluster.nodes)
        for node in cluster.nodes:
            assert cluster_version_at(node) == WIRE_VERSION - 1
            work.check(node)
            work.go_on_at(node)
        assert findings(check(node, "WAIT")) == []


def test_a_stopped_default_cluster_of_the_first_release_spreads_its_rows(tmp_path, release):
    with old_cluster(tmp_path, release, FIRST) as cluster:
        work = InterruptedWork(cluster.nodes[0])
        work.go_on_at(cluster.nodes[1])
        assert query(cluster.nodes[0], "SELECT group_id FROM [SHOW RAFT GROUPS]") == [(0,), (1,)]
        upgrade_all(cluster.nodes)
        with work.under_way(cluster.nodes, rest_seconds=0.2):
            wait_for(lambda: has_spread(cluster), READY_SECONDS, "rows led by every node")
        work.check(cluster.nodes[2])


def kill_with_processes(nodes):
    children = [pid for node in nodes for pid in pids(node)]
    kill_all(nodes)
    for pid in children:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    wait_for(lambda: not any(map(is_running, children)), READY_SECONDS, "end of the processes")


@pytest.mark.distribution("hash")
def test_a_killed_node_of_several_processes_without_peers(store, release, chance):
    node = NodeProcess(store, "--processes", "2")
    try:
        start_all([node], release(NEXT_TO_LAST))
        wait_for(lambda: is_settled(node), READY_SECONDS, "rows in the second process")
        work = InterruptedWork(node)
        with work.under_way([node]):
            kill_with_processes([node])
        change_over([node], work, chance)
        assert len(one_in_each(node, 2)) == 2
    finally:
        node.close_connections()
        node.kill()
        print(node.log())


@pytest.mark.distribution("hash")
def test_nodes_of_several_processes_refuse_and_change_over(tmp_path, release, chance):
    cluster = ClusterProcess(tmp_path, 0)
    cluster.rpc = rpc_addresses(3, 2)
    cluster.nodes = nodes = [
        cluster.make_node(place, "--processes", "2", "--node-id", str(place + 1))
        for place in range(3)
    ]

    def is_balanced():
        held = [sorted([*groups_of(node, 0), *groups_of(node, 1)]) for node in nodes]
        is_alike = held[0] == held[1] == held[2] == sorted(set(held[0]))
        return is_alike and all(groups_of(node, 1) for node in nodes) and cluster.is_whole()

    try:
        start_all(nodes, release(NEXT_TO_LAST))
        wait_for(is_balanced, 2 * READY_SECONDS, "replica of each group on each node")
        work = InterruptedWork(nodes[0])
        require_refusal_and_go_back(chance.choice(nodes))
        with work.under_way(nodes):
            kill_with_processes(nodes)
        change_over(nodes, work, chance)
    finally:
        cluster.close()
        print(cluster.logs())


def digests_of(store):
    files = (path for path in store.rglob("*") if path.is_file())
    return {
        str(path.relative_to(store)): hashlib.sha256(path.read_bytes()).digest() for path in files
    }


def require_refusal_and_go_back(node):
    old = node.environment
    assert node.stop() == 0
    before = digests_of(node.store)
    node.environment = {}
    with pytest.raises(NodeFailed, match=r"ended with [1-9](?s:.*)stop all nodes"):
        node.start()
    assert digests_of(node.store) == before
    start_all([node], old)
