"""Lives begin and end (PROTOCOL rule 73); the leases that go with them are in no log."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.metadata.data import FIRST_LIFE, ClusterData, LifeRecord
from cluster.metadata.outcome import APPLIED, CommandRefused, Outcome

if TYPE_CHECKING:
    from cluster.metadata.command import BeginLife, EndLife


def begin(data: ClusterData, command: BeginLife, index: int) -> Outcome:
    """Give a process a life, unless this run of it, or a later one, has one."""
    node_id = command.node_id
    if not data.has_lives:
        return CommandRefused("one process coordinates in this cluster", "state")
    if node_id not in data.nodes or data.nodes[node_id].state == "decommissioned":
        return CommandRefused(f"node {node_id} is no member", "unknown")
    known = data.lives.get(node_id)
    if known is not None:
        if known.incarnation >= command.incarnation:
            return APPLIED
        del data.living[known.life]
    record = LifeRecord(FIRST_LIFE + index, node_id, command.incarnation)
    data.lives[node_id] = data.living[record.life] = record
    data.lives_version = index
    return APPLIED


def end(data: ClusterData, command: EndLife, index: int) -> Outcome:
    """End a life, if it has not."""
    record = data.living.pop(command.life, None)
    if record is not None:
        del data.lives[record.node_id]
        data.lives_version = index
    return APPLIED
