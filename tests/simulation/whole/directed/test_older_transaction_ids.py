"""Transaction ids in a cluster whose processes still number their own transactions."""

import asyncpg
import pytest

from cluster import features
from tests.lib.forwarding import FORWARDED
from tests.simulation.whole.directed.clients import outcome, roles, with_table
from tests.simulation.whole.origins import found_at
from tests.simulation.whole.sharing import simulated

VERSION = features.SHARED_TRANSACTION_IDS.version - 1
WRITE = "UPDATE t SET v = v + 1 WHERE id = 1"
NUMBER = "SELECT txid_current()"
SNAPSHOT = "SELECT txid_current_snapshot()::text"

each_end = pytest.mark.parametrize(
    ("end", "status"), [("COMMIT", "committed"), ("ROLLBACK", "aborted")]
)


async def one_group(world):
    found_at(world, VERSION)
    return await with_table(world, 2, "--num-groups", "1")


async def several_groups(world):
    found_at(world, VERSION)
    return await with_table(world, 3, "--num-groups", "2")


async def statuses(nodes, number: int) -> set[str]:
    return {(await node.query(f"SELECT txid_status({number})"))[0][0] for node in nodes}


async def begin_forwarded(gateway, client) -> int:
    """Begin a block that runs at the leader of the table's home, and return its number."""
    before = (await gateway.metrics())[FORWARDED]
    await client.execute("BEGIN")
    await client.execute(WRITE)
    assert (await gateway.metrics())[FORWARDED] > before
    return await client.fetchval(NUMBER)


@each_end
@simulated(one_group)
async def test_with_one_group_every_node_knows_a_status(cluster, end, status):
    for node in cluster.nodes:
        async with node.session() as client:
            await client.execute(f"BEGIN; {WRITE}")
            number = await client.fetchval(NUMBER)
            assert await statuses(cluster.nodes, number) == {"in progress"}
            await client.execute(end)
            assert await statuses(cluster.nodes, number) == {status}


@simulated(one_group)
async def test_the_status_of_numbers_that_nobody_was_given(cluster):
    async with cluster.nodes[0].session() as client:
        number = await client.fetchval(NUMBER)
        assert await statuses(cluster.nodes, 2) == {"committed"}
        assert await statuses(cluster.nodes, 3) == {None}
        assert await outcome(client, f"SELECT txid_status({number + 1_000_000})") == "22023"


@simulated(one_group)
async def test_a_snapshot_shows_the_transactions_whose_rows_it_sees(cluster):
    first, second = cluster.nodes
    async with first.session() as writer, second.session() as reader:

        async def sees(number: int, row: int) -> tuple[bool, bool]:
            is_visible = f"txid_visible_in_snapshot({number}, txid_current_snapshot())"
            return tuple(
                await reader.fetchrow(
                    f"SELECT {is_visible}, EXISTS (SELECT FROM t WHERE id = {row})"
                )
            )

        insert = "INSERT INTO t VALUES ($1) RETURNING txid_current()"
        early = await writer.fetchval(insert, 2)
        await writer.execute("BEGIN")
        late = await writer.fetchval(insert, 3)
        await reader.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
        assert [await sees(early, 2), await sees(late, 3)] == [(True, True), (False, False)]
        await writer.execute("COMMIT")
        assert [await sees(early, 2), await sees(late, 3)] == [(True, True), (False, False)]
        await reader.execute("COMMIT")
        assert await sees(late, 3) == (True, True)


@each_end
@simulated(several_groups)
async def test_every_node_knows_the_status_of_a_forwarded_block(cluster, end, status):
    _, gateway, _ = nodes = await roles(cluster)
    async with gateway.session() as client:
        number = await begin_forwarded(gateway, client)
        assert await statuses(nodes, number) == {"in progress"}
        await client.execute(end)
        assert await statuses(nodes, number) == {status}


@simulated(several_groups)
async def test_a_forwarded_block_knows_the_status_of_every_nodes_transactions(cluster):
    _, gateway, _ = nodes = await roles(cluster)
    numbers = [(await node.query(NUMBER))[0][0] for node in nodes]
    async with gateway.session() as client:
        await begin_forwarded(gateway, client)
        for number in numbers:
            assert await client.fetchval(f"SELECT txid_status({number})") == "committed"


@simulated(several_groups)
async def test_numbers_grow_for_a_client_wherever_its_transactions_run(cluster):
    _, gateway, _ = await roles(cluster)
    async with gateway.session() as client:
        numbers = []
        for _ in range(3):
            numbers += [await client.fetchval(NUMBER) for _ in range(5)]
            numbers.append(await begin_forwarded(gateway, client))
            await client.execute("COMMIT")
        assert numbers == sorted(set(numbers))


@simulated(several_groups)
async def test_several_groups_refuse_what_no_process_knows(cluster):
    async with cluster.nodes[0].session() as client:
        assert await outcome(client, SNAPSHOT) == "0A000"
        with pytest.raises(asyncpg.FeatureNotSupportedError, match="transaction 3 is not known"):
            await client.execute("SELECT txid_status(3)")
