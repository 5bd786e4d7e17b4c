"""A sample of the seeds, and that a seed repeats."""

from dataclasses import replace

import pytest

from tests.simulation.whole.entered import of_older_clusters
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


def test_a_seed_gives_the_same_trace_twice() -> None:
    plan = replace(
        draw_plan(33), nodes=3, seconds=3, workloads=("tickets",), faults=("power_loss",)
    )
    assert run_plan(plan, twice=True).counts["power_loss"] > 0


@pytest.mark.parametrize(
    ("origin", "is_older"),
    [
        ("default", False),
        ("one-group", False),
        ("single-group", True),
        pytest.param("central", True, marks=pytest.mark.slow),
    ],
)
def test_only_an_older_cluster_enters_the_code_for_older_clusters(origin, is_older) -> None:
    plan = Plan(1, 3, 1.5, ("bank",), ("kill",), (), origin=origin)
    report = run_plan(plan, functions=True)
    assert bool(of_older_clusters(report.functions)) == is_older
    assert report.counts["upgrade"] == is_older


def test_the_command_names_what_the_seed_has_not_drawn() -> None:
    plan = replace(draw_plan(7), faults=(), seconds=1.5)
    assert plan.command().endswith(".run --seed 7 --seconds=1.5 --faults=")
