"""Online rewrites in a cluster. A test with a canary also shows that it fails with that mistake."""

import asyncio
from functools import partial

import pytest

from tests.simulation.whole.cluster import READY_SECONDS, Cluster, command
from tests.simulation.whole.directed.clients import outcome, roles
from tests.simulation.whole.directed.fills import ROWS, held, planted, start, with_table
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import ROOT, until

DONE = "ALTER TABLE"
WIDEN = "ALTER TABLE t ALTER id TYPE bigint"
PROGRESS = "SELECT command, phase, tuples_done FROM pg_stat_progress_create_index"
WRITES = (
    "DELETE FROM {0} WHERE id = 3; UPDATE {0} SET id = 100 WHERE id = 4;"
    "UPDATE {0} SET v = -v WHERE id < 3; UPDATE {0} SET v = 3 + v WHERE id < 3;"
    "UPDATE {0} SET body = repeat('y ', 9000) WHERE id IN (5, 6); INSERT INTO {0} VALUES (0, 0, '')"
)
standalone = partial(start, size=1)


async def rows(connection, text):
    return sorted(map(tuple, await connection.fetch(text)), key=repr)


async def require_sound(connection):
    checked = await connection.fetch("CHECK CLUSTER")
    assert "faulty" not in {row["status"] for row in checked}, checked


async def with_and_without(canary, scenario):
    """Return the results of a scenario as it is, and with a canary."""
    right = await scenario()
    with planted(canary):
        return right, await scenario()


@pytest.mark.parametrize(
    ("change", "layout"),
    [
        ("ALTER id TYPE bigint", "distribution = 'home'"),
        ("ALTER id TYPE text, ALTER v TYPE numeric USING v / 2.0", "distribution = 'hash'"),
        ("ADD w int GENERATED ALWAYS AS (2 * v) STORED CHECK (w < 500)", "distribution = 'hash'"),
        ("DROP CONSTRAINT {0}_pkey, ADD PRIMARY KEY USING INDEX {0}_v", "distribution = 'home'"),
        ("DROP CONSTRAINT {0}_pkey, ADD PRIMARY KEY (id, v)", "distribute_by = 'id'"),
        ("DROP id", "distribution = 'hash'"),
    ],
)
@simulated(start)
async def test_it_ends_as_the_same_change_in_a_block_does(cluster, change, layout):
    db = await with_table(cluster, layout)
    await db.execute(
        "UPDATE t SET body = repeat('x ', 9000) WHERE id IN (3, 4, 5, 9);"
        "CREATE INDEX ON t USING gin (to_tsvector('simple', body));"
        "CREATE INDEX ON t (length(body)) WHERE v > 1;"
        "DROP TABLE IF EXISTS twin; CREATE TABLE twin (LIKE t INCLUDING ALL);"
        "CREATE UNIQUE INDEX t_v ON t (v); CREATE UNIQUE INDEX twin_v ON twin (v);"
        "INSERT INTO twin TABLE t"
    )
    async with held(cluster, f"ALTER TABLE t {change.format('t')}") as statement:
        assert await rows(db, PROGRESS) == [(DONE, "writing sorted keys", ROWS)]
        await db.execute(WRITES.format("t"))
    assert await statement == DONE
    await db.execute(f"{WRITES}; ALTER TABLE twin {change}".format("twin"))
    assert await rows(db, "TABLE t") == await rows(db, "TABLE twin")
    assert await outcome(db, "UPDATE t SET v = 7 WHERE v = 8") == "23505"
    await require_sound(db)


@simulated(start)
async def test_sequences_go_on_behind_the_fill_and_the_writers(cluster):
    db = await with_table(cluster)
    for change in (
        "DROP id, ADD n int GENERATED ALWAYS AS IDENTITY PRIMARY KEY",
        "ALTER n TYPE int8",
    ):
        async with held(cluster, f"ALTER TABLE t {change}") as statement:
            await db.execute("UPDATE t SET body = body || 'x' WHERE v < 4")
            await db.execute("INSERT INTO t VALUES (0)")
        assert await statement == DONE
        highest = await db.fetchval("SELECT max(n) FROM t")
        assert await db.fetchval("INSERT INTO t VALUES (0) RETURNING n") > highest
    assert await db.fetchval("SELECT count(DISTINCT n) FROM t") == ROWS + 4


@simulated(standalone)
async def test_the_session_has_drawn_from_a_new_sequence(cluster):
    db = await with_table(cluster)
    await db.execute("ALTER TABLE t ADD n serial")
    assert await rows(db, "SELECT currval('t_n_seq'), lastval()") == [(ROWS, ROWS)]


@simulated(start)
async def test_a_referenced_key_is_widened_online_and_otherwise_checked(cluster):
    db = await with_table(cluster)
    await db.execute("CREATE TABLE child (id int REFERENCES t)")
    async with held(cluster, f"{WIDEN} USING id::bigint") as statement:
        await db.execute("INSERT INTO child VALUES (1)")
    assert await statement == DONE
    await db.execute("INSERT INTO t VALUES (99); INSERT INTO child VALUES (99)")
    for text in ("INSERT INTO child VALUES (98)", "DELETE FROM t", f"{WIDEN} USING id + 1"):
        assert await outcome(db, text) == "23503"


@pytest.mark.parametrize(
    ("action", "state"),
    [
        ("UPDATE t SET v = 100000 WHERE id = 9", "22003"),
        ("UPDATE t SET v = 8 WHERE id = 9", "23505"),
        ("UPDATE t SET v = NULL WHERE id = 9", "23502"),
        ("CREATE VIEW reader AS SELECT v FROM t", "0A000"),
        ("SELECT pg_cancel_backend(pid) FROM pg_stat_progress_create_index", "57014"),
    ],
)
@simulated(standalone)
async def test_a_failure_leaves_the_table_and_gives_the_space_back(cluster, action, state):
    async def has_only_the_table():
        return await db.fetchval(keys) == ROWS

    db, keys = (
        await with_table(cluster),
        "SELECT sum(keys) FROM [SHOW RANGES] WHERE vshard_id > 1023",
    )
    change = "ALTER TABLE t ALTER v TYPE int2, ALTER v SET NOT NULL, ADD UNIQUE (v)"
    async with held(cluster, change) as statement:
        assert await db.fetchval(keys) >= 3 * ROWS
        await db.execute(action)
    assert await statement == state
    assert await rows(db, "SELECT pg_typeof(v)::text FROM t") == [("integer",)] * ROWS
    await until(has_only_the_table, READY_SECONDS, "cleared storage")


@simulated(start)
async def test_a_refresh_is_a_fill(cluster):
    db, refresh = await with_table(cluster), "REFRESH MATERIALIZED VIEW m"
    await db.execute("CREATE MATERIALIZED VIEW m AS TABLE t; CREATE UNIQUE INDEX ON m (v)")
    await db.execute(WRITES.format("t"))
    async with held(cluster, refresh) as statement:
        expected = await rows(db, "TABLE t")
    assert await statement == "REFRESH MATERIALIZED VIEW"
    await db.execute("UPDATE t SET v = 7 WHERE v = 8")
    assert await outcome(db, refresh) == "23505"
    assert await rows(db, "TABLE m") == expected
    await require_sound(db)


@pytest.mark.canary
@simulated(start)
async def test_the_sweep_spares_an_index_that_only_the_new_storage_has(cluster):
    async def is_all_cleared():
        return not any([(await n.metrics())["nodedb_dropped_storages"] for n in cluster.nodes])

    async def scenario():
        db = await with_table(cluster)
        async with held(cluster, f"{WIDEN}, ADD UNIQUE (v)"):
            await asyncio.sleep(2.5)  # Every leader sweeps twice.
            await until(is_all_cleared, 30, "end of the clearing")
        return await outcome(db, "INSERT INTO t VALUES (0, 1)")

    right, wrong = await with_and_without("sweeps_new_indexes", scenario)
    assert right == "23505" != wrong


@pytest.mark.canary
@simulated(standalone)
async def test_a_deferrable_key_takes_the_blocking_path(cluster):
    async def scenario():
        db = await with_table(cluster)
        return await outcome(
            db, "ALTER TABLE t ALTER v TYPE int USING 1, ADD UNIQUE (v) DEFERRABLE"
        )

    assert await with_and_without("fills_any_index", scenario) == ("23505", DONE)


@simulated(standalone)
async def test_a_volatile_function_of_a_user_takes_the_blocking_path(cluster):
    db = await with_table(cluster)
    await db.execute(
        "CREATE TABLE calls (n int); CREATE FUNCTION noted() RETURNS int LANGUAGE sql"
        " AS 'INSERT INTO calls VALUES (1) RETURNING n'"
    )
    await db.execute("ALTER TABLE t ADD w int DEFAULT noted()")
    assert await db.fetchval("SELECT count(*) FROM calls") == ROWS


@pytest.mark.canary
@simulated(standalone)
async def test_a_function_that_changes_meanwhile_has_the_rows_computed_again(cluster):
    define = "CREATE OR REPLACE FUNCTION f(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS"

    async def scenario():
        db = await with_table(cluster)
        await db.execute(f"{define} 'BEGIN RETURN 1; END'")
        async with held(cluster, "ALTER TABLE t ALTER v TYPE int USING f(v)") as statement:
            await db.execute(f"{define} 'BEGIN RETURN 2; END'")
        assert await statement == DONE
        return await rows(db, "SELECT DISTINCT v FROM t")

    assert await with_and_without("trusts_the_rehearsal", scenario) == ([(2,)], [(1,)])


@pytest.mark.canary
@simulated(start)
async def test_an_older_snapshot_never_reads_the_new_storage(cluster):
    async def scenario():
        db = await with_table(cluster)
        async with cluster.nodes[1].session() as old:
            async with held(cluster, WIDEN):
                await db.execute("DELETE FROM t")
                await old.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
            return await outcome(old, "TABLE t")

    assert await with_and_without("reads_half_a_fill", scenario) == ("SELECT 0", f"SELECT {ROWS}")


@simulated(standalone)
async def test_the_next_snapshot_reads_it_and_an_earlier_time_is_refused(cluster):
    db = await with_table(cluster)
    async with held(cluster, WIDEN):
        moment = await db.fetchval("SELECT clock_timestamp()::text")
        await asyncio.sleep(0.01)
    assert await outcome(db, f"SELECT FROM t AS OF SYSTEM TIME '{moment}'") == "55000"
    async with db.transaction(isolation="repeatable_read"):
        await db.execute("SELECT FROM pg_class")
        assert await outcome(db, "TABLE t") == f"SELECT {ROWS}"


@pytest.mark.canary
@pytest.mark.parametrize("using", ["least(id, 59)", "id % 59"])
@simulated(start)
async def test_a_duplicate_in_the_last_row_is_found(cluster, using):
    async def scenario():
        return await outcome(await with_table(cluster), f"{WIDEN} USING {using}")

    assert await with_and_without("overwrites_duplicates", scenario) == ("23505", DONE)


@pytest.mark.canary
@pytest.mark.parametrize("canary", ["ignores_gaps", "assumes_equal_keys"])
@simulated(start)
async def test_a_delete_is_followed_across_leaders_and_keys(cluster, canary):
    async def scenario():
        db = await with_table(cluster)
        [(_, group_id, *_)] = await db.fetch("SHOW ROUTING FOR TABLE t KEY (1)")
        term = f"SELECT term FROM [SHOW RAFT GROUPS] WHERE group_id = {group_id}"

        async def has_left(first):
            if await db.fetchval(term) > first:
                return True
            await cluster.transfer(group_id, (await roles(cluster))[1])
            return False

        async with held(cluster, f"{WIDEN} USING id + 1"):
            await db.execute("DELETE FROM t WHERE v = 9")
            await until(partial(has_left, await db.fetchval(term)), READY_SECONDS, "new leader")
        return await rows(db, "SELECT id FROM t WHERE v IN (8, 9)")

    right, wrong = await with_and_without(canary, scenario)
    assert right == [(9,)]
    assert (10,) in wrong


@pytest.mark.canary
@simulated(standalone)
async def test_a_fill_outlasts_the_age_of_snapshots(cluster):
    async def scenario():
        db = await with_table(cluster)
        async with held(cluster, "CREATE INDEX ON t (v)") as statement:
            await db.execute("UPDATE t SET v = v + 1")
            await asyncio.sleep(10)
        return await statement

    assert await with_and_without("lets_its_snapshot_age", scenario) == ("CREATE INDEX", "72000")


@pytest.mark.canary
@simulated(standalone)
async def test_a_fill_is_refused_before_it_costs_a_slot(cluster):
    async def scenario():
        db = await with_table(cluster)
        await db.execute(
            "INSERT INTO t SELECT g, g, repeat('b', 1500) FROM generate_series(99, 999) g"
        )
        await db.execute("SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
        state = await outcome(db, WIDEN)
        await asyncio.sleep(3)
        is_lost = await db.fetchval("SELECT wal_status = 'lost' FROM pg_replication_slots")
        await db.execute("SELECT pg_drop_replication_slot('s')")
        return state, is_lost

    assert await with_and_without("floods_the_journal", scenario) == (
        ("53100", False),
        (DONE, True),
    )


@pytest.mark.canary
@simulated(start)
async def test_a_fill_waits_for_a_slow_replica(cluster):
    async def scenario():
        db = await with_table(cluster)
        await db.execute("UPDATE t SET body = repeat('b', 300)")
        leader, _, slow = await roles(cluster)
        usual, phases = slow.hardware.sync_seconds, set()
        slow.change(sync_seconds=0.3)
        statement = asyncio.create_task(leader.query(WIDEN))
        async with leader.session() as watcher:
            while not (await asyncio.wait([statement], timeout=0.1))[0]:
                phases.update(row["phase"] for row in await watcher.fetch(PROGRESS))
        slow.change(sync_seconds=usual)
        await statement
        return "waiting for replicas" in phases

    assert await with_and_without("outruns_replicas", scenario) == (True, False)


async def restored_past(cluster, rewrite):
    """Count the rows that come back from a first backup, which ``rewrite`` is given to take."""
    db, world = await with_table(cluster), cluster.world
    name = f"restored{len(world.machines)}"
    repository = str(ROOT / f"for_{name}")

    async def run(*words, node=cluster.nodes[0]):
        status, output = await command(world, *words, "--url", node.url)
        assert status == 0, output

    archive = partial(run, "backup", "archive", "--once", "--repository", repository)
    await db.execute("UPDATE t SET body = repeat('x', 20000) WHERE id < 3")
    await rewrite(db, archive)
    await db.execute("INSERT INTO t VALUES (99)")
    await archive()
    await db.execute("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots")
    (node,) = (await Cluster(world, 1, name=name).start()).nodes
    await run("restore", repository, "--at", "latest", node=node)
    found = await rows(await node.connect(), "TABLE t")
    node.kill()
    assert set(found) <= set(await rows(db, "TABLE t"))
    return len(found)


async def begun(db, work, waiter_count=1):
    """Return a task that is done, or waits for a lock."""

    async def is_stopped():
        waiting = await db.fetch("SELECT FROM pg_locks WHERE NOT granted")
        return task.done() or len(waiting) >= waiter_count

    task = asyncio.create_task(work)
    await until(is_stopped, READY_SECONDS, "wait for a lock")
    return task


@pytest.mark.canary
@simulated(start)
async def test_a_backup_waits_for_a_rewrite(cluster):
    async def rewrite(db, archive):
        async with held(cluster, f"{WIDEN} USING -id") as statement:
            backup = await begun(db, archive())
            await db.execute("DELETE FROM t WHERE id = 0")
        assert await statement == DONE
        await backup

    scenario = partial(restored_past, cluster, rewrite)
    assert await with_and_without("backs_up_amid_a_fill", scenario) == (ROWS + 1, 1)


@simulated(standalone)
async def test_the_log_brings_a_fill_that_was_only_named_at_the_backup(cluster):
    async def rewrite(db, archive):
        async with cluster.nodes[0].session() as other:
            async with held(cluster, WIDEN):
                second = await begun(db, other.execute(f"{WIDEN} USING -id"))
                backup = await begun(db, archive(), 2)
            await asyncio.gather(second, backup)

    assert await restored_past(cluster, rewrite) == ROWS + 1
