"""Puts one node of a running cluster far away, or cuts it off. It needs ``--fault-injection``."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING

from tests.lib.cluster_process import http, query

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lib.cluster_process import ClusterProcess
    from tests.lib.node_process import NodeProcess


def bystander(cluster: ClusterProcess) -> NodeProcess:
    """Return a node that leads neither the metadata group nor the default database's home."""
    query(cluster.nodes[0], "CREATE TABLE IF NOT EXISTS at_home (id int PRIMARY KEY)")
    group_id = query(cluster.nodes[0], "SHOW ROUTING FOR TABLE at_home KEY (1)")[0][1]
    leaders = cluster.leader(0), cluster.leader(group_id)
    return next(node for node in reversed(cluster.nodes) if node not in leaders)


def delayed(node: NodeProcess, seconds: float) -> contextlib.AbstractContextManager[None]:
    """Delay all that a node sends and receives, by so much in each direction."""
    return _planted(node, {"delay": [{"peer": "*", "seconds": seconds}]})


def cut_off(
    node: NodeProcess, direction: str = "both", *, process: int | None = None
) -> contextlib.AbstractContextManager[None]:
    """Lose all traffic between a node, or one process, and the others. Its clients still reach it."""
    return _planted(node, {"cut": [{"peer": "*", "direction": direction}]}, process)


@contextlib.contextmanager
def _planted(
    node: NodeProcess, faults: dict[str, object], process: int | None = None
) -> Iterator[None]:
    path = "/debug/fault" if process is None else f"/debug/fault?process={process}"
    assert http(node, path, faults)[0] == 200
    try:
        yield
    finally:
        http(node, path, {})
