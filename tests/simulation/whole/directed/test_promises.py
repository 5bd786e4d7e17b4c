"""What ``docs/reference/consistency.md`` promises to the clients of a default cluster, times included."""

import asyncio
import itertools
import shutil

import pytest

from tests.simulation.whole.cluster import command
from tests.simulation.whole.directed.clients import (
    blocked,
    cut_off,
    delayed,
    frozen,
    outcome,
    repeating,
    roles,
    taking,
    with_table,
)
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until

pytestmark = pytest.mark.quick

ELECTION_SECONDS_MIN = 0.75
REFUSAL_SECONDS_MAX = 10.5  # The last pause between two tries may end after the limit.
ADD, READ = "UPDATE t SET v = v + 1 WHERE id = 1", "SELECT v FROM t WHERE id = 1"
EVENTUAL = {"nodedb.read_consistency": "eventual"}


async def with_both_tables(world):
    cluster = await with_table(world)
    await cluster.nodes[0].query(
        "CREATE TABLE hashed (id int PRIMARY KEY, v int) WITH (distribution = 'hash')"
    )
    await cluster.nodes[0].query("INSERT INTO hashed SELECT generate_series(1, 30), 0")
    return cluster


async def value_at(node, **options):
    return (await node.query(READ, **options))[0][0]


async def caught_up(node, value):
    async def shows_it():
        is_closed = not (await node.metrics())["nodedb_follower_read_lag_seconds"]
        return is_closed and await value_at(node, server_settings=EVENTUAL) == value

    await until(shows_it, 20, "value at the replica")


@pytest.mark.parametrize("table", ["t", "hashed"])
@simulated(with_both_tables)
async def test_waiters_at_all_nodes_get_a_row_in_order_of_arrival(cluster, table):
    holder, waiting = await cluster.nodes[0].connect(), []
    await holder.execute(f"BEGIN; UPDATE {table} SET v = 0 WHERE id = 1")
    for digit, node in enumerate(reversed(cluster.nodes * 2), 1):
        text = f"UPDATE {table} SET v = 10 * v + {digit} WHERE id = 1"
        waiting.append(await blocked(node, await node.connect(), text))
    await holder.execute("COMMIT")
    assert await asyncio.gather(*waiting) == ["UPDATE 1"] * 6
    assert await holder.fetchval(f"SELECT v FROM {table} WHERE id = 1") == 123456


@pytest.mark.parametrize("table", ["t", "hashed"])
@simulated(with_both_tables)
async def test_the_second_writer_of_a_row_checks_again_or_fails(cluster, table):
    first, second, third = [await node.connect() for node in cluster.nodes]
    await first.execute(f"UPDATE {table} SET v = 0 WHERE id = 1")
    text = f"UPDATE {table} SET v = v + 1 WHERE id = 1 AND v = 0"
    await first.execute(f"BEGIN; {text}")
    await third.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
    waiting = [await blocked(cluster.nodes[0], each, text) for each in (second, third)]
    await first.execute("COMMIT")
    assert await asyncio.gather(*waiting) == ["UPDATE 0", "40001"]
    await third.close()


@pytest.mark.parametrize("ending", ["ROLLBACK", "ROLLBACK TO s", "SELECT 1 / 0"])
@simulated(with_both_tables)
async def test_rows_are_released_before_a_rollback_is_answered(cluster, ending):
    near, _, far = await roles(cluster)
    async with far.session() as holder, near.session() as other:
        await holder.execute("BEGIN; SAVEPOINT s; SELECT FROM hashed FOR UPDATE")
        with delayed(cluster, far, 0.05):
            del cluster.world.network.delays[far.host, near.host]
            del cluster.world.network.delays[near.host, far.host]
            await outcome(holder, ending)
            assert await other.execute("SELECT FROM hashed FOR UPDATE SKIP LOCKED") == "SELECT 30"


@pytest.mark.parametrize("lock", ["LOCK t", "SELECT pg_advisory_xact_lock(1)"])
@simulated(with_both_tables)
async def test_rollback_to_a_savepoint_releases_global_locks(cluster, lock):
    for node, other in itertools.pairwise(cluster.nodes):
        async with node.session() as holder, other.session() as waiter:
            await holder.execute(f"BEGIN; SELECT FROM hashed; SAVEPOINT s; {lock}; ROLLBACK TO s")
            assert await outcome(waiter, f"BEGIN; SET lock_timeout = 2000; {lock}; END") == "COMMIT"


@simulated(with_both_tables)
async def test_a_drained_leader_hands_over_and_nobody_waits_for_an_election(cluster):
    leader, *others = await roles(cluster)
    counter = itertools.count(await value_at(leader))

    async def write(client):
        with taking(cluster.world, 0, ELECTION_SECONDS_MIN):
            await client.execute(ADD)
        next(counter)
        await asyncio.sleep(0.03)

    async with leader.session() as block:
        await block.execute("BEGIN; UPDATE hashed SET v = -1")
        async with repeating([await node.connect() for node in others], write):
            draining = asyncio.create_task(leader.drain())
            await asyncio.sleep(0.3)
            assert await outcome(block, "COMMIT") == "COMMIT"
            await draining
            await asyncio.sleep(0.1)
    leader.start()
    await leader.ready()
    assert await value_at(leader) == next(counter)


@simulated(with_both_tables)
async def test_a_lost_leader_only_delays_blocks_and_single_statements(cluster):
    leader, other, _ = await roles(cluster)
    before = await value_at(leader)
    async with other.session() as block, other.session() as client:
        await block.execute("BEGIN")
        await block.execute(ADD)
        leader.kill()
        with taking(cluster.world, 0, 5):
            adding = asyncio.create_task(client.execute(ADD))
            assert await outcome(block, "COMMIT") == "COMMIT"
            await adding
    leader.start()
    await leader.ready()
    assert await value_at(leader) == before + 2


@simulated(with_both_tables)
async def test_a_thawed_leader_serves_no_old_row_and_commits_no_old_block(cluster):
    leader, other, _ = await roles(cluster)
    async with leader.session() as reader, leader.session() as block:
        before = await reader.fetchval(READ)
        await block.execute(f"BEGIN; {ADD}")
        with frozen(leader), taking(cluster.world, 0, 5):
            await other.query(ADD)
        with cut_off(cluster, leader):  # It hears its client before it hears of its successor.
            reading = asyncio.create_task(reader.fetchval(READ))
            await asyncio.sleep(0.1)
        assert await reading == before + 1
        assert await outcome(block, "COMMIT") == "40001"


@simulated(with_both_tables)
async def test_a_minority_refuses_in_time_and_catches_up_when_the_network_heals(cluster):
    victim, other, _ = await roles(cluster)
    before, client = await value_at(victim), await victim.connect()
    await caught_up(victim, before)
    with cut_off(cluster, victim):
        with taking(cluster.world, 0, 5):
            await other.query(ADD)
        with taking(cluster.world, 0, REFUSAL_SECONDS_MAX):
            writing = asyncio.create_task(outcome(client, ADD))
            async with victim.session(server_settings={"statement_timeout": "1s"}) as hasty:
                with taking(cluster.world, 0, 1.1):
                    assert await outcome(hasty, READ) in ("57P03", "57014")
            assert len(await victim.query("SHOW NODES")) == 3
            assert await victim.query("SELECT FROM pg_class WHERE relname = 't'")
            assert await value_at(victim, server_settings=EVENTUAL) == before
            assert await writing == "57P03"
        assert not await victim.is_ready()
    await victim.ready()
    assert await client.fetchval(READ) == before + 1
    await client.execute(ADD)
    await caught_up(victim, before + 2)


@simulated(with_both_tables)
async def test_the_wait_for_a_lost_request_counts_towards_the_refusal(cluster):
    *_, victim = await roles(cluster)
    async with victim.session(server_settings={"nodedb.forwarding": "off"}) as client:
        await client.execute(READ)
        with cut_off(cluster, victim), taking(cluster.world, 0, REFUSAL_SECONDS_MAX):
            assert await outcome(client, "SELECT sum(v) FROM hashed") == "57P03"


@simulated(with_both_tables)
async def test_a_commit_does_not_wait_for_the_slowest(cluster):
    leader, _, slow = await roles(cluster)
    async with leader.session() as client:
        await client.execute(ADD)
        with delayed(cluster, slow, 0.4), taking(cluster.world, 0, 0.2):
            for _ in range(10):
                await client.execute(ADD)
    await caught_up(slow, await value_at(leader))


@pytest.mark.parametrize("blow", ["kill", "lose_power"])
@simulated(with_both_tables)
async def test_acknowledged_commits_survive_the_end_of_all_nodes(cluster, blow):
    await cluster.ready()
    for node in cluster.nodes:
        node.change(sync_seconds=0.02)  # An answer that did not wait for the disk would be early.
    await survive(cluster, blow, ("t", "hashed"))
    for node in cluster.nodes:
        node.change(sync_seconds=0.0005)


async def survive(cluster, blow, tables):
    value = await value_at(cluster.nodes[0]) + 1
    async with cluster.nodes[0].session() as client:
        await client.execute(";".join(f"UPDATE {table} SET v = {value}" for table in tables))
        for node in cluster.nodes:
            getattr(node, blow)()
    for node in cluster.nodes:
        node.start()
    await cluster.ready()
    for table in tables:
        assert await cluster.nodes[-1].query(f"SELECT DISTINCT v FROM {table}") == [(value,)]


@simulated(with_both_tables)
async def test_acknowledged_commits_survive_on_a_standalone_node(cluster):
    alone = await with_table(cluster.world, 1, name="alone")
    alone.nodes[0].change(sync_seconds=0.02)
    for blow in ("kill", "lose_power", "lose_power"):
        await survive(alone, blow, ("t",))
    alone.nodes[0].kill()


@simulated(with_both_tables)
async def test_a_node_without_its_disk_is_refused_until_it_is_forgotten(cluster):
    keeper, _, lost = await roles(cluster)
    node_id, value = await lost.node_id(), await value_at(keeper)
    lost.kill()
    shutil.rmtree(lost.store)
    lost.start()
    assert await lost.ended()
    assert "is a member with another store" in lost.log()
    dead = f"SELECT FROM [SHOW NODES] WHERE node_id = {node_id} AND liveness = 'dead'"
    oracle = await cluster.leader(0)
    await until(lambda: oracle.query(dead), 30, "dead node")
    status, text = await command(cluster.world, "node", "forget", str(node_id), "--url", oracle.url)
    assert status == 0, text
    shutil.rmtree(lost.store)
    lost.start()
    await lost.ready()
    assert await lost.node_id() > 3

    async def votes_everywhere():
        groups = await lost.query("SELECT role, members FROM [SHOW RAFT GROUPS] WHERE vshards > 0")
        return all(role in ("leader", "follower") and members == 3 for role, members in groups)

    await until(votes_everywhere, 60, "three voters again")
    with frozen(keeper):
        assert await value_at(lost) == value
