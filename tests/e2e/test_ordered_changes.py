"""Slots send every change in the order of its making, as PostgreSQL does, under growing LSNs.

The nodes are simulated, because an election that failed a block would change the stream.
"""

import asyncio
from itertools import pairwise

import asyncpg
import pytest

from tests.lib.subscribers import running_postgresql
from tests.simulation.whole.cluster import Cluster
from tests.simulation.whole.launcher import simulate

SCHEMA = """
CREATE TABLE parent (id int PRIMARY KEY, code text UNIQUE, n int DEFAULT 0);
CREATE TABLE child (id int PRIMARY KEY, p int REFERENCES parent ON UPDATE CASCADE ON DELETE CASCADE);
CREATE TABLE audit (what text); ALTER TABLE audit REPLICA IDENTITY FULL;
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    INSERT INTO audit VALUES (TG_WHEN || TG_OP); RETURN coalesce(NEW, OLD); END $$;
CREATE TRIGGER b BEFORE INSERT OR DELETE ON child FOR EACH ROW EXECUTE FUNCTION note();
CREATE TRIGGER a AFTER INSERT OR UPDATE ON child FOR EACH ROW EXECUTE FUNCTION note();
CREATE TABLE parted (k int PRIMARY KEY) PARTITION BY RANGE (k);
CREATE TABLE low PARTITION OF parted FOR VALUES FROM (0) TO (10);
CREATE TABLE high PARTITION OF parted FOR VALUES FROM (10) TO (20);
CREATE TABLE doc (id int PRIMARY KEY, body text); ALTER TABLE doc REPLICA IDENTITY FULL
"""
TRANSACTIONS = (
    "INSERT INTO parent VALUES (2, 'b'), (1, 'a'); INSERT INTO child VALUES (9, 1), (8, 2)",
    "INSERT INTO parent VALUES (3); DELETE FROM parent WHERE id = 3",
    """UPDATE parent SET code = NULL WHERE id = 1; UPDATE parent SET code = 'a' WHERE id = 2;
    UPDATE parent SET code = 'b' WHERE id = 1""",
    "UPDATE parent SET id = 5 WHERE id = 1; UPDATE parent SET id = 1 WHERE id = 2",
    """BEGIN; SELECT pg_logical_emit_message(true, 'p', 'kept'); SAVEPOINT s;
    UPDATE parent SET id = 7 WHERE id = 5; SELECT pg_logical_emit_message(true, 'p', 'undone');
    SELECT pg_logical_emit_message(false, 'p', 'at once'::bytea); TRUNCATE audit; ROLLBACK TO s;
    DELETE FROM parent WHERE id = 5; COMMIT""",
    "SELECT pg_logical_emit_message(true, 'p', 'alone')",
    "BEGIN READ ONLY; SELECT pg_logical_emit_message(true, '', ''); COMMIT",
    """DO $$ BEGIN FOR i IN 0..2 LOOP BEGIN
        PERFORM pg_logical_emit_message(true, 'try', i::text); INSERT INTO parent VALUES (i);
    EXCEPTION WHEN unique_violation THEN INSERT INTO audit VALUES ('taken'); END; END LOOP; END $$""",
    "INSERT INTO parent VALUES (6), (1), (4) ON CONFLICT (id) DO UPDATE SET n = 1",
    """MERGE INTO parent USING (VALUES (6)) v (i) ON id = i WHEN MATCHED THEN UPDATE SET id = 16;
    MERGE INTO parent USING (VALUES (16)) v (i) ON id = i WHEN MATCHED THEN DELETE""",
    "INSERT INTO parted VALUES (1); UPDATE parted SET k = 11; TRUNCATE parted, audit; TRUNCATE low",
    "INSERT INTO parted VALUES (13), (12), (3), (2)",
    "ALTER TABLE parent ALTER n TYPE bigint",
    """INSERT INTO doc VALUES (1, repeat('a', 300000)); UPDATE doc SET body = repeat('b', 300000);
    DELETE FROM doc; INSERT INTO doc VALUES (2, repeat('c', 300000)); TRUNCATE doc""",
    """INSERT INTO doc VALUES (1, '7'); ALTER TABLE doc ADD more int DEFAULT 3;
    UPDATE doc SET id = 2, more = 4; ALTER TABLE doc ALTER body TYPE int USING body::int + 1;
    UPDATE doc SET id = 3; ALTER TABLE doc DROP more; ALTER TABLE doc RENAME TO paper;
    DELETE FROM paper; DROP TABLE paper""",
    "CREATE TABLE made AS SELECT 1 AS a; ALTER TABLE made ADD PRIMARY KEY (a); DELETE FROM made",
    """CREATE TABLE brief (a text); INSERT INTO brief VALUES ('a'), (repeat('d', 300000));
    DROP TABLE brief""",
    "CREATE TEMP TABLE own (a int) ON COMMIT DROP; INSERT INTO own VALUES (1)",
)
CREATE = "SELECT FROM pg_create_logical_replication_slot('s', 'test_decoding')"
PEEK = """SELECT lsn - '0/0', xid::text, data FROM pg_logical_slot_peek_changes(
    's', NULL, NULL, 'include-xids', 'off', 'skip-empty-xacts', 'on')"""
CURRENT = "SELECT pg_current_wal_lsn() - '0/0'"
every_shape = pytest.mark.parametrize(
    "shape",
    [
        pytest.param((1,), id="standalone"),
        pytest.param((3,), id="homes"),
        pytest.param((3, "--set", "nodedb.distribution=hash"), id="hashed", marks=pytest.mark.slow),
        pytest.param((3, "--num-groups", "1"), id="one group", marks=pytest.mark.slow),
    ],
)


async def play(connections):
    async def lines():
        yield "\n".join(map(str, range(900, 100, -1))).encode()

    for number, text in enumerate(TRANSACTIONS):
        await connections[number % len(connections)].execute(text)
    await connections[-1].copy_to_table("parent", source=lines(), columns=["id"])
    for connection in connections * 4:  # Prepared statements come to take the fast path.
        for text in (
            "INSERT INTO parent VALUES ($1)",
            "UPDATE parent SET n = n + 1 WHERE id = $1",
            "DELETE FROM parent WHERE id = $1",
        ):
            await connection.execute(text, 50)


def without_message_frames(lines):
    """PostgreSQL 15 omits BEGIN before a message if it is to skip empty transactions."""
    messages = [line for line in lines if line.startswith("message")]
    text = "\n".join(line for line in lines if line not in messages).replace("BEGIN\nCOMMIT\n", "")
    return [line for line in lines if line not in ("BEGIN", "COMMIT")] + text.split("\n")


@pytest.fixture(scope="module")
def expected():
    async def play_at(info):
        client = await asyncpg.connect(
            host=info.host, port=info.port, user=info.user, database=info.dbname
        )
        await play([client] * 3)
        await client.close()

    with running_postgresql() as server, server.connect() as connection:
        connection.execute(SCHEMA)
        connection.execute(CREATE)
        asyncio.run(play_at(connection.info))
        return [line for _, _, line in connection.execute(PEEK)]


async def clients_with_slot(world, shape, count=3):
    """Start nodes, and return connections to them in turn."""
    nodes = (await Cluster(world, *shape).start()).nodes
    await nodes[0].query(CREATE)
    return [await node.connect() for node in (nodes * count)[:count]]


async def peek(client):
    return [tuple(row) for row in await client.fetch(PEEK)]


def check_lsns(rows, before, after):
    """As in PostgreSQL, BEGIN has the LSN of the first change."""
    lsns = [lsn for lsn, _, line in rows if line != "BEGIN"]
    assert all(one < other for one, other in pairwise((before, *lsns, after + 1)))


async def streams_of_the_play(world, shape):
    clients = await clients_with_slot(world, shape)
    await clients[0].execute(SCHEMA)
    before = await clients[1].fetchval(CURRENT)
    await play(clients)
    return before, [await peek(client) for client in clients], await clients[2].fetchval(CURRENT)


@every_shape
def test_the_stream_is_that_of_postgresql_at_every_node(shape, expected):
    before, (rows, *others), after = simulate(streams_of_the_play, shape)
    assert without_message_frames([row[2] for row in rows]) == without_message_frames(expected)
    check_lsns(rows, before, after)
    assert others == [rows, rows]


async def stream_behind_the_first_message(world, shape):
    clients = await clients_with_slot(world, shape)
    emit = "SELECT pg_logical_emit_message(false, 'p', 'x') - '0/0'"
    lsns = [await client.fetchval(emit) for client in clients]
    await clients[0].execute("SELECT FROM pg_logical_slot_get_changes('s', NULL, 1)")
    return lsns, await peek(clients[1])


@every_shape
def test_a_message_on_its_own_is_at_the_lsn_that_was_returned(shape):
    lsns, rows = simulate(stream_behind_the_first_message, shape)
    line = "message: transactional: 0 prefix: p, sz: 1 content:x"
    assert rows == [(lsn, "0", line) for lsn in lsns[1:]]


async def stream_of_concurrent_commits(world, shape, large):
    clients = await clients_with_slot(world, shape, 6)
    await clients[0].execute("CREATE TABLE t (a int, b int, PRIMARY KEY (a, b))")
    before = await clients[0].fetchval(CURRENT)

    async def write(number):
        for turn in range(15):
            a, size = number * 100 + turn, 20 if number or turn else large
            await clients[number].execute(
                f"INSERT INTO t SELECT {a}, generate_series(1, {size});"
                f" UPDATE t SET b = -b WHERE a = {a}"
            )

    await asyncio.gather(*map(write, range(6)))
    return before, await peek(clients[1]), await clients[2].fetchval(CURRENT)


@every_shape
@pytest.mark.parametrize("large", [600, pytest.param(30_000, marks=pytest.mark.slow)])
def test_concurrent_commits_of_any_size_stay_apart(shape, large):
    before, rows, after = simulate(stream_of_concurrent_commits, shape, large)
    check_lsns(rows, before, after)
    assert len({xid for _, xid, _ in rows}) == sum(row[2] == "COMMIT" for row in rows) == 90
    for kind in ("INSERT", "UPDATE: old-key"):
        assert sum(kind in line for _, _, line in rows) == 89 * 20 + large
