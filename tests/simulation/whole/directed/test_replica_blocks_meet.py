"""A block that leaves its gateway meets DDL, moves, losses and its own state (rule 197)."""

import asyncio

from nodedb.pgwire.forwarding.home_forwarder import HomeForwarder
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

    make_switchable("plans for long", HomeForwarder, "_survey", survey_slowly)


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
