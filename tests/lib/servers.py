"""The server that a test of SQL runs against: a standalone node, or a default three-node cluster.

``pytest --cluster`` chooses the cluster. A test follows that switch if it gets its server from the
fixture ``serve``, directly or through another fixture.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING

from tests.lib.cluster_process import READY_SECONDS, query, running_cluster, wait_for
from tests.lib.node_process import SqlServer, running

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lib.cluster_process import ClusterProcess
    from tests.lib.node_process import NodeProcess

TASK_FAILED = "background task failed"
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
def clustered(rotation: Rotation, directory: Path, *flags: str) -> Iterator[SqlServer]:
    """Run a default cluster in a directory."""
    directory.mkdir(exist_ok=True)
    with default_cluster(directory, *flags) as cluster:
        server = AnyNode(cluster, rotation)
        try:
            yield server
            _require_no_failed_task(cluster.nodes)
        finally:
            server.close_connections()
