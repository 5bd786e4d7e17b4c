"""Polygons. They may cross themselves: a point is inside if the edges wind around it.

Their positions (``<<``, ``&>`` and so on) are those of their bounding boxes, without tolerance.
"""

import operator
from collections.abc import Callable, Sequence
from functools import partial
from itertools import pairwise
from math import isfinite
from typing import Final

from sql.functions.geometry.borders import any_cross, distance_to_point, least_distance
from sql.functions.geometry.boxes import bounding_box, contains, overlaps
from sql.functions.geometry.points import cross, midpoint, minus, register_commuted
from sql.functions.geometry.segments import (
    is_on_segment,
    segment_crossing,
)
from sql.functions.implementation import implements, register
from sql.types.scalars.plane import (
    EPSILON,
    Box,
    Point,
    Polygon,
    Segment,
    is_same_point,
    is_zero,
    vertices,
)

_POSITIONS: Final = {
    "left": (0, operator.lt, 2),
    "overleft": (0, operator.le, 0),
    "right": (2, operator.gt, 0),
    "overright": (2, operator.ge, 2),
    "below": (1, operator.lt, 3),
    "overbelow": (1, operator.le, 1),
    "above": (3, operator.gt, 1),
    "overabove": (3, operator.ge, 3),
}
"""A side of the first box, a test, and a side of the second."""


def edges(coordinates: Polygon, *, is_closed: bool = True) -> list[Segment]:
    """Return the edges; the one that closes the ring is first."""
    points = vertices(coordinates[-2:] + coordinates if is_closed else coordinates)
    return [a + b for a, b in pairwise(points)]


@implements("poly_contain_pt(polygon,point)")
def encloses(polygon: Polygon, point: Point) -> bool:
    """Tell whether a point is inside, or on an edge."""
    x, y = point
    around = [(a - x, b - y) for a, b in zip(polygon[::2], polygon[1::2], strict=True)]
    if not isfinite(sum(map(sum, around))):
        around = [minus(vertex, point) for vertex in vertices(polygon)]
    winding = 0
    for start, end in pairwise([*around, around[0]]):
        if (start[1] > EPSILON and end[1] > EPSILON) or (start[1] < -EPSILON and end[1] < -EPSILON):
            continue
        halves = _half_crossings(start, end)
        if halves is None:
            return True
        winding += halves
    return winding != 0


def _half_crossings(start: Point, end: Point) -> int | None:
    """Count how an edge passes the positive x axis: 2 upwards, 1 if it begins or ends on it.

    None if it touches the origin. The edge is not wholly above or below the axis.
    """
    (x1, y1), (x2, y2) = start, end
    if is_zero(y2):
        return _half_crossings_to_axis(start, x2)
    direction = 1 if y2 > EPSILON else -1
    if is_zero(y1):
        return 0 if x1 < -EPSILON else direction
    if (direction < 0 and y1 < -EPSILON) or (x2 < -EPSILON and x1 <= EPSILON):
        return 0
    if x2 >= -EPSILON and x1 > EPSILON:
        return 2 * direction
    side = cross(minus(end, start), end)
    if is_zero(side):
        return None
    return 0 if side * direction > 0 else 2 * direction


def _half_crossings_to_axis(start: Point, x: float) -> int | None:
    if is_zero(x):
        return None
    if is_zero(start[1]):
        is_beside = start[0] > EPSILON if x > EPSILON else start[0] < -EPSILON
        return 0 if is_beside else None
    if x > EPSILON:
        return 1 if start[1] < -EPSILON else -1
    return 0


@implements("poly_overlap(polygon,polygon)")
def _overlaps(a: Polygon, b: Polygon) -> bool:
    return overlaps(bounding_box(a), bounding_box(b)) and (
        any_cross(edges(a), edges(b)) or encloses(b, (a[0], a[1])) or encloses(a, (b[0], b[1]))
    )


def _contains(outer: Polygon, inner: Polygon) -> bool:
    """Cut the inner edges where they meet the outer ones: each piece is then all in or all out."""
    if not contains(bounding_box(outer), bounding_box(inner)):
        return False
    border = edges(outer)
    waiting = [(edge, 0) for edge in reversed(edges(inner))]
    seen = set()
    while waiting:
        piece, first = waiting.pop()
        if (piece, first) in seen:
            continue
        seen.add((piece, first))
        parts, is_settled = _cut(piece, border, first)
        if not is_settled and not encloses(outer, midpoint(piece[:2], piece[2:])):
            return False
        waiting += reversed(parts)
    return True


def _cut(
    piece: Segment, border: Sequence[Segment], first: int
) -> tuple[list[tuple[Segment, int]], bool]:
    """Return the parts that the border from ``first`` on makes, each with the edge to go on from.

    And whether they say all: the piece lies on an edge, or one crosses it.
    """
    parts: list[tuple[Segment, int]] = []
    is_crossed = False
    a, b = piece[:2], piece[2:]
    for following, edge in enumerate(border[first:], first + 1):
        has_a, has_b = is_on_segment(a, edge), is_on_segment(b, edge)
        if has_a and has_b:
            return parts, True
        if has_a or has_b:
            rest = _beyond(edge, a, b) if has_a else _beyond(edge, b, a)
            parts += [(rest, following)] if rest else []
        elif point := segment_crossing(piece, edge):
            is_crossed = True
            parts += [(a + point, following), (b + point, following)]
    return parts, is_crossed


def _beyond(edge: Segment, touching: Point, free: Point) -> Segment | None:
    """Return what is left of a piece that runs along an edge and past its end."""
    ends = [edge[:2], edge[2:]]
    if is_same_point(touching, ends[0]):
        del ends[0]
    elif is_same_point(touching, ends[1]):
        del ends[1]
    return next((free + end for end in ends if is_on_segment(end, touching + free)), None)


@implements("poly_same(polygon,polygon)")
def _is_same(a: Polygon, b: Polygon) -> bool:
    """Compare rings that may begin anywhere, and run either way."""
    if len(a) != len(b):
        return False
    ours, theirs = vertices(a), vertices(b)
    return any(
        all(is_same_point(ring[start - at], point) for at, point in enumerate(ours))
        for ring in (theirs, theirs[::-1])
        for start in range(len(ring))
    )


def point_distance(polygon: Polygon, point: Point) -> float:
    """Return the distance from a point, 0 if that is inside."""
    if encloses(polygon, point):
        return 0.0
    closing, *rest = edges(polygon)
    # The direction of an edge shows in the last digits.
    return distance_to_point([closing[2:] + closing[:2], *rest], point)


@implements("poly_distance(polygon,polygon)")
def _distance(a: Polygon, b: Polygon) -> float:
    return 0.0 if _overlaps(a, b) else least_distance(edges(a), edges(b))


@implements("polygon(box)")
def _of_box(box: Box) -> Polygon:
    right, top, left, bottom = box
    return left, bottom, left, top, right, top, right, bottom


def _is_placed(
    side: int, test: Callable[[float, float], bool], other_side: int, a: Polygon, b: Polygon
) -> bool:
    return test(bounding_box(a)[side], bounding_box(b)[other_side])


for _name, _position in _POSITIONS.items():
    register(f"poly_{_name}(polygon,polygon)", partial(_is_placed, *_position))
implements("poly_npoints(polygon)", "npoints(polygon)")(lambda polygon: len(polygon) // 2)
register("pt_contained_poly(point,polygon)", lambda point, polygon: encloses(polygon, point))
register("spg_poly_quad_compress(polygon)", bounding_box)
register_commuted("poly_contain(polygon,polygon)", "poly_contained(polygon,polygon)", _contains)
register_commuted("dist_polyp(polygon,point)", "dist_ppoly(point,polygon)", point_distance)
