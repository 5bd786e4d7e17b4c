"""Temporal keys among concurrent writers, on one node and with rows on three."""

from __future__ import annotations

import random
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import pytest

from tests.cluster import test_exclusion
from tests.cluster.test_exclusion import INSERTED, LEVELS, behind
from tests.cluster.test_remote_rows import outcome

if TYPE_CHECKING:
    import psycopg

    from tests.cluster.test_exclusion import Connections

alone, cluster, clients = test_exclusion.alone, test_exclusion.cluster, test_exclusion.clients
pytestmark = pytest.mark.parametrize(
    ("clients", "tables"),
    [
        ("alone", "home"),
        ("cluster", "hash"),
        pytest.param("alone", "hash", marks=pytest.mark.slow),
        pytest.param("cluster", "home", marks=pytest.mark.slow),
    ],
    indirect=True,
)
SCHEMA = """
CREATE TABLE rate (room int, t int4range, price int, PRIMARY KEY (room, t WITHOUT OVERLAPS))
    WITH (distribution = '{0}');
CREATE TABLE stay (room int, t int4range, FOREIGN KEY (room, PERIOD t) REFERENCES rate)
    WITH (distribution = '{0}');
INSERT INTO rate VALUES (1, '[0,10)'), (1, '[10,20)')
"""
STAY = "INSERT INTO stay VALUES (1, '[5,15)')"
SHORTEN = "UPDATE rate SET t = '[10,12)' WHERE t @> 10"
FILL = "INSERT INTO rate VALUES (1, '[12,30)')"
DELETE = "DELETE FROM rate WHERE t @> 10"
FAULTS = """
SELECT room, t FROM stay s
WHERE (t <@ (SELECT range_agg(t) FROM rate WHERE room = s.room)) IS NOT TRUE
UNION ALL
SELECT room, t FROM rate r WHERE (SELECT count(*) FROM rate WHERE room = r.room AND t && r.t) > 1
"""


@pytest.fixture(autouse=True)
def tables(request: pytest.FixtureRequest, clients: Connections) -> None:
    clients[0].execute(SCHEMA.format(request.param))


@pytest.mark.parametrize(
    ("first", "second", "ending", "expected"),
    [
        (STAY, SHORTEN, "COMMIT", "23503"),
        (STAY, DELETE, "COMMIT", "23503"),
        (STAY, SHORTEN, "ROLLBACK", ("UPDATE 1", None)),
        (SHORTEN, STAY, "COMMIT", "23503"),
        (DELETE, STAY, "COMMIT", "23503"),
        (DELETE, STAY, "ROLLBACK", INSERTED),
        (f"{SHORTEN}; {FILL}", STAY, "COMMIT", INSERTED),
        (f"{SHORTEN}; {FILL}", FILL, "COMMIT", "23P01"),
        (DELETE, FILL, "COMMIT", INSERTED),
    ],
)
def test_the_second_writer_waits_for_the_first(
    clients: Connections, first: str, second: str, ending: str, expected: object
) -> None:
    clients[0].execute(f"BEGIN; {first}")
    assert behind(clients, second, ending) == expected


def test_a_child_leaves_its_parents_other_columns_free(clients: Connections) -> None:
    clients[0].execute(f"BEGIN; {STAY}")
    clients[1].execute("SET lock_timeout = '10s'")
    assert outcome(clients[1], "UPDATE rate SET price = 1") == ("UPDATE 2", None)


@pytest.mark.parametrize(
    ("unseen", "own", "error"), [(STAY, DELETE, "23503"), (SHORTEN, STAY, "40001")]
)
def test_an_old_snapshot_hides_no_violation(
    clients: Connections, unseen: str, own: str, error: str
) -> None:
    clients[0].execute("BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE rate")
    clients[1].execute(unseen)
    assert outcome(clients[0], own) == error


def test_random_writers_leave_no_gap_and_no_overlap(clients: Connections) -> None:
    def write(connection: psycopg.Connection, level: str) -> Counter[object]:
        chance, seen = random.Random(level), Counter[object]()
        connection.execute(f"SET default_transaction_isolation = '{level}'")
        connection.execute("SET deadlock_timeout = '20ms'")
        for _ in range(100):
            at = chance.randrange(20)
            statements = (
                f"INSERT INTO rate VALUES (1, '[{at},{at + 3})')",
                f"INSERT INTO stay VALUES (1, '[{at},{at + 2})')",
                f"UPDATE rate SET t = '[{at},{at + 4})' WHERE t @> {at}",
                f"DELETE FROM rate WHERE t @> {at}",
                f"DELETE FROM stay WHERE t && '[{at},{at + 4})'",
            )
            seen[outcome(connection, chance.choice(statements))] += 1
            assert outcome(connection, FAULTS) in (("SELECT 0", []), "40001")
        return seen

    with ThreadPoolExecutor(len(clients)) as pool:
        seen = sum(pool.map(write, clients, LEVELS), Counter[object]())
    assert seen[INSERTED]
    errors = {each for each in seen if isinstance(each, str)}
    assert errors - {"40001", "40P01"} == {"23503", "23P01"}
