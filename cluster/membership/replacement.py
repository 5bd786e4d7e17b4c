"""Whether an empty store may take the place of the member whose address it has. Pure.

The old member is decommissioned, and the store then joins under a new id. So nobody votes with
promises that it has forgotten (PROTOCOL rule 154). This begins only if every group can do without
the old member: otherwise its store is still needed, and has to stay a member in case it returns.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.metadata.command import Batch, StartDecommission
from cluster.metadata.topology import processes_of
from cluster.raft.configuration import quorum_size

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.metadata.data import ClusterData


def obstacle(data: ClusterData, node_id: int, liveness_of: Callable[[int], str]) -> str:
    """Return why a member cannot be replaced now, or "" if it can."""
    lost = set(processes_of(data, node_id))
    if any(liveness_of(each) in ("alive", "suspect") for each in lost):
        return "it is not yet known to be dead"
    for group_id, group in sorted(data.groups.items()):
        if lost.isdisjoint(group.voters):
            continue
        others = [each for each in group.voters if each not in lost]
        down = [each for each in others if liveness_of(each) != "alive"]
        needed = quorum_size(len(group.voters))
        if len(others) - len(down) < needed:
            names = ", ".join(f"node {data.machine_of(each)}" for each in down)
            start = f"start {names} on the old store, " if len(others) >= needed else ""
            return (
                f"group {group_id} has no majority without it; {start}bring this node's volume "
                "back, or restore a backup into a new cluster"
            )
    return ""


def retirement(data: ClusterData, node_id: int) -> Batch | None:
    """Return the entry that begins a lost member's decommission, or None if it has begun."""
    commands = tuple(
        StartDecommission(each, lost=True)
        for each in processes_of(data, node_id)
        if data.nodes[each].state in ("learner", "active")
    )
    return Batch(commands) if commands else None
