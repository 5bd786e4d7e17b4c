"""While the engine's commit waits for the disk, Raft goes on, and the changes stay bounded."""

import pytest

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.metadata.command import ForgetDecisions, encode_command
from nodedb.kv.replication.applier import RATIONED_ENTRIES, Applier
from nodedb.kv.replication.disk_pace import STALLED_SECONDS
from nodedb.kv.replication.write_throttle import LIMIT_SECONDS, WriteLimit
from tests.lib.errands import HeldErrands
from tests.unit.nodedb.kv.replication import test_replicated as replicated
from tests.unit.nodedb.kv.replication.test_replicator import KEY, propose
from tests.unit.nodedb.txn.simulation import SimulatedNode

FULL_BYTES = 2000


def hold_commit(node):
    """Begin a commit that the disk does not answer, and make the engine small."""
    errands = node.engine.jobs.errands = HeldErrands()
    applier = node.replicator.applier
    applier.pace.due_bytes = 1
    applier.note_local_change(1)
    assert node.engine.jobs.is_waiting
    applier.pace.full_bytes = FULL_BYTES
    return errands


def fill(cluster, leader):
    """Write until the engine is full, and return the proposals."""
    waiters = []
    for number in range(1, 41):
        waiters.append(replicated.propose(leader, number, bytes(100)))
        cluster.pass_time(0.05)
    return waiters


def leader_amid_a_commit():
    cluster = replicated.RaftCluster()
    leader = cluster.elect(1)
    cluster.pass_time(3)
    replicated.propose(leader, 0, b"first")
    cluster.pass_time(0.05)
    leader.replicator.decouple_groups()
    return cluster, leader, hold_commit(leader)


@pytest.mark.parametrize("is_planted", [False, pytest.param(True, marks=pytest.mark.canary)])
def test_a_full_engine_holds_up_rows_but_not_the_log(is_planted, monkeypatch):
    if is_planted:
        monkeypatch.setattr(Applier, "_ration", lambda _: None)
    cluster, leader, errands = leader_amid_a_commit()
    core, term = leader.core(FIRST_DATA_GROUP), leader.core(FIRST_DATA_GROUP).term
    waiters = fill(cluster, leader)
    applied_count = sum(waiter.done for waiter in waiters)
    assert (10 < applied_count <= FULL_BYTES // 100) != is_planted
    assert core.commit_index == leader.wal.last_index(FIRST_DATA_GROUP)
    assert (core.term, core.is_leader, errands.wait_count) == (term, True, 0)
    errands.answer()
    cluster.pass_time(0.05)
    assert all(waiter.done and waiter.error is None for waiter in waiters)


def test_a_full_engine_applies_the_metadata_group():
    cluster, leader, _ = leader_amid_a_commit()
    assert not fill(cluster, leader)[-1].done
    command = ForgetDecisions((1,))
    waiter = leader.replicator.propose(METADATA_GROUP, encode_command(command), command)
    cluster.pass_time(0.2)
    assert (waiter.done, waiter.error) == (True, None)


def test_a_member_stands_still_for_a_commit_that_has_stalled():
    cluster, leader, errands = leader_amid_a_commit()
    fill(cluster, leader)
    assert errands.wait_count == 0
    cluster.pass_time(STALLED_SECONDS)
    assert errands.wait_count == 1


@pytest.mark.parametrize("end", ["answer", "close"])
def test_what_was_held_up_is_applied_in_order_and_in_parts(end, monkeypatch):
    node = SimulatedNode(segment_bytes=1 << 22)
    propose(node, b"old")
    node.timers.run()
    errands, applier = hold_commit(node), node.replicator.applier
    propose(node, bytes(FULL_BYTES))
    node.timers.run()
    waiters = [propose(node, b"%d" % number) for number in range(3 * RATIONED_ENTRIES)]
    node.timers.run()
    assert not any(waiter.done for waiter in waiters)
    counts, apply = [], Applier.apply_committed
    applier.pace.full_bytes = 1 << 30

    def apply_and_count(*arguments):
        apply(*arguments)
        counts.append(sum(waiter.done for waiter in waiters))

    monkeypatch.setattr(Applier, "apply_committed", apply_and_count)
    errands.answer() if end == "answer" else node.replicator.close()
    node.timers.run()
    assert counts == [RATIONED_ENTRIES, 2 * RATIONED_ENTRIES, 3 * RATIONED_ENTRIES]
    assert node.restarted().group.newest(KEY) == b"%d" % (len(waiters) - 1)


def test_a_peers_limit_holds_for_its_groups_until_it_lapses():
    node = SimulatedNode()
    throttle = node.replicator.applier.throttle
    throttle.take(2, WriteLimit(5000, has_room=False, group_ids=(1, 2)))
    throttle.take(3, WriteLimit(1000, has_room=True, group_ids=(2, 3)))
    assert [throttle.rate_in(each) for each in ({1}, {1, 3}, {4}, None)] == [5000, 1000, 0, 1000]
    assert [throttle.has_room_in(each) for each in (1, 2, 3, 4)] == [False, False, True, True]
    throttle.take(3, WriteLimit())
    assert throttle.rate_in(None) == 5000
    node.timers.advance(LIMIT_SECONDS)
    assert not throttle.is_on
