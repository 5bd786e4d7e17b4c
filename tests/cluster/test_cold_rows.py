"""Statements on cold rows disturb neither the leaders nor other sessions (ADR 0169)."""

import contextlib
import itertools
from random import Random

import psycopg
import pytest

from nodedb.kv.locks.held import BULK_KEYS
from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.cold_nodes import FLAGS, lose_pages, slow_reads

ROW_COUNT = 20_000
CHOSEN_ROWS = 4000
FAULTS_MAX = 100
TABLES = {"at_home": "home", "hashed": "hash"}
STATEMENTS = {
    "select": "SELECT id, pad FROM {} WHERE id = ANY(%s)",
    "scan": "SELECT sum(length(pad)) FROM {}",
    "update": "UPDATE {} SET n = n + 1 WHERE id = ANY(%s)",
    "delete": "DELETE FROM {} WHERE id = ANY(%s)",
}
LONG_VALUES = {
    "overflow": (1200, 6_000),
    "compressed": (400, 40_000),
    "wide": (80, 240_000),
    "pieces": (12, 1_200_000),
}
"""The number of values, and their length."""
CLIENTS = ("at the leader", "forwarded", "not forwarded")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("cold"), 3, *FLAGS) as cluster:
        wait_for(cluster.leads_everywhere, 60, "a leader on each node")
        connection = cluster.nodes[0].connect()
        connection.execute("CREATE TABLE small AS SELECT 0 AS n")
        for table, distribution in TABLES.items():
            connection.execute(
                f"CREATE TABLE {table} (id int PRIMARY KEY, n int, pad text)"
                f" WITH (distribution = '{distribution}')"
            )
            connection.execute(
                f"INSERT INTO {table} SELECT n, 0, repeat(md5(n::text), 24)"
                f" FROM generate_series(1, {ROW_COUNT}) n"
            )
        connection.execute("ANALYZE")
        yield cluster


def connect(cluster, table: str, client: str) -> psycopg.Connection:
    [(_, group_id, *_)] = query(cluster.nodes[0], f"SHOW ROUTING FOR TABLE {table} KEY (1)")
    node = leader = cluster.leader(group_id)
    if client != "at the leader":
        node = next(each for each in cluster.nodes if each is not leader)
    connection = node.connect()
    connection.execute("SET nodedb.columns = off")  # A columnar copy would spare the disk.
    if client == "not forwarded":
        connection.execute("SET nodedb.forwarding = off")
    return connection


def positions(cluster, column: str) -> list[list[tuple]]:
    text = f"SELECT group_id, {column} FROM [SHOW RAFT GROUPS] WHERE group_id > 0 ORDER BY 1"
    return [query(node, text) for node in cluster.nodes]


def await_followers(cluster) -> None:
    def are_level() -> bool:
        first, *others = positions(cluster, "last_applied")
        return others == [first, first]

    wait_for(are_level, 60, "equal replicas")


@contextlib.contextmanager
def undisturbed_on_cold_rows(cluster):
    """Require that a block reads from the disks, and that nobody else suffers from it."""
    await_followers(cluster)
    lose_pages(cluster.nodes)
    terms = positions(cluster, "term")
    with cluster.nodes[2].connect() as other, slow_reads(cluster.nodes) as reads:
        other.execute("BEGIN; UPDATE small SET n = n + 1")
        yield
        other.execute("UPDATE small SET n = n + 1; COMMIT")
        await_followers(cluster)
    assert positions(cluster, "term") == terms
    assert max(each.iteration_faults for each in reads) <= FAULTS_MAX
    assert sum(each.fetched_pages for each in reads) > CHOSEN_ROWS / 4


def scattered_ids(connection, table: str) -> list[int]:
    ids = [key for (key,) in connection.execute(f"SELECT id FROM {table} ORDER BY id")]
    return Random(len(ids)).sample(ids, CHOSEN_ROWS)


@pytest.mark.sample(3)
@pytest.mark.parametrize(
    ("name", "table", "client"),
    [
        case
        for case in itertools.product(STATEMENTS, TABLES, CLIENTS)
        if case[1:] != ("hashed", "forwarded")
    ],
)
def test_a_statement_on_cold_rows_disturbs_nobody(cluster, name, table, client):
    text = STATEMENTS[name].format(table)
    with connect(cluster, table, client) as connection:
        ids = None if name == "scan" else scattered_ids(connection, table)
        # A write ends what the nodes have cached of earlier scans.
        connection.execute(f"UPDATE {table} SET n = 0 WHERE id % 500 = 0")
        with undisturbed_on_cold_rows(cluster):
            count = connection.execute(text, ids and (ids,)).rowcount
    assert count == (CHOSEN_ROWS if ids else 1)


@pytest.mark.sample(1)
@pytest.mark.parametrize("table", TABLES)
def test_a_large_transaction_on_cold_rows_disturbs_nobody(cluster, table):
    with connect(cluster, table, "not forwarded") as connection:
        connection.execute(
            f"CREATE TABLE {table}_large (id int PRIMARY KEY, code int, pad text)"
            f" WITH (distribution = '{TABLES[table]}');"
            f" CREATE UNIQUE INDEX ON {table}_large (code)"
        )
        connection.execute(
            f"INSERT INTO {table}_large SELECT n, 2 * (n * 7919 % 60013), repeat(md5(n::text), 12)"
            f" FROM generate_series(1, {2 * BULK_KEYS}) n"
        )
        with undisturbed_on_cold_rows(cluster):
            text = f"UPDATE {table}_large SET code = code + 1"
            assert connection.execute(text).rowcount == 2 * BULK_KEYS


@pytest.mark.sample(1)
@pytest.mark.parametrize("kind", LONG_VALUES)
def test_cold_long_values_disturb_nobody(cluster, kind):
    (count, length), chance = LONG_VALUES[kind], Random(1)
    with cluster.nodes[0].connect() as connection:
        connection.execute(f"CREATE TABLE {kind} (id int PRIMARY KEY, n int, body text)")
        with connection.cursor().copy(f"COPY {kind} FROM STDIN") as copy:
            for key in range(count):
                copy.write_row((key, 0, chance.randbytes(length // 4).hex() * 2))
        connection.execute(f"ANALYZE {kind}")
    for client, text in (
        ("at the leader", f"SELECT md5(body) FROM {kind}"),
        ("not forwarded", f"SELECT md5(body) FROM {kind}"),
        ("at the leader", f"UPDATE {kind} SET body = body || 'x'"),
        ("at the leader", f"DELETE FROM {kind} RETURNING md5(body)"),
    ):
        with connect(cluster, kind, client) as connection, undisturbed_on_cold_rows(cluster):
            assert connection.execute(text).rowcount == count
