"""Many edges at once. Those whose bounding boxes are too far away to matter are passed over."""

from collections.abc import Sequence
from math import hypot, inf, nan
from typing import Final

from sql.functions.geometry.segments import nearest_to_point, nearest_to_segment, segment_crossing
from sql.types.scalars.plane import EPSILON, Box, Point, Segment, lesser

_ROUNDING: Final = 1e-9
_SIZE_MAX: Final = 1e100
"""Beyond it steps may overflow, which is an error that passing over an edge would hide."""


def margin_at(size: float) -> float:
    """Return more than what tolerance and rounding amount to among coordinates of this size."""
    return 4 * EPSILON + size * _ROUNDING


def _reach(edge: Segment) -> Box:
    """Return a box around all points that may be found to be on an edge."""
    x1, y1, x2, y2 = edge
    size = abs(x1) + abs(y1) + abs(x2) + abs(y2)
    if not size < _SIZE_MAX:
        return inf, inf, -inf, -inf
    margin = margin_at(size)
    if x1 < x2:
        x1, x2 = x2, x1
    if y1 < y2:
        y1, y2 = y2, y1
    return x1 + margin, y1 + margin, x2 - margin, y2 - margin


def _apart(a: Box, b: Box) -> float:
    return hypot(max(a[2] - b[0], b[2] - a[0], 0.0), max(a[3] - b[1], b[3] - a[1], 0.0))


def any_cross(some: Sequence[Segment], others: Sequence[Segment]) -> bool:
    """Tell whether an edge of some crosses one of the others."""
    boxed = [(*_reach(other), other) for other in others]
    for one in some:
        right, top, left, bottom = _reach(one)
        for east, north, west, south, other in boxed:
            is_near = west <= right and left <= east and south <= top and bottom <= north
            if is_near and segment_crossing(one, other):
                return True
    return False


def least_distance(some: Sequence[Segment], others: Sequence[Segment]) -> float:
    """Return how near two lists of edges come; NaN only if all pairs give that."""
    boxed = [(_reach(other), other) for other in others]
    least = nan
    for one in some:
        reach = _reach(one)
        for bound, other in sorted((_apart(reach, box), other) for box, other in boxed):
            if bound > least:
                break
            least = lesser(nearest_to_segment(one, other)[0], least)
    return least


def distance_to_point(border: Sequence[Segment], point: Point) -> float:
    """Return how near edges come to a point; NaN only if all give that."""
    reach, least = _reach(point + point), nan
    for bound, edge in sorted([(_apart(reach, _reach(edge)), edge) for edge in border]):
        if bound > least:
            break
        least = lesser(nearest_to_point(edge, point)[0], least)
    return least
