"""The 22 queries of TPC-H on a node and on PostgreSQL 15: seconds, CPU, and whether the rows agree.

``tpchgen-cli`` makes the data (``pip install -e '.[bench]'``). Both servers get it by COPY, with
primary keys, indexes for the foreign keys, and ANALYZE. Each query runs twice to warm up, then up
to ten times to be measured. Rows are compared as text, so a numeric has to have PostgreSQL's
digits; where a query orders them, in their order. PostgreSQL's CPU is its backend's, which uses no
parallel workers.

With ``--nodes``, ``orders`` and ``lineitem`` are distributed by the order key over a cluster. Two
more figures are printed, for the measured runs and for the warm-up, in which copies are made: the
busiest node's share of all nodes' CPU, workers included, and all bytes between the nodes as a share
of the CSV files of the query's tables. Queries 1, 6, 12 and 14 have limits for both from scale 1
on.

Usage: ``python -m bench.tpch [--query 2,17] [--scale 0.1] [--nodes 3] [--seconds-max 60]``
"""

import argparse
import contextlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
from dataclasses import replace
from pathlib import Path
from typing import Any, Final, NamedTuple

import psycopg

from bench.scaling import ClusterShape, running
from bench.servers import (
    Server,
    Unavailable,
    cpu_by_process,
    cpu_since,
    nodedb,
    postgresql,
)
from bench.side_by_side import ROOT
from bench.tpch_queries import INDEXES, QUERIES, TABLES
from tests.lib.node_process import NodeProcess

CHUNK_BYTES: Final = 1 << 20
WARM_UP_RUNS: Final = 2
"""A node copies a table of middle size, or keeps its rows, when it is read the second time."""
MEASURED_SECONDS: Final = 2.0
MEASURED_RUNS_MAX: Final = 10
SETTLE_SECONDS_MAX: Final = 120
SETTLED_SHARE: Final = 0.1
"""Servers that use less of a core have done what loading has left for later."""
DISTRIBUTED: Final = {"orders": "o_orderkey", "lineitem": "l_orderkey"}
SPREAD_QUERIES: Final = (1, 6, 12, 14)
BUSIEST_MAX: Final = 0.45
SENT_MAX: Final = 0.01
SENT: Final = "nodedb_peer_sent_bytes_total"


class Database(NamedTuple):
    """One server, or the nodes of a cluster. The client connects to the first."""

    servers: list[Server]
    members: list[NodeProcess]


class Run(NamedTuple):
    """What a query took, and its rows or its error."""

    seconds: float
    cpu_seconds: float
    rows: list[str]
    busiest: float = 0.0
    sent_bytes: float = 0.0
    failure: str = ""


def generate(folder: Path, scale: float) -> None:
    """Write the tables as CSV files. Raises Unavailable."""
    program = shutil.which("tpchgen-cli", path=Path(sys.executable).parent) or shutil.which(
        "tpchgen-cli"
    )
    if program is None:
        raise Unavailable("tpchgen-cli is not installed: pip install -e '.[bench]'")
    command = [program, "csv", "--scale-factor", str(scale), "--output-dir", str(folder)]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


def load(
    connection: psycopg.Connection[Any], data: Path, *, distributes: bool, has_indexes: bool
) -> None:
    """Make and fill the tables."""
    for table, columns in TABLES.items():
        key = DISTRIBUTED.get(table) if distributes else None
        options = f" WITH (distribute_by = '{key}')" if key else ""
        connection.execute(f"CREATE TABLE {table} ({columns}){options}")  # type: ignore[call-overload]
        statement: Any = f"COPY {table} FROM STDIN (FORMAT csv, HEADER)"
        with (data / f"{table}.csv").open("rb") as file, connection.cursor() as cursor:
            with cursor.copy(statement) as copy:
                while chunk := file.read(CHUNK_BYTES):
                    copy.write(chunk)
    for index in INDEXES if has_indexes else ():
        connection.execute(f"CREATE INDEX ON {index}")  # type: ignore[call-overload]
    connection.execute("ANALYZE")


def settle(servers: list[Server]) -> None:
    """Wait until servers are mostly idle, so that their CPU counts for the queries alone."""
    for _ in range(SETTLE_SECONDS_MAX):
        before = cpu_by_process(servers)
        time.sleep(1)
        if max(cpu_since(before, servers)) < SETTLED_SHARE:
            return


def text_of(number: int, scale: float) -> str:
    """Return a query; what query 11 asks for depends on the scale."""
    return QUERIES[number].replace("{fraction}", f"{0.0001 / scale:.10f}")


def timed(database: Database, connection: psycopg.Connection[Any], text: Any, count: int) -> Run:
    """Run a query several times, and return what they took together."""
    servers = database.servers
    if servers[0].name == "postgresql":
        servers = [replace(servers[0], process_id=connection.info.backend_pid)]
    sent = sum(each.metric(SENT) for each in database.members)
    started, before = time.perf_counter(), cpu_by_process(servers)
    for _ in range(count):
        found = connection.execute(text, prepare=False).fetchall()
    seconds, cpu = time.perf_counter() - started, [sum(cpu_since(before, [s])) for s in servers]
    sent = sum(each.metric(SENT) for each in database.members) - sent
    rows = [str(row) for row in found]
    rows = rows if "ORDER BY" in text else sorted(rows)
    return Run(seconds, sum(cpu), rows, max(cpu) / sum(cpu), sent)


def measure(database: Database, text: str) -> tuple[Run, Run]:
    """Return a query's whole warm-up and its mean run. An error or a timeout ends it alone."""
    with database.servers[0].connect() as connection:
        connection.execute("SET statement_timeout = '30min'")
        connection.execute("SET max_parallel_workers_per_gather = 0")
        try:
            warm_up = timed(database, connection, text, WARM_UP_RUNS)
            runs, count = timed(database, connection, text, 1), 1
            if runs.seconds < MEASURED_SECONDS / 2:
                count = min(round(MEASURED_SECONDS / runs.seconds), MEASURED_RUNS_MAX)
                runs = timed(database, connection, text, count)
        except psycopg.Error as error:
            failed = Run(0.0, 0.0, [], failure=str(error).splitlines()[0])
            return failed, failed
    totals = ("seconds", "cpu_seconds", "sent_bytes")
    return warm_up, runs._replace(**{name: getattr(runs, name) / count for name in totals})


def table_bytes(text: str, data: Path) -> int:
    """Return the size of the files of a query's tables."""
    names = TABLES.keys() & re.findall(r"\w+", text)
    return sum((data / f"{name}.csv").stat().st_size for name in names)


def judge(ours: Run, theirs: Run, seconds_max: float) -> str:
    """Return what is wrong, or nothing."""
    if ours.failure or theirs.failure:
        return ours.failure or f"PostgreSQL: {theirs.failure}"
    if ours.rows != theirs.rows:
        return "other rows"
    return "slow" if ours.seconds > seconds_max else ""


def compare(databases: tuple[Database, Database], data: Path, options: argparse.Namespace) -> int:
    """Print a line for each query; return how many are wrong or slow."""
    faults, seconds, is_cluster = 0, [0.0, 0.0], options.nodes > 1
    head = f"{'query':>5} {'nodedb s':>9} {'CPU s':>7} {'PG s':>7} {'CPU s':>7} {'ratio':>6}"
    print(f"{head}{' busiest     sent  and in warm-up ' * is_cluster}  rows")
    for number in [int(each) for each in options.query.split(",") if each] or QUERIES:
        text = text_of(number, options.scale)
        (warm_up, ours), (_, theirs) = (measure(each, text) for each in databases)
        fault, size = judge(ours, theirs, options.seconds_max), table_bytes(text, data)
        has_limits = is_cluster and options.scale >= 1 and number in SPREAD_QUERIES
        if has_limits and (ours.busiest > BUSIEST_MAX or ours.sent_bytes >= SENT_MAX * size):
            fault = fault or "the rows agree, but the work is not spread"
        shares = "".join(f"{r.busiest:8.2f}{r.sent_bytes / size:9.3%}" for r in (ours, warm_up))
        faults += bool(fault)
        seconds = [seconds[0] + ours.seconds, seconds[1] + theirs.seconds]
        ratio = ours.cpu_seconds / max(theirs.cpu_seconds, 0.001)
        print(
            f"{number:>5} {ours.seconds:9.2f} {ours.cpu_seconds:7.2f} {theirs.seconds:7.2f}"
            f" {theirs.cpu_seconds:7.2f} {ratio:6.1f}{shares * is_cluster}"
            f"  {fault or f'{len(ours.rows)} agree'}",
            flush=True,
        )
    print(f"{'all':>5} {seconds[0]:9.2f} {'':7} {seconds[1]:7.2f}")
    return faults


def main() -> int:
    """Load both, run the queries; 1 when one is wrong or too slow."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--query", default="", help="only these numbers, by commas")
    parser.add_argument("--scale", type=float, default=0.1, help="1 is a gigabyte of data")
    parser.add_argument("--seconds-max", type=float, default=60, help="a query may take so long")
    parser.add_argument("--folder", type=Path, default=ROOT / "build", help="where the data lies")
    parser.add_argument("--nodes", type=int, default=1, help="more than 1 make a cluster")
    parser.add_argument("--replicas", type=int, default=3, help="of each row in a cluster")
    parser.add_argument("--no-indexes", action="store_true", help="primary keys only")
    arguments = parser.parse_args()
    arguments.folder.mkdir(parents=True, exist_ok=True)
    folder = Path(tempfile.mkdtemp(prefix="tpch-", dir=arguments.folder))
    folder.chmod(0o755)
    try:
        generate(folder / "data", arguments.scale)
        with contextlib.ExitStack() as stack:
            ours = Database([], [])
            if arguments.nodes > 1:
                shape = ClusterShape(arguments.nodes, arguments.replicas)
                cluster = running(shape, folder, hashes=False, prepare=ours.members.append)
                ours.servers.extend(stack.enter_context(cluster))
            else:
                ours.servers.append(stack.enter_context(nodedb(folder / "nodedb")))
            theirs = Database([stack.enter_context(postgresql(folder / "postgresql"))], [])
            for (server, *_), members in (ours, theirs):
                started, has_indexes = time.perf_counter(), not arguments.no_indexes
                with server.connect() as connection:
                    load(
                        connection,
                        folder / "data",
                        distributes=bool(members),
                        has_indexes=has_indexes,
                    )
                print(f"{server.name}: loaded in {time.perf_counter() - started:.0f} s", flush=True)
            settle(ours.servers)
            faults = compare((ours, theirs), folder / "data", arguments)
    except Unavailable as error:
        print(f"bench: {error}", file=sys.stderr)
        return 1
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    print(f"{faults} wrong or slow")
    return int(faults > 0)


if __name__ == "__main__":
    sys.exit(main())
