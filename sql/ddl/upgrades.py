"""Refuses, during a rolling upgrade, the definitions that the previous release would misread."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster import features
from sql.catalog.descriptor import Role
from sql.catalog.newer_roles import PG_READ_PAST

if TYPE_CHECKING:
    from sql.catalog.descriptor import AnyDescriptor
    from sql.ddl.environment import DdlCatalog


def require_readable(env: DdlCatalog, descriptor: AnyDescriptor) -> None:
    """Raise 55000 if a new or changed definition uses a feature that is not active yet."""
    if PG_READ_PAST in _named_roles(descriptor):
        env.require_feature(features.PAST_READERS, 'role "pg_read_past"')


def _named_roles(descriptor: AnyDescriptor) -> set[int]:
    roles = {descriptor.owner, *(item.grantee for item in descriptor.acl or ())}
    if isinstance(descriptor, Role):
        roles.update(item.grantee for each in descriptor.default_acls for item in each.acl)
        roles.update(each.role_id for each in descriptor.memberships)
    return roles
