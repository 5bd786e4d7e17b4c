"""Buffers and intersections of geographies, which GEOS computes in a projection that suits them.

The projections have the numbers that PostGIS gives them, above those of ``spatial_ref_sys``. As
there, they are projections of WGS 84, and the result has that system whatever the arguments have.
"""

from __future__ import annotations

from functools import reduce
from itertools import product
from math import atan2, degrees, floor, hypot, isnan, remainder
from typing import TYPE_CHECKING, Final

from sql.errors import InternalError
from sql.extensions.postgis.caps import place_of
from sql.extensions.postgis.ewkb import WGS84, is_empty, srid_of
from sql.extensions.postgis.globe import plus, space_box, unit
from sql.extensions.postgis.module import MODULE
from sql.extensions.postgis.processing import buffer, overlay
from sql.extensions.postgis.systems import geographic_system
from sql.extensions.postgis.transform import transformed
from sql.extensions.postgis.values import to_geography

if TYPE_CHECKING:
    from collections.abc import Callable

_DEGREES: Final = ("EPSG:4326",)
_MERCATOR: Final = 999000
_NORTH_UTM, _NORTH_POLE, _SOUTH_UTM, _SOUTH_POLE, _TILES = 999001, 999061, 999101, 999161, 999163
_TILE_WIDTHS: Final = (90, 45, 30, 30, 45, 90)
"""In degrees, for each band of 30 degrees from south to north."""


def _extent(values: tuple[bytes, ...]) -> tuple[float, float, float, float]:
    """Return the longitude and latitude of the middle of shapes' box, and its width and height."""
    boxes = [*filter(None, map(space_box, values))]
    if not boxes:
        return 0.0, 0.0, 0.0, 0.0
    if any(isnan(box[0]) for box in boxes):
        raise InternalError("transform: Invalid coordinate (2049)")
    sides = [(min(b[axis] for b in boxes), max(b[axis + 3] for b in boxes)) for axis in range(3)]
    corners = [unit((x, y, z)) or (x, y, z) for x, y, z in product(*sides)]
    latitudes = [place_of(corner)[1] for corner in corners]
    bearings = [degrees(atan2(y, x)) for x, y in product(*sides[:2]) if hypot(x, y)] or [0.0]

    def farthest(start: float) -> tuple[float, float]:
        return max((abs(remainder(each - start, 360)), each) for each in bearings)

    width, _ = farthest(farthest(bearings[0])[1])
    return *place_of(reduce(plus, corners)), width, max(latitudes) - min(latitudes)


def _best_projection(*values: bytes) -> tuple[int, str]:
    """Return the number and the definition of the projection that distorts shapes the least."""
    x, y, width, height = _extent(values)
    if abs(y) > 70 and height < 45:
        pole = (_NORTH_POLE, "+lat_0=90 +lon_0=-40") if y > 0 else (_SOUTH_POLE, "+lat_0=-90")
        return pole[0], f"+proj=laea {pole[1]}"
    if width < 6:
        zone = min(floor((x + 180) / 6), 59)
        first, south = (_SOUTH_UTM, " +south") if y < 0 else (_NORTH_UTM, "")
        return first + zone, f"+proj=utm +zone={zone + 1}{south}"
    band = min(3 + floor(y / 30), 5)
    size = _TILE_WIDTHS[band]
    if height < 25 and width < size:
        tile = floor((x + 180) / size)
        centre = f"+lat_0={30 * band - 75} +lon_0={size * (tile + 0.5) - 180}"
        return _TILES + 20 * band + tile, f"+proj=laea {centre}"
    return _MERCATOR, "+proj=merc"


def _system_of(value: bytes) -> tuple[str]:
    return (geographic_system(srid_of(value)).srs,)


def _in_plane(compute: Callable[..., bytes], *values: bytes) -> bytes:
    plane = (f"{_best_projection(*values)[1]} +datum=WGS84 +units=m",)
    result = compute(
        *(transformed(each, _system_of(each), plane, 0, own=plane[0]) for each in values)
    )
    return to_geography(transformed(result, plane, _DEGREES, WGS84, own=plane[0]))


@MODULE.function(
    "ST_Buffer(geography, float8) RETURNS geography",
    "ST_Buffer(geography, float8, integer) RETURNS geography",
    "ST_Buffer(geography, float8, text) RETURNS geography",
)
def _buffer(value: bytes, metres: float, style: str | int = "") -> bytes:
    return _in_plane(lambda flat: buffer(flat, metres, style), value)


@MODULE.function("ST_Intersection(geography, geography) RETURNS geography")
def _intersection(left: bytes, right: bytes) -> bytes | None:
    if is_empty(left) and is_empty(right):
        return None
    return _in_plane(lambda *flat: overlay("intersection", *flat), left, right)


@MODULE.function(
    "_ST_BestSRID(geography) RETURNS integer", "_ST_BestSRID(geography, geography) RETURNS integer"
)
def _best_srid(*values: bytes) -> int | None:
    return None if values[1:] and all(map(is_empty, values)) else _best_projection(*values)[0]
