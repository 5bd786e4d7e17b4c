"""Does a rolling restart fail a transaction of an application that never retries?

Three nodes are stopped and started in turn, under the shop's statements and blocks. The clients come
through HAProxy, configured as in ``docs/tasks/pools.md``. Their pool replaces a closed connection, and
runs nothing twice. The one error allowed is 57P01 in answer to a transaction's first statement. The
shop's totals then have to show that exactly the acknowledged transactions took effect.

Usage: ``python -m bench.application.restarts [--rounds 5] [--processes 1]``
"""

import argparse
import contextlib
import itertools
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg

from bench.application import shop, work
from bench.application.client import rows_of
from bench.scaling import SPREAD_SECONDS, ClusterShape, is_balanced
from bench.servers import Server
from tests.lib.cluster_process import READY_SECONDS, ClusterProcess, free_ports, http, wait_for

HAPROXY = shutil.which("haproxy", path=f"{os.environ.get('PATH', '')}:/usr/sbin")
CUSTOMERS = 200
UNREADY_SECONDS = 3
BALANCER = """\
listen nodedb
    bind 127.0.0.1:{}
    mode tcp
    balance leastconn
    timeout connect 2s
    timeout client 1h
    timeout server 1h
    option redispatch
    option httpchk GET /health/ready
    default-server check inter 1s fall 2
"""
TOTALS = "SELECT (SELECT sum(points) FROM customer), (SELECT sum(runs) FROM job)"


def slow_job(choose: work.Choices) -> work.Operation:
    """Hold a job for longer than a node takes to hand over its leads and close its port."""
    job = work.job_from_a_queue(choose)
    yield next(job)
    rows = yield next(job)
    yield "SELECT pg_sleep($1)", UNREADY_SECONDS + 1
    yield job.send(rows)
    yield next(job)


class PooledClient:
    """One place of the pool, with the outcomes of the operations that have used it."""

    def __init__(self, balancer: Server, seed: int, *, is_slow: bool) -> None:
        self.done: Counter[object] = Counter()
        self.failures: list[str] = []
        self.refused_count = 0
        self._balancer = balancer
        self._choices = work.Choices(seed, CUSTOMERS)
        blocks = 2 * (work.checkout, work.job_from_a_queue)
        self._operations = itertools.cycle((slow_job,) if is_slow else (*work.MIX, *blocks))

    def run(self, over: threading.Event, pause_seconds: float) -> None:
        while not over.is_set():
            with contextlib.closing(wait_for(self._connect, READY_SECONDS, "connection")) as one:
                while not over.wait(pause_seconds) and self._run_next(psycopg.RawCursor(one)):
                    pass

    def _connect(self) -> psycopg.Connection | None:
        with contextlib.suppress(psycopg.OperationalError):
            return self._balancer.connect()
        return None

    def _run_next(self, cursor: psycopg.RawCursor) -> bool:
        """Run one operation, and tell whether it has succeeded."""
        kind, rows = next(self._operations), None
        operation = kind(self._choices)
        try:
            while True:
                text, *parameters = operation.send(rows)
                rows = rows_of(cursor.execute(text, list(map(str, parameters))).pgresult)
        except StopIteration:
            self.done[kind] += 1
            return True
        except psycopg.Error as error:
            if rows is None and error.sqlstate == "57P01":
                self.refused_count += 1
            else:
                self.failures.append(f"{time.strftime('%X')} {text}: {error.sqlstate} {error}")
            return False


@contextlib.contextmanager
def behind_haproxy(
    folder: Path, processes: int, *flags: str
) -> Iterator[tuple[ClusterProcess, Server]]:
    """Run three nodes that keep their ports through restarts, and the balancer before them."""
    flags += "--processes", str(processes), "--drain-unready-seconds", str(UNREADY_SECONDS)
    with contextlib.closing(ClusterProcess(folder, 3, "--num-groups", "0", *flags)) as cluster:
        port, *ports = free_ports(7)
        text = BALANCER.format(port)
        for node, sql, health in zip(cluster.nodes, ports[:3], ports[3:], strict=True):
            node.flags += ["--sql-addr", f"127.0.0.1:{sql}", "--http-addr", f"127.0.0.1:{health}"]
            text += f"    server {node.store.name} 127.0.0.1:{sql} port {health}\n"
        cluster.start()
        wait_for(cluster.is_whole, READY_SECONDS, "voter on every node")
        first, shape = _server(cluster), ClusterShape(3, 3, processes=processes)
        wait_for(lambda: is_balanced(first, shape), SPREAD_SECONDS, "spread vshards")
        (configuration := folder / "haproxy.cfg").write_text(text)
        with subprocess.Popen([HAPROXY, "-q", "-n", "256", "-f", configuration]) as haproxy:
            try:
                yield cluster, Server("haproxy", port, "nodedb", "shop")
            finally:
                haproxy.kill()


def _server(cluster: ClusterProcess) -> Server:
    return Server("nodedb", cluster.nodes[0].port, "nodedb", "nodedb")


def restart_in_turn(cluster: ClusterProcess, rounds: int) -> None:
    for node in rounds * cluster.nodes:
        began = time.monotonic()
        if status := node.stop():
            raise RuntimeError(f"a node has ended with status {status}:\n{node.log()}")
        print(f"{node.store.name} drained in {time.monotonic() - began:.1f} s", flush=True)
        node.start(READY_SECONDS)
        wait_for(lambda n=node: http(n, "/health/ready")[0] == 200, READY_SECONDS, "ready node")


def run(cluster: ClusterProcess, balancer: Server, options: argparse.Namespace) -> bool:
    """Print what the clients have seen, and tell whether all is well."""
    first, seed, over = cluster.nodes[0], time.time_ns(), threading.Event()
    print(f"seed {seed}")
    shop.create(_server(cluster), "shop", CUSTOMERS)
    points, runs = first.connect(dbname="shop").execute(TOTALS).fetchone()
    clients = [PooledClient(balancer, seed + n, is_slow=n % 4 == 3) for n in range(options.clients)]
    with ThreadPoolExecutor(len(clients)) as threads:
        running = [threads.submit(client.run, over, options.pause) for client in clients]
        try:
            wait_for(lambda: all(each.done for each in clients), READY_SECONDS, "working clients")
            restart_in_turn(cluster, options.rounds)
        finally:
            over.set()
        for each in running:
            each.result()
    done = sum((client.done for client in clients), Counter())
    failures = sorted(failure for client in clients for failure in client.failures)
    points += done[work.update_by_key] + 10 * done[work.checkout]
    runs += done[work.job_from_a_queue] + done[slow_job]
    agrees = first.connect(dbname="shop").execute(TOTALS).fetchone() == (points, runs)
    refused = sum(client.refused_count for client in clients)
    summary = (
        f"{done.total()} committed, {len(failures)} failed, {refused} got 57P01 before they began"
    )
    print(*failures, summary, f"the totals {'agree' if agrees else 'DIFFER'}", sep="\n")
    return agrees and not failures


def main(arguments: list[str] | None = None) -> int:
    """Return 1 if a transaction has failed, or the totals differ."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("--rounds", type=int, default=5, help="how often each node is restarted")
    add("--processes", type=int, default=1, help="of each node")
    add("--clients", type=int, default=12, help="every fourth holds its locks for seconds")
    add("--pause", type=float, default=0.05, help="seconds between a client's transactions")
    add("flags", nargs="*", help="further flags for the nodes, after --")
    options = parser.parse_args(arguments)
    if HAPROXY is None:
        parser.error("haproxy is not installed")
    with (
        tempfile.TemporaryDirectory() as folder,
        behind_haproxy(Path(folder), options.processes, *options.flags) as (cluster, balancer),
    ):
        if run(cluster, balancer, options):
            return 0
        print(cluster.logs(), file=sys.stderr)
        return 1


if __name__ == "__main__":
    sys.exit(main())
