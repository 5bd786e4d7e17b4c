"""What the cluster begins by itself gives way to clients (PROTOCOL rules 115 and 151 to 153)."""

import asyncio
import contextlib
import random

import pytest

from cluster.rebalance.plan import Move, Plan
from nodedb.kv.leader.moves import VshardMoves
from nodedb.kv.vshards.closings import VshardClosings
from nodedb.runtime import held_up
from nodedb.server.cron import checks, outgrown_tables
from nodedb.session.statements import auto_analyze
from nodedb.session.statements.admin import rebalancing
from nodedb.session.statements.ddl import room
from nodedb.session.statements.ddl.quiet_moments import QuietMoments
from nodedb.txn import giving_way
from nodedb.txn.groups.routing import Routing
from tests.simulation.whole.cluster import READY_SECONDS, Cluster
from tests.simulation.whole.directed import fills
from tests.simulation.whole.directed.clients import blocked, outcome, repeating
from tests.simulation.whole.sharing import SEED, simulated
from tests.simulation.whole.world import ROOT, until

ALERT_SECONDS = 3.0
ALERTS = "SELECT summary FROM [SHOW ALERTS] WHERE name = 'NodedbWorkHeldUp'"
PLACE = "SELECT vshard_id, group_id FROM nodedb_internal.table_distributions WHERE table_name = $1"
HASHED = "SELECT FROM nodedb_internal.table_distributions WHERE distribution = 'hash'"
NEXT_JOB = "SELECT id FROM t ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"
PLANNED, FOR_SPACE = ROOT / "planned", ROOT / "for_space"


async def _no_obstacle(_usual, moments, *_):
    moments.__init__()  # Nor does it remember its stalls.
    return ""


CANARIES = {
    "moves_under_locks": (VshardMoves, "_locked_vshards", lambda *_: {}),
    "closes_again_and_again": (VshardClosings, "hopeless", lambda *_: set()),
    "asks_no_former_group": (Routing, "former_groups", lambda *_: set()),
    "stays_in_the_way": (giving_way, "_is_in_way", lambda *_: False),
    "locks_at_any_moment": (QuietMoments, "obstacle", _no_obstacle),
    "stays_silent": (held_up.HeldUpWork, "note", lambda *_: None),
}


def planted(canary):
    return fills.planted(canary, CANARIES) if canary else contextlib.nullcontext()


def _prepare():
    held_up.ALERT_SECONDS = auto_analyze.OVERDUE_SECONDS = ALERT_SECONDS
    for name, canary in CANARIES.items():
        fills.make_switchable(name, *canary)


def _dictated_plan(loads, _leaders, _cpu, moving_count, *_, is_for_space, **_options):
    """Want a home to leave its group for the load's sake, and a hashed vshard for space."""
    path = FOR_SPACE if is_for_space else PLANNED
    if moving_count or not path.exists():
        return Plan((), ())
    vshard, source = map(int, path.read_text().split())
    found = [each for each in loads if (each.vshard, each.group_id) == (vshard, source)]
    return Plan(tuple(Move((vshard,), source, source % 3 + 1, "as dictated") for _ in found), ())


async def start(world):
    """Any table with the distribution ``auto`` and some rows has outgrown its home."""
    _prepare()
    room.home_table_bytes_max = outgrown_tables.home_table_bytes_max = lambda _: 500
    outgrown_tables.ROUND_SECONDS = outgrown_tables.REST_SECONDS_MIN = 0.5
    rebalancing.GIVE_UP_SECONDS, rebalancing.plan = 3 * ALERT_SECONDS, _dictated_plan
    return await fills.start(world, snapshot_age="1min")


async def standalone(world):
    _prepare()
    checks.PATIENCE_SECONDS = 5.0
    return await Cluster(world, 1, "--set", "autovacuum_naptime=1").start()


async def soon(db, text, *, is_empty=False):
    async def holds():
        return bool(await db.fetch(text)) != is_empty

    await until(holds, READY_SECONDS, f"change of {text}")


async def move(db, table="t"):
    home, group_id = await db.fetchrow(PLACE, table)
    await db.execute(f"ALTER CLUSTER MOVE VSHARDS {home} TO GROUP {group_id % 3 + 1}")


async def stall_count(cluster, db, text, seconds):
    """Repeat a statement, and count how often it has to wait."""
    world, count = cluster.world, 0
    end = world.now + seconds
    while (began := world.now) < end:
        await db.execute(text)
        count += world.now - began > 0.1
        await asyncio.sleep(0.15)
    return count


@pytest.mark.canary
@pytest.mark.parametrize(
    "canary", ["", "moves_under_locks", "closes_again_and_again", "stays_silent"]
)
@simulated(start)
async def test_a_move_waits_for_a_worker_with_an_alert_and_stalls_others_once(cluster, canary):
    db = await fills.with_table(cluster)
    async with cluster.nodes[0].session() as worker:
        with planted(canary):
            await worker.execute("BEGIN")
            job = await worker.fetchval(NEXT_JOB)
            await move(db)
            stalls = await stall_count(cluster, db, "UPDATE t SET v = v + 1 WHERE id = 9", 7)
            assert (await db.fetchval(NEXT_JOB) == job) == (canary == "moves_under_locks")
            assert (stalls > 1) == (canary == "closes_again_and_again")
            if canary != "moves_under_locks":
                alert = await db.fetchval(ALERTS) or ""
                assert ("transactions hold locks" in alert) == (canary != "stays_silent")
                await worker.execute(f"DELETE FROM t WHERE id = {job}; COMMIT")
    await soon(db, "SHOW MIGRATIONS", is_empty=True)
    await soon(db, ALERTS, is_empty=True)


@simulated(start)
async def test_other_moves_pass_one_that_waits(cluster):
    db = await fills.with_table(cluster)
    home, source = await db.fetchrow(PLACE, "t")
    hashed = await db.fetchval(
        "SELECT min(vshard_id) FROM [SHOW RANGES] WHERE group_id = $1", source
    )
    async with cluster.nodes[0].session() as worker, worker.transaction():
        await worker.execute(NEXT_JOB)
        await move(db)
        await soon(db, ALERTS)
        await db.execute(f"ALTER CLUSTER MOVE VSHARDS {hashed} TO GROUP {source % 3 + 1}")
        await soon(db, "SELECT FROM [SHOW MIGRATIONS] HAVING count(*) = 1")
        assert tuple(await db.fetchrow(PLACE, "t")) == (home, source)
    await soon(db, "SHOW MIGRATIONS", is_empty=True)


@simulated(start)
async def test_the_rebalancer_still_frees_space_and_gives_up_its_own_move(cluster):
    db = await fills.with_table(cluster)
    home, source = await db.fetchrow(PLACE, "t")
    async with cluster.nodes[0].session() as worker, worker.transaction():
        await worker.execute(NEXT_JOB)
        PLANNED.write_text(f"{home} {source}")
        await db.execute("ALTER CLUSTER SET rebalance_interval = 1")
        await soon(db, ALERTS)
        other = await db.fetchval(
            "SELECT min(vshard_id) FROM [SHOW RANGES] WHERE group_id = $1", source % 3 + 1
        )
        FOR_SPACE.write_text(f"{other} {source % 3 + 1}")
        await soon(
            db,
            f"SELECT FROM [SHOW RANGES] WHERE vshard_id = {other} AND group_id <> {source % 3 + 1}",
        )
        given_up = "SELECT FROM [SHOW EVENTS] WHERE kind = 'move given up'"
        assert not await db.fetch(given_up)
        await soon(db, given_up)
        await asyncio.sleep(3)  # Further rounds, in virtual time.
        PLANNED.unlink()
        FOR_SPACE.unlink()
        await db.execute("ALTER CLUSTER RESET rebalance_interval")
        assert not await db.fetch("SHOW MIGRATIONS")
        await soon(db, ALERTS, is_empty=True)


@simulated(start)
async def test_a_home_moves_although_short_transactions_always_overlap(cluster):
    async def work(connection):
        async with connection.transaction():
            job = await connection.fetchval(NEXT_JOB)
            await asyncio.sleep(0.5 + 0.07 * workers.index(connection))
            await connection.execute(f"UPDATE t SET id = id + 100, v = v + 1 WHERE id = {job}")
        jobs.append(job)

    db, jobs = await fills.with_table(cluster), []
    workers = [await node.connect() for node in cluster.nodes]
    async with repeating(workers, work):
        for _ in range(3):
            await move(db)
            await soon(db, "SHOW MIGRATIONS", is_empty=True)
    assert await db.fetchval("SELECT sum(v - body::int) FROM t") == len(set(jobs)) == len(jobs)


@pytest.mark.canary
@pytest.mark.parametrize("canary", ["", "asks_no_former_group"])
@simulated(start)
async def test_a_statement_follows_a_row_whose_key_changed_in_former_groups(cluster, canary):
    db = await fills.with_table(cluster)
    await db.execute("SELECT pg_advisory_lock(1)")
    text = "UPDATE t SET v = 0 WHERE body = '1' AND pg_advisory_xact_lock(1) IS NOT NULL"
    async with cluster.nodes[0].session() as late:
        with planted(canary):
            statement = await blocked(cluster.nodes[0], late, text)
            for _ in range(2):
                await db.execute("UPDATE t SET id = id + 100 WHERE body = '1'")
                await move(db)
                await soon(db, "SHOW MIGRATIONS", is_empty=True)
            await db.execute("UPDATE t SET id = id + 100 WHERE body = '1'")
            await db.execute("SELECT pg_advisory_unlock(1)")
            assert await statement == ("UPDATE 0" if canary else "UPDATE 1")
    assert await db.fetchval("SELECT id FROM t WHERE v = 0") == (None if canary else 301)


@contextlib.asynccontextmanager
async def hashing_held():
    """Hold the next copy after its load; the block gets a function that waits for that."""
    fills.HELD.unlink(missing_ok=True)
    fills.HOLD.touch()
    try:
        yield lambda: until(fills.HELD.exists, READY_SECONDS, "loaded storage")
    finally:
        fills.HOLD.unlink()


@pytest.mark.canary
@pytest.mark.parametrize(
    ("text", "canary", "expected"),
    [
        ("ALTER TABLE t ADD w int DEFAULT 7", "", "ALTER TABLE"),
        ("ALTER TABLE t ADD w int DEFAULT 7", "stays_in_the_way", "55P03"),
        ("GRANT SELECT ON t TO public", "", "GRANT"),
        ("CREATE INDEX CONCURRENTLY ON t (v)", "", "CREATE INDEX"),
    ],
)
@simulated(start)
async def test_hashing_gives_way_to_ddl_and_begins_again(cluster, text, canary, expected):
    async with hashing_held() as loaded:
        db = await fills.with_table(cluster, "distribution = 'auto'")
        await loaded()
        await db.execute("SET lock_timeout = '500ms'")
        with planted(canary):
            statement = asyncio.create_task(outcome(db, text))
            await asyncio.wait([statement], timeout=1)  # An index's load is held too.
    assert await statement == expected
    await soon(db, HASHED)
    assert await db.fetchval("SELECT count(*) FROM t") == fills.ROWS


@simulated(start)
async def test_hashing_keeps_no_database_in_use(cluster):
    node = cluster.nodes[0]
    await node.query("CREATE DATABASE brief")
    async with hashing_held() as loaded:
        await node.query("CREATE TABLE t AS SELECT generate_series(1, 99) n", database="brief")
        await loaded()
        await node.query("DROP DATABASE brief", server_settings={"statement_timeout": "1s"})
    assert not await node.query("SELECT FROM pg_database WHERE datname = 'brief'")


@pytest.mark.canary
@pytest.mark.parametrize("canary", ["", "locks_at_any_moment"])
@simulated(start)
async def test_hashing_stalls_no_reader_beside_long_ones_and_has_an_alert(cluster, canary):
    async with cluster.nodes[0].session() as one, cluster.nodes[1].session() as two:
        async with hashing_held() as loaded:
            db = await fills.with_table(cluster, "distribution = 'auto'")
            await loaded()
            await two.execute("BEGIN; TABLE t")
            await asyncio.sleep(1.5)
        stalls = 0
        with planted(canary):
            for reader in (one, two, one, two):
                await reader.execute("COMMIT; BEGIN; TABLE t")
                stalls += await stall_count(cluster, db, "SELECT FROM t WHERE id = 1", 1.5)
        assert bool(stalls) == bool(canary)
        assert "cannot hash table nodedb.public.t" in await db.fetchval(ALERTS)
        samples = [name for node in cluster.nodes for name in await node.metrics()]
        assert any(n.startswith("nodedb_alert{") and "NodedbWorkHeldUp" in n for n in samples)
    await soon(db, HASHED)
    await soon(db, ALERTS, is_empty=True)


STATEMENTS = (
    "INSERT INTO notes (n) VALUES ($1)",
    "UPDATE t SET v = v + 1 WHERE id = $1 + 2",
    "UPDATE t SET v = v + 1, id = id + 1000 WHERE body::int = $1",
    "INSERT INTO t VALUES ($1::int + 500, 0, '0') ON CONFLICT (id) DO UPDATE SET v = t.v + 1",
    "SELECT count(*), pg_current_xact_id() FROM t WHERE v > $1",
)


@simulated(start)
async def test_moves_and_hashing_fail_no_read_committed_statement(cluster):
    async def work(connection):
        text, number = chance.choice(STATEMENTS), chance.randint(1, 4)
        async with connection.transaction() if chance.random() < 0.5 else contextlib.nullcontext():
            await connection.execute(text, number)
            await asyncio.sleep(chance.random() / 10)
        done.append(text)

    db, chance, done = await fills.with_table(cluster), random.Random(SEED), []
    await db.execute("CREATE TABLE notes (id serial, n int); CREATE INDEX ON notes (n)")
    await db.execute("CREATE INDEX ON t (v)")
    async with repeating([await node.connect() for node in 2 * cluster.nodes], work):
        for _ in range(5):
            await move(db)
            await soon(db, "SHOW MIGRATIONS", is_empty=True)
        await soon(db, HASHED)
        await db.execute("ALTER TABLE t SET (distribution = 'hash')")
        for group_id in (1, 2, 3):
            await db.execute(f"ALTER CLUSTER MOVE VSHARDS 0-899 TO GROUP {group_id}")
            await soon(db, "SHOW MIGRATIONS", is_empty=True)
    assert await db.fetchval("SELECT count(*) FROM notes") == done.count(STATEMENTS[0])
    assert await db.fetchval("SELECT sum(id / 1000) FROM t") == done.count(STATEMENTS[2])
    await db.execute("DROP TABLE notes")


def slow_function(body):
    return (
        "CREATE OR REPLACE FUNCTION slow(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS"
        f" 'BEGIN {body} RETURN n; EXCEPTION WHEN OTHERS THEN RETURN 0; END'"
    )


async def ddl_beside_a_slow_function(db):
    await soon(db, "SELECT FROM pg_locks WHERE relation = 't'::regclass")
    await db.execute("SET lock_timeout = '500ms'")
    return await outcome(db, "ALTER TABLE t ADD w int")


@simulated(standalone)
async def test_a_check_gives_way_and_has_an_alert_if_it_cannot_finish(cluster):
    db = await fills.with_table(cluster)
    await db.execute(f"{slow_function('')}; CREATE INDEX ON t (slow(v))")
    await db.execute(slow_function("PERFORM pg_sleep(60);"))
    await db.execute("ALTER CLUSTER SET check_interval = 2")
    assert await ddl_beside_a_slow_function(db) == "ALTER TABLE"
    await soon(db, f"{ALERTS} AND summary ~ 'cannot check indexes'")
    await db.execute(slow_function(""))
    await soon(db, ALERTS, is_empty=True)
    await db.execute("ALTER CLUSTER RESET check_interval")


@simulated(standalone)
async def test_analyze_gives_way_and_has_an_alert_if_it_cannot_finish(cluster):
    db = await fills.with_table(cluster)
    await db.execute(slow_function("PERFORM pg_sleep(60) FROM t;"))
    async with cluster.nodes[0].session() as holder, holder.transaction():
        await db.execute("CREATE STATISTICS s ON (slow(v)) FROM t")
        await holder.execute("LOCK t IN SHARE MODE")
        await soon(db, f"{ALERTS} AND summary ~ 'cannot analyze table nodedb.public.t'")
    assert await ddl_beside_a_slow_function(db) == "ALTER TABLE"
    await db.execute("DROP STATISTICS s")
    await soon(db, ALERTS, is_empty=True)
