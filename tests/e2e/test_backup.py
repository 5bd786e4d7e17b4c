"""``nodedb backup`` and ``restore``: everything comes back, as of one moment, in another topology."""

from __future__ import annotations

import contextlib
import random
import shutil
import signal
import subprocess
import threading
from typing import TYPE_CHECKING, Any

import psycopg
import pytest

from nodedb.backup.stream import row_ends
from nodedb.cli.backup.files import BackupReader
from nodedb.cli.backup.restore_staged import Restore
from tests.e2e.test_ddl_dump import dump
from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.node_process import NODEDB, NodeProcess, run_to_end, running

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.lib.servers import Serve

needs_pg_dump = pytest.mark.skipif(
    shutil.which("pg_dump") is None, reason="pg_dump is not installed"
)
MAY_BE_RETRIED = (psycopg.errors.SerializationFailure, psycopg.errors.DeadlockDetected)
ROLES = """
CREATE ROLE readers NOLOGIN;
CREATE ROLE app LOGIN PASSWORD 'secret' CONNECTION LIMIT 7 VALID UNTIL '2100-01-01';
GRANT readers TO app WITH ADMIN OPTION;
ALTER ROLE app SET work_mem = '8MB';
CREATE DATABASE shop OWNER app CONNECTION LIMIT 50;
COMMENT ON DATABASE shop IS 'what we sell';
ALTER DATABASE shop SET timezone = 'Europe/Berlin';
ALTER ROLE app IN DATABASE shop SET search_path = goods, public;
REVOKE CONNECT ON DATABASE shop FROM PUBLIC;
GRANT CONNECT ON DATABASE shop TO readers;
"""
TYPES = """
CREATE SCHEMA goods AUTHORIZATION app;
GRANT USAGE ON SCHEMA goods TO readers;
ALTER DEFAULT PRIVILEGES IN SCHEMA goods GRANT SELECT ON TABLES TO readers;
CREATE TYPE goods.size AS ENUM ('small', 'large');
ALTER TYPE goods.size ADD VALUE 'medium' BEFORE 'large';
"""
OBJECTS = """
CREATE TABLE goods.box (size goods.size PRIMARY KEY, fits goods.size[] DEFAULT '{small}',
    CHECK (size <> 'large'));
CREATE INDEX box_fits ON goods.box (fits) WHERE size > 'small'::goods.size;
CREATE VIEW goods.boxes AS SELECT * FROM goods.box WHERE size = 'medium';
INSERT INTO goods.box VALUES ('medium', '{small,medium}'), ('small', '{}');
CREATE SEQUENCE goods.numbers AS int START 5 INCREMENT 3 MAXVALUE 1000 CYCLE;
CREATE SEQUENCE goods.unused;
CREATE TABLE goods.kind (
    id int PRIMARY KEY, code varchar(5) NOT NULL DEFAULT 'x' UNIQUE, tags text[], parent int,
    FOREIGN KEY (parent) REFERENCES goods.kind DEFERRABLE INITIALLY DEFERRED
);
COMMENT ON TABLE goods.kind IS 'kinds';
COMMENT ON COLUMN goods.kind.code IS 'short';
CREATE TABLE goods.item (
    id bigint GENERATED ALWAYS AS IDENTITY (START 100), serial_number serial,
    gone text, kind int REFERENCES goods.kind ON DELETE SET NULL ON UPDATE CASCADE,
    price numeric(8,2) CONSTRAINT cheap CHECK (price < 1000),
    number int DEFAULT nextval('goods.numbers'), twice int GENERATED ALWAYS AS (kind * 2) STORED,
    made timestamptz, raw bytea, ratio float8, lasts interval, data jsonb, token uuid,
    UNIQUE (price, kind) DEFERRABLE INITIALLY DEFERRED,
    CONSTRAINT late PRIMARY KEY (id) DEFERRABLE
);
INSERT INTO goods.kind VALUES (1, 'one', '{a,"b c",NULL}', 2), (2, 'two', '{}', 1);
INSERT INTO goods.item (gone, kind, price, made, raw, ratio, lasts, data, token) VALUES
    ('old', 1, 1.50, '2020-02-29 12:00+02', '\\x00ff', 'NaN', '1 mon 2 days', '{"a": [1, null]}',
     '00000000-0000-0000-0000-000000000001'),
    (NULL, 2, NULL, 'infinity', '', -0.1, '-3 hours', 'null', NULL);
ALTER TABLE goods.item DROP COLUMN gone;
ALTER TABLE goods.item ADD COLUMN later text DEFAULT 'filled in';
INSERT INTO goods.item (kind, price) VALUES (1, 7);
CREATE INDEX some_items ON goods.item (lower(later), price DESC NULLS LAST) WHERE price > 1;
CREATE UNIQUE INDEX ON goods.item (serial_number) INCLUDE (price);
CREATE TABLE public.heap (a int, b text COLLATE "C");
INSERT INTO heap SELECT g, repeat('x', g) FROM generate_series(1, 2500) g;
ANALYZE heap;
CREATE TABLE public.spread (tenant int, id int, PRIMARY KEY (tenant, id)) WITH (distribute_by = 'tenant');
INSERT INTO spread SELECT g % 7, g FROM generate_series(1, 100) g;
ANALYZE spread;
CREATE VIEW goods.both AS SELECT i.id, k.code FROM goods.item i JOIN goods.kind k ON k.id = i.kind;
CREATE VIEW public.dear WITH (security_invoker = true) AS
    SELECT * FROM goods.item WHERE price > 5 WITH LOCAL CHECK OPTION;
ALTER VIEW goods.both OWNER TO app;
CREATE MATERIALIZED VIEW goods.codes AS SELECT code, count(*) AS n FROM goods.both GROUP BY code;
CREATE UNIQUE INDEX ON goods.codes (code);
ALTER MATERIALIZED VIEW goods.codes OWNER TO app;
GRANT SELECT (code), UPDATE (code) ON goods.kind TO readers WITH GRANT OPTION;
SELECT nextval('goods.numbers'), setval('goods.unused', 42, false);
"""
CATALOGS = """
SELECT rolname, rolsuper, rolinherit, rolcreaterole, rolcreatedb, rolcanlogin, rolconnlimit,
    rolpassword, rolvaliduntil::text FROM pg_authid
SELECT r.rolname, m.rolname, admin_option FROM pg_auth_members
    JOIN pg_roles r ON r.oid = roleid JOIN pg_roles m ON m.oid = member
SELECT coalesce(datname, ''), coalesce(rolname, ''), setconfig::text FROM pg_db_role_setting
    LEFT JOIN pg_database d ON d.oid = setdatabase LEFT JOIN pg_roles r ON r.oid = setrole
SELECT datname, pg_get_userbyid(datdba), datconnlimit, datallowconn, datacl::text FROM pg_database
SELECT schemaname, sequencename, last_value, cycle FROM pg_sequences
SELECT relname, reltuples FROM pg_class WHERE relkind = 'r' AND relname IN ('heap', 'spread')
SELECT conrelid::regclass::text, conname, contype, condeferrable, condeferred, convalidated,
    pg_get_constraintdef(oid) FROM pg_constraint
SELECT indexrelid::regclass::text, indisvalid, pg_get_indexdef(indexrelid) FROM pg_index
    WHERE indrelid >= 16384
"""


def url_of(node: NodeProcess) -> str:
    return f"postgresql://nodedb@{node.host}:{node.port}/nodedb"


def back_up(node: NodeProcess, directory: Path) -> str:
    done = run_to_end(["backup", "--url", url_of(node), str(directory)])
    assert done.returncode == 0, done.stderr
    assert run_to_end(["backup", "verify", str(directory)]).returncode == 0
    return done.stdout


def restore(node: NodeProcess, directory: Path, *more: str) -> None:
    done = run_to_end(["restore", "--url", url_of(node), str(directory), *more])
    assert done.returncode == 0, done.stderr


def catalogs(node: NodeProcess) -> list[list[tuple[Any, ...]]]:
    """Return what the catalogs say of the cluster and its database shop, without ids."""
    found = []
    with node.connect(dbname="shop") as connection:
        for text in CATALOGS.strip().split("\nSELECT "):
            rows = connection.execute("SELECT " + text.removeprefix("SELECT ")).fetchall()
            found.append(sorted(rows, key=repr))
    return found


def patient_dump(node: NodeProcess, database: str) -> str:
    """Run pg_dump, again if its transaction has lost its leader: a busy machine is enough."""

    def attempt() -> str:
        try:
            return dump(node, database)
        except AssertionError as error:
            if "could not serialize access" not in str(error):
                raise
            return ""

    text: str = wait_for(attempt, 60, "dump by one leader")
    return text


@pytest.fixture(scope="module")
def source(serve: Serve, tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    """A node with objects of every kind in its database shop."""
    with serve(tmp_path_factory.mktemp("source")) as node:
        with node.connect() as connection:
            for statement in ROLES.strip().split(";\n"):
                connection.execute(statement)
        with node.connect(dbname="shop") as connection:
            connection.execute(TYPES)
            connection.execute(OBJECTS)
        yield node


@pytest.fixture(scope="module")
def backup(source: NodeProcess, tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("backups") / "shop"
    assert "5 databases, 6 tables, 2,609 rows" in back_up(source, directory)
    return directory


@needs_pg_dump
@pytest.mark.parametrize("groups", ["3", pytest.param("1", marks=pytest.mark.slow)])
def test_one_node_to_three_and_back_under_load(
    source: NodeProcess, backup: Path, tmp_path: Path, groups: str
) -> None:
    """By way of a node that does not lead; the rows of the cluster are in several data groups."""
    with running_cluster(tmp_path, 3, "--num-groups", groups) as cluster:
        leader = cluster.leader()
        follower = next(node for node in cluster.nodes if node is not leader)
        restore(follower, backup)
        assert catalogs(follower) == catalogs(source)
        assert patient_dump(follower, "shop") == dump(source, "shop")
        with Bank(follower) as bank:
            back_up(follower, tmp_path / "busy")
        assert not bank.errors
    with running(tmp_path / "single") as single:
        restore(single, tmp_path / "busy")
        bank.check(single)
        assert catalogs(single) == catalogs(source)


def test_what_was_restored_works(backup: Path, tmp_path: Path) -> None:
    with running(tmp_path / "store") as node:
        restore(node, backup)
        with node.connect(dbname="shop") as connection:
            execute = connection.execute
            made = execute(
                "INSERT INTO goods.item (kind, price) VALUES (2, 9)"
                " RETURNING id, serial_number, number, twice, later"
            ).fetchone()
            assert made == (103, 4, 17, 4, "filled in")
            assert execute("SELECT nextval('goods.unused')").fetchone() == (42,)
            for statement, sqlstate in (
                ("INSERT INTO goods.kind VALUES (3, 'one')", "23505"),
                ("INSERT INTO goods.kind VALUES (3, 'new', NULL, 9)", "23503"),
                ("INSERT INTO goods.item (kind) VALUES (5)", "23503"),
                ("INSERT INTO goods.item (price) VALUES (1000)", "23514"),
                ("INSERT INTO goods.item (kind, price) VALUES (1, 1.50)", "23505"),
                ("INSERT INTO dear (price) VALUES (1)", "44000"),
            ):
                with pytest.raises(psycopg.Error) as refused:
                    execute(statement)
                assert refused.value.sqlstate == sqlstate, statement
            found = execute(
                "SELECT count(*) FROM goods.item WHERE lower(later) = 'filled in' AND price > 1"
            )
            assert found.fetchone() == (3,)
            execute("REFRESH MATERIALIZED VIEW CONCURRENTLY goods.codes")
            found = execute("SELECT code, n FROM goods.codes ORDER BY code")
            assert found.fetchall() == [("one", 2), ("two", 2)]
            execute("DROP MATERIALIZED VIEW goods.codes")
            execute("DELETE FROM goods.kind WHERE id = 1 AND false; DROP VIEW goods.both, dear")
            execute("ALTER TABLE goods.item DROP CONSTRAINT late, ADD PRIMARY KEY (id)")
        # It survives a restart: nothing of it lies in memory only.
        before = catalogs(node)
        node.stop()
        node.start()
        assert catalogs(node) == before


@pytest.fixture
def restored_into(node: NodeProcess) -> Iterator[None]:
    """Have what a test restores into the shared node removed, and settings that get in the way."""
    query(node, "ALTER DATABASE nodedb SET default_transaction_isolation = 'serializable'")
    yield
    query(node, "ALTER DATABASE nodedb RESET ALL")
    node.close_connections()
    for name in ("nodedb_restore", "copy"):
        query(node, f"DROP DATABASE IF EXISTS {name}")
    query(node, "DROP ROLE IF EXISTS app, readers")


def test_chosen_databases_beside_others(
    node: NodeProcess, restored_into: None, backup: Path
) -> None:
    """A cluster in use gets a database under another name; its own things stay."""
    query(node, "CREATE TABLE mine AS SELECT 1 AS one")
    query(node, "CREATE ROLE readers")
    command = ["restore", "--url", url_of(node), str(backup)]
    refused = run_to_end(command)
    assert refused.returncode == 1
    assert "the cluster is not empty" in refused.stderr
    assert "say which databases to make" in refused.stderr
    taken = run_to_end([*command, "--database", "shop=nodedb"])
    assert 'database "nodedb" already exists' in taken.stderr
    restore(node, backup, "--database", "shop=copy")
    with node.connect(dbname="copy") as connection:
        assert connection.execute("SELECT count(*) FROM heap").fetchone() == (2500,)
    assert query(node, "SELECT * FROM mine") == [(1,)]
    assert query(node, "SELECT rolconnlimit FROM pg_roles WHERE rolname = 'app'") == [(7,)]


def test_an_interrupted_restore_goes_on(
    node: NodeProcess, restored_into: None, backup: Path, tmp_path: Path
) -> None:
    """Nothing of it can be seen, nobody else's can begin, and the same command finishes it."""
    reader = BackupReader(backup)
    heap = next(table for table in reader.manifest.tables if table.name == "heap")
    first = Restore(reader, {"shop": "copy"}, url_of(node))
    first.begin()
    rows = next(reader.chunks(heap.id))
    first.send_rows(heap.id, rows[: list(row_ends(rows))[999]])
    first.close()
    assert query(node, "SELECT 1 FROM pg_database WHERE datname = 'copy'") == []
    assert query(node, "SELECT 1 FROM pg_roles WHERE rolname = 'app'") == []
    other = run_to_end(["restore", "--url", url_of(node), str(backup), "--database", "shop"])
    assert other.returncode == 1
    assert "give it up: DROP DATABASE nodedb_restore" in other.stderr
    back_up(node, tmp_path / "meanwhile")
    assert "nodedb_restore" not in BackupReader(tmp_path / "meanwhile").manifest.databases

    restore(node, backup, "--database", "shop=copy")
    with node.connect(dbname="copy") as connection:
        found = connection.execute("SELECT count(*), sum(a) FROM heap").fetchone()
        assert found == (2500, 2500 * 2501 // 2)
    again = Restore(reader, {"shop": "another"}, url_of(node))
    again.begin()
    again.close()
    query(node, "DROP DATABASE nodedb_restore")
    assert query(node, "SELECT 1 FROM pg_database WHERE datname = 'another'") == []


@pytest.mark.parametrize("count", [30_000, pytest.param(200_000, marks=pytest.mark.slow)])
def test_a_node_is_killed_during_backup_and_restore(tmp_path: Path, count: int) -> None:
    """No backup is left of the one; the other waits for the node and goes on."""
    target = tmp_path / "backup"
    unfinished = tmp_path / "backup.incomplete" / "rows"
    with running(tmp_path / "store") as node:
        query(
            node, f"CREATE TABLE t AS SELECT g, repeat('x', 900) FROM generate_series(1, {count}) g"
        )
        with begun("backup", "--url", url_of(node), str(target)) as command:
            wait_for(lambda: unfinished.exists() and any(unfinished.iterdir()), 30, "first rows")
            node.kill()
            assert "was lost" in command.communicate()[1]
            assert command.returncode == 1
        assert not target.exists()
        assert not unfinished.exists()
        node.start()
        back_up(node, target)
    with running(tmp_path / "other") as node:
        node.flags += ["--sql-addr", f"{node.host}:{node.port}"]
        with begun("restore", "--url", url_of(node), str(target), "--progress=none") as command:
            staging = "SELECT 1 FROM pg_database WHERE datname = 'nodedb_restore'"
            wait_for(lambda: query(node, staging), 60, "staging database")
            node.kill()
            node.start()
            assert command.communicate()[1] == ""
            assert command.returncode == 0
        assert query(node, "SELECT count(*), sum(g) FROM t") == [(count, count * (count + 1) // 2)]


@pytest.mark.parametrize("count", [4000, pytest.param(20_000, marks=pytest.mark.slow)])
def test_a_backup_outlasts_its_leader(tmp_path: Path, count: int) -> None:
    target = tmp_path / "backup"
    unfinished = tmp_path / "backup.incomplete" / "rows"
    with running_cluster(tmp_path, 3, "--num-groups", "3") as cluster:
        leader = cluster.leader()
        follower = next(node for node in cluster.nodes if node is not leader)
        for number in range(5):
            query(
                follower,
                f"CREATE TABLE t{number} AS"
                f" SELECT g, repeat('x', 900) FROM generate_series(1, {count}) g",
            )
        for _ in range(20):
            with begun("backup", "--url", url_of(follower), str(target)) as command:
                wait_for(lambda: target.exists() or any(unfinished.glob("*")), 30, "first rows")
                command.send_signal(signal.SIGSTOP)
                is_amid = len(list(unfinished.glob("*"))) in (1, 2, 3)
                if is_amid:
                    leader.kill()
                command.send_signal(signal.SIGCONT)
                said, complaint = command.communicate()
            if is_amid:
                break
            shutil.rmtree(target)  # It was too fast for us.
        else:
            pytest.fail("no backup could be stopped before its end")
        assert command.returncode == 0, complaint
        assert f"5 tables, {5 * count:,} rows" in said
    assert BackupReader(target).faults() == []


def begun(*arguments: str) -> subprocess.Popen[str]:
    """Begin a command of nodedb."""
    pipe = subprocess.PIPE
    return subprocess.Popen([str(NODEDB), *arguments], stdout=pipe, stderr=pipe, text=True)


@pytest.mark.parametrize("what", ["backup TO STDOUT", "restore TO STDOUT", "restore FROM STDIN"])
def test_who_may(node: NodeProcess, what: str) -> None:
    query(node, "CREATE ROLE nobody LOGIN")
    try:
        for user, begin, sqlstate in (("nobody", "", "42501"), ("nodedb", "BEGIN; ", "25001")):
            with pytest.raises(psycopg.Error) as refused, node.connect(user=user) as connection:
                connection.execute(begin + "SELECT 1")
                with connection.cursor().copy(f"COPY nodedb_internal.{what}"):
                    pass
            assert refused.value.sqlstate == sqlstate
    finally:
        query(node, "DROP ROLE nobody")


class Bank:
    """Clients that move money between accounts, and one that makes and drops tables.

    Each transfer is written down in another table, by the same transaction: so the balances of any
    one moment are those that its transfers explain.
    """

    ACCOUNTS = 50
    START = 1000

    def __init__(self, node: NodeProcess) -> None:
        self.errors: list[str] = []
        self._node = node
        self._is_stopping = threading.Event()
        self._has_begun = threading.Semaphore(0)
        with node.connect() as connection:
            connection.execute("CREATE TABLE account (id int PRIMARY KEY, balance int NOT NULL)")
            connection.execute("CREATE TABLE transfer (source int, target int, amount int)")
            connection.execute(
                "INSERT INTO account SELECT g, %s FROM generate_series(1, %s::int) g",
                (self.START, self.ACCOUNTS),
            )
            # Between the two, so that the moments at which they are read are apart.
            connection.execute("CREATE TABLE filler AS SELECT g FROM generate_series(1, 10000) g")
        works = [self._transfer, self._transfer, self._define]
        self._threads = [
            threading.Thread(target=self._run, args=(number, work))
            for number, work in enumerate(works)
        ]

    def __enter__(self) -> Bank:
        for thread in self._threads:
            thread.start()
        for _ in self._threads:
            assert self._has_begun.acquire(timeout=30), self.errors
        return self

    def __exit__(self, *_: object) -> None:
        self._is_stopping.set()
        for thread in self._threads:
            thread.join()

    def _run(self, number: int, work: Any) -> None:
        chance = random.Random(number)
        try:
            with psycopg.connect(self._node.dsn(), autocommit=True) as connection:
                count = 0
                while not self._is_stopping.is_set():
                    with contextlib.suppress(*MAY_BE_RETRIED):
                        work(connection, chance)
                    count += 1
                    if count == 5:
                        self._has_begun.release()
        except psycopg.Error as error:
            self.errors.append(repr(error))

    def _transfer(self, connection: psycopg.Connection, chance: random.Random) -> None:
        source, target = chance.sample(range(1, self.ACCOUNTS + 1), 2)
        amount = chance.randrange(1, 100)
        with connection.transaction():
            change = "UPDATE account SET balance = balance + %s WHERE id = %s"
            connection.execute(change, (-amount, source))
            connection.execute("INSERT INTO transfer VALUES (%s, %s, %s)", (source, target, amount))
            connection.execute(change, (amount, target))

    def _define(self, connection: psycopg.Connection, chance: random.Random) -> None:
        """Have a table whose name says how many rows it has, another one each time."""
        count = chance.randrange(1, 500)
        with connection.transaction():
            connection.execute("DROP TABLE IF EXISTS changing")
            connection.execute(
                f"CREATE TABLE changing AS SELECT g AS has_{count} FROM generate_series(1, {count}) g"
            )

    def check(self, node: NodeProcess) -> None:
        """Check what a backup taken meanwhile has made."""
        balances = dict(query(node, "SELECT id, balance FROM account"))
        explained = dict.fromkeys(balances, self.START)
        transfers = query(node, "SELECT source, target, amount FROM transfer")
        for source, target, amount in transfers:
            explained[source] -= amount
            explained[target] += amount
        assert len(transfers) >= 10
        assert balances == explained
        assert sum(balances.values()) == self.ACCOUNTS * self.START
        with node.connect() as connection:
            cursor = connection.execute("SELECT * FROM changing")
            assert cursor.description is not None
            assert cursor.description[0].name == f"has_{len(cursor.fetchall())}"
