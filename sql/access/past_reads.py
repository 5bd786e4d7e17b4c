"""Which older rows a role may read (ADR 0187).

A role that has the right may read any time. Another role may only get rows that lag a little, of
tables that it reads whole by its own privileges. A policy, a view or a SECURITY DEFINER routine
decides by rows, and the older rows may still hold what has been revoked since.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.catalog import VirtualTable
from sql.catalog.derived import derived
from sql.catalog.descriptor import Database, Role, Schema, Sequence, Table, View
from sql.catalog.descriptors.routines import Routine
from sql.catalog.inheritance.hierarchy import ancestor_ids
from sql.catalog.newer_roles import PG_READ_PAST
from sql.catalog.row_security import is_restricted
from sql.errors import InsufficientPrivilege

if TYPE_CHECKING:
    from collections.abc import Collection

    from sql.access.session_catalog import SessionCatalog
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import AnyDescriptor
    from sql.catalog.snapshot import CatalogSnapshot

_HINT: Final = "Read the present, or have a superuser grant the role pg_read_past."


def may_read_past(catalog: Catalog) -> bool:
    """Tell whether the user has the right. With REPLICATION it can decode all changes anyway."""
    role = catalog.snapshot.role_by_id(catalog.user_id)
    if role is not None and (role.superuser or role.replication):
        return True
    return PG_READ_PAST in catalog.roles_of(catalog.user_id)


def past_denied(what: str = "") -> InsufficientPrivilege:
    """Return the error for a role without the right; ``what`` names the rows that it asked for."""
    of = f" of {what}" if what else ""
    return InsufficientPrivilege(f"permission denied to read the past{of}", hint=_HINT)


def guarded_table(
    catalog: SessionCatalog, relation_ids: Collection[int], *, is_for_other: bool = False
) -> Table | None:
    """Return a table of a statement whose older rows could give the user more than it has now.

    ``is_for_other`` says that the statement runs with another role's privileges. A routine may then
    do anything on the strength of any row, so each table counts.
    """
    relations = [catalog.snapshot.get(number) for number in relation_ids]
    tables = [each for each in relations if isinstance(each, Table)]
    for table in tables:
        if is_for_other or is_restricted(catalog, table):
            return table
    if tables and any(isinstance(each, View) and each.reads_as for each in relations):
        hidden = {number for number in relation_ids if not _is_open(catalog, number)}
        if hidden:
            return next((each for each in tables if each.id in hidden), tables[0])
    return None


def closed_table(catalog: SessionCatalog, relation_ids: Collection[int]) -> Table | None:
    """Return a table that the user may not read whole, by itself or as a partition."""
    snapshot = catalog.snapshot
    for table in filter(None, map(snapshot.table, relation_ids)):
        ancestors = filter(None, map(snapshot.table, ancestor_ids(snapshot, table)))
        ways = (table, *(each for each in ancestors if each.partitioning is not None))
        if not any(_is_open(catalog, way.id) and not is_restricted(catalog, way) for way in ways):
            return table
    return None


def _is_open(catalog: SessionCatalog, relation_id: int) -> bool:
    """Tell whether the user needs no view to read a relation. A view has no rows of its own."""
    relation = catalog.snapshot.get(relation_id) or catalog.virtual_tables.by_oid.get(relation_id)
    if not isinstance(relation, (Table, Sequence, VirtualTable)):
        return True
    is_granted = "r" in catalog.privileges_of(catalog.user_id, relation)
    return is_granted and catalog.may_use_schema(relation.schema_id)


def has_guarded_tables(catalog: SessionCatalog) -> bool:
    """Tell whether ``guarded_table`` could find one for some statement in the user's database."""

    def find(snapshot: CatalogSnapshot) -> bool:
        relation_ids = {each.id for kind in (Table, View) for each in snapshot.all(kind)}
        relation_ids.update(number for view in snapshot.all(View) for number, _ in view.depends_on)
        has_definer = any(each.security_definer for each in snapshot.all(Routine))
        return guarded_table(catalog, relation_ids, is_for_other=has_definer) is not None

    return derived(catalog.snapshot, ("guarded tables", catalog.user_id), find)


def may_add_readers(old: AnyDescriptor | None, new: AnyDescriptor) -> bool:
    """Tell whether a change of a definition could let a role read rows that it could not before."""
    return _rights(old) != _rights(new) if old is not None else isinstance(new, Role)


def _rights(descriptor: AnyDescriptor) -> object:
    match descriptor:
        case Role():
            return (
                descriptor.superuser,
                descriptor.bypass_rls,
                descriptor.inherit,
                descriptor.memberships,
            )
        case Table():
            return (
                descriptor.owner,
                descriptor.schema_id,
                descriptor.acl,
                [column.acl for column in descriptor.columns if column.acl],
                descriptor.has_row_security,
                descriptor.forces_row_security,
                descriptor.parent_ids,
            )
        case Schema() | Database():
            return descriptor.owner, descriptor.acl
        case _:
            return None
