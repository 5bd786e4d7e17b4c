"""When an answer of nodedb counts as that of PostGIS.

Texts and bytes must be the same. Measures on the globe may differ by a millionth or 1 mm, places by
1 mm, and numbers in the plane by a billionth.
"""

from __future__ import annotations

import math
import re
from typing import NamedTuple

import shapely

from sql.extensions.postgis import ewkb
from sql.extensions.postgis.caps import angle_between
from sql.extensions.postgis.geos import to_shapely
from sql.extensions.postgis.globe import vector_of
from sql.extensions.postgis.shape import decode, encode

SAME, AS_POINT_SETS, DIFFERENT = "agree", "agree as sets of points", "DIFFER"
_PARTS = re.compile(r"(01[0-9A-F]{16,})|(-?\d+(?:\.\d+)?(?:e[-+]?\d+)?)")
_EXACT_TYPES = ("text", "bytea", "json", "jsonb", "integer", "boolean")
_BY_GEOS = re.compile(
    r"intersection|difference|union|buffer|offset|hull|orientedenv|makevalid|merge|polygonize"
    r"|buildarea|voronoi|delaunay|clipby|reduceprec|simplifypres|shared|normalize"
)
"""The functions in whose results GEOS chooses the order of vertices and members."""
_MILLIMETRE = 1e-3 / 6.4e6
"""As an angle on the earth."""


class Answer(NamedTuple):
    """The texts of a call's rows, or its SQLSTATE."""

    rows: list[str | None]
    sqlstate: str = ""


def _is_same_shape(ours: bytes, theirs: bytes, *, is_on_globe: bool, tolerance: float) -> bool:
    parts = [[*decode(each).walk()] for each in (ours, theirs)]
    outlines = [[(*p[:3], len(p.ordinates), len(p.parts)) for p in each] for each in parts]
    if outlines[0] != outlines[1]:
        return False
    flat = 2 if is_on_globe else 0
    return all(
        (not flat or angle_between(vector_of(*a[:2]), vector_of(*b[:2])) <= _MILLIMETRE)
        and all(_is_near(x, y, 1e-9, tolerance) for x, y in zip(a[flat:], b[flat:], strict=True))
        for a, b in zip(decode(ours).all_vertices(), decode(theirs).all_vertices(), strict=True)
    )


def _is_near(ours: float, theirs: float, share: float, least: float) -> bool:
    is_nan = math.isnan(ours) and math.isnan(theirs)
    return is_nan or math.isclose(ours, theirs, rel_tol=share, abs_tol=least)


def _point_set(value: bytes) -> shapely.Geometry:
    shape = decode(value)
    if shape.kind == ewkb.TIN:
        triangles = (each._replace(kind=ewkb.POLYGON) for each in shape.parts)
        value = encode(shape.of_parts(ewkb.COLLECTION, triangles))
    return to_shapely(value)


def _is_same_set(ours: bytes, theirs: bytes) -> bool:
    one, other = _point_set(ours), _point_set(theirs)
    if ewkb.srid_of(ours) != ewkb.srid_of(theirs) or one.is_empty or other.is_empty:
        return one.is_empty and other.is_empty and ewkb.srid_of(ours) == ewkb.srid_of(theirs)
    is_as_large = _is_near(one.area, other.area, 1e-6, 1e-14)
    return is_as_large and bool(shapely.hausdorff_distance(one, other, 0.25) <= 1e-8)


def _verdict_of_row(query: str, result: str, ours: str, theirs: str) -> str:
    name = query.partition("(")[0]
    is_on_globe = "::geography" in query or "spher" in name
    pieces = [_PARTS.split(each) for each in (ours, theirs)]
    if result in _EXACT_TYPES or pieces[0][::3] != pieces[1][::3]:
        return DIFFERENT
    is_rough = (is_on_globe and "azimuth" not in name) or "transform" in name
    verdict, least = SAME, 1e-3 if is_rough else 1e-9
    for at in range(1, len(pieces[0]), 3):
        (shape, number), (their_shape, their_number) = (each[at : at + 2] for each in pieces)
        if shape and their_shape:
            pair = bytes.fromhex(shape), bytes.fromhex(their_shape)
            if not _is_same_shape(*pair, is_on_globe=result == "geography", tolerance=least):
                if not (_BY_GEOS.search(name) and _is_same_set(*pair)):
                    return DIFFERENT
                verdict = AS_POINT_SETS
        elif not (number and their_number) or not _is_near(
            float(number), float(their_number), 1e-6 if is_on_globe else 1e-9, least
        ):
            return DIFFERENT
    return verdict


def verdict_of(query: str, result: str, ours: Answer, theirs: Answer) -> str:
    """Compare the answers to a call whose result has a type."""
    if ours.sqlstate != theirs.sqlstate or len(ours.rows) != len(theirs.rows):
        return DIFFERENT
    verdicts = {
        DIFFERENT if a is None or b is None else _verdict_of_row(query, result, a, b)
        for a, b in zip(ours.rows, theirs.rows, strict=True)
        if a != b
    }
    return next((each for each in (DIFFERENT, AS_POINT_SETS) if each in verdicts), SAME)
