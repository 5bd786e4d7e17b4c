"""Cuts single links and slows disks of a running cluster. Its nodes need ``--fault-injection``.

Each call replaces the faults of the node at which it plants, in all of its processes.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from tests.lib.cluster_process import http

if TYPE_CHECKING:
    from tests.lib.cluster_process import ClusterProcess
    from tests.lib.node_process import NodeProcess


def plant(node: NodeProcess, faults: dict[str, Any]) -> None:
    count = len(http(node, "/health")[1].get("processes", ()))
    for query in [f"?process={number}" for number in range(count)] or [""]:
        status, answer = http(node, f"/debug/fault{query}", faults)
        assert status == 200, answer


def heal(*nodes: NodeProcess) -> None:
    for node in nodes:
        plant(node, {})


def cut_link(
    cluster: ClusterProcess, source: NodeProcess, target: NodeProcess, *, both_ways: bool = True
) -> None:
    """Lose what ``source`` sends to ``target``, and perhaps the reverse. Heal it at ``source``."""
    peer = cluster.rpc[cluster.nodes.index(target)]
    plant(source, {"cut": [{"peer": peer, "direction": "both" if both_ways else "out"}]})


def slow_disk(node: NodeProcess, milliseconds: int) -> None:
    """Have each fsync take so much longer."""
    plant(node, {"fsync_delay_ms": milliseconds})


def stall_disk(node: NodeProcess, seconds: float) -> None:
    """Have no fsync return for a time. It cannot be healed sooner, for the node stands still."""
    plant(node, {"disk_stall_ms": round(seconds * 1000)})


def leads(node: NodeProcess) -> dict[int, int]:
    """Return the groups that a node leads, each with its term."""
    groups = http(node, "/cluster/status")[1]["groups"]
    return {each["group_id"]: each["term"] for each in groups if each["role"] == "leader"}
