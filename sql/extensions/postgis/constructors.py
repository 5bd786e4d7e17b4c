"""Functions and aggregates that make shapes and boxes out of numbers and other shapes.

Source: PostGIS manual, "Geometry Constructors", "Bounding Box Functions".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.errors import InternalError
from sql.extensions.postgis import boxes, ewkb
from sql.extensions.postgis.accessors import multi_kind
from sql.extensions.postgis.ewkb import (
    COLLECTION,
    HAS_M,
    HAS_Z,
    LINE,
    MULTIPOINT,
    POINT,
    POLYGON,
    Bounds,
    common_srid,
)
from sql.extensions.postgis.module import MODULE, NOT_STRICT, declare
from sql.extensions.postgis.predicates import PAIR
from sql.extensions.postgis.shape import Shape, Vertex, decode, encode, point, rectangle

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from sql.types.array import ArrayValue
    from sql.types.base import Row

_XY: Final = "xcoordinate float8, ycoordinate float8"
_SRID: Final = "srid integer DEFAULT 0"
_WORLD: Final = "SRID=3857;LINESTRING(-{0} -{0},{0} {0})".format("20037508.342789244")


def _point_maker(flags: int) -> Callable[..., bytes]:
    width = ewkb.WIDTHS[flags]
    return lambda *given: point(*given[:width], flags=flags, srid=(*given, 0)[width])


def _collected(*values: bytes) -> bytes:
    common_srid("LWGEOM_collect", *values)
    shapes = [*map(decode, values)]
    if len({each.flags for each in shapes}) > 1:
        raise InternalError("Cannot ST_Collect geometries with differing dimensionality.")
    kinds = {each.kind for each in shapes}
    return encode(shapes[0].of_parts(multi_kind(*kinds) if len(kinds) == 1 else COLLECTION, shapes))


def _line_through(*values: bytes) -> bytes | None:
    """Join points and lines, and pass over other shapes."""
    values = tuple(each for each in values if ewkb.kind_of(each) in (POINT, LINE, MULTIPOINT))
    if not values:
        return None
    srid, flags = common_srid("LWGEOM_makeline", *values), 0
    for each in values:
        flags |= ewkb.header(each).flags
    vertices: list[Vertex] = []
    for shape in (decode(each).with_flags(flags) for each in values):
        own = [*shape.all_vertices()]
        is_joint = shape.kind == LINE and own and vertices and own[0][:2] == vertices[-1][:2]
        vertices += own[1:] if is_joint else own
    return encode(Shape(LINE, flags, srid).of_vertices(LINE, vertices))


def _line_of_two(*values: bytes) -> bytes | None:
    if any(ewkb.kind_of(each) > LINE for each in values):
        raise InternalError("Input geometries must be points or lines")
    return _line_through(*values)


def _line_of_multipoint(value: bytes) -> bytes | None:
    if ewkb.kind_of(value) != MULTIPOINT:
        raise InternalError("makeline: input must be a multipoint")
    return _line_through(value)


def _polygon(shell: bytes, holes: ArrayValue | None = None) -> bytes:
    rings = [*map(decode, (shell, *filter(None, holes.elements if holes else ())))]
    for number, ring in enumerate(rings):
        if ring.kind != LINE:
            raise InternalError(f"{f'Hole {number - 1}' if number else 'Shell'} is not a line")
        if (ring.srid, ring.flags) != (rings[0].srid, rings[0].flags):
            what = "dimensions" if ring.srid == rings[0].srid else "SRIDs"
            raise InternalError(f"lwpoly_from_lwlines: mixed {what} in input lines")
        if len(ring.vertices) < 4 or not ring.is_closed:
            rule = "have at least 4 points" if len(ring.vertices) < 4 else "be closed"
            raise InternalError(
                f"lwpoly_from_lwlines: {'holes' if number else 'shell'} must {rule}"
            )
    return encode(rings[0].of_parts(POLYGON, rings))


def _tile(zoom: int, x: int, y: int, world: bytes, margin: float) -> bytes:
    if margin < -0.5:
        raise InternalError(
            f"ST_TileEnvelope: Margin must not be less than -50%, margin={margin:f}"
        )
    left, bottom, right, top = ewkb.bounds(world) or (0.0,) * 4
    if right <= left or top <= bottom:
        raise InternalError("ST_TileEnvelope: Geometric bounds are too small")
    count = 1 << zoom % 32
    for name, number, limit in (("zoom", zoom, 32), ("x", x, count), ("y", y, count)):
        if not 0 <= number < limit:
            raise InternalError(f"ST_TileEnvelope: Invalid tile {name} value, {number}")
    width, height = (right - left) / count, (top - bottom) / count
    if 1 + 2 * margin <= count:
        left, right = left + width * (x - margin), left + width * (x + 1 + margin)
    low, high = max(top - height * (y + 1 + margin), bottom), min(top - height * (y - margin), top)
    return encode(rectangle((left, low, right, high), ewkb.srid_of(world)))


def _joined(one: boxes.Box3d | None, other: boxes.Box3d | None) -> tuple[float, ...] | None:
    if one is None or other is None:
        return one or other
    return *map(min, one[:3], other[:3]), *map(max, one[3:6], other[3:6]), other[6]


def _box_of_points(*corners: bytes) -> Any:
    if any(ewkb.point_of(each) is None for each in corners):
        raise InternalError("BOX2D_construct: arguments must be points")
    common_srid("BOX2D_construct", *corners)
    return _joined(*map(boxes.box3d_of, corners))


def _wider_box(box: Bounds, dx: float, dy: float) -> Bounds:
    return box[0] - dx, box[1] - dy, box[2] + dx, box[3] + dy


def _wider_box3d(box: boxes.Box3d, dx: float, dy: float, dz: float) -> boxes.Box3d:
    return box[0] - dx, box[1] - dy, box[2] - dz, box[3] + dx, box[4] + dy, box[5] + dz, box[6]


def _expanded(value: bytes, dx: float, dy: float, dz: float, dm: float) -> bytes:
    found, (_, flags, srid, _) = ewkb.extent(value), ewkb.header(value)
    if found is None:
        return value
    steps = [dx, dy] + [dz] * bool(flags & HAS_Z) + [dm] * bool(flags & HAS_M)
    low = [least - step for least, step in zip(found[0], steps, strict=True)]
    high = [most + step for most, step in zip(found[1], steps, strict=True)]
    corners = low, [low[0], high[1], *low[2:]], high, [high[0], low[1], *high[2:]], low
    blank = Shape(POLYGON, flags, srid)
    return encode(blank.of_parts(POLYGON, [blank.of_vertices(LINE, corners)]))


def _gather(state: list[Row] | None, *row: Any) -> list[Row]:
    """Keep the arguments of an aggregate that needs all its shapes at once."""
    state = [] if state is None else state
    state.append(row)
    return state


def _of_present(code: Callable[..., Any], values: Iterable[bytes | None], **options: Any) -> Any:
    present = [each for each in values if each is not None]
    return code(*present, **options) if present else None


def declare_gathering(
    name: str, code: Callable[..., Any], *, takes_grid: bool = False, keeps_one: bool = False
) -> None:
    """Declare a function of any number of shapes both for an array and as an aggregate.

    With ``keeps_one``, the only element of an array is returned as it is.
    """

    def of_array(array: Any) -> Any:
        given = array.elements
        return given[0] if keeps_one and len(given) == 1 else _of_present(code, given)

    def finish(state: list[Row]) -> Any:
        options = {"grid_size": state[0][1]} if len(state[0]) > 1 else {}
        return _of_present(code, (row[0] for row in state), **options)

    final = f"pgis_geometry_{name.removeprefix('ST_').lower()}_finalfn"
    MODULE.function(f"{name}(geometry[]) RETURNS geometry")(of_array)
    MODULE.function(f"{final}(internal) RETURNS geometry")(finish)
    MODULE.script += (
        f"CREATE AGGREGATE {name}({arguments}) (SFUNC = pgis_geometry_accum_transfn,"
        f" STYPE = internal, FINALFUNC = {final}, PARALLEL = SAFE)"
        for arguments in ("geometry", "geometry, gridsize float8")[: 1 + takes_grid]
    )


MODULE.function(
    "pgis_geometry_accum_transfn(internal, geometry) RETURNS internal",
    "pgis_geometry_accum_transfn(internal, geometry, float8) RETURNS internal",
    options=NOT_STRICT,
)(_gather)
declare_gathering("ST_Collect", _collected)
declare_gathering("ST_MakeLine", _line_through)
declare(
    {
        f"ST_Collect({PAIR}) RETURNS geometry": lambda a, b: (
            _collected(a, b) if a and b else a or b
        ),
        "ST_CombineBBox(box3d, box3d) RETURNS box3d": _joined,
        "ST_CombineBBox(box3d, geometry) RETURNS box3d": lambda box, value: _joined(
            box, value and boxes.box3d_of(value)
        ),
    },
    options=NOT_STRICT,
)
MODULE.script += (
    f"CREATE AGGREGATE {name}(geometry) (SFUNC = ST_CombineBBox, STYPE = box3d,"
    f" COMBINEFUNC = ST_CombineBBox, PARALLEL = SAFE{final})"
    for name, final in (("ST_Extent", ", FINALFUNC = box2d"), ("ST_3DExtent", ""))
)
declare(
    {
        "ST_Point(float8, float8) RETURNS geometry": point,
        "ST_Point(float8, float8, srid integer) RETURNS geometry": _point_maker(0),
        f"ST_PointZ({_XY}, zcoordinate float8, {_SRID}) RETURNS geometry": _point_maker(HAS_Z),
        f"ST_PointM({_XY}, mcoordinate float8, {_SRID}) RETURNS geometry": _point_maker(HAS_M),
        f"ST_PointZM({_XY}, zcoordinate float8, mcoordinate float8, {_SRID}) RETURNS geometry": (
            _point_maker(HAS_Z | HAS_M)
        ),
        "ST_MakePoint(float8, float8) RETURNS geometry": point,
        "ST_MakePoint(float8, float8, float8) RETURNS geometry": _point_maker(HAS_Z),
        "ST_MakePoint(float8, float8, float8, float8) RETURNS geometry": _point_maker(
            HAS_Z | HAS_M
        ),
        "ST_MakePointM(float8, float8, float8) RETURNS geometry": _point_maker(HAS_M),
        f"ST_MakeLine({PAIR}) RETURNS geometry": _line_of_two,
        "ST_LineFromMultiPoint(geometry) RETURNS geometry": _line_of_multipoint,
        "ST_MakePolygon(geometry) RETURNS geometry": _polygon,
        "ST_MakePolygon(geometry, geometry[]) RETURNS geometry": _polygon,
        "ST_Polygon(geometry, integer) RETURNS geometry": lambda shell, srid: ewkb.with_srid(
            _polygon(shell), srid
        ),
        "ST_MakeEnvelope(float8, float8, float8, float8, integer DEFAULT 0) RETURNS geometry": (
            lambda *given: encode(rectangle(given[:4], given[4]))
        ),
        "ST_TileEnvelope(zoom integer, x integer, y integer,"
        f" bounds geometry DEFAULT '{_WORLD}', margin float8 DEFAULT 0) RETURNS geometry": _tile,
        f"ST_MakeBox2D({PAIR}) RETURNS box2d": lambda a, b: boxes.flat_box(_box_of_points(a, b)),
        f"ST_3DMakeBox({PAIR}) RETURNS box3d": _box_of_points,
        "ST_Expand(box2d, float8) RETURNS box2d": lambda box, d: _wider_box(box, d, d),
        "ST_Expand(box box2d, dx float8, dy float8) RETURNS box2d": _wider_box,
        "ST_Expand(box3d, float8) RETURNS box3d": lambda box, d: _wider_box3d(box, d, d, d),
        "ST_Expand(box box3d, dx float8, dy float8, dz float8 DEFAULT 0) RETURNS box3d": (
            _wider_box3d
        ),
        "ST_Expand(geometry, float8) RETURNS geometry": lambda v, d: _expanded(v, d, d, d, d),
        "ST_Expand(geom geometry, dx float8, dy float8, dz float8 DEFAULT 0, dm float8 DEFAULT 0)"
        " RETURNS geometry": _expanded,
    }
)
