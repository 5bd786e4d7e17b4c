"""The commands that begin and end epochs (PROTOCOL rule 73). Their leases are not logged."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.metadata.data import FIRST_EPOCH, ClusterData, EpochRecord
from cluster.metadata.outcome import APPLIED, CommandRefused, Outcome

if TYPE_CHECKING:
    from cluster.metadata.command import BeginEpoch, EndEpoch


def note_switch(data: ClusterData, index: int) -> None:
    """Record the entry from which on the cluster uses epochs, if it is the one just applied."""
    if not data.epochs_version and data.is_distributed:
        data.epochs_version = index


def begin(data: ClusterData, command: BeginEpoch, index: int) -> Outcome:
    """Give a process an epoch, unless this run of it, or a later one, has one."""
    node_id = command.node_id
    if not data.is_distributed:
        return CommandRefused("one process coordinates in this cluster", "state")
    if node_id not in data.nodes or data.nodes[node_id].state == "decommissioned":
        return CommandRefused(f"node {node_id} is no member", "unknown")
    known = data.epochs.get(node_id)
    if known is not None:
        if known.incarnation >= command.incarnation:
            return APPLIED
        del data.live_epochs[known.epoch]
    record = EpochRecord(FIRST_EPOCH + index, node_id, command.incarnation)
    data.epochs[node_id] = data.live_epochs[record.epoch] = record
    data.epochs_version = index
    return APPLIED


def end(data: ClusterData, command: EndEpoch, index: int) -> Outcome:
    """End an epoch, unless it has ended already."""
    record = data.live_epochs.pop(command.epoch, None)
    if record is not None:
        del data.epochs[record.node_id]
        data.epochs_version = index
    return APPLIED


def require_live(data: ClusterData, epoch: int) -> Outcome:
    """Refuse a command of an epoch that has ended."""
    if epoch not in data.live_epochs:
        return CommandRefused(f"epoch {epoch} has ended", "state")
    return APPLIED
