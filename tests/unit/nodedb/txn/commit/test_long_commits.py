"""Transactions of a cluster whose rows are too many for one entry of the log: all of them or none.

The commit is cut at each place on its way, by the death of the leader and by the loss of its lead;
then all rows are there on every node, or none is, and nothing is left of the chunks.
"""

from __future__ import annotations

from typing import Any

import pytest

from nodedb.kv.fault_points import Place
from nodedb.kv.replication import applier
from nodedb.txn.groups.coordinator import Coordinator
from nodedb.txn.sharding import routed_commit
from tests.lib.small_cluster import SmallCluster, Task, row_key

ROWS = 120
CHUNK_ROWS = 20
STEP_SECONDS = 0.0006


@pytest.fixture(autouse=True)
def _small_pieces(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make a few rows a long transaction of several chunks."""
    monkeypatch.setattr(routed_commit, "APPLY_SLICE_ROWS", CHUNK_ROWS)
    monkeypatch.setattr(Coordinator, "long_keys", CHUNK_ROWS)
    monkeypatch.setattr(Coordinator, "chunk_keys_max", CHUNK_ROWS)


def begin(node: Any, *, reads: int = -1) -> Task:
    """Begin to commit many rows; ``reads`` is a row that a serializable one has looked at."""
    transaction = node.world.do(node.begin())
    if reads >= 0:
        transaction.is_snapshot = transaction.is_validated = True
        assert node.world.do(node.read(transaction, row_key(reads))) is None
    for row in range(ROWS):
        transaction.buffer.put(row_key(row), b"payload of a row", 0)
    return Task(node.commit(transaction))


def facts(node: Any) -> tuple[bool, int, int]:
    """Return whether the rows are there, and how many transactions and slices are kept aside."""
    newest = {node.group.newest(row_key(row)) for row in range(ROWS)}
    assert len(newest) == 1, "some of the rows"
    slices = node.engine.space("group1.meta").scan(b"slice/", b"slice0", 1000)
    return (
        None not in newest,
        len(node.group.prepared | node.group.chunks.counts.keys()),
        len(slices),
    )


def settle(cluster: SmallCluster) -> bool:
    """Undo all faults, and return whether the rows are there."""
    cluster.settle()
    found = {facts(node) for node in cluster.nodes.values()}
    assert found <= {(True, 0, 0), (False, 0, 0)}, found
    assert len(found) == 1
    return found.pop()[0]


def check(cluster: SmallCluster, task: Task) -> bool:
    """Settle; what the client was told is so. Returns whether it is committed."""
    is_committed = settle(cluster)
    if task.outcome == "ok":
        assert is_committed
    elif task.outcome in ("40001", "53100", "57P03"):
        assert not is_committed
    return is_committed


def started() -> tuple[SmallCluster, Any]:
    cluster = SmallCluster()
    leader = cluster.elect(1)
    cluster.pass_time(1)
    return cluster, leader


def test_rows_in_several_entries_are_committed_together() -> None:
    cluster, leader = started()
    most = [0]

    def watch(_: object) -> None:
        most[0] = max([most[0], *leader.group.chunks.counts.values()])

    before = leader.replicator.applied_index(1)
    leader.on_place = watch
    task = begin(leader)
    cluster.wait_for(lambda: task.done)
    assert task.outcome == "ok"
    assert most[0] == ROWS // CHUNK_ROWS
    assert leader.replicator.applied_index(1) - before > 3
    assert settle(cluster)


@pytest.mark.thorough
def test_a_leader_that_dies_anywhere_leaves_all_or_nothing() -> None:
    committed = set()
    nth = 0
    while True:
        nth += 3
        cluster, leader = started()
        task = begin(leader)
        leader.die_at(nth)
        cluster.wait_for(lambda n=leader, t=task: not n.is_running or t.done)
        survived = leader.is_running
        if not survived:
            cluster.elect_among(2, 3)
        committed.add(check(cluster, task))
        if survived:
            break
    assert committed == {True, False}


@pytest.mark.sample(6)
@pytest.mark.parametrize("steps", range(0, 60, 4))
def test_a_leader_that_is_cut_off_anywhere_leaves_all_or_nothing(steps: int) -> None:
    cluster, leader = started()
    task = begin(leader)
    cluster.pass_time(steps * STEP_SECONDS)
    cluster.isolate(1)
    cluster.elect_among(2, 3)
    cluster.wait_for(lambda: task.done)  # The client must hear something.
    check(cluster, task)


@pytest.mark.parametrize("steps", range(0, 40, 4))
def test_a_lead_that_is_lost_and_won_again_leaves_no_chunks(steps: int) -> None:
    """What this node began in one term it does not go on with in another."""
    cluster, leader = started()
    task = begin(leader)
    cluster.pass_time(steps * STEP_SECONDS)
    cluster.elect(2)
    cluster.elect(1)
    cluster.wait_for(lambda: task.done)
    check(cluster, task)


def test_a_follower_catches_up_on_chunks_in_steps(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(applier, "ITERATION_BYTES_MAX", 500)
    monkeypatch.setattr(applier, "BULK_BYTES", 500)
    cluster, leader = started()
    late = cluster.nodes[3]
    cluster.stop(late)
    task = begin(leader)
    cluster.wait_for(lambda: task.done)
    late.start()
    counts: set[int] = set()

    def note(place: Place) -> None:
        if place is Place.APPLY_END:
            counts.update(late.group.chunks.counts.values())

    late.on_place = note
    cluster.wait_for(lambda: late.group.last_timestamp == leader.group.last_timestamp)
    assert len(counts) > 2
    assert check(cluster, task)


def test_full_disk_amid_a_long_commit_leaves_all_or_nothing() -> None:
    cluster, leader = started()

    def fill(_: object) -> None:
        if leader.group.chunks.counts:
            leader.disk.quota = 0

    leader.on_place = fill
    task = begin(leader)
    cluster.pass_time(1)
    leader.on_place = None
    leader.disk.quota = 1 << 30
    cluster.wait_for(lambda: task.done)
    check(cluster, task)
    assert leader.leadership.may_serve


@pytest.mark.parametrize("steps", range(0, 40, 4))
def test_serializable_long_commit_conflicts_with_commits_between_its_chunks(steps: int) -> None:
    """Each has read what the other writes: at most one of them commits on the old state."""
    cluster, leader = started()
    node = cluster.node(2)
    other = cluster.do(node.begin())
    other.is_snapshot = other.is_validated = True
    assert cluster.do(node.read(other, row_key(0))) is None
    other.buffer.put(row_key(ROWS + 1), b"row 0 is absent", 0)
    task = begin(leader, reads=ROWS + 1)
    cluster.pass_time(steps * STEP_SECONDS)
    second = Task(node.commit(other))
    cluster.wait_for(lambda: task.done and second.done)
    assert sorted((task.outcome, second.outcome)) in (["40001", "ok"], ["40001", "40001"])
