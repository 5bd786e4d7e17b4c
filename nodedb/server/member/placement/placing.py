"""Moves each group's replicas and leadership to where placement wants them.

This runs on every member. The leader of a group takes that group's steps, one at a time, and
derives each from the current state (``cluster.membership.placement``). A step that is lost is
simply derived and taken again.

The data groups other than the first have replicas only where the metadata leader's plan puts them
(``planning``).
"""

from __future__ import annotations

import logging
import math
from typing import TYPE_CHECKING, Final

from cluster.errors import ClusterError
from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.membership.placement import (
    GroupView,
    PlacementNode,
    TransferLeadership,
    next_step,
    nodes_to_activate,
    odd,
)
from cluster.membership.spreading import lack_of_machines, replication_factor
from cluster.metadata.command import (
    FinishDecommission,
    GroupReplicas,
    PromoteToActive,
    SetGroups,
    encode_command,
)
from cluster.metadata.departure import has_work_to_finish
from cluster.metadata.settings import AVOIDS_LEADING_BECAUSE, value_of
from cluster.metadata.topology import processes_of
from nodedb.kv.fault_points import pass_no_step
from nodedb.server.member.leadership.leadership_transfer import avoids_leading
from nodedb.server.member.placement.directory import GroupDirectory, own_lack
from nodedb.server.member.placement.planning import PlacementPlanner

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.membership.gossiped_status import PlacementPlan
    from cluster.metadata.command import Command
    from nodedb.kv.fault_points import OperationStep
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.replication.replica import Replica
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.server.member.leadership.leadership import DataLeadership

_LOGGER: Final = logging.getLogger("nodedb.placing")
PERIOD_SECONDS: Final = 0.1
REST_SECONDS: Final = 1.0
"""A node whose groups are all quiescent checks them this often, or when a node's state changes."""
CALM_SECONDS: Final = 0.5
"""The interval between steps while groups are busy but their placement is stable."""
WARN_SECONDS: Final = 60.0
TRANSACTIONS_SECONDS_MAX: Final = 10.0
"""How long a hand-over tries to keep all locks. After that their holders get 40001."""
UNFIT_SECONDS_MAX: Final = 1.0
"""The same at an unfit node, where all writers are waiting."""
DRAIN_PATIENCE_SECONDS: Final = 2.0
"""How long a drain's last phase still tries to hand its groups over without the loss of a lock."""
_SAFE_VOTERS: Final = 3
REPEAT_SECONDS: Final = 2.0
TRANSFER_SECONDS: Final = 0.5
"""How long a leadership transfer may take before it is requested again."""


class ReplicaPlacer:
    """Takes one member's placement steps. ``is_live(node_id)`` asks the failure detector."""

    def __init__(
        self,
        replicator: Replicator,
        metadata: MetadataState,
        leadership: DataLeadership,
        is_live: Callable[[int], bool],
        directory: GroupDirectory | None = None,
    ) -> None:
        self.directory = directory or GroupDirectory(replicator, metadata)
        self._fitness = self.directory.fitness
        self._planner = PlacementPlanner(replicator, metadata, self.directory)
        self._publish: Callable[[PlacementPlan | None], None] | None = None
        self._hand_over: Callable[[int, int, float], None] | None = None
        self._committed: dict[int, int] = {}
        """The commit index of each group at its last step."""
        self._replicator = replicator
        self._metadata = metadata
        self._leadership = leadership
        self._is_live = is_live
        self._transferred_at: dict[int, float] = {}
        self._is_proposing = False
        self._proposed: dict[Command, float] = {}
        """The recently proposed commands, each with its time."""
        self._silent_since: dict[int, float] = {}
        """For each node that is not live, when this node first noticed that."""
        self._settled: dict[int, object] = {}
        """For each group that needed no step, the state in which that was found."""
        self._looked_at: object = None
        self._seen: object = None
        self._seen_since = self._stepped_at = 0.0
        self._lack = ""
        self._warn_at = replicator.now() + WARN_SECONDS
        self._look_at = 0.0
        """When the groups are checked next, even if they are quiescent."""
        self.pass_step: Callable[[OperationStep], None] = pass_no_step
        """Called at each step, so that tests can kill the node (``nodedb.kv.fault_points``)."""
        self.is_handing_over = False
        """Whether this node is draining, and so gives up every group that another can lead."""
        self._forces_at = math.inf

    def spread_by(
        self,
        publish: Callable[[PlacementPlan | None], None],
        hand_over: Callable[[int, int, float], None],
    ) -> None:
        """Set how the status is published, and how a group is handed over with its locks."""
        self._publish, self._hand_over = publish, hand_over

    def step(self) -> None:
        """Take the next step in each group led here."""
        now = self._replicator.now()
        self._watch_transfers(now)
        if not self._metadata.cluster.is_served or self._is_calm(now):
            return
        nodes = self._nodes()
        if self._publish is not None:
            self._publish(self._planner.plan(nodes))
        news = nodes, self.directory.board.version
        is_at_rest = not self._replicator.raft.has_awake and not self.is_handing_over
        if is_at_rest and news == self._looked_at and now < self._look_at:
            return
        self._looked_at, self._look_at = news, now + REST_SECONDS
        for group_id, replica in self._replicator.replicas.items():
            if replica.core.is_leader and not self.is_handing_over:
                self._step_group(group_id, replica, nodes)
        self._follow_data()
        self._follow_plan()
        if self._replicator.replicas[METADATA_GROUP].core.is_leader:
            self._record(nodes)
            self._warn_of_lack(now)

    def _is_calm(self, now: float) -> bool:
        """Tell cheaply whether to skip this step, because nothing has changed for a while."""
        cluster = self._metadata.cluster
        seen = (
            (cluster.topology_version, cluster.routing_version, cluster.settings_version),
            self.directory.board.version,
            own_lack(self._replicator),
            self._fitness.unfit(),
            [(c.term, c.leader_id, c.configuration) for c in self._replicator.raft.cores.values()],
        )
        if seen != self._seen:
            self._seen, self._seen_since = seen, now
        if now - self._seen_since > REPEAT_SECONDS and now - self._stepped_at < CALM_SECONDS:
            return True
        self._stepped_at = now
        return False

    def _warn_of_lack(self, now: float) -> None:
        """Warn once that there are too few machines, after they have had time to join."""
        if now >= self._warn_at:
            self._warn_at = now + WARN_SECONDS
            before, self._lack = self._lack, lack_of_machines(self._metadata.cluster)
            if self._lack not in ("", before):
                _LOGGER.warning("%s", self._lack)

    def has_its_votes(self) -> bool:
        """Tell whether this node votes in all groups in which it is meant to."""
        directory, own = self.directory, self._replicator.node_id
        for group_id in self._metadata.cluster.groups:
            voters = directory.configuration_of(group_id).voters
            # A group with enough voters does not need this node.
            is_safe = len(voters) >= min(
                _SAFE_VOTERS, odd(replication_factor(self._metadata.cluster))
            )
            if own not in voters and not is_safe:
                return False
        return True

    def _nodes(self) -> tuple[PlacementNode, ...]:
        cluster, now = self._metadata.cluster, self._replicator.now()
        metadata_voters = self._replicator.replicas[METADATA_GROUP].core.configuration.voters
        lost_after = value_of("node_dead_after", cluster.setting("node_dead_after"))
        live = {
            node_id
            for node_id in cluster.nodes
            if node_id == self._replicator.node_id or self._is_live(node_id)
        }
        self._silent_since = {
            node_id: self._silent_since.get(node_id, now) for node_id in cluster.nodes.keys() - live
        }
        return tuple(
            PlacementNode(
                node_id,
                record.join_order,
                record.state,
                record.role,
                record.locality,
                is_live=node_id in live,
                is_lost=now - self._silent_since.get(node_id, now) > lost_after,
                has_data=record.state == "draining" and self._is_needed(node_id),
                is_metadata_voter=node_id in metadata_voters,
                machine_id=cluster.machine_of(node_id),
                avoids_leading=avoids_leading(cluster, node_id)
                or self._fitness.is_unfit(node_id)
                or self._fitness.is_draining(node_id),
                lacks_space=(node_id, AVOIDS_LEADING_BECAUSE) in cluster.settings,
                has_work_to_finish=node_id in live and has_work_to_finish(cluster, node_id),
            )
            for node_id, record in sorted(cluster.nodes.items())
        )

    def _is_needed(self, node_id: int) -> bool:
        """Tell whether a leaving process, or another of its node, still has replicas to move.

        The first process of a multi-process node leaves last, because the node ends with it.
        """
        cluster = self._metadata.cluster
        return any(
            group_id != METADATA_GROUP or process != node_id
            for process in processes_of(cluster, node_id)
            for group_id in cluster.groups_of_node(process)
        )

    def _view(self, group_id: int, replica: Replica) -> GroupView:
        core, cluster = replica.core, self._metadata.cluster
        matches = {peer: progress.match_index for peer, progress in core.progress.items()}
        matches[self._replicator.node_id] = replica.log.durable_index()
        commit_index = core.commit_index
        if not self.directory.is_everywhere(group_id):
            # A decommission ends according to the metadata group's record of the replicas. So do
            # not promote a learner that the record lacks.
            recorded = cluster.groups[group_id].replicas if group_id in cluster.groups else ()
            matches = {peer: index for peer, index in matches.items() if peer in recorded}
        if len(core.configuration.voters) == 1:
            # A sole voter commits before it sends, so under load no learner ever gets close to its
            # current commit index. Compare with that of the last step.
            commit_index = self._committed.get(group_id) or commit_index
        copies = replication_factor(cluster)
        is_first = group_id == FIRST_DATA_GROUP
        if is_first and copies < _SAFE_VOTERS and group_id not in cluster.vshard_groups():
            # Every process has this group anyway, and the metadata leader must lead it too.
            copies = _SAFE_VOTERS
        return GroupView(
            group_id,
            core.leader_id,
            core.configuration,
            matches,
            commit_index,
            copies,
            core.conf_change_in_flight,
            has_learners_everywhere=True,
        )

    def _step_group(
        self, group_id: int, replica: Replica, nodes: tuple[PlacementNode, ...]
    ) -> None:
        target = self.directory.board.plan.targets.get(group_id)
        if target is None and not self.directory.is_everywhere(group_id):
            return
        key = nodes, replica.core.configuration, target
        if replica.core.is_quiescent and self._settled.get(group_id) == key:
            return  # No step was needed last time, and nothing has happened since.
        step = next_step(self._view(group_id, replica), nodes, target)
        self._committed[group_id] = replica.core.commit_index
        if step is None:
            if target is None or target.voters == replica.core.configuration.voters:
                self._settled[group_id] = key
            return
        if isinstance(step, TransferLeadership):
            own = self._metadata.cluster.nodes.get(self._replicator.node_id)
            may_wait = target is not None and own is not None and own.state != "draining"
            if not self._fitness.back_off.waits(group_id, step.target, self._replicator.now()):
                self.hand_over(
                    group_id, step.target, math.inf if may_wait else TRANSACTIONS_SECONDS_MAX
                )
            return
        extra = {"group": group_id, "term": replica.core.term}
        action = step.kind.replace("_", " ")
        _LOGGER.info("group %d: %s node %d", group_id, action, step.node_id, extra=extra)
        self.pass_step("placement/change")
        try:
            self._replicator.propose_conf_change(group_id, step)
        except ClusterError as error:
            _LOGGER.info("group %d: the change is postponed: %s", group_id, error, extra=extra)

    def hand_over(
        self, group_id: int, successor: int, patience_seconds: float = TRANSACTIONS_SECONDS_MAX
    ) -> None:
        """Transfer a group together with its row locks. Call this until it is done."""
        if self._fitness.is_unfit(self._replicator.node_id):
            patience_seconds = min(patience_seconds, UNFIT_SECONDS_MAX)
        if self._hand_over is None:
            self.start_transfer(group_id, successor)
        else:
            self._hand_over(group_id, successor, patience_seconds)

    def offered_groups(self) -> dict[int, int]:
        """Return the data groups led here that a staying voter can take, each with the best one."""
        return {
            group_id: successors[-1]
            for group_id, replica in self._replicator.replicas.items()
            if group_id != METADATA_GROUP and replica.core.is_leader
            if (successors := self._successors(group_id))
            if not self._fitness.is_draining(successors[-1])
        }

    def offer_all(self) -> None:
        """Transfer the groups led here as far as that costs no lock. A drain repeats this."""
        for group_id, successor in self.offered_groups().items():
            self.hand_over(group_id, successor, math.inf)
        self._follow_data()

    def _successors(self, group_id: int) -> list[int]:
        """Return the other live voters of a group that is led here, the best one last."""
        replicas, fitness = self._replicator.replicas, self._fitness
        core, cluster = replicas[group_id].core, self._metadata.cluster
        metadata_voters = replicas[METADATA_GROUP].core.configuration.voters

        def rank(peer: int) -> tuple[int, ...]:
            return (
                not fitness.is_draining(peer),
                group_id != FIRST_DATA_GROUP or peer in metadata_voters,
                not fitness.is_unfit(peer),
                not avoids_leading(cluster, peer),
                core.progress[peer].match_index,
                peer,
            )

        voters = core.progress.keys() & core.configuration.voters
        return sorted(filter(self._is_live, voters), key=rank)

    def hand_over_all(self) -> None:
        """Transfer the groups led here to other voters. A drain repeats this until none is left."""
        self.is_handing_over, now = True, self._replicator.now()
        self._forces_at = min(self._forces_at, now + DRAIN_PATIENCE_SECONDS)
        data = self._replicator.replicas[FIRST_DATA_GROUP].core
        for group_id in (FIRST_DATA_GROUP, *sorted(self._replicator.replicas)):
            core = self._replicator.replicas[group_id].core
            if not core.is_leader or core.transferring_to:
                continue
            if not (successors := self._successors(group_id)):
                continue
            successor = successors[-1]
            if group_id == METADATA_GROUP:
                # One node must lead both groups. Give both to the same successor, so that
                # statements need not wait for a second transfer. The data group goes first, because
                # its lock holders need the oracle to finish.
                waits_for_locks = data.is_leader and not data.transferring_to
                if waits_for_locks:
                    continue
                data_successor = data.transferring_to or data.leader_id
                successor = data_successor if data_successor in successors else successor
            if group_id != METADATA_GROUP:
                self.hand_over(group_id, successor, math.inf if now < self._forces_at else 0.0)
            else:
                self._replicator.transfer_leadership(group_id, successor)

    def transfer(self, group_id: int, target: int) -> None:
        """Transfer a data group with its row locks, or the metadata group at once."""
        if group_id != METADATA_GROUP:
            self.hand_over(group_id, target)
        else:
            self.start_transfer(group_id, target)

    def start_transfer(self, group_id: int, target: int) -> None:
        """Start Raft's own transfer, at most once in ``TRANSFER_SECONDS`` for each group."""
        now = self._replicator.now()
        if now - self._transferred_at.get(group_id, -TRANSFER_SECONDS) < TRANSFER_SECONDS:
            return
        core = self._replicator.replicas[group_id].core
        if core.transferring_to:
            return
        if not core.has_answered(target):
            return  # The target may be the node whose loss made this one the leader.
        self._transferred_at[group_id] = now
        extra = {"group": group_id}
        _LOGGER.info("group %d: handing the lead to node %d", group_id, target, extra=extra)
        self._watch_transfers(now)
        self._replicator.transfer_leadership(group_id, target)
        self._note_transfer(group_id, now)

    def _note_transfer(self, group_id: int, now: float) -> None:
        if successor := self._replicator.replicas[group_id].core.transferring_to:
            self._fitness.back_off.begin(group_id, successor, now)

    def _watch_transfers(self, now: float) -> None:
        """Find out how this node's hand-overs have ended, and back off from those that failed."""
        for group_id, (successor, _) in list(self._fitness.back_off.open.items()):
            replica = self._replicator.replicas.get(group_id)
            if replica is None:
                del self._fitness.back_off.open[group_id]
                continue
            leader_id = 0 if replica.core.transferring_to else self.directory.leader_of(group_id)
            if pause := self._fitness.back_off.observe(group_id, leader_id, now):
                words = "group %d: node %d has not kept the lead; not asking it again for %.0f s"
                _LOGGER.info(words, group_id, successor, pause, extra={"group": group_id})

    def _may_take(self, group_id: int, node_id: int) -> bool:
        """Tell whether a node may be handed a group that this one is able to keep."""
        now = self._replicator.now()
        return self._is_live(node_id) and self._fitness.may_take(group_id, node_id, now)

    def _follow_data(self) -> None:
        """Bring the metadata group and the first data group under one leader."""
        if target := self._leadership.followed_leader():
            self.transfer(METADATA_GROUP, target)
        if target := self._leadership.better_leader():
            self.transfer(FIRST_DATA_GROUP, target)

    def _follow_plan(self) -> None:
        """Hand over the groups for which the plan names another leader."""
        for group_id, (term, successor) in self.directory.board.plan.successors.items():
            replica = self._replicator.replicas.get(group_id)
            is_meant = replica is not None and replica.core.is_leader and replica.core.term == term
            if is_meant and self._may_take(group_id, successor):
                self.hand_over(group_id, successor, math.inf)

    def _record(self, nodes: tuple[PlacementNode, ...]) -> None:
        """Record the groups' current members and the nodes' progress in the metadata group."""
        if self._is_proposing:
            return
        cluster = self._metadata.cluster
        changed = []
        present = {node.node_id for node in nodes if node.state != "decommissioned"}
        configurations = {g: led.configuration for g, led in self.directory.board.members.items()}
        for group_id, replica in self._replicator.replicas.items():
            if self.directory.is_everywhere(group_id):
                configurations[group_id] = replica.core.applied_configuration
        for group_id, configuration in sorted(configurations.items()):
            record = cluster.groups.get(group_id)
            known = None if record is None else (record.voters, record.learners)
            # A new local replica may not know its group's members yet.
            if configuration.voters and known != (configuration.voters, configuration.learners):
                if not present.issuperset(configuration.voters + configuration.learners):
                    continue  # It would be refused, along with the other groups' records.
                changed.append(
                    GroupReplicas(group_id, configuration.voters, configuration.learners)
                )
        if changed and not self._replicator.replicas[METADATA_GROUP].core.conf_change_in_flight:
            self._propose(SetGroups(tuple(changed)))
            return
        view = self._view(METADATA_GROUP, self._replicator.replicas[METADATA_GROUP])
        for node_id in nodes_to_activate(view, nodes):
            self._propose(PromoteToActive(node_id))
            return
        for node in nodes:
            if node.state == "draining" and not cluster.groups_of_node(node.node_id):
                self._propose(FinishDecommission(node.node_id))
                return

    def _propose(self, command: Command) -> None:
        """Propose a command, unless it was proposed just now: it may have been refused."""
        now = self._replicator.now()
        young = now - REPEAT_SECONDS
        self._proposed = {known: at for known, at in self._proposed.items() if at > young}
        if command in self._proposed:
            return
        self._proposed[command] = now
        self.pass_step("placement/record")
        self._is_proposing = True
        waiter = self._replicator.propose(METADATA_GROUP, encode_command(command), command)

        def done() -> None:
            self._is_proposing = False

        waiter.on_done(done)
