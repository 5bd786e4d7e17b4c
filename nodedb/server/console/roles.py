"""Tells which actions a page offers a role. This only spares a refusal: SQL decides."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.session.statements.admin.backends import SIGNAL_BACKEND
from sql.access import acl
from sql.catalog.descriptor import Database, Role
from sql.functions.information.system_acl import PG_MONITOR

if TYPE_CHECKING:
    from sql.catalog.snapshot import CatalogSnapshot


def databases_of(catalog: CatalogSnapshot, role: Role) -> list[str]:
    """Return the databases that a role may connect to, by name."""
    return sorted(
        each.name
        for each in catalog.all(Database)
        if each.allow_connections and "c" in acl.held(catalog, role.id, each, each.id)
    )


def offers(catalog: CatalogSnapshot, role: Role) -> dict[str, Any]:
    """Return what the page is told. ``may_end``: whose sessions, None for everybody's."""
    held = acl.roles_of(catalog, role.id, 0)
    others = (each for each in catalog.all(Role) if not each.superuser)
    may_end = [each.name for each in others if SIGNAL_BACKEND in held or each.id in held]
    return {
        "is_superuser": role.superuser,
        "is_monitor": role.superuser or PG_MONITOR in held,
        "may_end": None if role.superuser else may_end,
    }
