"""Features whose own files test them on one node, at each node of a default cluster.

They are together here because a cluster takes longer to start than any of them takes to run.
"""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from threading import Event

import psycopg
import pytest
from psycopg import errors

from tests.e2e.conftest import empty_schemas
from tests.e2e.test_alter_system import change, shown
from tests.e2e.test_identity import WHO
from tests.e2e.test_materialized_views import make_view, refresh_under_readers
from tests.lib.cluster_process import ClusterProcess, query, running_cluster, wait_for


@pytest.fixture(
    scope="module", params=["default", pytest.param("one group", marks=pytest.mark.slow)]
)
def started(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[ClusterProcess]:
    flags = () if request.param == "default" else ("--num-groups", "1")
    with running_cluster(tmp_path_factory.mktemp("homes"), 3, *flags) as cluster:
        yield cluster


@pytest.fixture
def cluster(started: ClusterProcess) -> Iterator[ClusterProcess]:
    empty_schemas(started.nodes[0])
    yield started
    for node in started.nodes:
        node.close_connections()


@pytest.mark.parametrize("rounds", [1, pytest.param(2, marks=pytest.mark.slow)])
def test_writes_at_other_nodes_cause_no_alarm_of_amcheck(
    cluster: ClusterProcess, rounds: int
) -> None:
    with ThreadPoolExecutor() as pool:
        nodes, ended = cluster.nodes, Event()
        query(nodes[0], "CREATE EXTENSION amcheck")
        for name, place in ("home", ""), ("spread", "WITH (distribution = 'hash')"):
            query(
                nodes[0], f"CREATE TABLE {name} (id int PRIMARY KEY, n int UNIQUE, m int) {place}"
            )
            query(nodes[0], f"CREATE INDEX ON {name} (m)")
            query(nodes[0], f"INSERT INTO {name} SELECT i, i, i FROM generate_series(1, 1500) i")

        def write(name: str) -> None:
            connection = nodes[1].connect()
            while not ended.is_set():
                connection.execute(f"UPDATE {name} SET n = -n, m = -m WHERE id IN (1, 700, 1500)")

        writers = [pool.submit(write, name) for name in ("home", "spread")]
        everything = """SELECT bt_index_check(indexrelid), (SELECT count(*) FROM verify_heapam(indrelid))
            FROM pg_index"""
        try:
            for node in nodes * rounds:
                assert query(node, everything) == [("", 0)] * 6
        finally:
            ended.set()
        for each in writers:
            each.result()


def test_every_node_runs_a_statement_as_the_role_it_started_with(cluster: ClusterProcess) -> None:
    first = cluster.nodes[0]
    for statement in (
        "CREATE ROLE app LOGIN",
        "CREATE ROLE restricted",
        "GRANT restricted TO app",
        "ALTER ROLE app SET role = 'restricted'",
        "CREATE TABLE t (a int)",
        "GRANT USAGE ON SCHEMA public TO PUBLIC",
        "GRANT ALL ON t TO app",
    ):
        query(first, statement)
    for node in cluster.nodes:
        with psycopg.connect(node.dsn(user="app"), autocommit=True) as own:
            assert own.execute(WHO).fetchone() == ("restricted", "app")
            with pytest.raises(errors.InsufficientPrivilege):
                own.execute("INSERT INTO t VALUES (1)")
            own.execute("SET ROLE none")
            own.execute("INSERT INTO t VALUES (1)")
            own.execute("RESET ROLE")
            with pytest.raises(errors.InsufficientPrivilege):
                own.execute("INSERT INTO t VALUES (1)")


@pytest.mark.parametrize("rounds", [2, pytest.param(6, marks=pytest.mark.slow)])
def test_readers_of_a_materialized_view_see_whole_refreshes(
    cluster: ClusterProcess, rounds: int
) -> None:
    with psycopg.connect(cluster.nodes[0].dsn(), autocommit=True) as connection:
        make_view(connection)
    refresh_under_readers(cluster.nodes, rounds)


def test_an_outbox_is_polled_at_nodes_that_do_not_have_its_rows(cluster: ClusterProcess) -> None:
    poll = "SELECT id FROM outbox WHERE tx < pg_snapshot_xmin(pg_current_snapshot()) ORDER BY tx"
    first = cluster.nodes[0]
    query(first, "CREATE TABLE outbox (id int, tx xid8 DEFAULT pg_current_xact_id())")
    query(first, "INSERT INTO outbox VALUES (1)")
    assert [query(each, poll) for each in cluster.nodes] == [[(1,)]] * 3


def test_all_nodes_follow_alter_system(cluster: ClusterProcess) -> None:
    sessions = [node.connect() for node in cluster.nodes]
    for megabytes, session in enumerate(sessions, 11):
        wanted = f"{megabytes}MB"
        change(session, f"SET work_mem = '{wanted}'")
        wait_for(lambda w=wanted: all(shown(each) == w for each in sessions), 30, wanted)
    assert [query(node, "SHOW work_mem") for node in cluster.nodes] == [[("13MB",)]] * 3
