"""Garbage collection: the leader raises the watermark, each replica removes what it allows."""

from __future__ import annotations

from typing import Any

import pytest

from cluster.metadata.oracle import physical_ms
from nodedb.runtime.errors import StorageError
from nodedb.txn.snapshots.mvcc_gc import (
    REPLICATED_TTL_SECONDS_MIN,
    ROUNDS_PER_TTL,
    GarbageCollector,
)
from tests.lib.small_cluster import SmallCluster, Task, row_key

TTL_SECONDS = 40


def put(cluster: SmallCluster, node: Any, payload: bytes) -> None:
    cluster.do(node.write({row_key(1): payload}))


def collector(node: Any, ttl_seconds: int, **options: Any) -> GarbageCollector:
    """Return a collector. In a cluster it keeps ``REPLICATED_TTL_SECONDS_MIN`` at least."""
    return GarbageCollector(
        node.manager, node.clock, node, ttl_seconds, horizon=node.horizon, **options
    )


def collected() -> tuple[SmallCluster, Any]:
    cluster = SmallCluster()
    leader = cluster.elect(1)
    for node in cluster.nodes.values():
        collector(node, TTL_SECONDS).schedule_rounds()
    return cluster, leader


def versions(node: Any) -> int:
    return node.group.history.count()


def test_old_versions_go_on_every_replica_and_young_ones_stay() -> None:
    cluster, leader = collected()
    for number in range(5):
        put(cluster, leader, b"%d" % number)
    young = leader.group.last_timestamp
    cluster.wait_for(lambda: all(versions(n) == 4 for n in cluster.nodes.values()))
    cluster.pass_time(TTL_SECONDS / 2)
    put(cluster, leader, b"last")
    assert versions(leader) == 5
    cluster.pass_time(TTL_SECONDS)
    for node in cluster.nodes.values():
        assert versions(node) < 5
        assert node.group.newest(row_key(1)) == b"last"
    assert leader.group.watermark >= young
    lag_ms = leader.clock.wall_us() // 1000 - physical_ms(leader.group.watermark)
    assert lag_ms >= TTL_SECONDS * 1000


def test_follower_does_not_propose_a_watermark() -> None:
    cluster, leader = collected()
    put(cluster, leader, b"x")
    cluster.pass_time(REPLICATED_TTL_SECONDS_MIN + 1)
    for follower in (cluster.node(2), cluster.node(3)):
        collection = collector(follower, 0)
        assert Task(collection._raise_watermark()).outcome == "ok"
    collection = collector(leader, 0)
    raising = Task(collection._raise_watermark())
    assert not raising.done
    cluster.wait_for(lambda: raising.done)
    assert raising.outcome == "ok"
    assert Task(collection._raise_watermark()).outcome == "ok", "nothing was written since"


@pytest.mark.parametrize("node_id", [1, 2])
def test_running_snapshots_hold_the_watermark_back(node_id: int) -> None:
    cluster, leader = collected()
    put(cluster, leader, b"old")
    node = cluster.node(node_id)
    reader = cluster.do(node.begin())
    reader.is_snapshot = True
    assert cluster.do(node.read(reader, row_key(1))) == b"old"
    put(cluster, leader, b"new")
    cluster.pass_time(3 * TTL_SECONDS)
    assert cluster.do(node.read(reader, row_key(1))) == b"old"
    node.manager.rollback(reader)
    put(cluster, leader, b"newer")
    cluster.pass_time(3 * TTL_SECONDS)
    assert versions(leader) == 0


def test_collect_now_finishes_and_removes_old_versions() -> None:
    cluster, leader = collected()
    for number in range(4):
        put(cluster, leader, b"%d" % number)
    collection = collector(leader, 0)
    cluster.pass_time(REPLICATED_TTL_SECONDS_MIN + 1)
    task = Task(collection.collect_now())
    cluster.wait_for(lambda: task.done)
    assert task.outcome == "ok"
    assert versions(leader) == 0


@pytest.mark.parametrize("is_vacuum", [False, True])
def test_collection_waits_for_a_disk_that_does_not_keep_up(is_vacuum: bool) -> None:
    cluster, leader = collected()
    for number in range(4):
        put(cluster, leader, b"%d" % number)
    has_room = False
    collection = collector(leader, 0, has_room=lambda: has_room)
    cluster.pass_time(REPLICATED_TTL_SECONDS_MIN + 1)
    Task(collection.collect_now()) if is_vacuum else collection.schedule_rounds()
    cluster.pass_time(REPLICATED_TTL_SECONDS_MIN / 2)
    assert versions(leader) == 3
    has_room = True
    cluster.pass_time(0.5)
    assert versions(leader) == 0


def test_versions_go_after_seconds_while_space_is_short() -> None:
    cluster = SmallCluster()
    leader = cluster.elect(1)
    collection = collector(leader, 10 * TTL_SECONDS)
    collection.schedule_rounds()
    for number in range(3):
        put(cluster, leader, b"%d" % number)
    cluster.pass_time(TTL_SECONDS)
    assert versions(leader) == 2
    collection.hurry(True)
    cluster.pass_time(REPLICATED_TTL_SECONDS_MIN)
    assert versions(leader) == 0
    collection.hurry(False)
    put(cluster, leader, b"again")
    cluster.pass_time(TTL_SECONDS)
    assert versions(leader) == 1


def test_a_round_ends_with_the_engine() -> None:
    cluster, leader = collected()
    put(cluster, leader, b"1")
    put(cluster, leader, b"2")

    positions = []

    def fail(position: bytes, _limit: int) -> None:
        positions.append(position)
        raise StorageError("the engine is closed")

    leader.manager.collect = fail
    cluster.pass_time(3 * TTL_SECONDS)
    assert 1 < positions.count(b"\0") <= 3 * ROUNDS_PER_TTL
    assert versions(leader) == 1


def test_a_round_waits_for_a_long_commit_unless_space_is_short() -> None:
    cluster = SmallCluster()
    leader = cluster.elect(1)
    collection = collector(leader, TTL_SECONDS)
    collection.schedule_rounds()
    for number in range(3):
        put(cluster, leader, b"%d" % number)
    cluster.pass_time(TTL_SECONDS)
    leader.group.amid_timestamp = leader.group.last_timestamp + 1
    cluster.pass_time(TTL_SECONDS)
    assert versions(leader) == 2
    collection.hurry(True)
    cluster.wait_for(lambda: versions(leader) == 0)
