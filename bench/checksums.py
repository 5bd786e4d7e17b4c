"""What part of a standalone node's CPU do checksums take, in pgbench and under the shop's load?

Two nodes' CPU times differ by more than that from run to run. So each node times its calls of the
engine's spaces, and compares them with all its other work. The checksums' part is what that ratio
has gained since the last commit without them. The exit status is 1 if it is above 5 % for any load.

Usage: ``python -m bench.checksums [--operations 8000] [--customers 1000]``
"""

import argparse
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from bench.application import shop
from bench.application.client import Load
from bench.servers import Server, find_program, nodedb
from bench.side_by_side import ROOT, SCRIPTS

BEFORE = "b0ae925"
SHARE_MAX = 0.05
CLIENTS = 8
_TIMED_NODE = """#!{python}
import collections, json, signal, sys, time
sys.path.insert(0, {source!r})
from nodedb.storage.lmdb.space import LmdbSpace
spent, is_inside, now = collections.Counter(), False, time.thread_time
def timed(name, method):
    def call(*arguments, **named):
        global is_inside
        if is_inside:
            return method(*arguments, **named)
        is_inside, began = True, now()
        try:
            return method(*arguments, **named)
        finally:
            spent[name] += now() - began
            is_inside = False
    return call
for name in {methods!r}:
    setattr(LmdbSpace, name, timed(name, getattr(LmdbSpace, name)))
def report(*_):
    with open({report!r}, "w") as file:
        print(json.dumps(spent | {{"all": time.process_time()}}), file=file)
signal.signal(signal.SIGRTMIN, report)
from nodedb.cli.main import main
sys.exit(main())
"""
_METHODS = (
    "get", "get_many", "put", "put_many", "delete", "delete_range",
    "scan", "scan_keys", "scan_values", "seek_first",
)  # fmt: skip


def read_seconds(server: Server, path: Path) -> Counter[str]:
    """Return a node's CPU time so far: in each method of its spaces, and ``all`` of it."""
    path.write_text("")
    os.kill(server.process_id, signal.SIGRTMIN)
    while not path.read_text().endswith("\n"):
        time.sleep(0.01)
    return Counter(json.loads(path.read_text()))


def loads(server: Server, customers: int) -> Iterator[tuple[str, Callable[[int], None]]]:
    """Yield each load's name with what runs so many of its operations, once it has its tables."""

    def run_pgbench(*flags: str) -> None:
        command = [find_program("pgbench"), *flags]
        subprocess.run(command, env=server.environment(), capture_output=True, check=True)

    def run_script(flags: list[str], count: int) -> None:
        run_pgbench(*flags, "-n", "-M", "prepared", f"-c{CLIENTS}", f"-t{count // CLIENTS}")

    def run_shop(count: int) -> None:
        wanted = clients.done() + count
        while clients.done() < wanted:
            time.sleep(0.01)

    run_pgbench("-i", "-q", "-I", "dtgp")
    for name, flags in SCRIPTS.items():
        yield f"pgbench {name}", partial(run_script, flags)
    shop.create(server, "shop", customers)
    with Load([server], ["shop"], CLIENTS, customers) as clients:
        yield "application", run_shop


def engine_shares(source: Path, folder: Path, options: argparse.Namespace) -> dict[str, float]:
    """Return the engine's share of the CPU under each load, for the packages in ``source``."""
    folder.mkdir()
    program, report = folder / "node", folder / "report"
    names = {"source": str(source), "report": str(report), "methods": _METHODS}
    program.write_text(_TIMED_NODE.format(python=sys.executable, **names))
    program.chmod(0o700)
    shares = {}
    with nodedb(folder, program=program) as server:
        for name, run in loads(server, options.customers):
            run(options.operations // 4)
            before = read_seconds(server, report)
            run(options.operations)
            spent = read_seconds(server, report) - before
            whole = spent.pop("all")
            shares[name] = spent.total() / whole
            parts = ", ".join(f"{each} {part / whole:.1%}" for each, part in spent.most_common(5))
            print(f"{folder.name} checksums, {name}: {whole:.2f} s; {parts}", flush=True)
    return shares


def main() -> int:
    """Measure both commits, and print the table."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--operations", type=int, default=8000)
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
