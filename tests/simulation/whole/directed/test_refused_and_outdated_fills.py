"""An online change takes effect only as a whole, and by the definitions that hold at its end."""

from functools import partial

import pytest

from tests.simulation.whole.directed.clients import outcome
from tests.simulation.whole.directed.fills import ROWS, held, start, with_table
from tests.simulation.whole.sharing import simulated

DONE = "ALTER TABLE"
HOME, HASH, TENANT = "distribution = 'home'", "distribution = 'hash'", "distribute_by = 'id'"
REPLICATED = "distribution = 'replicated'"
DROP_KEY = "ALTER TABLE t DROP CONSTRAINT t_pkey"
PARTITIONED = """DROP TABLE t; CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id) WITH ({});
    CREATE TABLE t1 PARTITION OF t DEFAULT; INSERT INTO t SELECT generate_series(1, 60)"""
GUARD = """CREATE TABLE seen (n int CHECK (n < 0));
    CREATE FUNCTION guard() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
        INSERT INTO seen SELECT (SELECT count(*) FROM t) FROM pg_event_trigger_ddl_commands()
        WHERE objid = 't'::regclass; END $$;
    CREATE EVENT TRIGGER guard ON ddl_command_end WHEN TAG IN ('ALTER TABLE')
        EXECUTE FUNCTION guard()"""
standalone = partial(start, size=1)


async def fresh(cluster, options=HOME):
    async with cluster.nodes[-1].session() as db:
        await db.execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
    return await with_table(cluster, options)


async def layouts(db):
    found = await db.fetch(
        "SELECT table_name, distribution, reloptions FROM nodedb_internal.table_distributions"
        " JOIN pg_class ON relname = table_name WHERE table_name LIKE 't%'"
    )
    return {name: (kind, options) for name, kind, options in found}


@pytest.mark.parametrize(
    ("old", "new", "how"),
    [
        (HOME, TENANT, "online"),
        (HOME, HASH, "online"),
        (HASH, REPLICATED, "online"),
        (HOME, REPLICATED, "in place"),
        (HOME, TENANT, "partitioned"),
    ],
)
@simulated(start)
async def test_an_event_trigger_can_refuse_a_change_of_distribution(cluster, old, new, how):
    db, change = await fresh(cluster, old), f"ALTER TABLE t SET ({new})"
    if how == "partitioned":
        await db.execute(PARTITIONED.format(old))
    await db.execute(GUARD)
    before = await layouts(db)
    assert await outcome(db, change) == "23514"
    assert await layouts(db) == before
    await db.execute("ALTER TABLE seen DROP CONSTRAINT seen_n_check")
    if how == "online":
        async with held(cluster, change) as statement:
            await db.execute("DELETE FROM t WHERE id = 1")
        assert await statement == DONE
    else:
        await db.execute("DELETE FROM t WHERE id = 1")
        await db.execute(change)
    assert (await layouts(db))["t"] != before["t"]
    assert await db.fetchval("SELECT array_agg(n) FROM seen") == [ROWS - 1]
    assert await db.fetchval("SELECT count(*) FROM t") == ROWS - 1


@simulated(start)
async def test_no_partition_moves_if_another_one_cannot(cluster):
    db = await fresh(cluster)
    await db.execute(PARTITIONED.format(HASH))
    await db.execute(f"CREATE TABLE t2 PARTITION OF t FOR VALUES IN (0) WITH ({TENANT})")
    before = await layouts(db)
    assert await outcome(db, f"ALTER TABLE t SET ({REPLICATED})") == "22023"
    assert await layouts(db) == before


@pytest.mark.parametrize(
    "steps",
    [
        (DROP_KEY, f"ALTER TABLE t SET ({HOME})"),
        (f"{DROP_KEY}, SET ({HOME})",),
        (f"{DROP_KEY}, ADD PRIMARY KEY (id, v); ALTER TABLE t SET ({HOME})",),
        (
            PARTITIONED.format(TENANT),
            DROP_KEY,
            f"CREATE TABLE t2 PARTITION OF t FOR VALUES IN (0) WITH ({HOME})",
            f"ALTER TABLE t SET ({HOME})",
        ),
    ],
    ids=["online", "one statement", "new key", "partitions"],
)
@simulated(start)
async def test_a_sharded_table_goes_home_after_its_key_was_dropped(cluster, steps):
    db = await fresh(cluster, TENANT)
    for step in steps:
        await db.execute(step)
    found = await layouts(db)
    assert found == dict.fromkeys({"t", *found}, ("home", None))
    assert await db.fetchval("SELECT count(*) FROM t") == ROWS


def function(name, body, language="plpgsql"):
    text = f"BEGIN {body}; END" if language == "plpgsql" else body
    head = f"CREATE OR REPLACE FUNCTION {name}(int) RETURNS text IMMUTABLE"
    return f"{head} LANGUAGE {language} AS $${text}$$;"


OLD, NEW = function("g", "RETURN 'old'"), function("g", "RETURN 'new'")
ENUM, RELABEL = "CREATE TYPE e AS ENUM ('old');", "ALTER TYPE e RENAME VALUE 'old' TO 'new'"
REPLACED = {
    "inner function": (OLD + function("f", "RETURN g($1)"), "f(v)", NEW),
    "SQL function": (
        function("f", "SELECT 'old'", "sql"),
        "f(v)",
        function("f", "SELECT 'new'", "sql"),
    ),
    "standard body": (
        OLD + "CREATE FUNCTION f(int) RETURNS text IMMUTABLE RETURN g($1)",
        "f(v)",
        NEW,
    ),
    "operator": (
        OLD
        + "CREATE OPERATOR ### (rightarg = int, function = g);"
        + function("f", "RETURN ### $1"),
        "f(v)",
        NEW,
    ),
    "built statement": (
        OLD
        + function(
            "f",
            "DECLARE r text; BEGIN EXECUTE 'SELECT ' || chr(103) || '(1)' INTO r; RETURN r; END",
        ),
        "f(v)",
        NEW,
    ),
    "label": (ENUM, "enum_first(NULL::e)::text", RELABEL),
    "field": (
        "CREATE TYPE c AS (old int)",
        "substr(to_json(ROW(v)::c)::text, 3, 3)",
        "ALTER TYPE c RENAME ATTRIBUTE old TO new",
    ),
    "text search": (
        "CREATE TEXT SEARCH CONFIGURATION s (COPY = simple)",
        "(tsvector_to_array(to_tsvector('s', 'newed')))[1]",
        "ALTER TEXT SEARCH CONFIGURATION s ALTER MAPPING FOR asciiword WITH english_stem",
    ),
}


@pytest.mark.parametrize("case", REPLACED)
@simulated(standalone)
async def test_a_rewrite_keeps_no_value_of_a_replaced_definition(cluster, case):
    db, (definitions, value, replacement) = await fresh(cluster), REPLACED[case]
    await db.execute(definitions)
    async with held(cluster, f"ALTER TABLE t ALTER v TYPE text USING {value}") as statement:
        await db.execute(replacement)
    assert await statement == DONE
    assert await db.fetchval("SELECT array_agg(DISTINCT v) FROM t") == ["new"]


@simulated(standalone)
async def test_a_rewrite_keeps_no_index_entry_of_a_replaced_function(cluster):
    db = await fresh(cluster)
    await db.execute(f"{OLD} CREATE INDEX ON t (g(v)); SET enable_seqscan = off")
    async with held(cluster, "ALTER TABLE t ALTER id TYPE bigint") as statement:
        await db.execute(NEW)
    assert await statement == DONE
    assert await db.fetchval("SELECT count(*) FROM t WHERE g(v) = 'new'") == ROWS


@simulated(standalone)
async def test_an_unrelated_definition_costs_no_second_rewrite(cluster):
    db = await fresh(cluster)
    await db.execute(OLD + function("f", "RETURN 'x'") + "CREATE SEQUENCE calls")
    async with held(cluster, "ALTER TABLE t ALTER v TYPE text USING f(v) || nextval('calls')"):
        await db.execute(NEW + ENUM)
    assert await db.fetchval("SELECT last_value FROM calls") == ROWS
