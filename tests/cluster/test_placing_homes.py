"""Homes move under writers, and the cluster gives each busy home a node of its own."""

from __future__ import annotations

import contextlib
import threading

import psycopg
import pytest

from tests.cluster.test_relocation import ACCOUNTS, TOTAL, Transfers, make_accounts
from tests.lib.cluster_process import query, running_cluster, wait_for

pytestmark = pytest.mark.distribution("auto")

SECONDS = 60
HOMES = "SELECT home, vshard_id, group_id, leaseholder, keys FROM [SHOW RANGES] WHERE home <> ''"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("placing_homes")) as running:
        query(running.nodes[0], "ALTER CLUSTER SET rebalance_interval = 0")
        query(running.nodes[0], "ALTER ROLE nodedb SET nodedb.distribution = home")
        yield running


def homes(cluster):
    """Return (vshard, group, leader, keys) by name."""
    return {row[0]: row[1:] for row in query(cluster.nodes[0], HOMES)}


def move(cluster, name, group_id):
    vshard = homes(cluster)[name][0]
    query(cluster.nodes[1], f"ALTER CLUSTER MOVE VSHARDS {vshard} TO GROUP {group_id}")


def await_move(cluster, name, group_id):
    wait_for(lambda: homes(cluster)[name][1] == group_id, SECONDS, f"move of {name}")


def test_a_busy_home_moves_with_tables_that_come_and_go(cluster):
    node = cluster.nodes[0]
    make_accounts(node)
    for name in ("emptied", "dropped", "held"):
        query(node, f"CREATE TABLE {name} AS SELECT generate_series(1, 3000) AS n")
    target = homes(cluster)["nodedb"][1] % 3 + 1
    with Transfers(cluster) as clients, cluster.nodes[2].connect() as holder:
        holder.execute("BEGIN")
        holder.execute("UPDATE held SET n = 0 WHERE n = 1")
        move(cluster, "nodedb", target)
        waiting = "SELECT 1 FROM [SHOW MIGRATIONS] WHERE last_error LIKE '%hold locks%'"
        wait_for(lambda: query(node, waiting), SECONDS, "copy that waits for the holder")
        query(node, "TRUNCATE emptied; INSERT INTO emptied VALUES (7)")
        query(node, "DROP TABLE dropped")
        query(node, "CREATE TABLE created AS SELECT generate_series(1, 50) AS n")
        holder.execute("COMMIT")
        await_move(cluster, "nodedb", target)
        done = clients.counts["moved"]
        wait_for(lambda: clients.counts["moved"] > done + 20, SECONDS, "transfers after the move")
        move(cluster, "nodedb", target % 3 + 1)
        await_move(cluster, "nodedb", target % 3 + 1)
    assert not clients.faults
    for each in cluster.nodes:
        assert query(each, "SELECT sum(balance), count(*) FROM account") == [(TOTAL, ACCOUNTS)]
        assert query(each, "SELECT count(*) FROM moved") == [(clients.counts["moved"],)]
        assert query(each, "SELECT min(n), count(*) FROM held") == [(0, 3000)]
        assert query(each, "TABLE emptied") == [(7,)]
        assert query(each, "SELECT count(*) FROM created") == [(50,)]
    plan = [line for (line,) in query(node, "EXPLAIN (VERBOSE) TABLE created")]
    assert plan[-1].startswith(f"Home nodedb: vshard=1024 group={target % 3 + 1} node=")


@contextlib.contextmanager
def readers(cluster, names):
    """Keep a client of each database busy at each node."""
    stop = threading.Event()

    def read(node, name):
        with psycopg.connect(node.dsn(dbname=name), autocommit=True) as connection:
            while not stop.wait(0.01):
                connection.execute("SELECT count(*) FROM t")

    threads = [
        threading.Thread(target=read, args=(node, name)) for node in cluster.nodes for name in names
    ]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        stop.set()
        for thread in threads:
            thread.join()


def test_each_node_comes_to_lead_one_busy_home(cluster):
    node, names = cluster.nodes[0], ("a", "b", "c")
    for name in names:
        query(node, f"CREATE DATABASE {name}")
        with psycopg.connect(node.dsn(dbname=name), autocommit=True) as connection:
            connection.execute("CREATE TABLE t AS SELECT generate_series(1, 10) AS n")
    assert {row[1] for row in homes(cluster).values()} == {1, 2, 3}, "new homes are spread"
    for name in names:
        move(cluster, name, 2)
    for name in names:
        await_move(cluster, name, 2)

    def is_spread():
        found = homes(cluster)
        return len({found[name][2] for name in names} - {0}) == 3

    with readers(cluster, names):
        query(node, "ALTER CLUSTER SET rebalance_interval = '2s'")
        wait_for(is_spread, SECONDS, "leader for each home")
        wait_for(lambda: not query(node, "SHOW MIGRATIONS"), SECONDS, "end of the moves")
        planned = query(cluster.nodes[2], "EXPLAIN REBALANCE")
    assert all(row[0] is None for row in planned), planned
    assert "no move of a home" in planned[-1][-1]
    reasons = query(node, "SELECT message FROM nodedb_internal.events WHERE kind = 'move planned'")
    assert any("group 2 has" in reason and "requests a second" in reason for (reason,) in reasons)
