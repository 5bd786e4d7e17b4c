"""Reads from the system catalogs what a move has to know. The queries run on either server."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.cli.importer.follow.connections import text_rows
from nodedb.cli.importer.quoting import quoted_names

if TYPE_CHECKING:
    from nodedb.cli.sql_client import SqlClient

_OWN_SCHEMA: Final = (
    "nspname !~ '^pg_' AND nspname NOT IN ('information_schema', 'nodedb_internal')"
)
_OF_EXTENSIONS: Final = "(SELECT objid FROM pg_depend WHERE deptype = 'e')"
_RELATIONS: Final = f"""
    WITH own AS (
        SELECT c.oid, format('%I.%I', nspname, relname) AS name, relkind, relowner, relpersistence,
            relreplident, relispopulated, relfilenode, relnatts
        FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
        WHERE {_OWN_SCHEMA} AND c.oid NOT IN {_OF_EXTENSIONS})
"""
_COLUMNS: Final = "pg_attribute ON attrelid = own.oid AND attnum > 0 AND NOT attisdropped"
_IDENTITY_INDEX: Final = """
    SELECT FROM pg_index WHERE indrelid = own.oid AND indisvalid AND indimmediate
    AND (relreplident = 'd' AND indisprimary OR relreplident = 'i' AND indisreplident)
"""

TABLES: Final = "relkind = 'r'"
SEQUENCES: Final = "relkind = 'S'"
FILLED_VIEWS: Final = "relkind = 'm' AND relispopulated"
HAS_NO_IDENTITY: Final = f"relreplident <> 'f' AND NOT EXISTS ({_IDENTITY_INDEX})"
PUBLISHABLE: Final = f"""
    {TABLES} AND relpersistence = 'p' AND NOT EXISTS (
        SELECT FROM pg_attribute WHERE attrelid = own.oid AND attgenerated <> '' AND (
            EXISTS ({_IDENTITY_INDEX} AND attnum = ANY (indkey))
            OR current_setting('server_version_num')::int >= 180000
            AND NOT EXISTS ({_IDENTITY_INDEX})))
"""
"""Generated columns are not sent, so they cannot identify a row. PostgreSQL 18 would refuse the
application's UPDATEs of such a table, also under REPLICA IDENTITY FULL."""

_DEFINITIONS: Final = f"""{_RELATIONS}
    SELECT what, left(md5(string_agg(definition, ',' ORDER BY definition)), 12) FROM (
        SELECT 'table ' || name, concat_ws(' ', attname, atttypid, atttypmod, attnotnull,
            attidentity, pg_get_expr(adbin, adrelid))
        FROM own JOIN {_COLUMNS} LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
        WHERE relkind IN ('r', 'p')
        UNION ALL SELECT 'the partitions or children of ' || name, inhrelid::text
        FROM own JOIN pg_inherits ON inhparent = own.oid WHERE relkind IN ('r', 'p')
        UNION ALL SELECT 'the privileges on ' || name, concat(c.relowner, relacl, relrowsecurity)
        FROM own JOIN pg_class c USING (oid) WHERE relacl IS NOT NULL OR relrowsecurity
        UNION ALL SELECT 'index ' || name, pg_get_indexdef(oid) FROM own WHERE relkind IN ('i', 'I')
        UNION ALL SELECT 'view ' || name, pg_get_viewdef(oid) FROM own WHERE relkind IN ('v', 'm')
        UNION ALL SELECT 'sequence ' || name, concat_ws(' ', seqincrement, seqmin, seqmax, seqcycle)
        FROM own JOIN pg_sequence ON seqrelid = own.oid
        UNION ALL SELECT format('constraint %I on %s', conname, name), pg_get_constraintdef(c.oid)
        FROM own JOIN pg_constraint c ON conrelid = own.oid
        UNION ALL SELECT format('trigger %I on %s', tgname, name),
            concat(pg_get_triggerdef(t.oid), tgenabled)
        FROM own JOIN pg_trigger t ON tgrelid = own.oid WHERE NOT tgisinternal
        UNION ALL SELECT format('policy %I on %s', polname, name),
            concat(polroles, pg_get_expr(polqual, polrelid), pg_get_expr(polwithcheck, polrelid))
        FROM own JOIN pg_policy ON polrelid = own.oid
        UNION ALL SELECT format('function %I.%I', nspname, proname), pg_get_functiondef(p.oid)
        FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace
        WHERE {_OWN_SCHEMA} AND prokind <> 'a' AND p.oid NOT IN {_OF_EXTENSIONS}
        UNION ALL SELECT 'type ' || format_type(enumtypid, NULL), enumlabel::text FROM pg_enum
        UNION ALL SELECT 'extension ' || extname, extversion FROM pg_extension
    ) AS parts (what, definition) GROUP BY what
"""


class MovedColumn(NamedTuple):
    """A column, as far as the two servers have to agree about it."""

    name: str
    type_name: str
    is_generated: bool


def relations_where(client: SqlClient, condition: str) -> list[str]:
    """Return the quoted names of the users' relations that meet a condition, the oldest first."""
    sql = f"{_RELATIONS} SELECT name FROM own WHERE {condition} ORDER BY oid"
    return [name for (name,) in text_rows(client, sql)]


def columns_by_table(client: SqlClient) -> dict[str, list[MovedColumn]]:
    """Return the columns of every table that holds rows itself."""
    tables: dict[str, list[MovedColumn]] = {}
    for table, name, type_name, generated in text_rows(
        client,
        f"{_RELATIONS} SELECT name, attname, format_type(atttypid, atttypmod), attgenerated "
        f"FROM own LEFT JOIN {_COLUMNS} WHERE {TABLES} ORDER BY name, attnum",
    ):
        columns = tables.setdefault(table, [])
        if name:
            columns.append(MovedColumn(name, type_name, bool(generated)))
    return tables


def copy_out_statement(table: str, columns: list[MovedColumn]) -> str:
    """Return the COPY that reads some columns of a table, without the rows of its children."""
    names = quoted_names([column.name for column in columns])
    return f"COPY (SELECT {names} FROM ONLY {table}) TO STDOUT"


def definition_digests(client: SqlClient) -> dict[str, str]:
    """Return a digest of each definition. Only digests of the same server can be compared."""
    return {row[0]: row[1] for row in text_rows(client, _DEFINITIONS)}


def changed_definitions(client: SqlClient, before: dict[str, str]) -> list[str]:
    """Name what was created, altered or dropped since ``definition_digests`` gave ``before``."""
    return sorted({what for what, _ in before.items() ^ definition_digests(client).items()})


def storage_marks(client: SqlClient) -> dict[str, str]:
    """Return for each table a text that changes when it is rewritten or gets a column."""
    sql = f"{_RELATIONS} SELECT name, concat_ws(' ', relfilenode, relnatts) FROM own WHERE {TABLES}"
    return {row[0]: row[1] for row in text_rows(client, sql)}


def some_of(names: list[str], limit: int = 10) -> str:
    """List names for a message."""
    more = f" and {len(names) - limit:,} more" if len(names) > limit else ""
    return ", ".join(names[:limit]) + more
