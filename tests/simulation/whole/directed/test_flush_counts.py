"""How many flushes of the log, and rounds of Raft, sequences, NOTIFY and DDL take.

Rounds are counted at the node that leads both the metadata group and the tables' home. There each
round trip that a client waits for is a round of Raft, or else DDL's question to all processes.
"""

import asyncio
import contextlib

import pytest

from tests.simulation.whole.directed.clients import roles, with_table
from tests.simulation.whole.directed.shops import Client, charge_only_hops
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import CLIENT_HOST

FLUSH_SECONDS = 0.003
VALUES = 10_000
REPEATS = 40
SPARE = 6
"""Flushes of a series that are not its own, such as those of the oracle's window."""
NOTIFYING = "WITH w AS (UPDATE t SET v = v + 1 RETURNING v) SELECT pg_notify('c', v::text) FROM w"


async def on_slow_disks(world):
    """Return a standalone node and a cluster, by their sizes."""
    clusters = {size: await with_table(world, size, name=f"of{size}-") for size in (1, 3)}
    world.network.delay_seconds = world.slack_seconds = FLUSH_SECONDS / 50
    for cluster in clusters.values():
        for node in cluster.nodes:
            node.change(step_seconds=1e-7, sync_seconds=FLUSH_SECONDS)
            world.network.delays |= dict.fromkeys(node.links([CLIENT_HOST]), FLUSH_SECONDS / 20)
    return clusters


async def with_slow_links(world):
    cluster = await with_table(world)
    leader = (await roles(cluster))[0]
    assert leader is await cluster.leader(0)
    charge_only_hops(cluster)
    return Client(leader, "nodedb")


@contextlib.asynccontextmanager
async def flushing(cluster, most: int):
    """Require that no node flushes its log more often for a block, including its aftermath."""

    async def counts() -> list[float]:
        await asyncio.sleep(0.3)
        return [(await node.metrics())["nodedb_log_flushes_total"] for node in cluster.nodes]

    before = await counts()
    yield
    made = [late - early for early, late in zip(before, await counts(), strict=True)]
    assert 0 < max(made) <= most, made


@pytest.mark.parametrize(("size", "distribution"), [(1, "auto"), (3, "auto"), (3, "hash")])
@pytest.mark.parametrize("way", ["insert", "copy"])
@simulated(on_slow_disks)
async def test_ten_thousand_serial_values(clusters, size, distribution, way):
    name = f"{way}_{distribution}"
    async with clusters[size].nodes[-1].session() as client:
        await client.execute(f"SET nodedb.distribution = {distribution}")
        await client.execute(f"CREATE TABLE {name} (id serial PRIMARY KEY, n int)")
        async with flushing(clusters[size], 30):
            if way == "copy":
                await client.copy_records_to_table(name, columns=["n"], records=[(0,)] * VALUES)
            else:
                await client.execute(f"INSERT INTO {name} (n) SELECT generate_series(1, {VALUES})")
        assert await client.fetch(f"SELECT min(id), max(id) FROM {name}") == [(1, VALUES)]


@pytest.mark.parametrize("size", [1, 3])
@simulated(on_slow_disks)
async def test_single_rows_take_hardly_more_than_their_commits(clusters, size):
    async with clusters[size].nodes[-1].session() as client:
        await client.execute("CREATE TABLE single (id serial PRIMARY KEY)")
        async with flushing(clusters[size], 400 + 5 + SPARE):
            for number in range(1, 401):
                assert (
                    await client.fetchval("INSERT INTO single DEFAULT VALUES RETURNING id")
                    == number
                )


@pytest.mark.parametrize("place", [0, -1])
@pytest.mark.parametrize(("text", "each"), [("NOTIFY c", 1), (NOTIFYING, 2)])
@simulated(on_slow_disks)
async def test_a_series_of_notifying_commits_shares_entries(clusters, text, each, place):
    async with clusters[3].nodes[place].session() as client:
        await client.execute(text)
        async with flushing(clusters[3], each * REPEATS + SPARE):
            for _ in range(REPEATS):
                await client.execute(text)


@simulated(on_slow_disks)
async def test_a_series_of_drops_shares_the_entries_that_clear_its_tables(clusters):
    async with clusters[3].nodes[-1].session() as client, flushing(clusters[3], 3 * REPEATS):
        for _ in range(REPEATS):
            await client.execute("CREATE TABLE brief (id serial PRIMARY KEY)")
            await client.execute("DROP TABLE brief")


@pytest.mark.parametrize(
    ("text", "rounds"), [("UPDATE t SET v = v + 1", 1), ("NOTIFY c", 1), (NOTIFYING, 2)]
)
@simulated(with_slow_links)
async def test_the_rounds_before_a_commit_is_answered(client, text, rounds):
    counts = []
    for _ in range(5):
        await asyncio.sleep(0.05)
        counts.append(client.execute(text))
    assert sorted(counts)[:3] == [rounds] * 3, counts


@simulated(with_slow_links)
async def test_an_unused_sequence_adds_no_round_to_its_table(client):
    def least(key: str) -> int:
        return min(client.execute(f"CREATE TABLE {key}{n} (id {key})") for n in range(3))

    assert least("serial") == least("int") == 2


@pytest.mark.parametrize("size", [1, 3])
@simulated(on_slow_disks)
async def test_new_sequences_keep_their_values_over_a_power_loss(clusters, size):
    cluster = clusters[size]
    async with cluster.nodes[-1].session() as client:
        await client.execute("""
            CREATE SEQUENCE unused START 7;
            CREATE SEQUENCE used; SELECT nextval('used');
            CREATE SEQUENCE restarted RESTART 5;
            CREATE SEQUENCE at_once; ALTER SEQUENCE at_once START 9;
            CREATE SEQUENCE later;
            CREATE TABLE owner (id int GENERATED ALWAYS AS IDENTITY (START 3))""")
        await client.execute("ALTER SEQUENCE later START 9; ALTER TABLE owner ALTER id SET START 9")
    for node in cluster.nodes:
        node.lose_power()
    for node in cluster.nodes:
        await node.ended()
        node.start()
    await cluster.ready()
    names = ["unused", "used", "restarted", "at_once", "later", "owner_id_seq"]
    drawn = await cluster.nodes[0].query("SELECT nextval(n) FROM unnest($1::text[]) n", names)
    assert [value for (value,) in drawn] == [7, 2, 5, 1, 1, 3]
