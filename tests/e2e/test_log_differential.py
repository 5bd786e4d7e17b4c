"""Backups taken at random moments of a random workload are what the archived log makes of them."""

from __future__ import annotations

import contextlib
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from random import Random, randrange
from typing import TYPE_CHECKING

import psycopg
import pytest

from nodedb.backup.keys import make_key_file
from nodedb.backup.log.archiver import Archiver
from nodedb.backup.log.as_of import ClusterAsOf
from nodedb.backup.log.history import catalog_events
from nodedb.backup.log.maintenance import log_faults
from nodedb.backup.log.moments import restorable
from nodedb.backup.manifest import moment_of
from nodedb.backup.repository import Repository
from nodedb.cli.main import main
from nodedb.cli.sql_client import ConnectionFailed, SqlFailed
from tests.e2e.log_workload import KINDS, LogWorkload, set_up
from tests.lib.archived import Archived, assert_sequences_ahead, url_of
from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.node_process import running
from tests.lib.object_store import ENVIRONMENT, FaultyProxy, running_s3

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from nodedb.backup.log.archiver import ArchiveStatus
    from tests.lib.cluster_process import ClusterProcess
    from tests.lib.node_process import NodeProcess

SECONDS = 180.0
MARKS = 16


@pytest.fixture
def seed() -> int:
    chosen = int(os.environ.get("SEED") or randrange(10**6))
    print(f"SEED={chosen}")
    return chosen


def test_each_moment_of_a_standalone_node_is_what_a_backup_had(tmp_path: Path, seed: int) -> None:
    random = Random(seed)
    with running(tmp_path / "store") as node:
        set_up(node.connect())
        archived, workload = Archived([node], tmp_path), LogWorkload(node.connect, seed)
        archived.archiver.step()
        archived.back_up()
        marks = {*random.sample(range(70), 4), 69}
        second_backup = random.randrange(70)
        for step in range(70):
            workload.step()
            if step in marks:
                archived.mark()
            if step == second_backup:
                archived.back_up()
            if random.random() < 0.2:
                archived.archiver.step()
        archived.archiver.step()
        archived.archiver.close()
    assert len(workload.done) > 0.8 * len(KINDS), workload.failed
    assert archived.compare_all() == len(marks)


def persist(act: Callable[[], object]) -> None:
    def attempt() -> bool:
        with contextlib.suppress(SqlFailed, ConnectionFailed, psycopg.OperationalError):
            act()
            return True
        return False

    wait_for(attempt, SECONDS, "an answer")


def disturb(cluster: ClusterProcess, random: Random, *, may_move: bool) -> None:
    if may_move and random.random() < 0.5:
        first, group = random.randrange(900), random.randint(1, 3)
        move = f"ALTER CLUSTER MOVE VSHARDS {first}-{first + 123} TO GROUP {group}"
        with contextlib.suppress(psycopg.Error):
            query(cluster.nodes[0], move)
        return
    node = cluster.leader() if random.random() < 0.6 else random.choice(cluster.nodes)
    node.kill()
    node.start(SECONDS)


@pytest.mark.timeout(1200)
@pytest.mark.parametrize(
    ("groups", "marks"),
    [
        (3, 3),
        pytest.param(1, MARKS, marks=pytest.mark.slow),
        pytest.param(3, MARKS, marks=pytest.mark.slow),
    ],
)
def test_each_moment_of_a_cluster_that_loses_nodes_is_what_a_backup_had(
    tmp_path: Path, seed: int, groups: int, marks: int
) -> None:
    random, stop = Random(seed), threading.Event()
    reports: list[ArchiveStatus] = []
    with running_cluster(tmp_path, 3, "--num-groups", str(groups)) as cluster:
        set_up(cluster.nodes[0].connect())
        archived = Archived(cluster.nodes, tmp_path)
        archived.archiver.step()
        archived.back_up()
        workloads = [
            LogWorkload(lambda n=n: cluster.nodes[n].connect(), seed + n) for n in range(3)
        ]

        def work(workload: LogWorkload) -> None:
            while not stop.wait(0.02):
                workload.step()

        second = Archiver(archived.repository, Archived(cluster.nodes[::-1], tmp_path).connect, 0.3)
        with ThreadPoolExecutor(5) as pool:
            tasks = [pool.submit(work, each) for each in workloads]
            tasks += [pool.submit(a.run, reports.append, stop) for a in (archived.archiver, second)]
            try:
                for number in range(marks):
                    goal = sum(each.done.total() for each in workloads) + random.randint(3, 20)
                    wait_for(
                        lambda goal=goal: sum(w.done.total() for w in workloads) >= goal,
                        SECONDS,
                        "progress",
                    )
                    persist(archived.mark)
                    if random.random() < 0.15:
                        persist(archived.back_up)
                    if number == 1 or (number and random.random() < 0.4):
                        disturb(cluster, random, may_move=groups > 1 and number > 1)
            finally:
                stop.set()
        for task in tasks:
            task.result()
        persist(archived.archiver.step)
        archived.archiver.close()
        assert "Traceback" not in cluster.logs()
    print("errors of the archivers:", {each.error for each in reports})
    assert not any(each.gap for each in reports)
    assert log_faults(archived.repository) == []
    assert len(restorable(archived.repository)) == 1
    assert archived.compare_all(was_quiet=False) == marks
    # No backup is ever of a moment between a change and its rows.
    changes = sorted({event.timestamp for event in catalog_events(archived.repository)})
    for timestamp in random.sample(changes, marks - 1):
        with ClusterAsOf(archived.repository, timestamp) as moment:
            assert_sequences_ahead(moment.read())


@pytest.mark.sample(1)
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("processes", ["1", "2"])
def test_a_moment_in_an_encrypted_store_that_was_away_is_restored_into_another_cluster(
    tmp_path: Path, seed: int, processes: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, value in ENVIRONMENT.items():
        monkeypatch.setenv(name, value)
    reports: list[ArchiveStatus] = []
    stop, key = threading.Event(), tmp_path / "key"
    with (
        running_s3() as s3,
        FaultyProxy(s3.port) as proxy,
        running(tmp_path / "source", "--processes", processes) as node,
        running(tmp_path / "target", groups="2") as target,
        ThreadPoolExecutor(1) as pool,
    ):
        set_up(node.connect())
        archived, workload = Archived([node], tmp_path), LogWorkload(node.connect, seed)
        location = f"s3://{s3.new_bucket()}/c?endpoint=http://127.0.0.1:{proxy.port}&attempts=1"
        cluster = archived.repository.cluster
        repository = Repository.open_or_create(location, make_key_file(key), cluster)
        archiver = Archiver(repository, archived.connect, 0.1)
        archiver.step()
        archived.back_up(repository)
        following = pool.submit(archiver.run, reports.append, stop)
        try:
            for fault in ("", "drop", "lose", ""):
                proxy.rule = lambda _method, _path, fault=fault: fault
                for _ in range(20):
                    workload.step()
                wait_for(
                    lambda f=fault: reports and bool(reports[-1].error) == bool(f), SECONDS, fault
                )
            workload.close()
            expected, timestamp = contents(node), archived.mark()
            query(node, "SELECT pg_sleep(0.002)")  # Moments are named by the millisecond.
            query(node, "DROP TABLE parted CASCADE")
            wait_for(lambda: reports[-1].until > timestamp + (1 << 18), SECONDS, "the archiver")
        finally:
            stop.set()
        following.result()
        where = "--repository", location, "--key-file", str(key)
        assert main(["restore", *where, "--at", moment_of(timestamp), "--url", url_of(target)]) == 0
        assert contents(target) == expected
    assert not any(each.gap for each in reports)


def contents(node: NodeProcess) -> dict[str, object]:
    """Return what SQL shows of the roles, the large objects and each table."""
    tables = "SELECT oid::regclass::text FROM pg_class WHERE relkind IN ('r', 'm') AND oid > 16383"
    texts = [
        f"SELECT md5(t::text) FROM {name} t" for (name,) in query(node, tables) if "pg_" not in name
    ]
    texts += (
        "SELECT rolname FROM pg_roles",
        "SELECT md5(lo_get(oid)) FROM pg_largeobject_metadata",
    )
    return {text: sorted(query(node, text)) for text in texts}
