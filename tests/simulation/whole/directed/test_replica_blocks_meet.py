"""A block that leaves its gateway meets DDL, moves, losses and its own state (rule 197)."""

import asyncio

from nodedb.pgwire.forwarding.home_forwarder import HomeForwarder
from nodedb.pgwire.forwarding.relaying import pass_on
from nodedb.txn.snapshots.timestamp_batches import BatchedTimestamps
from tests.simulation.whole.directed import test_replica_blocks
from tests.simulation.whole.directed.clients import outcome
from tests.simulation.whole.directed.switches import make_switchable, planted
from tests.simulation.whole.directed.test_replica_blocks import (
    WRITE,
    WRITTEN,
    block,
)
from tests.simulation.whole.sharing import simulated

PLANNING_SECONDS = 2


def _make_faults() -> None:
    survey = HomeForwarder._survey

    async def survey_slowly(forwarder, messages, text):
        found = await survey(forwarder, messages, text)
        if text == WRITE:
            await forwarder._transactions.pause(PLANNING_SECONDS)
        return found

    async def relay_a_part(forwarder, link, batch):
        while not batch.has_relayed:
            if link.inbox:
                await pass_on(forwarder._connection, link, batch)
            else:
                await forwarder._wait(link, batch)

    make_switchable("plans for long", HomeForwarder, "_survey", survey_slowly)
    make_switchable("loses its executor amid an answer", HomeForwarder, "_relay", relay_a_part)
    make_switchable("has run out of names", BatchedTimestamps, "take_name", lambda _: 0)


async def start(world):
    _make_faults()
    return await test_replica_blocks.start(world)


@simulated(start)
async def test_a_read_is_validated_whose_lock_a_savepoint_has_released(nodes):
    await nodes.writer.execute("CREATE TABLE plain.on_call AS SELECT 1 AS id")
    async with block(nodes, "SERIALIZABLE") as reader:
        await reader.execute("SAVEPOINT s")
        assert await reader.fetchval("SELECT count(*) FROM plain.on_call") == 1
        await reader.execute("ROLLBACK TO s")
        await reader.execute(WRITE)
        await nodes.writer.execute(
            f"BEGIN ISOLATION LEVEL SERIALIZABLE; {WRITTEN}; TRUNCATE plain.on_call; COMMIT"
        )
        assert await outcome(reader, "COMMIT") == "40001"


@simulated(start)
async def test_ddl_may_come_while_the_first_write_is_planned(nodes):
    await nodes.writer.execute(
        "CREATE TABLE plain.late (id int PRIMARY KEY, n int);"
        "INSERT INTO plain.late SELECT g, g FROM generate_series(1, 300) g"
    )
    async with block(nodes, "REPEATABLE READ") as reader:
        await reader.fetch("SELECT count(*) FROM plain.tasks")
        with planted("plans for long"):
            writing = asyncio.create_task(reader.execute(WRITE))
            await asyncio.sleep(PLANNING_SECONDS / 10)
            await nodes.writer.execute("CREATE INDEX ON plain.late (n)")
            assert not writing.done()
            await writing
        await reader.execute("SET LOCAL enable_seqscan = off")
        assert await reader.fetch("SELECT id FROM plain.late WHERE n = 7") == [(7,)]


@simulated(start)
async def test_no_savepoint_outlives_an_answer_that_was_cut(nodes):
    text = (
        "UPDATE plain.projects SET n = random() * 1e9 WHERE code = 'b' RETURNING n; SAVEPOINT s;"
        "SELECT repeat('x', 1000) FROM plain.tasks, plain.tasks b; SELECT pg_sleep(1)"
    )
    async with block(nodes, "READ COMMITTED") as reader:
        await reader.fetch("SELECT count(*) FROM plain.tasks")
        with planted("loses its executor amid an answer"):
            assert await outcome(reader, text) == "40001"
        # The client has seen the row of a write that is lost.
        assert await outcome(reader, "ROLLBACK TO s") == "40001"


@simulated(start)
async def test_rollback_to_does_not_hide_that_a_block_was_lost_on_its_way(nodes):
    async with block(nodes, "REPEATABLE READ") as reader:
        await reader.fetch("SELECT count(*) FROM plain.tasks")
        await reader.execute("SAVEPOINT s")
        with planted("has run out of names"):
            assert await outcome(reader, WRITE) == "40001"
        assert await outcome(reader, "ROLLBACK TO s") == "40001"


@simulated(start)
async def test_a_snapshot_keeps_its_text(nodes):
    text = "SELECT pg_current_snapshot()::text"
    async with block(nodes, "REPEATABLE READ") as reader, nodes.other.session() as other:
        await other.execute("BEGIN; SELECT pg_current_xact_id()")
        await nodes.writer.execute("SELECT pg_current_xact_id()")
        before = await reader.fetchval(text)
        await other.execute("ROLLBACK")
        await reader.execute(WRITE)
        assert await reader.fetchval(text) == before
