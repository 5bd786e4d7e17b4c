"""Boxes. ``=`` and ``<`` compare their areas, and the distance of two is that of their centres."""

from collections.abc import Callable
from functools import partial, reduce
from typing import Final

from sql.functions.geometry.borders import distance_to_point, margin_at
from sql.functions.geometry.lines import point_of
from sql.functions.geometry.points import (
    Nearest,
    divided,
    minus,
    nearest_of,
    plus,
    register_commuted,
    register_comparisons,
    times,
)
from sql.functions.geometry.segments import (
    centre,
    crossing_with_line,
    nearest_to_point,
    nearest_to_segment,
    segment_crossing,
)
from sql.functions.implementation import implements, register
from sql.types.numbers.floats import float_multiply, float_subtract
from sql.types.scalars.plane import (
    EPSILON,
    Box,
    Line,
    Point,
    Polygon,
    Segment,
    box_between,
    distance,
    greater,
    has_nan,
    is_at_least,
    is_at_most,
    is_greater,
    is_less,
    lesser,
)

_EXACT_SIZE_MAX: Final = 1e8
"""Up to here sums of distances are exact within the tolerance."""


@implements("box(polygon)")
def bounding_box(coordinates: Polygon) -> Box:
    """Return the smallest box around points."""
    xs, ys = coordinates[::2], coordinates[1::2]
    if has_nan(coordinates):
        return reduce(greater, xs), reduce(greater, ys), reduce(lesser, xs), reduce(lesser, ys)
    return max(xs), max(ys), min(xs), min(ys)


@implements("box_overlap(box,box)")
def overlaps(a: Box, b: Box) -> bool:
    """Tell whether two boxes touch, within the tolerance."""
    return (
        a[2] <= b[0] + EPSILON
        and b[2] <= a[0] + EPSILON
        and a[3] <= b[1] + EPSILON
        and b[3] <= a[1] + EPSILON
    )


def contains(outer: Box, inner: Box) -> bool:
    """Tell whether a box is in another, within the tolerance."""
    return (
        inner[0] <= outer[0] + EPSILON
        and outer[2] <= inner[2] + EPSILON
        and inner[1] <= outer[1] + EPSILON
        and outer[3] <= inner[3] + EPSILON
    )


@implements("on_pb(point,box)")
def _is_in_box(point: Point, box: Box) -> bool:
    return box[2] <= point[0] <= box[0] and box[3] <= point[1] <= box[1]


@implements("area(box)")
def _area(box: Box) -> float:
    return float_multiply(*minus(box[:2], box[2:]))


@implements("box_intersect(box,box)")
def _intersection(a: Box, b: Box) -> Box | None:
    if not overlaps(a, b):
        return None
    return lesser(a[0], b[0]), lesser(a[1], b[1]), greater(a[2], b[2]), greater(a[3], b[3])


@implements("bound_box(box,box)")
def _union(a: Box, b: Box) -> Box:
    return greater(a[0], b[0]), greater(a[1], b[1]), lesser(a[2], b[2]), lesser(a[3], b[3])


def _edges(box: Box) -> tuple[Segment, ...]:
    right, top, left, bottom = box
    return (
        (left, bottom, left, top),
        (right, top, left, top),
        (left, bottom, right, bottom),
        (right, top, right, bottom),
    )


@implements("close_pb(point,box)")
def _closest_to_point(point: Point, box: Box) -> Point | None:
    if _is_in_box(point, box):
        return point
    return point_of(nearest_of(nearest_to_point(edge, point) for edge in _edges(box)))


def _point_distance(box: Box, point: Point) -> float:
    if _is_in_box(point, box):
        return 0.0
    (right, top, left, bottom), (x, y) = box, point
    # Where no two coordinates are close, neither tolerance nor rounding has a say.
    gaps = abs(x - right), abs(x - left), right - left, abs(y - top), abs(y - bottom), top - bottom
    size = sum(map(abs, box + point))
    if size < _EXACT_SIZE_MAX and min(gaps) > margin_at(size):
        return distance((min(max(x, left), right), min(max(y, bottom), top)), point)
    return distance_to_point(_edges(box), point)


@implements("inter_sb(lseg,box)")
def _meets_segment(segment: Segment, box: Box) -> bool:
    ends = segment[:2], segment[2:]
    return overlaps(box_between(*ends), box) and (
        any(_is_in_box(end, box) for end in ends)
        or any(segment_crossing(edge, segment) for edge in _edges(box))
    )


def _nearest_edge(box: Box, segment: Segment) -> Nearest:
    return nearest_of(nearest_to_segment(edge, segment) for edge in _edges(box))


@implements("close_sb(lseg,box)")
def _closest_to_segment(segment: Segment, box: Box) -> Point | None:
    if _meets_segment(segment, box):
        return nearest_to_point(segment, centre(box))[1]
    return point_of(_nearest_edge(box, segment))


def _segment_distance(box: Box, segment: Segment) -> float:
    return 0.0 if _meets_segment(segment, box) else _nearest_edge(box, segment)[0]


@implements("inter_lb(line,box)")
def _meets_line(line: Line, box: Box) -> bool:
    return any(crossing_with_line(edge, line) for edge in _edges(box))


def _turned(transform: Callable[[Point, Point], Point], box: Box, point: Point) -> Box:
    return box_between(transform(box[:2], point), transform(box[2:], point))


register("box(point)", lambda point: point + point)
register("box(point,point)", box_between)
implements("diagonal(box)", "lseg(box)")(lambda box: box)
register("width(box)", lambda box: float_subtract(box[0], box[2]))
register("height(box)", lambda box: float_subtract(box[1], box[3]))
register_comparisons("box_{}(box,box)", _area, "eq lt le gt ge")
register_commuted("box_contain(box,box)", "box_contained(box,box)", contains)
register("box_contain_pt(box,point)", lambda box, point: _is_in_box(point, box))
register("on_sb(lseg,box)", lambda s, box: _is_in_box(s[:2], box) and _is_in_box(s[2:], box))
register("box_left(box,box)", lambda a, b: is_less(a[0], b[2]))
register("box_overleft(box,box)", lambda a, b: is_at_most(a[0], b[0]))
register("box_right(box,box)", lambda a, b: is_greater(a[2], b[0]))
register("box_overright(box,box)", lambda a, b: is_at_least(a[2], b[2]))
register("box_below(box,box)", lambda a, b: is_less(a[1], b[3]))
register("box_overbelow(box,box)", lambda a, b: is_at_most(a[1], b[1]))
register("box_above(box,box)", lambda a, b: is_greater(a[3], b[1]))
register("box_overabove(box,box)", lambda a, b: is_at_least(a[3], b[3]))
register("box_below_eq(box,box)", lambda a, b: is_at_most(a[1], b[3]))
register("box_above_eq(box,box)", lambda a, b: is_at_least(a[3], b[1]))
register("box_add(box,point)", lambda box, point: plus(box[:2], point) + plus(box[2:], point))
register("box_sub(box,point)", lambda box, point: minus(box[:2], point) + minus(box[2:], point))
register("box_mul(box,point)", partial(_turned, times))
register("box_div(box,point)", partial(_turned, divided))
register("box_distance(box,box)", lambda a, b: distance(centre(a), centre(b)))
register_commuted("dist_bp(box,point)", "dist_pb(point,box)", _point_distance)
register_commuted("dist_bs(box,lseg)", "dist_sb(lseg,box)", _segment_distance)
