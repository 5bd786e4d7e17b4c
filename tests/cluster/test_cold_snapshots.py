"""Old snapshots and SERIALIZABLE commits fetch cold pages beside the loop (ADR 0169)."""

import psycopg
import pytest

from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.cold_nodes import FLAGS, lose_pages, slow_reads
from tests.lib.old_snapshots import IDS, READS, ROW_COUNT, assert_fetched, fill, replace_rows

TABLES = {"at_home": "home", "hashed": "hash"}
CLIENTS = {"leader": "at_home", "other": "at_home", "spread": "hashed"}
READ_SETS = {
    "range": "SELECT count(pad) FROM {}",
    "keys": f"SELECT pad FROM {{}} WHERE id = ANY('{{{{{str(IDS)[1:-1]}}}}}')",
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("cold"), 3, *FLAGS) as cluster:
        wait_for(cluster.leads_everywhere, 60, "a leader on each node")
        connection = cluster.nodes[0].connect()
        connection.execute("CREATE TABLE small AS SELECT 0 AS n")
        for table, distribution in TABLES.items():
            fill(connection, table, distribution)
        yield cluster


def connect(cluster, client: str) -> psycopg.Connection:
    [(_, group_id, *_)] = query(cluster.nodes[0], "SHOW ROUTING FOR TABLE at_home KEY (1)")
    leader = cluster.leader(group_id)
    node = next(each for each in cluster.nodes if (each is leader) == (client == "leader"))
    connection = node.connect()
    connection.execute("SET nodedb.columns = off; SET nodedb.forwarding = off")
    return connection


@pytest.fixture(scope="module")
def old(cluster):
    """By client, a transaction from before the rows were replaced."""
    readers = {client: connect(cluster, client) for client in CLIENTS}
    for reader in readers.values():
        reader.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE small")
    for table in TABLES:
        replace_rows(cluster.nodes[0].connect(), table)
    return readers


def make_cold(cluster) -> None:
    for node in cluster.nodes:
        query(node, "CHECKPOINT")
    lose_pages(cluster.nodes)


@pytest.mark.sample(6)
@pytest.mark.parametrize("client", CLIENTS)
@pytest.mark.parametrize("name", READS)
def test_replaced_versions_are_fetched(cluster, old, name, client):
    make_cold(cluster)
    with slow_reads(cluster.nodes) as reads:
        READS[name](old[client], CLIENTS[client])
    assert_fetched(reads)


def test_a_follower_fetches_for_a_read_in_the_past(cluster):
    with connect(cluster, "other") as connection:
        fill(connection, "past")
        [(moment,)] = connection.execute("SELECT (clock_timestamp() + '50 ms')::text")
        wait_for(lambda: query(cluster.nodes[0], "SELECT now() > %s", moment)[0][0], 10, "time")
        replace_rows(connection, "past")
        connection.execute(f"BEGIN AS OF SYSTEM TIME '{moment}'")
        for name in "scan", "keys", "index", "wide":
            make_cold(cluster)
            with slow_reads(cluster.nodes) as reads:
                READS[name](connection, "past")
            assert_fetched(reads)


def begin_serializable(cluster, client: str, text: str) -> psycopg.Connection:
    connection = connect(cluster, client)
    connection.execute("BEGIN ISOLATION LEVEL SERIALIZABLE")
    connection.execute(text.format(CLIENTS[client]))
    connection.execute("UPDATE small SET n = n + 1")
    return connection


@pytest.mark.sample(3)
@pytest.mark.parametrize("client", CLIENTS)
@pytest.mark.parametrize("name", READ_SETS)
def test_a_commit_fetches_what_it_has_read(cluster, name, client):
    with begin_serializable(cluster, client, READ_SETS[name]) as connection:
        make_cold(cluster)
        with slow_reads(cluster.nodes) as reads:
            assert connection.execute("COMMIT").statusmessage == "COMMIT"
    assert_fetched(reads)


def test_a_commit_finds_a_change_at_the_end_of_a_cold_range(cluster):
    with begin_serializable(cluster, "other", READ_SETS["range"]) as connection:
        query(cluster.nodes[0], f"INSERT INTO at_home VALUES ({ROW_COUNT + 1}, -1, 0, '')")
        make_cold(cluster)
        with slow_reads(cluster.nodes) as reads, pytest.raises(psycopg.errors.SerializationFailure):
            connection.execute("COMMIT")
    assert_fetched(reads)


def test_a_commit_outlasts_the_time_limit_of_a_request(cluster):
    with begin_serializable(cluster, "other", READ_SETS["keys"]) as connection:
        make_cold(cluster)
        with slow_reads(cluster.nodes, fetch_ms=500) as reads:
            assert connection.execute("COMMIT").statusmessage == "COMMIT"
    assert_fetched(reads)
