"""A shape as a tree, and its way from and to any well-known binary (WKB).

Neither direction recurses, and both refuse a tree that is deeper than ``DEPTH_MAX``.
"""

from __future__ import annotations

import struct
import sys
from array import array
from itertools import chain
from math import isnan, nan
from typing import TYPE_CHECKING, Final, NamedTuple

from sql.errors import InternalError, ProgramLimitExceeded
from sql.extensions.postgis import ewkb
from sql.extensions.postgis.ewkb import (
    ARCS,
    HAS_M,
    HAS_SRID,
    HAS_Z,
    KIND_NAMES,
    LINE,
    MEMBER_KINDS,
    POINT,
    POLYGON,
    TRIANGLE,
    WIDTHS,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

Vertex = tuple[float, ...]
"""x and y, then z and m as far as the shape has them."""
VERTICES_MAX: Final = 8_000_000
"""Of a result that a function makes out of much less."""
_NATIVE: Final = "<" if sys.byteorder == "little" else ">"
_ISO_FLAGS: Final = (0, HAS_Z, HAS_M, HAS_Z | HAS_M)
"""By the thousands of a type's number in ISO's WKB."""


class Shape(NamedTuple):
    """A point or a line has ``ordinates``, all others have ``parts``. Rings are lines."""

    kind: int
    flags: int = 0
    srid: int = 0
    ordinates: Sequence[float] = ()
    parts: Sequence[Shape] = ()

    @property
    def width(self) -> int:
        """The number of ordinates of a vertex."""
        return WIDTHS[self.flags]

    @property
    def name(self) -> str:
        """The name of its kind."""
        return KIND_NAMES[self.kind]

    @property
    def vertices(self) -> list[Vertex]:
        """Those of a point or a line."""
        numbers, width = self.ordinates, self.width
        return [tuple(numbers[at : at + width]) for at in range(0, len(numbers), width)]

    @property
    def is_empty(self) -> bool:
        """Whether it has no vertex."""
        return not any(each.ordinates for each in self.walk())

    @property
    def is_closed(self) -> bool:
        """Whether a line ends where it begins, whatever its measures are."""
        numbers, compared = self.ordinates, 3 if self.flags & HAS_Z else 2
        return bool(numbers) and numbers[:compared] == numbers[-self.width :][:compared]

    def walk(self) -> Iterator[Shape]:
        """Yield itself and all its parts, in the order in which they are written."""
        waiting = [self]
        while waiting:
            yield (shape := waiting.pop())
            waiting += reversed(shape.parts)

    def leaves(self) -> Iterator[Shape]:
        """Yield the points, lines and surfaces that are left when collections are taken apart."""
        waiting = [self]
        while waiting:
            shape = waiting.pop()
            if shape.kind in GROUP_KINDS:
                waiting += reversed(shape.parts)
            else:
                yield shape

    def all_vertices(self) -> Iterator[Vertex]:
        """Yield the vertices of all its parts."""
        return (vertex for each in self.walk() for vertex in each.vertices)

    def of_vertices(self, kind: int, vertices: Iterable[Sequence[float]]) -> Shape:
        """Return a point or a line with this shape's dimensions and SRID."""
        numbers = array("d")
        for vertex in vertices:
            numbers.extend(vertex)
        return Shape(kind, self.flags, self.srid, numbers)

    def of_parts(self, kind: int, parts: Iterable[Shape]) -> Shape:
        """Return a polygon or a collection with this shape's dimensions and SRID."""
        return Shape(kind, self.flags, self.srid, (), [*parts])

    def mapped(self, change: Callable[[Vertex], Sequence[float]], flags: int = -1) -> Shape:
        """Return it with each vertex changed, which then has the dimensions of ``flags``."""
        made = self.of_vertices(self.kind, map(change, self.vertices))
        parts = [each.mapped(change, flags) for each in self.parts]
        return made._replace(flags=self.flags if flags < 0 else flags, parts=parts)

    def with_flags(self, flags: int, z: float = 0.0, m: float = 0.0) -> Shape:
        """Return it with other dimensions; new ones get ``z`` and ``m``."""
        if flags == self.flags:
            return self
        own = self.flags

        def change(vertex: Vertex) -> Vertex:
            height = (vertex[2] if own & HAS_Z else z,) if flags & HAS_Z else ()
            measure = (vertex[-1] if own & HAS_M else m,) if flags & HAS_M else ()
            return vertex[:2] + height + measure

        return self.mapped(change, flags)


GROUP_KINDS: Final = frozenset(MEMBER_KINDS) - {ewkb.COMPOUND_CURVE, ewkb.CURVE_POLYGON}
"""Those whose parts are shapes in their own right."""


def check_depth(depth: int) -> None:
    """Raise XX000 for a shape that lies within too many others."""
    if depth >= ewkb.DEPTH_MAX:
        raise InternalError("Geometry has too many chained collections")


def check_vertex_count(count: float) -> None:
    """Raise 54000 before a function makes a huge shape."""
    if not count <= VERTICES_MAX:
        raise ProgramLimitExceeded(f"the result would have more than {VERTICES_MAX} vertices")


class _WkbReader:
    def __init__(self, data: bytes) -> None:
        self._data = data
        self._at = 0
        self._order = "<"

    def _take(self, size: int) -> bytes:
        self._at += size
        if self._at > len(self._data):
            raise InternalError("WKB structure does not match expected size!")
        return self._data[self._at - size : self._at]

    def _number(self, code: str = "I") -> int:
        return int(struct.unpack(self._order + code, self._take(4))[0])

    def _ordinates(self, count: int) -> Sequence[float]:
        numbers = array("d", self._take(8 * count))
        if self._order != _NATIVE:
            numbers.byteswap()
        return numbers

    def shape(self, outer: Shape | None) -> tuple[Shape, int]:
        """Read a shape up to its members, and return it with their number."""
        order = self._take(1)[0]
        if order > 1:
            raise InternalError("Invalid endian flag value encountered.")
        self._order = "><"[order]
        word = self._number()
        thousands, kind = divmod(word & 0x0FFFFFFF, 1000)
        if kind not in KIND_NAMES or thousands >= len(_ISO_FLAGS):
            raise InternalError(f"Unknown WKB type ({kind})! Full WKB type number was ({word}).")
        flags = word & (HAS_Z | HAS_M) | _ISO_FLAGS[thousands]
        srid = ewkb.valid_srid(self._number("i")) if word & HAS_SRID else 0
        srid, width = srid if outer is None else outer.srid, WIDTHS[flags]
        if kind == POINT:
            numbers = self._ordinates(width)
            return Shape(kind, flags, srid, () if all(map(isnan, numbers[:2])) else numbers), 0
        count = self._number()
        if kind in (LINE, ARCS):
            return Shape(kind, flags, srid, self._ordinates(count * width)), 0
        if kind in MEMBER_KINDS:
            return Shape(kind, flags, srid, (), []), count
        if kind == TRIANGLE and count > 1:
            raise InternalError(f"Triangle has wrong number of rings: {count}")
        lines = (self._ordinates(self._number() * width) for _ in range(count))
        return Shape(kind, flags, srid, (), [Shape(LINE, flags, srid, x) for x in lines]), 0


def decode(data: bytes) -> Shape:
    """Return the tree of a datum, or of any WKB or EWKB. Raises XX000."""
    reader = _WkbReader(data)
    root, count = reader.shape(None)
    unfinished = [(root, count)]
    while unfinished:
        outer, count = unfinished[-1]
        if len(outer.parts) >= count:
            unfinished.pop()
            continue
        check_depth(len(unfinished))
        member, count = reader.shape(outer)
        if member.kind not in MEMBER_KINDS[outer.kind]:
            raise InternalError(f"{outer.name} cannot contain {member.name} element")
        if member.flags != outer.flags:
            raise InternalError("Dimensions mismatch in lwcollection")
        assert isinstance(outer.parts, list)
        outer.parts.append(member)
        unfinished.append((member, count))
    return root


def decode_checked(data: bytes) -> Shape:
    """As ``decode``, but refuse short lines and open rings."""
    root = decode(data)
    for shape in root.walk():
        count = len(shape.ordinates) // shape.width
        fault = ""
        if shape.kind in (POLYGON, TRIANGLE):
            if any(len(ring.ordinates) < 4 * ring.width for ring in shape.parts):
                fault = "at least four points in each ring"
            elif any(r.ordinates[:2] != r.ordinates[-r.width :][:2] for r in shape.parts):
                fault = "closed rings"
        elif shape.kind == LINE and count == 1:
            fault = "at least two points"
        elif shape.kind == ARCS and count and (count < 3 or count % 2 == 0):
            fault = "at least three points" if count < 3 else "an odd number of points"
        if fault:
            raise InternalError(f"{shape.name} must have {fault}")
    return root


def encode(root: Shape, order: str = "<", *, is_iso: bool = False) -> bytes:
    """Return a tree's datum; or, by the options, another WKB. The root's flags hold for all."""
    flags, width = root.flags, root.width
    marks = 1000 * _ISO_FLAGS.index(flags) if is_iso else flags
    count = struct.Struct(f"{order}I").pack
    srid = 0 if is_iso else ewkb.valid_srid(root.srid)

    def packed(ordinates: Sequence[float]) -> bytes:
        numbers = array("d", ordinates)
        if isnan(sum(numbers)):  # Processors differ in the sign of the NaN that they compute.
            numbers = array("d", (nan if isnan(each) else each for each in numbers))
        if order != _NATIVE:
            numbers.byteswap()
        return numbers.tobytes()

    out, waiting = bytearray(), [(root, 0)]
    while waiting:
        shape, depth = waiting.pop()
        check_depth(depth)
        kind, numbers = shape.kind, shape.ordinates
        out.append(order == "<")
        word = kind + marks
        out += count(word | HAS_SRID) + count(srid) if srid and not depth else count(word)
        if kind == POINT:
            out += packed((nan,) * width if all(map(isnan, numbers[:2])) else numbers)
        elif kind in MEMBER_KINDS:
            members = () if is_iso and shape.is_empty else shape.parts
            out += count(len(members))
            waiting += ((each, depth + 1) for each in reversed(members))
        elif kind in (LINE, ARCS):
            out += count(len(numbers) // width) + packed(numbers)
        else:
            rings = shape.parts if shape.parts and shape.parts[0].ordinates else ()
            out += count(len(rings))
            for ring in rings:
                out += count(len(ring.ordinates) // width) + packed(ring.ordinates)
    return bytes(out)


def point(*ordinates: float, flags: int = 0, srid: int = 0) -> bytes:
    """Return the datum of a point."""
    return encode(Shape(POINT, flags, srid, ordinates))


def rectangle(box: ewkb.Bounds, srid: int = 0) -> Shape:
    """Return a box as a polygon, clockwise from its lower left corner."""
    left, bottom, right, top = box
    corners = (left, bottom), (left, top), (right, top), (right, bottom), (left, bottom)
    return Shape(POLYGON, 0, srid, (), [Shape(LINE, 0, srid, [*chain(*corners)])])
