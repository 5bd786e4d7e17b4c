"""The commands that begin and end epochs (PROTOCOL rule 73). Their leases are not logged."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from cluster import features
from cluster.metadata.data import FIRST_EPOCH, ClusterData, EpochRecord
from cluster.metadata.outcome import APPLIED, CommandRefused, Outcome

if TYPE_CHECKING:
    from cluster.metadata.command import BeginEpoch, ChangeKeys, EndEpoch


def note_switch(data: ClusterData, index: int) -> None:
    """Record the entry from which on the cluster uses epochs, if it is the one just applied."""
    if not data.epochs_version and data.is_distributed:
        data.epochs_version = data.keys_lost_at = index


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
        _end(data, known, index)
    keeps_keys = features.RECOVERED_BLOCKS.is_active(data.cluster_version)
    record = EpochRecord(FIRST_EPOCH + index, node_id, command.incarnation, keeps_keys)
    data.epochs[node_id] = data.live_epochs[record.epoch] = record
    data.epochs_version = index
    return APPLIED


def end(data: ClusterData, command: EndEpoch, index: int) -> Outcome:
    """End an epoch, unless it has ended already."""
    if (record := data.live_epochs.get(command.epoch)) is not None:
        _end(data, record, index)
        del data.epochs[record.node_id]
    return APPLIED


def _end(data: ClusterData, record: EpochRecord, index: int) -> None:
    del data.live_epochs[record.epoch]
    data.epochs_version = index
    if not record.keeps_keys:
        data.keys_lost_at = index


def change_keys(data: ClusterData, command: ChangeKeys) -> Outcome:
    """Note that an epoch may update primary keys from now on."""
    if (record := data.live_epochs.get(command.epoch)) is not None:
        record = replace(record, keeps_keys=False)
        data.epochs[record.node_id] = data.live_epochs[record.epoch] = record
    return APPLIED


def require_live(data: ClusterData, epoch: int) -> Outcome:
    """Refuse a command of an epoch that has ended."""
    if epoch not in data.live_epochs:
        return CommandRefused(f"epoch {epoch} has ended", "state")
    return APPLIED
