"""CHECK CLUSTER and ``nodedb check`` on a standalone node: indexes, privileges, the background."""

from __future__ import annotations

from typing import TYPE_CHECKING

import psycopg
import pytest

from nodedb.cli.main import main
from tests.doctor.practice import url
from tests.lib.cluster_process import query, wait_for
from tests.lib.node_process import run_to_end, running
from tests.lib.tampering import holders, opened_engine, spoil_text

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

INDEXES = {
    "plain": "INDEX plain ON t (name)",
    "alone": "UNIQUE INDEX alone ON t (name, id)",
    "partial": "INDEX partial ON t (name) WHERE id % 2 = 0",
    "computed": "INDEX computed ON t (same(name))",
    "inverted": "INDEX inverted ON t USING gin (words)",
}
SCHEMA = """
    SET ROLE owner;
    CREATE FUNCTION same(text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$
    BEGIN ASSERT current_user = 'owner'; RETURN $1; END $$;
    CREATE TABLE t (id int PRIMARY KEY, name text, words text[], long text);
    INSERT INTO t SELECT i, 'name' || i || '.', ARRAY['all', 'name' || i || '.']
    FROM generate_series(1, 1200) i;
    INSERT INTO t VALUES (0, NULL, NULL, repeat('long', 100000));
    CREATE INDEX ON t (md5(long))"""
WRONG = "SELECT detail, action FROM nodedb_internal.checks WHERE status = 'wrong index'"


@pytest.fixture
def own_node(tmp_path: Path) -> Iterator[NodeProcess]:
    with running(tmp_path / "store", groups="") as node:
        yield node


def test_wrong_entries_of_every_kind_of_index_are_found(own_node: NodeProcess) -> None:
    query(own_node, "CREATE ROLE owner")
    query(own_node, "CREATE DATABASE other OWNER owner")
    connection = own_node.connect(dbname="other")
    connection.execute(";".join((SCHEMA, *(f"CREATE {each}" for each in INDEXES.values()))))
    command = ["check", "--url", url(own_node)]
    done = run_to_end(command)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "indexes: ok, compared 6 indexes" in done.stdout

    with opened_engine(own_node) as engine:
        for space, key in holders(engine, b"name700."):
            if b"name700." in key:
                space.delete(key)
        for space, key in holders(engine, b"name1100."):
            if b"name1100." in key:
                for other in b"name110x.", b"name110y.":
                    space.put(key.replace(b"name1100.", other), space.get(key) or b"")
    query(own_node, "ALTER CLUSTER SET check_cpu_percent = 80")
    query(own_node, "ALTER CLUSTER SET check_interval = '200ms'")
    assert wait_for(lambda: query(own_node, WRONG), 60, "a background check") == [
        (
            f'index public.{name} of database "other" has 1 missing and 2 superfluous entries',
            f"Run REINDEX INDEX public.{name} in that database, then CHECK CLUSTER INDEXES.",
        )
        for name in INDEXES
    ]
    query(own_node, "ALTER CLUSTER SET check_interval = 0")
    assert run_to_end(["check", "--url", url(own_node)]).returncode == 4
    alerts = "SELECT name FROM [SHOW ALERTS] WHERE name = 'NodedbIndexWrong'"
    assert query(own_node, alerts)

    own_node.connect(dbname="other").execute("SET ROLE owner; REINDEX TABLE t")
    assert [row[3] for row in query(own_node, "CHECK CLUSTER INDEXES")] == ["ok"]
    assert not query(own_node, alerts)


def test_every_wrong_checksum_is_named(own_node: NodeProcess) -> None:
    query(own_node, "CREATE TABLE t AS SELECT 'row ' || i || '.' FROM generate_series(1, 3000) i")
    for text in b"row 17.", b"row 2900.":
        spoil_text(own_node, text)
    rows = [row for row in query(own_node, "CHECK CLUSTER REPLICAS WAIT") if row[1] == 1]
    assert [row[3] for row in rows] == ["faulty", "damaged", "damaged"]
    assert 'is damaged in table public.t of database "nodedb", at key' in rows[1][4]
    assert "backup" in rows[1][5]


def test_a_failing_expression_costs_only_its_index(own_node: NodeProcess) -> None:
    function = "CREATE OR REPLACE FUNCTION f(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS"
    query(
        own_node,
        f"""{function} 'BEGIN RETURN $1; END';
        CREATE TABLE t AS SELECT 1 AS v; CREATE INDEX failing ON t (f(v)); CREATE INDEX ON t (v);
        {function} 'BEGIN RETURN $1 / 0; END'""",
    )
    done = run_to_end(["check", "--url", url(own_node), "--only", "indexes"])
    assert done.returncode == 3
    assert done.stdout.splitlines()[1:] == [
        '    UNCHECKED: index public.failing of database "nodedb" was not checked: division by zero'
    ]


def test_an_endless_expression_costs_only_its_index(own_node: NodeProcess) -> None:
    function = "CREATE OR REPLACE FUNCTION f(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS"
    query(
        own_node,
        f"""{function} 'BEGIN RETURN $1; END';
        CREATE TABLE t AS SELECT 1 AS v; CREATE INDEX endless ON t (f(v)); CREATE INDEX ON t (v);
        {function} 'BEGIN LOOP PERFORM pg_sleep(1); END LOOP; END'""",
    )
    result, finding = query(own_node, "CHECK CLUSTER INDEXES")
    assert (result[3], result[6], finding[3]) == ("incomplete", 1, "unchecked")
    assert finding[4].startswith("index public.endless")
    assert finding[4].endswith("takes too long")


def test_who_may_check_and_how_it_is_ended(own_node: NodeProcess) -> None:
    connection, blocker = own_node.connect(), own_node.connect()
    connection.execute("CREATE ROLE watcher IN ROLE pg_monitor; CREATE TABLE t (v int UNIQUE)")
    with pytest.raises(psycopg.errors.ActiveSqlTransaction), connection.transaction():
        connection.execute("CHECK CLUSTER")
    blocker.execute("BEGIN; LOCK t")
    connection.execute("SET statement_timeout = '300ms'")
    with pytest.raises(psycopg.errors.QueryCanceled):
        connection.execute("CHECK CLUSTER")
    blocker.execute("COMMIT")
    connection.execute("RESET statement_timeout")
    assert [row[3] for row in connection.execute("CHECK CLUSTER WAIT")] == ["ok"] * 3
    assert connection.execute("SELECT FROM pg_locks WHERE relation = 't'::regclass").rowcount == 0
    connection.execute("SET ROLE watcher")
    with pytest.raises(psycopg.errors.InsufficientPrivilege):
        connection.execute("CHECK CLUSTER")
    subjects = connection.execute("SELECT subject FROM nodedb_internal.checks").fetchall()
    assert subjects == [("group 0",), ("group 1",), ("indexes",)]


def test_the_command_gives_up_after_its_timeout(own_node: NodeProcess, capsys) -> None:
    command = ["check", "--url", url(own_node), "--timeout"]
    with own_node.connect() as blocker:
        blocker.execute("CREATE TABLE t (v int UNIQUE)")
        blocker.execute("BEGIN; LOCK t")
        assert main([*command, "1"]) == 1
        assert "statement timeout" in capsys.readouterr().err
    for wrong in ("1.5", "-1", "2000001", "0000000002000001"):
        with pytest.raises(SystemExit):
            main([*command, wrong])
        assert "expected a number from 0 to 2000000" in capsys.readouterr().err
