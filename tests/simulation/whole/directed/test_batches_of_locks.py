"""A statement that locks many rows at once notices each one that has changed since it was read."""

from itertools import product

import pytest

from nodedb.txn.rows.row_batches import BATCH_ROWS_MIN
from tests.simulation.whole.directed.clients import blocked, outcome, with_table
from tests.simulation.whole.sharing import simulated

pytestmark = pytest.mark.quick

ROWS = 3 * BATCH_ROWS_MIN
TABLES = ("at_home", "hashed")


async def with_rows(world):
    cluster = await with_table(world)
    for table, distribution in zip(TABLES, ("home", "hash"), strict=True):
        await cluster.nodes[0].query(
            f"CREATE TABLE {table} (id int PRIMARY KEY, v int)"
            f" WITH (distribution = '{distribution}')"
        )
        await cluster.nodes[0].query(f"INSERT INTO {table} SELECT generate_series(1, {ROWS}), 0")
    return cluster


@pytest.mark.parametrize("table", TABLES)
@pytest.mark.parametrize(
    "statement", ["UPDATE {} SET v = v + 1", "DELETE FROM {}", "SELECT FROM {} FOR UPDATE"]
)
@simulated(with_rows)
async def test_a_snapshot_fails_for_one_changed_row(cluster, table, statement):
    places = zip(cluster.nodes, (1, ROWS // 2, ROWS), strict=True)
    async with cluster.nodes[0].session() as other:
        for (node, key), change in product(places, ("UPDATE {} SET v = 1", "DELETE FROM {}")):
            async with node.session() as session:
                await session.execute(f"BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE {table}")
                await other.execute(f"{change.format(table)} WHERE id = {key}")
                assert await outcome(session, statement.format(table)) == "40001", (key, change)
            await other.execute(f"INSERT INTO {table} VALUES ({key}, 0) ON CONFLICT DO NOTHING")


@pytest.mark.parametrize("table", TABLES)
@simulated(with_rows)
async def test_an_update_that_has_waited_for_one_row_adds_to_its_new_value(cluster, table):
    add = f"UPDATE {table} SET v = v + 1"
    async with cluster.nodes[0].session() as other:
        for node, key in zip(cluster.nodes, (1, ROWS // 2, ROWS), strict=True):
            await other.execute(f"UPDATE {table} SET v = 0")
            await other.execute(f"BEGIN; {add} WHERE id = {key}")
            async with node.session() as session:
                waiting = await blocked(node, session, add)
                await other.execute("COMMIT")
                assert await waiting == f"UPDATE {ROWS}"
            assert await other.fetchval(f"SELECT sum(v) FROM {table}") == ROWS + 1
