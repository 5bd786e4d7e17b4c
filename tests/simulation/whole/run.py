"""Runs whole nodes in deterministic simulation. Options replace what a seed has drawn."""

import argparse
import dataclasses
import sys
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from pathlib import Path

from tests.histories.patient import summary
from tests.simulation.whole import entered
from tests.simulation.whole.canaries import CANARIES
from tests.simulation.whole.faults import FAULTS
from tests.simulation.whole.launcher import Launcher, SimulationFailed, simulate
from tests.simulation.whole.leader_faults import LEADER_FAULTS
from tests.simulation.whole.miniatures import MINIATURES
from tests.simulation.whole.operations import OPERATIONS
from tests.simulation.whole.origins import ORIGINS
from tests.simulation.whole.plan import READS, THEMES, Plan, draw_plan
from tests.simulation.whole.trial import Report, run_trial
from tests.simulation.whole.workloads.registry import WORKLOADS

_VALUES = (
    "--nodes",
    "--seconds",
    "--calm",
    "--origin",
    "--reads",
    "--schedule",
    "--double",
    "--strict",
)
_LISTS = {
    "--workloads": WORKLOADS,
    "--faults": FAULTS,
    "--operations": OPERATIONS,
    "--canaries": CANARIES,
    "--miniatures": MINIATURES,
}


def run_plan(
    plan: Plan, *, twice: bool = False, functions: bool = False, keep: Path | None = None
) -> Report:
    """Raises SimulationFailed, which ends with the command that repeats the run."""
    seed = plan.world_seed
    try:
        report = simulate(run_trial, plan, functions, keep is not None, seed=seed, keep=keep)
        if twice:
            with Launcher() as launcher:  # Its objects have other addresses.
                if launcher.run(run_trial, plan, seed=seed).trace != report.trace:
                    raise SimulationFailed(f"seed {plan.seed} gives two different traces")
    except SimulationFailed as failure:
        raise SimulationFailed(f"{failure}\nrepeat: {plan.command()}") from None
    return report


def _outcome(options: argparse.Namespace, seed: int) -> Report | SimulationFailed:
    given = {flag[2:]: getattr(options, flag[2:]) for flag in (*_VALUES, *_LISTS)}
    drawn = draw_plan(seed, options.theme)
    plan = dataclasses.replace(drawn, **{k: v for k, v in given.items() if v is not None})
    try:
        return run_plan(plan, twice=options.twice, functions=options.functions, keep=options.keep)
    except SimulationFailed as failure:
        return failure


def _names(known, text: str) -> tuple[str, ...]:
    names = tuple(filter(None, text.split(",")))
    if unknown := [name for name in names if name not in known]:
        raise argparse.ArgumentTypeError(f"{unknown[0]} is none of {', '.join(known)}")
    return names


def _options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1, help="the first seed")
    parser.add_argument("--runs", type=int, default=1, help="how many seeds")
    parser.add_argument("--jobs", type=int, default=1, help="how many of them run at a time")
    parser.add_argument("--theme", choices=THEMES, default="mixed", help="what seeds draw from")
    parser.add_argument("--nodes", type=int)
    parser.add_argument("--seconds", type=float, help="simulated seconds under load")
    parser.add_argument("--calm", type=float, help="the longest pause before a fault, in seconds")
    parser.add_argument("--origin", choices=ORIGINS, help="how the cluster is founded")
    parser.add_argument("--reads", choices=READS, help="where strong reads are answered")
    parser.add_argument("--schedule", type=int, help="1, 2, ...: the same plan with other delays")
    parser.add_argument("--double", type=float, help="the share of failovers with a second fault")
    parser.add_argument(
        "--strict", action="store_true", help="no error for patient clients of living nodes"
    )
    for flag, known in _LISTS.items():
        parser.add_argument(flag, type=partial(_names, known), help=",".join(known))
    parser.add_argument("--twice", action="store_true", help="run each again, and compare traces")
    parser.add_argument("--functions", action="store_true", help="count the functions entered")
    parser.add_argument("--fail-fast", action="store_true", help="stop at the first failure")
    parser.add_argument("--keep", type=Path, help="a new folder for one run's logs and packets")
    options = parser.parse_args()
    if options.theme == "failover" and set(options.faults or ()) - set(LEADER_FAULTS):
        parser.error(f"the faults of this theme are {', '.join(LEADER_FAULTS)}")
    return options


def main() -> int:
    options = _options()
    seeds, failed, passed = range(options.seed, options.seed + options.runs), [], []
    with ProcessPoolExecutor(options.jobs) as pool:
        outcomes = (pool.map if options.jobs > 1 else map)(partial(_outcome, options), seeds)
        for seed, outcome in zip(seeds, outcomes, strict=True):
            if isinstance(outcome, Report):
                passed.append(outcome)
                print(f"seed {seed}: {outcome.counts['ok']} ok, trace {outcome.trace}", flush=True)
                continue
            failed.append(seed)
            print(f"FAILED {outcome}", flush=True)
            if options.fail_fast:
                pool.shutdown(cancel_futures=True)
                break
    counts = sum((report.counts for report in passed), Counter())
    print(", ".join(f"{count} {name}" for name, count in sorted(counts.items())))
    if blocks := sum((report.blocks for report in passed), Counter()):
        print(summary.describe(blocks))
    if options.functions:
        print(*entered.describe(set().union(*(each.functions for each in passed))), sep="\n")
    seconds = sum(report.loaded_seconds for report in passed)
    print(f"{len(passed)} passed, with {seconds:.0f} s under load; failed: {failed or 'none'}")
    return int(bool(failed))


if __name__ == "__main__":
    sys.exit(main())
