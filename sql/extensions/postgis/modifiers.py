"""Modifiers such as ``(PointZ, 4326)``. Their numbers are PostGIS's, which clients take apart."""

from __future__ import annotations

from typing import Final, NamedTuple

from sql.errors import InvalidParameterValue
from sql.extensions.postgis import ewkb
from sql.extensions.postgis.ewkb import HAS_M, HAS_Z, KIND_NAMES
from sql.extensions.postgis.shape import Shape, encode
from sql.extensions.postgis.systems import check_geographic
from sql.extensions.postgis.wkt import FLAG_NAMES
from sql.types.methods import Modifier
from sql.types.typmod import integers

_KINDS: Final = (0, *KIND_NAMES)
_WORDS: Final = {
    KIND_NAMES.get(kind, "Geometry").upper() + suffix: number << 2 | flags >> 30
    for number, kind in enumerate(_KINDS)
    for flags, suffix in FLAG_NAMES.items()
}


class ShapeLimits(NamedTuple):
    """What a modifier asks of a shape. A kind or an SRID of 0 admits all."""

    kind: int
    flags: int
    srid: int

    @property
    def word(self) -> str:
        """The kind with its dimensions."""
        return KIND_NAMES.get(self.kind, "Geometry") + FLAG_NAMES[self.flags]


def limits_of(typmod: int) -> ShapeLimits:
    """Take a modifier apart."""
    typmod = max(typmod, 0)
    number = typmod >> 2 & 0x3F
    return ShapeLimits(
        _KINDS[number] if number < len(_KINDS) else 0, (typmod & 3) << 30, typmod >> 8
    )


def _encode(given: tuple[int | str, ...], default_srid: int = 0) -> int:
    word = _WORDS.get(str(given[0]).strip().upper()) if given else 0
    if word is None:
        raise InvalidParameterValue(f"Invalid geometry type modifier: {given[0]}")
    srid = ewkb.valid_srid(*integers(given[1:2]) or (0,))
    return (srid or default_srid) << 8 | word


def _encode_geographic(given: tuple[int | str, ...]) -> int:
    typmod = _encode(given, ewkb.WGS84)
    check_geographic(limits_of(typmod).srid)
    return typmod


def show(typmod: int) -> str:
    """Return a modifier's text."""
    limits = limits_of(typmod)
    srid = f",{limits.srid}" if limits.srid else ""
    return f"({limits.word}{srid})" if any(limits) else ""


def fit(value: bytes, typmod: int) -> bytes:
    """Return a value as a column takes it, which gives its SRID to one that has none; 22023."""
    if typmod < 0:
        return value
    wanted, (kind, flags, srid, _) = limits_of(typmod), ewkb.header(value)
    if (wanted.kind, kind) == (ewkb.POINT, ewkb.MULTIPOINT) and ewkb.is_empty(value):
        kind, value = ewkb.POINT, encode(Shape(ewkb.POINT, flags, srid))
    if wanted.srid and srid != wanted.srid:
        if srid:
            message = f"Geometry SRID ({srid}) does not match column SRID ({wanted.srid})"
            raise InvalidParameterValue(message)
        value = ewkb.with_srid(value, wanted.srid)
    if wanted.kind not in (0, kind):
        raise InvalidParameterValue(
            f"Geometry type ({KIND_NAMES[kind]}) does not match"
            f" column type ({KIND_NAMES[wanted.kind]})"
        )
    for flag in (HAS_Z, HAS_M):
        if (flags ^ wanted.flags) & flag:
            one, other = ("Geometry", "column") if flags & flag else ("Column", "geometry")
            message = f"{one} has {FLAG_NAMES[flag]} dimension but {other} does not"
            raise InvalidParameterValue(message)
    return value


GEOMETRY_MODIFIER: Final = Modifier(_encode, show, fit)
GEOGRAPHY_MODIFIER: Final = Modifier(_encode_geographic, show, fit)
