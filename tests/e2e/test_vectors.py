"""The extension vector on real nodes: pgvector's answers, kills, and a cluster."""

from __future__ import annotations

import asyncio
import json
import os
import signal
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from typing import TYPE_CHECKING

import asyncpg
import pgvector.asyncpg
import pgvector.psycopg
import psycopg
import pytest
import sqlalchemy as sa
from pgvector import HalfVector, SparseVector, Vector
from pgvector.sqlalchemy import VECTOR

from tests.e2e.test_columns import is_running, workers_of
from tests.lib.cluster_process import ALL_TO_ONE_GROUP, ClusterProcess, is_balanced, wait_for
from tests.lib.node_process import NodeProcess, running
from tests.unit.nodedb.derived.vectors import recording

if TYPE_CHECKING:
    from pathlib import Path

FILL = """CREATE EXTENSION vector;
CREATE TABLE item (id int PRIMARY KEY, v vector(3));
INSERT INTO item SELECT n, array[sin(n), cos(n * 7), sin(n * 13)] FROM generate_series(1, 1500) n;
CREATE INDEX near ON item USING hnsw (v vector_l2_ops) WITH (m = 8);
ANALYZE item"""
NEAREST = "SELECT id FROM item ORDER BY v <-> '[0.1,0.2,0.3]' LIMIT 10"
BY_SCAN = "SELECT id FROM item ORDER BY (v <-> '[0.1,0.2,0.3]') + 0 LIMIT 10"


def plan_of(connection: psycopg.Connection) -> str:
    return "\n".join(line for (line,) in connection.execute(f"EXPLAIN ANALYZE {NEAREST}"))


def is_linked(connection: psycopg.Connection) -> bool:
    plan = plan_of(connection)
    return "using near" in plan and "Unlinked" not in plan and "Table Scanned" not in plan


def nearest(connection: psycopg.Connection) -> list[tuple[int]]:
    """Return them by the index, which at this breadth misses none of its snapshot's."""
    with connection.transaction():
        connection.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
        connection.execute("SET LOCAL hnsw.ef_search = 1000")
        expected = connection.execute(BY_SCAN).fetchall()
        assert connection.execute(NEAREST).fetchall() == expected
    return expected


def test_answers_are_those_of_pgvector(store: Path) -> None:
    expected = map(json.loads, recording.RECORDED.read_text().splitlines())
    with running(store) as node:
        found = recording.answers(node.connect())
    pairs = zip(recording.STATEMENTS, found, expected, strict=True)
    assert [(text, ours, theirs) for text, ours, theirs in pairs if ours != theirs] == []


def test_an_index_outlives_its_process_and_its_node(store: Path) -> None:
    with running(store) as node:
        connection = node.connect()
        connection.execute(FILL)
        wait_for(lambda: is_linked(connection), 60, "the graph")
        expected = nearest(connection)
        (worker,) = workers_of(node)
        os.kill(worker, signal.SIGKILL)
        assert nearest(connection) == expected
        connection.execute("INSERT INTO item VALUES (0, '[0.1,0.2,0.3]')")
        assert nearest(connection) == [(0,), *expected[:-1]]
        (worker,) = filter(is_running, workers_of(node))
        node.kill()
        wait_for(lambda: not is_running(worker), 10, "the worker's end")
    with running(store) as node:
        connection = node.connect()
        assert nearest(connection) == [(0,), *expected[:-1]]
        assert "Table Scanned" not in plan_of(connection)


@pytest.mark.timeout(300)
@pytest.mark.parametrize("distribution", ["hash", pytest.param("home", marks=pytest.mark.slow)])
def test_searches_hold_while_rows_change_and_vshards_move(
    tmp_path: Path, distribution: str
) -> None:
    flags = "--replication-factor", "1", "--set", "autovacuum=off"
    flags += "--set", f"nodedb.distribution={distribution}"
    with closing(ClusterProcess(tmp_path, 2, *flags)) as cluster:
        cluster.start()
        wait_for(lambda: is_balanced(cluster.nodes, 1), 60, "a group on each node")
        reader, writer = (node.connect() for node in cluster.nodes)
        other = cluster.nodes[1].connect()
        writer.execute(FILL)
        wait_for(lambda: is_linked(reader), 60, "the graph")
        writer.execute("INSERT INTO item VALUES (0, '[0.1,0.2,0.3]')")
        with reader.transaction(force_rollback=True):
            reader.execute("INSERT INTO item VALUES (-1, '[0.1,0.2,0.301]')")
            assert reader.execute(NEAREST).fetchall()[:2] == [(0,), (-1,)]
        other.execute("ALTER CLUSTER SET rebalance_interval = 0")
        last, group = other.execute(ALL_TO_ONE_GROUP).fetchall()[0]
        owners = "SELECT count(DISTINCT group_id) FROM [SHOW RANGES]"
        is_over = False

        def write() -> int:
            count = 0
            while not is_over:
                with suppress(psycopg.errors.SerializationFailure):
                    vector = f"array[sin({count}) / 2, 0.2, 0.3 + {count} / 1e5]"
                    writer.execute(f"UPDATE item SET v = {vector} WHERE id = {count % 40}")
                    count += 1
            return count

        def has_moved() -> bool:
            with suppress(psycopg.errors.SerializationFailure):
                nearest(reader)
            return other.execute(owners).fetchall() == [(1,)]

        with ThreadPoolExecutor(1) as pool:
            writing = pool.submit(write)
            try:
                for _ in range(10):
                    nearest(reader)
                other.execute(f"ALTER CLUSTER MOVE VSHARDS 0-{last} TO GROUP {group}")
                wait_for(has_moved, 90, "the move")
            finally:
                is_over = True
            assert writing.result() > 0
        nearest(reader)
        assert "Table Scanned" not in plan_of(reader)


def test_the_clients_of_pgvector(node: NodeProcess) -> None:
    connection = node.connect()
    connection.execute("CREATE EXTENSION vector")
    values = Vector([1.5, -2]), HalfVector([0.25, 3]), SparseVector({4: 1.5}, 9)
    echo = "SELECT {0}::vector, {1}::halfvec, {2}::sparsevec"
    pgvector.psycopg.register_vector(connection)
    for place, is_binary in (("%t", False), ("%b", True)):
        rows = connection.execute(echo.format(*[place] * 3), values, binary=is_binary).fetchall()
        assert rows == [values]

    async def by_asyncpg() -> tuple[object, ...]:
        other = await asyncpg.connect(host=node.host, port=node.port, user="nodedb")
        await pgvector.asyncpg.register_vector(other)
        row = await other.fetchrow(echo.format("$1", "$2", "$3"), *values)
        await other.close()
        return tuple(row)

    assert asyncio.run(by_asyncpg()) == values
    engine = sa.create_engine("postgresql+psycopg://", creator=lambda: psycopg.connect(node.dsn()))
    item = sa.Table("item", sa.MetaData(), sa.Column("id", sa.Integer), sa.Column("v", VECTOR(2)))
    how = {"using": "hnsw", "with": {"m": "4"}, "ops": {"v": "vector_cosine_ops"}}
    how = {f"postgresql_{name}": value for name, value in how.items()}
    sa.Index("near", item.c.v, **how)
    with engine.begin() as session:
        item.metadata.create_all(session)
        session.execute(item.insert(), [{"id": n, "v": [1, n]} for n in range(5)])
        nearest_two = sa.select(item.c.id).order_by(item.c.v.cosine_distance([1, 3.1])).limit(2)
        assert session.scalars(nearest_two).all() == [3, 4]
        inspector = sa.inspect(session)
        assert inspector.get_columns("item")[1]["type"].dim == 2
        assert how.items() <= inspector.get_indexes("item")[0]["dialect_options"].items()
    engine.dispose()
