"""Which conditions reach an index of shapes, and the tokens that it stores."""

import math
import random
import subprocess
import sys

import pytest

from sql.extensions.postgis import MODULE
from sql.extensions.postgis.globe import vector_of
from sql.extensions.postgis.values import geometry_in
from tests.unit.nodedb.session.session_world import Sessions

HERE = "'SRID=4326;POINT(0.5 0.5)'::geometry"
TOKENS = {
    ("geometry_ops_2d", "POINT(13.4 52.5)"): "000438d6c9a0a0a0a0a0a0a0a0a0a0",
    ("geometry_ops_2d", "LINESTRING Z(-1 2 9,3 0.1 9)"): (
        "0104347ba000440044004400440044004400440044004400440044"
    ),
    ("geometry_ops_2d", "CIRCULARSTRING(0 0,1 1,2 0)"): "ff",
    ("geometry_ops_2d", "LINESTRING(0 0,nan 1,2 2)"): "ff",
    ("geometry_ops_2d", "POINT EMPTY"): "",
    ("geography_ops", "POINT(13.4 52.5)"): "000432f4a875b00fd0f9530acba655d753c2fa78b8",
    ("geography_ops", "LINESTRING(170 60,-100 61.3)"): (
        "0104322fd34528d6d6a7dc7fa9351ea6db54fc331af30e830a78ce979f25d7647e9a53de0b1e23"
    ),
    ("geography_ops", "POLYGON((0 80,120 80,-120 80,0 80))"): (
        "0104333f1e38b98f0e0b0c0618e2ae0820b8d3c28e43052e7069ae882082c06aa6d10f2e710434"
    ),
    ("geography_ops", "LINESTRING(0 0,180 0)"): "ff",
}
"""A format on disk, which every platform must compute alike."""


@pytest.fixture(scope="module")
def sessions():
    pytest.importorskip("shapely")
    pytest.importorskip("pyproj")
    sessions = Sessions()
    sessions.user().run("""
        CREATE EXTENSION postgis;
        CREATE TABLE spots (id int PRIMARY KEY, g geometry);
        INSERT INTO spots SELECT n, ST_Point(n % 20 / 20.0, n / 20 / 20.0, 4326)
            FROM generate_series(1, 400) n;
        CREATE INDEX flat ON spots USING gist (g);
        CREATE INDEX round ON spots USING gist (geography(g));
        ANALYZE spots""")
    return sessions


@pytest.mark.parametrize(("name", "text"), TOKENS)
def test_tokens_stay_as_they_are_stored(name, text) -> None:
    (found,) = (each for each in MODULE.operator_classes if each.name == f"gist_{name}")
    assert b"".join(found.tokens(geometry_in(text), None)).hex() == TOKENS[name, text]


def test_tokens_need_no_library() -> None:
    script = f"""
import sys
sys.modules.update(shapely=None, pyproj=None, numpy=None)
from sql.extensions.postgis import MODULE, values
for each in filter(lambda each: each.tokens, MODULE.operator_classes):
    for text in {[text for _, text in TOKENS if "CIRCULAR" not in text]}:
        each.tokens(values.geometry_in("SRID=4269;" + text), None)"""
    subprocess.run([sys.executable, "-c", script], check=True)


def test_vectors_are_as_precise_as_those_of_the_c_library() -> None:
    chance = random.Random(1)
    for _ in range(500):
        x, y = chance.uniform(-180, 180), chance.uniform(-90, 90)
        a, b = math.radians(x), math.radians(y)
        expected = math.cos(a) * math.cos(b), math.sin(a) * math.cos(b), math.sin(b)
        assert math.dist(vector_of(x, y), expected) < 1e-15


@pytest.mark.parametrize(
    ("rest", "index"),
    [
        (f"WHERE ST_DWithin(g, {HERE}, 0.06) = true", "flat"),
        (f"WHERE ST_Covers({HERE}, g) OR id = 3", "flat"),
        (f"WHERE ST_DWithin({HERE}, g::geography, 6000, false)", "round"),
        (f"WHERE ST_DWithin(g, {HERE}, (SELECT 0.06))", "flat"),
        ("JOIN spots o ON ST_DWithin(o.g, s.g, o.id / 100.0) WHERE o.id < 9", "flat"),
        ("JOIN spots o ON ST_Intersects(o.g::geography, s.g::geography) WHERE o.id < 9", "round"),
        (f"ORDER BY g::geography <-> {HERE}::geography, id LIMIT 5", "round"),
        (f"WHERE ST_DWithin(g, {HERE}, id / 1000.0)", ""),
        (f"WHERE ST_DWithin(g, {HERE}, 0.06) = false", ""),
        (f"WHERE NOT ST_Intersects(g, {HERE})", ""),
        (f"WHERE ST_Disjoint(g, {HERE})", ""),
    ],
)
def test_conditions_take_the_index_that_they_imply(sessions, rest, index) -> None:
    user, query = sessions.user(), "SELECT s.id FROM {} s " + rest
    plan = str(user.run("EXPLAIN " + query.format("spots")))
    assert [name for name in ("flat", "round") if name in plan] == [index] * bool(index)
    found = sorted(user.run(query.format("spots")))
    assert found
    assert found == sorted(user.run(query.format("(SELECT * FROM spots OFFSET 0)")))


def test_users_functions_and_operators_of_the_same_names_take_no_index(sessions) -> None:
    user = sessions.user()
    user.run("""
        CREATE SCHEMA own;
        CREATE FUNCTION own.st_intersects(geometry, geometry) RETURNS boolean IMMUTABLE
            LANGUAGE plpgsql AS 'BEGIN RETURN true; END';
        CREATE OPERATOR own.&& (LEFTARG = geometry, RIGHTARG = geometry, FUNCTION = st_disjoint);
        SET search_path = own, public;
        SET enable_seqscan = off""")
    assert user.run(f"SELECT count(*) FROM spots WHERE st_intersects(g, {HERE})") == [(400,)]
    assert user.run(f"SELECT count(*) FROM spots WHERE g && {HERE}") == [(399,)]


def test_a_predicate_sees_no_row_that_a_policy_hides(sessions) -> None:
    sessions.user().run("""
        CREATE ROLE reader LOGIN;
        CREATE TABLE guarded (id int PRIMARY KEY, g geometry);
        INSERT INTO guarded VALUES (1, 'SRID=4326;POINT(0.5 0.5)'), (2, 'SRID=3857;POINT(0.5 0.5)');
        CREATE INDEX ON guarded USING gist (g);
        ALTER TABLE guarded ENABLE ROW LEVEL SECURITY;
        CREATE POLICY odd ON guarded USING (id % 2 = 1);
        GRANT SELECT ON guarded TO reader""")
    reader = sessions.user("reader")
    reader.run("SET enable_seqscan = off")
    # The hidden row would show itself by an error about its SRID.
    for rest in (f"WHERE ST_DWithin(g, {HERE}, 1)", f"ORDER BY g <-> {HERE} LIMIT 2"):
        assert reader.run(f"SELECT id FROM guarded {rest}") == [(1,)]
