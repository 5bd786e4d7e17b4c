"""Nodes that hold only their share of the rows: one is full, or a multi-process node leaves."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING

import psycopg

from tests.fault.pacing import poll
from tests.lib.cluster_process import ClusterProcess, is_balanced, query, wait_for

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

ONE_REPLICA = "--num-groups", "0", "--replication-factor", "1"
INSERT = "INSERT INTO big SELECT repeat(md5(n::text), 40) FROM generate_series(1, 1000) n"


@contextlib.contextmanager
def pair(directory: Path, *flags_of_second: str) -> Iterator[ClusterProcess]:
    cluster = ClusterProcess(directory, 2, *ONE_REPLICA)
    cluster.nodes[1] = cluster.make_node(1, *ONE_REPLICA, *flags_of_second)
    try:
        query(cluster.start().nodes[0], "CREATE TABLE big (t text)")
        yield cluster
    finally:
        cluster.close()
        print(cluster.logs())


def test_another_node_is_full_until_rows_are_removed(tmp_path: Path) -> None:
    with pair(tmp_path, "--map-bytes", str(16 << 20)) as cluster:
        first = cluster.nodes[0]
        query(first, "ALTER CLUSTER SET rebalance_interval = 0")
        poll(lambda: is_balanced(cluster.nodes, 1), 60, "a group on each node")

        def refusal() -> str:
            try:
                query(first, INSERT)
            except psycopg.errors.DiskFull as error:
                return str(error.diag.message_detail)
            return ""

        assert "Node 2" in wait_for(refusal, 60, "53100")
        assert query(first, "SELECT count(*) % 1000 FROM big") == [(0,)]
        query(first, "TRUNCATE big")
        query(first, "VACUUM")
        poll(lambda: not refusal(), 60, "room")


def test_multi_process_node_is_listed_once_and_decommissioned_whole(tmp_path: Path) -> None:
    with pair(tmp_path, "--processes", "2") as cluster:
        first = cluster.nodes[0]
        leaders = "SELECT count(DISTINCT leader_id) FROM [SHOW RAFT GROUPS] WHERE vshards > 0"
        poll(lambda: query(first, leaders) == [(3,)], 60, "rows in every process")
        query(first, INSERT)
        states = "SELECT node_id, state FROM [SHOW NODES]"
        assert query(first, states) == [(1, "active"), (2, "active")]
        assert dict(query(first, "SHOW NODE 2"))["processes"] == "2, 512"
        query(first, "ALTER CLUSTER DECOMMISSION NODE 2")
        poll(lambda: (2, "decommissioned") in query(first, states), 60, "its end")
        cluster.nodes[1].kill()
        assert query(first, "SELECT count(*) FROM big") == [(1000,)]
