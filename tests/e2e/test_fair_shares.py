"""Weights, the view of usage, and refusals under overload, on a simulated cluster."""

import asyncio
from collections import Counter

import asyncpg
import pytest

from tests.lib import raw_client
from tests.simulation.whole.cluster import Cluster
from tests.simulation.whole.directed.clients import repeating
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until

HEAVY = "SELECT count(*) FROM generate_series(1, 5000) i WHERE i % 7 = 3"
ANN = {"database": "shop", "user": "ann"}
HERE = {"server_settings": {"nodedb.forwarding": "off"}}


async def slow_nodes(world):
    """On their processors, a statement that costs little real time needs many turns."""
    nodes = (await Cluster(world).start()).nodes
    await nodes[0].query("CREATE ROLE ann LOGIN")
    await nodes[0].query("CREATE ROLE eve LOGIN IN ROLE pg_monitor")
    await nodes[0].query("CREATE DATABASE shop OWNER ann")
    for node in nodes:
        node.change(step_seconds=5e-5)
    return nodes


async def set_shop(node, **settings):
    await node.query("ALTER DATABASE shop RESET ALL")
    for name, value in settings.items():
        await node.query(f"ALTER DATABASE shop SET nodedb.{name} = '{value}'")


async def usage(node, column):
    return dict(await node.query(f"SELECT database, {column} FROM nodedb_internal.database_usage"))


async def sample(node, name, database):
    [(oid,)] = await node.query("SELECT oid FROM pg_database WHERE datname = $1", database)
    return (await node.metrics())[f'nodedb_database_{name}_seconds_total{{datid="{oid}"}}']


async def heavy(connection):
    await connection.execute(HEAVY)


@simulated(slow_nodes)
async def test_only_a_superuser_sets_a_weight_and_only_for_a_database(nodes):
    await set_shop(nodes[0], weight=0.5)
    for change in ("SET nodedb.weight = 9", "RESET nodedb.weight", "SET nodedb.queue_timeout = 0"):
        with pytest.raises(asyncpg.InsufficientPrivilegeError):
            await nodes[0].query(f"ALTER DATABASE shop {change}", **ANN)
    await nodes[0].query("ALTER DATABASE shop RESET ALL", **ANN)
    for where in ("", "ALTER ROLE ann", "ALTER SYSTEM"):
        with pytest.raises(asyncpg.CantChangeRuntimeParamError):
            await nodes[0].query(f"{where} SET nodedb.weight = 2")
    for value in ("0", "1001", "'NaN'", "much"):
        with pytest.raises(asyncpg.InvalidParameterValueError):
            await nodes[0].query(f"ALTER DATABASE shop SET nodedb.weight = {value}")
    assert [(await usage(node, "weight"))["shop"] for node in nodes] == [0.5] * 3
    assert await nodes[1].query("SHOW nodedb.weight", database="shop") == [("0.5",)]


@simulated(slow_nodes)
async def test_an_owner_sees_her_database_and_a_monitor_all(nodes):
    await nodes[0].query("CREATE TABLE t AS SELECT generate_series(1, 10) AS id", **ANN)
    [(size,)] = await nodes[0].query("SELECT pg_database_size('shop')", **ANN)
    view = "SELECT database, cpu_seconds > 0, disk_bytes FROM nodedb_internal.database_usage"
    assert await nodes[0].query(view, **ANN) == [("shop", True, size)]
    assert {row[0] for row in await nodes[1].query(view, user="eve")} >= {"shop", "nodedb", None}


@simulated(slow_nodes)
async def test_busy_databases_get_time_by_weight(nodes):
    await nodes[0].query("ALTER DATABASE shop SET nodedb.weight = 3")
    names = ["shop"] * 3 + ["postgres"] * 6
    async with repeating([await nodes[0].connect(database=name, **HERE) for name in names], heavy):
        await asyncio.sleep(0.1)
        first = await usage(nodes[1], "cpu_seconds")
        await asyncio.sleep(0.6)
        last = await usage(nodes[1], "cpu_seconds")
    shop, other = (last[name] - first[name] for name in ("shop", "postgres"))
    assert shop / other == pytest.approx(3, rel=0.2)
    for name in ("shop", "postgres"):
        assert await sample(nodes[0], "queue", name) > 0


@simulated(slow_nodes)
async def test_leaders_charge_their_scans_to_the_database(nodes):
    ann = await nodes[0].connect(**ANN, **HERE)
    await ann.execute("CREATE TABLE spread (id int PRIMARY KEY) WITH (distribution = 'hash')")
    await ann.execute("INSERT INTO spread SELECT generate_series(1, 3000)")
    for node in nodes[1:]:
        async with node.session(database="shop") as local:
            await local.execute("SELECT 1")
            before = await sample(node, "cpu", "shop")
            await ann.execute("SELECT sum(id) FROM spread")
            assert await sample(node, "cpu", "shop") > before


@simulated(slow_nodes)
async def test_a_queued_request_can_be_cancelled(nodes):
    node = nodes[0]
    ann = raw_client.RawClient(node.host, node.port, **ANN)
    await set_shop(node, weight=0.01, queue_timeout=0)
    queued = await (await node.connect()).prepare(
        "SELECT queued FROM nodedb_internal.database_usage WHERE database = 'shop'"
    )
    async with repeating([await node.connect(**HERE) for _ in range(4)], heavy):
        waited = 0.0
        while waited < 0.05:  # The database first uses up its credit for having been idle.
            began = node.world.now
            await asyncio.to_thread(ann.simple, "SELECT count(*) FROM generate_series(1, 10)")
            waited = node.world.now - began
        ann.send(raw_client.query("SELECT pg_sleep(60)"))
        await asyncio.sleep(0.001)
        assert await queued.fetchval() == 1
        await asyncio.to_thread(raw_client.request_cancel, node.host, node.port, ann.key)
        assert ("E", "57014") in await asyncio.to_thread(ann.read_to_ready)


@simulated(slow_nodes)
async def test_overload_refuses_only_what_has_not_begun(nodes):
    await nodes[0].query("CREATE TABLE counter (id int PRIMARY KEY, n int)", **ANN)
    await nodes[0].query("INSERT INTO counter VALUES (1, 0)", **ANN)
    add, outcomes = "UPDATE counter SET n = n + 1 WHERE id = 1", Counter()

    async def is_served(connection, text):
        try:
            await connection.execute(text)
        except asyncpg.PostgresError as error:
            outcomes[error.sqlstate, "nodedb.weight" in str(error.hint)] += 1
            return False
        return True

    async def write(connection):
        if await is_served(connection, add):
            outcomes["added"] += 1
        if await is_served(connection, "BEGIN"):
            await connection.execute(add)
            await connection.execute("COMMIT")
            outcomes["added"] += 1

    def has_both():
        return min(outcomes["added"], outcomes["53000", True]) >= 10

    writers = [await node.connect(**ANN) for node in nodes * 4]
    rivals = [await node.connect(**HERE) for node in nodes]
    await set_shop(nodes[0], weight=0.2, queue_timeout="1ms")
    async with repeating(rivals, heavy), repeating(writers, write):
        await until(has_both, 10, "refusals and commits")
        await nodes[2].query("TABLE counter", database="shop")
    [(count,)] = await nodes[2].query("SELECT n FROM counter", database="shop")
    refused = (await usage(nodes[0], "refused"))["shop"]
    assert outcomes == {"added": count, ("53000", True): refused}
