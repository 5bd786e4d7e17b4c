"""How shapes on a sphere lie to each other, which neither GEOS nor PROJ computes.

A shape is a tree of *caps*, circles on the sphere around runs of its edges. A search passes over
the caps that are too far away, depth first, so it needs little more memory than the shapes do.
``globe`` says what edges and rings mean.
"""

from __future__ import annotations

from functools import lru_cache, partial, reduce
from itertools import pairwise
from math import atan2, degrees, dist, hypot, inf, isnan, pi, tau
from typing import TYPE_CHECKING, Final, NamedTuple

from sql.extensions.postgis.geos import require_straight
from sql.extensions.postgis.globe import (
    TOUCHING,
    SpaceBox,
    Vector,
    box_of_lines,
    cross,
    dot,
    normal_of,
    plus,
    unit,
    vectors_of,
)
from sql.extensions.postgis.shape import decode
from sql.indexes.z_order import token_of

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

_FANOUT: Final = 4
_SMALL_BYTES_MAX: Final = 1 << 15
KEPT_BYTES_MAX: Final = 1 << 21
"""Of a shape that is kept for the next row. Its tree is about thirty times as large."""
_BESIDE: Final = 100 * TOUCHING
"""A step off an edge that surely leaves it."""

Edge = tuple[Vector, Vector, Vector | None]
"""Its start, its end and its normal. A point is an edge without a normal."""


class Cap(NamedTuple):
    """A circle around ``edges`` or smaller caps. ``radius`` is an angle, pi if it is not convex.

    Around a run of a ring it also knows the run's ends, and the signed area between the run and the
    edge that would join these.
    """

    centre: Vector
    radius: float
    parts: Sequence[Cap]
    edges: Sequence[Edge]
    first: Vector
    last: Vector
    bulge: float


class Patch(NamedTuple):
    """A point, a line or a polygon. Only a polygon has ``rings`` and a ``box``."""

    outline: Cap
    rings: Sequence[Cap] = ()
    box: SpaceBox = ()


class Patches(NamedTuple):
    """A shape that is not empty."""

    outline: Cap
    members: Sequence[Patch]
    is_finite: bool


class Approach(NamedTuple):
    """The nearest places of two shapes, and the angle between them."""

    angle: float
    left: Vector
    right: Vector


def angle_between(a: Vector, b: Vector) -> float:
    """Return the angle between two places, precise also if it is near 0 or pi."""
    return 2 * atan2(dist(a, b), hypot(a[0] + b[0], a[1] + b[1], a[2] + b[2]))


def place_of(vector: Vector) -> tuple[float, float]:
    """Return the longitude and the latitude in a direction."""
    x, y, z = vector
    return degrees(atan2(y, x)), degrees(atan2(z, hypot(x, y)))


def _area_away_from(place: Vector, start: Vector, end: Vector) -> float:
    """Return the signed area of the triangle between an edge and the antipode of a place."""
    a, b = plus(start, place, -1), plus(end, place, -1)
    return 2 * atan2(-dot(place, cross(a, b)), dot(a, b))


def _around(parts: Sequence[Cap], edges: Sequence[Edge]) -> Cap:
    runs = [(each.first, each.last) for each in parts] or [edge[:2] for edge in edges]
    discs = [each[:2] for each in parts] or [(end, 0.0) for run in runs for end in run]
    centre = unit(reduce(plus, (middle for middle, _ in discs))) or discs[0][0]
    radius = max(angle_between(centre, middle) + size for middle, size in discs) + TOUCHING
    first = runs[0][0]
    opposite = -first[0], -first[1], -first[2]
    bulge = sum(each.bulge for each in parts) + sum(_area_away_from(opposite, *r) for r in runs[1:])
    return Cap(centre, radius if radius < 1.5 else pi, parts, edges, first, runs[-1][1], bulge)


def _joined(caps: Sequence[Cap]) -> Cap:
    while len(caps) > 1:
        caps = [_around(caps[at : at + _FANOUT], ()) for at in range(0, len(caps), _FANOUT)]
    return caps[0]


def _of_line(line: Sequence[Vector]) -> Cap:
    edges = [(a, b, normal_of(a, b)) for a, b in pairwise(line)] or [(line[0], line[0], None)]
    return _joined([_around((), edges[at : at + _FANOUT]) for at in range(0, len(edges), _FANOUT)])


def _patches(value: bytes) -> Patches:
    members, is_finite = [], True
    for leaf in require_straight(decode(value)).leaves():
        lines = [vectors_of(each) for each in leaf.parts or [leaf] if each.ordinates]
        is_finite = is_finite and not any(isnan(vertex[0]) for line in lines for vertex in line)
        caps = [*map(_of_line, lines)]
        if caps and leaf.parts:
            members.append(Patch(_joined(caps), caps, box_of_lines(lines, is_area=True)))
        elif caps:
            members.append(Patch(caps[0]))
    outlines = [each.outline for each in members]
    if len(outlines) > _FANOUT:
        outlines.sort(key=lambda cap: token_of(0, cap.centre))  # So that neighbours share a cap.
    return Patches(_joined(outlines), members, is_finite)


_small: Final = lru_cache(16)(_patches)
_large: Final = lru_cache(2)(_patches)


def patches_of(value: bytes) -> Patches:
    """Return the tree of a datum that is not empty; XX000. Recent ones are kept."""
    if len(value) <= _SMALL_BYTES_MAX:
        return _small(value)
    return _large(value) if len(value) <= KEPT_BYTES_MAX else _patches(value)


def _swept(cap: Cap, place: Vector) -> float:
    if angle_between(cap.centre, place) > cap.radius:
        return cap.bulge + _area_away_from(place, cap.first, cap.last)
    return sum(_swept(each, place) for each in cap.parts) + sum(
        _area_away_from(place, start, end) for start, end, _ in cap.edges
    )


def _encloses(ring: Cap, place: Vector) -> bool:
    """Tell whether a place that is not on a ring is in it.

    The triangles from the place's antipode add up to the side of the ring that lacks the place.
    That is more than half of the sphere just if the place is inside.
    """
    return round(_swept(ring, place) / (2 * tau)) % 2 == 1


def _is_inside(patch: Patch, place: Vector) -> bool:
    box = patch.box
    if not (box and all(box[axis] <= place[axis] <= box[axis + 3] for axis in range(3))):
        return False
    return sum(_encloses(ring, place) for ring in patch.rings) % 2 == 1


def _foot(place: Vector, edge: Edge) -> Vector:
    """Return the point of an edge that is the nearest to a place."""
    start, end, normal = edge
    if normal is not None:
        is_after_start = dot(cross(normal, start), plus(place, start, -1)) > 0
        if is_after_start and dot(cross(normal, end), plus(place, end, -1)) < 0:
            return unit(plus(place, normal, -dot(place, normal))) or start
    return start if dist(place, start) <= dist(place, end) else end


def _crossing(one: Edge, other: Edge) -> Vector | None:
    """Return where each of two edges passes from one side of the other to its other side."""
    (a, b, own), (c, d, others) = one, other
    if own is None or others is None:
        return None
    sides = -dot(own, c), dot(own, d), dot(others, a), -dot(others, b)
    if min(sides) > TOUCHING / 2 or max(sides) < -TOUCHING / 2:
        weight = sides[2] / (sides[2] + sides[3])
        return unit(plus(a, plus(b, a, -1), weight))
    return None


def _meetings(one: Edge, other: Edge) -> Iterator[Approach]:
    """Yield the pairs of places among which are the nearest of two edges."""
    if place := _crossing(one, other):
        yield Approach(0.0, place, place)
        return
    if one[2] is None or other[2] is not None:
        for end in one[:2] if one[2] else one[:1]:
            yield Approach(angle_between(end, foot := _foot(end, other)), end, foot)
    if one[2] is not None:
        for end in other[:2] if other[2] else other[:1]:
            yield Approach(angle_between(end, foot := _foot(end, one)), foot, end)


def _gap(pair: tuple[Cap, Cap]) -> float:
    return angle_between(pair[0].centre, pair[1].centre) - pair[0].radius - pair[1].radius


def _approaches(left: Cap, right: Cap, limit: list[float]) -> Iterator[Approach]:
    """Yield those of edges that are within ``limit[0]``, which the caller may lower meanwhile."""
    waiting = [(left, right)]
    while waiting:
        one, other = pair = waiting.pop()
        if _gap(pair) > limit[0]:
            continue
        if one.parts and (one.radius >= other.radius or not other.parts):
            waiting += sorted(((each, other) for each in one.parts), key=_gap, reverse=True)
        elif other.parts:
            waiting += sorted(((one, each) for each in other.parts), key=_gap, reverse=True)
        else:
            found = (each for a in one.edges for b in other.edges for each in _meetings(a, b))
            yield from (each for each in found if each.angle <= limit[0])


def _edges(cap: Cap, near: Cap | None = None) -> Iterator[Edge]:
    if near is None or _gap((cap, near)) <= 0:
        yield from cap.edges
        for each in cap.parts:
            yield from _edges(each, near)


def _place_within(outer: Patches, inner: Patches) -> Vector | None:
    """Return a vertex of a shape that is in a polygon of another, if one of those tried is."""
    areas = [each for each in outer.members if each.rings]
    starts = (cap.first for each in inner.members for cap in each.rings or [each.outline])
    return next((p for p in starts if any(_is_inside(area, p) for area in areas)), None)


def nearest_approach(left: Patches, right: Patches, reach: float = inf) -> Approach | None:
    """Return the nearest places of two shapes; None if they are further apart than an angle."""
    if place := _place_within(left, right) or _place_within(right, left):
        return Approach(0.0, place, place)
    best, limit = None, [reach + TOUCHING]
    for each in _approaches(left.outline, right.outline, limit):
        if each.angle <= TOUCHING:
            return Approach(0.0, each.left, each.left)
        if best is None or each.angle < best.angle:
            best, limit[0] = each, each.angle
    return best


def _touches(patch: Patch, place: Vector) -> bool:
    return any(_approaches(patch.outline, _of_line([place]), [TOUCHING]))


def _has(patch: Patch, place: Vector) -> bool:
    return _is_inside(patch, place) or _touches(patch, place)


def _samples(edge: Edge, cutter: Cap) -> Iterator[Vector]:
    """Yield the ends of an edge, and a place in each piece into which an outline cuts it."""
    yield from edge[:2]
    cuts = [each.left for each in _approaches(_around((), [edge]), cutter, [TOUCHING])]
    for a, b in pairwise(sorted((*edge[:2], *cuts), key=partial(dist, edge[0]))):
        yield unit(plus(a, b)) or a


def _covers(outer: Patch, inner: Patch) -> bool:
    edges = _edges(inner.outline)
    if not all(_has(outer, place) for edge in edges for place in _samples(edge, outer.outline)):
        return False
    if not inner.rings:
        return True
    # The outline is covered. What it encloses is not if it has a hole in it, or is a hole itself.
    near = _edges(outer.outline, inner.outline)
    places = (place for edge in near for place in _samples(edge, inner.outline))
    if any(_is_inside(inner, place) and not _touches(inner, place) for place in places):
        return False
    beside = (
        plus(unit(plus(start, end)) or start, normal, step)
        for start, end, normal in _edges(inner.outline)
        if normal is not None
        for step in (_BESIDE, -_BESIDE)
    )
    inside = next((place for place in beside if _is_inside(inner, place)), None)
    return inside is None or _has(outer, inside)


def covers(outer: Patches, inner: Patches) -> bool:
    """Tell whether each member of a shape lies wholly in one member of another."""
    return all(any(_covers(each, member) for each in outer.members) for member in inner.members)
