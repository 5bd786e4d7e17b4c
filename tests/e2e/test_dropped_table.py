"""Clients write, a table is dropped by mistake, and it comes back as of the second before.

All by the real commands, with the cluster archiving its own log. ``NODEDB_WRITE_SECONDS`` says how
long clients write (default 3); with ``-s`` the figures are printed.
"""

from __future__ import annotations

import contextlib
import os
import threading
import time
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.e2e.test_backup import url_of
from tests.e2e.test_scheduled_backups import set_up, wait_until_archived
from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.node_process import run_to_end, running

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

WRITE_SECONDS = float(os.environ.get("NODEDB_WRITE_SECONDS", "3"))
PATIENCE_SECONDS = 120 + WRITE_SECONDS
WRITERS = 3
SCHEMA = """
CREATE TABLE customer (id int PRIMARY KEY, visits int NOT NULL DEFAULT 0);
CREATE TABLE ledger (writer int, number int, PRIMARY KEY (writer, number));
CREATE TABLE orders (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    writer int REFERENCES customer, number int, note text, UNIQUE (writer, number));
CREATE VIEW orders_by_writer AS SELECT writer, count(*) FROM orders GROUP BY writer;
"""


class Writer(threading.Thread):
    """One connection for all the time. It notes when each order was sent and acknowledged."""

    def __init__(self, node: NodeProcess, number: int, stop: threading.Event) -> None:
        super().__init__()
        self.number, self.stop = number, stop
        self.connection = node.connect()
        self.rounds = self.refusals = self.retries = 0
        self.orders: dict[int, tuple[datetime, datetime]] = {}
        self.longest_seconds = 0.0
        self.error: BaseException | None = None

    def run(self) -> None:
        try:
            while not self.stop.is_set():
                self._round()
        except Exception as error:  # noqa: BLE001  the test's thread tells of it
            self.error = error

    def _round(self) -> None:
        row = self.number, self.rounds
        self._write("INSERT INTO ledger VALUES (%s, %s)", row)
        self._write("UPDATE customer SET visits = visits + 1 WHERE id = %s", row[:1])
        sent = datetime.now(UTC)
        try:
            self._write("INSERT INTO orders (writer, number, note) VALUES (%s, %s, 'new')", row)
            self.orders[self.rounds] = sent, datetime.now(UTC)
        except psycopg.errors.UndefinedTable:
            self.refusals += 1
        self.rounds += 1

    def _write(self, statement: str, values: tuple[int, ...]) -> None:
        began = time.monotonic()
        while True:
            try:
                self.connection.execute(statement, values)
                break
            except (psycopg.errors.SerializationFailure, psycopg.errors.DeadlockDetected):
                self.retries += 1
        self.longest_seconds = max(self.longest_seconds, time.monotonic() - began)


@contextlib.contextmanager
def nodes_of(folder: Path, size: int, *flags: str) -> Iterator[list[NodeProcess]]:
    if size == 1:
        with running(folder / "store", *flags) as node:
            yield [node]
    else:
        with running_cluster(folder, size, *flags) as cluster:
            yield cluster.nodes


@pytest.mark.timeout(3 * PATIENCE_SECONDS)
@pytest.mark.parametrize("size", [1, pytest.param(3, marks=pytest.mark.slow)], ids=["alone", "three"])
def test_a_dropped_table_is_back_as_of_the_second_before(tmp_path: Path, size: int) -> None:
    key, location = str(tmp_path / "key"), str(tmp_path / "backups")
    assert run_to_end(["backup", "keygen", key]).returncode == 0
    with nodes_of(tmp_path, size, "--backup-key-file", key) as nodes:
        node, stop = nodes[0], threading.Event()
        query(node, SCHEMA)
        query(node, f"INSERT INTO customer (id) SELECT generate_series(0, {WRITERS - 1})")
        set_up(node, schedule="*/2 * * * *", archive_interval="1s", location=location)
        wait_until_archived(node)
        writers = [Writer(nodes[number % size], number, stop) for number in range(WRITERS)]

        def write_until(moment: datetime, orders: int) -> None:
            def is_over() -> bool:
                assert [writer.error for writer in writers] == [None] * WRITERS
                return datetime.now(UTC) > moment and all(len(w.orders) > orders for w in writers)

            wait_for(is_over, PATIENCE_SECONDS, "writes")

        try:
            for writer in writers:
                writer.start()
            write_until(datetime.now(UTC), 0)
            began = datetime.now(UTC)
            write_until(began + timedelta(seconds=max(WRITE_SECONDS / 2, 1.1)), 0)
            dropped = datetime.now(UTC)
            query(node, "DROP TABLE orders CASCADE")
            moment = dropped - timedelta(seconds=1)
            wait_for(lambda: all(w.refusals for w in writers), PATIENCE_SECONDS, "missing table")
            wait_until_archived(node)
            asked = datetime.now(UTC)
            what = ["--table", "nodedb.public.orders", "--at", moment.isoformat()]
            what += ["--key-file", key]
            done = run_to_end(["restore", "--url", url_of(nodes[-1]), location, *what], PATIENCE_SECONDS)
            assert done.returncode == 0, done.stderr
            took = datetime.now(UTC) - asked
            end = began + timedelta(seconds=WRITE_SECONDS)
            write_until(end, max(len(writer.orders) for writer in writers))
        finally:
            stop.set()
            for writer in writers:
                writer.join(PATIENCE_SECONDS)
        for writer in writers:
            assert_all_is_there(writer, moment, asked)
        assert "brought back view nodedb.public.orders_by_writer" in done.stdout
        assert len(query(node, "SELECT * FROM orders_by_writer")) == WRITERS
        assert query(node, "SELECT convalidated FROM pg_constraint WHERE contype = 'f'") == [(True,)]
        print(
            f"\n{done.stderr}{done.stdout}{(datetime.now(UTC) - began).total_seconds():.0f} s on {size} nodes: "
            f"{sum(2 * w.rounds + len(w.orders) for w in writers)} writes, "
            f"{sum(w.retries for w in writers)} retried, no connection lost, the longest took "
            f"{max(w.longest_seconds for w in writers):.2f} s; the restore {took.total_seconds():.1f} s"
        )


def assert_all_is_there(writer: Writer, moment: datetime, restored: datetime) -> None:
    """Ask on the writer's own connection, which it has had from the beginning."""
    assert writer.error is None

    def column(statement: str) -> list[int]:
        return [value for (value,) in writer.connection.execute(statement, [writer.number])]

    ledger = column("SELECT number FROM ledger WHERE writer = %s ORDER BY 1")
    assert ledger == list(range(writer.rounds))
    assert column("SELECT visits FROM customer WHERE id = %s") == [writer.rounds]
    there = set(column("SELECT number FROM orders WHERE writer = %s"))
    # A moment is a millisecond long; an order that was on its way then may be in it or not.
    margin = timedelta(milliseconds=1)
    before = {n for n, (_, acknowledged) in writer.orders.items() if acknowledged < moment - margin}
    possible = {n for n, (sent, _) in writer.orders.items() if sent <= moment + margin}
    since = {n for n, (_, acknowledged) in writer.orders.items() if acknowledged > restored}
    assert before
    assert since
    assert before | since <= there <= possible | since
