"""ST_Transform, which PROJ computes from the definitions in ``spatial_ref_sys``."""

from __future__ import annotations

import re
import warnings
from array import array
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final

from sql.errors import InternalError
from sql.extensions.postgis import ewkb
from sql.extensions.postgis.geos import is_tame
from sql.extensions.postgis.libraries import in_child, pyproj
from sql.extensions.postgis.module import MODULE
from sql.extensions.postgis.systems import find_system, system_of
from sql.extensions.postgis.values import from_wkb

if TYPE_CHECKING:
    from sql.functions.context import ExecutionContext

_BATCH_VERTICES: Final = 4096
"""So many are given to PROJ at once, which the timer cannot interrupt."""
_DEFINITION_LENGTH_MAX: Final = 8192
_NAME: Final = re.compile(r"(EPSG|ESRI):[0-9]{1,9}")
_PATH: Final = re.compile(r"(?:^|[^\w )+]|\W[)+]) */|\\")
"""A slash that follows no word, as that of "WGS 84 / UTM" does. PROJ would open the file as the
node, whichever role has named it, and it skips semicolons, plus signs and several kinds of quotes.
"""
_ERROR_NUMBERS: Final = {
    "Invalid coordinate": 2049,
    "Point outside of projection domain": 2050,
}

warnings.filterwarnings("ignore", module=r"pyproj\.")


def _system(definitions: tuple[str, ...]) -> Any:
    library = pyproj()
    for text in definitions:
        if len(text) <= _DEFINITION_LENGTH_MAX and not _PATH.search(text):
            try:
                return library.CRS(text)
            except library.exceptions.CRSError:
                continue
    raise InternalError(f"could not parse proj string '{(*definitions, '')[0]}'")


@lru_cache(64)
def _transformer(source: tuple[str, ...], target: tuple[str, ...]) -> Any:
    library = pyproj()
    try:
        return library.Transformer.from_crs(_system(source), _system(target), always_xy=True)
    except library.exceptions.ProjError:
        message = f"could not form projection from '{source[0]}' to '{target[0]}'"
        raise InternalError(message) from None


@lru_cache(64)
def _is_built_in(definition: str) -> bool:
    """Tell whether a definition only names a system of PROJ's own database."""
    if not _NAME.fullmatch(definition):
        return False
    try:
        pyproj().CRS(definition)
    except pyproj().exceptions.CRSError:
        return False
    return True


def transformed(
    value: bytes, source: tuple[str, ...], target: tuple[str, ...], srid: int, *, own: str = ""
) -> bytes:
    """Return a shape in another system. Each system is the first usable one of its definitions.

    A child process reads the definitions of users (ADR 0185); ``own`` is one that nodedb has made.
    """
    firsts = (each[0] if each else "?" for each in (source, target))
    if all(each == own or _is_built_in(each) for each in firsts) and is_tame(value):
        return _transformed(value, source, target, srid)
    return in_child(_transformed, value, source, target, srid)


def _transformed(
    value: bytes, source: tuple[str, ...], target: tuple[str, ...], srid: int
) -> bytes:
    transformer, flags = _transformer(source, target), ewkb.header(value).flags
    width, moved = ewkb.WIDTHS[flags], 3 if flags & ewkb.HAS_Z else 2
    result = bytearray(value)
    for _, start, count in ewkb.runs(value):
        end = start + 8 * width * count
        for at in range(start, end, 8 * width * _BATCH_VERTICES):
            piece = slice(at, min(at + 8 * width * _BATCH_VERTICES, end))
            numbers = array("d", value[piece])
            try:
                axes = transformer.transform(
                    *(numbers[axis::width] for axis in range(moved)), errcheck=True
                )
            except pyproj().exceptions.ProjError as error:
                raise _failure(str(error)) from None
            for axis, ordinates in enumerate(axes):
                numbers[axis::width] = ordinates
            result[piece] = numbers.tobytes()
    return ewkb.with_srid(from_wkb(bytes(result)), srid)


def _failure(message: str) -> InternalError:
    for reason, number in _ERROR_NUMBERS.items():
        if reason in message:
            return InternalError(f"transform: {reason} ({number})")
    return InternalError(f"transform: {message.removeprefix('transform error: ')}")


@MODULE.function(
    "ST_Transform(geometry, integer) RETURNS geometry",
    "ST_Transform(geom geometry, to_proj text) RETURNS geometry",
    "ST_Transform(geom geometry, from_proj text, to_proj text) RETURNS geometry",
    "ST_Transform(geom geometry, from_proj text, to_srid integer) RETURNS geometry",
    context=True,
)
def transform(context: ExecutionContext, value: bytes, *systems: int | str) -> bytes | None:
    """Take a shape to the last of one or two systems, each an SRID or a definition."""
    source, target = (ewkb.srid_of(value), *systems)[-2:]
    srids = [each for each in (source, target) if isinstance(each, int)]
    if len(srids) == 1 and find_system(context, srids[0]) is None:
        return None  # As in PostGIS, beside a definition an unknown SRID is no error.
    if target == 0:
        raise InternalError("ST_Transform: 0 is an invalid target SRID")
    if source == 0:
        raise InternalError("ST_Transform: Input geometry has unknown (0) SRID")
    srid = target if isinstance(target, int) else 0
    if srids and source == target:
        return ewkb.with_srid(value, srid)
    old, new = (
        system_of(context, each).definitions if isinstance(each, int) else (each,)
        for each in (source, target)
    )
    return transformed(value, old, new, srid)
