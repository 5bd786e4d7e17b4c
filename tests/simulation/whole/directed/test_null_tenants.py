"""Nullable tenant columns on three nodes with their default settings, with a client at each."""

import asyncio
import itertools

import asyncpg
import pytest

from tests.lib import null_tenants
from tests.simulation.whole.directed import fills
from tests.simulation.whole.directed.test_fills import require_sound, restored_past, rows
from tests.simulation.whole.sharing import simulated

RESTORED = "TABLE a", "TABLE b", "TABLE p", "SELECT id FROM a WHERE t IS NULL AND m = 4"


async def start(world):
    return await fills.start(world, snapshot_age="60s", kept_seconds=60)


async def answer(db, text):
    try:
        return await db.execute(text) if "; " in text else sorted(await rows(db, text), key=repr)
    except asyncpg.PostgresError as error:
        return error.sqlstate


async def twins(cluster, kind):
    """Return the sessions of each node in two new databases, the second with sharded tables."""
    names = [f"plain_{kind}", f"sharded_{kind}"]
    for name in names:
        await cluster.nodes[0].query(f"CREATE DATABASE {name}")
    pairs = [[await node.connect(database=name) for name in names] for node in cluster.nodes]
    for db, is_sharded in zip(pairs[0], (False, True), strict=True):
        await db.execute(null_tenants.tables(kind, is_sharded=is_sharded))
    return pairs


@pytest.mark.quick_sample(1)
@pytest.mark.parametrize("kind", ["int", "text", "numeric"])
@simulated(start)
async def test_statements_answer_as_at_home(cluster, kind):
    pairs = await twins(cluster, kind)
    turns = itertools.cycle(pairs)
    plain, sharded = pairs[0]
    for text in null_tenants.STATEMENTS:
        if not plain.is_in_transaction():
            plain, sharded = next(turns)
        assert await answer(sharded, text) == await answer(plain, text), text
    await require_sound(sharded)


@simulated(start)
async def test_the_stream_the_past_and_a_copy_have_the_rows(cluster):
    async def changes(db):
        await db.execute("SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
        await db.execute("UPDATE p SET t = CASE WHEN t IS NULL THEN 1::int8 END")
        await db.copy_records_to_table("p", records=[(40, None, 1), (41, 2, 1)])
        await db.execute("DELETE FROM p WHERE id < 3")
        stream = await rows(db, "SELECT data FROM pg_logical_slot_get_changes('s', NULL, NULL)")
        await db.execute("SELECT pg_drop_replication_slot('s')")
        return sorted(line for (line,) in stream if line.startswith("table"))

    pairs = await twins(cluster, "int8")
    plain, sharded = pairs[-1]
    assert await changes(sharded) == await changes(plain) != []
    expected = [await answer(plain, text) for text in RESTORED]
    moment = await sharded.fetchval("SELECT clock_timestamp()::text")
    await asyncio.sleep(0.01)
    for change in ("RESET (distribute_by)", "SET (distribute_by = 't NULL')"):
        await sharded.execute(f"ALTER TABLE a {change}")
        past = f"SELECT * FROM a AS OF SYSTEM TIME '{moment}' WHERE t IS NULL AND m = 4"
        assert [row[:1] for row in await rows(sharded, past)] == [(4,)]
    for db in itertools.chain(*pairs):
        await db.close()
    await cluster.nodes[0].query("CREATE DATABASE copied TEMPLATE sharded_int8")
    copied = await cluster.nodes[1].connect(database="copied")
    assert [await answer(copied, text) for text in RESTORED] == expected
    await require_sound(copied)


@simulated(start)
async def test_a_restore_merges_the_log_into_rows_without_a_tenant(cluster):
    async def change(db, archive):
        await db.execute("UPDATE t SET v = NULL WHERE id % 3 = 0")
        await db.execute("ALTER TABLE t SET (distribute_by = 'v NULL')")
        await archive()
        await db.execute("UPDATE t SET v = CASE WHEN v IS NULL THEN 1 END WHERE id < 8")
        await db.execute("DELETE FROM t WHERE id = 9; UPDATE t SET body = 'new' WHERE id = 12")

    assert await restored_past(cluster, change) == fills.ROWS
