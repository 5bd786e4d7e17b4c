"""Large objects as drivers and tools use them; their SQL is in the oracle's corpus."""

from __future__ import annotations

import io
import random
import shutil
import struct
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import TYPE_CHECKING, Any

import psycopg2
import pytest
from psycopg import errors

from tests.lib.cluster_process import query, wait_for
from tests.lib.raw_client import RawClient, message

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.lib.node_process import NodeProcess
    from tests.lib.servers import Serve

READ, WRITE = 0x40000, 0x20000
LISTING = """
SELECT oid, lomowner::regrole::text, lomacl::text, obj_description(oid, 'pg_largeobject'),
    md5(lo_get(oid)) FROM pg_largeobject_metadata ORDER BY 1
"""
OWNED = """
CREATE ROLE keeper; CREATE ROLE "a guest";
SELECT lo_from_bytea(7, 'seven'), lo_create(8), lo_from_bytea(0, repeat('x', 9000)::bytea);
SELECT lo_put(8, 100000, 'far');
ALTER LARGE OBJECT 7 OWNER TO keeper;
GRANT SELECT ON LARGE OBJECT 7, 8 TO "a guest" WITH GRANT OPTION;
COMMENT ON LARGE OBJECT 7 IS 'a note'
"""


@pytest.fixture(scope="module")
def own(serve: Serve, tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    """A node that collects old versions at once."""
    with serve(tmp_path_factory.mktemp("objects"), "--gc-ttl-seconds", "0") as node:
        yield node


def one(connection: Any, text: str, *parameters: object) -> Any:
    return connection.execute(text, parameters or None).fetchone()[0]


def use_as_a_file(node: NodeProcess) -> tuple[int, bytes]:
    """Write, cut and read an object at random, through libpq's FunctionCalls."""
    seed = random.randrange(1 << 32)
    print("seed", seed)
    rng, model = random.Random(seed), io.BytesIO()
    with closing(psycopg2.connect(node.dsn())) as connection:
        large = connection.lobject(0, "rwb")
        for _ in range(60):
            at, count = rng.choice((0, 2047, 2048, rng.randrange(20000))), rng.randrange(1, 7000)
            assert large.seek(at) == model.seek(at)
            match rng.choice(("write", "write", "read", "cut", "commit")):
                case "write":
                    data = rng.randbytes(count)
                    assert large.write(data) == model.write(data)
                case "read":
                    assert large.read(count) == model.read(count)
                case "cut":
                    large.truncate(at)
                    model = io.BytesIO(model.getvalue()[:at].ljust(at, b"\0"))
                case _:
                    connection.commit()
                    large = connection.lobject(large.oid, "rwb")
        connection.commit()
        return large.oid, model.getvalue()


def test_an_object_behaves_as_a_file(own: NodeProcess) -> None:
    oid, data = use_as_a_file(own)
    assert query(own, f"SELECT lo_get({oid})") == [(data,)]


def test_a_reader_keeps_its_snapshot_and_a_writer_sees_the_newest(own: NodeProcess) -> None:
    with own.connect() as other, own.connect(autocommit=False) as opened:
        oid = one(other, "SELECT lo_from_bytea(0, 'old')")
        opened.execute(f"SELECT lo_open({oid}, {READ}), lo_open({oid}, {WRITE})")
        other.execute(f"SELECT lo_put({oid}, 0, 'newer')")
        other.execute("VACUUM")
        assert one(opened, "SELECT loread(1, 9)") == b"newer"
        other.execute(f"SELECT lo_unlink({oid})")
        other.execute("VACUUM")
        assert one(opened, "SELECT loread(0, 9)") == b"old"
        with pytest.raises(errors.UndefinedObject):
            opened.execute("SELECT lowrite(1, 'orphan')")


def test_the_first_objects_of_a_database_do_not_wait_for_each_other(own: NodeProcess) -> None:
    query(own, "CREATE DATABASE fresh")
    with own.connect(dbname="fresh", autocommit=False) as first:
        taken = one(first, "SELECT lo_create(0)")
        with own.connect(dbname="fresh") as second:
            second.execute("SET lock_timeout = '5s'")
            made = one(second, "SELECT lo_create(0)")
            first.rollback()
            assert one(second, "SELECT array_agg(oid) FROM pg_largeobject_metadata") == [made]
            assert made != taken
            second.execute(f"SELECT lo_create(g) FROM generate_series({made + 1}, {made + 50}) g")
            assert one(second, "SELECT lo_create(0)") == made + 51
    query(own, "DROP DATABASE fresh")


@pytest.mark.parametrize(
    ("work", "waiting", "left"),
    [
        ("SELECT lo_put(90, 5000, 'x')", "SELECT lo_unlink(90)", "loid FROM pg_largeobject"),
        ("SET ROLE maker; SELECT lo_create(91)", "DROP ROLE maker", ""),
    ],
)
def test_removal_waits_for_writers(own: NodeProcess, work: str, waiting: str, left: str) -> None:
    query(own, "SELECT lo_create(90)" if left else "CREATE ROLE maker")
    with own.connect(autocommit=False) as writer, ThreadPoolExecutor() as pool:
        writer.execute(work)
        removal = pool.submit(query, own, waiting)
        blocked = "SELECT 1 FROM pg_stat_activity WHERE wait_event_type = 'Lock'"
        wait_for(lambda: query(own, blocked), 20, "waiting statement")
        writer.commit()
        if left:
            assert removal.result() == [(1,)]
            assert query(own, f"SELECT {left} WHERE loid = 90") == []
        else:
            assert isinstance(removal.exception(), errors.DependentObjectsStillExist)


@pytest.mark.parametrize(
    ("statement", "error"),
    [
        ("SELECT lo_create(0)", errors.ReadOnlySqlTransaction),
        ("SELECT lo_unlink(1)", errors.ReadOnlySqlTransaction),
        ("SELECT lo_put(1, 0, '')", errors.ReadOnlySqlTransaction),
        (f"SELECT lo_open(1, {WRITE})", errors.ReadOnlySqlTransaction),
        ("SELECT lo_import('a file')", errors.FeatureNotSupported),
    ],
)
def test_refusals(own: NodeProcess, statement: str, error: type[Exception]) -> None:
    with own.connect() as connection, pytest.raises(error):
        connection.execute(f"BEGIN READ ONLY; {statement}")


def test_the_store_is_out_of_reach(own: NodeProcess) -> None:
    query(own, "SELECT lo_create(0)")
    with pytest.raises(errors.UndefinedTable):
        query(own, "DELETE FROM pg_large_objects.objects")
    for text in (
        "DROP SCHEMA pg_large_objects CASCADE",
        "ALTER SCHEMA pg_large_objects RENAME TO a",
    ):
        with pytest.raises(errors.InsufficientPrivilege):
            query(own, text)


def call(oid: int, *arguments: bytes, result_format: int = 0) -> bytes:
    values = b"".join(struct.pack("!i", len(each)) + each for each in arguments)
    head = struct.pack("!IhH", oid, 0, len(arguments))
    return message(b"F", head + values + struct.pack("!h", result_format))


def test_function_calls_check_as_statements_do(own: NodeProcess) -> None:
    query(own, "CREATE TABLE noted (a int)")
    query(
        own, "CREATE FUNCTION note(a int) RETURNS void BEGIN ATOMIC INSERT INTO noted SELECT a; END"
    )
    query(own, "REVOKE ALL ON FUNCTION note FROM PUBLIC; CREATE ROLE caller")
    ((note,),) = query(own, "SELECT 'note'::regproc::oid")
    lower, count, series = 870, 2147, 1067
    with closing(RawClient(own.host, own.port)) as client:
        assert client.batch(call(note, b"5"), sync=False) == [("V", None), ("Z", "I")]
        client.simple("SET ROLE caller")
        for sent, sqlstate in (
            (call(note, b"6"), "42501"),
            (call(1), "42883"),
            (call(lower), "08P01"),
            (call(lower, b"\xff"), "22021"),
            (call(lower, b"A", result_format=2), "22023"),
            (call(count, b"1"), "0A000"),
            (call(series, b"1", b"2"), "0A000"),
        ):
            assert client.batch(sent, sync=False) == [("E", sqlstate), ("Z", "I")]
        client.simple("BEGIN; SELECT 1 / 0")
        assert client.batch(call(lower, b"A"), sync=False) == [("E", "25P02"), ("Z", "E")]
    assert query(own, "SELECT a FROM noted") == [(5,)]


def tool(name: str, *arguments: object) -> None:
    if (program := shutil.which(name)) is None:
        pytest.skip(f"{name} is not installed")
    done = subprocess.run([program, *map(str, arguments)], capture_output=True, check=False)
    assert done.returncode == 0, done.stderr


@pytest.mark.usefixtures("needs_psql")
def test_psql_dumps_and_vacuumlo(own: NodeProcess, tmp_path: Path) -> None:
    query(own, "CREATE DATABASE dumped")
    query(own, "CREATE DATABASE restored")
    data = random.Random(1).randbytes(100_000)
    (tmp_path / "in").write_bytes(data)
    script = f"\\c dumped\n{OWNED};\n\\lo_import {tmp_path}/in imported\n"
    shown = own.psql(script=f"{script}\\lo_export :LASTOID {tmp_path}/out\n\\lo_list+").stdout
    assert (tmp_path / "out").read_bytes() == data
    assert "imported" in shown
    assert "keeper=rw/keeper" in shown
    tool("pg_dump", "-Fc", "-f", tmp_path / "dump", own.dsn(dbname="dumped"))
    tool("pg_restore", "-c", "--if-exists", "-d", own.dsn(dbname="restored"), tmp_path / "dump")
    with own.connect(dbname="dumped") as source, own.connect(dbname="restored") as target:
        assert target.execute(LISTING).fetchall() == source.execute(LISTING).fetchall()
        target.execute("CREATE TABLE kept AS SELECT 8::oid")
        tool("vacuumlo", "-h", own.host, "-p", own.port, "-U", "nodedb", "restored")
        assert [row[0] for row in target.execute(LISTING)] == [8]
