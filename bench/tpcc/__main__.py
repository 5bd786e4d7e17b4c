"""What does one application cost a cluster, at home or sharded by tenant?

| part | measures | targets |
| --- | --- | --- |
| round-trips | TPC-C on three simulated nodes | 4 on average in functions and procedures |
| rails | the most round trips of each statement | read 1, update 3, insert 7; by id alone 2 and 4 |
| instructions | TPC-C's busiest simulated node against a standalone node | in functions, 1.3 at home; sharded, 0.8 of three nodes and 0.45 of six |
| cpu | the same in CPU time on real servers, and PostgreSQL 15 | none |

The workload is derived from TPC-C, but is far smaller and has no think time, so its figures are no
TPC-C results. Every run of it ends with the consistency conditions. The exit status is 1 if one is
broken or a target is missed.

Usage: ``python -m bench.tpcc round-trips rails``, ``python -m bench.tpcc instructions --home``
"""

import argparse
import shutil
import statistics
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from bench.instructions import builds, profiles
from bench.scaling import ClusterShape
from bench.tpcc import cpu, round_trips
from bench.tpcc.schema import Scale
from bench.tpcc.statements import spec
from bench.tpcc.terminals import Run
from bench.tpcc.transactions import FORMS
from tests.simulation.whole.launcher import simulate

SHAPES = {
    "three": ClusterShape(3, 3),
    "six": ClusterShape(6, 3),
    "processes": ClusterShape(processes=4),
}
ROUND_TRIPS = {"functions": 4, "procedures": 4}
WITH_TENANT, BY_ID = {"read": 1, "update": 3, "insert": 7}, {"read": 2, "update": 4}
AT_HOME, SHARDED = {"three": 1.3}, {"three": 0.8, "six": 0.45}


def _judge(line: str, figure: float, target: float | None) -> bool:
    is_met = target is None or figure <= target
    verdict = "" if target is None else f", target {target}: {'met' if is_met else 'MISSED'}"
    print(f"{line} {figure:.3g}{verdict}", flush=True)
    return is_met


def _round_trips(run: Run, _options: argparse.Namespace) -> Iterator[bool]:
    for form, kinds in simulate(round_trips.of_tpcc, run, seed=run.seed).items():
        mean = sum(map(sum, kinds.values())) / run.count
        yield _judge(f"{form}: on average", mean, ROUND_TRIPS.get(form))
        for kind, counts in kinds.items():
            print(f"  {kind:<13}{statistics.mean(counts):>6.1f}, {min(counts)} to {max(counts)}")


def _rails(run: Run, _options: argparse.Namespace) -> Iterator[bool]:
    for style, kinds in simulate(round_trips.of_rails, run, seed=run.seed).items():
        for kind, counts in kinds.items():
            line = f"{style:<9}{kind:<25} on average {statistics.mean(counts):.1f}, at most"
            targets = BY_ID if style == "id" else WITH_TENANT
            yield _judge(line, max(counts), targets[kind.split()[0]])


def _compare(name: str, costs: list[float], alone: float, target: float | None = None) -> bool:
    line = f"{name}: all {sum(costs):,.0f}, the busiest {max(costs):,.0f}; against one node"
    return _judge(line, max(costs) / alone, target)


def _instructions(run: Run, options: argparse.Namespace) -> Iterator[bool]:
    """The simulation has no supervisor, so nodes without replicas stand in for processes."""
    packages = builds.build(options.commit, is_compiled=not (options.source or options.bytecodes))

    def count(name: str, shape: ClusterShape, run: Run) -> profiles.Costs:
        size = shape.nodes * shape.processes
        flags = ["--replication-factor", str(shape.replicas)] if size > 1 else []
        with tempfile.TemporaryDirectory(prefix="tpcc-") as temporary:
            found = profiles.count_scenario(
                packages,
                ["bench.tpcc.instructions", size, flags, run],
                dict.fromkeys(run.forms, run.count),
                Path(options.keep or temporary, name),
                bytecodes=options.bytecodes,
            )
        for form, costs in found.items():
            for number, cost in enumerate(costs, 1):
                print(f"  {name}, {form}, node {number}: {cost.total:,.0f}", flush=True)
                for function, part in cost.functions.most_common(options.functions):
                    print(f"{part:>14,.0f}  {function}")
        return found

    alone = count("one", ClusterShape(), run._replace(is_sharded=False))
    for name in options.clusters:
        for form, costs in count(name, SHAPES[name], run).items():
            targets = (SHARDED if run.is_sharded else AT_HOME) if form == "functions" else {}
            totals = [cost.total for cost in costs]
            yield _compare(f"{name}, {form}", totals, alone[form][0].total, targets.get(name))


def _cpu(run: Run, options: argparse.Namespace) -> Iterator[bool]:
    options.folder.mkdir(parents=True, exist_ok=True)
    plain = run._replace(is_sharded=False)
    peer, alone = (cpu.measure(shape, plain, options.folder) for shape in (None, ClusterShape()))
    for form in run.forms:
        print(f"{form}: PostgreSQL {sum(peer[form]):,.0f} us, one node {sum(alone[form]):,.0f} us")
    for name in options.clusters:
        for form, costs in cpu.measure(SHAPES[name], run, options.folder).items():
            yield _compare(f"{name}, {form}", costs, sum(alone[form]))


PARTS = {"round-trips": _round_trips, "rails": _rails, "instructions": _instructions, "cpu": _cpu}


def _positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def _options(arguments: list[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add, usual = parser.add_argument, Run()
    add("parts", nargs="+", choices=PARTS)
    add("--home", action="store_true", help="leave the tables at home")
    add("--shared", choices=("replicated", "home"), default=usual.shared, help="item and countries")
    add("--forms", nargs="+", choices=FORMS, default=usual.forms)
    add("--clusters", nargs="*", choices=SHAPES, default=["three"], help="to compare with one node")
    add("--warehouses", type=_positive, default=usual.scale.warehouses)
    add("--districts", type=_positive, default=usual.scale.districts, help="in each warehouse")
    add("--customers", type=_positive, default=usual.scale.customers, help="in each district")
    add("--items", type=_positive, default=usual.scale.items, help="which all warehouses stock")
    add("--terminals", type=_positive, default=usual.terminals, help="clients of all nodes")
    add("--decks", type=_positive, default=usual.decks, help="measured rounds of 23 transactions")
    add(
        "--warm-up", type=int, default=usual.warm_up, help="each terminal's first runs of each kind"
    )
    add("--seed", type=int, default=usual.seed)
    add("--commit", help="count this commit's instructions instead of the working tree's")
    add("--source", action="store_true", help="compile nothing")
    add("--bytecodes", action="store_true", help="count the source's bytecodes, without valgrind")
    add(
        "--functions", type=int, default=0, metavar="N", help="show each node's N dearest functions"
    )
    add("--keep", type=Path, metavar="FOLDER", help="leave logs and profiles in this new folder")
    add("--folder", type=Path, default=builds.ROOT / "build", help="for the data of real servers")
    options = parser.parse_args(arguments)
    if options.districts > spec.DISTRICTS:
        parser.error(f"a warehouse has at most {spec.DISTRICTS} districts")
    if "instructions" in options.parts and not (options.bytecodes or shutil.which("valgrind")):
        parser.error("counting instructions needs valgrind; --bytecodes does not")
    return options


def main(arguments: list[str] | None = None) -> int:
    options = _options(arguments)
    scale = Scale(*(getattr(options, name) for name in Scale._fields))
    run = Run(scale, not options.home, *(getattr(options, name) for name in Run._fields[2:]))
    verdicts = [is_met for part in options.parts for is_met in PARTS[part](run, options)]
    return int(not all(verdicts))


if __name__ == "__main__":
    sys.exit(main())
