"""Features whose own files test them on one node, at each node of a cluster with hashed tables.

They are together here because a cluster takes longer to start than most of them take to run.
With one data group, the tables are at home and two nodes forward their statements.
"""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg
import pytest
from psycopg import errors

from tests.e2e import test_triggers as triggers
from tests.e2e import test_user_types as user_types
from tests.e2e.conftest import empty_schemas
from tests.e2e.test_backup import back_up, restore
from tests.e2e.test_cumulative_statistics import COUNTS, TABLE, of_database, work
from tests.e2e.test_file_fdw import SETUP, foreign, write_sales
from tests.e2e.test_large_objects import LISTING, OWNED, one, use_as_a_file
from tests.e2e.test_partition_keys import contend
from tests.e2e.test_postgres_fdw import join_and_update, link
from tests.e2e.test_subscribers import follow, other, postgresql
from tests.e2e.test_system_columns import count_optimistically
from tests.e2e.test_templates import fill, use
from tests.lib.cluster_process import ClusterProcess, query, running_cluster
from tests.lib.node_process import running
from tests.lib.subscribers import replication_cursor

__all__ = ["other", "postgresql"]


@pytest.fixture(scope="module", params=["3", pytest.param("1", marks=pytest.mark.slow)])
def started(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[ClusterProcess]:
    folder = tmp_path_factory.mktemp("hashed")
    with running_cluster(folder, 3, "--num-groups", request.param) as cluster:
        yield cluster


@pytest.fixture
def cluster(started: ClusterProcess) -> Iterator[ClusterProcess]:
    empty_schemas(started.nodes[0])
    yield started
    for node in started.nodes:
        node.close_connections()


def test_every_node_shows_the_sums_of_statistics(cluster: ClusterProcess) -> None:
    query(cluster.nodes[0], f"{TABLE}; CREATE EXTENSION pg_stat_statements")
    query(cluster.nodes[0], "SELECT pg_stat_reset(), pg_stat_statements_reset()")
    for number, node in enumerate(cluster.nodes):
        with node.connect() as connection:
            work(connection, 100 * number)
    calls = "SELECT calls FROM pg_stat_statements WHERE query ~ '^(INSERT|UPDATE|DELETE|SELECT v)'"
    for node in cluster.nodes:
        assert query(node, COUNTS) == [(69, 60, 30, 18, 12, 18)]
        assert of_database(node.connect(), "tup_inserted, tup_fetched") == (30, 60)
        assert sorted(query(node, calls)) == [(12,), (18,), (30,), (39,)]
        assert query(node, "SELECT pg_relation_size('t')") == [(8192,)]
    query(cluster.nodes[1], "SELECT pg_stat_reset(), pg_stat_statements_reset()")
    for node in cluster.nodes:
        assert query(node, COUNTS) == [(0, 0, 0, 0, 0, 18)]
        assert query(node, calls) == []
    for node in cluster.nodes:
        with node.connect() as connection:
            connection.execute("UPDATE t SET v = 'simple'")
            connection.execute("SELECT 'here' AS next")
    calls = "SELECT query, calls FROM pg_stat_statements WHERE query ~ '^UPDATE|next$'"
    assert sorted(query(cluster.nodes[2], calls)) == [
        ("SELECT $1 AS next", 3),
        ("UPDATE t SET v = $1", 3),
    ]


def test_large_objects_and_their_backup(cluster: ClusterProcess, tmp_path: Path) -> None:
    """With one group two nodes forward, amid a block that has read pg_proc. Roles get other ids."""
    with ThreadPoolExecutor() as pool:
        made = list(pool.map(use_as_a_file, cluster.nodes))
    for node, (oid, data) in zip(reversed(cluster.nodes), made, strict=True):
        assert query(node, f"SELECT lo_get({oid})") == [(data,)]
    query(cluster.nodes[1], OWNED)
    query(cluster.nodes[2], f"SELECT lo_unlink({made[0][0]})")
    listing = query(cluster.nodes[0], LISTING)
    assert len(listing) == 5
    back_up(cluster.nodes[0], tmp_path / "backup")
    with running(tmp_path / "single") as single:
        query(single, "CREATE ROLE before")
        restore(single, tmp_path / "backup", "--database", "nodedb=copy")
        single.kill()
        with single.start().connect(dbname="copy") as connection:
            assert connection.execute(LISTING).fetchall() == listing
            assert one(connection, "SELECT lo_create(0)") > listing[-1][0]


def test_every_node_reads_a_file(cluster: ClusterProcess, tmp_path: Path) -> None:
    write_sales(tmp_path / "sales.parquet")
    query(cluster.nodes[0], f"{SETUP}; {foreign('sales', 'id int', tmp_path / 'sales.parquet')}")
    query(cluster.nodes[1], "CREATE TABLE kept AS SELECT * FROM sales WHERE id < 10")
    for node in cluster.nodes:
        assert query(node, "SELECT sum(id) FROM sales JOIN kept USING (id)") == [(45,)]


def test_every_node_reads_and_writes_a_remote_table(
    cluster: ClusterProcess, other: psycopg.Connection
) -> None:
    for node in cluster.nodes:
        with node.connect() as local:
            link(local, other)
            join_and_update(local, other)


@pytest.mark.timeout(600)
@pytest.mark.parametrize("rounds", [25, pytest.param(150, marks=pytest.mark.slow)])
def test_no_row_of_a_partition_loses_its_parent(cluster: ClusterProcess, rounds: int) -> None:
    contend([node.dsn() for node in cluster.nodes], rounds)


def test_no_update_by_xmin_is_lost(cluster: ClusterProcess) -> None:
    count_optimistically(cluster.nodes)
    query(cluster.nodes[0], "INSERT INTO counter SELECT generate_series(2, 3000)")
    everything = "SELECT id, xmin::text, ctid::text FROM counter ORDER BY id"
    first, *others = [query(node, everything) for node in cluster.nodes]
    assert others == [first, first]


def test_a_template_is_copied_when_no_node_uses_it(cluster: ClusterProcess) -> None:
    first, second, third = cluster.nodes
    fill(first, "model")
    inside = first.connect(dbname="model")
    with pytest.raises(errors.ObjectInUse, match=r'source database "model" is being accessed'):
        query(second, "CREATE DATABASE copy TEMPLATE model")
    inside.close()
    query(second, "CREATE DATABASE copy TEMPLATE model")
    inside = first.connect(dbname="model")
    inside.execute("SELECT count(*) FROM log")
    query(third, "DROP DATABASE model WITH (FORCE)")
    with pytest.raises(psycopg.OperationalError):
        inside.execute("SELECT 1")
    use(third, "copy")


def test_triggers_and_rules_at_a_follower(cluster: ClusterProcess) -> None:
    leader = cluster.leader(0)
    with leader.connect() as connection:
        connection.execute(triggers.SCHEMA + triggers.MORE)
    triggers.write_and_check(next(node for node in cluster.nodes if node is not leader))


def test_every_node_follows_the_changes_of_types(cluster: ClusterProcess) -> None:
    cluster.nodes[0].connect().execute(user_types.SCHEMA)
    for number, node in enumerate(cluster.nodes, 2):
        node.connect().execute(f"ALTER TYPE item ADD ATTRIBUTE a{number} price")
        node.connect().execute(f"INSERT INTO orders (id, first.a{number}) VALUES ({number}, 1)")
    for node in cluster.nodes:
        found = query(node, "SELECT first FROM orders WHERE id > 1 ORDER BY first")
        assert found == [("(,,1.00,,)",), ("(,,,1.00,)",), ("(,,,,1.00)",)]
        with pytest.raises(errors.CheckViolation):
            query(node, "UPDATE orders SET first.count = 0")


def test_postgresql_follows_a_cluster_at_a_node_that_does_not_lead(
    cluster: ClusterProcess, other: psycopg.Connection
) -> None:
    leader = cluster.leader()
    follower = next(each for each in cluster.running() if each is not leader)
    follow(follower, other, "WITH (binary, streaming)")
    with replication_cursor(follower.dsn()) as cursor:
        cursor.execute("CREATE_REPLICATION_SLOT s TEMPORARY LOGICAL pgoutput")
        _, _, snapshot, _ = cursor.fetchone()
        for node in cluster.running():
            connection = node.connect()
            connection.execute("INSERT INTO late SELECT max(a) + 1 FROM late")
            connection.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
            connection.execute(f"SET TRANSACTION SNAPSHOT '{snapshot}'")
            assert connection.execute("SELECT max(a) FROM late").fetchone() == (2,)
            connection.execute("COMMIT")
            states = connection.execute(
                "SELECT state FROM pg_stat_replication"
                " JOIN pg_replication_slots ON pid = active_pid"
            )
            assert states.fetchall() == [("startup",)]
