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

from nodedb.backup.log.archiver import Archiver
from nodedb.backup.log.as_of import ClusterAsOf
from nodedb.backup.log.history import catalog_events
from nodedb.backup.log.moments import restorable
from nodedb.backup.log.upkeep import log_faults
from nodedb.cli.sql_client import ConnectionFailed, SqlFailed
from tests.e2e.archived import Archived, assert_sequences_ahead
from tests.e2e.cluster_process import query, running_cluster, wait_for
from tests.e2e.log_workload import KINDS, LogWorkload, set_up
from tests.e2e.node_process import running

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from nodedb.backup.log.archiver import ArchiveStatus
    from tests.e2e.cluster_process import ClusterProcess

SECONDS = 180.0
PATIENT = "--election-timeout-ms-min", "2000", "--election-timeout-ms-max", "4000"
MARKS = 16


@pytest.fixture
def seed() -> int:
    chosen = int(os.environ.get("SEED") or randrange(10**6))
    print(f"SEED={chosen}")
    return chosen


def test_each_moment_of_a_node_by_itself_is_what_a_backup_had(tmp_path: Path, seed: int) -> None:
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
    node.start()


@pytest.mark.slow
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("groups", [1, 3])
def test_each_moment_of_a_cluster_that_loses_nodes_is_what_a_backup_had(
    tmp_path: Path, seed: int, groups: int
) -> None:
    random, stop = Random(seed), threading.Event()
    reports: list[ArchiveStatus] = []
    with running_cluster(tmp_path, 3, "--num-groups", str(groups), *PATIENT) as cluster:
        set_up(cluster.nodes[0].connect())
        archived = Archived(cluster.nodes, tmp_path)
        archived.archiver.step()
        archived.back_up()
        workloads = [
            LogWorkload(lambda n=n: cluster.nodes[n].connect(), seed + n)  # type: ignore[misc]
            for n in range(3)
        ]

        def work(workload: LogWorkload) -> None:
            while not stop.wait(0.02):
                workload.step()

        second = Archiver(archived.repository, Archived(cluster.nodes[::-1], tmp_path).connect, 0.3)
        with ThreadPoolExecutor(5) as pool:
            tasks = [pool.submit(work, each) for each in workloads]
            tasks += [pool.submit(a.run, reports.append, stop) for a in (archived.archiver, second)]
            try:
                for _ in range(MARKS):
                    goal = sum(each.done.total() for each in workloads) + random.randint(3, 20)
                    wait_for(
                        lambda goal=goal: sum(w.done.total() for w in workloads) >= goal,  # type: ignore[misc]
                        SECONDS,
                        "progress",
                    )
                    persist(archived.mark)
                    if random.random() < 0.15:
                        persist(archived.back_up)
                    if random.random() < 0.4:
                        disturb(cluster, random, may_move=groups > 1)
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
    assert archived.compare_all() == MARKS
    # No backup is ever of a moment between a change and its rows.
    changes = sorted({event.timestamp for event in catalog_events(archived.repository)})
    for timestamp in random.sample(changes, 15):
        with ClusterAsOf(archived.repository, timestamp) as moment:
            assert_sequences_ahead(moment.read())
