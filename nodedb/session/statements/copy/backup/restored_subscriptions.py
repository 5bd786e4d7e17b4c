"""Brings a backup's subscriptions back disabled, and without slot, tables and progress.

The original may still be running. A copy that read its slot would take changes away from it, and
dropping the copy would drop that slot.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from nodedb.session.execution.replication_records import ReplicationRecords
from sql.catalog.descriptors.subscriptions import SubscribedTable, Subscription
from sql.catalog.replication.replication_store import (
    OriginProgress,
    SubscriptionFailures,
    TableSync,
)

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.catalog.descriptor import AnyDescriptor


async def detach_subscriptions(session: SessionContext, restored: list[AnyDescriptor]) -> None:
    """Detach the subscriptions among the descriptors that the transaction has put."""
    overlay = session.block.ensure_overlay()
    by_database: dict[int, list[Subscription]] = {}
    for each in restored:
        if isinstance(each, SubscribedTable):
            overlay.delete(each.id)
        elif isinstance(each, Subscription):
            overlay.put(replace(each, enabled=False, slot_name=None, skip_lsn=0))
            by_database.setdefault(each.database_id, []).append(each)
    for database_id, subscriptions in by_database.items():
        await _reset_progress(ReplicationRecords(session, database_id), subscriptions)


async def _reset_progress(records: ReplicationRecords, subscriptions: list[Subscription]) -> None:
    """Replace the records that are named after the backup's ids. Users' origins stay."""
    for kind in (TableSync, SubscriptionFailures):
        for name in await records.all(kind):
            await records.delete(kind, name)
    origins = await records.all(OriginProgress)
    stale = [each for each in origins.values() if each.name.startswith("pg_")]
    for origin in stale:
        await records.delete(OriginProgress, origin.name)
    for subscription, origin in zip(subscriptions, stale, strict=False):
        await records.put(OriginProgress(subscription.origin_name, id=origin.id))
