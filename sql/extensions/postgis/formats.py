"""The functions that read and write shapes.

Source: PostGIS manual, "Geometry Input", "Geometry Output".
"""

from __future__ import annotations

import re
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from sql.errors import InternalError, InvalidParameterValue
from sql.extensions.postgis import ewkb, geos, markup
from sql.extensions.postgis.geohash import geohash, geohash_cell
from sql.extensions.postgis.geojson import read_geojson, write_geojson
from sql.extensions.postgis.module import NOT_STRICT, cast, checked_wkb, declare
from sql.extensions.postgis.numbers import DIGITS
from sql.extensions.postgis.shape import decode, encode, point, rectangle
from sql.extensions.postgis.systems import find_system, srid_named
from sql.extensions.postgis.transform import transform
from sql.extensions.postgis.values import GEOGRAPHY, GEOMETRY, geometry_in, hex_text, to_geography
from sql.extensions.postgis.wkt import read_wkt, write_wkt
from sql.functions.json.writer import write_json
from sql.types.base import NO_TYPMOD
from sql.types.catalog import JSONB
from sql.types.io import text_input
from sql.types.json.text import quote_json
from sql.types.methods import ExtensionType

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.functions.context import ExecutionContext
    from sql.types.record import RecordValue

_BOX, _SHORT_NAME, _LONG_NAME, _NAME_UNLESS_WGS84 = 1, 2, 4, 8
"""The bits of ST_AsGeoJSON's options."""
_JSON_DIGITS: Final = 9
_READERS: Final = {
    0: ("Geom", "Geometry"),
    ewkb.POINT: ("Point",),
    ewkb.LINE: ("Line", "LineString"),
    ewkb.POLYGON: ("Poly", "Polygon"),
    ewkb.MULTIPOINT: ("MPoint", "MultiPoint"),
    ewkb.MULTILINE: ("MLine", "MultiLineString"),
    ewkb.MULTIPOLYGON: ("MPoly", "MultiPolygon"),
    ewkb.COLLECTION: ("GeomColl",),
}
"""What stands before ``FromText`` in the names of functions, by the only kind that they return.

To PostGIS, a shape that has measures but no heights is of another kind.
"""


def _read(reader: Callable[[Any], bytes], kind: int, given: Any, *srid: int) -> bytes | None:
    value = reader(given)
    if kind and (kind != ewkb.kind_of(value) or ewkb.header(value).flags == ewkb.HAS_M):
        return None
    return ewkb.with_srid(value, *srid) if srid else value


def _wkb(value: bytes, order: str = "NDR", *, is_iso: bool = False) -> bytes:
    return encode(decode(value), ">" if order.upper() == "XDR" else "<", is_iso=is_iso)


def _wkt(value: bytes, digits: int = DIGITS, *, is_extended: bool = False) -> str:
    return write_wkt(decode(value), digits, is_extended=is_extended)


def _system_name(context: ExecutionContext, value: bytes, *, is_long: bool) -> str:
    srid = ewkb.srid_of(value)
    found = find_system(context, srid) if srid else None
    if found is None or not (found.authority and found.code):
        return ""
    if is_long:
        return f"urn:ogc:def:crs:{found.authority}::{found.code}"
    return f"{found.authority}:{found.code}"


def _geojson(
    context: ExecutionContext,
    value: bytes,
    digits: int = _JSON_DIGITS,
    options: int = _NAME_UNLESS_WGS84,
) -> str:
    is_named = options & (_SHORT_NAME | _LONG_NAME) or (
        options & _NAME_UNLESS_WGS84 and ewkb.srid_of(value) != ewkb.WGS84
    )
    name = _system_name(context, value, is_long=bool(options & _LONG_NAME)) if is_named else ""
    return write_geojson(decode(value), digits, name, has_box=bool(options & _BOX))


def _json(context: ExecutionContext, value: bytes) -> str:
    return _geojson(context, value, DIGITS, _SHORT_NAME)


def _feature(
    context: ExecutionContext, row: RecordValue, column: str, digits: int, is_pretty: object
) -> str:
    shape, properties = None, []
    for at, (value, kind) in enumerate(zip(row, row.types, strict=True)):
        name = row.names[at] if row.names else f"f{at + 1}"
        base = kind.base
        is_shape = isinstance(base, ExtensionType) and base.methods in (GEOMETRY, GEOGRAPHY)
        if is_shape and shape is None and column in ("", name):
            shape = "null" if value is None else _geojson(context, value, digits)
        else:
            properties.append(f"{quote_json(name)}: {write_json(context, value, kind)}")
    if shape is None:
        raise InvalidParameterValue("geometry column is missing")
    listed = (",\n " if is_pretty else ", ").join(properties)
    return f'{{"type": "Feature", "geometry": {shape}, "properties": {{{listed}}}}}'


def _from_geojson(context: ExecutionContext, text: str) -> bytes:
    value, name = read_geojson(text)
    if not name:
        return ewkb.with_srid(value, ewkb.WGS84)
    found = re.search(r"(?a)(\w+):(?:[\d.]*:)?(\d{1,9})$", name[-100:])
    return ewkb.with_srid(value, srid_named(context, found[1], int(found[2])) if found else 0)


def _gml(context: ExecutionContext, version: int | None, value: bytes | None, *more: Any) -> Any:
    digits, options, prefix, identifier = (*more, *[None] * 4)[:4]
    if version not in (2, 3):
        raise InternalError("Only GML 2 and GML 3 are supported")
    if value is None:
        return None
    digits, prefix = DIGITS if digits is None else digits, "gml" if prefix is None else prefix
    writer = markup.MarkupWriter(version, digits, options or 0, prefix, identifier or "")
    name = _system_name(context, value, is_long=bool(writer.options & markup.LONG_NAME))
    return writer.write(geos.require_straight(decode(value)), name)


def _gml_2(context: ExecutionContext, *given: Any) -> Any:
    return _gml(context, 2, *given)


def _kml(context: ExecutionContext, value: bytes, digits: int = DIGITS, prefix: str = "") -> Any:
    if not ewkb.srid_of(value):
        raise InternalError("ST_AsKML: Input geometry has unknown (0) SRID")
    return _kml_as_it_is(context, transform(context, value, ewkb.WGS84) or value, digits, prefix)


def _kml_as_it_is(_: ExecutionContext, value: bytes, digits: int, prefix: str) -> Any:
    shape = geos.require_straight(decode(value))
    return markup.MarkupWriter(markup.KML, digits, prefix=prefix).write(shape)


def _svg(value: bytes, is_relative: int = 0, digits: int = DIGITS) -> str:
    return markup.write_svg(geos.require_straight(decode(value)), is_relative, digits)


def _of_geohash(make: Callable[[ewkb.Bounds], Any], text: str | None, length: int | None) -> Any:
    return None if text is None else make(geohash_cell(text, length))


for _kind, _names in _READERS.items():
    for _name in _names:
        declare(
            {
                f"ST_{_name}From{form}({given}{srid}) RETURNS geometry": partial(_read, read, _kind)
                for form, given, read in (
                    ("Text", "text", geometry_in),
                    ("WKB", "bytea", checked_wkb),
                )
                for srid in ("", ", integer")
            }
        )
declare(
    {
        "ST_GeomFromEWKT(text) RETURNS geometry": geometry_in,
        "GeomFromEWKT(text) RETURNS geometry": geometry_in,
        "ST_WKTToSQL(text) RETURNS geometry": read_wkt,
        "ST_GeomFromEWKB(bytea) RETURNS geometry": checked_wkb,
        "GeomFromEWKB(bytea) RETURNS geometry": checked_wkb,
        "ST_WKBToSQL(wkb bytea) RETURNS geometry": checked_wkb,
        "ST_GeogFromText(text) RETURNS geography": lambda text: to_geography(read_wkt(text)),
        "ST_GeographyFromText(text) RETURNS geography": lambda text: to_geography(read_wkt(text)),
        "ST_GeogFromWKB(bytea) RETURNS geography": lambda data: to_geography(encode(decode(data))),
        "ST_AsEWKB(geometry) RETURNS bytea": bytes,
        "ST_AsEWKB(geometry, text) RETURNS bytea": _wkb,
        "ST_AsHEXEWKB(geometry) RETURNS text": hex_text,
        "ST_AsHEXEWKB(geometry, text) RETURNS text": lambda *given: hex_text(_wkb(*given)),
    }
)
declare(
    {
        f"{name}(text, integer DEFAULT NULL) RETURNS {result}": partial(_of_geohash, make)
        for name, result, make in (
            ("ST_Box2dFromGeoHash", "box2d", tuple),
            ("ST_GeomFromGeoHash", "geometry", lambda cell: encode(rectangle(cell))),
            (
                "ST_PointFromGeoHash",
                "geometry",
                lambda c: point((c[0] + c[2]) / 2, (c[1] + c[3]) / 2),
            ),
        )
    },
    options=NOT_STRICT,
)
_PLACES: Final = "maxdecimaldigits integer DEFAULT"
for _shape, _options in (("geom geometry", _NAME_UNLESS_WGS84), ("geog geography", 0)):
    _type = _shape.split()[1]
    declare(
        {
            f"ST_AsText({_type}) RETURNS text": _wkt,
            f"ST_AsText({_type}, integer) RETURNS text": _wkt,
            f"ST_AsEWKT({_type}) RETURNS text": partial(_wkt, is_extended=True),
            f"ST_AsEWKT({_type}, integer) RETURNS text": partial(_wkt, is_extended=True),
            f"ST_AsBinary({_type}) RETURNS bytea": partial(_wkb, is_iso=True),
            f"ST_AsBinary({_type}, text) RETURNS bytea": partial(_wkb, is_iso=True),
            f"ST_AsSVG({_shape}, rel integer DEFAULT 0, {_PLACES} 15) RETURNS text": _svg,
            f"ST_GeoHash({_shape}, maxchars integer DEFAULT 0) RETURNS text": geohash,
        }
    )
    declare(
        {
            f"ST_AsGeoJSON({_shape}, {_PLACES} 9, options integer DEFAULT {_options})"
            " RETURNS text": _geojson,
            f"ST_AsKML({_shape}, {_PLACES} 15, nprefix text DEFAULT '') RETURNS text": (
                _kml if _type == "geometry" else _kml_as_it_is
            ),
        },
        context=True,
    )
    _more = f"{_shape}, {_PLACES} 15, options integer DEFAULT 0"
    _names_of_gml = "nprefix text DEFAULT NULL, id text DEFAULT NULL"
    declare(
        {
            f"ST_AsGML({_more}) RETURNS text": _gml_2,
            f"ST_AsGML(version integer, {_more}, {_names_of_gml}) RETURNS text": _gml,
        },
        options=NOT_STRICT,
        context=True,
    )
declare(
    {
        f"ST_GeomFromGeoJSON({given}) RETURNS geometry": _from_geojson
        for given in ("text", "json", "jsonb")
    },
    context=True,
)
declare(
    {
        f"ST_AsGeoJSON(r record, geom_column text DEFAULT '', {_PLACES} 9,"
        " pretty_bool boolean DEFAULT false) RETURNS text": _feature
    },
    options="STABLE STRICT PARALLEL SAFE",
    context=True,
)
cast("geometry", "json", "", _json, context=True)
cast("geometry", "jsonb", "", lambda c, v: text_input(JSONB)(_json(c, v), NO_TYPMOD), context=True)
