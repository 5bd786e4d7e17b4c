"""Time-outs end what they limit on time, and the statistics show how long statements took."""

import asyncio
import re

import asyncpg
import pytest

from tests.simulation.whole.directed.clients import outcome, roles, taking, with_table
from tests.simulation.whole.sharing import simulated

LATE_SECONDS = 0.02
UPDATE = "UPDATE t SET v = 2 WHERE id = 1"
everywhere = pytest.mark.parametrize("place", ["alone", "leader", "gateway"])


async def places(world):
    leader, _, gateway = await roles(await with_table(world))
    (alone,) = (await with_table(world, 1, name="alone")).nodes
    return {"alone": alone, "leader": leader, "gateway": gateway}


def ending_after(node, seconds):
    return taking(node.world, seconds, seconds + LATE_SECONDS)


@everywhere
@simulated(places)
async def test_a_time_limit_counts_for_each_statement(nodes, place):
    async with nodes[place].session() as client:
        await client.execute("SET statement_timeout = '100ms'")
        await client.execute("SELECT pg_sleep(0.08) FROM t; SELECT pg_sleep(0.08) FROM t")
        with (
            ending_after(nodes[place], 0.1),
            pytest.raises(asyncpg.QueryCanceledError, match="due to statement timeout"),
        ):
            await client.execute("SELECT 1; SELECT pg_sleep(30) FROM t")
        await client.execute("SET statement_timeout = 0")
        await client.execute("SELECT pg_sleep(0.15) FROM t")


@everywhere
@simulated(places)
async def test_the_shorter_limit_ends_a_wait_for_a_row(nodes, place):
    node = nodes[place]
    async with node.session() as holder, node.session() as client:
        await client.execute("SET lock_timeout = '30ms'; SET statement_timeout = '5s'")
        await client.execute("SELECT pg_sleep(0.1)")
        await client.execute(UPDATE)
        await holder.execute(f"BEGIN; {UPDATE}")
        with ending_after(node, 0.03):
            assert await outcome(client, UPDATE) == "55P03"
        await client.execute("SET lock_timeout = '5s'; SET statement_timeout = '30ms'")
        with ending_after(node, 0.03), pytest.raises(asyncpg.QueryCanceledError) as caught:
            await client.execute(UPDATE)
    assert re.fullmatch(r'while updating tuple \(\d+,\d+\) in relation "t"', caught.value.context)


@everywhere
@simulated(places)
async def test_a_transaction_has_one_limit_for_all_its_statements(nodes, place):
    async with nodes[place].session(server_settings={"transaction_timeout": "200"}) as client:
        with ending_after(nodes[place], 0.2):
            await client.execute("BEGIN")
            found = [await outcome(client, "SELECT pg_sleep(0.08) FROM t") for _ in range(3)]
    assert found == ["SELECT 1", "SELECT 1", "25P04"]


@everywhere
@simulated(places)
async def test_an_active_session_is_not_idle(nodes, place):
    async with nodes[place].session() as client:
        await client.execute("SET idle_session_timeout = '100ms'")
        await client.execute("SELECT pg_sleep(0.15) FROM t")
        for _ in range(3):
            await client.fetch("SELECT v FROM t WHERE id = 1")
            await asyncio.sleep(0.08)
        assert not client.is_closed()
        await asyncio.sleep(0.07)
        assert client.is_closed()


@simulated(places)
async def test_the_99th_percentile_leaves_out_the_slowest_of_a_hundred_calls(nodes):
    text = "SELECT pg_sleep($1) AS measured"
    async with nodes["alone"].session() as client:
        for seconds in (0.2, 0.06, *[0] * 98):
            await client.execute(text, seconds)
        p99, longest = await client.fetchrow(
            "SELECT p99_exec_time, max_exec_time FROM pg_stat_statements WHERE query = $1", text
        )
        assert 60 <= p99 <= 1.19 * 61  # It is known to the width of a bucket.
        assert 200 <= longest <= 205
        for _ in range(20):
            await client.fetch("SELECT 4711")  # The fast path records its times by itself.
        quick = "SELECT p99_exec_time FROM pg_stat_statements WHERE query = 'SELECT 4711'"
        assert 0 < await client.fetchval(quick) < 1


@simulated(places)
async def test_an_idle_node_exits_within_a_second_after_sigterm(nodes):
    node = nodes["alone"]
    with taking(node.world, 0, 1):
        await node.drain()
    node.start()
    await node.ready()
