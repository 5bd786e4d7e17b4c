"""Rewrites and refreshes end beside other sessions wherever they would end under their lock."""

import asyncio
import io

import pytest

from nodedb.derived.fill import table_copy
from tests.simulation.whole.cluster import READY_SECONDS
from tests.simulation.whole.directed.clients import blocked, outcome, repeating
from tests.simulation.whole.directed.fills import ROWS, held, start, with_table
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until

DONE, REFRESHED = "ALTER TABLE", "REFRESH MATERIALIZED VIEW"
REWRITE, REFRESH = "ALTER TABLE t ALTER v TYPE bigint USING v + 1", f"{REFRESHED} m"
OLD_SNAPSHOT = "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1"


async def standalone(world):
    table_copy.NEAR_KEYS, table_copy.LOCKED_KEYS_MAX = 4, 16
    return await start(world, size=1)


async def rewrite_count(db):
    [(count, rows)] = await db.fetch("SELECT v - id, count(*) FROM t GROUP BY 1")
    assert rows == ROWS
    return count


@pytest.mark.parametrize(("text", "tag"), [(REWRITE, DONE), (REFRESH, REFRESHED)])
@simulated(standalone)
async def test_statements_that_queue_for_one_table_all_end(cluster, text, tag):
    db, node = await with_table(cluster), cluster.nodes[0]
    await db.execute("CREATE MATERIALIZED VIEW m AS SELECT id FROM t")
    others = [await node.connect(server_settings={"statement_timeout": "3s"}) for _ in range(3)]
    async with db.transaction():
        await db.execute(text)
        statements = [await blocked(node, each, text) for each in others]
    assert await asyncio.gather(*statements) == [tag] * 3
    assert await rewrite_count(db) == (4 if tag == DONE else 0)


@pytest.mark.parametrize("lock_timeout", ["0", "5s"])
@simulated(standalone)
async def test_a_rewrite_ends_although_transactions_always_overlap(cluster, lock_timeout):
    async def read(connection):
        seconds = 1.3 + 0.11 * readers.index(connection)
        await connection.execute(f"SELECT pg_sleep({seconds}) FROM t WHERE id = 1")

    db = await with_table(cluster)
    await db.execute(f"SET statement_timeout = '40s'; SET lock_timeout = '{lock_timeout}'")
    readers = [await cluster.nodes[0].connect() for _ in range(6)]
    async with repeating(readers, read):
        assert await outcome(db, REWRITE) == DONE
    assert await rewrite_count(db) == 1


@simulated(standalone)
async def test_lock_timeout_ends_the_wait_before_a_longer_statement_timeout(cluster):
    db = await with_table(cluster)
    await db.execute("SET lock_timeout = '4s'; SET statement_timeout = '8s'")
    async with cluster.nodes[0].session() as reader:
        await reader.execute("BEGIN; TABLE t")
        assert await outcome(db, REWRITE) == "55P03"


@simulated(standalone)
async def test_a_rewrite_ends_although_it_never_catches_up(cluster):
    async def write(connection):
        await connection.execute("UPDATE t SET body = body::int + 1")
        writes.append(None)

    db, writes = await with_table(cluster), []
    await db.execute("SET statement_timeout = '3s'")
    async with repeating([await cluster.nodes[0].connect()], write):
        assert await outcome(db, REWRITE) == DONE
    assert await rewrite_count(db) == 1
    assert await db.fetchval("SELECT every(body::int - id = $1) FROM t", len(writes))


@pytest.mark.parametrize(
    ("first", "text", "tag"),
    [
        ("TABLE t", REWRITE, DONE),
        ("UPDATE t SET body = ''", REWRITE, DONE),
        ("TABLE m", REFRESH, REFRESHED),
    ],
)
@simulated(start)
async def test_an_earlier_transaction_may_take_a_stronger_lock(cluster, first, text, tag):
    waiting = (
        "SELECT FROM pg_locks WHERE NOT granted UNION ALL"
        " SELECT FROM pg_stat_progress_create_index WHERE current_locker_pid > 0"
    )
    db, node = await with_table(cluster), cluster.nodes[0]
    await db.execute("CREATE MATERIALIZED VIEW m AS SELECT id FROM t")
    async with node.session() as other:
        async with db.transaction():
            await db.execute(first)
            statement = asyncio.create_task(outcome(other, text))
            await until(lambda: node.query(waiting), READY_SECONDS, "wait for the transaction")
            await db.execute("ANALYZE t, m")
        assert await statement == tag
    assert await rewrite_count(db) == (tag == DONE)


@pytest.mark.parametrize("layout", ["home", "hash"])
@simulated(start)
async def test_an_older_snapshot_finds_the_table_empty_and_may_insert(cluster, layout):
    db = await with_table(cluster, f"distribution = '{layout}'")
    await db.execute(
        "CREATE OR REPLACE FUNCTION counted() RETURNS int LANGUAGE plpgsql"
        " AS 'BEGIN RETURN (SELECT count(*) FROM t); END'"
    )
    async with cluster.nodes[1].session() as old:
        async with held(cluster, REWRITE):
            await old.execute(OLD_SNAPSHOT)
        assert tuple(await old.fetchrow("SELECT count(*), counted() FROM t")) == (0, 0)
        assert await outcome(old, "SELECT FROM t WHERE id = 1") == "SELECT 0"
        assert await old.copy_from_table("t", output=io.BytesIO()) == "COPY 0"
        await old.copy_records_to_table("t", records=[(-1, 0, "")])
        await old.execute("INSERT INTO t VALUES (-2); DO 'BEGIN INSERT INTO t VALUES (-3); END'")
        await old.execute("SAVEPOINT s")
        for text, state in (
            ("INSERT INTO t VALUES (1)", "23505"),
            ("INSERT INTO t SELECT id + 100 FROM t", "40001"),
            ("SELECT counted()", "40001"),
            ("DELETE FROM t", "40001"),
        ):
            assert await outcome(old, text) == state
            await old.execute("ROLLBACK TO s")
        await old.execute("COMMIT")
    assert await db.fetchval("SELECT count(*) FROM t") == ROWS + 3
