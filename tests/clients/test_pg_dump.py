"""pg_dump and pg_restore carry every kind of object between nodes and PostgreSQL.

``dump/library.sql`` makes the objects and ``dump/library_use.sql`` uses them. ``library.dump`` and
``library_use.out`` beside them are what PostgreSQL 15 makes of both; ``GOLDEN_REWRITE=1`` records.
"""

import os
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from psycopg.conninfo import make_conninfo

from tests.isolation.postgresql import BINARIES, running_postgresql
from tests.lib.dumps import COPY_ROWS, WITHOUT_CONTENT, comparable, output_of
from tests.lib.node_process import SqlServer
from tests.lib.servers import Serve

FOLDER = Path(__file__).parent / "dump"
RECORDED_DUMP = FOLDER / "library.dump"
RECORDED_USE = FOLDER / "library_use.out"
MAPPING_AND_SUBSCRIPTION = """
CREATE FOREIGN DATA WRAPPER idle; CREATE SERVER far FOREIGN DATA WRAPPER idle;
CREATE USER MAPPING FOR librarian SERVER far OPTIONS (password 'secret');
CREATE SUBSCRIPTION news CONNECTION 'host=127.0.0.1' PUBLICATION news
    WITH (connect = false, slot_name = NONE)
"""

pytestmark = pytest.mark.skipif(
    not (BINARIES / "pg_dump").exists(), reason="the clients of PostgreSQL 15 are not installed"
)


def run(program: str, dsn: str, *arguments: str | Path, script: str = "") -> str:
    return output_of(BINARIES / program, dsn, *arguments, script=script)


def execute(dsn: str, script: str) -> None:
    run("psql", dsn, "-Xq", "-v", "ON_ERROR_STOP=1", script=script)


def new_database(server: str, name: str, script: str) -> str:
    execute(server, f"CREATE DATABASE {name}")
    dsn = make_conninfo(server, dbname=name)
    execute(dsn, script)
    return dsn


def dump(dsn: str) -> str:
    return comparable(run("pg_dump", dsn))


def use(dsn: str) -> str:
    return run("psql", dsn, "-XA", script=(FOLDER / "library_use.sql").read_text())


@pytest.fixture(scope="module")
def dumped_node(serve: Serve, tmp_path_factory: pytest.TempPathFactory) -> Iterator[SqlServer]:
    with serve(tmp_path_factory.mktemp("dump")) as node:
        execute(node.dsn(), "CREATE ROLE librarian")
        yield node


@pytest.fixture
def server(dumped_node: SqlServer) -> str:
    return dumped_node.dsn()


@pytest.fixture(scope="module")
def library(dumped_node: SqlServer) -> str:
    return new_database(dumped_node.dsn(), "library", (FOLDER / "library.sql").read_text())


@pytest.fixture(scope="module")
def archive(library: str, tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("archive") / "library"
    assert run("pg_dump", library, "--format=custom", "--file", path) == ""
    return path


@pytest.mark.skipif(not (BINARIES / "initdb").exists(), reason="PostgreSQL 15 is not installed")
def test_into_postgresql_and_back(server: str, library: str) -> None:
    first = dump(library)
    with running_postgresql() as postgresql:
        execute(postgresql, "CREATE ROLE librarian")
        original = new_database(postgresql, "original", (FOLDER / "library.sql").read_text())
        # Not the recording: 15.20 writes AS before the alias of MERGE's target, 15.18 does not.
        expected = dump(original)
        if os.environ.get("GOLDEN_REWRITE") == "1":
            RECORDED_DUMP.write_text(expected)
            RECORDED_USE.write_text(use(original))
        there = new_database(postgresql, "there", first)
        second = dump(there)
        assert use(there) == RECORDED_USE.read_text()
    assert second == expected
    assert dump(new_database(server, "back", second)) == first


def test_a_node_dumps_what_postgresql_dumps(library: str) -> None:
    assert dump(library) == RECORDED_DUMP.read_text()


def test_objects_work_after_a_dump_of_postgresql_is_restored(server: str) -> None:
    restored = new_database(server, "restored", RECORDED_DUMP.read_text())
    assert dump(restored) == RECORDED_DUMP.read_text()
    assert use(restored) == RECORDED_USE.read_text()


def test_a_dump_has_the_definitions_of_its_snapshot(dumped_node: SqlServer) -> None:
    dsn = new_database(dumped_node.dsn(), "migrated", (FOLDER / "library.sql").read_text())
    execute(dsn, MAPPING_AND_SUBSCRIPTION)
    before = run("pg_dump", dsn, "--schema-only")
    with dumped_node.connect(dbname="migrated") as exporter:
        exporter.execute("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY")
        (snapshot,) = exporter.execute("SELECT pg_export_snapshot()").fetchone()
        execute(dsn, (FOLDER / "library_migration.sql").read_text())
        execute(dsn, "DROP SERVER far CASCADE; DROP SUBSCRIPTION news")
        during = run("pg_dump", dsn, "--schema-only", f"--snapshot={snapshot}")
    assert comparable(during) == comparable(before)
    assert len(run("pg_dump", dsn, "--schema-only")) < len(before) * 0.8


def test_a_snapshot_shows_no_password_that_postgresql_would_hide(dumped_node: SqlServer) -> None:
    dsn = new_database(dumped_node.dsn(), "mapped", MAPPING_AND_SUBSCRIPTION)
    execute(dsn, "CREATE USER MAPPING FOR PUBLIC SERVER far OPTIONS (password 'old')")
    shown = "SELECT umoptions FROM pg_user_mappings WHERE usename = 'public'"
    with dumped_node.connect(dbname="mapped") as reader:
        reader.execute("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET ROLE librarian")
        reader.execute("SELECT count(*) FROM pg_class")
        execute(dsn, "DROP USER MAPPING FOR PUBLIC SERVER far; ALTER SERVER far OWNER TO librarian")
        assert reader.execute(shown).fetchall() == [(None,)]
        reader.execute("ROLLBACK")
        execute(
            dsn, "ALTER SERVER far OWNER TO nodedb; GRANT USAGE ON FOREIGN SERVER far TO librarian"
        )
        own = shown.replace("public", "librarian")
        reader.execute("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET ROLE librarian")
        assert reader.execute(own).fetchall() == [(["password=secret"],)]
        execute(dsn, "REVOKE USAGE ON FOREIGN SERVER far FROM librarian")
        assert reader.execute(own).fetchall() == [(None,)]
    execute(dsn, "DROP SERVER far CASCADE; DROP SUBSCRIPTION news")


def test_backslashes_survive_without_standard_strings(server: str) -> None:
    script = r"""
        CREATE TABLE t (p text DEFAULT 'C:\new', "z\'" text CHECK ("z\'" ~ '^\d+$'))
            PARTITION BY LIST (p);
        CREATE TABLE part PARTITION OF t FOR VALUES IN ('C:\new', 'it''s\');
        CREATE VIEW v AS SELECT regexp_replace('a1d', '\d', '', 'g');
        CREATE FUNCTION f(a text = '\t') RETURNS text RETURN a || '\n';
        INSERT INTO t VALUES (DEFAULT, '12')"""
    original = new_database(server, "escaping", script)
    expected = dump(original)
    execute(server, "ALTER DATABASE escaping SET standard_conforming_strings = off")
    escaped = run("pg_dump", original)
    assert "SET standard_conforming_strings = off" in escaped
    assert dump(new_database(server, "escaped", escaped)) == expected


def test_options_of_toast_tables_are_left_out(server: str) -> None:
    table = "CREATE TABLE t (s text) WITH (toast.autovacuum_enabled = off, fillfactor = 70)"
    assert "WITH (fillfactor='70');" in dump(new_database(server, "toasted", table))


def test_restore_replaces_what_is_there(server: str, archive: Path) -> None:
    target = new_database(server, "cleaned", "")
    assert run("pg_restore", target, archive) == ""
    execute(target, "DELETE FROM book")
    assert run("pg_restore", target, "--clean", "--single-transaction", archive) == ""
    assert dump(target) == RECORDED_DUMP.read_text()


def test_rows_are_restored_without_firing_triggers(server: str, archive: Path) -> None:
    target = new_database(server, "refilled", "")
    assert run("pg_restore", target, "--schema-only", archive) == ""
    assert run("pg_restore", target, "--data-only", "--disable-triggers", archive) == ""
    assert COPY_ROWS.findall(dump(target)) == COPY_ROWS.findall(RECORDED_DUMP.read_text())


def test_several_jobs_dump_and_restore(server: str, library: str, tmp_path: Path) -> None:
    folder, target = tmp_path / "library", new_database(server, "by_jobs", "")
    assert run("pg_dump", library, "--jobs=3", "--format=directory", "--file", folder) == ""
    assert run("pg_restore", target, "--jobs=3", folder) == ""
    assert dump(target) == RECORDED_DUMP.read_text()


def test_restore_cleans_an_empty_database_and_makes_one_anew(server: str, tmp_path: Path) -> None:
    script = """CREATE SCHEMA s; CREATE TYPE s.e AS ENUM ('a'); CREATE DOMAIN s.d AS s.e;
        CREATE TABLE s.t (id serial PRIMARY KEY, d s.d, up int REFERENCES s.t);
        CREATE VIEW s.v AS TABLE s.t; CREATE FUNCTION s.f(s.t) RETURNS int RETURN 1;
        CREATE POLICY p ON s.t USING (true); INSERT INTO s.t (d) VALUES ('a');"""
    source, path = new_database(server, "small", script), tmp_path / "small"
    expected = dump(source)
    assert run("pg_dump", source, "--format=custom", "--file", path) == ""
    empty = new_database(server, "empty", "")
    assert run("pg_restore", empty, "--clean", "--if-exists", path) == ""
    assert dump(empty) == expected
    execute(source, "DROP SCHEMA s CASCADE")
    assert run("pg_restore", server, "--clean", "--create", path) == ""
    assert dump(source) == expected


def test_pg_dumpall_brings_roles_and_databases(serve: Serve, tmp_path: Path) -> None:
    def dump_all(dsn: str) -> str:
        return WITHOUT_CONTENT.sub("", run("pg_dumpall", dsn))

    roles = """CREATE ROLE librarian; CREATE ROLE reader LOGIN PASSWORD 'x' IN ROLE librarian;
        ALTER ROLE reader SET work_mem = '8MB';"""
    with serve(tmp_path / "first") as first, serve(tmp_path / "second") as second:
        execute(first.dsn(), roles)
        new_database(first.dsn(), "library", (FOLDER / "library.sql").read_text())
        script = dump_all(first.dsn())
        said = run("psql", second.dsn(), "-Xq", "-o", os.devnull, script=script)
        assert re.findall(r"ERROR: +(.*)", said) == [
            'role "nodedb" already exists',
            'database "nodedb" already exists',
        ]
        assert dump_all(second.dsn()) == script


@pytest.mark.parametrize(
    "command",
    [
        "vacuumdb --analyze --freeze --jobs=2",
        "vacuumdb --analyze-only",
        "vacuumdb --full --table=book",
        "reindexdb --jobs=2",
    ],
)
def test_maintenance_runs_without_a_warning(library: str, command: str) -> None:
    program, *options = command.split()
    assert run(program, library, "--quiet", *options) == ""
