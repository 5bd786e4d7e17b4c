"""Faults of a cluster."""

from __future__ import annotations

import os
import signal
from typing import TYPE_CHECKING

import pytest

from cluster.transport.config import WIRE_VERSION
from tests.doctor.practice import (
    OF_THE_MACHINE,
    Doctor,
    causes,
    flags_of,
    make_trust,
    restart_as_printed,
    run_doctor,
    shell,
    url,
)
from tests.lib.cluster_process import ClusterProcess, http, query, running_cluster, wait_for
from tests.lib.node_process import running
from tests.lib.releases import LAST_COMMITS, RELEASES, unpack

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]
FOR_TESTS = {"insecure", "flags-for-tests", "no-backup"}


def is_well(doctor: Doctor, but: set[str] = FOR_TESTS) -> None:
    try:
        wait_for(lambda: doctor.checks() == but, 90, "cluster that is well")
    except AssertionError:
        print(doctor.report())
        raise


@pytest.fixture(scope="module")
def shared(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    with running_cluster(tmp_path_factory.mktemp("cluster"), 3, "--fault-injection") as cluster:
        query(cluster.nodes[0], "CREATE TABLE t (id serial PRIMARY KEY)")
        yield cluster


@pytest.fixture
def cluster(shared: ClusterProcess, doctor: Doctor) -> Iterator[ClusterProcess]:
    is_well(doctor.at("--url", url(shared.nodes[0])))
    yield shared
    for node in shared.running():
        node.signal(signal.SIGCONT)
        http(node, "/debug/fault", {})
    if stopped := [n for n, node in enumerate(shared.nodes) if node not in shared.running()]:
        shared.start(stopped)


@causes("identity-not-pinned")
def test_a_cluster_as_the_manual_sets_it_up_gives_no_noise(
    tmp_path: Path, doctor: Doctor, monkeypatch: pytest.MonkeyPatch
) -> None:
    make_trust(tmp_path, "certs0", "certs1", "certs2")
    flags = ["--cluster-secret-file", str(tmp_path / "secret")]
    flags += ["--superuser-password-file", str(tmp_path / "password")]
    cluster = ClusterProcess(tmp_path, 3, *flags)
    for place, node in enumerate(cluster.nodes):
        node.flags.remove("--insecure")
        node.flags += [
            "--certs-dir",
            str(tmp_path / f"certs{place}"),
            "--locality",
            f"zone={place}",
        ]
    for node in cluster.nodes[:2]:
        node.flags += ["--cluster-id-file", str(tmp_path / "cluster-id")]
    try:
        first = cluster.start().nodes[0]
        assert run_doctor("--url", url(first)) == (1, ""), "it was not let in"
        monkeypatch.setenv("PGPASSWORD", "root")
        unpinned = doctor.at("--url", url(first)).names("identity-not-pinned")
        assert unpinned["weight"] == "note", "the exit status stays 0"
        restart_as_printed(cluster.nodes[2], unpinned)
        connection = first.connect(password="root")
        connection.execute("CREATE TABLE t (id serial PRIMARY KEY); INSERT INTO t DEFAULT VALUES")
        connection.execute("CREATE ROLE watcher LOGIN PASSWORD 'root' IN ROLE pg_monitor")
        connection.execute(f"ALTER CLUSTER SET backup_location = '{tmp_path}/backups'")
        wait_for(lambda: connection.execute("SHOW BACKUPS").fetchall(), 120, "backup")
        skipped = [
            word for check in (*OF_THE_MACHINE, "slow-network") for word in ("--skip", check)
        ]
        for node in cluster.nodes:
            is_well(doctor.at("--url", url(node, "watcher")), set())
            assert len(doctor.report()["not_looked_at"]) == 1
            is_well(doctor.at("--url", node.http_url), set())
            assert doctor.report()["looked_at"][0].startswith("3 nodes")
        status, printed = run_doctor(*flags_of(first), *skipped)
        assert (status, printed.count("\n")) == (0, 1), printed
        assert printed.endswith(": nothing is wrong.\n")
    except BaseException:
        print(cluster.logs())
        raise
    finally:
        cluster.close()


@causes("node-down", "no-quorum")
def test_nodes_that_are_lost(cluster: ClusterProcess, doctor: Doctor) -> None:
    first, second, third = cluster.nodes
    ids = cluster.node_ids()
    third.signal(signal.SIGSTOP)
    finding = doctor.names("node-down", f"node {ids[2]} at {cluster.rpc[2]} does not answer")
    assert f"node forget {ids[2]}" in finding["advice"]
    is_well(doctor, {"node-down", *FOR_TESTS})
    assert f"of node {ids[2]}: it does not answer" in str(doctor.report()["not_looked_at"])
    third.kill()
    second.kill()
    for way in (["--url", url(first)], ["--url", first.http_url], ["--store", first.store]):
        doctor.at(*way).names("no-quorum")
        doctor.names("node-down", f"node {ids[1]} at")
        assert doctor.report()["findings"][0]["check"] == "no-quorum"
        assert "node-not-ready" not in doctor.checks(), "one cause, one finding"
    cluster.start([1, 2])
    is_well(doctor)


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
    is_well(doctor)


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


@pytest.mark.distribution("auto")
@causes("majority-in-one-place", "loss-of-locality", "locality-not-met")
def test_voters_in_two_places(tmp_path: Path, doctor: Doctor) -> None:
    cluster = ClusterProcess(tmp_path)
    for node, zone in zip(cluster.nodes, "aab", strict=True):
        node.flags += ["--locality", f"zone={zone}"]
    try:
        doctor.at("--url", url(cluster.start().nodes[0]))
        doctor.names("majority-in-one-place", "2 of 3 voters are in zone=a")
        doctor.names("loss-of-locality", "the loss of zone=b would stop nothing")
        first = cluster.nodes[0]
        query(first, "ALTER DATABASE nodedb SET nodedb.leader_locality = 'zone=b'")
        query(first, "CREATE TABLE t (id int PRIMARY KEY)")
        doctor.misses("locality-not-met")
        cluster.nodes[2].kill()
        doctor.names("locality-not-met", "from outside its locality")
    finally:
        cluster.close()


@causes("node-not-ready")
def test_a_frozen_process_of_a_node(store: Path, doctor: Doctor) -> None:
    with running(store, "--processes", "2") as node:
        is_well(doctor.at("--url", url(node)), {"insecure"})
        is_well(doctor.at("--url", node.http_url), set())
        is_well(doctor.at(*flags_of(node)), {"insecure"})
        pid = http(node, "/health")[1]["processes"][1]["pid"]
        os.kill(pid, signal.SIGSTOP)
        try:
            doctor.names("node-not-ready", "does not answer")
        finally:
            os.kill(pid, signal.SIGCONT)
        is_well(doctor, {"insecure"})
        assert node.stop() == 0
        assert doctor.checks() == {"not-running"}


def test_a_release_that_lacks_views_that_doctor_reads(tmp_path: Path, doctor: Doctor) -> None:
    old = unpack(LAST_COMMITS[8], tmp_path / "old")
    with running_cluster(tmp_path, environment=old) as cluster:
        is_well(doctor.at("--url", url(cluster.nodes[0])), set())
        assert "node_health" in str(doctor.report()["not_looked_at"])


@causes("mixed-releases", "version-not-raised")
def test_amid_an_upgrade_and_after_it(tmp_path: Path, doctor: Doctor) -> None:
    with running_cluster(tmp_path, environment=unpack(RELEASES[-1], tmp_path / "old")) as cluster:
        first = cluster.nodes[0]
        for node in cluster.nodes:
            assert node.stop() == 0
            node.environment = {}
            node.start()
            if node is first:
                finding = doctor.at("--url", url(first)).names(
                    "mixed-releases", f"(version {WIRE_VERSION - 1}) on nodes"
                )
                assert "version-not-raised" not in doctor.checks()
                assert "restart" in shell(finding["command"])
        doctor.misses("mixed-releases")
        doctor.remedies(
            doctor.names("version-not-raised", f"all nodes know version {WIRE_VERSION}")
        )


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
