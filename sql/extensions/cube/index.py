"""The GiST class of cubes.

The coordinates of a token (``sql.indexes.z_order``) are those of the lower corner in the first
``_DIMENSIONS_MAX`` dimensions, then, unless the cube is a point, those of the upper one. Its family
is twice the number of these dimensions, and one more if there are two corners.
"""

from __future__ import annotations

from functools import partial
from math import inf, isfinite
from typing import TYPE_CHECKING, Final

from sql.catalog.operator_classes import OperatorClass
from sql.catalog.tokens import EVERYTHING
from sql.extensions.cube.measures import chebyshev, euclidean, taxicab
from sql.extensions.cube.value import extent
from sql.indexes.z_order import ANY, IRREGULAR, nearest, token_of, unordered, within
from sql.types.scalars.plane import has_nan

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from sql.catalog.operator_classes import ClassKey
    from sql.catalog.tokens import Region, TokenQuery
    from sql.extensions.cube.value import Cube
    from sql.indexes.z_order import Ranges

_DIMENSIONS_MAX: Final = 8
_LIMITS: Final[dict[str, Callable[[float, float], Ranges]]] = {
    "&&": lambda low, high: ((-inf, high), (low, inf)),
    "=": lambda low, high: ((low, low), (high, high)),
    "@>": lambda low, high: ((-inf, low), (high, inf)),
    "<@": lambda low, high: ((low, high), (low, high)),
}
"""From the operand's bounds in a dimension, the ranges of a row's lower and upper bound."""


def _tokens(cube: Cube, _key: ClassKey) -> tuple[bytes]:
    if not cube[0] or has_nan(cube[0] + cube[1]):
        return (IRREGULAR,)
    lower, upper = (corner[:_DIMENSIONS_MAX] for corner in extent(cube))
    return (
        token_of(2 * len(lower) + 1, lower + upper) if cube[1] else token_of(2 * len(lower), lower),
    )


def _search(name: str, operand: Cube, _key: ClassKey) -> TokenQuery:
    if has_nan(operand[0] + operand[1]):
        return EVERYTHING
    limits = list(map(_LIMITS[name], *extent(operand, _DIMENSIONS_MAX)))
    if name == "@>":
        limits[len(operand[0]) :] = [(ANY, ANY)] * _DIMENSIONS_MAX

    def ranges_of(family: int) -> Ranges | None:
        dimensions, is_box = divmod(family, 2)
        if not dimensions:
            return None
        if is_box:
            return [each[side] for side in (0, 1) for each in limits[:dimensions]]
        return [(max(a[0], b[0]), min(a[1], b[1])) for a, b in limits[:dimensions]]

    return within(ranges_of)


def _nearest(
    metric: Callable[[Iterator[float]], float], operand: Cube, _key: ClassKey
) -> list[Region]:
    if not all(map(isfinite, operand[0] + operand[1])):
        return unordered()
    lower, upper = extent(operand, _DIMENSIONS_MAX)

    def bound(family: int, ranges: Ranges) -> float:
        sides = zip(ranges[: family // 2], ranges[-(family // 2) :], lower, upper, strict=False)
        return metric(max(own[0] - high, low - other[1], 0.0) for own, other, low, high in sides)

    return nearest(bound)


def _by_coordinate(number: int, _key: ClassKey) -> list[Region]:
    dimension, side = divmod(abs(number) - 1, 2)
    if not 0 <= dimension < _DIMENSIONS_MAX:
        return unordered()

    def bound(family: int, ranges: Ranges) -> float:
        dimensions, is_box = divmod(family, 2)
        if dimension >= dimensions:
            return 0.0
        least, most = ranges[dimension + side * is_box * dimensions]
        return least if number > 0 else -most

    return nearest(bound)


GIST_CLASS: Final = OperatorClass(
    "gist_cube_ops",
    "gist",
    "cube",
    _tokens,
    {f"{name} cube": partial(_search, name) for name in _LIMITS},
    {
        "~> int4": _by_coordinate,
        "<#> cube": partial(_nearest, taxicab),
        "<-> cube": partial(_nearest, euclidean),
        "<=> cube": partial(_nearest, chebyshev),
    },
    is_default=True,
)
