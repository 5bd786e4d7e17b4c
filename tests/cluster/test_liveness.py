"""Every process coordinates its own sessions, which outlast leaders but not a fence."""

from __future__ import annotations

import signal
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.lib.cluster_process import ClusterProcess, http, query, running_cluster, wait_for

if TYPE_CHECKING:
    from collections.abc import Iterator

SECONDS = 40


@pytest.fixture(scope="module")
def shared(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    flags = "--num-groups", "2", "--fault-injection", "--set", "nodedb.distribution=hash"
    with running_cluster(tmp_path_factory.mktemp("lives"), 3, *flags) as cluster:
        yield cluster


@pytest.fixture
def cluster(shared: ClusterProcess) -> Iterator[ClusterProcess]:
    yield shared
    for node in shared.nodes:
        node.close_connections()


def test_table_statistics_sum_the_writes_and_analyzes_of_all_nodes(cluster: ClusterProcess) -> None:
    query(cluster.nodes[0], "CREATE TABLE counted (a int)")
    for node in cluster.nodes:
        query(node, "INSERT INTO counted VALUES (1), (2)")
        query(node, "ANALYZE counted")
    text = "SELECT n_tup_ins, analyze_count FROM pg_stat_user_tables WHERE relname = 'counted'"
    wait_for(lambda: all(query(n, text) == [(6, 3)] for n in cluster.nodes), SECONDS, "the sums")


def test_a_schedule_runs_once_while_leaders_hand_over(cluster: ClusterProcess) -> None:
    """The leaders keep their epochs, and so the transactions of their runs go on."""
    run = cluster.nodes[0].connect().execute
    run("CREATE TABLE ticks (at timestamptz)")
    run(
        "CREATE SCHEDULE tick CRON '1 second' AS $$ INSERT INTO ticks"
        " VALUES (current_setting('cron.scheduled_at')::timestamptz); SELECT pg_sleep(0.6) $$"
    )

    def ticks() -> list[object]:
        return [at for (at,) in run("SELECT at FROM ticks")]

    for node_id in cluster.node_ids():
        wait_for(
            lambda: any(row[5] == "running" for row in run("SHOW SCHEDULE HISTORY tick")),
            SECONDS,
            "a run",
        )
        transfer = {"transfer": [{"group": 1, "target": node_id}]}
        assert http(cluster.leader(), "/debug/fault", transfer)[0] == 200
        before = len(ticks())
        wait_for(lambda before=before: len(ticks()) > before, SECONDS, "a run's row")
    run("DROP SCHEDULE tick")
    found = ticks()
    assert len(set(found)) == len(found)


def test_sessions_outlast_the_leader(cluster: ClusterProcess) -> None:
    leader = cluster.leader()
    run = next(node for node in cluster.nodes if node is not leader).connect().execute
    run("CREATE TEMP TABLE own AS SELECT 1 AS a; LISTEN news; SELECT pg_advisory_lock(1)")
    run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT * FROM own")
    assert leader.stop() == 0
    leader.start()
    assert run("SELECT * FROM own").fetchall() == [(1,)]
    run("COMMIT")
    assert query(leader, "SELECT pg_try_advisory_lock(1)") == [(False,)]


def test_a_fenced_process_returns_without_what_it_held(cluster: ClusterProcess) -> None:
    leader = cluster.leader()
    silent = next(node for node in cluster.nodes if node is not leader)
    plain, begun, writer, listener = (silent.connect() for _ in range(4))
    plain.execute("CREATE TABLE barred (a int)")
    begun.execute("BEGIN; SELECT 1")
    writer.execute("BEGIN; INSERT INTO barred VALUES (1)")
    listener.execute("LISTEN news")
    silent.signal(signal.SIGSTOP)
    try:
        query(leader, "ALTER TABLE barred ADD b int; INSERT INTO barred VALUES (2, 2)")
    finally:
        silent.signal(signal.SIGCONT)
    with pytest.raises(psycopg.errors.SerializationFailure):
        writer.execute("COMMIT")
    for connection in (plain, begun, writer):
        assert connection.execute("SELECT * FROM barred").fetchall() == [(2, 2)]
    with pytest.raises(psycopg.errors.AdminShutdown):
        listener.execute("SELECT 1")
