"""An orderly change of leaders costs clients nothing: no transaction, and no value of a sequence."""

import threading
from collections.abc import Iterator
from itertools import count

import psycopg
import pytest

from tests.lib.cluster_process import READY_SECONDS, ClusterProcess, query, wait_for
from tests.lib.servers import default_cluster


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    with default_cluster(tmp_path_factory.mktemp("hand_overs")) as started:
        yield started


def change_metadata_leader(cluster: ClusterProcess) -> None:
    leader = cluster.leader()
    node_id = cluster.node_ids()[cluster.nodes.index(leader)]
    query(leader, f"ALTER NODE {node_id} SET may_lead = off")
    wait_for(lambda: cluster.leader() is not leader, READY_SECONDS, "another leader")
    query(leader, f"ALTER NODE {node_id} SET may_lead = on")


def test_a_sequence_goes_on_without_a_gap(cluster: ClusterProcess) -> None:
    query(cluster.nodes[0], "CREATE SEQUENCE numbers")
    for expected, node in enumerate(cluster.nodes, 1):
        assert query(node, "SELECT nextval('numbers')") == [(expected,)]
        change_metadata_leader(cluster)
        assert query(node, "SELECT last_value FROM numbers") == [(expected,)]


def test_transactions_that_create_sequences_commit(cluster: ClusterProcess) -> None:
    """For a hashed table they write to the first data group, where they have no lock."""
    is_over, numbers, committed, errors = threading.Event(), count(), [], []

    def create(dsn: str) -> None:
        with psycopg.connect(dsn) as connection:
            while not is_over.is_set():
                number = next(numbers)
                name, clause = f"t{number}", "WITH (distribution = 'hash')" * (number % 2)
                try:
                    connection.execute(f"CREATE TABLE {name} (id serial PRIMARY KEY) {clause}")
                    connection.commit()
                    committed.append(name)
                except psycopg.Error as error:
                    errors.append(error)
                    connection.rollback()

    clients = [threading.Thread(target=create, args=(node.dsn(),)) for node in cluster.nodes]
    for client in clients:
        client.start()
    try:
        for _ in range(5):
            wanted = len(committed) + 3
            wait_for(lambda wanted=wanted: len(committed) > wanted, READY_SECONDS, "commits")
            change_metadata_leader(cluster)
    finally:
        is_over.set()
        for client in clients:
            client.join()
    assert errors == []
    counted = "SELECT count(*) FROM pg_tables WHERE schemaname = 'public'"
    assert query(cluster.nodes[0], counted) == [(len(committed),)]
