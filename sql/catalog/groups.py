"""The groups that a descriptor belongs to, by which a snapshot finds it without a search.

A group is named by a pair. A snapshot keeps the ids of each group's members as it changes.
"""

from __future__ import annotations

from operator import attrgetter
from typing import TYPE_CHECKING, Final

from sql.ast.query import FunctionCall
from sql.ast.walk import walk
from sql.catalog.descriptor import FIRST_USER_ID, Role, Table, View
from sql.catalog.descriptors.routines import Routine, UserOperator
from sql.catalog.descriptors.user_types import Domain
from sql.types.catalog import ROW_ARRAY_OFFSET

if TYPE_CHECKING:
    from sql.catalog.base import Descriptor

Group = tuple[object, object]
HASHED_TABLES: Final[Group] = ("hashed", 0)
REPLICATED_TABLES: Final[Group] = ("replicated", 0)
"""Those that have rows, and that all sessions may use."""
WITH_DEFAULT_PRIVILEGES: Final[Group] = ("default privileges", 0)
"""Roles that have some."""
DOMAINS_THAT_CALL: Final[Group] = ("domains that call", 0)
"""Those with a check that needs a routine or another object of a user."""
CURRVAL_READERS: Final[Group] = ("currval", 0)
"""The routines that name ``currval`` or ``lastval``."""
_CURRVAL_NAMES: Final = ("currval", "lastval")
_grantee: Final = attrgetter("grantee")
_grantor: Final = attrgetter("grantor")
GROUPS_KEY: Final = "_nodedb_groups"
ROLES_KEY: Final = "_nodedb_roles"


def needing(oid: int) -> Group:
    """Return the group of what needs an object or a type."""
    return "needs", oid


def inside(parent_id: int) -> Group:
    """Return the group of what is directly in a schema or a database."""
    return "in", parent_id


def naming_role(role_id: int) -> Group:
    """Return the group of what has a role that a user has made among its ``roles_in``."""
    return "role", role_id


def called(kind: type[Descriptor], name: str) -> Group:
    """Return the group of the routines, operators, tables or views of a name."""
    return kind, name


def written_in(language: str) -> Group:
    """Return the group of the routines of a language."""
    return "language", language


def with_statistics_object(name: str) -> Group:
    """Return the group of the tables that have a statistics object of a name."""
    return "statistics", name


def groups_of(descriptor: Descriptor) -> frozenset[Group]:
    """Return a descriptor's groups, which stay with it. An array of rows counts as its relation."""
    known: frozenset[Group] | None = descriptor.__dict__.get(GROUPS_KEY)
    if known is not None:
        return known
    found = [needing(need.on % ROW_ARRAY_OFFSET) for need in descriptor.needed]
    if descriptor.parent_id:
        found.append(inside(descriptor.parent_id))
    if isinstance(descriptor, Table):
        found += [with_statistics_object(each.name) for each in descriptor.statistics_objects]
        found.append(called(Table, descriptor.name))
        if not descriptor.home:
            found.append(HASHED_TABLES)
        elif descriptor.is_replicated and not (
            descriptor.partitioning or descriptor.temporary_session
        ):
            found.append(REPLICATED_TABLES)
    elif isinstance(descriptor, Routine):
        found += called(Routine, descriptor.name), written_in(descriptor.language)
        if _names_currval(descriptor):
            found.append(CURRVAL_READERS)
    elif isinstance(descriptor, Domain) and any(n.kind == "constraint" for n in descriptor.needed):
        found.append(DOMAINS_THAT_CALL)
    elif isinstance(descriptor, UserOperator | View):
        found.append(called(type(descriptor), descriptor.name))
    elif isinstance(descriptor, Role) and descriptor.default_acls:
        found.append(WITH_DEFAULT_PRIVILEGES)
    known = descriptor.__dict__[GROUPS_KEY] = frozenset(found)
    return known


def _names_currval(routine: Routine) -> bool:
    if routine.standard_body is None:
        return any(name in routine.source.lower() for name in _CURRVAL_NAMES)
    return any(
        isinstance(node, FunctionCall) and node.name[-1] in _CURRVAL_NAMES
        for statement in routine.standard_body.statements
        for node in walk(statement)
    )


def roles_in(descriptor: Descriptor) -> frozenset[int]:
    """Return the users' roles that own it, or that its privileges, policies or memberships name."""
    known: frozenset[int] | None = descriptor.__dict__.get(ROLES_KEY)
    if known is not None:
        return known
    found, lists = {descriptor.owner}, [descriptor.acl]
    if isinstance(descriptor, Table | View):
        lists += [column.acl for column in descriptor.columns]
    if isinstance(descriptor, Table):
        lists += [items for _, items in descriptor.system_acls]
        found.update(*[policy.role_ids for policy in descriptor.policies])
    elif isinstance(descriptor, Role):
        lists += [each.acl for each in descriptor.default_acls]
        found.update(*[(each.role_id, each.grantor) for each in descriptor.memberships])
    for items in filter(None, lists):
        found.update(map(_grantee, items), map(_grantor, items))
    known = frozenset(filter(FIRST_USER_ID.__le__, found))
    descriptor.__dict__[ROLES_KEY] = known
    return known
