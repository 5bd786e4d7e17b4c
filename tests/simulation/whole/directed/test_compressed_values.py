"""Documents take no more requests than short rows do, and a damaged one can be deleted."""

import json

import pytest

from nodedb.storage.codecs import packed_rows
from tests.lib.documents import order_document
from tests.simulation.whole.directed.clients import outcome, roles, with_table
from tests.simulation.whole.directed.shops import Client, charge_only_hops
from tests.simulation.whole.launcher import simulate

DOCUMENT = order_document(50_000)
STATEMENTS = (
    "SELECT doc FROM {} WHERE id = 3",
    "SELECT doc FROM {} WHERE id > 0",
    "SELECT id FROM {} WHERE doc ->> 'kind' = 'order'",
    "UPDATE {} SET n = n + 1 WHERE id = 3",
)


async def use_documents(world) -> None:
    cluster = await with_table(world)
    leader, _, far = await roles(cluster)
    await leader.query("ALTER CLUSTER SET rebalance_interval = 0")
    for table, document in ("short", '{"kind": "order"}'), ("long", DOCUMENT):
        await leader.query(f"CREATE TABLE {table} (id int PRIMARY KEY, n int, doc jsonb)")
        await leader.query(f"INSERT INTO {table} SELECT generate_series(1, 9), 0, '{document}'")
    async with far.session() as reader:
        await reader.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM t")
        charge_only_hops(cluster)
        client = Client(far, "nodedb")
        client.query("SET nodedb.forwarding = off")
        for text in STATEMENTS:
            short, long = (
                min(client.execute(text.format(table)) for _ in range(4))
                for table in ("short", "long")
            )
            assert 0 < long <= short, text
        [(count, text)] = await reader.fetch("SELECT n, doc FROM long WHERE id = 3")
        assert (count, json.loads(text)) == (0, json.loads(DOCUMENT))
    assert await far.query("SELECT n, doc = $1 FROM long WHERE id = 3", DOCUMENT) == [(4, True)]


def test_documents_take_no_more_round_trips_than_short_rows() -> None:
    simulate(use_documents)


def _spoil_frames() -> None:
    """Flip a bit in each frame of a certain word, before any checksum of the engine is computed."""
    compress = packed_rows.compress

    def spoiling(data: bytes) -> bytes:
        frame = compress(data)
        return frame[:-1] + bytes((frame[-1] ^ (b"spoilt" in data),))

    packed_rows.compress = spoiling


async def delete_a_damaged_document(world, size: int) -> None:
    world.on_start.append(_spoil_frames)
    cluster = await with_table(world, size)
    await cluster.ready()
    async with cluster.nodes[0].session() as client:
        await client.execute("CREATE TABLE d (id int PRIMARY KEY, n int UNIQUE, doc text)")
    for node in cluster.nodes:
        async with node.session() as client:
            await client.execute("SET nodedb.forwarding = off")
            await client.execute("INSERT INTO d VALUES (1, 7, repeat('spoilt', 2000))")
            assert await outcome(client, "SELECT doc FROM d") == "XX001"
            assert await outcome(client, "DELETE FROM d WHERE id = 1 RETURNING doc") == "XX001"
            assert await outcome(client, "DELETE FROM d WHERE id = 1") == "DELETE 1"
            assert await client.fetch("SELECT n FROM d WHERE n = 7") == []


@pytest.mark.parametrize("size", [1, 3])
def test_a_row_with_a_damaged_value_can_be_deleted(size: int) -> None:
    simulate(delete_a_damaged_document, size)
