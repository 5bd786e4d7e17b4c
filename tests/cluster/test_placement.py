"""Four nodes that hold only their share: the rows are found, shown, sampled and saved from any."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Any

import psycopg
import pytest

from tests.e2e.test_backup import back_up, restore
from tests.lib.cluster_process import HELD, ClusterProcess, is_balanced, query, wait_for

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path


ROWS = 2000
TOTAL = "SELECT count(*), sum(id) FROM item"
WHOLE = [(ROWS, ROWS * (ROWS + 1) // 2)]


def spread(cluster: ClusterProcess, copies: int) -> None:
    query(cluster.nodes[0], f"ALTER CLUSTER SET replication_factor = {copies}")
    wait_for(lambda: is_balanced(cluster.running(), copies), 60, f"{copies} replicas of each group")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    flags = "--num-groups", "0", "--replication-factor", "1", "--set", "autovacuum_naptime=1"
    running = ClusterProcess(tmp_path_factory.mktemp("placement"), 4, *flags)
    try:
        first = running.start().nodes[0]
        spread(running, 1)
        query(first, "CREATE TABLE item (id serial PRIMARY KEY, n int DEFAULT 0)")
        query(first, f"INSERT INTO item (n) SELECT 0 FROM generate_series(1, {ROWS})")
        yield running
    finally:
        running.close()
        print(running.logs())


def test_every_node_finds_and_shows_the_groups_that_it_lacks(cluster: ClusterProcess) -> None:
    spread(cluster, 1)
    for node in cluster.nodes:
        assert query(node, TOTAL) == WHOLE
        lacking = query(
            node, "SELECT * FROM [SHOW RAFT GROUPS] WHERE role = 'none' AND vshards > 0"
        )
        assert len(lacking) == 3
        shown = dict(query(node, f"SHOW RAFT GROUP {lacking[0][0]}"))
        assert shown["leader_id"] == shown["members"] == str(lacking[0][2])
        plan = [line for (line,) in query(node, f"EXPLAIN ANALYZE {TOTAL}")]
        assert sum("Data Group" in line for line in plan) >= 4
    query(cluster.nodes[3], "VACUUM")


def test_statistics_are_of_rows_that_are_elsewhere_too(cluster: ClusterProcess) -> None:
    spread(cluster, 1)
    node = cluster.nodes[1]
    query(node, "CREATE TABLE visit (t int, n int, PRIMARY KEY (t, n)) WITH (distribute_by = 't')")
    query(node, "INSERT INTO visit SELECT 7, generate_series(1, 500)")
    known = "SELECT reltuples FROM pg_class WHERE relname = 'visit' AND reltuples > 0"
    assert wait_for(lambda: query(node, known), 30, "an automatic ANALYZE") == [(500,)]


def test_a_backup_and_a_restore_find_all_groups(cluster: ClusterProcess, tmp_path: Path) -> None:
    spread(cluster, 1)
    back_up(cluster.nodes[1], tmp_path / "saved")
    restore(cluster.nodes[3], tmp_path / "saved", "--database", "nodedb=copy")
    with cluster.nodes[2].connect(dbname="copy") as connection:
        assert connection.execute(TOTAL).fetchall() == WHOLE
        assert connection.execute("SELECT nextval('item_id_seq')").fetchall() > [(ROWS,)]


def test_replicas_come_go_and_come_again_and_no_block_fails(cluster: ClusterProcess) -> None:
    done = 0

    def work_until_spread(connection: psycopg.Connection[Any], copies: int) -> bool:
        nonlocal done
        with connection.transaction():
            connection.execute("UPDATE item SET n = n + 1 WHERE id <= 20")
            is_over = is_balanced(cluster.nodes, copies)
        done += 1
        return is_over

    with psycopg.connect(cluster.nodes[2].dsn(), autocommit=True) as connection:
        for copies in (3, 1, 3):
            connection.execute(f"ALTER CLUSTER SET replication_factor = {copies}")
            wait_for(lambda n=copies: work_until_spread(connection, n), 60, f"{copies} replicas")
    assert query(cluster.nodes[0], "SELECT sum(n) FROM item") == [(20 * done,)]


def test_leaders_follow_the_clients(cluster: ClusterProcess) -> None:
    spread(cluster, 3)
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(node.connect()) for node in cluster.nodes]

        def roles_after_load(busy: list[psycopg.Connection[Any]]) -> set[str]:
            for client in busy * 100:
                client.execute("SELECT n FROM item WHERE id = 1")
            return {role for _, role, _ in clients[1].execute(HELD)}

        wait_for(lambda: roles_after_load(clients[1:2]) == {"leader"}, 60, "leads at the busy node")
        wait_for(lambda: "follower" in roles_after_load(clients), 60, "leads elsewhere")


def test_too_few_machines_are_told_and_all_works(cluster: ClusterProcess) -> None:
    node = cluster.nodes[0]
    assert "warning" not in dict(query(node, "SHOW CLUSTER"))
    query(node, "ALTER CLUSTER SET replication_factor = 5")
    assert "add 1 more" in dict(query(node, "SHOW CLUSTER"))["warning"]
    assert query(node, TOTAL) == WHOLE


def test_a_stale_read_finds_the_last_replica_of_a_group(cluster: ClusterProcess) -> None:
    spread(cluster, 3)
    with psycopg.connect(cluster.nodes[0].dsn(), autocommit=True) as reader:
        reader.execute("SET nodedb.read_consistency = eventual")

        def is_stale() -> bool:
            return "as of" in str(reader.execute(f"EXPLAIN ANALYZE {TOTAL}").fetchall())

        def read() -> Any:
            with contextlib.suppress(psycopg.errors.CannotConnectNow):
                return reader.execute(TOTAL).fetchall()

        wait_for(is_stale, 20, "closed timestamps")
        for node in cluster.nodes[2:]:
            node.kill()
        try:
            assert wait_for(read, 30, "an answer of the minority") == WHOLE
        finally:
            cluster.start([2, 3])
    assert query(cluster.nodes[3], TOTAL) == WHOLE
