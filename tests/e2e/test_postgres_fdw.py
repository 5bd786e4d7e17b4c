"""Tables of a real PostgreSQL 15 server, and of another node, read and written by postgres_fdw."""

from __future__ import annotations

import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TYPE_CHECKING, Any

import psycopg
import pytest

from bench import servers
from nodedb.cli.free_ports import free_ports
from tests.lib.cluster_process import wait_for
from tests.lib.node_process import NodeProcess, running

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lib.servers import Serve

    Connection = psycopg.Connection[Any]

SECONDS = 30
REMOTE_TABLES = """
    DROP SCHEMA IF EXISTS shop CASCADE; CREATE SCHEMA shop;
    CREATE TABLE shop.item (id int PRIMARY KEY, name text, stock int CHECK (stock >= 0));
    INSERT INTO shop.item SELECT g, 'item ' || g, 10 FROM generate_series(1, 300) g;
    CREATE VIEW shop.slow AS SELECT 1 AS n FROM pg_sleep(600);
    GRANT USAGE ON SCHEMA shop TO PUBLIC; GRANT SELECT ON shop.item TO PUBLIC"""
BACKENDS = "FROM pg_stat_activity WHERE application_name = 'postgres_fdw'"


def rows(connection: Connection, statement: str, *values: Any) -> list[Any]:
    return connection.execute(statement, values or None).fetchall()


def failure(connection: Connection, statement: str) -> psycopg.errors.Diagnostic:
    with pytest.raises(psycopg.Error) as caught:
        connection.execute(statement)
    return caught.value.diag


def link(local: Connection, remote: Connection) -> None:
    """Make the remote tables anew, and import them."""
    remote.execute(REMOTE_TABLES)
    info = remote.info
    local.execute(f"""
        DROP SCHEMA IF EXISTS here CASCADE; CREATE SCHEMA here; SET search_path = here, public;
        CREATE EXTENSION IF NOT EXISTS postgres_fdw SCHEMA public;
        DROP SERVER IF EXISTS shop CASCADE;
        CREATE SERVER shop FOREIGN DATA WRAPPER postgres_fdw
            OPTIONS (host '127.0.0.1', port '{info.port}', dbname '{info.dbname}');
        CREATE USER MAPPING FOR CURRENT_USER SERVER shop OPTIONS (user '{info.user}');
        IMPORT FOREIGN SCHEMA shop FROM SERVER shop INTO here;
        CREATE TABLE sale (id int PRIMARY KEY, item_id int, amount int);
        INSERT INTO sale VALUES (1, 7, 3), (2, 250, 4), (3, 999, 1)""")


@pytest.fixture(scope="module")
def postgresql() -> Iterator[servers.Server]:
    try:
        servers.find_program("initdb")
    except servers.Unavailable as error:
        pytest.skip(str(error))
    with tempfile.TemporaryDirectory() as name:
        Path(name).chmod(0o755)
        with servers.postgresql(Path(name) / "server") as server:
            yield server


@pytest.fixture(scope="module")
def node(serve: Serve, tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    with serve(tmp_path_factory.mktemp("fdw")) as node:
        yield node


@pytest.fixture
def remote(postgresql: servers.Server) -> Iterator[Connection]:
    with postgresql.connect() as connection:
        connection.autocommit = True
        yield connection


@pytest.fixture
def local(node: NodeProcess, remote: Connection) -> Iterator[Connection]:
    with node.connect() as connection:
        link(connection, remote)
        yield connection
    wait_for(lambda: not rows(remote, f"SELECT 1 {BACKENDS}"), SECONDS, "no connection is left")


def join_and_update(local: Connection, remote: Connection) -> None:
    joined = "SELECT s.id, i.name FROM sale s LEFT JOIN item i ON i.id = s.item_id ORDER BY 1"
    assert rows(local, joined) == [(1, "item 7"), (2, "item 250"), (3, None)]
    sell = "UPDATE item i SET stock = stock - amount FROM sale s WHERE i.id = s.item_id"
    assert sorted(rows(local, f"{sell} RETURNING s.id, i.stock")) == [(1, 7), (2, 6)]
    with local.transaction():
        for number in range(301, 309):  # Often enough to be prepared.
            local.execute("INSERT INTO sale VALUES (%s, 1, 1)", (number,))
            local.execute("INSERT INTO item VALUES (%s, 'new', 0)", (number,))
            local.execute("UPDATE item SET stock = stock + 1 WHERE id = %s", (number,))
        assert rows(remote, "SELECT count(*) FROM shop.item") == [(300,)]
    assert local.execute("DELETE FROM item WHERE id > 302 AND initcap(name) = 'New'").rowcount == 6
    changed = "SELECT id, stock FROM shop.item WHERE stock <> 10 ORDER BY 1"
    assert rows(remote, changed) == [(7, 7), (250, 6), (301, 1), (302, 1)]
    assert rows(local, "SELECT count(*), sum(stock) FROM item") == [(302, 2995)]


def test_a_table_of_postgresql_is_joined_and_updated(local: Connection, remote: Connection) -> None:
    join_and_update(local, remote)


def test_the_same_with_several_groups(tmp_path: Path, remote: Connection) -> None:
    with running(tmp_path / "store", groups="3") as node, node.connect() as local:
        link(local, remote)
        join_and_update(local, remote)


def test_the_same_with_a_node_as_the_server(node: NodeProcess) -> None:
    with node.connect() as local, node.connect() as remote:
        link(local, remote)
        join_and_update(local, remote)
        remote.execute("CREATE TABLE shop.word (w text PRIMARY KEY, n int)")
        local.execute("IMPORT FOREIGN SCHEMA shop LIMIT TO (word) FROM SERVER shop INTO here")
        local.execute("INSERT INTO word VALUES ('a rather long key', 1), ('another one', 2)")
        local.execute("UPDATE word SET n = 5 WHERE upper(w) = 'ANOTHER ONE'")
        assert rows(remote, "SELECT n FROM shop.word ORDER BY w") == [(1,), (5,)]


def test_only_what_means_the_same_is_sent(local: Connection) -> None:
    query = "SELECT stock FROM item WHERE id < 5 AND name > 'item 2'"
    plan = [line.strip() for (line,) in rows(local, f"EXPLAIN (VERBOSE, COSTS OFF) {query}")]
    assert plan[-2:] == [
        "Filter: (item.name > 'item 2'::text)",
        "Remote SQL: SELECT name, stock FROM shop.item WHERE ((id < 5))",
    ]
    assert rows(local, "SELECT id FROM item ORDER BY id DESC LIMIT 2 OFFSET 1") == [(299,), (298,)]
    assert rows(local, "SELECT id FROM item WHERE name = %s", "it's \\") == []


def remote_commands(local: Connection, statement: str) -> list[str]:
    plan = [line.strip() for (line,) in rows(local, f"EXPLAIN (VERBOSE, COSTS OFF) {statement}")]
    return [line.removeprefix("Remote SQL: ") for line in plan if line.startswith("Remote SQL")]


def test_conditions_that_are_sent_select_the_same(local: Connection, remote: Connection) -> None:
    remote.execute("UPDATE shop.item SET stock = nullif(id % 7, 0)")
    for condition in (
        "id < 3 OR stock = 6 AND id > 290",
        "stock IS NOT DISTINCT FROM id",
        "coalesce(stock, id) > 280",
        "id = ANY (ARRAY[stock, stock + 7])",
        "abs(id - 100) < 2",
        "id::int8 * 100000000 > 29800000000",
        "(id / 7.0)::numeric(4, 1) = 0.3",
    ):
        query = f"SELECT id FROM item WHERE {condition}"
        (command,) = remote_commands(local, query)
        assert "WHERE" in command, condition
        expected = rows(remote, query.replace("item", "shop.item"))
        assert expected, condition
        assert sorted(rows(local, query)) == sorted(expected), condition


def test_a_text_that_is_too_long_is_not_cut_off(local: Connection, remote: Connection) -> None:
    local.execute("ALTER FOREIGN TABLE item ALTER name TYPE varchar(8)")
    assert failure(local, "UPDATE item SET name = name || '!' WHERE id = 100").sqlstate == "22001"
    assert rows(remote, "SELECT name FROM shop.item WHERE id = 100") == [("item 100",)]


def test_explain_shows_the_commands_that_write(local: Connection) -> None:
    assert remote_commands(local, "UPDATE item SET stock = 1 WHERE id = 2") == [
        "UPDATE shop.item SET stock = 1 WHERE ((id = 2))"
    ]
    assert remote_commands(local, "INSERT INTO item VALUES (1)") == [
        "INSERT INTO shop.item(id, name, stock) VALUES ($1, $2, $3)"
    ]
    assert remote_commands(local, "DELETE FROM item WHERE random() < 1") == [
        "DELETE FROM shop.item WHERE ctid = $1 AND tableoid = $2",
        "SELECT id, name, stock, tableoid, ctid FROM shop.item FOR UPDATE",
    ]


@pytest.mark.parametrize(("keys", "fetched"), [(5, 5), (2500, 300)])
def test_few_keys_of_a_join_are_sent(local: Connection, keys: int, fetched: int) -> None:
    query = f"SELECT count(*) FROM generate_series(1, {keys}) g JOIN item ON id = g"
    assert rows(local, query) == [(fetched,)]
    plan = rows(local, f"EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF) {query}")
    assert any(f"Foreign Scan on item (actual rows={fetched} " in line for (line,) in plan), plan


def test_savepoints_and_errors(local: Connection, remote: Connection) -> None:
    local.execute(
        "BEGIN; DELETE FROM item WHERE id = 1; SAVEPOINT a; DELETE FROM item; SAVEPOINT b"
    )
    error = failure(local, "INSERT INTO item VALUES (1, '', -1)")
    assert error.sqlstate == "23514"
    assert "remote SQL command: INSERT INTO shop.item" in (error.context or "")
    local.execute("ROLLBACK TO a")
    local.execute("""DO $$ BEGIN
        DELETE FROM item WHERE id = 2; INSERT INTO item VALUES (3);
        EXCEPTION WHEN unique_violation THEN DELETE FROM item WHERE id = 4; END $$; COMMIT""")
    local.execute("BEGIN; TRUNCATE item; ROLLBACK")
    assert failure(local, "DELETE FROM item; INSERT INTO sale VALUES (1)").sqlstate == "23505"
    assert rows(remote, "SELECT id FROM shop.item WHERE id < 6 ORDER BY 1") == [(2,), (3,), (5,)]


def test_released_work_belongs_to_the_level_above(local: Connection, remote: Connection) -> None:
    local.execute("""BEGIN;
        SAVEPOINT a; DELETE FROM item WHERE id = 1; RELEASE a;
        SAVEPOINT b; DELETE FROM item WHERE id = 2;
        SAVEPOINT c; DELETE FROM item WHERE id = 3; RELEASE c; ROLLBACK TO b;
        SAVEPOINT d; DECLARE kept CURSOR FOR SELECT id FROM item; FETCH kept; RELEASE d;
        SAVEPOINT e; DELETE FROM item; ROLLBACK TO e""")
    assert len(rows(local, "FETCH ALL kept")) == rows(local, "SELECT count(*) - 1 FROM item")[0][0]
    local.execute("COMMIT")
    assert rows(remote, "SELECT id FROM shop.item WHERE id < 5 ORDER BY 1") == [(2,), (3,), (4,)]


def test_a_repeated_commit_reaches_the_server(local: Connection, remote: Connection) -> None:
    for key in range(1, 6):  # A statement that is repeated gets a fast path.
        for text in ("BEGIN", f"DELETE FROM item WHERE id = {key}", "COMMIT"):
            local.execute(text)
        assert rows(remote, "SELECT min(id) FROM shop.item") == [(key + 1,)]


def test_a_remote_commit_that_fails_fails_here(local: Connection, remote: Connection) -> None:
    remote.execute("ALTER TABLE shop.item ADD UNIQUE (name) DEFERRABLE INITIALLY DEFERRED")
    local.execute("BEGIN; DELETE FROM sale; UPDATE item SET name = 'same'")
    assert failure(local, "COMMIT").sqlstate == "23505"
    assert rows(local, "SELECT count(*) FROM sale") == [(3,)]


def test_a_statement_that_has_written_there_is_not_run_again(
    node: NodeProcess, local: Connection, remote: Connection
) -> None:
    local.execute("SET default_transaction_isolation = 'repeatable read'")
    both = """WITH new AS (INSERT INTO item VALUES (1000, '', 1) RETURNING stock)
        UPDATE sale SET amount = stock FROM new WHERE id = 1"""
    waiting = "SELECT 1 FROM pg_stat_activity WHERE wait_event_type = 'Lock'"
    with node.connect() as other, node.connect() as watcher, ThreadPoolExecutor() as pool:
        other.execute("BEGIN; UPDATE here.sale SET amount = 9")
        lost = pool.submit(failure, local, both)
        wait_for(lambda: rows(watcher, waiting), SECONDS, "the statement waits")
        other.execute("COMMIT")
        assert lost.result().sqlstate == "40001"
    assert rows(local, "SELECT count(*) FROM item") == [(300,)]


def test_rows_of_remote_partitions_are_told_apart(local: Connection, remote: Connection) -> None:
    remote.execute("""
        CREATE TABLE shop.log (n int, note text) PARTITION BY LIST (n);
        CREATE TABLE shop.one PARTITION OF shop.log FOR VALUES IN (1);
        CREATE TABLE shop.two PARTITION OF shop.log FOR VALUES IN (2);
        INSERT INTO shop.log VALUES (1, 'a'), (2, 'b')""")
    local.execute("IMPORT FOREIGN SCHEMA shop LIMIT TO (log) FROM SERVER shop INTO here")
    local.execute("DELETE FROM log WHERE upper(note) = 'A'")
    assert rows(remote, "SELECT n FROM shop.log") == [(2,)]


def test_a_foreign_partition(local: Connection, remote: Connection) -> None:
    local.execute("""
        CREATE TABLE whole (id int NOT NULL, name text, stock int) PARTITION BY RANGE (id);
        CREATE TABLE near PARTITION OF whole FOR VALUES FROM (1000) TO (2000);
        ALTER TABLE whole ATTACH PARTITION item FOR VALUES FROM (0) TO (1000);
        ALTER FOREIGN TABLE item OPTIONS (batch_size '7', fetch_size '13')""")
    for table, ids in (("whole", range(990, 1010)), ("item", range(500, 520))):
        with local.cursor().copy(f"COPY {table} (id) FROM STDIN") as copy:
            for number in ids:
                copy.write_row((number,))
    local.execute("UPDATE whole SET id = 400 WHERE id = 1005")
    assert local.execute("UPDATE whole SET stock = 1 WHERE stock IS NULL").rowcount == 40
    assert rows(remote, "SELECT count(*) FROM shop.item WHERE stock = 1") == [(31,)]
    local.execute("ANALYZE whole")
    assert rows(local, "SELECT reltuples FROM pg_class WHERE oid = 'item'::regclass") == [(331,)]


def test_a_timeout_cancels_the_remote_command(local: Connection, remote: Connection) -> None:
    local.execute("BEGIN; DELETE FROM item WHERE id = 1; SAVEPOINT a")
    local.execute("SET LOCAL statement_timeout = 300")
    assert failure(local, "SELECT * FROM slow").sqlstate == "57014"
    local.execute("ROLLBACK TO a; COMMIT")
    assert rows(remote, "SELECT min(id) FROM shop.item") == [(2,)]


def test_a_server_that_is_gone(local: Connection, remote: Connection) -> None:
    terminate = f"SELECT pg_terminate_backend(pid, {SECONDS * 1000}) {BACKENDS}"
    assert rows(remote, terminate) == [(True,)]
    local.execute("BEGIN; DELETE FROM sale; DELETE FROM item")
    assert rows(remote, terminate) == [(True,)]
    assert failure(local, "COMMIT").sqlstate == "08006"
    assert rows(local, "SELECT count(*) FROM sale UNION ALL SELECT count(*) FROM item") == [
        (3,),
        (300,),
    ]
    assert rows(local, "SELECT * FROM postgres_fdw_get_connections()") == [("shop", True)]
    assert rows(local, "SELECT postgres_fdw_disconnect('shop')") == [(True,)]
    local.execute(f"ALTER SERVER shop OPTIONS (SET port '{free_ports(1)[0]}')")
    assert failure(local, "SELECT * FROM item").sqlstate == "08001"


def test_ordinary_roles_need_a_password_that_is_asked_for(
    local: Connection, remote: Connection
) -> None:
    remote.execute("CREATE ROLE asked LOGIN PASSWORD 'secret'; CREATE ROLE trusted LOGIN")
    rules = Path(rows(remote, "SHOW hba_file")[0][0])
    rules.write_text(f"host all asked 127.0.0.1/32 scram-sha-256\n{rules.read_text()}")
    loaded = rows(remote, "SELECT pg_conf_load_time(), pg_reload_conf()")[0][0]
    wait_for(lambda: rows(remote, "SELECT pg_conf_load_time()") != [(loaded,)], SECONDS, "a reload")
    local.execute("""
        CREATE ROLE clerk; GRANT USAGE ON SCHEMA here TO clerk;
        CREATE VIEW shown AS SELECT * FROM item; GRANT SELECT ON item, shown TO clerk;
        GRANT USAGE ON FOREIGN SERVER shop TO clerk; SET ROLE clerk""")
    query, alter = "SELECT max(id) FROM item", "ALTER USER MAPPING FOR clerk SERVER shop OPTIONS"
    assert rows(local, "SELECT max(id) FROM shown") == [(300,)]
    assert failure(local, query).sqlstate == "42704"
    local.execute("CREATE USER MAPPING FOR clerk SERVER shop OPTIONS (user 'trusted')")
    assert failure(local, query).sqlstate == "2F003"
    local.execute(f"{alter} (password 'wrong')")
    assert "does not request a password" in (failure(local, query).message_detail or "")
    assert failure(local, f"{alter} (password_required 'false')").sqlstate == "42501"
    local.execute(f"{alter} (SET user 'asked')")
    assert failure(local, query).sqlstate == "08001"
    local.execute(f"{alter} (SET password 'secret')")
    assert rows(local, query) == [(300,)]


def test_there_is_no_past(local: Connection) -> None:
    (now,) = rows(local, "SELECT clock_timestamp()::text")[0]
    assert failure(local, f"SELECT * FROM item AS OF SYSTEM TIME '{now}'").sqlstate == "0A000"


def test_old_and_new_rows_are_returned(local: Connection) -> None:
    both = "RETURNING old.stock, new.stock"
    assert rows(local, f"INSERT INTO item VALUES (0, 'spare', 1) {both}") == [(None, 1)]
    assert rows(local, f"UPDATE item SET stock = 2 WHERE id = 0 {both}") == [(1, 2)]
    assert rows(local, f"DELETE FROM item WHERE id = 0 {both}") == [(2, None)]
