"""A session's statements run at its home's leader, and its client cannot tell (ADR 0107)."""

import asyncio
from collections import Counter

import pytest

from nodedb.pgwire.forwarding.home_choice import KEYED_BLOCKS_MIN, UNWATCHED_BLOCKS
from tests.lib import raw_client
from tests.lib.forwarding import FORWARDED
from tests.simulation.whole.cluster import AT_LEADERS, Cluster
from tests.simulation.whole.directed.clients import roles
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until

pytestmark = pytest.mark.quick

SECONDS = 5
SCHEMA = """
    CREATE TABLE t (id int PRIMARY KEY, n int);
    CREATE TABLE numbered (id bigserial PRIMARY KEY, body text);
    CREATE TABLE hashed (id int PRIMARY KEY, n int) WITH (distribution = 'hash');
    INSERT INTO t SELECT g, 0 FROM generate_series(1, 20) g;
    INSERT INTO hashed SELECT g, 0 FROM generate_series(1, 20) g;
"""
READ = "SELECT n FROM t WHERE id < 2"
WRITE = "UPDATE t SET n = n + 1 WHERE id = 1"


class Client(raw_client.RawClient):
    """It sends only the batches that a test asks for, since each batch is routed by itself."""

    def __init__(self, node, **login):
        super().__init__(node.host, node.port, **login)
        self.node, self.pid, self._names = node, int.from_bytes(self.key[:4]), {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def begin(self, text, *values, prepare=False):
        """Send a statement, and do not wait for its answer."""
        if not prepare:
            self.send(raw_client.query(text))
            return
        if text not in self._names:
            self._names[text] = f"s{len(self._names)}"
            self.batch(raw_client.parse(text, self._names[text]))
        bind = raw_client.bind(*values, statement=self._names[text])
        self.send(bind, raw_client.describe("P"), raw_client.execute(), raw_client.SYNC)

    def execute(self, text, *values, prepare=False):
        self.begin(text, *values, prepare=prepare)
        answers = self.read_to_ready()
        assert "E" not in dict(answers), (text, answers)
        return [row for tag, row in answers if tag == "D"]

    def one(self, text, *values, prepare=False):
        return self.execute(text, *values, prepare=prepare)[0][0]

    def last_answers(self):
        """Read until the server closes the connection."""
        answers = []
        with pytest.raises(ConnectionError):
            while True:
                answers.append(self.read())
        return answers

    def cancel(self):
        raw_client.request_cancel(self.node.host, self.node.port, self.key)

    async def is_forwarded(self, *texts, prepare=False):
        """Run statements, and tell whether another process has answered any."""
        before = (await self.node.metrics())[FORWARDED]
        for text in texts:
            self.execute(text, prepare=prepare)
        return (await self.node.metrics())[FORWARDED] > before

    async def begin_forwarded(self):
        assert not await self.is_forwarded("BEGIN")
        assert await self.is_forwarded(WRITE)


async def with_schema(world):
    """Return the upstream, and then two gateways."""
    cluster = await Cluster(world, 3, *AT_LEADERS).start()
    with Client(cluster.nodes[0]) as client:
        client.execute("ALTER CLUSTER SET rebalance_interval = 0")  # The home stays put.
        client.execute(SCHEMA)
    return await roles(cluster)


async def blockers(node, client):
    """Wait until a session waits for a lock, and return those in its way."""
    text = f"SELECT unnest(pg_blocking_pids({client.pid}))"
    return [pid for (pid,) in await until(lambda: node.query(text), SECONDS, "wait for a lock")]


@pytest.mark.parametrize(
    ("text", "is_expected"),
    [
        (READ, True),
        (WRITE, True),
        ("SELECT count(*) FROM t JOIN numbered USING (id)", True),
        ("INSERT INTO numbered (body) SELECT 'x' FROM hashed WHERE id = 1", True),
        (f"{WRITE}; {READ}", True),
        ("SELECT 1", False),
        ("SELECT n FROM t WHERE id = 1", False),
        ("BEGIN; SELECT n FROM t WHERE id = 1", True),
        ("SELECT n FROM hashed WHERE id = 1", False),
        ("UPDATE hashed SET n = (SELECT max(n) FROM t) WHERE id = 1", False),
        ("SELECT count(*) FROM t, pg_class WHERE id = 1", False),
        ("SELECT pg_advisory_lock(id) FROM t WHERE id = 1", False),
        ("SELECT setval('numbered_id_seq', 1000 + id) FROM t WHERE id = 1", False),
        (f"BEGIN; {WRITE}; COMMIT", False),
        (f"BEGIN READ ONLY; {READ}", False),
        ("COMMENT ON TABLE t IS 'x'", False),
    ],
)
@simulated(with_schema)
async def test_only_plain_statements_on_a_home_leave(nodes, text, is_expected):
    with Client(nodes[1]) as client:
        assert await client.is_forwarded(text) == is_expected


@pytest.mark.parametrize(
    "before",
    [
        "SET nodedb.forwarding = off",
        "SELECT pg_advisory_lock(1)",
        "LISTEN news",
        "CREATE TEMP TABLE mine (id int)",
        "DECLARE held CURSOR WITH HOLD FOR SELECT 1",
        "SELECT setseed(0.5)",
        "SET nodedb.read_consistency = 'eventual'",
        "BEGIN READ ONLY",
        "BEGIN; SET CONSTRAINTS ALL DEFERRED",
        "BEGIN; SELECT txid_current()",
        "SELECT n FROM hashed WHERE id = 1; SELECT n FROM hashed WHERE id = 2",
    ],
)
@simulated(with_schema)
async def test_a_session_with_ties_to_its_node_stays(nodes, before):
    with Client(nodes[1]) as client:
        client.execute(before)
        assert not await client.is_forwarded(READ)


@simulated(with_schema)
async def test_a_fast_path_made_here_does_not_keep_a_session_here(nodes):
    with Client(nodes[1]) as client:
        text = "UPDATE t SET n = n WHERE id = $1"
        client.execute("SET nodedb.forwarding = off")
        for _ in range(3):
            client.execute(text, "1", prepare=True)
        client.execute("RESET nodedb.forwarding")
        before = (await client.node.metrics())[FORWARDED]
        client.execute(text, "1", prepare=True)
        assert (await client.node.metrics())[FORWARDED] == before + 1


@pytest.mark.parametrize(("prepare", "column"), [(True, "id"), (False, "t.id")])
@simulated(with_schema)
async def test_blocks_stay_while_all_their_statements_go_by_key(nodes, prepare, column):
    with Client(nodes[1]) as client:

        async def are_forwarded(last, count):
            block = "BEGIN", f"UPDATE t SET n = n WHERE {column} = 7", last, "COMMIT"
            return {await client.is_forwarded(*block, prepare=prepare) for _ in range(count)}

        by_key = "SELECT n FROM t WHERE id = 8"
        assert await are_forwarded(by_key, KEYED_BLOCKS_MIN) == {True}
        assert await are_forwarded(by_key, 3) == {False}
        assert await are_forwarded(READ, 1) == {False}
        # The prediction was wrong once. Watching begins again later, and then finds the same.
        assert await are_forwarded(READ, UNWATCHED_BLOCKS + KEYED_BLOCKS_MIN + 2) == {True}


@simulated(with_schema)
async def test_state_goes_along_and_comes_back(nodes):
    with Client(nodes[1]) as client:
        client.execute("SET app.tenant = 'seven'")
        text = "SELECT current_setting('app.tenant'), pg_backend_pid() FROM t WHERE id < 2"
        assert client.execute(text) == [("seven", str(client.pid))]
        insert = "INSERT INTO numbered (body) VALUES ($1) RETURNING id"
        for _ in range(3):
            assert client.one(insert, "x", prepare=True) == client.one("SELECT lastval()")
        client.execute("BEGIN ISOLATION LEVEL SERIALIZABLE; SET LOCAL app.tenant = 'eight'")
        assert await client.is_forwarded(text)
        assert client.one("SHOW transaction_isolation") == "serializable"
        assert client.one(text) == "eight"
        client.execute("SET app.person = 'ann'")
        client.execute("COMMIT")
        assert [client.one(f"SHOW app.{name}") for name in ("tenant", "person")] == ["seven", "ann"]
        assert client.one("SHOW transaction_isolation") == "read committed"


@simulated(with_schema)
async def test_anything_runs_in_a_forwarded_block(nodes):
    with Client(nodes[1]) as client:
        await client.begin_forwarded()
        client.execute("CREATE TABLE made (id int PRIMARY KEY)")
        client.begin("COPY made FROM STDIN")
        assert client.read() == ("G", None)
        rows = raw_client.message(b"d", b"".join(b"%d\n" % number for number in range(5000)))
        assert ("C", "COPY 5000") in client.batch(rows, raw_client.message(b"c"), sync=False)
        client.execute("SAVEPOINT before")
        assert ("E", "23505") in client.simple("INSERT INTO made VALUES (1)")
        client.execute("ROLLBACK TO before")
        inserts = [raw_client.run("INSERT INTO made VALUES ($1)", key) for key in ("-1", "-2")]
        client.batch(*inserts, raw_client.FLUSH)
        client.execute("COMMIT")
        assert client.one("SELECT count(*) FROM made") == "5002"


@simulated(with_schema)
async def test_temporary_tables_return(nodes):
    with Client(nodes[1]) as client:
        await client.begin_forwarded()
        client.execute("CREATE TEMP TABLE kept AS SELECT 1 AS id")
        client.execute("CREATE TEMP TABLE emptied (id int) ON COMMIT DELETE ROWS")
        client.execute("COMMIT")
        assert not await client.is_forwarded(READ)
        client.execute("INSERT INTO emptied VALUES (1)")
        assert client.one("SELECT (SELECT count(*) FROM emptied) || ' ' || id FROM kept") == "0 1"


@simulated(with_schema)
async def test_channels_return(nodes):
    async with nodes[1].session() as listener:
        heard, before = [], (await nodes[1].metrics())[FORWARDED]
        async with listener.transaction():
            await listener.execute(WRITE)
            assert (await nodes[1].metrics())[FORWARDED] > before
            await listener.add_listener("news", lambda *told: heard.append(told[-1]))
            await listener.execute("NOTIFY news, 'own'")
        with Client(nodes[2]) as other:
            assert await other.is_forwarded("SELECT pg_notify('news', 'other') FROM t WHERE id < 2")
        await until(lambda: "other" in heard, SECONDS, "notification")
        assert heard == ["own", "other"]


@simulated(with_schema)
async def test_advisory_locks_return_without_a_gap(nodes):
    with Client(nodes[1]) as client, Client(nodes[2]) as other:
        await client.begin_forwarded()
        client.execute("SELECT pg_advisory_lock(5), pg_advisory_lock(5)")
        client.execute("SELECT pg_advisory_lock_shared(1, 2)")
        other.begin("SELECT pg_advisory_lock(5)")
        await blockers(nodes[1], other)
        client.execute("COMMIT")
        assert not await client.is_forwarded("SELECT pg_advisory_unlock(5)")
        assert await blockers(nodes[1], other) == [client.pid]
        assert client.one("SELECT pg_advisory_unlock_shared(1, 2) AND pg_advisory_unlock(5)") == "t"
        assert ("D", ("",)) in other.read_to_ready()


@simulated(with_schema)
async def test_the_seed_returns(nodes):
    with Client(nodes[1]) as client:
        await client.begin_forwarded()
        client.execute("SELECT setseed(0.25)")
        drawn = [client.one("SELECT random()")]
        client.execute("COMMIT")
        drawn.append(client.one("SELECT random()"))
        client.execute("SELECT setseed(0.25)")
        assert [client.one("SELECT random()") for _ in drawn] == drawn


@simulated(with_schema)
async def test_a_held_cursor_keeps_its_session_at_the_upstream_until_it_is_closed(nodes):
    with Client(nodes[1]) as client:
        await client.begin_forwarded()
        client.execute("DECLARE held CURSOR WITH HOLD FOR SELECT id FROM t ORDER BY id")
        client.execute("COMMIT")
        assert [client.one("FETCH held") for _ in range(2)] == ["1", "2"]
        assert await client.is_forwarded("CLOSE held")
        assert not await client.is_forwarded("SELECT 1")


@simulated(with_schema)
async def test_a_statement_keeps_the_columns_that_it_was_prepared_with(nodes):
    with Client(nodes[1]) as client:
        client.execute("CREATE TABLE shaped (id int PRIMARY KEY)")
        client.batch(raw_client.parse("SELECT * FROM shaped", "all"))
        await nodes[0].query("ALTER TABLE shaped ADD more int")
        await client.begin_forwarded()
        assert ("E", "0A000") in client.batch(
            raw_client.bind(statement="all"), raw_client.execute()
        )


@simulated(with_schema)
async def test_a_waiting_statement_is_seen_once_and_can_be_cancelled(nodes):
    with Client(nodes[1]) as client, Client(nodes[2]) as other:
        await other.begin_forwarded()
        for is_by_request in (True, False):
            client.begin(WRITE)
            for node in nodes:
                assert await blockers(node, client) == [other.pid]
                text = "SELECT pid, state, wait_event, query ^@ 'UPDATE t' FROM pg_stat_activity"
                text += f" WHERE pid IN ({client.pid}, {other.pid}) ORDER BY state"
                assert await node.query(text) == [
                    (client.pid, "active", "transactionid", True),
                    (other.pid, "idle in transaction", "ClientRead", True),
                ]
                text = "SELECT count(*) FROM pg_locks WHERE pid = $1 AND locktype = 'virtualxid'"
                assert await node.query(text, other.pid) == [(1,)]
            if is_by_request:
                client.cancel()
            else:
                await nodes[0].query(f"SELECT pg_cancel_backend({client.pid})")
            assert ("E", "57014") in client.read_to_ready()
        client.begin(WRITE)
        await blockers(nodes[1], client)
        await nodes[1].query(f"SELECT pg_terminate_backend({other.pid})")
        assert ("C", "UPDATE 1") in client.read_to_ready()


@simulated(with_schema)
async def test_a_session_that_is_terminated_gets_57p01_only_if_it_has_not_committed(nodes):
    with Client(nodes[0]) as holder, Client(nodes[1]) as admin:
        before = admin.one(READ)
        holder.execute(f"BEGIN; {WRITE}")
        with Client(nodes[1]) as client:
            client.begin(WRITE)
            await blockers(nodes[1], client)
            admin.execute(f"SELECT pg_terminate_backend({client.pid})")
            assert client.last_answers() == [("E", "57P01")]
        holder.execute("ROLLBACK")
        assert admin.one(READ) == before
        with Client(nodes[1]) as client:
            await client.begin_forwarded()
            client.begin("COMMIT; SELECT pg_sleep(60)")
            await until(lambda: int(admin.one(READ)) == int(before) + 1, SECONDS, "commit")
            admin.execute(f"SELECT pg_terminate_backend({client.pid})")
            assert client.last_answers() == [("C", "COMMIT"), ("E", "57P01")]


@simulated(with_schema)
async def test_writes_that_race_with_their_termination_are_told_the_truth(nodes):
    """The termination comes at moments all over the time that a write takes."""
    world, states = nodes[1].world, Counter()
    with Client(nodes[1]) as admin:
        for step in range(20):
            with Client(nodes[1]) as client:
                client.execute(WRITE)
                began = world.now
                client.execute(WRITE)
                seconds, before = world.now - began, int(admin.one(READ))
                client.begin(WRITE)
                await asyncio.sleep(seconds * step / 15)
                admin.execute(f"SELECT pg_terminate_backend({client.pid})")
                answers = dict(client.last_answers())
            unacknowledged = int(admin.one(READ)) - before - ("C" in answers)
            assert unacknowledged == {"57P01": 0, "40003": 1}[answers["E"]]
            states[answers["E"]] += 1
    assert len(states) == 2, states


@pytest.mark.parametrize("is_forwarded", [False, True])
@pytest.mark.parametrize("text", ["TABLE named", "DELETE FROM named RETURNING *"])
@pytest.mark.parametrize(
    ("change", "expected"),
    [
        ("CREATE TABLE front.named", "old"),
        # PostgreSQL has these wait for the portal's transaction.
        ("DROP TABLE back.named; CREATE TABLE back.named", "new"),
        ("ALTER TABLE back.named RENAME TO former; CREATE TABLE back.named", "new"),
    ],
)
@simulated(with_schema)
async def test_a_portal_and_another_sessions_namesake(nodes, change, expected, text, is_forwarded):
    with Client(nodes[1]) as client, Client(nodes[2]) as other:
        other.execute("CREATE SCHEMA front; CREATE SCHEMA back")
        other.execute("CREATE TABLE back.named AS SELECT 'old'")
        client.execute("SET search_path = front, back, public")
        if is_forwarded:
            await client.begin_forwarded()
        else:
            client.execute("BEGIN")
        client.batch(raw_client.parse(text), raw_client.bind())
        other.execute(f"{change} AS SELECT 'new'")
        answers = client.batch(raw_client.execute())
        client.execute("ROLLBACK")
        other.execute("DROP SCHEMA front, back CASCADE")
    assert answers[0] == ("D", (expected,))


@simulated(with_schema)
async def test_timeouts(nodes):
    with Client(nodes[1]) as client:
        client.execute("SET statement_timeout = '300ms'")
        assert ("E", "57014") in client.simple("SELECT pg_sleep(60) FROM t WHERE id < 2")
        client.execute("RESET statement_timeout; SET idle_in_transaction_session_timeout = '1s'")
        await client.begin_forwarded()
        assert client.last_answers() == [("E", "25P03")]


@simulated(with_schema)
async def test_a_forwarded_transaction_has_its_time_limit(nodes):
    with Client(nodes[1]) as client:
        client.execute("SET transaction_timeout = '2s'")
        await client.begin_forwarded()
        client.begin("SELECT pg_sleep(60) FROM t WHERE id < 2")
        assert client.last_answers()[-1] == ("E", "25P04")


@simulated(with_schema)
async def test_the_version_of_postgresql_travels_both_ways(nodes):
    async with nodes[1].session(server_settings={"nodedb.postgres_version": "18"}) as client:
        before = (await nodes[1].metrics())[FORWARDED]
        await client.execute(f"BEGIN; {WRITE}")
        assert (await nodes[1].metrics())[FORWARDED] > before
        assert await client.fetchval("SELECT left(version(), 13) FROM t") == "PostgreSQL 18"
        await client.execute("SET nodedb.postgres_version = 15; COMMIT")
        assert client.get_settings().server_version.startswith("15.0")
        assert await client.fetchval("SHOW server_version_num") == "150000"


@simulated(with_schema)
async def test_a_statement_is_counted_once(nodes):
    with Client(nodes[1]) as client:
        client.execute("CREATE EXTENSION IF NOT EXISTS pg_stat_statements")
        for _ in range(4):
            assert await client.is_forwarded("UPDATE t SET n = n * 1 WHERE id = 3")
        text = "SELECT sum(calls) FROM pg_stat_statements WHERE query LIKE 'UPDATE t SET n = n *%'"
        assert client.one(text) == "4"


@simulated(with_schema)
async def test_an_upstream_is_no_second_user_of_a_database(nodes):
    await nodes[1].query("CREATE DATABASE lonely")
    await nodes[1].query("CREATE TABLE t (id int PRIMARY KEY, n int)", database="lonely")
    for node in nodes:
        with Client(node, database="lonely") as client:
            if await client.is_forwarded(READ):
                client.execute("CREATE DATABASE lonely_copy TEMPLATE lonely")
                return
    pytest.fail("no node has forwarded the statement")


@pytest.mark.parametrize(
    "change", ["ALTER ROLE {0} RENAME TO {0}_renamed", "REVOKE {0} FROM {0}_member"]
)
@simulated(with_schema)
async def test_a_session_keeps_its_role_whatever_becomes_of_the_name(nodes, change):
    with Client(nodes[1]) as client:
        role = f"clerk_{change.split()[0].lower()}"
        client.execute(f"CREATE ROLE {role}; CREATE ROLE {role}_member LOGIN IN ROLE {role}")
        client.execute(f"GRANT SELECT ON t TO {role}")
        role_id = client.one(f"SELECT '{role}'::regrole::oid")
        with Client(nodes[1], user=f"{role}_member") as member:
            member.execute(f"SET ROLE {role}")
            await nodes[0].query(change.format(role))
            text = "SELECT current_user, set_config('app.seen', 'yes', false) FROM t WHERE id < 2"
            name = client.one(f"SELECT rolname FROM pg_roles WHERE oid = {role_id}")
            assert await member.is_forwarded(text)
            assert [member.one(text), member.one("SELECT current_user")] == [name, name]


@simulated(with_schema)
async def test_a_temporary_slot_stays_with_its_session(nodes):
    with Client(nodes[1]) as client:
        create = "SELECT pg_create_logical_replication_slot('{}', 'pgoutput', true)"
        client.execute("BEGIN")
        assert await client.is_forwarded(READ)
        client.execute(create.format("there"))
        client.execute("COMMIT")
        assert await client.is_forwarded("SELECT pg_drop_replication_slot('there')")
        assert not await client.is_forwarded(create.format("here"))
        assert not await client.is_forwarded(READ)


@simulated(with_schema)
async def test_a_session_that_only_calls_routines_leaves_too(nodes):
    with Client(nodes[1]) as client:
        body = "BEGIN RETURN (SELECT count(*) FROM t); END"
        client.execute(f"CREATE FUNCTION counted() RETURNS int LANGUAGE plpgsql AS '{body}'")
        assert await client.is_forwarded("SELECT counted()")


@simulated(with_schema)
async def test_a_sync_alone_does_not_disarm_the_idle_timeout(nodes):
    with Client(nodes[1]) as client:
        client.execute("SET idle_session_timeout = '500ms'")
        client.batch()
        assert client.last_answers() == [("E", "57P05")]


@simulated(with_schema)
async def test_a_statement_prepared_in_another_encoding_returns(nodes):
    with Client(nodes[1]) as client:
        await client.begin_forwarded()
        client.execute("SET client_encoding = 'LATIN1'")
        client.batch(raw_client.message(b"P", "s\0SELECT length('café')\0\0\0".encode("latin1")))
        client.execute("COMMIT")
        assert ("D", ("4",)) in client.batch(raw_client.bind(statement="s"), raw_client.execute())


@simulated(with_schema)
async def test_prepared_executions_fail_wait_and_are_cancelled_like_others(nodes):
    with Client(nodes[1]) as client, Client(nodes[2]) as other:
        text = "UPDATE t SET n = 10 / $1 WHERE id = 1 RETURNING n"
        for in_block in (False, True):
            assert [client.one(text, divisor, prepare=True) for divisor in "125"] == [
                "10",
                "5",
                "2",
            ]
            client.begin(text, "0", prepare=True)
            assert ("E", "22012") in client.read_to_ready()
            await other.begin_forwarded()
            if in_block:
                client.execute("BEGIN")
                client.execute(READ)
            client.begin(text, "1", prepare=True)
            await blockers(nodes[1], client)
            client.cancel()
            assert client.read_to_ready()[-2:] == [("E", "57014"), ("Z", "E" if in_block else "I")]
            other.execute("ROLLBACK")
