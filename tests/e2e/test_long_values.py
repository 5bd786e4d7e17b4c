"""Long values on a node and in a cluster: through a kill, a move, a backup, and as parameters."""

from __future__ import annotations

import hashlib
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Any

import psycopg
import pytest

from sql.functions.texts.long_text import AT_ONCE_LENGTH
from tests.e2e.test_backup import back_up, restore
from tests.lib.cluster_process import ClusterProcess, query, running_cluster, wait_for
from tests.lib.long_values_script import SCRIPT
from tests.lib.node_process import NodeProcess, running

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

STATE = "SELECT *, (SELECT string_agg(md5(v), '' ORDER BY n) FROM heap) FROM seen"


def answers(node: NodeProcess) -> list[Any]:
    found: list[Any] = []
    with node.connect() as connection:
        for statement in SCRIPT:
            try:
                cursor = connection.execute(statement)
                found.append((statement, cursor.description and cursor.fetchall()))
            except psycopg.Error as error:
                found.append((statement, error.sqlstate, error.diag.message_detail))
    return found


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    with running_cluster(tmp_path_factory.mktemp("long"), 3, "--num-groups", "3") as cluster:
        query(cluster.nodes[0], "ALTER CLUSTER SET rebalance_interval = 0")
        yield cluster


def test_a_cluster_answers_as_one_node_and_both_keep_the_values(
    cluster: ClusterProcess, tmp_path: Path
) -> None:
    alone = NodeProcess(tmp_path / "alone").start()
    try:
        assert answers(cluster.nodes[2]) == answers(alone)
        state = query(alone, STATE)
        alone.kill()
        assert query(alone.start(), STATE) == state
    finally:
        alone.kill()
    query(cluster.nodes[0], "ALTER CLUSTER MOVE VSHARDS 0-1023 TO GROUP 2")
    moving = "SELECT * FROM [SHOW MIGRATIONS]"
    wait_for(lambda: not query(cluster.nodes[0], moving), 120, "end of the move")
    assert [query(node, STATE) for node in cluster.nodes] == [state] * 3
    back_up(cluster.nodes[1], tmp_path / "backup")
    with running(tmp_path / "restored") as restored:
        restore(restored, tmp_path / "backup")
        assert query(restored, STATE) == state


def test_writers_on_all_nodes_lose_nothing_of_one_row(cluster: ClusterProcess) -> None:
    query(cluster.nodes[0], "CREATE TABLE hot (id int PRIMARY KEY, n int, v text)")
    query(cluster.nodes[0], "INSERT INTO hot SELECT 1, 0, repeat('a', 300000)")

    def write(node: NodeProcess) -> None:
        with node.connect() as connection:
            for _ in range(8):
                connection.execute("UPDATE hot SET n = n + 1 WHERE id = 1")
                connection.execute("UPDATE hot SET v = v || 'b' WHERE id = 1")
                assert connection.execute("SELECT left(v, 1) FROM hot").fetchall() == [("a",)]

    with ThreadPoolExecutor() as pool:
        list(pool.map(write, cluster.nodes))
    assert query(cluster.nodes[1], "SELECT n, v FROM hot") == [(24, "a" * 300000 + "b" * 24)]


@pytest.mark.parametrize("placeholder", ["%t", "%b"])
@pytest.mark.parametrize("last", ["a", "€", b"\0"])
def test_a_long_parameter_arrives_whole_between_short_ones(
    connection: psycopg.Connection, placeholder: str, last: Any
) -> None:
    value = ("x" if isinstance(last, str) else b"x") * AT_ONCE_LENGTH + last
    digest = hashlib.md5(value.encode() if isinstance(last, str) else value).hexdigest()
    text = f"SELECT %s::int, md5({placeholder}), %s::text, %s::text"
    assert connection.execute(text, [7, value, "", None]).fetchall() == [(7, digest, "", None)]


def test_a_long_parameter_that_is_no_text_is_refused(connection: psycopg.Connection) -> None:
    value = b"x" * AT_ONCE_LENGTH + b"\xe2\x82x"
    result = connection.pgconn.exec_params(b"SELECT $1::int, $2::text", [b"1", value])
    assert result.error_field(ord("C")) == b"22021"
    assert result.error_field(ord("M")).endswith(b"0xe2 0x82 0x78")
    assert result.error_field(ord("W")) == b"unnamed portal parameter $2"
    assert connection.execute("SELECT 1").fetchall() == [(1,)]
