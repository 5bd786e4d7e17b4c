"""Parquet files become tables, and keep their values exactly."""

import datetime
import json
import uuid
from decimal import Decimal

import pyarrow as pa
import pyarrow.parquet as pq

from tests.lib.parquet_files import DUCKDB_VALUES, write_by_duckdb, write_like_pandas
from tests.moving.importing import Importer

EXACT = "12345678901234567890.123456789"
CASES = [
    (pa.uint64(), 2**64 - 1, "numeric", "18446744073709551615"),
    (pa.decimal128(38, 9), Decimal(EXACT), "numeric", EXACT),
    (pa.float32(), 0.1, "float4", "0.1"),
    (pa.float64(), float("-inf"), "float8", "-Infinity"),
    (pa.string(), "", "text", ""),
    (pa.binary(), b"\0\\", "bytea", "\\x005c"),
    (pa.uuid(), uuid.UUID(int=1).bytes, "uuid", str(uuid.UUID(int=1))),
    (pa.dictionary(pa.int8(), pa.string()), "007", "text", "007"),
    (pa.date32(), -1, "date", "1969-12-31"),
    (pa.timestamp("ns"), 1000, "timestamp", "1970-01-01 00:00:00.000001"),
    (pa.timestamp("ns"), 1001, "text", "1970-01-01 00:00:00.000001001"),
    (pa.timestamp("ns"), 2**63 - 1, "text", "2262-04-11 23:47:16.854775807"),
    (pa.timestamp("ms", "UTC"), -(10**14), "timestamptz", "1200-02-15 14:13:20+00 BC"),
    (pa.timestamp("ms", "Asia/Tokyo"), 0, "timestamptz", "1970-01-01 00:00:00+00"),
    (pa.duration("ms"), -90_000_001, "interval", "-25:00:00.001"),
    (pa.list_(pa.string()), ['a"\\', None, "NULL"], "_text", '{"a\\"\\\\",NULL,"NULL"}'),
    (pa.list_(pa.list_(pa.int8())), [[1], None, []], "jsonb", "[[1], null, []]"),
    (pa.struct({"a": pa.decimal128(38, 9)}), {"a": Decimal(EXACT)}, "jsonb", f'{{"a": {EXACT}}}'),
    (pa.map_(pa.int8(), pa.time64("ns")), [(1, 1)], "jsonb", '{"1": "00:00:00.000000001"}'),
]


def test_every_type(importer: Importer) -> None:
    path = importer.folder / "t.parquet"
    arrays = {f"c{n}": pa.array([case[1], None], case[0]) for n, case in enumerate(CASES)}
    pq.write_table(pa.table(arrays), path)
    listed = importer.run(path).listed
    assert list(importer.columns("t").values()) == [[*case[2:], None] for case in CASES]
    assert "t.parquet: changed: column t.c10: it is finer than a microsecond" in listed
    assert "not the time zone Asia/Tokyo" in listed


def test_the_parts_in_a_folder_are_one_table(importer: Importer) -> None:
    (folder := importer.folder / "events.parquet").mkdir()
    for n, column in enumerate("aab"):
        pq.write_table(pa.table({column: [n]}), folder / f"part-{n}.parquet")
    assert "part-2.parquet: its columns differ" in importer.fails(folder)
    (folder / "part-2.parquet").unlink()
    importer.run(folder)
    assert importer.columns("events") == {"a": ["int8", "0", "1"]}


def test_far_dates_of_spark_and_a_cut_file(importer: Importer) -> None:
    path, cut = importer.folder / "t.snappy.parquet", importer.folder / "cut.parquet"
    table = pa.table({"until": [datetime.datetime(9999, 12, 31)]})
    pq.write_table(table, path, use_deprecated_int96_timestamps=True, store_schema=False)
    cut.write_bytes(path.read_bytes()[:-9])
    assert "cut.parquet: it cannot be read as Parquet" in importer.fails(cut)
    importer.run(path)
    assert importer.columns("t") == {"until": ["timestamp", "9999-12-31 00:00:00"]}


def test_intervals_and_far_dates_of_duckdb(importer: Importer) -> None:
    write_by_duckdb(importer.folder / "t.parquet", *(case[0] for case in DUCKDB_VALUES))
    importer.run(importer.folder)
    assert list(importer.columns("t").values()) == [[*case[1:], None] for case in DUCKDB_VALUES]


def test_an_index_that_pandas_keeps_in_the_metadata(importer: Importer) -> None:
    frames = {
        "named": ("id", range(1, 3), [(5, 1), (6, 2)]),
        "shifted": (None, range(1, 3), [(5, 1), (6, 2)]),
        "counted": (None, range(2), [(5,), (6,)]),
        "repeated": ("v", range(5, 7), [(5,), (6,)]),
        "namesake": ("v", range(2), [(5, 0), (6, 1)]),
        "split": ("id", range(9), [(5,), (6,)]),
        "scripted": ("id", range(2), [(5,), (6,)]),
    }
    for table, (name, index, _) in frames.items():
        write_like_pandas(importer.folder / f"{table}.parquet", {"v": [5, 6]}, name, index)
    long = range(5000, 0, -2)
    write_like_pandas(importer.folder / "long.parquet", {"v": long}, "id", long)
    importer.file("CREATE TABLE scripted (v int);")
    listed = importer.run(importer.folder, status=3).listed
    for table, (*_, rows) in frames.items():
        assert importer.rows(f"SELECT * FROM {table} ORDER BY v") == rows, table
    assert importer.rows("SELECT count(*) FROM long WHERE id = v") == [(2500,)]
    assert "left out: column split.id: pandas has stored this index only as a range" in listed
    assert "column scripted.id: the script's table has no such column" in listed


def test_types_that_only_the_metadata_tells(importer: Importer) -> None:
    def period(name: str) -> pa.Field:
        extension = {"name": "pandas.period", "metadata": json.dumps({"freq": name})}
        return pa.field(
            name, pa.int64(), metadata={f"ARROW:extension:{k}": v for k, v in extension.items()}
        )

    spark = {"M": "long", "B": "long", "y": "interval year to month", "s": "interval day to second"}
    fields = [{"name": name, "type": kind} for name, kind in spark.items()]
    metadata = {
        "org.apache.spark.sql.parquet.row.metadata": json.dumps({"fields": fields}),
        "org.apache.spark.legacyDateTime": "",
        "PANDAS_ATTRS": '{"unit": "kg"}',
        "pandas": "{cut",
    }
    schema = pa.schema([period("M"), period("B"), ("y", pa.int32()), ("s", pa.int64())], metadata)
    pq.write_table(
        pa.table([[649], [7], [14], [-(2**53) - 1]], schema=schema), importer.folder / "t.parquet"
    )
    listed = importer.run(importer.folder).listed
    assert importer.columns("t") == {
        "m": ["date", "2024-02-01"],
        "b": ["int8", "7"],
        "y": ["interval", "1 year 2 mons"],
        "s": ["interval", "-2501999:47:34.740993"],
    }
    for remark in ("first day", '{"freq": "B"} is kept', "legacy calendar", '"kg"', "is damaged"):
        assert remark in listed


def test_what_cannot_be_read_is_named(importer: Importer) -> None:
    path = importer.folder / "t.parquet"
    pq.write_table(pa.table({"a": pa.array([b"a", b"\xff"]).view(pa.string())}), path)
    assert "t.parquet:2: column a: it cannot be read as string" in importer.fails(path)
    pq.write_table(pa.table({"a": ["abcd"]}), path, compression="none", write_page_checksum=True)
    path.write_bytes(path.read_bytes().replace(b"abcd", b"abce"))
    assert "checksum" in importer.fails(path)
    write_by_duckdb(path, "DATE '5000-01-01 (BC)'", "1::VARIANT", "'POINT(1 2)'::GEOMETRY")
    listed = importer.run(path, "--dry-run", status=1).listed
    assert "t.parquet:1: refused" in listed
    assert "refused: column t.c1: import cannot read the type VARIANT" in listed
    assert "column t.c2: its geometry (WKB) values are kept as they are stored" in listed
    importer.run(path, "--keep-going", "--type", "t.c0=text", status=3)
    assert importer.columns("t")["c0"] == ["text", "5000-01-01 BC", None]
