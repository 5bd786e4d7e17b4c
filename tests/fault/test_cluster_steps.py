"""Whoever carries an operation out dies at each of its steps: it is completed all the same.

A rebalance moves vshards and a decommission replicas; every node is to die at the step, once, so
that who takes over dies there too. Clients write meanwhile, and what was acknowledged is there.
"""

from __future__ import annotations

import contextlib
import itertools
import threading
import time
from concurrent.futures import Future, ThreadPoolExecutor
from typing import TYPE_CHECKING, Any

import psycopg
import pytest

from tests.fault.pacing import PacedLoad, poll
from tests.fault.test_cluster_change import begin, describe, go_on
from tests.fault.test_cluster_kill import check
from tests.lib.cluster_load import Load
from tests.lib.cluster_process import ClusterProcess, http, query, running_cluster
from tests.lib.node_process import NodeFailed

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

pytestmark = pytest.mark.timeout(600)
OPERATION_SECONDS = 60
STARTS_MAX = 3
LOST_WITH_A_NODE = (None, "40003", "57P03")
"""The connection has ended, the leader was lost, or the node has not found a new one yet."""
PLACEMENT_STEPS = ("placement/change", "placement/record")
loads = pytest.mark.parametrize("kind", [PacedLoad, pytest.param(Load, marks=pytest.mark.slow)])


class Mortals:
    """Nodes that die at a step; each is started again as soon as it has, and lives on.

    None waits for another one: those that have died together can only come back together.
    """

    def __init__(self, cluster: ClusterProcess) -> None:
        self.cluster = cluster
        self.deaths: list[str] = []
        self._is_over = threading.Event()
        self._thread = threading.Thread(target=self._watch)

    def __enter__(self) -> Mortals:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._is_over.set()
        self._thread.join()

    def doom(self, step: str, passing: int = 1) -> None:
        """Have each node die at a step."""
        self.deaths.clear()
        fault = {"kill_at": {"step": step, "passing": passing}}
        for node in self.cluster.nodes:
            poll(lambda node=node: self._plant(node, fault), 30, "a node to doom")

    def spare(self) -> None:
        """Let them all live."""
        for node in self.cluster.nodes:
            self._plant(node, {})

    @staticmethod
    def _plant(node: NodeProcess, fault: dict[str, Any]) -> bool:
        """Plant a fault, if the node is there; one that starts again has none."""
        with contextlib.suppress(OSError):
            return http(node, "/debug/fault", fault)[0] == 200
        return False

    def _watch(self) -> None:
        reviving: dict[NodeProcess, Future[None]] = {}
        with ThreadPoolExecutor() as pool:
            while not self._is_over.wait(0.02):
                for node in list(self.cluster.nodes):
                    is_reviving = node in reviving and not reviving[node].done()
                    if not is_reviving and node.has_ended:
                        self.deaths.append(node.store.name)
                        reviving[node] = pool.submit(self._revive, node)

    def _revive(self, node: NodeProcess) -> None:
        """Start a node that has died, once more if it dies while it starts.

        One that has been decommissioned meanwhile is refused, and stays away.
        """
        node.kill()
        for _ in range(STARTS_MAX):
            with contextlib.suppress(NodeFailed):
                node.start()
                return


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[ClusterProcess]:
    with running_cluster(tmp_path, 3, "--num-groups", "2", "--fault-injection") as cluster:
        yield cluster


def rpc_address(node: NodeProcess) -> str:
    return node.flags[node.flags.index("--rpc-addr") + 1]


def ask(node: NodeProcess, text: str) -> list[tuple[object, ...]]:
    """Ask a node that may be gone at the moment."""
    with contextlib.suppress(psycopg.Error):
        return query(node, text)
    return []


def answers(node: NodeProcess) -> bool:
    return bool(ask(node, "SHOW NODES"))


def order(node: NodeProcess, text: str) -> None:
    """Order an operation from a cluster whose nodes are doomed.

    They can reach their step before the answer is out, one after the other, and the node that was
    asked is among them. An order whose answer went with a node is given again, and may then find
    itself carried out. An acknowledged one is never repeated: the cluster has to finish it.
    """
    was_lost = False

    def is_taken() -> bool:
        nonlocal was_lost
        try:
            query(node, text)
        except psycopg.Error as error:
            if error.sqlstate in LOST_WITH_A_NODE:
                was_lost = True
                return False
            if not (was_lost and "already" in str(error)):
                raise
        return True

    poll(is_taken, OPERATION_SECONDS, f"answer to {text}")


@loads
def test_vshard_move_finishes_despite_a_crash_at_each_step(
    cluster: ClusterProcess, kind: type[Load]
) -> None:
    load = begin(cluster, kind)
    began = time.monotonic()
    query(cluster.nodes[0], "ALTER CLUSTER SET rebalance_interval = 0")
    groups = "SELECT DISTINCT group_id FROM [SHOW ROUTING]"
    try:
        with Mortals(cluster) as mortals:
            for number, step in enumerate(("copied", "fenced", "prepared", "decided")):
                target = 1 + number % 2
                mortals.doom(f"relocation/{step}")
                order(
                    cluster.nodes[number % 3],
                    f"ALTER CLUSTER MOVE VSHARDS 0-1023 TO GROUP {target}",
                )
                poll(
                    lambda target=target: ask(cluster.nodes[0], groups) == [(target,)],
                    OPERATION_SECONDS,
                    f"all vshards in group {target}, deaths when {step}: {mortals.deaths}",
                )
                poll(lambda: mortals.deaths, OPERATION_SECONDS, f"death when {step}")
                print(step, mortals.deaths)
                go_on(load)
    finally:
        load.stop()
    describe(load, began)
    check(cluster, load)


@pytest.mark.distribution("hash")
@loads
def test_split_of_the_only_group_finishes_despite_crashes(tmp_path: Path, kind: type[Load]) -> None:
    """The test asks for the split again if a crash has lost the request."""
    with running_cluster(tmp_path, 3, "--num-groups", "1", "--fault-injection") as cluster:
        load = begin(cluster, kind)
        began = time.monotonic()
        try:
            with Mortals(cluster) as mortals:
                mortals.doom("relocation/decided")
                poll(lambda: is_split(cluster), OPERATION_SECONDS, "two groups with rows")
                poll(lambda: mortals.deaths, OPERATION_SECONDS, "a death")
                go_on(load)
        finally:
            load.stop()
        describe(load, began)
        check(cluster, load)


def is_split(cluster: ClusterProcess) -> bool:
    """Tell whether two groups have rows; else ask any live node for the split."""
    groups = "SELECT DISTINCT group_id FROM [SHOW ROUTING] ORDER BY 1"
    for node in cluster.nodes:
        if ask(node, groups) == [(1,), (2,)]:
            return True
        if ask(node, groups) == [(1,)] and not ask(node, "SHOW MIGRATIONS"):
            ask(node, "ALTER GROUP 1 SPLIT")
    return False


@pytest.mark.parametrize(
    ("passings", "kind"), [((1,), PacedLoad), pytest.param((1, 2), Load, marks=pytest.mark.slow)]
)
def test_decommission_finishes_despite_a_crash_at_each_step(
    tmp_path: Path, passings: tuple[int, ...], kind: type[Load]
) -> None:
    """At each change of a group's members, and before each word to the metadata group."""
    with running_cluster(tmp_path, 4, "--fault-injection") as cluster:
        load = begin(cluster, kind)
        began = time.monotonic()
        try:
            with Mortals(cluster) as mortals:
                for step, passing in itertools.product(PLACEMENT_STEPS, passings):
                    poll(lambda: all(map(answers, cluster.nodes)), OPERATION_SECONDS, "revival")
                    leader = cluster.leader(1)
                    gone_id = dict(query(leader, "SHOW CLUSTER"))["node_id"]
                    others = [node for node in cluster.nodes if node is not leader]
                    mortals.doom(step, passing)
                    order(others[0], f"ALTER CLUSTER DECOMMISSION NODE {gone_id}")
                    states = f"SELECT state FROM [SHOW NODES] WHERE node_id = {gone_id}"
                    poll(
                        lambda others=others, states=states: (
                            ask(others[0], states) == [("decommissioned",)]
                        ),
                        OPERATION_SECONDS,
                        f"end of node {gone_id}, deaths at {step} {passing}: {mortals.deaths}",
                    )
                    print(step, passing, mortals.deaths)
                    mortals.spare()
                    # A new node takes its place, so that the next one may go.
                    cluster.nodes.remove(leader)
                    leader.kill()
                    seeds = ",".join(map(rpc_address, cluster.nodes))
                    newcomer = cluster.make_node(len(cluster.rpc), "--fault-injection")
                    newcomer.flags[newcomer.flags.index("--join") + 1] = seeds
                    newcomer.start()
                    cluster.nodes.append(newcomer)
                    go_on(load)
        finally:
            load.stop()
        describe(load, began)
        check(cluster, load)
