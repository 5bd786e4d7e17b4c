"""Statements that meet a row while it changes its tenant end as they do in PostgreSQL."""

import asyncio
from random import Random

import pytest

from nodedb.kv.locks.held import BULK_KEYS
from tests.simulation.whole.directed.clients import blocked, delayed, outcome, taking
from tests.simulation.whole.directed.test_fills import require_sound, rows, standalone
from tests.simulation.whole.directed.test_tenant_layouts import start
from tests.simulation.whole.sharing import simulated

INSERT = "INSERT INTO t VALUES (1, {})"
UPSERT = f"{INSERT} ON CONFLICT (id) DO UPDATE SET v = excluded.v"
IGNORE = f"{INSERT} ON CONFLICT DO NOTHING"
MOVE = "UPDATE t SET v = {} WHERE id = 1"
DELETE = "DELETE FROM t WHERE id = 1"
HOP = 0.02
"""Seconds of virtual time for a message, by which round trips are counted."""


async def with_rows(cluster, count):
    db = await cluster.nodes[-1].connect(statement_cache_size=0)
    await db.execute(
        "DROP TABLE IF EXISTS t CASCADE;"
        "CREATE TABLE t (id int PRIMARY KEY, v int NOT NULL) WITH (distribute_by = v);"
        f"INSERT INTO t SELECT g, g FROM generate_series(1, {count}) g"
    )
    return db


each_writer = pytest.mark.parametrize(
    ("text", "expected"),
    [
        (INSERT, "23505"),
        ("INSERT INTO t VALUES (5, 5), (1, {}), (6, 6)", "23505"),
        (UPSERT, "INSERT 0 1"),
        (IGNORE, "INSERT 0 0"),
        ("UPDATE t SET id = 1, v = {} WHERE id = 2", "23505"),
    ],
    ids=["insert", "batch", "upsert", "ignore", "update"],
)


@each_writer
@simulated(start)
async def test_a_writer_that_waits_for_a_key_leaves_its_place_free(cluster, text, expected):
    await take_the_place_of_a_waiter(cluster, text, expected)


@each_writer
@simulated(standalone)
async def test_a_standalone_writer_leaves_its_place_free_too(cluster, text, expected):
    await take_the_place_of_a_waiter(cluster, text, expected)


@simulated(standalone)
async def test_a_writer_with_spilled_locks_leaves_its_place_free(cluster):
    db, (node,) = await with_rows(cluster, 1), cluster.nodes
    async with node.session() as other:
        await other.execute(
            f"BEGIN; INSERT INTO t SELECT g, 0 FROM generate_series(2, {BULK_KEYS}) g"
        )
        await db.execute(f"BEGIN; {DELETE}")
        waiting = await blocked(node, other, INSERT.format(77))
        await db.execute(f"{INSERT.format(77)}; COMMIT")
        assert await waiting == "23505"


@pytest.mark.parametrize("plans", ["never", "always"])
@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (INSERT, "23505"),
        (UPSERT, "INSERT 0 1"),
        ("UPDATE t SET id = 1, v = {} WHERE id = 2 AND v = 2", "23505"),
    ],
    ids=["insert", "upsert", "update"],
)
@simulated(standalone)
async def test_a_prepared_writer_in_a_block_leaves_its_place_free(cluster, text, expected, plans):
    db, (node,), text = await with_rows(cluster, 2), cluster.nodes, text.format("$1")
    async with node.session() as other:
        await other.execute(f"SET nodedb.compiled_plans = {plans}; BEGIN")
        for _ in range(8):  # Its plan becomes a generic one.
            await other.execute(DELETE)
            await other.execute(text, 77)
            await other.execute("ROLLBACK; BEGIN")
        await db.execute(f"BEGIN; {DELETE}")
        waiting = await blocked(node, other, text, 77)
        assert await outcome(db, f"{INSERT.format(77)}; COMMIT") == "COMMIT"
        assert await waiting == expected


async def take_the_place_of_a_waiter(cluster, text, expected):
    db = await with_rows(cluster, 2)
    for node in cluster.nodes:
        for before, first, second in ((MOVE, DELETE, INSERT), (DELETE, INSERT, MOVE)):
            await db.execute(before.format(1))
            async with node.session() as other:
                await db.execute(f"BEGIN; {first.format(1)}")
                waiting = await blocked(node, other, text.format(77))
                await db.execute(f"{second.format(77)}; COMMIT")
                assert await waiting == expected, (node.name, first)


@simulated(start)
async def test_an_update_that_waits_leaves_the_places_of_its_later_rows_free(cluster):
    for node in cluster.nodes:
        db = await with_rows(cluster, 4)
        async with node.session() as other:
            await db.execute("BEGIN; DELETE FROM t WHERE id <= 2")
            waiting = await blocked(node, other, "UPDATE t SET id = id - 2, v = 77 WHERE id > 2")
            await db.execute(
                "INSERT INTO t VALUES (1, 77), (2, 77); DELETE FROM t WHERE id <= 2; COMMIT"
            )
            assert await waiting == "UPDATE 2", node.name
        assert [row[0] for row in await db.fetch("SELECT id FROM t ORDER BY id")] == [1, 2]
        await require_sound(db)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("INSERT INTO t SELECT 2 - g, g FROM generate_series(1, 150) g", "INSERT 0 150"),
        ("UPDATE t SET id = 3 - id WHERE id > 1", "UPDATE 149"),
    ],
    ids=["insert", "update"],
)
@simulated(start)
async def test_a_bulk_write_goes_on_in_batches_after_a_wait(cluster, text, expected):
    db, node = await with_rows(cluster, 150), cluster.nodes[0]
    async with node.session() as other:
        await other.execute("SET nodedb.forwarding = off; BEGIN")
        await db.execute(f"{MOVE.format(0)}")
        await db.execute(f"BEGIN; {DELETE}")
        waiting = await blocked(node, other, text)
        with delayed(cluster, node, HOP), taking(cluster.world, 0, 60 * HOP):
            await db.execute("COMMIT")
            assert await waiting == expected
        await other.execute("COMMIT")
    await require_sound(db)


@simulated(start)
async def test_many_rows_change_their_tenants_in_few_round_trips(cluster):
    db, node = await with_rows(cluster, 150), cluster.nodes[0]
    async with node.session() as other:
        await other.execute("SET nodedb.forwarding = off")
        with delayed(cluster, node, HOP), taking(cluster.world, 0, 60 * HOP):
            assert await other.execute("UPDATE t SET v = -v") == "UPDATE 150"
    await require_sound(db)


@pytest.mark.parametrize("policy", ["", "NOWAIT", "SKIP LOCKED"])
@pytest.mark.parametrize("count", [1, 9])
@simulated(start)
async def test_a_locker_keeps_no_key_that_its_row_has_left(cluster, count, policy):
    db, node = await with_rows(cluster, count), cluster.nodes[0]
    async with node.session() as other:
        await other.execute(f"BEGIN; DECLARE c CURSOR FOR TABLE t FOR UPDATE {policy}")
        await db.execute("UPDATE t SET id = -id; SET lock_timeout = '1s'")
        assert len(await db.fetch("TABLE t")) == count  # All groups have applied it.
        assert await other.execute("FETCH ALL c") == f"FETCH {count}"
        assert await db.fetch("TABLE t FOR UPDATE SKIP LOCKED") == []
        assert await outcome(db, "INSERT INTO t SELECT -id, v FROM t") == f"INSERT 0 {count}"


@pytest.mark.parametrize("policy", ["NOWAIT", "SKIP LOCKED"])
@simulated(start)
async def test_rows_that_have_moved_do_not_count_as_locked(cluster, policy):
    db, node = await with_rows(cluster, 9), cluster.nodes[0]
    text = f"SELECT FROM t WHERE (SELECT pg_advisory_xact_lock(1)::text) = '' FOR UPDATE {policy}"
    async with node.session() as other:
        await db.execute("BEGIN; SELECT pg_advisory_xact_lock(1)")
        waiting = await blocked(node, other, text)
        await cluster.nodes[1].query("UPDATE t SET v = -v")
        assert len(await cluster.nodes[1].query("TABLE t")) == 9  # All groups have applied it.
        await db.execute("COMMIT")
        assert await waiting == "SELECT 9"


@simulated(start)
async def test_writers_of_one_key_neither_deadlock_nor_double_it(cluster):
    async def work(seed, node):
        rng = Random(seed)
        async with node.session() as connection:
            for _ in range(25):
                form = rng.choice((INSERT, UPSERT, UPSERT, IGNORE, MOVE, DELETE))
                tag = await outcome(connection, form.format(rng.randrange(3)))
                assert tag[-2:] in (" 0", " 1") or (form, tag) == (INSERT, "23505"), (
                    seed,
                    form,
                    tag,
                )
                assert len(await rows(connection, "TABLE t")) <= 1, seed

    db = await with_rows(cluster, 1)
    await asyncio.gather(*(work(*each) for each in enumerate(cluster.nodes * 2)))
    await require_sound(db)
