"""Real nodes that lack one check: the histories must show it.

Whether a run meets the mistake is up to chance, so short runs are repeated until one does.
"""

from __future__ import annotations

import asyncio
import contextlib
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from tests.histories import lock_election
from tests.histories.home_lists import HomeLists
from tests.histories.run import READY_SECONDS, Plan, make_cluster, plans_on_homes, run, run_alone
from tests.histories.test_histories import KILL
from tests.lib.cluster_process import wait_for
from tests.lib.repository import ROOT
from tests.serializability.checker import FORBIDDEN

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from pathlib import Path

    from tests.histories.nemesis import Strike
    from tests.lib.cluster_process import ClusterProcess
    from tests.serializability.checker import Level

pytestmark = pytest.mark.timeout(400)
RUN_SECONDS = 1.5
SEEDS = range(1, 41)
CUT = replace(KILL, kind="partition", group=0, hold_seconds=7, calm_seconds=1)
WITHOUT_GUARD = """
from nodedb.pgwire.answer_guard import AnswerGuard
AnswerGuard.arm = lambda *_: None
"""
CANARIES: dict[str, Level] = {
    "validates_reads": "serializable",
    "first_committer_wins": "repeatable read",
    "looks_again": "read committed",
}


@contextlib.contextmanager
def started(cluster: ClusterProcess) -> Iterator[ClusterProcess]:
    with contextlib.closing(cluster):
        wait_for(cluster.start().is_whole, READY_SECONDS, "voter on every node")
        yield cluster


def findings(cluster: ClusterProcess, plan: Plan, faults: Iterable[Strike] = ()) -> set[str]:
    """Run a plan, and return the first line of each finding."""
    report = run(cluster, plan, iter(faults))
    print(report)
    return {finding.partition("\n")[0] for finding in report.findings}


@pytest.mark.sample(1)
@pytest.mark.parametrize(("check", "level"), CANARIES.items())
def test_a_cluster_without_a_check_is_caught(tmp_path: Path, check: str, level: Level) -> None:
    plan = Plan(
        workload="list-append", level=level, seconds=RUN_SECONDS, seed=0, kinds=(), checks_off=check
    )
    with started(make_cluster(tmp_path, plan)) as cluster:
        assert any(findings(cluster, replace(plan, seed=n)) & FORBIDDEN[level] for n in SEEDS)


@pytest.mark.soak
def test_a_cluster_that_takes_local_snapshots_of_any_table_is_caught(monkeypatch) -> None:
    """Clients take turns, because a busy process hears of new timestamps too soon to be stale.

    Only thousands of steps meet the mistake. ``takes_stale_snapshots`` of
    ``tests/simulation/whole/test_canaries.py`` meets it in a directed scenario.
    """
    step = HomeLists.step

    def findings_with(checks_off):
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

    assert "G-single-realtime" in findings_with("leads_snapshot_tables")
    assert not findings_with("")


@pytest.mark.parametrize("is_guarded", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_two_holders_get_answers_only_without_the_guard(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_guarded: bool
) -> None:
    monkeypatch.setattr(lock_election, "LONG_SHARE", 1)
    plan = Plan(
        workload="lock-election",
        level="read committed",
        seconds=0,
        seed=0,
        strikes_min=1,
        pause_seconds=0.2,
        num_groups=3,
    )
    cluster = make_cluster(tmp_path, plan)
    if not is_guarded:
        (tmp_path / "sitecustomize.py").write_text(WITHOUT_GUARD)
        for node in cluster.nodes:
            node.environment = node.environment | {"PYTHONPATH": f"{tmp_path}:{ROOT}"}
    with started(cluster):
        runs = (
            findings(cluster, replace(plan, seed=seed), [replace(CUT, place=seed % 3)])
            for seed in SEEDS[: 3 if is_guarded else 12]
        )
        expected = set() if is_guarded else {"two holders both got answers:"}
        assert next(filter(None, runs), set()) == expected
