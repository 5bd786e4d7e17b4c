"""Ordinary queries beside PostgreSQL 15: CPU time, plans and rows.

Each query of ``bench.query_table`` runs with its values as constants and as parameters. The figures
are the servers' own CPU time per execution: of the node, and of PostgreSQL's backend, which may not
use others. A line is marked where the rows differ, where nodedb reads a whole table that PostgreSQL
reads by index, and where a query of more than ``MARKED_MS`` takes over ``RATIO_MAX`` times as much.

A node keeps the rows of a table at the second of several scans without a write between. With
``--written`` the tables change before each execution, so that it has to read them.

Usage: ``python -m bench.queries [--name TEXT] [--seconds 0.3] [--written]``
"""

import argparse
import contextlib
import re
import shutil
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Final, NamedTuple

import psycopg

from bench.query_table import INDEXES, QUERIES, ROWS, SCHEMA, WRITES, Query
from bench.servers import Server, nodedb, postgresql
from bench.side_by_side import ROOT

MARKED_MS: Final = 5.0
RATIO_MAX: Final = 10.0
CHUNK_ROWS: Final = 50_000
_WHOLE_TABLE: Final = re.compile(r"Seq Scan on (\w+)")


class Side(NamedTuple):
    """A connection to one of the servers, and the process that works for it."""

    connection: psycopg.Connection[Any]
    process_id: int


class Run(NamedTuple):
    """What a query gave: milliseconds of CPU, rows in order, tables read as a whole."""

    cpu_ms: float
    rows: list[str]
    whole_tables: frozenset[str]


def fill(connection: psycopg.Connection[Any]) -> None:
    """Make the tables."""
    for statement in SCHEMA:
        connection.execute(statement)
    for table, count, select in ROWS:
        for start in range(1, count + 1, CHUNK_ROWS):
            end = min(start + CHUNK_ROWS - 1, count)
            source = f"{select} FROM generate_series({start}, {end}) g"
            connection.execute(f"INSERT INTO {table} {source}")  # type: ignore[call-overload]
    for statement in (*INDEXES, "ANALYZE"):
        connection.execute(statement)


def cpu_ns(process_id: int) -> int:
    """Return the time that a process's threads have run, also those that have ended."""
    return time.clock_gettime_ns(~process_id << 3 | 2)  # What Linux's clock_getcpuclockid gives.


def measure(
    side: Side, query: Query, *, with_parameters: bool, seconds: float, written: bool = False
) -> Run:
    """Run a query for some time; the first two times do not count.

    ``written``: a row of each table is written before each time.
    """
    connection = side.connection
    kind = psycopg.Cursor if with_parameters else psycopg.ClientCursor
    with kind(connection) as cursor:
        text: Any = query.text
        cursor.execute("EXPLAIN " + text, query.values)
        plan = "\n".join(row[0] for row in cursor.fetchall())
        cursor.execute(text, query.values).fetchall()
        rows = cursor.execute(text, query.values).fetchall()
        started, spent_ns, count = time.perf_counter(), 0, 0
        while count == 0 or time.perf_counter() - started < seconds:
            for write in WRITES if written else ():
                connection.execute(write)
            before = cpu_ns(side.process_id)
            cursor.execute(text, query.values).fetchall()
            spent_ns += cpu_ns(side.process_id) - before
            count += 1
        cpu_ms = spent_ns / count / 1e6
    found = [str(row) for row in rows]
    whole = frozenset(_WHOLE_TABLE.findall(plan))
    return Run(cpu_ms, found if "ORDER BY" in text else sorted(found), whole)


def compare(ours: Run, theirs: Run) -> list[str]:
    """Return what is to be marked."""
    marks = []
    if ours.rows != theirs.rows:
        marks.append("other rows")
    if lacking := ours.whole_tables - theirs.whole_tables:
        marks.append(f"reads all of {', '.join(sorted(lacking))}")
    if ours.cpu_ms > MARKED_MS and ours.cpu_ms > RATIO_MAX * theirs.cpu_ms:
        marks.append("slow")
    return marks


def _side(server: Server) -> Side:
    connection = server.connect()
    connection.execute("SET statement_timeout = '10min'; SET timezone = 'UTC'")
    process_id = server.process_id
    if server.name == "postgresql":
        connection.execute("SET max_parallel_workers_per_gather = 0")
        process_id = connection.info.backend_pid
    else:
        connection.execute("SET nodedb.columns = off")  # ``bench.analytics`` measures those.
    return Side(connection, process_id)


def main() -> int:
    """Run all queries on both; 1 when a line is marked."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--name", default="", help="only queries that contain this")
    parser.add_argument("--seconds", type=float, default=0.3, help="for each query and server")
    parser.add_argument(
        "--written", action="store_true", help="write to the tables before each execution"
    )
    parser.add_argument("--folder", type=Path, default=ROOT / "build", help="where the data lies")
    arguments = parser.parse_args()
    arguments.folder.mkdir(parents=True, exist_ok=True)
    folder = Path(tempfile.mkdtemp(prefix="queries-", dir=arguments.folder))
    folder.chmod(0o755)
    marked = 0
    try:
        with contextlib.ExitStack() as stack:
            servers = [
                stack.enter_context(nodedb(folder / "nodedb")),
                stack.enter_context(postgresql(folder / "postgresql")),
            ]
            sides = [_side(server) for server in servers]
            for side in sides:
                fill(side.connection)
            print(f"{'nodedb ms':>10} {'PG ms':>8} {'ratio':>6}")
            for query in QUERIES:
                if arguments.name not in query.text:
                    continue
                for with_parameters in (False, True) if query.values else (False,):
                    ours, theirs = (
                        measure(
                            side,
                            query,
                            with_parameters=with_parameters,
                            seconds=arguments.seconds,
                            written=arguments.written,
                        )
                        for side in sides
                    )
                    marks = compare(ours, theirs)
                    marked += bool(marks)
                    ratio = ours.cpu_ms / max(theirs.cpu_ms, 0.001)
                    shown = " ".join(query.text.split())[:90] + (" $" if with_parameters else "")
                    print(
                        f"{ours.cpu_ms:10.2f} {theirs.cpu_ms:8.2f} {ratio:6.1f}  {shown}"
                        f"{'  <- ' + ', '.join(marks) if marks else ''}",
                        flush=True,
                    )
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    print(f"{marked} marked")
    return int(marked > 0)


if __name__ == "__main__":
    sys.exit(main())
