"""What SHOW and the HTTP port are told of the cluster, live."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace
from typing import Any

import pytest
from msgspec.structs import replace

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.membership.message import JoinRequest
from cluster.metadata.command import (
    Setting,
    encode_command,
)
from cluster.metadata.data import VshardRange
from cluster.metadata.settings import LACKS_PROCESSOR
from cluster.raft.config import RaftConfig
from nodedb.runtime.clock import SystemClock
from nodedb.server.member.membership.admitting import Admission
from nodedb.server.member.monitoring.view import REFUSAL_SECONDS, REFUSALS_MAX, LiveClusterView
from tests.lib.small_cluster import SmallCluster


class Peers:
    def __init__(self) -> None:
        self.known: list[Any] = []
        self.refused: list[Any] = []
        self.time = 3.0

    def now(self) -> float:
        return self.time

    def health(self) -> list[Any]:
        return self.known

    def refusals(self) -> list[Any]:
        return self.refused


def health(address: str, node_id: int, failures: int = 0, error: str = "") -> Any:
    circuit = "OPEN" if failures >= 5 else "closed"
    return SimpleNamespace(
        address=address,
        node_id=node_id,
        circuit=circuit,
        failures=failures,
        round_trip_ms=None if failures else 0.5,
        last_error=error,
        is_connected=not failures,
        silent_seconds=0.0,
    )


@pytest.fixture
def cluster() -> SmallCluster:
    made = SmallCluster(config=RaftConfig(quiesce_after_seconds=1.0))
    made.elect(1)
    return made


def view_of(node: Any, peers: Peers) -> LiveClusterView:
    return LiveClusterView(
        node.replicator, node.metadata, peers, lambda node_id: "alive", lambda: [("raft", True, "")]
    )


def test_groups_show_roles_and_matches(cluster: SmallCluster) -> None:
    at_leader = view_of(cluster.node(1), Peers()).groups()
    at_follower = view_of(cluster.node(2), Peers()).groups()
    assert [g.group_id for g in at_leader] == [METADATA_GROUP, FIRST_DATA_GROUP]
    assert {g.role for g in at_leader} == {"leader"}
    assert {g.role for g in at_follower} == {"follower"}
    assert [node for node, _ in at_leader[1].match_indexes] == [2, 3]
    assert at_follower[1].match_indexes == ()
    assert {g.leader_id for g in (*at_leader, *at_follower)} == {1}
    assert at_leader[1].applied_index == at_leader[1].commit_index


def test_nodes_show_why_they_are_not_reached(cluster: SmallCluster) -> None:
    peers = Peers()
    peers.known = [health("n2:9400", 2), health("n3:9400", 3, 7, "connection refused")]
    nodes = view_of(cluster.node(1), peers).nodes()
    assert [node.node_id for node in nodes] == [1, 2, 3]
    assert [node.last_error for node in nodes] == ["", "", "connection refused"]
    assert nodes[0].groups == (0, 1)


def test_liveness_is_not_behind_what_the_transport_knows(cluster: SmallCluster) -> None:
    peers = Peers()
    peers.known = [health("n2:9400", 2), health("n3:9400", 3, 1, "connection refused")]
    view = view_of(cluster.node(1), peers)
    assert [node.liveness for node in view.nodes()] == ["alive", "alive", "suspect"]
    peers.known[1] = health("n3:9400", 3, 0, "connection refused")
    assert view.nodes()[2].liveness == "alive"
    assert [peer.last_error for peer in view.peers()] == ["", ""], "it is connected again"


def test_a_node_is_draining_until_it_has_left_or_comes_back(cluster: SmallCluster) -> None:
    view = view_of(cluster.node(1), Peers())
    view.leaving[2] = 1
    view.leaving[3] = 0  # An earlier run of it.
    assert [node.state for node in view.nodes()] == ["active", "draining", "active"]
    view.liveness_of = lambda node_id: "left" if node_id == 2 else "alive"
    assert [node.state for node in view.nodes()] == ["active", "active", "active"]


def test_removed_and_decommissioned_nodes_are_not_listed_as_peers(cluster: SmallCluster) -> None:
    peers = Peers()
    peers.known = [health("n3:9400", 3, 1, "closed"), health("seed:1", 0, 7, "refused")]
    peers.known.append(health("n9:9400", 9, 1, "closed"))
    cluster.node(1).metadata.cluster.removed[9] = "its store"
    nodes = cluster.node(1).metadata.cluster.nodes
    nodes[3] = replace(nodes[3], state="decommissioned")
    assert [peer.address for peer in view_of(cluster.node(1), peers).peers()] == ["n2:9400"]


def test_peers_are_all_other_members_and_all_dialled_addresses(cluster: SmallCluster) -> None:
    peers = Peers()
    peers.known = [health("n3:9400", 3, 7, "connection refused"), health("x:1", 0, 1, "no")]
    shown = view_of(cluster.node(1), peers).peers()
    assert [(p.node_id, p.address, p.circuit) for p in shown] == [
        (0, "x:1", "closed"),
        (2, "n2:9400", "closed"),
        (3, "n3:9400", "OPEN"),
    ]


def test_refusals_are_the_newest(cluster: SmallCluster) -> None:
    peers = Peers()
    peers.refused = [
        SimpleNamespace(at=2.0, address="b", reason="second"),
        SimpleNamespace(at=1.0, address="a", reason="first"),
    ]
    view = view_of(cluster.node(1), peers)
    view.note_refused_join("c", "third")
    assert view.refusals() == [("a", "first"), ("b", "second"), ("c", "third")]
    for number in range(2 * REFUSALS_MAX):
        view.note_refused_join("d", str(number))
    assert len(view.refusals()) == REFUSALS_MAX


def test_refusals_end_with_the_join_or_when_they_are_not_repeated(cluster: SmallCluster) -> None:
    peers = Peers()
    peers.refused = [SimpleNamespace(at=peers.time, address="a", reason="wrong secret")]
    view = view_of(cluster.node(1), peers)
    for address in "bcd":
        assert view.note_refused_join(address, "clock")
    view.note_join("b")
    assert [address for address, _ in view.refusals()] == ["a", "c", "d"]
    peers.time += REFUSAL_SECONDS - 1
    assert not view.note_refused_join("c", "clock")
    peers.time += 2
    assert view.refusals() == [("c", "clock")]


def test_retry_answer_is_not_listed_as_a_refusal(cluster: SmallCluster) -> None:
    node = cluster.node(2)
    view = view_of(node, Peers())
    unused: Any = None
    admission = Admission(
        replicator=node.replicator,
        metadata=node.metadata,
        clock=SystemClock(),
        secret=b"",
        address_of=lambda _: None,  # As while it knows no leader.
        propose=unused,
        place=unused,
        view=view,
    )
    peer: Any = SimpleNamespace(spki_pin="")
    answer = asyncio.run(admission.answer(peer, JoinRequest(0, "n4:9400", 1, "", "s4", 1)))
    assert answer.error.endswith("retry")
    assert view.refusals() == []


def test_where_vshards_and_groups_are(cluster: SmallCluster) -> None:
    node = cluster.node(2)
    node.metadata.cluster.vshards = (VshardRange(0, 1024, FIRST_DATA_GROUP),)
    view = view_of(node, Peers())
    assert view.group_of_vshard(1023) == FIRST_DATA_GROUP
    with pytest.raises(AssertionError):
        view.group_of_vshard(1024)
    assert view.replicas_of_group(FIRST_DATA_GROUP) == (1, 2, 3)
    assert view.replicas_of_group(99) == ()
    assert view.leader_of_group(FIRST_DATA_GROUP) == 1
    assert view.leader_of_group(99) == 0


def test_quorum_is_there_while_a_leader_is_heard_or_sleeps(cluster: SmallCluster) -> None:
    views = {n: view_of(cluster.node(n), Peers()) for n in (1, 2, 3)}
    assert all(view.has_quorum() for view in views.values())
    cluster.wait_for(lambda: all(core.is_quiescent for _, core in cluster.node(1).cores))
    cluster.pass_time(3)
    assert all(view.has_quorum() for view in views.values())
    cluster.isolate(3)
    cluster.wait_for(lambda: not views[3].has_quorum(), 5)
    assert views[1].has_quorum()


def test_every_node_shows_which_nodes_lack_processor_time(cluster: SmallCluster) -> None:
    sentence = "lacks processor time"
    command = Setting(2, LACKS_PROCESSOR, sentence)
    leader = cluster.node(1)
    leader.replicator.propose(METADATA_GROUP, encode_command(command), command)
    cluster.wait_for(lambda: cluster.node(3).metadata.cluster.setting(LACKS_PROCESSOR, 2))
    told = [node.last_error for node in view_of(cluster.node(3), Peers()).nodes()]
    assert told == ["", sentence, ""]


def test_a_live_leader_that_is_silent_on_every_route_costs_readiness(cluster: SmallCluster) -> None:
    peers, node = Peers(), cluster.node(2)
    view = view_of(node, peers)
    for address, seconds, is_ready in (("n1", 1, True), ("n3", 9, True), ("n1", 9, False)):
        peers.known = [health(f"{address}:9400", 0)]
        peers.known[0].silent_seconds = seconds
        assert view.has_quorum() == is_ready
    missed = LiveClusterView(node.replicator, node.metadata, peers, lambda _: "suspect", list)
    assert missed.has_quorum()  # No other node could do better.
