"""Paths, open or closed. ``=`` and ``<`` compare their numbers of points."""

from collections.abc import Callable
from functools import partial, reduce
from itertools import chain, starmap

from sql.errors import InvalidParameterValue
from sql.functions.context import check_buffer
from sql.functions.geometry.borders import any_cross, distance_to_point, least_distance
from sql.functions.geometry.boxes import bounding_box, overlaps
from sql.functions.geometry.points import (
    TRANSFORMATIONS,
    register_commuted,
    register_comparisons,
)
from sql.functions.geometry.polygons import edges, encloses
from sql.functions.geometry.segments import length
from sql.functions.implementation import implements, register
from sql.types.numbers.floats import float_add, float_divide, float_multiply, float_subtract
from sql.types.scalars.geometry import VERTEX_BYTES
from sql.types.scalars.plane import Path, Point, Polygon, Segment, distance, is_equal, vertices


def _edges(path: Path) -> list[Segment]:
    return edges(path[1:], is_closed=bool(path[0]))


@implements("path_npoints(path)", "npoints(path)")
def _point_count(path: Path) -> int:
    return len(path) // 2


@implements("path_length(path)", "length(path)")
def _length(path: Path) -> float:
    return reduce(float_add, map(length, _edges(path)), 0.0)


@implements("area(path)")
def _area(path: Path) -> float | None:
    """Apply the shoelace formula."""
    if not path[0]:
        return None
    closing, *rest = _edges(path)
    twice = 0.0
    for x1, y1, x2, y2 in (*rest, closing):
        twice = float_subtract(float_add(twice, float_multiply(x1, y2)), float_multiply(y1, x2))
    return float_divide(abs(twice), 2.0)


@implements("path_add(path,path)")
def _joined(a: Path, b: Path) -> Path | None:
    if a[0] or b[0]:
        return None
    check_buffer((_point_count(a) + _point_count(b)) * VERTEX_BYTES)
    return a + b[1:]


@implements("path_inter(path,path)")
def _crosses(a: Path, b: Path) -> bool:
    return overlaps(bounding_box(a[1:]), bounding_box(b[1:])) and any_cross(_edges(a), _edges(b))


@implements("path_distance(path,path)")
def _distance(a: Path, b: Path) -> float | None:
    some, others = _edges(a), _edges(b)
    return least_distance(some, others) if some and others else None


def _point_distance(path: Path, point: Point) -> float:
    border = _edges(path)
    return distance_to_point(border, point) if border else 0.0


def _contains(path: Path, point: Point) -> bool:
    if path[0]:
        return encloses(path[1:], point)
    detours = (
        (float_add(distance(point, edge[:2]), distance(point, edge[2:])), length(edge))
        for edge in _edges(path)
    )
    return any(starmap(is_equal, detours))


@implements("polygon(path)")
def _to_polygon(path: Path) -> Polygon:
    if not path[0]:
        raise InvalidParameterValue("open path cannot be converted to polygon")
    return path[1:]


def _transformed(transform: Callable[[Point, Point], Point], path: Path, point: Point) -> Path:
    return path[0], *chain.from_iterable(transform(each, point) for each in vertices(path[1:]))


for _name, _transform in TRANSFORMATIONS.items():
    register(f"path_{_name}_pt(path,point)", partial(_transformed, _transform))
register_comparisons("path_n_{}(path,path)", _point_count, "eq lt le gt ge")
register("isclosed(path)", lambda path: path[0])
register("isopen(path)", lambda path: not path[0])
register("pclose(path)", lambda path: (True, *path[1:]))
register("popen(path)", lambda path: (False, *path[1:]))
register("path(polygon)", lambda polygon: (True, *polygon))
register_commuted("path_contain_pt(path,point)", "on_ppath(point,path)", _contains)
register_commuted("dist_pathp(path,point)", "dist_ppath(point,path)", _point_distance)
