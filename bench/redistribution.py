"""A table is redistributed or rewritten on three nodes, under writers, a subscriber and kills.

While it is being hashed, a node is killed that does not run the statement. While it goes home, the
node that runs the statement is killed, and the statement is given again. In the end the table must
have exactly the rows that the writers were told of, and the subscriber each of their changes once.

With ``--rewrite`` its primary key becomes ``bigint`` instead, while the first kind of kill strikes.
``--spare`` kills no node.

Printed are the time of each change and the longest wait of a writer. The waits from a kill until
that node is back are printed apart, because an election takes its time with or without the change.
"""

from __future__ import annotations

import argparse
import contextlib
import random
import re
import select
import tempfile
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TYPE_CHECKING

import psycopg
import psycopg2

from tests.lib.cluster_process import http, query, running_cluster, wait_for
from tests.lib.servers import has_spread
from tests.lib.subscribers import replication_cursor

if TYPE_CHECKING:
    from tests.lib.node_process import NodeProcess

WRITERS = 4
WRITER_PAUSE_SECONDS = 0.02
LOADED_AT_ONCE = 4000
"""Larger inserts would be staged, which costs more for each row."""
WAIT_SECONDS = 1800
_CHANGE = re.compile(r"table public\.account: (\w+): .*?id\[\w+\]:(\d+)")
_PROGRESS = "SELECT coalesce(max(tuples_done), 0) FROM pg_stat_progress_create_index"
Changes = Counter[tuple[str, int]]
"""How often each row was inserted, updated and deleted."""


class Writer:
    """Changes the rows whose ids leave its number as the remainder, a statement at a time."""

    def __init__(self, node: NodeProcess, number: int, row_count: int, seed: int) -> None:
        self.rows: dict[int, int | None] = {}
        """The code of each row that it has changed; None if it has deleted the row."""
        self.changes: Changes = Counter()
        self.waits: list[tuple[float, float]] = []
        """When each statement began and ended."""
        self._node = node
        self._number = number
        self._row_count = row_count
        self._chance = random.Random(seed * WRITERS + number)

    def run(self, is_over: threading.Event) -> None:
        """Write until told to stop. Any error ends the run."""
        with self._node.connect() as connection:
            while not is_over.wait(WRITER_PAUSE_SECONDS):
                self._write(connection)

    def _write(self, connection: psycopg.Connection) -> None:
        key = self._chance.randrange(self._row_count // WRITERS) * WRITERS + self._number
        code: int | None = -(len(self.waits) * WRITERS + self._number + 1)
        if self.rows.get(key, key) is None:
            kind, text = "INSERT", "INSERT INTO account VALUES (%(key)s, %(code)s)"
        elif self._chance.random() < 0.2:
            kind, text, code = "DELETE", "DELETE FROM account WHERE id = %(key)s", None
        else:
            kind, text = "UPDATE", "UPDATE account SET code = %(code)s WHERE id = %(key)s"
        began = time.monotonic()
        count = connection.execute(text, {"key": key, "code": code}).rowcount
        self.waits.append((began, time.monotonic()))
        assert count == 1, f"{kind} of row {key} has changed {count} rows"
        self.rows[key] = code
        self.changes[kind, key] += 1


class Subscriber:
    """Counts the changes that a replication slot delivers."""

    def __init__(self, node: NodeProcess) -> None:
        self.changes: Changes = Counter()
        self._node = node
        self._position = 0

    def run(self, is_over: threading.Event) -> None:
        """Read until told to stop; after an error, go on behind the last whole transaction."""
        while not is_over.wait(0.1):
            with contextlib.suppress(psycopg2.Error):
                self._read(is_over)

    def _read(self, is_over: threading.Event) -> None:
        with replication_cursor(self._node.dsn()) as cursor:
            cursor.start_replication("accounts", start_lsn=self._position, decode=True)
            pending: list[tuple[str, int]] = []
            while not is_over.is_set():
                if (message := cursor.read_message()) is None:
                    select.select([cursor], [], [], 0.1)
                elif found := _CHANGE.match(message.payload):
                    pending.append((found[1], int(found[2])))
                elif message.payload.startswith("COMMIT"):
                    self.changes.update(pending)
                    pending, self._position = [], message.data_start
                    cursor.send_feedback(flush_lsn=message.data_start)
                else:
                    assert message.payload.startswith("BEGIN"), message.payload


def load(node: NodeProcess, row_count: int) -> None:
    """Make the table, at home, and then the slot."""
    query(
        node,
        "CREATE TABLE account (id int PRIMARY KEY, code bigint UNIQUE)"
        " WITH (distribution = 'home')",
    )
    insert = "INSERT INTO account SELECT g, g FROM generate_series(%s::bigint, %s::bigint) g"
    for first in range(0, row_count, LOADED_AT_ONCE):
        query(node, insert, first, min(first + LOADED_AT_ONCE, row_count) - 1)
    query(node, "SELECT pg_create_logical_replication_slot('accounts', 'test_decoding')")


def layout(node: NodeProcess) -> tuple[str, str]:
    """Return the table's distribution, and the type of its key."""
    of_key = "SELECT pg_typeof(id)::text FROM account LIMIT 1"
    return query(node, f"SELECT distribution, ({of_key}) FROM nodedb_internal.table_distributions")[
        0
    ]


def change(
    at: NodeProcess, wanted: str, victim: NodeProcess | None, watcher: NodeProcess, row_count: int
) -> tuple[float, float]:
    """Change the layout with a kill amid the copy; returns when the victim was away."""
    action = "ALTER id TYPE bigint" if wanted == "bigint" else f"SET (distribution = '{wanted}')"
    text, before, away = f"ALTER TABLE account {action}", layout(watcher), (0.0, 0.0)
    began = time.monotonic()
    with ThreadPoolExecutor(1) as pool:
        statement = pool.submit(query, at, text)
        with watcher.connect() as connection:
            wait_for(
                lambda: (
                    statement.done()
                    or connection.execute(_PROGRESS).fetchall()[0][0] > row_count // 20
                ),
                WAIT_SECONDS,
                "progress",
            )
        if victim is not None:
            assert not statement.done(), f"it ended before the kill: {statement.exception()}"
            killed = time.monotonic()
            victim.kill()
            victim.start()
            wait_for(lambda: http(victim, "/health/ready")[0] == 200, WAIT_SECONDS, "a ready node")
            away = killed, time.monotonic()
        if victim is at:
            assert isinstance(statement.exception(), psycopg.OperationalError)
            assert layout(watcher) == before
            query(watcher, text)
        else:
            statement.result()
    assert wanted in layout(watcher)
    print(f"to {wanted}: {time.monotonic() - began:.1f} s", flush=True)
    return away


def check_rows(node: NodeProcess, writers: list[Writer], row_count: int) -> None:
    """Compare the table and its index with what the writers were told."""
    changed = {key: code for writer in writers for key, code in writer.rows.items()}
    kept = {(key, code) for key, code in changed.items() if code is not None}
    found = query(node, "SELECT id, code FROM account WHERE code + 0 <> id")
    assert sorted(found) == sorted(kept)
    expected = row_count - len(changed), sum(range(row_count)) - sum(changed)
    assert query(node, "SELECT count(*), sum(id) FROM account WHERE code = id") == [expected]
    with node.connect(options="-c enable_seqscan=off") as connection:
        by_index = "SELECT count(*), sum(id) FROM account WHERE code >= 0"
        assert connection.execute(by_index).fetchall() == [expected]
        found = connection.execute("SELECT id, code FROM account WHERE code < 0").fetchall()
        assert sorted(found) == sorted(kept)


def run(
    directory: Path, row_count: int, seed: int, *, rewrites: bool = False, kills: bool = True
) -> None:
    """Do all of it in a new cluster. Raises AssertionError if a row or a change is wrong."""
    print(f"{row_count:,} rows, seed {seed}", flush=True)
    with running_cluster(directory) as cluster, ThreadPoolExecutor(WRITERS + 1) as pool:
        wait_for(lambda: has_spread(cluster), WAIT_SECONDS, "rows led by every node")
        first, second, victim = cluster.nodes
        load(first, row_count)
        writers = [Writer((first, second)[n % 2], n, row_count, seed) for n in range(WRITERS)]
        subscriber, have_written, has_read = (
            Subscriber(second),
            threading.Event(),
            threading.Event(),
        )
        reading = pool.submit(subscriber.run, has_read)
        writing = [pool.submit(writer.run, have_written) for writer in writers]
        try:
            steps = [(first, "bigint")] if rewrites else [(first, "hash"), (victim, "home")]
            killed_node = victim if kills else None
            absences = [change(at, wanted, killed_node, second, row_count) for at, wanted in steps]
            have_written.set()
            for each in writing:
                each.result()
            written: Changes = sum((writer.changes for writer in writers), Counter())
            wait_for(
                lambda: reading.done() or subscriber.changes.total() >= written.total(),
                WAIT_SECONDS,
                "subscriber that has caught up",
            )
        finally:
            have_written.set()
            has_read.set()
        reading.result()
        assert subscriber.changes == written
        check_rows(victim, writers, row_count)
    longest = {False: 0.0, True: 0.0}
    for began, ended in (wait for writer in writers for wait in writer.waits):
        is_at_kill = any(began < back and ended > killed for killed, back in absences)
        longest[is_at_kill] = max(longest[is_at_kill], ended - began)
    print(f"{written.total():,} writes; no row or change is lost or doubled")
    print(f"longest wait of a writer: {longest[False]:.2f} s; at a kill: {longest[True]:.2f} s")


def main() -> None:
    """Run it once."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", type=int, default=1_000_000)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 30))
    parser.add_argument("--rewrite", action="store_true")
    parser.add_argument("--spare", action="store_true")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as name:
        run(
            Path(name),
            arguments.rows,
            arguments.seed,
            rewrites=arguments.rewrite,
            kills=not arguments.spare,
        )


if __name__ == "__main__":
    main()
