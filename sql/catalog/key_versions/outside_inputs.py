"""The libraries and data that stored keys depend on, and that a reinstall may change (ADR 0164).

To have indexes, checks, generated columns and partition keys notice a further one, add an entry to
``OUTSIDE_INPUTS``. Its name is stored in descriptors, so it must stay as it is.

An input may have *parts* with versions of their own, such as one time zone. A *label* names an
input or a part: ``stemmers``, or ``time zones:America/Vancouver``.
"""

from __future__ import annotations

import importlib
import re
from functools import cache, partial
from typing import TYPE_CHECKING, Final, NamedTuple

from sql.ast.query import IntegerLiteral, StringLiteral, TypeCast
from sql.catalog.key_versions.input_usage import COMPARISON
from sql.types.characters import unicode
from sql.types.locales.icu import order_version
from sql.types.times import timezone

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from sql.ast.query import FunctionCall
    from sql.catalog.key_versions.input_usage import InputUsage

UNKNOWN: Final = ""
"""In place of a version that nobody has recorded. It differs from that of every node."""
WHOLE_INPUT: Final = ""
"""In place of a part."""
TIME_ZONES: Final = "time zones"
UNICODE: Final = "unicode"
_ZONE_PLACES: Final = {
    ("timezone", 2): 0,
    ("date_trunc", 3): 2,
    ("date_add", 3): 2,
    ("date_subtract", 3): 2,
    ("generate_series", 4): 3,
    ("make_timestamptz", 7): 6,
}
"""By a function's name and number of arguments, the argument that names a zone."""
_ZONE_IN_SOURCE: Final = re.compile(
    r"(?i)(?:at\s+time\s+zone|timezone\s*\()\s*'([^']*)'(?!\s*\|)|(without)\s+time\s+zone"
    r"|time\s*zone|timestamptz|to_timestamp|date_(?:trunc|add|subtract)"
)
_MATCHING: Final = r"regex|similar|substring|initcap|jsonb_path_|json_(?:exists|value|query)"
_MATCHING_OPERATORS: Final = ("~", "~*", "!~", "!~*", "@?")
_WITHOUT_GEOS: Final = re.compile(
    r"st_(?:as\w+|\w+from\w+|force[234]\w+|(?:make)?point[zm]*|(?:set)?srid|transform|[xyzm]"
    r"|[xyz]m(?:in|ax)|ndims|npoints|geometrytype|geohash|isempty|multi|(?:make)?envelope|expand)"
)
_WITH_PROJ: Final = re.compile(
    r"st_(?:transform|askml|area|length|perimeter|distance|dwithin|azimuth|project|segmentize"
    r"|buffer|intersection|centroid)"
)


class OutsideInput(NamedTuple):
    """One library or body of data."""

    name: str
    release: Callable[[], str]
    """Returns what is installed. Every health report asks, so it should not load the library."""
    used_by: str
    """A pattern for the names of the functions, operators, types and extensions that use it."""
    unrecorded: str = UNKNOWN
    """The version that all releases had which did not record this input, if there is only one."""
    parts: Callable[[InputUsage], Iterable[str]] | None = None
    """Returns the parts that a definition uses, which is more exact than ``used_by``."""
    part_version: Callable[[str], str] | None = None
    is_optional: bool = False
    """Whether an extra brings it. Then nodes may differ for good, unless a definition uses it."""


@cache
def package_release(name: str) -> str:
    """Return the version of an installed package; "" without it."""
    from importlib import metadata  # noqa: PLC0415  slow to import

    try:
        return metadata.version(name)
    except metadata.PackageNotFoundError:
        return ""


def has_c_stemmers() -> bool:
    """Tell whether PyStemmer is installed, in the series that gives PostgreSQL's stems."""
    return package_release("PyStemmer").startswith("2.2.")


def _snowball_release() -> str:
    release = package_release("PyStemmer" if has_c_stemmers() else "snowballstemmer")
    return ".".join(release.split(".")[:3])


def _zones(usage: InputUsage) -> Iterator[str]:
    """Yield the zones that constants name. A computed name may be that of any zone."""
    names = [m[1] for text in usage.sources for m in _ZONE_IN_SOURCE.finditer(text) if not m[2]]
    for call in usage.calls:
        if (place := _ZONE_PLACES.get((call.name[-1], len(call.args)))) is not None:
            zone = call.args[place]
            while isinstance(zone, TypeCast):
                zone = zone.operand
            names.append(zone.value if isinstance(zone, StringLiteral) else None)
    for name in names:
        if name is None:
            yield WHOLE_INPUT
        else:
            yield from timezone.files_behind(name)


def _orders(usage: InputUsage) -> list[str]:
    """Return the orders by which expressions compare texts."""
    is_ordering = not usage.names.isdisjoint((COMPARISON, "array_sort", "min", "max"))
    locales = (each for each in usage.locales() if is_ordering or not each.is_deterministic)
    return [each.order for each in locales if each.order]


def _patterns(usage: InputUsage) -> list[str]:
    """Return the whole input if expressions may match a regular expression, or look for words."""
    names, sources = set(usage.names), " ".join(usage.sources).lower()
    names -= {each.name[-1] for each in usage.calls if each.name[-1] not in sources}
    names |= {each.name[-1] for each in usage.calls if not _has_no_pattern(each)}
    is_used = not names.isdisjoint(_MATCHING_OPERATORS) or {"@@", "jsonb"} <= names
    return [WHOLE_INPUT] if is_used or re.search(_MATCHING, " ".join(names)) else []


def _has_no_pattern(call: FunctionCall) -> bool:
    """Tell a ``substring`` by position, and a constant JSON path without ``like_regex``."""
    if call.name[-1] == "substring":
        return any(isinstance(each, IntegerLiteral) for each in call.args[1:])
    path = call.args[1] if call.name[-1].startswith("json") and len(call.args) > 1 else None
    while isinstance(path, TypeCast):
        path = path.operand
    return isinstance(path, StringLiteral) and "like_regex" not in path.value.lower()


def _spatial_calls(usage: InputUsage) -> list[str]:
    is_used = "$libdir/postgis" in usage.names
    return [name for name in usage.names if is_used and name.startswith("st_")]


def _overlays(usage: InputUsage) -> list[str]:
    """Return the whole input if expressions call a function of PostGIS that may ask GEOS."""
    return [] if all(map(_WITHOUT_GEOS.fullmatch, _spatial_calls(usage))) else [WHOLE_INPUT]


def _projections(usage: InputUsage) -> list[str]:
    """Return the whole input if expressions transform shapes, or may measure on a spheroid."""
    return [WHOLE_INPUT] if any(map(_WITH_PROJ.match, _spatial_calls(usage))) else []


def _wrapped_library(
    name: str, package: str, attribute: str, parts: Callable[[InputUsage], list[str]]
) -> OutsideInput:
    """Declare a C library, whose version is an attribute of the package that wraps it."""

    def version(_part: str) -> str:
        return package_release(package) and getattr(importlib.import_module(package), attribute)

    release = partial(package_release, package)
    return OutsideInput(name, release, r"(?!)", parts=parts, part_version=version, is_optional=True)


OUTSIDE_INPUTS: Final = [
    OutsideInput(
        TIME_ZONES,
        lambda: package_release("tzdata"),
        "|".join(rf"^{name}/{count}$" for name, count in _ZONE_PLACES),
        parts=_zones,
        part_version=timezone.rules_version,
    ),
    OutsideInput(
        UNICODE,
        lambda: str(unicode.VERSION),
        r"lower|upper|initcap|casefold|normaliz|unicode_|ic?n?like|similar|regex|substring|~"
        r"|parse_ident|to_ts|\bts_|citext|ltree|pg_trgm|unaccent",
        unrecorded="14",
    ),
    # Under 1, ICU's words had numbers such as ``²``, and ``i`` in any case matched the dotless i.
    OutsideInput("regular expressions", lambda: "2", _MATCHING, unrecorded="1", parts=_patterns),
    OutsideInput("stemmers", _snowball_release, r"to_ts|ts_headline|ts_lexize", unrecorded="2.2.0"),
    OutsideInput(
        "collations",
        lambda: package_release("duckdb"),
        r"(?!)",  # Operands decide, and no pushdown has a collation.
        parts=_orders,
        part_version=order_version,
    ),
    _wrapped_library("GEOS", "shapely", "geos_version_string", _overlays),
    _wrapped_library("PROJ", "pyproj", "proj_version_str", _projections),
]


def labels_of(usage: InputUsage) -> list[str]:
    """Return the inputs and parts that a definition uses, sorted."""
    names, found = " ".join(usage.names), set()
    for each in OUTSIDE_INPUTS:
        if each.parts is not None:
            found |= {f"{each.name}:{part}" if part else each.name for part in each.parts(usage)}
        elif re.search(each.used_by, names):
            found.add(each.name)
    return sorted(found)


def input_name(label: str) -> str:
    """Return the name of a label's input."""
    return label.partition(":")[0]


def _declared(label: str) -> OutsideInput | None:
    return next((each for each in OUTSIDE_INPUTS if each.name == input_name(label)), None)


def present_version(label: str) -> str:
    """Return the version that this process computes by."""
    found, part = _declared(label), label.partition(":")[2]
    version = found and (found.part_version(part) if found.part_version else found.release())
    return version or "absent"


def unrecorded_version(label: str) -> str:
    """Return the version by which a release has computed that kept no record."""
    found = _declared(label)
    return UNKNOWN if found is None else found.unrecorded


def installed_releases() -> dict[str, str]:
    """Return for each input a text that is equal on nodes that have the same."""
    return {each.name: f"[{each.name} {each.release()}]" for each in OUTSIDE_INPUTS}


def releases_behind(function: str, argument_count: int) -> str:
    """Return what another node must have installed to get a built-in function's results."""
    used = (e for e in OUTSIDE_INPUTS if re.search(e.used_by, f"{function}/{argument_count}"))
    return " ".join(each.release() for each in used if each.release() != each.unrecorded)
