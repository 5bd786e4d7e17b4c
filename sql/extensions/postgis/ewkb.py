"""The datum of ``geometry`` and ``geography``, and what can be read off it without a library.

A datum is extended well-known binary (EWKB) in one spelling, which is a format on disk: all of it
is little-endian, Z and M are flags of the type word, only the outermost shape has an SRID and only
if that is not 0, NaN has no sign or payload, and an empty point has NaN for all its ordinates.
As in PostGIS, -0 and 0 are different ordinates.

Source: OGC 06-103r4, "Well-known Binary Representation"; PostGIS manual, "PostGIS EWKB and EWKT".
"""

from __future__ import annotations

import struct
from math import isnan, sqrt
from typing import TYPE_CHECKING, Final, NamedTuple

from sql.errors import InternalError

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

POINT, LINE, POLYGON, MULTIPOINT, MULTILINE, MULTIPOLYGON, COLLECTION = range(1, 8)
ARCS, COMPOUND_CURVE, CURVE_POLYGON, MULTICURVE, MULTISURFACE = range(8, 13)
SURFACE, TIN, TRIANGLE = range(15, 18)
KIND_NAMES: Final = {
    POINT: "Point",
    LINE: "LineString",
    POLYGON: "Polygon",
    MULTIPOINT: "MultiPoint",
    MULTILINE: "MultiLineString",
    MULTIPOLYGON: "MultiPolygon",
    COLLECTION: "GeometryCollection",
    ARCS: "CircularString",
    COMPOUND_CURVE: "CompoundCurve",
    CURVE_POLYGON: "CurvePolygon",
    MULTICURVE: "MultiCurve",
    MULTISURFACE: "MultiSurface",
    SURFACE: "PolyhedralSurface",
    TRIANGLE: "Triangle",
    TIN: "Tin",
}
"""In the order of their numbers in a type modifier."""
MEMBER_KINDS: Final = {
    MULTIPOINT: (POINT,),
    MULTILINE: (LINE,),
    MULTIPOLYGON: (POLYGON,),
    COLLECTION: tuple(KIND_NAMES),
    COMPOUND_CURVE: (LINE, ARCS),
    CURVE_POLYGON: (LINE, ARCS, COMPOUND_CURVE),
    MULTICURVE: (LINE, ARCS, COMPOUND_CURVE),
    MULTISURFACE: (POLYGON, CURVE_POLYGON),
    SURFACE: (POLYGON,),
    TIN: (TRIANGLE,),
}
"""The kinds that hold other shapes, with the kinds that those may have."""
HAS_Z: Final = 0x80000000
HAS_M: Final = 0x40000000
HAS_SRID: Final = 0x20000000
WIDTHS: Final = {0: 2, HAS_Z: 3, HAS_M: 3, HAS_Z | HAS_M: 4}
"""By flags, the number of ordinates of a vertex."""
DEPTH_MAX: Final = 200
"""Of shapes in shapes. GEOS and the writers of texts recurse."""
SRID_MAX: Final = 999_999
WGS84: Final = 4326

_RUN_VERTICES_MAX: Final = 1 << 15
"""So many are given to C at once, which the timer cannot interrupt."""
_HEAD: Final = struct.Struct("<xIi")
_COUNT: Final = struct.Struct("<I")
_XY: Final = struct.Struct("<2d")
_FLOAT4: Final = struct.Struct("<f")
_FLOAT4_MAX: Final = 3.4028234663852886e38

Bounds = tuple[float, float, float, float]
"""The least x and y, then the greatest."""


class EwkbHeader(NamedTuple):
    """What stands at the beginning of a datum. ``body`` is the offset of the rest."""

    kind: int
    flags: int
    srid: int
    body: int


def header(value: bytes) -> EwkbHeader:
    """Return a datum's header."""
    word, srid = _HEAD.unpack_from(value)
    flags = word & (HAS_Z | HAS_M)
    return (
        EwkbHeader(value[1], flags, srid, 9)
        if word & HAS_SRID
        else EwkbHeader(value[1], flags, 0, 5)
    )


def kind_of(value: bytes) -> int:
    """Return one of the keys of ``KIND_NAMES``."""
    return value[1]


def srid_of(value: bytes) -> int:
    """Return the number of the coordinate system; 0 stands for an unknown one."""
    return int.from_bytes(value[5:9], "little") if value[4] & HAS_SRID >> 24 else 0


def valid_srid(srid: int) -> int:
    """Return the SRID that PostGIS takes for a number, which may be out of range."""
    return max(srid, 0) if srid <= SRID_MAX else 999_000 + srid % 999


def with_srid(value: bytes, srid: int) -> bytes:
    """Return the same shape in another coordinate system."""
    kind, flags, _, body = header(value)
    if srid := valid_srid(srid):
        return struct.pack("<BIi", 1, kind | flags | HAS_SRID, srid) + value[body:]
    return struct.pack("<BI", 1, kind | flags) + value[body:]


def common_srid(function: str, first: bytes, *others: bytes) -> int:
    """Return the SRID of a function's arguments; XX000 unless they have the same."""
    srid = srid_of(first)
    for other in others:
        if srid_of(other) != srid:
            one, two = (f"({KIND_NAMES[kind_of(v)]}, {srid_of(v)})" for v in (first, other))
            raise InternalError(f"{function}: Operation on mixed SRID geometries {one} != {two}")
    return srid


def runs(value: bytes, *, holes: bool = True) -> Iterator[tuple[int, int, int]]:
    """Yield the kind of shape, the offset and the number of vertices of each point, line and ring.

    Members follow their collection's header, so one pass reaches them at any depth.
    """
    size, at = 8 * WIDTHS[header(value).flags], 0
    while at < len(value):
        kind = value[at + 1]
        at += 9 if value[at + 4] & HAS_SRID >> 24 else 5
        if kind == POINT:
            if not all(map(isnan, _XY.unpack_from(value, at))):
                yield kind, at, 1
            at += size
            continue
        lines = 0 if kind in MEMBER_KINDS else 1
        if kind not in (LINE, ARCS):
            lines *= _COUNT.unpack_from(value, at)[0]
            at += 4
        for number in range(lines):
            (count,) = _COUNT.unpack_from(value, at)
            if count and (holes or not number):
                yield kind, at + 4, count
            at += 4 + count * size


def is_empty(value: bytes) -> bool:
    """Tell whether a shape has no vertex."""
    return next(runs(value), None) is None


def point_of(value: bytes) -> tuple[float, float] | None:
    """Return x and y of a point; None for an empty one, and for other shapes."""
    if value[1] != POINT:
        return None
    x, y = _XY.unpack_from(value, 9 if value[4] & HAS_SRID >> 24 else 5)
    return None if isnan(x) and isnan(y) else (x, y)


def extent(value: bytes) -> tuple[list[float], list[float]] | None:
    """Return the least and the greatest of each ordinate outside holes; None for an empty shape."""
    width = WIDTHS[header(value).flags]
    low: list[float] = []
    high: list[float] = []
    for kind, at, count in runs(value, holes=False):
        # Neighbouring pieces share a vertex, so that no arc is cut.
        for first in range(0, max(count - 1, 1), _RUN_VERTICES_MAX):
            taken = min(count - first, _RUN_VERTICES_MAX + 1) * width
            numbers = struct.unpack_from(f"<{taken}d", value, at + 8 * width * first)
            axes = [[*numbers[axis::width]] for axis in range(width)]
            if kind == ARCS:
                for x, y in [*_arc_extremes(axes[0], axes[1])]:
                    axes[0].append(x)
                    axes[1].append(y)
            least, most = [*map(min, axes)], [*map(max, axes)]
            low, high = [*map(min, low or least, least)], [*map(max, high or most, most)]
    return (low, high) if low else None


def _arc_extremes(xs: Sequence[float], ys: Sequence[float]) -> Iterator[tuple[float, float]]:
    """Yield the leftmost, rightmost, lowest and highest points of circles that their arcs reach.

    Keys hold these, so only operations are used that IEEE 754 rounds exactly.
    """
    for at in range(0, len(xs) - 2, 2):
        x, y = xs[at], ys[at]
        bx, by, cx, cy = xs[at + 1] - x, ys[at + 1] - y, xs[at + 2] - x, ys[at + 2] - y
        turn, b, c = 2 * (bx * cy - by * cx), bx * bx + by * by, cx * cx + cy * cy
        if c and not turn:
            continue
        ux, uy = ((cy * b - by * c) / turn, (bx * c - cx * b) / turn) if c else (bx / 2, by / 2)
        radius = sqrt(ux * ux + uy * uy)
        for dx, dy in ((1, 0), (0, 1), (-1, 0), (0, -1)):
            # The arc is the part of its circle on its middle vertex's side of the chord.
            if turn * ((ux + dx * radius) * cy - (uy + dy * radius) * cx) >= 0:
                yield x + ux + dx * radius, y + uy + dy * radius


def bounds(value: bytes) -> Bounds | None:
    """Return a shape's exact bounding box in the plane; None for an empty shape."""
    if value[1] == POINT:
        point = point_of(value)
        return point and point + point
    found = extent(value)
    return found and (found[0][0], found[0][1], found[1][0], found[1][1])


def float4_below(number: float) -> float:
    """Return the greatest float4 that is not above a number, or else the least finite one."""
    if not -_FLOAT4_MAX < number < _FLOAT4_MAX:
        return number if isnan(number) else max(min(number, _FLOAT4_MAX), -_FLOAT4_MAX)
    packed = _FLOAT4.pack(number)
    near: float = _FLOAT4.unpack(packed)[0]
    if near > number:
        bits = int.from_bytes(packed, "little") + (1 if number < 0 else -1)
        near = _FLOAT4.unpack(bits.to_bytes(4, "little"))[0]
    return near


def rounded_bounds(value: bytes) -> Bounds | None:
    """Return the box that operators compare: ``bounds``, widened to numbers of float4."""
    box = bounds(value)
    if box is None:
        return None
    left, bottom, right, top = box
    return float4_below(left), float4_below(bottom), -float4_below(-right), -float4_below(-top)
