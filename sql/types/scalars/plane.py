"""Arithmetic of the plane, as all geometric types use it.

Most comparisons allow for ``EPSILON`` and are false with NaN. Where coordinates are put in order,
NaN is the greatest, as among float8. Steps that overflow or vanish raise 22003, so the order of the
steps in a formula is part of what users see, as are the last digits that follow from it.

Source: PostgreSQL docs, "Geometric Functions and Operators".
"""

from collections.abc import Sequence
from math import inf, isinf, isnan, sqrt
from typing import Final

from sql.types.numbers.floats import float_divide, float_multiply, float_overflow, float_subtract

Point = tuple[float, float]
Line = tuple[float, float, float]
"""A, B and C of Ax + By + C = 0."""
Circle = tuple[float, float, float]
"""The centre, and the radius."""
Segment = tuple[float, float, float, float]
Box = tuple[float, float, float, float]
"""The upper right corner, then the lower left one."""
Polygon = tuple[float, ...]
"""x and y of each vertex."""
Path = tuple[float, ...]
"""Whether it is closed, then x and y of each vertex."""

EPSILON: Final = 1e-6


def is_zero(a: float) -> bool:
    """Tell whether a number is zero, within the tolerance."""
    return -EPSILON <= a <= EPSILON


def is_equal(a: float, b: float) -> bool:
    """Tell whether ``a = b``, within the tolerance."""
    return a == b or -EPSILON <= a - b <= EPSILON


def is_unequal(a: float, b: float) -> bool:
    """Tell whether two numbers differ by more than the tolerance."""
    return abs(a - b) > EPSILON


def is_less(a: float, b: float) -> bool:
    """Tell whether ``a < b`` by more than the tolerance."""
    return a + EPSILON < b


def is_at_most(a: float, b: float) -> bool:
    """Tell whether ``a <= b``, within the tolerance."""
    return a <= b + EPSILON


def is_greater(a: float, b: float) -> bool:
    """Tell whether ``a > b`` by more than the tolerance."""
    return a > b + EPSILON


def is_at_least(a: float, b: float) -> bool:
    """Tell whether ``a >= b``, within the tolerance."""
    return a + EPSILON >= b


def precedes(a: float, b: float) -> bool:
    """Tell whether ``a < b`` among float8."""
    return a < b or (isnan(b) and not isnan(a))


def lesser(a: float, b: float) -> float:
    """Return the first in the order of float8."""
    return a if precedes(a, b) else b


def greater(a: float, b: float) -> float:
    """Return the last in the order of float8."""
    return a if precedes(b, a) else b


def has_nan(numbers: Sequence[float]) -> bool:
    """Tell whether one of the numbers is NaN."""
    return any(map(isnan, numbers))


def are_identical(some: Sequence[float], others: Sequence[float]) -> bool:
    """Compare without tolerance, with NaN equal to itself."""
    return all(a == b or (isnan(a) and isnan(b)) for a, b in zip(some, others, strict=True))


def is_same_point(a: Point, b: Point) -> bool:
    """Compare within the tolerance; points with a NaN have to be identical."""
    if is_equal(a[0], b[0]) and is_equal(a[1], b[1]):
        return True
    return has_nan(a) and are_identical(a, b)


def hypotenuse(x: float, y: float) -> float:
    """Return the length of a vector. ``math.hypot`` is more exact: its last digit would differ."""
    long, short = abs(x), abs(y)
    if long < short:
        long, short = short, long
    if isinf(long) or isinf(short):
        return inf
    if not long or not short:
        return long + short
    ratio = short / long
    length = long * sqrt(1.0 + ratio * ratio)
    if length == inf:
        float_overflow()
    return length


def distance(a: Point, b: Point) -> float:
    """Return the distance of two points."""
    x, y = a[0] - b[0], a[1] - b[1]
    if isinf(x) or isinf(y):
        x, y = float_subtract(a[0], b[0]), float_subtract(a[1], b[1])
    return hypotenuse(x, y)


def slope(a: Point, b: Point) -> float:
    """Return the slope of the line through two points, infinity if it is vertical."""
    if is_equal(a[0], b[0]):
        return inf
    if is_equal(a[1], b[1]):
        return 0.0
    return float_divide(float_subtract(a[1], b[1]), float_subtract(a[0], b[0]))


def line_through(point: Point, incline: float) -> Line:
    """Return the line through a point that has this slope."""
    x, y = point
    if isinf(incline):
        return -1.0, 0.0, x
    if not incline:
        return 0.0, -1.0, y
    return incline, -1.0, float_subtract(y, float_multiply(incline, x)) or 0.0


def box_between(a: Point, b: Point) -> Box:
    """Return the box that has these opposite corners."""
    right, left = (a[0], b[0]) if precedes(b[0], a[0]) else (b[0], a[0])
    top, bottom = (a[1], b[1]) if precedes(b[1], a[1]) else (b[1], a[1])
    return right, top, left, bottom


def vertices(coordinates: Sequence[float]) -> list[Point]:
    """Pair x and y."""
    return list(zip(coordinates[::2], coordinates[1::2], strict=True))
