"""PostGIS's values through drivers, dumps, backups and the change feed, and without the extra."""

from __future__ import annotations

import os
import subprocess
from typing import TYPE_CHECKING

import psycopg
import pytest

from nodedb.session.statements.ddl.filling.blocking import SMALL_BYTES
from tests.e2e.test_backup import back_up, needs_pg_dump, restore
from tests.e2e.test_ddl_dump import dump
from tests.lib.node_process import NodeProcess, running

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

POINT = "0101000020E6100000000000000000F03F0000000000000040"
OBJECTS = f"""
CREATE SCHEMA gis;
CREATE EXTENSION postgis SCHEMA gis;
SET search_path = public, gis;
INSERT INTO spatial_ref_sys VALUES (990001, 'own', 1, NULL, '+proj=merc +lon_0=1 +datum=WGS84');
CREATE TABLE place (id int PRIMARY KEY, spot geometry(Point, 4326) CHECK (ST_SRID(spot) = 4326),
    area geography(Polygon, 4269), shapes geometry[], frame box3d);
CREATE INDEX ON place USING gist (spot);
CREATE INDEX ON place USING gist (area);
CREATE UNIQUE INDEX ON place (spot);
INSERT INTO place VALUES (1, '{POINT}', 'SRID=4269;POLYGON((0 0,1 1,1 0,0 0))',
    '{{"CIRCULARSTRING ZM(0 0 1 2,1 1 3 4,2 0 5 6)":NULL:POINT EMPTY}}', 'BOX3D(1 2 3,4 5 6)');
CREATE VIEW moved AS SELECT ST_Transform(spot, 990001)::geometry(Point, 990001) AS spot FROM place;
"""


@pytest.fixture(scope="module")
def spatial(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    with running(tmp_path_factory.mktemp("postgis") / "store") as node:
        node.connect().execute("CREATE DATABASE atlas")
        node.connect().execute("ALTER DATABASE atlas SET search_path = public, gis")
        node.connect(dbname="atlas").execute(OBJECTS)
        yield node


def rows(node: NodeProcess, text: str, database: str = "atlas") -> list[tuple[object, ...]]:
    with node.connect(dbname=database) as connection:
        found = connection.execute(text)
        return found.fetchall() if found.description else []


def refusal(node: NodeProcess, text: str, database: str = "atlas") -> psycopg.errors.Diagnostic:
    with pytest.raises(psycopg.Error) as raised:
        rows(node, text, database)
    return raised.value.diag


@pytest.mark.parametrize("form", ["text", "csv", "binary"])
def test_copy_carries_the_values(spatial: NodeProcess, form: str) -> None:
    with spatial.connect(dbname="atlas") as connection:
        connection.execute("CREATE TEMP TABLE t AS SELECT spot, area, shapes FROM place")
        with connection.cursor().copy(f"COPY t TO STDOUT (FORMAT {form})") as source:
            data = b"".join(source)
        with connection.cursor().copy(f"COPY t FROM STDIN (FORMAT {form})") as target:
            target.write(data)
        assert connection.execute("SELECT count(*) FROM t GROUP BY t.*").fetchall() == [(2,)]


def test_the_change_feed_and_columnar_queries(spatial: NodeProcess) -> None:
    rows(spatial, "CREATE TABLE fed (id int PRIMARY KEY, spot geometry)")
    rows(spatial, "SELECT pg_create_logical_replication_slot('shapes', 'test_decoding')")
    rows(spatial, f"INSERT INTO fed SELECT n, '{POINT}' FROM generate_series(1, 3) n")
    changes = rows(spatial, "SELECT data FROM pg_logical_slot_get_changes('shapes', NULL, NULL)")
    assert str(changes).count(POINT) == 3
    with spatial.connect(dbname="atlas") as connection:
        connection.execute("SET nodedb.columns = always")
        assert connection.execute("SELECT sum(id) FROM fed").fetchall() == [(6,)]
        grouped = connection.execute("SELECT spot::text, sum(id) FROM fed GROUP BY 1")
        assert grouped.fetchall() == [(POINT, 6)]
    rows(spatial, "SELECT pg_drop_replication_slot('shapes')")
    rows(spatial, "DROP TABLE fed")


@pytest.mark.parametrize(
    ("expression", "sqlstate"),
    [
        ("ST_Buffer(ST_Point(0, 0), 1, 2000000000)", "54000"),
        ("ST_Segmentize('LINESTRING(0 0,1 1)'::geometry, 1e-300)", "54000"),
        ("repeat('GEOMETRYCOLLECTION(', 100000)::geometry", "XX000"),
        ("ST_GeomFromGeoJSON(repeat('[', 1000000))", "XX000"),
        ("ST_Area('CIRCULARSTRING(0 0,1 1,2 0)'::geometry)", "0A000"),
        (f"ST_Transform('{POINT}', '+proj=longlat +ellps=GRS80 +nadgrids=/dev/zero')", "XX000"),
    ],
)
def test_what_is_refused(spatial: NodeProcess, expression: str, sqlstate: str) -> None:
    found = refusal(spatial, f"SELECT {expression}")
    assert (found.sqlstate, found.message_primary == "internal error") == (sqlstate, False)


@pytest.mark.parametrize(
    ("expression", "text"),
    [
        (
            "ST_AsText(ST_LineSubstring('MULTILINESTRING((0 0,1 0),(5 0,6 0),(7 0,9 0))', .1, .9))",
            "MULTILINESTRING((0.4 0,1 0),(5 0,6 0),(7 0,8.6 0))",
        ),
        (
            "ST_FrechetDistance('LINESTRING(1 1,3 4,3 1,0 5,9 6)', 'LINESTRING(3 5,9 1,7 7,5 4)')",
            "5",
        ),
        ("ST_AsText(ST_LineSubstring('LINESTRING(2 1,2 1)', 0, 0.5))", "POINT(2 1)"),
        ("ST_IsEmpty(ST_LineMerge('GEOMETRYCOLLECTION(POLYGON((5 5,6 6,6 5,5 5)))'))", "true"),
        ("GeometryType(ST_DelaunayTriangles('MULTIPOINT(0 0,1 0,1 1)', 0, 2))", "TIN"),
        ("ST_GeoHash('LINESTRING(-179.98 -1.19,-179.54 -0.55)'::geometry)", "2pb"),
        ("ST_AsText(ST_SnapToGrid('POINT EMPTY', 'POLYGON EMPTY', 1, 1, 1, 1))", "POINT EMPTY"),
        (
            "ST_Length(ST_SymDifference('POLYGON((0 0,0 1,1 1,0 0))',"
            " 'GEOMETRYCOLLECTION(POINT(9 9),LINESTRING(5 0,5 3))'))",
            "3",
        ),
        (
            "round(ST_Area('POLYGON((0 89.9999,90 89.9999,180 89.9999,-90 89.9999,0 89.9999))'"
            "::geography, false)::numeric, 4)",
            "247.2869",  # Twice the square of the corners' distance from the pole.
        ),
    ],
)
def test_answers_at_the_edges(spatial: NodeProcess, expression: str, text: str) -> None:
    assert rows(spatial, f"SELECT ({expression})::text") == [(text,)]


def test_a_timeout_ends_a_long_call_of_geos(spatial: NodeProcess) -> None:
    tangle = "ST_MakeLine(ST_Point(sin(n * n), cos(n * n * 7.0)) ORDER BY n)"
    text = f"SELECT ST_UnaryUnion({tangle}) FROM generate_series(1, 20000) n"
    assert refusal(spatial, f"SET statement_timeout = '1s'; {text}").sqlstate == "57014"


@pytest.mark.parametrize(
    "use",
    [
        "SELECT {} FROM t",
        "CREATE INDEX ON t (({}))",
        "ALTER TABLE t ADD CHECK ({} IS NULL) NOT VALID; INSERT INTO t TABLE t",
    ],
)
def test_a_timeout_ends_geos_where_it_overflows(spatial: NodeProcess, use: str) -> None:
    line = "'LINESTRING(0 0,1e308 1,-1e308 1e308,1 1)'::geometry"
    text = f"CREATE TABLE t AS SELECT {line} g; SET statement_timeout = '200ms'; {use}"
    endless = text.format("ST_SimplifyPreserveTopology(g, 1e18)")
    assert refusal(spatial, endless).sqlstate == "57014"


def test_indexes_outlast_rewrites_a_restart_and_a_restore(tmp_path: Path) -> None:
    here = "ST_Point(179.9, 60, 4326)"
    searches = (
        f"SELECT id FROM {{}} p WHERE ST_DWithin(g, {here}, 3) ORDER BY id",
        f"SELECT id FROM {{}} p WHERE ST_DWithin(e, {here}::geography, 3e5) ORDER BY id",
        f"SELECT id FROM {{}} p ORDER BY e <-> {here}::geography, id LIMIT 5",
        f"SELECT id FROM {{}} p WHERE e > {here}::geography ORDER BY e",
    )

    def check(database: str = "atlas") -> None:
        with node.connect(dbname=database) as client:
            client.execute("SET enable_seqscan = off")
            for search in searches:
                assert "Index" in str(client.execute(f"EXPLAIN {search.format('t')}").fetchall())
                scanned = client.execute(search.format("(SELECT * FROM t OFFSET 0)")).fetchall()
                assert client.execute(search.format("t")).fetchall() == scanned != []
            assert client.execute("SELECT ST_SRID(e) FROM odd ORDER BY 1").fetchall() == [
                (0,),
                (3857,),
            ]

    with running(tmp_path / "store", groups="4") as node:
        rows(node, "CREATE DATABASE atlas", "nodedb")
        for text in (
            "CREATE EXTENSION postgis",
            "CREATE TABLE odd AS SELECT ST_SetSRID('POINT(1 2)'::geography, n) e"
            " FROM unnest(ARRAY[0, 3857]) n",
            "CREATE TABLE t (id int, k int, g geometry, e geography, PRIMARY KEY (k, id))",
            "CREATE INDEX ON t USING gist (g); CREATE INDEX ON t USING gist (e)",
            "CREATE INDEX ON t (e); CREATE INDEX ON t USING gist (ST_Transform(g, 3857))",
            "ALTER TABLE t ADD pad text",  # So large that its rewrites are online.
            f"INSERT INTO t SELECT n, n % 7, g, g, repeat('x', {SMALL_BYTES // 200})"
            " FROM generate_series(1, 300) n,"
            " ST_Point(170 + n % 20, 50 + n / 20, 4326) g",
        ):
            rows(node, text)
        for change in (
            "SET (distribute_by = 'k')",
            "ALTER g TYPE geometry(MultiPoint, 4326) USING ST_Multi(g), ALTER id TYPE bigint",
        ):
            with node.connect(dbname="atlas") as client:
                client.execute("SET nodedb.blocking_rewrites = error")
                client.execute(f"ALTER TABLE t {change}")
            check()
        assert node.stop() == 0
        node.start()
        check()
        back_up(node, tmp_path / "backup")
        restore(node, tmp_path / "backup", "--database", "atlas=restored")
        check("restored")


def test_a_user_s_own_geometry(spatial: NodeProcess) -> None:
    with spatial.connect(dbname="atlas") as connection, connection.transaction(force_rollback=True):
        connection.execute("CREATE TABLE geometry (sides int); CREATE TABLE t (a geometry)")
        connection.execute("INSERT INTO t VALUES ('(3)')")
        found = connection.execute("SELECT (a).sides, ST_X(spot) FROM t, place")
        assert found.fetchall() == [(3, 1.0)]
        listed = connection.execute("SELECT f_table_name FROM geometry_columns ORDER BY 1")
        assert listed.fetchall() == [("moved",), ("place",)]


@needs_pg_dump
def test_dump_and_backup(tmp_path: Path) -> None:
    count = "SELECT count(*) FROM gis.spatial_ref_sys"
    with running(tmp_path / "store") as node:
        for text in ("CREATE DATABASE atlas", "CREATE DATABASE dumped"):
            rows(node, text, "nodedb")
        node.connect(dbname="atlas").execute(OBJECTS)
        whole = rows(node, count)
        expected, archive = dump(node, "atlas"), tmp_path / "archive"
        for command in (
            ("pg_dump", "-Fc", "-f", archive, node.dsn(dbname="atlas")),
            ("pg_restore", "--exit-on-error", "-d", node.dsn(dbname="dumped"), archive),
        ):
            subprocess.run(command, check=True, timeout=120)
        assert rows(node, count, "dumped") == whole
        back_up(node, tmp_path / "backup")
        restore(node, tmp_path / "backup", "--database", "atlas=restored")
        for database in ("dumped", "restored"):
            assert dump(node, database) == expected
            for text in ("TABLE place", "TABLE moved", count):
                assert rows(node, text, database) == rows(node, text)


def test_a_node_without_the_extra_keeps_rows_whole(tmp_path: Path) -> None:
    (tmp_path / "sitecustomize.py").write_text(
        "import sys\nsys.modules['shapely'] = sys.modules['pyproj'] = None\n"
    )
    with running(tmp_path / "store") as node:
        rows(node, "CREATE DATABASE atlas", "nodedb")
        rows(node, "ALTER DATABASE atlas SET search_path = public, gis", "nodedb")
        node.connect(dbname="atlas").execute(OBJECTS)
        before = rows(node, "TABLE place")
        assert node.stop() == 0
        node.environment = {"PYTHONPATH": f"{tmp_path}:{os.environ.get('PYTHONPATH', '')}"}
        node.start()
        assert rows(node, "TABLE place") == before
        rows(node, "INSERT INTO place SELECT 2, 'POINT(5 5)', area, shapes, frame FROM place")
        assert refusal(node, f"INSERT INTO place VALUES (3, '{POINT}')").sqlstate == "23505"
        assert rows(node, "SELECT id FROM place WHERE spot && 'BOX(4 4,6 6)'::box2d") == [(2,)]
        back_up(node, tmp_path / "backup")
        restore(node, tmp_path / "backup", "--database", "atlas=restored")
        text = "SELECT * FROM place ORDER BY id"
        assert rows(node, text, "restored") == rows(node, text)
        assert "nodedb[gis]" in refusal(node, "SELECT ST_Buffer(spot, 1) FROM place").message_hint
        assert "nodedb[gis]" in refusal(node, "CREATE EXTENSION postgis", "nodedb").message_hint


def test_a_point_with_nan_has_no_place_on_a_line(spatial: NodeProcess) -> None:
    text = "SELECT ST_LineLocatePoint('LINESTRING(0 0,1 1)', ST_MakePoint({}))::text"
    for ordinates in ("'NaN', 1", "1, 'NaN'"):
        assert rows(spatial, text.format(ordinates)) == [("NaN",)]
    with pytest.raises(psycopg.errors.InternalError_, match="GEOS cannot compute"):
        rows(spatial, text.format("'Infinity', 1"))
