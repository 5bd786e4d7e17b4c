"""Keeps a node that has started unready until the groups that are short of voters have its vote.

An orchestrator takes readiness as leave to stop the next node. After a replacement, that would
cost the groups their majority for as long as the newcomer is only a learner.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.membership.placement import odd
from cluster.membership.spreading import replication_factor
from cluster.metadata.reservations import reservations

if TYPE_CHECKING:
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.server.member.placement.directory import GroupDirectory

_SAFE_VOTERS: Final = 3


class FirstVotes:
    """One start's wait. Once it is over, the loss of other nodes does not bring it back."""

    def __init__(self, node_id: int, metadata: MetadataState, directory: GroupDirectory) -> None:
        self._node_id = node_id
        self._metadata = metadata
        self._directory = directory
        self._is_over = False

    def waits_for(self) -> str:
        """Return why the node is not ready yet, or ""."""
        if not self._is_over and (groups := self._short_groups()):
            return f"the node is catching up in groups {groups}, which need its vote"
        self._is_over = True
        return ""

    def _short_groups(self) -> list[int]:
        cluster, directory = self._metadata.cluster, self._directory
        own = cluster.machine_of(self._node_id)
        machines = {
            cluster.machine_of(node_id)
            for node_id, record in cluster.nodes.items()
            if record.state in ("learner", "active") and record.role != "replica"
        }
        if own not in machines or len(machines) < _SAFE_VOTERS:
            return []
        needed = min(_SAFE_VOTERS, odd(replication_factor(cluster)))
        reserved, targets = reservations(cluster), directory.board.plan.targets
        # A replica that is still reading its log may list voters that have left since.
        members = {n for n, record in cluster.nodes.items() if record.state != "decommissioned"}
        short = []
        for group_id in sorted(cluster.groups):
            voters = members.intersection(directory.configuration_of(group_id).voters)
            voting = set(map(cluster.machine_of, voters))
            planned = targets[group_id].voters if group_id in targets else ()
            may_vote = group_id not in reserved or own in map(cluster.machine_of, planned)
            if may_vote and own not in voting and len(voting) < needed:
                short.append(group_id)
        return short
