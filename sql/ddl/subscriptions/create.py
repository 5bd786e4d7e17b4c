"""CREATE SUBSCRIPTION."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.catalog.descriptors.subscriptions import Subscription
from sql.ddl.naming.objects import require_no_block
from sql.ddl.privileges.owner import require_create_schema
from sql.ddl.privileges.subscription_rights import (
    check_conninfo,
    protect_passwordless,
    require_subscriber,
)
from sql.ddl.replication.replication_store import lock_replication_store
from sql.ddl.subscriptions.options import STORED_OPTIONS, read_options, require_distinct
from sql.ddl.subscriptions.publisher import connected
from sql.ddl.subscriptions.tables import refresh_tables
from sql.errors import DuplicateObject, SqlSyntaxError
from sql.versions import Change

if TYPE_CHECKING:
    from sql.ast.subscriptions import CreateSubscription
    from sql.ddl.environment import DdlCatalog, DdlEnvironment

_NEED_CONNECTION: Final = ("enabled", "create_slot", "copy_data")
_NEED_SLOT: Final = ("enabled", "create_slot")
_OPTIONS: Final = ("connect", "two_phase", *_NEED_CONNECTION, *STORED_OPTIONS)


async def create_subscription(env: DdlEnvironment, statement: CreateSubscription) -> None:
    """Define a subscription, with its origin, its tables and its slot at the publisher."""
    options = _with_defaults(env, statement.name, read_options(env, statement.options, _OPTIONS))
    connect, create_slot, copy_data = map(options.pop, ("connect", "create_slot", "copy_data"))
    if create_slot:
        require_no_block(env, "CREATE SUBSCRIPTION ... WITH (create_slot = true)")
    require_subscriber(env)
    require_create_schema(env)
    subscription = Subscription(
        id=env.overlay.allocate_id(),
        name=statement.name,
        owner=env.catalog.user_id,
        database_id=env.catalog.database_id,
        conninfo=statement.conninfo,
        publications=statement.publications,
        **options,
    )
    protect_passwordless(env, subscription)
    if env.overlay.snapshot.namesake(subscription) is not None:
        raise DuplicateObject(f'subscription "{statement.name}" already exists')
    check_conninfo(env, subscription)
    require_distinct(subscription.publications)
    env.overlay.put(subscription)
    if connect:
        await refresh_tables(env, subscription, subscription.publications, copy_data=copy_data)
    else:
        _warn_unconnected(env)
    await lock_replication_store(env)
    await env.outside.origins.add(subscription.origin_name)
    if create_slot:
        env.later.last_step = lambda: _create_slot(env, subscription)


def _with_defaults(env: DdlCatalog, name: str, given: dict[str, Any]) -> dict[str, Any]:
    """Add the defaults that depend on something. Raises 42601 for options that contradict."""
    connect = given.get("connect", True)
    is_parallel = Change.SUBSCRIPTION_DEFAULTS in env.catalog.postgres.changes
    options = {
        **dict.fromkeys(("connect", *_NEED_CONNECTION), connect),
        "slot_name": name,
        "streaming": "parallel" if is_parallel else "off",
        **given,
    }
    for each in _NEED_CONNECTION:
        if options[each] and not connect:
            raise _exclusive("connect = false", each)
    for each in _NEED_SLOT:
        if options[each] and options["slot_name"] is None:
            if each in given:
                raise _exclusive("slot_name = NONE", each)
            raise SqlSyntaxError(f"subscription with slot_name = NONE must also set {each} = false")
    return options


def _exclusive(setting: str, option: str) -> SqlSyntaxError:
    return SqlSyntaxError(f"{setting} and {option} = true are mutually exclusive options")


def _warn_unconnected(env: DdlCatalog) -> None:
    if Change.SUBSCRIPTION_DEFAULTS in env.catalog.postgres.changes:
        env.notice(
            "WARNING",
            "01000",
            "subscription was created, but is not connected",
            hint="To initiate replication, you must manually create the replication slot, enable"
            " the subscription, and refresh the subscription.",
        )
    else:
        env.notice(
            "WARNING",
            "01000",
            "tables were not subscribed, you will have to run ALTER SUBSCRIPTION ... REFRESH"
            " PUBLICATION to subscribe the tables",
        )


async def _create_slot(env: DdlEnvironment, subscription: Subscription) -> None:
    with await connected(env, subscription) as publisher:
        await publisher.create_slot()
