"""DROP SUBSCRIPTION.

The publisher drops a slot only when nobody reads it, and a worker stops only for a committed
change. So the session commits ``disable_before_drop`` before it runs the statement itself.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.catalog.descriptors.subscriptions import Subscription
from sql.ddl.address import ObjectAddress
from sql.ddl.drop.dependency import drop_objects
from sql.ddl.lookup import subscription_named
from sql.ddl.naming.objects import require_no_block, require_owner, skip_missing
from sql.ddl.subscriptions.publisher import connected
from sql.errors import ConnectionFailure

if TYPE_CHECKING:
    from contextlib import closing

    from sql.ast.ddl import Drop
    from sql.ddl.environment import DdlEnvironment
    from sql.ddl.subscriptions.publisher import PublisherRequests


async def disable_before_drop(statement: Drop, env: DdlEnvironment) -> str:
    """Disable the subscription, unless the statement is bound to fail. Returns an empty tag."""
    subscription = await _locked(env, statement)
    if subscription is not None and subscription.enabled:
        with await _connected(env, subscription):
            env.overlay.put(replace(subscription, enabled=False))
            env.overlay.statements.append("ALTER SUBSCRIPTION")
    return ""


async def drop_subscription(env: DdlEnvironment, statement: Drop) -> None:
    """Drop a subscription with its origin, and its slot at the publisher."""
    subscription = await _locked(env, statement)
    if subscription is None:
        skip_missing(env, f'subscription "{statement.names[0].name}"')
        return
    if subscription.slot_name is not None:
        require_no_block(env, "DROP SUBSCRIPTION")
        env.later.last_step = lambda: _drop_slot(env, subscription)
    await drop_objects(env, [ObjectAddress("object", subscription.id)], cascade=False)
    await env.outside.origins.remove(subscription.origin_name)


async def _locked(env: DdlEnvironment, statement: Drop) -> Subscription | None:
    snapshot, place = env.overlay.snapshot, (env.catalog.database_id, statement.names[0].name)
    if statement.if_exists and snapshot.find(Subscription, *place) is None:
        return None
    subscription = subscription_named(snapshot, *place)
    require_owner(env, subscription)
    await env.locks.lock_object(subscription.id, to_drop=True)
    return subscription


async def _drop_slot(env: DdlEnvironment, subscription: Subscription) -> None:
    with await _connected(env, subscription) as publisher:
        await publisher.drop_slot()


async def _connected(env: DdlEnvironment, subscription: Subscription) -> closing[PublisherRequests]:
    try:
        return await connected(env, subscription)
    except ConnectionFailure as error:
        _, _, reason = error.message.partition(": ")
        raise ConnectionFailure(
            "could not connect to publisher when attempting to drop replication slot"
            f' "{subscription.slot_name}": {reason}',
            hint="Use ALTER SUBSCRIPTION ... DISABLE to disable the subscription, and then use"
            " ALTER SUBSCRIPTION ... SET (slot_name = NONE) to disassociate it from the slot.",
        ) from None
