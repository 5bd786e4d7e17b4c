"""Where a point lies to a polygon, by winding numbers.

PostGIS decides this itself, and not by GEOS, which counts crossings. The two differ inside a loop
of a ring that crosses itself.
"""

from __future__ import annotations

from functools import lru_cache
from typing import Any, Final

from sql.extensions.postgis.libraries import numpy
from sql.extensions.postgis.shape import Shape, decode

OUTSIDE, BOUNDARY, INSIDE = -1, 0, 1
_KEPT_BYTES_MAX: Final = 1 << 18


class _Ring:
    """The edges of a ring, with the span of each from south to north."""

    def __init__(self, ring: Shape) -> None:
        library = numpy()
        starts = library.array(ring.ordinates).reshape(-1, ring.width)[:, :2]
        self._edges: Any = library.hstack((starts, library.roll(starts, -1, axis=0)))
        self._south = self._edges[:, 1::2].min(axis=1)
        self._north = self._edges[:, 1::2].max(axis=1)

    def place_of(self, x: float, y: float) -> int:
        winding = 0
        for x0, y0, x1, y1 in self._edges[(self._south <= y) & (y <= self._north)].tolist():
            side = (x1 - x0) * (y - y0) - (x - x0) * (y1 - y0)
            if side == 0 and min(x0, x1) <= x <= max(x0, x1):
                return BOUNDARY
            winding += (side > 0 and y0 <= y < y1) - (side < 0 and y1 <= y < y0)
        return INSIDE if winding else OUTSIDE


def _polygons(value: bytes) -> list[list[_Ring]]:
    filled = (each for each in decode(value).leaves() if each.parts and each.parts[0].ordinates)
    return [[_Ring(ring) for ring in each.parts if ring.ordinates] for each in filled]


_kept: Final = lru_cache(64)(_polygons)


def place_in(polygons: bytes, x: float, y: float) -> int:
    """Return where a point lies to a polygon or a multipolygon."""
    for shell, *holes in (_kept if len(polygons) <= _KEPT_BYTES_MAX else _polygons)(polygons):
        place = shell.place_of(x, y)
        if place == INSIDE:
            place = next((-at for hole in holes if (at := hole.place_of(x, y)) != OUTSIDE), INSIDE)
        if place != OUTSIDE:
            return place
    return OUTSIDE
