"""Who waits for a transaction that changes many keys follows its row, or gets 40001."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import TYPE_CHECKING, Any

import pytest
from psycopg import errors

from nodedb.txn.buffer.moves import TRANSACTION_MOVES_MAX
from tests.lib.cluster_process import wait_for

if TYPE_CHECKING:
    from collections.abc import Iterator

    from psycopg import Connection

    from tests.lib.node_process import SqlServer

SECONDS_MAX = 60.0
FOLLOWED = 5000
TOO_MANY = TRANSACTION_MOVES_MAX + 10
STATEMENTS = (
    "UPDATE moved SET v = 1 WHERE was = {}",
    "DELETE FROM moved WHERE was = {}",
    "SELECT * FROM moved WHERE was = {} FOR UPDATE",
    "MERGE INTO moved USING (SELECT {} AS n) s ON was = n WHEN MATCHED THEN UPDATE SET v = 1",
)


@pytest.fixture
def mover(node: SqlServer) -> Iterator[Connection[Any]]:
    with node.connect() as connection:
        connection.autocommit = True
        yield connection
        connection.execute("ROLLBACK")
        connection.execute("DROP TABLE IF EXISTS moved, other")


def fill(mover: Connection[Any], count: int, *, is_partitioned: bool = False) -> None:
    clause = "PARTITION BY RANGE (id)" if is_partitioned else ""
    mover.execute(f"CREATE TABLE moved (id int PRIMARY KEY, was int, v int) {clause}")
    if is_partitioned:
        mover.execute("CREATE TABLE moved_low PARTITION OF moved FOR VALUES FROM (0) TO (100000)")
        mover.execute("CREATE TABLE moved_high PARTITION OF moved DEFAULT")
    mover.execute(f"INSERT INTO moved SELECT n, n, 0 FROM generate_series(1, {count}) n")


def outcomes(node: SqlServer, mover: Connection[Any], texts: list[str]) -> list[int | str]:
    """Have statements wait for the mover's open block; returns their counts, or SQLSTATEs."""

    def run(connection: Connection[Any], text: str) -> int | str:
        try:
            with connection.transaction():
                return connection.execute(text.encode()).rowcount
        except errors.SerializationFailure:
            return "40001"

    def are_waiting() -> bool:
        waiting = mover.execute("SELECT DISTINCT pid FROM pg_locks WHERE NOT granted").fetchall()
        return len(waiting) == len(texts)

    with ExitStack() as stack, ThreadPoolExecutor(len(texts)) as pool:
        running = [pool.submit(run, stack.enter_context(node.connect()), each) for each in texts]
        try:
            wait_for(are_waiting, SECONDS_MAX, "all statements to wait")
        finally:
            mover.execute("COMMIT")
        return [each.result(SECONDS_MAX) for each in running]


def on_last_rows(count: int) -> list[str]:
    return [text.format(count - number) for number, text in enumerate(STATEMENTS)]


def test_thousands_of_rows_are_followed(node: SqlServer, mover: Connection[Any]) -> None:
    fill(mover, FOLLOWED)
    mover.execute("BEGIN; UPDATE moved SET id = id + 100000")
    assert outcomes(node, mover, on_last_rows(FOLLOWED)) == [1] * len(STATEMENTS)
    changed = mover.execute("SELECT id - 100000 FROM moved WHERE v = 1 ORDER BY 1").fetchall()
    assert changed == [(FOLLOWED - 3,), (FOLLOWED,)]


@pytest.mark.parametrize("is_partitioned", [pytest.param(False, marks=pytest.mark.slow), True])
def test_a_row_that_is_lost_track_of_fails_the_statement(
    node: SqlServer, mover: Connection[Any], *, is_partitioned: bool
) -> None:
    fill(mover, TOO_MANY, is_partitioned=is_partitioned)
    mover.execute("CREATE TABLE other AS SELECT 0 AS v")
    mover.execute("BEGIN; UPDATE moved SET id = id + 100000; UPDATE other SET v = v + 1")
    found = outcomes(node, mover, [*on_last_rows(TOO_MANY), "UPDATE other SET v = v + 1"])
    assert found == [*["40001"] * len(STATEMENTS), 1]


def test_a_cursor_does_not_miss_its_row_in_silence(node: SqlServer, mover: Connection[Any]) -> None:
    fill(mover, TOO_MANY)
    declare = f"BEGIN; DECLARE c CURSOR FOR SELECT * FROM moved WHERE id = {TOO_MANY}; FETCH c"
    with node.connect() as other:
        other.autocommit = True
        for connection in (mover, other):
            connection.execute(declare.encode())
        mover.execute("UPDATE moved SET id = id + 100000; SAVEPOINT s")
        with pytest.raises(errors.ProgramLimitExceeded):
            mover.execute("UPDATE moved SET v = 1 WHERE CURRENT OF c")
        mover.execute("ROLLBACK TO s; COMMIT")
        with pytest.raises(errors.SerializationFailure):
            other.execute("UPDATE moved SET v = 1 WHERE CURRENT OF c")
