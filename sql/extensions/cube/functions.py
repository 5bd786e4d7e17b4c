"""The type cube as SQL sees it, with its functions and operators.

Source: PostgreSQL docs, "cube".
"""

from math import prod
from typing import Final

from sql.catalog.operator_classes import OperatorClass
from sql.catalog.packaging.modules import Module
from sql.errors import ArraySubscriptError, ProgramLimitExceeded
from sql.extensions.cube.index import GIST_CLASS
from sql.extensions.cube.measures import (
    aligned,
    chebyshev,
    contains,
    euclidean,
    gaps,
    ordered_coordinate,
    overlaps,
    taxicab,
)
from sql.extensions.cube.value import (
    DIMENSIONS_MAX,
    TOO_MANY_DIMENSIONS,
    Cube,
    corners,
    cube_in,
    cube_recv,
    cube_send,
    cube_writer,
    make_cube,
    order_key,
)
from sql.types.array import ArrayValue
from sql.types.base import Datum
from sql.types.methods import Order, Storage, TypeMethods
from sql.types.scalar_text import float8_out

MODULE: Final = Module("cube")
MODULE.types["cube"] = TypeMethods(
    cube_in,
    cube_writer(float8_out),
    cube_recv,
    cube_send,
    Order(order_key, order_key),
    storage=Storage(tuple, lambda stored: (tuple(stored[0]), tuple(stored[1]))),
    write_floats=cube_writer,
)
MODULE.comparisons("cube")
MODULE.operator_classes += OperatorClass("cube_ops", "btree", "cube", is_default=True), GIST_CLASS
_TOO_LONG: Final = "array is too long"
_CANNOT_EXTEND: Final = "can't extend cube"


def _check_dimensions(count: int, message: str) -> None:
    if count > DIMENSIONS_MAX:
        raise ProgramLimitExceeded(message, detail=TOO_MANY_DIMENSIONS)


def _elements(array: ArrayValue) -> tuple[Datum, ...]:
    if None in array.elements:
        raise ArraySubscriptError("cannot work with arrays containing NULLs")
    return tuple(array.elements)


@MODULE.function("cube(float8) RETURNS cube", "cube(float8, float8) RETURNS cube")
def _of_numbers(first: float, *second: float) -> Cube:
    return make_cube((first,), second)


@MODULE.function("cube(float8[]) RETURNS cube")
def _of_array(array: ArrayValue) -> Cube:
    corner = _elements(array)
    _check_dimensions(len(corner), _TOO_LONG)
    return corner, ()


@MODULE.function("cube(float8[], float8[]) RETURNS cube")
def _of_arrays(one: ArrayValue, other: ArrayValue) -> Cube:
    first, second = _elements(one), _elements(other)
    _check_dimensions(len(first), _CANNOT_EXTEND)
    if len(first) != len(second):
        raise ArraySubscriptError("UR and LL arrays must be of same length")
    return make_cube(first, second)


@MODULE.function("cube(cube, float8) RETURNS cube", "cube(cube, float8, float8) RETURNS cube")
def _extended(cube: Cube, one: float, other: float | None = None) -> Cube:
    first, second = corners(cube)
    _check_dimensions(len(first) + 1, _CANNOT_EXTEND)
    if not cube[1] and (other is None or other == one):
        return (*first, one), ()
    return (*first, one), (*second, one if other is None else other)


@MODULE.function("cube_subset(cube, int4[]) RETURNS cube")
def _subset(cube: Cube, array: ArrayValue) -> Cube:
    wanted = _elements(array)
    _check_dimensions(len(wanted), _TOO_LONG)
    if not all(0 < number <= len(cube[0]) for number in wanted):
        raise ArraySubscriptError("Index out of bounds")
    first, second = ([corner[number - 1] for number in wanted if corner] for corner in cube)
    return make_cube(first, second)


@MODULE.function("cube_union(cube, cube) RETURNS cube")
def _union(a: Cube, b: Cube) -> Cube:
    (lower, upper), (other_lower, other_upper) = aligned(a, b)
    return make_cube(list(map(min, other_lower, lower)), list(map(max, other_upper, upper)))


@MODULE.function("cube_inter(cube, cube) RETURNS cube")
def _intersection(a: Cube, b: Cube) -> Cube:
    (lower, upper), (other_lower, other_upper) = aligned(a, b)
    return make_cube(list(map(max, other_lower, lower)), list(map(min, other_upper, upper)))


@MODULE.function("cube_enlarge(cube, float8, int4) RETURNS cube")
def _enlarged(cube: Cube, radius: float, dimensions: int) -> Cube:
    """Move all sides outwards; those that would pass each other meet in the middle."""
    lower, upper = [], []
    for one, other in zip(*corners(cube), strict=True):
        low, high = (other, one) if one >= other else (one, other)
        low, high = low - radius, high + radius
        if low > high:
            low = high = (low + high) / 2
        lower.append(low)
        upper.append(high)
    added = min(dimensions, DIMENSIONS_MAX) - len(lower) if radius > 0 else 0
    return make_cube(lower + [-radius] * added, upper + [radius] * added)


@MODULE.function("cube_size(cube) RETURNS float8")
def _size(cube: Cube) -> float:
    return prod(abs(b - a) for a, b in zip(*cube, strict=True)) if cube[1] else 0.0


@MODULE.function("cube_coord(cube, int4) RETURNS float8")
def _coordinate(cube: Cube, number: int) -> float:
    first, second = corners(cube)
    if not 0 < number <= 2 * len(first):
        raise ArraySubscriptError(f"cube index {number} is out of bounds")
    return (first + second)[number - 1]


@MODULE.function("cube_ll_coord(cube, int4) RETURNS float8")
def _lower_bound(cube: Cube, dimension: int) -> float:
    return ordered_coordinate(cube, 2 * dimension - 1) if dimension > 0 else 0.0


@MODULE.function("cube_ur_coord(cube, int4) RETURNS float8")
def _upper_bound(cube: Cube, dimension: int) -> float:
    return ordered_coordinate(cube, 2 * dimension) if dimension > 0 else 0.0


MODULE.function("cube_coord_llur(cube, int4) RETURNS float8")(ordered_coordinate)
MODULE.function("cube_dim(cube) RETURNS int4")(lambda cube: len(cube[0]))
MODULE.function("cube_is_point(cube) RETURNS bool")(lambda cube: not cube[1])
MODULE.function("cube_overlap(cube, cube) RETURNS bool")(overlaps)
MODULE.function("cube_contains(cube, cube) RETURNS bool")(contains)
MODULE.function("cube_contained(cube, cube) RETURNS bool")(lambda a, b: contains(b, a))
MODULE.function("cube_distance(cube, cube) RETURNS float8")(lambda a, b: euclidean(gaps(a, b)))
MODULE.function("distance_taxicab(cube, cube) RETURNS float8")(lambda a, b: taxicab(gaps(a, b)))
MODULE.function("distance_chebyshev(cube, cube) RETURNS float8")(lambda a, b: chebyshev(gaps(a, b)))

_CONTAINMENT: Final = "RESTRICT = contsel, JOIN = contjoinsel"
MODULE.operator(
    "cube", "&&", "cube", "cube_overlap", "COMMUTATOR = &&, RESTRICT = areasel, JOIN = areajoinsel"
)
MODULE.operator("cube", "@>", "cube", "cube_contains", f"COMMUTATOR = <@, {_CONTAINMENT}")
MODULE.operator("cube", "<@", "cube", "cube_contained", f"COMMUTATOR = @>, {_CONTAINMENT}")
MODULE.operator("cube", "->", "int4", "cube_coord")
MODULE.operator("cube", "~>", "int4", "cube_coord_llur")
MODULE.operator("cube", "<->", "cube", "cube_distance", "COMMUTATOR = <->")
MODULE.operator("cube", "<#>", "cube", "distance_taxicab", "COMMUTATOR = <#>")
MODULE.operator("cube", "<=>", "cube", "distance_chebyshev", "COMMUTATOR = <=>")
