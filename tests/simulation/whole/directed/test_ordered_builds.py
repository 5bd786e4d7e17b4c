"""A cluster fills an index in the index's order, beside writers and changing leaders."""

import asyncio
from random import Random

import pytest

from nodedb.derived.fill import snapshot
from nodedb.derived.fill.load import StorageLoad
from nodedb.derived.index_build.stretch import TableStretch
from tests.simulation.whole.cluster import READY_SECONDS, Cluster
from tests.simulation.whole.directed.clients import outcome, repeating
from tests.simulation.whole.launcher import simulate
from tests.simulation.whole.miniatures import shrink
from tests.simulation.whole.world import ROOT, until

ROWS = 400
SEED = 1
LAYOUTS = ("distribution = 'home'", "distribution = 'hash'", "distribute_by = 'tenant'")
HOLD, HELD = ROOT / "hold", ROOT / "held"


def hold_sorted_batches(is_loaded):
    """Have a build stop when it has read and sorted a stretch, for as long as ``HOLD`` exists."""
    in_order, finish = TableStretch._in_index_order, StorageLoad.finish

    async def hold(batches):
        while HOLD.exists():
            HELD.touch()
            await batches.manager.pause(0.01)

    async def held_stretch(stretch, take):
        async def held_take(places):
            await hold(stretch._batches)
            await take(places)

        await in_order(stretch, held_take)

    async def held_load(load, source):
        await hold(load._batches)
        await finish(load, source)

    if is_loaded:
        StorageLoad.finish = held_load
    else:
        TableStretch._in_index_order, snapshot.SMALL_BYTES = held_stretch, 1 << 30


async def held_build(connection, text):
    async def is_held():
        return HELD.exists()

    HELD.unlink(missing_ok=True)
    HOLD.touch()
    build = asyncio.create_task(outcome(connection, text))
    await until(is_held, READY_SECONDS, "sorted stretch")
    return build


async def build_beside_writers(world, layout, is_loaded):
    shrink("changes")
    hold_sorted_batches(is_loaded)
    cluster, chance = await Cluster(world, 3).start(), Random(SEED)
    builder, writer, holder = [await node.connect() for node in cluster.nodes]
    await builder.execute(
        f"CREATE TABLE t (tenant int, id int, v int, PRIMARY KEY (tenant, id)) WITH ({layout});"
        f"INSERT INTO t SELECT g % 5, g, g * 37 % 401 FROM generate_series(1, {ROWS}) g"
    )

    # A duplicate that comes after the stretch was read is found.
    build = await held_build(builder, "CREATE UNIQUE INDEX ON t (v)")
    await writer.execute("INSERT INTO t SELECT 9, 0, v FROM t WHERE id = 399")
    HOLD.unlink()
    assert await build == "23505"
    await writer.execute("DELETE FROM t WHERE id = 0")

    async def change(connection):
        number = chance.randrange(ROWS)
        where = f"tenant = {number % 5} AND id = {number}"
        await outcome(connection, f"UPDATE t SET v = v + 1000 WHERE {where}")
        await asyncio.sleep(0.02)

    for turn, kind in enumerate(("UNIQUE", "")):
        build = await held_build(builder, f"CREATE {kind} INDEX ON t (v)")
        await writer.execute(
            f"DELETE FROM t WHERE id % 50 = {turn}; UPDATE t SET v = NULL WHERE id = 204 + {turn};"
            f"UPDATE t SET id = -id WHERE id % 50 = 10 + {turn}"
        )
        await holder.execute("BEGIN; UPDATE t SET v = -v WHERE id = 399")
        async with repeating([await cluster.nodes[1].connect()], change):
            HOLD.unlink()
            assert not (await asyncio.wait([build], timeout=0.2))[0], "it waits for the holder"
            await holder.execute("COMMIT")
            [(_, group_id, *_)] = await writer.fetch("SHOW ROUTING FOR TABLE t KEY (4, 399)")
            leader = await cluster.leader(group_id)
            await cluster.transfer(group_id, next(n for n in cluster.nodes if n is not leader))
            assert await build == "CREATE INDEX"
    checked = await builder.fetch("CHECK CLUSTER")
    assert "compared 2 indexes with tables" in [row["detail"] for row in checked], checked
    assert {row["status"] for row in checked} == {"ok"}, checked


@pytest.mark.sample(1)
@pytest.mark.parametrize("layout", LAYOUTS)
@pytest.mark.parametrize("is_loaded", [True, False], ids=["fill", "backfill"])
def test_rows_that_change_after_the_sort_get_their_newest_entries(layout, is_loaded):
    simulate(build_beside_writers, layout, is_loaded, seed=SEED)
