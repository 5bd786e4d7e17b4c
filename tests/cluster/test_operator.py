"""What an operator and Kubernetes see of three nodes: status, readiness, drain, metrics, tokens."""

import json
import re
import threading
import time
import zipfile
from pathlib import Path

import psycopg
import pytest
from prometheus_client.parser import text_string_to_metric_families

from cluster.transport.config import WIRE_VERSION
from tests.cluster.test_decommission import state_of, url
from tests.deploy.conftest import make_secrets
from tests.e2e.test_health import ask
from tests.lib.cluster_process import (
    ClusterProcess,
    http,
    query,
    running_cluster,
    wait_for,
    wait_sparingly,
)
from tests.lib.forwarding import home_leader
from tests.lib.node_process import NodeProcess, run_to_end

READY_AGAIN_SECONDS = 15.0


def is_ready(node: NodeProcess) -> bool:
    return ask(node, "/health/ready")[0] == 200


def is_settled(node: NodeProcess) -> bool:
    """Tell whether a node sees three active nodes and a quorum.

    A lease that is renewed late on a busy machine is no quorum for a moment.
    """
    status = ask(node, "/cluster/status")[1]
    return status["quorum"] and [one["state"] for one in status["nodes"]] == ["active"] * 3


def metrics_of(node: NodeProcess) -> dict[tuple[str, str], float]:
    """Return (name, value of the only or first label) -> value."""
    status, text = ask(node, "/metrics")
    assert status == 200
    return {
        (sample.name, next(iter(sample.labels.values()), "")): sample.value
        for family in text_string_to_metric_families(text)
        for sample in family.samples
    }


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory):
    with running_cluster(tmp_path_factory.mktemp("cluster"), 3, "--debug") as cluster:
        wait_for(lambda: all(map(is_settled, cluster.nodes)), READY_AGAIN_SECONDS, "active nodes")
        yield cluster


def test_every_node_tells_the_same_of_the_cluster(cluster: ClusterProcess) -> None:
    wait_for(lambda: all(map(is_settled, cluster.nodes)), READY_AGAIN_SECONDS, "a quorum")
    statuses = [ask(node, "/cluster/status")[1] for node in cluster.nodes]
    assert len({status["cluster_id"] for status in statuses}) == 1
    assert sorted(status["node_id"] for status in statuses) == sorted(cluster.node_ids())
    for status in statuses:
        assert len(status["nodes"]) == 3
        assert {node["rpc_address"] for node in status["nodes"]} == set(cluster.rpc)
        assert {group["group_id"] for group in status["groups"]} >= {0, 1}
        assert len(status["peers"]) == 2
        assert {subsystem["name"] for subsystem in status["subsystems"]} >= {"transport", "swim"}
    wait_for(
        lambda: all(
            peer["round_trip_ms"] is not None and peer["circuit"] == "closed"
            for node in cluster.nodes
            for peer in ask(node, "/cluster/status")[1]["peers"]
        ),
        READY_AGAIN_SECONDS,
        "round-trip times of all peers",
    )


def test_status_and_info_by_command(cluster: ClusterProcess) -> None:
    node = cluster.nodes[1]
    done = run_to_end(["node", "status", "--format", "json", "--url", url(node)])
    assert done.returncode == 0, done.stderr
    status = json.loads(done.stdout)
    assert len(status["nodes"]) == 3
    assert len(status["peers"]) == 2
    table = run_to_end(["node", "status", "--url", node.http_url])
    assert table.returncode == 0, table.stderr
    assert all(address in table.stdout for address in cluster.rpc)
    info = json.loads(
        run_to_end(["node", "info", "--format", "json", "--url", node.http_url]).stdout
    )
    assert info["rpc_address"] == cluster.rpc[1]
    assert info["cluster_id"] == ask(node, "/cluster/status")[1]["cluster_id"]


def test_the_order_of_restarts(cluster: ClusterProcess) -> None:
    node = cluster.nodes[1]
    done = run_to_end(["node", "restart-order", "--format", "json", "--url", url(node)])
    assert done.returncode == 0, done.stderr
    found = json.loads(done.stdout)
    assert sorted(one["node_id"] for one in found) == [1, 2, 3]
    assert sorted(group for one in found for group in one["leads"]) == [0, 1, 2, 3]
    assert 0 in found[-1]["leads"]
    table = run_to_end(["node", "restart-order", "--url", url(node)])
    assert "one after the other" in table.stdout


def test_debug_zip_collects_reports_from_all_nodes(cluster: ClusterProcess, tmp_path: Path) -> None:
    node = cluster.nodes[1]
    path = tmp_path / "cluster.zip"
    done = run_to_end(["debug", "zip", str(path), "--without-statements", "--url", url(node)])
    assert done.returncode == 0, done.stderr
    assert "of 3 nodes, 0 without answer" in done.stdout
    assert path.stat().st_mode & 0o777 == 0o600
    with zipfile.ZipFile(path) as archive:
        assert archive.read("errors.txt") == b""
        assert len(json.loads(archive.read("ranges.json"))) == 1024
        assert "nodedb_raft_is_leader" in archive.read("node2_metrics.txt").decode()
        assert len(json.loads(archive.read("node3_cluster_status.json"))["nodes"]) == 3
        assert "query" not in json.loads(archive.read("sessions.json"))[0]


def test_a_node_whose_clients_may_only_read(cluster: ClusterProcess) -> None:
    """It is PostgreSQL's hot standby to them; sessions that are there already hear of it too."""
    one, other = cluster.nodes[0], cluster.nodes[1]
    one_id = cluster.node_ids()[0]
    query(other, "CREATE TABLE noted (id int PRIMARY KEY)")
    with psycopg.connect(one.dsn(), autocommit=True) as connection:
        connection.execute("INSERT INTO noted VALUES (1)")
        query(other, f"ALTER NODE {one_id} SET read_only = on")
        wait_for(lambda: query(one, "SHOW in_hot_standby") == [("on",)], 5, "the setting")
        for statement in ("INSERT INTO noted VALUES (2)", "CREATE TABLE more (id int)"):
            with pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
                connection.execute(statement)
        with pytest.raises(psycopg.errors.FeatureNotSupported, match="during recovery"):
            connection.execute("BEGIN READ WRITE")
        assert connection.execute("SELECT * FROM noted").fetchall() == [(1,)]
        query(other, "INSERT INTO noted VALUES (3)")
        writable = cluster.dsn([one, other]) + " target_session_attrs=read-write"
        with psycopg.connect(writable) as elsewhere:
            assert elsewhere.info.port == other.port
        query(one, f"ALTER NODE {one_id} RESET read_only")
        wait_for(lambda: query(one, "SHOW transaction_read_only") == [("off",)], 5, "the setting")
        connection.execute("INSERT INTO noted VALUES (2)")
    assert query(one, "SELECT count(*) FROM noted") == [(3,)]


def test_a_table_that_is_written_at_one_node(cluster: ClusterProcess) -> None:
    one, other = cluster.nodes[0], cluster.nodes[1]
    writer = cluster.node_ids()[1]
    query(one, "CREATE TABLE ruled (id int PRIMARY KEY, n int DEFAULT 0)")
    query(one, "CREATE VIEW rules AS SELECT * FROM ruled")
    with psycopg.connect(one.dsn(), autocommit=True, prepare_threshold=0) as connection:
        for number in range(3):
            connection.execute("INSERT INTO ruled VALUES (%s)", [number])
        query(one, f"ALTER TABLE ruled SET (writer_node = {writer})")
        for statement in (
            "INSERT INTO ruled VALUES (%s)",
            "UPDATE ruled SET n = 1 WHERE id = %s",
            "DELETE FROM rules WHERE id > %s",
        ):
            with pytest.raises(psycopg.errors.ReadOnlySqlTransaction, match=f"node {writer} only"):
                connection.execute(statement, [2])
            query(other, statement, 2 + (statement[0] == "I"))
        assert connection.execute("SELECT * FROM ruled ORDER BY id").fetchall() == [
            (0, 0),
            (1, 0),
            (2, 1),
        ]
        query(one, "ALTER TABLE ruled RESET (writer_node)")
        connection.execute("INSERT INTO ruled VALUES (%s)", [7])


def test_three_nodes_need_each_other(cluster: ClusterProcess) -> None:
    node_id = cluster.node_ids()[2]
    for flags in ([], ["--dry-run"]):
        done = run_to_end(
            ["node", "decommission", str(node_id), *flags, "--url", url(cluster.nodes[0])]
        )
        assert done.returncode == 1
        assert "with 2 of 3 replicas: add a node first" in done.stderr
    assert state_of(cluster.nodes[0], node_id) == "active"
    with pytest.raises(psycopg.errors.UndefinedObject, match="node 99 does not exist"):
        query(cluster.nodes[0], "ALTER CLUSTER DECOMMISSION NODE 99")


def test_decommission_requests_over_http(cluster: ClusterProcess) -> None:
    """Three nodes need each other, so none may go; what comes of it is that of the SQL statement."""
    node, node_id = cluster.nodes[0], cluster.node_ids()[2]
    dry_run = f"/cluster/nodes/{node_id}/decommission?dry_run=true"
    wait_for(lambda: http(node, dry_run, {})[0] == 409, 5, "word of the node's votes")
    body = http(node, dry_run, {})[1]
    assert "add a node first" in body["error"]
    assert http(node, f"/cluster/nodes/{node_id}/decommission", {}) == (409, body)
    done = {"node_id": node_id, "status": "recommission"}
    assert http(node, f"/cluster/nodes/{node_id}/recommission", {}) == (200, done), "it stays"
    assert http(node, "/cluster/nodes/99/decommission", {})[1] == {
        "error": "node 99 does not exist"
    }
    assert http(node, "/cluster/nodes/x/decommission", {})[0] == 400
    assert ask(node, f"/cluster/nodes/{node_id}/explode", "POST")[0] == 404


def lease_seconds(cluster: ClusterProcess) -> float:
    """Have the data group's leader serve somebody; returns how long its lease is then."""
    query(cluster.nodes[0], "CREATE TABLE IF NOT EXISTS used (id int)")
    replicas = [ask(node, "/debug/raft/1")[1] for node in cluster.nodes]
    return max(one["lease_seconds_left"] or 0 for one in replicas if one["role"] == "leader")


def test_the_election_window_changes_while_clients_go_on(cluster: ClusterProcess) -> None:
    node = cluster.nodes[1]
    query(node, "ALTER CLUSTER SET election_timeout_max = '10s'")
    query(node, "ALTER CLUSTER SET election_timeout_min = '5s'")
    wait_for(lambda: lease_seconds(cluster) > 2, READY_AGAIN_SECONDS, "longer lease")
    saved = cluster.nodes[0].store / "membership" / "promise.json"
    wait_for(lambda: saved.exists() and saved.read_text() == "5000\n", READY_AGAIN_SECONDS, "file")
    query(node, "ALTER CLUSTER RESET ALL")
    wait_for(lambda: 0 < lease_seconds(cluster) < 0.7, READY_AGAIN_SECONDS, "short lease again")


def test_the_version_of_a_new_cluster(cluster: ClusterProcess) -> None:
    assert dict(query(cluster.nodes[0], "SHOW CLUSTER"))["cluster_version"] == str(WIRE_VERSION)
    query(cluster.nodes[1], f"ALTER CLUSTER SET version = {WIRE_VERSION}")
    for value, error in (
        ("1", psycopg.errors.ObjectNotInPrerequisiteState),
        ("99", psycopg.errors.InvalidParameterValue),
        ("'0000000019999999999999999999999'", psycopg.errors.InvalidParameterValue),
        ("'new'", psycopg.errors.InvalidParameterValue),
    ):
        with pytest.raises(error):
            query(cluster.nodes[1], f"ALTER CLUSTER SET version = {value}")


def test_metrics_of_the_cluster(cluster: ClusterProcess) -> None:
    found = [metrics_of(node) for node in cluster.nodes]
    for group in ("0", "1"):
        leaders = [one["nodedb_raft_is_leader", group] for one in found]
        assert sum(leaders) == 1, leaders
        assert all(one["nodedb_raft_voters", group] == 3 for one in found)
    for one in found:
        assert one["nodedb_cluster_members", "active"] == 3
        assert one["nodedb_quorum", ""] in (0, 1)
        assert not [
            name for name in one if name[0] == "nodedb_metrics_failures_total" and one[name]
        ]


def is_fast_asleep(cluster: ClusterProcess) -> bool:
    """Tell whether all groups are quiet, for so long that no leader has a lease any more."""
    groups = [ask(node, f"/debug/raft/{group}")[1] for node in cluster.nodes for group in (0, 1)]
    leases = [group["lease_seconds_left"] for group in groups if group["role"] == "leader"]
    return all(group["is_quiescent"] for group in groups) and not any(leases)


def test_quiescent_cluster_wakes_for_a_statement_at_any_node(cluster: ClusterProcess) -> None:
    query(cluster.nodes[0], "CREATE TABLE woken (id int PRIMARY KEY)")
    # Transaction blocks sleep through it, whose node leads or not.
    blocks = [psycopg.connect(node.dsn()) for node in cluster.nodes]
    for number, block in enumerate(blocks):
        block.execute("INSERT INTO woken VALUES (%s)", [100 + number])
    for number, node in enumerate(cluster.nodes):
        wait_sparingly(lambda: is_fast_asleep(cluster), 30, "idle groups without leases")
        assert is_ready(node)
        started = time.monotonic()
        query(node, "INSERT INTO woken VALUES (%s)", number)
        assert time.monotonic() - started < 3
        blocks[number].execute("SELECT * FROM woken")
        blocks[number].commit()
    assert query(cluster.nodes[0], "SELECT count(*) FROM woken") == [(6,)]


def test_a_drained_leader_hands_over_and_clients_of_the_others_go_on(
    cluster: ClusterProcess,
) -> None:
    """That nobody waits for an election is asserted in virtual time, in ``test_promises.py``."""
    query(cluster.nodes[0], "CREATE TABLE t (id int PRIMARY KEY)")
    leader = home_leader(cluster)
    others = [node for node in cluster.nodes if node is not leader]
    written: list[int] = []
    errors: list[str] = []
    stop = threading.Event()

    def write() -> None:
        with psycopg.connect(others[0].dsn(), autocommit=True) as connection:
            number = 0
            while not stop.is_set():
                try:
                    connection.execute("INSERT INTO t VALUES (%s)", (number,))
                except psycopg.Error as error:
                    errors.append(f"{error.sqlstate} {error}")
                written.append(number)
                number += 1

    writer = threading.Thread(target=write)
    writer.start()
    wait_for(lambda: len(written) > 20, 20, "writes")
    drained = run_to_end(["node", "drain", "--url", leader.http_url])
    assert drained.returncode == 0, drained.stderr
    assert leader.wait() == 0
    count = len(written)
    wait_for(lambda: len(written) > count + 20, 20, "writes after the drain")
    stop.set()
    writer.join(20)
    assert not errors, errors[:3]
    assert all(is_ready(node) for node in others)
    leader.start()
    wait_for(lambda: is_ready(leader), READY_AGAIN_SECONDS, "the drained node ready again")
    assert query(leader, "SELECT count(*) FROM t") == [(len(written),)]


def test_a_minority_is_alive_but_not_ready(cluster: ClusterProcess) -> None:
    survivor, *dead = cluster.nodes
    for node in dead:
        node.kill()
    wait_for(lambda: not is_ready(survivor), READY_AGAIN_SECONDS, "the minority not ready")
    status, body = ask(survivor, "/health/ready")
    assert (status, body["status"], body["quorum"]) == (503, "not_ready", False)
    assert body["reasons"]
    assert ask(survivor, "/health/live")[0] == 200
    assert ask(survivor, "/healthz")[0] == 200
    command = run_to_end(["node", "ready", "--url", survivor.http_url])
    assert command.returncode == 1
    assert "is not ready: " in command.stderr
    # It can still be stopped in order: there is nobody to hand anything to.
    started = time.monotonic()
    assert survivor.stop() == 0
    assert time.monotonic() - started < 10
    for node in cluster.nodes:
        node._process = None
    cluster.start()
    wait_for(lambda: all(map(is_ready, cluster.nodes)), READY_AGAIN_SECONDS, "readiness")


def test_tokens_are_made_by_any_node_and_different_each_time(tmp_path: Path) -> None:
    make_secrets(tmp_path / "authority", tmp_path / "node")
    trust = ("--certs-dir", str(tmp_path / "node"))
    secret = ("--cluster-secret-file", str(tmp_path / "node" / "cluster-secret"))
    cluster = ClusterProcess(tmp_path, 3, *trust, *secret)
    for node in cluster.nodes:
        node.flags.remove("--insecure")
    try:
        cluster.start()
        tokens = set()
        for node in cluster.nodes:
            done = run_to_end(["token", "create", "--ttl", "5m", "--url", node.http_url])
            assert done.returncode == 0, done.stderr
            assert re.fullmatch(r"[0-9a-f]{96}\n", done.stdout)
            tokens.add(done.stdout)
        assert len(tokens) == 3
        assert ask(cluster.nodes[0], "/cluster/tokens", "POST")[0] == 403, "not for any account"
        by_http = ["node", "info", "--format", "json", "--url", cluster.nodes[0].http_url]
        info = json.loads(run_to_end(by_http).stdout)
        store = ["node", "info", "--format", "json", "--store", str(cluster.nodes[0].store)]
        by_store = json.loads(run_to_end([*store, *secret]).stdout)
        assert by_store["secret_hash"] == info["secret_hash"]
        assert by_store["cluster_id"] == info["cluster_id"]
    finally:
        print(cluster.logs())
        cluster.close()
