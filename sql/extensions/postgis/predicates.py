"""How two shapes in the plane lie to each other, and how far apart they are.

Source: PostGIS manual, "Spatial Relationships".
"""

from __future__ import annotations

from math import sqrt
from typing import TYPE_CHECKING, Final

from sql.errors import InternalError
from sql.extensions.postgis import ewkb, geos
from sql.extensions.postgis.ewkb import POINT, bounds, common_srid, kind_of
from sql.extensions.postgis.module import MODULE, declare
from sql.extensions.postgis.operators import add_operator, overlaps
from sql.extensions.postgis.shape import decode, encode
from sql.extensions.postgis.winding import INSIDE, OUTSIDE, place_in

if TYPE_CHECKING:
    from collections.abc import Callable

PAIR: Final = "geom1 geometry, geom2 geometry"
_PREDICATES: Final = {
    "ST_Intersects": ("intersects", "ST_Intersects"),
    "ST_Contains": ("contains", "contains"),
    "ST_ContainsProperly": ("contains_properly", "containsproperly"),
    "ST_Within": ("within", "contains"),
    "ST_Covers": ("covers", "covers"),
    "ST_CoveredBy": ("covered_by", "coveredby"),
    "ST_Crosses": ("crosses", "crosses"),
    "ST_Overlaps": ("overlaps", "overlaps"),
    "ST_Touches": ("touches", "touches"),
    "ST_Equals": ("equals", "ST_Equals"),
    "ST_Disjoint": ("disjoint", "disjoint"),
}
"""By function: shapely's, and what PostGIS's errors call it."""
_BY_WINDING: Final = ("intersects", "contains", "within", "covers", "covered_by")
_POINTS: Final = (POINT, ewkb.MULTIPOINT)
_POLYGONS: Final = (ewkb.POLYGON, ewkb.MULTIPOLYGON)
_INTERIOR_OUTSIDE: Final = (2, 6)
"""The cells of a matrix that tell how much of each shape's interior lies outside the other."""


def _has_loose_points(value: bytes) -> bool:
    return kind_of(value) == ewkb.COLLECTION and any(
        each.kind == POINT for each in decode(value).leaves()
    )


def _without_points(value: bytes) -> bytes:
    shape = decode(value)
    rest = (each for each in shape.leaves() if each.kind != POINT)
    return encode(shape.of_parts(ewkb.COLLECTION, rest)) if _has_loose_points(value) else value


def _matrix(left: bytes, right: bytes) -> str:
    """Return the DE-9IM matrix.

    GEOS overlooks that a line lies outside a collection if its ends are points of that collection.
    Points cover no line, so the matrix of the shapes without them tells it.
    """
    cells = [*geos.call("relate", left, right)]
    if _has_loose_points(left) or _has_loose_points(right):
        rest = _without_points(left), _without_points(right)
        if not any(map(ewkb.is_empty, rest)):
            other = geos.call("relate", *rest)
            for at in _INTERIOR_OUTSIDE:
                if other[at] == "1" and cells[at] in "F0":
                    cells[at] = "1"
    return "".join(cells)


def _by_winding(function: str, left: bytes, right: bytes) -> bool | None:
    """Decide a predicate between points and polygons; None for other shapes, or another order."""
    if function in ("within", "covered_by") or (
        function == "intersects" and kind_of(left) in _POINTS
    ):
        left, right = right, left
    if kind_of(left) not in _POLYGONS or kind_of(right) not in _POINTS:
        return None
    point = ewkb.point_of(right) if kind_of(right) == POINT else None
    points = [point] if point else [vertex[:2] for vertex in decode(right).all_vertices()]
    places = {place_in(left, *each) for each in points}
    if function == "intersects":
        return places != {OUTSIDE}
    return OUTSIDE not in places and (INSIDE in places or function in ("covers", "covered_by"))


def _holds(function: str, left: bytes, right: bytes) -> bool:
    """Tell whether a predicate of shapely is true; see ``_matrix`` for where GEOS errs."""
    if function in _BY_WINDING and (found := _by_winding(function, left, right)) is not None:
        return found
    if function in ("intersects", "disjoint", "touches") or not (
        _has_loose_points(left) or _has_loose_points(right)
    ):
        return bool(geos.call(function, left, right))
    matrix = _matrix(left, right)
    one, other = (max("F012".index(each) - 1 for each in own) for own in (matrix[:3], matrix[::3]))
    patterns = {
        "contains": "T*****FF*",
        "contains_properly": "T**FF*FF*",
        "within": "T*F**F***",
        "covers": "******FF*",
        "covered_by": "**F**F***",
        "equals": "T*F**FFF*",
        "crosses": "T*T******" if one < other else "T*****T**" if one > other else "0********",
        "overlaps": "1*T***T**" if one == 1 else "T*T***T**",
    }
    is_possible = {"crosses": one != other or one == 1, "overlaps": one == other}
    return is_possible.get(function, True) and _matches(matrix, patterns[function])


def _predicate(function: str, shown: str) -> Callable[[bytes, bytes], bool]:
    def test(left: bytes, right: bytes) -> bool:
        if function == "covers" and (ewkb.is_empty(left) or ewkb.is_empty(right)):
            return False  # In PostGIS, only this predicate answers before it compares the SRIDs.
        common_srid(shown, *((right, left) if function == "within" else (left, right)))
        a, b = bounds(left), bounds(right)
        if a and b and overlaps(a, b):
            return _holds(function, left, right)
        return function == "disjoint" or (function == "equals" and a is b)

    return test


def distance(left: bytes, right: bytes, shown: str = "ST_Distance") -> float | None:
    """Return the least distance in the plane; None if a shape is empty."""
    common_srid(shown, left, right)
    a, b = ewkb.point_of(left), ewkb.point_of(right)
    if a and b:
        dx, dy = b[0] - a[0], b[1] - a[1]
        return sqrt(dx * dx + dy * dy)
    if ewkb.is_empty(left) or ewkb.is_empty(right):
        return None
    return float(geos.call("distance", left, right))


def is_within_distance(left: bytes, right: bytes, limit: float) -> bool:
    """Compute ST_DWithin."""
    if limit < 0:
        raise InternalError("Tolerance cannot be less than zero\n")
    found = distance(left, right, "LWGEOM_dwithin")
    return found is not None and found <= limit


def _relate(left: bytes, right: bytes, pattern: str | None = None) -> str | bool:
    common_srid("relate_full" if pattern is None else "relate_pattern", left, right)
    matrix = _matrix(left, right)
    return matrix if pattern is None else _matches(matrix, pattern.upper())


def _matches(matrix: str, pattern: str) -> bool:
    if len(pattern) != 9:
        raise InternalError(f"IllegalArgumentException: Should be length 9, is [{pattern}] instead")
    cells = zip(matrix.ljust(9, "F"), pattern, strict=False)
    return all(asked in ("*", cell) or (asked == "T" and cell != "F") for cell, asked in cells)


PREDICATES: Final = {name: _predicate(*each) for name, each in _PREDICATES.items()}
for _name, _code in PREDICATES.items():
    MODULE.function(f"{_name}({PAIR}) RETURNS boolean")(_code)
declare(
    {
        f"ST_Distance({PAIR}) RETURNS float8": distance,
        f"ST_DWithin({PAIR}, float8) RETURNS boolean": is_within_distance,
        f"ST_Relate({PAIR}) RETURNS text": _relate,
        f"ST_Relate({PAIR}, text) RETURNS boolean": _relate,
        "ST_RelateMatch(text, text) RETURNS boolean": _matches,
        f"ST_OrderingEquals({PAIR}) RETURNS boolean": lambda left, right: left == right,
    }
)
add_operator("<->", "distance_centroid", "<->", distance, "float8")
