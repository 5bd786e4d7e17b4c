"""A large commit on a default cluster lets other tables' clients pass, and outlives its leader."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import cycle

import psycopg
import pytest

from tests.lib.cluster_process import PATIENT, query, running_cluster, wait_for

pytestmark = [pytest.mark.distribution("auto"), pytest.mark.timeout(300)]

SECONDS = 120
ROWS = 100_000
CHUNKS_LEFT = "nodedb_commit_chunks_left"
LOAD = f"INSERT INTO big SELECT i, i % 9, 0 FROM generate_series(1, {ROWS}) i"
SUMMARY = "SELECT count(*), sum(n) FROM big"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    # Clients have to pass chunks that take real processor time. An election would fail the load.
    with running_cluster(tmp_path_factory.mktemp("large"), 3, *PATIENT) as started:
        query(started.nodes[0], "ALTER CLUSTER SET rebalance_interval = 0")
        yield started


def with_tables(distribution):
    """Run a test with tables of that distribution, and as a slow case with those of the other."""
    (other,) = {"home", "hash"} - {distribution}
    cases = [distribution, pytest.param(other, marks=pytest.mark.slow)]
    return pytest.mark.parametrize("tables", cases, indirect=True)


@pytest.fixture(autouse=True)
def tables(request, cluster):
    clause = f"WITH (distribution = '{request.param}')"
    query(
        cluster.nodes[0],
        f"""DROP TABLE IF EXISTS big, small;
        CREATE TABLE small (id int PRIMARY KEY, n int) {clause};
        CREATE TABLE big (id int PRIMARY KEY, parent int REFERENCES small, n int) {clause};
        INSERT INTO small SELECT i, 0 FROM generate_series(0, 8) i""",
    )
    wait_for(lambda: not any(n.metric(CHUNKS_LEFT) for n in cluster.nodes), SECONDS, "quiet nodes")
    yield
    for node in cluster.nodes:
        node.close_connections()


def is_applying(cluster):
    """Tell whether every replica is amid a commit, so that its leaders are too."""
    return all(node.metric(CHUNKS_LEFT) for node in cluster.nodes)


@with_tables("home")
def test_clients_of_the_parent_table_pass_a_load(cluster):
    others = [node.connect() for node in cluster.nodes]
    with ThreadPoolExecutor() as pool:
        load = pool.submit(query, cluster.nodes[0], LOAD)
        wait_for(lambda: is_applying(cluster) or load.done(), SECONDS, "decision")
        counted = pool.submit(query, cluster.nodes[1], SUMMARY)
        for number, other in enumerate(cycle(others), 1):
            other.execute("UPDATE small SET n = n + 1 WHERE id = %s", [number % 9])
            assert other.execute("SELECT sum(n) FROM small").fetchone() == (number,)
            if not is_applying(cluster):
                break
        assert number > 1, "the first of them has waited for the last chunk"
        assert counted.result() == [(ROWS, 0)]
        load.result()


@with_tables("hash")
def test_a_cancel_ends_the_commit_before_its_decision(cluster):
    first, writer = cluster.nodes[0], cluster.nodes[1].connect()
    writer.execute("BEGIN")
    writer.execute(LOAD)
    logged = first.metric("nodedb_log_flushed_bytes_total")
    with ThreadPoolExecutor() as pool:
        commit = pool.submit(writer.execute, "COMMIT")
        wait_for(
            lambda: first.metric("nodedb_log_flushed_bytes_total") > logged + 50_000,
            SECONDS,
            "first chunk",
        )
        writer.cancel()
        with pytest.raises(psycopg.errors.QueryCanceled):
            commit.result()
    assert query(first, SUMMARY) == [(0, None)]
    assert query(first, "INSERT INTO big VALUES (1, 1, 1) RETURNING id") == [(1,)]


@with_tables("home")
def test_a_decided_commit_outlives_a_leader(cluster):
    group = "SELECT coalesce(nullif(max(group_id), 0), 1) FROM nodedb_internal.table_distributions"
    victim = cluster.leader(query(cluster.nodes[0], group)[0][0])
    with ThreadPoolExecutor() as pool:
        load = pool.submit(query, victim, LOAD)
        wait_for(lambda: is_applying(cluster) or load.done(), SECONDS, "decision")
        victim.kill()
        with pytest.raises(psycopg.OperationalError):
            load.result()
    victim.start()

    def summaries():
        with suppress(psycopg.OperationalError):
            return [query(node, SUMMARY) for node in cluster.nodes]

    assert wait_for(summaries, SECONDS, "answer") == [[(ROWS, 0)]] * 3
