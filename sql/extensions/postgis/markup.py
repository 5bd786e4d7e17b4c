"""Shapes as GML, KML and the attributes of SVG. These are only written.

Source: PostGIS manual, "ST_AsGML", "ST_AsKML", "ST_AsSVG".
"""

from __future__ import annotations

from itertools import pairwise
from math import copysign, floor, isfinite
from typing import TYPE_CHECKING, Final, NamedTuple

from sql.errors import InternalError
from sql.extensions.postgis import ewkb
from sql.extensions.postgis.ewkb import (
    COLLECTION,
    HAS_Z,
    LINE,
    MULTILINE,
    MULTIPOINT,
    MULTIPOLYGON,
    POINT,
    POLYGON,
)
from sql.extensions.postgis.numbers import DIGITS, number_text
from sql.extensions.postgis.shape import encode

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from sql.extensions.postgis.shape import Shape

LONG_NAME, _NO_DIMENSION, _NO_CURVE, _LATITUDE_FIRST, _ONLY_BOX = 1, 2, 4, 16, 32
"""The bits of ST_AsGML's options."""
KML: Final = 0
"""In the place of a version of GML. KML is GML 2 with one kind of collection."""
_GROUPS: Final = {
    MULTIPOINT: ("MultiPoint", "pointMember"),
    MULTILINE: ("MultiLineString", "lineStringMember"),
    MULTIPOLYGON: ("MultiPolygon", "polygonMember"),
    COLLECTION: ("MultiGeometry", "geometryMember"),
}
_GROUPS_OF_3: Final = _GROUPS | {
    MULTILINE: ("MultiCurve", "curveMember"),
    MULTIPOLYGON: ("MultiSurface", "surfaceMember"),
}


class MarkupWriter(NamedTuple):
    """Writes GML 2, GML 3 or KML."""

    version: int
    digits: int
    options: int = 0
    prefix: str = ""
    identifier: str = ""

    def write(self, shape: Shape, system: str = "") -> str | None:
        """Return a shape's element, with the name of its system; None for an empty shape."""
        named = f' srsName="{system}"' if system else ""
        shape = shape.with_flags(shape.flags & HAS_Z)
        if self.options & _ONLY_BOX:
            return self._box(shape, named)
        return None if shape.is_empty else self._shape(shape, named)

    def _element(self, name: str, content: str, attributes: str = "") -> str:
        name = f"{self.prefix}:{name}" if self.prefix else name
        return f"<{name}{attributes}>{content}</{name}>" if content else f"<{name}{attributes}/>"

    def _numbers(self, vertices: Iterable[Sequence[float]]) -> str:
        if self.version == 3 and self.options & _LATITUDE_FIRST:
            vertices = ((y, x, *rest) for x, y, *rest in vertices)
        comma = " " if self.version == 3 else ","
        return " ".join([comma.join([number_text(x, self.digits) for x in v]) for v in vertices])

    def _dimension(self, shape: Shape) -> str:
        return "" if self.options & _NO_DIMENSION else f' srsDimension="{shape.width}"'

    def _positions(self, shape: Shape) -> str:
        numbers = self._numbers(shape.vertices)
        if self.version != 3 or not numbers:
            return numbers and self._element("coordinates", numbers)
        name = "pos" if shape.kind == POINT else "posList"
        return self._element(name, numbers, self._dimension(shape))

    def _box(self, shape: Shape, named: str) -> str | None:
        corners = ewkb.extent(encode(shape))
        if corners is None:
            return None
        if self.version != 3:
            return self._element("Box", self._element("coordinates", self._numbers(corners)), named)
        low, high = (self._numbers([corner]) for corner in corners)
        content = self._element("lowerCorner", low) + self._element("upperCorner", high)
        return self._element("Envelope", content, named + self._dimension(shape))

    def _shape(self, shape: Shape, attributes: str = "") -> str:
        element, is_3 = self._element, self.version == 3
        if is_3 and self.identifier:
            attributes += f' {self.prefix and self.prefix + ":"}id="{self.identifier}"'
        if shape.kind == LINE and is_3 and not self.options & _NO_CURVE:
            segment = element("LineStringSegment", self._positions(shape))
            return element("Curve", element("segments", segment), attributes)
        if shape.kind in (POINT, LINE):
            return element(shape.name, self._positions(shape), attributes)
        if shape.kind == POLYGON:
            roles = ("exterior", "interior") if is_3 else ("outerBoundaryIs", "innerBoundaryIs")
            rings = (element("LinearRing", self._positions(ring)) for ring in shape.parts)
            content = "".join(element(roles[at > 0], ring) for at, ring in enumerate(rings))
            return element("Polygon", content, attributes)
        if self.version == KML:
            if shape.kind == COLLECTION:
                raise InternalError(f"lwgeom_to_kml2: '{shape.name}' geometry type not supported")
            return element("MultiGeometry", "".join(map(self._shape, shape.parts)))
        name, role = (_GROUPS_OF_3 if is_3 else _GROUPS)[shape.kind]
        return element(
            name, "".join(element(role, self._shape(x)) for x in shape.parts), attributes
        )


def write_svg(shape: Shape, is_relative: int, digits: int) -> str:
    """Return the attributes of a circle, or the data of a path. SVG's y axis points down."""
    digits = min(max(digits, 0), DIGITS)

    def rounded(number: float) -> float:
        scaled = abs(number) * 10**digits
        return copysign(floor(scaled + 0.5), number) / 10**digits if isfinite(scaled) else number

    def path(vertices: Sequence[Sequence[float]]) -> str:
        if is_relative:
            places = [(rounded(x), rounded(y)) for x, y, *_ in vertices]
            vertices = places[:1] + [(b[0] - a[0], b[1] - a[1]) for a, b in pairwise(places)]
        first, *rest = (
            f"{number_text(v[0], digits)} {number_text(-v[1], digits)}" for v in vertices
        )
        return " ".join(["M", first, *(["l" if is_relative else "L", *rest] if rest else ())])

    if shape.is_empty:
        return ""
    if shape.kind == POINT:
        x, y = number_text(shape.ordinates[0], digits), number_text(-shape.ordinates[1], digits)
        return f'x="{x}" y="{y}"' if is_relative else f'cx="{x}" cy="{y}"'
    if shape.kind == LINE:
        return path(shape.vertices)
    if shape.kind == POLYGON:
        rings = (ring.vertices[:-1] or ring.vertices for ring in shape.parts if ring.ordinates)
        return " ".join(f"{path(ring)} {'z' if is_relative else 'Z'}" for ring in rings)
    between = {MULTIPOINT: ",", COLLECTION: ";"}.get(shape.kind, " ")
    return between.join(write_svg(each, is_relative, digits) for each in shape.parts)
