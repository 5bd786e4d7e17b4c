"""The operators of ``geometry`` that compare bounding boxes, which have the precision of float4.

Source: PostGIS manual, "Bounding Box Operators".
"""

from __future__ import annotations

from math import hypot
from typing import TYPE_CHECKING, Final

from sql.extensions.postgis import ewkb
from sql.extensions.postgis.ewkb import HAS_M, HAS_Z, Bounds, float4_below, rounded_bounds
from sql.extensions.postgis.module import MODULE

if TYPE_CHECKING:
    from collections.abc import Callable

    BoxTest = Callable[[Bounds, Bounds], bool]
    RangeTest = Callable[[float, float, float, float], bool]


def overlaps(a: Bounds, b: Bounds) -> bool:
    """Tell whether two boxes have a point in common."""
    return a[0] <= b[2] and b[0] <= a[2] and a[1] <= b[3] and b[1] <= a[3]


def contains(a: Bounds, b: Bounds) -> bool:
    """Tell whether the first box has all points of the second."""
    return a[0] <= b[0] and b[2] <= a[2] and a[1] <= b[1] and b[3] <= a[3]


BOX_TESTS: Final[dict[str, tuple[str, str, BoxTest]]] = {
    "&&": ("overlaps", "&&", overlaps),
    "~=": ("same", "", lambda a, b: a == b),
    "~": ("contains", "@", contains),
    "@": ("within", "~", lambda a, b: contains(b, a)),
    "<<": ("left", ">>", lambda a, b: a[2] < b[0]),
    ">>": ("right", "<<", lambda a, b: a[0] > b[2]),
    "<<|": ("below", "|>>", lambda a, b: a[3] < b[1]),
    "|>>": ("above", "<<|", lambda a, b: a[1] > b[3]),
    "&<": ("overleft", "", lambda a, b: a[2] <= b[2]),
    "&>": ("overright", "", lambda a, b: a[0] >= b[0]),
    "&<|": ("overbelow", "", lambda a, b: a[3] <= b[3]),
    "|&>": ("overabove", "", lambda a, b: a[1] >= b[1]),
}
"""By operator: its function's name without ``geometry_``, its commutator, and its test."""
_RANGE_TESTS: Final[dict[str, tuple[str, str, RangeTest]]] = {
    "&&&": ("overlaps_nd", "&&&", lambda low, high, least, most: low <= most and least <= high),
    "~~": ("contains_nd", "@@", lambda low, high, least, most: low <= least and most <= high),
    "@@": ("within_nd", "~~", lambda low, high, least, most: least <= low and high <= most),
    "~~=": ("same_nd", "~~=", lambda low, high, least, most: (low, high) == (least, most)),
}
"""The same for operators that test each dimension which both shapes have."""


def _of_boxes(name: str, test: BoxTest) -> Callable[[bytes, bytes], bool]:
    def compare(left: bytes, right: bytes) -> bool:
        a, b = rounded_bounds(left), rounded_bounds(right)
        return test(a, b) if a and b else name == "~=" and a is b

    return compare


def _ranges(value: bytes) -> dict[str, tuple[float, float]]:
    flags, (low, high) = ewkb.header(value).flags, ewkb.extent(value) or ([], [])
    axes = "xy" + "z" * bool(flags & HAS_Z) + "m" * bool(flags & HAS_M)
    sides = zip(axes, low, high, strict=False)
    return {axis: (float4_below(least), -float4_below(-most)) for axis, least, most in sides}


def _of_ranges(name: str, test: RangeTest) -> Callable[[bytes, bytes], bool]:
    def compare(left: bytes, right: bytes) -> bool:
        a, b = _ranges(left), _ranges(right)
        if not (a and b):
            return name == "~~=" and a == b
        return all(test(*a[axis], *b[axis]) for axis in a if axis in b)

    return compare


def box_distance(left: bytes, right: bytes) -> float:
    """Return the distance between two shapes' boxes; float4's greatest number for an empty one."""
    a, b = rounded_bounds(left), rounded_bounds(right)
    if not (a and b):
        return float4_below(float("inf"))
    return hypot(max(a[0] - b[2], b[0] - a[2], 0.0), max(a[1] - b[3], b[1] - a[3], 0.0))


def add_operator(
    name: str, word: str, commutator: str, code: Callable[..., object], result: str = "boolean"
) -> None:
    """Declare an operator between geometries, with its function."""
    MODULE.function(f"geometry_{word}(geom1 geometry, geom2 geometry) RETURNS {result}")(code)
    more = [f"COMMUTATOR = {commutator}"] if commutator else []
    more += ["RESTRICT = contsel, JOIN = contjoinsel"] if result == "boolean" else []
    MODULE.operator("geometry", name, "geometry", f"geometry_{word}", ", ".join(more))


for _name, (_word, _commutator, _test) in BOX_TESTS.items():
    add_operator(_name, _word, _commutator, _of_boxes(_name, _test))
for _name, (_word, _commutator, _range_test) in _RANGE_TESTS.items():
    add_operator(_name, _word, _commutator, _of_ranges(_name, _range_test))
add_operator("<#>", "distance_box", "<#>", box_distance, "float8")
