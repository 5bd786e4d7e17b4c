"""What stops an import is named with its line, and leaves nothing behind."""

import bz2
import gzip
import json
import lzma
import signal
import socket

import pyarrow
import pytest

from nodedb.cli.importer import script, stream
from nodedb.cli.importer.postgresql import programs
from tests.lib.node_process import running
from tests.moving.importing import MYSQL_HEAD, Importer, wait_until

DUMPS = {
    "mysql": "/*!40101 SET @OLD_SQL_MODE=@@SQL_MODE */;\nCREATE TABLE t (a int, b text);\n"
    "INSERT INTO t VALUES (1,'Größe;\\n'),\n(2,'it\\'s');\n/*!40101 SET SQL_MODE=@OLD_SQL_MODE "
    "*/;\n",
    "sqlite": "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION; CREATE TABLE t (a int, b text);\n"
    "INSERT INTO t VALUES(1,'Größe;\n'); INSERT INTO t VALUES(2,'it''s');\nCOMMIT;\n",
    "postgresql": "-- PostgreSQL database dump\n"
    "CREATE TABLE t (a int, b text); COPY t FROM stdin;\n"
    "1\tGröße;\\n\n2\tit's\n\\.\n-- PostgreSQL database dump complete\n",
    "cockroachdb": "CREATE TABLE t (a INT8 NULL, b STRING NULL,\nFAMILY f (a, b));\n"
    "INSERT INTO t (a, b) VALUES (1, e'Größe;\\n'),\n(2, e'it\\'s');\n",
}
ROWS = [(1, "Größe;\n"), (2, "it's")]
ENDLESS = (
    MYSQL_HEAD + "CREATE TABLE t (a int);\nINSERT INTO t VALUES " + "(1),\n" * 200_000
).encode()
FORMS = {
    "gzip": gzip.compress,
    "bzip2": bz2.compress,
    "xz": lzma.compress,
    "zstd": lambda data: pyarrow.compress(data, "zstd", asbytes=True),
    "lz4": lambda data: pyarrow.compress(data, "lz4", asbytes=True),
}


@pytest.mark.parametrize("kind", DUMPS)
def test_what_no_dialect_knows(importer: Importer, kind: str) -> None:
    lines = DUMPS[kind].count("\n")
    dump = importer.file(DUMPS[kind] + "\nFROBNICATE t;\n")
    assert f"dump.sql:{lines + 2}: refused: FROBNICATE t" in importer.fails(dump)
    importer.run(dump, "--keep-going", status=3)
    assert importer.rows("SELECT * FROM t ORDER BY a") == ROWS


@pytest.mark.parametrize("kind", ["mysql", "postgresql", "cockroachdb"])
@pytest.mark.parametrize("column", ["b int SPARKLING", "b sparkle"])
def test_a_column_that_no_dialect_knows(importer: Importer, kind: str, column: str) -> None:
    errors = importer.fails(
        importer.file(f"CREATE TABLE t (\na int,\n{column}\n);"), "--from", kind
    )
    assert "dump.sql:3: refused" in errors
    assert "sparkl" in errors.lower()


@pytest.mark.parametrize("kind", DUMPS)
def test_a_cut_dump(importer: Importer, kind: str) -> None:
    whole = DUMPS[kind]
    ends = [whole.index("Größe") + 2, whole.index("2", whole.index("Größe"))]
    if kind != "cockroachdb":  # Its dumps have no last line by which to tell.
        ends.append(whole.rindex("\n", 0, -1) + 1)
    for end in ends:
        errors = importer.fails(importer.file(whole[:end]), "--keep-going")
        assert "the dump is cut" in errors
        assert "dump.sql:" in errors


@pytest.mark.parametrize("form", FORMS)
def test_compressed_dumps_whole_and_cut(importer: Importer, form: str) -> None:
    packed = FORMS[form](DUMPS["mysql"].encode())
    assert "cut or damaged" in importer.fails(importer.file(packed[:-9]))
    importer.text(packed)
    assert importer.rows("SELECT * FROM t ORDER BY a") == ROWS


@pytest.mark.parametrize(
    ("kind", "encoding"),
    list(zip(DUMPS, ["utf-16", "utf-8-sig", "utf-16-be", "utf-32"], strict=True)),
)
def test_dumps_that_windows_has_saved(importer: Importer, kind: str, encoding: str) -> None:
    importer.text(DUMPS[kind].replace("\n", "\r\n").encode(encoding))
    assert importer.rows("SELECT * FROM t ORDER BY a") == ROWS


@pytest.mark.parametrize("kind", DUMPS)
def test_another_encoding_is_not_guessed(importer: Importer, kind: str) -> None:
    dump = importer.file(DUMPS[kind].encode("cp1252"))
    errors = importer.fails(dump)
    assert "dump.sql:3: " in errors
    assert "--encoding" in errors
    importer.run(dump, "--encoding", "cp1252")
    assert importer.rows("SELECT * FROM t ORDER BY a") == ROWS


@pytest.mark.parametrize("kind", DUMPS)
def test_a_buffer_may_end_anywhere(importer: Importer, kind: str, monkeypatch) -> None:
    monkeypatch.setattr(stream, "CHUNK_BYTES", 1)
    monkeypatch.setattr(script, "_LOOK_AHEAD_BYTES", 45)
    importer.text(DUMPS[kind], "--from", kind)
    assert importer.rows("SELECT * FROM t ORDER BY a") == ROWS


def test_a_quote_that_is_never_closed_does_not_fill_the_memory(importer, monkeypatch) -> None:
    monkeypatch.setattr(script, "STATEMENT_BYTES_MAX", 1 << 20)
    dump = importer.file(MYSQL_HEAD + "CREATE TABLE t (a int COMMENT '" + "x" * (5 << 20))
    assert (
        "dump.sql:2: a quote is not closed, or a statement or row has more than 1 MiB"
        in importer.fails(dump)
    )


def test_rows_that_do_not_fit(importer: Importer) -> None:
    rows = [f"({n},'2020-01-01')" for n in range(9000)]
    bad = {17: "(17,'2020-00-15')", 4100: "(4099,NULL)", 8000: "(1,2,3)"}
    bad |= {n: f"({n},'never')" for n in range(8970, 9000)}
    values = ",\n".join(bad.get(n, row) for n, row in enumerate(rows))
    dump = importer.file(
        f"{MYSQL_HEAD}CREATE TABLE t (a int PRIMARY KEY, b date); INSERT INTO t VALUES\n{values};"
    )
    report = importer.folder / "report.jsonl"
    assert 'refused: a row of "t"' in importer.fails(dump)
    listed = importer.run(dump, "--keep-going", "--report", str(report), status=3).listed
    assert "13 more, which --report FILE lists" in listed
    records = {
        record["line"] - 3: record for record in map(json.loads, report.read_text().splitlines())
    }
    assert records.keys() == bad.keys()
    assert records[17]["row"] == "17\t2020-00-15"
    assert importer.rows("SELECT a FROM t ORDER BY a") == [
        (n,) for n in range(9000) if n not in bad
    ]


def test_a_dry_run_lists_all_and_tells_how_the_import_would_end(importer: Importer) -> None:
    dump = importer.file(
        MYSQL_HEAD
        + "CREATE TABLE t (a int DEFAULT (sparkle()),\nb int AS (sparkle(a)), c int DEFAULT 1);\n"
        "INSERT INTO t (a) VALUES ('x');\nCREATE VIEW v AS SELECT sparkle(a) FROM t;"
    )
    listed = importer.run(dump, "--dry-run", status=1).listed
    for line in (
        "2: left out: the default of t.a",
        "3: refused: the formula of t.b",
        "4: refused: a row",
        "5: left out: view",
    ):
        assert f"dump.sql:{line}" in listed
    assert "2: left out" in importer.fails(dump, "--strict")
    importer.run(dump, "--dry-run", "--keep-going", status=3)
    assert importer.traces() == []


def test_sources_that_are_none(importer: Importer) -> None:
    assert "it is empty" in importer.fails(importer.file(""))
    assert "give --from" in importer.fails(importer.file("CREATE TABLE t (a float);"))
    assert "unpack the dump" in importer.fails(importer.file(b"PK\3\4"))
    assert "pg_dumpall" in importer.fails(importer.file("-- PostgreSQL database cluster dump\n"))
    (importer.folder / "empty").mkdir()
    assert "it holds no dump" in importer.fails(importer.folder / "empty")
    assert "No such file" in importer.fails(importer.folder / "missing")
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        errors = importer.fails(f"mysql://root:secret@127.0.0.1:{closed.getsockname()[1]}/shop")
    assert "Can't connect" in errors
    errors += importer.fails("postgresql://root:secret/secret@127.0.0.1/shop")
    assert "%2F" in errors
    assert "secret" not in errors


def test_a_database_that_exists_is_not_touched(importer: Importer) -> None:
    importer.text(DUMPS["mysql"])
    assert "exists: an import makes a new one" in importer.text(DUMPS["sqlite"], status=1).errors
    assert importer.rows("SELECT * FROM t ORDER BY a") == ROWS


@pytest.mark.parametrize(
    "ending",
    [
        signal.SIGINT,
        *(pytest.param(each, marks=pytest.mark.slow) for each in (signal.SIGTERM, signal.SIGKILL)),
    ],
)
def test_an_import_that_is_ended(importer: Importer, ending: signal.Signals) -> None:
    with importer.start("-") as process:
        process.stdin.write(ENDLESS)
        process.stdin.flush()
        # Rows arrive though the statement has no end yet, and under another name.
        importer.wait_for_rows("t")
        assert importer.database not in importer.traces()
        assert "another import" in importer.text(DUMPS["mysql"], status=1).errors
        process.send_signal(ending)
        process.wait(60)
        errors = process.stderr.read()
    if ending != signal.SIGKILL:
        assert (process.returncode, importer.traces()) == (130, [])
        assert b"interrupted\nnodedb: nothing was imported" in errors
    wait_until(
        lambda: (
            not importer.node.connect()
            .execute("SELECT 1 FROM pg_locks WHERE locktype = 'advisory'")
            .fetchall()
        )
    )
    importer.text(DUMPS["mysql"])
    assert importer.traces() == [importer.database]


def test_a_node_that_is_lost(importer: Importer) -> None:
    with running(importer.folder / "store") as node:
        importer.node = node
        with importer.start("-", "--keep-going") as process:
            process.stdin.write(ENDLESS)
            process.stdin.flush()
            importer.wait_for_rows("t")
            node.kill()
            errors = process.communicate(b"(1);", timeout=60)[1]
        assert process.returncode == 1
        assert b"was lost" in errors
        assert b"could not be dropped; the next import does it" in errors
        node.start()
        importer.text(DUMPS["mysql"])
        assert importer.traces() == [importer.database]


@pytest.mark.parametrize(("byte", "option"), [(b"\0", "--nul-bytes"), (b"\xe9", "--encoding")])
def test_a_byte_that_no_text_has(importer: Importer, byte: bytes, option: str) -> None:
    dump = b"CREATE TABLE t (a int, b text);\nCOPY t (a, b) FROM stdin;\n1\tx%by\n\\.\n" % byte
    errors = importer.fails(importer.file(dump))
    assert "dump.sql:3: refused: a row of t: column b: " in errors
    assert option in errors


@pytest.mark.parametrize(("option", "status"), [("--assume-complete", 0), ("--keep-going", 3)])
def test_an_edited_dump_without_its_end_mark(importer: Importer, option: str, status: int) -> None:
    script = "-- PostgreSQL database dump\nCREATE TABLE t (a int);\nInsert into t Values (1);\n"
    assert option in importer.fails(importer.file(script))
    importer.text(script, option, status=status)
    assert importer.rows("TABLE t") == [(1,)]


@pytest.mark.parametrize("jobs", ["0", "many", "100000"])
def test_a_wrong_number_of_jobs(importer: Importer, jobs: str) -> None:
    with pytest.raises(SystemExit):
        importer.text(DUMPS["mysql"], "--jobs", jobs)
    assert "--jobs: expected a number from 1 to " in importer.capsys.readouterr().err


def test_one_job_is_enough(importer: Importer) -> None:
    importer.text(DUMPS["mysql"], "--jobs", "1")
    assert importer.rows("SELECT * FROM t ORDER BY a") == ROWS


def test_an_archive_includes_no_file(importer: Importer, monkeypatch) -> None:
    program = importer.folder / "pg_restore"
    program.write_text("#!/bin/sh\nprintf '%s\\n' '\\i other.sql'\n")
    program.chmod(0o700)
    monkeypatch.setattr(programs, "find_program", lambda _: str(program))
    (importer.folder / "other.sql").write_text("CREATE TABLE t (a int);")
    errors = importer.fails(importer.file(b"PGDMP" + bytes(100)))
    assert 'cannot include "other.sql": only a script in a folder can' in errors
