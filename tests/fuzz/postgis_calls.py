"""Random calls of the functions of PostGIS, by their names and the types of their arguments."""

from __future__ import annotations

import json
import math
import re
from itertools import groupby
from typing import TYPE_CHECKING, NamedTuple

import shapely
from pyproj import Geod

from sql.extensions.postgis.values import geometry_in

if TYPE_CHECKING:
    import random

SIGNATURES = """
SELECT proname::text, oidvectortypes(proargtypes), prokind::text, format_type(prorettype, NULL)
FROM pg_proc WHERE pronamespace = 'public'::regnamespace ORDER BY 1, 2"""
LEFT_OUT = {
    "only the server calls them": r"\b(cstring|internal)\b|_typmod_in|, integer, boolean\) geo",
    "they tell of the build": r"^postgis_(\w+_version|version|scripts_\w+)\(|^st_memsize",
    "it crashes PostGIS 3.3.2": r"^st_asgml\(integer, geography",
    "they change or read tables": r"^(add|drop|update)geometry|^find_srid|^get_proj4|\(record",
}
"""By reason, a pattern for the text of a signature."""
_SPHERE = Geod(a=1, b=1)
_CENTRES = ((0, 0), (180, 0), (-179.9, 65), (0, 90), (30, -89.5), (180, -89), (13.4, 52.5))
_KINDS = ("POINT", "LINESTRING", "POLYGON", "MULTIPOINT", "MULTILINESTRING", "MULTIPOLYGON")
_FAVOURED = {
    r"azimuth|project|^st_[xyzm]$|^point$|makebox": ("POINT",),
    r"^st_line(sub|inter|merge|from[tw]|string)|offset|shared|isring|pointn|removep|^path$"
    r"|makepolygon|^st_polygon$|(start|end)point": ("LINESTRING",),
    r"(add|set|locate)point": ("LINESTRING", "POINT"),
    r"ring|^polygon$|^st_poly(gon)?from|area": ("POLYGON",),
    r"multipoint|mpoint": ("MULTIPOINT",),
    r"multiline|mline": ("MULTILINESTRING",),
    r"multipoly|mpoly": ("MULTIPOLYGON",),
}
"""By a pattern for functions' names, the kinds that their shapes mostly have, in turn."""
_CONTAINERS = {"st_covers": 1, "st_contains": 1, "st_coveredby": 2, "st_within": 2}
"""Which argument is often a large polygon. Otherwise a shape would rarely lie in the other."""
_PROJECTIONS = ("+proj=merc +datum=WGS84", "+proj=longlat +datum=WGS84", "EPSG:3857", "nonsense")
_WORDS = {
    r"binary|wkb$": ("NDR", "XDR"),
    r"buffer|offset": ("", "quad_segs=2", "endcap=flat join=mitre", "join=bevel", "endcap=no"),
    r"relate": ("T********", "FF*FF****", "212101212", "0FFFFF212", "T"),
    r"makevalid": ("method=structure", "method=linework", "method=other"),
    r"geohash": ("u33db", "9qqj7nmxncgyy4d0dbxqz0", "s", "a"),
    r"transform": _PROJECTIONS,
    r"as[gk]ml": ("", "x"),
}
"""The same for the texts that are no shapes."""


class Signature(NamedTuple):
    name: str
    arguments: str
    kind: str
    result: str

    def __str__(self) -> str:
        return f"{self.name}({self.arguments}) {self.result}"

    @property
    def is_on_globe(self) -> bool:
        return bool(re.search("geog|spher", str(self)))


def _matching(choices: dict[str, tuple[str, ...]], name: str) -> tuple[str, ...]:
    return next((found for pattern, found in choices.items() if re.search(pattern, name)), ())


class CallMaker:
    """The arguments of one call. Its shapes lie near each other, and often share vertices."""

    def __init__(self, chance: random.Random, signature: Signature) -> None:
        self._chance, self._name, self._signature = chance, signature.name, signature
        self._is_on_globe = signature.is_on_globe
        anywhere = chance.uniform(-180, 180), chance.uniform(-90, 90)
        self._centre = chance.choice(
            (*_CENTRES, anywhere, anywhere) if self._is_on_globe else [(2, 1)]
        )
        self._size = chance.choice((1e-5, 1e-3, 0.02, 0.2, 0.6)) if self._is_on_globe else 8
        self._suffix = chance.choice(("",) * 12 + (" Z", " M", " ZM"))
        self._srid = chance.choice((4326,) * 6 + (4269, 4230) if self._is_on_globe else (0, 4326))
        self._places: list[tuple[float, float]] = []
        self._shapes = 0
        self._container = _CONTAINERS.get(self._name)

    def query(self) -> str:
        name, types = self._name, self._signature.arguments.split(", ")
        arguments = [self._argument(each, at) for at, each in enumerate(types)]
        if self._signature.kind != "a":
            return f'SELECT "{name}"({", ".join(arguments)})::text'
        rows = ", ".join(f"({self._argument('geometry', 0)})" for _ in range(3))
        return f"SELECT {name}({', '.join(['g', *arguments[1:]])})::text FROM (VALUES {rows}) v (g)"

    def _moved(self, start: tuple[float, float], turn: float, far: float) -> tuple[float, float]:
        if self._is_on_globe:
            x, y, _ = _SPHERE.fwd(*start, 360 * turn, far)
            return round(x, 9), round(y, 9)
        x, y = (
            start[0] + far * math.sin(math.tau * turn),
            start[1] + far * math.cos(math.tau * turn),
        )
        return round(x * 4) / 4, round(y * 4) / 4

    def _place(self) -> tuple[float, float]:
        chance = self._chance
        if self._places and chance.random() < 0.15:
            return chance.choice(self._places)
        far = 0 if chance.random() < 0.05 else self._size * chance.random()
        self._places.append(self._moved(self._centre, chance.random(), far))
        return self._places[-1]

    def _listed(self, places: list[tuple[float, float]], *, is_ring: bool = False) -> str:
        more = len(self._suffix.strip())
        each = [(*p, *(self._chance.randint(0, 9) for _ in range(more))) for p in places]
        return f"({','.join(' '.join(map(str, v)) for v in each + each[:is_ring])})"

    def _polygon(self, centre: tuple[float, float], size: float) -> str:
        """Return a valid one: a star around a centre, perhaps with a hole."""
        chance, rings = self._chance, []
        for share in (1, 0.2)[: 1 + (chance.random() < 0.25 and size > self._size / 2)]:
            count, sense = chance.randint(4, 7), chance.choice((1, -1))
            turns = (sense * (at + chance.random() / 3) / count for at in range(count))
            ring = [self._moved(centre, t, size * share * chance.uniform(0.6, 1)) for t in turns]
            self._places += ring
            rings.append(self._listed(ring, is_ring=True))
        return f"({','.join(rings)})"

    def _body(self, kind: str) -> str:
        chance = self._chance
        if kind == "POINT":
            return self._listed([self._place()])
        if kind == "LINESTRING":
            places = [self._place() for _ in range(chance.randint(2, 5))]
            if self._is_on_globe:  # PostGIS measures wrongly from an edge without a length.
                places = [place for place, _ in groupby(places)]
                places += [self._moved(places[0], 0.3, self._size)] * (len(places) == 1)
            return self._listed(places)
        if kind == "POLYGON":
            return self._polygon(self._place(), self._size * chance.choice((0.3, 1)))
        if kind == "MULTIPOLYGON":
            centre, turn = self._place(), chance.random()
            centres = (self._moved(centre, turn + half, self._size / 2) for half in (0, 0.5))
            return f"({','.join(self._polygon(each, self._size / 3) for each in centres)})"
        if kind == "GEOMETRYCOLLECTION":
            return (
                f"({','.join(k + self._suffix + self._body(k) for k in chance.sample(_KINDS, 2))})"
            )
        return f"({','.join(self._body(kind[5:]) for _ in range(chance.randint(1, 3)))})"

    def _wkt(self) -> str:
        chance, favoured = self._chance, _matching(_FAVOURED, self._name)
        kind = chance.choice((*_KINDS[:3] * 2, *_KINDS, "GEOMETRYCOLLECTION"))
        if favoured and chance.random() < 0.8:
            kind = favoured[self._shapes % len(favoured)]
        self._shapes += 1
        if self._shapes == self._container and chance.random() < 0.5:
            return f"POLYGON{self._suffix}{self._polygon(self._centre, 1.5 * self._size)}"
        return kind + self._suffix + (" EMPTY" if chance.random() < 0.04 else self._body(kind))

    def _ewkt(self) -> str:
        srid = 4258 if self._chance.random() < 0.01 else self._srid
        return f"SRID={srid};{self._wkt()}" if srid else self._wkt()

    def _number(self, at: int) -> float:
        chance = self._chance
        if "project" in self._name:
            return round(
                chance.uniform(-7, 7) * (1 if at == 2 else chance.choice((1, 1e3, 3e6))), 3
            )
        if self._is_on_globe:
            return round(self._size * 6e6 * chance.uniform(0.1, 1), 3) * chance.choice(
                (1,) * 9 + (0,)
            )
        return chance.choice((0, 0.25, 0.3, 0.5, 0.7, 1, 1, 2.1, 3.3, -1.5))

    def _text(self, at: int) -> str:
        words = _matching(_WORDS, self._name)
        if "geojson" in self._name and "from" in self._name:
            return json.dumps(json.loads(shapely.to_geojson(shapely.from_wkt(self._wkt()))))
        if words and (at or "relate" in self._name or "geohash" in self._name):
            return self._chance.choice(words)
        return self._ewkt() if "ewkt" in self._name else self._wkt()

    def _value(self, type_name: str, at: int) -> object:
        chance = self._chance
        corners = [
            (*self._place(), chance.randint(0, 5)) for _ in range(3 * ("geo" not in type_name))
        ]
        match type_name:
            case "geometry" | "geography":
                return self._ewkt()
            case "geometry[]":
                return (
                    "{" + ":".join(f'"{self._ewkt()}"' for _ in range(chance.randint(1, 3))) + "}"
                )
            case "double precision":
                return self._number(at)
            case "integer" if re.search("srid|transform|from(text|wkb)|envelope$", self._name):
                return chance.choice((4326, 4326, 3857, 32631, 0, 2, 5))
            case "integer" if self._name.startswith("st_as"):
                return chance.choice((0, 1, 2, 2, 3, 3, 5))
            case "integer":
                return chance.choice((0, 1, 1, 2, 2, 3, 5, -1))
            case "boolean":
                return chance.random() < 0.5
            case "bytea":
                return "\\x" + geometry_in(self._ewkt()).hex()
            case "spheroid":
                return chance.choice(('SPHEROID["a",6378137,298.257]', 'SPHEROID["b",6377397,299]'))
            case "box2d" | "box3d":
                width = int(type_name[3])
                sides = ",".join(" ".join(map(str, each[:width])) for each in corners[:2])
                return f"{'BOX3D' if width == 3 else 'BOX'}({sides})"
            case "point" | "path" | "polygon":
                return ",".join(
                    str(each[:2]) for each in corners[: 1 if type_name == "point" else 3]
                )
            case _:
                return self._text(at)

    def _argument(self, type_name: str, at: int) -> str:
        if self._chance.random() < 0.01:
            return f"NULL::{type_name}"
        return f"'{self._value(type_name, at)}'::{type_name}"
