"""Listeners hear exactly the commits, in their order, whatever becomes of other senders."""

import asyncio
import contextlib

from cluster.ids import VSHARD_COUNT
from nodedb.kv.keys import vshard_of
from tests.simulation.whole.directed.clients import cut_off, outcome, roles, with_table
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until

SECONDS = 5


@contextlib.asynccontextmanager
async def listening(node):
    """Give a session that listens, and the payloads that it has heard."""
    async with node.session() as session:
        heard = []
        await session.add_listener("news", lambda *told: heard.append(told[-1]))
        yield session, heard


@simulated(with_table)
async def test_a_commit_that_fails_tells_nothing_and_holds_up_nobody(cluster):
    await cluster.nodes[0].query(
        "CREATE TABLE duty (id int PRIMARY KEY, is_on bool) WITH (distribution = 'hash')"
    )
    await cluster.nodes[0].query("INSERT INTO duty SELECT generate_series(0, 19), true")
    async with (
        cluster.nodes[0].session() as first,
        cluster.nodes[1].session() as second,
        listening(cluster.nodes[2]) as (_, heard),
    ):
        for place, session in enumerate((first, second)):
            await session.execute(
                "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT count(*) FROM duty WHERE is_on;"
                f"UPDATE duty SET is_on = false WHERE id = {place}; NOTIFY news, '{place}'"
            )
        outcomes = await asyncio.gather(outcome(first, "COMMIT"), outcome(second, "COMMIT"))
        assert "40001" in outcomes
        await first.execute("NOTIFY news, 'later'")
        await until(lambda: "later" in heard, SECONDS, "notification")
        committed = [str(place) for place, each in enumerate(outcomes) if each == "COMMIT"]
        assert heard == [*committed, "later"]


@simulated(with_table)
async def test_a_sender_hears_itself_although_earlier_commits_are_under_way(cluster):
    counting = (
        "WITH u AS (UPDATE t SET v = v + 1 RETURNING v) SELECT v, pg_notify('news', v::text) FROM u"
    )

    async def count(node):
        async with node.session() as session:
            for _ in range(20):
                await session.execute(counting)

    async with listening(cluster.nodes[2]) as (session, heard):
        [(before,)] = await session.fetch("SELECT v FROM t")
        counters = asyncio.gather(*map(count, cluster.nodes[:2]))
        for number in range(20):
            await session.execute(f"NOTIFY news, 'own {number}'")
            await asyncio.sleep(0)  # asyncpg calls its listeners in the loop's next turn.
            assert f"own {number}" in heard
        await counters
        await until(lambda: len(heard) >= 60, SECONDS, "notifications")
        counts = [int(each) - before for each in heard if each.isdigit()]
        assert counts == list(range(1, 41))


@simulated(with_table)
async def test_a_sender_that_is_cut_off_fails_and_is_never_heard(cluster):
    leader, _, far = await roles(cluster)
    async with listening(leader) as (session, heard), far.session() as sender:
        await sender.execute("NOTIFY news, 'before'")
        with cut_off(cluster, far):
            assert await outcome(sender, "NOTIFY news, 'cut off'") in ("57P03", "40001")
        await cluster.ready()
        await session.execute("NOTIFY news, 'after'")
        await until(lambda: "after" in heard, SECONDS, "notification")
        assert heard == ["before", "after"]


@simulated(with_table)
async def test_a_replication_slot_does_not_take_the_record_of_a_ticket_for_a_row(cluster):
    """The record's key has its vshard where a table's key has an index: 0 chunks, and 1 rows."""
    keys = [((1 << 63) + number).to_bytes(8, "big") for number in range(4 * VSHARD_COUNT)]
    vshards = [vshard_of(key) for key in keys]
    async with cluster.nodes[0].session() as session:
        await session.execute(
            "CREATE TABLE spread (id bigint PRIMARY KEY, v int) WITH (distribution = 'hash')"
        )
        await session.execute("SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
        for vshard in (0, 1):
            key = vshards.index(vshard)
            assert await session.fetchval(f"SHOW ROUTING FOR TABLE spread KEY ({key})") == vshard
            await session.execute(f"INSERT INTO spread VALUES ({key}, 0); NOTIFY news")
            for _ in range(3):
                await session.execute(f"UPDATE spread SET v = v + 1 WHERE id = {key}; NOTIFY news")
        changes = await session.fetch(
            "SELECT data FROM pg_logical_slot_get_changes('s', NULL, NULL)"
        )
        await session.execute("SELECT pg_drop_replication_slot('s')")
    rows = [text.split(": ")[1] for (text,) in changes if not text.startswith(("BEGIN", "COMMIT"))]
    assert rows == ["INSERT", "UPDATE", "UPDATE", "UPDATE"] * 2
