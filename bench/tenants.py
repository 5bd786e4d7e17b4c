"""How well databases share a node, and what a cluster does under overload (docs/tasks/tenants.md).

    python -m bench.tenants neighbour [--nodes 3] [--hashed] [--kinds scan join]
    python -m bench.tenants weights [--nodes 3] [--hashed] [--kinds point:point point:scan]
    python -m bench.tenants overload --nodes 3 --seconds 120 [--kinds point range write]

Clients connect to every node. The exit status is 1 if a figure misses its target.
"""

import argparse
import asyncio
import contextlib
import random
import statistics
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from operator import sub
from pathlib import Path

import asyncpg
import uvloop

from bench.servers import cpu_seconds, find_program
from tests.lib.cluster_process import http, query, running_cluster, wait_for
from tests.lib.node_process import NodeProcess, running

Nodes = list[NodeProcess]
ROWS = 30_000
HEAVY = {
    "series": "SELECT count(*) FROM generate_series(1, 3000000) i WHERE i % 7 = 3",
    "scan": "SELECT count(*) FROM items WHERE md5(note) LIKE '%abc%'",
    "aggregate": "SELECT amount % 100, sum(id) FROM items GROUP BY 1",
    "join": "SELECT max(a.note || b.note) FROM items a JOIN items b ON a.amount = b.amount",
    "sort": "SELECT id FROM items ORDER BY reverse(note) OFFSET 29999",
    "regexp": "SELECT length(regexp_replace(repeat('ab ', 300000), '(a)(b)', '\\2\\1', 'g'))",
    "program": "DO 'DECLARE n int; BEGIN FOR i IN 1..1000000 LOOP n = i % 7; END LOOP; END'",
}
SHORT = {
    "point": "SELECT amount FROM items WHERE id = $1",
    "range": "SELECT max(md5(note)) FROM items WHERE id BETWEEN $1 AND $1 + 500",
    "write": "UPDATE items SET amount = amount + 1 WHERE id = $1",
}
ADDED_MS_MAX = 3.0
OVERLOAD = 5
CONNECTIONS = 900


@contextlib.contextmanager
def tenants(node_count: int, *, is_hashed: bool) -> Iterator[Nodes]:
    """Run nodes with the databases ``one`` and ``two``, which compete for the same processes."""
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        if node_count == 1:
            nodes = [stack.enter_context(running(folder / "store"))]
        else:
            nodes = stack.enter_context(running_cluster(folder, node_count)).nodes
        query(nodes[0], "CREATE ROLE tenant LOGIN")
        for name in ("one", "two"):
            query(nodes[0], f"CREATE DATABASE {name} OWNER tenant")
            with nodes[0].connect(dbname=name, user="tenant") as connection:
                if is_hashed:
                    connection.execute("SET nodedb.distribution = hash")
                connection.execute("CREATE TABLE items (id int PRIMARY KEY, amount int, note text)")
                connection.execute(
                    f"INSERT INTO items SELECT i, i % 3000, md5(i::text) "
                    f"FROM generate_series(1, {ROWS}) i"
                )
                connection.execute("ANALYZE items")
        if node_count > 1 and not is_hashed:
            lead_together(nodes[0])
        wait_for(lambda: are_at_rest(nodes), 60, "end of the work after loading")
        yield nodes


def are_at_rest(nodes: Nodes) -> bool:
    """Tell whether each node uses less than a tenth of a core for a second."""
    before = {node.process_id: cpu_seconds(node.process_id) for node in nodes}
    time.sleep(1)
    return all(cpu_seconds(process_id) - used < 0.1 for process_id, used in before.items())


def lead_together(node: NodeProcess) -> None:
    """Move the second database's home into the group of the first."""
    place = "SELECT vshard_id, group_id FROM nodedb_internal.routing WHERE home = %s"
    query(node, "ALTER CLUSTER SET rebalance_interval = 0")
    [(_, group)], [(vshard, _)] = query(node, place, "one"), query(node, place, "two")
    query(node, f"ALTER CLUSTER MOVE VSHARDS {vshard} TO GROUP {group}")
    wait_for(lambda: query(node, place, "two") == [(vshard, group)], 60, "move")


@contextlib.contextmanager
def load(nodes: Nodes, database: str, kind: str, client_count: int) -> Iterator[None]:
    """Have pgbench repeat a statement for the length of a block."""
    text = (HEAVY | SHORT)[kind].replace("$1", ":id")
    with tempfile.NamedTemporaryFile("w") as script:
        print(f"\\set id random(1, {ROWS})\n{text}", file=script, flush=True)
        command = [find_program("pgbench"), "-n", "-Mprepared", "-T3600", "-f", script.name]
        shares = Counter(nodes[number % len(nodes)] for number in range(client_count))
        clients = [
            subprocess.Popen(
                [*command, f"-c{count}", node.dsn(dbname=database, user="tenant")],
                stdout=subprocess.DEVNULL,
            )
            for node, count in shares.items()
        ]
        try:
            time.sleep(1)
            yield
            assert all(client.poll() is None for client in clients), "a client has failed"
        finally:
            for client in clients:
                client.kill()
                client.wait()
    ending = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = %s"
    query(nodes[0], ending, database)


def read_ms(nodes: Nodes, seconds: float) -> tuple[float, float]:
    """Return the median and the 99th percentile of point reads in the first database."""
    times, end = [], time.monotonic() + seconds
    with contextlib.ExitStack() as stack:
        readers = [stack.enter_context(n.connect(dbname="one", user="tenant")) for n in nodes]
        while (began := time.monotonic()) < end:
            key = random.randint(1, ROWS)
            random.choice(readers).execute(SHORT["point"].replace("$1", "%s"), [key], prepare=True)
            times.append((time.monotonic() - began) * 1000)
            time.sleep(random.uniform(0, 0.004))
    return statistics.median(times), statistics.quantiles(times, n=100)[98]


def neighbour(nodes: Nodes, kinds: list[str], seconds: float) -> Iterator[tuple[str, bool]]:
    """Measure point reads beside eight heavy queries of another database."""
    median, quiet = read_ms(nodes, seconds)
    yield f"quiet: median {median:.2f} ms, p99 {quiet:.2f} ms", True
    for kind in kinds or HEAVY:
        with load(nodes, "two", kind, 8):
            median, p99 = read_ms(nodes, seconds)
        yield f"{kind}: median {median:.2f} ms, p99 {p99:.2f} ms", p99 <= quiet + ADDED_MS_MAX


def weights(nodes: Nodes, kinds: list[str], seconds: float) -> Iterator[tuple[str, bool]]:
    """Measure two busy databases of weights 1 and 3, in all nodes together and in each."""
    commits = "SELECT datid, xact_commit FROM pg_stat_database WHERE datname = %s"

    def usage(database: str) -> list[float]:
        """Return its transactions, which are a check on the rest, and its CPU time in each node."""
        [(oid, count)] = query(nodes[0], commits, database)
        sample = f'nodedb_database_cpu_seconds_total{{datid="{oid}"}}'
        return [count, *(node.metric(sample) for node in nodes)]

    query(nodes[0], "ALTER DATABASE two SET nodedb.weight = 3")
    for pair in kinds or ("scan:scan", "range:range", "point:point", "point:scan", "scan:point"):
        first, second = pair.split(":")
        with load(nodes, "one", first, 24), load(nodes, "two", second, 24):
            before = usage("one"), usage("two")
            time.sleep(seconds)
            light_count, *light = map(sub, usage("one"), before[0])
            heavy_count, *heavy = map(sub, usage("two"), before[1])
        ratio = sum(heavy) / sum(light)
        each = ", ".join(f"{one:.2f} and {two:.2f}" for one, two in zip(light, heavy, strict=True))
        line = f"{pair}: {ratio:.2f}; CPU seconds {each}; {light_count} and {heavy_count} commits"
        yield line, abs(ratio / 3 - 1) <= 1 / 5


class Clients:
    """A pool of connections that send short statements, and the count of each outcome."""

    def __init__(self, kinds: list[str]) -> None:
        self.idle: list[asyncpg.Connection] = []
        self.outcomes: Counter[str] = Counter()
        self.texts = [SHORT[kind] for kind in kinds or SHORT]

    async def _send(self, connection: asyncpg.Connection) -> None:
        try:
            await connection.fetch(random.choice(self.texts), random.randint(1, ROWS))
            self.outcomes["served"] += 1
        except asyncpg.PostgresError as error:
            self.outcomes[error.sqlstate] += 1
        self.idle.append(connection)

    async def closed_loop(self, client_count: int, seconds: float) -> float:
        """Return the throughput of clients that each wait for their answer."""
        self.outcomes.clear()
        began = time.monotonic()

        async def repeat() -> None:
            while time.monotonic() < began + seconds:
                await self._send(self.idle.pop())

        await asyncio.gather(*(repeat() for _ in range(client_count)))
        return self.outcomes["served"] / (time.monotonic() - began)

    async def open_loop(self, rate: float, seconds: float) -> float:
        """Return the throughput at a fixed rate of arrivals; those without a connection are lost."""
        self.outcomes.clear()
        began, arrived = time.monotonic(), 0
        async with asyncio.TaskGroup() as tasks:
            while (elapsed := time.monotonic() - began) < seconds:
                due = int(elapsed * rate) - arrived
                arrived += due
                self.outcomes["no connection"] += max(due - len(self.idle), 0)
                for _ in range(min(due, len(self.idle))):
                    tasks.create_task(self._send(self.idle.pop()))
                await asyncio.sleep(0.005)
            return self.outcomes["served"] / elapsed


def slowest_probe(nodes: Nodes, seconds: float) -> float:
    """Return the longest time that ``/health/live`` takes to answer."""
    slowest, end = 0.0, time.monotonic() + seconds
    while (began := time.monotonic()) < end:
        assert http(random.choice(nodes), "/health/live")[0] == 200
        slowest = max(slowest, time.monotonic() - began)
        time.sleep(0.1)
    return slowest


def overload(nodes: Nodes, kinds: list[str], seconds: float) -> Iterator[tuple[str, bool]]:
    """Find the peak throughput, and then offer five times as much."""
    clients = Clients(kinds)
    terms = "SELECT sum(term) FROM nodedb_internal.raft_groups"

    async def connect(node: NodeProcess, name: str) -> None:
        opened = await asyncpg.connect(
            host="127.0.0.1", port=node.port, user="tenant", database=name
        )
        for text in clients.texts:
            await opened.fetch(text, ROWS)  # This prepares it.
        clients.idle.append(opened)

    async def flood(rate: float) -> tuple[float, float]:
        probing = asyncio.to_thread(slowest_probe, nodes, seconds)
        return await asyncio.gather(clients.open_loop(rate, seconds), probing)

    with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
        for number in range(CONNECTIONS):
            runner.run(connect(nodes[number % len(nodes)], ("one", "two")[number % 2]))
        trials = (clients.closed_loop(count, max(seconds / 20, 2)) for count in (12, 48, 192))
        peak = max(map(runner.run, trials))
        before = query(nodes[0], terms)[0][0]
        served, slowest = runner.run(flood(OVERLOAD * peak))
        for connection in clients.idle:
            connection.terminate()
    elections = query(nodes[0], terms)[0][0] - before
    is_expected = clients.outcomes.keys() <= {"served", "no connection", "53000"}
    yield f"peak {peak:.0f}/s, overloaded {served:.0f}/s", served >= 0.8 * peak
    yield f"outcomes: {dict(clients.outcomes)}", is_expected
    yield f"elections: {elections}", not elections
    yield f"slowest /health/live: {slowest * 1000:.0f} ms", slowest < 1
    yield "all nodes run", not any(node.has_ended for node in nodes)


def main() -> int:
    """Run one of the measurements."""
    measurements = {"neighbour": neighbour, "weights": weights, "overload": overload}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("measurement", choices=measurements)
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--hashed", action="store_true")
    parser.add_argument("--kinds", nargs="+", default=[])
    parser.add_argument("--seconds", type=float, default=10)
    given = parser.parse_args()
    status = 0
    with tenants(given.nodes, is_hashed=given.hashed) as nodes:
        for line, is_met in measurements[given.measurement](nodes, given.kinds, given.seconds):
            print(line if is_met else f"{line}  MISSED", flush=True)
            status |= not is_met
    return status


if __name__ == "__main__":
    sys.exit(main())
