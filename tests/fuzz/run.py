"""Fuzz a node of our own: ``python -m tests.fuzz.run --generator bytes|messages|sql``.

Bounded by ``--seconds`` and ``--count``; prints its ``--seed`` first. Ends with 1 when something
was found; differences of SQL go to ``--findings``. The SQL generator compares with a PostgreSQL 15
that it starts itself, or that NODEDB_FUZZ_POSTGRES names.

A difference is reduced to the fewest words that still show it; ``sql_known`` lists those that are
expected. Where a second PostgreSQL database with the same rows stored the other way round answers
differently too, SQL leaves the answer open. ``--force`` has the node use other plans than it would
choose (``tests.lib.forced_plans``).
"""

import argparse
import sys
import tempfile
import time
from pathlib import Path

from tests.fuzz.sql_grammar import SUBJECTS, case_of
from tests.fuzz.sql_run import run_sql
from tests.fuzz.sql_servers import postgres_server, why_no_postgres
from tests.fuzz.target import Target
from tests.fuzz.wire_run import Limits, run_bytes, run_decoders, run_messages
from tests.lib import distributions
from tests.lib.forced_plans import FORCES, flags, program
from tests.lib.node_process import NodeProcess, running

DECODER_SHARE = 0.2


def main(arguments: list[str] | None = None) -> int:
    """Run one generator; returns the exit status."""
    parser = argparse.ArgumentParser(prog="tests.fuzz.run", description=__doc__)
    parser.add_argument("--generator", choices=("bytes", "messages", "sql"), required=True)
    parser.add_argument("--seconds", type=float, default=60.0)
    parser.add_argument("--count", type=int, default=1 << 60, help="at most so many cases")
    parser.add_argument("--seed", type=int, default=None, help="default: from the clock")
    parser.add_argument("--subject", choices=("", *SUBJECTS), default="", help="of SQL: only this")
    parser.add_argument("--force", choices=("", *FORCES), default="", help="of SQL: such plans")
    parser.add_argument("--from", type=int, default=0, dest="first", help="the first case")
    parser.add_argument("--distribution", choices=distributions.NAMES, help="of new tables")
    parser.add_argument("--print", action="store_true", help="of SQL: print the cases, run nothing")
    parser.add_argument("--findings", type=Path, default=Path("build/fuzz-findings.md"))
    parsed = parser.parse_args(arguments)
    NodeProcess.distributions = distributions.choose(parsed.distribution)
    seed = time.time_ns() % (1 << 32) if parsed.seed is None else parsed.seed
    print(f"seed {seed}", flush=True)
    if parsed.print:
        for number in range(parsed.first, parsed.first + min(parsed.count, 1000)):
            print(f"-- case {number}\n{case_of(seed, number, parsed.subject)}")
        return 0
    if parsed.generator == "sql" and (why := why_no_postgres()):
        parser.error(why)
    with (
        tempfile.TemporaryDirectory() as folder,
        running(
            Path(folder) / "store", *flags(parsed.force), program=program(parsed.force)
        ) as node,
    ):
        limits = Limits(seconds=parsed.seconds, count=parsed.count, first=parsed.first)
        if parsed.generator == "sql":
            return _run_sql(node, seed, limits, parsed)
        target = Target(node)
        if parsed.generator == "bytes":
            seconds = parsed.seconds * DECODER_SHARE
            share = Limits(seconds=seconds, count=parsed.count, first=parsed.first)
            print(f"{run_decoders(seed, share)} cases in process")
        run = run_bytes if parsed.generator == "bytes" else run_messages
        print(f"{run(target, seed, limits)} cases")
        target.check()
    return 0


def _run_sql(node: NodeProcess, seed: int, limits: Limits, parsed: argparse.Namespace) -> int:
    with postgres_server() as postgres:
        report = run_sql(
            node.dsn(),
            postgres,
            seed,
            limits,
            subject=parsed.subject,
            force=parsed.force,
            findings=parsed.findings,
        )
    report.write(parsed.findings)
    print(f"{report.summary()}: {parsed.findings}")
    return 1 if report.found else 0


if __name__ == "__main__":
    sys.exit(main())
