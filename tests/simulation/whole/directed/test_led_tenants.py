"""A tenant's statement stays in its group, and gives the answers of tables at home."""

import asyncio
from itertools import count, product
from random import Random

import asyncpg
import pytest

from tests.simulation.whole.directed.column_nodes import changed
from tests.simulation.whole.directed.led_tenants import Tenants
from tests.simulation.whole.directed.tenant_queries import random_query
from tests.simulation.whole.sharing import simulated


def by_index(tenant: str, condition: str, summed: str = "n") -> str:
    """Return a query that is confined to a tenant, although its scan has only the condition."""
    return (
        f"SELECT total FROM (SELECT {{{tenant}}} AS t OFFSET 0) s LEFT JOIN"
        f" (SELECT t, sum({summed}) AS total FROM tasks WHERE {condition} GROUP BY t) k USING (t)"
    )


WITH_PROJECT = "SELECT p.n FROM tasks k JOIN projects p ON p.id = project WHERE k.t = {a} AND k.id"
LOCAL = [
    "SELECT id FROM tasks WHERE t = {a} ORDER BY id",
    "SELECT n FROM tasks WHERE id = 1 AND t = {a} LIMIT 1",
    by_index("a", "project IN (1, 2)"),
    "SELECT id FROM tasks WHERE t = {b} AND n IN (1, 2, 5) ORDER BY n DESC",
    by_index("b", "tags @> ARRAY[1]"),
    "SELECT count(*) FROM tasks k JOIN projects p ON (p.id, p.t) = (project, k.t) WHERE k.t = {a}",
    "SELECT (SELECT count(*) FROM notes WHERE t = p.t) FROM projects p WHERE t = {a}",
    WITH_PROJECT + " = 1",
    "SELECT n FROM tasks WHERE id IN (1, 7, 4) ORDER BY id DESC",
    "SELECT id FROM tasks WHERE t = {a} ORDER BY id LIMIT 1 FOR UPDATE",
    "UPDATE tasks SET project = 1, body = 'x' WHERE t = {a} AND n > 20 RETURNING 1",
    "UPDATE tasks SET body = 'y' WHERE id = 4 RETURNING n",
    "INSERT INTO notes VALUES ({a}, 7)",
    "DELETE FROM notes WHERE t = {a} AND n = 7",
]
CROSSING = [
    WITH_PROJECT + " IN (1, 31)",
    "SELECT n FROM tasks WHERE id IN (1, 2, 3, 99) ORDER BY id DESC",
    "SELECT id FROM projects WHERE code IN ('a', 'c') AND t = {a}",
    "SELECT id, all_tasks() FROM tasks WHERE t = {a} AND n = 1",
    "INSERT INTO tasks VALUES (40, {a}, 3, 40), (41, {c}, 1, 41), (42, {b}, 2, 42)",
    "INSERT INTO tasks VALUES (43, {a}, 9)",
    "INSERT INTO tasks VALUES (3, {a})",
    "INSERT INTO tasks VALUES (3, {a}) ON CONFLICT (id) DO UPDATE SET body = 'z' RETURNING t",
    "INSERT INTO tasks VALUES (44, {a}, 1, 1) ON CONFLICT (t, n) DO UPDATE SET body = 'z' RETURNING id",
    "INSERT INTO tasks VALUES (45, (SELECT {a} FROM generate_series(1, 1)), 1, 45) RETURNING t",
    "INSERT INTO notes VALUES ({a}, 2)",
    "DELETE FROM projects WHERE t = {c} AND id = 4",
    "UPDATE tasks SET t = {c} WHERE t = {a} AND id = 10",
    "UPDATE projects SET t = {b} WHERE id = 1",
    "INSERT INTO tasks VALUES (46, {a}, 1, 46)",
    "UPDATE projects SET t = {a} WHERE id = 1",
    "UPDATE tasks SET body = (SELECT string_agg(md5(g::text), '') FROM generate_series(1, 600) g)"
    " WHERE t = {b} AND id = 5",
    "SELECT md5(body) FROM tasks WHERE id = 5",
    "DELETE FROM tasks WHERE t = {b} AND id = 2",
    "ALTER TABLE notes ADD UNIQUE (n) DEFERRABLE",
    "INSERT INTO notes VALUES ((SELECT {c} FROM generate_series(1, 1)), 3)",
    "INSERT INTO notes VALUES ({c}, 3)",
    "MERGE INTO tasks k USING projects p ON (k.t, k.id) = (p.t, p.id) AND p.t = {c}"
    " WHEN MATCHED THEN UPDATE SET project = 2",
    "CREATE INDEX ON tasks ((n % 5))",
    by_index("a", "n % 5 = 1"),
]
EVERYTHING = [f"SELECT * FROM {name} ORDER BY 1, 2" for name in ("projects", "tasks", "notes")]
_ids = count(1000)


class Broken(AssertionError):
    """What a canary has to cause."""


def require(found, expected) -> None:
    if found != expected:
        raise Broken(f"{found}, not {expected}")


async def start(world):
    return await Tenants().start(world)


async def answers(tenants, node, setup: str, texts: list[str]) -> list:
    """Return the rows or the error of each statement, in a block that is rolled back."""
    found = []
    async with node.session() as session:
        await session.execute(f"BEGIN; {setup}")
        for text in texts:
            await session.execute("SAVEPOINT s")
            try:
                found.append((text, await tenants.rows(session, text)))
            except asyncpg.IntegrityConstraintViolationError as error:
                found.append((text, error.sqlstate))
                await session.execute("ROLLBACK TO s")
        await session.execute("ROLLBACK")
    return found


async def compare(tenants, nodes, setup: str, texts: list[str]) -> None:
    expected = await answers(tenants, tenants.near, "SET search_path = plain", texts)
    for node in nodes:
        for pair in zip(await answers(tenants, node, setup, texts), expected, strict=True):
            require(*pair)


@pytest.mark.parametrize(
    "setup",
    [
        "SET nodedb.compiled_plans = never",
        "SET nodedb.compiled_plans = always",
        "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; SET nodedb.compiled_plans = always",
    ],
)
@simulated(start)
async def test_answers_are_those_of_a_home(tenants, setup):
    texts = LOCAL[:9] + CROSSING + LOCAL + EVERYTHING
    await compare(tenants, (tenants.near, tenants.far), setup, texts)


@pytest.mark.parametrize("count", [30, pytest.param(300, marks=pytest.mark.slow)])
@simulated(start)
async def test_random_queries_are_answered_as_at_home(tenants, count):
    rng = Random(tenants.cluster.world.seed)
    for plans in ("never", "always"):
        texts = [random_query(rng) for _ in range(count)]
        await compare(tenants, [tenants.near], f"SET nodedb.compiled_plans = {plans}", texts)


@simulated(start)
async def test_a_leader_asks_nobody(tenants):
    async with tenants.near.session() as session:
        await session.execute("BEGIN; SET nodedb.compiled_plans = always")
        for _ in range(2):  # The first round compiles.
            trips = {text: await tenants.trips(session, text) for text in LOCAL}
        assert trips == dict.fromkeys(LOCAL, 0)


@simulated(start)
async def test_another_node_asks_one_group(tenants):
    vshard, group = await tenants.place(tenants.names["a"])
    async with tenants.far.session() as session:
        for text in LOCAL[:8]:
            lines = [line for (line,) in await tenants.rows(session, f"EXPLAIN ANALYZE {text}")]
            asked = [line.split(":")[0] for line in lines if line.startswith("Data Group")]
            assert asked == [f"Data Group {group}"], lines
    node = await tenants.near.node_id()
    assert f"One Tenant of tasks: vshard={vshard} group={group} node={node}" in lines


@simulated(start)
async def test_partitions_and_settings_that_change_on_the_way(tenants):
    a, c = tenants.names["a"], tenants.names["c"]
    own = "SELECT count(*) FROM parts WHERE t = current_setting('app.t')"
    async with tenants.near.session() as session:
        await session.execute(
            "CREATE TABLE parts (n int, t text NOT NULL) PARTITION BY LIST (n);"
            "CREATE TABLE one PARTITION OF parts FOR VALUES IN (1) WITH (distribute_by = t);"
            "CREATE TABLE rest PARTITION OF parts DEFAULT WITH (distribute_by = t);"
            f"INSERT INTO parts VALUES (1, {a}), (2, {a}), (1, {c}); SET app.t = {a}"
        )
        assert "One Tenant of one, rest" in str(await session.fetch(f"EXPLAIN VERBOSE {own}"))
        assert await session.fetchval(own) == 2
        await session.execute(f"BEGIN; DECLARE later CURSOR FOR {own}; SET app.t = {c}")
        assert await session.fetchval("FETCH later") == 1
        assert await session.fetchval(f"SELECT ({own}) FROM set_config('app.t', '{a}', true)") == 2
        await session.execute("ROLLBACK")
        async with session.transaction():
            portal = await session.cursor(own)
            await session.execute(f"SET app.t = {c}")
            assert tuple(await portal.fetchrow()) == (1,)


@simulated(start)
async def test_no_expression_sees_a_part_of_another_tenants_group(tenants):
    sources = (
        "SELECT t, 999 / sum(n) AS v FROM tasks WHERE project IN (1, 3) GROUP BY t",
        "SELECT t, 1 AS v FROM tasks WHERE project IN (1, 3) GROUP BY t HAVING 999 / sum(n) >= 0",
        "SELECT t, sum(n) AS v FROM tasks WHERE project IN (1, 3) GROUP BY t",
    )
    uses = (
        "SELECT 99 / v FROM projects p LEFT JOIN (?) k USING (t) WHERE p.t = {a}",
        "SELECT v FROM (SELECT {a} AS t OFFSET 0) p LEFT JOIN (?) k USING (t)",
        "SELECT v FROM (?) k WHERE t = current_setting('app.t')::int",
        "SELECT v FROM (?) k WHERE t = (SELECT current_setting('app.t')::int)",
    )
    for node in (tenants.near, tenants.far):
        async with node.session() as session:
            setup = "BEGIN; SET app.t = {a}; INSERT INTO tasks VALUES (99, {c}, 3, 0)"
            await session.execute(setup.format(**tenants.names))
            for use, source in product(uses, sources):
                assert len(await tenants.rows(session, use.replace("?", source))) == 1


@simulated(start)
async def test_no_expression_sees_another_tenant_as_empty(tenants):
    setup = """
        BEGIN; SET app.t = {a};
        CREATE TABLE firms AS SELECT DISTINCT t, 'secret' AS secret FROM projects;
        CREATE VIEW idle WITH (security_barrier) AS
            SELECT f.* FROM firms f LEFT JOIN tasks k USING (t) WHERE k.id IS NULL;
        ANALYZE firms"""
    shares = "SELECT t, 99 / count(id) FROM firms LEFT JOIN tasks USING (t) GROUP BY t"
    counts = {
        "firms f WHERE 99 / (SELECT count(*) FROM tasks WHERE t = f.t) > 0": 1,
        f"({shares}) f WHERE true": 1,
        "idle f WHERE secret::int > 0": 0,
    }
    async with tenants.near.session() as session:
        await session.execute(setup.format(**tenants.names))
        for (source, expected), alias in product(counts.items(), "pf"):
            own = f"{alias}.t = current_setting('app.t')::int"
            text = f"SELECT * FROM projects p, {source} AND p.t = f.t AND {own}"
            assert len(await session.fetch(text)) == expected, text


@simulated(start)
async def test_a_range_that_is_empty_for_one_tenant_is_not_for_the_next(tenants):
    texts = [
        "INSERT INTO tasks SELECT g, {c}, 2, g FROM generate_series(100, 400) g",
        "DELETE FROM tasks WHERE id >= 100",
        *(by_index(name, "project = 2") for name in "ccaab"),
    ]
    await compare(tenants, tenants.cluster.nodes, "", texts)


@simulated(start)
async def test_a_range_that_a_block_has_emptied_shows_what_others_commit_there(tenants):
    rows = "INSERT INTO queue SELECT {a}, g FROM generate_series(1, 300) g"
    first = "SELECT id FROM queue WHERE t = {a} ORDER BY id LIMIT 1"
    await tenants.owner.execute(
        "CREATE TABLE queue (t int, id int, PRIMARY KEY (t, id)) WITH (distribute_by = t)"
    )
    await tenants.rows(tenants.owner, rows)
    async with tenants.near.session() as session:
        await session.execute("BEGIN")
        await tenants.rows(session, "DELETE FROM queue WHERE t = {a} AND id < 300")
        assert await tenants.rows(session, first) == [(300,)]
        for added, expected in ((301, 300), (0, 0)):
            await tenants.rows(tenants.owner, f"INSERT INTO queue VALUES ({{a}}, {added})")
            assert await tenants.rows(session, first) == [(expected,)]
        await session.execute("ROLLBACK")
    await tenants.owner.execute("DROP TABLE queue")


async def a_parent_in_another_tenant(tenants, near, far):
    for _ in range(6):  # Operators run the first ones.
        [(n,)] = await far.fetch("UPDATE projects SET n = n + 1 WHERE id = 4 RETURNING n")
        text = WITH_PROJECT.format(**tenants.names) + " = $1"
        require(await near.fetchval(text, 31), n)
        require([await near.fetchval(text, 1) for _ in range(3)], [0] * 3)


async def a_child_in_another_tenant(tenants, *_):
    await compare(tenants, [tenants.far], "", ["DELETE FROM projects WHERE t = {c} AND id = 4"])


async def a_stable_function(tenants, near, _far):
    found = await tenants.rows(near, "SELECT all_tasks() FROM tasks WHERE t = {a} AND n = 1")
    require(found, await tenants.rows(near, "SELECT count(*) FROM tasks"))


async def leave_prepared(far) -> int:
    """Commit with ``c`` as the primary. The outcome is still on its way to ``b``."""
    n = next(_ids)
    changes = f"UPDATE projects SET n = {n} WHERE id = 2; UPDATE projects SET n = {n} WHERE id = 3"
    await far.execute(changes)
    return n


async def a_prepared_write(tenants, near, far):
    n = await leave_prepared(far)
    require(await tenants.rows(near, "SELECT n FROM projects WHERE t = {b}"), [(n,)])


async def a_prepared_neighbour(tenants, near, far):
    await leave_prepared(far)
    require(await tenants.trips(near, "SELECT n FROM projects WHERE t = {a}"), 0)


async def reads_after_inserts(tenants, near, _far):
    for _ in range(6):
        await tenants.rows(near, f"INSERT INTO projects VALUES ({next(_ids)}, {{a}})")
        require(await tenants.trips(near, "SELECT n FROM projects WHERE t = {a}"), 0)


async def searches_of_two_tenants(tenants, near, _far):
    for name in "aaab":
        text = by_index(name, "tags @> ARRAY[1]")
        assert "tasks_tags_idx" in str(await tenants.rows(near, f"EXPLAIN {text}"))
        expected = await tenants.rows(near, text.replace("tasks", "plain.tasks"))
        require(await tenants.rows(near, text), expected)


async def repeated_scans(tenants, near, far):
    """The third scan reads the row cache, until its own tenant is written."""
    total = "SELECT sum(n), count(body) FROM tasks WHERE t = {%s}"
    await near.execute("SET nodedb.compiled_plans = never")
    try:
        for _ in range(3):
            before = {name: await tenants.rows(near, total % name) for name in "ab"}
        assert before["a"] != before["b"]
        kept = await kept_bytes(tenants)
        await tenants.rows(far, "UPDATE tasks SET body = 'x' WHERE id = 28 AND t = {a}")
        require(await tenants.rows(near, total % "a"), [(before["a"][0][0], 1)])
        assert 0 < await kept_bytes(tenants) < kept
        assert await tenants.rows(near, total % "b") == before["b"]
    finally:
        await tenants.rows(far, "UPDATE tasks SET body = NULL WHERE id = 28 AND t = {a}")


async def kept_bytes(tenants) -> float:
    return (await tenants.near.metrics())["nodedb_memory_kept_bytes"]


CANARIES = {
    "evicts no tenant's rows": repeated_scans,
    "takes a miss for final": a_parent_in_another_tenant,
    "reads others at a tenant's snapshot": a_parent_in_another_tenant,
    "seeks children in one tenant": a_child_in_another_tenant,
    "confines a function with its caller": a_stable_function,
    "doubts no tenant": a_prepared_write,
    "doubts all tenants": a_prepared_neighbour,
    "prepares the tenant's rows": reads_after_inserts,
    "caches a tenant's postings for all": searches_of_two_tenants,
}


@pytest.mark.canary
@pytest.mark.parametrize("canary", CANARIES)
@simulated(start)
async def test_a_scenario_passes_and_catches_its_canary(tenants, canary):
    async with tenants.near.session() as near, tenants.far.session() as far:
        await CANARIES[canary](tenants, near, far)
        with tenants.mistaken(canary), pytest.raises(Broken):
            await CANARIES[canary](tenants, near, far)


@simulated(start)
async def test_tenants_are_read_whole_while_one_moves_there_and_back(tenants):
    (vshard, source), (_, target) = [await tenants.place(tenants.names[name]) for name in "ca"]
    texts = [by_index(name, "project IN (1, 3)") for name in "ac"]
    with changed(tenants.cluster.nodes, "slow cutovers"):
        for group in (target, source):
            await tenants.owner.execute(f"ALTER CLUSTER MOVE VSHARDS {vshard} TO GROUP {group}")
            has_moved = False
            while not has_moved:
                await asyncio.sleep(0.5)
                has_moved = await tenants.place(tenants.names["c"]) == (vshard, group)
                await compare(tenants, (tenants.near, tenants.far), "", texts)


@simulated(start)
async def test_cached_rows_do_not_outlast_their_tenants_move(tenants):
    (_, source), (_, target) = [await tenants.place(tenants.names[name]) for name in "ac"]
    text = "SELECT count(n), sum(length(body)) FROM tasks WHERE t = {a}"
    async with tenants.near.session() as near:
        await near.execute("SET nodedb.compiled_plans = never")
        for _ in range(3):
            [(before, _)] = await tenants.rows(near, text)
        await tenants.move("a", target)
        long = "SELECT string_agg(md5(g::text), '') FROM generate_series(1, 1000) g"
        await tenants.rows(near, f"INSERT INTO tasks VALUES (98, {{a}}, 1, 98, NULL, ({long}))")
        await tenants.move("a", source)
        for _ in range(3):
            assert await tenants.rows(near, text) == [(before + 1, 32000)]
        await near.execute("DELETE FROM tasks WHERE id = 98")


@pytest.mark.canary
@simulated(start)
async def test_the_stale_copy_of_an_arriving_tenant_is_hidden(tenants):
    (_, source), (_, target) = [await tenants.place(tenants.names[name]) for name in "ca"]
    text = by_index("a", "project IN (1, 3)", "99 / n")

    async def canary_sees_zero() -> bool:
        with tenants.mistaken("shows a moving vshard"):
            try:
                await tenants.rows(near, text)
            except asyncpg.DivisionByZeroError:
                return True
        return False

    async with tenants.near.session() as near:
        expected = await tenants.rows(near, text.replace("tasks", "plain.tasks"))
        await near.execute("SET nodedb.compiled_plans = never")
        await tenants.rows(near, "INSERT INTO tasks VALUES (99, {c}, 3, 0)")
        with changed(tenants.cluster.nodes, "slow cutovers"):
            move = asyncio.ensure_future(tenants.move("c", target))
            while not (move.done() or await canary_sees_zero()):
                await asyncio.wait([move], timeout=0.05)
            await near.execute("DELETE FROM tasks WHERE id = 99")
            for plans in ("always", "never"):
                await near.execute(f"SET nodedb.compiled_plans = {plans}")
                assert await tenants.rows(near, text) == expected
            assert await canary_sees_zero()
            await move
    await tenants.move("c", source)
