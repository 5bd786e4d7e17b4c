"""Snapshots that are older than a rewrite, on three nodes (ADR 0162)."""

import asyncio

import pytest

from nodedb.server.cron import side_storages
from tests.simulation.whole.cluster import READY_SECONDS
from tests.simulation.whole.directed import fills
from tests.simulation.whole.directed.clients import outcome
from tests.simulation.whole.directed.fills import ROWS, held, with_table
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until

OLD = "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1"
NO_KEY, ALL = "ALTER TABLE t DROP CONSTRAINT t_pkey", f"SELECT {ROWS}"
LAYOUTS = pytest.mark.parametrize(
    "layout", ["distribution = 'home'", "distribution = 'hash'", "distribution = 'replicated'"]
)


async def start(world, size=3, snapshot_age="60s"):
    side_storages.REWRITTEN_SECONDS, side_storages.ROUND_SECONDS = 1, 0.5
    return await fills.start(world, size, snapshot_age, kept_seconds=600)


async def start_impatient(world):
    return await start(world, 1, "2s")


@LAYOUTS
@simulated(start)
async def test_a_snapshot_from_amid_a_fill_keeps_its_rows_at_every_node(cluster, layout):
    db = await with_table(cluster, layout)
    async with cluster.nodes[1].session() as old, cluster.nodes[2].session() as importer:
        async with held(cluster, NO_KEY):
            await old.execute(OLD)
            await db.execute("DELETE FROM t WHERE id > 1")
        await db.execute("ALTER TABLE t DROP id, ADD PRIMARY KEY (v)")
        await asyncio.sleep(2)
        name = await old.fetchval("SELECT pg_export_snapshot()")
        await importer.execute(OLD.replace("SELECT 1", f"SET TRANSACTION SNAPSHOT '{name}'"))
        for reader in (old, importer):
            assert await outcome(reader, "TABLE t") == ALL
            assert await reader.fetchval("SELECT body FROM t WHERE v = 7") == "7"
            assert await reader.fetchval("SELECT sum(v) FROM t WHERE v < 4") == 6


@LAYOUTS
@pytest.mark.parametrize("is_written", [False, True])
@simulated(start)
async def test_a_block_keeps_its_snapshot_past_its_own_change(cluster, layout, is_written):
    db = await with_table(cluster, layout)
    async with cluster.nodes[1].session() as old:
        await old.execute(OLD)
        await db.execute(f"DELETE FROM t WHERE id = 1 AND {is_written}")
        await old.execute(NO_KEY)
        assert await outcome(old, "TABLE t") == ALL
        assert await outcome(old, "DELETE FROM t") == ("40001" if is_written else f"DELETE {ROWS}")


@pytest.mark.parametrize("then", ["distribution = 'hash'", "distribute_by = 'v'"])
@simulated(start)
async def test_the_past_has_its_nulls_after_a_change_of_distribution_too(cluster, then):
    db = await with_table(cluster)
    await db.execute("UPDATE t SET body = NULL WHERE id = 1; ALTER TABLE t ALTER v SET NOT NULL")
    moment = await db.fetchval("SELECT clock_timestamp()::text FROM pg_sleep(0.5)")
    await asyncio.sleep(0.5)
    await db.execute("UPDATE t SET body = ''; ALTER TABLE t ALTER body SET NOT NULL")
    await db.execute(f"ALTER TABLE t SET ({then})")
    query = f"SELECT id FROM t AS OF SYSTEM TIME '{moment}' WHERE body IS NULL"
    assert await outcome(db, query) == await outcome(db, f"{query} AND id = 1") == "SELECT 1"


@simulated(start)
async def test_the_past_has_its_nulls_and_is_refused_after_a_rewrite(cluster):
    db = await with_table(cluster)
    await db.execute("UPDATE t SET v = NULL WHERE id = 1")
    moment = await db.fetchval("SELECT clock_timestamp()::text FROM pg_sleep(0.5)")
    await asyncio.sleep(0.5)
    await db.execute("UPDATE t SET v = id; ALTER TABLE t ALTER v SET NOT NULL")
    query = f"SELECT v + 1 FROM t AS OF SYSTEM TIME '{moment}' WHERE v IS NULL"
    assert await outcome(db, query) == "SELECT 1"
    await db.execute(NO_KEY)
    assert await outcome(db, query) == "55000"


@simulated(start_impatient)
async def test_a_snapshot_that_outlives_the_former_storage_is_refused(cluster):
    db = await with_table(cluster)
    async with cluster.nodes[0].session() as old:
        await old.execute(OLD)
        await db.execute(NO_KEY)

        async def is_refused():
            found = await outcome(old, "TABLE t")
            assert found in (ALL, "40001", "72000")
            return found != ALL

        assert not await is_refused()
        await until(is_refused, READY_SECONDS, "a cleared storage")


@pytest.mark.parametrize(
    ("text", "expected"),
    [("TRUNCATE t", "SELECT 0"), (NO_KEY, ALL), (f"BEGIN; {NO_KEY}; COMMIT", ALL)],
)
@simulated(start)
async def test_a_rewrite_leaves_a_snapshot_its_rows_and_truncate_does_not(cluster, text, expected):
    db = await with_table(cluster)
    async with cluster.nodes[1].session() as old:
        await old.execute(OLD)
        await db.execute(text)
        assert await outcome(old, "TABLE t") == expected
        await old.execute(f"ROLLBACK; {OLD}")
        assert await outcome(old, "TABLE t") == expected
