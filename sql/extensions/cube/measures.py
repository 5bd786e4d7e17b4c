"""How cubes lie to each other, and their coordinates. There is no tolerance, and no overflow."""

from collections.abc import Iterator
from math import sqrt
from operator import gt, lt, sub

from sql.errors import ArraySubscriptError
from sql.extensions.cube.value import Cube, corners, extent
from sql.types.scalars.plane import has_nan


def aligned(a: Cube, b: Cube) -> tuple[Cube, Cube]:
    """Return the extents of two cubes in the dimensions that either has; that with more first."""
    if len(a[0]) < len(b[0]):
        a, b = b, a
    return extent(a), extent(b, len(a[0]))


def contains(outer: Cube, inner: Cube) -> bool:
    """Tell whether a cube is in another; dimensions that only the outer has are not looked at."""
    count = len(outer[0])
    if any(inner[0][count:]) or any(inner[1][count:]):
        return False
    (lower, upper), (inner_lower, inner_upper) = extent(outer), extent(inner)
    return not any(map(gt, lower, inner_lower)) and not any(map(lt, upper, inner_upper))


def overlaps(a: Cube, b: Cube) -> bool:
    """Tell whether two cubes have a point in common."""
    (lower, upper), (other_lower, other_upper) = aligned(a, b)
    return not any(map(gt, lower, other_upper)) and not any(map(lt, upper, other_lower))


def gaps(a: Cube, b: Cube) -> Iterator[float]:
    """Yield how far two cubes are apart in each dimension; 0 where a coordinate is NaN."""
    if not a[1] and not b[1] and len(a[0]) == len(b[0]):
        differences = list(map(sub, a[0], b[0]))
        if not has_nan(differences):
            return map(abs, differences)
    if len(a[0]) < len(b[0]):
        a, b = b, a
    padding = (0.0,) * (len(a[0]) - len(b[0]))
    return map(_gap, *corners(a), *(corner + padding for corner in corners(b)))


def _gap(a1: float, a2: float, b1: float, b2: float) -> float:
    if a1 <= b1 and a1 <= b2 and a2 <= b1 and a2 <= b2:
        return abs(min(b1, b2) - max(a1, a2))
    if a1 > b1 and a1 > b2 and a2 > b1 and a2 > b2:
        return min(a1, a2) - max(b1, b2)
    return 0.0


def euclidean(apart: Iterator[float]) -> float:
    """Return the straight distance. ``sum`` would round otherwise than PostgreSQL."""
    total = 0.0
    for gap in apart:
        total += gap * gap
    return sqrt(total)


def taxicab(apart: Iterator[float]) -> float:
    """Return the distance along the axes."""
    total = 0.0
    for gap in apart:
        total += gap
    return total


def chebyshev(apart: Iterator[float]) -> float:
    """Return the greatest distance along an axis."""
    return max((0.0, *apart))


def ordered_coordinate(cube: Cube, number: int) -> float:
    """Return the lower bound of dimension k for 2k - 1, the upper for 2k; negated for -number."""
    if not number:
        raise ArraySubscriptError("zero cube index is not defined")
    dimension, side = divmod(abs(number) - 1, 2)
    found = extent(cube)[side][dimension] if dimension < len(cube[0]) else 0.0
    return found if number > 0 else -found
