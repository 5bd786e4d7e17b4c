"""table_to_xml and its relatives. Rows are read by queries, with the caller's privileges.

Source: PostgreSQL docs, "Mapping Tables to XML".
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.ast.deparse_names import quote_identifier
from sql.errors import InternalError, InvalidSchemaName, SqlSyntaxError
from sql.functions.implementation import register
from sql.functions.xml import schemas
from sql.functions.xml.constructors import xml_value
from sql.types.scalars.xml import xml_name

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.functions.context import ExecutionContext
    from sql.functions.programs import RowFields
    from sql.types.base import Row

_INSTANCE: Final = ' xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"'
_TABLES: Final = (
    "SELECT relname FROM pg_catalog.pg_class WHERE relnamespace = {} AND relkind IN ('r', 'm', 'v')"
    " AND pg_catalog.has_table_privilege(oid, 'SELECT') ORDER BY relname"
)
_SCHEMAS: Final = (
    "SELECT nspname FROM pg_catalog.pg_namespace WHERE nspname !~ '^pg_'"
    " AND nspname <> 'information_schema' AND pg_catalog.has_schema_privilege(oid, 'USAGE')"
    " ORDER BY nspname"
)


class _Mapping(NamedTuple):
    """The arguments that all of these functions end with."""

    context: ExecutionContext
    nulls: bool
    forest: bool
    namespace: str

    def read(self, query: str) -> tuple[RowFields, list[Row]]:
        found: list[RowFields] = [()]
        rows: list[Row] = []

        def take(fields: RowFields, batch: Sequence[Row]) -> None:
            found[0] = fields
            rows.extend(batch)

        self.context.session.programs.read(query, self.context, take)
        return found[0], rows

    def fields(self, query: str) -> RowFields:
        """Return a query's columns; it finds no row."""
        return self.read(f"SELECT * FROM ({query.rstrip('; ' + chr(10))}\n) s LIMIT 0")[0]

    def start(self, name: str, schema: str | None) -> str:
        """Write a start tag. ``schema`` is None below the top, else what is included, or ""."""
        if schema is None:
            return f"<{name}>\n"
        attributes = _INSTANCE + (f' xmlns="{self.namespace}"' if self.namespace else "")
        if schema and self.namespace:
            attributes += f' xsi:schemaLocation="{self.namespace} #"'
        elif schema:
            attributes += ' xsi:noNamespaceSchemaLocation="#"'
        return f"<{name}{attributes}>\n"

    def element(self, name: str, schema: str | None, content: str) -> str:
        included = f"{schema}\n\n" if schema else ""
        return f"{self.start(name, schema)}\n{included}{content}</{name}>\n"

    def rows(self, fields: RowFields, rows: Sequence[Row], name: str, schema: str | None) -> str:
        """Write rows as elements, for a forest of this name."""
        name = (name or "row") if self.forest else "row"
        start = self.start(name, "" if self.forest and schema is not None else None)
        names = [xml_name(field[0], is_full=True) for field in fields]
        parts = []
        for row in rows:
            parts.append(start)
            for column, field, value in zip(names, fields, row, strict=True):
                if value is not None:
                    parts.append(
                        f"  <{column}>{xml_value(self.context, value, field[1])}</{column}>\n"
                    )
                elif self.nulls:
                    parts.append(f'  <{column} xsi:nil="true"/>\n')
            parts.append(f"</{name}>\n\n")
        return "".join(parts)

    def query(self, query: str, schema: str | None = "", name: str = "") -> str:
        parts: list[str] = []
        budget = self.context.memory

        def take(fields: RowFields, batch: Sequence[Row]) -> None:
            parts.append(self.rows(fields, batch, name, schema))
            budget.charge(len(parts[-1]))

        try:
            self.context.session.programs.read(query, self.context, take)
        finally:
            budget.release(sum(map(len, parts)))
        if self.forest:
            return (f"{schema}\n\n" if schema else "") + "".join(parts)
        return self.element(name or "table", schema, "".join(parts))

    def fields_schema(self, fields: RowFields, path: Sequence[str] = ()) -> str:
        types = schemas.table_types(
            self.context, fields, path, nulls=self.nulls, forest=self.forest
        )
        return schemas.schema_of(types, self.namespace)

    def query_schema(self, query: str) -> str:
        return self.fields_schema(self.fields(query))

    def cursor(self, name: str, count: int) -> str:
        fields, rows = self.context.session.programs.fetch(name, count, self.context)
        content = self.rows(fields, rows, "", "")
        return content if self.forest else self.element("table", "", content)

    def cursor_schema(self, name: str) -> str:
        return self.fields_schema(self.context.session.programs.fetch(name, None, self.context)[0])

    def _path(self, table_id: int) -> tuple[str, str]:
        catalog = self.context.catalog
        relation = catalog.relation_by_id(table_id)
        if relation is None:
            raise InternalError(f"could not open relation with OID {table_id}")
        return catalog.schema_name(relation.schema_id), relation.name

    def table(self, table_id: int, schema: str = "") -> str:
        if self.context.catalog.relation_by_id(table_id) is None:
            raise SqlSyntaxError(f'syntax error at or near "{table_id}"')  # As PostgreSQL's query.
        path = self._path(table_id)
        return self.query(_select(*path), schema, xml_name(path[1], is_full=True))

    def table_schema(self, table_id: int) -> str:
        path = self._path(table_id)
        database = self.context.catalog.database_name
        return self.fields_schema(self.fields(_select(*path)), (database, *path))

    def _tables_in(self, name: str) -> list[str]:
        schema_id = self.context.catalog.schema_id(name)
        if schema_id is None:
            raise InvalidSchemaName(f'schema "{name}" does not exist')
        return [row[0] for row in self.read(_TABLES.format(schema_id))[1]]

    def schema(self, name: str, schema: str | None = "") -> str:
        tables = (
            self.query(_select(name, table), None, xml_name(table, is_full=True)) + "\n"
            for table in self._tables_in(name)
        )
        return self.element(xml_name(name, is_full=True), schema, "".join(tables))

    def _types_in(self, names: Sequence[str]) -> str:
        tables = [self.fields(_select(n, table)) for n in names for table in self._tables_in(n)]
        return schemas.simple_types(self.context, tables)

    def schema_schema(self, name: str) -> str:
        path, forest = (self.context.catalog.database_name, name), self.forest
        members = (
            schemas.member(
                xml_name(table, is_full=True),
                schemas.dotted("RowType" if forest else "TableType", *path, table),
                is_repeated=forest,
            )
            for table in self._tables_in(name)
        )
        own = schemas.dotted("SchemaType", *path)
        body = schemas.complex_type(own, members, "sequence" if forest else "all")
        body += schemas.top_element(xml_name(name, is_full=True), own)
        return schemas.schema_of(self._types_in([name]) + body, self.namespace)

    def _schemas(self) -> list[str]:
        return [row[0] for row in self.read(_SCHEMAS)[1]]

    def database(self, schema: str = "") -> str:
        content = "".join(self.schema(name, None) + "\n" for name in self._schemas())
        name = xml_name(self.context.catalog.database_name, is_full=True)
        return self.element(name, schema, content)

    def database_schema(self) -> str:
        database, names = self.context.catalog.database_name, self._schemas()
        members = (
            schemas.member(
                xml_name(name, is_full=True), schemas.dotted("SchemaType", database, name)
            )
            for name in names
        )
        own = schemas.dotted("CatalogType", database)
        body = schemas.complex_type(own, members, "all")
        body += schemas.top_element(xml_name(database, is_full=True), own)
        return schemas.schema_of(self._types_in(names) + body, self.namespace)


def _select(schema: str, table: str) -> str:
    return f"SELECT * FROM {quote_identifier(schema)}.{quote_identifier(table)}"


def _call(method: Callable[..., str], context: ExecutionContext, *args: Any) -> str:
    return method(_Mapping(context, *args[-3:]), *args[:-3])


def _both(data: Callable[..., str], schema: Callable[..., str], *args: Any) -> str:
    return data(*args, schema(*args))


def _register(name: str, first: str, method: Callable[..., str]) -> None:
    register(f"{name}({first}bool,bool,text)", partial(_call, method), context=True)


for _name, _first, _data, _schema in (
    ("query", "text,", _Mapping.query, _Mapping.query_schema),
    ("table", "regclass,", _Mapping.table, _Mapping.table_schema),
    ("schema", "name,", _Mapping.schema, _Mapping.schema_schema),
    ("database", "", _Mapping.database, _Mapping.database_schema),
):
    _register(f"{_name}_to_xml", _first, _data)
    _register(f"{_name}_to_xmlschema", _first, _schema)
    _register(f"{_name}_to_xml_and_xmlschema", _first, partial(_both, _data, _schema))
_register("cursor_to_xml", "refcursor,int4,", _Mapping.cursor)
_register("cursor_to_xmlschema", "refcursor,", _Mapping.cursor_schema)
