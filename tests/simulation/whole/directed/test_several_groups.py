"""Statements on hashed tables, whose rows are in every data group."""

import asyncio
import itertools

import asyncpg
import pytest

from nodedb.runtime.waiter import Waiter
from nodedb.txn.participants import LONG_BYTES, Participants
from tests.simulation.whole.directed.clients import blocked, cut_off, outcome, roles, with_table
from tests.simulation.whole.launcher import simulate
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import ROOT, until

SECONDS = 5
IS_PREPARED = ROOT / "is_prepared"
_numbers = itertools.count()


async def three_groups(world):
    return await with_table(world, 3, "--num-groups", "3")


async def two_nodes(cluster):
    """Return the leader of the metadata group, and another node."""
    leader = await cluster.leader(0)
    return leader, next(node for node in cluster.nodes if node is not leader)


async def new_table(client, columns: str = "id int PRIMARY KEY, v int", count: int = 20) -> str:
    """Return the name of a table with rows in every group."""
    name = f"t{next(_numbers)}"
    await client.execute(f"CREATE TABLE {name} ({columns}) WITH (distribution = 'hash')")
    await client.execute(f"INSERT INTO {name} SELECT g, g FROM generate_series(1, {count}) g")
    return name


@simulated(three_groups)
async def test_a_table_without_a_key_keeps_equal_rows(cluster):
    for node in await two_nodes(cluster):
        async with node.session() as client:
            table = await new_table(client, "id int, v int")
            await client.execute(f"INSERT INTO {table} TABLE {table}")
            await client.execute(f"INSERT INTO {table} VALUES (1, 1)")
            assert await client.fetchrow(f"SELECT count(*), sum(v) FROM {table}") == (41, 421)


@simulated(three_groups)
async def test_conflicts_are_found_in_every_group(cluster):
    _, other = await two_nodes(cluster)
    async with other.session() as client:
        table = await new_table(client, "id int PRIMARY KEY, v int UNIQUE")
        insert = f"INSERT INTO {table} SELECT {{}} FROM generate_series(11, 30) g ON CONFLICT"
        assert await outcome(client, f"{insert.format('g, g')} DO NOTHING") == "INSERT 0 10"
        upsert = f"{insert.format('-g, g')} (v) DO UPDATE SET v = -excluded.v"
        assert await outcome(client, upsert) == "INSERT 0 20"
        negative = f"SELECT array_agg(id ORDER BY id) FROM {table} WHERE v = -id"
        assert await client.fetchval(negative) == list(range(11, 31))


@simulated(three_groups)
async def test_a_repeated_write_checks_its_foreign_key(cluster):
    leader, _ = await two_nodes(cluster)
    async with leader.session() as client:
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


@simulated(three_groups)
async def test_a_cursor_finds_its_row_under_another_key(cluster):
    leader, other = await two_nodes(cluster)
    async with other.session() as client:
        table = await new_table(client)
        await client.execute(f"BEGIN; DECLARE c CURSOR FOR SELECT FROM {table} WHERE id = 3")
        await client.execute("FETCH c")
        await leader.query(f"UPDATE {table} SET id = 103 WHERE id = 3")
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
@simulated(three_groups)
async def test_only_the_wait_for_a_committed_row_has_a_tuple_lock(cluster, text, tuple_count, end):
    leader, other = await two_nodes(cluster)
    async with leader.session() as holder, other.session() as waiter:
        text = text.format(await new_table(holder))
        await holder.execute(f"BEGIN; {text}")
        await waiter.execute("BEGIN")
        waiting = await blocked(leader, waiter, text)
        tuples = await leader.query("SELECT FROM pg_locks WHERE locktype = 'tuple'")
        await holder.execute("COMMIT")
        assert (len(tuples), await waiting) == (tuple_count, end)


@simulated(three_groups)
async def test_a_statement_that_loses_a_conflict_is_run_again(cluster):
    leader, other = await two_nodes(cluster)
    serializable = {"default_transaction_isolation": "serializable"}
    async with other.session() as rival, leader.session(server_settings=serializable) as own:
        table = await new_table(own)
        await rival.execute(f"BEGIN; UPDATE {table} SET v = 100 WHERE id = 20")
        waiting = await blocked(leader, own, f"UPDATE {table} SET v = v + 1")
        await rival.execute("COMMIT")
        assert await waiting == "UPDATE 20"
        assert await rival.fetchval(f"SELECT sum(v) FROM {table}") == sum(range(2, 21)) + 101


@simulated(three_groups)
async def test_a_large_transaction_reaches_every_group(cluster):
    leader, other = await two_nodes(cluster)
    count, length = LONG_BYTES // 2000 + 1, 2000
    async with leader.session() as client:
        table = await new_table(client, "id int PRIMARY KEY, v text", 0)
        await client.execute(
            f"INSERT INTO {table} SELECT g, repeat('a', {length}) FROM generate_series(1, {count}) g"
        )
    found = await other.query(f"SELECT count(*), sum(length(v)) FROM {table}")
    assert found == [(count, count * length)]


@simulated(three_groups)
async def test_a_database_is_copied_with_its_rows(cluster):
    leader, other = await two_nodes(cluster)
    await leader.query("CREATE DATABASE original")
    async with leader.session(database="original") as client:
        table = await new_table(client)
    await other.query("CREATE DATABASE copied TEMPLATE original")
    assert await other.query(f"SELECT sum(v) FROM {table}", database="copied") == [(210,)]


@simulated(three_groups)
async def test_a_client_learns_why_its_session_has_ended_at_its_upstream(cluster):
    """The error is still on its way to the gateway when the client sends its next statement."""
    upstream, _, gateway = await roles(cluster)
    async with gateway.session() as client, upstream.session() as admin:
        await client.execute("SET idle_in_transaction_session_timeout = 550")
        await client.execute("BEGIN; UPDATE t SET v = -1")
        await asyncio.sleep(0.5)
        with cut_off(cluster, gateway):
            statement = asyncio.create_task(outcome(client, "TABLE t"))
            await asyncio.sleep(0.1)
        assert await statement == "25P03"
        assert await admin.fetch("SELECT FROM t WHERE v = -1") == []


@simulated(three_groups)
async def test_a_write_advances_the_position_of_the_change_feed(cluster):
    position = "SELECT pg_current_wal_lsn()"
    async with cluster.nodes[0].session() as client:
        before = await client.fetchval(position)
        await client.execute("UPDATE t SET v = 1")
        assert await client.fetchval(position) > before


def stop_when_prepared() -> None:
    """Have the coordinator stand still between the prepare of a change's rows and the decision."""
    prepare_unnumbered = Participants.prepare_unnumbered

    async def held_up(participants, primary):
        await prepare_unnumbered(participants, primary)
        IS_PREPARED.touch()
        await Waiter()

    Participants.prepare_unnumbered = held_up


async def lose_the_coordinator_amid_a_change(world) -> None:
    cluster = await three_groups(world)
    coordinator, other = await two_nodes(cluster)
    client = await coordinator.connect()
    table = await new_table(client)
    coordinator.call(stop_when_prepared)
    await client.execute(f"BEGIN; UPDATE {table} SET v = 0; ALTER TABLE {table} ADD w int")
    commit = asyncio.create_task(client.execute("COMMIT"))
    await until(IS_PREPARED.exists, SECONDS, "prepared rows")
    coordinator.kill()
    with pytest.raises(asyncpg.ConnectionDoesNotExistError):
        await commit
    rows = await other.query(f"UPDATE {table} SET v = -v RETURNING *")
    assert sorted(map(tuple, rows)) == [(n, -n) for n in range(1, 21)]


def test_a_change_is_aborted_if_its_coordinator_dies_after_the_prepare():
    simulate(lose_the_coordinator_amid_a_change)
