"""What one node shows of itself: metrics, health, history, events and alerts; and to whom."""

from __future__ import annotations

import datetime
import os
import shutil
import subprocess
import sys
import threading
import time
from typing import TYPE_CHECKING

import psutil
import psycopg
import pytest
from psycopg import errors

from sql.ast.utility import SHOW_SOURCES
from sql.release import RELEASE
from sql.system_catalogs.cluster_views import INTERNAL_VIEWS
from tests.lib.authority import Authority
from tests.lib.cluster_process import http, query, wait_for
from tests.lib.machine_process import one_in_each, pids, stopped
from tests.lib.node_process import running
from tests.lib.tls_clients import reload
from tests.lib.watching import SECONDS, alerted, events, fresh_table, metric, shown, waiting

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

MIB = 1 << 20


@pytest.fixture(scope="module")
def started(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    with running(tmp_path_factory.mktemp("health") / "store", "--max-connections", "20") as node:
        query(node, "CREATE ROLE watcher LOGIN IN ROLE pg_monitor; CREATE ROLE clerk LOGIN")
        yield node


@pytest.fixture
def own(started: NodeProcess) -> Iterator[NodeProcess]:
    yield started
    started.close_connections()


def test_resources_and_version_are_those_that_the_system_tells(own: NodeProcess) -> None:
    process, disk = psutil.Process(own.process_id), shutil.disk_usage(own.store)
    before = sum(process.cpu_times()[:2])
    assert before - 0.02 <= metric(own, "process_cpu_seconds_total") <= sum(process.cpu_times()) + 1
    resident = process.memory_info().rss
    assert metric(own, "process_resident_memory_bytes") == pytest.approx(resident, rel=0.2)
    assert metric(own, "process_open_fds") == pytest.approx(process.num_fds(), abs=4)
    assert metric(own, "process_max_fds") == process.rlimit(psutil.RLIMIT_NOFILE)[0]
    assert metric(own, "nodedb_build_info", version=RELEASE) == 1
    assert metric(own, "nodedb_connections_limit") == 20
    assert metric(own, "nodedb_disk_size_bytes") == disk.total
    assert 0 < metric(own, "nodedb_disk_free_bytes") < disk.total
    (row,) = shown(own, "SHOW NODE HEALTH")
    assert (row["ready"], row["reasons"], row["version"]) == (True, "", RELEASE)
    assert (row["disk_total_bytes"], row["store"]) == (disk.total, str(own.store))
    assert 10 * MIB < row["memory_bytes"] < resident < row["memory_limit_bytes"]
    assert row["descriptors"] == pytest.approx(process.num_fds(), abs=4)
    assert (row["connections_limit"], row["certificate"]) == (20, None)


def test_the_memory_of_a_query_is_counted_until_it_ends(own: NodeProcess) -> None:
    sort = "SELECT repeat(n::text, 200) FROM generate_series(10000, 19999) n ORDER BY 1 DESC"
    connection = own.connect()
    connection.execute(f"BEGIN; DECLARE c CURSOR FOR {sort}; FETCH 1 FROM c")
    assert metric(own, "nodedb_query_memory_bytes") > 5 * MIB
    assert shown(own, "SHOW NODE HEALTH")[0]["query_memory_bytes"] > 5 * MIB
    connection.execute("ROLLBACK")
    wait_for(lambda: not metric(own, "nodedb_query_memory_bytes"), SECONDS, "its release")
    connection.execute(sort)
    with pytest.raises(errors.DivisionByZero):
        connection.execute(f"SELECT 1 / (length(x) - 1000) FROM ({sort}) s (x)")
    wait_for(lambda: not metric(own, "nodedb_query_memory_bytes"), SECONDS, "its release")


def test_lock_waits_and_the_longest_transaction(own: NodeProcess) -> None:
    fresh_table(own)
    names = "lock_waits", "longest_lock_wait_seconds", "longest_transaction_seconds"
    holder, waiter = own.connect(application_name="night job"), own.connect(user="clerk")
    holder.execute("BEGIN")
    holder.execute("UPDATE t SET v = 2")
    with waiting(own, waiter, "UPDATE t SET v = 3"):
        count, waited, oldest = (metric(own, f"nodedb_{name}") for name in names)
        assert count == 1
        assert 0 < waited < oldest
        (row,) = shown(own, "SHOW LOCK WAITS", user="watcher")
        assert (row["waiter_user"], row["waiter_query"]) == ("clerk", "UPDATE t SET v = 3")
        assert (row["blocker_user"], row["blocker_application"]) == ("nodedb", "night job")
        assert (row["blocker_query"], row["relation"]) == ("UPDATE t SET v = 2", "t")
        (hidden,) = shown(own, "SHOW LOCK WAITS", user="clerk")
        assert hidden["blocker_query"] == "<insufficient privilege>"
        assert hidden["blocker_client"] is None
        query(own, "SELECT pg_terminate_backend(blocker_pid) FROM [SHOW LOCK WAITS]")
    assert [metric(own, f"nodedb_{name}") for name in names] == [0, 0, 0]


def test_connections_near_their_limit(own: NodeProcess) -> None:
    for _ in range(17):
        own.connect()
    assert alerted(own, "NodedbConnectionsNearLimit") == [1]
    own.close_connections()
    wait_for(lambda: not alerted(own, "NodedbConnectionsNearLimit"), SECONDS, "its end")


def test_pg_monitor_opens_all_that_looks_and_nothing_that_acts(own: NodeProcess) -> None:
    watcher, clerk = own.connect(user="watcher"), own.connect(user="clerk")
    looking = [f"SHOW {what}" for what in SHOW_SOURCES if what != "schedule history"]
    looking += [f"TABLE nodedb_internal.{view}" for view in INTERNAL_VIEWS]
    guarded = ["SHOW NODE 1", "SHOW RAFT GROUP 1", "EXPLAIN REBALANCE", "SHOW NODES"]
    guarded += ["SHOW NODE HEALTH", "SHOW NODE HISTORY FOR '1h'", "SHOW EVENTS", "SHOW ALERTS"]
    for text in (*looking, *guarded):
        assert watcher.execute(text).description, text
    for text in guarded:
        with pytest.raises(errors.InsufficientPrivilege):
            clerk.execute(text)
    for text in (
        "KILL CONNECTION '127.0.0.1:1'",
        "REBALANCE",
        "CANCEL MIGRATION ALL",
        "ALTER GROUP 1 SPLIT",
        "ALTER CLUSTER SET may_lead = off",
        "ALTER NODE 1 SET may_lead = off",
        "ALTER CLUSTER DECOMMISSION NODE 1",
        "ALTER CLUSTER FORGET NODE 1",
        "ALTER SYSTEM SET work_mem = '8MB'",
        f"SELECT pg_terminate_backend({clerk.info.backend_pid})",
    ):
        with pytest.raises(errors.InsufficientPrivilege):
            watcher.execute(text)
    query(own, "SELECT 1 AS of_the_superuser")
    seen = "SELECT count(*) FROM nodedb_internal.statements WHERE query ~ 'of_the_super(user)'"
    assert [each.execute(seen).fetchone() for each in (watcher, clerk)] == [(1,), (0,)]


@pytest.mark.parametrize(
    ("clauses", "sqlstate"),
    [
        ("FOR 'lately'", "22007"),
        ("FOR '-1 hour'", "22023"),
        ("STEP '0'", "22023"),
        ("FOR 5", "42601"),
        ("STEP '1h' FOR '1h'", "42601"),
    ],
)
def test_a_span_that_is_none(own: NodeProcess, clauses: str, sqlstate: str) -> None:
    with pytest.raises(psycopg.Error) as caught:
        query(own, f"SHOW NODE HISTORY {clauses}")
    assert caught.value.sqlstate == sqlstate


def test_history_and_events_outlast_restarts(store: Path) -> None:
    with running(store) as node:
        connection = node.connect()
        for _ in range(50):
            with pytest.raises(errors.DivisionByZero):
                connection.execute("SELECT 1 / 0")
        query(node, "ALTER SYSTEM SET application_name = 'a secret'")
        assert node.stop() == 0
        node.start().kill()
        node.start()
        rows = shown(node, "SHOW NODE HISTORY FOR '100 years' STEP '1 ms'")
        assert {row["seconds"] for row in rows} == {10}
        busy = [row for row in rows if row["errors_per_second"]]
        assert busy
        for row in busy:
            assert row["errors_per_second"] <= row["statements_per_second"]
            assert 0 < row["latency_p50_ms"] <= row["latency_p99_ms"]
            assert min(row["cpu_percent"], row["memory_bytes"], row["disk_free_bytes"]) > 0
        assert {row["seconds"] for row in shown(node, "TABLE nodedb_internal.node_history")} == {
            300
        }
        assert [row["message"] for row in reversed(shown(node, "SHOW EVENTS"))][:5] == [
            "node 1 has started",
            "application_name was set by ALTER SYSTEM",
            "node 1 has stopped: SIGTERM",
            "node 1 has started",
            "node 1 has started; its last run did not end in order",
        ]


def test_a_certificate_is_alerted_until_a_new_one_is_in_use(store: Path, tmp_path: Path) -> None:
    authority, certs, login = Authority("green"), tmp_path / "certs", {"password": "root"}
    authority.issue(certs, days=1)
    (tmp_path / "password").write_text("root")
    flags = "--superuser-password-file", str(tmp_path / "password"), "--certs-dir", str(certs)
    with running(store, *flags, insecure=False) as node:
        (row,) = shown(node, "SHOW NODE HEALTH", **login)
        left = row["certificate_expires_at"] - datetime.datetime.now(datetime.UTC)
        assert (row["certificate"], left.days) == ("node.crt", 0)
        assert alerted(node, "NodedbCertificateExpiresNow", **login) == [1]
        authority.issue(tmp_path / "other", days=9)
        shutil.copy(tmp_path / "other/node.crt", certs)  # Without its key.
        assert "stays in force" in reload(node)
        assert alerted(node, "NodedbCertificateExpiresNow", **login) == [1]
        expiry = metric(node, "nodedb_certificate_expiry_timestamp_seconds", certificate="node.crt")
        assert expiry < time.time() + 86_400
        shutil.copy(tmp_path / "other/node.key", certs)
        reload(node)
        assert alerted(node, "NodedbCertificateExpiresNow", **login) == []
        renewed = wait_for(lambda: events(node, "certificate renewed", **login), SECONDS, "event")
        assert renewed == ["node 1 uses a new node.crt"]


def test_the_processes_of_a_node_are_one_row(store: Path) -> None:
    with running(store, "--processes", "2") as node:
        first, _ = one_in_each(node, 2)
        (row,) = shown(node, "SHOW NODE HEALTH")
        assert (row["processes"], row["ready"], row["store"]) == (2, True, str(store))
        assert row["connections"] >= 3
        assert row["memory_bytes"] == pytest.approx(metric(node, "nodedb_memory_used_bytes"), 0.2)
        history = wait_for(lambda: shown(node, "SHOW NODE HISTORY"), SECONDS, "a sample")
        assert {each["node_id"] for each in history} == {1}
        assert http(node, "/health/ready?quorum=optional")[0] == 200
        with stopped(pids(node)[1]):
            text = "SELECT answers, ready, reasons FROM [SHOW NODE HEALTH]"
            ((answers, is_ready, reasons),) = first.execute(text).fetchall()
            assert (answers, is_ready) == (True, False)
            assert "has a process, 512, that does not answer" in reasons


def test_a_node_says_that_it_is_starved_of_cpu(store: Path) -> None:
    with running(store) as node:
        core, is_over = {min(os.sched_getaffinity(0))}, threading.Event()

        def work() -> None:
            while not is_over.is_set():
                query(node, "SELECT sum(n) FROM generate_series(1, 100000) n")

        rival = subprocess.Popen([sys.executable, "-c", "while True: pass"])
        thread = threading.Thread(target=work)
        try:
            for process_id in (rival.pid, node.process_id):
                os.sched_setaffinity(process_id, core)
            thread.start()
            wait_for(lambda: events(node, "cpu starved"), SECONDS, "the event")
            assert alerted(node, "NodedbStarvedOfCpu") == [1]
            assert shown(node, "SHOW NODE HEALTH")[0]["cpu_starved"]
            assert metric(node, "nodedb_processor_is_short") == 1
            assert "starved of CPU" in node.log()
        finally:
            is_over.set()
            rival.kill()
            rival.wait()
            thread.join()
