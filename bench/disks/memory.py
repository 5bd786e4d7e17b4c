"""The shop in a container whose memory is a fifth of its data.

Customers, products and orders each have a text of 1,800 random characters. Both servers keep it in
the row, uncompressed. The stores are loaded outside the containers, and later runs use them again.
"""

import base64
import contextlib
import dataclasses
import math
import shutil
import statistics
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from random import Random
from typing import NamedTuple

from bench.application import shop
from bench.application.client import Load
from bench.disks.containers import Container, container, memory_of
from bench.disks.figures import Figure
from bench.disks.setup import POSTGRESQL, Nodes, Setup, bytes_read, cold_peer, evict
from bench.servers import Server, cpu_by_process, cpu_since, postgresql

TIMES_THE_MEMORY = 5
TEXT_LENGTH = 1800
WIDE_TABLES = ("customer", "product", "orders")
CUSTOMER_BYTES = 13_900
"""A little less than the live keys and values of one customer's 25 rows, with their indexes."""
BATCH_ROWS = 2000
CLIENTS = 24
SIZE = """SELECT sum(pg_total_relation_size(oid)) FROM pg_class
    WHERE relkind = 'r' AND relnamespace = 'public'::regnamespace"""


class Served(NamedTuple):
    """What one server has done, from its cold start on. Sizes are in bytes."""

    seconds: list[float]
    rate: float
    longest_seconds: float
    errors: int
    read_at_start: int
    read: int
    cpu_seconds: float
    private: int
    cached: int


def fill(server: Server, customers: int) -> int:
    """Load the shop, and return the size of its tables and indexes."""
    characters = base64.b64encode(Random(1).randbytes(3 * TEXT_LENGTH)).decode()
    text = f"substr('{characters}', 1 + (random() * {2 * TEXT_LENGTH})::int, {TEXT_LENGTH})"
    with server.connect() as connection:
        connection.execute(shop.SCHEMA)
        for table in WIDE_TABLES:
            connection.execute(f"ALTER TABLE {table} ADD COLUMN note text DEFAULT {text}")
        connection.execute("SET session_replication_role = replica")  # It checks no foreign keys.
        for statement in shop.batches(customers, BATCH_ROWS):
            connection.execute(statement)
        connection.execute("VACUUM")
        connection.execute("CHECKPOINT")
        return int(connection.execute(SIZE).fetchall()[0][0])


def loaded(
    folder: Path, customers: int, new: Callable[[Path], contextlib.AbstractContextManager[Server]]
) -> int:
    """Load a store unless an earlier run has finished that. Return the size of its data."""
    note = folder / "loaded_bytes"
    if not note.exists():
        shutil.rmtree(folder, ignore_errors=True)
        print(f"  loading {folder}", flush=True)
        with new(folder) as server:
            size = fill(server, customers)
        note.write_text(str(size))
    return int(note.read_text())


@contextlib.contextmanager
def node_in(folder: Path, setup: Setup, launcher: list[str] | None = None) -> Iterator[Server]:
    """Run a node with its default settings."""
    folder.mkdir(parents=True, exist_ok=True)
    nodes = Nodes(folder, 1, [], setup.nodedb)
    (node,) = nodes.all
    node.program = [*(launcher or ()), *node.program]
    try:
        nodes.start()
        yield nodes.servers()[0]
        if not node.has_ended:
            node.stop()
    finally:
        node.kill()


def serve(server: Server, inside: Container, customers: int, seconds: float) -> Served:
    """Run the shop's load. An error that is not transient ends it."""
    server = dataclasses.replace(server, process_id=inside.process_id())
    file, charged, read, cpu, errors = inside.memory_file(), [], 0, 0.0, 0
    began, cpu_before, at_start = time.monotonic(), cpu_by_process([server]), bytes_read(server)
    with Load([server], [server.database], CLIENTS, customers) as load:
        try:
            while (left := began + seconds - time.monotonic()) > 0:
                time.sleep(min(left, 1))
                load.done()
                charged.append(memory_of(file))
                read, cpu = bytes_read(server) - at_start, sum(cpu_since(cpu_before, [server]))
        except (RuntimeError, OSError) as error:
            print(f"  {server.name} after {seconds - left:.0f} s: {error}: {error.__cause__}")
            errors = 1
        took, longest = time.monotonic() - began, load.longest_seconds()
    private, cached = (max((each[n] for each in charged), default=0) for n in (0, 1))
    errors += load.failures.total()
    rate = len(load.seconds) / took
    return Served(sorted(load.seconds), rate, longest, errors, at_start, read, cpu, private, cached)


def run(setup: Setup) -> Iterator[Figure]:
    """Load both servers, and have each serve the shop in a container."""
    limit = setup.memory_bytes
    customers = setup.scaled(math.ceil(TIMES_THE_MEMORY * limit / CUSTOMER_BYTES))
    ours, theirs = (setup.stores / f"{name}-{customers}" for name in ("nodedb", "postgresql"))
    size = loaded(ours, customers, lambda folder: node_in(folder, setup))
    peer_size = loaded(theirs, customers, lambda folder: postgresql(folder, POSTGRESQL))
    yield Figure("the limit, MiB", limit / 2**20, limit / 2**20)
    yield Figure("data, times the limit", size / limit, peer_size / limit, None, TIMES_THE_MEMORY)

    evict(ours)
    with (
        container(ours, limit, setup.nodedb.environment) as inside,
        node_in(ours, setup, inside.launcher) as server,
    ):
        node = serve(server, inside, customers, setup.shop_seconds)
    with container(theirs, limit, {}) as inside, cold_peer(theirs, inside.launcher) as server:
        peer = serve(server, inside, customers, setup.shop_seconds)

    yield Figure(f"errors in {setup.shop_seconds:g} s", node.errors, peer.errors, at_most=0)
    if min(len(node.seconds), len(peer.seconds)) == 0:
        raise RuntimeError("a server has answered no statement")
    figures: dict[str, Callable[[Served], float]] = {
        "operations a second": lambda each: each.rate,
        "median, ms": lambda each: 1000 * statistics.median(each.seconds),
        "99th percentile, ms": lambda each: 1000 * each.seconds[len(each.seconds) * 99 // 100],
        "longest wait, ms": lambda each: 1000 * each.longest_seconds,
        "read by the start, MB": lambda each: each.read_at_start / 1e6,
        "read under load, MB": lambda each: each.read / 1e6,
        "read for an operation, kB": lambda each: each.read / 1e3 / len(each.seconds),
        "CPU for an operation, us": lambda each: each.cpu_seconds * 1e6 / len(each.seconds),
        "most private and shared memory, MiB": lambda each: each.private / 2**20,
        "most page cache charged to the container, MiB": lambda each: each.cached / 2**20,
    }
    for name, of in figures.items():
        yield Figure(name, of(node), of(peer))
