"""What does a read of a partitioned table cost, divided by the same of a plain table?

One node has both tables with the same rows. pgbench reads them in turn; each round gives a ratio of
the server's processor time for an operation, and reported is their median. Then a partition is
detached and attached again and again while clients read and write the others: none may get an
error or a wrong answer.

Usage: ``python -m bench.partitions [--rows 1000000] [--partitions 100] [--rounds 5] [--seconds 2]``
"""

import argparse
import random
import re
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg

from bench.cluster import cpu_seconds
from bench.servers import Server, find_program, nodedb

COLUMNS = "(id int PRIMARY KEY, amount int, note text)"
POINT = "SELECT amount FROM {} WHERE id = :id"
STRETCH = "SELECT sum(amount) FROM {} WHERE id BETWEEN :id AND :id + 20"
READS = (
    ("point select, prepared", POINT, "prepared"),
    ("point select, plain", POINT, "simple"),
    ("20 rows, prepared", STRETCH, "prepared"),
)
CLIENTS = 4
LOAD_ROWS = 50_000


def load(server: Server, *, rows: int, partitions: int) -> None:
    """Make and fill both tables."""
    size = rows // partitions
    with server.connect() as connection:
        connection.execute(f"CREATE TABLE plain {COLUMNS}")
        connection.execute(f"CREATE TABLE parted {COLUMNS} PARTITION BY RANGE (id)")
        for number in range(partitions + 1):
            bound = f"FOR VALUES FROM ({number * size}) TO ({(number + 1) * size})"
            connection.execute(f"CREATE TABLE parted_{number} PARTITION OF parted {bound}")
        connection.execute(f"ALTER TABLE parted DETACH PARTITION parted_{partitions}")
        for table in ("plain", "parted"):
            for first in range(0, rows, LOAD_ROWS):
                series = f"generate_series({first}, {min(rows, first + LOAD_ROWS) - 1})"
                connection.execute(f"INSERT INTO {table} SELECT g, g, 'note' FROM {series} g")
            connection.execute(f"ANALYZE {table}")


def cost_us(server: Server, script: Path, mode: str, seconds: int) -> float:
    """Return the server's microseconds for one run of a script."""
    command = [find_program("pgbench"), "-n", "-M", mode, f"-c{CLIENTS}", f"-T{seconds}"]
    before = cpu_seconds({server.process_id})
    said = subprocess.run(
        [*command, "-f", script],
        env=server.environment(),
        capture_output=True,
        text=True,
        check=True,
    )
    used = cpu_seconds({server.process_id}) - before
    (count,) = re.findall(r"actually processed: (\d+)", said.stdout)
    return used * 1e6 / int(count)


def compare(server: Server, folder: Path, arguments: argparse.Namespace) -> None:
    """Print each read's costs."""
    for name, text, mode in READS:
        costs: dict[str, list[float]] = {"plain": [], "parted": []}
        for number in range(arguments.rounds + 1):
            for table in sorted(costs, reverse=bool(number % 2)):
                script = folder / "read.sql"
                draw = f"\\set id random(0, {arguments.rows - 1})"
                script.write_text(f"{draw}\n{text.format(table)};\n")
                costs[table].append(cost_us(server, script, mode, arguments.seconds))
        plain, parted = (each[1:] for each in costs.values())  # The first round warms up.
        ratio = statistics.median(one / other for one, other in zip(parted, plain, strict=True))
        print(
            f"{name:24} {statistics.median(plain):6.1f} us plain"
            f" {statistics.median(parted):6.1f} us partitioned  {ratio:.2f} times"
        )


def partitions_read(server: Server, size: int) -> int:
    """Return how many partitions a query for the rows of one reads."""
    with server.connect() as connection:
        query = "EXPLAIN ANALYZE SELECT max(note) FROM parted WHERE id >= %s AND id < %s"
        lines = [line for (line,) in connection.execute(query, (size, 2 * size))]
    return sum(" on parted_" in line and "actual" in line for line in lines)


def use(server: Server, rows: int, until: float) -> tuple[int, list[str]]:
    """Read and write the attached rows; returns how often, and what went wrong."""
    count, faults = 0, []
    queries = (
        "SELECT amount FROM parted WHERE id = %s",
        "SELECT min(amount) FROM parted WHERE id >= %s::int AND id < %s::int + 5",
        "UPDATE parted SET note = 'new' WHERE id = %s RETURNING amount",
        "SELECT id FROM parted WHERE id >= %s ORDER BY id LIMIT 1",
    )
    with server.connect() as connection:
        while time.monotonic() < until:
            key, query = random.randrange(rows), queries[count % len(queries)]
            count += 1
            try:
                found = connection.execute(query, (key,) * query.count("%s")).fetchall()
                if found != [(key,)]:
                    faults.append(f"{query} with {key}: {found}")
            except psycopg.Error as error:
                faults.append(str(error))
    return count, faults


def alter(server: Server, size: int, number: int, until: float) -> tuple[int, list[str]]:
    """Attach and detach the spare partition, in both ways; the same answer as of ``use``."""
    bound = f"FOR VALUES FROM ({number * size}) TO ({(number + 1) * size})"
    count, faults = 0, []
    with server.connect() as connection:
        while time.monotonic() < until:
            how = "CONCURRENTLY" if count % 4 else ""
            for action in (f"ATTACH PARTITION {{}} {bound}", f"DETACH PARTITION {{}} {how}"):
                count += 1
                try:
                    connection.execute(f"ALTER TABLE parted {action.format(f'parted_{number}')}")
                except psycopg.Error as error:
                    faults.append(str(error))
    return count, faults


def main() -> int:
    """Load, measure, print; fails if anything went wrong under ATTACH and DETACH."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--rows", type=int, default=1_000_000)
    parser.add_argument("--partitions", type=int, default=100)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=2)
    arguments = parser.parse_args()
    size = arguments.rows // arguments.partitions
    with tempfile.TemporaryDirectory() as folder, nodedb(Path(folder, "node")) as server:
        load(server, rows=arguments.rows, partitions=arguments.partitions)
        compare(server, Path(folder), arguments)
        print(f"a query for one partition reads {partitions_read(server, size)}")
        until = time.monotonic() + 5 * arguments.seconds
        with ThreadPoolExecutor(CLIENTS) as pool:
            users = [pool.submit(use, server, arguments.rows, until) for _ in range(CLIENTS)]
            changes, faults = alter(server, size, arguments.partitions, until)
            statements = sum(user.result()[0] for user in users)
            faults += [fault for user in users for fault in user.result()[1]]
    print(f"{changes} times ATTACH or DETACH beside {statements} statements: {len(faults)} errors")
    print(*sorted(set(faults))[:10], sep="\n")
    return int(bool(faults))


if __name__ == "__main__":
    sys.exit(main())
