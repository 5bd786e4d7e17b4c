"""A block that leaves its gateway meets DDL, moves, losses and its own state (rule 197)."""

from tests.simulation.whole.directed import test_replica_blocks
from tests.simulation.whole.directed.clients import outcome
from tests.simulation.whole.directed.test_replica_blocks import (
    WRITE,
    WRITTEN,
    block,
)
from tests.simulation.whole.sharing import simulated


async def start(world):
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
