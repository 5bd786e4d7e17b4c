"""Random updates on three nodes whose disks take 500 writes a second, beside light sessions."""

import itertools
import time
from collections.abc import Iterator, Sequence
from random import Random
from typing import NamedTuple

from bench.application.client import Client, Clients, Statements
from bench.disks import neighbours, tables
from bench.disks.figures import Figure
from bench.disks.setup import Setup
from bench.servers import Server

WRITES_PER_SECOND = 500
ROWS = 200_000
WRITERS = 8
SECONDS = 30
WAIT_MS_MAX = 1000
COUNTERS = "engine_writes", "disk_overloaded_seconds"


class Outcome(NamedTuple):
    """The heavy writers' updates a second and longest wait, and the light sessions' findings."""

    rate: float
    longest_ms: float
    errors: int
    light_ms: dict[str, float]


def updates(writer: int, rows: int) -> Statements:
    """Yield updates of random rows that no other writer has."""
    chance = Random(writer)
    while True:
        yield "UPDATE t SET n = n + 1 WHERE id = $1", chance.randrange(writer, rows, WRITERS)


def overload(servers: Sequence[Server], rows: int, seconds: float) -> Outcome:
    """Have the heavy writers update without a pause."""
    work = [
        (Client(server, server.database), updates(writer, rows))
        for writer, server in zip(range(WRITERS), itertools.cycle(servers))
    ]
    with neighbours.neighbours(servers) as found, Clients(0, work) as clients:
        began = time.monotonic()
        time.sleep(seconds)
        rate = clients.await_done(1) / (time.monotonic() - began)
        longest = clients.longest_seconds()
    errors = len(found.errors) + clients.failures.total()
    return Outcome(rate, 1000 * longest, errors, found.longest_ms)


def fill(server: Server, rows: int) -> None:
    tables.create(server, "t", rows)
    tables.execute(server, [*neighbours.TABLE, "CHECKPOINT"])


def run(setup: Setup) -> Iterator[Figure]:
    """Measure three nodes, and one PostgreSQL if the disk is slow by itself."""
    rows, seconds, peer = setup.scaled(ROWS), SECONDS * setup.scale, None
    if not setup.injects:
        with setup.peer() as server:
            fill(server, rows)
            peer = overload([server], rows, seconds)
    with setup.nodes(3) as nodes:
        fill(nodes.servers()[0], rows)
        nodes.await_leaders()
        setup.slow_down(nodes, writes_per_second=WRITES_PER_SECOND)
        terms, before = nodes.terms(), [nodes.metric(f"{name}_total") for name in COUNTERS]
        ours = overload(nodes.servers(), rows, seconds)
        terms = nodes.terms() - terms
        written, limited = map(nodes.growth, (f"{name}_total" for name in COUNTERS), before)
    yield Figure(f"{WRITERS} heavy writers: updates a second", ours.rate, peer and peer.rate)
    yield Figure("  their longest wait, ms", ours.longest_ms, peer and peer.longest_ms)
    yield Figure("  a node's writes a second", written and written / seconds)
    # Writers that are short of CPU do not reach the limit, and then the part shows nothing.
    yield Figure(f"  seconds of {seconds:g} in which a node has limited them", limited, at_least=1)
    yield Figure("new terms", terms, at_most=0)
    yield Figure("errors", ours.errors, peer and peer.errors, at_most=0)
    for kind, took_ms in ours.light_ms.items():
        name = f"longest {kind} of a light session, ms"
        yield Figure(name, took_ms, peer and peer.light_ms[kind], WAIT_MS_MAX)
