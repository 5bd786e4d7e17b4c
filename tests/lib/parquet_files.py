"""Parquet files as DuckDB and pandas write them, for the tests of import and of file_fdw."""

import json
from pathlib import Path

import duckdb
import pyarrow as pa
import pyarrow.parquet as pq

_SPAN = "INTERVAL '14 months 3 days 4.005 seconds'"
DUCKDB_VALUES = [
    (_SPAN, "interval", "1 year 2 mons 3 days 00:00:04.005"),
    ("[INTERVAL 1000 HOUR, NULL]", "_interval", "{1000:00:00,NULL}"),
    (
        f"MAP {{'k': {{'a': 1, 'b': {_SPAN}}}}}",
        "jsonb",
        '{"k": {"a": 1, "b": "1 year 2 mons 3 days 00:00:04.005"}}',
    ),
    ("DATE 'infinity'", "date", "infinity"),
    ("DATE '0001-02-29 (BC)'", "date", "0001-02-29 BC"),
    ("DATE '40000-01-01'", "date", "40000-01-01"),
    ("TIMESTAMP '0044-03-15 (BC) 12:00:00.5'", "timestamp", "0044-03-15 12:00:00.5 BC"),
    ("TIMESTAMPTZ '-infinity'", "timestamptz", "-infinity"),
    ("'infinity'::TIMESTAMP_NS", "timestamp", "infinity"),
    ("[DATE '-infinity', DATE '2024-02-29']", "_date", "{-infinity,2024-02-29}"),
    (
        "{'a': DATE 'infinity', 'b': [DATE '0044-03-15 (BC)']}",
        "jsonb",
        '{"a": "infinity", "b": ["0044-03-15 BC"]}',
    ),
    ("TIME '24:00:00'", "time", "24:00:00"),
    ("TIMETZ '12:00:00+02'", "timetz", "10:00:00+00"),
]
"""An expression of DuckDB, and the type and text that it has in nodedb."""


def write_by_duckdb(path: Path, *expressions: str) -> None:
    """Write the columns c0, c1 and so on, with a row of values and a row of NULLs."""
    values = ", ".join(f"{each} AS c{n}" for n, each in enumerate(expressions))
    with duckdb.connect() as duck:
        duck.execute(f"COPY (SELECT {values} UNION ALL BY NAME SELECT NULL AS c0) TO '{path}'")


def write_like_pandas(
    path: Path, columns: dict, name: str | None, index: range, **options: object
) -> None:
    """Write a frame with a RangeIndex."""
    bounds = {"start": index.start, "stop": index.stop, "step": index.step}
    metadata = {
        "pandas": json.dumps({"index_columns": [{"kind": "range", "name": name, **bounds}]})
    }
    path.parent.mkdir(parents=True, exist_ok=True)
    pq.write_table(pa.table(columns, metadata=metadata), path, **options)
