"""A scheduled run outlasts a planned change of the metadata leader, and takes effect once."""

import asyncio
import contextlib

import pytest

from tests.simulation.whole.directed.clients import frozen, with_table
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until

SCHEMA = """
ALTER CLUSTER SET rebalance_interval = 0;
CREATE TABLE effects (step int);
CREATE SEQUENCE attempts;
CREATE PROCEDURE work(commits bool, divisor int) LANGUAGE plpgsql AS $$ BEGIN
    PERFORM nextval('attempts');
    INSERT INTO effects VALUES (1);
    IF commits THEN COMMIT; END IF;
    PERFORM pg_sleep(12);
    INSERT INTO effects VALUES (2 / divisor);
    END $$
"""
SLEEPERS = "SELECT pid FROM pg_stat_activity WHERE application_name = 'schedule job'"


async def start(world):
    cluster = await with_table(world)
    async with cluster.nodes[0].session() as client:
        for text in SCHEMA.split(";", 1):
            await client.execute(text)
    return cluster


@contextlib.asynccontextmanager
async def running(cluster, command: str):
    """Yield the leader, where one run of a command is under way, and another node."""
    leader = await cluster.leader(0)
    other = next(node for node in cluster.nodes if node is not leader)
    await other.query("DELETE FROM effects")
    await other.query("ALTER SEQUENCE attempts RESTART")
    await other.query(f"CREATE SCHEDULE job CRON '1 second' AS {command}")
    try:
        await until(lambda: other.query(SLEEPERS), 10, "run")
        await other.query("ALTER SCHEDULE job DISABLE")
        yield leader, other
    finally:
        await other.query("DROP SCHEDULE IF EXISTS job")


async def hand_over(cluster, target) -> None:
    async def leads() -> bool:
        await cluster.transfer(1, target)
        return await cluster.leader(0) is target

    await until(leads, 10, "new leader")


async def statuses(node, name: str) -> set[str]:
    return {row["status"] for row in await node.query(f"SHOW SCHEDULE HISTORY {name}")}


async def ending(node) -> tuple[set[str], list[int], bool]:
    """Return the run's status and effects, and whether it was begun again."""

    async def ended() -> set[str]:
        return await statuses(node, "job") - {"running"}

    found = await until(ended, 60, "end of the run")
    steps = [step for (step,) in await node.query("TABLE effects ORDER BY 1")]
    return found, steps, (await node.query("SELECT last_value > 1 FROM attempts"))[0][0]


@pytest.mark.sample(1)
@pytest.mark.parametrize(
    ("arguments", "status", "steps"),
    [
        ("false, 1", "succeeded", [1, 2]),
        ("true, 1", "succeeded", [1, 2]),
        ("false, 0", "failed", []),
    ],
)
@simulated(start)
async def test_a_run_goes_on_at_the_former_leader(cluster, arguments, status, steps):
    async with running(cluster, f"CALL work({arguments})") as (_, other):
        await hand_over(cluster, other)
        assert await ending(other) == ({status}, steps, False)


@simulated(start)
async def test_other_schedules_do_not_wait_and_the_lead_may_come_back(cluster):
    async with running(cluster, "CALL work(true, 1)") as (leader, other):
        await hand_over(cluster, other)
        await other.query("CREATE SCHEDULE tick CRON '1 second' AS SELECT 1")
        await until(lambda: statuses(other, "tick"), 3, "run of another schedule")
        await other.query("DROP SCHEDULE tick")
        await hand_over(cluster, leader)
        assert await ending(other) == ({"succeeded"}, [1, 2], False)


@simulated(start)
async def test_drop_schedule_ends_a_run_at_the_former_leader(cluster):
    async with running(cluster, "SELECT pg_sleep(1000)") as (_, other):
        await hand_over(cluster, other)
        await other.query("DROP SCHEDULE job")
        await asyncio.sleep(2)
        assert not await other.query(SLEEPERS)


@simulated(start)
async def test_a_run_begins_again_if_the_former_leader_loses_its_epoch(cluster):
    async with running(cluster, "CALL work(false, 1)") as (leader, other):
        await hand_over(cluster, other)
        with frozen(leader):
            await asyncio.sleep(10)
        assert await ending(other) == ({"succeeded"}, [1, 2], True)


@pytest.mark.parametrize(
    ("arguments", "status", "steps"),
    [
        ("true, 1", "succeeded", [1, 2]),
        pytest.param("false, 0", "failed", [], marks=pytest.mark.slow),
    ],
)
@simulated(start)
async def test_a_drain_waits_for_a_run(cluster, arguments, status, steps):
    async with running(cluster, f"CALL work({arguments})") as (leader, other):
        await leader.drain()
        leader.start()
        await leader.ready()
        assert await ending(other) == ({status}, steps, False)
