"""Statements count for their tenants, and the cluster gives busy tenants different leaders."""

import asyncio
from collections import Counter

import pytest

from tests.simulation.whole.cluster import Cluster
from tests.simulation.whole.launcher import simulate
from tests.simulation.whole.world import until

SCHEMA = """
    CREATE TABLE tenants (id int PRIMARY KEY, n int) WITH (distribute_by = 'id');
    CREATE TABLE tasks (id int PRIMARY KEY, tenant int NOT NULL, n int) WITH (distribute_by = 'tenant');
    INSERT INTO tenants SELECT g, 0 FROM generate_series(1, 9) g;
    INSERT INTO tasks SELECT g, g, 0 FROM generate_series(1, 9) g;
    CREATE FUNCTION touch(t int) RETURNS void LANGUAGE plpgsql
        AS 'BEGIN UPDATE tenants SET n = n + 1 WHERE id = t; END';
    CREATE PROCEDURE look(t int) LANGUAGE plpgsql AS 'BEGIN PERFORM FROM tasks WHERE tenant = t; END';
    CREATE ROLE stranger LOGIN; CREATE ROLE watcher LOGIN IN ROLE pg_monitor; CREATE ROLE reader LOGIN;
    GRANT SELECT ON tenants, tasks TO reader; ALTER TABLE tasks ENABLE ROW LEVEL SECURITY
"""
WAYS = (
    "SELECT n FROM tenants WHERE id = $1",
    "UPDATE tenants SET n = n + 1 WHERE id = $1",
    "SELECT touch($1)",
    "SELECT sum(n) FROM tasks WHERE tenant = $1",
    "UPDATE tasks SET n = 1 WHERE tenant = $1 AND id = $1",
    "CALL look($1)",
)
CALLS = 30
BUSY = "TABLE nodedb_internal.busy_tenants"


async def _start(world, size: int = 3) -> Cluster:
    cluster = await Cluster(world, size).start()
    async with cluster.nodes[0].session() as connection:
        await connection.execute(SCHEMA)
    return cluster


async def _count_each_way(world) -> None:
    node = (await _start(world)).nodes[0]
    await asyncio.sleep(5)
    async with node.session() as connection:
        for tenant, text in enumerate(WAYS, 1):
            for _ in range(CALLS):
                await connection.execute(text, tenant)
    rates = {row["tenant"]: row["statements_per_second"] for row in await node.query(BUSY)}
    assert sorted(rates) == list("123456")
    assert min(rates.values()) > 0.8 * max(rates.values()), rates
    for user, shown in {"stranger": (), "watcher": [None] * 6, "reader": "123"}.items():
        assert Counter(row["tenant"] for row in await node.query(BUSY, user=user)) == Counter(shown)


def test_every_kind_of_statement_counts_once_and_only_readers_see_the_tenant() -> None:
    simulate(_count_each_way)


async def _ask_steadily(node, tenant: int) -> None:
    async with node.session() as connection:
        while True:
            await connection.execute(WAYS[0], tenant)
            await asyncio.sleep(0.02)


async def _spread_six(world, size: int) -> None:
    node = (await _start(world, size)).nodes[0]
    await node.query("ALTER CLUSTER SET rebalance_interval = '3s'")
    places = [(await node.query(f"SHOW ROUTING FOR TABLE tenants KEY ({n})"))[0] for n in "123456"]
    vshards = ", ".join(str(place[0]) for place in places)
    await node.query(f"ALTER CLUSTER MOVE VSHARDS {vshards} TO GROUP {places[0][1]}")
    clients = asyncio.gather(*(_ask_steadily(node, tenant) for tenant in range(1, 7)))

    async def even_places() -> set | None:
        await asyncio.sleep(2)
        rows = await node.query(BUSY)
        is_even = list(Counter(row["node_id"] for row in rows).values()) == [6 // size] * size
        return {(row["tenant"], row["group_id"]) for row in rows} if is_even else None

    settled = await until(even_places, 60, "even leaders")
    for _ in range(5):
        assert await even_places() == settled
    assert any("tenants move" in row["message"] for row in await node.query("SHOW EVENTS"))
    assert clients.cancel(), clients


@pytest.mark.sample(1)
@pytest.mark.parametrize("size", [3, 6])
def test_six_tenants_of_one_group_are_spread_although_all_clients_are_at_one_node(size) -> None:
    simulate(_spread_six, size)
