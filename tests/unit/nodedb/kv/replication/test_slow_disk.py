"""Amid large work the loop does not wait for the disk, and nothing takes effect before its time."""

import errno

import pytest

from cluster.ids import FIRST_DATA_GROUP
from nodedb.kv.keys import index_prefix
from nodedb.kv.log_commands import RowWrites, encode_log_command
from nodedb.kv.replication.applier import COMMIT_INTERVAL_SECONDS, HELD_SECONDS_MAX, WRITEBACK_BYTES
from nodedb.kv.replication.flush_policy import JOB_BYTES, LEVEL_MAX, SLOW_LEVEL, FlushPolicy
from nodedb.kv.replication.regrouping import LOSS_CREDIT, WRITERS_MIN
from sql.errors import StatementCompletionUnknown
from tests.lib.errands import HeldErrands
from tests.unit.nodedb.kv.replication import test_replicated as replicated
from tests.unit.nodedb.kv.replication.test_replicator import KEY, propose
from tests.unit.nodedb.txn.simulation import SimulatedNode

LONG = b"l" * JOB_BYTES


@pytest.fixture
def node():
    node = SimulatedNode(segment_bytes=1 << 22)
    propose(node, b"old")
    node.timers.run()
    node.errands = node.wal.jobs.errands = node.engine.jobs.errands = HeldErrands()
    return node


def answer_all(node):
    node.timers.run()
    while node.errands.held:
        node.errands.answer()
        node.timers.run()


def test_a_short_flush_is_no_job(node):
    waiter = propose(node, b"short")
    node.timers.run()
    assert waiter.done
    assert not node.errands.held


@pytest.mark.parametrize(
    ("milliseconds", "jobs"),
    [
        ([3, 3, 3, 3], "..jj"),
        ([0.2, 5, 0.2, 5, 5, 0.2, 5, 5], "........"),
        ([0.2, 30, 0.2], ".j."),
        ([3] * LEVEL_MAX + [0.5, 3, 0.5, 0.5, 0.5], ".." + "j" * (LEVEL_MAX + 2) + "."),
    ],
    ids=["slow", "sometimes slow", "a stall", "fast again"],
)
def test_which_flushes_are_jobs(milliseconds, jobs):
    policy = FlushPolicy()
    found = [policy.is_job(100, each / 1000, is_disk_busy=False) for each in milliseconds]
    assert "".join("j" if is_job else "." for is_job in found) == jobs


@pytest.fixture
def slow_node(node):
    node.replicator.flush_seconds = lambda: 0.003
    for _ in range(SLOW_LEVEL):
        propose(node, b"old")
        answer_all(node)
    return node


def write_some(node, count):
    """Propose entries, and tell whether a flush has begun."""
    for _ in range(count):
        propose(node, b"short")
    node.timers.run()
    return bool(node.errands.held)


def test_a_slow_flush_waits_for_the_writers_of_the_last_one(slow_node):
    assert write_some(slow_node, WRITERS_MIN)
    write_some(slow_node, 1)
    slow_node.errands.answer()
    assert not write_some(slow_node, WRITERS_MIN - 1)
    assert write_some(slow_node, 1)


def test_a_few_writers_are_not_waited_for(slow_node):
    assert write_some(slow_node, WRITERS_MIN - 1)
    slow_node.errands.answer()
    assert write_some(slow_node, 1)


def test_writers_that_stay_away_are_waited_for_briefly_and_seldom(slow_node):
    waits = []
    for round_number in range(2 * LOSS_CREDIT + 3):
        assert write_some(slow_node, WRITERS_MIN)
        slow_node.errands.answer()
        if not write_some(slow_node, 1):
            waits.append(round_number)
            slow_node.timers.advance(0.003)
        assert slow_node.errands.held
        answer_all(slow_node)
    assert waits == [0, LOSS_CREDIT + 1, 2 * LOSS_CREDIT + 2]


def test_a_stop_does_not_wait_for_more_writers(slow_node):
    write_some(slow_node, WRITERS_MIN)
    waiter = propose(slow_node, b"last")
    slow_node.replicator.close()
    assert (waiter.done, waiter.error) == (True, None)


def test_a_long_flush_takes_effect_when_the_disk_answers_and_others_stand_behind(node):
    long = propose(node, LONG)
    node.timers.run()
    short = propose(node, b"short")
    node.timers.run()
    assert (long.done, short.done, node.group.newest(KEY)) == (False, False, b"old")
    node.errands.answer()
    assert (long.done, short.done, node.group.newest(KEY)) == (True, False, LONG)
    answer_all(node)
    assert (short.done, node.group.newest(KEY), node.errands.wait_count) == (True, b"short", 0)
    assert node.restarted().group.newest(KEY) == b"short"


def test_a_flush_that_fails_in_its_job_stops_the_node(node):
    waiter = propose(node, LONG)
    node.timers.run()
    node.disk.fail_next["fdatasync"] = errno.EIO
    answer_all(node)
    assert isinstance(waiter.error, StatementCompletionUnknown)
    assert node.fatal is not None
    assert node.group.newest(KEY) == b"old"


@pytest.mark.parametrize("end", ["commit", "close"])
def test_a_checkpoint_and_a_stop_wait_for_the_job(node, end):
    waiters = [propose(node, LONG)]
    node.timers.run()
    waiters.append(propose(node, b"short"))
    getattr(node.replicator, end)()
    answer_all(node)
    assert [(waiter.done, waiter.error) for waiter in waiters] == [(True, None)] * 2
    assert node.restarted().group.newest(KEY) == b"short"


def test_a_member_stands_still_for_a_disk_that_hangs(node):
    node.replicator.now = node.timers.monotonic
    propose(node, LONG)
    for seconds, wait_count in ((5, 0), (HELD_SECONDS_MAX / 2, 0), (HELD_SECONDS_MAX, 1)):
        node.timers.run()
        node.timers.seconds += seconds
        node.replicator.tick()
        assert node.errands.wait_count == wait_count


def test_slices_wait_for_an_engine_that_is_behind(node):
    node.wal.jobs.errands, node.replicator.retention.commit_bytes = None, 1 << 19
    keys = [index_prefix(101, 1) + b"%06d" % number for number in range(20_000)]
    command = RowWrites(
        node.transactions.allocate_timestamp(), 1, [(0, k, b"v" * 20) for k in keys]
    )
    before = node.replicator.commit_count
    waiter = node.replicator.propose(FIRST_DATA_GROUP, encode_log_command(command), command)
    node.timers.run()
    assert (waiter.done, node.replicator.commit_count - before) == (False, 1)
    assert 0 < node.group.rows.count() < len(keys) // 2
    answer_all(node)
    assert (waiter.done, node.group.newest(keys[-1]), node.errands.wait_count) == (
        True,
        b"v" * 20,
        0,
    )
    assert node.replicator.commit_count - before > 2


def member_amid_a_commit(row_bytes):
    cluster = replicated.RaftCluster()
    leader = cluster.elect(1)
    cluster.pass_time(3)
    leader.engine.jobs.errands = HeldErrands()
    replicated.propose(leader, 1, bytes(row_bytes))
    cluster.pass_time(COMMIT_INTERVAL_SECONDS + 0.2)
    assert leader.engine.jobs.is_waiting
    return leader


@pytest.mark.parametrize(("row_bytes", "is_job"), [(10, True), (WRITEBACK_BYTES, False)])
def test_a_flush_is_a_job_amid_a_sync_but_not_amid_a_writeback(row_bytes, is_job):
    leader = member_amid_a_commit(row_bytes)
    leader.wal.jobs.errands = HeldErrands()
    replicated.propose(leader, 2, b"short")
    leader.replicator.flush()
    assert leader.wal.jobs.is_waiting == is_job


def test_a_writeback_is_hurried_when_the_next_commit_is_due():
    leader = member_amid_a_commit(WRITEBACK_BYTES)
    assert not leader.engine.jobs.is_pressing
    leader.replicator.note_local_change(leader.replicator.retention.commit_bytes // 2)
    assert leader.replicator.applier.is_behind
    assert leader.engine.jobs.is_pressing


def test_a_follower_with_a_slow_disk_neither_stands_still_nor_doubts_its_leader():
    cluster = replicated.RaftCluster()
    leader, slow = cluster.elect(1), cluster.node(2)
    errands = slow.wal.jobs.errands = HeldErrands()
    slow.replicator.flush_seconds = lambda: 0.5
    waiters = []
    for number in range(1, 11):
        waiters.append(replicated.propose(leader, number, b"row"))
        cluster.pass_time(0.2)
        assert slow.core(FIRST_DATA_GROUP).leader_id == 1
    assert all(waiter.done and waiter.error is None for waiter in waiters)
    assert (len(errands.held), errands.wait_count) == (1, 0)
    while slow.replicator.applied_index(FIRST_DATA_GROUP) < waiters[-1].value:
        errands.answer()
        cluster.pass_time(0.2)
    assert errands.wait_count == 0
