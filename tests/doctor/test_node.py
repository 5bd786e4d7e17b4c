"""Faults of one running node, and of what its clients do."""

from __future__ import annotations

import contextlib
import os
import shutil
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import psycopg
import pytest

from nodedb.cli.free_ports import free_ports
from tests.doctor.practice import (
    Doctor,
    causes,
    cert,
    flags_of,
    make_trust,
    restart_as_printed,
    run_doctor,
    shell,
    url,
)
from tests.lib.cluster_process import http, query, wait_for
from tests.lib.node_process import NODEDB, NodeProcess, running
from tests.lib.tampering import holders, opened_engine

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

ODD_NAME = 'it\'s "$(odd)" `x`\n    $ é'
"""Of a database and its objects: printed commands have to quote it twice."""
ODD = '"' + ODD_NAME.replace('"', '""') + '"'
FOR_DEVELOPMENT = {"insecure", "no-backup"}


@pytest.fixture(scope="module")
def shared(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    with running(tmp_path_factory.mktemp("node") / "store", "--max-connections", "20") as node:
        query(node, f"CREATE DATABASE {ODD}")
        query(node, "CREATE TABLE t (id int PRIMARY KEY)")
        query(node, "CREATE ROLE watcher LOGIN IN ROLE pg_monitor")
        yield node


@pytest.fixture
def node(shared: NodeProcess, doctor: Doctor) -> Iterator[NodeProcess]:
    assert doctor.at("--url", url(shared)).checks() == FOR_DEVELOPMENT
    yield shared
    shared.close_connections()


def in_odd(node: NodeProcess) -> psycopg.Connection:
    return psycopg.connect(node.dsn(), dbname=ODD_NAME, autocommit=True)


def test_who_may_ask(node: NodeProcess, doctor: Doctor, capsys: pytest.CaptureFixture[str]) -> None:
    as_superuser = doctor.report()
    assert len(as_superuser["not_looked_at"]) == 1
    as_monitor = doctor.at("--url", url(node, "watcher"))
    assert as_monitor.checks() == FOR_DEVELOPMENT
    assert as_monitor.report()["not_looked_at"] == as_superuser["not_looked_at"]
    assert doctor.at("--store", node.store).checks() == FOR_DEVELOPMENT
    assert doctor.at("--url", node.http_url).checks() == set()
    assert "they need SQL" in str(doctor.report()["not_looked_at"])
    query(node, "CREATE ROLE clerk LOGIN")
    assert run_doctor("--url", url(node, "clerk")) == (1, "")
    assert "pg_monitor" in capsys.readouterr().err


@causes("blocker", "long-transaction")
def test_a_session_that_holds_others_up(node: NodeProcess, doctor: Doctor) -> None:
    limits = ["--threshold", "lock_wait_seconds=0", "--threshold", "transaction_seconds=0"]
    holder = node.connect(autocommit=False, application_name="forgetful")
    holder.execute("LOCK t")
    doctor.at("--url", url(node), *limits).names(
        "long-transaction", "forgetful, idle in transaction"
    )
    waiters = [threading.Thread(target=query, args=(node, "TRUNCATE t")) for _ in range(2)]
    for waiter in waiters:
        waiter.start()
    finding = doctor.names("blocker", "has held up 2 more")
    assert f"session {holder.info.backend_pid} (nodedb, forgetful" in finding["summary"]
    assert doctor.checks() == {"blocker", *FOR_DEVELOPMENT}, "one cause, one finding"
    doctor.remedies(finding)
    for waiter in waiters:
        waiter.join()
    doctor.misses("long-transaction")


@causes("connections-near-limit", "no-connection-left")
def test_too_many_clients(node: NodeProcess, doctor: Doctor) -> None:
    for _ in range(16):
        node.connect()
    finding = doctor.names("connections-near-limit", "of 20")
    with contextlib.suppress(psycopg.OperationalError):
        while True:
            last = node.connect()
    doctor.names("no-connection-left")
    # The admin socket still answers.
    assert doctor.at("--store", node.store).names("connections-near-limit")["weight"] == "critical"
    last.close()
    doctor.at("--url", url(node)).misses("no-connection-left")
    doctor.remedies(finding)


@causes("index-invalid")
def test_an_index_whose_build_has_failed(node: NodeProcess, doctor: Doctor) -> None:
    with in_odd(node) as connection:
        connection.execute("CREATE TABLE twice AS SELECT 1 AS a FROM generate_series(1, 2)")
        connection.execute("CREATE TABLE parted (a int) PARTITION BY LIST (a)")
        connection.execute("CREATE TABLE part PARTITION OF parted DEFAULT")
        connection.execute("CREATE INDEX ON ONLY parted (a)")
        with pytest.raises(psycopg.errors.UniqueViolation):
            connection.execute(f"CREATE UNIQUE INDEX CONCURRENTLY {ODD} ON twice (a)")
    finding = doctor.names("index-invalid", ODD)
    commands = [line for line in run_doctor("--url", url(node))[1].splitlines() if "$ é" in line]
    assert not [line for line in commands if line.startswith("    $ é")], "a name is no command"
    doctor.remedies(finding)


@causes("index-outdated", "rows-need-mending")
def test_indexes_of_a_release_that_took_unicode_from_its_interpreter(
    tmp_path: Path, release, doctor: Doctor
) -> None:
    with contextlib.ExitStack() as stack:
        node = NodeProcess(tmp_path / "store")
        stack.callback(node.kill)
        node.environment = release("4457c64")
        query(
            node.start(),
            "CREATE TABLE w (name text); CREATE UNIQUE INDEX names ON w (lower(name));"
            "INSERT INTO w VALUES ('İpek'), ('ipek')",
        )
        assert node.stop() == 0
        node.environment = {}
        finding = doctor.at("--url", url(node.start())).names("index-outdated", "public.names")
        assert "cluster version" not in str(finding), "a standalone node has none to raise"
        doctor.names("rows-need-mending", "has duplicates: (name)=('İpek'), ('ipek')")
        query(node, "DELETE FROM w WHERE name = 'ipek'")
        doctor.misses("rows-need-mending")
        doctor.misses("index-outdated")


@causes("sequence-runs-out")
def test_sequences_near_their_end(node: NodeProcess, doctor: Doctor) -> None:
    with in_odd(node) as connection:
        connection.execute("CREATE SEQUENCE round MAXVALUE 10 START 10 CYCLE")
        connection.execute("CREATE SEQUENCE down AS smallint INCREMENT -1 START -32700")
        connection.execute("SELECT nextval('round'), nextval('down')")
        finding = doctor.names("sequence-runs-out", "public.down (smallint)")
        assert finding["weight"] == "critical"
        doctor.remedies(finding)
        connection.execute("CREATE TABLE counted (id serial)")
        connection.execute("SELECT setval('counted_id_seq', 1900000000)")
    doctor.remedies(doctor.names("sequence-runs-out", "88% of its values"))


@causes("slot-forgotten")
def test_a_slot_that_nobody_reads(node: NodeProcess, doctor: Doctor) -> None:
    query(node, "SELECT pg_create_logical_replication_slot('gone', 'test_decoding')")
    assert doctor.checks() == FOR_DEVELOPMENT, "it is young"
    doctor.at("--url", url(node), "--threshold", "slot_seconds=0.1")
    doctor.remedies(doctor.names("slot-forgotten", "slot gone"))


@causes("read-only")
def test_read_only(node: NodeProcess, doctor: Doctor) -> None:
    query(node, "ALTER CLUSTER SET read_only = on")
    doctor.remedies(doctor.names("read-only", "the cluster"))
    query(node, "ALTER NODE 1 SET read_only = on")
    doctor.remedies(doctor.names("read-only", "node 1"))


@causes("schedule-fails")
def test_a_schedule_that_fails(node: NodeProcess, doctor: Doctor) -> None:
    query(node, "CREATE SCHEDULE doomed CRON '* * * * *' AS SELECT 1 / 0")
    assert "division by zero" in shell(doctor.names("schedule-fails", "doomed")["command"])
    query(node, "ALTER SCHEDULE doomed DISABLE")
    doctor.misses("schedule-fails")


@causes("schedule-without-login")
def test_a_schedule_whose_owner_may_not_log_in(node: NodeProcess, doctor: Doctor) -> None:
    query(node, "CREATE ROLE departed LOGIN; CREATE SCHEDULE kept CRON '@yearly' AS SELECT 1")
    query(node, "ALTER SCHEDULE kept OWNER TO departed")
    doctor.misses("schedule-without-login")
    query(node, "ALTER ROLE departed NOLOGIN")
    shell(doctor.names("schedule-without-login", "departed")["command"])
    doctor.misses("schedule-without-login")


@causes("slot-lost")
def test_a_slot_that_is_lost(store: Path, doctor: Doctor) -> None:
    with running(store, "--set", "max_slot_wal_keep_size=1MB") as node:
        query(node, "SELECT pg_create_logical_replication_slot('slow', 'test_decoding')")
        query(
            node,
            "CREATE TABLE t AS SELECT repeat(md5(g::text), 30) FROM generate_series(1, 5000) g",
        )
        doctor.remedies(doctor.at("--url", url(node)).names("slot-lost", "slot slow"))


@causes("flags-for-tests", "autovacuum-off", "no-tls", "insecure", "initial-password")
@pytest.mark.parametrize("processes", [1, pytest.param(2, marks=pytest.mark.slow)])
def test_dangerous_settings(store: Path, doctor: Doctor, processes: int) -> None:
    """Each printed start command differs from the node's own only by the remedy."""
    with running(store, insecure=False) as node:
        assert node.stop() == 0
        node.flags = ["--fault-injection", "--debug", "--insecure", "--processes", str(processes)]
        node.flags += ["--insecure-network", "127.0.1.0/24", "--advertise-sql", "db1.example:6432"]
        node.flags += ["--set", "autovacuum=off", "--set", "search_path=a, b"]
        node.start()
        doctor.at("--store", store).names("no-tls")
        for check in ("flags-for-tests", "autovacuum-off", "insecure"):
            finding = doctor.names(check)
            restart_as_printed(node, finding)
            assert check not in doctor.checks()
        assert "--set 'search_path=a, b'" in finding["command"]
        doctor.remedies(doctor.names("initial-password"))
        assert doctor.checks() == {"no-tls"}


@causes("disk-low", "disk-full")
def test_a_store_that_fills_its_map(store: Path, doctor: Doctor) -> None:
    with running(store, "--map-bytes", str(32 << 20)) as node:
        connection = node.connect()
        connection.execute("CREATE TABLE t (a text)")
        doctor.at("--url", url(node))
        fill = "INSERT INTO t SELECT repeat(md5(g::text), 30) FROM generate_series(1, 300) g"
        for _ in range(40):
            connection.execute(fill)
        room = "SELECT store_room_bytes FROM nodedb_internal.node_health"
        while "disk-low" not in [each["check"] for each in doctor.report()["findings"]]:
            before = query(node, room)
            for _ in range(3):
                connection.execute(fill)
            connection.execute("CHECKPOINT")
            # The level follows once a second, and must not pass from ample to full.
            wait_for(lambda before=before: query(node, room) != before, 30, "less room")
        doctor.names("disk-low", "the limit is --map-bytes")
        with contextlib.suppress(psycopg.errors.DiskFull):
            while True:
                connection.execute(fill)
        finding = doctor.names("disk-full", "the limit is --map-bytes")
        doctor.at("--url", node.http_url).names("disk-full")
        restart_as_printed(node, finding)
        doctor.at("--url", url(node)).misses("disk-full")
        query(node, fill)


@causes("disk-slow")
def test_a_slow_disk(store: Path, doctor: Doctor) -> None:
    if shutil.which("strace") is None:
        pytest.skip("strace is not installed")
    # -D: the node stays the process that was started. -f: slow flushes run in a thread.
    slowed = [
        "strace",
        "-D",
        "-f",
        "--seccomp-bpf",
        "-qq",
        "-o",
        os.devnull,
        "-e",
        "trace=fdatasync",
    ]
    slowed += ["-e", "inject=fdatasync:delay_enter=200000", str(NODEDB)]
    with running(store, program=slowed) as node:
        for number in range(10):
            query(node, f"CREATE TABLE t{number} AS SELECT 1")
        doctor.at("--url", url(node)).names("disk-slow", "takes 2")
        doctor.at("--url", node.http_url).names("disk-slow")


@causes("node-starved")
def test_a_node_without_processor_time(store: Path, doctor: Doctor) -> None:
    core = {min(os.sched_getaffinity(0))}
    with running(store) as node:
        os.sched_setaffinity(node.process_id, core)
        rival = subprocess.Popen([sys.executable, "-c", "while True: pass"])
        client = node.connect()

        def work() -> None:
            with contextlib.suppress(psycopg.Error):
                while True:
                    client.execute("SELECT sum(g % 7) FROM generate_series(1, 100000) g")

        worker = threading.Thread(target=work)
        try:
            os.sched_setaffinity(rival.pid, core)
            worker.start()
            doctor.at("--url", url(node)).names("node-starved")
            doctor.at("--url", node.http_url).names("node-starved")
        finally:
            rival.kill()
            rival.wait()
            node.kill()
            worker.join()


@causes("reads-fill-a-core")
def test_a_node_that_is_saturated_with_reads(store: Path, doctor: Doctor) -> None:
    """The thresholds suit a small machine that runs other tests too."""
    small = "--threshold", "cores=1", "--threshold", "core_share=0.15"
    with running(store) as node, ThreadPoolExecutor(1) as pool:
        client, is_over = node.connect(), threading.Event()
        client.execute("CREATE TABLE t AS SELECT g AS n FROM generate_series(1, 2000) g")
        statement = ["SELECT count(*) FROM t a JOIN t b USING (n)"]

        def work() -> None:
            while not is_over.is_set():
                client.execute(statement[0])

        working = pool.submit(work)
        try:
            finding = doctor.at("--url", url(node), *small).names("reads-fill-a-core")
            statement[0] = "WITH w AS (UPDATE t SET n = n RETURNING n) SELECT count(*) FROM w"
            doctor.misses("reads-fill-a-core")
        finally:
            is_over.set()
            working.result()
        assert "--processes auto" in finding["command"]


@causes("memory-short")
def test_a_node_near_its_memory(store: Path, doctor: Doctor) -> None:
    with running(store, "--memory-bytes", str(256 << 20)) as node:
        # A statement is refused long before the node is full, so the limit is near.
        ((used,),) = query(node, "SELECT memory_bytes FROM nodedb_internal.node_health")
        doctor.at("--store", store, "--threshold", f"memory_share={(used / (1 << 20) + 16) / 256}")
        assert "memory-short" not in doctor.checks()
        hoarder = node.connect()
        for number in range(12):  # Settings stay in memory, while written rows would go to disk.
            hoarder.execute(
                f"SELECT set_config('hoard.n{number}', repeat('x', 6 << 20), false) = ''"
            )
            if "memory-short" in doctor.checks():
                break
        restart_as_printed(node, doctor.names("memory-short", "of 256 MiB", seconds=0))
        assert query(node, "SELECT memory_limit_bytes >> 20 FROM nodedb_internal.node_health") == [
            (512,)
        ]


@causes("descriptors-short")
def test_too_few_descriptors(store: Path, doctor: Doctor) -> None:
    if shutil.which("prlimit") is None:
        pytest.skip("prlimit is not installed")
    with running(store, program=["prlimit", "--nofile=256", str(NODEDB)]) as node:
        finding = doctor.at("--store", store).names("descriptors-short", "of 1000 connections")
        restart_as_printed(node, finding)
        assert "descriptors-short" not in doctor.checks()


@causes("certificate-expires", "certificate-refused")
def test_certificates_of_a_running_node(store: Path, tmp_path: Path, doctor: Doctor) -> None:
    make_trust(tmp_path, "certs", days=1)
    with running(store, "--certs-dir", str(tmp_path / "certs")) as node:
        doctor.at("--url", node.http_url).names("certificate-expires", "expires in 24 hours")
        finding = doctor.at("--url", url(node)).names("certificate-expires", "node.crt of node 1")
        assert finding["weight"] == "critical"
        assert "certificate-file-expires" not in doctor.at(*flags_of(node)).checks(), "said once"
        doctor.remedies(finding, CA_DIR=tmp_path / "authority")
        (tmp_path / "certs/node.crt").write_text("cut off")
        doctor.names("certificate-refused", "not a certificate and its key")
        where = ["--certs-dir", tmp_path / "certs", "--ca-dir", tmp_path / "authority"]
        cert("create-node", *where, "--overwrite", "127.0.0.1")
        doctor.misses("certificate-refused")


@causes("check-failed")
def test_an_index_that_lacks_an_entry(store: Path, doctor: Doctor) -> None:
    with running(store) as node:
        query(node, "CREATE TABLE t (v text UNIQUE); INSERT INTO t VALUES ('lost entry')")
        with opened_engine(node) as engine:
            space, key = holders(engine, b"lost entry")[-1]
            space.delete(key)
        query(node, "CHECK CLUSTER")
        finding = doctor.at("--url", url(node)).names("check-failed", "has 1 missing")
        assert "REINDEX INDEX public.t_v_key" in shell(finding["command"])
        query(node, "REINDEX INDEX public.t_v_key")
        query(node, "CHECK CLUSTER INDEXES")
        doctor.misses("check-failed")


@causes("alert")
def test_an_alert_without_a_check_of_its_own(store: Path, doctor: Doctor) -> None:
    with running(store, "--fault-injection") as node:
        http(node, "/debug/fault", {"clock_offset_ms": 3_600_000})
        query(node, "CREATE TABLE t AS SELECT 1")
        http(node, "/debug/fault", {})
        doctor.at("--url", url(node)).names("alert", "ahead of its clock")


@causes("join-token-without-secret", "too-few-nodes")
def test_a_cluster_that_has_lost_its_secret(store: Path, tmp_path: Path, doctor: Doctor) -> None:
    cert("create-secret", tmp_path / "secret")
    rpc = f"127.0.0.1:{free_ports(1)[0]}"
    flags = ["--cluster-secret-file", str(tmp_path / "secret"), "--rpc-addr", rpc, "--join", rpc]
    with running(store, *flags) as node:
        query(node, "ALTER CLUSTER SET require_join_token = on")
        assert doctor.at("--store", store).checks() == {"insecure", "too-few-nodes"}
        assert f"--join {rpc}" in doctor.names("too-few-nodes", "only 1 can vote")["advice"]
        assert node.stop() == 0
        del node.flags[:2]
        node.start()
        doctor.remedies(doctor.names("join-token-without-secret"))
