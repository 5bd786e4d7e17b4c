"""What part of a standalone node's CPU do checksums take, in pgbench and under the shop's load?

Two nodes' CPU times differ by more than that from run to run. So each node samples its own stack on
a timer of CPU time, and counts the samples that are inside a space of the engine. The checksums'
part is what that share has gained since the last commit without them. The exit status is 1 if it
is above 5 % under any load.

Usage: ``python -m bench.checksums [--seconds 10] [--customers 1000]``
"""

import argparse
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from bench.application import shop
from bench.application.client import Load
from bench.servers import Server, find_program, nodedb
from bench.side_by_side import ROOT, SCRIPTS, pgbench

BEFORE = "b0ae925"
SHARE_MAX = 0.05
CLIENTS = 8
WARM_UP_SECONDS = 1
_SAMPLED_NODE = """#!{python}
import signal, sys
sys.path.insert(0, {source!r})
counts = [0, 0]
def sample(_, frame):
    counts[0] += 1
    for _ in range(6):  # No space calls deeper.
        if frame is None:
            return
        if frame.f_code.co_filename.endswith("lmdb_space.py"):
            counts[1] += 1
            return
        frame = frame.f_back
def report(*_):
    with open({counts!r}, "a") as file:
        print(*counts, file=file)
signal.signal(signal.SIGPROF, sample)
signal.signal(signal.SIGRTMIN, report)
signal.setitimer(signal.ITIMER_PROF, 0.001, 0.001)
from nodedb.cli.main import main
sys.exit(main())
"""


def read_counts(server: Server, path: Path) -> tuple[int, int]:
    """Return how many samples a node has taken, and how many of them in the engine."""
    path.write_text("")
    os.kill(server.process_id, signal.SIGRTMIN)
    while not path.read_text().endswith("\n"):
        time.sleep(0.01)
    total, inside = map(int, path.read_text().split())
    return total, inside


def loads(server: Server, customers: int) -> Iterator[tuple[str, Callable[[float], object]]]:
    """Yield each load's name with what runs it for some seconds, once its tables are there."""
    command = [find_program("pgbench"), "-i", "-q", "-I", "dtgp"]
    subprocess.run(command, env=server.environment(), capture_output=True, check=True)
    for name, flags in SCRIPTS.items():
        measure = pgbench(*flags, "-M", "prepared", clients=CLIENTS)
        yield f"pgbench {name}", lambda seconds, measure=measure: measure(server, seconds)
    shop.create(server, "shop", customers)
    with Load([server], ["shop"], CLIENTS, customers):
        yield "application", time.sleep


def engine_shares(source: Path, folder: Path, options: argparse.Namespace) -> dict[str, float]:
    """Return the engine's share of the CPU under each load, for the packages in ``source``."""
    folder.mkdir()
    program, counts = folder / "node", folder / "counts"
    text = _SAMPLED_NODE.format(python=sys.executable, source=str(source), counts=str(counts))
    program.write_text(text)
    program.chmod(0o700)
    shares = {}
    with nodedb(folder, program=program) as server:
        for name, run in loads(server, options.customers):
            run(WARM_UP_SECONDS)
            before = read_counts(server, counts)
            run(options.seconds)
            after = read_counts(server, counts)
            shares[name] = (after[1] - before[1]) / (after[0] - before[0])
    return shares


def main() -> int:
    """Measure both commits, and print the table."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--seconds", type=float, default=10)
    parser.add_argument("--customers", type=int, default=1000)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="checksums-") as name:
        folder = Path(name)
        archive = subprocess.check_output(
            ["git", "-C", str(ROOT), "archive", BEFORE, "nodedb", "sql", "cluster"]
        )
        subprocess.run(["tar", "-x", "-C", name], input=archive, check=True)
        without = engine_shares(folder, folder / "without", options)
        now = engine_shares(ROOT, folder / "with", options)
    print(f"{'load':<16} {'engine before':>14} {'engine now':>11} {'checksums':>10}")
    costs = {load: (now[load] - without[load]) / (1 - without[load]) for load in now}
    for load, cost in costs.items():
        print(f"{load:<16} {without[load]:>14.1%} {now[load]:>11.1%} {cost:>10.1%}")
    return int(max(costs.values()) > SHARE_MAX)


if __name__ == "__main__":
    sys.exit(main())
