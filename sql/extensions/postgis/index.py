"""The operator classes of ``geometry`` and ``geography``, and the functions that they serve.

The coordinates of a token (``sql.indexes.z_order``) are those of a box's lower corner and then,
unless the box is a point, of its upper one; the family is the number of corners less one. A
geometry's box has x and y in all classes, and a geography's is a box in space (``globe``). An empty
shape has no token. A shape with circular arcs is ``IRREGULAR``, because the box of a nearly
straight arc is imprecise. Tokens are a format on disk, and need neither shapely nor pyproj.
"""

from __future__ import annotations

from functools import partial
from math import hypot, inf, isnan, nan
from typing import TYPE_CHECKING, Final

from sql.catalog.operator_classes import OperatorClass
from sql.catalog.tokens import EVERYTHING, NOTHING, Region
from sql.extensions.postgis import ewkb
from sql.extensions.postgis.globe import indexed_box
from sql.extensions.postgis.module import MODULE
from sql.extensions.postgis.shape import decode
from sql.extensions.postgis.spheroids import spheroid_of
from sql.indexes.z_order import ANY, IRREGULAR, nearest, token_of, unordered, within

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.catalog.operator_classes import ClassKey, Search
    from sql.catalog.tokens import TokenQuery
    from sql.indexes.z_order import Ranges

    Box = Sequence[float]
    BoxOf = Callable[[bytes], Box | None]
    Limits = Callable[[float, float], Ranges]

_FLOAT4_MAX: Final = ewkb.float4_below(inf)
_FLOAT4_ROUNDING: Final = 2.0**-21
"""The share of a number by which two boxes may have been widened to float4, and more."""
_FLOAT8_ROUNDING: Final = 2.0**-40
_TINY: Final = 2.0**-140
"""More than the least float4."""
_SPACE_ROUNDING: Final = 1e-10
_REGION_ROWS_MAX: Final = 15
"""A search of the nearest shapes splits a region of more, rather than compute their distances."""


def _free(_low: float, _high: float) -> Ranges:
    return ANY, ANY


def _overlapping(low: float, high: float) -> Ranges:
    return (-inf, high), (low, inf)


_OF_ALL_AXES: Final[dict[tuple[str, str], Limits]] = {
    ("&&", "&&&"): _overlapping,
    ("~", "~~"): lambda low, high: ((-inf, low), (high, inf)),
    ("@", "@@"): lambda low, high: ((low, high), (low, high)),
    ("~=", "~~="): lambda low, high: ((low, low), (high, high)),
}
"""From the operand's sides on an axis, the ranges of a row's. The second operator is for n-D."""
_OF_ONE_AXIS: Final[dict[tuple[str, str], Limits]] = {
    ("<<", "<<|"): lambda low, _: (ANY, (-inf, low)),
    ("&<", "&<|"): lambda _, high: (ANY, (-inf, high)),
    (">>", "|>>"): lambda _, high: ((high, inf), ANY),
    ("&>", "|&>"): lambda low, _: ((low, inf), ANY),
}
"""The same for an operator that looks at x, and its twin for y."""


def _plane_box(value: bytes) -> Box | None:
    """Return a geometry's box; NaN if the operators and distances may disagree with it."""
    box = ewkb.bounds(value)
    if box is None:
        return None
    is_regular = all(abs(side) < _FLOAT4_MAX for side in box)
    if is_regular and ewkb.kind_of(value) != ewkb.POINT:
        is_regular = not any(
            part.kind == ewkb.ARCS or any(map(isnan, part.ordinates[axis :: part.width]))
            for part in decode(value).walk()
            for axis in (0, 1)
        )
    return box if is_regular else (nan,) * 4


def _corners(box: Box) -> tuple[Box, Box]:
    return box[: len(box) // 2], box[len(box) // 2 :]


def _tokens(box_of: BoxOf, value: bytes, _key: ClassKey) -> tuple[bytes, ...]:
    box = box_of(value)
    if box is None:
        return ()
    if isnan(box[0]):
        return (IRREGULAR,)
    lower, upper = _corners(box)
    return (token_of(0, lower) if lower == upper else token_of(1, box),)


def _query(box: Box | None, limits: Sequence[Limits], reach: float = 0.0) -> TokenQuery:
    """Ask for the rows whose sides are within limits, or at most ``reach`` beyond them."""
    if box is None:
        return NOTHING
    if isnan(box[0]) or not 0 <= reach < _FLOAT4_MAX:
        return EVERYTHING
    slack = reach + (reach + max(map(abs, box))) * _FLOAT4_ROUNDING + _TINY
    axes = [
        [(least - slack, most + slack) for least, most in limit(low, high)]
        for limit, low, high in zip(limits, *_corners(box), strict=True)
    ]
    of_points = [(max(low[0], high[0]), min(low[1], high[1])) for low, high in axes]
    of_boxes = [axis[side] for side in (0, 1) for axis in axes]
    return within({0: of_points, 1: of_boxes}.get)


def _search(box_of: BoxOf, limits: Sequence[Limits], operand: bytes, _key: ClassKey) -> TokenQuery:
    return _query(box_of(operand), limits)


def _or_both_empty(search: Search) -> Search:
    return lambda operand, key: EVERYTHING if ewkb.is_empty(operand) else search(operand, key)


def _near_in_plane(operand: tuple[bytes, float], _key: ClassKey) -> TokenQuery:
    if None in operand:
        return NOTHING
    return _query(_plane_box(operand[0]), [_overlapping] * 2, operand[1])


def _near_on_globe(operand: tuple[bytes, float, bool], _key: ClassKey) -> TokenQuery:
    if None in operand:
        return NOTHING
    value, metres = operand[:2]
    # No way on a spheroid is shorter than on the sphere that has its sharpest curvature.
    angle = max(metres, 0.0) / spheroid_of(ewkb.srid_of(value)).least_radius
    return _query(indexed_box(value), [_overlapping] * 3, angle)


def _nearest(box: Box | None, share: float, slack: float) -> list[Region]:
    """Return regions by a share of the straight distance between boxes, less some slack."""
    empty = Region(_FLOAT4_MAX, EVERYTHING)  # ``<#>`` puts empty shapes at this distance.
    if box is None or isnan(box[0]):
        return [*unordered(), empty]
    lower, upper = _corners(box)
    count, slack = len(lower), slack * max(map(abs, box)) + _TINY

    def bound(_family: int, ranges: Ranges) -> float:
        sides = zip(ranges[:count], ranges[-count:], lower, upper, strict=True)
        gaps = (max(own[0] - high, low - other[1], 0.0) for own, other, low, high in sides)
        return (hypot(*gaps) - slack) * share

    return [*nearest(bound, _REGION_ROWS_MAX), empty]


def _nearest_in_plane(rounding: float, operand: bytes, _key: ClassKey) -> list[Region]:
    return _nearest(_plane_box(operand), 1 - rounding, rounding)


def _nearest_on_globe(operand: bytes, _key: ClassKey) -> list[Region]:
    radius = spheroid_of(ewkb.srid_of(operand)).mean_radius
    return _nearest(indexed_box(operand), radius, _SPACE_ROUNDING)


def _planar_searches(*, is_flat: bool) -> dict[str, Search]:
    limits = {names[not is_flat]: (limit, limit) for names, limit in _OF_ALL_AXES.items()}
    if is_flat:
        for (of_x, of_y), limit in _OF_ONE_AXIS.items():
            limits |= {of_x: (limit, _free), of_y: (_free, limit)}
    searches: dict[str, Search] = {
        f"{name} geometry": partial(_search, _plane_box, each) for name, each in limits.items()
    }
    same = "~= geometry" if is_flat else "~~= geometry"
    searches[same] = _or_both_empty(searches[same])
    if is_flat:
        searches["equal geometry"] = _or_both_empty(searches["&& geometry"])
        searches["near record"] = _near_in_plane
    return searches


_FLAT: Final = OperatorClass(
    "",
    "",
    "geometry",
    partial(_tokens, _plane_box),
    _planar_searches(is_flat=True),
    {
        "<-> geometry": partial(_nearest_in_plane, _FLOAT8_ROUNDING),
        "<#> geometry": partial(_nearest_in_plane, _FLOAT4_ROUNDING),
    },
    is_default=True,
)
_SOLID: Final = _FLAT._replace(
    searches=_planar_searches(is_flat=False), distances={}, is_default=False
)
_ROUND: Final = OperatorClass(
    "",
    "",
    "geography",
    partial(_tokens, indexed_box),
    {
        "&& geography": partial(_search, indexed_box, [_overlapping] * 3),
        "near record": _near_on_globe,
    },
    {"<-> geography": _nearest_on_globe},
    is_default=True,
)
MODULE.operator_classes += (
    each._replace(name=name, method=method, distances=each.distances if method == "gist" else {})
    for name, each in {
        "gist_geometry_ops_2d": _FLAT,
        "gist_geometry_ops_nd": _SOLID,
        "gist_geography_ops": _ROUND,
        "spgist_geometry_ops_2d": _FLAT,
        "spgist_geometry_ops_nd": _SOLID,
        "spgist_geography_ops_nd": _ROUND,
        "brin_geometry_inclusion_ops_2d": _FLAT,
        "brin_geometry_inclusion_ops_3d": _SOLID,
        "brin_geometry_inclusion_ops_4d": _SOLID,
        "brin_geography_inclusion_ops": _ROUND,
    }.items()
    for method in name.split("_")[:1]
)
MODULE.implied_searches |= {
    "geometry_overlaps": "&&",
    "geography_overlaps": "&&",
    "ST_Contains": "&&",
    "ST_ContainsProperly": "&&",
    "ST_CoveredBy": "&&",
    "ST_Covers": "&&",
    "ST_Crosses": "&&",
    "ST_Intersects": "&&",
    "ST_Overlaps": "&&",
    "ST_Touches": "&&",
    "ST_Within": "&&",
    "ST_Equals": "equal",
    "ST_OrderingEquals": "equal",
    "ST_DWithin": "near",
}
