"""Nodes join and leave in a simulated world, while faults strike: the product moves the replicas.

Group 0 is the metadata group with the product's state machine, group 1 a register. An operator adds
nodes and has others decommissioned, several at a time; ``nodedb.server.member.placement.placing`` does the rest, on
every node. Watched beside what every world watches: nobody votes who lacks much of the log, and no
group has fewer voters than it began with. At the end whoever was to leave holds nothing any more,
and the groups are on active nodes.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.ids import METADATA_GROUP
from cluster.metadata.command import (
    Batch,
    ClusterVersionBump,
    GroupReplicas,
    NodeJoin,
    PromoteToActive,
    Recommission,
    SetGroups,
    Setting,
    StartDecommission,
    encode_command,
)
from cluster.raft.message import Configuration
from cluster.transport.config import WIRE_VERSION
from nodedb.kv.metadata.state import MetadataState
from nodedb.server.member.placement.placing import ReplicaPlacer
from tests.lib.raft_checks import Violation
from tests.simulation.node import SimulatedMember
from tests.simulation.world import PROGRESS_SECONDS, World

if TYPE_CHECKING:
    from cluster.metadata.command import Command

INITIAL_VOTERS = 3
NODES = 7
STEP_SECONDS = 0.2
CHANGES = 10
LACKING_MAX = 12
"""Ten entries by the rule, and what may be committed in the same cycle."""


class ClusterMachine(MetadataState):
    """The metadata group's state, with what the world asks of a state machine."""

    @property
    def chain(self) -> str:
        return self.cluster.digest()

    @staticmethod
    def holds(payload: bytes) -> bool:
        del payload
        return True  # Settings are replaced by later ones.


class NoData:
    """Nobody has to be followed: statements are no part of this world."""

    @staticmethod
    def followed_leader() -> int:
        return 0

    @staticmethod
    def better_leader() -> int:
        return 0


class PlacementMember(SimulatedMember):
    """A node that looks after the replicas of the groups it leads."""

    world: PlacementWorld

    def make_machine(self, group_id: int) -> Any:
        if group_id == METADATA_GROUP:
            return ClusterMachine(self.engine)
        return super().make_machine(group_id)

    def start(self) -> None:
        super().start()
        self.metadata: ClusterMachine = self.machines[METADATA_GROUP]
        self.placing = ReplicaPlacer(
            self.replicator, self.metadata, self.make_leadership(), self._is_live
        )
        self.later(STEP_SECONDS, self._place)

    def make_leadership(self) -> Any:
        return NoData()

    def _place(self) -> None:
        if self.metadata.cluster.nodes:
            self.placing.step()
        self.later(STEP_SECONDS, self._place)

    def _is_live(self, node_id: int) -> bool:
        """Tell what the failure detector would, a little later."""
        world, node = self.world, self.world.nodes[node_id]
        is_cut = (self.node_id, node_id) in world.network.cut
        return node.is_running and world.time.now >= node.frozen_until and not is_cut


class PlacementWorld(World):
    """One run."""

    member_type = PlacementMember
    name = " WORLD=placement"
    node_count = NODES
    change_count = CHANGES
    nodes: dict[int, PlacementMember]  # type: ignore[assignment]

    def __init__(self, seed: int, size: int = 0) -> None:
        del size
        super().__init__(seed, INITIAL_VOTERS)
        self.initial = Configuration(self.initial_voters, ())
        for node_id in range(len(self.nodes) + 1, self.node_count + 1):
            self.nodes[node_id] = self.member_type(self, node_id)
        self.faults._change_members = lambda _: self.change_members()  # type: ignore[method-assign]
        self._voters: dict[int, tuple[int, frozenset[int]]] = {}
        """By group: (term, voters) of the newest leader that was seen."""

    def _plan(self) -> None:
        self._bootstrap()
        super()._plan()
        for _ in range(self.change_count):
            self.time.later(self.random.uniform(1, self.safety_seconds - 5), self.change_members)

    # The operator

    def _bootstrap(self) -> None:
        """Tell the metadata group which nodes exist, as a bootstrap node does."""
        joins = [_join(node_id) for node_id in self.initial_voters]
        promotions = [PromoteToActive(node_id) for node_id in self.initial_voters]
        groups = tuple(GroupReplicas(group_id, self.initial_voters) for group_id in self.groups)
        version = ClusterVersionBump(1, WIRE_VERSION)
        if not self._order(Batch((*joins, *promotions, version, SetGroups(groups)))):
            self.time.later(0.1, self._bootstrap)

    def _order(self, command: Command) -> bool:
        """Have the metadata group's leader order a command; False if there is none."""
        leader = self.newest_leader(METADATA_GROUP)
        if leader is None:
            return False

        def propose() -> None:
            leader.replicator.propose(METADATA_GROUP, encode_command(command), command)

        leader.run(propose)()
        return True

    def change_members(self) -> None:
        """Add a node, have one go, or let one stay after all."""
        chance = self.random
        known = max((n.metadata.cluster for n in self.nodes.values()), key=_applied).nodes
        if not known:
            return
        new = [node_id for node_id in self.nodes if node_id not in known]
        active = [node_id for node_id, node in known.items() if node.state == "active"]
        draining = [node_id for node_id, node in known.items() if node.state == "draining"]
        commands: list[Command] = []
        if new:
            commands.append(_join(chance.choice(new)))
        if active:
            commands.append(StartDecommission(chance.choice(active)))
        if draining and chance.random() < 0.3:
            commands.append(Recommission(chance.choice(draining)))
        command = chance.choice(commands)
        self.note(f"operator: {command}")
        self._order(command)

    # Clients

    def write(self, group_id: int, more_bytes: int = 0) -> None:
        """Propose a value; the metadata group takes settings."""
        if group_id != METADATA_GROUP:
            super().write(group_id, more_bytes)
            return
        node = self._server(group_id)
        if node is None:
            return
        self._next_value += 1
        self.operation_count += 1
        command = Setting(0, "value", str(self._next_value))
        payload = encode_command(command)

        def propose() -> None:
            waiter = node.replicator.propose(group_id, payload, command)
            waiter.on_done(lambda: self._answered(group_id, payload, waiter))

        node.run(propose)()

    # Watching

    def on_cycle(self, node: SimulatedMember) -> None:
        super().on_cycle(node)
        for group_id, core in node.cores:
            term, before = self._voters.get(group_id, (0, frozenset(self.initial_voters)))
            voters = frozenset(core.configuration.voters)
            if not core.is_leader or core.term < term or voters == before:
                continue
            self._voters[group_id] = core.term, voters
            if len(voters) < INITIAL_VOTERS:
                raise Violation(f"group {group_id} has the voters {sorted(voters)} only")
            # A removal that was not committed leaves a voter as it was, however far behind.
            for added in voters - before - set(core.applied_configuration.voters):
                lacking = core.commit_index - self.nodes[added].wal.last_index(group_id)
                if lacking > LACKING_MAX:
                    raise Violation(
                        f"group {group_id}: node {added} votes, and lacks {lacking} entries"
                    )

    def _compare(self) -> None:
        deadline = self.time.now + 2 * PROGRESS_SECONDS
        while (why := self._unplaced()) and self.time.now < deadline:
            self.time.run_until(self.time.now + 0.25, self._check)
        if why:
            raise Violation(f"{why}, {2 * PROGRESS_SECONDS:.0f} s after healing")
        super()._compare()

    def _unplaced(self) -> str:
        """Return what is not yet as it should be, "" if nothing."""
        leader = self.newest_leader(METADATA_GROUP)
        if leader is None:
            return "the metadata group has no leader"
        known = leader.metadata.cluster.nodes
        active = {node_id for node_id, node in known.items() if node.state == "active"}
        machines = set(map(leader.metadata.cluster.machine_of, active))
        for node_id, record in known.items():
            if record.state in ("learner", "draining"):
                return f"node {node_id} is still {record.state}"
        for group_id in self.groups:
            leader = self.newest_leader(group_id)
            voters = set(leader.core(group_id).configuration.voters) if leader else set()
            if not voters or not voters <= active or (len(voters) % 2 == 0 and len(machines) > 4):
                return f"group {group_id} has the voters {sorted(voters)} of {sorted(active)}"
        return ""


def _applied(cluster: Any) -> int:
    return int(cluster.applied_index)


def _join(node_id: int) -> NodeJoin:
    address = f"node-{node_id}:9400"
    return NodeJoin(node_id, f"store{node_id}", address, wire_version=WIRE_VERSION)
