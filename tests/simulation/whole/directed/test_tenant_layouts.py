"""Tables that are sharded by a column outside their key, in a cluster."""

import asyncio
import itertools
from functools import partial

import pytest
from msgspec.structs import replace

from nodedb.session.execution import older_storages
from nodedb.session.statements.ddl.filling.distribution import OnlineChange
from nodedb.txn.encoding import table_codec
from sql.ddl.distribution import row_layout
from tests.simulation.whole.directed import fills
from tests.simulation.whole.directed.clients import blocked, outcome, repeating
from tests.simulation.whole.directed.fills import ROWS, held
from tests.simulation.whole.directed.test_fills import (
    DONE,
    WRITES,
    begun,
    require_sound,
    restored_past,
    rows,
)
from tests.simulation.whole.sharing import simulated

BY_TENANT = "distribute_by = 'tenant'"
SHARD, UNSHARD = "ALTER TABLE t SET (distribute_by = 'v')", "ALTER TABLE t RESET (distribute_by)"
SWITCHES = {
    "takes_clustering_for_the_key": (
        row_layout,
        "with_referenced_index",
        lambda _, child, *__: child,
    ),
    "places_as_earlier_releases": (
        row_layout,
        "placed_index",
        lambda *given: replace(given[-1], follows_tenant=False),
    ),
    "ignores_placement": (
        table_codec,
        "is_beside_rows",
        lambda usual, table, index: usual(table, replace(index, follows_tenant=True)),
    ),
    "forgets_the_former_layout": (
        older_storages,
        "in_former",
        lambda _, table, former: replace(table, storage_id=former.storage_id, home=former.home),
    ),
    "restores_by_storage_keys": (OnlineChange, "_changes_keys", lambda *_: False),
}
"""All but the second are canaries."""
planted = partial(fills.planted, canaries=SWITCHES)


async def start(world):
    for name, switch in SWITCHES.items():
        fills.make_switchable(name, *switch)
    return await fills.start(world, snapshot_age="60s", kept_seconds=60)


async def with_table(cluster):
    db = await fills.with_table(cluster)
    await db.execute(
        "ALTER TABLE t ALTER v SET NOT NULL; DROP TABLE IF EXISTS child;"
        "CREATE TABLE child (id int REFERENCES t)"
    )
    return db


async def with_and_without(canary, scenario):
    right = await scenario()
    with planted(canary):
        return right, await scenario()


@simulated(start)
async def test_keys_stay_unique_and_referenced(cluster):
    db = await cluster.nodes[-1].connect(statement_cache_size=0)
    await db.execute(
        "DROP TABLE IF EXISTS t CASCADE; CREATE TABLE t (id int PRIMARY KEY, tenant int NOT NULL,"
        f" mail text, boss int REFERENCES t, UNIQUE (mail, tenant)) WITH ({BY_TENANT});"
        "INSERT INTO t SELECT g, g % 7, g, 1 FROM generate_series(1, 40) g"
    )
    for text, expected in (
        ("INSERT INTO t VALUES (1, 1)", "23505"),
        ("INSERT INTO t VALUES (1, 2)", "23505"),
        *((f"INSERT INTO t VALUES (50, {n}, '{n}')", "23505") for n in range(1, 7)),
        ("INSERT INTO t VALUES (50, 2, '1', 51)", "23503"),
        ("INSERT INTO t VALUES (50, 2, 'x', 3)", "INSERT 0 1"),
        ("INSERT INTO t VALUES (1, 5) ON CONFLICT (id) DO UPDATE SET tenant = 5", "INSERT 0 1"),
        ("INSERT INTO t VALUES (60, 5, '1') ON CONFLICT (tenant, mail) DO NOTHING", "INSERT 0 0"),
        ("UPDATE t SET tenant = tenant + 1", "UPDATE 41"),
        ("DELETE FROM t WHERE id = 3", "23503"),
        ("DELETE FROM t WHERE tenant = 3 AND mail = 'x'", "DELETE 1"),
    ):
        assert await outcome(db, text) == expected, text
    assert await rows(db, "SELECT tenant FROM t WHERE id = 1") == [(6,)]
    await require_sound(db)


@simulated(start)
async def test_the_past_and_the_stream_are_right_throughout_a_change(cluster):
    async def remember():
        moment = await db.fetchval("SELECT clock_timestamp()::text")
        past[moment] = [await rows(db, text.format("")) for text in questions]
        await asyncio.sleep(0.01)

    db, past = await with_table(cluster), {}
    questions = [f"SELECT * FROM t {{}} WHERE {c}" for c in ("true", "id = 9", "v = 7 AND id = 7")]
    await db.execute(
        "UPDATE t SET body = repeat('x ', 9000) WHERE id IN (3, 4, 5);"
        "CREATE INDEX ON t USING gin (to_tsvector('simple', body)); CREATE UNIQUE INDEX ON t (v);"
        "CREATE TABLE twin (LIKE t INCLUDING ALL); INSERT INTO twin TABLE t"
    )
    await db.execute("SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
    move = "UPDATE {0} SET v = v + 100 WHERE id IN (5, 9)"
    for change, writes in ((SHARD, WRITES), (UNSHARD, move), (SHARD, move)):
        await remember()
        async with held(cluster, change) as statement:
            await db.execute(f"{writes.format('t')}; {writes.format('twin')}")
            await remember()
        assert await statement == DONE
        assert await rows(db, "TABLE t") == await rows(db, "TABLE twin")
    for moment, expected in past.items():
        clause = f"AS OF SYSTEM TIME '{moment}'"
        assert [await rows(db, text.format(clause)) for text in questions] == expected
    stream = await db.fetch("SELECT data FROM pg_logical_slot_get_changes('s', NULL, NULL)")
    await db.execute("SELECT pg_drop_replication_slot('s')")
    own, twins = (
        sorted(line.removeprefix(name) for (line,) in stream if line.startswith(name))
        for name in ("table public.t:", "table public.twin:")
    )
    assert own == twins != []
    await require_sound(db)


@simulated(start)
async def test_no_statement_fails_while_tables_and_rows_change_their_tenants(cluster):
    async def work(connection):
        async with connection.transaction():
            await connection.execute("INSERT INTO child VALUES ($1)", 9)
            assert await connection.fetchval("SELECT v FROM t WHERE id = $1", 1)
            move = "UPDATE t SET v = -v, body = body || 'x' WHERE id = $1"
            assert await connection.execute(move, 1) == "UPDATE 1"
        await connection.execute("INSERT INTO child VALUES ($1)", 1)
        await asyncio.sleep(0.03)

    db = await with_table(cluster)
    async with repeating([await node.connect() for node in cluster.nodes], work):
        for change in (SHARD, f"{UNSHARD}, SET (distribution = 'home')", SHARD):
            await db.execute(change)
            await asyncio.sleep(0.2)
    count = await db.fetchval("SELECT count(*) FROM child WHERE id = 1")
    assert await rows(db, "SELECT body FROM t WHERE id = 1") == [("1" + "x" * count,)]
    assert count > 6


@pytest.mark.parametrize(
    ("move", "tag"),
    [
        ("UPDATE t SET v = -v WHERE id = 1", "UPDATE 1"),
        ("UPDATE t SET v = -v WHERE id IN (1, 2, 3)", "UPDATE 3"),
        ("UPDATE t SET id = -id WHERE body = '1'", "UPDATE 1"),
        ("INSERT INTO t VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET v = -t.v", "INSERT 0 1"),
    ],
)
@simulated(start)
async def test_writers_follow_a_row_that_moves_back_and_forth(cluster, move, tag):
    async def work(node):
        async with node.session() as connection:
            return {await outcome(connection, move) for _ in range(3)}

    db = await with_table(cluster)
    await db.execute(SHARD)
    assert await asyncio.gather(*map(work, cluster.nodes)) == [{tag}] * 3
    assert await db.fetchval("SELECT id * v FROM t WHERE body = '1'") == -1


@simulated(start)
async def test_a_child_and_an_upsert_wait_for_a_row_that_changes_its_tenant(cluster):
    db, node = await with_table(cluster), cluster.nodes[0]
    await db.execute(SHARD)
    async with node.session() as one, node.session() as two:
        await db.execute("BEGIN; SELECT FROM t WHERE id = 1 FOR UPDATE")
        upsert = "INSERT INTO t VALUES (1, 77) ON CONFLICT (id) DO UPDATE SET body = t.v"
        waiting = (
            await blocked(node, one, "INSERT INTO child VALUES (1)"),
            await blocked(node, two, upsert),
        )
        await db.execute("UPDATE t SET v = 77 WHERE id = 1; COMMIT")
        assert await asyncio.gather(*waiting) == ["INSERT 0 1"] * 2
    assert await rows(db, "SELECT * FROM t WHERE id = 1") == [(1, 77, "77")]


@pytest.mark.canary
@simulated(start)
async def test_foreign_keys_follow_the_declared_key(cluster):
    async def scenario():
        db = await with_table(cluster)
        await db.execute(SHARD)
        return await outcome(db, "ALTER TABLE t DROP CONSTRAINT t_pkey")

    assert await with_and_without("takes_clustering_for_the_key", scenario) == ("2BP01", DONE)


@pytest.mark.canary
@simulated(start)
async def test_an_older_index_keeps_its_placement(cluster):
    async def duplicates():
        return {await outcome(db, f"INSERT INTO t VALUES (-{n}, {n}, {n})") for n in range(1, 13)}

    db = await with_table(cluster)
    with planted("places_as_earlier_releases"):
        await db.execute(f"ALTER TABLE t ADD UNIQUE (v, body); {SHARD}")
    assert await duplicates() == {"23505"}
    with planted("ignores_placement"):
        await db.execute("ALTER TABLE t ADD renews_the_codecs int")
        assert "INSERT 0 1" in await duplicates()
    await db.execute("DROP TABLE t CASCADE")


@pytest.mark.canary
@simulated(start)
async def test_an_older_snapshot_reads_by_the_former_layout(cluster):
    async def scenario():
        db = await with_table(cluster)
        async with cluster.nodes[1].session() as old:
            await old.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
            await db.execute(SHARD)
            return await outcome(old, "SELECT FROM t WHERE id = 1 AND v = 1")

    assert await with_and_without("forgets_the_former_layout", scenario) == ("SELECT 1", "SELECT 0")


@pytest.mark.canary
@pytest.mark.sample(1)
@pytest.mark.parametrize("when", ["amid", "before", "after"])
@simulated(start)
async def test_a_restore_goes_past_a_change(cluster, when):
    async def shard(db, archive):
        await db.execute(
            "ALTER TABLE t ALTER v SET NOT NULL, ALTER v SET DEFAULT 0; UPDATE t SET v = id % 7"
        )
        if when == "before":
            await archive()
        async with held(cluster, SHARD) as statement:
            backups = [await begun(db, archive())] if when == "amid" else []
            await db.execute("DELETE FROM t WHERE id = 9")
        assert await statement == DONE
        await asyncio.gather(*backups or [archive()])
        await db.execute("UPDATE t SET v = v + 1 WHERE id IN (1, 20, 30)")

    assert await restored_past(cluster, shard) == ROWS
    if when == "amid":
        with planted("restores_by_storage_keys"), pytest.raises(AssertionError):
            assert await restored_past(cluster, shard) == ROWS


@pytest.mark.sample(1)
@pytest.mark.parametrize(
    "keys",
    [
        "UNIQUE (id), UNIQUE (mail, tenant))",
        "PRIMARY KEY (id, tenant), UNIQUE (id))",
        "PRIMARY KEY (tenant, mail) DEFERRABLE, UNIQUE (id))",
        "PRIMARY KEY (id)) PARTITION BY HASH (id);"
        "CREATE TABLE p PARTITION OF t FOR VALUES WITH (MODULUS 2, REMAINDER 0);"
        "CREATE TABLE q PARTITION OF t FOR VALUES WITH (MODULUS 2, REMAINDER 1)",
    ],
    ids=["none", "tenant last", "deferrable", "partitioned"],
)
@simulated(start)
async def test_prepared_statements_go_on_with_any_key(cluster, keys):
    async def work(connection):
        number = next(numbers)
        for text in (
            "INSERT INTO t VALUES ($1::int, $1 % 5, $1)",
            "INSERT INTO child VALUES ($1)",
            "INSERT INTO t VALUES ($1, 7, '') ON CONFLICT (id) DO UPDATE SET tenant = 7",
            "UPDATE t SET mail = mail || 'x' WHERE id = $1 AND tenant = 7",
            "SELECT FROM t WHERE tenant = 7 AND mail = $1::int || 'x'",
            *["DELETE FROM t WHERE id = $1"] * (number % 2),
        ):
            assert (await connection.execute(text, number)).endswith(" 1"), text
            await asyncio.sleep(0.01)

    db, numbers = await cluster.nodes[-1].connect(), itertools.count()
    await db.execute(
        "DROP TABLE IF EXISTS t, child CASCADE;"
        f"CREATE TABLE t (id int, tenant numeric NOT NULL, mail text, {keys};"
        "CREATE TABLE child (id int REFERENCES t (id) ON DELETE CASCADE)"
    )
    async with repeating([await node.connect() for node in cluster.nodes], work):
        for change in (f"SET ({BY_TENANT})", "RESET (distribute_by)", f"SET ({BY_TENANT})"):
            await asyncio.sleep(0.2)
            await db.execute(f"ALTER TABLE t {change}")
    assert await rows(db, "SELECT id FROM t") == await rows(db, "TABLE child") != []
    assert await outcome(db, "INSERT INTO t VALUES (0, 1, '')") == "23505"
    await require_sound(db)
