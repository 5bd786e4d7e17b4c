"""Does large work grow as its rows do, and does anybody wait for it?

For each size a fresh server loads a table, indexes it, updates and deletes all rows, and collects
the garbage after both; then it runs the queries of ``bench.large`` that have as many rows in their
text, their parameter or their sort. Reported for each step:

* the CPU seconds of the server and its workers, and how they grow from the smallest size to the
  largest; ten times the rows may take 12 times the CPU;
* how much the server's own memory has grown at most (PostgreSQL's shared buffers are not counted);
* the longest that a reader and a writer of one row in another table have waited, as CPU time that
  the server has spent meanwhile: other programs on the machine do not change that.

The sizes take turns, and each figure is the median of the rounds: a machine's speed changes by more
than the target allows from one minute to the next.

Usage: ``python -m bench.growth [--rows 100000 1000000] [--rounds 3] [--groups 3] [--only nodedb]``
"""

import argparse
import contextlib
import os
import re
import shutil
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

from bench.large_table import ENTRIES, Entry
from bench.servers import Server, Unavailable, find_program, nodedb, postgresql
from bench.side_by_side import ROOT, machine, write_report

GROWTH_MAX = 1.2
"""Of the CPU for each row, from the smallest size to the largest."""
CHUNK_ROWS = 10_000
LOOK_SECONDS = 0.01
WRITE_SECONDS = 0.2
"""More commits would be a good part of what is measured."""
TTL_SECONDS = 1
GROUPS_TTL_SECONDS = 10
"""With several groups replaced versions are kept for so long, whatever is set."""
SETTLE_SECONDS = 0.2
"""What a server leaves for later, freeing and writing back, counts for the step."""
SETTLED_SHARE = 0.8
"""MVCC garbage collection goes on for a long time, but with pauses."""
READ = "SELECT n FROM small WHERE id = 1"
WRITE = "UPDATE small SET n = n + 1 WHERE id = 2"
QUICK_STEPS = ("count after delete", "min after delete")
"""These should not grow at all."""
QUERIES = ("in-list", "values", "array-parameter", "sort")
WARM_UP_ROWS = 50_000
"""A query of so many goes first: starting a worker would make the smallest size look dear."""
_OWN_MEMORY = re.compile(r"RssAnon:\s*([0-9]+) kB")


class Cost(NamedTuple):
    """What one step took."""

    cpu_seconds: float
    memory_bytes: int
    reader_seconds: float
    writer_seconds: float


def processes(server: Server) -> list[int]:
    """Return the server's process and its children."""
    own = server.process_id
    return [own, *map(int, Path(f"/proc/{own}/task/{own}/children").read_text().split())]


def read_all(process_ids: list[int], name: str) -> Iterator[str]:
    """Yield a file of ``proc(5)`` for each process that is still there."""
    for process_id in process_ids:
        with contextlib.suppress(OSError):
            yield Path(f"/proc/{process_id}/{name}").read_text()


def threads(process_ids: list[int]) -> list[int]:
    """Return the threads of processes."""
    return [int(path.name) for each in process_ids for path in Path(f"/proc/{each}/task").glob("*")]


def busy_seconds(thread_ids: list[int]) -> float:
    """Return for how long threads have run."""
    return sum(int(text.split()[0]) for text in read_all(thread_ids, "schedstat")) / 1e9


def own_bytes(process_ids: list[int]) -> int:
    """Return the resident memory of processes, without files and what they share."""
    found = map(_OWN_MEMORY.search, read_all(process_ids, "status"))
    return sum(int(match[1]) << 10 for match in found if match)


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


class Bench:
    """One server with its three clients."""

    def __init__(self, server: Server, stack: contextlib.ExitStack) -> None:
        self.worker, self._reader, self._writer = (
            stack.enter_context(server.connect()) for _ in range(3)
        )
        self._server = server
        self._threads: list[int] = []
        self.worker.execute("CREATE TABLE small (id int PRIMARY KEY, n int)")
        self.worker.execute("INSERT INTO small VALUES (1, 0), (2, 0)")

    def measure(self, work: Callable[[], object], *, is_watched: bool = True) -> Cost:
        """Do a step; with others beside it if it ``is_watched``."""
        ids = processes(self._server)
        self._threads = threads(ids)
        before, began = own_bytes(ids), busy_seconds(self._threads)
        if not is_watched:
            work()
            return Cost(busy_seconds(self._threads) - began, 0, 0.0, 0.0)
        with (
            highest(lambda: own_bytes(ids) - before) as memory,
            highest(lambda: self._wait(self._reader, READ)) as read,
            highest(lambda: self._wait(self._writer, WRITE), WRITE_SECONDS) as put,
        ):
            work()
            self._settle()
        # Threads that it has started meanwhile count too.
        used = busy_seconds([*{*self._threads, *threads(ids)}]) - began
        return Cost(used, int(memory[0]), read[0], put[0])

    def _settle(self) -> None:
        """Wait until the server is mostly idle."""
        used = SETTLE_SECONDS
        while used > SETTLE_SECONDS * SETTLED_SHARE:
            began = busy_seconds(self._threads)
            time.sleep(SETTLE_SECONDS)
            used = busy_seconds(self._threads) - began

    def _wait(self, connection: psycopg.Connection, statement: str) -> float:
        began, asked_at = busy_seconds(self._threads), time.monotonic()
        connection.execute(statement.encode(), prepare=True)
        return min(time.monotonic() - asked_at, busy_seconds(self._threads) - began)

    def run(self, statement: str, *, is_watched: bool = True) -> Cost:
        """Do a step that is one statement."""
        return self.measure(lambda: self.worker.execute(statement.encode()), is_watched=is_watched)

    def copy(self, chunks: list[bytes]) -> None:
        """Load the large table."""
        with self.worker.cursor() as cursor, cursor.copy("COPY big FROM STDIN") as copy:
            for chunk in chunks:
                copy.write(chunk)

    def query(self, entry: Entry, rows: int) -> Cost:
        """Do an entry of ``bench.large`` on a fresh table that has statistics."""
        for statement in ("DROP TABLE IF EXISTS t", *entry.setup(rows), "ANALYZE"):
            self.worker.execute(statement.encode())
        return self.measure(partial(entry.work(rows), self.worker))

    def collect(self, ttl_seconds: int) -> Cost:
        """Have all replaced versions removed, once they are old enough."""

        def work() -> None:
            time.sleep(ttl_seconds + SETTLE_SECONDS)
            self.worker.execute("VACUUM big")

        return self.measure(work)


def steps(bench: Bench, rows: int, ttl_seconds: int) -> Iterator[tuple[str, Cost]]:
    """Do one step after the other. The index has no order in common with the rows."""
    bench.worker.execute(
        "CREATE TABLE big (id int PRIMARY KEY, bucket int, amount numeric(10,2), label text)"
        " WITH (autovacuum_enabled = false)"
    )
    chunks = [
        "".join(
            f"{i}\t{i * 7919 % 100_003}\t{i % 10_000}.{i % 100:02}\tlabel {i % 97}\n"
            for i in range(start, min(start + CHUNK_ROWS, rows))
        ).encode()
        for start in range(0, rows, CHUNK_ROWS)
    ]
    yield "copy", bench.measure(lambda: bench.copy(chunks))
    yield "create index", bench.run("CREATE INDEX ON big (bucket)")
    yield "update", bench.run("UPDATE big SET amount = amount + 1")
    yield "collect after update", bench.collect(ttl_seconds)
    yield "delete, rolled back", bench.run("BEGIN; DELETE FROM big; ROLLBACK")
    yield "delete", bench.run("DELETE FROM big")
    yield "count after delete", bench.run("SELECT count(*) FROM big", is_watched=False)
    yield "min after delete", bench.run("SELECT min(bucket) FROM big", is_watched=False)
    yield "collect after delete", bench.collect(ttl_seconds)
    for entry in ENTRIES:
        if entry.name in QUERIES:
            bench.query(entry, WARM_UP_ROWS)
            yield entry.name, bench.query(entry, rows)


def measure(name: str, rows: int, groups: int, folder: Path) -> dict[str, Cost]:
    """Start a server and do all steps."""
    folder /= f"{name}-{rows}"
    is_ours = name == "nodedb"
    ttl_seconds = (GROUPS_TTL_SECONDS if groups else TTL_SECONDS) if is_ours else 0
    with contextlib.ExitStack() as stack:
        stack.callback(shutil.rmtree, folder, ignore_errors=True)
        server = stack.enter_context(
            nodedb(folder, groups=groups) if is_ours else postgresql(folder)
        )
        return dict(steps(Bench(server, stack), rows, ttl_seconds))


def medians(rounds: list[dict[str, Cost]]) -> dict[str, Cost]:
    """Return the middle one of each figure."""
    return {
        step: Cost(*map(statistics.median_high, zip(*(each[step] for each in rounds), strict=True)))
        for step in rounds[0]
    }


def print_table(name: str, by_size: dict[int, dict[str, Cost]]) -> None:
    """Print one server's costs; memory and waits are those at the largest size."""
    least, most = min(by_size), max(by_size)
    sizes = "".join(f"{rows:>11,}" for rows in by_size)
    print(f"{name + ', CPU seconds':<24}{sizes}  ratio target     MB  reader ms  writer ms")
    for step, cost in by_size[most].items():
        seconds = "".join(f"{costs[step].cpu_seconds:>11.3f}" for costs in by_size.values())
        ratio = cost.cpu_seconds / max(by_size[least][step].cpu_seconds, 0.001)
        line = f"{step:<24}{seconds} {ratio:>6.1f} {GROWTH_MAX * most / least:>6.1f}"
        if step not in QUICK_STEPS:
            line += f" {cost.memory_bytes >> 20:>6} {cost.reader_seconds * 1000:>10.0f}"
            line += f" {cost.writer_seconds * 1000:>10.0f}"
        print(line, flush=True)


def parse_arguments() -> argparse.Namespace:
    """Read the command line."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--rows", type=int, nargs="+", default=[100_000, 1_000_000], help="sizes")
    parser.add_argument("--rounds", type=int, default=3, help="of each size")
    parser.add_argument("--groups", type=int, default=0, help="data groups, in a cluster of one")
    parser.add_argument("--only", choices=("nodedb", "postgresql"), help="one of the servers")
    parser.add_argument("--folder", type=Path, default=ROOT / "build", help="where the data lies")
    return parser.parse_args()


def main() -> int:
    """Run all sizes on both servers, print the tables, write the JSON."""
    arguments = parse_arguments()
    names = [arguments.only] if arguments.only else ["nodedb", "postgresql"]
    try:
        if "postgresql" in names:
            find_program("initdb")
    except Unavailable as error:
        print(f"bench: {error}: PostgreSQL 15 is needed for comparison", file=sys.stderr)
        return 1
    os.environ["NODEDB_GC_TTL_SECONDS"] = str(TTL_SECONDS)
    arguments.folder.mkdir(parents=True, exist_ok=True)
    before, results = machine(), {}
    with tempfile.TemporaryDirectory(prefix="bench-", dir=arguments.folder) as made:
        folder = Path(made)
        folder.chmod(0o755)
        for name in names:
            rounds = [
                {n: measure(name, n, arguments.groups, folder) for n in arguments.rows}
                for _ in range(arguments.rounds)
            ]
            by_size = {n: medians([each[n] for each in rounds]) for n in arguments.rows}
            print_table(name, by_size)
            results[name] = {
                rows: {step: cost._asdict() for step, cost in costs.items()}
                for rows, costs in by_size.items()
            }
    write_report({"machine": before, "groups": arguments.groups, "results": results}, "-growth")
    return 0


if __name__ == "__main__":
    sys.exit(main())
