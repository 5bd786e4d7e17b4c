"""Functions that GEOS computes: overlays, buffers, hulls and validity.

Source: PostGIS manual, "Overlay Functions", "Geometry Processing", "Geometry Validation".
"""

from __future__ import annotations

import re
from functools import partial
from math import cos, pi, sin, sqrt, tan
from typing import TYPE_CHECKING, Any, Final

from sql.errors import InternalError
from sql.extensions.postgis import ewkb, geos
from sql.extensions.postgis.accessors import multi_kind
from sql.extensions.postgis.constructors import declare_gathering
from sql.extensions.postgis.ewkb import LINE, POINT, POLYGON, common_srid, is_empty, kind_of
from sql.extensions.postgis.module import MODULE, NOT_STRICT, declare
from sql.extensions.postgis.operators import contains, overlaps
from sql.extensions.postgis.predicates import PAIR
from sql.extensions.postgis.shape import (
    GROUP_KINDS,
    Shape,
    check_vertex_count,
    decode,
    encode,
    point,
)
from sql.types.catalog import BOOL, FLOAT8, VARCHAR
from sql.types.record import RecordValue

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.types.base import SqlType

_GRID: Final = "gridsize float8 DEFAULT -1"
_USUAL_SEGMENTS_MAX: Final = 64
"""In a quarter of a circle. A buffer with more is computed in a child process."""
"""On the loop. A tangled ring takes many overlays."""
_STYLES: Final = {
    "endcap": {"round": "round", "flat": "flat", "butt": "flat", "square": "square"},
    "join": {"round": "round", "mitre": "mitre", "miter": "mitre", "bevel": "bevel"},
    "side": {"both": "both", "left": "left", "right": "right"},
}
_ACCEPTED: Final = {
    "endcap": "end cap style: {} (accept: 'round', 'flat', 'butt' or 'square')",
    "join": "end cap style: {} (accept: 'round', 'mitre', 'miter'  or 'bevel')",
    "side": "side parameter: {} (accept: 'right', 'left', 'both')",
}


def _empty(kind: int, like: bytes) -> bytes:
    return encode(Shape(kind, 0, ewkb.srid_of(like)))


def _unary(function: str, **options: Any) -> Callable[..., Any]:
    """Return a function of shapely that leaves an empty shape as it is."""
    return lambda value, *more: (
        value if is_empty(value) else geos.call(function, value, *more, **options)
    )


def _binary(function: str) -> Callable[..., Any]:
    def call(left: bytes, right: bytes, *more: Any) -> Any:
        common_srid(function, left, right)
        return geos.call(function, left, right, *more)

    return call


def _snapped(value: bytes, target: bytes, tolerance: float) -> Any:
    found = _binary("snap")(value, target, tolerance)
    return _empty(kind_of(found), found) if is_empty(found) else found


def _grid(size: float | None) -> float | None:
    return size if size is not None and size > 0 else None


def overlay(function: str, left: bytes, right: bytes, size: float = -1.0) -> bytes:
    """Compute one of shapely's four overlays, on a grid if it has a ``size``."""
    if (one := ewkb.srid_of(left)) != (other := ewkb.srid_of(right)):
        shown = f"lwgeom_{function.replace('symmetric_', 'sym')}_prec"
        raise InternalError(f"{shown}: Operation on mixed SRID geometries ({one} != {other})")
    if function == "union" and is_empty(left):
        return right
    if is_empty(right):
        return right if function == "intersection" else left
    if is_empty(left):
        return right if function == "symmetric_difference" else left
    if function == "symmetric_difference" and ewkb.COLLECTION in (kind_of(left), kind_of(right)):
        # GEOS's own leaves out members.
        halves = (overlay("difference", a, b, size) for a, b in ((left, right), (right, left)))
        return overlay("union", next(halves), next(halves), size)
    result: bytes = geos.call(function, left, right, grid_size=_grid(size))
    return result


def _union_of_all(*values: bytes, grid_size: float | None = None) -> bytes:
    common_srid("pgis_union_geometry_array", *values)
    filled = [each for each in values if not is_empty(each)]
    if not filled:
        return _empty(max(map(kind_of, values)), values[0])
    result: bytes = geos.call("union_all", filled, grid_size=_grid(grid_size))
    return result


def _dissolved(value: bytes, size: float) -> Any:
    return _unary("union_all", grid_size=_grid(size))(value)


def _polygonized(*values: bytes) -> Any:
    common_srid("polygonize_garray", *values)
    return geos.call("polygonize", [*values])


def _leading_number(text: str) -> float:
    found = re.match(r"[-+]?(\d{1,18}\.?\d*|\.\d+)([eE][-+]?\d+)?", text)
    return float(found[0]) if found else 0.0


def _style(text: str, value: bytes) -> dict[str, Any]:
    """Read a buffer's parameters into the options of ``geos.call``, and its ``side``."""
    options: dict[str, Any] = {"quad_segs": 8}
    for name, has_value, word in (item.partition("=") for item in text.split()):
        if not (has_value and word):
            raise InternalError(f"Missing value for buffer parameter {name}")
        if name in _STYLES:
            if word not in _STYLES[name]:
                raise InternalError(f"Invalid buffer {_ACCEPTED[name].format(word)}")
            key = {"endcap": "cap_style", "join": "join_style"}.get(name, name)
            options[key] = _STYLES[name][word]
        elif name in ("mitre_limit", "miter_limit"):
            options["mitre_limit"] = _leading_number(word)
        elif name == "quad_segs":
            options[name] = max(int(_leading_number(word.lower().partition("e")[0])), 1)
        else:
            raise InternalError(
                f"Invalid buffer parameter: {name} (accept: 'endcap', 'join', 'mitre_limit',"
                " 'miter_limit', 'quad_segs' and 'side')"
            )
    if options["quad_segs"] > _USUAL_SEGMENTS_MAX:
        check_vertex_count(4 * options["quad_segs"] * sum(run[2] for run in ewkb.runs(value)))
    return options


def buffer(value: bytes, radius: float, style: str | int = "") -> bytes:
    """Compute ST_Buffer in the plane; a number for ``style`` is ``quad_segs``."""
    if is_empty(value):
        return _empty(POLYGON, value)
    options = _style(style if isinstance(style, str) else f"quad_segs={style}", value)
    side = options.pop("side", "both")
    radius = -radius if side == "right" else radius
    return bytes(geos.call("buffer", value, radius, single_sided=side != "both", **options))


def _offset_curve(value: bytes, distance: float, style: str) -> Any:
    if is_empty(value) or not distance:
        return value
    if any(each.kind != LINE for each in decode(value).leaves()):
        raise InternalError("lwgeom_offsetcurve: input is not linear")
    options = {k: v for k, v in _style(style, value).items() if k not in ("side", "cap_style")}
    return geos.call("offset_curve", value, distance, **options)


def _centre(function: str, value: bytes) -> Any:
    if is_empty(value):
        return encode(decode(value).of_parts(POINT, ()))
    return geos.call(function, value)


def _point_on_surface(value: bytes) -> Any:
    """On points and lines it is a vertex, whose height newer releases of GEOS leave out."""
    found, shape = _centre("point_on_surface", value), decode(value)
    if shape.flags & ewkb.HAS_Z and all(each.kind != POLYGON for each in shape.leaves()):
        for vertex in shape.all_vertices():
            if vertex[:2] == ewkb.point_of(found):
                return point(*vertex[:3], flags=ewkb.HAS_Z, srid=shape.srid)
    return found


def _bounding_circle(value: bytes) -> tuple[bytes, float]:
    """Return the centre and the radius. GEOS's circle has a vertex at each of its four sides."""
    box = ewkb.bounds(value)
    if box and box[:2] != box[2:]:
        box = ewkb.bounds(geos.call("minimum_bounding_circle", value))
    if box is None:
        return _empty(POINT, value), 0.0
    centre = point((box[0] + box[2]) / 2, (box[1] + box[3]) / 2, srid=ewkb.srid_of(value))
    return centre, geos.call("minimum_bounding_radius", value)


def _polygon_around(value: bytes, quarter: int) -> bytes:
    """Return the regular polygon that touches the bounding circle from outside."""
    centre, radius = _bounding_circle(value)
    if not radius:
        return centre
    if quarter < 1:
        raise InternalError("Need at least one segment per quarter-circle.")
    check_vertex_count(4 * quarter)
    middle, step = decode(centre), pi / (2 * quarter)
    (x, y), radius = middle.ordinates, radius * sqrt(1 + tan(step / 2) ** 2)
    angles = (step * (number % (4 * quarter)) for number in range(4 * quarter + 1))
    ring = middle.of_vertices(LINE, ((x + radius * sin(a), y + radius * cos(a)) for a in angles))
    return encode(middle.of_parts(POLYGON, [ring]))


def _fault(value: bytes) -> str:
    """Return why a shape is not valid, or ""."""
    rings = (ring for each in decode(value).walk() if each.kind == POLYGON for ring in each.parts)
    if any(ring.ordinates[:2] != ring.ordinates[-ring.width :][:2] for ring in rings):
        return "IllegalArgumentException: Points of LinearRing do not form a closed linestring"
    try:
        reason: str = geos.call("is_valid_reason", value)
    except InternalError as error:
        return error.message
    return "" if reason == "Valid Geometry" else reason


def _validity(value: bytes, *, types: tuple[SqlType, ...]) -> RecordValue:
    reason, _, place = _fault(value).rstrip("]").partition("[")
    location = point(*map(float, place.split()[:2])) if place else None
    row = not reason, reason or None, location
    return RecordValue(row, (BOOL, VARCHAR, types[0]), ("valid", "reason", "location"))


def _made_valid(value: bytes, parameters: str = "") -> bytes:
    given = dict(item.lower().partition("=")[::2] for item in parameters.split())
    method, keeps = given.get("method", "linework"), given.get("keepcollapsed", "true")
    if method not in ("linework", "structure"):
        raise InternalError(
            f"Unsupported value for 'method', '{method}'. Use 'linework' or 'structure'."
        )
    if is_empty(value):
        return value
    value = encode(geos.completed(decode(value)))
    keep_collapsed = keeps == "true" or method == "linework"
    repair = partial(geos.call, "make_valid")
    made = decode(repair(value, method=method, keep_collapsed=keep_collapsed))
    is_unwrapped = kind_of(value) in GROUP_KINDS and made.kind not in GROUP_KINDS
    return encode(made.of_parts(multi_kind(made.kind), [made]) if is_unwrapped else made)


def _outside_collections(shape: Shape) -> list[Shape]:
    """Return the members of a collection at any depth: shapely calls no collection simple."""
    if shape.kind != ewkb.COLLECTION:
        return [shape]
    return [each for part in shape.parts for each in _outside_collections(part)]


def _concave_hull(value: bytes, ratio: float, has_holes: bool) -> Any:  # noqa: FBT001  as in SQL
    """Refuse polygons, for which shapely lacks GEOS's function."""
    if not 0 <= ratio <= 1:
        raise InternalError("IllegalArgumentException: Edge length ratio must be in range [0,1]")
    if kind_of(value) in (POLYGON, ewkb.MULTIPOLYGON):
        raise geos.unsupported(kind_of(value))
    return _unary("concave_hull", ratio=ratio, allow_holes=has_holes)(value)


def _merged(value: bytes, *is_directed: bool) -> Any:
    """Join the members that are lines. GEOS would take the rings of polygons too."""
    if is_empty(value):
        return value
    shape = geos.require_straight(decode(value))
    members = shape.parts if shape.kind in GROUP_KINDS else [shape]
    lines = shape.of_parts(ewkb.MULTILINE, (each for each in members if each.kind == LINE))
    return geos.call("line_merge", encode(lines), *is_directed)


def _clipped(value: bytes, box: ewkb.Bounds) -> Any:
    own = ewkb.bounds(value)
    if own is None or contains(box, own):
        return value
    if not overlaps(box, own):
        return _empty(kind_of(value), value)
    if box[0] == box[2] or box[1] == box[3]:
        return None
    shape = decode(value)
    return geos.call("clip_by_rect", encode(shape.with_flags(shape.flags & ewkb.HAS_Z)), *box)


def _is_ring(value: bytes) -> bool:
    if not is_empty(value) and kind_of(value) != LINE:
        raise InternalError("ST_IsRing() should only be called on a linear feature")
    return not is_empty(value) and bool(geos.call("is_ring", value))


def _area_of_lines(value: bytes) -> bytes | None:
    if is_empty(value):
        return _empty(POLYGON, value)
    found: bytes = geos.call("build_area", value)
    return None if is_empty(found) else found


def _triangles(value: bytes, tolerance: float, flags: int) -> Any:
    if flags not in (0, 1, 2):
        raise InternalError(f"lwgeom_delaunay_triangulation: invalid output type specified {flags}")
    found = geos.call("delaunay_triangles", value, tolerance, only_edges=flags == 1)
    if flags < 2:
        return found
    shape = decode(found)
    return encode(shape.of_parts(ewkb.TIN, (p._replace(kind=ewkb.TRIANGLE) for p in shape.parts)))


def _voronoi(value: bytes | None, tolerance: float | None, frame: bytes | None, **how: bool) -> Any:
    if value is None:
        return None
    if tolerance is None or tolerance < 0:
        raise InternalError("Tolerance must be a positive number.")
    if frame is not None and is_empty(frame):
        raise InternalError("Could not determine envelope of clipping geometry.")
    flat = encode(decode(value).with_flags(0))
    return geos.call("voronoi_polygons", flat, tolerance, extend_to=frame, **how)


_SHAPES: Final[dict[str, Callable[..., Any]]] = {
    f"ST_Intersection({PAIR}, {_GRID})": partial(overlay, "intersection"),
    f"ST_Difference({PAIR}, {_GRID})": partial(overlay, "difference"),
    f"ST_SymDifference({PAIR}, {_GRID})": partial(overlay, "symmetric_difference"),
    f"ST_Union({PAIR})": partial(overlay, "union"),
    f"ST_Union({PAIR}, gridsize float8)": partial(overlay, "union"),
    f"ST_UnaryUnion(geometry, {_GRID})": _dissolved,
    "ST_Buffer(geom geometry, radius float8, options text DEFAULT '')": buffer,
    "ST_Buffer(geom geometry, radius float8, quadsegs integer)": buffer,
    "ST_OffsetCurve(line geometry, distance float8, params text DEFAULT '')": _offset_curve,
    "ST_Centroid(geometry)": partial(_centre, "centroid"),
    "ST_PointOnSurface(geometry)": _point_on_surface,
    "ST_ConvexHull(geometry)": _unary("convex_hull"),
    "ST_ConcaveHull(param_geom geometry, param_pctconvex float8,"
    " param_allow_holes boolean DEFAULT false)": _concave_hull,
    "ST_OrientedEnvelope(geometry)": partial(geos.call, "oriented_envelope"),
    "ST_MinimumBoundingCircle(inputgeom geometry, segs_per_quarter integer DEFAULT 48)": (
        _polygon_around
    ),
    "ST_SimplifyPreserveTopology(geometry, float8)": _unary("simplify"),
    "ST_ReducePrecision(geom geometry, gridsize float8)": _unary("set_precision"),
    "ST_LineMerge(geometry)": _merged,
    "ST_LineMerge(geometry, boolean)": _merged,
    "ST_Normalize(geom geometry)": _unary("normalize"),
    "ST_BuildArea(geometry)": _area_of_lines,
    "ST_MakeValid(geometry)": _made_valid,
    "ST_MakeValid(geom geometry, params text)": _made_valid,
    f"ST_Snap({PAIR}, float8)": _snapped,
    f"ST_SharedPaths({PAIR})": _binary("shared_paths"),
    "ST_ClipByBox2D(geom geometry, box box2d)": _clipped,
    "ST_DelaunayTriangles(g1 geometry, tolerance float8 DEFAULT 0, flags integer DEFAULT 0)": (
        _triangles
    ),
}
declare({f"{head} RETURNS geometry": code for head, code in _SHAPES.items()})
declare(
    {
        f"ST_Voronoi{name}(g1 geometry, tolerance float8 DEFAULT 0,"
        " extend_to geometry DEFAULT NULL) RETURNS geometry": partial(_voronoi, only_edges=edges)
        for name, edges in (("Polygons", False), ("Lines", True))
    },
    options=NOT_STRICT,
)
declare(
    {
        "ST_IsValid(geometry) RETURNS boolean": lambda value: not _fault(value),
        "ST_IsValidReason(geometry) RETURNS text": lambda value: _fault(value) or "Valid Geometry",
        "ST_IsSimple(geometry) RETURNS boolean": lambda value: all(
            geos.call("is_simple", encode(each)) for each in _outside_collections(decode(value))
        ),
        "ST_IsRing(geometry) RETURNS boolean": _is_ring,
        "ST_MinimumClearance(geometry) RETURNS float8": partial(geos.call, "minimum_clearance"),
    }
)
MODULE.script.append(
    "CREATE TYPE valid_detail AS (valid boolean, reason varchar, location geometry)"
)
MODULE.function("ST_IsValidDetail(geom geometry) RETURNS valid_detail", types=True)(_validity)
MODULE.function(
    "ST_MinimumBoundingRadius(geometry, OUT center geometry, OUT radius float8) RETURNS record",
    types=True,
)(lambda v, *, types: RecordValue(_bounding_circle(v), (types[0], FLOAT8), ("center", "radius")))
declare_gathering("ST_Union", _union_of_all, takes_grid=True, keeps_one=True)
declare_gathering("ST_Polygonize", _polygonized)
