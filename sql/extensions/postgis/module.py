"""The extension's types, casts and tables. Other modules add their functions to ``MODULE``."""

from __future__ import annotations

from itertools import groupby
from typing import TYPE_CHECKING, Any, Final

from sql.catalog.operator_classes import OperatorClass
from sql.catalog.packaging.modules import Module
from sql.errors import InternalError
from sql.extensions.postgis import boxes, ewkb, modifiers, systems, values
from sql.extensions.postgis.ewkb import LINE, POINT, POLYGON
from sql.extensions.postgis.libraries import require_libraries
from sql.extensions.postgis.shape import Shape, decode, decode_checked, encode, point

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

MODULE: Final = Module("postgis")
MODULE.check_installable = require_libraries
MODULE.types.update(
    geometry=values.GEOMETRY,
    geography=values.GEOGRAPHY,
    box2d=boxes.BOX2D,
    box3d=boxes.BOX3D,
    spheroid=boxes.SPHEROID,
)
MODULE.comparisons("geometry")
MODULE.comparisons("geography")
MODULE.operator_classes += (
    OperatorClass("btree_geometry_ops", "btree", "geometry", is_default=True),
    OperatorClass("hash_geometry_ops", "hash", "geometry", is_default=True),
    OperatorClass("btree_geography_ops", "btree", "geography", is_default=True),
)
NOT_STRICT: Final = "IMMUTABLE PARALLEL SAFE"


def declare(functions: Mapping[str, Callable[..., Any]], **how: Any) -> None:
    """Add functions by their declarations; ``how`` is as in ``Module.function``."""
    for declaration, code in functions.items():
        MODULE.function(declaration, **how)(code)


def declare_on_shapes(functions: Mapping[str, Callable[..., Any]]) -> None:
    """Add functions whose code takes and returns a ``Shape`` for each geometry."""

    def on_datums(code: Callable[..., Any]) -> Callable[..., Any]:
        def call(*arguments: Any) -> Any:
            result = code(*[decode(each) if type(each) is bytes else each for each in arguments])
            return encode(result) if type(result) is Shape else result

        return call

    declare({declaration: on_datums(code) for declaration, code in functions.items()})


def cast(source: str, target: str, when: str, code: Callable[..., Any], **how: Any) -> None:
    """Add a cast, whose function has its target's name. ``when`` is as in CREATE CAST, or ""."""
    function = f'"{target}"({source})'
    MODULE.function(f"{function} RETURNS {target}", **how)(code)
    context = when and f"AS {when}"
    MODULE.script.append(f"CREATE CAST ({source} AS {target}) WITH FUNCTION {function} {context}")


def checked_wkb(data: bytes) -> bytes:
    """Return the datum of WKB or EWKB whose lines and rings are complete."""
    return encode(decode_checked(data))


def _flat_ordinates(value: bytes, kind: int, target: str) -> tuple[float, ...] | None:
    """Return x and y of a shape's vertices for a type of PostgreSQL; of a polygon, its shell's."""
    shape = decode(value).with_flags(0)
    if shape.kind != kind:
        raise InternalError(f"geometry_to_{target} only accepts {ewkb.KIND_NAMES[kind]}s")
    return tuple((shape.parts or [shape])[0].ordinates) or None


def _line_without_repeats(numbers: tuple[float, ...]) -> Shape:
    line = Shape(LINE, ordinates=numbers)
    return line.of_vertices(LINE, (vertex for vertex, _ in groupby(line.vertices)))


def _of_polygon(numbers: tuple[float, ...]) -> bytes:
    return encode(Shape(POLYGON, parts=[_line_without_repeats(numbers + numbers[:2])]))


def _to_path(value: bytes) -> tuple[float, ...] | None:
    numbers = _flat_ordinates(value, LINE, "path")
    return numbers and (False, *numbers)


def _to_box(box: ewkb.Bounds | None) -> ewkb.Bounds | None:
    return box and box[2:] + box[:2]


_CASTS: Final[tuple[tuple[str, str, str, Callable[..., Any]], ...]] = (
    ("text", "geometry", "IMPLICIT", values.geometry_in),
    ("geometry", "text", "IMPLICIT", values.hex_text),
    ("bytea", "geometry", "IMPLICIT", checked_wkb),
    ("geometry", "bytea", "IMPLICIT", bytes),
    ("bytea", "geography", "IMPLICIT", lambda data: values.to_geography(values.from_wkb(data))),
    ("geography", "bytea", "IMPLICIT", bytes),
    ("geometry", "geography", "IMPLICIT", values.to_geography),
    (
        "geography",
        "geometry",
        "",
        lambda v: ewkb.with_srid(v, ewkb.srid_of(v) or ewkb.WGS84),
    ),
    ("geometry", "box2d", "IMPLICIT", ewkb.bounds),
    ("geometry", "box3d", "IMPLICIT", boxes.box3d_of),
    ("box2d", "geometry", "IMPLICIT", boxes.shape_of_bounds),
    ("box3d", "geometry", "IMPLICIT", boxes.shape_of_box3d),
    ("box2d", "box3d", "IMPLICIT", lambda box: (*box[:2], 0.0, *box[2:], 0.0, 0)),
    ("box3d", "box2d", "IMPLICIT", boxes.flat_box),
    ("geometry", "box", "ASSIGNMENT", lambda value: _to_box(ewkb.bounds(value))),
    ("box3d", "box", "IMPLICIT", lambda box: _to_box(boxes.flat_box(box))),
    ("geometry", "point", "", lambda value: _flat_ordinates(value, POINT, "point")),
    ("geometry", "path", "", _to_path),
    ("geometry", "polygon", "", lambda value: _flat_ordinates(value, POLYGON, "polygon")),
    ("point", "geometry", "", lambda numbers: point(*numbers)),
    ("path", "geometry", "", lambda path: encode(_line_without_repeats(path[1:]))),
    ("polygon", "geometry", "", _of_polygon),
)
for _cast in _CASTS:
    cast(*_cast)
for _name in ("geometry", "geography"):
    _fitting = f"{_name}({_name}, integer, boolean)"
    MODULE.function(f"{_fitting} RETURNS {_name}")(lambda v, typmod, _: modifiers.fit(v, typmod))
    MODULE.function(f"{_name}_typmod_out(integer) RETURNS cstring")(modifiers.show)
    MODULE.script.append(f"CREATE CAST ({_name} AS {_name}) WITH FUNCTION {_fitting} AS IMPLICIT")

declare(
    {
        "postgis_typmod_dims(integer) RETURNS integer": lambda typmod: (
            None if typmod < 0 else ewkb.WIDTHS[modifiers.limits_of(typmod).flags]
        ),
        "postgis_typmod_srid(integer) RETURNS integer": lambda n: modifiers.limits_of(n).srid,
        "postgis_typmod_type(integer) RETURNS text": lambda n: modifiers.limits_of(n).word,
    }
)
MODULE.function(
    "_postgis_known_systems() RETURNS TABLE"
    " (srid integer, auth_name text, auth_srid integer, srtext text, proj4text text)",
    options="STABLE",
)(systems.known_systems)
MODULE.script += systems.SCRIPT
MODULE.filling = systems.FILLING

_COLUMNS: Final = """
FROM pg_catalog.pg_attribute a
JOIN pg_catalog.pg_class c ON c.oid = a.attrelid
JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
WHERE a.atttypid = '{}'::regtype AND NOT a.attisdropped AND c.relkind IN ('r', 'v', 'm', 'f', 'p')
    AND NOT pg_is_other_temp_schema(c.relnamespace)
    AND has_table_privilege(c.oid, 'SELECT'::text)"""
MODULE.script += (
    # A column without a modifier may have checks such as ``st_srid(geom) = 4326`` in its place.
    r"""CREATE FUNCTION _postgis_checked(oid, smallint, text) RETURNS text STABLE STRICT
    RETURN (SELECT min(substring(pg_get_constraintdef(oid),
                                 '(?i)'::text || $3 || '\([^()]*\) = ''?(\w+)'::text))
            FROM pg_catalog.pg_constraint WHERE conrelid = $1 AND conkey = ARRAY[$2])""",
    f"""CREATE VIEW geometry_columns AS
SELECT current_database()::varchar(256) AS f_table_catalog, n.nspname AS f_table_schema,
    c.relname AS f_table_name, a.attname AS f_geometry_column,
    coalesce(postgis_typmod_dims(a.atttypmod),
             _postgis_checked(c.oid, a.attnum, 'ndims'::text)::integer, 2) AS coord_dimension,
    coalesce(nullif(postgis_typmod_srid(a.atttypmod), 0),
             _postgis_checked(c.oid, a.attnum, 'srid'::text)::integer, 0) AS srid,
    regexp_replace(coalesce(nullif(upper(postgis_typmod_type(a.atttypmod)), 'GEOMETRY'::text),
                            _postgis_checked(c.oid, a.attnum, 'geometrytype'::text),
                            'GEOMETRY'::text), 'ZM?$'::text, ''::text)::varchar(30) AS type
{_COLUMNS.format("geometry")}""",
    f"""CREATE VIEW geography_columns AS
SELECT current_database() AS f_table_catalog, n.nspname AS f_table_schema,
    c.relname AS f_table_name, a.attname AS f_geography_column,
    postgis_typmod_dims(a.atttypmod) AS coord_dimension, postgis_typmod_srid(a.atttypmod) AS srid,
    postgis_typmod_type(a.atttypmod) AS type
{_COLUMNS.format("geography")}""",
    # Clients that were written when it was a table still write to it.
    *(
        f"CREATE RULE geometry_columns_{verb} AS ON {verb} TO geometry_columns DO INSTEAD NOTHING"
        for verb in ("insert", "update", "delete")
    ),
    "GRANT SELECT ON geometry_columns, geography_columns TO PUBLIC",
)
