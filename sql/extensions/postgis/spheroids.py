"""The figure of the earth, on which PROJ computes geodesics."""

from __future__ import annotations

from functools import lru_cache
from typing import Any, Final, NamedTuple

from sql.errors import InternalError, InvalidParameterValue
from sql.extensions.postgis.ewkb import WGS84
from sql.extensions.postgis.libraries import pyproj
from sql.extensions.postgis.systems import geographic_system


class Figure(NamedTuple):
    """A spheroid or a sphere, by its semi-major and its semi-minor axis in metres."""

    major: float
    minor: float

    @property
    def mean_radius(self) -> float:
        """That of the sphere which stands for it."""
        return (2 * self.major + self.minor) / 3

    @property
    def least_radius(self) -> float:
        """Of its curvature, which is the sharpest along a meridian at the equator."""
        return self.minor * self.minor / self.major

    @property
    def sphere(self) -> Figure:
        """The sphere of its mean radius."""
        return Figure(self.mean_radius, self.mean_radius)

    @property
    def geodesics(self) -> Any:
        """Its ``Geod`` of pyproj."""
        return _geodesics(self)


def flattened(major: float, inverse_flattening: float) -> Figure:
    """Return a spheroid as its definitions give it; XX000 if there is none such."""
    if not (0 < major < 1e100 and abs(inverse_flattening) > 1):
        raise InternalError("invalid spheroid")
    return Figure(major, major - major / inverse_flattening)


EARTH: Final = flattened(6378137.0, 298.257223563)


@lru_cache(64)
def _geodesics(figure: Figure) -> Any:
    return pyproj().Geod(a=figure.major, f=(figure.major - figure.minor) / figure.major)


@lru_cache(64)
def spheroid_of(srid: int) -> Figure:
    """Return a geography's spheroid; XX000 for an unknown system. Others get that of WGS 84."""
    if srid in (0, WGS84):
        return EARTH
    try:
        found = geographic_system(srid).ellipsoid
    except InvalidParameterValue:
        return EARTH
    return Figure(found.semi_major_metre, found.semi_minor_metre)
