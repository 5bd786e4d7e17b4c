"""What an operator and a driver see of three nodes from any of them, whatever becomes of one."""

from __future__ import annotations

import contextlib
import threading
import time
from typing import TYPE_CHECKING, Any

import psycopg
import pytest
from psycopg import errors

from tests.lib.cluster_process import ClusterProcess, query, running_cluster, wait_for
from tests.lib.raw_client import RawClient, request_cancel
from tests.lib.raw_client import query as message_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lib.node_process import NodeProcess

SOON = 20.0


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    with running_cluster(tmp_path_factory.mktemp("cluster")) as cluster:
        query(cluster.nodes[0], "CREATE TABLE t (id int PRIMARY KEY, n int)")
        query(cluster.nodes[0], "INSERT INTO t SELECT g, 0 FROM generate_series(1, 100) g")
        yield cluster


def connect(node: NodeProcess, name: str) -> psycopg.Connection:
    """Connect under an application's name."""
    dsn = node.dsn(connect_timeout=5, application_name=name)
    return psycopg.connect(dsn, autocommit=True)


def activity(node: NodeProcess) -> dict[str, tuple[Any, ...]]:
    """Return (pid, state, wait event) by application name; each session may be there but once."""
    rows = query(
        node,
        "SELECT application_name, pid, state, wait_event FROM pg_stat_activity "
        "WHERE application_name LIKE 'act %'",
    )
    assert len({row[1] for row in rows}) == len(rows), rows
    return {row[0]: row[1:] for row in rows}


@contextlib.contextmanager
def running(connection: psycopg.Connection, text: str) -> Iterator[list[BaseException | None]]:
    """Run a statement beside the block; afterwards the list has its error, None for none."""
    outcome: list[BaseException | None] = []

    def run() -> None:
        try:
            connection.execute(text)
            outcome.append(None)
        except psycopg.Error as error:
            outcome.append(error)

    thread = threading.Thread(target=run)
    thread.start()
    yield outcome
    thread.join(SOON)
    assert outcome, f"{text} still runs"


def test_every_node_shows_the_sessions_of_all(cluster: ClusterProcess) -> None:
    with contextlib.ExitStack() as stack:
        clients = [
            stack.enter_context(connect(node, f"act {place}"))
            for place, node in enumerate(cluster.nodes)
        ]
        for place, client in enumerate(clients):
            client.execute("BEGIN")
            client.execute("UPDATE t SET n = n + 1 WHERE id = %s", (place,))
        expected = {
            f"act {place}": (client.info.backend_pid, "idle in transaction", "ClientRead")
            for place, client in enumerate(clients)
        }
        for node in cluster.nodes:
            assert activity(node) == expected
        counts = [
            query(node, "SELECT sum(numbackends) FROM pg_stat_database")[0][0]
            for node in cluster.nodes
        ]
        assert all(count >= 4 for count in counts), counts


@pytest.mark.parametrize("text", ["SELECT pg_sleep(60)", "SELECT pg_sleep(60) FROM t"])
def test_statements_and_sessions_end_from_any_node(cluster: ClusterProcess, text: str) -> None:
    """Whether their own node runs them or the leader."""
    first, second, third = cluster.nodes
    with connect(first, "act victim") as victim:
        process_id = victim.info.backend_pid

        def is_asleep() -> bool:
            return activity(third).get("act victim") == (process_id, "active", "PgSleep")

        with running(victim, text) as outcome:
            wait_for(is_asleep, SOON, "sleeping statement")
            assert query(second, "SELECT pg_cancel_backend(%s)", process_id) == [(True,)]
        assert isinstance(outcome[0], errors.QueryCanceled)
        with running(victim, text) as outcome:
            wait_for(is_asleep, SOON, "sleeping statement")
            ended = query(third, "SELECT pg_terminate_backend(%s, 10000)", process_id)
            assert ended == [(True,)]
            assert "act victim" not in activity(second)
        assert isinstance(outcome[0], errors.AdminShutdown)


def test_ordinary_role_cannot_terminate_a_superuser_on_another_node(
    cluster: ClusterProcess,
) -> None:
    first, second, _ = cluster.nodes
    query(first, "CREATE ROLE act_clerk LOGIN")
    known = "SELECT 1 FROM pg_roles WHERE rolname = 'act_clerk'"
    wait_for(lambda: query(second, known), SOON, "role at the second node")
    with connect(first, "act root") as root, second.connect(user="act_clerk") as clerk:
        with pytest.raises(errors.InsufficientPrivilege, match="must be a superuser to terminate"):
            clerk.execute("SELECT pg_terminate_backend(%s)", (root.info.backend_pid,))
        root.execute("SELECT 1")


def test_a_cancel_request_at_the_wrong_node(cluster: ClusterProcess) -> None:
    """As a load balancer in front of the cluster sends it."""
    first, second, _ = cluster.nodes
    client = RawClient(first.host, first.port)
    client.send(message_of("SELECT pg_sleep(60)"))
    text = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
    wait_for(lambda: query(second, text) == [(1,)], SOON, "sleeping statement")
    request_cancel(second.host, second.port, client.key)
    assert ("E", "57014") in client.read_to_ready()
    client.close()


def test_requests_are_counted_for_all_nodes(cluster: ClusterProcess) -> None:
    place = query(cluster.nodes[0], "SHOW ROUTING FOR TABLE t KEY (7)")[0][0]
    text = (
        "SELECT requests_total, qps, p99_latency_ms, keys, bytes "
        f"FROM [SHOW RANGES] WHERE vshard_id = {place}"
    )
    before = query(cluster.nodes[0], text)[0][0]
    for node in cluster.nodes:
        with connect(node, "act reader") as client:
            for _ in range(20):
                client.execute("SELECT n FROM t WHERE id = 7")
    for node in cluster.nodes:
        ((total, rate, latency, keys, size),) = query(node, text)
        assert total == before + 60
        assert rate > 0
        assert 0 < latency < 10_000
        assert keys >= 1
        assert size > 10


def test_statements_are_counted_and_forgotten_by_all_nodes(cluster: ClusterProcess) -> None:
    calls = "SELECT calls FROM pg_stat_statements WHERE query = 'SELECT $1 AS anywhere'"
    has_it = "SELECT 1 FROM pg_extension WHERE extname = 'pg_stat_statements'"
    query(cluster.nodes[0], "CREATE EXTENSION pg_stat_statements")
    for node in cluster.nodes:
        wait_for(lambda node=node: query(node, has_it), SOON, "the extension")
        query(node, "SELECT 1 AS anywhere")
    assert [query(node, calls) for node in cluster.nodes] == [[(3,)]] * 3
    query(cluster.nodes[1], "SELECT pg_stat_statements_reset()")
    assert query(cluster.nodes[2], calls) == []
    assert query(cluster.nodes[2], "SELECT dealloc FROM pg_stat_statements_info") == [(0,)]
    query(cluster.nodes[0], "DROP EXTENSION pg_stat_statements")


def test_a_killed_and_a_drained_node(cluster: ClusterProcess) -> None:
    """The others say what is true of it, at once; the last one left still answers."""
    leader = cluster.leader()
    looking, killed = (node for node in cluster.nodes if node is not leader)
    ids = dict(zip(cluster.nodes, cluster.node_ids(), strict=True))

    def seen() -> dict[str, Any]:
        nodes = {row[0]: row for row in query(looking, "SHOW NODES")}
        row = nodes[ids[killed]]
        peers = {row[0]: row for row in query(looking, "SHOW PEER HEALTH")}
        count = dict(query(looking, "SHOW CLUSTER"))["nodes_active"]
        return {"state": row[2], "liveness": row[4], "peer": peers[ids[killed]][6], "active": count}

    killed.kill()
    wait_for(lambda: seen()["active"] == "2", 3, "count without the killed node")
    found = seen()
    assert found["liveness"] in ("suspect", "dead")
    assert found["peer"]
    notices: list[str] = []
    with connect(looking, "act looking") as client:
        client.add_notice_handler(lambda notice: notices.append(notice.message_primary or ""))
        started = time.monotonic()
        assert client.execute("SELECT count(*) > 0 FROM pg_stat_activity").fetchone() == (True,)
        assert time.monotonic() - started < 3
    assert [f"node {ids[killed]} at " in notice for notice in notices] == [True]

    killed.start()
    whole = {"state": "active", "liveness": "alive", "peer": "", "active": "3"}
    wait_for(lambda: seen() == whole, SOON, "node like any other after its restart")

    with connect(killed, "act last") as last:
        last.execute("BEGIN")
        last.execute("SELECT 1")
        stopping = threading.Thread(target=killed.stop)
        stopping.start()
        wait_for(lambda: seen()["state"] == "draining", 3, "word of the drain")
        assert seen()["active"] == "2"
        last.execute("COMMIT")
    stopping.join(SOON)
    wait_for(lambda: seen()["liveness"] == "left", 5, "word of its end")
    assert seen()["state"] == "active", "it may come back"

    leader.kill()
    started = time.monotonic()
    assert "act looking" not in activity(looking)
    assert time.monotonic() - started < 5, "a minority answers"
