"""Areas, lengths and directions in the plane, and places along lines.

Source: PostGIS manual, "Measurement Functions", "Linear Referencing".
"""

from __future__ import annotations

from functools import partial
from itertools import accumulate, groupby, pairwise
from math import atan2, dist, inf, isnan, nan, tau
from typing import TYPE_CHECKING, Any, Final

from sql.errors import InternalError
from sql.extensions.postgis import ewkb, geos
from sql.extensions.postgis.ewkb import (
    COLLECTION,
    HAS_M,
    HAS_Z,
    LINE,
    POINT,
    POLYGON,
    common_srid,
    is_empty,
    kind_of,
)
from sql.extensions.postgis.module import declare, declare_on_shapes
from sql.extensions.postgis.predicates import PAIR
from sql.extensions.postgis.shape import Shape, Vertex, check_vertex_count, decode, encode

if TYPE_CHECKING:
    from collections.abc import Callable

_ORDINATE_MAX: Final = 1e150
"""Beyond it a line may have no finite length."""


def _length(kind: int, value: bytes) -> float:
    """Return the length of the lines or of the polygons' rings in a shape."""
    if kind != LINE or kind_of(value) != LINE:  # As lines, open rings are not closed.
        shape = geos.require_straight(decode(value))
        parts = (part for each in shape.leaves() if each.kind == kind for part in each.walk())
        value = encode(shape.of_parts(COLLECTION, (part for part in parts if part.kind == LINE)))
    return float(geos.call("length", value))


def _length_in_space(kind: int, shape: Shape) -> float:
    leaves = geos.require_straight(shape).with_flags(HAS_Z).leaves()
    lines = (line for leaf in leaves if leaf.kind == kind for line in leaf.walk())
    return sum((dist(*edge) for line in lines for edge in pairwise(line.vertices)), 0.0)


def _azimuth(start: bytes, end: bytes) -> float | None:
    if {kind_of(start), kind_of(end)} != {POINT}:
        raise InternalError("Argument must be POINT geometries")
    a, b = ewkb.point_of(start), ewkb.point_of(end)
    if a is None or b is None:
        raise InternalError("Error extracting point")
    if ewkb.srid_of(start) != ewkb.srid_of(end):
        raise InternalError("Operation on mixed SRID geometries")
    return None if a == b else (tau + tau / 4 - atan2(b[1] - a[1], b[0] - a[0])) % tau


def _of_two(shown: str, code: Callable[..., Any]) -> Callable[..., Any]:
    """Return a function that checks the SRIDs of two shapes, and is NULL for an empty one."""

    def checked(left: bytes, right: bytes, *more: float) -> Any:
        common_srid(shown, left, right)
        return None if is_empty(left) or is_empty(right) else code(left, right, *more)

    return checked


def _shortest_line(left: bytes, right: bytes) -> bytes:
    return encode(decode(geos.call("shortest_line", left, right)).with_flags(0))


def _closest_point(left: bytes, right: bytes) -> bytes:
    line = decode(_shortest_line(left, right))
    return encode(line.of_vertices(POINT, line.vertices[:1]))


def _greatest_distance(*values: bytes) -> float:
    left, right = ([*decode(geos.call("convex_hull", v)).all_vertices()] for v in values)
    return max(dist(a[:2], b[:2]) for a in left for b in right)


def _check_fraction(fraction: float) -> None:
    if not 1e-6 <= fraction <= 1:
        raise InternalError("IllegalArgumentException: Fraction is not in range (0.0 - 1.0]")


def _dense_path(value: bytes, pieces: int) -> list[Vertex]:
    given = [vertex[:2] for vertex in geos.require_straight(decode(value)).all_vertices()]
    check_vertex_count(len(given) * pieces)
    return [
        (x + (u - x) * step / pieces, y + (v - y) * step / pieces)
        for (x, y), (u, v) in pairwise(given)
        for step in range(pieces)
    ] + given[-1:]


def _frechet(left: bytes, right: bytes, fraction: float) -> float:
    """Compute the discrete Fréchet distance. That of GEOS 3.14 is too great for some lines."""
    _check_fraction(fraction := fraction if fraction > 0 else 1.0)
    one, other = (_dense_path(each, round(1 / fraction)) for each in (left, right))
    row = [0.0] + [inf] * len(other)
    for place in one:
        above, row = row, [inf]
        for to, before in zip(other, pairwise(above), strict=True):
            row.append(max(dist(place, to), min(*before, row[-1])))
    return row[-1]


def _check_ordinates(shape: Shape) -> None:
    if not all(abs(x) < _ORDINATE_MAX for vertex in shape.all_vertices() for x in vertex[:2]):
        raise InternalError("Geometry contains invalid coordinates")


def _check_line(name: str, line: Shape, *fractions: float) -> None:
    for place, fraction in zip(("2nd", "3rd"), fractions, strict=False):
        if not 0 <= fraction <= 1:
            raise InternalError(f"line_interpolate_point: {place} arg isn't within [0,1]")
    if line.kind != LINE:
        raise InternalError(f"{name}: 1st arg isn't a line")


def _interpolated(line: Shape, fraction: float) -> Shape:
    _check_line("line_interpolate_point", line, fraction)
    if line.is_empty:
        return line._replace(kind=POINT)
    _check_ordinates(line)

    def place(shape: Shape) -> Shape:
        return decode(geos.call("line_interpolate_point", encode(shape), fraction, normalized=True))

    if not line.flags & HAS_M:
        return place(line)
    measure = place(line.with_flags(HAS_M)._replace(flags=HAS_Z)).ordinates[2]  # As a height.
    return line.of_vertices(POINT, [(*place(line).ordinates, measure)])


def _stretch(line: Shape, start: float, end: float) -> Shape:
    """Return what lies between two distances along a line; a point if that has no length."""
    found: list[Vertex] = []
    reached = 0.0
    for a, b in pairwise(line.vertices):
        begun, reached = reached, reached + dist(a[:2], b[:2])
        if begun < reached and start <= reached and begun <= end:
            for way in (max(start, begun), min(end, reached)):
                share = (way - begun) / (reached - begun)
                between = tuple(p + (q - p) * share for p, q in zip(a, b, strict=True))
                found.append(b if way == reached else between)
    vertices = [next(same) for _, same in groupby(found, key=lambda vertex: vertex[:2])]
    return line.of_vertices(LINE if vertices[1:] else POINT, vertices or line.vertices[-1:])


def _substring(shape: Shape, start: float, end: float) -> Shape | None:
    """Take the members of a MultiLineString as one line, whose gaps have no length."""
    is_multi = shape.kind == ewkb.MULTILINE
    _check_line("line_substring", Shape(LINE) if is_multi else shape, start, end)
    if start > end:
        raise InternalError("2nd arg must be smaller then 3rd arg")
    if shape.is_empty:
        return None
    _check_ordinates(shape)
    lines = [each for each in shape.leaves() if each.ordinates]
    lengths = (sum(dist(a[:2], b[:2]) for a, b in pairwise(each.vertices)) for each in lines)
    ends = [0.0, *accumulate(lengths)]
    start, end = start * ends[-1], end * ends[-1]
    parts = [
        _stretch(line, start - begun, end - begun if end < reached else inf)
        for line, (begun, reached) in zip(lines, pairwise(ends), strict=True)
        if start <= reached and begun <= end
    ]
    kind = ewkb.MULTILINE if all(each.kind == LINE for each in parts) else COLLECTION
    return shape.of_parts(kind, parts) if is_multi else parts[0]


def _located(line: Shape, point: Shape) -> float | None:
    _check_line("line_locate_point", line)
    if point.kind != POINT:
        raise InternalError("line_locate_point: 2nd arg isn't a point")
    if line.is_empty and not point.is_empty and line.srid == point.srid:
        return 0.0
    if not point.is_empty and line.srid == point.srid and any(map(isnan, point.ordinates[:2])):
        return nan
    locate = partial(geos.call, "line_locate_point", normalized=True)
    found: float | None = _of_two("LWGEOM_line_locate_point", locate)(encode(line), encode(point))
    if found is not None and len({each[:2] for each in line.vertices}) == 1:
        return float(len(line.vertices) == 2)  # As PostGIS does for a line without length.
    return found


def _hausdorff(left: bytes, right: bytes, *fraction: float) -> float | None:
    if is_empty(left) or is_empty(right):
        return None
    common_srid("hausdorffdistance", left, right)
    if not fraction:
        return float(geos.call("hausdorff_distance", left, right))
    _check_fraction(*fraction)
    return float(geos.call("hausdorff_distance", left, right, *fraction))


declare(
    {
        "ST_Area(geometry) RETURNS float8": partial(geos.call, "area"),
        "ST_Length(geometry) RETURNS float8": partial(_length, LINE),
        "ST_Length2D(geometry) RETURNS float8": partial(_length, LINE),
        "ST_Perimeter(geometry) RETURNS float8": partial(_length, POLYGON),
        "ST_Perimeter2D(geometry) RETURNS float8": partial(_length, POLYGON),
        f"ST_Azimuth({PAIR}) RETURNS float8": _azimuth,
        f"ST_ShortestLine({PAIR}) RETURNS geometry": _of_two(
            "LWGEOM_shortestline2d", _shortest_line
        ),
        f"ST_ClosestPoint({PAIR}) RETURNS geometry": _of_two("LWGEOM_closestpoint", _closest_point),
        f"ST_MaxDistance({PAIR}) RETURNS float8": _of_two(
            "LWGEOM_maxdistance2d_linestring", _greatest_distance
        ),
        f"ST_HausdorffDistance({PAIR}) RETURNS float8": _hausdorff,
        f"ST_HausdorffDistance({PAIR}, float8) RETURNS float8": _hausdorff,
        f"ST_FrechetDistance({PAIR}, float8 DEFAULT -1) RETURNS float8": _of_two(
            "ST_FrechetDistance", _frechet
        ),
    }
)
declare_on_shapes(
    {
        "ST_3DLength(geometry) RETURNS float8": partial(_length_in_space, LINE),
        "ST_3DPerimeter(geometry) RETURNS float8": partial(_length_in_space, POLYGON),
        "ST_LineInterpolatePoint(geometry, float8) RETURNS geometry": _interpolated,
        "ST_LineSubstring(geometry, float8, float8) RETURNS geometry": _substring,
        f"ST_LineLocatePoint({PAIR}) RETURNS float8": _located,
    }
)
