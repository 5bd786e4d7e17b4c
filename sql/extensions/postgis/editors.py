"""Functions that change a shape vertex by vertex. They keep heights and measures, as GEOS does not.

Source: PostGIS manual, "Geometry Editors", "Affine Transformations".
"""

from __future__ import annotations

from itertools import groupby, pairwise
from math import ceil, cos, hypot, isfinite, nan, sin
from typing import TYPE_CHECKING, Final

from sql.errors import InternalError
from sql.extensions.postgis import ewkb, geos
from sql.extensions.postgis.accessors import multi_kind
from sql.extensions.postgis.ewkb import COLLECTION, HAS_M, HAS_Z, LINE, POINT, POLYGON
from sql.extensions.postgis.module import declare, declare_on_shapes
from sql.extensions.postgis.predicates import PAIR
from sql.extensions.postgis.shape import (
    GROUP_KINDS,
    Shape,
    Vertex,
    check_vertex_count,
    decode,
    encode,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

_Z: Final = "zvalue float8 DEFAULT 0"
_M: Final = "mvalue float8 DEFAULT 0"


def _floats(count: int) -> str:
    return ", ".join(["float8"] * count)


def _reversed(shape: Shape) -> Shape:
    parts = [*map(_reversed, shape.parts)]
    turned = shape.of_vertices(shape.kind, shape.vertices[::-1])
    return turned._replace(parts=parts[::-1] if shape.kind == ewkb.COMPOUND_CURVE else parts)


def _is_counterclockwise(ring: Shape) -> bool:
    return bool(geos.call("is_ccw", encode(ring)))


def _clockwise(shape: Shape) -> Shape:
    """Have shells run clockwise, and holes the other way."""
    if geos.require_straight(shape).kind != POLYGON:
        return shape._replace(parts=[*map(_clockwise, shape.parts)])
    rings = enumerate(shape.parts)
    return shape.of_parts(
        POLYGON, (r if _is_counterclockwise(r) == bool(at) else _reversed(r) for at, r in rings)
    )


def _is_clockwise(shape: Shape) -> bool:
    return encode(_clockwise(shape)) == encode(shape)


def _as_multi(shape: Shape) -> Shape:
    if shape.kind in GROUP_KINDS:
        return shape
    return shape.of_parts(multi_kind(shape.kind), () if shape.is_empty else [shape])


def _as_collection(shape: Shape) -> Shape:
    return shape.of_parts(COLLECTION, shape.parts if shape.kind in GROUP_KINDS else [shape])


def _affine(shape: Shape, *matrix: float) -> Shape:
    a, b, c, d, e, f, g, h, i, dx, dy, dz = matrix

    def in_space(vertex: Vertex) -> Vertex:
        x, y, z, *measure = vertex
        moved = a * x + b * y + c * z + dx, d * x + e * y + f * z + dy, g * x + h * y + i * z + dz
        return *moved, *measure

    def in_plane(vertex: Vertex) -> Vertex:
        x, y, *measure = vertex
        return a * x + b * y + dx, d * x + e * y + dy, *measure

    return shape.mapped(in_space if shape.flags & HAS_Z else in_plane)


def _plane_affine(shape: Shape, *matrix: float) -> Shape:
    a, b, d, e, dx, dy = matrix
    return _affine(shape, a, b, 0, d, e, 0, 0, 0, 1, dx, dy, 0)


def _translated(shape: Shape, dx: float, dy: float, dz: float = 0.0) -> Shape:
    return _affine(shape, 1, 0, 0, 0, 1, 0, 0, 0, 1, dx, dy, dz)


def _rotated(shape: Shape, angle: float, x: float = 0.0, y: float = 0.0) -> Shape:
    c, s = (cos(angle), sin(angle)) if isfinite(angle) else (nan, nan)
    return _plane_affine(shape, c, -s, s, c, x - c * x + s * y, y - s * x - c * y)


def _by_dimension(shape: Shape, x: float, y: float, z: float, m: float) -> list[float]:
    return [x, y] + [z] * bool(shape.flags & HAS_Z) + [m] * bool(shape.flags & HAS_M)


def _scaled(shape: Shape, x: float, y: float, z: float = 1.0, m: float = 1.0) -> Shape:
    factors = _by_dimension(shape, x, y, z, m)
    return shape.mapped(lambda vertex: [a * b for a, b in zip(vertex, factors, strict=True)])


def _four_ordinates(given: Shape, missing: float = 0.0) -> Sequence[float]:
    if given.kind != POINT or given.is_empty:
        raise InternalError("Argument must be a POINT")
    return given.with_flags(HAS_Z | HAS_M, missing, missing).ordinates


def _thinned(shape: Shape, thin: Callable[[list[Vertex]], Sequence[Vertex]]) -> Shape | None:
    """Change the vertices of each point, line and ring. What collapses is left out."""
    if shape.is_empty:
        return shape
    if shape.kind in (POINT, LINE):
        vertices = thin(shape.vertices)
        is_left = len(vertices) > 1 or len(vertices) == len(shape.vertices)
        return shape.of_vertices(shape.kind, vertices) if is_left else None
    parts = [_thinned(each, thin) for each in shape.parts]
    if shape.kind == POLYGON:
        parts = [ring if ring and len(ring.vertices) >= 4 else None for ring in parts]
        parts = parts if parts[0] else []
    left = [each for each in parts if each and not each.is_empty]
    return shape.of_parts(shape.kind, left) if left else None


def _snapped(shape: Shape, origin: Sequence[float], sizes: Sequence[float]) -> Shape:
    grid = [*zip(_by_dimension(shape, *origin), _by_dimension(shape, *sizes), strict=True)]

    def snap(vertex: Vertex) -> Vertex:
        return tuple(
            round((x - start) / size, 0) * size + start if size > 0 else x
            for x, (start, size) in zip(vertex, grid, strict=True)
        )

    if not any(sizes):
        return shape
    found = _thinned(
        geos.require_straight(shape), lambda line: [v for v, _ in groupby(map(snap, line))]
    )
    return found or shape.of_parts(shape.kind, ())


def _snapped_in_plane(shape: Shape, *given: float) -> Shape:
    """Take a size, two sizes, or an origin and two sizes."""
    x, y, width, height = (0.0, 0.0, given[0], given[-1]) if len(given) <= 2 else given
    return _snapped(shape, (x, y, 0, 0), (width, height, 0, 0))


def _simplified(shape: Shape, tolerance: float) -> Shape | None:
    """Have GEOS choose vertices, which it is given with their numbers in the place of heights."""

    def simplify(vertices: list[Vertex]) -> list[Vertex]:
        if len(vertices) < 3:
            return vertices
        numbered = ((*vertex[:2], at) for at, vertex in enumerate(vertices))
        line = encode(Shape(LINE, HAS_Z).of_vertices(LINE, numbered))
        kept = decode(geos.call("simplify", line, abs(tolerance), preserve_topology=False))
        chosen = [vertices[int(vertex[2])] for vertex in kept.vertices]
        return [] if len(chosen) == 2 and chosen[0][:2] == chosen[1][:2] else chosen

    return _thinned(geos.require_straight(shape), simplify)


def _segmentized(shape: Shape, length: float) -> Shape:
    if shape.kind in (POINT, ewkb.MULTIPOINT) or (shape.is_empty and shape.kind not in GROUP_KINDS):
        return shape
    if not length > 0:
        raise InternalError(f"ST_Segmentize: invalid max_distance {length:g} (must be >= 0)")
    edges = (edge for each in shape.walk() for edge in pairwise(each.vertices))
    check_vertex_count(sum(hypot(b[0] - a[0], b[1] - a[1]) for a, b in edges) / length)

    def split(vertices: list[Vertex]) -> Iterator[Sequence[float]]:
        yield from vertices[:1]
        for a, b in pairwise(vertices):
            count = ceil(hypot(b[0] - a[0], b[1] - a[1]) / length)
            for step in range(1, count):
                yield [p + (q - p) * (step / count) for p, q in zip(a, b, strict=True)]
            if a != b or len(vertices) == 2:
                yield b

    def rebuilt(part: Shape) -> Shape:
        made = part.of_vertices(part.kind, split(part.vertices))
        return made._replace(parts=[*map(rebuilt, part.parts)])

    return rebuilt(geos.require_straight(shape))


def _line_and_vertex(line: Shape, given: Shape, place: str) -> tuple[list[Vertex], list[Vertex]]:
    if line.kind != LINE:
        raise InternalError("First argument must be a LINESTRING")
    if given.kind != POINT:
        raise InternalError(f"{place} argument must be a POINT")
    return line.vertices, given.with_flags(line.flags).vertices


def _with_point_added(line: Shape, given: Shape, at: int = -1) -> Shape:
    vertices, new = _line_and_vertex(line, given, "Second")
    if not -1 <= at <= len(vertices):
        raise InternalError("Invalid offset")
    at = len(vertices) if at < 0 else at
    return line.of_vertices(LINE, vertices[:at] + new + vertices[at:])


def _with_point_set(line: Shape, at: int, given: Shape) -> Shape:
    vertices, new = _line_and_vertex(line, given, "Third")
    if not new:
        raise InternalError("Third argument must be a POINT")
    if not -len(vertices) <= at < len(vertices):
        raise InternalError(f"abs(Point index) out of range (-)(0..{len(vertices) - 1})")
    vertices[at] = new[0]
    return line.of_vertices(LINE, vertices)


def _without_point(line: Shape, at: int) -> Shape:
    vertices, _ = _line_and_vertex(line, Shape(POINT), "")
    if not 0 <= at < len(vertices):
        raise InternalError(f"Point index out of range (0..{len(vertices) - 1})")
    if len(vertices) < 3:
        raise InternalError("Can't remove points from a single segment line")
    return line.of_vertices(LINE, vertices[:at] + vertices[at + 1 :])


def _shifted(vertex: Vertex) -> Vertex:
    x = vertex[0]
    return x + 360 if x < 0 else x - 360 if x > 180 else x, *vertex[1:]


declare(
    {
        "ST_SetSRID(geom geometry, srid integer) RETURNS geometry": ewkb.with_srid,
        "ST_SetSRID(geog geography, srid integer) RETURNS geography": ewkb.with_srid,
    }
)
_EDITORS: Final[dict[str, Callable[..., Shape | None]]] = {
    "ST_Force2D(geometry)": lambda s: s.with_flags(0),
    f"ST_Force3D(geom geometry, {_Z})": lambda s, z: s.with_flags(HAS_Z, z),
    f"ST_Force3DZ(geom geometry, {_Z})": lambda s, z: s.with_flags(HAS_Z, z),
    f"ST_Force3DM(geom geometry, {_M})": lambda s, m: s.with_flags(HAS_M, m=m),
    f"ST_Force4D(geom geometry, {_Z}, {_M})": lambda s, z, m: s.with_flags(HAS_Z | HAS_M, z, m),
    "ST_Multi(geometry)": _as_multi,
    "ST_ForceCollection(geometry)": _as_collection,
    "ST_Reverse(geometry)": _reversed,
    "ST_ForcePolygonCW(geometry)": _clockwise,
    "ST_ForceRHR(geometry)": _clockwise,
    "ST_ForcePolygonCCW(geometry)": lambda s: _reversed(_clockwise(s)),
    "ST_FlipCoordinates(geometry)": lambda s: s.mapped(lambda v: (v[1], v[0], *v[2:])),
    "ST_ShiftLongitude(geometry)": lambda s: s.mapped(_shifted),
    f"ST_Affine(geometry, {_floats(12)})": _affine,
    f"ST_Affine(geometry, {_floats(6)})": _plane_affine,
    f"ST_Translate(geometry, {_floats(2)})": _translated,
    f"ST_Translate(geometry, {_floats(3)})": _translated,
    "ST_Rotate(geometry, float8)": _rotated,
    "ST_RotateZ(geometry, float8)": _rotated,
    f"ST_Rotate(geometry, {_floats(3)})": _rotated,
    "ST_Rotate(geometry, float8, geometry)": lambda s, angle, origin: _rotated(
        s, angle, *_four_ordinates(origin)[:2]
    ),
    f"ST_Scale(geometry, {_floats(2)})": _scaled,
    f"ST_Scale(geometry, {_floats(3)})": _scaled,
    "ST_Scale(geometry, geometry)": lambda s, factors: _scaled(s, *_four_ordinates(factors, 1)),
    f"ST_TransScale(geometry, {_floats(4)})": lambda s, dx, dy, x, y: _plane_affine(
        s, x, 0, 0, y, dx * x, dy * y
    ),
    **{f"ST_SnapToGrid(geometry, {_floats(count)})": _snapped_in_plane for count in (1, 2, 4)},
    f"ST_SnapToGrid({PAIR}, {_floats(4)})": lambda s, origin, *sizes: (
        s if s.is_empty else _snapped(s, _four_ordinates(origin), sizes)
    ),
    "ST_Simplify(geometry, float8)": _simplified,
    "ST_Segmentize(geometry, float8)": _segmentized,
    f"ST_AddPoint({PAIR})": _with_point_added,
    f"ST_AddPoint({PAIR}, integer)": _with_point_added,
    "ST_SetPoint(geometry, integer, geometry)": _with_point_set,
    "ST_RemovePoint(geometry, integer)": _without_point,
}
declare_on_shapes({f"{head} RETURNS geometry": code for head, code in _EDITORS.items()})
declare_on_shapes(
    {
        "ST_IsPolygonCW(geometry) RETURNS boolean": _is_clockwise,
        "ST_IsPolygonCCW(geometry) RETURNS boolean": lambda s: _is_clockwise(_reversed(s)),
    }
)
