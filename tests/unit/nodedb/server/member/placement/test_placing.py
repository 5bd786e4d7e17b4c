"""Replicas and leads go where they should be, one step at a time, and the metadata says where."""

from __future__ import annotations

from typing import Any

import pytest

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.metadata.command import (
    Batch,
    PromoteToActive,
    Setting,
)
from cluster.raft.message import Configuration
from nodedb.kv.replication.replica import UNKNOWN_AFTER_SECONDS
from nodedb.server.member.placement.placing import REPEAT_SECONDS
from tests.lib.small_cluster import Member, SmallCluster, join_of

ALL = Configuration((1, 2, 3), ())


class PlacingMember(Member):
    """Takes all steps of placement."""

    def place_leaders(self) -> None:
        self.placing.step()

    def is_live(self, node_id: int) -> bool:
        return node_id not in self.world.dead and self.world.nodes[node_id].is_running


class Placed(SmallCluster):
    """A cluster of one, which the other nodes may join. ``dead`` are those that nobody hears."""

    member_type = PlacingMember

    def __init__(self, size: int = 3) -> None:
        self.dead: set[int] = set()
        super().__init__(size, initial=Configuration((1,), ()))
        self.server()

    def join(self, *node_ids: int) -> None:
        self.order(Batch(tuple(map(join_of, node_ids))))

    def configurations(self) -> set[Configuration]:
        return {
            core.applied_configuration for node in self.nodes.values() for _, core in node.cores
        }


def test_nodes_that_join_get_replicas_and_votes_and_are_active() -> None:
    cluster = Placed()
    cluster.join(2, 3)
    cluster.wait_for(lambda: cluster.configurations() == {ALL}, 60)
    state = cluster.node(1).metadata.cluster
    cluster.wait_for(lambda: {n.state for n in state.nodes.values()} == {"active"})
    cluster.wait_for(lambda: {g.voters for g in state.groups.values()} == {(1, 2, 3)})
    assert cluster.node(1).leadership.may_serve
    cluster.pass_time(1)
    entries = cluster.node(1).wal.last_index(METADATA_GROUP)
    cluster.pass_time(5)
    # Nothing is left to be done, or written down again and again.
    assert cluster.node(1).wal.last_index(METADATA_GROUP) <= entries + 4
    assert not any(node.placing._is_proposing for node in cluster.nodes.values())


def test_a_learner_that_is_not_heard_does_not_vote() -> None:
    cluster = Placed()
    cluster.dead.add(3)
    cluster.join(2, 3)
    cluster.pass_time(5)
    assert all(3 not in c.voters for c in cluster.configurations())
    assert all(c.voters == (1,) for c in cluster.configurations())
    cluster.dead.clear()
    cluster.wait_for(lambda: cluster.configurations() == {ALL}, 60)


def test_a_node_that_stays_away_is_replaced_and_comes_back_as_a_learner() -> None:
    """Without anybody's hands, after the setting ``node_dead_after``."""
    cluster = Placed(size=4)
    cluster.order(Setting(0, "node_dead_after", "10s"))
    cluster.join(2, 3, 4)
    data = cluster.node(1).core(FIRST_DATA_GROUP)
    cluster.wait_for(lambda: data.applied_configuration == Configuration((1, 2, 3), (4,)), 60)
    cluster.stop(cluster.node(3))
    cluster.pass_time(9)
    assert data.applied_configuration.voters == (1, 2, 3), "it may come back any moment"
    cluster.wait_for(lambda: data.applied_configuration == Configuration((1, 2, 4), ()), 10)
    cluster.node(3).start()
    cluster.wait_for(lambda: data.applied_configuration == Configuration((1, 2, 4), (3,)), 20)
    cluster.pass_time(2)
    assert data.applied_configuration.voters == (1, 2, 4)


def test_the_metadata_group_follows_the_data() -> None:
    cluster = Placed()
    cluster.join(2, 3)
    cluster.wait_for(lambda: cluster.configurations() == {ALL}, 60)
    cluster.pass_time(2)  # Nobody campaigns right after its start.
    cluster.node(1).replicator.transfer_leadership(FIRST_DATA_GROUP, 2)
    cluster.wait_for(lambda: cluster.node(2).core(FIRST_DATA_GROUP).is_leader)
    cluster.wait_for(lambda: cluster.node(2).leadership.may_serve)
    assert cluster.node(2).core(METADATA_GROUP).is_leader


def test_draining_leader_makes_no_placement_changes() -> None:
    cluster = Placed()
    cluster.node(1).placing.is_handing_over = True
    cluster.join(2, 3)
    cluster.pass_time(3)
    assert cluster.node(1).core(FIRST_DATA_GROUP).configuration.voters == (1,)
    assert cluster.node(1).core(FIRST_DATA_GROUP).configuration.learners == ()
    cluster.node(1).placing.is_handing_over = False
    cluster.wait_for(lambda: cluster.configurations() == {ALL}, 60)


def test_refused_command_is_not_proposed_again_at_once() -> None:
    """The group may have refused it: the log must not fill with refusals."""
    cluster = Placed()
    placing, node = cluster.node(1).placing, cluster.node(1)
    refused = PromoteToActive(99)
    cluster.pass_time(1)
    last = node.wal.last_index(METADATA_GROUP)
    for _ in range(20):
        placing._propose(refused)
        cluster.pass_time(0.05)
    assert refusals(node, last) == 1
    assert not placing._is_proposing
    cluster.pass_time(REPEAT_SECONDS)
    placing._propose(refused)
    cluster.pass_time(0.05)
    assert refusals(node, last) == 2


def refusals(node: Any, after: int) -> int:
    last = node.wal.last_index(METADATA_GROUP)
    return sum(bool(node.metadata.refusal(index)) for index in range(after + 1, last + 1))


def test_a_proposal_that_is_lost_is_made_again() -> None:
    cluster = Placed()
    cluster.join(2, 3)
    cluster.wait_for(lambda: cluster.configurations() == {ALL}, 60)
    cluster.pass_time(2)
    placing = cluster.node(1).placing
    cluster.isolate(1)
    placing._propose(PromoteToActive(99))
    cluster.pass_time(0.1)
    assert placing._is_proposing
    cluster.pass_time(UNKNOWN_AFTER_SECONDS + 3)
    assert not placing._is_proposing


@pytest.mark.parametrize("victim", [1, 2])
def test_placement_finishes_after_a_node_was_isolated(victim: int) -> None:
    cluster = Placed()
    cluster.join(2, 3)
    leader = cluster.node(1)
    cluster.wait_for(lambda: leader.core(METADATA_GROUP).configuration.learners)
    cluster.isolate(victim)
    cluster.pass_time(3)
    cluster.network.heal()
    cluster.wait_for(lambda: cluster.configurations() == {ALL}, 90)
