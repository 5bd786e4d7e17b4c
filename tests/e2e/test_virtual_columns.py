"""Virtual columns and temporal keys outside plain SQL: dumps, backups, the feed and columns."""

from __future__ import annotations

import subprocess
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.e2e.test_backup import back_up, needs_pg_dump, restore
from tests.lib.cluster_process import query
from tests.lib.node_process import running

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

BOX = "CREATE TABLE box (w int PRIMARY KEY, area int GENERATED ALWAYS AS (w * w) NOT NULL)"
RATE = "CREATE TABLE rate (id int4range, t int4range, PRIMARY KEY (id, t WITHOUT OVERLAPS))"
CHILD = (
    "CREATE TABLE parent (a int, b int GENERATED ALWAYS AS (a) STORED);"
    "CREATE TABLE child (b int GENERATED ALWAYS AS (-a) STORED) INHERITS (parent)"
)


@needs_pg_dump
@pytest.mark.parametrize(("schema", "table"), [(BOX, "box"), (RATE, "rate"), (CHILD, "child")])
def test_a_dump_under_15_stops_at_what_it_would_misread(
    node: NodeProcess, connection: psycopg.Connection, schema: str, table: str
) -> None:
    connection.execute(f"{schema}; LOCK {table} IN ACCESS SHARE MODE")
    command = ["pg_dump", node.dsn(application_name="nightly")]
    refused = subprocess.run(command, capture_output=True, text=True, check=False)
    assert refused.returncode
    assert f'"{table}" cannot be dumped while nodedb.postgres_version is 15' in refused.stderr
    subprocess.run([*command, "--exclude-table", table], capture_output=True, check=True)


def test_a_publication_filters_by_a_virtual_column_and_omits_it(
    connection: psycopg.Connection,
) -> None:
    connection.execute(f"{BOX}; CREATE PUBLICATION large FOR TABLE box WHERE (area > 10)")
    connection.execute("SELECT pg_create_logical_replication_slot('boxes', 'pgoutput', true)")
    connection.execute("INSERT INTO box VALUES (3), (4)")
    messages = connection.execute(
        "SELECT data FROM pg_logical_slot_get_binary_changes('boxes', NULL, NULL,"
        " 'proto_version', '1', 'publication_names', 'large')"
    ).fetchall()
    with pytest.raises(psycopg.errors.FeatureNotSupported, match="part of a publication"):
        connection.execute("ALTER TABLE box ALTER area SET EXPRESSION AS (w)")
    connection.execute("DROP PUBLICATION large")
    assert [data[6:] for (data,) in messages if data[:1] == b"I"] == [b"\0\1t\0\0\0\x014"]


def test_columnar_queries_follow_a_new_expression(connection: psycopg.Connection) -> None:
    connection.execute(f"{BOX}; INSERT INTO box SELECT generate_series(1, 100)")
    connection.execute("SET nodedb.columns = always")
    total = "SELECT sum(area) FROM box WHERE area > 1"
    assert "(never executed)" in str(connection.execute(f"EXPLAIN ANALYZE {total}").fetchall())
    assert connection.execute(total).fetchone() == (338349,)
    connection.execute("ALTER TABLE box ALTER area SET EXPRESSION AS (w)")
    assert connection.execute(total).fetchone() == (5049,)


def test_a_backup_and_a_restart_keep_them(store: Path, tmp_path: Path) -> None:
    with running(store) as node:
        query(node, "CREATE DATABASE shop")
        with node.connect(dbname="shop") as shop:
            shop.execute(
                f"{BOX}; {RATE}; INSERT INTO box VALUES (3);"
                "CREATE TABLE stay (LIKE rate, FOREIGN KEY (id, PERIOD t) REFERENCES rate);"
                "INSERT INTO rate VALUES ('[1,2)', '[1,9)');"
                "INSERT INTO stay VALUES ('[1,2)', '[2,3)')"
            )
        back_up(node, tmp_path / "backup")
        restore(node, tmp_path / "backup", "--database", "shop=again")
    with running(store) as node, node.connect(dbname="again") as again:
        assert again.execute("SELECT area FROM box").fetchall() == [(9,)]
        with pytest.raises(psycopg.errors.ExclusionViolation):
            again.execute("INSERT INTO rate TABLE stay")
        with pytest.raises(psycopg.errors.ForeignKeyViolation):
            again.execute("DELETE FROM rate")
