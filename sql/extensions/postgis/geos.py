"""Calls of GEOS, through shapely.

GEOS looks for no signals, and some values crash it. So a call runs in a child process unless it is
known to be quick and safe (ADR 0185). As in PostGIS, GEOS is not told of measures, and a result has
Z only if an argument has. It is given no curves.
"""

from __future__ import annotations

import pickle
import struct
import warnings
from functools import lru_cache
from math import hypot
from operator import attrgetter
from typing import Any, Final

from sql.errors import FeatureNotSupported, InternalError
from sql.extensions.postgis import ewkb
from sql.extensions.postgis.ewkb import COLLECTION, HAS_M, HAS_Z, LINE, POINT, POLYGON
from sql.extensions.postgis.libraries import in_child, require_libraries, shapely
from sql.extensions.postgis.noding import noded_together
from sql.extensions.postgis.shape import Shape, decode, encode

_LINEAR_BYTES_MAX: Final = 1 << 20
"""Of the arguments of a call on the loop whose time grows as they do."""
_QUADRATIC_BYTES_MAX: Final = 1 << 11
"""The same for a distance, in which each edge is compared with each other one."""
_UNSORTED_VERTICES_MAX: Final = 16
"""Relating sorts the edges that meet in a point by their angles, which are inexact. C++ sorts up
to 16 items by insertion, and with more it may leave its array if the order contradicts itself."""
_SUMS: Final = frozenset(
    ("area", "centroid", "is_ccw", "length", "line_interpolate_point", "line_locate_point")
)
"""Each makes one pass over the vertices."""
_DISTANCES: Final = frozenset(("distance", "shortest_line"))
_RELATIONS: Final = frozenset(
    ("contains", "contains_properly", "covered_by", "covers", "crosses", "disjoint", "equals",
     "intersects", "overlaps", "relate", "touches", "within", "is_ring", "is_simple",
     "is_valid_reason")
)  # fmt: skip
"""Each relates two shapes, or the parts of one."""
_REMEMBERED_BYTES_MAX: Final = 1 << 16
_REMEMBERED_MAX: Final = 16
_remembered: Final[dict[bytes, Any]] = {}
"""The results of the last calls in a child, by their requests."""
_KEPT_BYTES_MAX: Final = 1 << 18
_TAME_MAX: Final = 1e60
"""GEOS's products of greater numbers may overflow, and some of its loops then never end."""
_OVERLAYS: Final = ("intersection", "difference", "union")

warnings.filterwarnings("ignore", category=RuntimeWarning, module=r"shapely\.")


def unsupported(kind: int) -> FeatureNotSupported:
    """Return the error for a kind of shape that PostGIS's function takes, and this one not."""
    return FeatureNotSupported(f"this function does not support type {ewkb.KIND_NAMES[kind]}")


def require_straight(shape: Shape) -> Shape:
    """Return a shape of the seven kinds that all libraries know; 0A000 for the others."""
    for each in shape.walk():
        if each.kind > COLLECTION:
            raise unsupported(each.kind)
    return shape


def _without_empty_parts(shape: Shape) -> Shape:
    """Leave out empty members and holes, on which some functions of GEOS crash."""
    if shape.kind < ewkb.POLYGON:
        return shape
    members = (_without_empty_parts(each) for each in shape.parts if not each.is_empty)
    return shape.of_parts(shape.kind, members)


def completed(shape: Shape, *, is_ring: bool = False) -> Shape:
    """Repeat first vertices where lines are too short for GEOS, or rings are open."""
    if shape.kind != LINE:
        parts = [completed(each, is_ring=shape.kind == POLYGON) for each in shape.parts]
        return shape._replace(parts=parts)
    numbers, width = shape.ordinates, shape.width
    is_open = is_ring and numbers[:2] != numbers[-width:][:2]
    missing = max(is_open, (4 if is_ring else 2) - len(numbers) // width)
    if not missing:
        return shape
    vertices = shape.vertices
    return shape.of_vertices(LINE, vertices + vertices[:1] * missing)


def _converted(value: bytes) -> Any:
    kind, flags, _, _ = ewkb.header(value)
    if kind != POINT or flags & HAS_M:
        shape = completed(_without_empty_parts(require_straight(decode(value))))
        value = encode(shape.with_flags(flags & HAS_Z))
    return shapely().from_wkb(value)


_kept: Final = lru_cache(64)(_converted)


def to_shapely(value: bytes) -> Any:
    """Return a datum as a geometry of shapely, without measures. Recent ones are kept."""
    return _kept(value) if len(value) <= _KEPT_BYTES_MAX else _converted(value)


def from_shapely(geometry: Any, srid: int = 0, *, has_z: bool = False) -> bytes:
    """Return the datum of a geometry of shapely."""
    library = shapely()
    if has_z and library.has_z(geometry):
        if library.get_type_id(geometry) >= ewkb.MULTIPOINT:  # Its members may differ.
            parts = [decode(from_shapely(each, has_z=True)) for each in geometry.geoms]
            if any(not (each.flags or each.is_empty) for each in parts):
                raise InternalError("lwcollection_construct: mixed dimension geometries: 2/0")
            kind = int(library.get_type_id(geometry))
            return encode(Shape(kind, HAS_Z, srid, (), [p.with_flags(HAS_Z) for p in parts]))
        data = library.to_wkb(geometry, output_dimension=3, byte_order=1)
    else:
        data = library.to_wkb(geometry, output_dimension=2, byte_order=1)
    return encode(decode(data)._replace(srid=srid))


def call(function: str, *arguments: Any, **options: Any) -> Any:
    """Call a function of shapely. Datums, also in lists, stand for geometries in both directions.

    The caller has checked that they have one SRID. Raises XX000 with GEOS's message.
    """
    values = _datums([*arguments, *options.values()])
    srid = ewkb.srid_of(values[0]) if values else 0
    has_z = any(ewkb.header(each).flags & HAS_Z for each in values)
    request = function, arguments, options, srid, has_z
    if _is_quick_and_safe(function, values) and all(map(is_tame, values)):
        return _compute(*request)
    require_libraries()
    # Planning cannot wait for a child, so a call with constants comes again for each row.
    key = pickle.dumps(request)
    result = _remembered.pop(key) if key in _remembered else in_child(_compute, *request)
    if len(key) + (len(result) if type(result) is bytes else 0) <= _REMEMBERED_BYTES_MAX:
        _remembered[key] = result
        if len(_remembered) > _REMEMBERED_MAX:
            del _remembered[next(iter(_remembered))]
    return result


def _is_quick_and_safe(function: str, values: list[bytes]) -> bool:
    size = sum(map(len, values))
    if function in _SUMS:
        return size <= _LINEAR_BYTES_MAX
    if function not in _DISTANCES and function not in _RELATIONS:
        return False
    kinds = [*map(ewkb.kind_of, values)]
    if POINT in kinds and COLLECTION not in kinds:
        return size <= _LINEAR_BYTES_MAX
    if function in _DISTANCES:
        return size <= _QUADRATIC_BYTES_MAX
    return COLLECTION not in kinds and all(
        sum(run[2] for run in ewkb.runs(each)) <= _UNSORTED_VERTICES_MAX for each in values
    )


def is_tame(value: bytes) -> bool:
    """Tell whether products of a shape's ordinates in the plane are finite."""
    width = ewkb.WIDTHS[ewkb.header(value).flags]
    for _, at, count in ewkb.runs(value):
        numbers = struct.unpack_from(f"<{count * width}d", value, at)
        if not hypot(*numbers[::width], *numbers[1::width]) < _TAME_MAX:
            return False
    return True


def _datums(arguments: list[Any]) -> list[bytes]:
    listed = (one for each in arguments for one in (each if type(each) is list else (each,)))
    return [each for each in listed if type(each) is bytes]


def _argument(given: Any) -> Any:
    if type(given) is list:
        return [to_shapely(each) for each in given]
    return to_shapely(given) if type(given) is bytes else given


def _without_points_in(shape: Shape, other: bytes) -> Shape:
    """Empty the points that lie in another shape. GEOS subtracts no line from a collection's."""
    places = [each.vertices[0][:2] for each in shape.walk() if each.kind == POINT and each.vertices]
    if not places:
        return shape
    tree = shapely().STRtree(shapely().points(places))
    covered = {places[at] for at in tree.query(to_shapely(other), "intersects").tolist()}

    def rest(part: Shape) -> Shape:
        if part.kind == POINT and tuple(part.ordinates[:2]) in covered:
            return part._replace(ordinates=())
        return part._replace(parts=[*map(rest, part.parts)])

    return rest(shape)


def _overlaid(function: str, values: tuple[bytes, ...]) -> tuple[bytes, ...]:
    """Rewrite the arguments of an overlay so that GEOS gets it right for collections too."""
    if COLLECTION not in map(ewkb.kind_of, values) or not all(map(is_tame, values)):
        return values
    left, right = noded_together([completed(require_straight(decode(each))) for each in values])
    if function == "difference":
        left = _without_points_in(left, values[1])
    # GEOS fails if it subtracts a collection from an empty shape.
    return encode(left), encode(left if left.is_empty else right)


def _compute(
    function: str,
    arguments: tuple[Any, ...],
    options: dict[str, Any],
    srid: int,
    has_z: bool,  # noqa: FBT001  a pickled tuple
) -> Any:
    library = shapely()
    try:
        if function in _OVERLAYS and not options.get("grid_size"):
            arguments = _overlaid(function, arguments)
        named = {name: _argument(each) for name, each in options.items()}
        result = attrgetter(function)(library)(*map(_argument, arguments), **named)
    except (library.errors.ShapelyError, ValueError) as error:
        raise InternalError(str(error).strip() or f"GEOS cannot compute {function}") from None
    if result is None:
        raise InternalError("IllegalArgumentException: encountered NaN/Inf numbers")
    if isinstance(result, library.Geometry):
        return from_shapely(result, srid, has_z=has_z)
    return result.item() if hasattr(result, "item") else result
