"""Makes a subscription's list of tables match what its publications have now."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import Table, is_foreign, is_plain_table
from sql.catalog.descriptors.subscriptions import SubscribedTable
from sql.ddl.naming.objects import find_any, kinds_of, undefined
from sql.ddl.subscriptions.publisher import connected
from sql.errors import WrongObjectType

if TYPE_CHECKING:
    from sql.ast.query import QualifiedName
    from sql.catalog.descriptors.subscriptions import Subscription
    from sql.ddl.environment import DdlCatalog, DdlEnvironment


async def refresh_tables(
    env: DdlEnvironment,
    subscription: Subscription,
    new_publications: tuple[str, ...],
    *,
    copy_data: bool,
) -> None:
    """Add the tables that are newly published, and remove those that no longer are."""
    members = env.overlay.snapshot.users(subscription.id, SubscribedTable)
    known = {each.table_id: each for each in members}
    with await connected(env, subscription) as publisher:
        if subscription.origin == "none":
            await publisher.require_origin_filter()
        await publisher.warn_of_missing(new_publications)
        published = {_target(env, name).id: name for name in await publisher.published_tables()}
        added = [table_id for table_id in published if table_id not in known]
        if added and copy_data and subscription.origin == "none":
            await publisher.warn_of_other_origins([published[each] for each in added])
    for table_id in known.keys() - published.keys():
        env.overlay.delete(known[table_id].id)
    for table_id in added:
        await env.locks.lock_table(table_id, "access share")
        env.overlay.put(
            SubscribedTable(
                id=env.overlay.allocate_id(),
                name="",
                database_id=subscription.database_id,
                subscription_id=subscription.id,
                table_id=table_id,
                copy_data=copy_data,
            )
        )


def _target(env: DdlCatalog, name: QualifiedName) -> Table:
    found = find_any(env, name)
    if found is None:
        raise undefined(env, name)
    if is_plain_table(found) and not is_foreign(found):
        return found
    kinds = "system tables" if isinstance(found, VirtualTable) else kinds_of(found)
    raise WrongObjectType(
        f'cannot use relation "{name.schema}.{name.name}" as logical replication target',
        detail=f"This operation is not supported for {kinds}.",
    )
