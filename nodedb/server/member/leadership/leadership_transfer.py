"""Transferring a node's leaderships to other nodes, for as long as it should not lead.

The reason is an operator's (``ALTER NODE n SET may_lead = off``), a nearly full disk (``say``), or
that the node is unfit (``cluster.membership.fitness``). Such a node still votes, replicates and
answers clients. It transfers each data group to a voter that may lead, and keeps leading where
there is none. The metadata group follows the first data group
(``nodedb.server.member.leadership.leadership``).

The others must know the reason, or they would transfer groups back to even out the leaders. What is
given to ``say`` is recorded in the metadata group; fitness is reported to each peer.
"""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Final

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.membership.fitness import FitnessBoard
from cluster.metadata.command import Setting
from cluster.metadata.settings import AVOIDS_LEADING_BECAUSE, value_of

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.metadata.state import ClusterState
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.replication.replicator import Replicator

_LOGGER: Final = logging.getLogger("nodedb.placing")
STEP_SECONDS: Final = 0.25
REPEAT_SECONDS: Final = 2.0


def avoids_leading(cluster: ClusterState, node_id: int) -> bool:
    """Tell whether other nodes should lead instead of this one."""
    said_of = node_id if (node_id, "may_lead") in cluster.settings else cluster.machine_of(node_id)
    may_lead = value_of("may_lead", cluster.setting("may_lead", said_of))
    return not may_lead or bool(cluster.setting(AVOIDS_LEADING_BECAUSE, node_id))


class LeadershipTransfers:
    """Keeps this node's own reason not to lead, and transfers its groups while any applies."""

    def __init__(
        self,
        replicator: Replicator,
        metadata: MetadataState,
        is_live: Callable[[int], bool],
        transfer: Callable[[int, int], None],
        fitness: FitnessBoard | None = None,
    ) -> None:
        """``transfer(group_id, node_id)`` asks for a change of leader, and may do nothing."""
        self._replicator = replicator
        self._metadata = metadata
        self._is_live = is_live
        self._transfer = transfer
        self._fitness = fitness or FitnessBoard()
        self._reason = ""
        self._told_at = -REPEAT_SECONDS

    def say(self, reason: str) -> None:
        """Set the reason why this node should not lead, or clear it with ""."""
        if reason != self._reason:
            self._reason = reason
            if reason:
                _LOGGER.info("this node transfers its leaderships to others: %s", reason)
            else:
                _LOGGER.info("this node may lead again")

    def step(self) -> Setting | None:
        """Transfer what is possible, and return the setting to log if the reason has changed."""
        node_id, cluster = self._replicator.node_id, self._metadata.cluster
        if self._reason or avoids_leading(cluster, node_id) or self._fitness.is_unfit(node_id):
            self._hand_over()
        now = self._replicator.now()
        told = cluster.settings.get((node_id, AVOIDS_LEADING_BECAUSE)) or ""
        if told == self._reason or now - self._told_at < REPEAT_SECONDS:
            return None
        self._told_at = now
        return Setting(node_id, AVOIDS_LEADING_BECAUSE, self._reason or None)

    def _hand_over(self) -> None:
        led = [
            (group_id, successor)
            for group_id, replica in self._replicator.replicas.items()
            if group_id != METADATA_GROUP and replica.core.is_leader
            if (successor := self._successor(group_id))
        ]
        for group_id, successor in led:
            self._transfer(group_id, successor)

    def _successor(self, group_id: int) -> int:
        """Return the most up-to-date live voter that may keep leading a group, or 0."""
        core = self._replicator.replicas[group_id].core
        voters = set(core.configuration.voters)
        if group_id == FIRST_DATA_GROUP:  # Its leader must lead the metadata group too.
            voters &= set(self._replicator.replicas[METADATA_GROUP].core.configuration.voters)
        successors = [
            (progress.match_index, peer)
            for peer, progress in core.progress.items()
            if peer in voters
            if self._is_live(peer) and not avoids_leading(self._metadata.cluster, peer)
            if self._fitness.may_take(group_id, peer, self._replicator.now())
        ]
        return max(successors, default=(0, 0))[1]
