"""How fast are three nodes against PostgreSQL 15 with two quorum standbys, and against etcd?

All systems are started fresh on one disk, all acknowledge a write when two of three members have it
there, all get the same 16 clients. Each benchmark warms both of its sides up, then alternates
between them. Reported are medians and their ratio (above 1: ours is faster), beside the first
target and the goal of the design.

All of it shares the machine, so three nodes are not faster than one by having three machines: what
is measured is the work per operation. That stands beside it: microseconds of CPU per operation of
all members of a system together, and of its clients. Where clients take as much as servers, they
are what is measured.

| benchmark | ours | theirs |
| --- | --- | --- |
| select | pgbench -S at the first node, the metadata leader | the same at PostgreSQL's primary |
| update | pgbench -N there | the same |
| tpcb | pgbench's own transaction there | the same |
| update-spread | pgbench -N, clients at all three nodes | clients at the leader |
| upsert | single-row upserts at the leader | puts at etcd's leader, the same loop |
| upsert-spread | the same, clients at all nodes | clients at all members |
| select-spread | pgbench -S, clients at all nodes | clients at the leader |
| select-stale | the same with ``nodedb.read_consistency = eventual`` | clients at one follower |

Usage: ``make bench-cluster``, or
``python -m bench.cluster [--name NAME] [--seconds 10] [--rounds 3] [--num-groups 0] [--hash]``
"""

import argparse
import contextlib
import dataclasses
import os
import resource
import shutil
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from bench import upserts
from bench.clusters import System, etcd, nodedb_cluster, postgresql_with_standbys
from bench.servers import Server, Unavailable, find_program
from bench.side_by_side import ROOT, SCALE, machine, pgbench, write_report

WARM_UP_SECONDS = 3
CLIENTS = 16
BRANCH_ACCOUNTS = 100_000
UPSERT_PROCESSES = 2
STALE = "-c nodedb.read_consistency=eventual"

Where = Callable[[System], list[Server]]
Load = Callable[[list[Server], float], float]


class Side(NamedTuple):
    """One side of a comparison: what is done to which members of a system."""

    label: str
    system: str
    where: Where
    load: Load


class Run(NamedTuple):
    """One measured run. CPU time is in microseconds per operation."""

    rate: float
    server_cpu_us: float
    client_cpu_us: float


@dataclass
class Comparison:
    """A benchmark and its runs; higher rates are better."""

    name: str
    unit: str
    sides: tuple[Side, Side]
    first_target: float | None = None
    goal: float | None = None
    runs: tuple[list[Run], list[Run]] = field(default_factory=lambda: ([], []))
    failure: str = ""

    def medians(self) -> tuple[Run, Run]:
        """Return the median of each figure, for both sides."""
        ours, theirs = (Run(*map(statistics.median, zip(*runs, strict=True))) for runs in self.runs)
        return ours, theirs

    def report(self) -> dict[str, Any]:
        """Return what the JSON says of it."""
        found: dict[str, Any] = {"name": self.name, "unit": self.unit}
        for side, runs in zip(self.sides, self.runs, strict=True):
            found[side.label] = [run.rate for run in runs]
        ratio = None
        if not self.failure:
            ours, theirs = self.medians()
            ratio = ours.rate / theirs.rate
            for side, run in zip(self.sides, (ours, theirs), strict=True):
                found[f"{side.label} cpu_us"] = {
                    "servers": run.server_cpu_us,
                    "clients": run.client_cpu_us,
                }
        goals = {"first_target": self.first_target, "goal": self.goal}
        return found | {"failure": self.failure, "ratio": ratio} | goals


# Which members


def at_leader(system: System) -> list[Server]:
    """Return the member that orders writes."""
    return [system.leader()]


def at_follower(system: System) -> list[Server]:
    """Return one that does not."""
    return system.followers()[:1]


def everywhere(system: System) -> list[Server]:
    """Return all members."""
    return system.members


# Loads


def run_pgbench(*flags: str, options: str = "") -> Load:
    """Return a load by pgbench's clients, spread over the members given."""

    def load(members: list[Server], seconds: float) -> float:
        members = [dataclasses.replace(member, options=options) for member in members]
        shares = [CLIENTS // len(members)] * len(members)
        shares[0] += CLIENTS - sum(shares)
        with ThreadPoolExecutor(len(members)) as pool:
            running = [
                pool.submit(pgbench("-M", "prepared", *flags, clients=share), member, seconds)
                for member, share in zip(members, shares, strict=True)
            ]
            return sum(each.result().rate for each in running)

    return load


def run_upserts(members: list[Server], seconds: float) -> float:
    """Return acknowledged writes per second of the loop in ``bench.upserts``."""
    protocol = "etcd" if members[0].name == "etcd" else "postgresql"
    command = [sys.executable, "-m", "bench.upserts", protocol]
    command += [str(member.port) for member in members]
    each = CLIENTS // UPSERT_PROCESSES
    processes = [
        subprocess.Popen(
            [*command, f"--clients={each}", f"--first={first}", f"--seconds={seconds}"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            cwd=ROOT,
        )
        for first in range(0, CLIENTS, each)
    ]
    for process in processes:
        assert process.stdout is not None
        if process.stdout.readline() != "ready\n":
            raise RuntimeError(f"a client of {members[0].name} could not begin")
    count = 0
    for process in processes:
        assert process.stdin is not None
        process.stdin.write("\n")
        process.stdin.flush()
    for process in processes:
        output, _ = process.communicate(timeout=seconds * 4 + 60)
        if process.returncode != 0:
            raise RuntimeError(f"a client of {members[0].name} failed")
        count += int(output)
    return count / seconds


def beside_postgresql(name: str, load: Load, first_target: float) -> Comparison:
    """Return a comparison with all clients at one member of each system."""
    ours, theirs = (Side(system, system, at_leader, load) for system in ("nodedb", "postgresql"))
    return Comparison(name, "tps", (ours, theirs), first_target=first_target, goal=1.0)


def comparisons() -> list[Comparison]:
    """Return the benchmarks in the order to run."""
    select, update = run_pgbench("-S"), run_pgbench("-N")
    stale = run_pgbench("-S", options=STALE)
    ours = "nodedb"
    leader = Side(ours, ours, at_leader, update)
    return [
        Comparison(
            "select-spread",
            "tps",
            (Side(ours, ours, everywhere, select), Side("leader", ours, at_leader, select)),
        ),
        Comparison(
            "select-stale",
            "tps",
            (Side(ours, ours, everywhere, stale), Side("follower", ours, at_follower, stale)),
        ),
        beside_postgresql("select", select, 0.6),
        beside_postgresql("update", update, 0.5),
        beside_postgresql("tpcb", run_pgbench(), 0.4),
        Comparison(
            "update-spread",
            "tps",
            (Side(ours, ours, everywhere, update), leader._replace(label="leader")),
        ),
        Comparison(
            "upsert",
            "writes/s",
            (
                Side(ours, ours, at_leader, run_upserts),
                Side("etcd", "etcd", at_leader, run_upserts),
            ),
            first_target=0.3,
            goal=1.0,
        ),
        Comparison(
            "upsert-spread",
            "writes/s",
            (
                Side(ours, ours, everywhere, run_upserts),
                Side("etcd", "etcd", everywhere, run_upserts),
            ),
        ),
    ]


# Measuring


def cpu_seconds(roots: set[int]) -> float:
    """Return user and system time of processes and their descendants, ended ones included."""
    parents: dict[int, int] = {}
    ticks: dict[int, int] = {}
    for path in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            fields = path.read_text().rsplit(")", 1)[1].split()
            process_id = int(path.parent.name)
            parents[process_id] = int(fields[1])
            ticks[process_id] = sum(map(int, fields[11:15]))
    total = 0
    for process_id, count in ticks.items():
        above = process_id
        while above not in roots and above in parents:
            above = parents[above]
        total += count if above in roots else 0
    return total / os.sysconf("SC_CLK_TCK")


def measure(side: Side, systems: dict[str, System], seconds: float) -> Run:
    """Run a side's load once."""
    system = systems[side.system]
    members = side.where(system)
    roots = {member.process_id for member in system.members}
    server_before, client_before = cpu_seconds(roots), _children_seconds()
    rate = side.load(members, seconds)
    per_us = 1e6 / (rate * seconds)
    servers, clients = cpu_seconds(roots) - server_before, _children_seconds() - client_before
    return Run(rate, servers * per_us, clients * per_us)


def _children_seconds() -> float:
    """Return the CPU time of the clients that have ended."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def compare(
    comparison: Comparison, systems: dict[str, System], *, seconds: float, rounds: int
) -> None:
    """Warm both sides up, then alternate; a failure ends this benchmark only."""
    sides = list(zip(comparison.sides, comparison.runs, strict=True))
    try:
        for side, _ in sides:
            measure(side, systems, WARM_UP_SECONDS)
        for number in range(rounds):
            for side, runs in sides if number % 2 == 0 else sides[::-1]:
                runs.append(measure(side, systems, seconds))
    except Exception as error:  # noqa: BLE001  reported in the table; the others still run
        comparison.failure = f"{type(error).__name__}: {error}"


HEAD = (
    f"{'':<14} {'ours':>8} {'theirs':>8} {'':<8}"
    f" {'ratio':>5} {'first':>5} {'goal':>5} {'spread':>6}"
    "   CPU us per operation, servers + clients"
)


def print_line(comparison: Comparison) -> None:
    """Print one line of the table."""
    if comparison.failure:
        print(f"{comparison.name:<14} failed: {comparison.failure}", flush=True)
        return
    ours, theirs = comparison.medians()
    rates = [[run.rate for run in runs] for runs in comparison.runs]
    spread = max((max(each) - min(each)) / statistics.median(each) for each in rates)
    targets = [f"{'' if t is None else t:>5}" for t in (comparison.first_target, comparison.goal)]
    label = comparison.sides[1].label
    print(
        f"{comparison.name:<14} {ours.rate:>8,.0f} {theirs.rate:>8,.0f} {comparison.unit:<8}"
        f" {ours.rate / theirs.rate:>5.2f} {' '.join(targets)} {spread:>6.0%}"
        f"   {ours.server_cpu_us:.0f} + {ours.client_cpu_us:.0f},"
        f" {label} {theirs.server_cpu_us:.0f} + {theirs.client_cpu_us:.0f}",
        flush=True,
    )


def fill(server: Server) -> None:
    """Make the tables of pgbench and of the upserts, each branch in a transaction of its own."""
    command = [find_program("pgbench"), "-i", "-q", "-s", str(SCALE), "-I", "dtp"]
    subprocess.run(command, env=server.environment(), capture_output=True, check=True)
    with server.connect() as connection:
        connection.execute(upserts.CREATE)
        for branch in range(1, SCALE + 1):
            connection.execute("INSERT INTO pgbench_branches VALUES (%s, 0)", [branch])
            for teller in range(branch * 10 - 9, branch * 10 + 1):
                connection.execute(
                    "INSERT INTO pgbench_tellers VALUES (%s, %s, 0)", [teller, branch]
                )
            first = (branch - 1) * BRANCH_ACCOUNTS + 1
            rows = (f"{n}\t{branch}\t0\t\n" for n in range(first, first + BRANCH_ACCOUNTS))
            with connection.cursor() as cursor:
                with cursor.copy("COPY pgbench_accounts FROM STDIN") as copy:
                    copy.write("".join(rows))
        connection.execute("ANALYZE")
        if server.name == "postgresql":
            connection.execute("CHECKPOINT")


@contextlib.contextmanager
def running(
    names: set[str], folder: Path, num_groups: int, *, hashes: bool
) -> Iterator[dict[str, System]]:
    """Run the systems named, with pgbench's tables and that of the upserts."""
    starts = {
        "nodedb": lambda place: nodedb_cluster(place, num_groups, hashes=hashes),
        "postgresql": postgresql_with_standbys,
        "etcd": etcd,
    }
    with contextlib.ExitStack() as stack:
        systems = {
            name: stack.enter_context(start(folder / name))
            for name, start in starts.items()
            if name in names
        }
        for name in names - {"etcd"}:
            server = systems[name].leader()
            fill(server)
        yield systems


def parse_arguments() -> argparse.Namespace:
    """Read the command line."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--name", help="only benchmarks of these names, by commas")
    parser.add_argument("--seconds", type=float, default=10, help="length of one run")
    parser.add_argument("--rounds", type=int, default=3, help="runs per side; the median counts")
    parser.add_argument("--num-groups", type=int, default=0, help="of our cluster; 0: automatic")
    parser.add_argument("--hash", action="store_true", help="hash our tables over all groups")
    parser.add_argument("--folder", type=Path, default=ROOT / "build", help="where the data lies")
    return parser.parse_args()


def main() -> int:
    """Run what was asked for, print the table, write the JSON."""
    arguments = parse_arguments()
    chosen = comparisons()
    if arguments.name:
        wanted = arguments.name.split(",")
        chosen = [each for each in chosen if each.name in wanted]
    if not chosen:
        print(f"bench: no benchmark is called {arguments.name}", file=sys.stderr)
        return 1
    arguments.folder.mkdir(parents=True, exist_ok=True)
    folder = Path(tempfile.mkdtemp(prefix="cluster-", dir=arguments.folder))
    folder.chmod(0o755)
    before = machine()
    names = {side.system for comparison in chosen for side in comparison.sides}
    try:
        find_program("pgbench")
        with running(names, folder, arguments.num_groups, hashes=arguments.hash) as systems:
            print(HEAD, flush=True)
            for comparison in chosen:
                compare(comparison, systems, seconds=arguments.seconds, rounds=arguments.rounds)
                print_line(comparison)
    except Unavailable as error:
        print(f"bench: {error}", file=sys.stderr)
        return 1
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    report = {
        "machine": before,
        "benchmark": "three nodes",
        "num_groups": arguments.num_groups,
        "hash": arguments.hash,
        "scale": SCALE,
        "clients": CLIENTS,
        "seconds": arguments.seconds,
        "warm_up_seconds": WARM_UP_SECONDS,
        "results": [comparison.report() for comparison in chosen],
    }
    write_report(report, "-cluster")
    return 1 if any(comparison.failure for comparison in chosen) else 0


if __name__ == "__main__":
    sys.exit(main())
