"""DDL, table locks and advisory locks of sessions at different nodes, also when one falls silent."""

from __future__ import annotations

import signal
import time
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Any

import psycopg
import pytest
from psycopg import errors

from tests.cluster.test_writers_and_ddl import Writers
from tests.lib.cluster_process import ClusterProcess, query, running_cluster, wait_for

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lib.node_process import NodeProcess

SECONDS = 30
_THREADS = ThreadPoolExecutor(8)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    with running_cluster(tmp_path_factory.mktemp("book"), 3, "--num-groups", "3") as cluster:
        wait_for(cluster.is_whole, SECONDS, "voters on all nodes")
        yield cluster
        assert "Traceback" not in cluster.logs()


class Client:
    """A session at one node."""

    def __init__(self, node: NodeProcess) -> None:
        self.node, self._connection = node, node.connect()
        self(f"SET statement_timeout = '{SECONDS}s'")

    def __call__(self, text: str) -> Any:
        """Run statements; returns the first value, if there is one."""
        cursor = self._connection.execute(text)
        return (cursor.fetchone() or [None])[0] if cursor.description else None

    def begins(self, text: str) -> Future[Any]:
        return _THREADS.submit(self, text)

    def waits_in(self, text: str) -> Future[Any]:
        """Begin a statement, and return once it waits for a lock."""
        blockers = f"SELECT pg_blocking_pids({self._connection.info.backend_pid})"
        running = self.begins(text)
        wait_for(lambda: running.done() or query(self.node, blockers)[0][0], SECONDS, "a wait")
        assert not running.done(), running.result()
        return running


@pytest.fixture
def clients(cluster: ClusterProcess) -> Iterator[list[Client]]:
    """One at each node, the metadata leader's last."""
    leader = cluster.leader()
    yield [Client(node) for node in sorted(cluster.nodes, key=lambda node: node is leader)]
    for node in cluster.nodes:
        node.close_connections()


@contextmanager
def silent(node: NodeProcess) -> Iterator[None]:
    node.signal(signal.SIGSTOP)
    try:
        yield
    finally:
        node.signal(signal.SIGCONT)


def test_ddl_is_in_force_on_all_nodes_when_it_is_answered(clients: list[Client]) -> None:
    a, b, c = clients
    a("CREATE TABLE made AS SELECT i FROM generate_series(1, 50) i")
    b("ALTER TABLE made ADD id serial PRIMARY KEY")
    assert c("INSERT INTO made VALUES (0) RETURNING id") == 51
    c("CREATE ROLE guest; GRANT SELECT ON made TO guest")
    b("SET ROLE guest")
    assert b("SELECT count(*) FROM made") == 51
    a("REVOKE SELECT ON made FROM guest")
    with pytest.raises(errors.InsufficientPrivilege):
        b("SELECT count(*) FROM made")
    a("TRUNCATE made RESTART IDENTITY")
    assert c("INSERT INTO made VALUES (0) RETURNING id") == 1


def test_all_nodes_make_objects_at_once(clients: list[Client]) -> None:
    clients[0]("CREATE SEQUENCE drawn")

    def make(place: int) -> None:
        for number in range(8):
            clients[place](f"CREATE TABLE own_{place}_{number} AS SELECT nextval('drawn')")
            clients[place](f"CREATE TABLE IF NOT EXISTS own_by_all_{number} (id int)")
        checks = ", ".join(f"CHECK (id > {number})" for number in range(70))
        clients[place](f"CREATE TABLE own_{place}_with_many_ids (id int, {checks})")

    list(_THREADS.map(make, range(3)))
    for client in clients:
        assert client("SELECT count(DISTINCT oid) FROM pg_class WHERE relname ~ '^own_'") == 35
    assert clients[0]("SELECT nextval('drawn')") == 25, "no statement has run twice"


def test_create_waits_for_an_uncommitted_table_of_the_same_name(clients: list[Client]) -> None:
    a, b, _ = clients
    a("BEGIN; CREATE TABLE contested (id int)")
    second = b.waits_in("CREATE TABLE contested (id int)")
    a("COMMIT")
    assert isinstance(second.exception(), errors.DuplicateTable)


def test_a_block_locks_its_own_table_here_and_older_ones_everywhere(clients: list[Client]) -> None:
    a, b, c = clients
    a("CREATE TABLE older (id int PRIMARY KEY)")
    a("BEGIN; CREATE TABLE younger (id int); ALTER TABLE younger ADD n int REFERENCES older")
    a("CREATE INDEX wanted ON younger (n); LOCK TABLE younger IN EXCLUSIVE MODE")
    modes = "SELECT array_agg(mode) FROM pg_locks WHERE relation = 'younger'::regclass"
    assert {"AccessExclusiveLock", "ExclusiveLock", "ShareLock"} <= set(a(modes))
    writing, naming = (
        b.waits_in("INSERT INTO older VALUES (1)"),
        c.waits_in("CREATE TABLE wanted ()"),
    )
    a("COMMIT")
    assert writing.exception() is None
    assert isinstance(naming.exception(), errors.DuplicateTable)


FIRST_USES = {
    "SELECT count(*) FROM {0} WHERE n > 0": 50,
    "WITH i AS (INSERT INTO {0} (n) VALUES (7) ON CONFLICT DO NOTHING RETURNING 1)"
    " SELECT count(*) FROM i": 0,
    "WITH u AS (UPDATE {0} SET n = n RETURNING 1) SELECT count(*) FROM u": 50,
    "SELECT nextval('{0}_id_seq') >= 1000": True,
    "ALTER TABLE {0} ALTER n TYPE numeric": None,
}


@pytest.mark.parametrize("distribution", ["home", "hash"])
def test_the_first_users_of_an_altered_new_table_find_all_of_it(
    clients: list[Client], distribution: str
) -> None:
    """They may see the definition before the commit has ended, and no cached lock stops them."""

    def first_answer(client: Client, text: str) -> Any:
        deadline = time.monotonic() + SECONDS
        while time.monotonic() < deadline:
            with suppress(errors.UndefinedTable):
                return client(text)
        raise AssertionError(f"no table for {text}")

    for number, (use, expected) in enumerate(FIRST_USES.items()):
        name, maker = f"fresh_{distribution}_{number}", clients[number % 3]
        maker(
            f"BEGIN; CREATE TABLE {name} (id serial PRIMARY KEY, n int)"
            f" WITH (distribution = '{distribution}');"
            f"INSERT INTO {name} (n) SELECT generate_series(1, 50);"
            f"ALTER TABLE {name} ALTER n TYPE bigint; CREATE UNIQUE INDEX ON {name} (n);"
            f"ALTER SEQUENCE {name}_id_seq RESTART 1000"
        )
        users = [each for each in clients if each is not maker]
        answers = [_THREADS.submit(first_answer, each, use.format(name)) for each in users]
        maker("COMMIT")
        assert [each.result() for each in answers] == [expected] * len(users), use
        assert maker(f"SELECT count(*) FROM {name}") == 50


@pytest.mark.parametrize("change", ["DROP TABLE below", "ALTER TABLE below DROP id"])
def test_ddl_sees_a_dependent_view_committed_while_it_waited(
    clients: list[Client], change: str
) -> None:
    a, b, _ = clients
    a("DROP TABLE IF EXISTS below CASCADE; CREATE TABLE below (id int)")
    a("BEGIN; CREATE VIEW above AS TABLE below")
    changing = b.waits_in(change)
    a("COMMIT")
    assert isinstance(changing.exception(), errors.DependentObjectsStillExist)


def test_alter_waits_for_a_reader_and_later_readers_for_it(clients: list[Client]) -> None:
    a, b, c = clients
    a("CREATE TABLE queued AS SELECT 1 AS id")
    a("BEGIN; TABLE queued")
    altering = b.waits_in("ALTER TABLE queued ADD n int DEFAULT 7")
    reading = c.waits_in("SELECT q::text FROM queued q")
    a("ALTER TABLE queued ADD m int DEFAULT 3; COMMIT")
    altering.result()
    assert reading.result() == "(1,3,7)"


def test_nowait_timeouts_and_savepoints(clients: list[Client]) -> None:
    a, b, c = clients
    a("CREATE TABLE tried (id int)")
    a("BEGIN; TABLE tried; SAVEPOINT s; LOCK tried IN SHARE MODE")
    for text in (
        "LOCK tried IN ROW EXCLUSIVE MODE NOWAIT",
        "LOCK tried IN EXCLUSIVE MODE NOWAIT",
        "SET lock_timeout = 20; DROP TABLE tried",
        "SET lock_timeout = 20; INSERT INTO tried VALUES (1)",
    ):
        with pytest.raises(errors.LockNotAvailable):
            b(f"SELECT; {text}")
    a("ROLLBACK TO s")
    b("SELECT; LOCK tried IN EXCLUSIVE MODE NOWAIT")
    with pytest.raises(errors.LockNotAvailable):
        c("SELECT; LOCK tried NOWAIT")
    a("COMMIT")
    c("SELECT; LOCK tried NOWAIT")


def test_advisory_locks(clients: list[Client]) -> None:
    a, b, c = clients
    for turn in range(30):
        assert clients[turn % 3]("SELECT pg_try_advisory_lock(1)")
        assert not clients[turn % 3 - 1]("SELECT pg_try_advisory_xact_lock_shared(1)")
        assert clients[turn % 3]("SELECT pg_advisory_unlock(1)")
    a("SELECT pg_advisory_lock_shared(2, 3)")
    b("BEGIN; SELECT pg_advisory_xact_lock_shared(2, 3)")
    waiting = c.waits_in("SELECT pg_advisory_lock(2, 3)")
    granted = "SELECT array_agg(granted ORDER BY granted) FROM pg_locks WHERE locktype = 'advisory'"
    assert a(granted) == [False, True, True]
    b("COMMIT")
    a.node.close_connections()
    waiting.result()


def test_a_deadlock_of_a_table_and_an_advisory_lock(clients: list[Client]) -> None:
    a, b, _ = clients
    a("CREATE TABLE crossed (id int)")
    a("BEGIN; TABLE crossed")
    b("BEGIN; SELECT pg_advisory_xact_lock(4)")
    both = a.waits_in("SELECT pg_advisory_xact_lock(4)"), b.begins("LOCK crossed")
    assert {type(each.exception()) for each in both} == {type(None), errors.DeadlockDetected}


def test_a_database_in_use_at_another_node_is_not_dropped(clients: list[Client]) -> None:
    a, b, _ = clients
    a("CREATE DATABASE used")
    with b.node.connect(dbname="used"), pytest.raises(errors.ObjectInUse):
        a("DROP DATABASE used")


def _begin_build(builder: Client, writer: Client, table: str) -> Future[Any]:
    """Have an index build wait for a writer."""
    writer(f"CREATE TABLE {table} (id int PRIMARY KEY, n int)")
    writer(f"BEGIN; INSERT INTO {table} SELECT -i, i FROM generate_series(1, 700) i")
    building = builder.begins(f"CREATE INDEX {table}_n ON {table} (n)")
    awaited = [(writer("SELECT pg_backend_pid()"),)]
    shown = "SELECT current_locker_pid FROM pg_stat_progress_create_index"
    wait_for(lambda: query(writer.node, shown) == awaited, SECONDS, "the build's wait")
    return building


def _check_index(client: Client, table: str) -> None:
    stored = client(f"SELECT array_agg(id ORDER BY n, id) FROM {table}")
    client("SET enable_seqscan = off")
    indexed = f"SELECT array_agg(id ORDER BY n, id) FROM {table} WHERE n BETWEEN 0 AND 1000000"
    assert f"{table}_n" in str(client(f"EXPLAIN (FORMAT JSON) {indexed}"))
    assert client(indexed) == stored


def test_an_index_is_built_while_all_nodes_write(
    cluster: ClusterProcess, clients: list[Client]
) -> None:
    def write(connection: psycopg.Connection, number: int) -> None:
        connection.execute("INSERT INTO built VALUES (%s, %s)", [number, number])
        connection.execute("UPDATE built SET n = n + 1 WHERE id = %s", [-(number * 37 % 700) or 1])

    a, b, c = clients
    building = _begin_build(a, b, "built")
    with Writers(cluster, write):
        b("COMMIT")
        building.result()
    _check_index(c, "built")


def test_a_build_gives_way_to_a_writer_that_waits_for_it(clients: list[Client]) -> None:
    a, b, _ = clients
    building = _begin_build(a, b, "yielded")
    b("LOCK yielded IN SHARE MODE; COMMIT")
    assert isinstance(building.exception(), errors.DeadlockDetected)
    assert a("SELECT to_regclass('yielded_n')") is None


def test_a_silent_node_loses_its_locks_builds_and_temporary_tables(clients: list[Client]) -> None:
    a, b, c = clients
    holder, attached = Client(a.node), Client(a.node)
    a("CREATE TABLE held AS SELECT 1 AS id")
    attached("CREATE TEMP TABLE scratch (id int); SELECT pg_advisory_lock(5)")
    holder("BEGIN; ALTER TABLE held ADD n int")
    building = _begin_build(a, b, "adopted")
    with silent(a.node):
        assert c("SELECT h::text FROM held h") == "(1)"
        assert c("SELECT pg_try_advisory_xact_lock(5)")
        b("ROLLBACK")
        b("INSERT INTO adopted VALUES (1, 1)")
        valid = "SELECT indisvalid FROM pg_index WHERE indexrelid = 'adopted_n'::regclass"
        wait_for(lambda: c(valid), SECONDS, "the build's end")
        left = "SELECT count(*) FROM pg_class WHERE relname = 'scratch'"
        wait_for(lambda: not c(left), SECONDS, "the temporary table's end")
        c("BEGIN; LOCK held")
    with pytest.raises(errors.SerializationFailure):
        holder("COMMIT")
    assert isinstance(building.exception(), errors.StatementCompletionUnknown)
    with pytest.raises(errors.AdminShutdown):
        attached("SELECT 1")
    reading = a.waits_in("TABLE held")  # It has learned the cached locks.
    c("COMMIT")
    assert reading.result() == 1
    _check_index(a, "adopted")


def test_locks_outlive_a_silent_leader_and_its_own_do_not(clients: list[Client]) -> None:
    a, b, c = clients
    a("CREATE TABLE kept (id int); CREATE TABLE written (id int)")
    a("BEGIN; ALTER TABLE kept ADD n int; SELECT pg_advisory_xact_lock(6)")
    c("BEGIN; INSERT INTO written VALUES (1)")
    with silent(c.node):
        assert not b("SELECT pg_try_advisory_xact_lock(6)")
        b("ALTER TABLE written ADD n int NOT NULL")
        a("COMMIT")
        assert b("SELECT count(n) FROM kept") == 0
    with pytest.raises(errors.SerializationFailure):
        c("COMMIT")
    assert c("SELECT count(*) FROM written") == 0
