"""Extensions written in SQL: one of our own with an update script, and Debian's pgTAP."""

from pathlib import Path

import psycopg
import pytest

from tests.e2e.test_backup import back_up, needs_pg_dump, restore
from tests.e2e.test_ddl_dump import dump
from tests.lib.node_process import NodeFailed, running

OWN = Path(__file__).parent / "extensions"
DEBIAN = Path("/usr/share/postgresql/15/extension")


def fill_ledger(node, database):
    """Each statement has a connection of its own, so in a cluster it goes to the next node."""
    node.connect().execute(f"CREATE DATABASE {database}")
    for statement in (
        "CREATE SCHEMA books",
        "CREATE EXTENSION ledger SCHEMA books VERSION '1.0' CASCADE",
        "INSERT INTO books.currency VALUES ('XTS')",
        "INSERT INTO books.entry (value) VALUES ((2, 'EUR')), ((3, 'EUR')), ((7, 'XTS'))",
        "BEGIN; ALTER EXTENSION ledger UPDATE; ROLLBACK",
        "DO $$ BEGIN ASSERT books.total() = 12; END $$",
        "ALTER EXTENSION ledger UPDATE",
        "REVOKE SELECT ON books.entry FROM PUBLIC",
    ):
        node.connect(dbname=database).execute(statement)


def check_ledger(node, database):
    found = node.connect(dbname=database).execute(
        "SELECT extversion, books.total('EUR'), extconfig[1]::regclass::text,"
        " array(SELECT code::text FROM books.currency ORDER BY 1),"
        " has_table_privilege('public', 'books.entry', 'SELECT'),"
        " (SELECT last_value >= 3 FROM books.entry_id_seq)"
        " FROM pg_extension WHERE extname = 'ledger'"
    )
    assert found.fetchall() == [("1.1", 5, "books.currency", ["CHF", "EUR", "XTS"], False, True)]


@needs_pg_dump
def test_an_extension_is_installed_updated_and_dumped(serve, tmp_path):
    with serve(tmp_path, "--extension-dir", str(OWN)) as node:
        fill_ledger(node, "shop")
        for _ in range(3):
            check_ledger(node, "shop")
        text = dump(node, "shop")
        assert not any(word in text for word in ("CREATE TABLE", "CHF", "GRANT"))
        node.connect().execute("CREATE DATABASE loaded")
        node.psql("-q", "-d", node.dsn(dbname="loaded"), script=text)
        check_ledger(node, "loaded")
        node.connect(dbname="loaded").execute("DROP EXTENSION ledger, citext; DROP SCHEMA books")


def test_an_installed_extension_needs_no_files(store, tmp_path):
    with running(store, "--extension-dir", str(OWN)) as node:
        fill_ledger(node, "shop")
        back_up(node, tmp_path / "backup")
    with running(store) as node:
        restore(node, tmp_path / "backup", "--database", "shop=restored")
        node.connect().execute("CREATE DATABASE copied TEMPLATE shop")
        for database in ("shop", "restored", "copied"):
            check_ledger(node, database)
        with pytest.raises(psycopg.NotSupportedError, match="node 1, which has no --extension-dir"):
            node.connect().execute("CREATE EXTENSION ledger")


def test_a_missing_directory_is_refused_at_the_start(store, tmp_path):
    flags = "--extension-dir", str(tmp_path / "none")
    with pytest.raises(NodeFailed, match="none: not a directory"), running(store, *flags):
        pass


@pytest.mark.skipif(not (DEBIAN / "pgtap.control").exists(), reason="pgTAP is not installed")
def test_pgtap_from_debians_directory(serve, tmp_path):
    with serve(tmp_path, "--extension-dir", str(DEBIAN)) as node:
        node.connect().execute("CREATE EXTENSION pgtap; CREATE EXTENSION hstore")
        node.connect().execute("CREATE TABLE item (id int PRIMARY KEY, tags hstore)")
        for _ in range(3):
            connection = node.connect(autocommit=False)
            for call, expected in (
                ("plan(6)", "1..6"),
                ("has_extension('pgtap')", "ok 1"),
                ("col_is_pk('item', 'id')", "ok 2"),
                ("col_type_is('item', 'tags', 'hstore')", "ok 3"),
                ("throws_ok('INSERT INTO item VALUES (1), (1)', '23505')", "ok 4"),
                ("results_eq('SELECT generate_series(1, 2)', ARRAY[1, 2])", "ok 5"),
                ("has_column('item', 'price')", "not ok 6"),
                ("finish()", "# Looks like you failed 1 test of 6"),
            ):
                assert connection.execute(f"SELECT {call}").fetchone()[0].startswith(expected)
            connection.rollback()
        for name in ("dblink", "seg"):
            with pytest.raises(psycopg.NotSupportedError, match="needs a module written in C"):
                node.connect().execute(f"CREATE EXTENSION {name}")
        node.connect().execute("DROP EXTENSION pgtap")
