"""A node that would rather not lead hands over what others can lead, and keeps the rest."""

from __future__ import annotations

from itertools import pairwise

import pytest

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.membership.fitness import IN_DOUBT, UNFIT, FitnessReport
from cluster.metadata.command import Setting
from cluster.raft.message import Message, TimeoutNow
from nodedb.server.member.leadership.leadership_transfer import (
    STEP_SECONDS,
    LeadershipTransfers,
    avoids_leading,
)
from nodedb.server.member.placement.placing import TRANSACTIONS_SECONDS_MAX
from tests.lib.small_cluster import row_key
from tests.unit.nodedb.server.member.placement.test_placing import ALL, Placed


class Yielders(Placed):
    """Nodes that also look whether others should lead."""

    def __init__(self) -> None:
        super().__init__()
        self.yieldings = {
            node.node_id: LeadershipTransfers(
                node.replicator,
                node.metadata,
                node.is_live,
                node.placing.hand_over,
                node.directory.fitness,
            )
            for node in self.nodes.values()
        }
        for node_id in self.nodes:
            self._look(node_id)

    def _look(self, node_id: int) -> None:
        told = self.yieldings[node_id].step()
        if told is not None:
            self.newest_leader(METADATA_GROUP).leadership.propose(told)
        self.time.later(STEP_SECONDS, lambda: self._look(node_id))

    def leads(self, node_id: int) -> tuple[bool, bool]:
        node = self.node(node_id)
        return node.core(METADATA_GROUP).is_leader, node.core(FIRST_DATA_GROUP).is_leader


@pytest.fixture
def cluster() -> Yielders:
    return Yielders()


def grow(cluster: Yielders) -> None:
    cluster.join(2, 3)
    cluster.wait_for(lambda: cluster.configurations() == {ALL}, 60)
    cluster.pass_time(2)


def test_node_with_a_reason_not_to_lead_transfers_both_groups_and_stays_follower(
    cluster: Yielders,
) -> None:
    grow(cluster)
    cluster.yieldings[1].say("its disk is nearly full")
    cluster.wait_for(lambda: any(cluster.node(n).leadership.may_serve for n in (2, 3)))
    cluster.pass_time(5)
    assert cluster.leads(1) == (False, False)
    assert all(avoids_leading(node.metadata.cluster, 1) for node in cluster.nodes.values())
    cluster.yieldings[1].say("")
    cluster.wait_for(
        lambda: not any(avoids_leading(n.metadata.cluster, 1) for n in cluster.nodes.values())
    )


def test_only_node_keeps_leading_despite_a_full_disk(cluster: Yielders) -> None:
    cluster.yieldings[1].say("its disk is nearly full")
    cluster.pass_time(5)
    assert cluster.leads(1) == (True, True)
    assert cluster.node(1).leadership.may_serve


def test_last_eligible_node_leads_even_after_it_is_told_not_to(cluster: Yielders) -> None:
    grow(cluster)
    for node_id in (1, 2):
        cluster.order(Setting(node_id, "may_lead", "off"))
    cluster.wait_for(lambda: cluster.leads(3) == (True, True))
    cluster.order(Setting(3, "may_lead", "off"))
    cluster.pass_time(5)
    assert cluster.leads(3) == (True, True)


def test_an_open_transaction_keeps_its_lock_and_does_not_hold_up_the_transfer(
    cluster: Yielders,
) -> None:
    grow(cluster)
    node = cluster.node(1)
    transaction = cluster.do(node.begin())
    cluster.do(node.lock(transaction, row_key(1)))
    cluster.yieldings[1].say("its disk is nearly full")
    cluster.wait_for(lambda: cluster.leads(1) == (False, False), TRANSACTIONS_SECONDS_MAX / 2)
    transaction.buffer.put(row_key(1), b"row", 0)
    cluster.do(node.commit(transaction))
    assert cluster.server().group.newest(row_key(1)) == b"row"


def test_an_unfit_node_passes_over_a_voter_in_doubt_and_does_not_wait_long(
    cluster: Yielders,
) -> None:
    grow(cluster)
    node = cluster.node(1)
    board = node.directory.fitness
    cluster.do(node.lock(cluster.do(node.begin()), row_key(1)))
    for node_id, disk in ((1, UNFIT), (2, IN_DOUBT), (3, IN_DOUBT)):
        board.take(FitnessReport(node_id, disk), 0)
    cluster.pass_time(5)
    assert cluster.leads(1) == (True, True)
    board.take(FitnessReport(2), 0)
    cluster.wait_for(lambda: cluster.leads(2) == (True, True), TRANSACTIONS_SECONDS_MAX / 2)


def test_hand_overs_that_fail_come_at_growing_intervals(cluster: Yielders) -> None:
    grow(cluster)
    cluster.order(Setting(3, "may_lead", "off"))
    receive = cluster.node(2).replicator.receive
    asked_at = []

    def never_campaign(messages: list[Message]) -> None:
        asked_at.extend(cluster.time.now for each in messages if isinstance(each, TimeoutNow))
        receive([each for each in messages if not isinstance(each, TimeoutNow)])

    cluster.node(2).replicator.receive = never_campaign
    cluster.yieldings[1].say("its disk is nearly full")
    cluster.pass_time(30)
    pauses = [later - earlier for earlier, later in pairwise(asked_at)]
    assert len(pauses) == 4
    assert all(later > 1.3 * earlier for earlier, later in pairwise(pauses))
    assert cluster.leads(1) == (True, True)
