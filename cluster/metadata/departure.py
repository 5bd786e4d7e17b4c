"""The last step of a decommission, in which the node's clients finish (PROTOCOL rule 148).

A process coordinates transactions only while it follows the metadata group and the first data
group. So a leaving process stays a learner of these two until its epoch has ended. It drains once
it has nothing else, and then ends that epoch itself.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.metadata.topology import processes_of

if TYPE_CHECKING:
    from cluster.metadata.data import ClusterData


def has_work_to_finish(cluster: ClusterData, node_id: int) -> bool:
    """Tell whether a process is being decommissioned, and will end its epoch after a drain."""
    return _is_leaving(cluster, node_id) and node_id in cluster.epochs


def is_emptied(cluster: ClusterData, node_id: int) -> bool:
    """Tell whether that drain is due, because no group needs the node's leaving processes."""
    if not has_work_to_finish(cluster, node_id):
        return False
    processes = processes_of(cluster, cluster.machine_of(node_id))
    leaving = {each for each in processes if _is_leaving(cluster, each)}
    return all(
        leaving.isdisjoint(group.voters)
        and (group_id in (METADATA_GROUP, FIRST_DATA_GROUP) or leaving.isdisjoint(group.learners))
        for group_id, group in cluster.groups.items()
    )


def _is_leaving(cluster: ClusterData, node_id: int) -> bool:
    record = cluster.nodes.get(node_id)
    return record is not None and record.state == "draining"
