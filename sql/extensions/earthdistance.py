"""earthdistance: great-circle distances, of cubes in space or of longitudes and latitudes.

The functions over cubes are SQL, because a user may replace ``earth()`` to have other units. Their
bodies are bound when they are made, so an index over them is restored whatever the search path is.

Source: PostgreSQL docs, "earthdistance".
"""

from math import asin, cos, nan, pi, sin, sqrt, tau
from typing import Final

from sql.catalog.packaging.modules import Module
from sql.types.scalars.plane import Point

MODULE: Final = Module("earthdistance")
_RADIUS_METRES: Final = 6378168
_RADIUS_MILES: Final = 3958.747716


def _define(declaration: str, body: str, strictness: str = "STRICT") -> None:
    MODULE.script.append(
        f"CREATE FUNCTION {declaration} LANGUAGE sql IMMUTABLE {strictness} PARALLEL SAFE"
        f" RETURN {body}"
    )


def _clamped(value: str, least: str, most: str) -> str:
    """Write it with strict functions: LEAST, CASE or ARRAY would keep a body from being inlined."""
    return f"float8smaller(float8larger({value}, {least}), {most})"


_define("earth() RETURNS float8", f"{_RADIUS_METRES}::float8", strictness="")
MODULE.script.append(
    "CREATE DOMAIN earth AS cube"
    " CONSTRAINT not_point CHECK (cube_is_point(VALUE))"
    " CONSTRAINT not_3d CHECK (cube_dim(VALUE) <= 3)"
    " CONSTRAINT on_surface CHECK (abs(cube_distance(VALUE, '(0)') / earth() - 1) < 1e-6)"
)
_define(
    "sec_to_gc(float8) RETURNS float8",
    f"2 * earth() * asin({_clamped('$1 / (2 * earth())', '0', '1')})",
)
_define(
    "gc_to_sec(float8) RETURNS float8",
    f"2 * earth() * sin({_clamped('$1 / (2 * earth())', '0', 'pi() / 2')})",
)
_define(
    "ll_to_earth(float8, float8) RETURNS earth",
    "cube(cube(cube(earth() * cos(radians($1)) * cos(radians($2))),"
    " earth() * cos(radians($1)) * sin(radians($2))), earth() * sin(radians($1)))::earth",
)
_define(
    "latitude(earth) RETURNS float8",
    f"degrees(asin({_clamped('cube_ll_coord($1, 3) / earth()', '-1', '1')}))",
)
_define(
    "longitude(earth) RETURNS float8", "degrees(atan2(cube_ll_coord($1, 2), cube_ll_coord($1, 1)))"
)
_define("earth_distance(earth, earth) RETURNS float8", "sec_to_gc($1 <-> $2)")
_define("earth_box(earth, float8) RETURNS cube", "cube_enlarge($1, gc_to_sec($2), 3)")


@MODULE.function("geo_distance(point, point) RETURNS float8")
def _miles_between(a: Point, b: Point) -> float:
    """Apply the haversine formula."""
    longitude, latitude, other_longitude, other_latitude = (each / 360 * tau for each in a + b)
    around = abs(longitude - other_longitude)
    try:
        east = sin((tau - around if around > pi else around) / 2)
        north = sin(abs(latitude - other_latitude) / 2)
        half_chord = sqrt(north * north + cos(latitude) * cos(other_latitude) * east * east)
    except ValueError:  # An infinite angle, or rounding below zero beyond the poles.
        return nan
    return 2 * _RADIUS_MILES * asin(min(half_chord, 1.0))


MODULE.operator("point", "<@>", "point", "geo_distance", "COMMUTATOR = <@>")
