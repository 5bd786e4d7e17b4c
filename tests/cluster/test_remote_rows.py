"""Prepared statements on rows that another node leads, by the fast path."""

from __future__ import annotations

import random
import signal
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Any

import psycopg
import pytest

from tests.lib.cluster_process import ClusterProcess, query, wait_for

if TYPE_CHECKING:
    from collections.abc import Iterator

STATEMENTS = (
    "SELECT code, amount FROM {} WHERE id = %(id)s",
    "SELECT 10 / amount FROM {} WHERE id = %(id)s AND code <> %(n)s",
    "INSERT INTO {} VALUES (%(id)s, %(n)s, %(n)s %% 3) RETURNING *",
    "INSERT INTO {} VALUES (%(id)s, NULL, 1)",
    "UPDATE {} SET amount = amount + 1 WHERE id = %(id)s RETURNING amount",
    "UPDATE {} SET amount = amount - 1 WHERE id = %(id)s",
    "UPDATE {} SET amount = 0 WHERE id = %(id)s AND code > %(n)s",
    "UPDATE {} SET code = %(n)s WHERE id = %(id)s",
    "UPDATE {} SET id = %(n)s WHERE id = %(id)s",
    "DELETE FROM {} WHERE id = %(id)s RETURNING code",
)
COLUMNS = "(id int PRIMARY KEY, code int UNIQUE, amount int CHECK (amount >= 0))"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    flags = "--num-groups", "0", "--replication-factor", "1"
    made = ClusterProcess(tmp_path_factory.mktemp("remote"), 3, *flags)
    text = (
        "SELECT count(DISTINCT leaseholder), (SELECT count(*) FROM [SHOW MIGRATIONS])"
        " FROM [SHOW RANGES] WHERE leaseholder > 0"
    )
    try:
        made.start()
        wait_for(lambda: query(made.nodes[0], text) == [(3, 0)], 60, "rows on every node")
        yield made
        assert "Traceback" not in made.logs()
    finally:
        made.close()


def outcome(connection: psycopg.Connection, text: str, values: Any = None) -> Any:
    try:
        cursor = connection.execute(text, values, prepare=values is not None)
    except psycopg.Error as error:
        return error.sqlstate
    return cursor.statusmessage, cursor.fetchall() if cursor.description else None


def far_row(cluster: ClusterProcess, table: str) -> int:
    """Make a table, and return the key of a row that the last node has."""
    first, far = cluster.nodes[0], cluster.node_ids()[-1]
    query(first, f"CREATE TABLE {table} {COLUMNS}")
    query(first, f"INSERT INTO {table} SELECT n, n, 0 FROM generate_series(0, 30000, 331) n")
    text = f"SHOW ROUTING FOR TABLE {table} KEY "
    keys = range(0, 30000, 331)
    return next(key for key in keys if query(first, f"{text}({key})")[0][2] == far)


@pytest.mark.parametrize("level", ["read committed", "serializable"])
def test_fast_path_on_remote_rows_agrees_with_the_general_path(
    cluster: ClusterProcess, level: str
) -> None:
    seed = random.randrange(1 << 32)
    print("seed", seed)
    source = random.Random(seed)
    fast, long = cluster.nodes[1].connect(), cluster.nodes[0].connect()
    for connection, table in ((fast, "fast"), (long, "long")):
        connection.execute(f"DROP TABLE IF EXISTS {table}; CREATE TABLE {table} {COLUMNS}")
        connection.execute(f"SET default_transaction_isolation = '{level}'")
    long.execute("SET log_min_duration_statement = '1h'")
    fast.execute(f"SET statement_timeout = '{seed % 2}h'")
    for _ in range(500):
        status = fast.info.transaction_status.name
        if status == "INERROR" or source.random() < 0.15:
            text = "BEGIN" if status == "IDLE" else "COMMIT"
            assert outcome(fast, text) == outcome(long, text)
            continue
        text = source.choice(STATEMENTS)
        values = {"id": 331 * source.randrange(12), "n": 331 * source.randrange(12)}
        scanning = text.format("long").replace("WHERE id", "WHERE id + 0")
        assert outcome(fast, text.format("fast"), values) == outcome(long, scanning, values), text
    assert outcome(fast, "COMMIT") == outcome(long, "COMMIT")
    assert outcome(long, "TABLE fast ORDER BY id") == outcome(fast, "TABLE long ORDER BY id")


@pytest.mark.parametrize("begin", ["BEGIN", "SELECT"])
def test_how_a_wait_for_a_row_ends(cluster: ClusterProcess, begin: str) -> None:
    table = f"awaited_{begin}"
    key = [far_row(cluster, table)]
    text = f"UPDATE {table} SET amount = amount + 1 WHERE id = %s RETURNING amount"
    holder, waiter = cluster.nodes[0].connect(), cluster.nodes[1].connect()
    waiting = "SELECT 1 FROM pg_locks WHERE NOT granted"
    assert outcome(waiter, text, key) == ("UPDATE 1", [(1,)])
    for change, end, expected in (
        (text, waiter.cancel, "57014"),
        (text, holder.commit, ("UPDATE 1", [(4,)])),
        (f"DELETE FROM {table} WHERE id = %s", holder.commit, ("UPDATE 0", [])),
    ):
        holder.execute("BEGIN")
        holder.execute(change, key)
        waiter.execute("SET lock_timeout = 20")
        waiter.execute(begin)
        assert outcome(waiter, text, key) == "55P03"
        waiter.commit()
        waiter.execute("SET lock_timeout = '30s'")
        waiter.execute(begin)
        wait_for(lambda: not query(cluster.nodes[0], waiting), 20, "end of the wait")
        with ThreadPoolExecutor(1) as pool:
            result = pool.submit(outcome, waiter, text, key)
            wait_for(lambda: query(cluster.nodes[0], waiting), 20, "wait")
            end()
            assert result.result() == expected
        waiter.commit()
        holder.commit()


def test_a_read_follows_definitions_and_can_be_cancelled(cluster: ClusterProcess) -> None:
    key = [far_row(cluster, "shown")]
    text, reader = "SELECT amount FROM shown WHERE id = %s", cluster.nodes[0].connect()
    for amount in (7, 8):
        query(cluster.nodes[1], f"ALTER TABLE shown DROP amount, ADD amount int DEFAULT {amount}")
        assert [outcome(reader, text, key) for _ in range(3)] == [("SELECT 1", [(amount,)])] * 3

    def is_cancelled() -> bool:
        reader.cancel()
        return result.done()

    with ThreadPoolExecutor(1) as pool:
        cluster.nodes[-1].signal(signal.SIGSTOP)
        try:
            result = pool.submit(outcome, reader, text, key)
            wait_for(is_cancelled, 20, "end of the read")
        finally:
            cluster.nodes[-1].signal(signal.SIGCONT)
    assert result.result() == "57014"
    assert outcome(reader, text, key) == ("SELECT 1", [(8,)])
