"""Three nodes compute their parts of a query, and together give the row operators' answer."""

import asyncio
import random
import re
from itertools import count, product

import asyncpg
import pytest

from tests.simulation.whole.directed.clients import frozen, outcome
from tests.simulation.whole.directed.column_nodes import changed, with_workers
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until

TABLES = """
CREATE TABLE o (id int8 PRIMARY KEY, c int, n numeric(18,2), x numeric, f float8, t char(3));
CREATE TABLE l (id int, line int, c int, PRIMARY KEY (id, line)) WITH (distribute_by = 'id');
CREATE TABLE s (id int PRIMARY KEY, c int) WITH (distribution = 'home');
CREATE TABLE w (k text PRIMARY KEY);
CREATE TABLE v (k varchar(9), i int, PRIMARY KEY (k, i)) WITH (distribute_by = 'k');
CREATE TABLE p (id int PRIMARY KEY, c int) PARTITION BY RANGE (id);
CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (0) TO (10);
CREATE TABLE p2 PARTITION OF p DEFAULT;
INSERT INTO o SELECT g, nullif(g % 7, 3), CASE g WHEN 9 THEN 9e15 ELSE g * 1.01 END,
    round(g / 7.0, g % 4), 10 ^ (g * 7 % 23) / (g % 11 - 5.5), chr(97 + g % 3)
    FROM generate_series(1, 40) g;
INSERT INTO l SELECT 5 + g / 2, g, nullif(g % 11, 2) FROM generate_series(1, 90) g;
INSERT INTO s SELECT g, nullif(g % 4, 0) FROM generate_series(2, 9) g;
INSERT INTO w SELECT id FROM o;
INSERT INTO v SELECT id, line FROM l;
INSERT INTO p SELECT id, c FROM o WHERE id < 30;
CREATE TABLE ta (id int PRIMARY KEY, t int8 NOT NULL) WITH (distribute_by = 't');
CREATE TABLE tb (id int PRIMARY KEY, t int NOT NULL) WITH (distribute_by = 't');
INSERT INTO ta SELECT id, id % 9 FROM o;
INSERT INTO tb SELECT id, id % 7 FROM o WHERE id < 30;
ANALYZE
"""
SUMS, BOTH = "partial aggregate of its share of ", "partial aggregate of its share of o, l"
SPLITS = {
    "SELECT t, count(c), avg(n), sum(x), avg(x), min(f), bool_or(c > 5) FROM o GROUP BY t"
    " ORDER BY t": SUMS + "o",
    "SELECT count(*), sum(c), avg(n), count(DISTINCT c) FROM o WHERE c > 99": SUMS + "o",
    "SELECT sum(n * n), max(n * n) FROM o": SUMS + "o",
    "SELECT count(DISTINCT t), avg(DISTINCT c) FILTER (WHERE id < 5), count(*) FROM o": SUMS + "o",
    "SELECT c, t, grouping(c), count(*) FROM o GROUP BY CUBE (c, t) ORDER BY 1, 2, 3": SUMS + "o",
    "SELECT DISTINCT c FROM o ORDER BY c": SUMS + "o",
    "SELECT sum(f), avg(f) FROM o": "aggregate inputs of its share of o",
    "SELECT id, x FROM o ORDER BY c DESC LIMIT 7 OFFSET 9": "top-N of its share of o",
    "SELECT id, avg(c) FROM l GROUP BY id ORDER BY sum(c), 1 LIMIT 3": "top-N of its share of l",
    "SELECT id, t, n * n FROM o WHERE t = 'a'": "rows of its share of o",
    "SELECT rank() OVER (PARTITION BY id ORDER BY c) FROM l ORDER BY line": (
        "rows of its share of l"
    ),
    "SELECT sum(l.c) FROM o, s, l WHERE o.id = l.id AND s.id = o.c": BOTH + " with all of s",
    "SELECT count(*), count(l.c) FROM o FULL JOIN l USING (id)": BOTH,
    "SELECT count(*) FROM o WHERE NOT EXISTS (SELECT FROM l WHERE l.id = o.id AND c > 4)": BOTH,
    "SELECT sum(c) FROM o WHERE id NOT IN (SELECT id FROM l GROUP BY 1 HAVING sum(c) > 9)": BOTH,
    "SELECT sum(c) FROM (SELECT c FROM o UNION ALL SELECT c FROM l) u": BOTH,
    "SELECT count(*) FROM w JOIN v USING (k)": SUMS + "w, v",
    "SELECT t, sum(tb.id) FROM ta JOIN tb USING (t) WHERE t = 2 OR t > 3 GROUP BY ROLLUP (t)"
    " ORDER BY t": SUMS + "ta, tb",
    "SELECT count(*) FROM ta JOIN tb USING (id)": SUMS + "ta with all of tb",
    "SELECT count(*) FROM p JOIN l USING (id)": SUMS + "p1, p2, l",
    "SELECT count(*) FROM o JOIN l USING (c)": SUMS + "l with all of o",
    "SELECT id FROM s WHERE id < (SELECT max(c) FROM o) ORDER BY id": SUMS + "o",
    "SELECT count(*) FROM s LEFT JOIN o USING (id)": None,
    "SELECT count(*) FROM o a JOIN o b ON a.id = b.c": None,
    "SELECT count(*) FROM o WHERE c = (SELECT max(c) FROM o)": None,
    "SELECT sum(c) FROM (SELECT c FROM o UNION ALL SELECT c FROM s) u": None,
    "SELECT rank() OVER (PARTITION BY c ORDER BY id) FROM o ORDER BY id": None,
}
TOTAL = "SELECT count(*), sum(c) FROM o"
_numbers = count()


class WrongAnswer(AssertionError):
    """What a canary has to cause."""


async def filled(world):
    cluster = await with_workers(world)
    async with cluster.nodes[0].session() as session:
        await session.execute(TABLES)
    return cluster


async def answer(session, text):
    try:
        return repr(await session.fetch(text))
    except asyncpg.PostgresError as error:
        return error.sqlstate


async def compare(session, text):
    found = await answer(session, text)
    await session.execute("SET nodedb.columns = off")
    expected = await answer(session, text)
    await session.execute("RESET nodedb.columns")
    if found != expected:
        raise WrongAnswer(f"{text} gives {found}, not {expected}")
    return found


async def plan_of(session, text, options="ANALYZE"):
    return "\n".join(line for (line,) in await session.fetch(f"EXPLAIN {options} {text}"))


async def is_in_parts(session, text):
    plan = await plan_of(session, text)
    return "Instead" not in plan and len(re.findall(r"Node \d: groups=\S+ rows=", plan)) > 1


async def new_table(session):
    name = f"t{next(_numbers)}"
    await session.execute(f"CREATE TABLE {name} (id int PRIMARY KEY, c int)")
    await session.execute(f"INSERT INTO {name} SELECT g, 1 FROM generate_series(1, 60) g")
    total = f"SELECT count(*), sum(c) FROM {name}"
    assert await is_in_parts(session, total)
    return name, total


async def metric(cluster, name):
    return [(await node.metrics())[name] for node in cluster.nodes]


@pytest.mark.parametrize("text", SPLITS)
@simulated(filled)
async def test_what_splits(cluster, text):
    async with cluster.nodes[0].session() as session:
        await compare(session, text)
        plan = await plan_of(session, text)
    assert "Instead" not in plan
    at_top = re.findall("^  Each Node: (.*)", plan, re.M)
    assert at_top == ([SPLITS[text]] if SPLITS[text] else [])


@pytest.mark.parametrize(
    ("kind", "value"),
    [
        ("float8", "CASE g WHEN 50 THEN 'NaN'::float8 ELSE -g END"),
        ("interval", "make_interval(months => g % 2, days => g % 5, hours => 1000 * g)"),
        ('text COLLATE "en-x-icu"', "chr(65 + g / 4 + 32 * (g % 2))"),
        ("jsonb", "to_jsonb(3 * g)"),
    ],
    ids=["float", "interval", "collated", "jsonb"],
)
@simulated(filled)
async def test_leaders_choose_the_first_rows_by_the_order_of_their_type(cluster, kind, value):
    async with cluster.nodes[0].session() as session:
        name = f"t{next(_numbers)}"
        await session.execute(f"CREATE TABLE {name} (id int PRIMARY KEY, v {kind})")
        await session.execute(f"INSERT INTO {name} SELECT g, {value} FROM generate_series(1, 90) g")
        for mode, columns in product(("always", "off"), ("*", "id", "id, v")):
            await session.execute(f"SET nodedb.columns = {mode}")
            text = f"SELECT {columns} FROM {name} ORDER BY v DESC, id"
            assert await answer(session, f"{text} LIMIT 5") == repr((await session.fetch(text))[:5])


def generated(rng, depth):
    """Return an item of FROM that has the columns id and c."""
    if not depth:
        return rng.choice("oollsp")
    a, b = generated(rng, depth - 1), generated(rng, rng.randrange(depth))
    x, y, z = rng.choices(["id", "c"], [4, 1], k=3)
    kind, no = rng.choice(["", "LEFT", "RIGHT", "FULL"]), rng.choice(["", "NOT"])
    forms = [
        *(f"{side}.id, b.c FROM {a} a {kind} JOIN {b} b ON a.{x} = b.{y}" for side in "ab"),
        f"b.id, a.c FROM {a} a, {b} b WHERE a.{x} = b.{y} {rng.choice(['AND', 'OR'])} a.c > 5",
        f"id, c FROM {a} a WHERE {no} EXISTS (SELECT FROM {b} b WHERE a.{x} = b.{y})",
        f"id, c FROM {a} a WHERE {x} {no} IN (SELECT {y} FROM {b} b)",
        f"id, (SELECT count(c) FROM {b} b WHERE a.{x} = b.{y}) c FROM {a} a",
        f"{z} id, count(*) c FROM {a} a GROUP BY {rng.choice(['', 'ROLLUP'])} (a.{z})",
        f"DISTINCT {z} id, c % 2 c FROM {a} a",
        f"id, count(*) OVER (PARTITION BY {z}) c FROM {a} a",
        f"id, c FROM {a} a ORDER BY c, id LIMIT 20",
        f"id, c FROM {a} a UNION ALL SELECT {z}, c FROM {b} b",
        f"* FROM (WITH q AS (SELECT id, c FROM {a} a) SELECT b.* FROM q JOIN q b USING ({z})) r",
    ]
    return f"(SELECT {rng.choice(forms)})"


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", range(30))
@simulated(filled)
async def test_generated_queries(cluster, seed):
    rng, split_count = random.Random(seed), 0
    async with cluster.nodes[0].session() as session:
        for _ in range(15):
            text = f"SELECT c, count(*), sum(id) FROM {generated(rng, 2)} q GROUP BY c ORDER BY c"
            assert (await compare(session, text)).startswith("[")
            split_count += "Each Node" in await plan_of(session, text, "")
    assert split_count


async def own_writes(cluster, session):
    name, total = await new_table(session)
    await session.execute(
        f"BEGIN; UPDATE {name} SET c = 5, id = -id WHERE id < 9; SAVEPOINT a;"
        f"DELETE FROM {name} WHERE id > 40; DELETE FROM s WHERE id = 5"
    )
    for step in ("ROLLBACK TO a", "ROLLBACK", "SELECT"):
        await compare(session, total)
        await compare(session, f"SELECT count(*) FROM {name} t JOIN s ON s.id = t.c")
        assert await is_in_parts(session, total)
        assert await cluster.nodes[1].query(total) == [(60, 60)]
        await session.execute(step)


async def an_old_snapshot(cluster, session):
    name, total = await new_table(session)
    await session.execute(f"BEGIN ISOLATION LEVEL REPEATABLE READ; {total}")
    await cluster.nodes[1].query(f"UPDATE {name} SET c = 2")
    await compare(session, total)
    assert await is_in_parts(session, total)
    assert await cluster.nodes[1].query(total) == [(60, 120)]
    await compare(session, total)


async def write_skew(cluster, session):
    name, total = await new_table(session)
    await session.execute("BEGIN ISOLATION LEVEL SERIALIZABLE")
    assert await is_in_parts(session, total)
    await cluster.nodes[1].query(f"INSERT INTO {name} VALUES (61, 1)")
    if await outcome(session, f"INSERT INTO {name} VALUES (62, 1); COMMIT") != "40001":
        raise WrongAnswer("it has committed")


async def an_error_at_one_node(_cluster, session):
    assert await compare(session, "SELECT sum(100 / (id - 7)) FROM o") == "22012"
    assert await compare(session, "SELECT count(1 / (id - 7)) FROM o") == "22012"


async def a_join_across_nodes(_cluster, session):
    name, _ = await new_table(session)
    await compare(session, f"SELECT count(*) FROM {name} a JOIN {name} b ON a.id = b.c")


async def a_move(cluster, session):
    name, total = await new_table(session)
    query = cluster.nodes[1].query
    routes = [(await query(f"SHOW ROUTING FOR TABLE {name} KEY ({n})"))[0] for n in range(1, 20)]
    vshard, source, *_ = routes[0]
    leaders = await cluster.leaders()
    target = next(each[1] for each in routes if leaders[each[1]] is not leaders[source])

    async def has_moved():
        return (await query(f"SHOW ROUTING FOR TABLE {name} KEY (1)"))[0][1] == target

    try:
        with changed(cluster.nodes, "slow cutovers"):
            await query(f"ALTER CLUSTER MOVE VSHARDS {vshard} TO GROUP {target}")
            while not await has_moved():
                await compare(session, total)
                await asyncio.sleep(0.3)
    finally:
        await until(has_moved, 60, "move")
    await compare(session, total)
    assert await is_in_parts(session, total)


CANARIES = {
    "forgets own writes": own_writes,
    "reads at its own time": an_old_snapshot,
    "records no reads": write_skew,
    "keeps parts after a refusal": an_error_at_one_node,
    "joins within shares": a_join_across_nodes,
    "counts moving vshards": a_move,
}


@pytest.mark.canary
@pytest.mark.parametrize("canary", CANARIES)
@simulated(filled)
async def test_a_scenario_passes_and_catches_its_canary(cluster, canary):
    async with cluster.nodes[0].session() as session:
        await CANARIES[canary](cluster, session)
    async with cluster.nodes[0].session() as session:
        with changed(cluster.nodes, canary), pytest.raises(WrongAnswer):
            await CANARIES[canary](cluster, session)


@simulated(filled)
async def test_rights_and_policies_hold(cluster):
    async with cluster.nodes[0].session() as session:
        name, total = await new_table(session)
        await session.execute(
            f"CREATE ROLE r; GRANT SELECT ON {name} TO r; ALTER TABLE {name} ENABLE ROW LEVEL SECURITY;"
            f"CREATE POLICY few ON {name} USING (id % 6 = current_setting('app.rest')::int);"
            "SET app.rest = 1; SET ROLE r"
        )
        assert await session.fetch(total) == [(10, 10)]
        assert "Columnar" not in await plan_of(session, total)
        assert await answer(session, TOTAL) == "42501"


@simulated(filled)
async def test_parts_follow_a_definition_that_only_their_transaction_has(cluster):
    async with cluster.nodes[0].session() as session:
        name, total = await new_table(session)
        for change in ("DROP c, ADD c numeric(3,1) DEFAULT 2.5", "ALTER c TYPE numeric(6,2)"):
            for step in (f"BEGIN; ALTER TABLE {name} {change}", "ROLLBACK"):
                await session.execute(step)
                await compare(session, f"{total} -- {step}")


@simulated(filled)
async def test_statements_of_all_nodes_share_the_workers_and_their_copies(cluster):
    expected = await cluster.nodes[0].query(TOTAL)
    loads = await metric(cluster, "nodedb_column_loads_total")
    found = await asyncio.gather(*(node.query(TOTAL) for node in cluster.nodes * 2))
    assert found == [expected] * 6
    assert await metric(cluster, "nodedb_column_loads_total") == loads


@simulated(filled)
async def test_one_node_computes_what_cannot_be_shared(cluster):
    async with cluster.nodes[0].session() as session:
        with changed(cluster.nodes, "localities"):
            assert "stay in its locality" in await plan_of(session, f"{TOTAL} JOIN s USING (c)")
        with changed(cluster.nodes, "no rows in memory"):
            await compare(session, TOTAL)
            assert await is_in_parts(session, TOTAL)
            await session.execute("SET temp_file_limit = 0")
            await compare(session, TOTAL)
            assert re.search("One Node Instead: .*temp_file_limit", await plan_of(session, TOTAL))
        with changed(cluster.nodes, "no own rows travel"):
            await session.execute("BEGIN; UPDATE o SET c = 9")
            await compare(session, TOTAL)
            assert "One Node Instead: the transaction" in await plan_of(session, TOTAL)


@simulated(filled)
async def test_own_rows_of_all_partitions_have_one_bound(cluster):
    total = "SELECT sum(c) FROM p"
    async with cluster.nodes[0].session() as session:
        with changed(cluster.nodes, "one own row travels"):
            await session.execute("BEGIN; UPDATE p SET c = 9 WHERE id = 1")
            assert await is_in_parts(session, total)
            await session.execute("UPDATE p SET c = 9 WHERE id = 11")
            await compare(session, total)
            assert "One Node Instead: the transaction" in await plan_of(session, total)


@simulated(filled)
async def test_a_cancel_ends_the_workers_of_all_nodes(cluster):
    async def have_ended():
        return await metric(cluster, "nodedb_column_workers") == [0, 0, 0]

    async with cluster.nodes[0].session() as session:
        await session.execute("SET statement_timeout = 500")
        with changed(cluster.nodes, "slow parts"):
            assert await answer(session, TOTAL) == "57014"
        await until(have_ended, 2, "end of the workers")
        assert await is_in_parts(session, TOTAL)


@simulated(filled)
async def test_a_query_outlives_a_node_that_stops_amid_its_part(cluster):
    oracle = await cluster.leader(0)
    lost = next(node for node in cluster.nodes if node is not oracle)
    async with oracle.session() as session:
        expected = await compare(session, TOTAL)
        with changed([lost], "slow parts"):
            asked = asyncio.create_task(answer(session, TOTAL))
            await asyncio.sleep(0.2)
            assert not asked.done()
            with frozen(lost):
                assert await asked == expected
                assert await answer(session, TOTAL) == expected
    await cluster.ready()
