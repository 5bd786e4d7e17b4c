"""Work on cold rows must not disturb the leaders of three nodes, or other sessions.

Each kind of work gets a table that nothing has read since all nodes were started with their files
out of memory. Its figures cover the time until the nodes have ceased to read, so that they include
the followers and the collection of garbage.
"""

import os
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from functools import partial
from random import Random

from bench.application.work import array
from bench.disks import neighbours, tables
from bench.disks.figures import Figure
from bench.disks.setup import Nodes, Setup, await_rest, bytes_read
from tests.lib.cluster_process import query

ROWS = 40_000
SCATTERED_ROWS = 4000
FAULTS_MAX = 100
COLD_MB_MIN = 1
"""Otherwise the rows were not cold. A start reads all of a data file of less than 32 MiB."""
GC_FLAGS = "--gc-ttl-seconds", "1"
CLEARING_SECONDS = 180


def change(nodes: Nodes, text: str, keys: list[int]) -> None:
    with nodes.servers()[0].connect() as connection:
        count = connection.execute(f"{text} WHERE id = ANY(%s::int[])", [array(keys)]).rowcount
    if count != len(keys):
        raise RuntimeError(f"{text} has found {count} of {len(keys)} rows")


def back_up(nodes: Nodes, setup: Setup) -> None:
    url = f"postgresql://nodedb@127.0.0.1:{nodes.all[0].port}/nodedb?sslmode=disable"
    with tempfile.TemporaryDirectory(dir=setup.folder) as folder:
        command = [
            setup.nodedb.program,
            "backup",
            "--url",
            url,
            "--progress",
            "none",
            f"{folder}/b",
        ]
        environment = os.environ | setup.nodedb.environment
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL, env=environment)


def drop(nodes: Nodes, table: str) -> None:
    """Drop a table, and wait until the nodes have freed as many bytes as its rows had."""
    ((size,),) = query(nodes.all[0], f"SELECT pg_table_size('{table}')")
    goal, deadline = nodes.used_bytes() - size, time.monotonic() + CLEARING_SECONDS
    query(nodes.all[0], f"DROP TABLE {table}")
    while nodes.used_bytes() > goal:
        if time.monotonic() > deadline:
            raise RuntimeError(f"the dropped table's pages are in use after {CLEARING_SECONDS} s")
        time.sleep(2)


def watched(setup: Setup, nodes: Nodes, name: str, work: Callable[[], object]) -> Iterator[Figure]:
    """Do one kind of work beside the neighbours."""
    servers = nodes.servers()
    setup.slow_down(nodes, read_delay_ms=1)
    terms, read = nodes.terms(), sum(map(bytes_read, servers))
    with neighbours.neighbours(servers) as found:
        began = time.monotonic()
        work()
        seconds = time.monotonic() - began
        await_rest(lambda: sum(map(bytes_read, servers)), 2 * setup.scale)
    faults = nodes.metric("loop_iteration_major_faults_max")
    yield Figure(f"{name}: seconds", seconds)
    read = sum(map(bytes_read, servers)) - read
    yield Figure("  read by all nodes, MB", read / 1e6, at_least=COLD_MB_MIN)
    yield Figure("  longest wait of another session, ms", max(found.longest_ms.values()))
    yield Figure("  errors of other sessions", len(found.errors), at_most=0)
    yield Figure("  new terms", nodes.terms() - terms, at_most=0)
    yield Figure("  major faults in one iteration", faults and max(faults), at_most=FAULTS_MAX)


def run(setup: Setup) -> Iterator[Figure]:
    """Load three tables, and make them cold three times."""
    rows = setup.scaled(ROWS)
    keys = Random(1).sample(range(rows), setup.scaled(SCATTERED_ROWS))
    with setup.nodes(3, *setup.nodedb.without_preload(), *GC_FLAGS) as nodes:
        tables.execute(nodes.servers()[0], neighbours.TABLE)
        for name in "abc":
            tables.create(nodes.servers()[0], name, rows)
        first, scattered = nodes.all[0], f"of {len(keys):,} scattered rows"
        starts: list[dict[str, Callable[[], object]]] = [
            {
                f"SELECT {scattered}": partial(change, nodes, "SELECT pad FROM a", keys),
                f"UPDATE {scattered}": partial(change, nodes, "UPDATE b SET n = n + 1", keys),
                f"DELETE {scattered}": partial(change, nodes, "DELETE FROM c", keys),
            },
            {
                "scan": partial(query, first, "SELECT sum(length(pad)) FROM a"),
                "ANALYZE": partial(query, first, "ANALYZE b"),
                "DROP TABLE, until its pages are free": partial(drop, nodes, "c"),
            },
            {"backup": partial(back_up, nodes, setup)},
        ]
        for steps in starts:
            nodes.restart_cold()
            nodes.await_leaders()
            for name, work in steps.items():
                yield from watched(setup, nodes, name, work)
