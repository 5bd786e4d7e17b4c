"""The ordinary seeds catch each canary, and for the right reason."""

import shutil
from dataclasses import replace
from typing import NamedTuple

import pytest

from tests.simulation.whole.launcher import SimulationFailed
from tests.simulation.whole.plan import Plan, draw_plan
from tests.simulation.whole.run import run_plan

SEEDS = range(1, 101)
FIRST_SEEDS = {
    "forgets_spilled_locks": 14,
    "repeats_outside_effects": 44,
    "clears_rows_before_history": 43,
    "reads_the_present_fast": 13,
}
"""The seed that caught it last, which is tried before the others."""


class Sign(NamedTuple):
    """A pattern of the failure, and what a plan needs to show it."""

    failure: str
    workloads: tuple[str, ...]
    miniatures: tuple[str, ...] = ()
    nodes_min: int = 2
    theme: str = "mixed"

    def may_show_in(self, plan: Plan) -> bool:
        return (
            plan.nodes >= self.nodes_min
            and any(name in plan.workloads for name in self.workloads)
            and all(name in plan.miniatures for name in self.miniatures)
        )


SIGNS = {
    "keeps_revoked_mirrors": Sign("replicated: (stale|orphan)", ("replicated",)),
    "ignores_parent_locks": Sign("replicated: orphan", ("replicated",)),
    "reparses_the_message": Sign(r"sessions: EXECUTE \S+ gives", ("sessions",)),
    "burns_the_sequence_cache": Sign("burns its sequence cache", ("sessions",)),
    "forgets_spilled_locks": Sign("large-commits: ", ("large-commits",), nodes_min=1),
    "trusts_ddl_without_rows": Sign("migrations: (G2-item|G-single)", ("migrations",)),
    "repeats_outside_effects": Sign("slots: events are lost", ("slots",)),
    "clears_rows_before_history": Sign(
        r"(?s)background task failed.*old_versions\.py.*NoneType",
        ("migrations", "large-commits"),
        miniatures=("collection",),
        nodes_min=1,
    ),
    "reads_the_present_fast": Sign("stale-reads: back in time", ("stale-reads",), nodes_min=3),
    "takes_stale_snapshots": Sign(
        ": (G-single|lost append|torn at)", ("migrations", "large-commits"), nodes_min=3
    ),
}
TENANT_SIGN = Sign("tenants: .*(G-single|lost append)", ("tenants",), theme="tenants")
CASES = [
    *(pytest.param(name, sign, id=name) for name, sign in SIGNS.items()),
    pytest.param("keeps_revoked_mirrors", TENANT_SIGN, id="tenants"),
]


@pytest.mark.slow
@pytest.mark.timeout(1800)
@pytest.mark.parametrize(("canary", "sign"), CASES)
def test_an_ordinary_seed_catches(canary, sign, tmp_path) -> None:
    folder = tmp_path / "run"
    seeds = sorted(SEEDS, key=lambda seed: seed != FIRST_SEEDS.get(canary))

    def run_until_one_fails() -> None:
        for plan in filter(sign.may_show_in, (draw_plan(seed, sign.theme) for seed in seeds)):
            planted = replace(plan, canaries=(canary,))
            print(planted.command(), flush=True)
            run_plan(planted, keep=folder)
            shutil.rmtree(folder)

    with pytest.raises(SimulationFailed, match=sign.failure):
        run_until_one_fails()
    shutil.rmtree(folder)
