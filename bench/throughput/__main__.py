"""How much more does one unchanged database serve with more nodes, or more processes?

Each process is held to a quarter of a core (1 ms in 4; for root, by control groups), so one machine
stands for several. Clients are at all nodes, and use prepared statements. The baseline is a
standalone node of an earlier commit. All sides run at once, compiled, and are measured in turn.

| side | servers | its figure |
| --- | --- | --- |
| three, five | so many nodes, with three replicas | its rate over the baseline's |
| processes | one node with four processes | the baseline's CPU for a transaction over the busiest process's |
| two | one node with two processes; meant for ``heavy`` with ``--cores 0`` | its rate over the baseline's |
| one | a standalone node | the same |

| load | one transaction is |
| --- | --- |
| reads | one of six reads of a shop: by key, by a unique column, children, a page, a list, a join |
| requests | a block with all six, of which every fifth also updates a row and inserts one |
| browsing, shopping | one of those reads or, in 5 % and 20 % of the cases, one of three writes |
| tpcc | a call of one of TPC-C's functions; a cluster shards the tables by warehouse |
| heavy | a query that groups 4,000 rows |

Printed are medians of the rounds, and the lowest and the highest figure of a round. ``stolen`` are
the cores that the host of a virtual machine withheld. The exit status is 1 if a target is missed.

Usage: ``make bench-throughput``, or ``python -m bench.throughput [--sides three] [--loads reads]``
"""

import argparse
import contextlib
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from bench import rates
from bench.instructions import builds
from bench.rates import Throughput
from bench.scaling import ClusterShape
from bench.servers import Unavailable
from bench.side_by_side import ROOT, machine, write_report
from bench.throughput.loads import HEAVY, LOADS
from bench.throughput.sides import Shop, Side, Warehouses
from bench.tpcc.terminals import Run

BASELINE = "820dd788"
TPCC = "tpcc"
SHAPES = {
    "one": ClusterShape(),
    "three": ClusterShape(3, 3),
    "five": ClusterShape(5, 3),
    "two": ClusterShape(processes=2),
    "processes": ClusterShape(processes=4),
}
TARGETS = {
    "three": {"reads": 1.9, "requests": 1.2, "browsing": 1.1, "shopping": 0.85, TPCC: 1.1},
    "processes": {"reads": 2.3, "requests": 1.7, "browsing": 1.6, "shopping": 1.1},
    "two": {HEAVY: 1.5},
}
HEADING = (
    f"{'side':<10}{'load':<9}{'rate':>8}{'baseline':>9}{'figure':>7}{'rounds':>14}{'target':>7}"
    f"{'CPU us':>8}{'baseline':>9}{'busiest':>8}{'stolen':>7}"
)

Rounds = list[dict[str, Throughput]]
"""In each round, what each side has served."""


def figure(side: str, own: Throughput, baseline: Throughput) -> float:
    """Return how many times the baseline's work a side does."""
    if side == "processes":
        return baseline.cpu_us / (own.cpu_us * own.busiest)
    return own.rate / baseline.rate


def compare(sides: list[Side], options: argparse.Namespace) -> Iterator[tuple[str, Rounds]]:
    """Yield each load with its rounds. The shop and TPC-C each get servers of their own."""
    for names in ([n for n in options.loads if n != TPCC], [n for n in options.loads if n == TPCC]):
        with contextlib.ExitStack() as stack:
            folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=options.folder)))
            started = {}
            for side in sides if names else ():
                servers = stack.enter_context(side.started(folder))
                work = (
                    Warehouses(servers, side.shape, Run(terminals=options.terminals))
                    if names == [TPCC]
                    else Shop(servers, options.customers, options.clients, folder)
                )
                started[side.name] = work, servers
            for name in names:
                yield name, [_round(name, started, options) for _ in range(options.rounds)]
            for work, _ in started.values():
                work.finish()


def _round(load: str, started: dict, options: argparse.Namespace) -> dict[str, Throughput]:
    return {
        side: rates.measure(
            work.clients(load), rates.process_ids(servers), options.seconds, options.cores
        )
        for side, (work, servers) in started.items()
    }


def report(side: str, load: str, rounds: Rounds) -> dict[str, Any]:
    """Print one line of the table, and return what the JSON says of it."""
    own, baseline = (rates.median([each[name] for each in rounds]) for name in (side, "baseline"))
    figures = [figure(side, each[side], each["baseline"]) for each in rounds]
    found, target = figure(side, own, baseline), TARGETS.get(side, {}).get(load, 0)
    print(
        f"{side:<10}{load:<9}{own.rate:>8,.0f}{baseline.rate:>9,.0f}{found:>7.2f}"
        f"{min(figures):>6.2f} to {max(figures):.2f}{target or '-':>7}"
        f"{own.cpu_us:>8,.0f}{baseline.cpu_us:>9,.0f}{own.busiest:>8.0%}{own.stolen_cores:>7.2f}"
        + "  MISSED"
        * (found < target),
        flush=True,
    )
    sides = {"own": own._asdict(), "baseline": baseline._asdict()}
    return {"name": f"{side} {load}", "figure": found, "rounds": figures, "target": target, **sides}


def parse_arguments(arguments: list[str] | None) -> argparse.Namespace:
    """Read the command line."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add, usual = parser.add_argument, [name for name in (*LOADS, TPCC) if name != HEAVY]
    add("--sides", nargs="+", choices=SHAPES, default=["three"])
    add("--loads", nargs="+", choices=[*LOADS, TPCC], default=usual)
    add("--commit", help="measure this commit instead of the working tree")
    add("--baseline", default=BASELINE, metavar="COMMIT", help="empty for the working tree")
    add("--source", action="store_true", help="compile nothing")
    add("--set", action="append", default=[], metavar="NAME=VALUE", help="not for the baseline")
    add("--clients", type=int, default=48, help="of the shop, at all nodes together")
    add("--terminals", type=int, default=Run().terminals, help="the clients of TPC-C")
    add("--customers", type=int, default=5000, help="each has 24 rows")
    add("--cores", type=float, default=0.25, help="of each process; 0: all share the machine")
    add("--seconds", type=int, default=5, help="length of one run")
    add("--rounds", type=int, default=3, help="runs of each side; the median counts")
    add("--folder", type=Path, default=ROOT / "build", help="where the data lies")
    add("--report", action="store_true", help="write JSON into bench/results")
    options = parser.parse_args(arguments)
    counts = "clients", "terminals", "customers", "seconds", "rounds"
    if wrong := [name for name in counts if getattr(options, name) < 1]:
        parser.error(f"--{wrong[0]} must be at least 1")
    if options.cores < 0:
        parser.error("--cores must not be negative")
    return options


def main(arguments: list[str] | None = None) -> int:
    """Run what was asked for, and print the table."""
    options = parse_arguments(arguments)
    options.folder.mkdir(parents=True, exist_ok=True)
    old, new = (
        builds.build(commit or None, is_compiled=not options.source)
        for commit in (options.baseline, options.commit)
    )
    names = list(dict.fromkeys(options.sides))
    sides = [Side(name, SHAPES[name], new, options.set) for name in names]
    before = machine()
    print(HEADING, flush=True)
    try:
        compared = compare([Side("baseline", ClusterShape(), old), *sides], options)
        results = [report(name, load, rounds) for load, rounds in compared for name in names]
    except Unavailable as error:
        print(f"bench: {error}", file=sys.stderr)
        return 1
    if options.report:
        settings = {key: value for key, value in vars(options).items() if key != "folder"}
        write_report({"machine": before, **settings, "results": results}, "-throughput")
    return int(any(each["figure"] < each["target"] for each in results))


if __name__ == "__main__":
    sys.exit(main())
