"""Exclusion constraints among concurrent writers, on one node and with rows on three."""

from __future__ import annotations

import random
from concurrent.futures import ThreadPoolExecutor
from itertools import count
from typing import TYPE_CHECKING

import pytest

from tests.cluster import test_remote_rows
from tests.cluster.test_remote_rows import outcome
from tests.lib.cluster_process import ClusterProcess, wait_for

if TYPE_CHECKING:
    from collections.abc import Iterator

    import psycopg

    Connections = list[psycopg.Connection]

LEVELS = ("read committed", "repeatable read", "serializable")
INSERTED = ("INSERT 0 1", None)
cluster = test_remote_rows.cluster
_numbers = count()


@pytest.fixture(scope="module")
def alone(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    made = ClusterProcess(tmp_path_factory.mktemp("alone"), 1)
    try:
        made.start()
        yield made
        assert "Traceback" not in made.logs()
    finally:
        made.close()


@pytest.fixture(params=["alone", "cluster"])
def clients(request: pytest.FixtureRequest) -> Iterator[Connections]:
    """Three sessions in a schema of their own."""
    nodes, schema = request.getfixturevalue(request.param).nodes, f"s{next(_numbers)}"
    made = [nodes[at % len(nodes)].connect() for at in range(3)]
    made[0].execute(f"CREATE EXTENSION IF NOT EXISTS btree_gist; CREATE SCHEMA {schema}")
    for connection in made:
        connection.execute(f"SET search_path = {schema}")
    yield made
    for connection in made:
        connection.close()


def create(connection: psycopg.Connection, timing: str = "") -> None:
    connection.execute(
        "CREATE TABLE booking (room int, during int4range,"
        f" EXCLUDE USING gist (room WITH =, during WITH &&) {timing})"
    )


def behind(clients: Connections, statement: str, ending: str) -> object:
    """Return the outcome of a statement that has to wait until the first session ends so."""
    first, second, watcher = clients
    waiting = "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'"
    with ThreadPoolExecutor(1) as pool:
        result = pool.submit(outcome, second, statement)
        try:
            wait_for(lambda: watcher.execute(waiting).fetchone() == (1,), 30, "a wait for a lock")
        finally:
            first.execute(ending)
        return result.result(30)


@pytest.mark.parametrize(("ending", "expected"), [("COMMIT", "23P01"), ("ROLLBACK", INSERTED)])
def test_an_uncommitted_row_is_waited_for(
    clients: Connections, ending: str, expected: object
) -> None:
    create(clients[0])
    clients[0].execute("BEGIN; INSERT INTO booking VALUES (1, '[1,5)')")
    assert outcome(clients[1], "INSERT INTO booking VALUES (2, '[1,5)')") == INSERTED
    assert behind(clients, "INSERT INTO booking VALUES (1, '[4,9)')", ending) == expected


@pytest.mark.parametrize(("ending", "expected"), [("COMMIT", INSERTED), ("ROLLBACK", "23P01")])
def test_a_row_that_is_being_deleted_is_waited_for(
    clients: Connections, ending: str, expected: object
) -> None:
    create(clients[0])
    clients[0].execute("INSERT INTO booking VALUES (1, '[1,5)')")
    clients[0].execute("BEGIN; DELETE FROM booking")
    assert behind(clients, "INSERT INTO booking VALUES (1, '[4,9)')", ending) == expected


@pytest.mark.parametrize(
    ("clause", "expected"), [("", "23P01"), ("ON CONFLICT DO NOTHING", "40001")]
)
def test_exclusion_constraint_sees_rows_committed_after_the_snapshot(
    clients: Connections, clause: str, expected: str
) -> None:
    first, second, _ = clients
    create(first)
    second.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM booking")
    first.execute("INSERT INTO booking VALUES (1, '[1,5)')")
    assert outcome(second, f"INSERT INTO booking VALUES (1, '[4,9)') {clause}") == expected


@pytest.mark.sample(3)
@pytest.mark.parametrize("timing", ["", "DEFERRABLE", "DEFERRABLE INITIALLY DEFERRED"])
def test_racing_writers_leave_no_overlap(clients: Connections, timing: str) -> None:
    seed = random.randrange(1 << 32)
    print("seed", seed)
    create(clients[0], timing)

    def write(number: int) -> list[object]:
        source, connection = random.Random(seed + number), clients[number]
        connection.execute(f"SET default_transaction_isolation = '{LEVELS[number]}'")
        found = []
        for step in range(40):
            start = 10 * step + source.randrange(8)
            during = f"int4range({start}, {start + 9})"
            moving = f"UPDATE booking SET during = {during} WHERE during @> {start - 10}"
            inserting = f"INSERT INTO booking VALUES (1, {during})"
            found.append(outcome(connection, moving if source.random() < 0.2 else inserting))
        return found

    with ThreadPoolExecutor(3) as pool:
        outcomes = [each for some in pool.map(write, range(3)) for each in some]
    errors = {each for each in outcomes if isinstance(each, str)}
    assert {"23P01"} <= errors <= {"23P01", "40001", "40P01"}
    rows = clients[0].execute("SELECT lower(during), upper(during) FROM booking ORDER BY 1")
    bounds = [bound for row in rows for bound in row]
    assert bounds == sorted(bounds)
    assert len(bounds) == 2 * outcomes.count(INSERTED)


def test_a_first_insert_and_an_update_meet_at_a_tables_home(clients: Connections) -> None:
    clients[0].execute("SET nodedb.distribution = 'home'")
    create(clients[0])
    for room in range(5):  # The hashes of these lead to several groups.
        clients[0].execute(f"INSERT INTO booking VALUES ({room}, '[1,2)')")
        clients[0].execute(f"BEGIN; INSERT INTO booking VALUES ({room}, '[5,6)')")
        longer = f"UPDATE booking SET during = '[1,9)' WHERE room = {room}"
        assert behind(clients, longer, "COMMIT") == "23P01"
