"""Time-outs end what they limit on time, and the statistics show how long statements took."""

import asyncio
import re

import asyncpg
import pytest

from tests.simulation.whole.directed.clients import blocked, outcome, roles, taking, with_table
from tests.simulation.whole.sharing import simulated

LATE_SECONDS = 0.02
UPDATE = "UPDATE t SET v = 2 WHERE id = 1"
KINDS = {
    "row": ("UPDATE t SET v = 1 WHERE id = 1", "UPDATE t SET v = 2 WHERE id = 1"),
    "scan": ("UPDATE t SET v = 1 WHERE id = 1", "UPDATE t SET v = 2"),
    "key": ("INSERT INTO t VALUES (7, 7)", "INSERT INTO t VALUES (7, 8)"),
    "parent": ("DELETE FROM t WHERE id = 1", "INSERT INTO child VALUES (1, 1)"),
    "table": ("LOCK TABLE t", "SELECT * FROM t"),
    "schema": ("SELECT * FROM t", "ALTER TABLE t ADD COLUMN w int"),
    "advisory": ("SELECT pg_advisory_xact_lock(3)", "SELECT pg_advisory_xact_lock(3)"),
    "session advisory": ("SELECT pg_advisory_xact_lock(4)", "SELECT pg_advisory_lock(4)"),
}
LIMITS = {
    "lock_timeout": ("55P03", "canceling statement due to lock timeout"),
    "statement_timeout": ("57014", "canceling statement due to statement timeout"),
}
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
async def test_a_program_may_catch_the_end_of_its_time(nodes, place):
    async with nodes[place].session(server_settings={"statement_timeout": "200"}) as client:
        with pytest.raises(asyncpg.RaiseError, match="due to statement timeout"):
            await client.execute("""
                DO $$ BEGIN PERFORM pg_sleep(30);
                EXCEPTION WHEN query_canceled THEN RAISE '%', sqlerrm; END $$""")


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


@pytest.mark.parametrize("limit", LIMITS)
@pytest.mark.parametrize("kind", KINDS)
@simulated(places)
async def test_a_wait_is_cut_short(nodes, kind, limit):
    """Outside a block, in one, and after a savepoint, to which the block can go back."""
    node, (hold, wait), schema = nodes["alone"], KINDS[kind], f'"{kind} {limit}"'
    login = {"server_settings": {"search_path": schema}}
    async with node.session(**login) as holder, node.session(**login) as waiter:

        async def expect_failure():
            with ending_after(node, 0.04), pytest.raises(asyncpg.PostgresError) as caught:
                await waiter.execute(wait)
            assert (caught.value.sqlstate, caught.value.message) == LIMITS[limit]

        await holder.execute(f"""
            CREATE SCHEMA {schema};
            CREATE TABLE t (id int PRIMARY KEY, v int);
            INSERT INTO t SELECT i, 0 FROM generate_series(1, 5) i;
            CREATE TABLE child (id int PRIMARY KEY, t_id int REFERENCES t)""")
        await holder.execute(f"BEGIN; {hold}")
        await waiter.execute(f"SET {limit} = '40ms'")
        await expect_failure()
        await waiter.execute("BEGIN")
        await expect_failure()
        assert await outcome(waiter, "SELECT 1") == "25P02"
        assert await outcome(waiter, "COMMIT") == "ROLLBACK"
        await waiter.execute("BEGIN; SELECT pg_advisory_xact_lock(8)")
        await waiter.execute("SAVEPOINT a; SELECT pg_advisory_xact_lock(9)")
        await expect_failure()
        # What the savepoint covers is undone at once, as in PostgreSQL; the rest stays.
        left = "SELECT objid, pid FROM pg_locks WHERE objid IN (8, 9) OR NOT granted"
        assert await node.query(left) == [(8, waiter.get_server_pid())]
        await waiter.execute(f"ROLLBACK TO a; SET {limit} = 0")
        await holder.execute("ROLLBACK")
        await waiter.execute(wait)
        await waiter.execute("COMMIT; SELECT pg_advisory_unlock_all()")
        rest = "SELECT FROM pg_locks WHERE pid <> pg_backend_pid() AND locktype <> 'virtualxid'"
        assert await node.query(rest) == []


@everywhere
@pytest.mark.parametrize("update", [(UPDATE,), ("UPDATE t SET v = 2 WHERE id = $1", 1)], ids=len)
@pytest.mark.parametrize("earlier", ["0", "1h"])
@simulated(places)
async def test_a_fast_path_follows_a_new_limit(nodes, place, update, earlier):
    node = nodes[place]
    async with node.session() as holder, node.session() as client:
        await client.execute(f"SET statement_timeout = '{earlier}'")
        for statement in [("BEGIN",), update, ("ROLLBACK",)] * 4:
            await client.execute(*statement)
        await holder.execute(f"BEGIN; {UPDATE}")
        await client.execute("BEGIN; SET statement_timeout = 50")
        with ending_after(node, 0.05):
            assert await outcome(client, *update) == "57014"
        await client.execute("ROLLBACK")
        await client.execute("SET idle_in_transaction_session_timeout = 50")
        await client.execute("BEGIN")
        await asyncio.sleep(0.05 + LATE_SECONDS)
        assert client.is_closed()


@pytest.mark.parametrize("table", ["hashed", "t"])
@simulated(places)
async def test_a_wait_on_the_fast_path_counts_after_it_falls_back(nodes, table):
    """The catalog changes during the wait, and the next in the queue gets the row.

    The statement then stays at the gateway if its table is hashed, and is forwarded otherwise.
    """
    node, update = nodes["gateway"], f"UPDATE {table} SET v = 2 WHERE id = 1"
    await node.query("CREATE TABLE hashed (LIKE t INCLUDING ALL) WITH (distribution = 'hash')")
    await node.query("INSERT INTO hashed TABLE t")
    async with node.session() as first, node.session() as client, node.session() as second:
        await client.execute("SET statement_timeout = '2s'")
        # A session stays while it has used hashed tables more often than homes.
        for text in ["DELETE FROM hashed WHERE id = 0"] * 5 + [update] * 4:
            await client.execute(text)
        await first.execute(f"BEGIN; {update}")
        began = node.world.now
        timed = await blocked(node, client, update)
        queued = await blocked(node, second, f"BEGIN; {update}")
        await node.query("CREATE TABLE unrelated ()")
        await asyncio.sleep(1)
        await first.execute("ROLLBACK")
        ended = [await queued, await timed, node.world.now - began]
    await node.query("DROP TABLE hashed, unrelated")
    assert ended == ["UPDATE 1", "57014", pytest.approx(2, abs=LATE_SECONDS)]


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
