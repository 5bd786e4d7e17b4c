"""Functions that describe a shape, or take it apart.

Source: PostGIS manual, "Geometry Accessors".
"""

from __future__ import annotations

from itertools import pairwise
from operator import itemgetter
from typing import TYPE_CHECKING, Final

from sql.errors import InternalError
from sql.extensions.postgis import ewkb, geos
from sql.extensions.postgis.boxes import shape_of_bounds
from sql.extensions.postgis.ewkb import (
    ARCS,
    COLLECTION,
    COMPOUND_CURVE,
    CURVE_POLYGON,
    HAS_M,
    HAS_Z,
    KIND_NAMES,
    LINE,
    MEMBER_KINDS,
    MULTILINE,
    MULTIPOINT,
    POINT,
    POLYGON,
    TRIANGLE,
    header,
)
from sql.extensions.postgis.module import MODULE, declare, declare_on_shapes
from sql.extensions.postgis.shape import GROUP_KINDS, Shape, Vertex, decode, encode
from sql.types.array import ArrayValue
from sql.types.catalog import INT4
from sql.types.record import RecordValue

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from sql.types.base import SqlType

    Path = tuple[int, ...]
    Dump = Callable[[Shape], Iterable[tuple[Path, Shape]]]

LINE_KINDS: Final = (LINE, ARCS, COMPOUND_CURVE)
_MULTI_KINDS: Final = sorted(GROUP_KINDS - {COLLECTION})
AREA_KINDS: Final = (POLYGON, CURVE_POLYGON, TRIANGLE)


def _ordinate(axis: str, flag: int, place: int) -> Callable[[Shape], float | None]:
    def ordinate(shape: Shape) -> float | None:
        if shape.kind != POINT:
            raise InternalError(f"Argument to ST_{axis}() must have type POINT")
        return shape.ordinates[place] if shape.ordinates and shape.flags & flag == flag else None

    return ordinate


def _type_word(value: bytes) -> str:
    kind, flags, _, _ = header(value)
    return KIND_NAMES[kind].upper() + "M" * (flags == HAS_M)


def dimension(shape: Shape) -> int:
    """Return 0 for points, 1 for lines and 2 for surfaces; of a collection, the greatest."""
    kinds = {MEMBER_KINDS.get(x.kind, (x.kind,))[0] for x in _flat(shape).walk() if not x.parts}
    kinds |= {each.kind for each in shape.leaves()}
    return 2 if kinds & {*AREA_KINDS} else int(bool(kinds & {*LINE_KINDS}))


def _flat(shape: Shape) -> Shape:
    """Refuse surfaces of patches, which may enclose a solid."""
    for each in shape.walk():
        if each.kind in (ewkb.SURFACE, ewkb.TIN):
            raise geos.unsupported(each.kind)
    return shape


def _is_closed(shape: Shape) -> bool:
    def closes(leaf: Shape) -> bool:
        if leaf.kind in AREA_KINDS:
            return all(map(closes, leaf.parts))
        vertices, compared = [*leaf.all_vertices()], 3 if leaf.flags & HAS_Z else 2
        return bool(vertices) and vertices[0][:compared] == vertices[-1][:compared]

    return not shape.is_empty and all(map(closes, _flat(shape).leaves()))


def _member(shape: Shape, number: int) -> Shape | None:
    members = _members(shape)
    return members[number - 1] if 0 < number <= len(members) else None


def _members(shape: Shape) -> list[Shape]:
    return [] if shape.is_empty else [*shape.parts] if shape.kind in MEMBER_KINDS else [shape]


def _line_vertices(shape: Shape) -> list[Vertex]:
    return [*shape.all_vertices()] if shape.kind in LINE_KINDS else []


def _vertex(shape: Shape, number: int) -> Shape | None:
    vertices = _line_vertices(shape)
    if not 0 < abs(number) <= len(vertices):
        return None
    return shape.of_vertices(POINT, [vertices[number - (number > 0)]])


def _start(shape: Shape) -> Shape | None:
    first = next(shape.all_vertices(), None)
    return None if first is None else shape.of_vertices(POINT, [first])


def _shell(shape: Shape) -> Shape | None:
    return (*shape.parts, shape._replace(kind=LINE))[0] if shape.kind in AREA_KINDS else None


def _hole(shape: Shape, number: int) -> Shape | None:
    is_there = shape.kind in AREA_KINDS and 0 < number < len(shape.parts)
    return shape.parts[number] if is_there else None


def _hole_count(shape: Shape) -> int | None:
    return max(len(shape.parts) - 1, 0) if shape.kind in AREA_KINDS else None


def _envelope(value: bytes) -> bytes:
    box = ewkb.bounds(value)
    return value if box is None else shape_of_bounds(box, ewkb.srid_of(value))


def _boundary(shape: Shape) -> Shape:
    """GEOS would lose measures, and refuse collections."""
    kind = geos.require_straight(shape).kind
    if kind in (POINT, MULTIPOINT):
        return shape.of_parts(kind, ())
    if kind in (LINE, MULTILINE):
        ends: dict[Vertex, None] = {}
        for line in shape.leaves():
            for end in () if line.is_closed else line.vertices[:1] + line.vertices[-1:]:
                if ends.pop(end, True):
                    ends[end] = None
        return shape.of_parts(MULTIPOINT, (shape.of_vertices(POINT, [end]) for end in ends))
    if kind == POLYGON:
        return shape.parts[0] if len(shape.parts) == 1 else shape.of_parts(MULTILINE, shape.parts)
    borders = shape.of_parts(COLLECTION, map(_boundary, shape.parts))
    return homogenized(borders) if kind == COLLECTION else _extracted(borders, LINE)


def multi_kind(kind: int) -> int:
    """Return the kind of collection that is meant for shapes of a kind."""
    if kind in GROUP_KINDS:
        return COLLECTION
    return next(each for each in _MULTI_KINDS if kind in MEMBER_KINDS[each])


def _extracted(shape: Shape, kind: int = 0) -> Shape:
    if not 0 <= kind <= POLYGON:
        raise InternalError(
            "ST_CollectionExtract: only point, linestring and polygon may be extracted"
        )
    if shape.kind not in MEMBER_KINDS:
        return shape if kind in (0, shape.kind) else shape.of_parts(kind, ())
    leaves = [*geos.require_straight(shape).leaves()]
    kind = kind or max((each.kind for each in leaves), default=0)
    found = (each for each in leaves if each.kind == kind and not each.is_empty)
    return shape.of_parts(multi_kind(kind) if kind else COLLECTION, found)


def homogenized(shape: Shape) -> Shape:
    """Return the simplest form of a collection."""
    if shape.is_empty:
        return shape.of_parts(shape.kind, ())
    groups: dict[int, list[Shape]] = {}
    for each in shape.leaves():
        groups.setdefault(each.kind, []).append(each)
    parts = [
        members[0] if len(members) == 1 else shape.of_parts(multi_kind(kind), members)
        for kind, members in sorted(groups.items())
    ]
    return parts[0] if len(parts) == 1 else shape.of_parts(COLLECTION, parts)


def _stored_size(shape: Shape) -> int:
    """Return the bytes that PostGIS takes for a shape, which has a box unless that is obvious."""
    size = 8
    for each in shape.walk():
        size += 8 + 8 * len(each.ordinates)
        if each.kind in (POLYGON, TRIANGLE):  # A ring has only its count, padded at the end.
            size -= 8 * (len(each.parts) // 2 if each.kind == POLYGON else len(each.parts))
    only = shape.parts[0] if shape.kind <= MULTILINE and len(shape.parts) == 1 else shape
    is_obvious = shape.kind != POLYGON and only.kind <= LINE and len(only.vertices) <= 2
    return size + (0 if is_obvious or shape.is_empty else 8 * shape.width)


def _placed(shape: Shape, kinds: Iterable[int], path: Path = ()) -> Iterator[tuple[Path, Shape]]:
    """Yield what is left when shapes of some kinds are taken apart, with the way to each."""
    if shape.kind not in kinds:
        yield path, shape
        return
    for number, part in enumerate(shape.parts, 1):
        yield from _placed(part, kinds, (*path, number))


def _dump_lines(shape: Shape, kind: int) -> Iterator[tuple[Path, Shape]]:
    """Yield a shape's vertices as points, or its edges as lines."""
    for path, line in _placed(shape, {*MEMBER_KINDS, POLYGON, TRIANGLE}):
        pieces = zip(line.vertices) if kind == POINT else pairwise(line.vertices)
        if kind == LINE:
            geos.require_straight(line)
        for number, piece in enumerate(pieces, 1):
            yield (*path, number), shape.of_vertices(kind, piece)


def _dump_rings(shape: Shape) -> list[tuple[Path, Shape]]:
    if shape.kind != POLYGON:
        raise InternalError("Input is not a polygon")
    return [((at,), shape.of_parts(POLYGON, [ring])) for at, ring in enumerate(shape.parts)]


def _declare_dump(name: str, dump: Dump) -> None:
    @MODULE.function(f"{name}(geometry) RETURNS SETOF geometry_dump", types=True)
    def rows(value: bytes, *, types: tuple[SqlType, ...]) -> Iterator[RecordValue]:
        assert INT4.array is not None
        for path, part in dump(decode(value)):
            row = ArrayValue(path), encode(part)
            yield RecordValue(row, (INT4.array, types[0]), ("path", "geom"))


MODULE.script.append("CREATE TYPE geometry_dump AS (path integer[], geom geometry)")
_declare_dump("ST_Dump", lambda shape: () if shape.is_empty else _placed(shape, MEMBER_KINDS))
_declare_dump("ST_DumpPoints", lambda shape: _dump_lines(shape, POINT))
_declare_dump("ST_DumpSegments", lambda shape: _dump_lines(shape, LINE))
_declare_dump("ST_DumpRings", _dump_rings)
declare(
    {
        "ST_SRID(geom geometry) RETURNS integer": ewkb.srid_of,
        "ST_SRID(geog geography) RETURNS integer": ewkb.srid_of,
        "GeometryType(geometry) RETURNS text": _type_word,
        "GeometryType(geography) RETURNS text": _type_word,
        "ST_GeometryType(geometry) RETURNS text": lambda v: f"ST_{KIND_NAMES[ewkb.kind_of(v)]}",
        "ST_NDims(geometry) RETURNS smallint": lambda v: ewkb.WIDTHS[header(v).flags],
        "ST_CoordDim(geometry) RETURNS smallint": lambda v: ewkb.WIDTHS[header(v).flags],
        "ST_Zmflag(geometry) RETURNS smallint": lambda v: header(v).flags >> 30,
        "ST_IsEmpty(geometry) RETURNS boolean": ewkb.is_empty,
        "ST_IsCollection(geometry) RETURNS boolean": lambda v: ewkb.kind_of(v) in MEMBER_KINDS,
        "ST_NPoints(geometry) RETURNS integer": lambda v: sum(run[2] for run in ewkb.runs(v)),
        "ST_Envelope(geometry) RETURNS geometry": _envelope,
        **{
            f"ST_{name}(box3d) RETURNS float8": itemgetter(place)
            for place, name in enumerate(("XMin", "YMin", "ZMin", "XMax", "YMax", "ZMax"))
        },
    }
)
declare_on_shapes(
    {
        "ST_X(geometry) RETURNS float8": _ordinate("X", 0, 0),
        "ST_Y(geometry) RETURNS float8": _ordinate("Y", 0, 1),
        "ST_Z(geometry) RETURNS float8": _ordinate("Z", HAS_Z, 2),
        "ST_M(geometry) RETURNS float8": _ordinate("M", HAS_M, -1),
        "ST_Dimension(geometry) RETURNS integer": dimension,
        "ST_IsClosed(geometry) RETURNS boolean": _is_closed,
        "ST_HasArc(geometry) RETURNS boolean": lambda s: any(x.kind == ARCS for x in s.walk()),
        "ST_MemSize(geometry) RETURNS integer": _stored_size,
        "ST_NumGeometries(geometry) RETURNS integer": lambda s: len(_members(s)),
        "ST_GeometryN(geometry, integer) RETURNS geometry": _member,
        "ST_NumPoints(geometry) RETURNS integer": lambda s: (
            len(_line_vertices(s)) if s.kind in LINE_KINDS else None
        ),
        "ST_PointN(geometry, integer) RETURNS geometry": _vertex,
        "ST_StartPoint(geometry) RETURNS geometry": _start,
        "ST_EndPoint(geometry) RETURNS geometry": lambda s: _vertex(s, -1),
        "ST_Points(geometry) RETURNS geometry": lambda s: s.of_parts(
            MULTIPOINT, (s.of_vertices(POINT, [vertex]) for vertex in s.all_vertices())
        ),
        "ST_ExteriorRing(geometry) RETURNS geometry": _shell,
        "ST_InteriorRingN(geometry, integer) RETURNS geometry": _hole,
        "ST_NumInteriorRings(geometry) RETURNS integer": _hole_count,
        "ST_NumInteriorRing(geometry) RETURNS integer": _hole_count,
        "ST_NRings(geometry) RETURNS integer": lambda s: sum(
            len(each.parts) for each in s.leaves() if each.kind in AREA_KINDS
        ),
        "ST_Boundary(geometry) RETURNS geometry": _boundary,
        "ST_CollectionExtract(geometry) RETURNS geometry": _extracted,
        "ST_CollectionExtract(geometry, integer) RETURNS geometry": _extracted,
        "ST_CollectionHomogenize(geometry) RETURNS geometry": homogenized,
    }
)
