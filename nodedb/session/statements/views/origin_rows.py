"""The system catalogs that show how far replication into the session's database has come.

Source: PostgreSQL docs, "pg_replication_origin", "pg_replication_origin_status",
"pg_subscription_rel".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.session.execution.replication_records import ReplicationRecords
from sql.catalog.descriptors.subscriptions import SubscribedTable
from sql.catalog.replication.replication_store import OriginProgress, TableSync

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.types.base import Row


async def _origins(session: SessionContext) -> list[Row]:
    origins = await ReplicationRecords(session).all(OriginProgress)
    return sorted((each.id, each.name) for each in origins.values())


async def _origin_status(session: SessionContext) -> list[Row]:
    """List the origins from which anything was replayed, or is about to be."""
    origins = await ReplicationRecords(session).all(OriginProgress)
    return sorted(
        (each.id, each.name, each.remote_lsn, 0)
        for each in origins.values()
        if each.remote_lsn or each.worker or each.name == session.services.origins.selected
    )


async def _subscribed_tables(session: SessionContext) -> list[Row]:
    copies = await ReplicationRecords(session).all(TableSync)
    return [
        (each.subscription_id, each.table_id, *_state(each, copies.get(str(each.id))))
        for each in session.catalog().snapshot.all(SubscribedTable)
    ]


def _state(table: SubscribedTable, copy: TableSync | None) -> tuple[str, int | None]:
    if copy is None:
        return "i" if table.copy_data else "r", None
    return copy.state, copy.lsn or None


ORIGIN_VIEWS: Final = {
    "pg_replication_origin": _origins,
    "pg_replication_origin_status": _origin_status,
    "pg_subscription_rel": _subscribed_tables,
}
