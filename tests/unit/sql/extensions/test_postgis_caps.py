"""Shapes on a sphere: the tree of caps finds what a comparison of all edges finds."""

import math
import os
import random
from itertools import pairwise

import pytest

from sql.extensions.postgis.caps import covers, nearest_approach, patches_of
from sql.extensions.postgis.values import geometry_in

FRAME = "POLYGON((0 0,9 0,9 9,0 9,0 0),(3 3,6 3,6 6,3 6,3 3))"
NOTCHED = "POLYGON((0 0,9 0,9 9,5 2,0 9,0 0))"
ARCTIC = "POLYGON((0 70,90 70,180 70,-90 70,0 70))"


def shape(text: str):
    return patches_of(geometry_in(text))


def listed(places) -> str:
    return ",".join(f"{x} {y}" for x, y in places)


def angle(left: str, right: str) -> float:
    return nearest_approach(shape(left), shape(right)).angle


@pytest.fixture
def chance() -> random.Random:
    seed = int(os.environ.get("SEED") or random.randrange(1 << 32))
    print(f"SEED={seed}")
    return random.Random(seed)


def test_long_lines_are_as_near_as_their_nearest_edges(chance) -> None:
    one, other = (
        [(at * 9 + chance.uniform(-9, 9), y + chance.uniform(-9, 9)) for at in range(25)]
        for y in (55, 75)
    )
    edges = [[f"LINESTRING({listed(edge)})" for edge in pairwise(line)] for line in (one, other)]
    expected = min(angle(a, b) for a in edges[0] for b in edges[1])
    found = angle(f"LINESTRING({listed(one)})", f"LINESTRING({listed(other)})")
    assert found == pytest.approx(expected, abs=1e-14)


@pytest.mark.parametrize("edge", [89.999, 60, 3, -3, -80])
@pytest.mark.parametrize("sense", [1, -1])
def test_a_ring_encloses_the_smaller_side(chance, edge, sense) -> None:
    ring = shape(f"POLYGON(({listed((sense * x % 360, edge) for x in range(361))}))")
    width = 90 - abs(edge)
    for _ in range(40):
        from_pole = min(width * chance.choice((0, 0.5, 0.99, 1.01, 1.7, 1e9)), 180)
        point = f"POINT({chance.uniform(-180, 180)} {math.copysign(1, edge) * (90 - from_pole)})"
        assert covers(ring, shape(point)) == (from_pole < width), point


def test_an_edge_without_a_length_is_a_point() -> None:
    assert angle("LINESTRING(0 1,0 1)", "LINESTRING(-1 0,1 0)") == pytest.approx(math.radians(1))
    assert angle("LINESTRING(0 90,70 90)", "POINT(5 89)") == pytest.approx(math.radians(1))


@pytest.mark.parametrize(
    ("outer", "inner", "expected"),
    [
        (FRAME, FRAME, True),
        (FRAME, "POLYGON((1 1,2 1,2 2,1 1))", True),
        (FRAME, "POLYGON((1 1,8 1,8 8,1 8,1 1))", False),
        (FRAME, "POLYGON((3 3,6 3,6 6,3 6,3 3))", False),
        (FRAME, "LINESTRING(3 3,6 3,6 6)", True),
        (FRAME, "LINESTRING(3 3,6 6)", False),
        (NOTCHED, "LINESTRING(0 9,9 9)", False),
        (NOTCHED, "LINESTRING(1 5,8 5)", False),
        (ARCTIC, "LINESTRING(45 80,-135 80)", True),
        (ARCTIC, "POINT(45 71)", False),
        ("LINESTRING(170 0,180 0,-170 0)", "LINESTRING(175 0,-175 0)", True),
        ("LINESTRING(0 0,9 0,9 9,0 0)", "POLYGON((0 0,9 0,9 9,0 0))", False),
        ("POINT(180 5)", "POINT(-180 5)", True),
    ],
)
def test_covers(outer, inner, expected) -> None:
    assert covers(shape(outer), shape(inner)) == expected
