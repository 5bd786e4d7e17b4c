"""What a DDL statement locks in the catalog, besides the tables it works on.

Sessions see each other's catalog changes only after COMMIT, so two of them could take the same name
or change the same object. PostgreSQL finds that out at the statement, by waiting for the other
transaction at a unique index or a row of its system tables. Here the statement, once planned into
the overlay, locks what it has touched; if it had to wait for any of it, it is undone and planned
again from the names on (``nodedb.session.statements.ddl.ddl``). A conflict at COMMIT is then
impossible.

Resources of the lock table, and their modes:

* ``CatalogResource(kind, scope, name)``, ACCESS EXCLUSIVE: a name that the statement takes.
  Relations, indexes and types of a schema share one space of names, as do schemas of a database,
  databases, and roles.
* ``CatalogResource("object", id)``: SHARE UPDATE EXCLUSIVE to change a descriptor, ACCESS
  EXCLUSIVE to drop it, and ACCESS SHARE to create something that depends on it, as a table does on
  its schema, an object on its owner, and a privilege on its grantee.
* A relation's own lock (its id), ACCESS SHARE, for a view over it, a default that draws from a
  sequence, a sequence owned by a column: dropping the relation takes ACCESS EXCLUSIVE.

Differs from PostgreSQL: a statement that waited for a name and lost it gets the error for an
existing name (42P07, 42P06, 42710), and IF NOT EXISTS its notice, where PostgreSQL reports a
duplicate key of a system table (23505): there the statement does not look again.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.kv.locks.table import (
    ACCESS_EXCLUSIVE,
    ACCESS_SHARE,
    SHARE_UPDATE_EXCLUSIVE,
    CatalogResource,
)
from sql.catalog.base import TypeDescriptor
from sql.catalog.changes import in_new_databases
from sql.catalog.descriptor import (
    FIRST_USER_ID,
    AnyDescriptor,
    Database,
    Role,
    Schema,
    Sequence,
    Table,
    View,
    user_type_id,
)
from sql.catalog.groups import roles_in
from sql.ddl.databases.bootstrap import bootstrap_catalog

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

CatalogPair = tuple[AnyDescriptor | None, AnyDescriptor | None]
"""A descriptor before and after a statement: None for what was made, or is dropped."""


class Claim(NamedTuple):
    """One lock to take."""

    resource: int | CatalogResource
    mode: int

    @property
    def object_id(self) -> int:
        """The id of the locked object, or of the one within which the name is locked."""
        return self.resource if isinstance(self.resource, int) else self.resource.number


def object_resource(descriptor_id: int) -> CatalogResource:
    """Return the resource that stands for a descriptor."""
    return CatalogResource("object", descriptor_id)


def claims(
    pairs: Collection[CatalogPair], earlier: Mapping[int, AnyDescriptor] | None = None
) -> list[Claim]:
    """Return the locks that changing these descriptors takes, in an order all sessions share.

    ``earlier`` is what the transaction's earlier statements have made of them. It has locked their
    names already.
    """
    result: set[Claim] = set()
    unseen = in_new_databases([new for old, new in pairs if old is None and new is not None])
    for before, after in pairs:
        if after is not None and after.parent_id in unseen:
            outside = _needed_objects(after, is_copy=True) - unseen
            result.update(Claim(object_resource(number), ACCESS_SHARE) for number in outside)
            continue
        if before is not None:
            mode = ACCESS_EXCLUSIVE if after is None else SHARE_UPDATE_EXCLUSIVE
            result.add(Claim(object_resource(before.id), mode))
        if after is None:
            continue
        named = filter(None, (before, earlier.get(after.id) if earlier else None))
        for name in _names(after).difference(*map(_names, named)):
            result.add(Claim(CatalogResource(*name), ACCESS_EXCLUSIVE))
        known = _needed_objects(before) if before is not None else set()
        for number in _needed_objects(after) - known:
            result.add(Claim(object_resource(number), ACCESS_SHARE))
        read = needed_relations(before) if before is not None else set()
        for number in needed_relations(after) - read:
            result.add(Claim(number, ACCESS_SHARE))
    return sorted(result, key=_order)


def _order(claim: Claim) -> tuple[bool, str, str, str, str]:
    """Order claims as their ``repr`` would, so that all releases lock in one order."""
    resource, mode = claim.resource, str(claim.mode)
    if isinstance(resource, int):
        return False, "", str(resource), "", mode
    return True, repr(resource.kind), str(resource.number), repr(resource.name), mode


def _names(descriptor: AnyDescriptor) -> set[tuple[str, int, str]]:
    """Return the names that an object has: (kind, where it must be unique, name)."""
    match descriptor:
        case Table():
            names = {descriptor.name, *(index.name for index in descriptor.indexes)}
            if descriptor.primary_name:
                names.add(descriptor.primary_name)
            claimed = {("relation", descriptor.schema_id, name) for name in names}
            objects = descriptor.statistics_objects
            return claimed | {("statistics", descriptor.schema_id, each.name) for each in objects}
        case View() | Sequence() | TypeDescriptor():
            return {("relation", descriptor.schema_id, descriptor.name)}
        case _:
            name = " ".join((descriptor.name, *map(str, descriptor.signature)))
            return {(descriptor.NAMES, descriptor.parent_id, name)}


def _needed_objects(descriptor: AnyDescriptor, *, is_copy: bool = False) -> set[int]:
    """Return the roles, schemas, databases, types and routines that an object mentions."""
    needed = {descriptor.owner, descriptor.parent_id}
    if not is_copy:  # Of a template's object: all that it ``needs`` is new as well.
        # The process may remember a type of another catalog under a routine's OID, so take both.
        objects = [need.on for need in descriptor.needed if need.column is None]
        needed.update(objects, map(user_type_id, objects))
    if isinstance(descriptor, Role):
        needed |= {entry[0] for entry in descriptor.settings}
        for default in descriptor.default_acls:
            needed |= {default.database_id, default.schema_id}
    droppable = {number for number in needed if number >= FIRST_USER_ID or number in _DROPPABLE}
    return droppable | roles_in(descriptor)


# What a new cluster comes with, and may be changed or dropped like anything else.
_DROPPABLE: Final = frozenset(
    item.id for item in bootstrap_catalog().puts if isinstance(item, (Database, Schema))
)


def needed_relations(descriptor: AnyDescriptor) -> set[int]:
    """Return the relations that stored statements use, defaults draw from, or a sequence is of.

    Foreign keys lock the tables they refer to themselves, before they look at rows.
    """
    needed = {need.on for need in descriptor.needed if need.column is not None}
    return {number for number in needed if number >= FIRST_USER_ID}
