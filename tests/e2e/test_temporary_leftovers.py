"""Temporary objects of sessions that were lost with their process are dropped, and no others."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import psycopg
import pytest

from tests.lib.cluster_process import running_cluster, wait_for
from tests.lib.node_process import NodeProcess, running

SECONDS = 30


def await_only(connection: psycopg.Connection, *names: str) -> None:
    text = "SELECT relname FROM pg_class WHERE relpersistence = 't' ORDER BY 1"
    wanted = [(name,) for name in names]
    wait_for(lambda: connection.execute(text).fetchall() == wanted, SECONDS, f"only {names}")


@contextmanager
def two_of_three(folder: Path) -> Iterator[list[NodeProcess]]:
    with running_cluster(folder, 3, "--num-groups", "3") as cluster:
        wait_for(cluster.is_whole, SECONDS, "voters on all nodes")
        yield cluster.nodes[1:]
        assert "Traceback" not in cluster.logs()


@pytest.mark.parametrize("is_member", [False, True], ids=["by itself", "one data group"])
def test_a_node_drops_them_after_a_crash(tmp_path: Path, *, is_member: bool) -> None:
    start = running_cluster(tmp_path, 1, "--num-groups", "1") if is_member else running(tmp_path)
    with start as started:
        node = started.nodes[0] if is_member else started
        node.connect().execute(
            "CREATE TABLE base (id int); CREATE TEMP VIEW lost AS TABLE base;"
            "CREATE ROLE maker; SET ROLE maker; CREATE TEMP TABLE scratch AS SELECT 1"
        )
        node.kill()
        connection = node.start().connect()
        connection.execute("CREATE TEMP TABLE living AS SELECT 2")
        await_only(connection, "living")
        connection.execute("DROP TABLE base; DROP ROLE maker")
        assert connection.execute("TABLE living").fetchall() == [(2,)]
        assert "Traceback" not in node.log()


def test_also_in_a_database_that_takes_no_connections(tmp_path: Path) -> None:
    with two_of_three(tmp_path) as (staying, lost):
        admin = staying.connect()
        lost.connect().execute("CREATE DATABASE closed")
        lost.connect(dbname="closed").execute("CREATE TEMP TABLE earlier (id int)")
        lost.connect().execute("CREATE TEMP TABLE later (id int)")
        await_only(admin, "later")
        inside = staying.connect(dbname="closed")
        await_only(inside, "earlier")
        admin.execute("ALTER DATABASE closed ALLOW_CONNECTIONS false")
        lost.kill()
        admin.execute("CREATE TABLE awaits_the_lost (id int)")
        await_only(admin)
        await_only(inside)


def test_one_that_is_locked_holds_up_no_other(tmp_path: Path) -> None:
    with two_of_three(tmp_path) as (staying, lost):
        first, admin, holder = lost.connect(), staying.connect(), staying.connect()
        first.execute("CREATE TEMP TABLE earlier (id int)")
        lost.connect().execute("CREATE TEMP TABLE later (id int)")
        await_only(admin, "earlier", "later")
        holder.execute(f"BEGIN; LOCK pg_temp_{first.info.backend_pid}.earlier IN SHARE MODE")
        lost.kill()
        admin.execute("CREATE TABLE awaits_the_lost (id int)")
        await_only(admin, "earlier")
        holder.execute("ROLLBACK")
        await_only(admin)
