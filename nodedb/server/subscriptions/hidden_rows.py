"""Finds the tables that an earlier release may have copied without the rows that policies hid.

The role's BYPASSRLS proves nothing, because it may have been granted after the copy.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.options.conninfo import parse_conninfo

if TYPE_CHECKING:
    from nodedb.server.subscriptions.local_session import LocalSession
    from nodedb.server.subscriptions.progress import SubscriptionProgress
    from nodedb.session.foreign.publisher import Publisher
    from sql.catalog.descriptors.subscriptions import Subscription

_UNDER_POLICIES: Final = """
    SELECT nspname, relname FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace
    WHERE relrowsecurity AND current_setting('is_superuser') = 'off'
        AND (relforcerowsecurity OR NOT pg_has_role(relowner, 'USAGE'))
"""


def sets_row_security(subscription: Subscription) -> bool:
    """Tell whether the user has decided, in the connection string, what policies do to a copy."""
    return "row_security" in parse_conninfo(subscription.conninfo).get("options", "")


async def doubtful_copies(
    local: LocalSession, progress: SubscriptionProgress, publisher: Publisher
) -> list[str]:
    """Return the names of those tables."""
    catalog = local.context.catalog()
    unchecked = {
        (catalog.schema_name(table.schema_id), table.name): local.name_of(table)
        for table_id, sync in progress.tables.items()
        if sync.lsn and not sync.checked_policies and (table := catalog.snapshot.table(table_id))
    }
    if not unchecked or sets_row_security(local.subscription):
        return []
    guarded = {(schema, name) for schema, name in await publisher.query(_UNDER_POLICIES)}
    return sorted(name for key, name in unchecked.items() if key in guarded)
