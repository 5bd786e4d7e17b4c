"""A replica that is far behind catches up by snapshot, while the others serve."""

from __future__ import annotations

import random
import threading
import time
from functools import partial
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.fault.pacing import poll
from tests.lib.cluster_process import ClusterProcess, query, running_cluster
from tests.lib.forwarding import home_group, home_leader
from tests.lib.node_process import NodeProcess, fork_nodes
from tests.lib.planted_node import keeps_a_short_log

if TYPE_CHECKING:
    from pathlib import Path


def snapshots_of(node: NodeProcess) -> int:
    """Return how many snapshots a node has installed since it first started."""
    return node.log().count("installed the snapshot")


def has_another(node: NodeProcess, count: int) -> bool:
    return snapshots_of(node) > count


def write_entries(cluster: ClusterProcess, count: int, clients: int = 16) -> None:
    """Commit so many transactions. Those of several clients may share an entry."""
    numbers = iter(range(count))
    lock = threading.Lock()
    dsn = home_leader(cluster).dsn()

    def write() -> None:
        with psycopg.connect(dsn, autocommit=True) as connection:
            while True:
                with lock:
                    batch = [n for _, n in zip(range(100), numbers, strict=False)]
                if not batch:
                    return
                for number in batch:
                    connection.execute("UPDATE t SET n = n + 1 WHERE id = %s", [number % 5000])

    threads = [threading.Thread(target=write) for _ in range(clients)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


def index_of(cluster: ClusterProcess, node: NodeProcess, name: str = "last_applied") -> int:
    return int(dict(query(node, f"SHOW RAFT GROUP {home_group(cluster)}"))[name])


def write_until_compacted(cluster: ClusterProcess, index: int, step: int) -> None:
    """Write until no running node has an entry any more, so that only a snapshot can bring it."""

    def is_compacted() -> bool:
        write_entries(cluster, step, clients=1)
        return all(index_of(cluster, node, "first_index") > index for node in cluster.running())

    poll(is_compacted, 600, "compacted log")


def is_in_step(cluster: ClusterProcess, node: NodeProcess) -> bool:
    try:
        return index_of(cluster, node) >= index_of(cluster, home_leader(cluster))
    except psycopg.Error:
        return False


def digest(node: NodeProcess) -> tuple[object, ...]:
    with psycopg.connect(node.dsn(), autocommit=True) as connection:
        connection.execute("SET nodedb.read_consistency = 'eventual'")
        rows = connection.execute("SELECT count(*), sum(n), sum(hashtext(v)) FROM t").fetchone()
        assert rows is not None
        return rows


def run(directory: Path, entries: int) -> None:
    with running_cluster(directory) as cluster:
        query(cluster.nodes[0], "CREATE TABLE t (id int PRIMARY KEY, n int, v text)")
        query(
            cluster.nodes[0],
            "INSERT INTO t SELECT i, 0, repeat(md5(i::text), 10) FROM generate_series(0, 4999) i",
        )
        leader = home_leader(cluster)
        behind = next(node for node in cluster.nodes if node is not leader)
        for number in range(2):  # a second snapshot in a row is harmless
            behind.kill()
            began = time.monotonic()
            write_entries(cluster, 100, clients=1)
            missed = index_of(cluster, home_leader(cluster))
            write_entries(cluster, entries)
            write_until_compacted(cluster, missed, entries // 20)
            written = time.monotonic() - began
            first = index_of(cluster, home_leader(cluster), "first_index")
            installed = snapshots_of(behind)
            began = time.monotonic()
            behind.start()
            poll(lambda: is_in_step(cluster, behind), 120, "a replica in step")
            print(
                f"round {number}: written for {written:.0f} s, log begins at {first}, "
                f"in step after {time.monotonic() - began:.1f} s"
            )
            # It is said a moment after it has taken effect.
            poll(partial(has_another, behind, installed), 10, "a snapshot's end")
            assert digest(behind) == digest(home_leader(cluster))
        # Killed amid a snapshot, and again.
        behind.kill()
        missed = index_of(cluster, home_leader(cluster)) + 1
        write_entries(cluster, entries // 4)
        write_until_compacted(cluster, missed, entries // 20)
        for _ in range(3):
            behind.start()
            time.sleep(random.uniform(0.0, 0.5))  # a moment at random, not a wait
            behind.kill()
        behind.start()
        poll(lambda: is_in_step(cluster, behind), 120, "a replica in step")
        assert digest(behind) == digest(home_leader(cluster))


def test_a_replica_behind_the_log_gets_a_snapshot(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(NodeProcess, "parents", None)
    fork_nodes(keeps_a_short_log.__name__)
    run(tmp_path, 100)


@pytest.mark.soak
@pytest.mark.timeout(1800)
@pytest.mark.parametrize(
    "entries", [20_000, pytest.param(200_000, marks=pytest.mark.distribution("hash"))]
)
def test_many_entries_behind(tmp_path: Path, entries: int) -> None:
    """As ``test_a_replica_behind_the_log_gets_a_snapshot``, with a log of the usual length."""
    run(tmp_path, entries)
