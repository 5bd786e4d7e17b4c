"""Commits on a disk whose flushes take 3 ms.

The *flushes in a row* of a commit are the time that the delay adds to its median, divided by the
delay. A disk that is slow by itself cannot be made fast, so there the whole time is divided by that
of a flush. That includes the CPU and the network, and has no target.
"""

import contextlib
import itertools
import statistics
import time
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

import psycopg

from bench.application.client import Client, Clients
from bench.disks import tables
from bench.disks.figures import Figure
from bench.disks.setup import Nodes, Setup
from bench.servers import Server

FLUSH_MS = 3
WRITERS = 16
ROUNDS = 3
ROUND_SECONDS = 2
COMMITS = 30
"""At each node, in each round, with the delay and without."""
SERIAL_VALUES = 10_000
UPDATE = "UPDATE t SET n = n + 1 WHERE id = $1"
NOTIFYING = (
    "WITH w AS (UPDATE t SET n = n + 1 WHERE id = $1 RETURNING n)"
    " SELECT pg_notify('changes', n::text) FROM w"
)
BLOCKED, FLUSHES = "log_flush_blocked_seconds_total", "log_flushes_total"
PEER_FLUSHES = {
    False: "SELECT wal_sync FROM pg_stat_wal",
    True: "SELECT sum(fsyncs) FROM pg_stat_io WHERE object = 'wal'",
}
"""By whether PostgreSQL is at least version 18."""


class Written(NamedTuple):
    """Commits a second, and the per cent of the time that the worst loop stood still for flushes."""

    rate: float
    blocked: float | None


def write(servers: Sequence[Server], writers: int, seconds: float, nodes: Nodes | None) -> Written:
    """Have each writer update a row of its own."""
    work = [
        (Client(server, server.database), itertools.repeat((UPDATE, key)))
        for key, server in zip(range(writers), itertools.cycle(servers))
    ]
    with Clients(0, work) as clients:
        clients.await_done(10 * writers)
        before = nodes.metric(BLOCKED) if nodes else None
        began, done = time.monotonic(), clients.done()
        time.sleep(seconds)
        done, seconds = clients.await_done(done + 1) - done, time.monotonic() - began
        blocked = nodes.growth(BLOCKED, before) if nodes else None
    return Written(done / seconds, blocked and 100 * blocked / seconds)


def rates(setup: Setup, nodes: Nodes, earlier: Nodes | None, peer: Server) -> Iterator[Figure]:
    """Measure one writer and many. The installations take turns."""
    seconds = ROUND_SECONDS * setup.scale
    for writers in 1, WRITERS:
        rounds = [
            [write(each.servers(), writers, seconds, each) for each in (nodes, earlier) if each]
            for _ in range(ROUNDS if writers > 1 else 1)
        ]
        has_peer = not setup.injects and len(nodes.all) == 1
        peer_rate = write([peer], writers, seconds, None).rate if has_peer else None
        rate = statistics.median(each[0].rate for each in rounds)
        yield Figure(f"  {writers} writing: commits a second", rate, peer_rate)
        if earlier:
            ratio = statistics.median(ours.rate / theirs.rate for ours, theirs in rounds)
            yield Figure(
                "    times the rate of --before", ratio, at_least=1 if writers > 1 else None
            )
        shares = [each[0].blocked for each in rounds if each[0].blocked is not None]
        yield Figure("    a loop's time in flushes, %", max(shares, default=None), at_most=10)


def commit_seconds(nodes: Nodes, text: str, count: int, wait: Callable[[], object]) -> list[float]:
    """Time a series of commits at each node in turn, without the first few."""
    found = []
    for server in nodes.servers():
        with contextlib.closing(Client(server, server.database)) as client:
            for number in range(-5, count):
                client.send(text, 0)
                client.wait()
                wait()
                if number >= 0:
                    found.append(time.monotonic() - client.sent_at)
    return found


def in_a_row(setup: Setup, nodes: Nodes, text: str, wait: Callable[[], object]) -> float:
    """Return the flushes in a row of a statement, and of what follows it."""
    seconds: dict[int, list[float]] = {0: [], FLUSH_MS: []}
    for delay in [0, FLUSH_MS] * ROUNDS if setup.injects else [FLUSH_MS]:
        setup.slow_down(nodes, fsync_delay_ms=delay)
        seconds[delay] += commit_seconds(nodes, text, setup.scaled(COMMITS), wait)
    slow = statistics.median(seconds[FLUSH_MS])
    if setup.injects:
        return (slow - statistics.median(seconds[0])) * 1000 / FLUSH_MS
    return slow / statistics.median(nodes.metric("log_flush_recent_seconds") or ())


def waits(setup: Setup, nodes: Nodes) -> Iterator[Figure]:
    """Measure commits, while a session of its own listens at the last node."""
    name = "flushes in a row" if setup.injects else "whole time in flushes"
    plain, notifying = (1.3, 3) if setup.injects else (None, None)
    yield Figure(f"  {name}: a commit", in_a_row(setup, nodes, UPDATE, tuple), at_most=plain)
    with nodes.servers()[-1].connect() as listener:
        listener.execute("LISTEN changes")

        def hear() -> None:
            if not list(listener.notifies(timeout=30, stop_after=1)):
                raise RuntimeError("a notification has not arrived")

        heard = in_a_row(setup, nodes, NOTIFYING, hear)
        answered = in_a_row(setup, nodes, NOTIFYING, tuple)
    yield Figure("    with NOTIFY", answered, at_most=notifying)
    yield Figure("    until the listener has it", heard)


def insert_serials(connection: psycopg.Connection, way: str, flushes: Callable[[], float]) -> float:
    """Return the flushes for filling a new table with a serial key."""
    connection.execute(f"CREATE TABLE by_{way} (id serial PRIMARY KEY, n int)")
    before = flushes()
    if way == "COPY":
        with connection.cursor().copy("COPY by_copy (n) FROM STDIN") as copy:
            copy.write("0\n" * SERIAL_VALUES)
    else:
        connection.execute(f"INSERT INTO by_insert (n) SELECT generate_series(1, {SERIAL_VALUES})")
    return flushes() - before


def serials(nodes: Nodes, peer: Server) -> Iterator[Figure]:
    """Count the flushes of the client's node, and PostgreSQL's."""
    with nodes.servers()[-1].connect() as ours, peer.connect() as theirs:

        def peer_flushes() -> float:
            theirs.execute("SELECT pg_stat_force_next_flush()")
            ((count,),) = theirs.execute(PEER_FLUSHES[theirs.info.server_version >= 180_000])
            return float(count)

        for way in "INSERT", "COPY":
            count = insert_serials(ours, way, lambda: nodes.all[-1].metric(f"nodedb_{FLUSHES}"))
            peer_count = insert_serials(theirs, way, peer_flushes)
            theirs.execute(f"DROP TABLE by_{way}")
            yield Figure(f"  flushes for 10,000 serial values by {way}", count, peer_count, 30)


def run(setup: Setup) -> Iterator[Figure]:
    """Measure a standalone node, and then three nodes."""
    with setup.peer() as peer:
        tables.create(peer, "t", WRITERS)
        for size in 1, 3:
            with contextlib.ExitStack() as stack:
                nodes = stack.enter_context(setup.nodes(size))
                earlier = setup.before and stack.enter_context(
                    setup.nodes(size, nodedb=setup.before)
                )
                for each in filter(None, (nodes, earlier)):
                    tables.create(each.servers()[0], "t", WRITERS)
                    each.await_leaders()
                    setup.slow_down(each, fsync_delay_ms=FLUSH_MS)
                yield Figure("nodes", size)
                yield from rates(setup, nodes, earlier, peer)
                yield from serials(nodes, peer)
                if size > 1:
                    yield from waits(setup, nodes)
