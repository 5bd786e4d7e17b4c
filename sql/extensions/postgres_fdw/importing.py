"""IMPORT FOREIGN SCHEMA: a remote catalog's tables as CREATE FOREIGN TABLE statements."""

from __future__ import annotations

from itertools import groupby
from typing import TYPE_CHECKING, Final

from sql.ast.deparse_names import escaped_literal, quote_identifier
from sql.errors import FdwInvalidOptionName, FdwSchemaNotFound
from sql.extensions.postgres_fdw.link import servers_of
from sql.extensions.postgres_fdw.options import as_boolean

if TYPE_CHECKING:
    from sql.ast.foreign import ImportForeignSchema
    from sql.catalog.descriptors.foreign import ForeignServer
    from sql.extensions.postgres_fdw.link import Texts
    from sql.functions.context import ExecutionContext

_DEFAULTS: Final = {
    "import_collate": True,
    "import_default": False,
    "import_generated": True,
    "import_not_null": True,
}
_COLUMNS: Final = """\
SELECT c.relname, c.relispartition, a.attname, format_type(a.atttypid, a.atttypmod), a.attnotnull,
  a.attgenerated, pg_get_expr(d.adbin, d.adrelid), cn.nspname, co.collname
FROM pg_class c
  JOIN pg_namespace n ON n.oid = c.relnamespace
  LEFT JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
  LEFT JOIN pg_attrdef d ON d.adrelid = c.oid AND d.adnum = a.attnum
  LEFT JOIN pg_collation co ON co.oid = a.attcollation AND co.collname <> 'default'
  LEFT JOIN pg_namespace cn ON cn.oid = co.collnamespace
WHERE n.nspname = $1 AND c.relkind IN ('r', 'p', 'v', 'm', 'f')
ORDER BY c.relname, a.attnum"""


async def import_schema(
    context: ExecutionContext, server: ForeignServer, statement: ImportForeignSchema
) -> list[str]:
    """Return a statement for each table; partitions are left out unless they are named."""
    options, schema = dict(_DEFAULTS), statement.remote_schema
    for name, value in statement.options:
        if name not in options:
            raise FdwInvalidOptionName(f'invalid option "{name}"')
        options[name] = as_boolean(name, value)
    remote = await servers_of(context).enter(server.id, 0)
    if not (await remote.ask("SELECT 1 FROM pg_namespace WHERE nspname = $1", [schema])).rows:
        raise FdwSchemaNotFound(
            f'schema "{schema}" is not present on foreign server "{server.name}"'
        )
    statements = []
    rows = (await remote.ask(_COLUMNS, [schema])).rows
    for (table, is_partition), own in groupby(rows, lambda row: (row[0] or "", row[1] == "t")):
        if statement.limit_to is None:
            is_wanted = not is_partition and table not in statement.excepted
        else:
            is_wanted = table in statement.limit_to
        if is_wanted:
            columns = ",\n".join(_column(row[2:], options) for row in own if row[2] is not None)
            statements.append(
                f"CREATE FOREIGN TABLE {quote_identifier(table)} (\n{columns}\n)"
                f" SERVER {quote_identifier(server.name)}\n"
                f"OPTIONS (schema_name {escaped_literal(schema)},"
                f" table_name {escaped_literal(table)});"
            )
    return statements


def _column(row: Texts, options: dict[str, bool]) -> str:
    name, sql_type, not_null, generated, default, schema, collation = (each or "" for each in row)
    text = f"  {quote_identifier(name)} {sql_type} OPTIONS (column_name {escaped_literal(name)})"
    if collation and options["import_collate"]:
        text += f" COLLATE {quote_identifier(schema)}.{quote_identifier(collation)}"
    if generated and options["import_generated"]:
        text += f" GENERATED ALWAYS AS ({default}) {'VIRTUAL' if generated == 'v' else 'STORED'}"
    elif default and not generated and options["import_default"]:
        text += f" DEFAULT {default}"
    return f"{text} NOT NULL" if not_null == "t" and options["import_not_null"] else text
