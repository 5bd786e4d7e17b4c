"""A change of distribution ends although its table is never free, and fails no client."""

import asyncio
from random import Random

import pytest

from tests.simulation.whole.cluster import Cluster
from tests.simulation.whole.directed.clients import outcome, repeating, taking
from tests.simulation.whole.sharing import simulated

CHANGES = (
    "ALTER TABLE shared SET (distribution = 'replicated')",
    "ALTER TABLE parent SET (distribute_by = 'tenant')",
    "ALTER TABLE child SET (distribute_by = 'tenant')",
)
READ = "SELECT FROM shared, parent, child LIMIT 1"


async def start(world):
    return await Cluster(world).start()


async def with_tables(cluster):
    db = await cluster.nodes[0].connect()
    await db.execute(
        "DROP TABLE IF EXISTS shared, parent, child; CREATE TABLE shared (id int PRIMARY KEY);"
        "CREATE TABLE parent (id int PRIMARY KEY, tenant int NOT NULL, n int);"
        "CREATE TABLE child (id serial PRIMARY KEY, tenant int NOT NULL,"
        " parent int REFERENCES parent, shared int REFERENCES shared);"
        "INSERT INTO shared VALUES (1);"
        "INSERT INTO parent SELECT g, g, 0 FROM generate_series(1, 4) g"
    )
    return db


@pytest.mark.parametrize("block_seconds", [pytest.param(0.1, marks=pytest.mark.slow), 2.0])
@simulated(start)
async def test_changes_end_amid_overlapping_blocks(cluster, block_seconds):
    async def work(connection):
        key = chance.randint(1, 4)
        texts = (
            "TABLE shared",
            f"SELECT FROM child WHERE id = {key}",
            f"UPDATE parent SET n = n + 1 WHERE id = {key}",
            f"INSERT INTO child VALUES (DEFAULT, {key}, {key}, 1)",
        )
        async with connection.transaction():
            for text in chance.sample(texts, len(texts)):
                await connection.execute(text)
                await asyncio.sleep(chance.uniform(0.5, 1.5) * block_seconds / len(texts))

    db, chance = await with_tables(cluster), Random(cluster.world.seed)
    async with repeating([await node.connect() for node in cluster.nodes * 2], work):
        for change in CHANGES:
            await asyncio.sleep(block_seconds)
            await db.execute(change, timeout=3 + 12 * block_seconds)
    assert await db.fetchval("SELECT sum(n) = (SELECT count(*) FROM child) FROM parent")


@pytest.mark.parametrize("change", CHANGES[:2])
@simulated(start)
async def test_one_long_transaction_does_not_lengthen_the_stalls(cluster, change):
    async def read(connection):
        with taking(cluster.world, 0, 0.7):
            await connection.execute(READ)
        await asyncio.sleep(0.2)

    db = await with_tables(cluster)
    async with cluster.nodes[1].session() as holder:
        await holder.execute(f"BEGIN; {READ}")
        await db.execute("SET lock_timeout = '2s'")
        async with repeating([await cluster.nodes[2].connect()], read):
            assert await outcome(db, change) == "55P03"
