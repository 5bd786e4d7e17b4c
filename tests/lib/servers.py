"""The server that a test of SQL runs against: a standalone node, or a default three-node cluster.

``pytest --cluster`` chooses the cluster. A test follows that switch if it gets its server from the
fixture ``serve``, directly or through another fixture.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING

import pytest

from tests.lib import planted_node
from tests.lib.cluster_process import (
    READY_SECONDS,
    ClusterProcess,
    query,
    running_cluster,
    wait_for,
)
from tests.lib.node_process import SqlServer, running
from tests.lib.repository import ROOT

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

TASK_FAILED = "background task failed"
_AS_SIBLINGS = """
from nodedb.server.member.groups.siblings import Siblings
from nodedb.txn.snapshots import readers

Siblings._is_sibling = lambda own, node_id: node_id != own._member.node_id
readers.BUSY_COUNT, readers.IDLE_SECONDS = 2, 600.0
"""
Serve = Callable[..., contextlib.AbstractContextManager[SqlServer]]
"""Takes a directory and flags of ``nodedb start``."""


class Rotation:
    """Chooses the node for each new connection of a test: the next one, or always the same."""

    def __init__(self) -> None:
        self.position = 0
        self.is_pinned = False

    def restart(self, position: int, *, is_pinned: bool) -> None:
        """Begin at a position that depends on the test alone, so that a failure repeats."""
        self.position, self.is_pinned = position, is_pinned

    def advance(self) -> int:
        self.position += 0 if self.is_pinned else 1
        return self.position


class AnyNode(SqlServer):
    """A cluster that looks like one node. Each use of ``port`` or ``dsn`` names the next node.

    The other attributes of a node, such as ``http_url``, are those of the node that was named last.
    """

    host = "127.0.0.1"
    lag_seconds = 30.0

    def __init__(self, cluster: ClusterProcess, rotation: Rotation) -> None:
        super().__init__()
        self.cluster = cluster
        self._rotation = rotation

    def _node(self, position: int) -> NodeProcess:
        return self.cluster.nodes[position % len(self.cluster.nodes)]

    @property
    def port(self) -> int:
        return self._node(self._rotation.advance()).port

    def __getattr__(self, name: str) -> object:
        return getattr(self._node(self._rotation.position), name)

    def metric(self, sample: str) -> float:
        return sum(node.metric(sample) for node in self.cluster.nodes)

    def log(self) -> str:
        if self._rotation.is_pinned:
            return self._node(self._rotation.position).log()
        return self.cluster.logs()


@contextlib.contextmanager
def default_cluster(directory: Path, *flags: str) -> Iterator[ClusterProcess]:
    """Run three nodes with the default layout, and wait until each leads a share of the rows."""
    with running_cluster(directory, 3, *flags) as cluster:
        wait_for(lambda: has_spread(cluster), READY_SECONDS, "rows led by every node")
        yield cluster


@contextlib.contextmanager
def cluster_losing_upstreams(directory: Path, *flags: str) -> Iterator[ClusterProcess]:
    """Run a default cluster whose gateways run their blocks again after each batch."""
    with pytest.MonkeyPatch.context() as monkeypatch:
        planted_node.plant(monkeypatch, planted_node.loses_upstreams)
        with default_cluster(directory, *flags) as cluster:
            yield cluster


def has_spread(cluster: ClusterProcess) -> bool:
    """Tell whether the vshards are shared about evenly by groups that different nodes lead."""
    counted = "SELECT count(*) FROM [SHOW ROUTING] GROUP BY group_id"
    counts = [count for (count,) in query(cluster.nodes[0], counted)]
    return len(counts) >= 3 and max(counts) < 2 * min(counts) and cluster.leads_everywhere()


def _require_no_failed_task(nodes: list[NodeProcess]) -> None:
    """A node survives a failed background task, so no client would notice one."""
    for node in nodes:
        _, failed, rest = node.log_path.read_text(errors="replace").partition(TASK_FAILED)
        assert not failed, failed + rest[:5000]


@contextlib.contextmanager
def standalone(directory: Path, *flags: str) -> Iterator[SqlServer]:
    """Run a standalone node in a directory."""
    directory.mkdir(exist_ok=True)
    with running(directory / "store", *flags) as node:
        yield node
        _require_no_failed_task([node])


@contextlib.contextmanager
def cluster_of_readers(directory: Path, *flags: str) -> Iterator[ClusterProcess]:
    """Run three nodes with one replica of each group, which the other two read in its file.

    They stand for the processes of one node, whose supervisor lets no client choose its process.
    """
    (directory / "sitecustomize.py").write_text(_AS_SIBLINGS)
    cluster = ClusterProcess(directory, 3, "--replication-factor", "1", *flags)
    for node in cluster.nodes:
        node.environment["PYTHONPATH"] = f"{directory}:{ROOT}"
    first_group = "SELECT vshards FROM [SHOW RAFT GROUPS] WHERE group_id = 1"
    try:
        cluster.start()
        wait_for(lambda: has_spread(cluster), READY_SECONDS, "rows led by every node")
        wait_for(lambda: query(cluster.nodes[0], first_group) == [(0,)], READY_SECONDS, "moves")
        yield cluster
    finally:
        cluster.close()


@contextlib.contextmanager
def clustered(
    rotation: Rotation, directory: Path, *flags: str, start: Callable = default_cluster
) -> Iterator[SqlServer]:
    """Run a default cluster in a directory, or the one that ``start`` makes."""
    directory.mkdir(exist_ok=True)
    with start(directory, *flags) as cluster:
        server = AnyNode(cluster, rotation)
        try:
            yield server
            _require_no_failed_task(cluster.nodes)
        finally:
            server.close_connections()
