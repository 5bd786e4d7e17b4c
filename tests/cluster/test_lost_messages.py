"""What follows a commit or a rollback is late or lost, and clients are not misled by it."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest
from psycopg import errors

from tests.cluster.test_global_locks import SECONDS, Client, silent
from tests.lib.cluster_process import ClusterProcess, http, query, running_cluster, wait_for
from tests.lib.node_process import running

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

ROWS = "CREATE TABLE {0} (id int PRIMARY KEY); INSERT INTO {0} SELECT generate_series(1, 30)"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    flags = "--num-groups", "3", "--fault-injection", "--gc-ttl-seconds", "1"
    with running_cluster(tmp_path_factory.mktemp("lost"), 3, *flags) as cluster:
        wait_for(cluster.leads_everywhere, SECONDS, "leader on each node")
        yield cluster
        assert "Traceback" not in cluster.logs()


@pytest.fixture
def clients(cluster: ClusterProcess) -> Iterator[list[Client]]:
    """One at each node, the metadata leader's last."""
    leader = cluster.leader()
    yield [Client(node) for node in sorted(cluster.nodes, key=lambda node: node is leader)]
    for node in cluster.nodes:
        node.close_connections()
        http(node, "/debug/fault", {})


def delay(cluster: ClusterProcess, sender: Client, receiver: Client, seconds: float) -> None:
    peer = cluster.rpc[cluster.nodes.index(receiver.node)]
    link = {"peer": peer, "direction": "out", "seconds": seconds}
    assert http(sender.node, "/debug/fault", {"delay": [link]})[0] == 200


def test_a_move_is_known_everywhere_when_it_is_ordered(
    cluster: ClusterProcess, clients: list[Client]
) -> None:
    a, b, leader = clients
    first = query(a.node, "SHOW RANGES")[0][1]
    delay(cluster, leader, b, 0.3)
    for target in (first % 3 + 1, first):
        a(f"ALTER CLUSTER MOVE VSHARDS 0 TO GROUP {target}")
        wait_for(lambda: not b("SELECT count(*) FROM [SHOW MIGRATIONS]"), SECONDS, "the move")
        assert query(b.node, "SHOW RANGES")[0][1] == target


def test_row_locks_are_released_before_a_rollback_is_answered(
    cluster: ClusterProcess, clients: list[Client]
) -> None:
    a, b, c = clients
    a(ROWS.format("freed"))
    delay(cluster, a, b, 0.2)
    for ending in ("ROLLBACK", "ROLLBACK", "ROLLBACK TO s", None):
        a("BEGIN; SAVEPOINT s; SELECT FROM freed FOR UPDATE")
        if ending is None:
            with pytest.raises(errors.DivisionByZero):
                a("SELECT 1 / 0")
        else:
            a(ending)
        assert c("SELECT count(*) FROM (SELECT FROM freed FOR UPDATE SKIP LOCKED) f") == 30
        a("ROLLBACK")


def test_a_statement_that_needs_many_ids_runs_once(clients: list[Client]) -> None:
    a = clients[0]
    a("CREATE SEQUENCE drawn")
    a(
        "CREATE FUNCTION draw() RETURNS int LANGUAGE plpgsql"
        " AS $$ BEGIN RETURN nextval('drawn'); END $$"
    )
    a("CREATE DOMAIN counted AS int CHECK (draw() > 0)")
    a("CREATE TYPE pair AS (a int)")
    a("".join(f"CREATE TABLE wide{n} OF pair; INSERT INTO wide{n} VALUES (1);" for n in range(40)))
    a("ALTER TYPE pair ALTER ATTRIBUTE a TYPE counted CASCADE")
    assert a("SELECT last_value FROM drawn") == 40


def test_a_row_with_another_key_is_not_skipped_after_a_move(clients: list[Client]) -> None:
    a, b, _ = clients
    a(ROWS.format("renamed") + "; SELECT pg_advisory_lock(1)")
    b("BEGIN")
    deleting = b.waits_in("DELETE FROM renamed WHERE (SELECT pg_advisory_lock(1)::text) = ''")
    a("UPDATE renamed SET id = -id")
    a("ALTER CLUSTER MOVE VSHARDS 0-1023 TO GROUP 1")
    wait_for(lambda: a("SELECT max(group_id) FROM [SHOW ROUTING]") == 1, SECONDS, "the move")
    a("SELECT pg_advisory_unlock(1)")
    deleting.result()
    b("COMMIT")
    assert a("SELECT count(*) FROM renamed") == 0


def test_a_process_dies_just_after_its_commit(
    cluster: ClusterProcess, clients: list[Client]
) -> None:
    """Its listeners hear the commit, and the storage that it has dropped goes."""
    a, b, c = clients
    stored = "SELECT sum(keys) FROM [SHOW RANGES]"
    c(ROWS.format("kept") + "; CREATE INDEX ON kept ((-id)); LISTEN other")
    c("CREATE TABLE dropped AS SELECT generate_series(1, 5000)")
    wait_for(lambda: c(stored) >= 5000, SECONDS, "the rows")
    listener = b.node.connect()
    listener.execute("LISTEN news")
    a("BEGIN; DROP TABLE dropped; NOTIFY news")
    delay(cluster, a, c, 0.5)
    a.begins("COMMIT")
    wait_for(lambda: not c("SELECT 1 FROM pg_class WHERE relname = 'dropped'"), SECONDS, "commit")
    a.node.kill()
    a.node.start()
    assert [each.channel for each in listener.notifies(timeout=SECONDS, stop_after=1)] == ["news"]
    wait_for(lambda: c(stored) < 1000, 2 * SECONDS, "the storage's end")
    assert c("SELECT count(*) FROM kept") == c("SELECT id FROM kept WHERE -id = -30") == 30


def test_with_one_replica_a_silent_leader_takes_only_its_rows_along(tmp_path: Path) -> None:
    cluster = ClusterProcess(tmp_path, 3, "--num-groups", "0", "--replication-factor", "1")
    voters = "SELECT min(members) FROM [SHOW RAFT GROUPS] WHERE group_id <= 1"
    try:
        first = cluster.start().nodes[0]
        query(first, ROWS.format("single"))
        for node in cluster.nodes:
            wait_for(lambda node=node: query(node, voters) == [(3,)], SECONDS, "three voters")
        leader = cluster.leader()
        other = Client(next(node for node in cluster.nodes if node is not leader))
        with silent(leader):
            other("CREATE SEQUENCE goes_on")
            assert other("SELECT nextval('goes_on')") == 1
            with pytest.raises(errors.CannotConnectNow):
                other("SELECT count(*) FROM single")
    finally:
        cluster.close()


def test_a_table_that_never_was_committed_leaves_nothing_to_the_next(tmp_path: Path) -> None:
    with running(tmp_path / "store") as node:
        query(node, ROWS.format("brief") + "; DROP TABLE brief")
    with running(tmp_path / "store") as node:
        query(node, "CREATE TABLE next (id int PRIMARY KEY); INSERT INTO next VALUES (0)")
        query(node, "VACUUM")
        assert query(node, "SELECT id FROM next") == [(0,)]
