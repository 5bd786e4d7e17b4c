"""Canaries of the placement of replicas. The checks are those of the random worlds."""

from contextlib import suppress
from dataclasses import replace

import pytest

from cluster.errors import ClusterError
from cluster.metadata.command import Setting, StartDecommission
from cluster.raft.core import RaftCore
from cluster.raft.message import NO_ENTRY, ConfChange
from nodedb.kv.replication.replicator import Replicator
from nodedb.server.member.placement.placing import ReplicaPlacer
from nodedb.server.member.reads.follower_reads import FollowerReads
from tests.simulation.canaries.raft_scene import GROUP, RaftScene
from tests.simulation.canaries.table import Canary, each_of, nothing
from tests.simulation.placement import LACKING_MAX, PlacementWorld, _join
from tests.simulation.spreading import SPREAD, SpreadingWorld
from tests.simulation.world import TIGHT


class PlacementScene(RaftScene, PlacementWorld):
    node_count = 0

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self.until(lambda: self.newest_leader(0))
        self._bootstrap()
        self.until(lambda: self.nodes[1].metadata.cluster.nodes)


class SpreadingScene(PlacementScene, SpreadingWorld):
    # An entry at a time, so that every configuration of a log's past is in force for a moment.
    raft_config = replace(TIGHT, inflight_entries_max=1)

    def prepare(self) -> None:
        self.keeps_logs = self.is_healed = True

    def _bootstrap(self) -> None:
        super()._bootstrap()
        self._found_groups()

    def replicate(self, factor: int) -> None:
        self.until(lambda: self._order(Setting(0, "replication_factor", str(factor))))


def a_voter_leaves_while_the_learner_is_behind(scene):
    assert scene._order(_join(4))
    scene.until(lambda: scene.core(4).commit_index)
    scene.pass_time(1)
    assert scene.core(1).configuration.learners == (4,)
    scene.drops.append(lambda m: (m.group_id, m.recipient) == (GROUP, 4))
    scene.commit(2 * LACKING_MAX)
    assert scene._order(StartDecommission(3))
    scene.pass_time(3)
    scene.heal_and_compare()


def a_learner_falls_behind_between_two_steps(scene):
    assert scene._order(_join(4))
    scene.until(lambda: scene.core(4).commit_index)
    scene.pass_time(1)
    placing = scene.newest_leader(GROUP).placing
    placing._step_group = nothing
    scene.drops.append(lambda m: (m.group_id, m.recipient) == (GROUP, 4))
    scene.commit(2 * LACKING_MAX)
    assert scene._order(StartDecommission(3))
    scene.pass_time(0.5)
    del placing._step_group
    scene.pass_time(3)
    scene.heal_and_compare()


def a_replica_leaves_and_returns(scene):
    """It reads its log from the start, and hears nothing more once it was the only voter there."""

    def is_amid_its_past():
        return group_id in first.machines and first.core(group_id).configuration.voters == (1,)

    def write_to(groups):
        for each in sorted(groups):
            scene.commit(group_id=each)
        scene.pass_time(0.5)

    first = scene.nodes[1]
    scene.drops.append(lambda m: m.group_id in SPREAD)
    scene.replicate(1)
    scene.until(lambda: all(map(first.leads, SPREAD)))
    write_to(SPREAD)
    scene.drops.clear()
    scene.until(lambda: set(SPREAD) - first.machines.keys())
    group_id = min(set(SPREAD) - first.machines.keys())
    write_to(set(SPREAD) - {group_id})
    scene.drops.append(lambda m: (m.group_id, m.recipient) == (group_id, 1) and is_amid_its_past())
    scene.replicate(3)
    scene.until(is_amid_its_past)
    scene.pass_time(3)


# Mistakes


def _all_caught_up(placer, group_id, replica, view_of=ReplicaPlacer._view):
    view = view_of(placer, group_id, replica)
    return view._replace(match_indexes=dict.fromkeys(view.match_indexes, view.commit_index))


def _as_of_the_last_step(placer, group_id, replica, view_of=ReplicaPlacer._view):
    view = view_of(placer, group_id, replica)
    return view._replace(commit_index=placer._committed.get(group_id) or view.commit_index)


def _remove_first(placer, group_id, replica, nodes, step=ReplicaPlacer._step_group):
    others = set(replica.core.configuration.voters) - {replica.core.node_id}
    for node in nodes:
        if node.state == "draining" and node.node_id in others:
            with suppress(ClusterError):
                placer._replicator.propose_conf_change(group_id, ConfChange("remove", node.node_id))
            return
    step(placer, group_id, replica, nodes)


def _core_without_floor(**arguments):
    return RaftCore(**arguments | {"floor": NO_ENTRY})


def _closed_unless_here(reads, group_id):
    return 0 if group_id in reads._replicator.replicas else 1 << 60


CANARIES = {
    "promote before caught up": Canary(
        a_voter_leaves_while_the_learner_is_behind,
        "votes, and lacks",
        (ReplicaPlacer, "_view", _all_caught_up),
    ),
    "promote by an earlier commit index": Canary(
        a_learner_falls_behind_between_two_steps,
        "votes, and lacks",
        (ReplicaPlacer, "_view", _as_of_the_last_step),
    ),
    "remove before add": Canary(
        a_voter_leaves_while_the_learner_is_behind,
        "has the voters .* only",
        (ReplicaPlacer, "_step_group", _remove_first),
    ),
    "a replica that returns forgets its past": Canary(
        a_replica_leaves_and_returns,
        "leader completeness|election safety",
        (Replicator, "core_type", staticmethod(_core_without_floor)),
        scene=SpreadingScene,
    ),
    "82 a removed replica's closed timestamp stays": Canary(
        a_replica_leaves_and_returns,
        "lacks what it would read",
        (FollowerReads, "forget", nothing),
        scene=SpreadingScene,
    ),
    "82 only local replicas are heeded": Canary(
        a_replica_leaves_and_returns,
        "reads where a group has not closed",
        (FollowerReads, "_closed_by_leader", _closed_unless_here),
        scene=SpreadingScene,
    ),
}


@pytest.mark.canary
@each_of(CANARIES)
def test_the_mistake_is_caught(canary):
    canary.check(PlacementScene)
