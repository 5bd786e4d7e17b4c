"""Rewrites as migration tools send them: in blocks, of partitioned tables, and with a reason."""

import asyncio
from functools import partial

import asyncpg
import pytest

from tests.simulation.whole.cluster import READY_SECONDS
from tests.simulation.whole.directed.clients import blocked, outcome, repeating, taking
from tests.simulation.whole.directed.fills import (
    IS_COMPARING,
    ROWS,
    held,
    planted,
    start,
    with_table,
)
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until

DONE = "ALTER TABLE"
WIDEN = "ALTER TABLE t ALTER v TYPE bigint"
HOME, HASH, TENANT = "distribution = 'home'", "distribution = 'hash'", "distribute_by = 'id'"
PARTITIONED = """
    CREATE TABLE {0} (id int PRIMARY KEY, v int, body text, o int REFERENCES other)
        PARTITION BY RANGE (id) WITH ({1});
    CREATE TABLE {0}_low PARTITION OF {0} FOR VALUES FROM (1) TO (20);
    CREATE TABLE {0}_mid PARTITION OF {0} FOR VALUES FROM (20) TO (50) PARTITION BY HASH (id);
    CREATE TABLE {0}_even PARTITION OF {0}_mid FOR VALUES WITH (MODULUS 2, REMAINDER 0);
    CREATE TABLE {0}_odd (o int, gone int, body text, v int, id int NOT NULL);
    ALTER TABLE {0}_odd DROP gone;
    ALTER TABLE {0}_mid ATTACH PARTITION {0}_odd FOR VALUES WITH (MODULUS 2, REMAINDER 1);
    CREATE TABLE {0}_empty PARTITION OF {0} FOR VALUES FROM (1000) TO (2000);
    CREATE TABLE {0}_rest PARTITION OF {0} DEFAULT;
    CREATE INDEX ON {0} (v); CREATE UNIQUE INDEX ON {0}_low (v);
    INSERT INTO {0} SELECT g, g, g, 1 FROM generate_series(1, 60) g"""
MOVES = (
    "UPDATE {0} SET id = id + 1000 WHERE id IN (3, 25); UPDATE {0} SET id = 3 WHERE id = 55;"
    "DELETE FROM {0} WHERE id = 30; UPDATE {0}_odd SET v = -v; INSERT INTO {0} VALUES (0, 0)"
)
TYPES = "SELECT array_agg(DISTINCT atttypid::regtype::text) FROM pg_attribute WHERE attname = 'v'"
standalone = partial(start, size=1)


async def fresh(cluster, partitioned_as=""):
    db = await cluster.nodes[-1].connect(statement_cache_size=0)
    await db.execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
    await db.execute("CREATE TABLE other (id int PRIMARY KEY); INSERT INTO other VALUES (1)")
    if partitioned_as:
        await db.execute(PARTITIONED.format("t", partitioned_as))
        return db
    await db.close()
    return await with_table(cluster)


async def rows(connection, text):
    return sorted(map(tuple, await connection.fetch(text)), key=repr)


async def require_sound(connection):
    checked = await connection.fetch("CHECK CLUSTER")
    assert "faulty" not in {row["status"] for row in checked}, checked


async def until_swept(db):
    """Wait until the home has no more keys than ``fresh`` has left in it."""

    async def is_swept():
        return await db.fetchval(keys) <= 2 * ROWS + 19 + 2

    keys = "SELECT sum(keys) FROM [SHOW RANGES] WHERE vshard_id > 1023"
    await until(is_swept, READY_SECONDS, "cleared storage")


@pytest.mark.parametrize(
    ("change", "layout"),
    [
        ("ALTER v TYPE numeric USING v / 2.0, ADD CHECK (v < 99)", HOME),
        ("ALTER o TYPE bigint, ADD w int GENERATED ALWAYS AS (2 * v) STORED", HASH),
        ("ALTER v TYPE text, ADD UNIQUE (id, v)", TENANT),
        ("DROP CONSTRAINT {0}_pkey, ADD PRIMARY KEY (v, id)", HOME),
        (f"ALTER v TYPE bigint, SET ({TENANT})", HOME),
    ],
)
@simulated(start)
async def test_partitions_end_as_under_a_lock(cluster, change, layout):
    db = await fresh(cluster, layout)
    await db.execute(PARTITIONED.format("twin", layout))
    async with held(cluster, f"ALTER TABLE t {change.format('t')}") as statement:
        await db.execute(MOVES.format("t"))
    assert await statement == DONE
    await db.execute(f"{MOVES}; ALTER TABLE twin {change}".format("twin"))
    for part in ("", "_low", "_even", "_odd", "_empty", "_rest"):
        assert await rows(db, f"TABLE t{part}") == await rows(db, f"TABLE twin{part}")
    assert await outcome(db, "UPDATE t SET v = '7' WHERE id = 8") == "23505"
    assert await outcome(db, "DELETE FROM other") == "23503"
    await require_sound(db)


@simulated(start)
async def test_inheriting_tables_and_a_referenced_tree_share_one_sequence(cluster):
    db = await fresh(cluster, HOME)
    await db.execute("CREATE TABLE child (id int REFERENCES t); INSERT INTO child VALUES (1)")
    await db.execute("CREATE TABLE heir () INHERITS (child); INSERT INTO heir VALUES (2)")
    for table in ("t", "child"):
        async with held(cluster, f"ALTER TABLE {table} ADD n serial") as statement:
            await db.execute("INSERT INTO child VALUES (21); INSERT INTO heir VALUES (3)")
        assert await statement == DONE
        assert await db.fetchval(f"SELECT count(DISTINCT n) = count(*) FROM {table}")
    assert await outcome(db, "DELETE FROM t WHERE id = 21") == "23503"


@pytest.mark.parametrize(
    ("action", "state"),
    [
        ("UPDATE t SET v = 100000 WHERE id = 60", "22003"),
        ("SELECT pg_cancel_backend(pid) FROM pg_stat_progress_create_index", "57014"),
        ("", "08003"),
    ],
    ids=["last partition", "cancel", "kill"],
)
@simulated(start)
async def test_no_partition_changes_unless_all_do(cluster, action, state):
    db = await fresh(cluster, HOME)
    node = cluster.nodes[0]
    async with held(cluster, "ALTER TABLE t ALTER v TYPE int2") as statement:
        await db.execute(action) if action else node.kill()
    assert await statement == state
    if not action:
        node.start()
        await cluster.ready()
        db = await node.connect()
    assert await db.fetchval(TYPES) == ["integer"]
    await until_swept(db)
    assert await outcome(db, WIDEN) == DONE
    assert await db.fetchval("SELECT count(*) FROM t") == ROWS


@pytest.mark.parametrize(
    ("text", "count"),
    [
        ("ALTER TABLE t DETACH PARTITION t_low", ROWS - 19),
        ("DROP TABLE t_low", ROWS - 19),
        ("CREATE TABLE t_new PARTITION OF t FOR VALUES FROM (70) TO (80)", ROWS),
        ("ALTER TABLE t ATTACH PARTITION loose FOR VALUES FROM (70) TO (80)", ROWS + 1),
    ],
)
@pytest.mark.parametrize("is_first", [False, True])
@simulated(start)
async def test_partitions_come_and_go_before_or_after(cluster, text, count, is_first):
    db, change = await fresh(cluster, HOME), "ALTER TABLE t ALTER v TYPE int USING -v"
    await db.execute("CREATE TABLE loose (LIKE t); INSERT INTO loose VALUES (70, 70)")
    if is_first:
        async with cluster.nodes[0].session() as other:
            await other.execute("SET nodedb.blocking_rewrites = error")
            async with db.transaction():
                await db.execute(text)
                statement = await blocked(cluster.nodes[0], other, change)
            assert await statement == DONE
    else:
        async with held(cluster, change) as statement:
            later = await blocked(cluster.nodes[-1], db, text)
        assert (await statement, await later) == (DONE, " ".join(text.split()[:2]))
    converted = count if is_first else min(count, ROWS)
    assert await rows(db, "SELECT count(*), count(*) FILTER (WHERE v < 0) FROM t") == [
        (count, converted)
    ]


@pytest.mark.parametrize(("change", "count"), [(WIDEN, ROWS), (f"{WIDEN} USING -v", 0)])
@simulated(start)
async def test_an_older_snapshot_reads_no_partition_of_the_copy(cluster, change, count):
    db = await fresh(cluster, HOME)
    async with cluster.nodes[1].session() as old:
        async with held(cluster, change):
            await old.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
            await db.execute("DELETE FROM t WHERE id = 1")
        assert await outcome(old, "TABLE t") == f"SELECT {count}"
        assert await outcome(old, "SELECT FROM t WHERE id = 1") == f"SELECT {count // ROWS}"
        assert await outcome(old, "UPDATE t SET v = 0 WHERE id = 2") == "40001"


MIGRATIONS = {
    "one message": f"SET lock_timeout = '2s'; {WIDEN}",
    "bookkeeping": f"BEGIN; TABLE t; UPDATE other SET id = 2; {WIDEN}; DELETE FROM other; COMMIT",
    "new type": "CREATE TYPE e AS ENUM ('a'); CREATE TABLE fresh (e e);"
    f"{WIDEN}, ALTER body TYPE e USING 'a'; CREATE INDEX ON t (body)",
    "new extension": f'CREATE EXTENSION "uuid-ossp"; {WIDEN}, ADD u uuid DEFAULT uuid_generate_v4()',
    "pgcrypto": f"CREATE EXTENSION pgcrypto; {WIDEN}, ADD s text DEFAULT gen_salt('md5'),"
    "ADD b bytea DEFAULT gen_random_bytes(4)",
    "later writes": f"{WIDEN}; UPDATE t SET v = -v; {WIDEN} USING -v",
    "distribution": f"BEGIN; ALTER TABLE t SET ({HASH}); {WIDEN}; COMMIT",
    "savepoint": f"BEGIN; SAVEPOINT s; {WIDEN} USING 0; ROLLBACK TO s; {WIDEN}; COMMIT",
}


async def migrates_online(cluster, name):
    db = await fresh(cluster)
    async with held(cluster, MIGRATIONS[name]) as statement:
        await db.execute("DELETE FROM t WHERE id = 1; INSERT INTO t VALUES (99, 99)")
    assert not (await statement)[0].isdigit()
    found = await rows(db, "SELECT pg_typeof(v)::text, v = id, count(*) FROM t GROUP BY 1, 2")
    assert found == [("bigint", True, ROWS)]
    await require_sound(db)


@pytest.mark.parametrize("name", MIGRATIONS)
@simulated(start)
async def test_a_migration_is_online_in_a_cluster(cluster, name):
    await migrates_online(cluster, name)


@pytest.mark.parametrize("name", MIGRATIONS)
@simulated(standalone)
async def test_a_migration_is_online_on_one_node(cluster, name):
    await migrates_online(cluster, name)


@simulated(standalone)
async def test_rollback_undoes_an_online_rewrite_and_all_before_it(cluster):
    db = await fresh(cluster, HOME)
    text = f"BEGIN; INSERT INTO other VALUES (2); {WIDEN}; DELETE FROM t WHERE id = 5; ROLLBACK"
    async with held(cluster, text) as statement:
        assert await rows(db, "TABLE other") == [(1,)]
    assert await statement == "ROLLBACK"
    assert await db.fetchval(TYPES) == ["integer"]
    await until_swept(db)


@pytest.mark.parametrize("before", ["", "LOCK t;"])
@simulated(standalone)
async def test_three_rewrites_in_one_statement_leave_one_storage(cluster, before):
    db = await fresh(cluster, HOME)
    change = "DROP CONSTRAINT t_pkey, ADD r float8 DEFAULT random(), ADD PRIMARY KEY (id)"
    await db.execute(f"{before} ALTER TABLE t {change}")
    await until_swept(db)


@pytest.mark.parametrize("layout", [HOME, HASH, "distribution = 'replicated'"])
@simulated(start)
async def test_a_block_reads_and_checks_the_rows_that_it_has_filled(cluster, layout):
    db, total = await fresh(cluster), "SELECT sum(v) FROM t"
    await db.execute(f"ALTER TABLE t SET ({layout}); SET nodedb.blocking_rewrites = error")
    before = await db.fetchval(total)
    async with db.transaction():
        await db.execute(f"{WIDEN} USING -v, ADD UNIQUE (v)")
        assert await db.fetchval(total) == -before
        assert await db.fetchval("SELECT v FROM t WHERE id = $1", 7) == -7
        assert (
            await db.execute("INSERT INTO t VALUES (0, -7) ON CONFLICT DO NOTHING") == "INSERT 0 0"
        )
        await db.execute("SAVEPOINT s")
        assert await outcome(db, "INSERT INTO t VALUES (7, 0)") == "23505"
        await db.execute("ROLLBACK TO s; DELETE FROM t WHERE v = -1")
    for node in cluster.nodes:
        assert (await node.query(total))[0][0] == 1 - before
    await require_sound(db)


@simulated(standalone)
async def test_a_slot_hears_of_a_blocks_writes_and_not_of_its_copy(cluster):
    db = await fresh(cluster)
    await db.execute("SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
    async with held(cluster, f"UPDATE other SET id = 2; {WIDEN}; UPDATE t SET v = 0 WHERE id = 7"):
        pass
    changes = await db.fetch("SELECT data FROM pg_logical_slot_get_changes('s', NULL, NULL)")
    await db.execute("SELECT pg_drop_replication_slot('s')")
    assert [text for (text,) in changes if text.startswith("table public.t")] == [
        "table public.t: UPDATE: id[integer]:7 v[bigint]:0 body[text]:'7'"
    ]


@pytest.mark.parametrize(
    ("write", "count"),
    [
        ("INSERT INTO t VALUES ($1::int + 1500)", ROWS + 1),
        ("UPDATE t SET id = id + 1500 WHERE id = $1", ROWS),
    ],
)
@simulated(start)
async def test_a_block_keeps_what_it_has_written_through_a_parent(cluster, write, count):
    db = await fresh(cluster, HOME)
    await db.execute("INSERT INTO t VALUES (1000)")
    async with db.transaction():
        await db.execute(write, 1)
        await db.execute(f"ALTER TABLE t_empty SET ({HASH})")
    assert await db.fetchval("SELECT count(*) FROM t") == count + 1


@pytest.mark.canary
@simulated(standalone)
async def test_a_block_keeps_what_it_has_written_to_the_table(cluster):
    async def scenario():
        db = await fresh(cluster)
        await db.execute(f"DELETE FROM t WHERE id = 1; {WIDEN}")
        return await db.fetchval("SELECT count(*) FROM t")

    assert await scenario() == ROWS - 1
    with planted("overlooks_own_writes"):
        assert await scenario() == ROWS


VOLATILE = "CREATE FUNCTION f() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1; END'"
BLOCKING = {
    "already written": ("", f"UPDATE t SET v = 1 WHERE id = 1; {WIDEN}"),
    "locked or changed": ("", f"{WIDEN}; ALTER TABLE t ALTER id TYPE bigint"),
    'has locked "other"': ("", f"ALTER TABLE other ADD w int; {WIDEN}"),
    "one snapshot": ("", f"SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; {WIDEN}"),
    "open cursor": ("", f"DECLARE c CURSOR FOR TABLE other; {WIDEN}"),
    "DO block": ("", f"DO 'BEGIN {WIDEN}; END'"),
    "subcommand": ("", f"{WIDEN}, REPLICA IDENTITY FULL"),
    "public.f is not": (VOLATILE, "ALTER TABLE t ADD w int DEFAULT f()"),
    "set_limit is not": (
        "CREATE EXTENSION pg_trgm",
        "ALTER TABLE t ADD w real DEFAULT set_limit(1)",
    ),
    "domain": ("CREATE DOMAIN d AS int CHECK (VALUE > 0)", "ALTER TABLE t ADD w d"),
    "deferrable": ("ALTER TABLE t ADD UNIQUE (v) DEFERRABLE", WIDEN),
    "foreign key": ("", f"{WIDEN}, ADD FOREIGN KEY (v) REFERENCES t"),
    "side effect": (
        "CREATE TYPE k AS ENUM ('a'); ALTER TABLE t DROP CONSTRAINT t_pkey,"
        " ADD k k DEFAULT 'a', ADD PRIMARY KEY (id, k)",
        "DROP TYPE k CASCADE",
    ),
    "locks its view": ("CREATE MATERIALIZED VIEW m AS TABLE t", "REFRESH MATERIALIZED VIEW m"),
}


@pytest.mark.parametrize("reason", BLOCKING)
@simulated(standalone)
async def test_a_blocking_rewrite_says_why(cluster, reason):
    db, notices, (setup, text) = await fresh(cluster), [], BLOCKING[reason]
    await db.execute(f"{setup}; SET nodedb.blocking_rewrites = error")
    with pytest.raises(asyncpg.ObjectNotInPrerequisiteStateError) as refused:
        await db.execute(text)
    assert reason in refused.value.detail
    await db.execute("RESET nodedb.blocking_rewrites")
    db.add_log_listener(lambda _, notice: notices.append(notice))
    await db.execute(text)
    await db.execute("SELECT")
    [notice] = [each for each in notices if "blocks other sessions" in each.message]
    assert notice.detail == refused.value.detail
    assert refused.value.hint.startswith(notice.hint)


@pytest.mark.parametrize("reason", ["already written", "subcommand", "public.f is not"])
@simulated(standalone)
async def test_the_refusal_comes_before_the_lock(cluster, reason):
    db, (setup, text) = await fresh(cluster), BLOCKING[reason]
    await db.execute(f"{setup}; SET nodedb.blocking_rewrites = error; SET lock_timeout = '1s'")
    async with cluster.nodes[0].session() as reader:
        await reader.execute("BEGIN; TABLE t")
        assert await outcome(db, text) == "55000"


@simulated(standalone)
async def test_what_blocks_nobody_for_long_is_not_refused(cluster):
    db = await fresh(cluster)
    await db.execute("SET nodedb.blocking_rewrites = error")
    for text in (
        "LOCK t; ALTER TABLE t ALTER body TYPE varchar, ADD w date DEFAULT now()",
        "CREATE TABLE u AS TABLE t; ALTER TABLE u ALTER v TYPE bigint",
        "CREATE TEMP TABLE mine AS TABLE t",
        "LOCK mine; ALTER TABLE mine ALTER v TYPE bigint",
        f"TRUNCATE t; {WIDEN}",
    ):
        await db.execute(text)


@pytest.mark.parametrize(("seconds", "state"), [(2, DONE), (30, "55P03")])
@simulated(start)
async def test_a_missed_lock_keeps_the_copy(cluster, seconds, state):
    db = await fresh(cluster)
    await db.execute("CREATE SEQUENCE calls; SET lock_timeout = '100ms'")
    async with cluster.nodes[1].session() as reader:
        await reader.execute("BEGIN; TABLE t")
        statement = asyncio.create_task(outcome(db, f"{WIDEN} USING nextval('calls')"))
        await asyncio.wait([statement], timeout=seconds)
        assert statement.done() == (state != DONE)
    assert await statement == state
    assert await db.fetchval("SELECT last_value FROM calls") == ROWS


async def passes_overlapping_blocks(cluster, text, seconds):
    async def work(connection):
        async with connection.transaction():
            await connection.execute("TABLE t")
            await asyncio.sleep(seconds)

    async def read(connection):
        with taking(cluster.world, 0, 0.8):
            await connection.execute("TABLE t")
        await asyncio.sleep(0.4)

    db, nodes = await fresh(cluster), cluster.nodes
    await db.execute("DELETE FROM t WHERE id > 1; CREATE INDEX i ON t (v)")
    async with repeating([await nodes[0].connect()], work):
        await asyncio.sleep(seconds / 2)
        async with repeating([await nodes[-1].connect()], work):
            async with repeating([await nodes[len(nodes) // 2].connect()], read):
                await db.execute(text, timeout=3 * seconds)


@simulated(start)
async def test_a_reader_passes_while_sharding_outwaits_blocks(cluster):
    await passes_overlapping_blocks(cluster, f"ALTER TABLE t SET ({TENANT})", 8)


@pytest.mark.parametrize(
    "text",
    [
        WIDEN,
        f"ALTER TABLE t SET ({TENANT})",
        "ALTER TABLE t SET (distribution = replicated)",
        "DROP INDEX CONCURRENTLY i",
    ],
)
@simulated(standalone)
async def test_every_online_change_outwaits_long_blocks(cluster, text):
    await passes_overlapping_blocks(cluster, text, 18)


async def ends_a_cycle_through_the_turnstile(cluster):
    """A block that came before the turnstile waits for a row of one that it has stopped."""
    db, node, lock = await fresh(cluster), cluster.nodes[-1], "SELECT FROM other FOR UPDATE"
    first, older, newer = [await each.connect() for each in (cluster.nodes * 3)[:3]]
    await first.execute("BEGIN; TABLE t")
    statement = await blocked(node, db, WIDEN)
    await older.execute("BEGIN; TABLE t")
    await asyncio.sleep(0.2)
    await first.execute("COMMIT")
    turnstile = "SELECT FROM pg_locks WHERE mode = 'TurnstileLock'"
    await until(lambda: node.query(turnstile), READY_SECONDS, "turnstile")
    await newer.execute(f"BEGIN; {lock}")
    stopped = await blocked(node, newer, "TABLE t; COMMIT")
    with taking(cluster.world, 0, 1):
        await older.execute(f"{lock}; COMMIT")
        assert (await stopped, await statement) == ("COMMIT", DONE)


@simulated(start)
async def test_a_turnstile_causes_no_deadlock_in_a_cluster(cluster):
    await ends_a_cycle_through_the_turnstile(cluster)


@simulated(standalone)
async def test_a_turnstile_causes_no_deadlock_on_one_node(cluster):
    await ends_a_cycle_through_the_turnstile(cluster)


async def behind_a_turnstile(cluster, db, earlier, seconds=2):
    """Return a rewrite that has set its turnstile, and the open block that it outwaits."""
    node = cluster.nodes[-1]
    first, older = [await cluster.nodes[0].connect() for _ in range(2)]
    await first.execute("BEGIN; TABLE t")
    await db.execute("SET lock_timeout = '4s'")
    statement = await blocked(node, db, WIDEN)
    await asyncio.sleep(seconds)
    await older.execute(f"BEGIN; {earlier}")
    await first.execute("COMMIT")
    turnstile = "SELECT FROM pg_locks WHERE mode = 'TurnstileLock'"
    await until(lambda: node.query(turnstile), READY_SECONDS, "turnstile")
    return statement, older


@simulated(start)
async def test_a_turnstile_and_its_lock_share_one_timeout(cluster):
    db, node = await fresh(cluster), cluster.nodes[1]
    statement, older = await behind_a_turnstile(cluster, db, "TABLE t")
    async with node.session() as newer:
        with taking(cluster.world, 3, 4.6):
            stopped = await blocked(node, newer, "BEGIN; TABLE t; COMMIT")
            blockers = await node.query(f"SELECT pg_blocking_pids({newer.get_server_pid()})")
            slow = asyncio.create_task(node.query("SELECT pg_sleep(9) FROM t WHERE id = 1"))
            await asyncio.sleep(3)
            await older.execute("COMMIT")
            await stopped
    await asyncio.gather(slow, statement)
    assert blockers[0][0] == [db.get_server_pid()]


@simulated(start)
async def test_a_gap_in_the_change_log_does_not_prolong_a_turnstile(cluster):
    db, node = await fresh(cluster), cluster.nodes[0]
    [(_, group_id, *_)] = await node.query("SHOW ROUTING FOR TABLE t KEY (1)")
    leader = await cluster.leader(group_id)
    follower = next(each for each in cluster.nodes if each is not leader)
    statement, older = await behind_a_turnstile(cluster, db, "LOCK t IN ROW EXCLUSIVE MODE")
    async with node.session() as newer:
        with taking(cluster.world, 3, 4.6):
            await cluster.transfer(group_id, follower)
            await newer.execute("BEGIN; TABLE t; COMMIT")
    await older.execute("INSERT INTO t VALUES (0); COMMIT")
    assert await statement == DONE
    assert await db.fetchval("SELECT count(*) FROM t") == ROWS + 1


@simulated(start)
async def test_a_gap_during_a_late_turnstile_is_not_closed_under_the_lock(cluster):
    db, node = await fresh(cluster), cluster.nodes[0]
    [(_, group_id, *_)] = await node.query("SHOW ROUTING FOR TABLE t KEY (1)")
    leader = await cluster.leader(group_id)
    follower = next(each for each in cluster.nodes if each is not leader)
    statement, older = await behind_a_turnstile(cluster, db, "TABLE t", seconds=4)
    with planted("compares_slowly"):
        await cluster.transfer(group_id, follower)
        await asyncio.sleep(1)
        await older.execute("COMMIT")
        await until(IS_COMPARING.exists, READY_SECONDS, "read of all rows")
        async with node.session() as client:
            written = await outcome(client, "SET lock_timeout = '1s'; INSERT INTO t VALUES (0)")
    assert [written, await statement] == ["INSERT 0 1", DONE]
    assert await db.fetchval("SELECT count(*) FROM t") == ROWS + 1


@pytest.mark.parametrize(
    ("earlier", "query"),
    [
        ("ALTER TABLE other ADD w int", "SELECT FROM t, other"),
        ("ALTER SEQUENCE s AS int", "UPDATE t SET v = nextval('s')"),
        ("CREATE OR REPLACE VIEW w AS SELECT 2 AS n", "SELECT FROM t, w"),
        ("SELECT FROM t WHERE id = 1 FOR UPDATE", "UPDATE t SET v = 0"),
        ("INSERT INTO child VALUES (1)", "SELECT FROM t FOR UPDATE"),
    ],
)
@simulated(start)
async def test_a_blocks_earlier_locks_cause_no_deadlock_with_later_clients(cluster, earlier, query):
    db, node = await fresh(cluster), cluster.nodes[0]
    await db.execute("CREATE SEQUENCE s; CREATE VIEW w AS SELECT 1 AS n")
    await db.execute("CREATE TABLE child (id int REFERENCES t)")
    await db.execute(
        "CREATE FUNCTION slow(int) RETURNS int IMMUTABLE RETURN length(pg_sleep(0.05)::text)"
    )
    text = f"BEGIN; {earlier}; {WIDEN} USING slow(v); COMMIT"
    statement = asyncio.create_task(outcome(db, text))
    sleeps = "SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
    await until(lambda: node.query(sleeps), READY_SECONDS, "rewrite")
    async with node.session() as client:
        await client.execute(query)
    assert await statement == "COMMIT"
