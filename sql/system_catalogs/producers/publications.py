"""Publications in pg_catalog.

Source: PostgreSQL docs, "pg_publication", "pg_publication_namespace", "pg_publication_rel",
"pg_publication_tables".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.descriptors.publications import (
    ACTIONS,
    Publication,
    PublishedSchema,
    PublishedTable,
)
from sql.catalog.replication.publishing import published_tables, row_filter
from sql.functions.definitions.publications import filter_tree, listed_columns
from sql.functions.definitions.stored_text import shown, tree_text
from sql.system_catalogs.registry import Record, live_table, system_table
from sql.types.array import ArrayValue
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.functions.context import ExecutionContext
    from sql.system_catalogs.catalog_view import CatalogView


@system_table("pg_publication")
def pg_publication(view: CatalogView) -> Iterator[Record]:
    """Publications."""
    for each in view.defined(Publication):
        yield {
            "oid": each.id,
            "pubname": each.name,
            "pubowner": each.owner,
            "puballtables": each.all_tables,
            **{f"pub{action}": action in each.actions for action in ACTIONS},
            "pubviaroot": each.via_root,
            "pubgencols": "s" if each.sends_generated else "n",
        }


@system_table("pg_publication_namespace")
def pg_publication_namespace(view: CatalogView) -> Iterator[Record]:
    """Schemas in publications."""
    for each in view.defined(PublishedSchema):
        yield {"oid": each.id, "pnpubid": each.publication_id, "pnnspid": each.member_id}


@system_table("pg_publication_rel")
def pg_publication_rel(view: CatalogView) -> Iterator[Record]:
    """Tables that publications name."""
    for each in view.defined(PublishedTable):
        table = view.snapshot.table(each.member_id)
        assert table is not None, each.member_id
        yield {
            "oid": each.id,
            "prpubid": each.publication_id,
            "prrelid": table.id,
            "prqual": filter_tree(each, table),
            "prattrs": listed_columns(each, table),
        }


@live_table("pg_publication_tables")
def pg_publication_tables(context: ExecutionContext, view: CatalogView) -> Iterator[Record]:
    """Tables whose changes go out, however they came into their publications."""
    for publication in view.defined(Publication):
        for covered in published_tables(view.snapshot, publication):
            _, table, listed = covered
            columns = table.visible_columns
            if (listed and listed.columns) or Change.PUBLISHED_COLUMNS in view.postgres.changes:
                columns = tuple(table.columns[at] for at in covered.positions)
            condition = row_filter(listed, table)
            yield {
                "pubname": publication.name,
                "schemaname": view.schema_names[table.schema_id],
                "tablename": table.name,
                "attnames": ArrayValue(tuple(each.name for each in columns)) if columns else None,
                "rowfilter": condition
                and shown(context, tree_text(context.catalog.printable(table, condition))),
            }
