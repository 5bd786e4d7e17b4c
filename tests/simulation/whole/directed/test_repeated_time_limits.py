"""A statement that is run again after a lost leader or lease has only the rest of its time."""

import asyncio
import contextlib

import pytest

from tests.simulation.whole.directed.clients import cut_off, outcome, roles, taking, with_table
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until

LIMIT_SECONDS = 8
LATE_SECONDS = 0.1
SLOW = "SELECT pg_sleep(60) FROM t"


@contextlib.asynccontextmanager
async def limited(node):
    """Yield a session with a limit, and check afterwards that a new statement has all of it."""
    async with node.session(server_settings={"statement_timeout": f"{LIMIT_SECONDS}s"}) as client:
        await client.execute("TABLE t")
        yield client
        await node.ready()
        assert await outcome(client, f"SELECT pg_sleep({LIMIT_SECONDS - 1})") == "SELECT 1"


def on_time(node):
    return taking(node.world, LIMIT_SECONDS - LATE_SECONDS, LIMIT_SECONDS + LATE_SECONDS)


@pytest.mark.parametrize(
    "write",
    [
        ("UPDATE t SET v = v * 2 WHERE id = $1", 1),
        ("UPDATE t SET v = 1 WHERE id > $1 AND pg_sleep(0) IS NOT NULL", 0),
    ],
    ids=["fast path", "general path"],
)
@simulated(with_table)
async def test_a_commit_that_a_deposed_leader_has_lost(cluster, write):
    leader, _, other = await roles(cluster)
    async with limited(leader) as client, other.session() as holder:
        for _ in range(5):
            await client.execute(*write)
        with on_time(leader):
            with cut_off(cluster, leader):
                repeated = asyncio.create_task(outcome(client, *write))
                await holder.execute("BEGIN; UPDATE t SET v = 1 WHERE id = 1")
            assert await repeated == "57014"


@pytest.mark.parametrize(("cut_seconds", "expected"), [(6, "57014"), (60, "57P03")])
@simulated(with_table)
async def test_a_gateway_that_has_lost_its_executor_and_its_lease(cluster, cut_seconds, expected):
    *_, gateway = await roles(cluster)
    async with limited(gateway) as client:
        with on_time(gateway):
            with cut_off(cluster, gateway):
                repeated = asyncio.create_task(outcome(client, SLOW))
                await asyncio.wait([repeated], timeout=cut_seconds)
            assert await repeated == expected


@pytest.mark.parametrize("is_prepared", [False, True])
@simulated(with_table)
async def test_the_wait_for_a_lease_counts(cluster, is_prepared):
    *_, gateway = await roles(cluster)
    statement = ("SELECT pg_sleep($1) FROM t", 60) if is_prepared else (SLOW,)
    async with limited(gateway) as client:

        async def has_no_lease():
            return await outcome(client, "TABLE t") == "57P03"

        await client.execute("SELECT pg_sleep($1) FROM t", 0)
        with contextlib.ExitStack() as cut:
            cut.enter_context(cut_off(cluster, gateway))
            await until(has_no_lease, 60, "end of the lease")
            with on_time(gateway):
                waiting = asyncio.create_task(outcome(client, *statement))
                await asyncio.wait([waiting], timeout=1)
                cut.close()
                assert await waiting == "57014"
