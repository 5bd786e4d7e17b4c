"""Random schedules in which flushes take time, and replicas go on meanwhile.

A restart then loses entries that a leader has sent, and a newer leader replaces entries that are
being written.
"""

import os

import pytest
from raft_cluster import CheckedStore, RaftCluster, payloads
from raft_walk import Walk

from cluster.raft.message import AppendRequest

WALKS = int(os.environ.get("RAFT_WALKS", "120"))
CANARY_WALKS_MAX = 200


class SlowFlushWalk(Walk):
    def __init__(self, seed: int, store_class: type[CheckedStore] = CheckedStore) -> None:
        super().__init__(seed)
        self.lost_send_count = 0
        self._sent = dict.fromkeys(self.cluster.nodes, 0)
        self.cluster.on_send = self._note_send
        for node in self.cluster.nodes.values():
            node.is_slow = self.random.random() < 0.6
            node.store.__class__ = store_class
        self.weights |= {self.end_flushes: 30, self.cut_power: 3, self.stall: 0, self.restart: 1}

    def _note_send(self, message) -> None:
        if isinstance(message, AppendRequest) and message.entries:
            self._sent[message.sender] = message.entries[-1][0]

    def end_flushes(self) -> None:
        for node_id in self.cluster.nodes:
            if self.random.random() < 0.6:
                self.cluster.end_flush(node_id)

    def cut_power(self) -> None:
        """Strike a node amid its flush."""
        nodes = self.cluster.nodes.values()
        if flushing := [node for node in nodes if node.store.needs_flush]:
            node = self.random.choice(flushing)
            is_leader = node.core.is_leader
            node.store.crash()
            self.lost_send_count += is_leader and node.store.last_index() < self._sent[node.node_id]
            self.cluster.restart(node.node_id)

    def heal_and_check(self) -> None:
        for node in self.cluster.nodes.values():
            node.is_slow = False
            self.cluster.turn(node.node_id)
        super().heal_and_check()


class HastyStore(CheckedStore):
    """Calls entries durable as soon as their flush has begun."""

    def durable_index(self) -> int:
        return self.sendable_index()


@pytest.mark.sample(1)
@pytest.mark.parametrize("first", range(0, WALKS, 30))
def test_random_walks(first: int) -> None:
    lost_send_count = 0
    for seed in range(first, first + 30):
        walk = SlowFlushWalk(seed)
        try:
            walk.run(400)
            walk.heal_and_check()
        except BaseException:
            print(f"SlowFlushWalk({seed}).run(400)")
            raise
        lost_send_count += walk.lost_send_count
    assert lost_send_count, "no leader has lost an entry that it had sent"


def test_counting_a_flush_under_way_is_noticed() -> None:
    def walk_on() -> None:
        for seed in range(CANARY_WALKS_MAX):
            walk = SlowFlushWalk(seed, HastyStore)
            walk.weights[walk.compact] = 0  # The store's own assertion would be first.
            walk.run(600)
            walk.heal_and_check()

    with pytest.raises(AssertionError, match=r"completeness|committed|applied|is lost"):
        walk_on()


def slow_cluster(*slow: int) -> RaftCluster:
    cluster = RaftCluster([1, 2, 3])
    cluster.elect(1)
    for node_id in slow:
        cluster.nodes[node_id].is_slow = True
    return cluster


def test_a_leader_sends_during_its_flush_and_commits_after_it() -> None:
    cluster = slow_cluster(1)
    index = cluster.propose(1, b"x").index
    cluster.deliver_all()
    leader = cluster.core(1)
    assert [each.match_index for each in leader.progress.values()] == [index, index]
    assert leader.commit_index == index - 1
    cluster.end_flush(1)
    assert payloads(cluster.nodes[1].applied) == [b"x"]


def test_a_follower_acknowledges_each_flush_while_newer_entries_wait() -> None:
    cluster = slow_cluster(2, 3)
    for payload in (b"x", b"y"):
        cluster.propose(1, payload)
        cluster.deliver_all()
    for applied in ([b"x"], [b"x", b"y"]):
        cluster.end_flush(2)
        cluster.deliver_all()
        assert payloads(cluster.nodes[1].applied) == applied


def test_followers_amid_a_flush_renew_the_lease_and_get_nothing_twice() -> None:
    cluster, sent = slow_cluster(2, 3), []
    cluster.on_send = sent.append
    cluster.propose(1, b"x")
    cluster.run(3000)
    assert cluster.core(1).may_serve(cluster.now)
    assert [each.recipient for each in sent if isinstance(each, AppendRequest)] == [2, 3]
