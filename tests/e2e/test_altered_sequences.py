"""A statement that has waited for ALTER SEQUENCE goes on with the sequence as it is then."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.lib.cluster_process import READY_SECONDS, wait_for
from tests.lib.node_process import SqlServer

FOUR = "FROM generate_series(1, 4)"


@pytest.mark.parametrize(
    ("change", "waiting", "drawn", "following"),
    [
        ("AS bigint", f"SELECT array_agg(nextval('s')) {FOUR}", [2, 3, 4, 5], 6),
        ("INCREMENT 10", f"SELECT array_agg(nextval('s')) {FOUR}", [11, 21, 31, 41], 51),
        (
            "RESTART 70",
            "SELECT ARRAY[nextval('s'), setval('s', 80), nextval('s')]",
            [70, 80, 81],
            82,
        ),
        ("AS bigint", "SELECT ARRAY[nextval('s'), pg_sequence_last_value('s')]", [2, 2], 3),
        (
            "AS bigint",
            f"WITH made AS (INSERT INTO t SELECT {FOUR} RETURNING id) SELECT array_agg(id) FROM made",
            [2, 3, 4, 5],
            6,
        ),
    ],
)
def test_no_value_is_given_twice(
    node: SqlServer, change: str, waiting: str, drawn: list[int], following: int
) -> None:
    altering, drawing = node.connect(), node.connect()
    altering.execute("CREATE SEQUENCE s AS int; CREATE TABLE t (id bigint DEFAULT nextval('s'))")
    drawing.execute("SELECT nextval('s')")
    watcher, is_waiting = node.connect(), "SELECT FROM pg_locks WHERE NOT granted"
    with ThreadPoolExecutor(1) as pool:
        with altering.transaction():
            altering.execute(f"ALTER SEQUENCE s {change}")
            answer = pool.submit(drawing.execute, waiting)
            wait_for(lambda: watcher.execute(is_waiting).rowcount, READY_SECONDS, "a waiter")
        assert answer.result().fetchone() == (drawn,)
    assert drawing.execute("SELECT nextval('s')").fetchone() == (following,)
