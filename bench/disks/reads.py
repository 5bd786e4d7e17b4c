"""What a standalone node fetches for cold rows, and how many reads it has in flight.

The bytes are those that Linux has read for the server's processes. Each measure follows a new start
with the files out of memory, and one statement of its kind that has the catalog read.
"""

import itertools
import time
from collections.abc import Iterator
from random import Random

from bench.application.client import Client, Clients
from bench.disks import tables
from bench.disks.figures import Figure
from bench.disks.setup import POSTGRESQL, Setup, await_rest, bytes_read, cold_peer
from bench.servers import Server, postgresql

ROWS = 200_000
POINT_READS = 200
CLIENTS = 32
CONCURRENT_READS = 5000
KEY_STEP = 20
"""Rows that are so far apart share no page."""
READ_MS = 1
POINT = "SELECT pad FROM t WHERE id = $1"


def point_kilobytes(server: Server, keys: list[int]) -> float:
    """Return what each of some point reads fetches."""
    client = Client(server, server.database)
    before = 0.0
    for number, key in enumerate([0, *keys]):
        client.send(POINT, key)
        client.wait()
        if not number:
            before = await_rest(lambda: bytes_read(server), 0.3)
    after = await_rest(lambda: bytes_read(server), 0.3)
    client.close()
    return (after - before) / 1e3 / len(keys)


def scan_ratio(server: Server) -> float:
    """Return what a scan fetches, divided by the table's size."""
    with server.connect() as connection:
        connection.execute("SELECT sum(length(pad)) FROM t WHERE id = 0")
        before = await_rest(lambda: bytes_read(server), 0.3)
        connection.execute("SELECT sum(length(pad)) FROM t")
        after = await_rest(lambda: bytes_read(server), 0.3)
        ((size,),) = connection.execute("SELECT pg_table_size('t')")
    return (after - before) / size


def read_together(server: Server, keys: list[int], count: int) -> tuple[int, float]:
    """Have all clients read until some rows are read. Return how many, and in how many seconds."""
    statements = ((POINT, key) for key in itertools.cycle(keys))
    work = [(Client(server, server.database), statements) for _ in range(CLIENTS)]
    began = time.monotonic()
    with Clients(1, work) as clients:
        return clients.await_done(count), time.monotonic() - began


def run(setup: Setup) -> Iterator[Figure]:
    """Measure PostgreSQL, and then the node."""
    rows, count = setup.scaled(ROWS), setup.scaled(CONCURRENT_READS)
    keys = list(range(KEY_STEP, rows, KEY_STEP))
    Random(1).shuffle(keys)
    points, peer_rate = keys[: setup.scaled(POINT_READS)], None
    with setup.peer_folder() as folder:
        with postgresql(folder, POSTGRESQL) as server:
            tables.create(server, "t", rows)
        with cold_peer(folder) as server:
            peer_point = point_kilobytes(server, points)
        with cold_peer(folder) as server:
            peer_scan = scan_ratio(server)
        if not setup.injects:
            with cold_peer(folder) as server:
                done, seconds = read_together(server, keys, count)
                peer_rate = done / seconds
    with setup.nodes(1, *setup.nodedb.without_preload()) as nodes:

        def cold() -> Server:
            nodes.restart_cold()
            setup.slow_down(nodes, read_delay_ms=READ_MS)
            return nodes.servers()[0]

        tables.create(nodes.servers()[0], "t", rows)
        scan_ratio(nodes.servers()[0])  # Else the libraries of a column worker might be cold too.
        yield Figure("a cold point read, kB", point_kilobytes(cold(), points), peer_point, 40)
        yield Figure("a cold scan, times its table", scan_ratio(cold()), peer_scan, 1.5)
        server = cold()
        before = {name: nodes.metric(f"disk_{name}_total") for name in ("read_seconds", "reads")}
        done, seconds = read_together(server, keys, count)
        busy, reads = (nodes.growth(f"disk_{name}_total", then) for name, then in before.items())
    yield Figure(f"{CLIENTS} clients: cold rows a second", done / seconds, peer_rate)
    yield Figure(
        "  reads in flight, as their threads time them", busy and busy / seconds, None, None, 8
    )
    yield Figure(
        f"  the same if each took only {READ_MS} ms", reads and reads * READ_MS / 1e3 / seconds
    )
