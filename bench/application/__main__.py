"""What does an ordinary application cost a cluster, beside a standalone node and PostgreSQL 15?

The application is a shop (``bench.application.shop``). Its statements are prepared, and its clients
are connected to all nodes. A cluster has its default settings and three replicas. The CPU is the
user and system time of the servers' processes, background work included.

| part | measures | target |
| --- | --- | --- |
| kinds | each kind of work by itself, with equal answers: one node against PostgreSQL | 3 |
| peer | 24 clients, four reads to one write: one node, and three, against PostgreSQL | 1.5, 4 |
| load | that load: three nodes together against a standalone node | 2.0 |
| three | that load on three databases: the busiest of three nodes against a standalone node | 0.75 |
| six | the same with six databases and six nodes | 0.45 |
| processes | the same with three databases and one node of three processes | 0.75 |

Under load the cluster has a minute to give each database a leader of its own. It then has to move
no home and no leader for ``--rest`` seconds, during which it is measured. The standalone node is
measured before and after that. The exit status is 1 if answers differ or a target is missed.

Usage: ``make bench-application``, or ``python -m bench.application [PART ...]``;
for a short run, ``python -m bench.application load --rest 8 --seconds 3``
"""

import argparse
import contextlib
import itertools
import statistics
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from bench.application import kinds, load, shop
from bench.application.client import Load
from bench.application.work import KINDS
from bench.scaling import ClusterShape, running
from bench.servers import Server, Unavailable, postgresql
from bench.side_by_side import ROOT, machine, write_report

THREE_NODES = ClusterShape(3, 3)
SETTLE_SECONDS = 60
WARM_UP_SHARE = 0.25
DDL_SHARE = 0.1
"""A migration is run this share of ``--count`` times, because it takes so long."""


class Comparison(NamedTuple):
    """A cluster under load. ``figure`` is the field of ``load.Cost`` that has the target."""

    shape: ClusterShape
    databases: int
    figure: str
    target: float


COMPARISONS = {
    "load": Comparison(THREE_NODES, 1, "total_us", 2.0),
    "three": Comparison(THREE_NODES, 3, "busiest_us", 0.75),
    "six": Comparison(ClusterShape(6, 3), 6, "busiest_us", 0.45),
    "processes": Comparison(ClusterShape(processes=3), 3, "busiest_us", 0.75),
}
PEER_TARGETS = {"one node": 1.5, "three nodes": 4.0}
PEER_ROUNDS = 3
KIND_TARGET = 3.0
"""It is judged only if ``--count`` is at least one round."""
PARTS = ("kinds", "peer", *COMPARISONS)


@contextlib.contextmanager
def with_shops(
    shape: ClusterShape, databases: list[str], options: argparse.Namespace
) -> Iterator[list[Server]]:
    """Run a node or a cluster with a shop in each of the databases."""
    with running(shape, options.folder, hashes=False) as servers:
        for name in databases:
            shop.create(servers[0], name, options.customers, options.distribution)
        yield servers


@contextlib.contextmanager
def beside_postgresql(options: argparse.Namespace) -> Iterator[dict[str, list[Server]]]:
    """Run PostgreSQL, a standalone node and three nodes, each with one shop."""
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=options.folder)))
        folder.chmod(0o755)
        reference = stack.enter_context(postgresql(folder / "postgresql"))
        shop.create(reference, "shop", options.customers)
        yield {
            "PostgreSQL": [reference],
            "one node": stack.enter_context(with_shops(ClusterShape(), ["shop"], options)),
            "three nodes": stack.enter_context(with_shops(THREE_NODES, ["shop"], options)),
        }


def cost_of(servers: list[Server], databases: list[str], options: argparse.Namespace) -> load.Cost:
    """Warm servers up under the load, and then measure them."""
    with Load(servers, databases, options.clients, options.customers) as clients:
        load.measure(clients, servers, WARM_UP_SHARE * options.seconds)
        return load.measure(clients, servers, options.seconds)


def run_peer(options: argparse.Namespace) -> Iterator[dict[str, Any]]:
    """Print what the load costs beside PostgreSQL. The servers take turns."""
    with beside_postgresql(options) as servers:
        rounds = [
            {name: cost_of(each, ["shop"], options).total_us for name, each in servers.items()}
            for _ in range(PEER_ROUNDS)
        ]
    costs = {name: statistics.median(each[name] for each in rounds) for name in rounds[0]}
    print(f"peer:\n  PostgreSQL: {costs['PostgreSQL']:,.0f} us of CPU for an operation")
    for name, target in PEER_TARGETS.items():
        ratio = costs[name] / costs["PostgreSQL"]
        verdict = "met" if ratio <= target else "MISSED"
        print(f"  {name}: {costs[name]:,.0f} us, {ratio:.2f} times, target {target}: {verdict}")
        yield {"name": name, "ratio": ratio, "target": target, "is_met": ratio <= target}


def run_kinds(options: argparse.Namespace) -> Iterator[dict[str, Any]]:
    """Print a line for each kind of work. Raises ``kinds.Disagreement``."""
    with beside_postgresql(options) as servers, kinds.sides_of(servers, "shop") as sides:
        names = (f"{name:>12}" for name in servers)
        print(f"{'CPU us per operation':<26}", *names, " one / PostgreSQL   three / one")
        seeds = itertools.count()
        for name in options.kinds:
            kind = KINDS[name]
            count = max(round(options.count * (DDL_SHARE if kind.form == "ddl" else 1)), 1)
            costs = kinds.costs_us(kind, sides, seeds, customers=options.customers, count=count)
            figures = (f"{cost:>12,.0f}" for cost in costs)
            ratio = costs[1] / costs[0]
            is_met = ratio <= KIND_TARGET or options.count < kinds.ROUND
            ratios = f"{ratio:>17.2f} {costs[2] / costs[1]:>13.1f}{'' if is_met else '  MISSED'}"
            print(f"{name:<26}", *figures, ratios, flush=True)
            yield {
                "name": name,
                "cpu_us": dict(zip(servers, costs, strict=True)),
                "ratio": ratio,
                "target": KIND_TARGET,
                "is_met": is_met,
            }
        kinds.compare(sides, [side.summaries() for side in sides])
        print("all answers agree", flush=True)


def run_load(name: str, options: argparse.Namespace) -> Iterator[dict[str, Any]]:
    """Print what a cluster and a standalone node cost under load."""
    shape, database_count, figure, target = COMPARISONS[name]
    databases = [f"shop{number + 1}" for number in range(database_count)]

    print(f"{name}:", flush=True)
    with (
        with_shops(ClusterShape(), databases, options) as alone,
        with_shops(shape, databases, options) as cluster,
    ):
        before = cost_of(alone, databases, options)
        homes = [] if options.distribution == "hash" else databases
        if options.crowded and len(homes) > 1:
            load.crowd(cluster[0], homes)
        with Load(cluster, databases, options.clients, options.customers) as clients:
            watched = load.watch(
                clients,
                cluster,
                homes,
                rest_seconds=options.rest,
                patience_seconds=SETTLE_SECONDS,
            )
        after = cost_of(alone, databases, options)
    base = load.median([before, after])
    ratio = getattr(watched.cost, figure) / base.total_us
    is_settled = watched.placement.is_spread and watched.settled_seconds <= SETTLE_SECONDS
    is_met = is_settled and ratio <= target
    for side, cost in (("one node before", before), ("after", after), ("cluster", watched.cost)):
        print(
            f"  {side + ':':<17}{cost.rate:>7,.0f} operations a second, each {cost.total_us:,.0f} us"
            f" of CPU, {cost.busiest_us:,.0f} in the busiest process"
        )
    print(
        f"  {'settled' if is_settled else 'NOT SETTLED'}: the last move was after"
        f" {watched.settled_seconds:.0f} s, and none followed in {watched.rested_seconds:.0f} s;"
        f" {clients.failures.total()} operations failed\n"
        f"  {figure.removesuffix('_us')} / one node: {ratio:.2f}, target {target}:"
        f" {'met' if is_met else 'MISSED'}",
        flush=True,
    )
    yield {
        "name": name,
        "ratio": ratio,
        "target": target,
        "is_met": is_met,
        "settled_seconds": watched.settled_seconds,
        "alone": base._asdict(),
        "cluster": watched.cost._asdict(),
    }


def parse_arguments(arguments: list[str] | None) -> argparse.Namespace:
    """Read the command line."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("parts", nargs="*", metavar="PART", help=f"of {', '.join(PARTS)}; without any, all")
    add("--kinds", nargs="+", choices=KINDS, default=list(KINDS), metavar="NAME", help="only these")
    add("--count", type=int, default=500, help="operations of each kind")
    add("--customers", type=int, default=1000, help="of a shop, which has 25 rows for each")
    add("--clients", type=int, default=24, help="of all nodes and databases together")
    add("--seconds", type=float, default=4, help="of each run that is not watched for moves")
    add("--rest", type=float, default=35, help="seconds without a move that end a cluster's run")
    add("--crowded", action="store_true", help="begin with all homes in one group")
    add("--distribution", choices=("auto", "home", "hash"), help="instead of the default")
    add("--folder", type=Path, default=ROOT / "build", help="where the data lies")
    add("--report", action="store_true", help="write JSON into bench/results")
    options = parser.parse_args(arguments)
    if unknown := set(options.parts) - set(PARTS):
        parser.error(f"no part is called {min(unknown)}")
    if options.customers < 20 or min(options.count, options.clients, options.rest) <= 0:
        parser.error("--customers must be at least 20, and --count, --clients and --rest above 0")
    return options


def main(arguments: list[str] | None = None) -> int:
    """Run what was asked for."""
    options = parse_arguments(arguments)
    options.folder.mkdir(parents=True, exist_ok=True)
    before, results = machine(), []
    try:
        for part in options.parts or PARTS:
            if part in COMPARISONS:
                results += run_load(part, options)
            else:
                results += run_kinds(options) if part == "kinds" else run_peer(options)
    except (Unavailable, kinds.Disagreement) as error:
        print(f"bench: {error}", file=sys.stderr)
        return 1
    if options.report:
        settings = {key: value for key, value in vars(options).items() if key != "folder"}
        write_report({"machine": before, **settings, "results": results}, "-application")
    return int(not all(result.get("is_met", True) for result in results))


if __name__ == "__main__":
    sys.exit(main())
