"""The 22 queries of TPC-H on a node and on PostgreSQL 15: seconds, CPU, and whether the rows agree.

``tpchgen-cli`` makes the data (``pip install -e '.[bench]'``). Both servers get it by COPY, with
primary keys, indexes for the foreign keys, and ANALYZE. Each query runs twice to warm up, then to
be measured. Rows are compared as text, so a numeric has to have PostgreSQL's digits; where a query
orders them, in their order. PostgreSQL's CPU is its backend's, which uses no parallel workers.

Usage: ``python -m bench.tpch [--query 2,17] [--scale 0.1] [--seconds-max 60]``
"""

import argparse
import contextlib
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Final, NamedTuple

import psycopg

from bench.queries import cpu_ns
from bench.servers import Server, Unavailable, nodedb, postgresql, with_workers
from bench.side_by_side import ROOT
from bench.tpch_queries import INDEXES, QUERIES, TABLES

CHUNK_BYTES: Final = 1 << 20
WARM_UP_RUNS: Final = 2
"""A node copies a table of middle size, or keeps its rows, when it is read the second time."""


class Run(NamedTuple):
    """What a query took, and its rows or its error."""

    seconds: float
    cpu_seconds: float
    rows: list[str]
    failure: str = ""


def generate(folder: Path, scale: float) -> None:
    """Write the tables as CSV files. Raises Unavailable."""
    program = Path(sys.executable).with_name("tpchgen-cli")
    if not program.exists():
        raise Unavailable("tpchgen-cli is not installed: pip install -e '.[bench]'")
    command = [program, "csv", "--scale-factor", str(scale), "--output-dir", folder]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


def load(connection: psycopg.Connection[Any], data: Path) -> None:
    """Make and fill the tables."""
    for table, columns in TABLES.items():
        connection.execute(f"CREATE TABLE {table} ({columns})")  # type: ignore[call-overload]
        statement: Any = f"COPY {table} FROM STDIN (FORMAT csv, HEADER)"
        with (data / f"{table}.csv").open("rb") as file, connection.cursor() as cursor:
            with cursor.copy(statement) as copy:
                while chunk := file.read(CHUNK_BYTES):
                    copy.write(chunk)
    for index in INDEXES:
        connection.execute(f"CREATE INDEX ON {index}")  # type: ignore[call-overload]
    connection.execute("ANALYZE")


def text_of(number: int, scale: float) -> str:
    """Return a query; what query 11 asks for depends on the scale."""
    return QUERIES[number].replace("{fraction}", f"{0.0001 / scale:.10f}")


def family_cpu_ns(process_id: int) -> int:
    """Return the time that a process and its workers have run."""
    return sum(map(cpu_ns, with_workers(process_id)))


def measure(server: Server, text: Any) -> Run:
    """Run a query on a connection of its own: an error or a timeout ends it alone."""
    with server.connect() as connection:
        connection.execute("SET statement_timeout = '10min'")
        process_id = server.process_id
        if server.name == "postgresql":
            connection.execute("SET max_parallel_workers_per_gather = 0")
            process_id = connection.info.backend_pid
        try:
            for _ in range(WARM_UP_RUNS):
                connection.execute(text).fetchall()
            started, before = time.perf_counter(), family_cpu_ns(process_id)
            found = connection.execute(text).fetchall()
        except psycopg.Error as error:
            return Run(0.0, 0.0, [], str(error).splitlines()[0])
        seconds, cpu = time.perf_counter() - started, (family_cpu_ns(process_id) - before) / 1e9
    rows = [str(row) for row in found]
    return Run(seconds, cpu, rows if "ORDER BY" in text else sorted(rows))


def judge(ours: Run, theirs: Run, seconds_max: float) -> str:
    """Return what is wrong, or nothing."""
    if ours.failure or theirs.failure:
        return ours.failure or f"PostgreSQL: {theirs.failure}"
    if ours.rows != theirs.rows:
        return "other rows"
    return "slow" if ours.seconds > seconds_max else ""


def compare(servers: tuple[Server, Server], numbers: list[int], scale: float, limit: float) -> int:
    """Print a line for each query; return how many are wrong or slow."""
    faults, seconds = 0, [0.0, 0.0]
    print(f"{'query':>5} {'nodedb s':>9} {'CPU s':>7} {'PG s':>7} {'CPU s':>7} {'ratio':>6}  rows")
    for number in numbers:
        ours, theirs = (measure(server, text_of(number, scale)) for server in servers)
        fault = judge(ours, theirs, limit)
        faults += bool(fault)
        seconds = [seconds[0] + ours.seconds, seconds[1] + theirs.seconds]
        ratio = ours.cpu_seconds / max(theirs.cpu_seconds, 0.001)
        print(
            f"{number:>5} {ours.seconds:9.2f} {ours.cpu_seconds:7.2f} {theirs.seconds:7.2f}"
            f" {theirs.cpu_seconds:7.2f} {ratio:6.1f}  {fault or f'{len(ours.rows)} agree'}",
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
    arguments = parser.parse_args()
    numbers = [int(number) for number in arguments.query.split(",") if number] or list(QUERIES)
    arguments.folder.mkdir(parents=True, exist_ok=True)
    folder = Path(tempfile.mkdtemp(prefix="tpch-", dir=arguments.folder))
    folder.chmod(0o755)
    try:
        generate(folder / "data", arguments.scale)
        with contextlib.ExitStack() as stack:
            ours = stack.enter_context(nodedb(folder / "nodedb"))
            theirs = stack.enter_context(postgresql(folder / "postgresql"))
            for server in (ours, theirs):
                started = time.perf_counter()
                with server.connect() as connection:
                    load(connection, folder / "data")
                print(f"{server.name}: loaded in {time.perf_counter() - started:.0f} s", flush=True)
            faults = compare((ours, theirs), numbers, arguments.scale, arguments.seconds_max)
    except Unavailable as error:
        print(f"bench: {error}", file=sys.stderr)
        return 1
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    print(f"{faults} wrong or slow")
    return int(faults > 0)


if __name__ == "__main__":
    sys.exit(main())
