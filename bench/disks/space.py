"""The space of documents and of indexed rows, and the cost of tombstones, on a standalone node.

PostgreSQL's space is ``pg_total_relation_size``. A node's is that of its pages in use, because
its ``pg_total_relation_size`` counts only live keys and values. Neither includes the log.
"""

import statistics
from collections.abc import Callable, Iterator
from functools import partial

import psycopg

from bench.disks import documents
from bench.disks.figures import Figure
from bench.disks.setup import Setup, await_rest
from bench.servers import Server, cpu_by_process, cpu_since

DOCUMENT_KILOBYTES = 50
UPDATES = 300
ROWS = 50_000
DELETES = 100_000
BATCH_ROWS = 1000
PACKING_SECONDS = 10
"""Longer than a quiet node waits before it packs its leaves, and commits them."""
KEYS = {"serial": ("bigint", "g"), "uuid": ("uuid", "md5(g::text)::uuid")}
INDEXED = """CREATE TABLE t (
    id {} PRIMARY KEY, email text UNIQUE, customer int, created timestamptz, status text, note text);
    CREATE INDEX ON t (customer); CREATE INDEX ON t (created)"""
INDEXED_ROWS = """INSERT INTO t SELECT {}, left(md5('e' || g), 12) || '@example.com',
    abs(hashint4(g) / 2) % 20000, timestamptz '2026-01-01 00:00Z' + g * interval '1 s', 'paid',
    md5('a' || g) || md5('b' || g) FROM generate_series({}, {}) g"""
KEPT_ROWS = 1000
COUNTS = 50
Size = Callable[[], float]


def peer_size(db: psycopg.Connection) -> float:
    ((size,),) = db.execute("SELECT coalesce(pg_total_relation_size(to_regclass('t')), 0)")
    return size


def document_bytes(db: psycopg.Connection, size: Size, setup: Setup) -> list[float]:
    """Return a document's space, and the growth for an update of many rows and of one row."""
    empty, count = size(), documents.load(db, DOCUMENT_KILOBYTES, setup)
    found, updates = [(size() - empty) / count], setup.scaled(UPDATES)
    for keys in range(1, min(count, updates) + 1), [1] * updates:
        before = size()
        for key in keys:
            db.execute(documents.UPDATE, [key])
        found.append((size() - before) / len(keys))
    return found


def load_indexed(db: psycopg.Connection, key: str, rows: int) -> None:
    kind, value = KEYS[key]
    db.execute(INDEXED.format(kind))
    for first in range(0, rows, BATCH_ROWS):
        db.execute(INDEXED_ROWS.format(value, first + 1, min(first + BATCH_ROWS, rows)))


def count_ratios(server: Server, deletes: int) -> tuple[float, float]:
    """Return the CPU of the first count after the deletes and of later ones, by that before."""

    def count_seconds() -> float:
        before = cpu_by_process([server])
        if db.execute("SELECT count(*) FROM queue").fetchall() != [(KEPT_ROWS,)]:
            raise RuntimeError("the count is wrong")
        return sum(cpu_since(before, [server]))

    insert = "INSERT INTO queue SELECT md5(g::text)::uuid, g FROM generate_series({}, {}) g"
    with server.connect() as db:
        db.execute("CREATE TABLE queue (id uuid PRIMARY KEY, n int)")
        db.execute(insert.format(1 - KEPT_ROWS, 0))
        fresh = statistics.median(count_seconds() for _ in range(COUNTS))
        db.execute(insert.format(1, deletes))
        db.execute("DELETE FROM queue WHERE n > 0")
        first = count_seconds()
        return first / fresh, statistics.median(count_seconds() for _ in range(COUNTS)) / fresh


def of_documents(setup: Setup, peer: psycopg.Connection) -> Iterator[Figure]:
    theirs = document_bytes(peer, partial(peer_size, peer), setup)
    peer.execute("DROP TABLE t")
    with setup.nodes(1) as nodes, nodes.servers()[0].connect() as db:
        ours = document_bytes(db, nodes.checkpointed_bytes, setup)
    yield Figure(f"a jsonb of {DOCUMENT_KILOBYTES} kB, bytes", ours[0], theirs[0])
    yield Figure("  times PostgreSQL's", ours[0] / theirs[0], at_most=2)
    yield Figure("  growth for an update of a counter, each row once", ours[1], theirs[1], 5000)
    yield Figure("  always the same row", ours[2], theirs[2], 5000)


def of_indexed_rows(setup: Setup, peer: psycopg.Connection, key: str) -> Iterator[Figure]:
    rows = setup.scaled(ROWS)
    load_indexed(peer, key, rows)
    theirs = peer_size(peer) / rows
    peer.execute("DROP TABLE t")
    with setup.nodes(1) as nodes, nodes.servers()[0].connect() as db:
        empty = nodes.checkpointed_bytes()
        load_indexed(db, key, rows)
        loaded = (nodes.checkpointed_bytes() - empty) / rows
        await_rest(nodes.used_bytes, PACKING_SECONDS * setup.scale)
        packed = (nodes.checkpointed_bytes() - empty) / rows
        in_file = (nodes.all[0].metric("nodedb_engine_file_bytes") - empty) / rows
    yield Figure(f"a row with a {key} key and three indexes, bytes", packed, theirs)
    yield Figure("  times PostgreSQL's, once the node has rested", packed / theirs, at_most=1.8)
    yield Figure("  right after the load", loaded / theirs)
    yield Figure("  with the file's free pages", in_file / theirs)


def of_tombstones(setup: Setup, peer: Server) -> Iterator[Figure]:
    deletes = setup.scaled(DELETES)
    theirs = count_ratios(peer, deletes)
    with setup.nodes(1) as nodes:
        ours = count_ratios(nodes.servers()[0], deletes)
    yield Figure(f"a count after {deletes:,} deletes, times the fresh one", ours[1], theirs[1], 5)
    yield Figure("  the first count", ours[0], theirs[0])


def run(setup: Setup) -> Iterator[Figure]:
    """Give each measure a new node, so that it finds no free pages."""
    with setup.peer() as server, server.connect() as peer:
        yield from of_documents(setup, peer)
        for key in KEYS:
            yield from of_indexed_rows(setup, peer, key)
        yield from of_tombstones(setup, server)
