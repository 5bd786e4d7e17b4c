"""A rolling upgrade fails no read, and none is stale while followers answer them."""

import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.lib.cluster_process import READY_SECONDS, query, running_cluster, wait_for
from tests.lib.releases import RELEASES
from tests.lib.upgrading import raise_version, upgrade

pytestmark = [pytest.mark.timeout(600), pytest.mark.distribution("auto")]
READS = ("SELECT n FROM t WHERE id = 1", "SELECT max(n) FROM t")


class Clients:
    """One client for each node, which raises a counter and then reads it."""

    def __init__(self, pool: ThreadPoolExecutor, rounds_per_step: int) -> None:
        self._rounds_per_step = rounds_per_step
        self._pool, self._working, self._known, self._rounds = pool, {}, 0, {}

    def begin(self, node) -> None:
        is_over, self._rounds[node] = threading.Event(), 0
        self._working[node] = is_over, self._pool.submit(self._work, node, is_over)

    def end(self, node) -> None:
        is_over, work = self._working.pop(node)
        is_over.set()
        work.result()

    def _work(self, node, is_over: threading.Event) -> None:
        with node.connect() as connection:
            while not is_over.wait(0.005):
                (written,) = connection.execute("UPDATE t SET n = n + 1 RETURNING n").fetchone()
                self._known = max(self._known, written)
                for block in (contextlib.nullcontext, connection.transaction):
                    with block():
                        for text in READS:
                            known = self._known
                            assert connection.execute(text, prepare=True).fetchone()[0] >= known
                self._rounds[node] += 1

    def go_on(self) -> None:
        wanted = {node: self._rounds[node] + self._rounds_per_step for node in self._working}

        def is_done() -> bool:
            for _, work in self._working.values():
                assert not work.done(), work.exception()
            return all(self._rounds[node] >= count for node, count in wanted.items())

        wait_for(is_done, READY_SECONDS, "further reads at each node")


def count_reading_replicas(cluster) -> int:
    return sum(node.metric("nodedb_replica_reads_total") > 0 for node in cluster.nodes)


@pytest.mark.parametrize("rounds", [10, pytest.param(50, marks=pytest.mark.slow)])
def test_clients_of_the_other_nodes_get_no_error(tmp_path, release, rounds):
    old = release(RELEASES[-1])
    with running_cluster(tmp_path, environment=old) as cluster, ThreadPoolExecutor(3) as pool:
        query(
            cluster.nodes[0],
            "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)",
        )
        clients = Clients(pool, rounds)
        with contextlib.ExitStack() as stack:
            for node in cluster.nodes:
                clients.begin(node)
            stack.callback(lambda: [is_over.set() for is_over, _ in clients._working.values()])
            for node in cluster.nodes:
                clients.go_on()
                clients.end(node)
                upgrade(node)
                clients.begin(node)
            raise_version(cluster.nodes[0])
            wait_for(
                lambda: count_reading_replicas(cluster) >= 2, READY_SECONDS, "followers' reads"
            )
            clients.go_on()
            for node in cluster.nodes:
                clients.end(node)
