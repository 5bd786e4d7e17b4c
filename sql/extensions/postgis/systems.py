"""Coordinate systems: those that PROJ knows, and the rows of ``spatial_ref_sys``."""

from __future__ import annotations

import warnings
from functools import cache, lru_cache
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.ast.deparse_names import quote_identifier
from sql.catalog.descriptors.routines import Routine
from sql.catalog.packaging.extensions import Extension
from sql.errors import InternalError, InvalidParameterValue
from sql.extensions.postgis.ewkb import WGS84
from sql.extensions.postgis.libraries import in_child, is_installed, pyproj
from sql.functions.programs import RoutineCall
from sql.types.catalog import INT4, TEXT

if TYPE_CHECKING:
    from sql.catalog.catalog import Catalog
    from sql.functions.context import ExecutionContext
    from sql.types.base import SqlType

_AUTHORITIES: Final = ("EPSG", "ESRI")
_KINDS: Final = ("GEOGRAPHIC_2D", "GEOGRAPHIC_3D", "GEOCENTRIC", "PROJECTED", "COMPOUND")
_WEB_MERCATOR_ALIAS: Final = 900913
_TEXT_LENGTH_MAX: Final = 2048

SCRIPT: Final = (
    """CREATE TABLE spatial_ref_sys (
    srid integer NOT NULL PRIMARY KEY CHECK (srid > 0 AND srid <= 998999),
    auth_name varchar(256), auth_srid integer, srtext varchar(2048), proj4text varchar(2048))""",
    "GRANT SELECT ON spatial_ref_sys TO PUBLIC",
    """CREATE FUNCTION _postgis_system(integer) RETURNS text[] STABLE STRICT PARALLEL SAFE
    RETURN (SELECT ARRAY[auth_name::text, auth_srid::text, srtext::text, proj4text::text]
            FROM spatial_ref_sys WHERE srid = $1)""",
    """CREATE FUNCTION _postgis_srid(text, integer) RETURNS integer STABLE STRICT PARALLEL SAFE
    RETURN (SELECT min(srid) FROM spatial_ref_sys
            WHERE upper(auth_name::text) = upper($1) AND auth_srid = $2)""",
    """CREATE FUNCTION get_proj4_from_srid(integer) RETURNS text IMMUTABLE STRICT PARALLEL SAFE
    RETURN (_postgis_system($1))[4]""",
)
FILLING: Final = """
INSERT INTO spatial_ref_sys SELECT * FROM _postgis_known_systems();
SELECT pg_catalog.pg_extension_config_dump('spatial_ref_sys', pg_catalog.format(
    'WHERE NOT srid <@ %L::int4multirange',
    pg_catalog.range_agg(pg_catalog.int4range(srid, srid, '[]'::text))))
FROM spatial_ref_sys"""
"""pg_dump then writes only the rows that users have added."""


class ReferenceSystem(NamedTuple):
    """A row of ``spatial_ref_sys``, without its SRID."""

    authority: str | None
    code: str | None
    wkt: str | None
    proj: str | None

    @property
    def definitions(self) -> tuple[str, ...]:
        """What PROJ may be given for it, the best first."""
        name = self.authority and self.code and f"{self.authority}:{self.code}"
        return tuple(filter(None, (name, self.wkt, self.proj)))


def known_systems() -> list[tuple[int, str, int, str, str]]:
    """Return the rows that ``spatial_ref_sys`` begins with."""
    return in_child(_listed_systems)


@cache
def _listed_systems() -> list[tuple[int, str, int, str, str]]:
    library, rows = pyproj(), {}
    kinds = [f"{kind}_CRS" for kind in _KINDS]
    with warnings.catch_warnings(action="ignore"):  # That PROJ's strings say less than WKT does.
        for authority in _AUTHORITIES:
            for each in library.database.query_crs_info(authority, kinds, allow_deprecated=True):
                if each.code.isdigit() and (code := int(each.code)) not in rows:
                    system = library.CRS(f"{authority}:{code}")
                    wkt = _exported(system.to_wkt, "WKT1_GDAL") or _exported(system.to_wkt)
                    proj = _exported(system.to_proj4).replace(" +type=crs", " ")
                    rows[code] = code, authority, code, wkt, proj
    alias = _WEB_MERCATOR_ALIAS
    rows[alias] = alias, "spatialreferencing.org", alias, *rows[3857][3:]
    return sorted(rows.values())


def _exported(export: Any, *version: str) -> str:
    """Return a system in a form, "" if that cannot express it or its column cannot hold it."""
    try:
        text = export(*version) or ""
    except pyproj().exceptions.CRSError:
        return ""
    return text if len(text) <= _TEXT_LENGTH_MAX else ""


def _missing(srid: int) -> InternalError:
    return InternalError(f"Cannot find SRID ({srid}) in spatial_ref_sys")


@lru_cache(64)
def geographic_system(srid: int) -> Any:
    """Return pyproj's CRS for a geography's SRID; XX000, 22023.

    The input of a type reads no table, so PROJ's own database answers.
    """
    library = pyproj()
    for authority in _AUTHORITIES:
        try:
            found = library.CRS(f"{authority}:{srid}")
        except library.exceptions.CRSError:
            continue
        if not found.is_geographic:
            break
        return found
    else:
        if srid != _WEB_MERCATOR_ALIAS:
            raise _missing(srid)
    raise InvalidParameterValue("Only lon/lat coordinate systems are supported in geography.")


def check_geographic(srid: int) -> None:
    """Raise unless a geography may have an SRID. A node that cannot tell lets it pass."""
    if srid != WGS84 and is_installed("pyproj") and is_installed("shapely"):
        geographic_system(srid)


def _extension(catalog: Catalog) -> Extension:
    extension = catalog.snapshot.find(Extension, catalog.database_id, "postgis")
    if extension is None:
        raise InternalError('extension "postgis" is not installed')
    return extension


def home_schema(catalog: Catalog) -> str:
    """Return the name of the extension's schema, quoted."""
    return quote_identifier(catalog.schema_name(_extension(catalog).home_id))


def _read(context: ExecutionContext, name: str, result: SqlType, *arguments: int | str) -> Any:
    """Call one of the functions of ``SCRIPT``, once in an execution."""
    key = name, arguments
    if context.cache.get(key) is None:  # An index's context lasts, and a row may come later.
        programs = context.session.programs
        catalog, types = (
            programs.catalog,
            tuple(INT4 if type(x) is int else TEXT for x in arguments),
        )
        named = catalog.snapshot.named(Routine, _extension(catalog).home_id, name)
        (reader,) = (each for each in named if each.id in _extension(catalog).member_ids)
        context.cache[key] = programs.call(
            RoutineCall(reader.id, types, result), context, arguments
        )
    return context.cache[key]


def find_system(context: ExecutionContext, srid: int) -> ReferenceSystem | None:
    """Return a row of ``spatial_ref_sys``."""
    assert TEXT.array is not None
    row = _read(context, "_postgis_system", TEXT.array, srid)
    return None if row is None else ReferenceSystem(*row.elements)


def srid_named(context: ExecutionContext, authority: str, code: int) -> int:
    """Return the SRID that ``spatial_ref_sys`` has for an authority's code, or 0."""
    found = find_system(context, code)
    if found is not None and found[:2] == (authority.upper(), str(code)):
        return code
    return _read(context, "_postgis_srid", INT4, authority, code) or 0


def system_of(context: ExecutionContext, srid: int) -> ReferenceSystem:
    """As ``find_system``; XX000 if there is none."""
    found = find_system(context, srid)
    if found is None:
        raise _missing(srid)
    return found
