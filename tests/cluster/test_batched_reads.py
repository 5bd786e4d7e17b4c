"""Hashed tables on three nodes answer as a standalone node does, with few requests to each group."""

from __future__ import annotations

import re

import pytest

from tests.lib.cluster_process import has_closed_all, running_cluster, wait_for
from tests.lib.node_process import running

SCHEMA = """\
SET nodedb.distribution = 'hash'
CREATE EXTENSION pg_trgm
CREATE TYPE mood AS ENUM ('low', 'high')
CREATE TABLE customer (id bigint PRIMARY KEY, email text UNIQUE, total numeric, tags int[])
CREATE TABLE product (id uuid PRIMARY KEY, name text)
CREATE TABLE orders (id bigint PRIMARY KEY, customer bigint, placed int)
CREATE TABLE item (orders bigint, line int, product uuid, PRIMARY KEY (orders, line))
CREATE TABLE word (w text COLLATE "en-x-icu", m mood, n int, note text, PRIMARY KEY (w, m))
CREATE TABLE event (id int, day int, n int, PRIMARY KEY (id, day)) PARTITION BY RANGE (day)
DO $$ BEGIN FOR d IN 0..19 LOOP EXECUTE format('CREATE TABLE event_%s PARTITION OF event FOR VALUES FROM (%s) TO (%s)', d, d, d + 1); END LOOP; END $$
CREATE INDEX ON orders (customer)
CREATE INDEX ON item (product)
CREATE INDEX ON word (n)
CREATE INDEX ON customer USING gin (tags)
CREATE INDEX ON product USING gin (name gin_trgm_ops)
INSERT INTO customer SELECT g, 'c' || g, 0, ARRAY[g % 50, 100 + g % 2, 200, 201, 202, 1000 + g] FROM generate_series(1, 3000) g
INSERT INTO product SELECT md5(g::text)::uuid, 'product ' || md5(g::text) FROM generate_series(0, 499) g
INSERT INTO orders SELECT g, g % 1000 + 1, g * 37 % 1009 FROM generate_series(1, 4000) g
INSERT INTO item SELECT g / 2, g % 2, md5((g % 500)::text)::uuid FROM generate_series(2, 8001) g
INSERT INTO word SELECT 'w' || g, 'high', g % 100, 'x' FROM generate_series(1, 1000) g
INSERT INTO event SELECT g / 20, g % 20, g FROM generate_series(0, 3999) g
ANALYZE"""
KEYS = "ARRAY(SELECT generate_series(1, 100))"
REQUESTS = {
    f"SELECT * FROM customer WHERE id = ANY({KEYS}::bigint[])": 1,
    "SELECT * FROM customer WHERE email IN ('c1', 'c22', 'c333', 'c4', 'c5', 'c6', 'c7', 'c8')": 2,
    f"SELECT * FROM orders WHERE customer = ANY({KEYS}::bigint[]) ORDER BY id": 1,
    "SELECT * FROM item WHERE (orders, line) IN ((1, 0), (5, 1), (9, 1), (70, 0), (81, 1))": 1,
    "SELECT * FROM word WHERE n IN (1, 2, 3, 4, 5) ORDER BY w": 2,
    "SELECT o.id, line, name FROM orders o JOIN item ON orders = o.id"
    " JOIN product p ON p.id = product WHERE customer = 7 ORDER BY 1, 2": 3,
    "SELECT p.name, orders FROM product p JOIN item ON product = p.id"
    " WHERE p.id < '08000000000000000000000000000000' ORDER BY 1, 2": 2,
    "SELECT id, (SELECT count(*) FROM orders WHERE customer = c.id) FROM customer c"
    " WHERE id <= 20": 2,
    "SELECT id, (SELECT json_agg(placed) FROM orders WHERE customer = c.id) FROM customer c"
    " WHERE id <= 200": 2,
    "SELECT c.id, o.* FROM customer c, LATERAL (SELECT id, placed FROM orders"
    " WHERE customer = c.id ORDER BY placed DESC LIMIT 3) o WHERE c.id <= 100": 2,
    "SELECT * FROM event WHERE id = 17": 1,
    "SELECT * FROM event ORDER BY id DESC, day DESC LIMIT 5": 1,
    "SELECT g, (SELECT sum(n) FROM event WHERE id = g) FROM generate_series(1, 10) g": 1,
    "SELECT id, email FROM customer WHERE tags && ARRAY[1001, 1002, 1500, 1777, 2000, 3, 9999]": 2,
    "SELECT id, email FROM customer WHERE tags @> ARRAY[7, 101, 200, 201, 202]": 3,
    "SELECT * FROM product WHERE name LIKE '%c4ca4238a0b923820dcc%'": 2,
    f"SELECT * FROM customer WHERE id = ANY({KEYS}::bigint[]) FOR UPDATE": 2,
}
"""The most requests that any group gets. A statement's rounds are no more than that in all."""
CHANGES = (
    "UPDATE customer c SET total = (SELECT sum(placed) FROM orders WHERE customer = c.id)"
    " WHERE id <= 150",
    f"DELETE FROM orders WHERE customer = ANY({KEYS}::bigint[]) AND placed % 3 = 0",
    "UPDATE event SET n = -n WHERE id = 17",
    "UPDATE customer SET tags = tags || 9999 WHERE email IN ('c5', 'c77')",
)


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    with (
        running_cluster(tmp_path_factory.mktemp("batched")) as cluster,
        running(tmp_path_factory.mktemp("alone")) as alone,
    ):
        for node in (cluster.nodes[0], alone):
            with node.connect() as connection:
                for text in SCHEMA.splitlines():
                    connection.execute(text)
        yield cluster, alone


def most_requests(connection, text):
    plan = "\n".join(row[0] for row in connection.execute(f"EXPLAIN ANALYZE {text}"))
    return max(map(int, re.findall(r"requests=(\d+)", plan))), plan


@pytest.mark.parametrize("text", REQUESTS)
def test_a_query_asks_each_group_once_for_each_step(servers, text):
    cluster, alone = servers
    with alone.connect() as one, cluster.nodes[0].connect() as three:
        expected = one.execute(text).fetchall()
        assert expected
        assert three.execute(text).fetchall() == expected
        count, plan = most_requests(three, text)
        assert count <= REQUESTS[text], plan


@pytest.mark.parametrize("level", ["READ COMMITTED", "SERIALIZABLE"])
def test_a_block_reads_its_own_changes(servers, level):
    cluster, alone = servers
    with alone.connect() as one, cluster.nodes[1].connect() as three:
        for connection in (one, three):
            connection.execute(f"BEGIN ISOLATION LEVEL {level}")
        for text in CHANGES:
            assert three.execute(text).rowcount == one.execute(text).rowcount > 0, text
        for text in REQUESTS:
            assert three.execute(text).fetchall() == one.execute(text).fetchall(), text
        for connection in (one, three):
            connection.execute("ROLLBACK")


def test_the_subqueries_of_an_update_run_together(servers):
    cluster, _ = servers
    with cluster.nodes[0].connect() as three:
        three.execute("BEGIN")
        count, plan = most_requests(three, CHANGES[0])
        three.execute("ROLLBACK")
    assert count <= 3, plan


def test_replicas_answer_such_reads_at_a_closed_timestamp(servers):
    cluster, alone = servers
    node = cluster.nodes[2]
    with alone.connect() as one, node.connect() as three:
        three.execute("SET nodedb.read_consistency = 'eventual'")
        three.execute("SELECT 1 FROM pg_class LIMIT 1")
        wait_for(lambda: has_closed_all(node), 20, "closed timestamp")
        for text in REQUESTS:
            if "FOR UPDATE" not in text:
                assert three.execute(text).fetchall() == one.execute(text).fetchall(), text
