"""Circles. ``=`` and ``<`` compare their areas."""

from collections.abc import Callable
from functools import partial, reduce
from math import cos, isnan, pi, sin, sqrt, tau
from typing import Final

from sql.errors import FeatureNotSupported, InvalidParameterValue, ProgramLimitExceeded
from sql.functions.context import ExecutionContext, check_buffer
from sql.functions.geometry.points import (
    divided,
    minus,
    plus,
    register_commuted,
    register_comparisons,
    times,
)
from sql.functions.geometry.polygons import point_distance
from sql.functions.geometry.segments import centre
from sql.functions.implementation import implements, register
from sql.types.numbers.floats import float_add, float_divide, float_multiply, float_subtract
from sql.types.scalars.geometry import VERTEX_BYTES, VERTICES_MAX
from sql.types.scalars.plane import (
    Box,
    Circle,
    Point,
    Polygon,
    distance,
    hypotenuse,
    is_at_least,
    is_at_most,
    is_equal,
    is_greater,
    is_less,
    is_same_point,
    is_unequal,
    is_zero,
    vertices,
)

_USUAL_VERTICES: Final = 12
_VERTICES_MIN: Final = 2
_VERTEX_MEMORY_BYTES: Final = 80
"""Two float objects, in a list and then in a tuple."""
_Step = Callable[[float, float], float]
_POSITIONS: Final = {
    "left": (0, float_add, is_less, float_subtract),
    "overleft": (0, float_add, is_at_most, float_add),
    "right": (0, float_subtract, is_greater, float_add),
    "overright": (0, float_subtract, is_at_least, float_subtract),
    "below": (1, float_add, is_less, float_subtract),
    "overbelow": (1, float_add, is_at_most, float_add),
    "above": (1, float_subtract, is_greater, float_add),
    "overabove": (1, float_subtract, is_at_least, float_subtract),
}
"""An axis, the way from the first centre to its side, a test, and the same for the second."""


@implements("area(circle)")
def _area(circle: Circle) -> float:
    return float_multiply(float_multiply(circle[2], circle[2]), pi)


@implements("circle_same(circle,circle)")
def _is_same(a: Circle, b: Circle) -> bool:
    is_as_large = is_equal(a[2], b[2]) or (isnan(a[2]) and isnan(b[2]))
    return is_as_large and is_same_point(a[:2], b[:2])


@implements("circle_overlap(circle,circle)")
def _overlaps(a: Circle, b: Circle) -> bool:
    return is_at_most(distance(a[:2], b[:2]), float_add(a[2], b[2]))


def _contains(outer: Circle, inner: Circle) -> bool:
    return is_at_most(distance(outer[:2], inner[:2]), float_subtract(outer[2], inner[2]))


def _gap(from_centre: float, radius: float) -> float:
    return max(float_subtract(from_centre, radius), 0.0)


@implements("circle_mul_pt(circle,point)")
def _times(circle: Circle, point: Point) -> Circle:
    return *times(circle[:2], point), float_multiply(circle[2], hypotenuse(*point))


@implements("circle_div_pt(circle,point)")
def _divided(circle: Circle, point: Point) -> Circle:
    return *divided(circle[:2], point), float_divide(circle[2], hypotenuse(*point))


@implements("box(circle)")
def _inscribed_box(circle: Circle) -> Box:
    half = float_divide(circle[2], sqrt(2.0))
    return plus(circle[:2], (half, half)) + minus(circle[:2], (half, half))


@implements("circle(box)")
def _around_box(box: Box) -> Circle:
    middle = centre(box)
    return *middle, distance(middle, box[:2])


@implements("circle(polygon)")
def _of_polygon(polygon: Polygon) -> Circle:
    """Take the mean of the vertices, and their mean distance from it."""
    points = vertices(polygon)
    x, y = (float_divide(total, len(points)) for total in reduce(plus, points, (0.0, 0.0)))
    total = reduce(float_add, (distance(point, (x, y)) for point in points))
    return x, y, float_divide(total, len(points))


@implements("polygon(circle)")
def _to_polygon(circle: Circle, count: int = _USUAL_VERTICES) -> Polygon:
    x, y, radius = circle
    if is_zero(radius):
        raise FeatureNotSupported("cannot convert circle with radius zero to polygon")
    if count < _VERTICES_MIN:
        raise InvalidParameterValue("must request at least 2 points")
    step = tau / count
    coordinates: list[float] = []
    for number in range(count):
        coordinates += (
            float_subtract(x, float_multiply(radius, cos(step * number))),
            float_add(y, float_multiply(radius, sin(step * number))),
        )
    return tuple(coordinates)


@implements("polygon(int4,circle)", context=True)
def _to_polygon_of(context: ExecutionContext, count: int, circle: Circle) -> Polygon:
    if count > VERTICES_MAX:
        raise ProgramLimitExceeded("too many points requested")
    check_buffer(count * VERTEX_BYTES)
    context.memory.check(count * _VERTEX_MEMORY_BYTES)
    return _to_polygon(circle, count)


def _is_placed(
    position: tuple[int, _Step, Callable[[float, float], bool], _Step], a: Circle, b: Circle
) -> bool:
    axis, side, test, other_side = position
    return test(side(a[axis], a[2]), other_side(b[axis], b[2]))


for _name, _position in _POSITIONS.items():
    register(f"circle_{_name}(circle,circle)", partial(_is_placed, _position))
register("circle(point,float8)", lambda point, radius: (*point, radius))
implements("circle_center(circle)", "center(circle)", "point(circle)")(lambda c: c[:2])
implements("poly_center(polygon)", "point(polygon)")(lambda polygon: _of_polygon(polygon)[:2])
register("radius(circle)", lambda c: c[2])
register("diameter(circle)", lambda c: float_multiply(c[2], 2.0))
register_comparisons("circle_{}(circle,circle)", _area, "eq lt le gt ge")
register("circle_ne(circle,circle)", lambda a, b: is_unequal(_area(a), _area(b)))
register("circle_add_pt(circle,point)", lambda c, point: (*plus(c[:2], point), c[2]))
register("circle_sub_pt(circle,point)", lambda c, point: (*minus(c[:2], point), c[2]))
register_commuted("circle_contain(circle,circle)", "circle_contained(circle,circle)", _contains)
register_commuted(
    "circle_contain_pt(circle,point)",
    "pt_contained_circle(point,circle)",
    lambda c, point: distance(c[:2], point) <= c[2],
)
register(
    "circle_distance(circle,circle)",
    lambda a, b: _gap(distance(a[:2], b[:2]), float_add(a[2], b[2])),
)
register_commuted(
    "dist_cpoint(circle,point)",
    "dist_pc(point,circle)",
    lambda c, point: _gap(distance(point, c[:2]), c[2]),
)
register_commuted(
    "dist_cpoly(circle,polygon)",
    "dist_polyc(polygon,circle)",
    lambda c, polygon: _gap(point_distance(polygon, c[:2]), c[2]),
)
