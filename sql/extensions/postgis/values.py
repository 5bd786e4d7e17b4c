"""The types ``geometry`` and ``geography``: their input, output and order."""

from __future__ import annotations

import re
import struct
from array import array
from math import copysign, fmod, isfinite, isnan, nan, sqrt
from typing import TYPE_CHECKING, Final

from sql.errors import InternalError
from sql.extensions.postgis import ewkb
from sql.extensions.postgis.geojson import read_geojson
from sql.extensions.postgis.globe import bearing, indexed_box, space_box
from sql.extensions.postgis.modifiers import GEOGRAPHY_MODIFIER, GEOMETRY_MODIFIER
from sql.extensions.postgis.shape import Vertex, decode, encode
from sql.extensions.postgis.systems import check_geographic
from sql.extensions.postgis.wkt import read_wkt
from sql.types.methods import Order, TypeMethods, bytes_key

if TYPE_CHECKING:
    from collections.abc import Callable

_SRID_BEFORE_HEX: Final = re.compile(r"(?ai)SRID=(-?\d{1,18});(?=0)")
_NO_HEX: Final = re.compile(r"[^0-9a-fA-F]")
_SCALES: Final = {ewkb.WGS84: (512, 256), 3857: (1 << 26, 1 << 26), 3395: (1 << 26, 1 << 26)}
"""For common systems, what brings all ordinates between 1 and 2, where floats are spaced evenly."""


def from_wkb(data: bytes) -> bytes:
    """Return the datum of any WKB or EWKB. It takes all that a column can hold, open rings too."""
    return encode(decode(data))


def geometry_in(text: str) -> bytes:
    """Read hexadecimal EWKB, EWKT or GeoJSON. Raises XX000."""
    if not text:
        raise InternalError("parse error - invalid geometry")
    if prefix := _SRID_BEFORE_HEX.match(text):
        return ewkb.with_srid(geometry_in(text[prefix.end() :]), int(prefix[1]))
    if text[0] == "{":
        value, system = read_geojson(text)
        code = re.fullmatch(r"(?ai).*EPSG:+(\d{1,6})", system[-100:])
        return ewkb.with_srid(value, int(code[1])) if code else value
    if text[0] != "0":
        return read_wkt(text)
    if len(text) % 2:
        raise InternalError(
            f"Invalid hex string, length ({len(text)}) has to be a multiple of two!"
        )
    if wrong := _NO_HEX.search(text):
        raise InternalError(f"Invalid hex character ({wrong[0]}) encountered")
    return from_wkb(bytes.fromhex(text))


def hex_text(value: bytes) -> str:
    """Return the text form of both types."""
    return value.hex().upper()


def to_geography(value: bytes) -> bytes:
    """Give a shape a geographic system, and bring its ordinates into range; XX000, 22023."""
    srid = ewkb.srid_of(value) or ewkb.WGS84
    check_geographic(srid)
    if ewkb.kind_of(value) >= ewkb.COLLECTION:
        for each in decode(value).walk():
            if each.kind > ewkb.COLLECTION:
                raise InternalError(f"lwgeom_set_geodetic: unsupported geom type: {each.name}")
    box = ewkb.bounds(value)
    if box and not (box[0] >= -180 and box[1] >= -90 and box[2] <= 180 and box[3] <= 90):
        value = encode(decode(value).mapped(_on_globe))
    is_wide = box and (box[2] - box[0] >= 180 or box[3] - box[1] >= 180)
    if is_wide and sum(count for _, _, count in ewkb.runs(value)) > 2:
        space_box(value)  # It refuses an edge between antipodes, which PostGIS takes only alone.
    return ewkb.with_srid(value, srid)


def _on_globe(vertex: Vertex) -> Vertex:
    x, y = vertex[:2]
    if (abs(x) <= 180 and abs(y) <= 90) or not (isfinite(x) and isfinite(y)):
        return vertex
    if abs(x) - 180 <= 1e-10 and abs(y) - 90 <= 1e-10:  # An error of rounding.
        return max(min(x, 180.0), -180.0), max(min(y, 90.0), -90.0), *vertex[2:]
    x, y = fmod(x, 360), fmod(y, 360)
    if abs(x) > 180:
        x -= copysign(360, x)
    for limit in (180, 90):
        if abs(y) > limit:
            y = copysign(180, y) - y
    return 180.0 if x == -180 else x, y, *vertex[2:]


def _hilbert(x: int, y: int) -> int:
    """Return the place of two numbers of 32 bits along Hilbert's curve."""
    place = 0
    for bit in range(31, -1, -1):
        right, up = x >> bit & 1, y >> bit & 1
        place = place << 2 | (3 * right) ^ up
        if not up:
            x, y = (~y, ~x) if right else (y, x)
    return place


def _key(value: bytes, *centre: float) -> bytes:
    """Order by a place, the SRID, the kind, the sizes of a polygon's rings, and the bytes."""
    kind, flags, srid, body = ewkb.header(value)
    place = b"\0"
    if centre:
        numbers = (nan if isnan(each) else each + 0.0 for each in centre)
        x, y = struct.unpack("<2I", struct.pack("<2f", *numbers))
        place = struct.pack(">BQ", 1, _hilbert(y, x))
    sizes = [count for _, _, count in ewkb.runs(value)] if kind == ewkb.POLYGON else []
    rings = struct.pack(f"<{len(sizes) + 1}I", len(sizes), *sizes) if sizes else b""
    return place + struct.pack(">IB", srid, kind) + rings + value[body:] + struct.pack(">I", flags)


def order_key(value: bytes) -> bytes:
    """Return what geometries sort by: empty ones first, then along a curve by their boxes' centres.

    Only the same bytes are equal. This is a format on disk.
    """
    box = ewkb.rounded_bounds(value)
    if box is None:
        return _key(value)
    x, y = array("f", ((box[0] + box[2]) / 2, (box[1] + box[3]) / 2))
    if scale := _SCALES.get(ewkb.srid_of(value)):
        x, y = 1.5 + x / scale[0], 1.5 + y / scale[1]
    return _key(value, x, y)


def globe_order_key(value: bytes) -> bytes:
    """Return the same for geographies, by the place above the centre of their boxes in space."""
    box = indexed_box(value)
    if box is None:
        return _key(value)
    low, high = [*map(ewkb.float4_below, box[:3])], [-ewkb.float4_below(-n) for n in box[3:]]
    x, y, z = (least + most for least, most in zip(low, high, strict=True))
    longitude, latitude = bearing(y, x), bearing(z, sqrt(x * x + y * y))
    return _key(value, 1.5 + longitude / 512, 1.5 + latitude / 256)


def _order(key: Callable[[bytes], bytes]) -> Order:
    return Order(key, lambda value: bytes_key(key(value)))


GEOMETRY: Final = TypeMethods(
    geometry_in, hex_text, from_wkb, bytes, _order(order_key), GEOMETRY_MODIFIER, delimiter=":"
)
GEOGRAPHY: Final = GEOMETRY._replace(
    read=lambda text: to_geography(geometry_in(text)),
    receive=lambda data: to_geography(from_wkb(data)),
    order=_order(globe_order_key),
    modifier=GEOGRAPHY_MODIFIER,
)
