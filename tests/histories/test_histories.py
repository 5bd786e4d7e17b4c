"""Workloads on a cluster while faults strike: nothing that clients saw is forbidden.

Short runs with one killed leader here; with the marker ``slow`` minutes of every fault for each
workload and level. ``python -m tests.histories.run`` does the same by hand.
"""

from __future__ import annotations

import asyncio
import random
from dataclasses import replace
from typing import TYPE_CHECKING, get_args

import pytest

from tests.histories.home_lists import HomeLists
from tests.histories.nemesis import Kind, Strike
from tests.histories.partial_faults import PARTIAL_KINDS
from tests.histories.run import (
    READY_SECONDS,
    WORKLOADS,
    Plan,
    describe_stalls,
    keep,
    make_cluster,
    partial_plans,
    plans_on_homes,
    run,
    run_alone,
)
from tests.lib.cluster_process import ClusterProcess, wait_for
from tests.lib.repository import ROOT
from tests.serializability.checker import FORBIDDEN

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.serializability.checker import Level

SHORT_SECONDS = 4.0
LONG_SECONDS = 150.0
WRITES_MIN = 20
KILL = Strike("kill", 1, 0, 1, "isolated", is_everywhere=False, hold_seconds=1, calm_seconds=1)
WITHOUT_GUARD = """
from nodedb.pgwire.answer_guard import AnswerGuard
AnswerGuard.arm = lambda *_: None
"""
CANARIES: dict[str, Level] = {
    "looks_again": "read committed",
    "first_committer_wins": "repeatable read",
    "validates_reads": "serializable",
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    plan = Plan(workload="bank", level="serializable", seconds=0, seed=0)
    cluster = make_cluster(tmp_path_factory.mktemp("histories"), plan)
    try:
        cluster.start()
        wait_for(cluster.is_whole, READY_SECONDS, "voter on every node")
        yield cluster
    finally:
        cluster.close()


@pytest.mark.timeout(120)
@pytest.mark.parametrize("workload", WORKLOADS)
def test_a_killed_leader(cluster: ClusterProcess, workload: str, tmp_path: Path) -> None:
    level = random.Random(workload).choice(WORKLOADS[workload].levels)
    seed = random.randrange(1 << 30)
    plan = Plan(
        workload=workload,
        level=level,
        seconds=SHORT_SECONDS,
        seed=seed,
        kinds=("kill",),
        writes_min=WRITES_MIN + 1,
    )
    report = run(cluster, plan, iter([KILL]))
    print(report)
    if report.findings:
        keep(report, cluster, tmp_path)
    assert not report.findings, f"{report}\nhistory and logs: {tmp_path}"
    assert len(report.nemesis.struck) == 1
    assert len(report.record.acknowledged_at) > WRITES_MIN


@pytest.mark.timeout(400)
@pytest.mark.parametrize("seconds", [1, pytest.param(LONG_SECONDS, marks=pytest.mark.slow)])
def test_homes_and_hashed_tables_under_every_fault(seconds: float) -> None:
    """A run lasts at least until each fault has had its effect, and each path was taken."""
    reports = run_alone(*plans_on_homes(seconds, random.randrange(1 << 30)))
    print(*reports, describe_stalls(reports), sep="\n")
    for report in reports:
        assert not report.findings, str(report)
        assert len(report.record.acknowledged_at) > WRITES_MIN


@pytest.mark.slow
@pytest.mark.timeout(400)
def test_faults_that_are_less_than_a_crash() -> None:
    """The run lasts until each kind has struck once."""
    reports = run_alone(*partial_plans(60, random.randrange(1 << 30), PARTIAL_KINDS))
    print(*reports, describe_stalls(reports), sep="\n")
    for report in reports:
        assert not report.findings, str(report)
        assert len(report.record.acknowledged_at) > WRITES_MIN


@pytest.mark.slow
@pytest.mark.timeout(400)
def test_a_cluster_that_takes_local_snapshots_of_any_table_is_caught(monkeypatch) -> None:
    """Clients take turns, because a busy process hears of new timestamps too soon to be stale."""
    step = HomeLists.step

    def findings(checks_off):
        turn = asyncio.Lock()

        async def step_in_turn(workload, client):
            async with turn:
                await client.until_done("SET nodedb.forwarding = off")  # A leader is never stale.
                await step(workload, client)

        monkeypatch.setattr(HomeLists, "step", step_in_turn)
        lists, *_ = plans_on_homes(20, 1, (), checks_off)
        (report,) = run_alone(replace(lists, is_on_homes=False))
        print(report)
        return {finding.partition("\n")[0] for finding in report.findings}

    assert "G-single-realtime" in findings("leads_snapshot_tables")
    assert not findings("")


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize("workload", ["list-append", "bank"])
def test_every_node_coordinates_and_holds_only_its_share(workload: str) -> None:
    seed = random.randrange(1 << 30)
    plans = [
        Plan(
            workload=workload,
            level=level,
            seconds=LONG_SECONDS,
            seed=seed,
            nodes=4,
            num_groups=0,
            kinds=tuple(kind for kind in get_args(Kind) if kind not in PARTIAL_KINDS),
        )
        for level in WORKLOADS[workload].levels
    ]
    for report in run_alone(*plans):
        print(report)
        assert not report.findings, str(report)


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    ("workload", "level"),
    [(name, level) for name, workload in WORKLOADS.items() for level in workload.levels],
)
def test_every_fault_at_length(workload: str, level: Level) -> None:
    seed = random.randrange(1 << 30)
    (report,) = run_alone(Plan(workload=workload, level=level, seconds=LONG_SECONDS, seed=seed))
    print(report)
    assert not report.findings, str(report)


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize(("check", "level"), CANARIES.items())
def test_a_cluster_without_a_check_is_caught(check: str, level: Level) -> None:
    plan = Plan(
        workload="list-append", level=level, seconds=20, seed=1, kinds=("kill",), checks_off=check
    )
    (report,) = run_alone(plan)
    print(report)
    names = {finding.partition("\n")[0] for finding in report.findings}
    assert names & FORBIDDEN[level], str(report)


@pytest.mark.slow
@pytest.mark.timeout(180)
@pytest.mark.parametrize("is_guarded", [True, False])
def test_two_holders_get_answers_only_without_the_guard(tmp_path: Path, is_guarded: bool) -> None:
    plan = Plan(workload="lock-election", level="read committed", seconds=30, seed=1, num_groups=3)
    cluster = make_cluster(tmp_path, plan)
    if not is_guarded:
        (tmp_path / "sitecustomize.py").write_text(WITHOUT_GUARD)
        for node in cluster.nodes:
            node.environment = node.environment | {"PYTHONPATH": f"{tmp_path}:{ROOT}"}
    cut = replace(KILL, kind="partition", group=0, hold_seconds=7)
    try:
        cluster.start()
        wait_for(cluster.is_whole, READY_SECONDS, "voter on every node")
        report = run(cluster, plan, (replace(cut, place=n % 3) for n in range(6)))
    finally:
        cluster.close()
    print(report)
    expected = set() if is_guarded else {"two holders both got answers:"}
    assert {finding.partition("\n")[0] for finding in report.findings} == expected
