"""A disk that limits its writes slows the heavy writers, and nobody else (ADR 0171)."""

import asyncio
import contextlib
import itertools
from random import Random

import asyncpg
import pytest

from nodedb.kv.replication import log_retention
from nodedb.kv.replication.applier import Applier
from nodedb.kv.replication.replicator import Replicator
from nodedb.txn.coordination.charges import charge_of
from nodedb.txn.manager import TransactionManager
from tests.simulation.whole.cluster import Cluster
from tests.simulation.whole.directed.switches import make_switchable, planted
from tests.simulation.whole.directed.test_replicated_tables import group_of
from tests.simulation.whole.sharing import SEED, simulated
from tests.simulation.whole.world import until

ROW_COUNT = 12_000
BATCH_ROWS = 8
WRITES_PER_SECOND = 150
"""Low, so that few statements overload the disk."""
SCHEMA = (
    "CREATE TABLE large (id int PRIMARY KEY, n int, pad text)",
    "CREATE TABLE small (id int PRIMARY KEY, n int)",
    f"INSERT INTO large SELECT id, 0, repeat('x', 400) FROM generate_series(0, {ROW_COUNT}) id",
    "INSERT INTO small SELECT id, 0 FROM generate_series(0, 9) id",
    "ANALYZE",
)
SCATTERED = "UPDATE large SET n = n + 1 WHERE id = ANY($1::int[])"
ONE_ROW = "UPDATE large SET n = n + 1 WHERE id = $1"
LIMIT = "nodedb_writer_limit_bytes_per_second"
_flush, _commit = Replicator.flush, TransactionManager.commit


def flush_unless_behind(replicator):
    if replicator.applier.is_behind:
        replicator._is_cycle_due = False
    else:
        _flush(replicator)


async def pause_and_commit(manager, transaction, change=None):
    if charge := charge_of(transaction, manager.coordination):
        await manager.replicator.applier.throttle.pause(charge, transaction.interrupts)
    return await _commit(manager, transaction, change)


async def start(world, size=3):
    make_switchable("log_waits", Replicator, "flush", flush_unless_behind)
    make_switchable("pauses_with_locks", TransactionManager, "commit", pause_and_commit)
    make_switchable("commits_at_any_moment", Applier, "may_stand_still", lambda _: True)
    cluster = await Cluster(world, size).start()
    for statement in SCHEMA:
        await cluster.nodes[0].query(statement)
    return cluster


async def start_alone(world):
    return await start(world, 1)


async def total(cluster, metric):
    return sum([(await node.metrics())[metric] for node in cluster.nodes])


async def terms(cluster):
    return [row["term"] for row in await cluster.nodes[0].query("SHOW RAFT GROUPS")]


async def home_leader(cluster):
    return await cluster.leader(await group_of(cluster, "large"))


class Load:
    """Heavy writers, and at each node a reader and a light writer, whose longest wait is kept."""

    def __init__(self, cluster):
        self.cluster, self.world = cluster, cluster.world
        self.is_over = False
        self.longest = 0.0
        self.row_count = 0
        self.chance = Random(SEED)

    async def write_heavily(self, node, place):
        async with node.session() as connection:
            while not self.is_over:
                # No two writers share a row, so that they never wait for each other.
                ids = [
                    at * 4 + place for at in self.chance.sample(range(ROW_COUNT // 4), BATCH_ROWS)
                ]
                if place % 2:
                    await connection.execute(SCATTERED, ids)
                else:
                    await connection.execute(ONE_ROW, ids[0])
                self.row_count += BATCH_ROWS if place % 2 else 1
                await asyncio.sleep(0.01)

    async def work_lightly(self, node, text, number):
        async with node.session() as connection:
            while not self.is_over:
                began = self.world.now
                await connection.execute(text, number)
                self.longest = max(self.longest, self.world.now - began)
                await asyncio.sleep(0.25)


@contextlib.asynccontextmanager
async def overloaded(cluster, limited):
    """Run the load against limited disks; at the end, no update may be lost."""
    load, summing = Load(cluster), "SELECT sum(n) FROM large"
    ((before,),) = await cluster.nodes[0].query(summing)
    await asyncio.sleep(2.5)
    for node in limited:
        node.change(writes_per_second=WRITES_PER_SECOND)
    work = list(map(load.write_heavily, itertools.cycle(cluster.nodes), range(4)))
    for number, node in enumerate(cluster.nodes):
        work.append(load.work_lightly(node, "SELECT n FROM small WHERE id = $1", number))
        work.append(load.work_lightly(node, "UPDATE small SET n = n + 1 WHERE id = $1", number))
    running = asyncio.gather(*work)
    try:
        await until(lambda: total(cluster, LIMIT), 10, "limit on writers")
        yield load
    finally:
        load.is_over = True
        for node in limited:
            node.change(writes_per_second=0.0)
        await running
    assert await cluster.nodes[0].query(summing) == [(before + load.row_count,)]

    async def is_lifted():
        return not await total(cluster, LIMIT)

    await until(is_lifted, 3, "end of the limit")


async def check_pace(cluster, limited, seconds):
    before, full_count = await terms(cluster), await total(cluster, "nodedb_engine_full_total")
    async with overloaded(cluster, limited) as load:
        await asyncio.sleep(seconds)
        row_count = load.row_count
        await asyncio.sleep(6)
        rate = (load.row_count - row_count) / 6
        measured = (await limited[0].metrics())["nodedb_disk_writes_per_second"]
    cluster.world.note(f"longest wait {load.longest:.3f} s, {rate:.0f} rows a second")
    assert load.longest < 1
    assert measured == pytest.approx(WRITES_PER_SECOND, rel=0.1)
    assert WRITES_PER_SECOND / 5 < rate < 3 * WRITES_PER_SECOND
    assert await total(cluster, "nodedb_engine_full_total") == full_count
    assert await terms(cluster) == before


@simulated(start)
async def test_equally_limited_disks_slow_only_heavy_writers(cluster):
    await check_pace(cluster, cluster.nodes, 14)


@simulated(start)
async def test_a_followers_disk_slows_the_writers_at_its_leader(cluster):
    leader = await home_leader(cluster)
    paused = (await leader.metrics())["nodedb_throttled_seconds_total"]
    await check_pace(cluster, [next(n for n in cluster.nodes if n is not leader)], 8)
    assert (await leader.metrics())["nodedb_throttled_seconds_total"] > paused + 10


@simulated(start_alone)
async def test_a_standalone_node_slows_only_heavy_writers(cluster):
    await check_pace(cluster, cluster.nodes, 20)


@pytest.mark.canary
@pytest.mark.parametrize("canary", ["none", "log_waits", "commits_at_any_moment"])
@simulated(start_alone)
async def test_neither_the_log_nor_a_checkpoint_waits_for_a_long_commit(cluster, canary):
    with planted(canary):
        async with overloaded(cluster, cluster.nodes) as load:
            await asyncio.sleep(4)
            await cluster.nodes[0].query("CHECKPOINT")
    assert (load.longest >= 1) == (canary != "none")


PAUSING = "SELECT FROM pg_stat_activity WHERE wait_event = 'CheckpointWriteDelay' AND pid = $1"
HEAVY = "UPDATE large SET pad = pad WHERE id < 100; UPDATE small SET n = n + 1 WHERE id = 9"


@pytest.mark.canary
@pytest.mark.parametrize("canary", ["none", "pauses_with_locks"])
@simulated(start_alone)
async def test_a_pause_holds_no_lock_and_a_cancel_ends_it_without_an_error(cluster, canary):
    (node,) = cluster.nodes
    async with overloaded(cluster, [node]), node.session() as heavy, node.session() as other:
        await asyncio.sleep(2)
        with planted(canary):
            pid, writing = heavy.get_server_pid(), asyncio.ensure_future(heavy.execute(HEAVY))
            await until(lambda: other.fetch(PAUSING, pid), 2, "pause")
            is_free = await other.fetch("SELECT FROM small WHERE id = 9 FOR UPDATE SKIP LOCKED")
            await other.execute("SELECT pg_cancel_backend($1)", pid)
            assert await asyncio.wait_for(writing, 0.5) == "UPDATE 1"
        assert await heavy.fetchval("SELECT count(*) FROM small") == 10
    assert bool(is_free) == (canary == "none")


@simulated(start)
async def test_a_pause_ends_with_the_statement_timeout_at_any_node(cluster):
    world, limits = cluster.world, {"statement_timeout": "300ms"}
    widen = "UPDATE small SET n = n + 1 WHERE id >= $1"  # 42 kB, above any limit that it meets.
    await cluster.nodes[0].query("ALTER TABLE small ADD pad text")
    await cluster.nodes[0].query(
        "UPDATE small SET pad = $1 WHERE id >= 4", Random(SEED).randbytes(3500).hex()
    )
    async with overloaded(cluster, cluster.nodes):
        await asyncio.sleep(3)
        for node in cluster.nodes:
            async with node.session(server_settings=limits) as connection:
                waits = []
                for _ in range(4):
                    began = world.now
                    assert await connection.execute(widen, 4) == "UPDATE 6"
                    waits.append(world.now - began)
                assert 0.25 < max(waits) < 0.5
                with pytest.raises(asyncpg.QueryCanceledError):
                    await connection.execute("SELECT pg_sleep(1)")


async def start_with_short_logs(world):
    log_retention.KEPT_ENTRIES = 10
    return await start(world)


@simulated(start_with_short_logs)
async def test_a_replica_moves_between_overloaded_disks(cluster):
    """It is sent, installed and removed by commits for which the loop stands still."""

    def is_logged(text):
        return lambda: any(text in node.log() for node in cluster.nodes)

    async with overloaded(cluster, cluster.nodes[:]) as load:
        await asyncio.sleep(3)
        added = cluster.add_node()
        added.start()
        added.change(writes_per_second=WRITES_PER_SECOND)
        await until(is_logged("installed the snapshot"), 60, "snapshot")
        await until(is_logged("removed the replica"), 40, "removal")
        await added.ready()
    assert load.longest < 1
