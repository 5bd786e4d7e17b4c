"""A stale read shows no less than its session has seen, however it has seen that (rule 48)."""

import asyncio
from itertools import product

import pytest

from tests.simulation.whole.cluster import Cluster
from tests.simulation.whole.directed.clients import cut_off, outcome
from tests.simulation.whole.rotting import fail_next_point_read
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.workloads import stale_reads
from tests.simulation.whole.workloads.stale_reads import RAISE, TABLES, WAYS
from tests.simulation.whole.world import until

SET = "SET nodedb.read_consistency = '{}'"
QUICK_WAYS = ("key", "simple query", "savepoint", "snapshot")
LEASE_SECONDS = 3.0
CLOSING_SECONDS = 0.45
"""In this time every node has asked for a closed timestamp, and has got one."""


async def with_readers(world):
    """Return the cluster, a writer, and for each node and level a session that has it."""
    cluster = await Cluster(world, 3).start()
    writer = await cluster.nodes[0].connect()
    for statement in (*stale_reads.definitions(), *stale_reads.LAYOUTS):
        await writer.execute(statement)
    readers = [
        (await node.connect(server_settings={"nodedb.read_consistency": level}), level)
        for node, level in product(cluster.nodes, ("eventual", "strong"))
    ]
    return cluster, writer, readers


async def then_stale(reader, level: str, way, table: str) -> tuple[int, int]:
    first = await way(reader, table)
    if level == "strong":
        await reader.execute(SET.format("eventual"))
    second = await WAYS["range"](reader, table)
    if level == "strong":
        await reader.execute(SET.format("strong"))
    return first, second


@pytest.mark.parametrize(
    "way", [way if way in QUICK_WAYS else pytest.param(way, marks=pytest.mark.slow) for way in WAYS]
)
@simulated(with_readers)
async def test_a_stale_read_is_not_behind_the_read_before(started, way):
    _, writer, readers = started
    for table in TABLES:
        for _ in range(3):  # A repeated statement takes other paths than a new one.
            await asyncio.gather(*(WAYS[way](reader, table) for reader, _ in readers))
        await asyncio.sleep(CLOSING_SECONDS)
        await writer.execute(RAISE)
        pairs = await asyncio.gather(*(then_stale(*each, WAYS[way], table) for each in readers))
        assert all(first <= second for first, second in pairs), (table, pairs)


@simulated(with_readers)
async def test_a_repeated_read_by_key_is_stale_too(started):
    _, writer, readers = started
    for (reader, _), table in product(readers[::2], TABLES):

        async def is_behind(reader=reader, table=table):
            await WAYS["key"](reader, table)
            await asyncio.sleep(CLOSING_SECONDS)
            return await writer.fetchval(RAISE) > await WAYS["key"](reader, table)

        await until(is_behind, 5, f"stale read of {table}")


@simulated(with_readers)
async def test_a_repeated_read_by_key_does_not_reach_behind_a_definition(started):
    _, writer, readers = started
    await writer.execute("CREATE TABLE grown (id int PRIMARY KEY); INSERT INTO grown VALUES (1)")
    before = await writer.fetchval("SELECT clock_timestamp()::text FROM pg_sleep(0.1)")
    await writer.execute("SELECT pg_sleep(0.1); ALTER TABLE grown ADD n int DEFAULT 5")
    for reader, _ in readers:
        for _ in range(3):
            await WAYS["key"](reader, "grown")
        await reader.execute(f"BEGIN AS OF SYSTEM TIME '{before}'")
        found = await outcome(reader, "SELECT n FROM grown WHERE id = $1", 1)
        await reader.execute("ROLLBACK")
        assert found == "55000"


@simulated(with_readers)
async def test_reads_between_two_losses_of_the_lease_count_as_seen(started):
    """Neither the reads on the fast path nor the SET pass the gate while it has a lease."""
    cluster, writer, _ = started
    oracle = await cluster.leader(0)
    node = next(each for each in cluster.nodes[1:] if each is not oracle)
    add = "UPDATE hashed SET n = n + 1 RETURNING n"
    await writer.execute(
        "CREATE TABLE hashed (id int PRIMARY KEY, n int) WITH (distribution = 'hash');"
        "INSERT INTO hashed VALUES (1, 0)"
    )
    async with node.session() as reader:
        for _ in range(3):
            await WAYS["key"](reader, "hashed")
        with cut_off(cluster, node):
            await asyncio.sleep(LEASE_SECONDS)
            await reader.execute("SET application_name = 'alone'")
        await cluster.ready()
        await writer.execute(add)  # The node then asks for a newer closed timestamp.
        await asyncio.sleep(LEASE_SECONDS)
        raised = (await node.query(add))[0][0]  # That renews the lease too.
        assert await WAYS["key"](reader, "hashed") == raised
        with cut_off(cluster, node):
            await asyncio.sleep(LEASE_SECONDS)
            await reader.execute(SET.format("eventual"))
            found = await outcome(reader, f"SELECT FROM hashed WHERE n = {raised}")
    assert found in ("SELECT 1", "57P03")
    await cluster.ready()  # The next case expects all nodes to hear of closed timestamps.


@simulated(with_readers)
async def test_a_stale_read_that_begins_again_keeps_its_timestamp(started):
    cluster, writer, readers = started
    for node, (reader, _) in zip(cluster.nodes, readers[::2], strict=True):
        await WAYS["key"](reader, "plain")
        raised = await writer.fetchval(RAISE)
        await asyncio.sleep(CLOSING_SECONDS)
        node.call(fail_next_point_read)
        assert await WAYS["key"](reader, "plain") == raised
