"""Operator classes of points, boxes, polygons and circles: all go by bounding boxes.

The coordinates of a token (``sql.indexes.z_order``) are x and y of a point, and right, top, left
and bottom of another shape.

Source: PostgreSQL docs, "Built-in Operator Classes" of GiST, SP-GiST and BRIN.
"""

from __future__ import annotations

from functools import partial
from math import hypot, isfinite
from typing import TYPE_CHECKING, Final

from sql.catalog.operator_classes import OperatorClass
from sql.catalog.tokens import EVERYTHING
from sql.functions.geometry.boxes import bounding_box
from sql.indexes.z_order import ANY, nearest, token_of, unordered, within
from sql.types.scalars.plane import EPSILON, has_nan

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.catalog.operator_classes import ClassKey, Search
    from sql.catalog.tokens import Region, TokenQuery
    from sql.indexes.z_order import Ranges
    from sql.types.base import Datum
    from sql.types.scalars.plane import Box, Circle, Point, Polygon

_TOLERANCE: Final = 2 * EPSILON
_ROUNDING: Final = 2.0**-48
"""The share of a number that an operator's few steps may be off by, and more."""
_NOWHERE: Final = (float("nan"),) * 4
_RIGHT, _TOP, _LEFT, _BOTTOM = range(4)
_Limit = tuple[int, str, int]
_CONTAINS: Final = (
    (_RIGHT, ">", _RIGHT),
    (_TOP, ">", _TOP),
    (_LEFT, "<", _LEFT),
    (_BOTTOM, "<", _BOTTOM),
)
_IS_INSIDE: Final = (
    (_RIGHT, "<", _RIGHT),
    (_TOP, "<", _TOP),
    (_LEFT, ">", _LEFT),
    (_BOTTOM, ">", _BOTTOM),
)
_OVERLAPS: Final = (
    (_RIGHT, ">", _LEFT),
    (_TOP, ">", _BOTTOM),
    (_LEFT, "<", _RIGHT),
    (_BOTTOM, "<", _TOP),
)
_LIMITS: Final[dict[str, tuple[_Limit, ...]]] = {
    "<<": ((_RIGHT, "<", _LEFT),),
    "&<": ((_RIGHT, "<", _RIGHT),),
    ">>": ((_LEFT, ">", _RIGHT),),
    "&>": ((_LEFT, ">", _LEFT),),
    "<<|": ((_TOP, "<", _BOTTOM),),
    "&<|": ((_TOP, "<", _TOP),),
    "|>>": ((_BOTTOM, ">", _TOP),),
    "|&>": ((_BOTTOM, ">", _BOTTOM),),
    "&&": _OVERLAPS,
    "@>": _CONTAINS,
    "<@": _IS_INSIDE + _OVERLAPS,
    "~=": _CONTAINS + _IS_INSIDE,
}
"""What an operator implies: a side of the row's box is at most, or at least, one of the operand."""
_OLDER_NAMES: Final = {"<^": "<<|", ">^": "|>>"}


def _around_circle(circle: Circle) -> Box:
    x, y, radius = circle
    box = x + radius, y + radius, x - radius, y - radius
    return box if radius >= 0 and all(map(isfinite, box)) else _NOWHERE


def _around_polygon(polygon: Polygon) -> Box:
    return bounding_box(polygon) if all(map(isfinite, polygon)) else _NOWHERE


def _around_box(box: Box) -> Box:
    """Leave out a box that has been turned inside out, by assignment to a corner."""
    return box if box[_LEFT] <= box[_RIGHT] and box[_BOTTOM] <= box[_TOP] else _NOWHERE


_AROUND: Final[dict[str, Callable[[Datum], Box]]] = {
    "point": lambda point: point + point,
    "box": _around_box,
    "polygon": _around_polygon,
    "circle": _around_circle,
}


def _tokens(value: Datum, key: ClassKey) -> tuple[bytes]:
    return (token_of(0, value if key.type.name == "point" else _AROUND[key.type.name](value)),)


def _search(name: str, operand_type: str, operand: Datum, key: ClassKey) -> TokenQuery:
    box = _AROUND[operand_type](operand)
    if has_nan(box):
        return EVERYTHING
    is_point = key.type.name == "point"
    count = 2 if is_point else 4
    is_sharp = is_point and operand_type in ("box", "circle")
    size = max(filter(isfinite, map(abs, box)), default=0.0)
    slack = size * _ROUNDING + (0.0 if is_sharp else _TOLERANCE)
    ranges = [ANY] * count
    for side, relation, operand_side in _LIMITS[_OLDER_NAMES.get(name, name)]:
        least, most = ranges[side % count]
        if relation == "<":
            most = min(most, box[operand_side] + slack)
        else:
            least = max(least, box[operand_side] - slack)
        ranges[side % count] = least, most
    return within(lambda _family: ranges)


def _nearest(point: Point, key: ClassKey) -> list[Region]:
    if not all(map(isfinite, point)):
        return unordered()
    x, y = point
    slack = 0.0 if key.type.name == "point" else _TOLERANCE + max(map(abs, point)) * _ROUNDING

    def bound(_family: int, ranges: Ranges) -> float:
        # Of a point, the first two and the last two are the same.
        (_, right), (_, top), (left, _), (bottom, _) = *ranges[:2], *ranges[-2:]
        apart = hypot(max(left - x, x - right, 0.0), max(bottom - y, y - top, 0.0))
        return apart * (1 - _ROUNDING) - slack

    return nearest(bound)


def _searches(operand_type: str, *names: str) -> dict[str, Search]:
    return {f"{name} {operand_type}": partial(_search, name, operand_type) for name in names}


def _class(name: str, method: str, type_name: str, *, is_default: bool = True) -> OperatorClass:
    if type_name == "point":
        searches = _searches("point", "<<", ">>", "<<|", "|>>", "~=", *_OLDER_NAMES)
        for container in ("box", "polygon", "circle"):
            searches |= _searches(container, "<@")
    else:
        searches = _searches(type_name, *_LIMITS) | _searches("point", "@>")
    distances = {} if method == "brin" else {"<-> point": _nearest}
    return OperatorClass(name, method, type_name, _tokens, searches, distances, is_default)


CLASSES: Final = (
    _class("point_ops", "gist", "point"),
    _class("box_ops", "gist", "box"),
    _class("poly_ops", "gist", "polygon"),
    _class("circle_ops", "gist", "circle"),
    _class("quad_point_ops", "spgist", "point"),
    _class("kd_point_ops", "spgist", "point", is_default=False),
    _class("box_ops", "spgist", "box"),
    _class("poly_ops", "spgist", "polygon"),
    _class("box_inclusion_ops", "brin", "box"),
)
