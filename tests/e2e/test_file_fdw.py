"""file_fdw: Parquet and CSV files as tables."""

from __future__ import annotations

import datetime as dt
import os
import random
import tempfile
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from pathlib import Path
from typing import TYPE_CHECKING, Any
from uuid import UUID

import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from psycopg import errors

from tests.lib.cluster_process import query
from tests.lib.parquet_files import DUCKDB_VALUES, write_by_duckdb, write_like_pandas

if TYPE_CHECKING:
    from collections.abc import Iterator

    import psycopg

    from tests.lib.node_process import NodeProcess

SETUP = "CREATE EXTENSION file_fdw; CREATE SERVER files FOREIGN DATA WRAPPER file_fdw"
NOON = dt.datetime(2024, 2, 29, 12, 0, 0, 500)
ID = UUID("12345678-1234-5678-1234-567812345678")
BAD_FILE = errors.BadCopyFileFormat


@pytest.fixture
def db(connection: psycopg.Connection) -> Iterator[psycopg.Connection]:
    connection.execute(f"{SETUP}; SET timezone = 'Europe/Berlin'")
    yield connection
    connection.execute("RESET ROLE; DROP EXTENSION file_fdw CASCADE")


def foreign(name: str, columns: str, path: Path, options: str = "format 'parquet'") -> str:
    source = f"SERVER files OPTIONS (filename '{path}', {options})"
    return f"CREATE FOREIGN TABLE {name} ({columns}) {source}"


def rows(db: psycopg.Connection, text: str, *parameters: object) -> list[Any]:
    return db.execute(text, parameters or None).fetchall()


def write_sales(path: Path, count: int = 10_000) -> None:
    numbers = range(count)
    sales = {
        "ID": numbers,
        "shop": [n % 3 for n in numbers],
        "amount": [Decimal(n) / 100 for n in numbers],
        "sold": [NOON + dt.timedelta(hours=n) for n in numbers],
        "note": [f"sale {n:05}" for n in numbers],
    }
    pq.write_table(pa.table(sales), path, row_group_size=1000, write_page_checksum=True)


def test_a_parquet_file_is_read_and_joined(db: psycopg.Connection, tmp_path: Path) -> None:
    write_sales(tmp_path / "sales.parquet")
    (tmp_path / "towns.csv").write_text('shop,town\r\n0,"Bern, old town"\r\n1,Genève\r\n')
    db.execute(
        foreign("sales", "shop int, amount numeric(8,2), id bigint", tmp_path / "sales.parquet")
    )
    db.execute(
        foreign(
            "towns", "shop int, town text", tmp_path / "towns.csv", "format 'csv', header 'match'"
        )
    )
    db.execute("CREATE TABLE shops (shop int PRIMARY KEY, name text)")
    db.execute("INSERT INTO shops VALUES (0, 'north'), (1, 'south'), (2, 'west')")
    db.execute("ANALYZE sales")
    joined = """
        SELECT name, town, count(*), sum(amount) FROM sales JOIN shops USING (shop)
        LEFT JOIN towns USING (shop) WHERE id >= 100 GROUP BY 1, 2 ORDER BY 1
    """
    assert rows(db, joined) == [
        (name, town, len(ids), Decimal(sum(ids)) / 100)
        for shop, (name, town) in enumerate(
            (("north", "Bern, old town"), ("south", "Genève"), ("west", None))
        )
        if (ids := [n for n in range(100, 10_000) if n % 3 == shop])
    ]
    assert rows(db, "SELECT count(*) FROM sales") == [(10_000,)]
    assert rows(db, "SELECT reltuples FROM pg_class WHERE relname = 'sales'") == [(10_000,)]


def test_only_what_is_needed_is_read(db: psycopg.Connection, tmp_path: Path) -> None:
    """All of one column is damaged, and all columns of every row group but two."""
    path = tmp_path / "sales.parquet"
    write_sales(path)
    data, metadata = bytearray(path.read_bytes()), pq.read_metadata(path)
    for group in range(metadata.num_row_groups):
        for column in range(metadata.num_columns) if group not in (4, 5) else (2,):
            chunk = metadata.row_group(group).column(column)
            start, size = chunk.dictionary_page_offset, chunk.total_compressed_size
            data[start : start + size] = b"\xff" * size
    path.write_bytes(data)
    db.execute(foreign("sales", "id int, amount numeric, sold timestamp, note text", path))
    hours = [NOON + dt.timedelta(hours=n) for n in (3999, 6000)]
    for condition, parameters, count in (
        ("id BETWEEN 4000 AND 5999", (), 2000),
        ("3999 < id AND id < %s", (6000,), 2000),
        ("id = 4000 + 999", (), 1),
        ("sold > %s AND sold < %s", hours, 2000),
        ("note = 'sale 05000'", (), 1),
    ):
        assert rows(db, f"SELECT count(id) FROM sales WHERE {condition}", *parameters) == [(count,)]
    for text in (
        "id FROM sales WHERE id BETWEEN 4000 AND 6000",
        "amount FROM sales WHERE id = 4000",
    ):
        with pytest.raises(BAD_FILE, match=r"sales\.parquet"):
            db.execute(f"SELECT {text}")


def test_nan_is_above_what_statistics_say(db: psycopg.Connection, tmp_path: Path) -> None:
    pq.write_table(pa.table({"x": [1.0, float("nan")]}), tmp_path / "f")
    db.execute(foreign("f", "x float8", tmp_path / "f"))
    for condition in ("x > 5", "x = 'NaN'", "x < 'NaN'", "x > 'Infinity'"):
        assert rows(db, f"SELECT count(*) FROM f WHERE {condition}") == [(1,)], condition


IMPORTED = [
    (pa.bool_(), True, "boolean", "true"),
    (pa.int8(), -5, "smallint", "-5"),
    (pa.uint32(), 2**32 - 1, "bigint", "4294967295"),
    (pa.uint64(), 2**64 - 1, "numeric(20,0)", "18446744073709551615"),
    (pa.float32(), 0.1, "real", "0.1"),
    (pa.float64(), float("-inf"), "double precision", "-Infinity"),
    (pa.decimal128(30, 9), Decimal("1e-9"), "numeric(30,9)", "0.000000001"),
    (pa.large_string(), "é\\", "text", "é\\"),
    (pa.dictionary(pa.int32(), pa.string()), "red", "text", "red"),
    (pa.binary(), b"\0\xff", "bytea", "\\x00ff"),
    (pa.uuid(), ID.bytes, "uuid", str(ID)),
    (pa.date32(), dt.date(1969, 12, 31), "date", "1969-12-31"),
    (pa.time64("us"), NOON.time(), "time without time zone", "12:00:00.0005"),
    (pa.timestamp("ns"), 1_700, "timestamp without time zone", "1970-01-01 00:00:00.000002"),
    (pa.timestamp("ms", "Asia/Tokyo"), 0, "timestamp with time zone", "1970-01-01 01:00:00+01"),
    (pa.duration("ms"), -90_000_500, "interval", "-25:00:00.5"),
    (pa.list_(pa.string()), ['a"b', None, "NULL", ""], "text[]", '{"a\\"b",NULL,"NULL",""}'),
    (pa.list_(pa.list_(pa.int32())), [[1], [], None], "jsonb", "[[1], [], null]"),
    (
        pa.struct({"a": pa.float64(), "b": pa.date32()}),
        {"a": 1.5, "b": 1},
        "jsonb",
        '{"a": 1.5, "b": "1970-01-02"}',
    ),
    (pa.map_(pa.int32(), pa.bool_()), [(1, True), (2, None)], "jsonb", '{"1": true, "2": null}'),
    (pa.null(), None, "text", None),
]


@pytest.fixture
def folder() -> Iterator[Path]:
    """One whose path is short enough for a name."""
    with tempfile.TemporaryDirectory(dir="/tmp") as name:
        yield Path(name)


def test_a_folder_is_imported_with_its_types(db: psycopg.Connection, folder: Path) -> None:
    columns = {
        f"C {n}": pa.array([None, value], kind) for n, (kind, value, *_) in enumerate(IMPORTED)
    }
    pq.write_table(pa.table(columns), folder / "kinds.parquet")
    (folder / "broken.parquet").write_text("no")
    db.execute(f'IMPORT FOREIGN SCHEMA "{folder}" EXCEPT (broken) FROM SERVER files INTO public')
    for name, (*_, type_name, text) in zip(columns, IMPORTED, strict=True):
        found = rows(db, f'SELECT pg_typeof("{name}")::text, "{name}"::text FROM kinds')
        assert found == [(type_name.partition("(")[0], each) for each in (None, text)]
    with pytest.raises(BAD_FILE, match=r"broken\.parquet"):
        db.execute(
            f'IMPORT FOREIGN SCHEMA "{folder}" LIMIT TO (broken) FROM SERVER files INTO public'
        )


@pytest.mark.parametrize(
    ("array", "type_name", "expected"),
    [
        (pa.array([3.0]), "int", "3"),
        (pa.array([3.5]), "int", errors.InvalidTextRepresentation),
        (pa.array([70000]), "smallint", errors.NumericValueOutOfRange),
        (pa.array([1.005]), "numeric(4,2)", "1.01"),
        (pa.array(["2024-02-29"]), "date", "2024-02-29"),
        (pa.array(["toolong"]), "varchar(3)", errors.StringDataRightTruncation),
        (pa.array(["a\0"]), "text", errors.DataException),
        (pa.array([b"old"]), "text", "old"),
        (pa.array([b"\xff"]), "text", errors.DataException),
        (pa.array([NOON]), "timestamptz(0)", "2024-02-29 12:00:00+01"),
        (pa.array([[[1, 2], [3, 4]]]), "int[]", "{{1,2},{3,4}}"),
        (pa.array([-1]), "positive", errors.CheckViolation),
    ],
)
def test_values_become_the_column_s_type(
    db: psycopg.Connection, tmp_path: Path, array: Any, type_name: str, expected: Any
) -> None:
    pq.write_table(pa.table({"x": array}), tmp_path / "f.parquet")
    db.execute("CREATE DOMAIN positive int CHECK (VALUE > 0)")
    db.execute(foreign("f", f"x {type_name}", tmp_path / "f.parquet"))
    if isinstance(expected, str):
        assert rows(db, "SELECT x::text FROM f") == [(expected,)]
    else:
        with pytest.raises(expected, match=r"f\.parquet"):
            db.execute("SELECT x FROM f")


def test_what_pyarrow_does_not_report_is_read(db: psycopg.Connection, folder: Path) -> None:
    write_by_duckdb(folder / "duck.parquet", *(case[0] for case in DUCKDB_VALUES))
    far = dt.datetime(9999, 12, 31)
    options = {"row_group_size": 1, "use_deprecated_int96_timestamps": True}
    write_like_pandas(folder / "frame.parquet", {"t": [None, far]}, "id", range(1, 3), **options)
    db.execute(f'IMPORT FOREIGN SCHEMA "{folder}" FROM SERVER files INTO public')
    for n, (_, type_name, text) in enumerate(DUCKDB_VALUES):
        found = rows(db, f"SELECT pg_typeof(c{n}) = '{type_name}'::regtype, c{n}::text FROM duck")
        assert found == [(True, text), (True, None)]
    assert rows(db, "SELECT count(*) FROM duck WHERE c8 > '3000-01-01'") == [(1,)]
    assert rows(db, "SELECT * FROM frame") == [(None, 1), (far, 2)]
    assert rows(db, "SELECT id FROM frame WHERE id > 1") == [(2,)]
    db.execute(foreign("raw", "c0 bytea", folder / "duck.parquet"))
    assert rows(db, "SELECT length(c0) FROM raw") == [(12,), (None,)]


def test_bad_files_are_named(db: psycopg.Connection, tmp_path: Path) -> None:
    path = tmp_path / "sales.parquet"
    write_sales(path, 300)
    whole = path.read_bytes()
    db.execute(foreign("sales", "id int, note text, absent int", path))
    db.execute(foreign("as_csv", "id int", path, "format 'csv'"))
    with pytest.raises(errors.UndefinedColumn, match="Its columns are: ID, shop"):
        db.execute("SELECT absent FROM sales")
    with pytest.raises(errors.DataError, match="looks like Parquet"):
        db.execute("SELECT * FROM as_csv")
    flipped = whole[:200] + bytes([whole[200] ^ 1]) + whole[201:]
    for data in (b"", b"id\n1\n", whole[:-100], flipped, random.Random(1).randbytes(500) + b"PAR1"):
        path.write_bytes(data)
        with pytest.raises(BAD_FILE, match=r"sales\.parquet"):
            db.execute("SELECT id, note FROM sales")
    path.unlink()
    with pytest.raises(errors.UndefinedFile, match=r"sales\.parquet"):
        db.execute("SELECT id FROM sales")
    path.mkdir()
    with pytest.raises(errors.WrongObjectType, match="is a directory"):
        db.execute("SELECT id FROM sales")


def test_csv_has_the_options_and_errors_of_copy(db: psycopg.Connection, tmp_path: Path) -> None:
    path = tmp_path / "f.csv"
    lines = "".join(f'{n};"two\nlines";;\n' for n in range(20_000))
    path.write_bytes(f'{lines}x;é;"";""'.encode("latin1"))
    columns = (
        "n int, doubled int GENERATED ALWAYS AS (n * 2) STORED, a text,"
        " b text OPTIONS (force_not_null 'true'), c text OPTIONS (force_null 'on')"
    )
    db.execute(foreign("f", columns, path, "format 'csv', delimiter ';', encoding 'latin1'"))
    assert rows(db, "SELECT c, b, doubled, a, count(*) FROM f GROUP BY 1, 2, 3, 4 ORDER BY 5") == [
        (None, "", None, "é", 1),
        (None, "", None, "two\nlines", 20_000),
    ]
    assert rows(db, "SELECT n FROM f LIMIT 1") == [(0,)]
    with pytest.raises(errors.InvalidTextRepresentation, match=r'(?s)column n: "x".*f\.csv'):
        db.execute("SELECT n FROM f")


def test_files_are_not_written(db: psycopg.Connection, tmp_path: Path) -> None:
    (tmp_path / "f").write_text("1\n")
    db.execute(foreign("f", "a int", tmp_path / "f", "format 'text'"))
    db.execute("CREATE TABLE parent (a int); ALTER FOREIGN TABLE f INHERIT parent")
    for text in (
        *("INSERT INTO f VALUES (2)", "UPDATE f SET a = 2", "DELETE FROM f", "TRUNCATE f"),
        *("UPDATE parent SET a = 2", "DELETE FROM parent", "TRUNCATE parent"),
        "EXPLAIN VERBOSE INSERT INTO f VALUES (2)",
    ):
        with pytest.raises(errors.FeatureNotSupported, match='foreign table "f"'):
            db.execute(text)


def test_the_rows_of_a_file_are_sorted_here(db: psycopg.Connection, tmp_path: Path) -> None:
    (tmp_path / "f").write_text("2\n3\n1\n")
    db.execute(foreign("f", "a int", tmp_path / "f", "format 'text'"))
    assert rows(db, "SELECT a FROM f ORDER BY a LIMIT 2") == [(1,), (2,)]


def test_naming_a_file_takes_a_role(db: psycopg.Connection, tmp_path: Path) -> None:
    db.execute("CREATE ROLE analyst; GRANT USAGE ON FOREIGN SERVER files TO analyst")
    db.execute("GRANT ALL ON SCHEMA public TO analyst")
    program = "CREATE FOREIGN TABLE p () SERVER files OPTIONS (program 'true')"
    with pytest.raises(errors.FeatureNotSupported):
        db.execute(program)
    db.execute("SET ROLE analyst")
    importing = f'IMPORT FOREIGN SCHEMA "{tmp_path}" FROM SERVER files INTO public'
    for text in (foreign("f", "", tmp_path), importing, program):
        with pytest.raises(errors.InsufficientPrivilege):
            db.execute(text)
    db.execute("RESET ROLE; GRANT pg_read_server_files TO analyst; SET ROLE analyst")
    db.execute(foreign("f", "", tmp_path))
    db.execute("RESET ROLE; DROP OWNED BY analyst; DROP ROLE analyst")


def test_a_read_that_hangs_holds_up_nobody_and_can_be_cancelled(
    db: psycopg.Connection, node: NodeProcess, tmp_path: Path
) -> None:
    os.mkfifo(tmp_path / "pipe")
    db.execute(foreign("pipe", "a text", tmp_path / "pipe", "format 'text'"))
    with ThreadPoolExecutor() as pool:
        reading = pool.submit(db.execute, "TABLE pipe")
        running = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE query = 'TABLE pipe'"
        with (tmp_path / "pipe").open("w"):  # Returns once the reader has opened it.
            assert query(node, running) == [(True,)]
            assert isinstance(reading.exception(), errors.QueryCanceled)


def test_scans_that_end_early_give_their_process_back(
    db: psycopg.Connection, tmp_path: Path
) -> None:
    (tmp_path / "f").write_text("1\n" * 5000)
    db.execute(foreign("f", "a int", tmp_path / "f", "format 'text'"))
    each = "SELECT count((SELECT a + g FROM f LIMIT 1)) FROM generate_series(1, 100) g"
    assert rows(db, each) == [(100,)]


def test_bad_rows_are_skipped_and_defaults_filled(db: psycopg.Connection, tmp_path: Path) -> None:
    path = tmp_path / "sizes.csv"
    path.write_text("1,?\nx,2\n3,y\n4,5\n")
    options = "format 'csv', on_error 'ignore', default '?'"
    db.execute(foreign("sizes", "id int, size int DEFAULT 9", path, options))
    notices = []
    db.add_notice_handler(lambda notice: notices.append(notice.message_primary))
    assert rows(db, "TABLE sizes") == [(1, 9), (4, 5)]
    assert notices == ["2 rows were skipped due to data type incompatibility"]
    db.execute("ALTER FOREIGN TABLE sizes OPTIONS (reject_limit '1')")
    assert rows(db, "SELECT size FROM sizes") == [(9,), (2,), (5,)]
    with pytest.raises(errors.InvalidTextRepresentation, match="REJECT_LIMIT"):
        rows(db, "TABLE sizes")
