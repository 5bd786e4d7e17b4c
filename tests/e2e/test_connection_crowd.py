"""More connections than a cluster has file descriptors: nobody ends, and writers go on."""

from __future__ import annotations

import contextlib
import random
import socket
import threading
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.lib.cluster_process import READY_SECONDS, ClusterProcess, wait_for
from tests.lib.limited_node import LimitedNode

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

DESCRIPTORS = 1024
CONNECTIONS = 3000


class LimitedCluster(ClusterProcess):
    """Nodes that may have few file descriptors each."""

    def make_node(self, place: int, *flags: str) -> NodeProcess:
        """Return a node like any other, but for its limit."""
        made = super().make_node(place, *flags)
        return LimitedNode(made.store, *made.flags, insecure=False, limits=(256, DESCRIPTORS))


class Writer(threading.Thread):
    """Inserts rows on one connection until it is told to end."""

    def __init__(self, node: NodeProcess, name: int, is_over: threading.Event) -> None:
        super().__init__()
        self.connection = node.connect()
        self.number, self.count = name, 0
        self.error: BaseException | None = None
        self._is_over = is_over

    def run(self) -> None:
        """Write."""
        try:
            while not self._is_over.is_set():
                row = (self.number, self.count, "x" * 10_000)
                self.connection.execute("INSERT INTO note VALUES (%s, %s, %s)", row)
                self.count += 1
        except BaseException as error:  # noqa: BLE001  looked at by the test
            self.error = error


@pytest.mark.soak
def test_a_crowd_ends_no_node(tmp_path: Path) -> None:
    """The small test is ``test_silent_connections_take_nothing_from_the_log``."""
    seed = random.randrange(1 << 32)
    print("seed", seed)
    source = random.Random(seed)
    cluster = LimitedCluster(tmp_path, 3, "--wal-segment-bytes", str(1 << 20))
    is_over = threading.Event()
    silent: list[socket.socket] = []
    sessions: list[psycopg.Connection] = []
    writers: list[Writer] = []
    refusals: list[str] = []
    try:
        cluster.start()
        wait_for(cluster.is_whole, READY_SECONDS, "voter on every node")
        with cluster.nodes[0].connect() as connection:
            connection.execute(
                "CREATE TABLE note (writer int, number int, body text, PRIMARY KEY (writer, number))"
            )
        writers = [Writer(node, name, is_over) for name, node in enumerate(cluster.nodes)]
        for writer in writers:
            writer.start()
        for number in range(CONNECTIONS):
            node = cluster.nodes[number % 3]
            if source.random() < 0.5:
                port = node.port
                if source.random() < 0.1:
                    port = int(cluster.rpc[number % 3].rpartition(":")[2])
                silent.append(socket.create_connection(("127.0.0.1", port), timeout=30))
                continue
            try:
                sessions.append(psycopg.connect(node.dsn(connect_timeout=60), autocommit=True))
            except psycopg.OperationalError as error:
                refusals.append(str(error))
        counts = [writer.count for writer in writers]
        wait_for(
            lambda: all(w.count > c or w.error for w, c in zip(writers, counts, strict=True)),
            60,
            "row of every writer",
        )
        assert len(sessions) > CONNECTIONS // 3, refusals
        for session in source.sample(sessions, 50):
            assert session.execute("SELECT 1").fetchone() == (1,)
    finally:
        is_over.set()
        for writer in writers:
            writer.join()
        with contextlib.ExitStack() as stack:
            for each in (*silent, *sessions):
                stack.callback(each.close)
        has_ended = [node.has_ended for node in cluster.nodes]
        logs = cluster.logs()
        cluster.close()
    assert has_ended == [False] * 3, logs
    assert [writer.error for writer in writers] == [None] * 3, logs
    assert "too many open files" not in logs.lower()
