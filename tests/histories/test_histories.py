"""Workloads on a cluster while faults strike: nothing that clients saw is forbidden.

In the short runs, clients go at full speed only around the beginning of each fault. The slow ones
have minutes of faults at full speed. ``python -m tests.histories.run`` does the same by hand.
"""

from __future__ import annotations

import random
from dataclasses import replace
from typing import TYPE_CHECKING, get_args

import pytest

from tests.histories.lock_election import LockElection
from tests.histories.nemesis import CUTS, Kind, Strike
from tests.histories.partial_faults import PARTIAL_KINDS
from tests.histories.run import (
    READY_SECONDS,
    TOGETHER,
    WORKLOADS,
    Plan,
    describe_stalls,
    keep,
    make_cluster,
    plans_on_homes,
    run,
    run_alone,
    run_together,
)
from tests.lib.cluster_process import ClusterProcess, wait_for

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.serializability.checker import Level

LONG_SECONDS = 150.0
WRITES_MIN = 20
KILL = Strike("kill", 1, 0, 1, "isolated", is_everywhere=False, hold_seconds=1, calm_seconds=0.5)
HOLD_SECONDS = 2.5
"""Longer than an election takes."""
EACH_STRIKE = (
    KILL,
    replace(KILL, kind="pause", hold_seconds=HOLD_SECONDS),
    *(replace(KILL, kind="partition", cut=cut, hold_seconds=HOLD_SECONDS) for cut in CUTS),
    replace(KILL, kind="transfer"),
    replace(KILL, is_everywhere=True),
)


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


def require_no_findings(plans: list[Plan], pause_seconds: float) -> None:
    """Run plans side by side on a cluster of their own."""
    paced = (
        replace(each, pause_seconds=pause_seconds, writes_min=WRITES_MIN + 1) for each in plans
    )
    reports = run_alone(*paced)
    print(*reports, describe_stalls(reports), sep="\n")
    for report in reports:
        assert not report.findings, str(report)
        assert len(report.record.acknowledged_at) > WRITES_MIN


@pytest.mark.timeout(120)
@pytest.mark.sample(2)
@pytest.mark.parametrize("workload", WORKLOADS)
def test_a_killed_leader(cluster: ClusterProcess, workload: str, tmp_path: Path) -> None:
    plan = Plan(
        workload=workload,
        level=random.Random(workload).choice(WORKLOADS[workload].levels),
        seconds=0,
        seed=random.randrange(1 << 30),
        kinds=("kill",),
        writes_min=WRITES_MIN + 1,
        strikes_min=1,
        pause_seconds=0.1,
    )
    report = run(cluster, plan, iter([KILL]))
    print(report)
    if report.findings:
        keep(report, cluster, tmp_path)
    assert not report.findings, f"{report}\nhistory and logs: {tmp_path}"
    assert len(report.nemesis.struck) == 1
    assert len(report.record.acknowledged_at) > WRITES_MIN


@pytest.mark.timeout(400)
def test_each_kind_of_kill_pause_and_cut(cluster: ClusterProcess, tmp_path: Path) -> None:
    seed = random.randrange(1 << 30)
    plans = [
        Plan(
            workload=workload,
            level=level,
            seconds=0,
            seed=seed,
            writes_min=WRITES_MIN + 1,
            strikes_min=len(EACH_STRIKE),
            pause_seconds=1,
        )
        for workload, level in (*TOGETHER, (LockElection.name, "read committed"))
    ]
    for report in run_together(cluster, plans, iter(EACH_STRIKE)):
        print(report)
        if report.findings:
            keep(report, cluster, tmp_path)
        assert not report.findings, f"{report}\nhistory and logs: {tmp_path}"
        assert len(report.nemesis.struck) == len(EACH_STRIKE)
        assert len(report.record.acknowledged_at) > WRITES_MIN


@pytest.mark.timeout(400)
@pytest.mark.parametrize(
    ("seconds", "pause_seconds"), [(1, 0.7), pytest.param(LONG_SECONDS, 0, marks=pytest.mark.slow)]
)
def test_homes_and_hashed_tables_under_every_fault(seconds: float, pause_seconds: float) -> None:
    """A run lasts at least until each fault has had its effect, and each path was taken."""
    require_no_findings(plans_on_homes(seconds, random.randrange(1 << 30)), pause_seconds)


EVERY_KIND = tuple(kind for kind in get_args(Kind) if kind not in PARTIAL_KINDS)


@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    ("workload", "kinds", "seconds", "pause_seconds"),
    [
        pytest.param("list-append", ("move", "resize", "ddl", "kill"), 0, 0.5, id="short"),
        *(
            pytest.param(each, EVERY_KIND, LONG_SECONDS, 0, id=each, marks=pytest.mark.slow)
            for each in ("list-append", "bank")
        ),
    ],
)
def test_every_node_coordinates_and_holds_only_its_share(
    workload: str, kinds: tuple[Kind, ...], seconds: float, pause_seconds: float
) -> None:
    seed = random.randrange(1 << 30)
    plans = [
        Plan(
            workload=workload,
            level=level,
            seconds=seconds,
            seed=seed,
            strikes_min=len(kinds),
            nodes=4,
            num_groups=0,
            kinds=kinds,
        )
        for level in WORKLOADS[workload].levels
    ]
    require_no_findings(plans, pause_seconds)


@pytest.mark.soak
@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    ("workload", "level"),
    [(name, level) for name, workload in WORKLOADS.items() for level in workload.levels],
)
def test_every_fault_at_length(workload: str, level: Level) -> None:
    """The faults of ``test_each_kind_of_kill_pause_and_cut``, at random and for minutes."""
    seed = random.randrange(1 << 30)
    (report,) = run_alone(Plan(workload=workload, level=level, seconds=LONG_SECONDS, seed=seed))
    print(report)
    assert not report.findings, str(report)
