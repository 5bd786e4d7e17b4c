"""pg_catalog's views over the catalogs: pg_tables, pg_indexes, pg_views, pg_stats.

Source: PostgreSQL docs, "System Views".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.inheritance.partitioned_indexes import all_indexes
from sql.catalog.listed.key_triggers import shows_triggers
from sql.functions.implementation import FUNCTIONS
from sql.functions.times.zone_abbreviations import accepted_abbreviations
from sql.system_catalogs.registry import Record, listed_tables, live_table, system_table

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.functions.context import ExecutionContext
    from sql.system_catalogs.catalog_view import CatalogView


@system_table("pg_tables")
def pg_tables(view: CatalogView) -> Iterator[Record]:
    """Tables, with the system's."""
    for item in () if view.is_part else listed_tables(view.postgres):
        if not item.is_view:
            yield _table_row(
                view.schema_names[item.schema_id], item.name, view.role_name(10), indexed=True
            )
    for table in (each for each in view.plain_tables if each.foreign is None):
        yield {
            **_table_row(
                view.schema_names[table.schema_id],
                table.name,
                view.role_name(table.owner),
                indexed=bool(table.primary_name or table.indexes),
            ),
            "hasrules": bool(table.rules),
            "rowsecurity": table.has_row_security,
            "hastriggers": shows_triggers(view.snapshot, table, view.postgres),
        }


def _table_row(schema: str, name: str, owner: str, *, indexed: bool) -> Record:
    return {
        "schemaname": schema,
        "tablename": name,
        "tableowner": owner,
        "hasindexes": indexed,
        "hasrules": False,
        "hastriggers": False,
        "rowsecurity": False,
    }


@live_table("pg_views")
def pg_views(context: ExecutionContext, view: CatalogView) -> Iterator[Record]:
    """List views; the definitions of the system's are not SQL and stay NULL."""
    define = FUNCTIONS["pg_get_viewdef(oid)"].function
    for item in () if view.is_part else listed_tables(view.postgres):
        if item.is_view:
            yield {
                "schemaname": view.schema_names[item.schema_id],
                "viewname": item.name,
                "viewowner": view.role_name(10),
            }
    for stored in view.views:
        yield {
            "schemaname": view.schema_names[stored.schema_id],
            "viewname": stored.name,
            "viewowner": view.role_name(stored.owner),
            "definition": define(context, stored.id),
        }


@live_table("pg_matviews")
def pg_matviews(context: ExecutionContext, view: CatalogView) -> Iterator[Record]:
    """List materialized views."""
    define = FUNCTIONS["pg_get_viewdef(oid)"].function
    for table in view.tables:
        if table.stored_query is not None:
            yield {
                "schemaname": view.schema_names[table.schema_id],
                "matviewname": table.name,
                "matviewowner": view.role_name(table.owner),
                "hasindexes": bool(table.indexes),
                "ispopulated": table.stored_query.is_populated,
                "definition": define(context, table.id),
            }


@live_table("pg_indexes")
def pg_indexes(context: ExecutionContext, view: CatalogView) -> Iterator[Record]:
    """Indexes with their definitions."""
    define = FUNCTIONS["pg_get_indexdef(oid)"].function
    for table in view.tables:
        for index in all_indexes(table):
            yield {
                "schemaname": view.schema_names[table.schema_id],
                "tablename": table.name,
                "indexname": index.name,
                "indexdef": define(context, index.id),
            }


@live_table("pg_sequences")
def pg_sequences(context: ExecutionContext, view: CatalogView) -> Iterator[Record]:
    """Sequences; last_value is NULL before the first nextval, or if the role may not read it."""
    for sequence in view.sequences:
        is_readable = context.catalog.has_privilege(sequence, "rU")
        yield {
            "schemaname": view.schema_names[sequence.schema_id],
            "sequencename": sequence.name,
            "sequenceowner": view.role_name(sequence.owner),
            "data_type": sequence.type_oid,
            "start_value": sequence.start,
            "min_value": sequence.min_value,
            "max_value": sequence.max_value,
            "increment_by": sequence.increment,
            "cycle": sequence.cycle,
            "cache_size": sequence.cache,
            "last_value": context.session.last_value(sequence) if is_readable else None,
        }


@live_table("pg_timezone_abbrevs")
def pg_timezone_abbrevs(context: ExecutionContext, _view: CatalogView) -> Iterator[Record]:
    """Abbreviations of time zones with their offsets now."""
    for abbreviation, offset, is_dst in accepted_abbreviations(context):
        yield {"abbrev": abbreviation, "utc_offset": offset, "is_dst": is_dst}


@live_table("pg_timezone_names")
def pg_timezone_names(context: ExecutionContext, _view: CatalogView) -> Iterator[Record]:
    """Time zones with their offsets now."""
    rows = FUNCTIONS["pg_timezone_names()"].function(context)
    for name, abbreviation, offset, is_dst in rows:
        yield {"name": name, "abbrev": abbreviation, "utc_offset": offset, "is_dst": is_dst}
