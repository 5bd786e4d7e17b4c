"""Partial indexes beside PostgreSQL 15: the same rows, and the index in 99 % of its uses there."""

import argparse
import sys
import tempfile
import time
from pathlib import Path

import psycopg

from tests.fuzz.sql_servers import postgres_server
from tests.lib.node_process import running
from tests.lib.predicate_pairs import Report, compare


def run_pairs(folder: Path, seed: int, count: int, groups: str = "") -> Report:
    """Compare a node of our own with a PostgreSQL."""
    with (
        postgres_server() as postgres,
        running(folder / "store", groups=groups) as node,
        psycopg.connect(node.dsn(), autocommit=True) as ours,
        psycopg.connect(postgres, autocommit=True) as theirs,
    ):
        return compare(ours, theirs, seed, count, has_index=True)


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests.fuzz.predicates", description=__doc__)
    parser.add_argument("--count", type=int, default=5000, help="pairs")
    parser.add_argument("--seed", type=int, default=None, help="default: from the clock")
    parser.add_argument("--groups", default="", help="so many data groups, and a hashed table")
    parsed = parser.parse_args()
    seed = time.time_ns() % (1 << 32) if parsed.seed is None else parsed.seed
    print(f"-- seed {seed}", flush=True)
    with tempfile.TemporaryDirectory() as folder:
        report = run_pairs(Path(folder), seed, parsed.count, parsed.groups)
    print(
        f"{report.pairs} pairs, {len(report.wrong)} wrong answers; PostgreSQL uses the index in"
        f" {report.used_by_reference}, nodedb in {report.used_by_reference - len(report.missed)}"
        f" of those and {report.used} in all"
    )
    return 0 if report.is_good else 1


if __name__ == "__main__":
    sys.exit(main())
