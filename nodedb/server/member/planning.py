"""The metadata leader's plan of where the data groups' replicas and leaders should be.

The plan is computed from the observed state (``cluster.membership.spreading``) and is sent with the
leader's gossiped status. It is never stored. A new leader starts from the last plan that it
received, or else from the current placement.
"""

from __future__ import annotations

import logging
from collections import Counter
from typing import TYPE_CHECKING, Final

from cluster.ids import METADATA_GROUP
from cluster.membership.gossiped_status import PlacementPlan
from cluster.membership.spreading import (
    GroupFacts,
    LoadFocus,
    groups_with_rows,
    replication_factor,
    spread_leaders,
    spread_replicas,
)

if TYPE_CHECKING:
    from cluster.membership.placement import PlacementNode
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.server.member.directory import GroupDirectory

_LOGGER: Final = logging.getLogger("nodedb.placing")


class PlacementPlanner:
    """Computes the plan while this process leads the metadata group."""

    def __init__(
        self, replicator: Replicator, metadata: MetadataState, directory: GroupDirectory
    ) -> None:
        self._core = replicator.replicas[METADATA_GROUP].core
        self._now = replicator.now
        self._metadata = metadata
        self._directory = directory
        self._focus = LoadFocus()
        self._plan = PlacementPlan()
        self._made_of: object = None
        self._with_rows: tuple[int, set[int]] = -1, set()
        """A routing version, and the groups that have rows as of that version."""

    def plan(self, nodes: tuple[PlacementNode, ...]) -> PlacementPlan | None:
        """Return the current plan, or None if this process is not the metadata leader."""
        if not self._core.is_leader:
            return None
        term, directory = self._core.term, self._directory
        if self._plan.term != term:
            self._plan = directory.board.plan
            self._focus = LoadFocus(self._plan.focus)
        focus, groups = self._follow_load(nodes), self._groups(nodes)
        factor = replication_factor(self._metadata.cluster)
        terms = {group.group_id: directory.term_of(group.group_id) for group in groups}
        made_of = term, nodes, groups, terms, factor, focus
        if made_of != self._made_of:
            self._made_of = made_of
            targets = spread_replicas(nodes, groups, self._plan.targets, factor)
            # Keep the leader of a group whose voters will change: its successor might be about to
            # lose its vote.
            settled = [
                group
                if targets.get(group.group_id, group).voters == group.voters
                else group._replace(voters=())
                for group in groups
            ]
            successors = {
                g: (terms[g], to) for g, to in spread_leaders(nodes, settled, focus).items()
            }
            self._plan = PlacementPlan(term, targets, successors, focus)
        return self._plan

    def _groups(self, nodes: tuple[PlacementNode, ...]) -> list[GroupFacts]:
        cluster, directory = self._metadata.cluster, self._directory
        if self._with_rows[0] != cluster.routing_version:
            self._with_rows = cluster.routing_version, groups_with_rows(cluster)
        live = {node.node_id for node in nodes if node.is_live}
        groups = []
        for group_id in sorted(cluster.groups.keys() - {METADATA_GROUP}):
            members, leader_id = directory.configuration_of(group_id), directory.leader_of(group_id)
            groups.append(
                GroupFacts(
                    group_id,
                    members.voters,
                    members.learners,
                    leader_id if leader_id in live else 0,
                    has_rows=group_id in self._with_rows[1],
                )
            )
        return groups

    def _follow_load(self, nodes: tuple[PlacementNode, ...]) -> int:
        statuses, before = self._directory.board.statuses, self._focus.machine_id
        rates: Counter[int] = Counter()
        for node in nodes:
            if node.is_live and node.state == "active" and node.node_id in statuses:
                rates[node.machine] += statuses[node.node_id].statement_rate
        self._focus.observe(rates, self._now())
        focus = self._focus.machine_id
        if focus and focus != before and len(rates) > 1:
            _LOGGER.info("node %d gets nearly all statements, so it will lead its groups", focus)
        return focus
