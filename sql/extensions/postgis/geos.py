"""Calls of GEOS, through shapely.

GEOS looks for no signals, so a call that may take long runs in a child process. As in PostGIS, it
is not told of measures, and a result has Z only if an argument has. It is given no curves.
"""

from __future__ import annotations

import struct
import warnings
from functools import lru_cache
from math import hypot
from operator import attrgetter
from typing import Any, Final

from sql.errors import FeatureNotSupported, InternalError
from sql.extensions.postgis import ewkb
from sql.extensions.postgis.ewkb import COLLECTION, HAS_M, HAS_Z, POINT
from sql.extensions.postgis.libraries import in_child, require_libraries, shapely
from sql.extensions.postgis.noding import noded_together
from sql.extensions.postgis.shape import Shape, decode, encode

LINEAR_BYTES_MAX: Final = 1 << 20
"""Of the arguments of a call on the loop whose time grows as they do."""
QUADRATIC_BYTES_MAX: Final = 1 << 11
"""The same for other calls, in which each edge may cross each other one."""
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


def _converted(value: bytes) -> Any:
    kind, flags, _, _ = ewkb.header(value)
    if kind >= ewkb.POLYGON or flags & HAS_M:
        shape = _without_empty_parts(require_straight(decode(value)))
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


def call(
    function: str, *arguments: Any, bytes_max: int = QUADRATIC_BYTES_MAX, **options: Any
) -> Any:
    """Call a function of shapely. Datums, also in lists, stand for geometries in both directions.

    The caller has checked that they have one SRID. Raises XX000 with GEOS's message.
    """
    values = _datums([*arguments, *options.values()])
    srid = ewkb.srid_of(values[0]) if values else 0
    has_z = any(ewkb.header(each).flags & HAS_Z for each in values)
    request = function, arguments, options, srid, has_z
    if sum(map(len, values)) <= bytes_max and all(map(_is_tame, values)):
        return _compute(*request)
    require_libraries()
    return in_child(_compute, *request)


def _is_tame(value: bytes) -> bool:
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
    if COLLECTION not in map(ewkb.kind_of, values) or not all(map(_is_tame, values)):
        return values
    left, right = noded_together([require_straight(decode(each)) for each in values])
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
        raise InternalError(str(error).strip()) from None
    if result is None:
        raise InternalError("IllegalArgumentException: encountered NaN/Inf numbers")
    if isinstance(result, library.Geometry):
        return from_shapely(result, srid, has_z=has_z)
    return result.item() if hasattr(result, "item") else result
