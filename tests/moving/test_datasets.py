"""A folder of parts is one table whose keys are columns, unless a log decides about its files."""

import gzip
import json
import shutil
from pathlib import Path

import duckdb
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from nodedb.cli.importer.table_logs import log_in
from tests.moving.importing import Importer

SALES = pa.table({
    "id": [1, 2, 3],
    "season": [2023, 2023, 2024],
    "zip": ["01067", "20095", "20095"],
    "sales region": ["north", "a/b=ü", None],
})  # fmt: skip
SALES_COLUMNS = {
    "id": ["int8", "1", "2", "3"],
    "season": ["int8", "2023", "2023", "2024"],
    "zip": ["text", "01067", "20095", "20095"],
    "sales_region": ["text", "north", "a/b=ü", None],
}
JOB = "7f3a9c1e-0b5d-4c2a-9e61-2d8f4a6b1c03-c000"
SCHEMA_ACTION = {"metaData": {"schemaString": "{}"}}


def write(folder: Path, files: dict[str, bytes | dict]) -> Path:
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        if isinstance(content, bytes):
            (folder / name).write_bytes(content)
        else:
            pq.write_table(pa.table(content), folder / name)
    return folder


def tables(importer: Importer) -> dict[str, list[tuple]]:
    names = importer.rows("SELECT tablename FROM pg_tables WHERE schemaname = 'public'")
    return {name: importer.rows(f'SELECT * FROM "{name}" ORDER BY 1') for (name,) in names}


def commit(number: int, *actions: dict) -> dict[str, bytes]:
    return {f"_delta_log/{number:020}.json": "\n".join(map(json.dumps, actions)).encode()}


def test_keys_of_pyarrow_and_duckdb_are_columns_also_in_an_archive(importer: Importer) -> None:
    lake = importer.folder / "lake"
    pq.write_to_dataset(SALES, lake / "sales", SALES.column_names[1:])
    pq.write_metadata(SALES.schema, lake / "sales" / "_common_metadata")
    formats = {"ducks": "parquet", "texts": "csv", "twice": "parquet, WRITE_PARTITION_COLUMNS"}
    with duckdb.connect() as duck:
        duck.register("sales", SALES)
        for name, how in formats.items():
            keys = 'PARTITION_BY (season, zip, "sales region")'
            duck.execute(f"COPY sales TO '{lake / name}' ({keys}, FORMAT {how})")
    assert "4 tables" in importer.run(shutil.make_archive(lake, "zip", lake)).listed
    for name in ("sales", *formats):
        assert importer.columns(name) == SALES_COLUMNS


def test_keys_are_the_folders_below_what_all_sources_share(importer: Importer) -> None:
    files = {f"season=2023/region={each}/part-0.parquet": {"id": [each]} for each in "ns"}
    sales = write(importer.folder / "sales", files)
    listed = importer.run([sales / name for name in files]).listed
    assert "season=2023 is the same for the whole table, and becomes no column" in listed
    shutil.rmtree(sales / "season=2023/region=s")
    importer.run(sales, "--add", "--type", "sales.season=text")
    assert tables(importer) == {
        "season_2023": [("n", "n"), ("s", "s")],
        "sales": [("n", "2023", "n")],
    }


def test_csv_parts_of_spark(importer: Importer) -> None:
    files = {
        "out.csv/_SUCCESS": b"",
        f"out.csv/.part-00000-{JOB}.csv.crc": b"crc",
        f"out.csv/part-00000-{JOB}.csv": b"id,zip\n",
        f"out.csv/part-00001-{JOB}.csv": b"id,zip\n1,20095\n",
        f"out.csv/part-00002-{JOB}.csv.gz": gzip.compress(b"id,zip\n2,01067\n"),
        f"out.csv/_temporary/0/part-00003-{JOB}.csv": b"id,zip\n3,1\n",
        "bare/part-00000.csv": b"",
        "bare/part-00001.csv": b"1,a\n",
        "bare/part-00002.csv": b"2,b\n",
    }
    listed = importer.run(write(importer.folder, files), status=3).listed
    assert "_temporary: left out: the folder: a job has not committed" in listed
    assert tables(importer) == {"out": [(1, "20095"), (2, "01067")], "bare": [(1, "a"), (2, "b")]}


def test_files_with_names_of_their_own_stay_tables_of_their_own(importer: Importer) -> None:
    files = {
        "train.parquet": {"a": [1]},
        "test.parquet": {"a": [2]},
        "part-1.csv": b"a\n3\n",
        "part-2.csv": b"a\n4\n",
        "one/run=7/cats.csv": b"a\n5\n",
        "one/run=7/dogs.csv": b"a\n6\n",
        "one/run=7/cows_202401021530.csv": b"a\n7\n",
        "stock/part-04711.csv": b"a\n8\n",
        "schema.sql": b"CREATE TABLE part_04711 (a int);",
        **{f"daily/day={n}/{t}.parquet": {t: [-n]} for n in (1, 2) for t in ("ins", "outs")},
    }
    importer.run(write(importer.folder, files))
    names = ("train", "test", "part_1", "part_2", "cats", "dogs", "cows_202401021530", "part_04711")
    daily = {name: [(-2, 2), (-1, 1)] for name in ("ins", "outs")}
    assert tables(importer) == {name: [(n,)] for n, name in enumerate(names, 1)} | daily


def test_equal_columns_do_not_join_files_that_their_names_tell_apart(importer: Importer) -> None:
    files = {
        **{f"shop/y={n}/{t}.csv": f"a\n{t}\n".encode() for n in (1, 2) for t in ("ins", "outs")},
        **{f"log/y={n}/log_{t}.csv": f"a\n{n}{t}\n".encode() for n in (1, 2) for t in ("1x", "2y")},
        "stock/part-04711.csv": b"maker\nAl\n",
        "stock/part-04712.csv": b"colour\nred\n",
    }
    importer.run(write(importer.folder, files))
    importer.run(importer.folder / "shop", "--add", "--table", "joined")
    found = tables(importer)
    assert {name: sorted(rows) for name, rows in found.items()} == {
        "ins": [("ins", 1), ("ins", 2)],
        "outs": [("outs", 1), ("outs", 2)],
        "joined": [("ins", 1), ("ins", 2), ("outs", 1), ("outs", 2)],
        "log": [("11x", 1), ("12y", 1), ("21x", 2), ("22y", 2)],
        "part_04711": [("Al",)],
        "part_04712": [("red",)],
    }


@pytest.mark.parametrize(
    ("first", "row"), [(b"a\n1\n", (1,)), (b"a\nx\n", ("x",)), (b"a,c\nx,y\n", ("x", "y"))]
)
def test_csv_parts_with_other_headers_are_tables(importer: Importer, first: bytes, row) -> None:
    folder = write(importer.folder, {"part-00000.csv": first, "part-00001.csv": b"b\n2\n"})
    listed = importer.run(folder).listed
    assert "their headers differ" in listed
    assert "one table" not in listed
    assert tables(importer) == {"part_00000": [row], "part_00001": [(2,)]}


def test_parts_of_a_named_table_need_the_same_header(importer: Importer) -> None:
    folder = write(importer.folder, {"part-00000.csv": b"a\n1\n", "part-00001.csv": b"b\n2\n"})
    assert "its column names differ" in importer.fails(folder, "--table", "t")


def test_the_remark_on_joined_files_says_how_to_separate_them(importer: Importer) -> None:
    pets = write(importer.folder / "pets", {"y=1/cats.csv": b"a\n5\n", "y=2/dogs.csv": b"a\n6\n"})
    assert "as one table; --separate-files" in importer.run(pets).listed
    importer.run(pets, "--add", "--separate-files")
    assert tables(importer) == {"pets": [(5, 1), (6, 2)], "cats": [(5, 1)], "dogs": [(6, 2)]}


def test_parts_that_differ_and_the_advice_for_them(importer: Importer) -> None:
    files = {
        "k=1/part-0.parquet": {"a": pa.array([1], pa.int8()), "b": [None], "c": [7], "k": [1]},
        "k=2/part-1.parquet": {"b": [True], "a": [2**40], "c": ["x"], "k": [3], "d": [1]},
    }
    folder = write(importer.folder / "t", files)
    assert '"c" is text here and bigint there. --type t.c=text' in importer.fails(folder)
    listed = importer.run(folder, "--type", "t.c=text").listed
    assert "t.d: it is NULL for the files that lack it" in listed
    assert "k=2/part-1.parquet are kept, although the path gives another" in listed
    assert tables(importer) == {"t": [(True, 2**40, "x", 3, 1), (None, 1, "7", 1, None)]}


def test_parts_with_other_keys_can_be_separated(importer: Importer) -> None:
    folder = write(
        importer.folder, {"a=1/part-0.parquet": {"x": [8]}, "b=2/part-1.parquet": {"x": [9]}}
    )
    errors = importer.fails(folder)
    assert "b=2/part-1.parquet: its folders give the keys (b)" in errors
    assert "--separate-files" in errors
    importer.run(folder, "--separate-files")
    assert tables(importer) == {"part_0": [(8, 1)], "part_1": [(9, 2)]}


def test_a_table_with_removed_files_is_refused(importer: Importer) -> None:
    files = {f"part-{n}.parquet": {"a": [n]} for n in (0, 1)}
    files |= commit(0, SCHEMA_ACTION, *({"add": {"path": name}} for name in files))
    write(importer.folder / "appended", files)
    changed = write(
        importer.folder / "changed", files | commit(1, {"remove": {"path": "part-0.parquet"}})
    )
    assert "changed: import does not follow the log of Delta Lake" in importer.fails(changed)
    listed = importer.run(importer.folder, "--keep-going", status=3).listed
    assert "changed: refused: the folder" in listed
    assert "Delta Lake" in importer.run(changed / "part-1.parquet", "--add", status=3).listed
    assert tables(importer) == {"appended": [(0,), (1,)], "changed": [(1,)]}


def test_a_folder_within_a_table_with_a_log_is_refused(importer: Importer) -> None:
    write(importer.folder, {"metadata/v1.metadata.json": b"{}", "data/k=1/0.parquet": {"a": [1]}})
    assert "Apache Iceberg (metadata/v1.metadata.json)" in importer.fails(
        importer.folder / "data/k=1"
    )


@pytest.mark.parametrize(
    ("log", "name"),
    [
        (commit(0, SCHEMA_ACTION, {"add": {"path": "other"}}), "Delta Lake"),
        (commit(5, SCHEMA_ACTION, {"add": {"path": "p"}}), "Delta Lake"),
        (
            commit(0, SCHEMA_ACTION, {"add": {"path": "p", "deletionVector": {"a": 1}}}),
            "Delta Lake",
        ),
        ({"_delta_log/0.json": b"{cut"}, "Delta Lake"),
        ({".hoodie/hoodie.properties": b""}, "Apache Hudi"),
        ({"snapshot/snapshot-1": b"{}"}, "Apache Paimon"),
        ({"snapshot/snapshot-1.csv": b"a\n1\n"}, None),
        ({f"ducklake-{JOB}-delete.parquet": b""}, "DuckLake"),
        ({"delta_0000001_0000001_0000/000000_0": b""}, "Hive ACID"),
        ({"_versions/1.manifest": b""}, "Lance"),
        ({"_spark_metadata/0": b'v1\n{"path": "file:/t/other"}'}, "Spark Structured Streaming"),
        ({"_spark_metadata/0": b'v1\n{"path": "file:/t/p"}'}, None),
        ({"_committed_1": b'{"added": ["q"], "removed": ["p"]}', "q": b""}, "Databricks"),
        ({"_committed_1": b'{"added": ["p"], "removed": ["q"]}'}, None),
    ],
)
def test_logs_are_named(tmp_path: Path, log: dict, name: str | None) -> None:
    found = log_in(write(tmp_path, {"p": b"", **log}))
    assert (found and found.format) == name


def test_numbered_parquet_files_are_one_table_only_with_the_same_columns(importer) -> None:
    files = {
        "alike/_SUCCESS": b"",
        "unlike/_SUCCESS": b"",
        "alike/data_0.parquet": {"a": [1], "b": ["x"]},
        "alike/data_1.parquet": {"b": ["y"], "a": [2]},
        "unlike/chunk_0.parquet": {"a": [3]},
        "unlike/chunk_1.parquet": {"b": ["z"]},
    }
    folder = write(importer.folder, files)
    importer.run([folder / "alike", folder / "unlike"])
    assert tables(importer) == {
        "alike": [(1, "x"), (2, "y")],
        "chunk_0": [(3,)],
        "chunk_1": [("z",)],
    }
