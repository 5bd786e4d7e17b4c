"""Inverted indexes equal a scan while they are built, clients write, vshards move and nodes die."""

from __future__ import annotations

import json
import os
import random
import threading
from collections import Counter
from typing import TYPE_CHECKING, Any

import psycopg
import pytest

from tests.fault.pacing import poll
from tests.lib.cluster_process import ClusterProcess, query, running_cluster, wait_for

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

ROWS = 600
TAGS = 12
PATIENCE_SECONDS = 90
TABLE = """CREATE TABLE note (
    part int, id int, tags int[], doc jsonb, span int4range, PRIMARY KEY (part, id))"""
INDEXES = (
    "note_tags ON note USING gin (tags, (doc -> 'in'))",
    "note_span ON note USING gist (span, id)",
)
SEARCHES = (
    "WHERE tags @> ARRAY[{a}]",
    "WHERE tags @> ARRAY[{a}, {b}]",
    "WHERE tags && ARRAY[{a}, {b}] AND doc -> 'in' @> '{{\"k\": {b}}}'",
    "WHERE span && int4range({a} * 40, {a} * 40 + 30) OR tags <@ ARRAY[{a}]",
    "ORDER BY id <-> {a} * 50, part, id LIMIT 20",
)
BY_INDEX = "SET LOCAL enable_seqscan = off"
BY_SCAN = (
    "SET LOCAL enable_seqscan = on; SET LOCAL enable_bitmapscan = off;"
    " SET LOCAL enable_indexscan = off"
)


def values(chance: random.Random) -> tuple[Any, ...]:
    lower = chance.randrange(500)
    return (
        chance.sample(range(TAGS), chance.randrange(4)),
        json.dumps({"in": {"k": chance.randrange(TAGS)}}),
        f"[{lower},{lower + chance.choice((0, 1, 20, 300))})",
    )


def write(connection: psycopg.Connection, chance: random.Random) -> None:
    number = chance.randrange(ROWS)
    key = {"part": number % 50, "id": number}
    made = dict(zip(("tags", "doc", "span"), values(chance), strict=True))
    where = "WHERE part = %(part)s AND id = %(id)s"
    statement = chance.choice(
        (
            "INSERT INTO note VALUES (%(part)s, %(id)s, %(tags)s, %(doc)s, %(span)s)"
            " ON CONFLICT (part, id) DO UPDATE SET doc = excluded.doc",
            f"UPDATE note SET tags = %(tags)s, span = %(span)s {where}",
            f"UPDATE note SET part = part + 100 {where}",
            "UPDATE note SET tags = tags[2:] || (id %% 12)"
            " WHERE span @> %(id)s::int AND id %% 3 = 0",
            f"DELETE FROM note {where}",
        )
    )
    connection.execute(statement, key | made)


def difference(connection: psycopg.Connection, search: str, *, is_served: bool = False) -> str:
    """Return how a search differs from a scan within the transaction's snapshot, "" if not."""
    text = f"SELECT part, id FROM note {search}"
    connection.execute(BY_INDEX)
    plan = str(connection.execute(f"EXPLAIN {text}", prepare=False).fetchall())
    assert not is_served or "note_tags" in plan or "note_span" in plan, plan
    found = sorted(connection.execute(text, prepare=False))
    connection.execute(BY_SCAN)
    plan = str(connection.execute(f"EXPLAIN {text}", prepare=False).fetchall())
    assert "Seq Scan" in plan, plan
    scanned = sorted(connection.execute(text, prepare=False))
    return "" if found == scanned else f"{search}: {set(found) ^ set(scanned)}"


class Clients:
    """One for each node: it writes, alone or in blocks, and compares searches with scans."""

    def __init__(self, nodes: list[NodeProcess], seed: int, pause_seconds: float) -> None:
        self.faults: list[str] = []
        self.counts: Counter[str] = Counter()
        self._pause_seconds = pause_seconds
        self._stop = threading.Event()
        self._threads = [
            threading.Thread(target=self._run, args=(node, random.Random(seed + number)))
            for number, node in enumerate(nodes)
        ]

    def __enter__(self) -> Clients:
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        for thread in self._threads:
            thread.join()

    def go_on(self, count: int = 10) -> None:
        """Wait until they have written and compared some more."""
        wanted = self.counts + Counter(written=2 * count, compared=count)
        wait_for(lambda: self.counts >= wanted or self.faults, PATIENCE_SECONDS, "clients")
        assert not self.faults

    def _run(self, node: NodeProcess, chance: random.Random) -> None:
        while not self._stop.wait(0.05):
            try:
                with psycopg.connect(node.dsn(), autocommit=True) as connection:
                    while not self._stop.wait(self._pause_seconds):
                        self._step(connection, chance)
            except (psycopg.OperationalError, psycopg.errors.UniqueViolation):
                self.counts["refused"] += 1  # Conflicts, and nodes that are gone.
            except (psycopg.Error, AssertionError) as error:
                self.faults.append(repr(error))

    def _step(self, connection: psycopg.Connection, chance: random.Random) -> None:
        if chance.random() < 0.6:
            write(connection, chance)
            self.counts["written"] += 1
            return
        with connection.transaction(force_rollback=chance.random() < 0.3):
            level = chance.choice(("REPEATABLE READ", "SERIALIZABLE"))
            connection.execute(f"SET TRANSACTION ISOLATION LEVEL {level}")
            for _ in range(chance.randrange(2)):
                write(connection, chance)
            a, b = chance.sample(range(TAGS), 2)
            if fault := difference(connection, chance.choice(SEARCHES).format(a=a, b=b)):
                self.faults.append(fault)
            self.counts["compared"] += 1


def move(cluster: ClusterProcess, chance: random.Random) -> None:
    first = chance.randrange(512)
    target = chance.randrange(1, 4)
    query(cluster.nodes[0], f"ALTER CLUSTER MOVE VSHARDS {first}-{first + 511} TO GROUP {target}")


def has_moved(cluster: ClusterProcess) -> bool:
    return query(cluster.nodes[0], "SELECT count(*) FROM [SHOW MIGRATIONS]") == [(0,)]


@pytest.mark.parametrize(
    ("rounds", "options", "pause_seconds"),
    [
        pytest.param(1, "WITH (distribute_by = 'part')", 0.1, id="short"),
        pytest.param(6, "", 0, id="long", marks=pytest.mark.slow),
    ],
)
def test_searches_equal_scans(
    tmp_path: Path, rounds: int, options: str, pause_seconds: float
) -> None:
    seed = int(os.environ.get("SEED") or random.randrange(1 << 32))
    print(f"SEED={seed}")
    chance = random.Random(seed)
    with running_cluster(tmp_path, 3, "--num-groups", "3") as cluster:
        first = cluster.nodes[0]
        query(first, "ALTER CLUSTER SET rebalance_interval = 0")
        query(first, "CREATE EXTENSION btree_gist")
        query(first, f"{TABLE} {options}")
        with first.connect().cursor().copy("COPY note FROM STDIN") as copy:
            for number in range(ROWS):
                copy.write_row((number % 50, number, *values(chance)))
        with Clients(cluster.nodes, seed, pause_seconds) as clients:
            for _ in range(rounds):
                for index in INDEXES:
                    query(first, f"DROP INDEX IF EXISTS {index.split()[0]}")
                    query(first, f"CREATE INDEX {index}")
                clients.go_on()
                move(cluster, chance)
                victim = chance.choice(cluster.nodes[1:])
                victim.kill()
                victim.start()
                poll(cluster.is_whole, PATIENCE_SECONDS, "all nodes")
                poll(lambda: has_moved(cluster), PATIENCE_SECONDS, "the moves")
                clients.go_on()
        print(clients.counts)
        assert not clients.faults
        with first.connect() as connection:
            for search in SEARCHES:
                for a in range(0, TAGS, 2):
                    with connection.transaction():
                        text = search.format(a=a, b=a + 1)
                        assert not difference(connection, text, is_served=True)
        assert "Traceback" not in cluster.logs()
