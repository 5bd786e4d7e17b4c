"""What does the life of a large table cost, beside PostgreSQL 15?

A fresh server loads a table of events, and then indexes, queries, migrates and thins it
(``bench.growth_steps``). All servers must give the same answers. Reported for each step:

* the CPU seconds of all the server's processes, until they are mostly idle again;
* the most anonymous memory that one node has had with its workers;
* with ``--bystanders``, the longest wait of a reader and a writer of another table. Their
  statements then count as CPU too.

``--checks`` also compares what each step has stored. Those queries are not measured, but they warm
caches and columnar copies for later steps. With several sizes, each is compared with the first.

``--node-flags`` gives the nodes further settings. This shows the life in a fixed memory::

    python -m bench.growth --rows 1000000 10000000 --servers postgresql node --all-steps --checks
        --memory-bytes 1073741824 --limit-bytes 2147483648 --gc-ttl-seconds 10

A cluster hashes a table that outgrows its home, so a larger size may do other work than a smaller
one. ``--distribution`` rules that out::

    python -m bench.growth --rows 500000 5000000 --servers cluster --distribution hash

Usage: ``python -m bench.growth [--rows 100000 1000000] [--servers postgresql node] [--steps index]``
"""

import argparse
import contextlib
import os
import re
import shlex
import statistics
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import NamedTuple

import psycopg

from bench.growth_steps import ALL_STEPS, CHECKS, RESTORE, STEPS, contents
from bench.memory_groups import inside, memory_group, own_group
from bench.scaling import ClusterShape, running
from bench.servers import Server, Unavailable, cpu_by_process, postgresql, with_workers
from bench.side_by_side import ROOT, machine, write_report
from tests.lib.node_process import NodeProcess

PEER = "postgresql"
SHAPES = {"node": ClusterShape(), "cluster": ClusterShape(3, 3)}
LOOK_SECONDS = 0.1
SETTLE_SECONDS = 0.5
SETTLED_SHARE = 0.2
"""Servers that use less of a core have done what a step has left for later."""
BYSTANDERS = ("SELECT n FROM small WHERE id = 1", "UPDATE small SET n = n + 1 WHERE id = 2")
_ANONYMOUS = re.compile(r"RssAnon:\s*([0-9]+) kB")


class Cost(NamedTuple):
    """What one step took."""

    cpu_seconds: float
    memory_bytes: int
    wait_seconds: float


def used_seconds(servers: list[Server]) -> float:
    """Return the servers' CPU time, with that of workers that have ended."""
    stats = (Path(f"/proc/{each.process_id}/stat").read_text() for each in servers)
    ticks = sum(int(field) for text in stats for field in text.rsplit(")", 1)[1].split()[13:15])
    return sum(cpu_by_process(servers).values()) + ticks / os.sysconf("SC_CLK_TCK")


def anonymous_bytes(server: Server) -> int:
    """Return a server's resident memory, without files and shared buffers."""
    total = 0
    with contextlib.suppress(OSError):  # A worker has just ended; the next look will do.
        for process_id in with_workers(server.process_id):
            if found := _ANONYMOUS.search(Path(f"/proc/{process_id}/status").read_text()):
                total += int(found[1]) << 10
    return total


@contextlib.contextmanager
def highest(look: Callable[[], float], seconds: float = LOOK_SECONDS) -> Iterator[list[float]]:
    """Look again and again for the length of a block; the list holds the highest value."""
    found, is_over = [0.0], threading.Event()

    def run() -> None:
        while not is_over.wait(seconds):
            found[0] = max(found[0], look())

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield found
    finally:
        is_over.set()
        thread.join()


def longest_wait(bystander: psycopg.Connection) -> float:
    """Read a row and write one, and return the longer wait."""
    waits = []
    for statement in BYSTANDERS:
        began = time.monotonic()
        bystander.execute(statement, prepare=True)
        waits.append(time.monotonic() - began)
    return max(waits)


def measure(
    servers: list[Server], work: Callable[[], object], bystander: psycopg.Connection | None
) -> tuple[Cost, object]:
    """Do a step, and return its cost and its answer."""
    began = used_seconds(servers)
    with (
        highest(lambda: max(map(anonymous_bytes, servers))) as memory,
        highest(lambda: longest_wait(bystander) if bystander else 0.0) as wait,
    ):
        answer = work()
        while True:
            ended = used_seconds(servers)
            time.sleep(SETTLE_SECONDS)
            if used_seconds(servers) - ended < SETTLE_SECONDS * SETTLED_SHARE:
                break
    return Cost(used_seconds(servers) - began, int(memory[0]), wait[0]), answer


def prepare(options: argparse.Namespace, groups: contextlib.ExitStack, node: NodeProcess) -> None:
    """Give a node its settings and its control group, before it starts."""
    for name in ("memory_bytes", "gc_ttl_seconds"):
        if (value := getattr(options, name)) is not None:
            node.flags += [f"--{name.replace('_', '-')}", str(value)]
    node.flags += options.node_flags
    if options.distribution != "auto":
        node.flags += ["--set", f"nodedb.distribution={options.distribution}"]
    if options.limit_bytes:
        parent = options.control_group or own_group()
        group = groups.enter_context(memory_group(parent, node.store.name, options.limit_bytes))
        node.program = inside(group, node.program)


@contextlib.contextmanager
def started(name: str, options: argparse.Namespace) -> Iterator[list[Server]]:
    """Run a fresh server of a kind."""
    if name in SHAPES:
        with contextlib.ExitStack() as groups:
            each = partial(prepare, options, groups)
            with running(SHAPES[name], options.folder, hashes=False, prepare=each) as servers:
                yield servers
        return
    with tempfile.TemporaryDirectory(dir=options.folder) as made:
        Path(made).chmod(0o755)
        with postgresql(Path(made, PEER)) as server:
            yield [server]


def life(name: str, rows: int, options: argparse.Namespace) -> Iterator[tuple[str, Cost, object]]:
    """Yield each step with its cost and its answer."""
    with (
        started(name, options) as servers,
        servers[0].connect() as client,
        servers[-1].connect() as other,
    ):
        client.execute("SET TimeZone = 'UTC'")
        other.execute("CREATE TABLE small (id int PRIMARY KEY, n int)")
        other.execute("INSERT INTO small VALUES (1, 0), (2, 0)")
        bystander = other if options.bystanders else None
        for step, work in ALL_STEPS.items():
            if step not in options.steps and step != "COPY in":
                continue
            before = contents(client) if step == RESTORE else None
            cost, answer = measure(servers, partial(work, client, rows), bystander)
            if step == RESTORE and (answer := contents(client)) != before:
                raise RuntimeError(f"{name} has restored {answer}, not {before}")
            if options.checks and step in CHECKS:
                answer = answer, client.execute(CHECKS[step].encode()).fetchall()
            yield step, cost, answer


def compare(rows: int, options: argparse.Namespace) -> dict[str, dict[str, Cost]]:
    """Print each server's costs, and their ratios to the first server's."""
    costs: dict[str, dict[str, Cost]] = {name: {} for name in options.servers}
    first, answers = costs[options.servers[0]], {}
    for name, own in costs.items():
        print(f"{f'{name}, {rows:,} rows':<30}  CPU s   ratio     MB  wait ms")
        ratios = []
        for step, cost, answer in life(name, rows, options):
            if answers.setdefault(step, answer) != answer:
                raise RuntimeError(f"{step}: {name} answers {answer}, not {answers[step]}")
            own[step] = cost
            ratios.append(cost.cpu_seconds / first[step].cpu_seconds)
            figures = f"{cost.cpu_seconds:>7.2f} {ratios[-1]:>7.1f} {cost.memory_bytes >> 20:>6}"
            wait = f"{cost.wait_seconds * 1000:>9.0f}" if options.bystanders else ""
            print(f"  {step:<28}{figures}{wait}", flush=True)
        mean = statistics.geometric_mean(ratios)
        print(f"  {'geometric mean, and peak':<36}{mean:>7.1f} {_total(own).memory_bytes >> 20:>6}")
    return costs


def _total(costs: dict[str, Cost]) -> Cost:
    seconds, memory, waits = zip(*costs.values(), strict=True)
    return Cost(sum(seconds), max(memory), max(waits))


def print_growth(results: dict[int, dict[str, dict[str, Cost]]]) -> None:
    """Print how many times the first size's CPU and memory each further size has taken."""
    (first_rows, first), *further = results.items()
    for rows, costs in further:
        for name, own in costs.items():
            print(f"{f'{name}, {rows / first_rows:g} times the rows':<34}CPU  memory")
            pairs = {step: (first[name][step], cost) for step, cost in own.items()}
            pairs["all steps"] = _total(first[name]), _total(own)
            for step, (small, large) in pairs.items():
                cpu = large.cpu_seconds / small.cpu_seconds
                print(f"  {step:<28}{cpu:>7.1f} {large.memory_bytes / small.memory_bytes:>7.1f}")


def main() -> int:
    """Run all sizes on all servers, print the tables, and write the JSON."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("--rows", type=int, nargs="+", default=[1_000_000], help="sizes")
    add("--servers", nargs="+", choices=(PEER, *SHAPES), default=[PEER, *SHAPES])
    add("--steps", nargs="+", choices=ALL_STEPS, default=STEPS, metavar="STEP")
    add("--all-steps", dest="steps", action="store_const", const=ALL_STEPS, help="run all steps")
    add("--checks", action="store_true", help="compare what each step has stored")
    add("--distribution", choices=("auto", "home", "hash"), default="auto", help="of all tables")
    add("--memory-bytes", type=int, help="each node's setting")
    add("--gc-ttl-seconds", type=int, help="each node's setting")
    add("--node-flags", type=shlex.split, default=[], help="further flags, as one argument")
    add("--limit-bytes", type=int, help="run each node in a control group with so much memory")
    add("--control-group", type=Path, help="the parent of those groups, if not this process's")
    add("--bystanders", action="store_true", help="read and write another table meanwhile")
    add("--folder", type=Path, default=ROOT / "build", help="where the data lies")
    options = parser.parse_args()
    if options.checks and len(options.servers) == 1:
        parser.error("--checks needs two servers to compare")
    options.folder.mkdir(parents=True, exist_ok=True)
    before = machine()
    try:
        results = {rows: compare(rows, options) for rows in options.rows}
    except Unavailable as error:
        print(f"bench: {error}", file=sys.stderr)
        return 1
    print_growth(results)
    write_report({"machine": before, "columns": Cost._fields, "results": results}, "-growth")
    return 0


if __name__ == "__main__":
    sys.exit(main())
