"""Faults of a cluster."""

from __future__ import annotations

import signal
from typing import TYPE_CHECKING

import pytest

from tests.doctor.practice import (
    Doctor,
    causes,
    restart_as_printed,
    url,
)
from tests.lib.cluster_process import ClusterProcess, http, query, running_cluster, wait_for

if TYPE_CHECKING:
    from collections.abc import Iterator

pytestmark = pytest.mark.timeout(400)
FOR_TESTS = {"insecure", "flags-for-tests", "no-backup"}


@pytest.fixture(scope="module")
def shared(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    with running_cluster(tmp_path_factory.mktemp("cluster"), 3, "--fault-injection") as cluster:
        query(cluster.nodes[0], "CREATE TABLE t (id serial PRIMARY KEY)")
        yield cluster


@pytest.fixture
def cluster(shared: ClusterProcess, doctor: Doctor) -> Iterator[ClusterProcess]:
    doctor.at("--url", url(shared.nodes[0])).settles_at(FOR_TESTS)
    yield shared
    for node in shared.running():
        node.signal(signal.SIGCONT)
        http(node, "/debug/fault", {})
    if stopped := [n for n, node in enumerate(shared.nodes) if node not in shared.running()]:
        shared.start(stopped)


@causes("node-down", "no-quorum")
def test_nodes_that_are_lost(cluster: ClusterProcess, doctor: Doctor) -> None:
    first, second, third = cluster.nodes
    ids = cluster.node_ids()
    third.signal(signal.SIGSTOP)
    finding = doctor.names("node-down", f"node {ids[2]} at {cluster.rpc[2]} does not answer")
    assert f"node forget {ids[2]}" in finding["advice"]
    doctor.settles_at({"node-down", *FOR_TESTS})
    assert f"of node {ids[2]}: it does not answer" in str(doctor.report()["not_looked_at"])
    third.kill()
    second.kill()
    for way in (["--url", url(first)], ["--url", first.http_url], ["--store", first.store]):
        doctor.at(*way).names("no-quorum")
        doctor.names("node-down", f"node {ids[1]} at")
        assert doctor.report()["findings"][0]["check"] == "no-quorum"
        assert "node-not-ready" not in doctor.checks(), "one cause, one finding"
    cluster.start([1, 2])
    doctor.settles_at(FOR_TESTS)


@causes("node-not-ready")
def test_a_node_that_drains(cluster: ClusterProcess, doctor: Doctor) -> None:
    last, node_id = cluster.nodes[2], cluster.node_ids()[2]
    busy = last.connect(autocommit=False)
    busy.execute("SELECT 1")
    last.signal(signal.SIGTERM)
    doctor.names("node-not-ready", f"node {node_id} is not ready: the node is draining")
    busy.close()
    assert last.wait() == 0
    doctor.names("node-down", "was stopped")
    last.start()


@causes("clock-offset")
@pytest.mark.parametrize("place", [0, 1])
def test_a_wrong_clock_is_told_from_the_right_ones(
    cluster: ClusterProcess, doctor: Doctor, place: int
) -> None:
    node_id = cluster.node_ids()[place]
    http(cluster.nodes[place], "/debug/fault", {"clock_offset_ms": -1800})
    for way in (url(cluster.nodes[0]), cluster.nodes[0].http_url):
        finding = doctor.at("--url", way).names("clock-offset", "behind")
        assert finding["node_id"] == node_id


@causes("replication-factor")
def test_an_even_number_of_voters_or_one(cluster: ClusterProcess, doctor: Doctor) -> None:
    for factor, saying in ((4, "no more losses than with 3"), (1, "on one node only")):
        query(cluster.nodes[0], f"ALTER CLUSTER SET replication_factor = {factor}")
        doctor.remedies(doctor.names("replication-factor", saying))


@causes("settings-differ")
def test_a_node_with_other_settings(cluster: ClusterProcess, doctor: Doctor) -> None:
    odd, node_id = cluster.nodes[1], cluster.node_ids()[1]
    assert odd.stop() == 0
    odd.flags += ["--set", "timezone=Asia/Tokyo"]
    odd.start()
    finding = doctor.names(
        "settings-differ", f"timezone=Asia/Tokyo on node {node_id}, but not given"
    )
    restart_as_printed(odd, finding)
    doctor.settles_at(FOR_TESTS)


@causes("replica-behind", "slow-network")
def test_a_node_behind_a_slow_line(cluster: ClusterProcess, doctor: Doctor) -> None:
    first, far, node_id = cluster.nodes[0], cluster.nodes[2], cluster.node_ids()[2]
    query(first, f"ALTER NODE {node_id} SET may_lead = off")
    leads = f"SELECT 1 FROM [SHOW RAFT GROUPS] WHERE leader_id = {node_id}"
    wait_for(lambda: not query(first, leads), 60, "leads elsewhere")
    http(far, "/debug/fault", {"delay": [{"peer": "*", "seconds": 0.4, "direction": "in"}]})
    finding = doctor.names("slow-network", cluster.rpc[2])
    load = first.connect()
    load.pgconn.send_query(
        b"DO $$ BEGIN LOOP INSERT INTO t DEFAULT VALUES; COMMIT; END LOOP; END $$"
    )
    try:
        doctor.at("--url", url(first), "--threshold", "backlog_entries=1")
        doctor.names("replica-behind", f"node {node_id} is")
    finally:
        query(first, "SELECT pg_terminate_backend(%s)", load.info.backend_pid)
    doctor.remedies(finding)
    doctor.misses("replica-behind")


@causes("small-table-hashed")
def test_a_small_table_that_is_hashed_by_nobodys_choice(
    shared: ClusterProcess, doctor: Doctor
) -> None:
    node = shared.nodes[0]
    query(node, "CREATE TABLE chosen (id int) WITH (distribution = 'hash')")
    query(
        node,
        "CREATE TABLE \"Grown\" WITH (distribution = 'hash')"
        " AS SELECT repeat('x', 200) FROM generate_series(1, 4000)",
    )
    query(node, "ALTER CLUSTER SET home_table_size_max = 1")
    query(node, 'ALTER TABLE "Grown" RESET (distribution)')
    assert "small-table-hashed" not in doctor.at("--url", url(node)).checks()
    query(node, "ALTER CLUSTER RESET home_table_size_max")
    doctor.remedies(doctor.names("small-table-hashed", '"Grown"'))
    query(node, 'DROP TABLE chosen, "Grown"')


@causes("table-not-sharded")
def test_a_table_that_got_its_tenant_column_later(shared: ClusterProcess, doctor: Doctor) -> None:
    node = shared.nodes[0]
    query(node, "ALTER DATABASE nodedb SET nodedb.distribute_by = 'tenant_id'")
    query(node, "CREATE TABLE late (tenant_id int) WITH (distribution = 'auto')")
    assert "table-not-sharded" not in doctor.at("--url", url(node)).checks()
    query(node, "ALTER TABLE late ALTER tenant_id SET NOT NULL")
    doctor.remedies(doctor.names("table-not-sharded", "public.late"))
    query(node, "DROP TABLE late; ALTER DATABASE nodedb RESET nodedb.distribute_by")
