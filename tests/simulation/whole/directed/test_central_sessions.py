"""Statements in a cluster of several groups whose metadata leader coordinates all transactions."""

import asyncio
import itertools

import asyncpg
import pytest

from cluster import features
from nodedb.runtime.waiter import Waiter
from nodedb.server.older_clusters.forwarding.forwarder import TRUST_SECONDS
from nodedb.txn.participants import LONG_BYTES, Participants
from tests.lib.older_clusters import CENTRAL_VERSION
from tests.simulation.whole.directed.clients import blocked, cut_off, outcome, with_table
from tests.simulation.whole.launcher import simulate
from tests.simulation.whole.origins import found_at
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import ROOT, until

SECONDS = 5
IS_PREPARED = ROOT / "is_prepared"
_numbers = itertools.count()


async def central(world):
    found_at(world, CENTRAL_VERSION)
    return await with_table(world, 3, "--num-groups", "3")


async def coordinator_and_gateway(cluster):
    coordinator = await cluster.leader(0)
    return coordinator, next(node for node in cluster.nodes if node is not coordinator)


async def new_table(client, columns: str = "id int PRIMARY KEY, v int", count: int = 20) -> str:
    """Return the name of a table with rows in every group."""
    name = f"t{next(_numbers)}"
    await client.execute(f"CREATE TABLE {name} ({columns})")
    await client.execute(f"INSERT INTO {name} SELECT g, g FROM generate_series(1, {count}) g")
    return name


@simulated(central)
async def test_a_table_without_a_key_keeps_equal_rows(cluster):
    for node in await coordinator_and_gateway(cluster):
        async with node.session() as client:
            table = await new_table(client, "id int, v int")
            await client.execute(f"INSERT INTO {table} TABLE {table}")
            await client.execute(f"INSERT INTO {table} VALUES (1, 1)")
            assert await client.fetchrow(f"SELECT count(*), sum(v) FROM {table}") == (41, 421)


@simulated(central)
async def test_conflicts_are_found_in_every_group(cluster):
    _, gateway = await coordinator_and_gateway(cluster)
    async with gateway.session() as client:
        table = await new_table(client, "id int PRIMARY KEY, v int UNIQUE")
        insert = f"INSERT INTO {table} SELECT {{}} FROM generate_series(11, 30) g ON CONFLICT"
        assert await outcome(client, f"{insert.format('g, g')} DO NOTHING") == "INSERT 0 10"
        upsert = f"{insert.format('-g, g')} (v) DO UPDATE SET v = -excluded.v"
        assert await outcome(client, upsert) == "INSERT 0 20"
        negative = f"SELECT array_agg(id ORDER BY id) FROM {table} WHERE v = -id"
        assert await client.fetchval(negative) == list(range(11, 31))


@simulated(central)
async def test_compiled_plans_leave_writes_and_their_checks_to_the_operators(cluster):
    coordinator, _ = await coordinator_and_gateway(cluster)
    async with coordinator.session() as client:
        parent = await new_table(client)
        child = await new_table(client, f"id int PRIMARY KEY, v int REFERENCES {parent}", 5)
        insert, delete = (
            f"INSERT INTO {child} VALUES ($1, $2)",
            f"DELETE FROM {parent} WHERE id = $1",
        )
        for number in range(100, 140):
            assert await outcome(client, insert, number, 6) == "INSERT 0 1"
        assert await outcome(client, insert, 99, 99) == "23503"
        assert await outcome(client, delete, 6) == "23503"
        assert await outcome(client, delete, 7) == "DELETE 1"


@simulated(central)
async def test_a_cursor_finds_its_row_under_another_key(cluster):
    coordinator, gateway = await coordinator_and_gateway(cluster)
    async with gateway.session() as client:
        table = await new_table(client)
        await client.execute(f"BEGIN; DECLARE c CURSOR FOR SELECT FROM {table} WHERE id = 3")
        await client.execute("FETCH c")
        await coordinator.query(f"UPDATE {table} SET id = 103 WHERE id = 3")
        assert await outcome(client, f"UPDATE {table} SET v = -v WHERE CURRENT OF c") == "UPDATE 1"
        await client.execute("COMMIT")
        assert await client.fetch(f"SELECT id, v FROM {table} WHERE v < 0") == [(103, -3)]


@pytest.mark.parametrize(
    ("text", "tuple_count", "end"),
    [
        ("UPDATE {} SET v = 0 WHERE id = 1", 1, "UPDATE 1"),
        ("INSERT INTO {} VALUES (0)", 0, "23505"),
    ],
)
@simulated(central)
async def test_only_the_wait_for_a_committed_row_has_a_tuple_lock(cluster, text, tuple_count, end):
    coordinator, gateway = await coordinator_and_gateway(cluster)
    async with coordinator.session() as holder, gateway.session() as waiter:
        text = text.format(await new_table(holder))
        await holder.execute(f"BEGIN; {text}")
        await waiter.execute("BEGIN")
        waiting = await blocked(coordinator, waiter, text)
        tuples = await coordinator.query("SELECT FROM pg_locks WHERE locktype = 'tuple'")
        await holder.execute("COMMIT")
        assert (len(tuples), await waiting) == (tuple_count, end)


@simulated(central)
async def test_a_statement_that_loses_a_conflict_is_run_again(cluster):
    coordinator, gateway = await coordinator_and_gateway(cluster)
    serializable = {"default_transaction_isolation": "serializable"}
    async with gateway.session() as rival, coordinator.session(server_settings=serializable) as own:
        table = await new_table(own)
        await rival.execute(f"BEGIN; UPDATE {table} SET v = 100 WHERE id = 20")
        waiting = await blocked(coordinator, own, f"UPDATE {table} SET v = v + 1")
        await rival.execute("COMMIT")
        assert await waiting == "UPDATE 20"
        assert await rival.fetchval(f"SELECT sum(v) FROM {table}") == sum(range(2, 21)) + 101


@simulated(central)
async def test_a_large_transaction_reaches_every_group(cluster):
    coordinator, gateway = await coordinator_and_gateway(cluster)
    count, length = LONG_BYTES // 2000 + 1, 2000
    async with coordinator.session() as client:
        table = await new_table(client, "id int PRIMARY KEY, v text", 0)
        await client.execute(
            f"INSERT INTO {table} SELECT g, repeat('a', {length}) FROM generate_series(1, {count}) g"
        )
    found = await gateway.query(f"SELECT count(*), sum(length(v)) FROM {table}")
    assert found == [(count, count * length)]


@simulated(central)
async def test_a_query_for_a_columnar_copy_is_answered_from_the_rows(cluster):
    coordinator, _ = await coordinator_and_gateway(cluster)
    async with coordinator.session(server_settings={"nodedb.columns": "always"}) as client:
        table = await new_table(client)
        sums = f"SELECT v % 2, sum(v) FROM {table} GROUP BY 1 ORDER BY 1"
        assert await client.fetch(sums) == [(0, 110), (1, 100)]


@simulated(central)
async def test_a_database_is_copied_with_its_rows(cluster):
    coordinator, gateway = await coordinator_and_gateway(cluster)
    await coordinator.query("CREATE DATABASE original")
    async with coordinator.session(database="original") as client:
        table = await new_table(client)
    await gateway.query("CREATE DATABASE copied TEMPLATE original")
    assert await gateway.query(f"SELECT sum(v) FROM {table}", database="copied") == [(210,)]


@simulated(central)
async def test_a_client_learns_why_its_session_has_ended_at_the_coordinator(cluster):
    """The error is on its way while the gateway asks whether the silent session is still there."""
    coordinator, gateway = await coordinator_and_gateway(cluster)
    async with gateway.session() as client, coordinator.session() as admin:
        await client.execute("SET idle_in_transaction_session_timeout = 550")
        await client.execute("BEGIN; UPDATE t SET v = -1")
        await asyncio.sleep(TRUST_SECONDS)
        with cut_off(cluster, gateway):
            statement = asyncio.create_task(outcome(client, "TABLE t"))
            await asyncio.sleep(0.1)
        assert await statement == "25P03"
        assert await admin.fetch("SELECT FROM t WHERE v = -1") == []


async def ask_for_the_position_of_the_feed(world) -> None:
    coordinator, _ = await coordinator_and_gateway(await central(world))
    position = "SELECT pg_current_wal_lsn()"
    async with coordinator.session() as client:
        assert await outcome(client, position) == "57P03"
        await client.execute(f"ALTER CLUSTER SET version = {features.REPLICATION_SLOTS.version}")
        before = await client.fetchval(position)
        await client.execute("UPDATE t SET v = 1")
        assert await client.fetchval(position) > before


def test_the_change_feed_has_no_position_until_the_version_is_raised():
    simulate(ask_for_the_position_of_the_feed)


def stop_when_prepared() -> None:
    """Have the coordinator stand still between the prepare of a change's rows and the decision."""
    prepare_for = Participants.prepare_for

    async def held_up(participants, primary):
        await prepare_for(participants, primary)
        IS_PREPARED.touch()
        await Waiter()

    Participants.prepare_for = held_up


async def lose_the_coordinator_amid_a_change(world) -> None:
    cluster = await central(world)
    coordinator, gateway = await coordinator_and_gateway(cluster)
    client = await coordinator.connect()
    table = await new_table(client)
    coordinator.call(stop_when_prepared)
    await client.execute(f"BEGIN; UPDATE {table} SET v = 0; ALTER TABLE {table} ADD w int")
    commit = asyncio.create_task(client.execute("COMMIT"))
    await until(IS_PREPARED.exists, SECONDS, "prepared rows")
    coordinator.kill()
    with pytest.raises(asyncpg.ConnectionDoesNotExistError):
        await commit
    rows = await gateway.query(f"UPDATE {table} SET v = -v RETURNING *")
    assert sorted(map(tuple, rows)) == [(n, -n) for n in range(1, 21)]


def test_the_next_coordinator_aborts_a_change_that_was_only_prepared():
    simulate(lose_the_coordinator_amid_a_change)
