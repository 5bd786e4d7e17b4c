"""Statements on tables at home answer as those on hashed tables do, whichever node leads."""

from __future__ import annotations

import random
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from tests.lib.cluster_process import query, running_cluster

SCHEMA = """
CREATE TABLE parent (id int PRIMARY KEY, name text UNIQUE, tags int[], body text);
CREATE TABLE child (id int PRIMARY KEY, n int, parent_id int REFERENCES parent ON DELETE CASCADE);
CREATE TABLE late (id int PRIMARY KEY, parent_id int REFERENCES parent INITIALLY DEFERRED);
CREATE INDEX ON child (parent_id);
CREATE INDEX ON parent USING gin (tags);
CREATE FUNCTION children(int) RETURNS bigint STABLE LANGUAGE plpgsql
    AS 'BEGIN RETURN (SELECT count(*) FROM child WHERE parent_id = $1); END';
INSERT INTO parent SELECT g, 'p' || g, ARRAY[g % 7, g % 11] FROM generate_series(1, 300) g;
INSERT INTO child SELECT g, 0, 1 + g / 5 FROM generate_series(1, 1400) g;
ANALYZE parent, child;
"""
READS = [
    "SELECT id FROM parent WHERE name = 'p9'",
    "SELECT id, n FROM child WHERE id = ANY ('{1, 7, 20, 21, 9999}') ORDER BY id DESC",
    "SELECT id, n FROM child WHERE parent_id BETWEEN 2 AND 40 ORDER BY id",
    "SELECT count(*), sum(n) FROM child",
    "SELECT name, c.id FROM parent p JOIN child c ON parent_id = p.id WHERE p.id < 9 ORDER BY 2",
    "SELECT id, (SELECT max(n) FROM child WHERE parent_id = p.id) FROM parent p ORDER BY 1 LIMIT 9",
    "SELECT id, children(id) FROM parent WHERE id < 9 ORDER BY 1",
    "SELECT id, name FROM parent WHERE tags @> '{3}' ORDER BY 1",
    "SELECT id, md5(body) FROM parent WHERE name IN ('p1', 'p2', 'p3') ORDER BY 1",
]
WRITES = [
    "UPDATE child SET n = n + 1 WHERE parent_id < 30",
    "DELETE FROM parent WHERE id = 4 + %(turn)s",
    "UPDATE parent SET tags = '{3}', body = repeat(md5(name), 9000) WHERE id = 1 + %(turn)s",
    "INSERT INTO child VALUES (2000 + %(turn)s, 5, 2), (3000 + %(turn)s, 6, 3)",
    "INSERT INTO late VALUES (%(turn)s, 8)",
]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("leaders")) as running:
        for name in ("home", "hash"):
            choice = f"SET search_path = {name}; SET nodedb.distribution = {name}"
            query(running.nodes[0], f"CREATE SCHEMA {name}; {choice}; {SCHEMA}")
        yield running


def connect(node, schema):
    return psycopg.connect(node.dsn(), autocommit=True, options=f"-c search_path={schema}")


def test_every_node_reads_what_any_node_has_just_written(cluster):
    pairs = [(connect(node, "home"), connect(node, "hash")) for node in cluster.nodes]
    for turn, writers in enumerate(pairs):
        for write in WRITES:
            assert len({each.execute(write, {"turn": turn}).rowcount for each in writers}) == 1
            for read in READS:
                expected = writers[1].execute(read).fetchall()
                for at_home, _ in pairs:
                    assert at_home.execute(read).fetchall() == expected, (write, read)
        for refused in ("child VALUES (5000, 0, 4)", "late VALUES (5000, 4)"):
            with pytest.raises(psycopg.errors.ForeignKeyViolation):
                writers[0].execute(f"INSERT INTO {refused}")
    for pair in pairs:
        for connection in pair:
            connection.close()


def test_a_statement_sees_whole_transactions_and_those_acknowledged_before_it(cluster):
    query(
        cluster.nodes[0],
        "CREATE TABLE home.counter (id int PRIMARY KEY, n int) WITH (distribution = 'home');"
        "CREATE TABLE hash.counter (id int PRIMARY KEY, n int) WITH (distribution = 'hash');"
        "INSERT INTO home.counter SELECT g, 0 FROM generate_series(1, 6) g;"
        "INSERT INTO hash.counter SELECT * FROM home.counter",
    )
    acknowledged = []

    def work(node):
        with connect(node, "home") as connection:
            for turn in range(40):
                both = "; UPDATE hash.counter SET n = n + 1" * (turn % 2)
                connection.execute("UPDATE counter SET n = n + 1" + both)
                acknowledged.append(turn)
                for _ in range(3):
                    before = len(acknowledged)
                    low, high = connection.execute("SELECT min(n), max(n) FROM counter").fetchone()
                    assert before <= low == high

    with ThreadPoolExecutor(6) as pool:
        list(pool.map(work, cluster.nodes * 2))
    assert query(cluster.nodes[1], "SELECT DISTINCT n FROM home.counter") == [(240,)]


@pytest.mark.parametrize("schema", ["home", "hash"])
@pytest.mark.parametrize("sign", [1, -1])
def test_a_queue_in_one_block_meets_what_others_put_before_its_head(cluster, schema, sign):
    first = "min" if sign > 0 else "max"
    take = f"DELETE FROM queue WHERE id = (SELECT {first}(id) FROM queue) RETURNING abs(id)"
    with connect(cluster.nodes[0], schema) as worker, connect(cluster.nodes[1], schema) as other:
        worker.execute(
            f"CREATE TABLE queue (id int PRIMARY KEY) WITH (distribution = '{schema}');"
            f"INSERT INTO queue SELECT {sign} * 10 * g FROM generate_series(1, 300) g; ANALYZE queue"
        )
        with worker.transaction():
            taken = [worker.execute(take).fetchone()[0] for _ in range(30)]
            other.execute(f"INSERT INTO queue VALUES ({sign * 15})")
            taken += [worker.execute(take).fetchone()[0] for _ in range(2)]
        worker.execute("DROP TABLE queue")
    assert taken == [*range(10, 301, 10), 15, 310]


@pytest.mark.sample(1)
@pytest.mark.parametrize("level", ["READ COMMITTED", "REPEATABLE READ"])
def test_both_ends_of_a_hashed_queue_are_those_of_a_model(cluster, level):
    seed = random.randrange(1 << 32)
    print(f"seed {seed}")
    chance, committed = random.Random(seed), set(range(10, 2001, 10))
    unused = [key for key in (*range(400), *range(1600, 2020)) if key % 10]
    chance.shuffle(unused)
    with connect(cluster.nodes[0], "hash") as worker, connect(cluster.nodes[1], "hash") as other:
        worker.execute(
            "CREATE TABLE ends (id int PRIMARY KEY) WITH (distribution = 'hash');"
            "INSERT INTO ends SELECT 10 * g FROM generate_series(1, 200) g; ANALYZE ends"
        )
        worker.execute(f"BEGIN ISOLATION LEVEL {level}")
        worker.execute("DELETE FROM ends WHERE id NOT BETWEEN 201 AND 1800; SAVEPOINT s")
        own = {key: False for key in committed if not 200 < key <= 1800}
        saved = dict(own)
        for _ in range(150):
            seen = {key for key in committed | own.keys() if own.get(key, True)}
            ends = worker.execute("SELECT min(id), max(id) FROM ends").fetchone()
            assert ends == (min(seen), max(seen))
            match chance.randrange(12):
                case 0:
                    key = chance.choice([key for key in own if not own[key]])
                    worker.execute(f"INSERT INTO ends VALUES ({key})")
                    own[key] = True
                case 1 | 2:
                    other.execute(f"INSERT INTO ends VALUES ({(key := unused.pop())})")
                    committed |= {key} if level == "READ COMMITTED" else set()
                case 3:
                    worker.execute("SAVEPOINT s")
                    saved = dict(own)
                case 4:
                    worker.execute("ROLLBACK TO s")
                    own = dict(saved)
                case _:
                    key = chance.choice(ends)
                    worker.execute(f"DELETE FROM ends WHERE id = {key}")
                    own[key] = False
        worker.execute("ROLLBACK")
        worker.execute("DROP TABLE ends")
