"""Statements, blocks and calls run at their tenant's leader (rules 164 to 166)."""

import asyncio
import contextlib
from functools import partial
from random import Random
from types import SimpleNamespace

import pytest

from bench.tpcc.client import Client
from bench.tpcc.placement import deal_out
from nodedb.pgwire.forwarding import carried_locks
from nodedb.pgwire.forwarding.upstream_links import IDLE_SECONDS
from nodedb.session.context.block import TransactionBlock
from nodedb.session.context.home_leaders import AVOIDED_SECONDS
from nodedb.session.context.prepared import PreparedNames
from nodedb.txn.home_requests import HomeRequests
from tests.lib import raw_client as raw
from tests.simulation.whole.cluster import AT_LEADERS, READY_SECONDS
from tests.simulation.whole.directed.clients import (
    blocked,
    delayed,
    frozen,
    outcome,
    roles,
    with_table,
)
from tests.simulation.whole.directed.failing_answers import fail_next_answer
from tests.simulation.whole.directed.switches import make_switchable, planted
from tests.simulation.whole.directed.upstreams import executed, watch_upstreams
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until

SCHEMA = """
CREATE TABLE shops (id int PRIMARY KEY) WITH (distribute_by = 'id');
CREATE TABLE sales (id serial PRIMARY KEY, shop bigint NOT NULL, n int)
    WITH (distribute_by = 'shop');
INSERT INTO sales (shop, n) VALUES (1, 0), (2, 0), (3, 0);
CREATE TABLE kinds (id int PRIMARY KEY) WITH (distribution = 'replicated');
INSERT INTO kinds VALUES (1);
CREATE VIEW all_kinds AS TABLE kinds;
CREATE FUNCTION restock(s int) RETURNS int LANGUAGE plpgsql
    AS $$ BEGIN TRUNCATE kinds; RETURN sell(1, s); END $$;
CREATE SEQUENCE cached CACHE 100;
CREATE ROLE clerk LOGIN CONNECTION LIMIT 1;
GRANT ALL ON sales, kinds TO clerk;
ALTER TABLE sales ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON sales USING (shop = current_setting('app.shop')::bigint);
CREATE FUNCTION sell(amount int, seller int) RETURNS int LANGUAGE plpgsql AS $$
    DECLARE s bigint := seller; other int := 0;
    BEGIN
        SELECT v INTO other FROM t;
        UPDATE sales SET n = n WHERE shop = other AND false;
        UPDATE sales SET n = n + amount WHERE shop = s;
        RETURN 1;
    END $$;
CREATE FUNCTION relay(s int) RETURNS int LANGUAGE sql AS 'SELECT 1; SELECT sell(1, s - 10)';
CREATE FUNCTION enter(s int) RETURNS void LANGUAGE plpgsql
    AS $$ BEGIN PERFORM set_config('app.shop', s::text, true); END $$;
CREATE PROCEDURE visit(s int) LANGUAGE plpgsql
    AS $$ BEGIN PERFORM enter(s); UPDATE sales SET n = n + 1; END $$;
CREATE PROCEDURE twice(s int, pause float8, INOUT done int DEFAULT 0) LANGUAGE plpgsql AS $$ BEGIN
    PERFORM sell(1, s); SET app.step = 1; COMMIT;
    PERFORM sell(1000, s); ROLLBACK;
    PERFORM pg_sleep(pause), sell(10, s); done := 2;
    END $$;
CREATE PROCEDURE at_home() LANGUAGE plpgsql AS $$ DECLARE r record; BEGIN
    FOR r IN SELECT generate_series(1, 2) LOOP UPDATE t SET v = v - 1; END LOOP; COMMIT;
    END $$;
CREATE FUNCTION endless(s int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN
    IF s < 0 THEN PERFORM endless(s + s), endless(s); DELETE FROM missing; END IF;
    RETURN sell(1, s);
    END $$
"""
READ = "SELECT sum(n) FROM sales WHERE shop = $1"
WRITE = "UPDATE sales SET n = n + 1 WHERE shop = $1"
OWN = "SELECT min(shop), max(shop) FROM sales"


async def start(world):
    watch_upstreams()
    make_switchable("marks nothing", HomeRequests, "record_partial", lambda *_: None)
    make_switchable("tells one", PreparedNames, "note_told", lambda names, _: names.changed.clear())
    make_switchable("drops locks", carried_locks, "take_over", lambda *_: True)
    leaving = SimpleNamespace(may=TransactionBlock.may_leave.fget)
    make_switchable("always leaves", leaving, "may", lambda block: block.state == "open")
    TransactionBlock.may_leave = property(leaving.may)
    cluster = await with_table(world, 3, *AT_LEADERS)
    first = cluster.nodes[0]
    await first.query("ALTER CLUSTER SET rebalance_interval = 0")
    with client_of(first) as client:
        client.ask(SCHEMA)
        deal_out(client, "shops", 3)
    return cluster


def client_of(node, user="nodedb"):
    return contextlib.closing(Client(node.host, node.port, "nodedb", user))


async def place_of(cluster, shop: int) -> tuple[int, int]:
    [row] = await cluster.nodes[0].query(f"SHOW ROUTING FOR TABLE shops KEY ({shop})")
    return row[:2]


async def leaders(cluster):
    """Return the leader of shop 1, which is the gateway, and the leaders by shop."""
    found = {shop: await cluster.leader((await place_of(cluster, shop))[1]) for shop in (1, 2, 3)}
    assert len(set(found.values())) == 3
    executed(cluster)
    return found[1], found


async def total(node, shop: int) -> int:
    return (await node.query(READ, shop))[0][0]


def send(client, form: str, texts: tuple[str, ...], shop: int):
    """Run statements, and return all their rows."""
    given = [(text, *[str(shop)] * ("$1" in text)) for text in texts]
    literal = [text.replace("$1", str(shop)) for text in texts]
    if form == "simple":
        answers = [each for text in literal for each in client.simple(text)]
    elif form == "one message":
        answers = client.simple("; ".join(literal))
    elif form == "pipelined":
        answers = client.batch(*(raw.run(*each) for each in given))
    elif form == "unnamed":
        answers = [each for one in given for each in client.batch(raw.run(*one))]
    else:
        client.run(each for each in given)
        return None
    assert "E" not in dict(answers), answers
    return [row for tag, row in answers if tag == "D"]


FORMS = ("simple", "one message", "pipelined", "unnamed", "prepared")


@pytest.mark.parametrize(
    "texts",
    [
        (READ,),
        (WRITE,),
        ("SELECT n FROM sales WHERE id = $1",),
        ("UPDATE sales SET n = n + 1 WHERE id = $1",),
        ("BEGIN", "SELECT n FROM sales WHERE id = $1"),
        ("INSERT INTO shops VALUES ($1) ON CONFLICT DO NOTHING",),
        ("SELECT sell(1, $1)",),
        ("SELECT * FROM relay(s => $1 + 10)",),
        ("CALL twice($1, 0)",),
        ("BEGIN", "SELECT 1", WRITE, "SELECT count(*) FROM sales"),
        ("BEGIN", "SELECT * FROM kinds WHERE id = $1", "TABLE all_kinds", WRITE),
    ],
)
@simulated(start)
async def test_work_goes_to_its_tenant_over_one_link_for_each_upstream(cluster, texts):
    gateway, by_shop = await leaders(cluster)
    opened = 0
    with client_of(gateway) as client:
        for form in FORMS:
            for shop in (1, 1, 2, 3, 2):  # The first two leave a fast path at the gateway.
                send(client, form, texts, shop)
                if "BEGIN" in texts:
                    client.ask("COMMIT")
                found = executed(cluster)
                assert set(found) == {by_shop[shop]} - {gateway}, (form, shop)
                opened += sum(each.number == 1 for each in found.get(by_shop[shop], ()))
    assert opened == 2


@pytest.mark.parametrize(
    ("texts", "forms"),
    [
        (("SET app.shop = $1",), FORMS[:2]),
        (("BEGIN", "SET LOCAL app.shop = $1"), FORMS[:2]),
        (("SELECT set_config('app.shop', $1::text, false)",), FORMS),
        (("BEGIN ISOLATION LEVEL READ COMMITTED", "SELECT enter($1)"), FORMS),
        (("BEGIN", "CALL visit($1)"), FORMS),
    ],
)
@simulated(start)
async def test_a_policy_chooses_the_tenant(cluster, texts, forms):
    gateway, by_shop = await leaders(cluster)
    with client_of(gateway) as client:
        client.ask("SET ROLE clerk")
        for form in forms:
            for shop in (1, 2, 3):
                rows = send(client, form, (*texts, OWN), shop)
                client.ask("COMMIT")
                assert form == "prepared" or rows[-1] == (str(shop), str(shop))
                assert set(executed(cluster)) == {by_shop[shop]} - {gateway}, (form, shop)


@simulated(start)
async def test_bad_tenants_and_bodies_get_their_usual_answers(cluster):
    gateway, _ = await leaders(cluster)
    with client_of(gateway) as client:
        client.batch(raw.parse(READ, "r"))
        for values, expected in [
            (["2"], None),
            ([None], None),
            (["x"], "22P02"),
            (["9" * 30], "22003"),
            ([], "08P01"),
            (["2", "3"], "08P01"),
        ]:
            answers = client.batch(raw.bind(*values, statement="r"), raw.execute())
            assert dict(answers).get("E") == expected
        assert dict(client.simple("SELECT sell(1, 2 / 0)"))["E"] == "22012"
        assert client.ask("SELECT endless(2)") == [(b"1",)]
        client.ask("SET ROLE clerk")
        assert dict(client.simple(OWN))["E"] == "42704"


@simulated(start)
async def test_each_upstream_has_the_state_that_the_others_have_left(cluster):
    gateway, _ = await leaders(cluster)
    with client_of(gateway) as client:

        def at(shop, selected):
            answers = dict(
                client.simple(f"SELECT {selected}, sum(n) FROM sales WHERE shop = {shop}")
            )
            return answers.get("E") or answers["D"][0]

        assert [at(shop, "nextval('cached')") for shop in (2, 3, 1, 2, 3)] == list("12345")
        assert at(2, "currval('cached')") == at(1, "lastval()") == "5"
        assert at(3, "set_config('app.shop', '2', false)") == "2"
        assert at(3, "set_config('role', 'clerk', false)") == at(2, "current_user") == "clerk"
        client.ask("DISCARD ALL")
        for shop in (2, 3):
            assert at(shop, "current_user || current_setting('app.shop')") == "nodedb"
            assert at(shop, "currval('cached')") == "55000"


def answers_after_preparing_again(gateway) -> list:
    with client_of(gateway) as client:
        found = []
        for number in "12":
            client.batch(raw.parse(READ.replace("sum", f"{number}, sum"), "s"))
            for shop in "23":
                answers = client.batch(raw.bind(shop, statement="s"), raw.execute())
                found.append(dict(answers)["D"][0])
            client.ask("DEALLOCATE s")
        for shop in "23":
            client.ask(f"BEGIN; {WRITE.replace('$1', shop)}")
            found += client.ask("SELECT name FROM pg_prepared_statements; ROLLBACK")
        return found


@pytest.mark.canary
@simulated(start)
async def test_each_upstream_learns_of_a_statement_that_was_replaced(cluster):
    gateway, _ = await leaders(cluster)
    assert answers_after_preparing_again(gateway) == list("1122")
    with planted("tells one"):
        assert answers_after_preparing_again(gateway)[:4] == list("1121")


@pytest.mark.canary
@pytest.mark.parametrize("has_canary", [False, True])
@simulated(start)
async def test_a_block_that_has_a_snapshot_stays(cluster, has_canary):
    gateway, _ = await leaders(cluster)
    before = await total(gateway, 2)
    async with gateway.session() as client:
        await client.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
        await client.fetch(READ, 1)
        await gateway.query(WRITE, 2)
        with contextlib.ExitStack() as stack:
            for canary in ("always leaves", "drops locks") if has_canary else ():
                stack.enter_context(planted(canary))  # The second drops its snapshot too.
            assert await client.fetchval(READ, 2) == before + has_canary


@pytest.mark.parametrize(
    ("parameters", "body", "arguments"),
    [
        ("OUT o int, s int, VARIADIC v int[]", "BEGIN v[1] := 3; o := v[2]", "NULL, 2, 3, 3"),
        ("a anyelement, b int = 3, s int = 2", "DECLARE c a%TYPE := $1; BEGIN c := a", "3"),
        ("a sales, s int", "BEGIN a.n := 1; PERFORM a.*, (a).n, $1.n, odd.s", "(3, 3, 3), 2"),
        ("s int", "BEGIN CASE s WHEN 1, 2 THEN NULL; END CASE", "s => 2"),
        (
            "s int",
            "DECLARE c CURSOR (k int) FOR SELECT k; BEGIN FOR r IN c(s) LOOP r.k := 1; END LOOP",
            "2",
        ),
    ],
)
@simulated(start)
async def test_the_tenant_is_found_among_all_kinds_of_variables(
    cluster, parameters, body, arguments
):
    gateway, by_shop = await leaders(cluster)
    await gateway.query("DROP PROCEDURE IF EXISTS odd")
    await gateway.query(
        f"CREATE PROCEDURE odd({parameters}) LANGUAGE plpgsql"
        f" AS $$ {body}; PERFORM sell(1, s); END $$"
    )
    await gateway.query(f"CALL odd({arguments})")
    assert set(executed(cluster)) == {by_shop[2]}


async def is_locked(node) -> bool:
    async with node.session() as other:
        found = await outcome(other, "BEGIN; SET lock_timeout = 100; LOCK kinds; ROLLBACK")
    return {"55P03": True, "ROLLBACK": False}[found]


@pytest.mark.parametrize("event", ["none", "lost", "drops locks"])
@simulated(start)
async def test_a_block_takes_its_locks_on_replicated_tables_along(cluster, event):
    gateway, by_shop = await leaders(cluster)
    before = await total(by_shop[2], 2)
    async with gateway.session() as client:
        await client.execute("BEGIN; TABLE kinds")
        if event == "lost":
            gateway.call(partial(fail_next_answer, "lost"))
        with planted(event):
            await client.execute(WRITE, 2)
        assert set(executed(cluster)) == {by_shop[2]}
        assert await is_locked(by_shop[3]) == (event != "drops locks")
        await client.execute("COMMIT AND CHAIN")
        assert not await is_locked(by_shop[3])
    assert await total(gateway, 2) == before + 1
    await asyncio.sleep(AVOIDED_SECONDS)


@simulated(start)
async def test_a_block_for_which_ddl_waits_goes_on_at_its_gateway(cluster):
    gateway, by_shop = await leaders(cluster)
    async with gateway.session() as client, by_shop[3].session() as other:
        await client.execute(WRITE, 2)
        async with client.transaction():
            await client.execute("TABLE kinds")
            ddl = await blocked(by_shop[3], other, "BEGIN; LOCK kinds; COMMIT")
            await client.execute(WRITE, 2)
            executed(cluster)
            assert await client.fetch("TABLE kinds") == [(1,)]
            assert not executed(cluster)
            assert not ddl.done()
        assert await ddl == "COMMIT"


@simulated(start)
async def test_locks_on_their_way_neither_block_their_session_nor_outlast_it(cluster):
    gateway, by_shop = await leaders(cluster)
    async with gateway.session() as client, gateway.session() as holder:
        await client.execute("BEGIN; SET lock_timeout = '3s'; TABLE kinds")
        await client.execute("SELECT restock(3)")
        assert set(executed(cluster)) == {by_shop[3]}
        await client.execute("ROLLBACK; BEGIN; TABLE kinds")
        await holder.execute("BEGIN; SELECT sell(1, 2)")
        waiting = await blocked(gateway, client, "SELECT sell(1, 2)")
        # That node has an idle copy of the session.
        await by_shop[3].query("SELECT pg_terminate_backend($1)", client.get_server_pid())
        assert await waiting == "57P01"
        assert not await is_locked(by_shop[3])


@pytest.mark.parametrize(
    "text",
    [
        "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE kinds",
        "BEGIN; TABLE kinds; SAVEPOINT s",
        "BEGIN; DECLARE c CURSOR FOR TABLE kinds",
        "BEGIN; LOCK kinds IN SHARE MODE",
        "BEGIN; TABLE kinds; SELECT pg_advisory_xact_lock(1)",
        "BEGIN; SELECT FROM kinds, sales WHERE shop = 1",
    ],
)
@simulated(start)
async def test_a_block_that_has_more_than_reads_of_replicated_tables_stays(cluster, text):
    gateway, _ = await leaders(cluster)
    async with gateway.session() as client:
        await client.execute(text)
        await client.execute(WRITE, 2)
    assert not executed(cluster)


@simulated(start)
async def test_no_upstream_shows_the_rows_of_an_earlier_role_or_tenant(cluster):
    gateway, _ = await leaders(cluster)
    changes = [
        *("BEGIN", "COMMIT", "ROLLBACK", "COMMIT AND CHAIN", "DISCARD ALL", "TABLE kinds"),
        *("SET ROLE clerk", "SET LOCAL ROLE clerk", "RESET ROLE", "SELECT enter({})"),
        *("SET app.shop = {}", "BEGIN; SET LOCAL app.shop = {}", f"SET app.shop = {{}}; {OWN}"),
        "SELECT set_config('role', 'clerk', false) FROM sales WHERE shop = {}",
        "SET app.shop = {}; SELECT 1 / (n - n) FROM sales WHERE shop = {}",
    ]
    seen = "SELECT current_user, current_setting('app.shop', true), min(shop) FROM sales"
    chance = Random(0)
    with client_of(gateway) as client, client_of(gateway) as staying:
        for each in (client, staying):
            each.ask("SET app.shop = 1")
        for _ in range(150):
            change = chance.choice(changes).format(*chance.choices("123", k=2))
            for text in (change, f"{seen} WHERE shop = {chance.choice('123')}"):
                staying.simple("SET nodedb.forwarding = off")
                assert client.simple(text) == staying.simple(text), text
    assert len(executed(cluster)) == 2


@pytest.mark.parametrize(
    ("body", "is_forwarded"),
    [
        ("{tenant}; COMMIT; {tenant}", True),
        ("{each} {tenant}; RAISE DEBUG '% %', r, r.s; END LOOP; COMMIT", True),
        ("{each} {tenant}; COMMIT; END LOOP", False),
        ("{each} {tenant}; RAISE NOTICE '%', r.s; END LOOP", False),
        ("{each} CALL twice(s, 0, s); END LOOP", False),
        ("{tenant}; {each} CALL twice(r.s, 0, s); END LOOP", False),
        ("{tenant}; COMMIT; IF s < 0 THEN CALL varied(s); END IF", False),
        ("{tenant}; DO 'BEGIN COMMIT; END'", False),
        ("{home}; RAISE NOTICE '%', s; COMMIT", True),
        ("{home}; COMMIT; EXECUTE '{home}'", False),
        ("RAISE NOTICE 'begun'; {home}", False),
        ("CALL at_home(); {home}", False),
    ],
)
@simulated(start)
async def test_a_batch_job_stays_at_its_gateway(cluster, body, is_forwarded):
    *_, gateway = await roles(cluster)
    _, by_shop = await leaders(cluster)
    body = body.format(
        tenant="PERFORM sell(1, s)", home="UPDATE t SET v = 0", each="FOR r IN SELECT s LOOP"
    )
    await gateway.query(
        "CREATE OR REPLACE PROCEDURE varied(s int) LANGUAGE plpgsql"
        f" AS $$ DECLARE r record; BEGIN {body}; END $$"
    )
    await gateway.query("CALL varied($1)", 2 if by_shop[1] is gateway else 1)
    assert bool(executed(cluster)) == is_forwarded


@simulated(start)
async def test_a_session_with_several_upstreams_counts_once_and_can_be_cancelled(cluster):
    gateway, by_shop = await leaders(cluster)
    async with gateway.session(user="clerk") as client, gateway.session() as holder:
        await client.execute(f"SET app.shop = 2; {OWN}")
        await holder.execute("BEGIN")
        await holder.execute(WRITE, 3)
        text = "SET app.shop = 3; UPDATE sales SET n = 0"
        waiting = await blocked(gateway, client, text)
        async with by_shop[2].session(user="clerk") as other:
            others = "FROM pg_stat_activity WHERE usename = 'clerk' AND pid <> pg_backend_pid()"
            assert await other.fetch(f"SELECT query, wait_event_type {others}") == [(text, "Lock")]
            await other.execute(f"SELECT pg_cancel_backend(pid) {others}")
        assert await waiting == "57014"
        assert await client.fetch(OWN) == [(2, 2)]


@simulated(start)
async def test_a_session_goes_on_after_its_search_for_a_tenant_has_timed_out(cluster):
    gateway, _ = await leaders(cluster)
    async with gateway.session(server_settings={"statement_timeout": "30"}) as client:
        await client.fetch(READ, 1)
        with delayed(cluster, gateway, 0.05):
            found = {await outcome(client, f"SELECT FROM sales WHERE id = {-n}") for n in range(4)}
        assert "57014" in found
        assert found <= {"57014", "SELECT 0"}
        await client.execute("SET statement_timeout = 0")
        assert await client.fetch("SELECT shop FROM sales WHERE id = $1", 2) == [(2,)]
        assert await client.fetch("SELECT shop FROM sales WHERE id = $1", 99) == []


@simulated(start)
async def test_a_request_has_its_slot_beside_its_rows(cluster):
    gateway, _ = await leaders(cluster)
    vshard, _ = await place_of(cluster, 3)
    async with gateway.session() as client:
        for _ in range(3):
            await client.execute(WRITE, 3)
        async with client.transaction():
            await client.execute(READ, 2)
            await client.execute(WRITE, 3)
    slots = [b.at_home[:2] for batches in executed(cluster).values() for b in batches if b.at_home]
    assert slots == 4 * [(vshard, slots[0][1])]


@pytest.mark.parametrize(
    ("body", "afterwards"),
    [
        ("RAISE NOTICE 'a'; COMMIT; RAISE NOTICE 'b'; PERFORM 1 / 0", "SELECT 1"),
        ("CREATE TABLE made AS SELECT 1 AS n; COMMIT; RAISE 'no'", "TABLE made; DROP TABLE made"),
        ("CREATE TEMP TABLE mine AS SELECT 1 AS n; COMMIT; UPDATE mine SET n = 2", "TABLE mine"),
        ("PERFORM pg_advisory_lock(7); COMMIT; ROLLBACK", "SELECT pg_advisory_unlock(7)"),
        ("SET ROLE clerk; COMMIT AND CHAIN; RESET ROLE; RAISE 'no'", "SELECT current_user"),
        ("LISTEN news; COMMIT; NOTIFY news; COMMIT", "SELECT pg_listening_channels()"),
    ],
)
@simulated(start)
async def test_a_forwarded_procedure_answers_as_at_its_gateway(cluster, body, afterwards):
    gateway, by_shop = await leaders(cluster)
    await gateway.query(
        "CREATE OR REPLACE PROCEDURE varied(s int) LANGUAGE plpgsql"
        f" AS $$ BEGIN PERFORM sell(1, s); {body}; END $$"
    )
    found = {}
    for shop in (1, 2):
        before = await total(by_shop[shop], shop)
        with client_of(gateway) as client:
            answers = client.batch(raw.run("CALL varied($1)", str(shop)))
            assert set(executed(cluster)) == {by_shop[shop]} - {gateway}
            answers += client.simple(afterwards)
        heard = [each for each in answers if each[0] == "A"]
        found[shop] = [each for each in answers if each not in heard], len(heard)
        assert await total(by_shop[shop], shop) == before + 1
    assert found[2] == found[1]


@simulated(start)
async def test_a_procedure_whose_answer_is_lost_does_not_run_again(cluster):
    gateway, _ = await leaders(cluster)
    before = await total(gateway, 2)
    async with gateway.session() as client:
        gateway.call(partial(fail_next_answer, "lost"))
        assert await client.fetchval("CALL twice($1, 0)", 2) == 2
        assert await client.fetchval("SHOW app.step") == "1"
    assert await total(gateway, 2) == before + 11
    await asyncio.sleep(AVOIDED_SECONDS)


@pytest.mark.canary
@pytest.mark.parametrize("has_canary", [False, True])
@simulated(start)
async def test_a_procedure_at_home_that_has_committed_midway_is_in_doubt(cluster, has_canary):
    *_, gateway = await roles(cluster)
    await gateway.query("UPDATE t SET v = 0")
    async with gateway.session() as client:
        gateway.call(partial(fail_next_answer, "lost"))
        with planted("marks nothing") if has_canary else contextlib.nullcontext():
            found = (
                await outcome(client, "CALL at_home()"),
                await client.fetchval("SELECT v FROM t"),
            )
    assert found == (("CALL", -4) if has_canary else ("40003", -2))
    await asyncio.sleep(AVOIDED_SECONDS)


@simulated(start)
async def test_only_the_unused_link_is_closed(cluster):
    gateway, by_shop = await leaders(cluster)
    async with gateway.session() as client:
        await client.execute(WRITE, 2)
        async with client.transaction():
            await client.execute(WRITE, 3)
            await asyncio.sleep(2 * IDLE_SECONDS + 1)
        await client.execute(WRITE, 2)
    assert [each.number for each in executed(cluster)[by_shop[2]]] == [1, 1]


@simulated(start)
async def test_a_procedure_is_stopped_after_its_tenant_has_moved_and_its_upstream_frozen(cluster):
    gateway, by_shop = await leaders(cluster)
    (vshard, _), (_, group) = await place_of(cluster, 2), await place_of(cluster, 3)
    before = await total(gateway, 2)

    async def has_committed():
        return await total(gateway, 2) > before

    async def has_moved():
        return (await place_of(cluster, 2))[1] == group

    async with gateway.session() as client:
        await client.execute(READ, 3)
        call = asyncio.create_task(outcome(client, "CALL twice(2, 8)"))
        await until(has_committed, READY_SECONDS, "the first commit")
        await gateway.query(f"ALTER CLUSTER MOVE VSHARDS {vshard} TO GROUP {group}")
        await until(has_moved, READY_SECONDS, "the move")
        with frozen(by_shop[2]):
            assert await call == "40003"
        await asyncio.sleep(8)
        assert await client.fetchval("SHOW app.step") == "1"
        await by_shop[3].drain()  # It has an idle copy of the session.
        assert await client.fetchval(READ, 2) == before + 1


async def start_impatient(world):
    return await with_table(world, 3, "--drain-seconds", "1")


@simulated(start_impatient)
async def test_a_batch_job_outlasts_the_drain_of_its_leader(cluster):
    leader, other, gateway = await roles(cluster)
    await gateway.query("""
        CREATE PROCEDURE job(INOUT n int) LANGUAGE plpgsql AS $$ BEGIN
            WHILE (SELECT count(*) FROM t) = 1 LOOP
                UPDATE t SET v = v + 1 WHERE id = 1; n := n + 1; PERFORM pg_sleep(0.1); COMMIT;
            END LOOP;
        END $$""")
    job = asyncio.create_task(gateway.query("CALL job(0)"))
    await until(lambda: other.query("SELECT FROM t WHERE v > 0"), READY_SECONDS, "a commit")
    await leader.drain()
    await other.query("INSERT INTO t VALUES (2, 0)")
    assert (await job)[0][0] == (await other.query("SELECT v FROM t WHERE id = 1"))[0][0]
