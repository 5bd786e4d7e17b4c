"""Stale reads use the fast path and compiled plans, with a closed timestamp as their grant."""

import asyncio
import contextlib

import pytest

from nodedb.pgwire.forwarding.local_reads import StaleBatches
from nodedb.server.member.reads.follower_reads import INTEREST_SECONDS
from tests.simulation.whole.directed import test_replica_reads
from tests.simulation.whole.directed.clients import cut_off, outcome, taking
from tests.simulation.whole.directed.shops import HOP_SECONDS
from tests.simulation.whole.directed.switches import make_switchable, planted
from tests.simulation.whole.directed.test_replica_reads import OF_TENANT, READS, RUNS, value_of
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until

STALE = "nodedb_follower_reads_total"
EVENTUAL = {"nodedb.read_consistency": "eventual"}
ALL_READS = {**READS, "a tenant": OF_TENANT}


async def _refuse(*_):
    raise AssertionError("the batch has not taken the fast path")


async def start(world):
    make_switchable("has only the fast path", StaleBatches, "enter", _refuse)
    return await test_replica_reads.start(world)


@contextlib.asynccontextmanager
async def stale_reader(nodes, text: str, level: str = "eventual"):
    """Give a session, and a statement that it has run often enough for the fast path."""
    async with nodes.reader() as reader:
        await reader.execute(f"SET nodedb.read_consistency = '{level}'")
        statement = await reader.prepare(text.format(**nodes.names))
        await value_of(statement)
        await asyncio.sleep(1)  # The node follows the closed timestamps.
        for _ in range(RUNS):
            await value_of(statement)
        yield reader, statement


@pytest.mark.parametrize("level", ["eventual", "bounded_staleness:5"])
@pytest.mark.parametrize("kind", ALL_READS)
@simulated(start)
async def test_the_fast_path_answers_without_a_request(nodes, kind, level):
    async with stale_reader(nodes, ALL_READS[kind], level) as (_, statement):
        written = await nodes.write()
        await nodes.owner.execute(f"UPDATE projects SET n = {written}")
        async with nodes.counting(STALE) as grown:
            await asyncio.sleep(1)
            with planted("has only the fast path"), taking(nodes.cluster.world, 0, HOP_SECONDS / 2):
                assert [await value_of(statement) for _ in range(RUNS)] == [written] * RUNS
    assert grown == [RUNS]


@simulated(start)
async def test_a_time_limit_keeps_the_fast_path(nodes):
    async with stale_reader(nodes, OF_TENANT) as (reader, statement):
        await reader.execute("SET statement_timeout = '1min'")
        await nodes.owner.execute("UPDATE projects SET n = -7")
        await asyncio.sleep(1)
        for _ in range(RUNS):
            await value_of(statement)
        with planted("has only the fast path"):
            assert await value_of(statement) == -7


@pytest.mark.parametrize("kind", READS)
@simulated(start)
async def test_a_session_sees_its_own_writes_and_each_read_counts_once(nodes, kind):
    async with stale_reader(nodes, READS[kind]) as (reader, statement):
        for n in range(RUNS):
            await reader.execute("UPDATE plain.projects SET n = $1 WHERE id = 1", -n)
            assert await value_of(statement) == -n
        await asyncio.sleep(1)
        async with nodes.counting(STALE) as grown:
            await reader.execute("SET nodedb.compiled_plans = never")  # The fast path gives up.
            assert [await value_of(statement) for _ in range(RUNS)] == [-n] * RUNS
    assert grown == [RUNS]


@pytest.mark.parametrize("kind", READS)
@simulated(start)
async def test_it_reads_at_the_closed_timestamp_although_newer_rows_are_cached(nodes, kind):
    old = await nodes.write()
    async with stale_reader(nodes, READS[kind]) as (_, statement), nodes.reader() as strong:
        for _ in range(20):
            # Nothing closes a timestamp within a few hops, unless this node's turn to ask has come.
            new, found = await nodes.write(), None
            assert [await strong.fetchval(READS[kind]) for _ in range(2)] == [new] * 2
            if (found := await value_of(statement)) != new:
                break
            old = new
    assert found == old


@simulated(start)
async def test_it_keeps_its_bound_and_eventual_needs_no_majority(nodes):
    written, text = await nodes.write(), READS["a join"]
    async with (
        stale_reader(nodes, text) as (_, eventual),
        stale_reader(nodes, text, "bounded_staleness:1") as (reader, bounded),
    ):
        await reader.execute("SET statement_timeout = 500")
        with cut_off(nodes.cluster, nodes.follower):
            await asyncio.sleep(3)
            assert await value_of(eventual) == written
            with pytest.raises(Exception, match=r"not accepting connections|statement timeout"):
                await value_of(bounded)
    await nodes.settle()


@simulated(start)
async def test_it_is_not_planned_with_an_index_that_is_newer_than_its_timestamp(nodes):
    await nodes.writer.execute("CREATE TABLE plain.many (id int PRIMARY KEY, n int)")
    await nodes.writer.execute("INSERT INTO plain.many SELECT g, g FROM generate_series(1, 300) g")
    async with stale_reader(nodes, "SELECT max(id) FROM plain.many WHERE n = 7") as (_, statement):
        for change in (
            "CREATE INDEX ON plain.many (n)",
            "ALTER TABLE plain.many ALTER n TYPE int8",
        ):
            changing = asyncio.create_task(outcome(nodes.writer, change))

            async def is_over(changing=changing) -> bool:
                assert [await value_of(statement) for _ in range(RUNS)] == [7] * RUNS
                return changing.done()

            await until(is_over, 20, change)
            assert await is_over()
            assert changing.result().startswith(("CREATE", "ALTER"))


@pytest.mark.parametrize(
    ("change", "text", "value"),
    [
        ("ALTER TABLE {} ADD extra int", "SELECT count(*) FROM {} WHERE extra IS NULL", 1),
        ("ALTER TABLE {} ALTER n SET NOT NULL", "SELECT n FROM {}", 7),
        ("CREATE VIEW {0}_view AS TABLE {0}", "SELECT n FROM {}_view", 7),
        ("CREATE TABLE {}_empty (n int)", "SELECT count(*) FROM {}_empty", 0),
    ],
)
@simulated(start)
async def test_eventual_needs_no_majority_after_ddl_that_writes_no_row(nodes, change, text, value):
    table = "plain.idle"
    await nodes.writer.execute(f"DROP TABLE IF EXISTS {table}, {table}_empty CASCADE")
    await nodes.writer.execute(f"CREATE TABLE {table} AS SELECT 7 AS n")
    await asyncio.sleep(INTEREST_SECONDS + 3)  # The row is closed, and no node asks any more.
    await nodes.writer.execute(change.format(table))
    await asyncio.sleep(3)
    with cut_off(nodes.cluster, nodes.follower):
        await asyncio.sleep(5)
        found = await nodes.follower.query(text.format(table), server_settings=EVENTUAL)
    await nodes.settle()
    assert found[0][0] == value
