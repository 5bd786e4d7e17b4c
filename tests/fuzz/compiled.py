"""Runs the SQL generator's cases with compiled plans always and never, and compares the answers.

Both sides are databases of one node, so the answers must be the same to the byte: rows, their
order, and errors. Each case runs three times, because a simple query takes the fast path only the
third time. Usage: ``python -m tests.fuzz.compiled --count 50000``.
"""

import argparse
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Final

from tests.fuzz.sql_case import Case, Simple
from tests.fuzz.sql_conversions import columns_table
from tests.fuzz.sql_grammar import case_of
from tests.fuzz.sql_schema import SETUP
from tests.fuzz.sql_session import Answer, Session
from tests.lib.node_process import NodeProcess, running

_CANCELED: Final = "57014"


def _side(node: NodeProcess, mode: str) -> Session:
    address = "127.0.0.1", node.port
    with closing(Session(address, "nodedb", "nodedb")) as first:
        assert not first.ask(f"create database {mode}").error
    session = Session(address, "nodedb", mode)
    for text in (f"set nodedb.compiled_plans = {mode}", *SETUP.split(";"), columns_table()):
        assert not session.ask(text).error, text
    return session


def _answers(session: Session, case: Case, *, is_watched: bool) -> list[Answer]:
    """Run a case. transaction_timeout keeps statements off the fast path."""
    begin = "begin; set local transaction_timeout = '1h'" if is_watched else "begin"
    steps = (Simple(begin), *case.steps, Simple("rollback"))
    session.post(steps)
    return session.answers(len(steps))[1:-1]


def differences(node: NodeProcess, seed: int, numbers: range) -> Iterator[str]:
    """Yield a report of each case whose answers differ."""
    with closing(_side(node, "never")) as never, closing(_side(node, "always")) as always:
        for number in numbers:
            case = case_of(seed, number, "")
            for is_watched in (True, False, False):
                expected = _answers(never, case, is_watched=is_watched)
                got = _answers(always, case, is_watched=is_watched)
                if any(each.error.get("C") == _CANCELED for each in (*expected, *got)):
                    break
                if got != expected:
                    one, other = next(p for p in zip(expected, got, strict=True) if p[0] != p[1])
                    yield f"case {number} of seed {seed}\n{case}\nnever:  {one}\nalways: {other}\n"
                    break


def main(arguments: list[str] | None = None) -> int:
    """Compare some cases; returns the exit status."""
    parser = argparse.ArgumentParser(prog="tests.fuzz.compiled", description=__doc__)
    parser.add_argument("--count", type=int, default=1000, help="so many cases")
    parser.add_argument("--seed", type=int, default=None, help="default: from the clock")
    parser.add_argument("--from", type=int, default=0, dest="first", help="the first case")
    parsed = parser.parse_args(arguments)
    seed = time.time_ns() % (1 << 32) if parsed.seed is None else parsed.seed
    print(f"seed {seed}", flush=True)
    count = 0
    with (
        tempfile.TemporaryDirectory() as folder,
        running(Path(folder) / "store", "--set", "autovacuum=off") as node,
    ):
        for report in differences(node, seed, range(parsed.first, parsed.first + parsed.count)):
            print(report, flush=True)
            count += 1
    print(f"{parsed.count} cases, {count} differ")
    return int(count > 0)


if __name__ == "__main__":
    sys.exit(main())
