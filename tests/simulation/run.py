"""Run many seeds: ``python -m tests.simulation.run --runs 1000 --from 1 --jobs 2``.

``--world transactions`` runs transactions over several groups instead, ``--world placement`` nodes
that join and leave, ``--world lives`` both, and vshards that move between the groups;
``--world lone`` the same on a single node.

A failure is printed with its log and the command that repeats it, and ends with exit status 1.
Interrupted (Control-C) it ends with the present seed.
"""

from __future__ import annotations

import argparse
import gc
import multiprocessing
import signal
import subprocess
import sys
import time
import traceback
from functools import partial
from typing import Final, NamedTuple

from tests.simulation.brief_homes import BriefHomesWorld
from tests.simulation.catalog_commits import DdlWorld
from tests.simulation.damage import DamagedWorld
from tests.simulation.distributed import DistributedWorld
from tests.simulation.home_moves import MovingHomesWorld
from tests.simulation.led_homes import HomeWorld
from tests.simulation.lone import LoneWorld
from tests.simulation.placement import PlacementWorld
from tests.simulation.read_modify_write import EditingWorld, HastyEditingWorld
from tests.simulation.regions import RegionsWorld
from tests.simulation.restless import RestlessWorld
from tests.simulation.spreading import SpreadingWorld
from tests.simulation.staged_commits import HastyStagedWorld, StagedWorld
from tests.simulation.transactions import HastyWorld, TransactionWorld
from tests.simulation.unfit import UnfitWorld
from tests.simulation.world import World

LOG_LINES = 200
WORLDS: Final[dict[str, type[World]]] = {
    "groups": World,
    "damage": DamagedWorld,
    "transactions": TransactionWorld,
    "hasty": HastyWorld,
    "staged": StagedWorld,
    "hasty-staged": HastyStagedWorld,
    "placement": PlacementWorld,
    "edits": EditingWorld,
    "hasty-edits": HastyEditingWorld,
    "lives": DistributedWorld,
    "ddl": DdlWorld,
    "led-homes": HomeWorld,
    "brief-homes": BriefHomesWorld,
    "restless": RestlessWorld,
    "moving-homes": MovingHomesWorld,
    "spreading": SpreadingWorld,
    "unfit": UnfitWorld,
    "regions": RegionsWorld,
    "lone": LoneWorld,
}


class Outcome(NamedTuple):
    """What became of one seed; ``failure`` is "" when no checker has fired."""

    seed: int
    failure: str
    faults: int
    operations: int
    virtual_seconds: float
    answers: dict[str, int]
    snapshots: int


def run_seed(seed: int, name: str = "groups") -> Outcome:
    """Run one seed to its end."""
    world = WORLDS[name](seed)
    failure = ""
    try:
        world.run()
    except BaseException as error:
        if isinstance(error, KeyboardInterrupt):
            raise
        log = "\n".join(world.log[-LOG_LINES:])
        failure = f"{log}\n{traceback.format_exc()}"
    gc.collect(1)
    return Outcome(
        seed,
        failure,
        len(world.faults.struck),
        world.operation_count,
        world.time.now - world.began_at,
        dict(world.answers),
        world.snapshots.installed_count,
    )


def commit_name() -> str:
    """Return the commit that was run, marked when there were changes on top."""
    told = subprocess.run(
        ["git", "describe", "--always", "--dirty=+"], capture_output=True, text=True, check=False
    )
    return told.stdout.strip() or "unknown"


def main(arguments: list[str] | None = None) -> int:
    """Run what the command line says."""
    parser = argparse.ArgumentParser(prog="python -m tests.simulation.run", description=__doc__)
    parser.add_argument("--runs", type=int, default=100)
    parser.add_argument("--from", type=int, default=1, dest="first")
    parser.add_argument("--world", choices=WORLDS, default="groups")
    parser.add_argument("--seed", type=int, help="this one alone")
    parser.add_argument("--jobs", type=int, default=1)
    parser.add_argument("-v", "--verbose", action="store_true")
    options = parser.parse_args(arguments)
    if options.seed is not None:
        options.first, options.runs = options.seed, 1
    seeds = range(options.first, options.first + options.runs)
    began = time.monotonic()
    outcomes = []
    if options.jobs > 1:
        with multiprocessing.get_context("fork").Pool(options.jobs) as pool:
            run = partial(run_seed, name=options.world)
            for outcome in pool.imap_unordered(run, seeds, chunksize=4):
                outcomes.append(outcome)
                tell(outcome, options.world, is_verbose=options.verbose)
    else:
        interrupts: list[int] = []
        signal.signal(signal.SIGINT, lambda number, _: interrupts.append(number))
        for seed in seeds:
            outcomes.append(run_seed(seed, options.world))
            tell(outcomes[-1], options.world, is_verbose=options.verbose)
            if interrupts:
                break  # What has run until then counts.
        seeds = seeds[: len(outcomes)]
    print(summary(outcomes, options.world, seeds, time.monotonic() - began))
    return 1 if any(outcome.failure for outcome in outcomes) else 0


def tell(outcome: Outcome, world: str = "groups", *, is_verbose: bool) -> None:
    """Print a failure, and with ``-v`` what every seed did."""
    if outcome.failure:
        print(f"seed {outcome.seed} failed\n{outcome.failure}")
        print(f"repeat with: make sim WORLD={world} SEED={outcome.seed}", flush=True)
    elif is_verbose:
        print(
            f"seed {outcome.seed}: {outcome.operations} operations, {outcome.faults} faults, "
            f"{outcome.snapshots} snapshots, {outcome.answers}",
            flush=True,
        )


def summary(outcomes: list[Outcome], world: str, seeds: range, real: float) -> str:
    """Say what was run, and on which commit."""
    return (
        f"{world} {seeds[0]} to {seeds[-1]} on {commit_name()}: {len(outcomes):,} runs, "
        f"{sum(outcome.faults for outcome in outcomes):,} faults, "
        f"{sum(outcome.operations for outcome in outcomes):,} operations, "
        f"{sum(outcome.virtual_seconds for outcome in outcomes):,.0f} virtual seconds "
        f"in {real:,.0f}, {sum(bool(outcome.failure) for outcome in outcomes)} failures"
    )


if __name__ == "__main__":
    sys.exit(main())
