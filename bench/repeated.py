"""Does a step that is repeated ten times as often take ten times the CPU?

Each kind of work of ``bench.repeated_table`` runs at its size and at ten times that, in a new
database of a node and of PostgreSQL 15. Figures are the servers' CPU seconds, each the least of the
rounds. A kind passes if it grows at most 13 times, or no faster than in PostgreSQL. The exit status
is 1 if one fails.

Usage: ``python -m bench.repeated [--all | --kinds NAME ...] [--rounds 3] [--groups N]``
"""

import argparse
import contextlib
import dataclasses
import sys
import tempfile
from pathlib import Path
from typing import Final

from bench.repeated_table import MAIN, WORK, Work, statements
from bench.servers import Server, cpu_by_process, cpu_since, nodedb, postgresql

FACTOR: Final = 10
GROWTH_MAX: Final = 13.0
WARM_UP_TURNS: Final = 5
_DATABASE: Final = "repeated"
_MADE: Final = {
    "DATABASE": "SELECT datname FROM pg_database WHERE datname ~ '^[a-z][0-9]'",
    "ROLE": "SELECT rolname FROM pg_roles WHERE rolname ~ '^[a-z][0-9]'",
}
"""What the work leaves outside its database."""


def cpu_of(server: Server, work: Work, turns: int) -> float:
    """Return the CPU seconds of some turns of a kind of work, and remove what it has made."""
    with server.connect() as outside:
        outside.execute(f"CREATE DATABASE {_DATABASE}")
        with dataclasses.replace(server, database=_DATABASE).connect() as connection:
            connection.prepare_threshold = None
            for text in statements(work.before, turns):
                connection.execute(text.encode())
            before = cpu_by_process([server])
            for text in statements(work.measured, turns):
                connection.execute(text.encode())
            seconds = sum(cpu_since(before, [server]))
        outside.execute(f"DROP DATABASE {_DATABASE}")
        for kind, query in _MADE.items():
            for (name,) in outside.execute(query.encode()).fetchall():
                outside.execute(f"DROP {kind} {name}".encode())
    return seconds


def costs(server: Server, work: Work, rounds: int) -> tuple[float, float]:
    """Return the CPU seconds at both sizes, which take turns."""
    cpu_of(server, work, WARM_UP_TURNS)
    sizes = work.turns, FACTOR * work.turns
    found = [[cpu_of(server, work, turns) for turns in sizes] for _ in range(rounds)]
    return min(small for small, _ in found), min(large for _, large in found)


def passes(growth: float, growth_in_postgresql: float) -> bool:
    """Tell whether work grows slowly enough."""
    return growth <= max(GROWTH_MAX, growth_in_postgresql)


def main() -> int:
    """Print a line for each kind of work."""
    parser = argparse.ArgumentParser(description=__doc__)
    names = [work.name for work in WORK]
    parser.add_argument("--kinds", nargs="+", choices=names, default=[work.name for work in MAIN])
    parser.add_argument("--all", dest="kinds", action="store_const", const=names)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--groups", type=int, default=0, help="hash tables over so many groups")
    options = parser.parse_args()
    failures = 0
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="nodedb-repeated-")))
        folder.chmod(0o755)
        ours = stack.enter_context(nodedb(folder / "nodedb", groups=options.groups))
        theirs = stack.enter_context(postgresql(folder / "postgresql"))
        print(f"{'work':<26}{'turns':>6}{'nodedb: small, large, growth':>30}{'PostgreSQL':>30}")
        for work in [each for each in WORK if each.name in options.kinds]:
            both = [costs(server, work, options.rounds) for server in (ours, theirs)]
            is_good = passes(*(large / small for small, large in both))
            failures += not is_good
            figures = "".join(f"{a:>14.3f}{b:>8.3f}{b / a:>8.1f}" for a, b in both)
            verdict = "passes" if is_good else "FAILS"
            print(f"{work.name:<26}{work.turns:>6}{figures}  {verdict}", flush=True)
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
