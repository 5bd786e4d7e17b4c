"""Loose leaves are packed at quiet moments, and each node reports what its disk holds."""

import asyncio

import pytest

from nodedb.server import leaf_packer
from nodedb.storage.lmdb_engine import LmdbEngine
from tests.simulation.whole.cluster import READY_SECONDS, Cluster
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import ROOT, until

FILLS = """
    SELECT live_bytes::float8 / greatest(total_bytes, 1) FROM nodedb_internal.relation_space
    WHERE table_name = $1 ORDER BY node_id"""
NODES = "SELECT DISTINCT node_id FROM nodedb_internal.{}"
CONDITIONS = "true", "n BETWEEN 0 AND 5000"
BUSY, PACKED = ROOT / "busy", ROOT / "packed"


async def start(world):
    is_quiet, pack = leaf_packer.LeafPacker._is_quiet, LmdbEngine.pack

    def noted_pack(engine, *arguments):
        if byte_count := pack(engine, *arguments):
            PACKED.write_text(engine.path)
        return byte_count

    leaf_packer.LeafPacker._is_quiet = lambda packer: is_quiet(packer) and not BUSY.exists()
    LmdbEngine.pack = noted_pack
    leaf_packer.CHANGED_LEAVES_MIN, leaf_packer.SPARED_BYTES = 16, 0
    return await Cluster(world, 3).start()


async def load(db, table: str) -> None:
    await db.execute(f"CREATE TABLE {table} (id uuid PRIMARY KEY, note text)")
    for first in range(0, 1200, 100):
        await db.execute(
            f"INSERT INTO {table} SELECT md5(g::text)::uuid, repeat('x', 200)"
            f" FROM generate_series({first}, {first + 99}) g"
        )


@simulated(start)
async def test_each_replica_packs_once_it_is_quiet(cluster):
    async def is_packed():
        return [row[0] > 0.82 for row in await db.fetch(FILLS, "t")] == [True] * 3

    async with cluster.nodes[0].session() as db:
        BUSY.touch()
        await load(db, "t")
        await asyncio.sleep(2 * leaf_packer.LOOK_SECONDS)
        assert [0.5 < row[0] < 0.76 for row in await db.fetch(FILLS, "t")] == [True] * 3
        BUSY.unlink()
        await until(is_packed, READY_SECONDS, "packed leaves")
        assert await db.fetchval("SELECT count(*) FROM t") == 1200


@simulated(start)
async def test_a_node_that_loses_power_amid_packing_is_left_out_and_loses_no_row(cluster):
    async def is_whole():
        return {row["status"] for row in await other.query("CHECK CLUSTER REPLICAS")} == {"ok"}

    async with cluster.nodes[0].session() as db:
        BUSY.touch()
        await load(db, "u")
    PACKED.unlink(missing_ok=True)
    BUSY.unlink()
    path = await until(lambda: PACKED.exists() and PACKED.read_text(), READY_SECONDS, "packing")
    (victim,) = (node for node in cluster.nodes if path.startswith(str(node.store)))
    other = next(node for node in cluster.nodes if node is not victim)
    victim.lose_power()
    await asyncio.sleep(5)
    for view in ("relation_space", "store_space"):
        assert len(await other.query(NODES.format(view))) == 2
    victim.start()
    await victim.ready()
    await until(is_whole, READY_SECONDS, "equal replicas")
    assert len(await victim.query("SELECT id FROM u")) == 1200


@pytest.mark.parametrize("distribution", ["home", "hash"])
@simulated(start)
async def test_every_snapshot_finds_its_rows_among_tombstones(cluster, distribution):
    async def counts(db):
        return [await db.fetchval(f"SELECT count(*) FROM jobs WHERE {each}") for each in CONDITIONS]

    insert = "INSERT INTO jobs SELECT md5(g::text)::uuid, g FROM generate_series($1::int, $2) g"
    async with cluster.nodes[0].session() as db, cluster.nodes[1].session() as older:
        await db.execute(
            f"CREATE TABLE jobs (id uuid PRIMARY KEY, n int) WITH (distribution = '{distribution}')"
        )
        await db.execute("CREATE INDEX ON jobs (n)")
        await db.execute(insert, 1, 2000)
        await older.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
        assert await counts(older) == [2000, 2000]
        await db.execute("DELETE FROM jobs WHERE n % 100 > 0")
        for _ in range(3):  # The third scan is served by the row cache.
            assert await counts(db) == [20, 20]
        await db.execute(insert, 101, 150)
        assert await counts(db) == [70, 70]
        assert await counts(older) == [2000, 2000]
        await older.execute("COMMIT")
        await db.execute("DROP TABLE jobs")
