"""Who may create, change and own a subscription, and when it has to log in with a password."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.access import acl
from sql.catalog.newer_roles import PG_CREATE_SUBSCRIPTION
from sql.catalog.options.conninfo import parse_conninfo
from sql.ddl.privileges.role_rights import denied
from sql.errors import InsufficientPrivilege, ProhibitedSqlStatementAttempted, SqlSyntaxError
from sql.versions import Change

if TYPE_CHECKING:
    from sql.catalog.descriptors.subscriptions import Subscription
    from sql.ddl.environment import DdlCatalog


def require_subscriber(env: DdlCatalog) -> None:
    """Raise 42501 unless the role may create subscriptions."""
    if not _may_subscribe(env, env.catalog.user_id):
        raise denied(
            "create subscription",
            'Only roles with privileges of the "pg_create_subscription" role may create'
            " subscriptions.",
            "must be superuser to create subscriptions",
        )


def require_fit_owner(env: DdlCatalog, subscription: Subscription, new_owner: int) -> None:
    """Raise 42501 unless a subscription may be given to a role."""
    protect_passwordless(env, subscription)
    is_open = Change.SUBSCRIPTION_OWNERS in env.catalog.postgres.changes
    if not is_open and not _may_subscribe(env, new_owner):
        raise InsufficientPrivilege(
            f'permission denied to change owner of subscription "{subscription.name}"',
            hint="The owner of a subscription must be a superuser.",
        )


def protect_passwordless(env: DdlCatalog, subscription: Subscription) -> None:
    """Raise 42501 if an ordinary role defines a subscription that needs no password."""
    if not subscription.password_required and not env.catalog.is_superuser:
        raise InsufficientPrivilege(
            "password_required=false is superuser-only",
            hint="Subscriptions with the password_required option set to false may only be"
            " created or modified by the superuser.",
        )


def needs_password(env: DdlCatalog, subscription: Subscription) -> bool:
    """Tell whether nothing but a password may log a subscription in at its publisher."""
    is_superuser = acl.is_superuser(env.overlay.snapshot, subscription.owner)
    return subscription.password_required and not is_superuser


def check_conninfo(env: DdlCatalog, subscription: Subscription) -> None:
    """Raise 42601 for a malformed connection string, 2F003 if it lacks a password that it needs."""
    try:
        options = parse_conninfo(subscription.conninfo)
    except SqlSyntaxError as error:
        error.message += "\n"  # PostgreSQL passes libpq's message on as it is.
        raise
    if "password" not in options and needs_password(env, subscription):
        raise ProhibitedSqlStatementAttempted(
            "password is required",
            detail="Non-superusers must provide a password in the connection string.",
        )


def _may_subscribe(env: DdlCatalog, role_id: int) -> bool:
    is_superuser = acl.is_superuser(env.overlay.snapshot, role_id)
    return is_superuser or PG_CREATE_SUBSCRIPTION in env.catalog.roles_of(role_id)
