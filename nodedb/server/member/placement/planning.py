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
from cluster.membership.demand import HomeDemand
from cluster.membership.gossiped_status import BusyHomes, PlacementPlan
from cluster.membership.spreading import (
    GroupFacts,
    LoadFocus,
    groups_with_rows,
    replication_factor,
    spread_leaders,
    spread_replicas,
)
from cluster.metadata.reservations import ANYWHERE, reservations
from cluster.metadata.settings import value_of

if TYPE_CHECKING:
    from cluster.membership.placement import PlacementNode
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.server.member.placement.directory import GroupDirectory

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
        self._demand = HomeDemand(self._plan.busy)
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
            self._demand = HomeDemand(self._plan.busy)
        groups = self._groups(nodes)
        focus, busy = self._follow_load(nodes, groups)
        factor = replication_factor(self._metadata.cluster)
        terms = {group.group_id: directory.term_of(group.group_id) for group in groups}
        made_of = term, nodes, groups, terms, factor, focus, busy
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
            leaders = spread_leaders(nodes, settled, focus, busy)
            successors = {g: (terms[g], to) for g, to in leaders.items()}
            self._plan = PlacementPlan(term, targets, successors, focus, busy)
        return self._plan

    def _groups(self, nodes: tuple[PlacementNode, ...]) -> list[GroupFacts]:
        cluster, directory = self._metadata.cluster, self._directory
        if self._with_rows[0] != cluster.routing_version:
            self._with_rows = cluster.routing_version, groups_with_rows(cluster)
        live = {node.node_id for node in nodes if node.is_live}
        reserved = reservations(cluster)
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
                    constraint=reserved.get(group_id, ANYWHERE),
                )
            )
        return groups

    def _follow_load(
        self, nodes: tuple[PlacementNode, ...], groups: list[GroupFacts]
    ) -> tuple[int, BusyHomes]:
        """Return the machine that has the clients of hashed tables, and what homes ask for."""
        rates, now = self._rates(nodes), self._now()
        hashed, before = rates.pop(0), self._focus.machine_id
        self._focus.observe(hashed, now)
        focus = self._focus.machine_id
        if focus and focus != before and len(hashed) > 1:
            _LOGGER.info("node %d gets nearly all statements, so it will lead its groups", focus)
        led_here = [group.group_id for group in groups if group.leader_id == self._core.leader_id]
        busy = self._demand.observe(rates, hashed.total(), led_here, now)
        if not value_of("rebalance_interval", self._metadata.cluster.setting("rebalance_interval")):
            busy = BusyHomes(busy.groups)
        self._log_changes(self._plan.busy, busy)
        return focus, busy

    def _rates(self, nodes: tuple[PlacementNode, ...]) -> dict[int, Counter[int]]:
        """Return statements a second, by their home's or tenant's group or 0, and by machine."""
        statuses, cluster = self._directory.board.statuses, self._metadata.cluster
        rates: dict[int, Counter[int]] = {0: Counter()}
        active = [n for n in nodes if n.is_live and n.state == "active" and n.node_id in statuses]
        demands = [each for node in active for each in statuses[node.node_id].demand]
        for node in active:
            rate = statuses[node.node_id].statement_rate
            rates[0][node.machine] += 0 if cluster.homes or demands else rate
        for each in demands:
            machine_id = cluster.machine_of(each.client_node_id)
            rates.setdefault(each.group_id, Counter())[machine_id] += each.rate
        return rates

    @staticmethod
    def _log_changes(before: BusyHomes, busy: BusyHomes) -> None:
        for group_id, machine_id in busy.groups.items():
            if machine_id and machine_id != before.groups.get(group_id):
                words = "node %d gets nearly all statements on the homes of group %d"
                _LOGGER.info(words, machine_id, group_id, extra={"group": group_id})
        if busy.oracle_group not in (0, before.oracle_group):
            words = "group %d has the busiest homes, so its leader should be the metadata leader"
            _LOGGER.info(words, busy.oracle_group, extra={"group": busy.oracle_group})
