"""ALTER SUBSCRIPTION, other than RENAME and OWNER."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.ddl.lookup import subscription_named
from sql.ddl.naming.objects import require_no_block, require_owner
from sql.ddl.privileges.subscription_rights import check_conninfo, protect_passwordless
from sql.ddl.subscriptions.options import STORED_OPTIONS, read_options, require_distinct
from sql.ddl.subscriptions.publisher import connected
from sql.ddl.subscriptions.tables import refresh_tables
from sql.errors import (
    DuplicateObject,
    InvalidObjectDefinition,
    InvalidParameterValue,
    ObjectNotInPrerequisiteState,
)
from sql.types.scalar_text import pg_lsn_out

if TYPE_CHECKING:
    from sql.ast.subscriptions import AlterSubscription
    from sql.catalog.descriptors.subscriptions import Subscription
    from sql.ddl.environment import DdlEnvironment


async def alter_subscription(env: DdlEnvironment, statement: AlterSubscription) -> None:
    """Change a subscription. Nothing is applied under the old definition after the commit."""
    old = subscription_named(env.overlay.snapshot, env.catalog.database_id, statement.name)
    require_owner(env, old)
    protect_passwordless(env, old)
    await env.locks.lock_object(old.id)
    match statement.action:
        case "connection":
            new = replace(old, conninfo=statement.conninfo)
            check_conninfo(env, new)
        case "enable" | "disable":
            new = replace(old, enabled=statement.action == "enable")
            if new.enabled and new.slot_name is None:
                message = "cannot enable subscription that does not have a slot name"
                raise ObjectNotInPrerequisiteState(message)
        case "options":
            new = _set_options(env, old, statement)
        case "skip":
            new = await _skip(env, old, statement)
        case "refresh":
            new = await _refresh(env, old, statement)
        case _:
            new = await _change_publications(env, old, statement)
    env.overlay.put(new)
    await env.outside.origins.dismiss_worker(old.origin_name)


def _set_options(
    env: DdlEnvironment, old: Subscription, statement: AlterSubscription
) -> Subscription:
    options = read_options(env, statement.options, (*STORED_OPTIONS, "two_phase"))
    new = replace(old, **options)
    if new.enabled and new.slot_name is None:
        raise ObjectNotInPrerequisiteState("cannot set slot_name = NONE for enabled subscription")
    protect_passwordless(env, new)
    if "failover" in options:
        refusal = 'cannot set option "failover" for'
        if new.enabled:
            raise ObjectNotInPrerequisiteState(f"{refusal} enabled subscription")
        if new.slot_name is None:
            message = f"{refusal} a subscription that does not have a slot name"
            raise ObjectNotInPrerequisiteState(message)
        require_no_block(env, "ALTER SUBSCRIPTION ... SET (failover)")
        env.later.last_step = lambda: _alter_slot(env, new)
    return new


async def _alter_slot(env: DdlEnvironment, subscription: Subscription) -> None:
    with await connected(env, subscription) as publisher:
        await publisher.alter_slot()


async def _skip(
    env: DdlEnvironment, old: Subscription, statement: AlterSubscription
) -> Subscription:
    lsn = read_options(env, statement.options, ("lsn",))["lsn"]
    if lsn and lsn < (applied := await env.outside.origins.progress(old.origin_name)):
        raise InvalidParameterValue(
            f"skip WAL location (LSN {pg_lsn_out(lsn)}) must be greater than origin LSN"
            f" {pg_lsn_out(applied)}"
        )
    return replace(old, skip_lsn=lsn)


async def _refresh(
    env: DdlEnvironment, old: Subscription, statement: AlterSubscription
) -> Subscription:
    command = "ALTER SUBSCRIPTION ... REFRESH"
    if not old.enabled:
        raise ObjectNotInPrerequisiteState(f"{command} is not allowed for disabled subscriptions")
    options = read_options(env, statement.options, ("copy_data",))
    require_no_block(env, command)
    await refresh_tables(env, old, (), copy_data=options.get("copy_data", True))
    return old


async def _change_publications(
    env: DdlEnvironment, old: Subscription, statement: AlterSubscription
) -> Subscription:
    options = read_options(env, statement.options, ("refresh", "copy_data"))
    new = replace(old, publications=_publications_after(old, statement))
    if not options.get("refresh", True):
        return new
    command = "ALTER SUBSCRIPTION with refresh"
    if not new.enabled:
        raise ObjectNotInPrerequisiteState(
            f"{command} is not allowed for disabled subscriptions",
            hint=f"Use ALTER SUBSCRIPTION ... {statement.action.upper()} PUBLICATION ..."
            " WITH (refresh = false)" + ("." if statement.action == "set" else " instead."),
        )
    require_no_block(env, command)
    added = () if statement.action == "drop" else statement.publications
    await refresh_tables(env, new, added, copy_data=options.get("copy_data", True))
    return new


def _publications_after(old: Subscription, statement: AlterSubscription) -> tuple[str, ...]:
    named, place = statement.publications, f'in subscription "{old.name}"'
    require_distinct(named)
    if statement.action == "set":
        return named
    for name in named:
        if statement.action == "add" and name in old.publications:
            raise DuplicateObject(f'publication "{name}" is already {place}')
        if statement.action == "drop" and name not in old.publications:
            raise InvalidObjectDefinition(f'publication "{name}" is not {place}')
    if statement.action == "add":
        return old.publications + named
    if len(named) == len(old.publications):
        raise InvalidObjectDefinition("cannot drop all the publications from a subscription")
    return tuple(name for name in old.publications if name not in named)
