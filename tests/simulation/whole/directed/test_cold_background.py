"""Anything may change while background work waits for the disk (PROTOCOL rule 188)."""

import asyncio
import contextlib
import sys

from nodedb.kv.replication import log_retention
from nodedb.storage.cold.fetch import PageFetch
from tests.simulation.whole.cluster import READY_SECONDS, Cluster
from tests.simulation.whole.faults import make_cold
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import ROOT, until

ROW_COUNT = 300
READ_SECONDS = 0.01
WAITED = ROOT / "waited"
FILL = "INSERT INTO {} SELECT g, 0, repeat('x', 300) FROM generate_series(1, $1::int) g"


async def start(world):
    wait = PageFetch.wait

    async def noted_wait(fetch, **options):
        frame = sys._getframe(1)
        while frame.f_globals["__name__"].startswith("nodedb.storage.cold"):
            frame = frame.f_back
        (WAITED / frame.f_globals["__name__"].rpartition(".")[2]).touch()
        await wait(fetch, **options)

    WAITED.mkdir()
    log_retention.KEPT_ENTRIES = 10
    PageFetch.wait = noted_wait
    return await Cluster(world, 3, "--gc-ttl-seconds", "10").start()


@contextlib.asynccontextmanager
async def cold_table(cluster, name: str, *modules: str):
    """Make a table and all pages cold. Some modules have to wait in the block."""
    first = cluster.nodes[0]
    await first.query(f"CREATE TABLE {name} (id int PRIMARY KEY, n int, pad text)")
    await first.query(FILL.format(name), ROW_COUNT)
    for module in modules:
        (WAITED / module).unlink(missing_ok=True)
    for node in cluster.nodes:
        make_cold(node, 1.0, READ_SECONDS)
    yield
    for node in cluster.nodes:
        make_cold(node, 0.0, READ_SECONDS)
    assert [module for module in modules if not (WAITED / module).exists()] == []


@contextlib.asynccontextmanager
async def writing(node, table: str):
    """Raise rows during a block, and require afterwards that no raise is lost."""
    count, is_over = 0, False

    async def write():
        nonlocal count
        async with node.session() as db:
            while not is_over:
                await db.execute(
                    f"UPDATE {table} SET n = n + 1 WHERE id = $1", count * 37 % ROW_COUNT + 1
                )
                count += 1

    task = asyncio.ensure_future(write())
    yield
    is_over = True
    await task
    found = await node.query(f"SELECT count(*), sum(n) FROM {table}")
    assert tuple(found[0]) == (ROW_COUNT, count)


async def statuses(node) -> set[str]:
    return {row["status"] for row in await node.query("CHECK CLUSTER REPLICAS")}


@simulated(start)
async def test_rounds_and_vacuums_overtake_each_other_and_spare_a_snapshot(cluster):
    async def is_collected():
        found = [await node.metrics() for node in cluster.nodes]
        return all(each["nodedb_group_versions"] == each["nodedb_group_keys"] for each in found)

    first, second, third = cluster.nodes
    async with cold_table(cluster, "kept", "garbage_pages"), second.session() as older:
        await first.query("CREATE TABLE dropped AS TABLE kept")
        await first.query("UPDATE kept SET n = 1")
        await older.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
        assert await older.fetchval("SELECT sum(n) FROM kept") == ROW_COUNT
        await first.query("DELETE FROM kept WHERE id % 2 = 0")
        await first.query("DROP TABLE dropped")
        await asyncio.sleep(12)
        await asyncio.gather(first.query("VACUUM"), third.query("VACUUM FULL"))
        assert await older.fetchval("SELECT sum(n) FROM kept") == ROW_COUNT
        await older.execute("COMMIT")
        await until(is_collected, READY_SECONDS, "end of collection")
    assert await statuses(first) == {"ok"}


@simulated(start)
async def test_a_check_compares_every_replica_beside_a_writer(cluster):
    async with cold_table(cluster, "checked", "stretches"), writing(cluster.nodes[1], "checked"):
        assert await statuses(cluster.nodes[0]) == {"ok"}


@simulated(start)
async def test_a_move_loses_no_write(cluster):
    first = cluster.nodes[0]
    async with cold_table(cluster, "moved", "copies"), writing(cluster.nodes[1], "moved"):
        homes = "SELECT vshard_id, group_id FROM [SHOW ROUTING] WHERE home IS NOT NULL"
        ((vshard, source),) = await first.query(homes)
        target = min({*await cluster.leaders()} - {0, source})
        await first.query(f"ALTER CLUSTER MOVE VSHARDS {vshard} TO GROUP {target}")

        async def has_moved():
            return (await first.query(homes))[0]["group_id"] == target

        await until(has_moved, READY_SECONDS, "end of the move")


@simulated(start)
async def test_a_new_node_gets_its_snapshots_beside_a_writer(cluster):
    async with cold_table(cluster, "sent", "snapshot_source"), writing(cluster.nodes[1], "sent"):
        await asyncio.sleep(10)
        added = cluster.add_node()
        added.start()
        await added.ready()
        await until(lambda: "installed the snapshot" in added.log(), READY_SECONDS, "snapshot")
