"""Rows over three data groups with leaders on three nodes: the same as on one node, and under stress."""

from __future__ import annotations

import itertools
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Any

import psycopg
import pytest

from tests.lib.cluster_process import ClusterProcess, query, running_cluster, wait_for
from tests.lib.node_process import NodeProcess

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

SCRIPT = """
CREATE TABLE customer (id int PRIMARY KEY, name text NOT NULL, city text)
CREATE TABLE product (id int PRIMARY KEY, price numeric(10,2) CHECK (price > 0), label text UNIQUE)
CREATE TABLE purchase (id serial PRIMARY KEY, customer int REFERENCES customer ON DELETE CASCADE, at date)
CREATE TABLE item (purchase int REFERENCES purchase ON DELETE CASCADE, line int, product int REFERENCES product, amount int, PRIMARY KEY (purchase, line))
INSERT INTO customer SELECT i, 'c' || i, 'town ' || i % 7 FROM generate_series(1, 300) i
INSERT INTO product SELECT i, i * 1.25, 'p' || i FROM generate_series(1, 50) i
INSERT INTO purchase (customer, at) SELECT 1 + i % 300, date '2026-01-01' + i % 90 FROM generate_series(1, 900) i
INSERT INTO item SELECT i, l, 1 + (i * 7 + l) % 50, 1 + i % 3 FROM generate_series(1, 900) i, generate_series(1, 2) l
SELECT c.city, count(DISTINCT u.id), sum(i.amount * p.price), max(p.label) FROM customer c JOIN purchase u ON u.customer = c.id JOIN item i ON i.purchase = u.id JOIN product p ON p.id = i.product GROUP BY c.city ORDER BY c.city
SELECT city, count(*), min(name), max(id), avg(id) FROM customer WHERE name LIKE 'c1%' AND id <> 17 GROUP BY city ORDER BY city
SELECT count(*), sum(price), avg(price), max(label) FROM product WHERE price BETWEEN 3 AND 40 AND label IN ('p7', 'p8', 'p20')
SELECT at, count(*) FROM purchase WHERE at > date '2026-01-01' + 85 GROUP BY at ORDER BY at
SELECT sum(10 / (id - 7)) FROM customer
SELECT id FROM customer WHERE 100 / (id - 7) > 30 ORDER BY id
SELECT * FROM customer ORDER BY id LIMIT 5
SELECT * FROM customer ORDER BY id DESC LIMIT 5 OFFSET 3
SELECT * FROM customer WHERE id BETWEEN 40 AND 45
SELECT id FROM product WHERE label = 'p17'
SELECT count(*) FROM customer WHERE id IN (1, 2, 300, 301)
UPDATE item SET amount = amount + 1 WHERE line = 1
SELECT sum(amount) FROM item
UPDATE product SET label = 'x' || label WHERE id <= 10 RETURNING id, label
UPDATE product SET id = id + 100 WHERE id = 50
UPDATE customer SET id = id + 1000 WHERE id % 100 = 0
INSERT INTO product VALUES (7, 1, 'seven')
INSERT INTO product VALUES (77, 1, 'xp7')
INSERT INTO product VALUES (77, -1, 'new')
INSERT INTO purchase (customer, at) VALUES (100, '2026-02-02')
DELETE FROM product WHERE id = 3
DELETE FROM customer WHERE id = 3
SELECT count(*) FROM purchase
SELECT count(*) FROM item
INSERT INTO product VALUES (7, 9, 'other') ON CONFLICT (id) DO UPDATE SET price = excluded.price RETURNING *
INSERT INTO product VALUES (78, 9, 'p20') ON CONFLICT DO NOTHING
BEGIN
CREATE TABLE town AS SELECT city, count(*) AS people FROM customer GROUP BY city
ALTER TABLE town ADD PRIMARY KEY (city)
INSERT INTO town VALUES ('nowhere', 0)
SAVEPOINT s
SELECT count(*), sum(people) FROM town WHERE city <> 'nowhere'
DELETE FROM town
SELECT count(*) FROM town
ROLLBACK TO s
COMMIT
SELECT * FROM town ORDER BY people, city
CREATE INDEX ON customer (city, id)
SELECT id FROM customer WHERE city = 'town 3' ORDER BY id LIMIT 4
CREATE TABLE pair (a int PRIMARY KEY, b int UNIQUE DEFERRABLE)
INSERT INTO pair VALUES (1, 1), (2, 2), (3, 3)
UPDATE pair SET b = 4 - b
UPDATE pair SET b = 1
SELECT * FROM pair ORDER BY a
TRUNCATE pair
SELECT count(*) FROM pair
SELECT * FROM customer WHERE id < 4 FOR UPDATE
DROP TABLE town
CREATE TABLE visit (tenant int, day date, id int, n numeric, PRIMARY KEY (tenant, day, id)) WITH (distribute_by = 'tenant')
INSERT INTO visit SELECT t, date '2026-01-01' + i, i, i FROM generate_series(1, 9) t, generate_series(1, 60) i
SELECT count(*), sum(n), min(day) FROM visit WHERE tenant = 4
SELECT day, id FROM visit WHERE tenant = 4 AND day >= date '2026-02-27' ORDER BY day DESC
SELECT id FROM visit WHERE tenant = 5 AND day > date '2026-01-03' AND day < date '2026-01-06'
SELECT tenant, sum(n) FROM visit WHERE tenant IN (2, 7, 11) GROUP BY tenant ORDER BY tenant
SELECT count(*) FROM visit WHERE tenant BETWEEN 3 AND 5
UPDATE visit SET n = n + 1 WHERE tenant = 6 AND id < 4 RETURNING id, n
SELECT count(*) FROM visit WHERE tenant = 10
"""


def answers(connection: psycopg.Connection) -> list[tuple[str, Any]]:
    """Run the script: of each statement its tag and rows, or its error as a client sees it."""
    found: list[tuple[str, Any]] = []
    for statement in SCRIPT.strip().splitlines():
        try:
            cursor = connection.execute(statement)
            rows = cursor.fetchall() if cursor.description is not None else []
            found.append((statement, (cursor.statusmessage, rows)))
        except psycopg.Error as error:
            shown = error.diag
            found.append((statement, (shown.sqlstate, shown.message_primary, shown.message_detail)))
    return found


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    directory = tmp_path_factory.mktemp("groups")
    with running_cluster(directory, 3, "--num-groups", "3") as cluster:
        wait_for(lambda: len(leaders(cluster)) == 3, 20, "leader of its own on each node")
        yield cluster


def leaders(cluster: ClusterProcess) -> set[int]:
    """Return who leads the data groups."""
    text = "SELECT leader_id FROM [SHOW RAFT GROUPS] WHERE group_id > 0"
    return {row[0] for row in query(cluster.nodes[0], text)}


def test_the_answers_are_those_of_one_node(cluster: ClusterProcess, tmp_path: Path) -> None:
    alone = NodeProcess(tmp_path / "alone").start()
    try:
        with psycopg.connect(alone.dsn(), autocommit=True) as connection:
            expected = answers(connection)
    finally:
        alone.kill()
    with psycopg.connect(cluster.nodes[2].dsn(), autocommit=True) as connection:
        assert answers(connection) == expected


def test_a_block_sees_what_was_committed_since(cluster: ClusterProcess) -> None:
    """Also after the node has let go of the idle block's snapshot, which it does once a second."""
    leader = cluster.leader()
    query(leader, "CREATE TABLE seen (id int PRIMARY KEY, n int)")
    query(leader, "INSERT INTO seen VALUES (1, 0)")
    until, numbers = time.monotonic() + 4, itertools.count(1)
    with leader.connect(autocommit=False) as reader, leader.connect() as writer:

        def has_read_for_long() -> bool:
            number = next(numbers)
            writer.execute("UPDATE seen SET n = %s WHERE id = 1", [number])
            assert reader.execute("SELECT n FROM seen").fetchone() == (number,)
            return time.monotonic() > until

        wait_for(has_read_for_long, 60, "end of the reads")


def test_key_share_holder_sees_updates_of_other_columns(cluster: ClusterProcess) -> None:
    """KEY SHARE keeps the row there, not as it was."""
    leader = cluster.leader()
    query(leader, "CREATE TABLE parent (id int PRIMARY KEY, label text UNIQUE, note text)")
    query(leader, "CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent)")
    query(leader, "INSERT INTO parent VALUES (1, 'one', 'old')")
    with leader.connect(autocommit=False) as connection:
        connection.execute("INSERT INTO child VALUES (1, 1)")
        query(cluster.nodes[1], "UPDATE parent SET note = 'new' WHERE id = 1")
        text = "SELECT note FROM parent WHERE label = 'one'"
        assert connection.execute(text).fetchone() == ("new",)


def test_deadlock_across_groups_aborts_exactly_one_transaction(cluster: ClusterProcess) -> None:
    query(cluster.nodes[0], "CREATE TABLE ring (id int PRIMARY KEY, n int)")
    query(cluster.nodes[0], "INSERT INTO ring SELECT i, 0 FROM generate_series(0, 5) i")
    barrier = threading.Barrier(3)
    outcomes: list[str] = []

    def turn(place: int) -> None:
        with psycopg.connect(cluster.nodes[place].dsn()) as connection:
            connection.execute("UPDATE ring SET n = n + 1 WHERE id = %s", [place])
            barrier.wait(20)
            try:
                connection.execute("UPDATE ring SET n = n + 1 WHERE id = %s", [(place + 1) % 3])
                connection.commit()
                outcomes.append("committed")
            except psycopg.errors.DeadlockDetected:
                outcomes.append("deadlock")

    threads = [threading.Thread(target=turn, args=(place,)) for place in range(3)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert sorted(outcomes) == ["committed", "committed", "deadlock"]
    assert query(cluster.nodes[1], "SELECT sum(n) FROM ring") == [(4,)]


def test_locks_are_seen_from_everywhere(cluster: ClusterProcess) -> None:
    query(cluster.nodes[0], "CREATE TABLE seat (id int PRIMARY KEY, who text)")
    query(cluster.nodes[0], "INSERT INTO seat SELECT i, NULL FROM generate_series(1, 6) i")
    with (
        psycopg.connect(cluster.nodes[0].dsn()) as first,
        psycopg.connect(cluster.nodes[1].dsn()) as second,
    ):
        first.execute("SELECT * FROM seat WHERE id IN (1, 2, 3) FOR UPDATE")
        free = second.execute("SELECT id FROM seat ORDER BY id FOR UPDATE SKIP LOCKED").fetchall()
        assert free == [(4,), (5,), (6,)]
        with pytest.raises(psycopg.errors.LockNotAvailable), second.transaction():
            second.execute("SELECT * FROM seat WHERE id = 2 FOR UPDATE NOWAIT")
        with pytest.raises(psycopg.errors.LockNotAvailable), second.transaction():
            second.execute("SET LOCAL lock_timeout = '300ms'")
            second.execute("UPDATE seat SET who = 'b' WHERE id = 1")


def test_write_skew_over_groups_is_refused(cluster: ClusterProcess) -> None:
    query(cluster.nodes[0], "CREATE TABLE duty (id int PRIMARY KEY, on_call bool)")
    query(cluster.nodes[0], "INSERT INTO duty SELECT i, true FROM generate_series(1, 8) i")
    level = psycopg.IsolationLevel.SERIALIZABLE
    with (
        psycopg.connect(cluster.nodes[0].dsn()) as first,
        psycopg.connect(cluster.nodes[1].dsn()) as second,
    ):
        first.isolation_level = second.isolation_level = level
        for connection in (first, second):
            count = connection.execute("SELECT count(*) FROM duty WHERE on_call").fetchone()
            assert count == (8,)
        first.execute("UPDATE duty SET on_call = false WHERE id = 1")
        first.commit()
        with pytest.raises(psycopg.errors.SerializationFailure):
            second.execute("UPDATE duty SET on_call = false WHERE id = 2")
            second.commit()


def test_increments_of_one_row_from_all_nodes_are_not_lost(cluster: ClusterProcess) -> None:
    query(cluster.nodes[0], "CREATE TABLE counter (id int PRIMARY KEY, n int)")
    query(cluster.nodes[0], "INSERT INTO counter VALUES (1, 0)")

    def count(place: int) -> None:
        with psycopg.connect(cluster.nodes[place].dsn(), autocommit=True) as connection:
            for _ in range(20):
                connection.execute("UPDATE counter SET n = n + 1 WHERE id = 1")

    threads = [threading.Thread(target=count, args=(place % 3,)) for place in range(6)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert query(cluster.nodes[2], "SELECT n FROM counter") == [(120,)]


def test_one_update_reaches_all_groups_and_explain_shows_where(cluster: ClusterProcess) -> None:
    query(cluster.nodes[0], "CREATE TABLE stock (id int PRIMARY KEY, n int)")
    query(cluster.nodes[0], "INSERT INTO stock SELECT i, i FROM generate_series(1, 10000) i")
    lines = [
        line
        for (line,) in query(cluster.nodes[1], "EXPLAIN (ANALYZE) UPDATE stock SET n = n + 1")
        if line.startswith("Data Group ")
    ]
    parts = [dict(part.split("=") for part in line.split()[3:-1]) for line in lines]
    assert [line.split(":")[0] for line in lines] == [f"Data Group {n}" for n in (1, 2, 3)]
    assert {part["node"] for part in parts} <= {str(n) for n in cluster.node_ids()}
    assert sum(int(part["rows"]) for part in parts) >= 10_000
    assert query(cluster.nodes[2], "SELECT sum(n), count(*) FROM stock") == [(50_015_000, 10_000)]


def test_a_statement_about_one_distribution_key_asks_one_group(cluster: ClusterProcess) -> None:
    node = cluster.nodes[0]
    options = "PRIMARY KEY (tenant, id)) WITH (distribute_by = 'tenant')"
    query(node, f"CREATE TABLE lease (tenant int, id int, {options}")
    query(node, "INSERT INTO lease SELECT i % 8, i FROM generate_series(1, 800) i")

    def asked(condition: str) -> list[int]:
        """Return how many groups each node asks. The tenant's leader asks none."""
        text = f"EXPLAIN (ANALYZE) SELECT count(*), max(id) FROM lease WHERE {condition}"
        counts = []
        for each in cluster.nodes:
            with each.connect(options="-c nodedb.forwarding=off -c nodedb.replica_reads=off") as db:
                counts.append(sum("Data Group" in line for (line,) in db.execute(text)))
        return sorted(counts)

    assert asked("tenant = 3") == asked("tenant = 3 AND id > 100") == [0, 1, 1]
    assert asked("tenant > 3") == [3, 3, 3]


@pytest.mark.soak
def test_a_long_transaction_commits_whole_beside_others(cluster: ClusterProcess) -> None:
    """More keys than a leader takes in one step, then more bytes than one entry holds.

    ``test_large_commits.py`` has fewer keys, and ``test_a_long_copy_is_on_every_node`` the bytes.
    """
    node, other = cluster.nodes[:2]
    query(node, "CREATE TABLE bulk (id int, t text)")
    seen: set[int] = set()
    with ThreadPoolExecutor(1) as pool:
        load = pool.submit(query, node, "INSERT INTO bulk SELECT generate_series(1, 380000)")
        while not load.done():
            seen.add(query(other, "SELECT count(*) FROM bulk WHERE id > 0")[0][0])
            query(other, "INSERT INTO bulk VALUES (0), (0), (0)")
        load.result()
    assert seen <= {0, 380_000}
    assert query(other, "SELECT sum(id) FROM bulk") == [(380_000 * 380_001 // 2,)]
    query(
        node,
        "DROP TABLE bulk; CREATE TABLE wide (tenant int, id int, t text, PRIMARY KEY (tenant, id)) "
        "WITH (distribute_by = 'tenant'); "
        "ALTER TABLE wide ALTER t SET STORAGE EXTERNAL; "
        "INSERT INTO wide SELECT 1, i, repeat('x', 100000) FROM generate_series(1, 520) i",
    )
    assert query(other, "SELECT sum(length(t)) FROM wide") == [(52_000_000,)]
    query(node, "DROP TABLE wide")


def test_rows_of_a_tenant_are_found_by_upserts_and_the_fast_path(cluster: ClusterProcess) -> None:
    """Their group follows from a part of the key, however a statement comes to it."""
    with psycopg.connect(cluster.leader(1).dsn(), autocommit=True, prepare_threshold=0) as client:
        client.execute(
            "CREATE TABLE desk (tenant int, id int, n int, PRIMARY KEY (tenant, id)) "
            "WITH (distribute_by = 'tenant')"
        )
        for tenant in range(20):
            insert = "INSERT INTO desk VALUES (%s, 1, 0)"
            client.execute(insert, [tenant])
            with pytest.raises(psycopg.errors.UniqueViolation):
                client.execute(insert, [tenant])
            client.execute(f"{insert} ON CONFLICT (tenant, id) DO UPDATE SET n = 5", [tenant])
            client.execute("UPDATE desk SET n = n + 1 WHERE tenant = %s AND id = 1", [tenant])
            client.execute("UPDATE desk SET id = 2 WHERE tenant = %s AND id = 1", [tenant])
        found = client.execute("SELECT * FROM desk ORDER BY 1").fetchall()
    assert found == [(tenant, 2, 6) for tenant in range(20)]


def test_read_under_a_rolled_back_savepoint_lock_is_validated(cluster: ClusterProcess) -> None:
    node = cluster.leader(1)
    query(node, "CREATE TABLE rota (id int PRIMARY KEY, n int); INSERT INTO rota VALUES (1, 0)")
    with psycopg.connect(node.dsn(), autocommit=True) as client:
        client.execute("BEGIN ISOLATION LEVEL SERIALIZABLE; SAVEPOINT s")
        upsert = "INSERT INTO rota VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET n = 1 WHERE false"
        client.execute(upsert)
        client.execute("SELECT n FROM (VALUES (1)) t (id) JOIN rota USING (id)")
        client.execute("ROLLBACK TO s")
        query(node, "UPDATE rota SET n = 2")
        with pytest.raises(psycopg.errors.SerializationFailure):
            client.execute("INSERT INTO rota VALUES (2, 0); COMMIT")


def test_a_lost_leader_loses_no_transfer(cluster: ClusterProcess) -> None:
    """Money moves between groups while the leader of one is killed; the sum stays, all of it there."""
    query(cluster.nodes[0], "CREATE TABLE purse (id int PRIMARY KEY, coins int CHECK (coins >= 0))")
    query(cluster.nodes[0], "INSERT INTO purse SELECT i, 100 FROM generate_series(0, 29) i")
    victim = cluster.leader(2)
    others = [node for node in cluster.nodes if node is not victim]
    stop = threading.Event()
    moved = [0, 0]
    strange: list[str] = []

    def move(number: int) -> None:
        step = 0
        with psycopg.connect(others[number].dsn()) as connection:
            while not stop.is_set():
                step += 1
                pair = (step * 7 + number) % 30, (step * 11 + 3) % 30
                try:
                    for amount, purse in zip((-1, 1), pair, strict=True):
                        connection.execute(
                            "UPDATE purse SET coins = coins + %s WHERE id = %s", [amount, purse]
                        )
                    connection.commit()
                    moved[number] += 1
                except psycopg.Error as error:
                    connection.rollback()
                    if error.sqlstate not in ("40001", "40003", "40P01", "57P03", "23514"):
                        strange.append(f"{error.sqlstate} {error}")

    threads = [threading.Thread(target=move, args=(number,)) for number in range(2)]
    for thread in threads:
        thread.start()
    wait_for(lambda: min(moved) > 3, 20, "transfer")
    victim.kill()
    before = list(moved)
    wait_for(lambda: sum(moved) > sum(before) + 6, 30, "transfer after the loss")
    stop.set()
    for thread in threads:
        thread.join()
    total = "SELECT sum(coins), count(*) FROM purse"
    assert query(others[0], total) == query(others[1], total) == [(3000, 30)]
    assert not strange
    victim.start()
    wait_for(
        lambda: query(victim, total) == [(3000, 30)], 20, "same sum from the node that was lost"
    )
