"""Merges changes into DuckDB with dlt, again and again, and writes the tables to ``tables.json``.

The arguments are the URLs of the nodes. Each run uses the next one.
"""

import itertools
import json
import os
import sys
import traceback
from pathlib import Path

import dlt
import psycopg2
from dlt.pipeline.exceptions import PipelineStepFailed
from dlt_providers.sources.pg_replication import pg_replication


def load(pipeline, url):
    source = pg_replication(url, "public", "everything", "s", initial_snapshots=False)
    pipeline.run(source)
    with pipeline.sql_client() as client:
        names = pipeline.default_schema.data_table_names(seen_data_only=True)
        tables = {
            name: client.execute_sql(f"SELECT id, n FROM {name} ORDER BY id") for name in names
        }
    Path("tables.new").write_text(json.dumps(tables))
    Path("tables.new").replace("tables.json")


if __name__ == "__main__":
    os.environ.pop("COLUMNS", None)  # dlt would take the terminal's width for a setting of its own.
    pipeline = dlt.pipeline("follow", destination="duckdb", dataset_name="replica")
    for url in itertools.cycle(sys.argv[1:]):
        try:
            load(pipeline, url)
        except (psycopg2.OperationalError, psycopg2.InterfaceError, PipelineStepFailed):
            traceback.print_exc()
