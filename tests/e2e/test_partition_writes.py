"""Writes through a partitioned table beside other sessions, and by the fast path for one row."""

from __future__ import annotations

import random
from typing import TYPE_CHECKING, Any, Final

import psycopg
import pytest

from tests.lib.actors import Stage, play
from tests.lib.cluster_process import running_cluster, wait_for
from tests.lib.node_process import NodeProcess, running

if TYPE_CHECKING:
    from collections.abc import Iterator

pytestmark = pytest.mark.timeout(180)

TABLES: Final = """
DROP TABLE IF EXISTS item, plain;
CREATE TABLE plain (id int, shelf int CHECK (shelf < 30), n int NOT NULL, PRIMARY KEY (id, shelf));
CREATE TABLE item (id int, shelf int, n int NOT NULL, PRIMARY KEY (id, shelf))
    PARTITION BY RANGE (shelf);
CREATE TABLE low PARTITION OF item FOR VALUES FROM (0) TO (10);
CREATE TABLE middle (n int NOT NULL, shelf int NOT NULL, id int NOT NULL);
ALTER TABLE item ATTACH PARTITION middle FOR VALUES FROM (10) TO (20);
CREATE TABLE high PARTITION OF item FOR VALUES FROM (20) TO (30) PARTITION BY HASH (id);
CREATE TABLE even PARTITION OF high FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE odd PARTITION OF high FOR VALUES WITH (MODULUS 2, REMAINDER 1);
"""
WRITES: Final = (
    "INSERT INTO {} VALUES (%(id)s, %(shelf)s, %(n)s) RETURNING *",
    "INSERT INTO {} VALUES (%(id)s, %(shelf)s, 1) ON CONFLICT (id, shelf) DO UPDATE SET n = %(n)s",
    "UPDATE {} SET n = n + %(n)s WHERE id = %(id)s AND shelf = %(shelf)s RETURNING *",
    "UPDATE {} SET shelf = %(to)s WHERE id = %(id)s AND shelf = %(shelf)s RETURNING *",
    "DELETE FROM {} WHERE id = %(id)s AND shelf = %(shelf)s AND n > %(n)s RETURNING *",
)


@pytest.fixture(
    scope="module", params=["one group", "groups", pytest.param("nodes", marks=pytest.mark.slow)]
)
def some_node(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[NodeProcess]:
    if request.param == "one group":
        yield request.getfixturevalue("shared_node")
    elif request.param == "groups":
        with running(tmp_path_factory.mktemp("groups") / "store", "--num-groups", "3") as node:
            yield node
    else:
        with running_cluster(tmp_path_factory.mktemp("nodes"), 3, "--num-groups", "3") as cluster:
            wait_for(lambda: cluster.logs().count("(epoch ") >= 3, 60, "three epochs")
            yield cluster.nodes[1]


@pytest.fixture
def session(some_node: NodeProcess) -> Iterator[psycopg.Connection]:
    with some_node.connect() as connection:
        connection.execute(TABLES)
        yield connection
    some_node.close_connections()


def _answer(session: psycopg.Connection, text: str, values: dict[str, Any]) -> object:
    try:
        cursor = session.execute(text, values, prepare=True)
    except psycopg.IntegrityError:
        return "refused"
    return cursor.statusmessage, cursor.fetchall() if cursor.description else None


def test_single_rows_are_written_as_in_a_plain_table(session: psycopg.Connection) -> None:
    seed = random.randrange(1 << 30)
    print("seed", seed)
    chance = random.Random(seed)
    shelves = 1, 2, 11, 21, 31
    for _ in range(300):
        text = chance.choice(WRITES)
        values = {
            "id": chance.randrange(3),
            "shelf": chance.choice(shelves),
            "to": chance.choice(shelves),
            "n": chance.choice((None, 1, 2, 3, 4, 5)),
        }
        is_block, answers = chance.random() < 0.3, []
        for table in ("item", "plain"):
            if is_block:
                session.execute("BEGIN")
            answers.append(_answer(session, text.format(table), values))
            if is_block:
                session.execute("COMMIT")
        assert answers[0] == answers[1], (text, values)
    rows = [session.execute(f"TABLE {each} ORDER BY 1, 2").fetchall() for each in ("item", "plain")]
    assert rows[0] == rows[1]


@pytest.mark.parametrize(
    ("row_count", "waiting"),
    [
        (1, "UPDATE item SET n = n + 1 WHERE id = 1"),
        (1, "DELETE FROM item WHERE id = 1"),
        (1, "SELECT * FROM item WHERE id = 1 FOR UPDATE"),
        (1, "MERGE INTO item USING (VALUES (1)) v (i) ON id = i WHEN MATCHED THEN DELETE"),
        (5000, "UPDATE item SET n = n + 1 WHERE id = 4999"),  # More moves than are remembered.
    ],
)
def test_who_waits_for_a_row_that_moves_is_told(
    some_node: NodeProcess, session: psycopg.Connection, row_count: int, waiting: str
) -> None:
    session.execute(f"INSERT INTO item SELECT n, 1, 0 FROM generate_series(1, {row_count}) n")

    async def script(stage: Stage) -> None:
        mover, waiter = await stage.cast(2)
        await mover.run("UPDATE item SET shelf = 11")
        waiter.start(waiting)
        await stage.until("SELECT count(*) FROM pg_locks WHERE NOT granted", 1)
        await mover.run("COMMIT")
        with pytest.raises(psycopg.errors.SerializationFailure):
            await waiter.end()

    play(some_node, script)


def test_a_move_that_is_taken_back_troubles_nobody(
    some_node: NodeProcess, session: psycopg.Connection
) -> None:
    session.execute("INSERT INTO item VALUES (1, 11, 0)")

    async def script(stage: Stage) -> None:
        mover, waiter = await stage.cast(2)
        await mover.run("UPDATE item SET n = 10, shelf = 12")
        await mover.run("SAVEPOINT s; UPDATE item SET shelf = 1; ROLLBACK TO s")
        waiter.start("UPDATE item SET n = n + 1, shelf = shelf + 10 WHERE id = 1")
        await stage.until("SELECT count(*) FROM pg_locks WHERE NOT granted", 1)
        await mover.run("COMMIT")
        await waiter.end()
        await waiter.run("COMMIT")

    play(some_node, script)
    assert session.execute("SELECT * FROM high").fetchall() == [(1, 22, 11)]


def test_a_write_waits_only_for_partitions_that_it_may_touch(node: NodeProcess) -> None:
    writer, holder = node.connect(), node.connect()
    writer.execute("CREATE TABLE log (day int PRIMARY KEY, n serial) PARTITION BY LIST (day)")
    for day in range(14):
        writer.execute(f"CREATE TABLE log_{day} PARTITION OF log FOR VALUES IN ({day})")
    holder.execute("BEGIN; LOCK log_0")
    writer.execute("SET lock_timeout = 20")
    for text in (
        "INSERT INTO log VALUES (1) ON CONFLICT DO NOTHING",
        "UPDATE log SET n = 0 WHERE day > 0",
        "DO $$ BEGIN UPDATE log SET n = 1 WHERE day = 1; INSERT INTO log VALUES (2, 2); END $$",
        "DELETE FROM log WHERE day IN (2, 3)",
    ):
        writer.execute(text)
    for text in (
        "INSERT INTO log VALUES (0)",
        "INSERT INTO log VALUES (0, 0)",
        "UPDATE log SET day = 0 WHERE day = 1",
        "DELETE FROM log WHERE day < 2",
    ):
        with pytest.raises(psycopg.errors.LockNotAvailable):
            writer.execute(text)
    holder.execute("COMMIT")
    assert writer.execute("TABLE log").fetchall() == [(1, 1)]
