"""A sample of the seeds, and that a seed repeats."""

from dataclasses import replace

import pytest

from tests.simulation.whole import entered
from tests.simulation.whole.plan import Plan, draw_plan
from tests.simulation.whole.run import run_plan


@pytest.mark.sample(2)
@pytest.mark.parametrize("seed", range(1, 33))
def test_seed(seed) -> None:
    assert run_plan(draw_plan(seed)).counts["ok"] > 0


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", range(1, 9))
def test_seed_with_tenants(seed) -> None:
    assert run_plan(draw_plan(seed, "tenants")).counts["ok"] > 0


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", range(1, 9))
def test_seed_with_readers(seed) -> None:
    assert run_plan(draw_plan(seed, "readers")).counts["readings"] > 0


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", range(1, 9))
def test_seed_with_fresh_reads(seed) -> None:
    assert run_plan(draw_plan(seed, "fresh-reads")).counts["ok"] > 0


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", range(1, 9))
def test_seed_with_partitioned_rewrites(seed) -> None:
    plan = replace(draw_plan(seed), workloads=("partitioned-rewrites",), miniatures=("changes",))
    assert run_plan(plan).counts["ok"] > 0


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", range(1, 9))
def test_seed_with_failing_leaders(seed) -> None:
    report = run_plan(replace(draw_plan(seed, "failover"), seconds=6.0))
    assert report.blocks["all", "all", "interrupted"] > 0


def test_a_seed_gives_the_same_trace_twice() -> None:
    plan = replace(
        draw_plan(33), nodes=3, seconds=3, workloads=("tickets",), faults=("power_loss",)
    )
    assert run_plan(plan, twice=True).counts["power_loss"] > 0


@pytest.mark.parametrize("origin", ["raised", "raised-one-group"])
def test_the_version_is_raised_amid_the_load(origin) -> None:
    counts = run_plan(Plan(1, 3, 1.5, ("bank",), ("kill",), (), origin=origin)).counts
    assert counts["upgrade"] == 1
    assert counts["ok"] > 0


def test_a_run_counts_the_functions_that_its_nodes_enter() -> None:
    report = run_plan(Plan(1, 1, 0.5, ("bank",), (), ()), functions=True)
    shares = dict(line.split(": ") for line in entered.describe(report.functions))
    assert not shares["txn"].startswith("0 of")


def test_the_command_names_what_the_seed_has_not_drawn() -> None:
    plan = replace(draw_plan(7), faults=(), seconds=1.5)
    assert plan.command().endswith(".run --seed 7 --seconds=1.5 --faults=")
