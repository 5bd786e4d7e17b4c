"""Places on the globe as vectors of length 1, and the boxes in space around shapes.

An edge of a geography is the shorter arc of a great circle, and a ring encloses the smaller of the
two parts into which it cuts the globe. Indexes store these boxes, so every platform must compute
the same bits. This module therefore uses only the operations that IEEE 754 rounds exactly, and
takes no sine from the C library.
"""

from __future__ import annotations

from itertools import pairwise
from math import copysign, factorial, fmod, isfinite, nan, pi, sqrt
from typing import TYPE_CHECKING, Final

from sql.errors import InternalError
from sql.extensions.postgis import ewkb
from sql.extensions.postgis.shape import decode

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.extensions.postgis.shape import Shape

Vector = tuple[float, float, float]
SpaceBox = tuple[float, ...]
"""The least x, y and z, then the greatest."""

TOUCHING: Final = 2e-14
"""Places that are no more radians apart are the same: on the earth, about 0.0001 mm."""
_SERIES: Final = tuple(
    ((-1) ** n / factorial(2 * n + 1), (-1) ** n / factorial(2 * n)) for n in range(8, -1, -1)
)
"""Taylor's coefficients of the sine and the cosine, enough for angles of up to 45 degrees."""


def _sine_and_cosine(degrees: float) -> tuple[float, float]:
    degrees = fmod(degrees, 360)
    quarters = round(degrees / 90)
    rest = (degrees - 90 * quarters) * (pi / 180)
    square, sine, cosine = rest * rest, 0.0, 0.0
    for odd, even in _SERIES:
        sine, cosine = sine * square + odd, cosine * square + even
    sine *= rest
    turned = (sine, cosine), (cosine, -sine), (-sine, -cosine), (-cosine, sine)
    sine, cosine = turned[quarters % 4]
    return sine + 0.0, cosine + 0.0  # Without a negative zero, the date line comes back as 180.


def vector_of(longitude: float, latitude: float) -> Vector:
    """Return the vector of a place; NaN if an ordinate is not finite."""
    if not (isfinite(longitude) and isfinite(latitude)):
        return nan, nan, nan
    (y, x), (z, width) = _sine_and_cosine(longitude), _sine_and_cosine(latitude)
    return x * width, y * width, z


def bearing(y: float, x: float) -> float:
    """Return ``atan2(y, x)``, with the same bits on every platform."""
    length = sqrt(x * x + y * y)
    tangent = abs(y) / (length + abs(x)) if length else 0.0  # Of half the angle from the x axis.
    for _ in range(3):
        tangent /= 1 + sqrt(1 + tangent * tangent)
    series = 0.0
    for odd in range(15, 0, -2):
        series = 1 / odd - tangent * tangent * series
    angle = 16 * tangent * series
    return copysign(pi - angle if x < 0 else angle, y)


def vectors_of(line: Shape) -> list[Vector]:
    """Return those of a point's or a line's vertices."""
    numbers, width = line.ordinates, line.width
    return [vector_of(numbers[at], numbers[at + 1]) for at in range(0, len(numbers), width)]


def dot(a: Vector, b: Vector) -> float:
    """Return the scalar product."""
    return a[0] * b[0] + a[1] * b[1] + a[2] * b[2]


def cross(a: Vector, b: Vector) -> Vector:
    """Return the vector product."""
    return a[1] * b[2] - a[2] * b[1], a[2] * b[0] - a[0] * b[2], a[0] * b[1] - a[1] * b[0]


def plus(a: Vector, b: Vector, times: float = 1.0) -> Vector:
    """Return ``a + times * b``."""
    return a[0] + times * b[0], a[1] + times * b[1], a[2] + times * b[2]


def unit(a: Vector) -> Vector | None:
    """Return a vector's direction; None if it is too short to have one."""
    length = sqrt(dot(a, a))
    return (a[0] / length, a[1] / length, a[2] / length) if length > TOUCHING else None


def normal_of(start: Vector, end: Vector) -> Vector | None:
    """Return the pole to the left of an edge; None if its ends are the same, XX000 if opposite."""
    is_long = dot(start, end) < 0
    # The sum or the difference is exact where the product of nearly parallel vectors would not be.
    normal = unit(cross(start, plus(end, start, 1.0 if is_long else -1.0)))
    if normal is None and is_long:
        raise InternalError("Antipodal (180 degrees long) edge detected!")
    return normal


def _extend(low: list[float], high: list[float], line: Sequence[Vector]) -> None:
    """Widen a box by a line's vertices, and by the places where its edges bulge the most."""
    for vertex in line:
        low[:], high[:] = map(min, low, vertex), map(max, high, vertex)
    for start, end in pairwise(line):
        if normal := normal_of(start, end):
            for axis, (leaving, arriving) in enumerate(
                zip(cross(normal, start), cross(normal, end), strict=True)
            ):
                if leaving * arriving < 0:
                    one, other = normal[axis - 1], normal[axis - 2]
                    reach = sqrt(one * one + other * other) * (1 if leaving > 0 else -1)
                    low[axis], high[axis] = min(low[axis], reach), max(high[axis], reach)


def box_of_lines(lines: Sequence[Sequence[Vector]], *, is_area: bool) -> SpaceBox:
    """Return the box of lines that have vertices, or of the polygon whose rings they are."""
    if not all(isfinite(vertex[0]) for line in lines for vertex in line):
        return (nan,) * 6
    low, high = [1.0] * 3, [-1.0] * 3
    for line in lines:
        _extend(low, high, line)
    straddles = [is_area and least < 0 < most for least, most in zip(low, high, strict=True)]
    for axis in range(3):
        if straddles[axis - 1] and straddles[axis - 2]:  # The rings may lie around this axis.
            low[axis] = low[axis] if low[axis] > 0 else -1.0
            high[axis] = high[axis] if high[axis] < 0 else 1.0
    return *low, *high


def space_box(value: bytes) -> SpaceBox | None:
    """Return a geography's box; None if it is empty, NaN if an ordinate is not finite. XX000."""
    if place := ewkb.point_of(value):
        return vector_of(*place) * 2
    boxes = [
        box_of_lines([*map(vectors_of, leaf.parts or [leaf])], is_area=bool(leaf.parts))
        for leaf in decode(value).leaves()
        if not leaf.is_empty
    ]
    if not all(isfinite(box[0]) for box in boxes):
        return (nan,) * 6
    sides = enumerate(zip(*boxes, strict=True))
    return tuple(min(each) if at < 3 else max(each) for at, each in sides) or None


def indexed_box(value: bytes) -> SpaceBox | None:
    """As ``space_box``, but NaN for an antipodal edge, which only a computation reports."""
    try:
        return space_box(value)
    except InternalError:
        return (nan,) * 6
