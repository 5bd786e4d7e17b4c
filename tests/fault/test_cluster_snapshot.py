"""A replica that is far behind catches up by snapshot, while the others serve."""

from __future__ import annotations

import random
import threading
import time
from functools import partial
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.lib.cluster_process import ClusterProcess, query, running_cluster, wait_for
from tests.lib.forwarding import home_group, home_leader

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lib.node_process import NodeProcess


def snapshots_of(node: NodeProcess) -> int:
    """Return how many snapshots a node has installed since it first started."""
    return node.log().count("installed the snapshot")


def has_another(node: NodeProcess, count: int) -> bool:
    return snapshots_of(node) > count


def write_entries(cluster: ClusterProcess, count: int, clients: int = 16) -> None:
    """Commit so many transactions. Those of several clients may share an entry."""
    numbers = iter(range(count))
    lock = threading.Lock()

    def write() -> None:
        with psycopg.connect(home_leader(cluster).dsn(), autocommit=True) as connection:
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


def write_until_compacted(cluster: ClusterProcess, index: int) -> None:
    """Write until no running node has an entry any more, so that only a snapshot can bring it."""

    def is_compacted() -> bool:
        write_entries(cluster, 1000, clients=1)
        return all(index_of(cluster, node, "first_index") > index for node in cluster.running())

    wait_for(is_compacted, 600, "compacted log")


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
            write_until_compacted(cluster, missed)
            written = time.monotonic() - began
            first = index_of(cluster, home_leader(cluster), "first_index")
            installed = snapshots_of(behind)
            began = time.monotonic()
            behind.start()
            wait_for(lambda: is_in_step(cluster, behind), 120, "a replica in step")
            print(
                f"round {number}: written for {written:.0f} s, log begins at {first}, "
                f"in step after {time.monotonic() - began:.1f} s"
            )
            # It is said a moment after it has taken effect.
            wait_for(partial(has_another, behind, installed), 10, "a snapshot's end")
            assert digest(behind) == digest(home_leader(cluster))
        # Killed amid a snapshot, and again.
        behind.kill()
        write_entries(cluster, entries // 4)
        for _ in range(3):
            behind.start()
            time.sleep(random.uniform(0.0, 0.5))  # a moment at random, not a wait
            behind.kill()
        behind.start()
        wait_for(lambda: is_in_step(cluster, behind), 120, "a replica in step")
        assert digest(behind) == digest(home_leader(cluster))


@pytest.mark.slow
@pytest.mark.timeout(1800)
@pytest.mark.distribution("hash")
def test_two_hundred_thousand_entries_behind(tmp_path: Path) -> None:
    run(tmp_path, 200_000)


@pytest.mark.slow
@pytest.mark.timeout(1800)
def test_twenty_thousand_entries_behind(tmp_path: Path) -> None:
    run(tmp_path, 20_000)
