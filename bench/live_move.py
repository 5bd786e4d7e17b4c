"""For how long do writes stop when a busy PostgreSQL 15 is moved into three nodes?

One database has the tables of pgbench and of the shop (``bench.application``), and both write to it
while ``nodedb import --follow`` moves it. The node that the command is connected to is killed during
the copy, and the node that leads the database is killed while it follows. Then the writers stop,
``--finish`` runs, and the writers start again on the cluster as soon as it says "Switched".

The pause lasts from the order to stop the writers until the first commit on the cluster. The rows
are compared here too, without the command's code. The exit status is 1 if they differ, if anything
is left at the source, or if the pause reaches 5 s.

Usage: ``python -m bench.live_move [--scale 5] [--rate 100] [--seconds 30]``
"""

import argparse
import contextlib
import dataclasses
import itertools
import queue
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import psycopg

from bench import servers
from bench.application import shop
from bench.application.client import Client
from bench.application.load import HOMES
from bench.application.work import KINDS, Choices
from bench.servers import Server
from tests.lib.cluster_process import ClusterProcess, query, running_cluster, wait_for
from tests.lib.node_process import NodeProcess
from tests.lib.subscribers import running_postgresql

PAUSE_TARGET_SECONDS = 5.0
PATIENCE_SECONDS = 900
LEFT_AT_SOURCE = (
    "SELECT slot_name FROM pg_replication_slots UNION ALL SELECT pubname FROM pg_publication"
)


class MoveResult(NamedTuple):
    pause_seconds: float
    row_count: int
    problems: list[str]


class RunningImport:
    """``nodedb import`` in a process of its own. Its lines are printed, and can be waited for."""

    def __init__(self, arguments: list[str]) -> None:
        self.process = subprocess.Popen(
            [servers.NODEDB, *arguments],
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        self._lines: queue.SimpleQueue[str] = queue.SimpleQueue()
        self._reader = threading.Thread(target=self._read)
        self._reader.start()

    def __enter__(self) -> "RunningImport":
        return self

    def __exit__(self, *_error: object) -> None:
        servers.end(self.process, signal.SIGKILL)
        self._reader.join()

    def _read(self) -> None:
        with self.process.stdout as lines:
            for line in lines:
                print(f"  {line}", end="", flush=True)
                self._lines.put(line)
        self._lines.put("")

    def skip_lines(self) -> None:
        """Pass over what it has said so far."""
        while self.process.poll() is None and not self._lines.empty():
            self._lines.get()

    def wait_for(self, text: str, seconds: float = PATIENCE_SECONDS) -> str:
        """Return the next line that has a text."""
        deadline = time.monotonic() + seconds
        while line := self._lines.get(timeout=max(deadline - time.monotonic(), 0)):
            if text in line:
                return line
        raise RuntimeError(f"nodedb import has ended without saying {text!r}")


def run_shop(server: Server, options: argparse.Namespace, stop: threading.Event) -> None:
    """Do every kind of the shop's work but its migration, at least once, until told to stop."""
    seed = time.time_ns()
    print(f"the shop runs on {server.name} with seed {seed}", flush=True)
    choices = Choices(seed, options.customers)
    kinds = [kind for kind in KINDS.values() if kind.form != "ddl"]
    with contextlib.closing(Client(server, server.database)) as client:
        for count, kind in enumerate(itertools.cycle(kinds), 1):
            for operation in filter(None, (kind.before, kind.operation)):
                client.run(operation(choices))
            if stop.wait(1 / options.rate) and count >= len(kinds):
                return


@contextlib.contextmanager
def writers(server: Server, options: argparse.Namespace) -> Iterator[None]:
    """Run pgbench and the shop for the length of a block."""
    command = [servers.find_program("pgbench"), "-n", "-c2", "-T86400", f"-R{options.rate}"]
    stop = threading.Event()
    with (
        subprocess.Popen(command, env=server.environment()) as pgbench,
        ThreadPoolExecutor() as pool,
    ):
        shopping = pool.submit(run_shop, server, options, stop)
        try:
            yield
            if pgbench.poll() is not None:
                raise RuntimeError(f"pgbench has failed on {server.name}")
        finally:
            stop.set()
            pgbench.terminate()
        shopping.result()


def kill_and_restart(node: NodeProcess, seconds: float, when: str) -> None:
    print(f"killing the node at port {node.port} {when}", flush=True)
    if "--sql-addr" not in node.flags:
        node.flags = (*node.flags, "--sql-addr", f"127.0.0.1:{node.port}")
    node.kill()
    time.sleep(seconds)
    node.start()


def is_copying(node: NodeProcess) -> bool:
    """Tell whether the first rows have arrived in the staging database."""
    for (name,) in query(node, "SELECT datname FROM pg_database WHERE datname ~ '^nodedb_import'"):
        with contextlib.suppress(psycopg.Error), node.connect(dbname=name) as connection:
            return bool(connection.execute("SELECT 1 FROM customer LIMIT 1").fetchone())
    return False


def rows_by_table(connection: psycopg.Connection) -> dict[str, Counter[str]]:
    connection.execute("SET timezone = UTC")
    tables = connection.execute("SELECT tablename FROM pg_tables WHERE schemaname = 'public'")
    return {
        table: Counter(text for (text,) in connection.execute(f"SELECT t::text FROM {table} t"))
        for (table,) in tables.fetchall()
    }


def follow_through_kills(following: RunningImport, cluster: ClusterProcess, seconds: float) -> None:
    wait_for(lambda: is_copying(cluster.nodes[1]), PATIENCE_SECONDS, "first rows")
    kill_and_restart(cluster.nodes[0], 0, "during the copy")
    following.wait_for("Caught up")
    groups = {home: group for home, group, *_ in query(cluster.nodes[1], HOMES)}
    kill_and_restart(cluster.leader(groups.get("shop", 1)), seconds / 2, "while following")
    time.sleep(seconds / 2)
    following.skip_lines()
    following.wait_for("Lag: 0.")


def move(source: Server, cluster: ClusterProcess, options: argparse.Namespace) -> MoveResult:
    hosts = ",".join(f"127.0.0.1:{node.port}" for node in cluster.nodes)
    command = ["import", f"postgresql://bench@127.0.0.1:{source.port}/shop", "--no-owner"]
    command += ["--url", f"postgresql://nodedb@{hosts}/nodedb"]
    target = Server("nodedb", cluster.nodes[2].port, "nodedb", "shop")
    with contextlib.ExitStack() as stack:
        with writers(source, options):
            following = stack.enter_context(
                RunningImport([*command, "--follow", "--identity-full"])
            )
            follow_through_kills(following, cluster, options.seconds)
            stopped_at = time.monotonic()
        finishing = stack.enter_context(RunningImport([*command, "--finish", "--compare=after"]))
        finishing.wait_for("Switched")
        snapshot = stack.enter_context(target.connect())
        snapshot.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM customer LIMIT 1")
        with target.connect() as connection:
            connection.execute("INSERT INTO customer (email, name) VALUES ('first', 'First')")
        pause = time.monotonic() - stopped_at
        with writers(target, options):
            statuses = [each.process.wait(PATIENCE_SECONDS) for each in (finishing, following)]
        connection = stack.enter_context(source.connect())
        there, here = rows_by_table(connection), rows_by_table(snapshot)
        problems = [f"{name} differs" for name in there | here if there.get(name) != here.get(name)]
        problems += [f"{name} is left" for (name,) in connection.execute(LEFT_AT_SOURCE)]
        problems += [f"a command has ended with {status}" for status in statuses if status]
    return MoveResult(pause, sum(rows.total() for rows in there.values()), problems)


def run(arguments: list[str] | None = None) -> MoveResult:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("--scale", type=int, default=5, help="of pgbench, which has 100,000 rows for each")
    add("--customers", type=int, default=1000, help="of the shop, which has 25 rows for each")
    add("--rate", type=int, default=100, help="transactions a second, of pgbench and of the shop")
    add("--seconds", type=float, default=30, help="of following; a node is down for half of them")
    options = parser.parse_args(arguments)
    with (
        running_postgresql() as server,
        tempfile.TemporaryDirectory() as folder,
        running_cluster(Path(folder)) as cluster,
    ):
        shop.create(server, "shop", options.customers)
        source = dataclasses.replace(server, database="shop")
        filling = [servers.find_program("pgbench"), "-iq", f"-s{options.scale}"]
        subprocess.run(filling, env=source.environment(), check=True, capture_output=True)
        return move(source, cluster, options)


def main() -> int:
    pause, row_count, problems = run()
    is_met = pause < PAUSE_TARGET_SECONDS
    print("\n".join(problems) or f"all {row_count:,} rows are equal, and nothing is left behind")
    verdict = "met" if is_met else "MISSED"
    print(f"writes stopped for {pause:.1f} s, target {PAUSE_TARGET_SECONDS:.0f} s: {verdict}")
    return int(bool(problems) or not is_met)


if __name__ == "__main__":
    sys.exit(main())
