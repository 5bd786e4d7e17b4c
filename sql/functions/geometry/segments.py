"""Line segments, which are also the edges of boxes, paths and polygons."""

from math import inf

from sql.functions.geometry.lines import (
    crossing,
    is_on_line,
    line_slope,
    nearest_on_line,
    point_of,
)
from sql.functions.geometry.points import (
    Nearest,
    midpoint,
    nearest_of,
    register_commuted,
    register_comparisons,
)
from sql.functions.implementation import implements, register
from sql.types.numbers.floats import float_divide, float_subtract
from sql.types.scalars.plane import (
    Line,
    Point,
    Segment,
    distance,
    is_equal,
    is_same_point,
    line_through,
    slope,
)


@implements("lseg_length(lseg)", "length(lseg)")
def length(segment: Segment) -> float:
    """Return the distance of the ends."""
    return distance(segment[:2], segment[2:])


@implements("lseg_center(lseg)", "point(lseg)", "box_center(box)", "center(box)", "point(box)")
def centre(segment: Segment) -> Point:
    """Return the middle of a segment, or of a box."""
    return midpoint(segment[:2], segment[2:])


@implements("lseg_eq(lseg,lseg)", "box_same(box,box)")
def _is_same(a: Segment, b: Segment) -> bool:
    return is_same_point(a[:2], b[:2]) and is_same_point(a[2:], b[2:])


def _slope(segment: Segment) -> float:
    return slope(segment[:2], segment[2:])


def _normal_slope(segment: Segment) -> float:
    x1, y1, x2, y2 = segment
    if is_equal(x1, x2):
        return 0.0
    if is_equal(y1, y2):
        return inf
    return float_divide(float_subtract(x1, x2), float_subtract(y2, y1))


def _extended(segment: Segment) -> Line:
    return line_through(segment[:2], _slope(segment))


@implements("on_ps(point,lseg)")
def is_on_segment(point: Point, segment: Segment) -> bool:
    """Tell whether the way from end to end is no longer by way of the point."""
    return is_equal(distance(point, segment[:2]) + distance(point, segment[2:]), length(segment))


def crossing_with_line(segment: Segment, line: Line) -> Point | None:
    """Return where a line cuts a segment; near an end it is that end."""
    point = crossing(_extended(segment), line)
    if point is None or not is_on_segment(point, segment):
        return None
    return next((end for end in (segment[:2], segment[2:]) if is_same_point(end, point)), point)


@implements("lseg_interpt(lseg,lseg)")
def segment_crossing(one: Segment, other: Segment) -> Point | None:
    """Return where two segments cross; parallel ones never do."""
    point = crossing_with_line(one, _extended(other))
    return point if point is not None and is_on_segment(point, other) else None


def _nearest_to_line(segment: Segment, line: Line) -> Nearest:
    point = crossing_with_line(segment, line)
    if point is not None:
        return 0.0, point
    first, last = ((nearest_on_line(line, end)[0], end) for end in (segment[:2], segment[2:]))
    return first if first[0] < last[0] else last


def nearest_to_point(segment: Segment, point: Point) -> Nearest:
    """Return the point of a segment that is nearest to another."""
    _, found = _nearest_to_line(segment, line_through(point, _normal_slope(segment)))
    return distance(found, point), found


def nearest_to_segment(segment: Segment, other: Segment) -> Nearest:
    """Return the point of a segment that is nearest to another segment."""
    point = segment_crossing(segment, other)
    if point is not None:
        return 0.0, point
    return nearest_of(
        [nearest_to_point(segment, end) for end in (other[:2], other[2:])]
        + [(nearest_to_point(other, end)[0], end) for end in (segment[:2], segment[2:])]
    )


@implements("close_lseg(lseg,lseg)")
def _closest_on_second(one: Segment, other: Segment) -> Point | None:
    return None if _slope(one) == _slope(other) else point_of(nearest_to_segment(other, one))


@implements("close_ls(line,lseg)")
def _closest_to_line(line: Line, segment: Segment) -> Point | None:
    if _slope(segment) == line_slope(line):
        return None
    return point_of(_nearest_to_line(segment, line))


register("lseg(point,point)", lambda a, b: a + b)
register("lseg_ne(lseg,lseg)", lambda a, b: not _is_same(a, b))
register_comparisons("lseg_{}(lseg,lseg)", length, "lt le gt ge")
implements("lseg_vertical(lseg)", "isvertical(lseg)")(lambda s: is_equal(s[0], s[2]))
implements("lseg_horizontal(lseg)", "ishorizontal(lseg)")(lambda s: is_equal(s[1], s[3]))
implements("lseg_parallel(lseg,lseg)", "isparallel(lseg,lseg)")(
    lambda a, b: is_equal(_slope(a), _slope(b))
)
implements("lseg_perp(lseg,lseg)", "isperp(lseg,lseg)")(
    lambda a, b: is_equal(_slope(a), _normal_slope(b))
)
register("lseg_intersect(lseg,lseg)", lambda a, b: segment_crossing(a, b) is not None)
register("inter_sl(lseg,line)", lambda s, line: crossing_with_line(s, line) is not None)
register("on_sl(lseg,line)", lambda s, line: is_on_line(s[:2], line) and is_on_line(s[2:], line))
register("close_ps(point,lseg)", lambda point, s: point_of(nearest_to_point(s, point)))
register("lseg_distance(lseg,lseg)", lambda a, b: nearest_to_segment(a, b)[0])
register_commuted(
    "dist_sp(lseg,point)", "dist_ps(point,lseg)", lambda a, b: nearest_to_point(a, b)[0]
)
register_commuted(
    "dist_sl(lseg,line)", "dist_ls(line,lseg)", lambda a, b: _nearest_to_line(a, b)[0]
)
