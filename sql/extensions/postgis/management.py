"""Functions that add and drop columns of shapes, and those that tell versions.

Source: PostGIS manual, "Table Management Functions", "Version Functions".
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.ast.deparse_names import quote_identifier, quote_literal
from sql.catalog.packaging.extensions import EXTENSIONS
from sql.errors import RaiseException
from sql.extensions.postgis.ewkb import KIND_NAMES
from sql.extensions.postgis.libraries import pyproj, shapely
from sql.extensions.postgis.module import MODULE, declare
from sql.extensions.postgis.systems import home_schema
from sql.functions.programs import ModuleProgram

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.programs.host import ProgramHost
    from sql.programs.language import ProgramSource
    from sql.types.base import Row

_VERSION: Final = EXTENSIONS["postgis"].version
_TYPE_WORDS: Final = {"GEOMETRY", *(name.upper() for name in KIND_NAMES.values())}


class _NamedTable(NamedTuple):
    """The table that a call names, and statements about it, which run as the caller."""

    host: ProgramHost
    schema: str
    name: str

    @property
    def home(self) -> str:
        return home_schema(self.host.context.catalog)

    @property
    def quoted(self) -> str:
        return f"{quote_identifier(self.schema)}.{quote_identifier(self.name)}"

    def run(self, text: str) -> list[Row]:
        rows: list[Row] = []
        (statement,) = self.host.parse(text)
        prepared = self.host.prepare(text, statement, is_dynamic=True)
        if text.startswith("SELECT"):
            prepared.stream((), lambda _, batch: rows.extend(batch))
        else:
            prepared.perform()
        return rows

    def alter(self, *changes: str) -> None:
        self.run(f"ALTER TABLE {self.quoted} {', '.join(changes)}")

    def knows(self, srid: int) -> bool:
        text = f"SELECT 1 FROM {self.home}.spatial_ref_sys WHERE srid = {srid}"
        return srid <= 0 or bool(self.run(text))

    def described(self, column: str) -> Row:
        """Return a column's SRID, type and dimensions."""
        names = ", ".join(map(quote_literal, (self.schema, self.name, column)))
        rows = self.run(
            f"SELECT srid, type, coord_dimension FROM {self.home}.geometry_columns"
            f" WHERE (f_table_schema, f_table_name, f_geometry_column) = ({names})"
        )
        if not rows:
            raise RaiseException("column not found in geometry_columns table")
        return rows[0]

    def check(self, what: str, column: str, function: str, wanted: object) -> str:
        name, value = quote_identifier(f"enforce_{what}_{column}"), quote_identifier(column)
        unless = f" OR {value} IS NULL" if what == "geotype" else ""
        return f"ADD CONSTRAINT {name} CHECK ({self.home}.{function}({value}) = {wanted}{unless})"


def _modifier_word(word: str, dimensions: int) -> str:
    """Return ``POINTZ`` for ``POINT`` in three dimensions, and so on."""
    return word if word.endswith("M") else word + {3: "Z", 4: "ZM"}.get(dimensions, "")


def _add_column(table: _NamedTable, column: str, *definition: Any) -> str:
    srid, word, dimensions, has_modifier = definition
    word, srid = word.upper(), max(srid, 0)
    if word.removesuffix("M") not in _TYPE_WORDS or dimensions not in (
        (3,) if word.endswith("M") else (2, 3, 4)
    ):
        raise RaiseException(f'Invalid type name "{word}({dimensions})"')
    if not table.knows(srid):
        raise RaiseException("AddGeometryColumn() - invalid SRID")
    added = f"ADD COLUMN {quote_identifier(column)} {table.home}.geometry"
    if has_modifier:
        table.alter(f"{added}({_modifier_word(word, dimensions)}, {srid})")
    else:
        table.alter(added)
        table.alter(table.check("srid", column, "st_srid", srid))
        table.alter(table.check("dims", column, "st_ndims", dimensions))
        if word != "GEOMETRY":
            table.alter(table.check("geotype", column, "geometrytype", quote_literal(word)))
    return f"{table.schema}.{table.name}.{column} SRID:{srid} TYPE:{word} DIMS:{dimensions} "


def _drop_column(table: _NamedTable, column: str) -> str:
    table.described(column)
    table.alter(f"DROP COLUMN {quote_identifier(column)}")
    return f"{table.schema}.{table.name}.{column} effectively removed."


def _drop_table(table: _NamedTable) -> str:
    table.run(f"DROP TABLE IF EXISTS {table.quoted} RESTRICT")
    return f"{table.schema}.{table.name} dropped."


def _update_srid(table: _NamedTable, column: str, srid: int) -> str:
    _, word, dimensions = table.described(column)
    if not table.knows(srid):
        raise RaiseException(f"invalid SRID: {srid} not found in spatial_ref_sys")
    srid, name, check = max(srid, 0), quote_identifier(column), f"enforce_srid_{column}"
    changed = f"{table.home}.st_setsrid({name}, {srid})"
    if table.run(
        f"SELECT 1 FROM pg_catalog.pg_constraint WHERE conname = {quote_literal(check)}"
        f" AND conrelid = {quote_literal(table.quoted)}::regclass"
    ):
        table.alter(f"DROP CONSTRAINT {quote_identifier(check)}")
        table.run(f"UPDATE {table.quoted} SET {name} = {changed}")
        table.alter(table.check("srid", column, "st_srid", srid))
    else:
        modifier = f"{_modifier_word(word, dimensions)}, {srid}"
        table.alter(f"ALTER {name} TYPE {table.home}.geometry({modifier}) USING {changed}")
    return f"{table.schema}.{table.name}.{column} SRID changed to {srid}"


def _on_table(
    code: Callable[..., str], count: int, _source: ProgramSource, host: ProgramHost, *given: Any
) -> str:
    """Run code for the table that the first ``count`` arguments name; a database is ignored."""
    table = _NamedTable(host, *("", *given[:count])[-2:])
    if not table.schema:
        rows = table.run(
            "SELECT nspname FROM pg_catalog.pg_class c"
            " JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace"
            f" WHERE c.oid = pg_catalog.to_regclass({quote_literal(quote_identifier(table.name))})"
        ) or (table.run("SELECT current_schema") if code is _drop_table else ())
        if not rows:
            raise RaiseException(f"Table '{table.name}' does not occur in the search_path")
        table = table._replace(schema=rows[0][0] or "")
    return code(table, *given[count:])


_NAMES: Final = ("catalog_name varchar", "schema_name varchar", "table_name varchar")
_COLUMN: Final = ", column_name varchar"
for _name, _more, _code in (
    (
        "AddGeometryColumn",
        f"{_COLUMN}, new_srid integer, new_type varchar, new_dim integer,"
        " use_typmod boolean DEFAULT true",
        _add_column,
    ),
    ("DropGeometryColumn", _COLUMN, _drop_column),
    ("DropGeometryTable", "", _drop_table),
    ("UpdateGeometrySRID", f"{_COLUMN}, new_srid integer", _update_srid),
):
    for _count in (1, 2, 3):
        MODULE.function(
            f"{_name}({', '.join(_NAMES[-_count:])}{_more}) RETURNS text", options="VOLATILE STRICT"
        )(ModuleProgram(partial(_on_table, _code, _count)))


@MODULE.function("Find_SRID(varchar, varchar, varchar) RETURNS integer", options="STABLE STRICT")
@ModuleProgram
def _find_srid(_source: ProgramSource, host: ProgramHost, *names: str) -> Any:
    table, (schema, name, column) = _NamedTable(host, *names[:2]), map(quote_literal, names)
    for (srid,) in table.run(
        f"SELECT srid FROM {table.home}.geometry_columns WHERE {schema} IN ('', f_table_schema)"
        f" AND f_table_name = {name} AND f_geometry_column = {column}"
    ):
        return srid
    raise RaiseException(
        "find_srid() - could not find the corresponding SRID - is the geometry registered in the"
        " GEOMETRY_COLUMNS table?  Is there an uppercase/lowercase mismatch?"
    )


def _geos_version() -> str:
    return str(shapely().geos_capi_version_string)


_VERSIONS: Final[dict[str, Callable[[], str]]] = {
    "version": lambda: f"{_VERSION.rpartition('.')[0]} USE_GEOS=1 USE_PROJ=1 USE_STATS=1",
    "lib_version": lambda: _VERSION,
    "scripts_installed": lambda: _VERSION,
    "scripts_released": lambda: _VERSION,
    "geos_version": _geos_version,
    "proj_version": lambda: pyproj().proj_version_str,
    "full_version": lambda: (
        f'POSTGIS="{_VERSION} nodedb" [EXTENSION] GEOS="{_geos_version()}"'
        f' PROJ="{pyproj().proj_version_str}"'
    ),
}
declare({f"postgis_{name}() RETURNS text": code for name, code in _VERSIONS.items()})
