"""GeoJSON's geometries.

Source: RFC 7946, and the member ``crs`` of its predecessor of 2008.
"""

from __future__ import annotations

import json
from typing import Any, Final

from sql.errors import InternalError
from sql.extensions.postgis import ewkb
from sql.extensions.postgis.ewkb import COLLECTION, HAS_Z, KIND_NAMES, LINE, MEMBER_KINDS, POINT
from sql.extensions.postgis.libraries import in_child
from sql.extensions.postgis.numbers import number_text
from sql.extensions.postgis.shape import Shape, check_depth, encode

_KINDS: Final = {name.lower(): kind for kind, name in KIND_NAMES.items() if kind <= COLLECTION}
_TEXT_LENGTH_MAX: Final = 1 << 19
"""A longer text is decoded in a child process."""


def _member(holder: Any, name: str) -> Any:
    members = holder.items() if isinstance(holder, dict) else ()
    return next((value for key, value in members if key.lower() == name), None)


def _listed(coordinates: Any) -> list[Any]:
    if not isinstance(coordinates, list):
        raise InternalError("The 'coordinates' in GeoJSON are not an array")
    return coordinates


class _GeoJsonReader:
    """It gives every vertex a height, and notes whether any had one."""

    def __init__(self) -> None:
        self.flags = 0

    def geometry(self, given: Any, depth: int) -> Shape:
        check_depth(depth)
        name = _member(given, "type")
        if name is None:
            raise InternalError("unknown GeoJSON type")
        kind = _KINDS.get(str(name).lower())
        if kind is None:
            raise InternalError("invalid GeoJson representation")
        key = "geometries" if kind == COLLECTION else "coordinates"
        if (content := _member(given, key)) is None:
            raise InternalError(f"Unable to find '{key}' in GeoJSON string")
        if kind != COLLECTION:
            return self._shape(kind, content)
        return Shape(kind, HAS_Z, parts=[self.geometry(x, depth + 1) for x in _listed(content)])

    def _shape(self, kind: int, content: Any) -> Shape:
        blank, items = Shape(kind, HAS_Z), _listed(content)
        if kind in (POINT, LINE):
            positions = [items] if kind == POINT else items
            return blank.of_vertices(kind, (self._vertex(x) for x in positions if x != []))
        inner = MEMBER_KINDS.get(kind, (LINE,))[0]
        return blank.of_parts(kind, (self._shape(inner, each) for each in items))

    def _vertex(self, position: Any) -> list[float]:
        if not isinstance(position, list):
            raise InternalError("The 'coordinates' in GeoJSON are not sufficiently nested")
        if len(position) < 2:
            raise InternalError("Too few ordinates in GeoJSON")
        self.flags |= HAS_Z * (len(position) > 2)
        try:
            return [0.0 if each is None else float(each) for each in (*position, 0.0)[:3]]
        except (TypeError, ValueError):
            raise InternalError("invalid GeoJson representation") from None


def read_geojson(text: str) -> tuple[bytes, str]:
    """Return a datum without an SRID, and the name of its coordinate system or "". Raises XX000."""
    return _read(text) if len(text) <= _TEXT_LENGTH_MAX else in_child(_read, text)


def _read(text: str) -> tuple[bytes, str]:
    try:
        given = json.loads(text, parse_int=float, strict=False)
    except json.JSONDecodeError as error:
        raise InternalError(f"invalid JSON: {error.msg} (at offset {error.pos})") from None
    except RecursionError:
        raise InternalError("nesting too deep") from None
    reader = _GeoJsonReader()
    shape = reader.geometry(given, 0)
    name = _member(_member(_member(given, "crs"), "properties"), "name")
    return encode(shape.with_flags(reader.flags)), name if isinstance(name, str) else ""


def write_geojson(shape: Shape, digits: int, system: str = "", *, has_box: bool = False) -> str:
    """Write a shape without its measures; ``system`` is the name for its member ``crs``."""
    width, more = 3 if shape.flags & HAS_Z else 2, ""
    if system:
        more = f'"crs":{{"type":"name","properties":{{"name":{json.dumps(system)}}}}},'
    if has_box and not (shape.kind == ewkb.COLLECTION and shape.is_empty):
        corners = ewkb.extent(encode(shape)) or ([0.0] * width,) * 2
        places = min(max(digits, 0), 330)
        more += f'"bbox":[{",".join(f"{x:.{places}f}" for c in corners for x in c[:width])}],'

    def coordinates(part: Shape) -> str:
        texts = [
            f"[{','.join([number_text(x, digits) for x in vertex[:width]])}]"
            for vertex in part.vertices
        ]
        if part.kind == POINT and texts:
            return texts[0]
        return f"[{','.join(texts or map(coordinates, part.parts))}]"

    def geometry(part: Shape, members: str = "") -> str:
        if part is not shape and part.kind >= COLLECTION:
            raise InternalError("GeoJson: geometry not supported.")
        if part.kind == COLLECTION:
            content = f'"geometries":[{",".join(map(geometry, part.parts))}]'
        elif part.kind < COLLECTION:
            content = f'"coordinates":{coordinates(part)}'
        else:
            raise InternalError(f"lwgeom_to_geojson: '{part.name}' geometry type not supported")
        return f'{{"type":"{part.name}",{members}{content}}}'

    return geometry(shape, more)
