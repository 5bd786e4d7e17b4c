"""The rights that older releases would misread, which wait for ``features.SQL_18``."""

import msgspec

from sql.ast.query import SqlValueFunction
from sql.catalog.descriptor import AnyDescriptor, Role
from sql.catalog.descriptors.routines import EventTrigger
from sql.catalog.maintain import MAINTAIN, RENOUNCED
from sql.catalog.newer_roles import NEWER_ROLES, PG_READ_PAST


def rights_feature(descriptor: AnyDescriptor | None) -> str:
    """Name such a part of a definition, "" if it has none."""
    if descriptor is None:
        return ""
    if isinstance(descriptor, EventTrigger) and (
        descriptor.event == "login" or "REINDEX" in descriptor.tags
    ):
        return "an event trigger on login or REINDEX"
    if _has_system_user(descriptor):
        return "SYSTEM_USER"
    items = list(descriptor.acl or ())
    if isinstance(descriptor, Role):
        if descriptor.newer_memberships:
            return "a membership with options"
        if any(each.kind == "L" for each in descriptor.default_acls):
            return "a default privilege on large objects"
        items += (item for each in descriptor.default_acls for item in each.acl)
    if any({MAINTAIN, RENOUNCED}.intersection(item.privileges) for item in items):
        return "the MAINTAIN privilege"
    newer = _named_roles(descriptor) & NEWER_ROLES.keys()
    return f'role "{NEWER_ROLES[min(newer)].name}"' if newer else ""


def names_past_reader(descriptor: AnyDescriptor | None) -> bool:
    """Tell whether a definition names pg_read_past, which waits for ``features.PAST_READERS``."""
    return descriptor is not None and PG_READ_PAST in _named_roles(descriptor)


def _named_roles(descriptor: AnyDescriptor) -> set[int]:
    roles = {descriptor.owner, *(item.grantee for item in descriptor.acl or ())}
    if isinstance(descriptor, Role):
        roles.update(item.grantee for each in descriptor.default_acls for item in each.acl)
        roles.update(each.role_id for each in descriptor.memberships)
    return roles


def _has_system_user(descriptor: AnyDescriptor) -> bool:
    pending: list[object] = [descriptor]
    while pending:
        match part := pending.pop():
            case SqlValueFunction(name="system_user"):
                return True
            case msgspec.Struct():
                pending += msgspec.structs.astuple(part)
            case tuple():
                pending += part
            case _:
                pass
    return False
