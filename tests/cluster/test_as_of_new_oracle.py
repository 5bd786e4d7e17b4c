"""AS OF SYSTEM TIME shows what was acknowledged just after the oracle has begun anew."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

import psycopg

from tests.lib.cluster_process import READY_SECONDS, query, running_cluster, wait_for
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


def test_a_table_that_is_made_with_its_rows_is_never_seen_empty(tmp_path: Path) -> None:
    with running_cluster(tmp_path, 3, "--num-groups", "1", "--gc-ttl-seconds", "600") as cluster:
        leader = cluster.leader()
        with leader.connect() as session:
            began = time.time_ns()
            session.execute("CREATE TABLE t AS SELECT generate_series(1, 1000)")
            ended = time.time_ns() + MARGIN_NS
        wait_for(lambda: time.time_ns() > ended + MARGIN_NS, READY_SECONDS, "the clock")
        for node in cluster.nodes:
            answers: set[object] = set()
            with node.connect() as session:
                for at in range(ended, max(began, ended - 200_000_000), -1_000_000):
                    try:
                        text = f"SELECT count(*) FROM t AS OF SYSTEM TIME '{at}'".encode()
                        answers.update(session.execute(text))
                    except psycopg.errors.ObjectNotInPrerequisiteState:
                        break
            assert answers == {(1000,)}
