"""Functions of texts that stand for geometries.

Where ``geometry`` and ``geography`` both have a function, a call with a bare literal would be
ambiguous. It chooses the one that takes texts, and so means geometries.
"""

from __future__ import annotations

import re
from typing import Any, Final

from sql.extensions.postgis import formats, measures, processing  # noqa: F401  they declare these
from sql.extensions.postgis.module import MODULE
from sql.extensions.postgis.values import geometry_in

_FUNCTIONS: Final = (
    "ST_AsText(text) RETURNS text",
    "ST_AsEWKT(text) RETURNS text",
    "ST_AsGeoJSON(text) RETURNS text",
    "ST_AsGML(text) RETURNS text",
    "ST_AsKML(text) RETURNS text",
    "ST_AsSVG(text) RETURNS text",
    "ST_Area(text) RETURNS float8",
    "ST_Length(text) RETURNS float8",
    "ST_Centroid(text) RETURNS geometry",
    "ST_Buffer(text, float8) RETURNS geometry",
    "ST_Buffer(text, float8, integer) RETURNS geometry",
    "ST_Buffer(text, float8, text) RETURNS geometry",
    "ST_Intersection(text, text) RETURNS geometry",
    "ST_Intersects(text, text) RETURNS boolean",
    "ST_Covers(text, text) RETURNS boolean",
    "ST_CoveredBy(text, text) RETURNS boolean",
    "ST_Distance(text, text) RETURNS float8",
    "ST_DWithin(text, text, float8) RETURNS boolean",
)


def _declare(declaration: str) -> None:
    name, _, arguments = declaration.partition("(")
    count = 2 if arguments.startswith("text, text") else 1
    own = re.compile(rf"{name}\((\w+ )?geometry")
    found = next(each for symbol, each in MODULE.functions.items() if own.match(symbol))
    start = int(found.needs_context)

    @MODULE.function(declaration, context=found.needs_context)
    def of_texts(*given: Any) -> Any:
        shapes = map(geometry_in, given[start : start + count])
        return found.code(*given[:start], *shapes, *given[start + count :])


for _declaration in _FUNCTIONS:
    _declare(_declaration)
