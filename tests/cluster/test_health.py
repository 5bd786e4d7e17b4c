"""Any node shows the whole cluster, and most of it when the cluster is not whole."""

from __future__ import annotations

import os
import shutil
import signal
from typing import TYPE_CHECKING

import pytest

from nodedb.storage.files.free_space import TAIL_BYTES_MAX
from sql.release import RELEASE
from tests.fault.test_full_disk import MIB
from tests.lib.cluster_process import (
    ClusterProcess,
    http,
    query,
    running_cluster,
    wait_sparingly,
    wait_until_closed,
)
from tests.lib.releases import RELEASES
from tests.lib.small_disk import small_disk
from tests.lib.watching import SECONDS, alerted, events, fresh_table, metric, shown, waiting

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.lib.node_process import NodeProcess


@pytest.fixture(scope="module", params=["1", pytest.param("3", marks=pytest.mark.slow)])
def cluster(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[ClusterProcess]:
    """With one data group its leader runs the others' statements; with three each runs its own."""
    flags = "--num-groups", request.param, "--fault-injection"
    with running_cluster(tmp_path_factory.mktemp("health"), 3, *flags) as found:
        yield found


def followers(cluster: ClusterProcess) -> list[NodeProcess]:
    leader = cluster.leader()
    return [node for node in cluster.nodes if node is not leader]


def id_of(node: NodeProcess) -> int:
    return int(dict(query(node, "SHOW CLUSTER"))["node_id"])


def test_each_node_shows_all(cluster: ClusterProcess) -> None:
    query(cluster.nodes[1], "ALTER CLUSTER SET rebalance_interval = '1h'")
    stores = dict(zip(cluster.node_ids(), (str(node.store) for node in cluster.nodes), strict=True))
    for node in cluster.nodes:
        rows = shown(node, "SHOW NODE HEALTH")
        assert {row["node_id"]: row["store"] for row in rows} == stores
        for row in rows:
            assert abs(row["clock_offset_ms"]) <= row["clock_uncertainty_ms"] + 1
        assert events(node, "setting changed") == ["rebalance_interval was set to 1h"]
        assert sorted(events(node, "node joined")) == ["node 2 has joined", "node 3 has joined"]


@pytest.mark.parametrize("cluster", ["1"], indirect=True)
def test_health_queries_do_not_wake_quiescent_groups(cluster: ClusterProcess) -> None:
    node = cluster.nodes[0]
    groups = "SELECT term, last_index, quiescent FROM [SHOW RAFT GROUPS]"
    samples = "SHOW NODE HISTORY FOR '1 hour' STEP '10 s'"
    connection = node.connect()
    fell_asleep: tuple[object, int] = (None, 0)

    def sleeps_on() -> bool:
        """Tell whether all have sampled since. On a busy machine a suspicion wakes groups."""
        nonlocal fell_asleep
        for what in ("NODE HEALTH", "ALERTS", "EVENTS", "LOCK WAITS"):
            connection.execute(f"SHOW {what}")
        count = connection.execute(samples).rowcount
        state = connection.execute(groups).fetchall()
        if state != fell_asleep[0] or not all(row[2] for row in state):
            fell_asleep = state, count
        return count >= fell_asleep[1] + 3

    wait_sparingly(sleeps_on, SECONDS, "time asleep")


@pytest.mark.parametrize(
    ("holding", "wanting", "locktype", "relation"),
    [
        ("UPDATE t SET v = 2", "UPDATE t SET v = 3", "transactionid", "t"),
        ("LOCK t", "DELETE FROM t", "relation", "t"),
        ("SELECT pg_advisory_xact_lock(1)", "SELECT pg_advisory_xact_lock(1)", "advisory", None),
    ],
)
def test_a_blocker_is_shown_and_ended_at_a_third_node(
    cluster: ClusterProcess, holding: str, wanting: str, locktype: str, relation: str | None
) -> None:
    first, second = followers(cluster)
    fresh_table(first)
    with first.connect(application_name="night job") as holder, second.connect() as waiter:
        holder.execute("BEGIN")
        holder.execute(holding)
        with waiting(first, waiter, wanting):
            for node in cluster.nodes:
                (row,) = shown(node, "SHOW LOCK WAITS")
                assert (row["locktype"], row["relation"]) == (locktype, relation)
                assert (row["waiter_node_id"], row["waiter_query"]) == (id_of(second), wanting)
                assert (row["blocker_node_id"], row["blocker_query"]) == (id_of(first), holding)
                assert (row["blocker_user"], row["blocker_application"]) == ("nodedb", "night job")
                assert row["wait_seconds"] > 0
            assert sum(metric(node, "nodedb_lock_waits") for node in cluster.nodes) == 1
            query(cluster.leader(), f"SELECT pg_terminate_backend({row['blocker_pid']})")
            holder.close()
    assert shown(second, "SHOW LOCK WAITS") == []


@pytest.mark.parametrize("has_extension", [False, True])
def test_a_forwarded_statement_is_counted_once(
    cluster: ClusterProcess, has_extension: bool
) -> None:
    gateway = followers(cluster)[0]
    fresh_table(gateway)
    if has_extension:
        query(gateway, "CREATE EXTENSION pg_stat_statements")
    texts = [f"UPDATE t SET v = v + id RETURNING v AS {way}" for way in ("plain", "bound", "named")]
    before = sum(metric(node, "nodedb_statements_total") for node in cluster.nodes)
    with gateway.connect() as connection:
        for _ in range(4):
            connection.execute("BEGIN")
            connection.execute(texts[0], prepare=False)
            connection.execute(texts[1], prepare=False, binary=True)
            connection.execute(texts[2], prepare=True)
            connection.execute("COMMIT", prepare=False)
    after = sum(metric(node, "nodedb_statements_total") for node in cluster.nodes)
    assert after - before == 4 * 5
    counted = "SELECT query, calls, rows FROM {} WHERE query LIKE 'UPDATE t SET v = v + id%'"
    expected = sorted((text, 4, 4) for text in texts)
    own = counted.format("pg_catalog.pg_stat_statements")
    assert sorted(row for node in cluster.nodes for row in query(node, own)) == expected
    summed = counted.format("nodedb_internal.statements")
    for node in cluster.nodes:
        assert sorted(query(node, summed)) == expected
    if has_extension:
        assert sorted(query(gateway, counted.format("pg_stat_statements"))) == expected
        query(gateway, "SELECT pg_stat_statements_reset()")
        assert query(gateway, summed) == []


@pytest.mark.parametrize("cluster", ["1"], indirect=True)
def test_health_reports_follow_a_leader_through_death_and_restart(cluster: ClusterProcess) -> None:
    leader, witness = cluster.leader(), followers(cluster)[0]
    node_id, changes = id_of(leader), len(events(witness, "leader changed"))
    lag = f"SELECT replication_lag_entries FROM [SHOW NODE HEALTH] WHERE node_id = {node_id}"
    leader.kill()
    dead = wait_sparingly(lambda: events(witness, "node dead"), SECONDS, "its death")
    assert dead == [f"node {node_id} does not answer and is taken for dead"]
    wait_sparingly(lambda: len(events(witness, "leader changed")) > changes, SECONDS, "a leader")
    fresh_table(witness)
    assert query(witness, lag)[0][0] > 0
    leader.start()
    wait_sparingly(lambda: events(leader, "node back"), SECONDS, "its return")
    wait_sparingly(lambda: query(witness, lag) == [(0,)], SECONDS, "its catching up")
    assert events(leader, "node dead") == dead
    assert alerted(witness, "NodedbNodeDown") == []
    sampled = "SELECT count(DISTINCT node_id) FROM [SHOW NODE HISTORY]"
    wait_sparingly(lambda: query(witness, sampled) == [(3,)], SECONDS, "samples of all")


def test_a_wrong_clock_is_named_by_all(cluster: ClusterProcess) -> None:
    wrong = followers(cluster)[0]
    assert http(wrong, "/debug/fault", {"clock_offset_ms": -60_000})[0] == 200
    try:
        for node in cluster.nodes:
            assert alerted(node, "NodedbClockOffset") == [id_of(wrong)]
    finally:
        http(wrong, "/debug/fault", {})
    assert alerted(wrong, "NodedbClockOffset") == []


def test_without_a_quorum_a_node_still_shows_and_reads(cluster: ClusterProcess) -> None:
    last, silent = followers(cluster)
    other = cluster.leader()
    fresh_table(last)
    gone = sorted((id_of(silent), id_of(other)))
    assert query(last, "SELECT v FROM t") == [(1,)]
    wait_until_closed(cluster, last)
    for node in (silent, other):
        node.signal(signal.SIGSTOP)
    try:
        assert alerted(last, "NodedbNodeDown") == gone
        wait_sparingly(lambda: alerted(last, "NodedbNoQuorum"), SECONDS, "the lack of a quorum")
        rows = {row["node_id"]: row for row in shown(last, "SHOW NODE HEALTH")}
        assert [(rows[n]["answers"], rows[n]["memory_bytes"]) for n in gone] == [(False, None)] * 2
        assert "no leader within reach" in rows[id_of(last)]["reasons"]
        assert not any(row["ready"] for row in rows.values())
        reader = last.connect(options="-c nodedb.read_consistency=eventual")
        warnings: list[str] = []
        reader.add_notice_handler(lambda notice: warnings.append(str(notice.message_primary)))
        for view in ("lock_waits", "node_history", "events", "statements"):
            reader.execute(f"TABLE nodedb_internal.{view}")
        assert sum("does not answer" in each for each in warnings) == 4 * len(gone)
        assert http(last, "/health/ready")[0] == 503
        status, body = http(last, "/health/ready?quorum=optional")
        assert (status, body["quorum"]) == (200, False)
        assert reader.execute("SELECT v FROM t").fetchall() == [(1,)]
    finally:
        for node in (silent, other):
            node.signal(signal.SIGCONT)
    for name in ("NodedbNodeDown", "NodedbNoQuorum"):
        wait_sparingly(lambda name=name: not alerted(last, name), SECONDS, f"the end of {name}")


def test_a_decommissioned_seed_leaves_no_trace_that_alerts(tmp_path: Path) -> None:
    with running_cluster(tmp_path, 4, "--num-groups", "1") as cluster:
        seed, staying = cluster.nodes[0], cluster.nodes[1:]
        node_id, node = id_of(seed), staying[0]
        active = "SELECT count(*) FROM [SHOW NODES] WHERE state = 'active'"
        wait_sparingly(lambda: query(node, active) == [(4,)], SECONDS, "four members")
        query(node, f"ALTER CLUSTER DECOMMISSION NODE {node_id}")
        wait_sparingly(lambda: seed.has_ended, SECONDS, "its end")
        assert events(node, "node decommissioned") or events(node, "node removed")

        def is_clean(each: NodeProcess) -> bool:
            peers = query(each, "SELECT address, circuit FROM [SHOW PEER HEALTH]")
            others = set(cluster.rpc[1:]) - {cluster.rpc[cluster.nodes.index(each)]}
            return (
                sorted(peers) == [(at, "closed") for at in sorted(others)]
                and not metric(each, "nodedb_peer_circuit", address=cluster.rpc[0])
                and not metric(each, "nodedb_swim_members", liveness="dead")
                and not alerted(each, "NodedbNodeDown")
            )

        wait_sparingly(lambda: all(map(is_clean, staying)), SECONDS, "peers without the seed")
        assert node.stop() == 0
        node.start()  # With the same --join.
        wait_sparingly(lambda: all(map(is_clean, staying)), SECONDS, "peers without the seed")


@pytest.mark.parametrize("groups", ["3", pytest.param("1", marks=pytest.mark.slow)])
def test_a_leader_whose_disk_is_nearly_full(tmp_path: Path, groups: str) -> None:
    """It says so, others lead, and what clients write at any node succeeds."""
    # More than the node allocates for itself, so that others can take some of it.
    reserve = "--disk-reserve-bytes", str(TAIL_BYTES_MAX + 64 * MIB)
    flags = *reserve, "--wal-segment-bytes", str(4 * MIB), "--num-groups", groups
    cluster = ClusterProcess(tmp_path, 3, *flags)
    short = cluster.nodes[0]
    with small_disk(short.store, 3 * TAIL_BYTES_MAX) as disk:
        try:
            cluster.start()
            wait_sparingly(cluster.is_whole, SECONDS, "three voters")
            node_id, other = id_of(short), cluster.nodes[1]
            led = f"SELECT 1 FROM [SHOW RAFT GROUPS] WHERE leader_id = {node_id}"
            wait_sparingly(lambda: query(short, led), SECONDS, "a lead")
            fresh_table(other)
            with (disk / "filler").open("wb") as filler:
                os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(disk).free - 16 * MIB)
            wait_sparingly(
                lambda: alerted(other, "NodedbRoomFull") == [node_id], SECONDS, "the alert"
            )
            wait_sparingly(lambda: not query(other, led), SECONDS, "other leaders")
            for number, node in enumerate(cluster.nodes * 10, 2):
                query(node, f"INSERT INTO t VALUES ({number}, 0)")
                query(node, f"BEGIN; INSERT INTO t VALUES (-{number}, 0); COMMIT")
            assert query(short, "SELECT count(*) FROM t") == [(61,)]
            assert events(other, "disk full") == [f"node {node_id} has no free space for more rows"]
            assert "no free space is left" in short.log()
            (disk / "filler").unlink()
            wait_sparingly(lambda: events(other, "disk has room"), SECONDS, "room")
            assert alerted(other, "NodedbRoomFull") == []
        finally:
            cluster.close()
            print(cluster.logs())


def test_amid_an_upgrade_older_nodes_are_not_taken_for_dead(tmp_path: Path, release) -> None:
    old = release(RELEASES[-1])
    with running_cluster(tmp_path, environment=old) as cluster:
        node = cluster.nodes[0]
        assert node.stop() == 0
        node.environment = {}
        node.start()
        told = f"SELECT answers, version = '{RELEASE}' FROM [SHOW NODE HEALTH] ORDER BY 2"
        expected = [(True, False), (True, False), (True, True)]
        wait_sparingly(lambda: query(node, told) == expected, SECONDS, "answers of all")
        assert alerted(node, "NodedbNodeDown") == []
        starts = [f"node {id_of(each)} has started" for each in (*cluster.nodes, node)]
        assert sorted(events(node, "node started")) == sorted(starts)
