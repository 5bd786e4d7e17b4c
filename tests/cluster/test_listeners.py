"""Listeners hear all commits in order while the version is raised, and while a leader dies."""

from __future__ import annotations

import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import psycopg
import pytest

from cluster.transport.config import WIRE_VERSION
from tests.lib.cluster_process import ClusterProcess, query, running_cluster, wait_for

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lib.node_process import NodeProcess

SECONDS = 40
TURN = (
    "WITH next AS (UPDATE turn SET n = n + 1 RETURNING n)"
    " SELECT pg_notify('turns', n::text) FROM next"
)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    directory = tmp_path_factory.mktemp("listeners")
    with running_cluster(directory, 3, "--num-groups", "3", version=WIRE_VERSION - 1) as cluster:
        query(cluster.nodes[0], "CREATE TABLE turn (id int PRIMARY KEY, n int)")
        query(cluster.nodes[0], "INSERT INTO turn VALUES (1, 0)")
        yield cluster
        assert "Traceback" not in cluster.logs()


def turn_at(node: NodeProcess) -> int:
    return query(node, "SELECT n FROM turn")[0][0]


def go_on(node: NodeProcess) -> None:
    before = turn_at(node)
    wait_for(lambda: turn_at(node) > before + 10, SECONDS, "more commits")


@contextlib.contextmanager
def sending(nodes: list[NodeProcess], *allowed: type[Exception]) -> Iterator[None]:
    is_over = threading.Event()

    def send(node: NodeProcess) -> None:
        with node.connect() as sender:
            while not is_over.is_set():
                with contextlib.suppress(*allowed):
                    sender.execute(TURN)

    with ThreadPoolExecutor(len(nodes)) as pool:
        senders = [pool.submit(send, node) for node in nodes]
        try:
            yield
        finally:
            is_over.set()
    for sender in senders:
        sender.result()


def listen(nodes: list[NodeProcess]) -> list[psycopg.Connection]:
    listeners = [node.connect() for node in nodes]
    for listener in listeners:
        listener.execute("LISTEN turns")
    return listeners


def hear(listener: psycopg.Connection, turns: range) -> None:
    for turn, each in zip(turns, listener.notifies(timeout=SECONDS), strict=False):
        assert int(each.payload) == turn
        if turn == turns[-1]:
            return
    raise AssertionError(f"the listener is connected, but has not heard all of {turns}")


def test_no_commit_is_missed_when_the_cluster_version_is_raised(cluster: ClusterProcess) -> None:
    first = cluster.nodes[0]
    assert dict(query(first, "SHOW CLUSTER"))["cluster_version"] == str(WIRE_VERSION - 1)
    listeners = listen(cluster.nodes)
    with sending(cluster.nodes, psycopg.errors.SerializationFailure):
        go_on(first)
        query(first, f"ALTER CLUSTER SET version = {WIRE_VERSION}")
        go_on(first)
    for listener in listeners:
        hear(listener, range(1, turn_at(first) + 1))
        listener.close()
    assert not {row for row in query(first, "CHECK CLUSTER REPLICAS") if "faulty" in row}


def test_listeners_outlast_the_death_of_the_metadata_leader(cluster: ClusterProcess) -> None:
    leader = cluster.leader(0)
    others = [node for node in cluster.nodes if node is not leader]
    listeners, first = listen(others), turn_at(leader) + 1
    for listener in listeners:
        listener.execute("SELECT pg_advisory_lock_shared(1)")
    # These commits have no rows, so that none of them has an unknown outcome.
    sender, sent = others[0].connect(), first
    leader.kill()
    for sent in range(first, first + 20):
        sender.execute(f"NOTIFY turns, '{sent}'")
    for listener in listeners:
        hear(listener, range(first, sent + 1))
        assert listener.execute("SELECT pg_advisory_unlock_shared(1)").fetchone() == (True,)
