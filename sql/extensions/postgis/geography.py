"""Measures and relations on the globe. PROJ computes the geodesics, and ``caps`` the rest.

As in PostGIS, the nearest places of two shapes are found on a sphere, and the way between them is
then measured on the spheroid.

Source: PostGIS manual, "Geography Data Type".
"""

from __future__ import annotations

from functools import lru_cache
from itertools import pairwise
from math import atan2, degrees, hypot, inf, nan, pi, radians, tau
from typing import TYPE_CHECKING, Final

from sql.errors import InternalError
from sql.extensions.postgis import caps, ewkb
from sql.extensions.postgis.caps import KEPT_BYTES_MAX, angle_between, patches_of, place_of
from sql.extensions.postgis.ewkb import HAS_Z, LINE, POINT, POLYGON, common_srid, float4_below
from sql.extensions.postgis.geos import require_straight
from sql.extensions.postgis.globe import (
    TOUCHING,
    cross,
    dot,
    normal_of,
    plus,
    space_box,
    unit,
    vector_of,
    vectors_of,
)
from sql.extensions.postgis.module import MODULE, NOT_STRICT, declare
from sql.extensions.postgis.predicates import PAIR
from sql.extensions.postgis.shape import Shape, check_vertex_count, decode, encode, point
from sql.extensions.postgis.spheroids import EARTH, Figure, flattened, spheroid_of
from sql.extensions.postgis.values import to_geography
from sql.functions.long_calls import computed_out_of_process

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from sql.extensions.postgis.boxes import Spheroid
    from sql.extensions.postgis.globe import Vector
    from sql.extensions.postgis.shape import Vertex

_GEOGRAPHIES: Final = "geog1 geography, geog2 geography"
_CHOICE: Final = "use_spheroid boolean DEFAULT true"
_RING_VERTICES_MAX: Final = 1 << 13
"""The area of a longer ring is computed in a child process."""


def _figure(value: bytes, use_spheroid: bool) -> Figure:  # noqa: FBT001  an argument in SQL
    figure = spheroid_of(ewkb.srid_of(value))
    return figure if use_spheroid else figure.sphere


def _way(figure: Figure, start: Sequence[float], end: Sequence[float]) -> float:
    """Return the length of the geodesic between two vertices."""
    if figure.major == figure.minor:
        return figure.major * angle_between(vector_of(*start[:2]), vector_of(*end[:2]))
    if abs(start[1]) > 90 or abs(end[1]) > 90:  # A geometry's may lie beyond the pole.
        start, end = place_of(vector_of(*start[:2])), place_of(vector_of(*end[:2]))
    return float(figure.geodesics.inv(start[0], start[1], end[0], end[1])[2])


def _distance(figure: Figure, left: bytes, right: bytes, metres: float = inf) -> float | None:
    """Return None for an empty shape, and perhaps for shapes further apart than ``metres``."""
    a, b = ewkb.point_of(left), ewkb.point_of(right)
    if a and b:
        way = _way(figure, a, b)
        return 0.0 if way <= TOUCHING * figure.major else way
    if ewkb.is_empty(left) or ewkb.is_empty(right):
        return None
    one, other = patches_of(left), patches_of(right)
    if not (one.is_finite and other.is_finite):
        return nan
    found = caps.nearest_approach(one, other, metres / figure.least_radius)
    if found is None:
        return None
    if figure.major == figure.minor or not found.angle:
        return figure.major * found.angle
    return _way(figure, place_of(found.left), place_of(found.right))


def _distance_by(shown: str, figure: Figure, left: bytes, right: bytes) -> float | None:
    common_srid(shown, left, right)
    return _distance(figure, left, right)


@MODULE.function(f"ST_Distance({_GEOGRAPHIES}, {_CHOICE}) RETURNS float8")
def _rounded_distance(left: bytes, right: bytes, use_spheroid: bool) -> float | None:  # noqa: FBT001
    found = _distance_by("geography_distance", _figure(left, use_spheroid), left, right)
    return found and round(found, 8)


@MODULE.function(f"ST_DWithin({_GEOGRAPHIES}, tolerance float8, {_CHOICE}) RETURNS boolean")
def _is_within(left: bytes, right: bytes, metres: float, use_spheroid: bool) -> bool:  # noqa: FBT001
    common_srid("geography_dwithin", left, right)
    found = _distance(_figure(left, use_spheroid), left, right, metres)
    return found is not None and found <= metres


def _covers(outer: bytes, inner: bytes) -> bool:
    common_srid("geography_covers", outer, inner)
    if ewkb.is_empty(outer) or ewkb.is_empty(inner):
        return False
    one, other = patches_of(outer), patches_of(inner)
    return one.is_finite and other.is_finite and caps.covers(one, other)


def _rounded_box(value: bytes) -> list[float] | None:
    """Return the least ordinates, and the negated greatest, widened to float4."""
    box = space_box(value)
    return [*map(float4_below, (*box[:3], -box[3], -box[4], -box[5]))] if box else None


_kept_box: Final = lru_cache(4)(_rounded_box)


def _overlaps(left: bytes, right: bytes) -> bool:
    a, b = ((_kept_box if len(v) <= KEPT_BYTES_MAX else _rounded_box)(v) for v in (left, right))
    return bool(a and b and all(a[at] <= -b[at - 3] for at in range(6)))


def _length(figure: Figure, value: bytes) -> float:
    """Return the length of all lines and rings; heights count."""
    shape = require_straight(decode(value))
    edges = (edge for each in shape.walk() for edge in pairwise(each.vertices))
    has_z = shape.flags & HAS_Z
    return sum((hypot(_way(figure, a, b), b[2] - a[2] if has_z else 0) for a, b in edges), 0.0)


def _length_unless(kinds: tuple[int, ...], value: bytes, use_spheroid: bool) -> float:  # noqa: FBT001
    return 0.0 if ewkb.kind_of(value) in kinds else _length(_figure(value, use_spheroid), value)


def _triangle_area(a: Vector, b: Vector, c: Vector) -> float:
    volume = dot(a, cross(plus(b, a, -1), plus(c, a, -1)))
    return 2 * atan2(volume, 1 + dot(a, b) + dot(b, c) + dot(c, a))


def _area_of_ring(figure: Figure, ring: Shape) -> float:
    places = vectors_of(ring) if figure.major == figure.minor else []
    if places and all(dot(places[0], each) > 0 for each in places):
        # Around a pole, PROJ is off by up to 0.1 m². These triangles are precise anywhere.
        angle = sum(_triangle_area(places[0], *edge) for edge in pairwise(places))
        return abs(angle) * figure.major**2
    numbers, width = ring.ordinates, ring.width
    return abs(
        float(figure.geodesics.polygon_area_perimeter(numbers[::width], numbers[1::width])[0])
    )


def area_of_long_ring(axes: bytes, ring: bytes) -> bytes:
    """Compute an area in a child process. The figure comes as a point."""
    return point(_area_of_ring(Figure(*decode(axes).ordinates), decode(ring)), 0)


def _ring_area(figure: Figure, ring: Shape) -> float:
    if len(ring.ordinates) <= _RING_VERTICES_MAX * ring.width:
        return _area_of_ring(figure, ring)
    area = computed_out_of_process(__name__, "area_of_long_ring", point(*figure), encode(ring))
    return decode(area).ordinates[0]


@MODULE.function(f"ST_Area(geog geography, {_CHOICE}) RETURNS float8")
def _area(value: bytes, use_spheroid: bool) -> float:  # noqa: FBT001
    figure = _figure(value, use_spheroid)
    rings = (each for leaf in decode(value).leaves() for each in enumerate(leaf.parts))
    area = sum((_ring_area(figure, ring) * (-1 if at else 1) for at, ring in rings), 0.0)
    if area < 0:
        raise InternalError("lwgeom_area_spher(oid) returned area < 0.0")
    return area


@MODULE.function(f"ST_Azimuth({_GEOGRAPHIES}) RETURNS float8")
def _azimuth(left: bytes, right: bytes) -> float | None:
    if ewkb.kind_of(left) != POINT or ewkb.kind_of(right) != POINT:
        raise InternalError("ST_Azimuth(geography, geography) is only valid for point inputs")
    a, b = ewkb.point_of(left), ewkb.point_of(right)
    if not (a and b):
        raise InternalError("ST_Azimuth(geography, geography) cannot work with empty points")
    if a == b:
        return None
    return radians(spheroid_of(ewkb.srid_of(left)).geodesics.inv(*a, *b)[0]) % tau


@MODULE.function(
    "ST_Project(geog geography, distance float8, azimuth float8) RETURNS geography",
    options=NOT_STRICT,
)
def _project(value: bytes | None, metres: float | None, azimuth: float | None) -> bytes | None:
    if value is None or metres is None:
        return None
    if ewkb.kind_of(value) != POINT:
        raise InternalError("ST_Project(geography) is only valid for point inputs")
    start, srid = ewkb.point_of(value), ewkb.srid_of(value)
    if start is None:
        raise InternalError("ST_Project(geography) cannot project from an empty start point")
    figure = spheroid_of(srid)
    if abs(metres) > pi * figure.mean_radius:
        raise InternalError(f"Distance must not be greater than {pi * figure.mean_radius:g}")
    if not metres:
        return value
    return point(*figure.geodesics.fwd(*start, degrees(azimuth or 0.0), metres)[:2], srid=srid)


def _weighted_places(figure: Figure, leaf: Shape) -> Iterator[tuple[Vector, float]]:
    """Yield places with their weights: a point, the ends of edges, or the middles of triangles."""
    if leaf.kind == POINT:
        yield vector_of(*leaf.ordinates[:2]), 1.0
    for a, b in pairwise(leaf.vertices):
        yield plus(vector_of(*a[:2]), vector_of(*b[:2])), _way(figure, a, b)


def _triangles(figure: Figure, shape: Shape) -> Iterator[tuple[Vector, float]]:
    """Yield the middle and the area of each triangle between an edge and the first vertex."""
    apex = next(shape.all_vertices())[:2]
    for a, b in (edge for each in shape.walk() for edge in pairwise(each.vertices)):
        corners = a[:2], b[:2], apex
        one, two, three = (vector_of(*each) for each in corners)
        area = _area_of_ring(figure, Shape(LINE, ordinates=[n for each in corners for n in each]))
        yield unit(plus(plus(one, two), three)) or one, area


@MODULE.function(f"ST_Centroid(geography, {_CHOICE}) RETURNS geography")
def _centroid(value: bytes, use_spheroid: bool) -> bytes:  # noqa: FBT001
    shape, figure = decode(value), _figure(value, use_spheroid)
    if shape.is_empty:
        return encode(Shape(ewkb.COLLECTION, 0, shape.srid))
    if shape.kind == POINT:
        return value
    if shape.kind == ewkb.COLLECTION:
        raise InternalError("ST_Centroid(geography) unhandled geography type")
    if shape.kind in (POLYGON, ewkb.MULTIPOLYGON):
        places = _triangles(figure, shape)
    else:
        leaves = (leaf for leaf in shape.leaves() if leaf.ordinates)
        places = (each for leaf in leaves for each in _weighted_places(figure, leaf))
    total: Vector = 0.0, 0.0, 0.0
    for place, weight in places:
        total = plus(total, place, weight)
    return point(*(place_of(total) if any(total) else (nan, nan)), srid=shape.srid)


def _halvings(start: Vertex, end: Vertex, longest: float) -> int:
    angle, count = angle_between(vector_of(*start[:2]), vector_of(*end[:2])), 0
    while angle > longest:
        angle, count = angle / 2, count + 1
    return count


def _between(start: Vertex, end: Vertex, halvings: int) -> Iterator[Vertex]:
    """Yield the vertices that halve an edge so many times."""
    if halvings:
        a, b = vector_of(*start[:2]), vector_of(*end[:2])
        normal_of(a, b)  # It refuses an edge that has no middle.
        rest = ((one + other) / 2 for one, other in zip(start[2:], end[2:], strict=True))
        middle = *place_of(plus(a, b)), *rest
        yield from _between(start, middle, halvings - 1)
        yield middle
        yield from _between(middle, end, halvings - 1)


def _segmentized(shape: Shape, longest: float) -> Shape:
    if shape.kind != LINE:
        return shape._replace(parts=[_segmentized(each, longest) for each in shape.parts])

    def vertices(given: list[Vertex]) -> Iterator[Vertex]:
        yield from given[:1]
        for start, end in pairwise(given):
            if start != end or len(given) == 2:
                yield from _between(start, end, _halvings(start, end, longest))
                yield end

    return shape.of_vertices(LINE, vertices(shape.vertices))


@MODULE.function("ST_Segmentize(geog geography, max_segment_length float8) RETURNS geography")
def _segmentize(value: bytes, metres: float) -> bytes:
    shape, longest = decode(value), metres / EARTH.mean_radius
    edges = [edge for each in shape.walk() for edge in pairwise(each.vertices)]
    if edges and longest <= 0:
        raise InternalError("ptarray_segmentize_sphere: maximum segment length must be positive")
    check_vertex_count(sum(1 << _halvings(*edge, longest) for edge in edges))
    return encode(_segmentized(shape, longest))


def _given(spheroid: Spheroid) -> Figure:
    return flattened(*spheroid[1:])


@MODULE.function(
    f"ST_DistanceSpheroid({PAIR}) RETURNS float8",
    f"ST_DistanceSpheroid({PAIR}, spheroid) RETURNS float8",
    f"ST_DistanceSphere({PAIR}, radius float8) RETURNS float8",
)
def _between_geometries(left: bytes, right: bytes, size: Spheroid | float | None = None) -> float:
    """Return -1 for an empty shape, as PostGIS does."""
    if ewkb.COLLECTION in (ewkb.kind_of(left), ewkb.kind_of(right)):
        raise InternalError("geometry_distance_spheroid: Only point/line/polygon supported.")
    figure, scale = EARTH if size is None else EARTH.sphere, 1.0
    if isinstance(size, tuple):
        figure = _given(size)
    elif size is not None:
        scale = size / figure.major
    found = _distance_by("geometry_distance_spheroid", figure, left, right)
    return -1.0 if found is None else found * scale


@MODULE.function(
    "ST_LengthSpheroid(geometry, spheroid) RETURNS float8",
    "ST_Length2DSpheroid(geometry, spheroid) RETURNS float8",  # In PostGIS it counts heights too.
)
def _length_on(value: bytes, spheroid: Spheroid) -> float:
    return _length(_given(spheroid), value)


declare(
    {
        "geography_overlaps(geography, geography) RETURNS boolean": _overlaps,
        "geography_distance_knn(geography, geography) RETURNS float8": lambda a, b: _distance_by(
            "geography_distance_knn", spheroid_of(ewkb.srid_of(a)).sphere, a, b
        ),
        f"ST_Intersects({_GEOGRAPHIES}) RETURNS boolean": lambda a, b: _is_within(a, b, 0.0, False),  # noqa: FBT003
        f"ST_Covers({_GEOGRAPHIES}) RETURNS boolean": _covers,
        f"ST_CoveredBy({_GEOGRAPHIES}) RETURNS boolean": lambda a, b: _covers(b, a),
        f"ST_Length(geog geography, {_CHOICE}) RETURNS float8": lambda *given: _length_unless(
            (POLYGON, ewkb.MULTIPOLYGON), *given
        ),
        f"ST_Perimeter(geog geography, {_CHOICE}) RETURNS float8": lambda *given: _length_unless(
            (LINE, ewkb.MULTILINE), *given
        ),
        f"ST_DistanceSphere({PAIR}) RETURNS float8": lambda a, b: _rounded_distance(
            to_geography(a), to_geography(b), use_spheroid=False
        ),
    }
)
MODULE.operator(
    "geography",
    "&&",
    "geography",
    "geography_overlaps",
    "COMMUTATOR = &&, RESTRICT = contsel, JOIN = contjoinsel",
)
MODULE.operator("geography", "<->", "geography", "geography_distance_knn", "COMMUTATOR = <->")
