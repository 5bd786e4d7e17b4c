"""Clients notice nothing of an orderly change of leader, whichever node they are connected to."""

import asyncio
import itertools

import pytest

from nodedb.kv.locks.held import BULK_KEYS
from tests.simulation.whole.directed.clients import blocked, outcome, repeating, roles, with_table
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until

SCHEMA = """
    CREATE TABLE hashed (id serial PRIMARY KEY, v int) WITH (distribution = 'hash');
    CREATE INDEX ON hashed (v); INSERT INTO hashed (v) SELECT 0 FROM generate_series(1, 30);
    CREATE TABLE events (id serial PRIMARY KEY); CREATE SEQUENCE loose;
    CREATE TABLE large (id int PRIMARY KEY); CREATE TABLE altered (id int PRIMARY KEY);
"""


async def with_tables(world):
    cluster = await with_table(world)
    async with cluster.nodes[0].session() as connection:
        await connection.execute(SCHEMA)
    return cluster


async def move_all_leads(cluster) -> None:
    """Hand each data group to the next node. The metadata group follows the first."""
    nodes = cluster.nodes

    async def terms() -> dict[int, int]:
        groups = await nodes[0].query("SHOW RAFT GROUPS")
        return {each["group_id"]: each["term"] if each["leader_id"] else 0 for each in groups}

    async def have_moved() -> bool:
        left = {group_id for group_id, term in (await terms()).items() if term <= before[group_id]}
        for group_id, leader in (await cluster.leaders()).items():
            if group_id and group_id in left:
                target = ids[(nodes.index(leader) + 1) % len(nodes)]
                wanted = {"transfer": [{"group": group_id, "target": target}]}
                await leader.http("/debug/fault", wanted)
        return not left

    ids = [await node.node_id() for node in nodes]
    before = {each["group_id"]: each["term"] for each in await nodes[0].query("SHOW RAFT GROUPS")}
    await until(have_moved, 20, "change of all leaders")


@pytest.mark.parametrize("table", ["t", "hashed"])
@simulated(with_tables)
async def test_a_holder_keeps_its_row_and_the_waiters_their_places(cluster, table):
    holder, waiting = await (await roles(cluster))[0].connect(), []
    await holder.execute(f"BEGIN; UPDATE {table} SET v = 0 WHERE id = 1")
    for digit, node in enumerate(cluster.nodes * 2, 1):
        text = f"UPDATE {table} SET v = 10 * v + {digit} WHERE id = 1"
        waiting.append(await blocked(node, await node.connect(), f"BEGIN; {text}; COMMIT"))
    for node in cluster.nodes[:2]:
        await move_all_leads(cluster)
        assert not await node.query(f"SELECT FROM {table} WHERE id = 1 FOR UPDATE SKIP LOCKED")
    await holder.execute("COMMIT")
    assert await asyncio.gather(*waiting) == ["COMMIT"] * 6
    assert await holder.fetchval(f"SELECT v FROM {table} WHERE id = 1") == 123456


@simulated(with_tables)
async def test_a_statement_follows_a_row_that_got_another_key_under_the_last_leader(cluster):
    first, second, third = [await node.connect() for node in cluster.nodes]
    await first.execute("INSERT INTO t VALUES (10, 0), (11, 0)")
    await first.execute("BEGIN; SELECT FROM t WHERE id = 10 FOR UPDATE")
    text = "BEGIN; UPDATE t SET v = 1 WHERE id >= 10"
    updating = await blocked(cluster.nodes[1], second, text)
    await third.execute("UPDATE t SET id = 12 WHERE id = 11")
    await move_all_leads(cluster)
    await first.execute("COMMIT")
    assert await updating == "UPDATE 2"
    await second.execute("COMMIT")


@simulated(with_tables)
async def test_a_deadlock_is_found_between_waits_under_two_leaders(cluster):
    first, second = [await node.connect() for node in cluster.nodes[:2]]
    lock = "SELECT FROM hashed WHERE id = {} FOR UPDATE".format
    await first.execute(f"BEGIN; {lock(2)}")
    await second.execute(f"BEGIN; {lock(3)}")
    waiting = await blocked(cluster.nodes[0], first, lock(3))
    await move_all_leads(cluster)
    assert {await outcome(second, lock(2)), await waiting} == {"40P01", "SELECT 1"}
    for each in (first, second):
        await each.close()


@simulated(with_tables)
async def test_spilled_locks_travel_and_go_back_to_a_savepoint(cluster):
    holder, other, _ = [await node.connect() for node in cluster.nodes]
    await holder.execute(f"INSERT INTO large SELECT generate_series(1, {BULK_KEYS + 10})")
    await holder.execute("BEGIN; SELECT FROM large WHERE id > 5 FOR SHARE; SAVEPOINT s")
    await holder.execute("SELECT FROM large WHERE id BETWEEN 3 AND 8 FOR UPDATE")
    free = "SELECT FROM large WHERE id <= 10 FOR {} SKIP LOCKED".format
    await move_all_leads(cluster)
    assert [len(await other.fetch(free(mode))) for mode in ("SHARE", "UPDATE")] == [4, 2]
    await holder.execute("ROLLBACK TO s")
    await move_all_leads(cluster)
    assert [len(await other.fetch(free(mode))) for mode in ("SHARE", "UPDATE")] == [10, 5]
    assert await outcome(holder, "COMMIT") == "COMMIT"


@simulated(with_tables)
async def test_a_block_at_the_metadata_leader_keeps_its_table_and_advisory_locks(cluster):
    leader = await cluster.leader(0)
    node = next(each for each in cluster.nodes if each is not leader)
    async with leader.session() as holder, node.session() as other:
        await holder.execute("BEGIN; ALTER TABLE altered ADD v int; INSERT INTO altered VALUES (1)")
        await holder.execute("SELECT pg_advisory_xact_lock(7)")
        reading = await blocked(node, other, "SELECT * FROM altered")
        await move_all_leads(cluster)
        assert not (await node.query("SELECT pg_try_advisory_lock(7)"))[0][0]
        assert await outcome(holder, "COMMIT") == "COMMIT"
        assert await reading == "SELECT 1"


BUSY = {
    "single": ["INSERT INTO events DEFAULT VALUES", "INSERT INTO hashed (v) VALUES (-1)"],
    "rows": [
        "BEGIN",
        "UPDATE hashed SET v = v + 1 WHERE id = 5",
        "INSERT INTO events DEFAULT VALUES",
        "COMMIT",
    ],
    "metadata": [
        "BEGIN",
        "INSERT INTO events DEFAULT VALUES",
        "SELECT setval('loose', 5), nextval('loose'), txid_current(), pg_current_snapshot()",
        "NOTIFY news",
        "COMMIT",
    ],
    "ddl": [
        "BEGIN",
        "CREATE TABLE made{0} AS SELECT 1 AS id",
        "INSERT INTO events DEFAULT VALUES",
        "COMMIT",
        "DROP TABLE made{0}",
    ],
}


@pytest.mark.sample(2)
@pytest.mark.parametrize("kind", BUSY)
@simulated(with_tables)
async def test_work_in_flight_succeeds_once(cluster, kind):
    numbers = itertools.count()

    async def work(connection) -> None:
        number = next(numbers)
        for text in BUSY[kind]:
            await connection.execute(text.format(number))

    await cluster.nodes[0].query("TRUNCATE events")
    async with repeating([await node.connect() for node in cluster.nodes], work):
        for _ in cluster.nodes:
            await move_all_leads(cluster)
    assert len(await cluster.nodes[0].query("TABLE events")) == next(numbers)
