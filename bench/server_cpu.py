"""How much processor time does an operation cost PostgreSQL 15's server, divided by a node's?

pgbench with prepared statements, 16 clients, scale 10, against one node of each build that is named
(this environment's if none is) and a PostgreSQL 15. All are up at once and are measured in turn;
each round gives a ratio, and reported is their median with the middle half. Above 1 is cheaper than
PostgreSQL. The time is user and system time of all of a server's processes; clients do not count.

Usage: ``python -m bench.server_cpu [ENVIRONMENT/bin/nodedb ...] [--rounds 6] [--seconds 3]``
"""

import argparse
import contextlib
import shutil
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from bench.between_commits import WARM_UP_SECONDS, quartiles
from bench.cluster import CLIENTS, cpu_seconds
from bench.servers import NODEDB, Server, nodedb, postgresql
from bench.side_by_side import ROOT, SCRIPTS, Measure, initialise, machine, pgbench, write_report

GOALS = {"select": 1.7, "update": 1.2, "tpcb": 1.1}


def costs_us(
    measure: Measure, servers: list[Server], *, rounds: int, seconds: float
) -> dict[Server, list[float]]:
    """Return each server's microseconds for an operation, a figure a round."""
    found: dict[Server, list[float]] = {server: [] for server in servers}
    for server in servers:
        measure(server, WARM_UP_SECONDS)
    for number in range(rounds):
        turn = number % len(servers)
        for server in servers[turn:] + servers[:turn]:
            before = cpu_seconds({server.process_id})
            operations = measure(server, seconds).operations
            found[server].append((cpu_seconds({server.process_id}) - before) * 1e6 / operations)
    return found


@contextlib.contextmanager
def loaded_servers(folder: Path, programs: list[Path]) -> Iterator[list[Server]]:
    """Run PostgreSQL and a node of each program, all with pgbench's tables."""
    with nodedb(folder / "loaded", program=programs[0]) as first:
        initialise(first)
    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(postgresql(folder / "postgresql"))]
        initialise(servers[0])
        for number, program in enumerate(programs):
            copy = shutil.copytree(folder / "loaded", folder / str(number))
            servers.append(
                stack.enter_context(nodedb(copy, program=program, name=build_of(program)))
            )
        yield servers


def build_of(program: Path) -> str:
    """Return what a ``nodedb`` command says of itself; its path if it is too old for that."""
    said = subprocess.run(
        [program, "version", "--build"], capture_output=True, text=True, check=False
    )
    return said.stdout.strip() or str(program)


def main() -> int:
    """Start all, measure, print the table, write the JSON."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("programs", nargs="*", type=Path, default=[NODEDB], metavar="NODEDB")
    parser.add_argument("--rounds", type=int, default=6)
    parser.add_argument("--seconds", type=float, default=3)
    parser.add_argument("--folder", type=Path, default=ROOT / "build", help="where the data lies")
    arguments = parser.parse_args()
    arguments.folder.mkdir(parents=True, exist_ok=True)
    before, results = machine(), []
    with tempfile.TemporaryDirectory(prefix="cpu-", dir=arguments.folder) as name:
        Path(name).chmod(0o755)
        with loaded_servers(Path(name), arguments.programs) as servers:
            for script, flags in SCRIPTS.items():
                measure = pgbench(*flags, "-M", "prepared", clients=CLIENTS)
                costs = costs_us(
                    measure, servers, rounds=arguments.rounds, seconds=arguments.seconds
                )
                print(f"{script}, goal {GOALS[script]}")
                for server, own in costs.items():
                    ratio = "" if server is servers[0] else quartiles(costs[servers[0]], own)
                    print(
                        f"  {server.name:<40} {statistics.median(own):>7.1f} us  {ratio}",
                        flush=True,
                    )
                    results.append({"name": script, "server": server.name, "cpu_us": own})
    write_report({"machine": before, "seconds": arguments.seconds, "results": results}, "-cpu")
    return 0


if __name__ == "__main__":
    sys.exit(main())
