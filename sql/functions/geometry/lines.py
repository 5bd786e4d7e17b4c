"""Lines without ends."""

from math import inf, isnan, nan

from sql.errors import InvalidParameterValue
from sql.functions.geometry.points import Nearest, cross, dot, register_commuted
from sql.functions.implementation import implements, register
from sql.types.numbers.floats import float_add, float_divide, float_multiply, float_subtract
from sql.types.scalars.geometry import NOT_TWO_POINTS
from sql.types.scalars.plane import (
    Line,
    Point,
    are_identical,
    distance,
    has_nan,
    hypotenuse,
    is_equal,
    is_same_point,
    is_zero,
    line_through,
    slope,
)


@implements("line(point,point)")
def _through(a: Point, b: Point) -> Line:
    if is_same_point(a, b):
        raise InvalidParameterValue(NOT_TWO_POINTS)
    return line_through(a, slope(a, b))


def line_slope(line: Line) -> float:
    """Return the slope, infinity if the line is vertical."""
    a, b, _ = line
    return 0.0 if is_zero(a) else inf if is_zero(b) else float_divide(a, -b)


@implements("line_interpt(line,line)")
def crossing(one: Line, other: Line) -> Point | None:
    """Return where two lines meet; None if they are parallel, or the same."""
    if is_zero(one[1]):
        if is_zero(other[1]):
            return None
        one, other = other, one
    (a1, b1, c1), (a2, b2, c2) = one, other
    if is_equal(a2, float_multiply(a1, float_divide(b2, b1))):
        return None
    x = float_divide(cross((b1, c1), (b2, c2)), cross((a1, b1), (a2, b2)))
    y = float_divide(-float_add(float_multiply(a1, x), c1), b1)
    return x or 0.0, y or 0.0


def nearest_on_line(line: Line, point: Point) -> Nearest:
    """Return the foot of the perpendicular; the distance is NaN where there is none."""
    a, b, _ = line
    normal = inf if is_zero(a) else 0.0 if is_zero(b) else float_divide(b, a)
    foot = crossing(line_through(point, normal), line)
    return (nan, point) if foot is None else (distance(foot, point), foot)


def point_of(nearest: Nearest) -> Point | None:
    """Return the result of ``##``."""
    return None if isnan(nearest[0]) else nearest[1]


@implements("on_pl(point,line)")
def is_on_line(point: Point, line: Line) -> bool:
    """Tell whether a point fulfils the equation."""
    return is_zero(float_add(dot(line[:2], point), line[2]))


@implements("line_perp(line,line)", "isperp(line,line)")
def _are_perpendicular(one: Line, other: Line) -> bool:
    (a1, b1, _), (a2, b2, _) = one, other
    for coefficient, opposite in ((a1, b2), (a2, b1), (b1, a2), (b2, a1)):
        if is_zero(coefficient):
            return is_zero(opposite)
    return is_equal(float_divide(float_multiply(a1, a2), float_multiply(b1, b2)), -1.0)


@implements("line_eq(line,line)")
def _is_same(one: Line, other: Line) -> bool:
    if has_nan(one + other):
        return are_identical(one, other)
    pairs = list(zip(one, other, strict=True))
    ratio = next((float_divide(a, b) for a, b in pairs if not is_zero(b)), 1.0)
    return all(is_equal(a, float_multiply(ratio, b)) for a, b in pairs)


@implements("line_distance(line,line)")
def _distance(one: Line, other: Line) -> float:
    if crossing(one, other) is not None:
        return 0.0
    usable = (
        pair
        for pair in zip(one[:2], other[:2], strict=True)
        if not has_nan(pair) and not any(map(is_zero, pair))
    )
    ratio = float_divide(*next(usable, (1.0, 1.0)))
    gap = float_subtract(one[2], float_multiply(ratio, other[2]))
    return float_divide(abs(gap), hypotenuse(one[0], one[1]))


register("line_intersect(line,line)", lambda a, b: crossing(a, b) is not None)
implements("line_parallel(line,line)", "isparallel(line,line)")(lambda a, b: crossing(a, b) is None)
implements("line_vertical(line)", "isvertical(line)")(lambda line: is_zero(line[1]))
implements("line_horizontal(line)", "ishorizontal(line)")(lambda line: is_zero(line[0]))
register("close_pl(point,line)", lambda point, line: point_of(nearest_on_line(line, point)))
register_commuted(
    "dist_lp(line,point)", "dist_pl(point,line)", lambda a, b: nearest_on_line(a, b)[0]
)
