"""Well-known text (WKT), in ISO's spelling and in PostGIS's extended one.

GEOS's reader would take other texts, know no curves in older versions, and recurse without bound.

Source: OGC 06-103r4, "Well-known Text Representation"; PostGIS manual, "PostGIS EWKB and EWKT".
"""

from __future__ import annotations

import re
from array import array
from itertools import pairwise
from typing import Final

from sql.errors import InternalError
from sql.extensions.postgis import ewkb
from sql.extensions.postgis.ewkb import (
    ARCS,
    COLLECTION,
    HAS_M,
    HAS_Z,
    LINE,
    MEMBER_KINDS,
    POINT,
    POLYGON,
    TRIANGLE,
    WIDTHS,
)
from sql.extensions.postgis.numbers import DIGITS, NUMBER, number_text
from sql.extensions.postgis.shape import Shape, check_depth, encode

FLAG_NAMES: Final = {0: "", HAS_Z: "Z", HAS_M: "M", HAS_Z | HAS_M: "ZM"}
_FLAGS: Final = {name: flags for flags, name in FLAG_NAMES.items() if flags}
_KINDS: Final = {name.upper(): kind for kind, name in ewkb.KIND_NAMES.items()}
_TOKEN: Final = re.compile(
    rf"[ \t\n\r]*+(?:((?>{NUMBER}))(?=[ ,)\t\n\r])"
    rf"|({'|'.join(_KINDS)}|EMPTY|ZM|SRID=-?\d{{1,18}}|.|$))",
    re.IGNORECASE | re.DOTALL | re.ASCII,
)
_INVALID: Final = "parse error - invalid geometry"
_MIXED: Final = "can not mix dimensionality in a geometry"
_TOO_FEW: Final = "geometry requires more points"
_OPEN_RING: Final = "geometry contains non-closed rings"
_HINT_LENGTH: Final = 40


class _WktReader:
    """A reader with one token of lookahead. All parts of a shape have the same dimensions."""

    def __init__(self, text: str) -> None:
        self._text = text
        self._end = self._taken = self._numbers = 0
        self._token = ""
        self._number: str | None = None
        self._flags: int | None = None
        self._advance()

    def _advance(self) -> None:
        self._taken = self._end
        self._numbers += self._number is not None
        found = _TOKEN.match(self._text, self._end)
        assert found is not None
        self._number, self._token, self._end = found[1], (found[2] or "").upper(), found.end()

    def _accept(self, token: str) -> bool:
        if is_next := self._token == token:
            self._advance()
        return is_next

    def _expect(self, token: str) -> None:
        if not self._accept(token):
            raise self._error(_INVALID)

    def _error(self, message: str) -> InternalError:
        # PostGIS counts the character behind each number twice.
        at = (self._end if message is _INVALID else self._taken) + self._numbers + 1
        start = at - _HINT_LENGTH + 3 if at > _HINT_LENGTH else 0
        shown = "..." * bool(start) + self._text[start:at]
        hint = f'"{shown}" <-- parse error at position {at} within geometry'
        return InternalError(message, hint=hint)

    def whole(self) -> bytes:
        srid = 0
        if self._token.startswith("SRID="):
            srid = int(self._token[5:])
            self._advance()
            self._expect(";")
        shape = self._member(COLLECTION, 0)
        if self._token or self._number:
            raise self._error(_INVALID)
        return encode(shape._replace(flags=self._flags or 0, srid=srid))

    def _member(self, outer: int, depth: int) -> Shape:
        check_depth(depth)
        allowed = MEMBER_KINDS.get(outer, (LINE,))
        kind = _KINDS.get(self._token)
        if kind is None and outer != COLLECTION:
            if outer == ewkb.MULTIPOINT and self._number:
                return self._line(POINT, is_bare=True)
            kind = allowed[0]
        elif kind in allowed and len(allowed) > 1:
            self._advance()
            if flags := _FLAGS.get(self._token):
                self._advance()
                if self._flags not in (None, flags):
                    raise self._error(_MIXED)
                self._flags = flags
        else:
            raise self._error(_INVALID)
        if outer not in (POLYGON, TRIANGLE) and self._accept("EMPTY"):
            return Shape(kind)
        self._expect("(")
        if kind in (POINT, LINE, ARCS):
            return self._line(kind, is_ring=outer not in MEMBER_KINDS)
        parts = [self._member(kind, depth + (kind in MEMBER_KINDS))]
        while self._accept(","):
            parts.append(self._member(kind, depth + (kind in MEMBER_KINDS)))
        if fault := _fault_of_parts(kind, parts):
            raise self._error(fault)
        self._expect(")")
        return Shape(kind, parts=parts)

    def _line(self, kind: int, *, is_bare: bool = False, is_ring: bool = False) -> Shape:
        numbers, count = array("d"), 0
        while not count or (not is_bare and self._accept(",")):
            width = 0
            while self._number and width < 4:
                numbers.append(float(self._number))
                width += 1
                self._advance()
            if width < 2:
                raise self._error(_INVALID)
            if self._flags is None:
                self._flags = (0, HAS_Z, HAS_Z | HAS_M)[width - 2]
            if width != WIDTHS[self._flags]:
                self._advance()
                raise self._error(_MIXED)
            count += 1
        if not is_bare:
            self._expect(")")
        if kind == POINT and count > 1:
            raise self._error("geometry has too many points")
        if not is_ring and count < {POINT: 1, LINE: 2, ARCS: 3}[kind]:
            raise self._error(_TOO_FEW)
        if kind == ARCS and count % 2 == 0:
            raise self._error("geometry must have an odd number of points")
        return Shape(kind, self._flags or 0, 0, numbers)


def _fault_of_parts(kind: int, parts: list[Shape]) -> str:
    if kind == ewkb.COMPOUND_CURVE:
        ends = ((a.vertices[-1:], b.vertices[:1]) for a, b in pairwise(parts))
        is_joined = all(end and start and end[0][:2] == start[0][:2] for end, start in ends)
        return "" if is_joined else "incontinuous compound curve"
    if kind == TRIANGLE and [len(each.vertices) for each in parts] != [4]:
        return "triangle must have exactly 4 points"
    for ring in parts if kind in (POLYGON, TRIANGLE, ewkb.CURVE_POLYGON) else ():
        vertices = [*ring.all_vertices()]
        if len(vertices) < (4 if ring.kind == LINE else 3):
            return _TOO_FEW
        if vertices[0][:2] != vertices[-1][:2]:
            return _OPEN_RING
    return ""


def read_wkt(text: str) -> bytes:
    """Return the datum of WKT or EWKT. Raises XX000."""
    return _WktReader(text).whole()


def write_wkt(shape: Shape, digits: int = DIGITS, *, is_extended: bool = False) -> str:
    """Return ISO's WKT, or EWKT."""
    marks = "M" * (shape.flags == HAS_M) if is_extended else FLAG_NAMES[shape.flags]
    marks = f" {marks} " if marks and not is_extended else marks

    def written(part: Shape, outer: int) -> str:
        is_tagged = outer == COLLECTION or part.kind != MEMBER_KINDS.get(outer, (LINE,))[0]
        tag = part.name.upper() + marks if is_tagged else ""
        if part.parts:
            return f"{tag}({','.join([written(each, part.kind) for each in part.parts])})"
        if not part.ordinates:
            return f"{tag.rstrip()} EMPTY".lstrip()
        text = ",".join([" ".join([number_text(x, digits) for x in v]) for v in part.vertices])
        return text if is_extended and outer == ewkb.MULTIPOINT else f"{tag}({text})"

    return (f"SRID={shape.srid};" if is_extended and shape.srid else "") + written(
        shape, COLLECTION
    )
