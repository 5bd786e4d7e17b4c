"""Nodes whose disks take milliseconds for a flush, as network disks do."""

import asyncio
import contextlib
from itertools import count

import pytest

from tests.histories.clients import FAILURES
from tests.simulation.whole.cluster import Cluster
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until

FLUSH_SECONDS = 0.003
FREE_SECONDS = 1e-6
WRITERS = 16
ADD = "UPDATE t SET n = n + 1 WHERE id = $1"
BLOCKED, FLUSHES = "nodedb_log_flush_blocked_seconds_total", "nodedb_log_flushes_total"


async def both_shapes(world):
    """Return a standalone node and a cluster, by their sizes."""
    world.slack_seconds = world.network.delay_seconds / 4
    shapes = {size: await Cluster(world, size, name=f"of{size}-").start() for size in (1, 3)}
    for cluster in shapes.values():
        await cluster.nodes[0].query("CREATE TABLE t (id int PRIMARY KEY, n int)")
        await cluster.nodes[0].query(f"INSERT INTO t SELECT generate_series(0, {WRITERS}), 0")
    return shapes


def set_flush_seconds(cluster, seconds):
    for node in cluster.nodes:
        node.change(sync_seconds=seconds)


async def commit_seconds(cluster, writer_count, commit_count):
    """Return how long a commit takes on average, among writers at all nodes."""
    world, nodes = cluster.world, cluster.nodes

    async def write(key):
        async with nodes[key % len(nodes)].session() as client:
            for _ in range(5):
                await client.execute(ADD, key)
            began = world.now
            for _ in range(commit_count):
                await client.execute(ADD, key)
            return (world.now - began) / commit_count

    return sum(await asyncio.gather(*map(write, range(writer_count)))) / writer_count


async def flushes_in_a_row(cluster, writer_count, commit_count):
    set_flush_seconds(cluster, FREE_SECONDS)
    without_disk = await commit_seconds(cluster, 1, 10)
    set_flush_seconds(cluster, FLUSH_SECONDS)
    seconds = await commit_seconds(cluster, writer_count, commit_count)
    return (seconds - without_disk) / FLUSH_SECONDS


async def terms(cluster):
    rows = [await node.query("SHOW RAFT GROUPS") for node in cluster.nodes]
    return {(row["group_id"], row["term"]) for each in rows for row in each}


async def home_leader(cluster):
    """Return the group that gets the entries of a few writes, and its leader."""

    async def indexes():
        rows = await cluster.nodes[0].query("SHOW RAFT GROUPS")
        return {row["group_id"]: row["commit_index"] for row in rows}

    before = await indexes()
    await commit_seconds(cluster, 1, 10)
    after = await indexes()
    group_id = max(after, key=lambda each: after[each] - before[each])
    return group_id, await cluster.leader(group_id)


@pytest.mark.parametrize("size", [1, 3])
@simulated(both_shapes)
async def test_a_commit_waits_for_one_flush(shapes, size):
    assert 0.9 < await flushes_in_a_row(shapes[size], 1, 100) <= 1.3


@pytest.mark.parametrize(("size", "limit"), [(1, 1.5), (3, 2.3)])
@simulated(both_shapes)
async def test_many_writers_share_flushes_that_leave_the_loop_free(shapes, size, limit):
    cluster = shapes[size]
    assert await flushes_in_a_row(cluster, WRITERS, 30) < limit
    before = [await node.metrics() for node in cluster.nodes]
    await commit_seconds(cluster, WRITERS, 15)
    for node, earlier in zip(cluster.nodes, before, strict=True):
        now = await node.metrics()
        assert now[FLUSHES] - earlier[FLUSHES] >= 20
        assert now[BLOCKED] == earlier[BLOCKED]


@simulated(both_shapes)
async def test_a_fast_disk_returns_to_the_loop_and_a_planted_delay_leaves_it(shapes):
    cluster = shapes[1]
    (node,) = cluster.nodes

    async def blocked_share():
        await commit_seconds(cluster, 1, 5)
        before = await node.metrics()
        await commit_seconds(cluster, 1, 10)
        after, total = await node.metrics(), "nodedb_log_flush_seconds_total"
        return (after[BLOCKED] - before[BLOCKED]) / (after[total] - before[total])

    set_flush_seconds(cluster, 0.0002)
    assert await blocked_share() == pytest.approx(1)
    assert (await node.http("/debug/fault", {"fsync_delay_ms": 3}))[0] == 200
    assert await blocked_share() == 0
    await node.http("/debug/fault", {})
    assert await blocked_share() == pytest.approx(1)


@pytest.mark.parametrize("size", [1, 3])
@simulated(both_shapes)
async def test_equally_slow_disks_delay_no_reader_and_elect_nobody(shapes, size):
    cluster, world = shapes[size], shapes[size].world
    set_flush_seconds(cluster, 0.1)
    await commit_seconds(cluster, 1, 1)
    before, longest = await terms(cluster), 0.0
    set_flush_seconds(cluster, 0.3)
    writing = asyncio.ensure_future(commit_seconds(cluster, 3, 5))
    async with cluster.nodes[-1].session() as reader:
        while not writing.done():
            began = world.now
            await reader.fetchval("SELECT n FROM t WHERE id = $1", WRITERS)
            longest = max(longest, world.now - began)
            await asyncio.sleep(0.05)
    await writing
    assert longest < 0.05
    assert await terms(cluster) == before
    set_flush_seconds(cluster, FLUSH_SECONDS)


@simulated(both_shapes)
async def test_a_leader_that_loses_what_it_has_sent_has_no_amnesia(shapes):
    cluster, world = shapes[3], shapes[3].world
    set_flush_seconds(cluster, FLUSH_SECONDS)
    for attempt in count(1):
        group_id, leader = await home_leader(cluster)
        durable = f'nodedb_log_durable_index{{group="{group_id}"}}'
        follower = next(node for node in cluster.nodes if node is not leader)
        ((value,),) = await leader.query("SELECT n FROM t WHERE id = 0")
        async with leader.session() as client:
            await client.execute(ADD, 0)
            leader.change(stalled_until=world.now + 1)
            writing = asyncio.ensure_future(client.execute(ADD, 0))
            await asyncio.sleep(0.05)
            own, sent = (await leader.metrics())[durable], (await follower.metrics())[durable]
            assert not writing.done()
            leader.lose_power()
            writing.cancel()
        await asyncio.sleep(1)
        leader.start()
        await cluster.ready()

        async def read(leader=leader):
            with contextlib.suppress(*FAILURES):
                return await leader.query("SELECT n FROM t WHERE id = 0")

        found = await until(read, 30, "a read")
        assert "rejoined" not in leader.log()
        if own < sent:  # Otherwise another group's flush had met the stall first.
            assert found == [(value + 2,)]
            break
        assert attempt < 3
    rows = await follower.query("CHECK CLUSTER REPLICAS")
    assert {row["status"] for row in rows} == {"ok"}
