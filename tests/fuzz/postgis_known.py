"""Differences from Debian's PostGIS 3.3 whose cause is known. A run counts each of them.

Where it can, PostGIS itself is the judge: it is asked the same in other words, and the cause counts
only if it then answers as nodedb does.
"""

from __future__ import annotations

import re
from functools import reduce
from typing import TYPE_CHECKING

from sql.extensions.postgis.caps import place_of
from sql.extensions.postgis.globe import plus, vector_of
from sql.extensions.postgis.spheroids import spheroid_of
from tests.fuzz.postgis_compare import DIFFERENT, Answer, verdict_of

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

_SHAPE = re.compile(r"('(?:SRID=\d+;)?(?:POINT|LINE|POLY|MULTI|GEOM)[^']*')::\w+")
_PLACE = re.compile(r"[(,]([-\d.e]+) ([-\d.e]+)")
_RELATES = "(intersects|covers|coveredby|contains|within|crosses|overlaps|touches|disjoint|relate)"
_OVERLAYS = "(intersection|difference|union|clipbybox)"
_BY_CALL = {
    "PostGIS reads the ordinates of an empty point from stray memory": (
        r"st_(addpoint|setpoint|linelocatepoint|scale|snaptogrid)\b.*, '[^']*POINT[ ZM]* EMPTY"
    ),
    "PostGIS takes an empty id, or a byte order of NULL, as given": (
        r"st_asgml.*, ''::text\)|st_asbinary.*::geography, NULL"
    ),
    "PostGIS tells some empty shapes' boxes apart": "same_nd.*EMPTY.*EMPTY",
}
"""By cause, a pattern for calls whose arguments have no right answer."""
_PROPERTIES = {
    "orientedenvelope": "ST_Covers(ST_Buffer(ours, 1e-9), ST_Points(a)) AND ST_NPoints(ours) <= 5"
    " AND ST_Area(ours) <= ST_Area(theirs) + 1e-9",
    "simplifypreserve": "ST_Covers(ST_Points(a), ST_Points(ours))"
    " AND ST_NRings(ours) = ST_NRings(theirs) AND (ST_IsValid(ours) OR NOT ST_IsValid(a))",
    "concavehull": "ST_Covers(ST_Buffer(ours, 1e-9), ST_Points(a))"
    " AND ST_Covers(ST_Points(a), ST_Points(ours))",
    "offsetcurve": "(SELECT bool_and(ST_Distance(geom, a) >= 0.9 * abs(size)) IS NOT FALSE"
    " FROM ST_DumpPoints(ours))",
    "delaunay": "size > 0 AND ST_Covers(ST_Points(a), ST_Points(ours))",
    "voronoipolygons": "(SELECT bool_and(ST_Intersects(geom, ST_Points(a))) FROM ST_Dump(ours))",
    "pointonsurface": "ST_Force2D(ours) = ST_Force2D(theirs) AND ST_3DDistance(ours, a) = 0",
    rf'{_OVERLAYS}"': "size > 0 AND ST_HausdorffDistance(ours, theirs) <= size",
}
"""By function, what must hold of a shape that GEOS now computes otherwise.

``a`` and ``size`` are the first shape and the first number among the arguments.
"""
_MATRIX_BY_MEMBERS = """
WITH a AS (SELECT * FROM ST_Dump({})), b AS (SELECT * FROM ST_Dump({})),
cell AS (
    SELECT a.path i, b.path j, at, strpos('F012', substr(ST_Relate(a.geom, b.geom), at, 1)) size
    FROM a, b, generate_series(1, 9) at),
own AS (
    SELECT at, CASE WHEN at IN (3, 6, 7, 8) THEN min(size) ELSE max(size) END size FROM cell
    GROUP BY at, CASE WHEN at IN (3, 6) THEN i WHEN at IN (7, 8) THEN j END)
SELECT string_agg(substr('F012', size, 1), '' ORDER BY at)
FROM (SELECT at, max(size) size FROM own GROUP BY at) matrix
WHERE (SELECT count(*) FROM a, b WHERE ST_Intersects(a.geom, b.geom)) < 2
AND NOT EXISTS (SELECT FROM a, a c WHERE a.path < c.path AND ST_Intersects(a.geom, c.geom))
AND NOT EXISTS (SELECT FROM b, b c WHERE b.path < c.path AND ST_Intersects(b.geom, c.geom))"""
"""The matrix of two shapes from those of their members, or NULL where it does not follow from them.

It follows if the members of each shape lie apart, and at most one pair of members meets.
"""


def _properties(query: str, ours: Answer, theirs: Answer) -> Iterator[tuple[str, str, Answer]]:
    """As ``_second_opinions``, for the functions of ``_PROPERTIES``."""
    shape, size = _SHAPE.search(query), re.search(r"'([^']*)'::double", query)
    if shape and ours.rows and ours.rows[0] and "geography" not in query:
        other = f"'{theirs.rows[0]}'" if theirs.rows and theirs.rows[0] else "NULL"
        row = ", ".join(f"{each}::geometry" for each in (f"'{ours.rows[0]}'", other, shape[1]))
        values = f"(VALUES ({row}, {size[1] if size else 0})) v (ours, theirs, a, size)"
        for name, condition in _PROPERTIES.items():
            if re.search(name, query):
                judge = f"SELECT ({condition})::text FROM {values}"
                yield "GEOS has had another algorithm since 3.11", judge, Answer(["true"])


def _by_members(query: str) -> str:
    """Return a query that unites the intersections of two shapes' members, pair by pair."""
    a, b = (f"{each}::geometry" for each in _SHAPE.findall(query))
    result = "ST_Union(ST_Intersection(a.geom, b.geom))"
    if "::geography" in query:
        plane = f"_ST_BestSRID({a}::geography, {b}::geography)"
        a, b = (f"ST_Transform({each}, {plane})" for each in (a, b))
        result = f"ST_Transform({result}, 4326)::geography"
    return f"SELECT {result}::text FROM ST_Dump({a}) a, ST_Dump({b}) b"


def _second_opinions(query: str, ours: Answer) -> Iterator[tuple[str, str, Answer]]:
    """Yield a cause, a query for PostGIS, and the answer that bears the cause out."""
    name, yes = query.partition("(")[0], Answer(["true"])
    shapes = [f"{each}::geometry" for each in _SHAPE.findall(query)]
    if "NULL::" in query:
        return
    if "distancespher" in name:
        other = "SELECT ST_Distance({}::geography, {}::geography)::text".format(*shapes)
        yield "PostGIS misses that geometries on a spheroid meet", other, ours
    if "cover" in name and "geography" in query:
        # In this projection, great circles are straight lines.
        places = _PLACE.findall(query) or [("0", "0")]
        x, y = place_of(reduce(plus, (vector_of(*map(float, each)) for each in places)))
        systems = f"'+proj=longlat +R=1', '+proj=gnom +R=1 +lon_0={x} +lat_0={y}'"
        pair = ", ".join(f"ST_Transform({each}, {systems})" for each in shapes)
        yield (
            "PostGIS denies that a geography covers what it touches",
            f"{name}({pair})::text",
            ours,
        )
    if "st_buffer" in name and ours.rows and ours.rows[0]:
        own, other = (f"ST_MakeValid(({each})::geometry)" for each in (f"'{ours.rows[0]}'", query))
        other = f"SELECT (ST_Area(ST_SymDifference({own}, {other})) < ST_Area({own}) / 200)::text"
        yield "GEOS 3.11 makes a buffer that differs by less than 0.5 %", other, yes
    if "st_intersection" in name and "SRID=4230" in query and ours.rows and ours.rows[0]:
        other = f"SELECT (ST_HausdorffDistance('{ours.rows[0]}', ({query})::geometry) < 2e-4)::text"
        yield "PROJ 9.1 chooses another shift between datums, some metres off", other, yes
    if "st_area" in name and "'False'" in query and (place := _PLACE.search(query)):
        radius = spheroid_of(int(re.findall(r"SRID=(\d+)", query)[0])).mean_radius
        centre = f"+lon_0={place[1]} +lat_0={place[2]}"
        systems = f"'+proj=longlat +R={radius}', '+proj=gnom +R={radius} {centre}'"
        other = f"SELECT ST_Area(ST_Transform({shapes[0]}, {systems}))::text"
        yield "PostGIS's areas on a sphere differ from its own in a projection", other, ours
    if "asgeojson" in name and "::geography" in query:
        other = query.replace("::geography", "::geometry")
        yield "PostGIS calls the system of every geography EPSG:4326", other, ours
    if re.search(f"{_RELATES}|equals", name) and "GEOMETRYCOLLECTION" in query:
        other = _SHAPE.sub(r"ST_UnaryUnion(\1::geometry)", query)
        yield "GEOS 3.11 takes the members of a collection one by one", other, ours
    if "st_intersection" in name and "GEOMETRYCOLLECTION" in query and "::double" not in query:
        yield (
            "GEOS 3.11 intersects a collection otherwise than its members",
            _by_members(query),
            ours,
        )
    if name.endswith('"st_relate"') and "GEOMETRYCOLLECTION" in query and "::text)" not in query:
        other = _MATRIX_BY_MEMBERS.format(*shapes)
        yield "GEOS 3.11 relates a collection otherwise than its separate members", other, ours
    if "geography_overlaps" in name:
        flat = _SHAPE.sub(r"ST_Force2D(\1::geometry)::geography", query)
        yield "PostGIS lets measures decide whether geographies overlap", flat, ours
    if "3dmakebox" in name:
        yield "PostGIS leaves the corners of a box unsorted", f"{query}::box3d::text", ours
    if "maxdistance" in name:
        other = "SELECT _ST_MaxDistance(ST_Points({}), ST_Points({}))::text".format(*shapes)
        yield "PostGIS misses the greatest distance of some shapes", other, ours
    if re.search(_RELATES, name) and "geography" not in query and len(shapes) == 2:
        other = "SELECT (NOT bool_and(ST_IsValid(g) AND ST_IsSimple(g)))::text"
        other += " FROM (VALUES ({}), ({})) v (g)".format(*shapes)
        yield "a shape is not valid or not simple, and GEOS 3.11 takes it otherwise", other, yes
    if re.search("closestpoint|shortestline", name) and ours.rows and ours.rows[0]:
        other = f"""SELECT (abs(ST_Distance(g, b) + ST_Length(g) - ST_Distance(a, b)) < 1e-9
            AND ST_Distance(g, a) < 1e-9)::text
            FROM (VALUES ('{ours.rows[0]}'::geometry, {", ".join(shapes)})) v (g, a, b)"""
        yield "several places are the nearest", other, yes


def _is_rounding(query: str, ours: Answer, theirs: Answer, ask: Callable[[str], Answer]) -> bool:
    """Tell whether the errors of PostGIS's areas on a sphere, which weigh it, explain a centroid."""
    if "'False'" not in query or not (
        ours.rows and theirs.rows and ours.rows[0] and theirs.rows[0]
    ):
        return False
    other = f"SELECT ST_DWithin('{ours.rows[0]}'::geography, '{theirs.rows[0]}', 0.1)::text"
    return bool(re.search("st_centroid.*POLYGON", query)) and ask(other).rows == ["true"]


def known_cause(query: str, ours: Answer, theirs: Answer, ask: Callable[[str], Answer]) -> str:
    """Return why two answers differ, or ""; ``ask`` puts a query to PostGIS."""
    if ours.sqlstate == "0A000" and re.search("concavehull.*POLYGON", query):
        return "nodedb refuses what shapely lacks"
    if (
        theirs.sqlstate == "XX000"
        and not ours.sqlstate
        and re.search(rf"st_\w*({_RELATES}|{_OVERLAYS}|equals).*GEOMETRYCOLLECTION", query)
        and len(set(re.findall(r"SRID=\d+", query))) < 2
    ):
        return "GEOS 3.11 fails at collections"
    if re.search("(hausdorff|frechet|st_union.g).*SRID=4258", query) and not theirs.sqlstate:
        return "PostGIS overlooks mixed SRIDs"
    if "st_assvg" in query and re.search(r"\de-1\d", str(theirs.rows)):
        return "PostGIS writes an error of rounding into SVG"
    for cause, other, expected in (
        *_second_opinions(query, ours),
        *_properties(query, ours, theirs),
    ):
        if not ours.sqlstate and verdict_of(query, "", expected, ask(other)) != DIFFERENT:
            return cause
    if _is_rounding(query, ours, theirs, ask):
        return "PostGIS's areas on a sphere move a centroid by up to 0.1 m"
    causes = (
        cause
        for cause, pattern in _BY_CALL.items()
        if re.search(pattern, query) and (not ours.sqlstate or "stray" in cause)
    )
    return next(causes, "")
