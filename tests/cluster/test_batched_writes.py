"""Writes whose locks and sequence values are requested in batches, on a default cluster.

A standalone node does everything row by row, so the cluster has to give the same answers.
"""

from __future__ import annotations

import random

import psycopg
import pytest

from tests.lib.cluster_process import READY_SECONDS, query, wait_for
from tests.lib.servers import default_cluster, standalone

SCHEMA = """
CREATE TABLE team (code text PRIMARY KEY, tag text UNIQUE);
CREATE TABLE person (
    id int PRIMARY KEY, mail text UNIQUE, n int CHECK (n < 990),
    team text REFERENCES team ON DELETE CASCADE, tag text REFERENCES team (tag) ON DELETE SET NULL,
    boss int REFERENCES person ON DELETE SET NULL);
CREATE TABLE seat (team text REFERENCES team ON DELETE CASCADE, k int, PRIMARY KEY (team, k));
CREATE TABLE word (text text, n int, rank int UNIQUE DEFERRABLE);
CREATE UNIQUE INDEX ON word (lower(text)) WHERE n > 100;
CREATE TABLE part (id int PRIMARY KEY, n int NOT NULL, team text REFERENCES team ON DELETE CASCADE)
    PARTITION BY HASH (id);
""" + "".join(
    f"CREATE TABLE part{n} PARTITION OF part FOR VALUES WITH (modulus 5, remainder {n});"
    for n in range(5)
)
TABLES = "team", "person", "seat", "word", "part"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with default_cluster(tmp_path_factory.mktemp("batched_writes")) as started:
        yield started


@pytest.fixture(scope="module")
def alone(tmp_path_factory):
    with standalone(tmp_path_factory.mktemp("alone")) as node:
        yield node


def connect(node, schema, distribution):
    connection = psycopg.connect(node.dsn(), autocommit=True)
    connection.execute(f"CREATE SCHEMA IF NOT EXISTS {schema}")
    connection.execute(f"SET search_path = {schema}")
    connection.execute(f"SET nodedb.distribution = {distribution}")
    return connection


def outcome(connection, text):
    try:
        cursor = connection.execute(text)
    except psycopg.Error as error:
        return error.sqlstate, error.diag.message_primary, error.diag.message_detail
    return cursor.statusmessage, sorted(cursor.fetchall(), key=repr) if cursor.description else None


def random_statement(chance):
    def number(limit=60):
        return chance.randrange(limit)

    def rarely(text, otherwise="NULL"):
        return text if chance.random() < 0.1 else otherwise

    def values(make):
        keys = chance.sample(range(60), chance.choice((1, 2, 6, 25)))
        return ", ".join(f"({make(key)})" for key in keys + keys[: chance.random() < 0.15])

    def team():
        return f"'t{number(20)}'"

    def person(key):
        mail = f"'m{key if chance.random() < 0.9 else number(200)}'"
        return (
            f"{key}, {mail}, {number(1000)}, {rarely(team())}, {rarely(team())}, {rarely(number())}"
        )

    people = f"INSERT INTO person VALUES {values(person)}"
    parts = "INSERT INTO part VALUES " + values(lambda k: f"{k}, {number()}, {rarely(team())}")
    words = "INSERT INTO word VALUES " + values(
        lambda k: f"'{chance.choice('wW')}{k}', {number(900)}, {rarely(number())}"
    )
    some = f"({', '.join(str(number()) for _ in range(20))})"
    return chance.choice(
        (
            "INSERT INTO team SELECT 't' || g, 't' || g FROM generate_series(0, 19) g"
            " ON CONFLICT DO NOTHING",
            f"DELETE FROM team WHERE code IN ({team()}, {team()})",
            f"INSERT INTO seat VALUES {values(lambda k: f'{team()}, {k}')}",
            people,
            f"{people} ON CONFLICT DO NOTHING RETURNING id",
            f"{people} ON CONFLICT (id) DO NOTHING RETURNING id",
            f"{people} ON CONFLICT (id) DO UPDATE SET mail = excluded.mail, team = excluded.team",
            f"{people} ON CONFLICT (mail) DO UPDATE SET n = excluded.n WHERE person.n > 300",
            f"{people} ON CONFLICT (mail) DO UPDATE SET id = excluded.id + 100 RETURNING *",
            f"UPDATE person SET id = id, n = n / 2 WHERE id IN {some}",
            f"DELETE FROM person WHERE id IN {some} OR id > 99",
            f"{words} ON CONFLICT (lower(text)) WHERE n > 100 DO UPDATE SET n = excluded.n",
            f"{words} ON CONFLICT (lower(text)) WHERE n > 100 DO NOTHING RETURNING *",
            "UPDATE word SET rank = rank + 1",
            "DELETE FROM word WHERE n < 400",
            f"{parts} ON CONFLICT (id) DO UPDATE SET n = part.n + excluded.n RETURNING *",
            f"{parts} ON CONFLICT DO NOTHING RETURNING id",
            "INSERT INTO part VALUES (1, 1), (NULL, 1), (2, NULL) ON CONFLICT DO NOTHING",
            parts,
            f"UPDATE part SET n = n + 1 WHERE id IN {some} RETURNING *",
            f"SELECT * FROM part WHERE id IN {some} ORDER BY id FOR UPDATE",
            f"DELETE FROM part WHERE id IN {some}",
            f"MERGE INTO part USING (VALUES {values(str)}) s (k) ON id = k"
            " WHEN MATCHED THEN UPDATE SET n = k WHEN NOT MATCHED THEN INSERT VALUES (k, 0)",
        )
    )


@pytest.mark.parametrize(
    ("distribution", "level"),
    [
        ("hash", "READ COMMITTED"),
        pytest.param("hash", "SERIALIZABLE", marks=pytest.mark.slow),
        ("home", "REPEATABLE READ"),
    ],
)
def test_results_and_errors_are_those_of_a_standalone_node(cluster, alone, distribution, level):
    seed = random.randrange(1 << 32)
    print(f"seed {seed}")
    chance, schema = random.Random(seed), f"{distribution}_{level.split()[0]}"
    expected = connect(alone, schema, distribution)
    clients = [connect(node, schema, distribution) for node in cluster.nodes]
    for connection in (expected, clients[0]):
        connection.execute(SCHEMA)
    kinds = set()
    for turn in range(45):
        client, texts = clients[turn % 3], [f"BEGIN ISOLATION LEVEL {level}"]
        for _ in range(4):
            texts += ["SAVEPOINT s", random_statement(chance)]
        for text in (*texts, "COMMIT"):
            answer = outcome(expected, text)
            assert outcome(client, text) == answer, text
            kinds.add(answer[0].split()[0])
            if len(answer) == 3:
                assert outcome(client, "ROLLBACK TO s") == outcome(expected, "ROLLBACK TO s")
    for table in TABLES:
        text = f"SELECT * FROM {table} FOR UPDATE NOWAIT"
        assert outcome(clients[0], text) == outcome(expected, text)
    assert {"INSERT", "UPDATE", "DELETE", "23505"} <= kinds
    for connection in (expected, *clients):
        connection.close()


DRAWS = {
    "SELECT nextval('s') FROM t": 500,
    "SELECT nextval('s') FROM t WHERE id % 5 = 0": 100,
    "SELECT note || nextval('s'), 'n' || lpad(nextval('s')::text, 9, '0') FROM t": 1000,
    "SELECT CASE WHEN id < 3 THEN nextval('s') END, coalesce(id, nextval('s')) FROM t": 2,
    "SELECT nextval('s') FROM t LIMIT 70": 70,
    "SELECT id, nextval('s') FROM t ORDER BY -id LIMIT 70": 70,
    "SELECT nextval('s') FROM t LIMIT 5 OFFSET 4": 9,
    "SELECT nextval('s') FROM t LIMIT 0": 0,
    "SELECT 1 FROM (SELECT id, nextval('s') FROM t ORDER BY id LIMIT 9) q WHERE id > 7": 9,
    "BEGIN; DECLARE c CURSOR FOR SELECT nextval('s') FROM t LIMIT 99; FETCH 3 c; COMMIT": 3,
    "INSERT INTO u (n) SELECT id FROM t": 500,
    "INSERT INTO u VALUES (nextval('s'), 1), (DEFAULT, 2), (-1, 3), (nextval('s') + 0, 4)": 3,
    "UPDATE t SET note = nextval('s') WHERE id <= 40": 40,
    "MERGE INTO u USING t ON false WHEN NOT MATCHED AND t.id < 8 THEN INSERT (n) VALUES (0)": 7,
}
"""How many values PostgreSQL draws for each statement."""


@pytest.mark.parametrize("distribution", ["home", "hash"])
def test_a_batch_draws_no_more_than_it_uses(cluster, distribution):
    clients = [connect(node, f"draws_{distribution}", distribution) for node in cluster.nodes]
    clients[0].execute(
        "CREATE TABLE t (id int PRIMARY KEY, note text);"
        "INSERT INTO t SELECT generate_series(1, 500);"
        "CREATE SEQUENCE s; CREATE TABLE u (id bigint PRIMARY KEY DEFAULT nextval('s'), n int);"
        "ALTER SEQUENCE s OWNED BY u.id"
    )
    (before,) = clients[0].execute("SELECT nextval('s')").fetchone()
    for turn, (text, count) in enumerate(DRAWS.items()):
        clients[turn % 3].execute(text)
        (after,) = clients[turn % 2].execute("SELECT nextval('s')").fetchone()
        assert after - before - 1 == count, text
        before = after
    for client in clients:
        client.close()


def in_turns(cluster, steps):
    """Run each statement at the next node, and compare its only value unless that is ``...``."""
    for turn, (text, expected) in enumerate(steps):
        rows = query(cluster.nodes[turn % 3], text)
        assert expected is ... or rows == [(expected,)], text


def test_the_sequence_of_a_table_at_home_keeps_its_promises(cluster):
    insert = "INSERT INTO counted DEFAULT VALUES RETURNING id"
    shown = "SELECT last_value FROM pg_sequences WHERE sequencename = 'counted_id_seq'"
    in_turns(
        cluster,
        [
            ("CREATE TABLE counted (id bigserial PRIMARY KEY) WITH (distribution = 'home')", ...),
            (shown, None),
            *((insert, value) for value in range(1, 41)),
            (shown, 40),
            ("SELECT setval('counted_id_seq', 100)", 100),
            ("SELECT last_value FROM counted_id_seq", 100),
            (insert, 101),
            ("ALTER SEQUENCE counted_id_seq INCREMENT 10 MAXVALUE 125", ...),
            (insert, 111),
            ("BEGIN; ALTER SEQUENCE counted_id_seq RESTART; ROLLBACK", ...),
            (insert, 121),
        ],
    )
    for node in cluster.nodes:
        with pytest.raises(psycopg.errors.SequenceGeneratorLimitExceeded, match=r"\(125\)"):
            query(node, insert)
    in_turns(
        cluster,
        [
            ("TRUNCATE counted RESTART IDENTITY", ...),
            (insert, 1),
            ("CREATE SEQUENCE adopted", ...),
            ("SELECT nextval('adopted')", 1),
            ("ALTER SEQUENCE adopted OWNED BY counted.id", ...),
            ("SELECT nextval('adopted')", 2),
            ("ALTER SEQUENCE adopted OWNED BY NONE", ...),
            ("DROP TABLE counted", ...),
            ("SELECT nextval('adopted')", 3),
        ],
    )


def test_a_template_passes_on_the_exact_value(cluster):
    node, insert = cluster.nodes[0], "INSERT INTO t DEFAULT VALUES RETURNING id"
    query(node, "CREATE DATABASE model")
    with psycopg.connect(node.dsn(dbname="model"), autocommit=True) as model:
        model.execute("CREATE TABLE t (id serial PRIMARY KEY) WITH (distribution = 'home')")
        assert model.execute(insert).fetchall() == [(1,)]
    query(node, "CREATE DATABASE copied TEMPLATE model")
    for name in ("copied", "model"):
        with psycopg.connect(cluster.nodes[1].dsn(dbname=name), autocommit=True) as each:
            assert each.execute(insert).fetchall() == [(2,)]


def test_orderly_hand_overs_of_all_groups_skip_no_value(cluster):
    first, insert = cluster.nodes[0], "INSERT INTO handed DEFAULT VALUES RETURNING id"
    query(first, "CREATE TABLE handed (id serial PRIMARY KEY) WITH (distribution = 'home')")
    for expected, node_id in enumerate(cluster.node_ids(), 1):
        assert query(first, insert) == [(expected,)]
        query(first, f"ALTER NODE {node_id} SET may_lead = off")
        led = f"SELECT count(*) FROM [SHOW RAFT GROUPS] WHERE coalesce(leader_id, 0) IN (0, {node_id})"
        wait_for(lambda led=led: query(first, led) == [(0,)], READY_SECONDS, "other leaders")
        query(first, f"ALTER NODE {node_id} SET may_lead = on")
    assert query(first, insert) == [(4,)]
