"""Three nodes with slow reads do their background work on cold rows, and nobody notices."""

import contextlib
import threading

import pytest

from tests.lib.archived import url_of
from tests.lib.cluster_process import RECOVERY_SECONDS, query, running_cluster, wait_for
from tests.lib.cold_nodes import (
    FLAGS,
    PAGE_BYTES,
    ROW_COUNT,
    SCHEMA,
    make_cold,
    scattered,
    slow_reads,
)
from tests.lib.node_process import run_to_end

FAULTS_MAX = 100
TTL_SECONDS = 10
TABLE_PAGES = ROW_COUNT * 512 // PAGE_BYTES
CHANGED = scattered(4000)
TERMS = "SELECT group_id, term FROM [SHOW RAFT GROUPS] ORDER BY 1"


@pytest.fixture(scope="module")
def filled(tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("cold"), 3, *FLAGS) as cluster:
        for statement in (*SCHEMA, "CREATE TABLE small AS SELECT 0 AS n"):
            query(cluster.nodes[0], statement)
        yield cluster


def restart_cold(cluster, ttl_seconds: int = 3600) -> None:
    for node in cluster.nodes:
        make_cold(node)
        node.flags[node.flags.index("--gc-ttl-seconds") + 1] = str(ttl_seconds)
    cluster.start()
    wait_for(cluster.is_whole, RECOVERY_SECONDS, "voter on every node")
    wait_for(cluster.leads_everywhere, RECOVERY_SECONDS, "even leads")  # Hand-overs raise terms.


@contextlib.contextmanager
def unnoticed(cluster):
    """Require of a block: no election, no error of a writer beside it, and a loop that goes on."""
    connection, is_over, errors = cluster.nodes[-1].connect(), threading.Event(), []
    connection.execute("UPDATE small SET n = 0")

    def write() -> None:
        try:
            while not is_over.wait(0.05):
                connection.execute("UPDATE small SET n = n + 1")
        except Exception as error:  # noqa: BLE001  any fails the test
            errors.append(error)

    terms, writer = query(cluster.nodes[0], TERMS), threading.Thread(target=write)
    with slow_reads(cluster.nodes) as reads:
        writer.start()
        try:
            yield reads
        finally:
            is_over.set()
            writer.join()
    assert not errors
    assert query(cluster.nodes[0], TERMS) == terms
    assert max(each.iteration_faults for each in reads) <= FAULTS_MAX
    assert sum(each.faults for each in reads) <= FAULTS_MAX + sum(map(fetched, cluster.nodes)) / 5


def fetched(node) -> float:
    return node.metric("nodedb_disk_read_bytes_total") / PAGE_BYTES


def versions(cluster) -> list[float]:
    return [node.metric("nodedb_group_versions") for node in cluster.nodes]


def test_analyze(filled):
    restart_cold(filled)
    with unnoticed(filled) as reads:
        query(filled.nodes[0], "ANALYZE large")
    assert TABLE_PAGES / 10 < sum(each.fetched_pages for each in reads) < 1.5 * TABLE_PAGES


def test_a_backup(filled, tmp_path):
    restart_cold(filled)
    with unnoticed(filled) as reads:
        done = run_to_end(["backup", str(tmp_path / "backup"), "--url", url_of(filled.nodes[0])])
        assert done.returncode == 0, done.stderr
    assert TABLE_PAGES / 10 < sum(each.fetched_pages for each in reads) < 1.5 * TABLE_PAGES


def test_collection_after_scattered_updates_and_after_a_drop(filled):
    query(filled.nodes[0], "UPDATE large SET n = n + 1 WHERE id = ANY(%s)", CHANGED)
    live_count = 3 * ROW_COUNT + len(CHANGED) / 2
    wait_for(lambda: min(versions(filled)) > live_count, RECOVERY_SECONDS, "applied update")
    restart_cold(filled, TTL_SECONDS)
    with unnoticed(filled):
        wait_for(lambda: max(versions(filled)) < live_count, 120, "end of collection")
        assert min(map(fetched, filled.nodes)) > len(CHANGED) / 10
        query(filled.nodes[0], "DROP TABLE children, large")
        wait_for(lambda: max(versions(filled)) < ROW_COUNT, 120, "removal of the table")
    assert max(map(fetched, filled.nodes)) < 2 * TABLE_PAGES
