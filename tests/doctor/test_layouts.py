"""Nodes that are set up for one test: as the manual says, in zones, or with two processes."""

from __future__ import annotations

import os
import signal
from typing import TYPE_CHECKING

import pytest

from tests.doctor.practice import (
    OF_THE_MACHINE,
    Doctor,
    causes,
    flags_of,
    make_trust,
    restart_as_printed,
    run_doctor,
    url,
)
from tests.lib.cluster_process import ClusterProcess, http, query, wait_for
from tests.lib.node_process import running

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.timeout(400)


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
            doctor.at("--url", url(node, "watcher")).settles_at(set())
            assert len(doctor.report()["not_looked_at"]) == 1
            doctor.at("--url", node.http_url).settles_at(set())
            assert doctor.report()["looked_at"][0].startswith("3 nodes")
        status, printed = run_doctor(*flags_of(first), *skipped)
        assert (status, printed.count("\n")) == (0, 1), printed
        assert printed.endswith(": nothing is wrong.\n")
    except BaseException:
        print(cluster.logs())
        raise
    finally:
        cluster.close()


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
        doctor.at("--url", url(node)).settles_at({"insecure"})
        doctor.at("--url", node.http_url).settles_at(set())
        doctor.at(*flags_of(node)).settles_at({"insecure"})
        pid = http(node, "/health")[1]["processes"][1]["pid"]
        os.kill(pid, signal.SIGSTOP)
        try:
            doctor.names("node-not-ready", "does not answer")
        finally:
            os.kill(pid, signal.SIGCONT)
        doctor.settles_at({"insecure"})
        assert node.stop() == 0
        assert doctor.checks() == {"not-running"}
