"""``SpreadingWorld`` in two regions, with one group led in the smaller and one kept in the larger.

At the end every majority is in one region, and both constraints hold.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from cluster.ids import METADATA_GROUP
from cluster.membership.localities import groups_stopped_by, main_region
from cluster.metadata.command import Batch, NodeJoin, Setting, StartDecommission, flatten
from cluster.metadata.reservations import LocalityConstraint, reservations, reserve
from tests.simulation.placement import PlacementWorld
from tests.simulation.spreading import SpreadingWorld

if TYPE_CHECKING:
    from cluster.metadata.command import Command

EU, US = ("region=eu",), ("region=us",)
REGIONS = {1: US, 2: EU, 3: EU, 4: EU, 5: US, 6: US, 7: EU}
RESERVED = {4: LocalityConstraint(leader=US), 5: LocalityConstraint(replicas=EU)}


class RegionsWorld(SpreadingWorld):
    """One run. Nodes only join, because the statement refuses to empty a constrained locality."""

    name = " WORLD=regions"

    def _order(self, command: Command) -> bool:
        members = [
            replace(each, locality=REGIONS[each.node_id]) if isinstance(each, NodeJoin) else each
            for each in flatten(command)
            if not isinstance(each, StartDecommission)
        ]
        if isinstance(command, Setting):
            members = [reserve(*each) for each in RESERVED.items()]
        return super()._order(Batch(tuple(members))) if members else True

    def _unplaced(self) -> str:
        if why := PlacementWorld._unplaced(self):
            return why
        cluster = self.newest_leader(METADATA_GROUP).metadata.cluster
        if reservations(cluster) != RESERVED:
            self._order(Setting(0, "reserve", None))
            return "the groups are not reserved"
        members = sorted(cluster.nodes.values(), key=lambda node: node.join_order)
        machines = {cluster.machine_of(node.node_id): node.locality for node in members}
        smaller = US if main_region(list(machines.values())) == EU else EU
        if stopped := groups_stopped_by(cluster, smaller) - ({5} if smaller == EU else set()):
            return f"groups {stopped} would stop with {smaller}"
        for group_id, constraint in RESERVED.items():
            leader = self.newest_leader(group_id)
            if leader is None or not constraint.may_lead(REGIONS[leader.node_id]):
                return f"group {group_id} is not led where it should be"
            if not all(constraint.may_hold(REGIONS[n.node_id]) for n in self._members(group_id)):
                return f"group {group_id} has a replica outside its locality"
        return ""
