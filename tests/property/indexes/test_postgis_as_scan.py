"""Indexes over geometries and geographies answer as scans do, as built and amid changes."""

import os
import random

import pytest

from tests.lib.index_check import assert_as_scan, check_class
from tests.unit.nodedb.session.session_world import Sessions

pytest.importorskip("shapely")
pytest.importorskip("pyproj")

OFFSETS = (0, 0, 0, 1e-9, -1e-7, 3e-7, 0.5)
FLAT = ("&&", "~", "@", "~=", "<<", ">>", "<<|", "|>>", "&<", "&>", "&<|", "|&>")
SOLID = ("&&&", "~~", "@@", "~~=")
ODD = {
    "geometry": (
        *("POINT(nan 1)", "POINT(1e39 0)", "POINT(1e-50 -1e-50)", "LINESTRING(0 0,nan 1,2 2)"),
        *("MULTIPOINT(9 9,nan 0)", "CIRCULARSTRING(0 0,1 1,2 0)", "POINT(1 1 5)", "POINTM(1 1 7)"),
    ),
    "geography": (
        *("POINT(nan 1)", "POLYGON((0 80,120 80,-120 80,0 80))", "LINESTRING(-90 70,90 70)"),
        "POLYGON((0 -5,120 -5,-120 -5,0 -5))",
    ),
}
CALLS = {
    "geometry": (
        *("Intersects", "Contains", "ContainsProperly", "Within", "Covers", "CoveredBy"),
        *("Crosses", "Overlaps", "Touches", "Equals", "OrderingEquals"),
    ),
    "geography": ("Intersects", "Covers", "CoveredBy"),
}


def literal_of(type_name: str, odd: tuple[str, ...] = ()):
    def make(chance: random.Random) -> str:
        x, y = 0, 0
        if type_name == "geography":
            x, y = chance.choice(((0, 0), (180, 0), (0, 88), (180, -88), (90, 45)))
        a, b, c = (
            " ".join(str(n + chance.randint(-2, 2) + chance.choice(OFFSETS)) for n in (x, y))
            for _ in range(3)
        )
        usual = f"POINT({a})", f"LINESTRING({a},{b})", f"POLYGON(({a},{b},{c},{a}))"
        rare = "POINT EMPTY", "POLYGON EMPTY", f"MULTIPOINT({a},{b})", *odd
        return f"'{chance.choice(rare if chance.random() < 0.15 else usual)}'::{type_name}"

    return make


@pytest.fixture
def chance() -> random.Random:
    seed = int(os.environ.get("SEED") or random.randrange(1 << 32))
    print(f"SEED={seed}")
    return random.Random(seed)


@pytest.fixture(scope="module")
def user():
    user = Sessions().user()
    user.run("CREATE EXTENSION postgis")
    return user


@pytest.mark.sample(1)
@pytest.mark.parametrize(
    ("type_name", "index", "operators", "distances"),
    [
        ("geometry", "gist (v)", FLAT, ("<#>",)),
        ("geometry", "gist (v gist_geometry_ops_nd)", SOLID, ()),
        ("geography", "gist (v)", ("&&",), ("<->",)),
        ("geometry", "spgist (v)", ("&&", "<<"), ()),
        ("geography", "brin (v)", ("&&",), ()),
    ],
)
def test_operators_answer_as_a_scan(user, chance, type_name, index, operators, distances) -> None:
    value = literal_of(type_name, ODD[type_name])
    check_class(
        user,
        chance,
        column=type_name,
        index=index,
        value=value,
        operators=[(name, value) for name in operators],
        distances=[(name, value) for name in distances],
        rows=90,
        tries=12 // len(operators),
    )


@pytest.mark.sample(1)
@pytest.mark.parametrize("type_name", CALLS)
def test_functions_answer_as_a_scan(user, chance, type_name) -> None:
    value = literal_of(type_name, ODD[type_name] if type_name == "geography" else ())
    rows = ", ".join(f"({at}, {value(chance)})" for at in range(80))
    for table in ("indexed", "plain"):
        user.run(f"CREATE TABLE {table} (id int PRIMARY KEY, v {type_name})")
        user.run(f"INSERT INTO {table} VALUES {rows}, (-1, NULL)")
    user.run("CREATE INDEX indexed_search ON indexed USING gist (v); SET enable_seqscan = off")
    metres = 111_000 if type_name == "geography" else 1
    calls = [f"ST_{name}({{}})" for name in CALLS[type_name]]
    calls += [f"ST_DWithin({{}}, {metres} * {far})" for far in (0, 1, 2.5, 170)]
    found = 0
    for call in calls:
        for pair in (f"v, {value(chance)}", f"{value(chance)}, v"):
            query = "SELECT id FROM {} WHERE " + call.format(pair) + " ORDER BY id + 0"
            found += assert_as_scan(user, query)
        assert_as_scan(user, "SELECT id FROM {} ORDER BY " + f"{value(chance)} <-> v, id LIMIT 7")
    assert found
    user.run("RESET enable_seqscan; DROP TABLE indexed, plain")


@pytest.mark.parametrize("operand", ["POINT EMPTY", "MULTIPOINT(9 9,nan 0)"])
def test_empty_shapes_keep_their_place_among_the_farthest(user, operand) -> None:
    for table in ("indexed", "plain"):
        user.run(f"CREATE TABLE {table} (id int PRIMARY KEY, v geometry)")
        user.run(f"INSERT INTO {table} VALUES (1, 'POINT EMPTY'), (2, 'POINT(1e39 0)')")
    user.run("CREATE INDEX indexed_search ON indexed USING gist (v); SET enable_seqscan = off")
    assert assert_as_scan(user, f"SELECT id FROM {{}} ORDER BY v <#> '{operand}', id LIMIT 2")
    user.run("RESET enable_seqscan; DROP TABLE indexed, plain")
