"""Single statements at all nodes, beside table locks, DDL and TRUNCATE."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.lib.cluster_process import ClusterProcess, query, running_cluster, wait_for

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from tests.lib.node_process import NodeProcess

ROWS = 60
"""Over all three groups."""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    directory = tmp_path_factory.mktemp("writers")
    with running_cluster(directory, 3, "--num-groups", "3") as cluster:
        yield cluster


class Writers:
    """Clients at all nodes who change rows one by one, until they are told to stop."""

    def __init__(self, cluster: ClusterProcess, change: Callable[[psycopg.Connection, int], None]):
        self.counts = [0] * len(cluster.nodes)
        self.errors: list[str] = []
        self._stop = threading.Event()
        self._change = change
        self._threads = [
            threading.Thread(target=self._write, args=(place, node.dsn()))
            for place, node in enumerate(cluster.nodes)
        ]

    def _write(self, place: int, dsn: str) -> None:
        try:
            with psycopg.connect(dsn, autocommit=True) as connection:
                while not self._stop.is_set():
                    self._change(connection, self.counts[place] * len(self.counts) + place)
                    self.counts[place] += 1
        except psycopg.Error as error:
            self.errors.append(f"{error.sqlstate} {error}")

    def __enter__(self) -> Writers:
        for thread in self._threads:
            thread.start()
        self.go_on()
        return self

    def go_on(self) -> None:
        """Wait until each has done some more."""
        before = list(self.counts)
        wait_for(
            lambda: self.errors or all(n > b + 5 for n, b in zip(self.counts, before, strict=True)),
            20,
            "writes from all nodes",
        )

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        for thread in self._threads:
            thread.join()
        assert not self.errors


def test_a_locked_table_stays_as_it_is(cluster: ClusterProcess) -> None:
    query(cluster.nodes[0], "CREATE TABLE held (id int PRIMARY KEY, n int)")
    query(cluster.nodes[0], f"INSERT INTO held SELECT i, 0 FROM generate_series(0, {ROWS - 1}) i")

    def count(connection: psycopg.Connection, number: int) -> None:
        connection.execute("UPDATE held SET n = n + 1 WHERE id = %s", [number % ROWS])

    with Writers(cluster, count) as writers, psycopg.connect(cluster.nodes[1].dsn()) as connection:
        for _ in range(8):
            connection.execute("LOCK TABLE held IN SHARE MODE")
            sums = {connection.execute("SELECT sum(n) FROM held").fetchone() for _ in range(5)}
            assert len(sums) == 1
            connection.commit()
            writers.go_on()
    assert query(cluster.nodes[2], "SELECT sum(n) FROM held") == [(sum(writers.counts),)]


def test_indexes_and_columns_that_come_meanwhile_are_whole(cluster: ClusterProcess) -> None:
    query(cluster.nodes[0], "CREATE TABLE visit (id int PRIMARY KEY, place int)")

    def insert(connection: psycopg.Connection, number: int) -> None:
        connection.execute("INSERT INTO visit (id, place) VALUES (%s, %s)", [number, number % 7])
        connection.execute("UPDATE visit SET place = place + 1 WHERE id = %s", [number])

    with Writers(cluster, insert) as writers:
        for number in range(5):
            query(cluster.nodes[number % 3], f"CREATE INDEX visit_{number} ON visit (place, id)")
            query(cluster.nodes[1], f"ALTER TABLE visit ADD COLUMN c{number} int DEFAULT {number}")
            writers.go_on()
            if number:
                query(cluster.nodes[2], f"DROP INDEX visit_{number - 1}")
    one = "SELECT count(*) FROM visit WHERE place = "
    assert "visit_4" in " ".join(row[0] for row in query(cluster.nodes[0], f"EXPLAIN {one} 1"))
    by_place = [query(cluster.nodes[0], one + str(place))[0][0] for place in range(9)]
    assert by_place[0] == by_place[8] == 0
    assert sum(by_place) == sum(writers.counts)
    whole = "SELECT count(*), sum(c0 + c1 + c2 + c3 + c4) FROM visit WHERE place + 0 > 0"
    assert query(cluster.nodes[1], whole) == [(sum(writers.counts), 10 * sum(writers.counts))]


def test_read_concurrent_with_truncate_sees_all_rows_or_none(cluster: ClusterProcess) -> None:
    query(cluster.nodes[0], "CREATE TABLE page (id int PRIMARY KEY, text text)")
    fill = "INSERT INTO page SELECT i, repeat('x', 50) FROM generate_series(1, 5000) i"
    stop = threading.Event()
    found: set[int] = set()
    errors: list[str] = []

    def read(node: NodeProcess) -> None:
        try:
            with psycopg.connect(node.dsn(), autocommit=True) as connection:
                while not stop.is_set():
                    found.add(len(connection.execute("SELECT * FROM page").fetchall()))
        except psycopg.Error as error:
            errors.append(f"{error.sqlstate} {error}")

    threads = [threading.Thread(target=read, args=(node,)) for node in cluster.nodes[1:]]
    for thread in threads:
        thread.start()
    for _ in range(6):
        query(cluster.nodes[0], fill)
        query(cluster.nodes[0], "TRUNCATE page")
    stop.set()
    for thread in threads:
        thread.join()
    assert not errors
    assert found <= {0, 5000}
