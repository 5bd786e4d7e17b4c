"""Drivers find domains, composite types, row types, ranges and routines in the catalogs."""

import asyncio
import shutil
import subprocess
from pathlib import Path

import asyncpg
import psycopg
import psycopg2.extras
import pytest
import sqlalchemy
from asyncpg.introspection import INTRO_LOOKUP_TYPES
from psycopg.types.composite import CompositeInfo, register_composite
from psycopg.types.multirange import MultirangeInfo
from psycopg.types.range import Range, RangeInfo, register_range

from tests.clients.test_jdbc_odbc import JAR
from tests.lib.node_process import NodeProcess

SCHEMA = """
CREATE DOMAIN grams AS int NOT NULL DEFAULT 1 CONSTRAINT heavy CHECK (VALUE > 0);
CREATE TYPE parcel AS (label text, gone date, sizes int[]);
ALTER TYPE parcel DROP ATTRIBUTE gone;
CREATE TYPE span AS RANGE (subtype = float8);
CREATE TABLE shipment (weight grams, parcels parcel[], content item, climate span);
INSERT INTO shipment VALUES (5, ARRAY[('box', '{1,2}')::parcel], (7, 'lamp'), '[1.5,8)');
CREATE PROCEDURE weigh(tare grams, INOUT gross int) LANGUAGE sql AS 'SELECT gross - tare';
CREATE FUNCTION labels(n int) RETURNS TABLE (label text) LANGUAGE sql AS 'SELECT n::text';
"""
PROGRAM = """
import java.sql.*;

public class Program {
    public static void main(String[] given) throws Exception {
        try (Connection c = DriverManager.getConnection(given[0])) {
            DatabaseMetaData m = c.getMetaData();
            show(m.getUDTs(null, "public", "%", null), "TYPE_NAME", "DATA_TYPE");
            show(m.getColumns(null, "public", "shipment", "%"), "TYPE_NAME", "DATA_TYPE");
            show(m.getProcedureColumns(null, "public", "weigh", "%"), "COLUMN_NAME", "TYPE_NAME");
            show(m.getFunctions(null, "public", "labels"), "FUNCTION_NAME", "FUNCTION_TYPE");
            ResultSet r = c.createStatement().executeQuery("SELECT parcels FROM shipment");
            r.next();
            System.out.println(r.getArray(1).getBaseTypeName());
        }
    }

    static void show(ResultSet r, String key, String value) throws SQLException {
        while (r.next()) System.out.print(r.getString(key) + "=" + r.getString(value) + ";");
        System.out.println();
    }
}
"""


@pytest.fixture(autouse=True)
def _schema(observer: psycopg.Connection) -> None:
    observer.execute(SCHEMA)


@pytest.mark.parametrize("binary", [False, True])
def test_psycopg(observer: psycopg.Connection, binary: bool) -> None:
    for name in ("parcel", "item"):
        register_composite(CompositeInfo.fetch(observer, name), observer)
    span = RangeInfo.fetch(observer, "span")
    register_range(span, observer)
    assert MultirangeInfo.fetch(observer, "span_multirange").range_oid == span.oid
    row = observer.execute("SELECT * FROM shipment", binary=binary).fetchone()
    assert row == (5, [("box", [1, 2])], (7, "lamp"), Range(1.5, 8.0))
    sent = observer.execute(f"SELECT (%{'b' if binary else 't'}).name", [row[2]])
    assert sent.fetchone() == ("lamp",)


def test_psycopg2(node: NodeProcess) -> None:
    connection = psycopg2.connect(node.dsn())
    try:
        cursor = connection.cursor()
        psycopg2.extras.register_composite("parcel", cursor)
        psycopg2.extras.register_range("span", "Span", cursor)
        cursor.execute("SELECT parcels, climate FROM shipment")
        [parcel], climate = cursor.fetchone()
        assert (parcel.sizes, climate.lower) == ([1, 2], 1.5)
    finally:
        connection.close()


def test_asyncpg(node: NodeProcess) -> None:
    async def insert(*values: object) -> asyncpg.Record:
        connection = await asyncpg.connect(host="127.0.0.1", port=node.port, user="nodedb")
        try:
            query = "INSERT INTO shipment VALUES ($1, $2, $3, $4) RETURNING ARRAY[shipment]"
            return (await connection.fetchval(query, *values))[0]
        finally:
            await connection.close()

    row = asyncio.run(insert(3, [("tube", [9])], {"id": 1, "name": "map"}, asyncpg.Range(0.5, 2)))
    assert (row["weight"], row["parcels"][0]["sizes"], row["content"]["name"]) == (3, [9], "map")
    assert row["climate"] == asyncpg.Range(0.5, 2)
    with pytest.raises(asyncpg.CheckViolationError):
        asyncio.run(insert(0, None, None, None))


def test_asyncpg_reads_only_the_types_it_asks_for(observer: psycopg.Connection) -> None:
    query = INTRO_LOOKUP_TYPES.replace("$1", "ARRAY['parcel'::regtype]")
    plan = "\n".join(line for (line,) in observer.execute(f"EXPLAIN {query}"))
    assert "Index Scan using oid on pg_type" in plan
    assert "Seq Scan on pg_type" not in plan


def test_sqlalchemy(node: NodeProcess, observer: psycopg.Connection) -> None:
    observer.execute("CREATE TABLE letter (weight grams)")
    engine = sqlalchemy.create_engine(f"postgresql+psycopg://nodedb@127.0.0.1:{node.port}/nodedb")
    try:
        [domain] = sqlalchemy.inspect(engine).get_domains()
        [column] = sqlalchemy.inspect(engine).get_columns("letter")
    finally:
        engine.dispose()
    assert (domain["type"], domain["nullable"], domain["default"]) == ("integer", False, "1")
    assert domain["constraints"] == [{"name": "heavy", "check": "VALUE > 0"}]
    assert (column["type"].name, column["nullable"]) == ("grams", False)


@pytest.mark.skipif(
    not JAR.exists() or shutil.which("javac") is None, reason=f"no Java compiler, or no {JAR}"
)
def test_jdbc(node: NodeProcess, tmp_path: Path) -> None:
    source = tmp_path / "Program.java"
    source.write_text(PROGRAM)
    url = f"jdbc:postgresql://127.0.0.1:{node.port}/nodedb?user=nodedb"
    done = subprocess.run(
        ["java", "-cp", JAR, source, url], capture_output=True, text=True, check=False
    )
    assert done.stdout.splitlines() == [
        "grams=2001;item=2002;parcel=2002;shipment=2002;",
        "grams=2001;_parcel=2003;item=2002;span=1111;",
        "tare=grams;gross=int4;",
        "labels=2;",
        "parcel",
    ], done.stderr
