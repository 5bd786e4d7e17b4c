"""The leader of a cluster's only data group stages a long commit, and may be lost amid that."""

from __future__ import annotations

from functools import partial

import pytest

from cluster.ids import FIRST_DATA_GROUP
from nodedb.runtime.waiter import Interrupts
from nodedb.txn.commit import log_commit, prepared_rows, slices, staging
from nodedb.txn.snapshots.timestamp_gaps import TimestampGaps
from sql.errors import QueryCanceled
from tests.lib.digests import replica_digest
from tests.lib.small_cluster import SmallCluster, Task, row_key
from tests.unit.nodedb.txn.commit.test_catalog_commit import TABLE, change_of

ROWS = 200
OTHER = row_key(0, TABLE + 1)
STEP_SECONDS = 0.2
WITH_AND_WITHOUT_DDL = pytest.mark.parametrize("has_ddl", [False, True])


@pytest.fixture(autouse=True)
def _small_pieces(monkeypatch):
    monkeypatch.setattr(log_commit, "LONG_ROWS", 20)
    monkeypatch.setattr(slices, "APPLY_SLICE_ROWS", 5)
    monkeypatch.setattr(prepared_rows, "CHUNK_BYTES", 600)
    monkeypatch.setattr(staging, "STAGED_WRITES_MIN", 30)


def commit(node, keys, *, has_ddl=False):
    manager = node.manager
    transaction = manager.begin(1, Interrupts())
    for key in keys:
        transaction.buffer.put(key, b"row", 0)

    async def run():
        await manager.prepare_commit(transaction)
        await manager.timestamps.ready(Interrupts())
        manager.give_way = partial(manager.pause, STEP_SECONDS)  # So that staging takes time.
        await manager.commit(transaction, change_of(node, TABLE) if has_ddl else None)

    return transaction, Task(run())


def visible(node):
    """Return whether a replica shows the long commit. It must show all of it or none."""
    group = node.group
    (payload,) = {group.read(row_key(row), group.last_timestamp) for row in range(ROWS)}
    return payload is not None


def watch(cluster, condition):
    running = [node for node in cluster.nodes.values() if node.is_running]

    def look():
        for node in running:
            visible(node)
        return condition()

    cluster.wait_for(look)


def commit_other(cluster, node):
    _, task = commit(node, [OTHER])
    cluster.wait_for(lambda: task.done)
    assert task.outcome == "ok"


def amid_staging(cluster, *, has_ddl=False):
    leader = cluster.elect(1)
    transaction, task = commit(leader, map(row_key, range(ROWS)), has_ddl=has_ddl)
    cluster.wait_for(lambda: leader.group.rows.get(row_key(10)))
    assert leader.group.staged.timestamp
    return leader, transaction, task


def settled(cluster):
    """Return whether the commit has taken effect, once all replicas are alike and tidy."""
    nodes = cluster.nodes.values()
    commit_other(cluster, cluster.server())
    cluster.wait_for(lambda: not any(node.group.chunks.counts for node in nodes))
    cluster.wait_for(
        lambda: len({node.replicator.applied_index(FIRST_DATA_GROUP) for node in nodes}) == 1
    )
    assert not any(n.group.staged.timestamp or n.manager.timestamps.gaps.owner for n in nodes)
    first, *others = (replica_digest(node.engine, FIRST_DATA_GROUP) for node in nodes)
    assert others == [first, first]
    return visible(cluster.node(1))


@pytest.mark.thorough
@WITH_AND_WITHOUT_DDL
def test_a_short_commit_passes_and_the_leader_writes_no_row_twice(has_ddl):
    cluster = SmallCluster()
    leader, _, task = amid_staging(cluster, has_ddl=has_ddl)
    timestamp = leader.group.staged.timestamp
    commit_other(cluster, leader)
    assert not task.done
    watch(cluster, lambda: task.done)
    assert task.outcome == "ok"
    assert leader.group.newest_version(row_key(0))[0] == timestamp
    assert settled(cluster)


def test_nothing_is_staged_before_all_nodes_know_of_gaps():
    cluster = SmallCluster()
    leader = cluster.elect(1)
    leader.manager.may_stage = lambda: False
    leader.manager.timestamps.gaps.keep = lambda _: pytest.fail("a gap")
    _, task = commit(leader, map(row_key, range(ROWS)))
    cluster.wait_for(lambda: task.done)
    assert settled(cluster)


@WITH_AND_WITHOUT_DDL
@pytest.mark.parametrize("fault", ["cancel", "kill", "cut", "transfer"])
def test_a_commit_that_ends_amid_staging_leaves_nothing(fault, has_ddl):
    cluster = SmallCluster()
    leader, transaction, task = amid_staging(cluster, has_ddl=has_ddl)
    if fault == "cancel":
        transaction.interrupts.interrupt(QueryCanceled("canceled"))
    elif fault == "kill":
        leader.replicator.commit()
        cluster.stop(leader)
        leader.start()
    elif fault == "cut":
        cluster.isolate(1)
        commit_other(cluster, cluster.elect_among(2, 3))
        cluster.network.heal()
    else:
        cluster.elect(2)
    if fault != "kill":
        watch(cluster, lambda: task.done)
        assert task.outcome == ("57014" if fault == "cancel" else "40001")
    cluster.elect(1)
    assert not settled(cluster)


def test_canary_a_gap_outlives_its_term(monkeypatch):
    """PROTOCOL rule 121."""
    monkeypatch.setattr(TimestampGaps, "forget", lambda _: None)
    with pytest.raises(AssertionError, match="timestamps grow along the log"):
        test_a_commit_that_ends_amid_staging_leaves_nothing("cut", has_ddl=False)


@pytest.mark.thorough
@pytest.mark.parametrize("is_cancelled", [False, True])
def test_a_raft_snapshot_carries_staged_rows(is_cancelled):
    cluster = SmallCluster(kept_entries=0)
    cluster.elect(1)
    late = cluster.node(3)
    cluster.stop(late)
    leader, transaction, task = amid_staging(cluster)
    for _ in range(3):
        commit_other(cluster, leader)
        leader.replicator.commit()
    late.start()
    cluster.wait_for(lambda: late.group.staged.timestamp)
    if is_cancelled:
        transaction.interrupts.interrupt(QueryCanceled("canceled"))
    watch(cluster, lambda: task.done)
    assert settled(cluster) != is_cancelled
