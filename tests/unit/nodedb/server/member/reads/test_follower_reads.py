"""Closed timestamps between members: each read at one is compared with what the log has at the end."""

from __future__ import annotations

import random
from functools import partial
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

import pytest

from cluster.follower_read import Ask, Closed
from cluster.follower_read.message import decode_message, encode_message
from cluster.ids import FIRST_DATA_GROUP
from cluster.raft.config import RaftConfig
from cluster.transport.methods import CLOSED_TIMESTAMPS
from nodedb.server.member.reads import follower_reads
from tests.lib.small_cluster import SmallCluster, Task, row_key

if TYPE_CHECKING:
    from nodedb.server.member.reads.follower_reads import FollowerReads

KEYS = 6


class Wires:
    """Counts the members' messages about closed timestamps, and has some of them leave late."""

    def __init__(self, cluster: SmallCluster, random: random.Random) -> None:
        self.random = random
        self.sent = 0
        self.handlers = {
            n: m.transport.handlers[CLOSED_TIMESTAMPS] for n, m in cluster.nodes.items()
        }
        for node in cluster.nodes.values():
            node.transport.send = partial(self._send, node, node.transport.send)

    def _send(self, node: Any, send: Any, address: str, kind: int, payload: bytes) -> None:
        if kind != CLOSED_TIMESTAMPS:
            send(address, kind, payload)
            return
        self.sent += 1
        node.later(self.random.choice((0.0, 0.0001, 0.02)), partial(send, address, kind, payload))


def attach(cluster: SmallCluster, seed: int = 1) -> tuple[Wires, dict[int, FollowerReads]]:
    """Return the wires, and each member's part in closed timestamps."""
    parts = {node_id: node.follower_reads for node_id, node in cluster.nodes.items()}
    return Wires(cluster, random.Random(seed)), parts


def put(node: Any, number: int, payload: bytes) -> Task:
    return Task(node.write({row_key(number): payload, row_key(number + KEYS): payload}))


def rows(node: Any, timestamp: int) -> list[bytes | None]:
    return [node.group.read(row_key(number), timestamp) for number in range(2 * KEYS)]


def test_no_messages_are_sent_without_stale_reads() -> None:
    cluster = SmallCluster()
    cluster.elect(1)
    cluster.pass_time(3 * follower_reads.KEEP_UP_SECONDS)  # The last entry has to be closed once.
    wires, parts = attach(cluster)
    cluster.pass_time(20)
    assert wires.sent == 0
    assert not parts[2].is_following
    assert cluster.node(1).core(FIRST_DATA_GROUP).is_quiescent


def test_idle_group_stays_fresh_during_stale_reads_and_quiesces_afterwards() -> None:
    cluster = SmallCluster()
    leader = cluster.elect(1)
    wires, parts = attach(cluster)
    assert cluster.outcome(put(leader, 1, b"a")) == "ok"
    cluster.pass_time(12)
    reader = parts[2]
    reader.want()
    cluster.wait_for(lambda: reader.is_following, 2)
    for _ in range(60):
        cluster.pass_time(0.25)
        reader.want()
        timestamp = min(reader.usable())
        assert timestamp
        assert reader.age(timestamp) < 1.0
    cluster.pass_time(follower_reads.INTEREST_SECONDS + 1)
    assert not reader.is_following
    sent = wires.sent
    cluster.pass_time(12)
    assert wires.sent == sent
    assert leader.core(FIRST_DATA_GROUP).is_quiescent


def test_a_replica_that_is_cut_off_knows_how_old_it_is() -> None:
    cluster = SmallCluster()
    cluster.elect(1)
    _, parts = attach(cluster)
    reader = parts[3]
    reader.want()
    cluster.wait_for(lambda: reader.is_following, 2)
    cluster.isolate(3)
    cluster.pass_time(0.5)
    timestamp = min(reader.usable())
    cluster.pass_time(5)
    assert min(reader.usable()) == timestamp
    assert reader.age(timestamp) >= 5


def test_a_deposed_leader_closes_nothing() -> None:
    """PROTOCOL rule 45: it still takes itself for the leader, and is asked."""
    cluster = SmallCluster(config=RaftConfig())
    cluster.elect(1)
    wires, parts = attach(cluster)
    cluster.isolate(1)
    cluster.pass_time(1.0)  # Longer than the lease, shorter than it takes to step down.
    assert cluster.node(1).core(FIRST_DATA_GROUP).is_leader
    cluster.network.cut.clear()
    answered = parts[1].answer_count
    peer = SimpleNamespace(node_id=2, address="2")
    wires.handlers[1](peer, encode_message(Ask(2, 1)))
    assert parts[1].answer_count == answered


def test_a_commit_that_is_numbered_and_not_in_the_log_holds_the_timestamp_back() -> None:
    """PROTOCOL rule 44: asked in the very turn in which a commit is proposed."""
    cluster = SmallCluster()
    leader = cluster.elect(1)
    wires, parts = attach(cluster)
    parts[2].want()
    cluster.wait_for(lambda: parts[2].is_following, 2)
    told: list[Closed] = []
    parts[1]._transport.send = lambda _, __, payload: told.append(decode_message(payload))
    for number in range(3):
        transaction = cluster.do(leader.begin())
        transaction.buffer.put(row_key(number), b"x", 0)
        task = Task(leader.commit(transaction))
        assert list(leader.replicator.in_flight(FIRST_DATA_GROUP))
        wires.handlers[1](SimpleNamespace(node_id=2), encode_message(Ask(2, 1_000 + number)))
        cluster.wait_for(lambda task=task: task.done)
        (answer,) = told
        told.clear()
        timestamp = answer.pairs[1].timestamp
        assert leader.group.newest_version(row_key(number))[0] > timestamp
        assert answer.oracle_timestamp > timestamp


@pytest.mark.thorough
@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", range(8))
def test_a_read_at_a_closed_timestamp_is_what_the_log_has_there(
    seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Writers all the time, leaders that change; rule 46: neither a missing commit nor half of one."""
    monkeypatch.setattr(follower_reads, "ASK_SECONDS", 0.002)
    chance = random.Random(seed)
    cluster = SmallCluster()
    cluster.elect(1)
    _, parts = attach(cluster, seed)
    seen: list[tuple[int, list[bytes | None]]] = []
    last = dict.fromkeys(parts, 0)
    tasks: list[Task] = []
    for step in range(400):
        tasks += [
            put(
                cluster.node(chance.randrange(1, 4)), chance.randrange(KEYS), b"%d" % (3 * step + i)
            )
            for i in range(chance.randrange(4))
        ]
        cluster.pass_time(chance.uniform(0.0001, 0.01))
        if chance.random() < 0.01:
            cluster.elect(chance.randrange(1, 4))
        for node_id, part in parts.items():
            part.want()
            timestamp = min(part.usable())
            assert timestamp >= last[node_id], "closed timestamps never fall"
            last[node_id] = timestamp
            if timestamp:
                seen.append((timestamp, rows(cluster.node(node_id), timestamp)))
    cluster.pass_time(2)
    leader = cluster.server()
    assert sum(task.outcome == "ok" for task in tasks) > 100
    assert len({timestamp for timestamp, _ in seen}) > 20
    for timestamp, found in seen:
        assert found == rows(leader, timestamp)
        assert found[:KEYS] == found[KEYS:], "half a transaction"
