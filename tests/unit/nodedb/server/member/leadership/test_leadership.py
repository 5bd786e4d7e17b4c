"""Taking over as the metadata leader, serving, and losing the lead (PROTOCOL rules 3, 4, 37, 39, 40, 43)."""

from __future__ import annotations

from typing import Any

import pytest

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.metadata.command import CatalogFence, TimestampWindow
from cluster.metadata.oracle import pack_timestamp
from cluster.raft.config import RaftConfig
from cluster.raft.message import ConfChange
from nodedb.kv.log_commands import RowWrites
from nodedb.runtime.waiter import Interrupts
from nodedb.session.context.block import TransactionBlock
from nodedb.session.variables.settings import Settings
from sql.catalog.changes import IdAllocator
from sql.errors import SerializationFailure
from tests.lib.small_cluster import SmallCluster, Task, row_key

HOUR_US = 3_600_000_000


def put(node: Any, number: int, payload: bytes = b"row") -> Task:
    return Task(node.write({row_key(number): payload}))


# Taking over


def test_single_bootstrap_node_takes_over() -> None:
    cluster = SmallCluster(1)
    node = cluster.server()
    assert node.leadership.leader_term == node.core(FIRST_DATA_GROUP).term
    assert cluster.outcome(put(node, 1)) == "ok"
    assert not node.leadership.changed().done


def test_the_fence_comes_first_then_the_window_then_the_term() -> None:
    cluster = SmallCluster()
    old = cluster.elect(1)
    cluster.pass_time(0.5)
    steps = {node_id: _spy(cluster.node(node_id)) for node_id in (2, 3)}
    cluster.stop(old)
    new = cluster.elect_among(2, 3)
    assert steps[new.node_id][:3] == ["fence", "window", "term"]


def _spy(node: Any) -> list[str]:
    """Return a list that gets the steps of a takeover, as they happen at a node."""
    steps: list[str] = []
    apply = node.metadata.apply

    def spied(value: Any, index: int) -> Any:
        match value:
            case CatalogFence():
                steps.append("fence")
            case TimestampWindow():
                steps.append("window")
        return apply(value, index)

    node.metadata.apply = spied
    node.leadership.on_begin.append(lambda: steps.append("term"))
    return steps


def led_apart(cluster: SmallCluster) -> Any:
    """Have node 1 lead the data, which is returned, and node 2 the metadata; nobody follows."""
    node = cluster.elect(1)
    for other in cluster.nodes.values():
        other.follows = False
    node.replicator.transfer_leadership(METADATA_GROUP, 2)
    cluster.wait_for(lambda: cluster.node(2).core(METADATA_GROUP).is_leader)
    return node


def test_leader_of_only_the_data_group_does_not_serve() -> None:
    cluster = SmallCluster()
    node = led_apart(cluster)
    cluster.pass_time(3)
    assert node.core(FIRST_DATA_GROUP).is_leader
    assert not any(n.leadership.may_serve for n in cluster.nodes.values())
    assert cluster.node(2).leadership.followed_leader() == 1
    assert node.leadership.followed_leader() == 0
    cluster.node(2).follows = True
    cluster.wait_for(lambda: node.leadership.may_serve)


def test_groups_that_sleep_under_two_leaders_wake_up() -> None:
    cluster = SmallCluster(config=RaftConfig(quiesce_after_seconds=1.0))
    node = led_apart(cluster)
    cluster.wait_for(lambda: cluster.node(2).core(METADATA_GROUP).is_quiescent)
    cluster.wait_for(lambda: node.core(FIRST_DATA_GROUP).is_quiescent)
    cluster.pass_time(2)  # Nobody has been heard lately.
    for other in cluster.nodes.values():
        other.follows = True
    cluster.wait_for(lambda: node.leadership.leader_term)


def test_metadata_leader_learns_the_leader_of_a_quiescent_data_group() -> None:
    """It has no vote on them, so it does not ask for one when it starts and hears nothing."""
    cluster = SmallCluster(config=RaftConfig(quiesce_after_seconds=1.0))
    node, other = cluster.elect(1), cluster.node(2)
    node.replicator.propose_conf_change(FIRST_DATA_GROUP, ConfChange("demote", 2))
    cluster.wait_for(lambda: node.core(FIRST_DATA_GROUP).configuration.voters == (1, 3))
    cluster.wait_for(lambda: node.core(FIRST_DATA_GROUP).is_quiescent)
    cluster.pass_time(1)
    other.core(FIRST_DATA_GROUP).leader_id = 0  # As after a start.
    node.replicator.transfer_leadership(METADATA_GROUP, 2)
    cluster.wait_for(lambda: other.core(METADATA_GROUP).is_leader)
    assert not other.core(FIRST_DATA_GROUP).leader_id
    cluster.wait_for(lambda: node.leadership.leader_term and node.core(METADATA_GROUP).is_leader)


def test_data_leadership_moves_to_a_node_that_can_lead_the_metadata_group() -> None:
    """Voters of the groups differ after a decommission that was taken back half-way."""
    cluster = SmallCluster()
    node = led_apart(cluster)
    cluster.node(2).replicator.propose_conf_change(METADATA_GROUP, ConfChange("demote", 1))
    cluster.wait_for(lambda: node.core(METADATA_GROUP).configuration.voters == (2, 3))
    assert node.core(FIRST_DATA_GROUP).is_leader
    assert cluster.node(2).leadership.followed_leader() == 0
    for other in cluster.nodes.values():
        other.follows = True
    assert cluster.server() is cluster.node(2)


def test_a_take_over_that_the_disk_refuses_is_tried_again() -> None:
    cluster = SmallCluster(1)
    node = cluster.nodes[1]
    fill = [0]
    propose = node.replicator.propose

    def full(group_id: int, payload: bytes, value: Any) -> Any:
        # A window that no segment has space for goes with the fence.
        if isinstance(value, CatalogFence) and fill[0] < 3:
            fill[0] += 1
            node.disk.quota = 0
            propose(FIRST_DATA_GROUP, bytes([1]) * 70_000, RowWrites(0, 1, []))
        return propose(group_id, payload, value)

    node.replicator.propose = full
    cluster.wait_for(lambda: fill[0] == 3)
    assert not node.leadership.may_serve
    assert node.manager.leader_term == 0
    node.disk.quota = 1 << 30
    cluster.wait_for(lambda: node.leadership.may_serve)
    assert node.manager.leader_term == node.leadership.leader_term


# The end


@pytest.mark.parametrize("group_id", [METADATA_GROUP, FIRST_DATA_GROUP])
def test_the_term_ends_with_the_lead_of_either_group_and_the_epoch_goes_on(group_id: int) -> None:
    cluster = SmallCluster()
    node = cluster.elect(1)
    for other in cluster.nodes.values():
        other.follows = False
    ended: list[int] = []
    node.leadership.on_end.append(lambda: ended.append(1))
    transaction = cluster.do(node.begin())
    node.replicator.transfer_leadership(group_id, 2)
    cluster.wait_for(lambda: not node.core(group_id).is_leader)
    cluster.pass_time(0.05)
    assert ended == [1]
    assert node.leadership.leader_term == node.manager.leader_term == 0
    assert transaction.interrupts.pending is None
    for other in cluster.nodes.values():
        other.follows = True
    cluster.server()
    cluster.do(node.lock(transaction, row_key(1)))
    transaction.buffer.put(row_key(1), b"row", 0)
    assert cluster.outcome(Task(node.commit(transaction))) == "ok"


def test_transaction_that_locked_in_one_term_is_not_committed_in_the_next() -> None:
    """Rule 3. The lead moves as after a failure, without the locks."""
    cluster = SmallCluster()
    node = cluster.elect(1)
    transaction = cluster.do(node.begin())
    cluster.do(node.lock(transaction, row_key(1)))
    transaction.buffer.put(row_key(1), b"stale", 0)
    cluster.elect(2)
    assert cluster.elect(1) is node
    task = Task(node.commit(transaction))
    assert cluster.outcome(task) == "40001"
    assert node.group.newest(row_key(1)) is None


def test_a_frozen_leader_that_thaws_serves_nothing() -> None:
    """Rule 37: asked in the very turn in which it goes on, before it has heard anything."""
    cluster = SmallCluster()
    old = cluster.elect(1)
    assert old.leadership.may_serve
    old.freeze(5)
    new = cluster.elect_among(2, 3)
    assert cluster.outcome(put(new, 1, b"new")) == "ok"
    assert old.leadership.leader_term
    assert not old.leadership.may_serve
    cluster.pass_time(6)
    assert not old.leadership.may_serve
    assert old.leadership.leader_term == 0
    assert old.leadership.leader_id == new.node_id


def test_isolated_leader_stops_serving_within_its_lease() -> None:
    cluster = SmallCluster()
    node = cluster.elect(1)
    cluster.isolate(1)
    cluster.pass_time(cluster.config.lease_seconds + 0.01)
    assert not node.leadership.may_serve
    new = cluster.elect_among(2, 3)
    assert (
        new.leadership.leader_term > node.leadership.leader_term or not node.leadership.leader_term
    )


# Leases


def test_waiting_statement_wakes_quiescent_groups() -> None:
    """Rule 43: the lease of a sleeping group lapses, and the first read asks a quorum."""
    cluster = SmallCluster(config=RaftConfig(quiesce_after_seconds=1.0))
    node = cluster.elect(1)
    cluster.wait_for(lambda: all(core.is_quiescent for _, core in node.cores))
    cluster.pass_time(2)
    assert all(core.is_quiescent for _, core in node.cores)
    assert not node.leadership.may_serve
    assert node.leadership.leader_term
    waiter = node.leadership.changed()
    assert not waiter.done
    cluster.wait_for(lambda: waiter.done, 1)
    assert node.leadership.may_serve


def test_watcher_does_not_keep_groups_awake() -> None:
    """A watch asks anew at each change; that must not end in a round of reads without end."""
    cluster = SmallCluster(config=RaftConfig(quiesce_after_seconds=1.0))
    node = cluster.elect(1)
    changes: list[float] = []

    def watch() -> None:
        changes.append(cluster.time.now)
        node.leadership.changed().on_done(watch)

    watch()
    reads = node.replicator._read_number
    for number in range(20):
        assert cluster.outcome(put(node, number)) == "ok"
    assert len(changes) <= 3
    assert node.replicator._read_number <= reads + 2
    cluster.wait_for(lambda: all(core.is_quiescent for _, core in node.cores))
    sent = cluster.network.sent_count
    cluster.pass_time(3)
    assert all(core.is_quiescent for _, core in node.cores)
    # Beats alone: one for each peer and heartbeat interval.
    assert cluster.network.sent_count - sent <= 2 * 3 / cluster.config.heartbeat_seconds + 4


def test_leadership_waiter_is_never_completed_synchronously() -> None:
    """A leader that has just lost both groups and does not know it yet must not spin."""
    cluster = SmallCluster()
    node = cluster.elect(1)
    for _, core in node.cores:
        core._become_follower(0, node.now())
    assert node.leadership.leader_term
    waiters = [node.leadership.changed() for _ in range(3)]
    assert not any(waiter.done for waiter in waiters)
    cluster.wait_for(lambda: all(waiter.done for waiter in waiters), 3)


# The oracle


@pytest.mark.parametrize("step_us", [-HOUR_US, 0, HOUR_US])
def test_a_new_oracle_starts_above_everything_whatever_the_clocks_say(step_us: int) -> None:
    """Rules 39, 40: above the replicated window, and above every version."""
    cluster = SmallCluster()
    old = cluster.elect(1)
    assert cluster.outcome(put(old, 1)) == "ok"
    given = old.manager.allocate_timestamp()
    window = old.metadata.timestamp_window
    cluster.pass_time(0.5)
    for node in (cluster.node(2), cluster.node(3)):
        node.clock.step_us = step_us
    cluster.stop(old)
    new = cluster.elect_among(2, 3)
    first = new.manager.allocate_timestamp()
    assert first > given
    assert first >= window
    assert first > new.group.last_timestamp
    assert cluster.outcome(put(new, 1, b"later")) == "ok"
    assert new.group.newest(row_key(1)) == b"later"


def test_a_clock_that_is_stepped_under_a_leader_loses_nothing() -> None:
    cluster = SmallCluster()
    node = cluster.elect(1)
    for number, step_us in enumerate((0, HOUR_US, -HOUR_US, 0)):
        node.clock.step_us = step_us
        assert cluster.outcome(put(node, 1, b"%d" % number)) == "ok"
        assert node.group.newest(row_key(1)) == b"%d" % number
    assert node.metadata.timestamp_window > pack_timestamp(1)


def test_commit_waiting_for_a_timestamp_window_fails_when_the_term_ends() -> None:
    cluster = SmallCluster()
    node = cluster.elect(1)
    transaction = cluster.do(node.begin())
    transaction.buffer.put(row_key(1), b"row", 0)
    cluster.pass_time(10)  # The window has lapsed: a commit has to raise it first.
    assert node.manager.timestamps.is_ahead
    cluster.isolate(1)
    task = Task(node.commit(transaction))
    assert not task.done
    cluster.elect_among(2, 3)
    assert cluster.outcome(task) in ("40001", "40003", "57P03")
    cluster.network.heal()
    assert cluster.elect(1) is node
    assert cluster.outcome(put(node, 2)) == "ok"
    assert node.group.newest(row_key(1)) is None


def test_a_block_that_has_lost_its_locks_does_not_go_on_in_the_next_epoch() -> None:
    """It may have locked a row to change it by what it read: others have changed it since."""
    cluster = SmallCluster()
    node = cluster.elect(1)
    assert cluster.outcome(put(node, 1)) == "ok"
    settings = Settings({}, is_superuser=lambda: True)
    ids = IdAllocator(node.metadata.catalog)
    block = TransactionBlock(node.manager, node.metadata, ids, settings, 1, Interrupts())
    assert block.begin(0)
    locker = block.ensure_transaction(0)
    cluster.do(node.manager.catch_up(Interrupts()))
    cluster.do(node.lock(locker, row_key(1)))
    cluster.isolate(1)
    new = cluster.elect_among(2, 3)
    cluster.wait_for(lambda: new.liveness.has_ended(locker.epoch), 60)
    cluster.network.heal()
    cluster.wait_for(lambda: node.serving.may_serve and node.manager.epoch > new.manager.epoch)
    assert not locker.held
    with pytest.raises(SerializationFailure):
        block.ensure_transaction(0)
