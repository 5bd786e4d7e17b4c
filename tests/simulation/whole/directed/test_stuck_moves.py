"""A move that stays held up is withdrawn, unless an operator has named its vshards."""

import asyncio

import pytest

from cluster.rebalance.plan import Plan
from nodedb.session.statements.admin import rebalancing
from tests.simulation.whole.cluster import Cluster
from tests.simulation.whole.directed import fills
from tests.simulation.whole.directed.test_giving_way import NEXT_JOB, PLACE, move, soon
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import ROOT

GIVE_UP_SECONDS = 4.0
CHOICE = ROOT / "choice"
GIVEN_UP = "SELECT count(*) FROM [SHOW EVENTS] WHERE kind = 'move given up'"


def chosen(step):
    """Return the home and its group, if that step of the rebalancer is to move it."""
    name, *numbers = CHOICE.read_text().split() if CHOICE.exists() else [""]
    return [tuple(map(int, numbers))] if name == step else []


async def start(world):
    def plan(_loads, _leaders, _cpu, moving_count, *_, **_options):
        return Plan((), (), sum(group for _, group in chosen("split") if not moving_count))

    def dealing(step, usual):
        return lambda *given: {g % 3 + 1: (home,) for home, g in chosen(step)} or usual(*given)

    rebalancing.GIVE_UP_SECONDS, rebalancing.plan = GIVE_UP_SECONDS, plan
    rebalancing.half = lambda _: (int(CHOICE.read_text().split()[1]),)
    rebalancing.spread = dealing("spread", rebalancing.spread)
    rebalancing.rehoused = dealing("rehouse", rebalancing.rehoused)
    return await Cluster(world, 3).start()


@pytest.mark.sample(1)
@pytest.mark.parametrize("step", ["split", "spread", "rehouse"])
@simulated(start)
async def test_the_rebalancer_withdraws_a_stuck_move_and_does_not_repeat_it(cluster, step):
    async with cluster.nodes[0].session() as db:
        await db.execute(f"CREATE DATABASE {step}")
        worker = await cluster.nodes[0].connect(database=step)
        await worker.execute("CREATE TABLE t AS SELECT 1 AS id")
        home, source = await worker.fetchrow(PLACE, "t")
        count = await db.fetchval(GIVEN_UP)
        async with worker.transaction():
            await worker.execute(NEXT_JOB)
            CHOICE.write_text(f"{step} {home} {source}")
            await db.execute("ALTER CLUSTER SET rebalance_interval = 1")
            await soon(db, f"{GIVEN_UP} HAVING count(*) > {count}")
            await asyncio.sleep(2.5)  # Further rounds, in virtual time.
            CHOICE.unlink()
            await db.execute("ALTER CLUSTER RESET rebalance_interval")
            assert not await db.fetch("SHOW MIGRATIONS")
        await worker.close()


@simulated(start)
async def test_the_next_leader_withdraws_a_split_but_no_named_move(cluster):
    db = await fills.with_table(cluster)
    home, source = await db.fetchrow(PLACE, "t")
    CHOICE.write_text(f"statement {home} {source}")
    await cluster.transfer(0, cluster.nodes[0])
    async with cluster.nodes[0].session() as worker, worker.transaction():
        await worker.execute(NEXT_JOB)
        await db.execute(f"ALTER GROUP {source} SPLIT")
        await cluster.transfer(0, cluster.nodes[1])
        assert await db.fetch("SHOW MIGRATIONS")
        await soon(db, "SHOW MIGRATIONS", is_empty=True)
        await move(db)
        await asyncio.sleep(3 * GIVE_UP_SECONDS)
        assert tuple(await db.fetchrow(PLACE, "t")) == (home, source)
    await soon(db, "SHOW MIGRATIONS", is_empty=True)
    assert tuple(await db.fetchrow(PLACE, "t")) != (home, source)
