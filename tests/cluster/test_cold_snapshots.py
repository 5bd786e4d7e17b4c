"""Old snapshots and SERIALIZABLE commits fetch cold pages beside the loop (ADR 0169)."""

import functools
from typing import NamedTuple

import psycopg
import pytest

from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.cold_nodes import FLAGS, lose_pages, slow_reads
from tests.lib.old_snapshots import IDS, READS, ROW_COUNT, assert_fetched, fill, replace_rows

TABLES = {"at_home": "home", "hashed": "hash"}
CLIENTS = {"leader": "at_home", "other": "at_home", "spread": "hashed"}
EACH_CLIENT = pytest.mark.parametrize(
    "client", ["leader", "other", pytest.param("spread", marks=pytest.mark.slow)]
)
READ_SETS = {
    "range": "SELECT count(pad) FROM {}",
    "keys": f"SELECT pad FROM {{}} WHERE id = ANY('{{{{{str(IDS)[1:-1]}}}}}')",
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("cold"), 3, *FLAGS) as cluster:
        wait_for(cluster.leads_everywhere, 60, "a leader on each node")
        query(cluster.nodes[0], "CREATE TABLE small AS SELECT 0 AS n")
        yield cluster


def connect(cluster, client: str) -> psycopg.Connection:
    home = "SELECT group_id FROM nodedb_internal.table_distributions WHERE table_name = 'small'"
    [(group_id,)] = query(cluster.nodes[0], home)
    leader = cluster.leader(group_id)
    node = next(each for each in cluster.nodes if (each is leader) == (client == "leader"))
    connection = node.connect()
    connection.execute("SET nodedb.columns = off; SET nodedb.forwarding = off")
    return connection


class Past(NamedTuple):
    """A time from before a table's rows were replaced, and by client a transaction from then."""

    moment: str
    readers: dict[str, psycopg.Connection]


@pytest.fixture(scope="module")
def past_of(cluster):
    """Return what fills a table and replaces its rows, when a test first needs that table."""

    @functools.cache
    def make(table: str) -> Past:
        connection = cluster.nodes[0].connect()
        fill(connection, table, TABLES[table])
        readers = {each: connect(cluster, each) for each in CLIENTS if CLIENTS[each] == table}
        for reader in readers.values():
            reader.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE small")
        [(moment,)] = connection.execute("SELECT (clock_timestamp() + '50 ms')::text")
        wait_for(lambda: query(cluster.nodes[0], "SELECT now() > %s", moment)[0][0], 10, "time")
        replace_rows(connection, table)
        return Past(moment, readers)

    return make


def make_cold(cluster) -> None:
    for node in cluster.nodes:
        query(node, "CHECKPOINT")
    lose_pages(cluster.nodes)


@pytest.mark.sample(3)
@EACH_CLIENT
@pytest.mark.parametrize("name", READS)
def test_replaced_versions_are_fetched(cluster, past_of, name, client):
    reader = past_of(CLIENTS[client]).readers[client]
    make_cold(cluster)
    with slow_reads(cluster.nodes) as reads:
        READS[name](reader, CLIENTS[client])
    assert_fetched(reads)


def test_a_follower_fetches_for_a_read_in_the_past(cluster, past_of):
    moment = past_of("at_home").moment
    with connect(cluster, "other") as connection:
        connection.execute(f"BEGIN AS OF SYSTEM TIME '{moment}'")
        for name in "scan", "keys", "index", "wide":
            make_cold(cluster)
            with slow_reads(cluster.nodes) as reads:
                READS[name](connection, "at_home")
            assert_fetched(reads)


def begin_serializable(cluster, past_of, client: str, text: str) -> psycopg.Connection:
    past_of(CLIENTS[client])
    connection = connect(cluster, client)
    connection.execute("BEGIN ISOLATION LEVEL SERIALIZABLE")
    connection.execute(text.format(CLIENTS[client]))
    connection.execute("UPDATE small SET n = n + 1")
    return connection


@pytest.mark.sample(1)
@EACH_CLIENT
@pytest.mark.parametrize("name", READ_SETS)
def test_a_commit_fetches_what_it_has_read(cluster, past_of, name, client):
    with begin_serializable(cluster, past_of, client, READ_SETS[name]) as connection:
        make_cold(cluster)
        with slow_reads(cluster.nodes) as reads:
            assert connection.execute("COMMIT").statusmessage == "COMMIT"
    assert_fetched(reads)


def test_a_commit_finds_a_change_at_the_end_of_a_cold_range(cluster, past_of):
    with begin_serializable(cluster, past_of, "other", READ_SETS["range"]) as connection:
        query(cluster.nodes[0], f"INSERT INTO at_home VALUES ({ROW_COUNT + 1}, -1, 0, '')")
        make_cold(cluster)
        with slow_reads(cluster.nodes) as reads, pytest.raises(psycopg.errors.SerializationFailure):
            connection.execute("COMMIT")
    assert_fetched(reads)


def test_a_commit_outlasts_the_time_limit_of_a_request(cluster, past_of):
    with begin_serializable(cluster, past_of, "other", READ_SETS["keys"]) as connection:
        make_cold(cluster)
        with slow_reads(cluster.nodes, fetch_ms=500) as reads:
            assert connection.execute("COMMIT").statusmessage == "COMMIT"
    assert_fetched(reads)
