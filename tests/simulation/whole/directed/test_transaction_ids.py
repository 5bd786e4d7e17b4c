"""Every node knows the status of a transaction id, and which ids a snapshot shows."""

import pytest

from tests.lib.forwarding import FORWARDED
from tests.simulation.whole.directed.clients import outcome, roles, with_table
from tests.simulation.whole.sharing import simulated

WRITE = "UPDATE t SET v = v + 1 WHERE id = 1"
NUMBER = "SELECT txid_current()"


async def statuses(nodes, number: int) -> set[str]:
    return {(await node.query(f"SELECT txid_status({number})"))[0][0] for node in nodes}


@pytest.mark.parametrize(("end", "status"), [("COMMIT", "committed"), ("ROLLBACK", "aborted")])
@simulated(with_table)
async def test_every_node_knows_a_status(cluster, end, status):
    for node in cluster.nodes:
        async with node.session() as client:
            await client.execute(f"BEGIN; {WRITE}")
            number = await client.fetchval(NUMBER)
            assert await statuses(cluster.nodes, number) == {"in progress"}
            await client.execute(end)
            assert await statuses(cluster.nodes, number) == {status}


@simulated(with_table)
async def test_the_status_of_numbers_that_nobody_was_given(cluster):
    async with cluster.nodes[0].session() as client:
        number = await client.fetchval(NUMBER)
        assert await statuses(cluster.nodes, 2) == {"committed"}
        assert await outcome(client, f"SELECT txid_status({number + 1_000_000})") == "22023"


@simulated(with_table)
async def test_a_snapshot_shows_the_transactions_whose_rows_it_sees(cluster):
    first, second, _ = cluster.nodes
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


@simulated(with_table)
async def test_a_forwarded_block_knows_the_status_of_every_nodes_transactions(cluster):
    _, gateway, _ = nodes = await roles(cluster)
    numbers = [(await node.query(NUMBER))[0][0] for node in nodes]
    async with gateway.session() as client:
        before = (await gateway.metrics())[FORWARDED]
        await client.execute("BEGIN")
        await client.execute(WRITE)
        assert (await gateway.metrics())[FORWARDED] > before
        for number in numbers:
            assert await client.fetchval(f"SELECT txid_status({number})") == "committed"
