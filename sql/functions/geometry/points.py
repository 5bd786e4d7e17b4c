"""Points, which also move, turn and scale other shapes as complex numbers do."""

from collections.abc import Callable, Iterable
from typing import Final, TypeVar

from sql.functions.implementation import implements, register
from sql.types.numbers.floats import float_add, float_divide, float_multiply, float_subtract
from sql.types.scalars.plane import (
    Point,
    distance,
    is_at_least,
    is_at_most,
    is_equal,
    is_greater,
    is_less,
    is_same_point,
    precedes,
    slope,
)

Nearest = tuple[float, Point]
"""A distance, and the point of a shape that has it."""
_Shape = TypeVar("_Shape")
_COMPARISONS: Final = {
    "eq": is_equal,
    "lt": is_less,
    "le": is_at_most,
    "gt": is_greater,
    "ge": is_at_least,
}


@implements("point_add(point,point)")
def plus(a: Point, b: Point) -> Point:
    """Move a point."""
    return float_add(a[0], b[0]), float_add(a[1], b[1])


@implements("point_sub(point,point)")
def minus(a: Point, b: Point) -> Point:
    """Move a point back."""
    return float_subtract(a[0], b[0]), float_subtract(a[1], b[1])


@implements("point_mul(point,point)")
def times(a: Point, b: Point) -> Point:
    """Multiply complex numbers."""
    return (
        float_subtract(float_multiply(a[0], b[0]), float_multiply(a[1], b[1])),
        dot(a, (b[1], b[0])),
    )


@implements("point_div(point,point)")
def divided(a: Point, b: Point) -> Point:
    """Divide complex numbers."""
    norm = dot(b, b)
    imaginary = float_divide(cross(b, a), norm)
    return float_divide(dot(a, b), norm), imaginary


TRANSFORMATIONS: Final = {"add": plus, "sub": minus, "mul": times, "div": divided}


def dot(a: Point, b: Point) -> float:
    """Return the scalar product."""
    return float_add(float_multiply(a[0], b[0]), float_multiply(a[1], b[1]))


def cross(a: Point, b: Point) -> float:
    """Return the signed area of the parallelogram."""
    return float_subtract(float_multiply(a[0], b[1]), float_multiply(a[1], b[0]))


def midpoint(a: Point, b: Point) -> Point:
    """Return the point half way between two."""
    x, y = plus(a, b)
    return float_divide(x, 2.0), float_divide(y, 2.0)


def nearest_of(candidates: Iterable[Nearest]) -> Nearest:
    """Return the first of those with the least distance; any number is less than NaN."""
    rest = iter(candidates)
    best = next(rest)
    for candidate in rest:
        if precedes(candidate[0], best[0]):
            best = candidate
    return best


def register_comparisons(signature: str, measure: Callable[[_Shape], float], names: str) -> None:
    """Register operators that compare shapes by a size; ``signature`` has {} for the name."""

    def comparing(test: Callable[[float, float], bool]) -> Callable[[_Shape, _Shape], bool]:
        return lambda a, b: test(measure(a), measure(b))

    for name in names.split():
        register(signature.format(name), comparing(_COMPARISONS[name]))


def register_commuted(signature: str, commuted: str, function: Callable[..., object]) -> None:
    """Register a function, and the one that takes its arguments the other way round."""
    register(signature, function)
    register(commuted, lambda a, b: function(b, a))


register("point(float8,float8)", lambda x, y: (x, y))
register("point_distance(point,point)", distance)
register("slope(point,point)", slope)
register("point_eq(point,point)", is_same_point)
register("point_ne(point,point)", lambda a, b: not is_same_point(a, b))
register("point_left(point,point)", lambda a, b: is_less(a[0], b[0]))
register("point_right(point,point)", lambda a, b: is_greater(a[0], b[0]))
register("point_below(point,point)", lambda a, b: is_less(a[1], b[1]))
register("point_above(point,point)", lambda a, b: is_greater(a[1], b[1]))
implements("point_vert(point,point)", "isvertical(point,point)")(lambda a, b: is_equal(a[0], b[0]))
implements("point_horiz(point,point)", "ishorizontal(point,point)")(
    lambda a, b: is_equal(a[1], b[1])
)
