"""Is this commit as fast as another one, both measured against the same PostgreSQL 15?

A node of this tree, a node of another clone and a PostgreSQL 15 are up at once and are measured in
turn, in many short rounds: a slow minute of the machine hits all three, and a comparison is made
within each round. Two processes of one commit differ by several per cent for as long as they live
(where their memory lies, how their hashes fall), so the nodes are started anew ``--starts`` times,
and each time every benchmark has its part of the rounds.

Reported are the medians over the rounds of nodedb / PostgreSQL for both commits, and of this /
other, with the quarter of the rounds below and above: of the rates, and of the operations that each
node does in a second of its own CPU time, which a busy machine disturbs less. With ``--control`` a
second node of the other commit runs too, and the last column says how far the two are apart: a
difference no larger than that says nothing about the commits.

Usage: ``python -m bench.between_commits --other PATH/.venv/bin/nodedb [--rounds 12] [--seconds 3]``
"""

import argparse
import contextlib
import shutil
import statistics
import sys
import tempfile
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

from bench.servers import Server, cpu_seconds, nodedb, postgresql, with_workers
from bench.side_by_side import ROOT, Measure, aggregate, benchmarks, copy_in, initialise

SLOW_ROUNDS: dict[Measure, int] = {copy_in: 3, aggregate: 6}
"""Rounds after each start of benchmarks that take their own time."""
WARM_UP_SECONDS = 1
CPU_SECONDS_MIN = 0.01
"""What the kernel counts in."""
THIS, OTHER, CONTROL, PEER = "this", "other", "control", "postgresql"


class Figures:
    """What one benchmark has given, a figure a round for each server."""

    def __init__(self) -> None:
        self.rates: dict[str, list[float]] = defaultdict(list)
        self.thrifts: dict[str, list[float]] = defaultdict(list)
        """Operations in a second of the server's own CPU time."""

    def line(self) -> str:
        """Return the columns of the report."""
        this, other, peer = self.rates[THIS], self.rates[OTHER], self.rates.get(PEER)
        against = [f"{_against(each, peer):>7.2f}" for each in (this, other)] if peer else []
        thrift = [
            quartiles(self.thrifts[each], self.thrifts[OTHER])
            for each in (THIS, CONTROL)
            if each in self.thrifts
        ]
        return f"{' '.join(against):>15}  {quartiles(this, other)}  {'  '.join(thrift)}"


def node_seconds(server: Server) -> float:
    """Return the CPU time of a node with its workers; of PostgreSQL only the rate counts."""
    is_node = server.name != "postgresql"
    return sum(
        map(cpu_seconds, with_workers(server.process_id) if is_node else [server.process_id])
    )


def measure_in_turn(
    figures: Figures, measure: Measure, servers: list[Server], *, rounds: int, seconds: float
) -> None:
    """Measure the servers in turn, after a second that does not count."""
    if measure not in SLOW_ROUNDS:
        for server in servers:
            measure(server, WARM_UP_SECONDS)
    for number in range(SLOW_ROUNDS.get(measure, rounds)):
        turn = number % len(servers)
        for server in servers[turn:] + servers[:turn]:
            before = node_seconds(server)
            pace = measure(server, seconds)
            spent = node_seconds(server) - before
            figures.rates[server.name].append(pace.rate)
            figures.thrifts[server.name].append(pace.operations / max(spent, CPU_SECONDS_MIN))


def quartiles(this: list[float], other: list[float]) -> str:
    """Return the median of this / other, and the middle half of the rounds."""
    shares = sorted(ours / theirs for ours, theirs in zip(this, other, strict=True))
    quarter = len(shares) // 4
    return f"{statistics.median(shares):.3f} ({shares[quarter]:.2f} to {shares[-1 - quarter]:.2f})"


def _against(ours: list[float], theirs: list[float]) -> float:
    return statistics.median(a / b for a, b in zip(ours, theirs, strict=True))


@contextlib.contextmanager
def nodes(folder: Path, programs: dict[str, Path | None]) -> Iterator[list[Server]]:
    """Run a node of each program on the store that it had before, if any."""
    with contextlib.ExitStack() as stack:
        yield [
            stack.enter_context(
                nodedb(folder / name, name=name, **({"program": program} if program else {}))
            )
            for name, program in programs.items()
        ]


def main() -> int:
    """Start the three, run every benchmark of ``make bench``."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument(
        "--other", type=Path, required=True, help="the other clone's nodedb command"
    )
    parser.add_argument("--rounds", type=int, default=12)
    parser.add_argument("--starts", type=int, default=4, help="how often the nodes start anew")
    parser.add_argument("--seconds", type=float, default=3)
    parser.add_argument("--name", default="", help="only benchmarks whose name contains this")
    parser.add_argument(
        "--without-peer", action="store_true", help="leave PostgreSQL out: more rounds in the time"
    )
    parser.add_argument(
        "--control", action="store_true", help="compare the other commit with itself, too"
    )
    parser.add_argument("--folder", type=Path, default=ROOT / "build", help="where the data lies")
    arguments = parser.parse_args()
    programs = {THIS: None, OTHER: arguments.other}
    if arguments.control:
        programs[CONTROL] = arguments.other
    chosen = {n: m for n, (_, m) in benchmarks(full=False).items() if arguments.name in n}
    found: dict[str, Figures] = defaultdict(Figures)
    arguments.folder.mkdir(parents=True, exist_ok=True)
    folder = Path(tempfile.mkdtemp(prefix="between-", dir=arguments.folder))
    folder.chmod(0o755)
    try:
        with contextlib.ExitStack() as stack:
            peers = []
            if not arguments.without_peer:
                peers.append(stack.enter_context(postgresql(folder / PEER)))
            for start in range(arguments.starts):
                with nodes(folder, programs) as started:
                    servers = started + peers
                    if start == 0:
                        for server in servers:
                            initialise(server)
                            if "aggregate" in chosen and "copy" not in chosen:
                                copy_in(server, 0)
                    rounds = _share(arguments.rounds, start, arguments.starts)
                    # What a node does a minute after its start must not always meet the same row.
                    rows = list(chosen.items())
                    first = start * len(rows) // arguments.starts
                    for name, measure in rows[first:] + rows[:first]:
                        measure_in_turn(
                            found[name], measure, servers, rounds=rounds, seconds=arguments.seconds
                        )
                print(f"start {start + 1} of {arguments.starts}: done", file=sys.stderr, flush=True)
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    print(
        f"{'':<20} {'this/PG':>7} {'other':>7}  {'rate, this/other':<20}  {'per CPU second':<20}"
        f"{'  control/other' if arguments.control else ''}"
    )
    for name, figures in found.items():
        print(f"{name:<20} {figures.line()}")
    return 0


def _share(rounds: int, start: int, starts: int) -> int:
    """Return how many of the rounds come after a start."""
    return rounds * (start + 1) // starts - rounds * start // starts


if __name__ == "__main__":
    sys.exit(main())
