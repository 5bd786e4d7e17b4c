"""The rows of ``nodedb_internal.table_distributions``: where each table of a database is stored."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.session.statements.admin.home_names import home_names
from sql.catalog.descriptor import Schema, Table
from sql.catalog.replication.replication_store import HIDDEN_SCHEMAS
from sql.ddl.distribution.distribution import distribution_of

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.types.base import Row


def distribution_rows(session: SessionContext) -> list[Row]:
    """Return the tables and materialized views of the session's database, but no foreign ones."""
    snapshot, metadata = session.catalog().snapshot, session.node.metadata
    schemas = {
        schema.id: schema.name
        for schema in snapshot.all(Schema)
        if schema.database_id == session.database_id and schema.name not in HIDDEN_SCHEMAS
    }
    names = home_names(metadata)

    def place(home: int) -> Row:
        return (names[home], home, metadata.cluster.group_of_vshard(home)) if home else (None,) * 3

    return sorted(
        (
            schemas[table.schema_id],
            table.name,
            distribution_of(table),
            table.has_fixed_distribution,
            *place(table.home),
        )
        for table in snapshot.all(Table)
        if table.schema_id in schemas and table.foreign is None
    )
