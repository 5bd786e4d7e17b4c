"""Text and binary forms of the geometric types; ``sql.types.scalars.plane`` has their datums.

Source: PostgreSQL docs, "Geometric Types".
"""

import re
import struct
from collections.abc import Callable
from typing import Final, NamedTuple

from sql.errors import InvalidBinaryRepresentation, InvalidTextRepresentation, SqlError
from sql.types.base import Datum, SqlType
from sql.types.binary import too_short, unpack_exactly
from sql.types.catalog import BOX, CIRCLE, LINE, LSEG, PATH, POINT, POLYGON
from sql.types.scalar_text import FLOAT_PATTERN, float_in, invalid_syntax
from sql.types.scalars.plane import (
    Box,
    Circle,
    Line,
    Path,
    Point,
    Polygon,
    Segment,
    box_between,
    is_same_point,
    is_zero,
    line_through,
    precedes,
    slope,
)

FloatWriter = Callable[[float], str]
VERTICES_MAX: Final = (1 << 27) - 4
"""So many fit into the largest value that PostgreSQL can describe."""
VERTEX_BYTES: Final = 16
NOT_TWO_POINTS: Final = "invalid line specification: must be two distinct points"
_NO_DIRECTION: Final = "invalid line specification: A and B cannot both be zero"
_SPACE: Final = re.compile(r"[ \t\n\r\f\v]*")
_NUMBER: Final = re.compile(FLOAT_PATTERN.pattern + "(?!(?<=0)x)", re.IGNORECASE)
"""It does not end at the 0 of a hexadecimal one."""
_PLAIN_NUMBER: Final = r"(-?[0-9]{1,30}(?:\.[0-9]{1,30})?)"
_PLAIN_POINT: Final = re.compile(rf"\({_PLAIN_NUMBER},{_PLAIN_NUMBER}\){_SPACE.pattern}")
"""As most points are written; these numbers cannot be out of range."""
_COUNT: Final = struct.Struct("!i")


class GeometricForms(NamedTuple):
    """How a type is read and written; its text depends on how float8 is."""

    read: Callable[[str], Datum]
    writer: Callable[[FloatWriter], Callable[[Datum], str]]
    receive: Callable[[bytes], Datum]
    send: Callable[[Datum], bytes]


class _Scanner:
    """A place in the text of a value. Every fault is the same 22P02, but numbers out of range."""

    def __init__(self, text: str, type_name: str) -> None:
        self._text = text
        self._type_name = type_name
        self._at = 0

    def error(self) -> SqlError:
        return invalid_syntax(self._type_name, self._text)

    def _behind_space(self, at: int) -> int:
        found = _SPACE.match(self._text, at)
        assert found is not None
        return found.end()

    def accept(self, marks: str) -> bool:
        """Pass one of these characters, and the space around it."""
        at = self._behind_space(self._at)
        if at == len(self._text) or self._text[at] not in marks:
            return False
        self._at = self._behind_space(at + 1)
        return True

    def expect(self, marks: str) -> None:
        if not self.accept(marks):
            raise self.error()

    def end(self) -> None:
        if self._behind_space(self._at) != len(self._text):
            raise self.error()

    def accept_outer(self) -> bool:
        """Pass a parenthesis that another follows."""
        start = self._at
        if self.accept("(") and self._text.startswith("(", self._at):
            return True
        self._at = start
        return False

    def accept_only(self) -> bool:
        """Pass a parenthesis if there is no other: it is around all points, not the first."""
        return self._text.count("(", self._at) == 1 and self.accept("(")

    def number(self) -> float:
        found = _NUMBER.match(self._text, self._behind_space(self._at))
        if found is None:
            raise self.error()
        self._at = found.end()
        return float_in(found[0])

    def point(self) -> Point:
        if plain := _PLAIN_POINT.match(self._text, self._at):
            self._at = plain.end()
            return float(plain[1]), float(plain[2])
        is_enclosed = self.accept("(")
        x = self.number()
        self.expect(",")
        y = self.number()
        if is_enclosed:
            self.expect(")")
        return x, y

    def point_count(self) -> int:
        """Return how many points the whole text has, by its commas."""
        count, rest = divmod(self._text.count(",") + 1, 2)
        if rest:
            raise self.error()
        return count

    def points(self, count: int, *, may_be_open: bool) -> tuple[list[float], bool]:
        """Read a list: its coordinates, and whether it stands in square brackets."""
        is_open = may_be_open and self.accept("[")
        is_enclosed = is_open or self.accept_outer() or self.accept_only()
        coordinates: list[float] = []
        for _ in range(count):
            coordinates += self.point()
            self.accept(",")
        if is_enclosed:
            self.expect(")]" if is_open else ")")
        return coordinates, is_open


def _point_in(text: str) -> Point:
    scanner = _Scanner(text, "point")
    point = scanner.point()
    scanner.end()
    return point


def _two_points(text: str, type_name: str, *, may_be_open: bool = True) -> Segment:
    scanner = _Scanner(text, type_name)
    (x1, y1, x2, y2), _ = scanner.points(2, may_be_open=may_be_open)
    scanner.end()
    return x1, y1, x2, y2


def _ordered(corners: Segment) -> Box:
    """Swap only what is in the wrong order: of 0 and -0 the first stays first."""
    if precedes(corners[0], corners[2]) or precedes(corners[1], corners[3]):
        return box_between(corners[2:], corners[:2])
    return corners


def _box_in(text: str) -> Box:
    return _ordered(_two_points(text, "box", may_be_open=False))


def _line_in(text: str) -> Line:
    scanner = _Scanner(text, "line")
    if not scanner.accept("{"):
        ends = _two_points(text, "line")
        if is_same_point(ends[:2], ends[2:]):
            raise InvalidTextRepresentation(NOT_TWO_POINTS)
        return line_through(ends[:2], slope(ends[:2], ends[2:]))
    numbers = []
    for mark in ",,}":
        numbers.append(scanner.number())
        scanner.expect(mark)
    scanner.end()
    a, b, c = numbers
    if is_zero(a) and is_zero(b):
        raise InvalidTextRepresentation(_NO_DIRECTION)
    return a, b, c


def _path_in(text: str) -> Path:
    scanner = _Scanner(text, "path")
    count = scanner.point_count()
    is_enclosed = scanner.accept_only()
    coordinates, is_open = scanner.points(count, may_be_open=True)
    if is_enclosed:
        scanner.expect(")")
    scanner.end()
    return not is_open, *coordinates


def _polygon_in(text: str) -> Polygon:
    scanner = _Scanner(text, "polygon")
    coordinates, _ = scanner.points(scanner.point_count(), may_be_open=False)
    scanner.end()
    return tuple(coordinates)


def _circle_in(text: str) -> Circle:
    scanner = _Scanner(text, "circle")
    is_enclosed = scanner.accept("<") or scanner.accept_outer()
    centre = scanner.point()
    scanner.accept(",")
    radius = scanner.number()
    if radius < 0:
        raise scanner.error()
    if is_enclosed:
        scanner.expect(")>")
    scanner.end()
    return *centre, radius


def _template(layout: str) -> Callable[[FloatWriter], Callable[[Datum], str]]:
    return lambda number: lambda value: layout % tuple(map(number, value))


def _listed(coordinates: tuple[float, ...], number: FloatWriter) -> str:
    pairs = zip(coordinates[::2], coordinates[1::2], strict=True)
    return ",".join([f"({number(x)},{number(y)})" for x, y in pairs])


def _path_writer(number: FloatWriter) -> Callable[[Path], str]:
    return lambda path: ("(%s)" if path[0] else "[%s]") % _listed(path[1:], number)


def _polygon_writer(number: FloatWriter) -> Callable[[Polygon], str]:
    return lambda polygon: f"({_listed(polygon, number)})"


def _receive(data: bytes, count: int) -> Datum:
    return unpack_exactly(struct.Struct(f"!{count}d"), data)


def _send(numbers: tuple[float, ...]) -> bytes:
    return struct.pack(f"!{len(numbers)}d", *numbers)


def _line_recv(data: bytes) -> Line:
    line: Line = _receive(data, 3)
    if is_zero(line[0]) and is_zero(line[1]):
        raise InvalidBinaryRepresentation(_NO_DIRECTION)
    return line


def _circle_recv(data: bytes) -> Circle:
    circle: Circle = _receive(data, 3)
    if circle[2] < 0:
        raise InvalidBinaryRepresentation('invalid radius in external "circle" value')
    return circle


def _vertices_recv(data: bytes, type_name: str) -> Polygon:
    if len(data) < _COUNT.size:
        raise too_short()
    (count,) = _COUNT.unpack_from(data)
    if not 0 < count <= VERTICES_MAX:
        raise InvalidBinaryRepresentation(
            f'invalid number of points in external "{type_name}" value'
        )
    coordinates: Polygon = _receive(data[_COUNT.size :], 2 * count)
    return coordinates


def _vertices_send(coordinates: Polygon) -> bytes:
    return _COUNT.pack(len(coordinates) // 2) + _send(coordinates)


GEOMETRIC_FORMS: Final[dict[SqlType, GeometricForms]] = {
    POINT: GeometricForms(_point_in, _template("(%s,%s)"), lambda data: _receive(data, 2), _send),
    LSEG: GeometricForms(
        lambda text: _two_points(text, "lseg"),
        _template("[(%s,%s),(%s,%s)]"),
        lambda data: _receive(data, 4),
        _send,
    ),
    BOX: GeometricForms(
        _box_in, _template("(%s,%s),(%s,%s)"), lambda data: _ordered(_receive(data, 4)), _send
    ),
    LINE: GeometricForms(_line_in, _template("{%s,%s,%s}"), _line_recv, _send),
    CIRCLE: GeometricForms(_circle_in, _template("<(%s,%s),%s>"), _circle_recv, _send),
    PATH: GeometricForms(
        _path_in,
        _path_writer,
        lambda data: (data[:1] != b"\0", *_vertices_recv(data[1:], "path")),
        lambda path: (b"\1" if path[0] else b"\0") + _vertices_send(path[1:]),
    ),
    POLYGON: GeometricForms(
        _polygon_in, _polygon_writer, lambda data: _vertices_recv(data, "polygon"), _vertices_send
    ),
}
