"""The types ``box2d``, ``box3d`` and ``spheroid``. Their datums are tuples, and formats on disk."""

from __future__ import annotations

import re
from typing import Final

from sql.errors import InternalError
from sql.extensions.postgis import ewkb
from sql.extensions.postgis.ewkb import HAS_Z, LINE, POINT, POLYGON, Bounds
from sql.extensions.postgis.numbers import number_text
from sql.extensions.postgis.shape import Shape, encode, rectangle
from sql.types.methods import Storage, TypeMethods

Box3d = tuple[float, float, float, float, float, float, int]
"""The least x, y and z, the greatest, and an SRID. A ``box2d`` is ``Bounds``."""
Spheroid = tuple[str, float, float]
"""The name, the semi-major axis, and the inverse flattening."""

_NUMBER: Final = r"\s*+((?>[-+]?(?:(?:\d+\.?\d*|\.\d+)(?:e[-+]?\d+)?|inf(?:inity)?|nan)))"
_FACES: Final = ("02640", "15731", "01320", "46754", "04510", "23762")
"""The corners of a box's faces: 4 stands for the greatest x, 2 for y and 1 for z."""


def _numbers(text: str, word: str, width: int) -> list[float] | None:
    found = re.match(rf"(?ai){word}\({_NUMBER * width}\s*,{_NUMBER * width}", text)
    if found is None:
        return None
    numbers = [*map(float, found.groups())]
    first, second = numbers[:width], numbers[width:]
    return [*map(min, first, second), *map(max, first, second)]


def _box2d_in(text: str) -> tuple[float, ...]:
    if numbers := _numbers(text, "BOX", 2):
        return tuple(numbers)
    raise InternalError(
        "box2d parser - couldn't parse.  It should look like: BOX(xmin ymin,xmax ymax)"
    )


def _box3d_in(text: str) -> tuple[float, ...]:
    if not text.startswith("BOX3D("):
        raise InternalError("BOX3D parser - doesn't start with BOX3D(")
    if numbers := _numbers(text, "BOX3D", 3):
        return *numbers, 0
    if numbers := _numbers(text, "BOX3D", 2):
        return *numbers[:2], 0.0, *numbers[2:], 0.0, 0
    raise InternalError(
        "BOX3D parser - couldn't parse.  It should look like:"
        " BOX3D(xmin ymin zmin,xmax ymax zmax) or BOX3D(xmin ymin,xmax ymax)"
    )


def _box_out(box: tuple[float, ...]) -> str:
    width = len(box) // 2
    low, high = (" ".join(map(number_text, box[at : at + width])) for at in (0, width))
    return f"{'BOX' if width == 2 else 'BOX3D'}({low},{high})"


def _spheroid_in(text: str) -> Spheroid:
    if not text.startswith("SPHEROID"):
        raise InternalError("SPHEROID parser - doesn't start with SPHEROID")
    found = re.match(rf'(?ai)SPHEROID[\[(]"([^"]{{1,19}})",{_NUMBER},{_NUMBER}', text)
    if found is None:
        raise InternalError("SPHEROID parser - couldnt parse the spheroid")
    return found[1], float(found[2]), float(found[3])


def _spheroid_out(spheroid: Spheroid) -> str:
    return 'SPHEROID("{}",{:.15g},{:.15g})'.format(*spheroid)


def box3d_of(value: bytes) -> Box3d | None:
    """Return a shape's box; None for an empty shape."""
    found, (_, flags, srid, _) = ewkb.extent(value), ewkb.header(value)
    if found is None:
        return None
    low, high = found
    bottom, top = (low[2], high[2]) if flags & HAS_Z else (0.0, 0.0)
    return low[0], low[1], bottom, high[0], high[1], top, srid


def flat_box(box: Box3d) -> Bounds:
    """Return a box without its heights."""
    return box[0], box[1], box[3], box[4]


def shape_of_bounds(box: Bounds, srid: int = 0) -> bytes:
    """Return the point, line or polygon that a box covers."""
    if box[:2] == box[2:]:
        return encode(Shape(POINT, 0, srid, box[:2]))
    is_line = box[0] == box[2] or box[1] == box[3]
    return encode(Shape(LINE, 0, srid, box) if is_line else rectangle(box, srid))


def shape_of_box3d(box: Box3d) -> bytes:
    """Return the point, line, polygon or closed surface that a box covers."""
    blank = Shape(POINT, HAS_Z, box[6])
    corners = [(x, y, z) for x in box[0:6:3] for y in box[1:6:3] for z in box[2:6:3]]
    flat = [axis for axis in range(3) if box[axis] == box[axis + 3]]

    def face(numbers: str) -> Shape:
        return blank.of_parts(
            POLYGON, [blank.of_vertices(LINE, (corners[int(n)] for n in numbers))]
        )

    if len(flat) > 1:
        ends = corners[:1] if len(flat) == 3 else corners[::7]
        return encode(blank.of_vertices(POINT if len(flat) == 3 else LINE, ends))
    if flat:
        return encode(face(("02310", "04510", "02640")[flat[0]]))
    return encode(blank.of_parts(ewkb.SURFACE, map(face, _FACES)))


_TUPLES: Final = Storage(tuple, tuple)
BOX2D: Final = TypeMethods(_box2d_in, _box_out, storage=_TUPLES, length=65)
BOX3D: Final = TypeMethods(_box3d_in, _box_out, storage=_TUPLES, length=52)
SPHEROID: Final = TypeMethods(_spheroid_in, _spheroid_out, storage=_TUPLES, length=65)
