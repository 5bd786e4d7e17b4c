"""AS OF SYSTEM TIME shows what was acknowledged just after the oracle has begun anew."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

import psycopg

from tests.lib.cluster_process import READY_SECONDS, query, wait_for
from tests.lib.node_process import running
from tests.lib.servers import default_cluster

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

MARGIN_NS = 3_000_000
"""Times are told apart by the millisecond."""


class History:
    """Rows that are inserted one by one, and a time between each two."""

    def __init__(self, node: NodeProcess) -> None:
        query(node, "CREATE TABLE t (id int PRIMARY KEY)")
        self.times: list[int] = []

    def add(self, node: NodeProcess, count: int = 2) -> None:
        def is_inserted() -> bool:
            try:
                query(node, f"INSERT INTO t VALUES ({len(self.times)}) ON CONFLICT DO NOTHING")
            except psycopg.OperationalError:  # No leader yet.
                return False
            return True

        for _ in range(count):
            wait_for(is_inserted, READY_SECONDS, "a commit")
            at = time.time_ns() + MARGIN_NS
            wait_for(lambda at=at: time.time_ns() > at + MARGIN_NS, READY_SECONDS, "the clock")
            self.times.append(at)

    def check(self, *nodes: NodeProcess) -> None:
        for node in nodes:
            texts = [f"SELECT count(*) FROM t AS OF SYSTEM TIME '{at}'" for at in self.times]
            counts = [query(node, text)[0][0] for text in texts]
            assert counts == list(range(1, len(texts) + 1))


def test_after_restarts_of_a_node(tmp_path: Path) -> None:
    with running(tmp_path / "store", "--gc-ttl-seconds", "600") as node:
        history = History(node)
        history.add(node)
        for stop in (node.kill, node.stop):
            stop()
            node.start()
            history.add(node)
            history.check(node)


def test_after_changes_of_the_metadata_leader(tmp_path: Path) -> None:
    with default_cluster(tmp_path, "--gc-ttl-seconds", "600") as cluster:
        first = cluster.leader()
        history = History(first)
        history.add(first)
        node_id = cluster.node_ids()[cluster.nodes.index(first)]
        query(first, f"ALTER NODE {node_id} SET may_lead = off")
        wait_for(lambda: cluster.leader() is not first, READY_SECONDS, "another leader")
        history.add(first)
        history.check(*cluster.nodes)
        cluster.leader().kill()
        history.add(first)
        history.check(*cluster.running())
