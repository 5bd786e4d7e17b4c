"""The crash of a native library costs one statement, and never the node (ADR 0185)."""

import os
import random
import signal
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import psycopg
import pytest

from tests.fuzz import native
from tests.lib.cluster_process import wait_for

LINE = """CREATE TABLE track AS SELECT ST_MakeLine(ST_Point(x, 3 * x) ORDER BY i) AS g FROM (
    SELECT i, (1000003::int8 * i * i % 999999937 + 1) * 2::float8 ^ (-30 - i * 284 % 307) AS x
    FROM generate_series(1, 24) i) s"""


@pytest.mark.sample(1)
@pytest.mark.parametrize(
    "call",
    [
        "ST_ConvexHull(g)",
        "ST_OrientedEnvelope(g)",
        "ST_MinimumBoundingCircle(g)",
        "ST_ConcaveHull(g, 0.5)",
    ],
)
def test_a_line_that_crashes_geos(node, connection, call):
    """GEOS reads beyond an array, so the call may also succeed."""
    connection.execute(f"CREATE EXTENSION postgis; {LINE}")
    for text in (
        f"SELECT {call} FROM track",
        f"CREATE INDEX ON track (ST_Area({call}))",
        f"ALTER TABLE track ADD COLUMN h geometry GENERATED ALWAYS AS ({call}) STORED",
    ):
        with suppress(psycopg.errors.InsufficientResources, psycopg.errors.InternalError_):
            connection.execute(text)
        assert connection.execute("SELECT ST_NPoints(g) FROM track").fetchall() == [(24,)]
    assert node.connect().execute(
        "SELECT ST_Area(ST_Buffer('POINT(0 0)'::geometry, 1, 1))"
    ).fetchone() == (pytest.approx(2),)


def test_a_crash_is_logged_with_its_call(standalone):
    client = standalone.connect()
    client.execute("CREATE EXTENSION pgcrypto")
    tasks = Path(f"/proc/{standalone.process_id}/task")

    def is_logged():
        for pid in " ".join(each.read_text() for each in tasks.glob("*/children")).split():
            with suppress(OSError):
                if "_bcrypt" in Path(f"/proc/{pid}/maps").read_text():
                    os.kill(int(pid), signal.SIGSEGV)
        return "has crashed" in standalone.log()

    with ThreadPoolExecutor() as pool:
        slow = pool.submit(client.execute, "SELECT crypt('x', gen_salt('bf', 20))")
        wait_for(is_logged, 20, "the crash in the log")
        assert isinstance(slow.exception(20), psycopg.errors.InsufficientResources)
    assert "Segmentation fault" in standalone.log()
    assert "library_worker.py" in standalone.log()


def test_the_node_outlives_extreme_values(standalone):
    seed = random.randrange(1 << 32)
    print(f"seed {seed}")
    standalone.connect().execute(native.SET_UP)
    for library in native.LIBRARIES:
        assert native.fuzz(standalone, library, seed, 40)["00000"], library


def test_a_feature_without_a_shape_is_valid_geojson(connection):
    """RFC 7946, section 3.2. PostGIS 3.3 writes an object with a null type."""
    connection.execute("CREATE EXTENSION postgis")
    text = "SELECT ST_AsGeoJSON(r.*)::json FROM (SELECT NULL::geometry AS g, 1 AS a) r"
    [(feature,)] = connection.execute(text)
    assert feature == {"type": "Feature", "geometry": None, "properties": {"a": 1}}
