"""Keeps an extension's members up to date while one of its scripts runs.

What the script makes becomes a member, also through a function that it calls, and it may drop
members. It must not take over an object that somebody has put in its way.

Source: PostgreSQL docs, "Packaging Related Objects into an Extension".
"""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.collations import CreateCollation
from sql.ast.ddl import CreateSchema, CreateSequence, CreateTable, CreateTableAs, CreateView, Grant
from sql.ast.foreign import CreateForeignTable, CreateServer
from sql.ast.routines import CreateAggregate, CreateRoutine
from sql.catalog.base import Descriptor, InSchema
from sql.catalog.descriptor import Schema, Sequence, Table, View
from sql.catalog.descriptors.collations import Collation
from sql.catalog.descriptors.foreign import ForeignDataWrapper, ForeignServer
from sql.catalog.descriptors.routines import EventTrigger, Routine, UserCast, UserOperator
from sql.catalog.descriptors.table_methods import TableMethod
from sql.catalog.packaging.extensions import DumpedTable, Extension, InitialPrivileges
from sql.ddl.naming.objects import describe, find_in, is_temporary
from sql.errors import FeatureNotSupported, ObjectNotInPrerequisiteState, UndefinedTable

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from sql.ast.ddl import DdlStatement
    from sql.catalog.changes import CatalogOverlay, OverlayMark
    from sql.ddl.environment import DdlCatalog

_WITHOUT_SCHEMA: Final = (UserCast, EventTrigger, ForeignDataWrapper, ForeignServer, TableMethod)
"""The kinds that can be members, besides schemas and what is in them."""


@contextmanager
def opened(overlay: CatalogOverlay, extension: Extension) -> Iterator[None]:
    """Have statements count as part of an extension's script."""
    overlay.open_extension_id = extension.id
    try:
        yield
    finally:
        overlay.open_extension_id = 0


def current(overlay: CatalogOverlay, extension_id: int) -> Extension:
    """Return an extension as it is now. Raises 55000 if its own script has dropped it."""
    found = overlay.get(extension_id)
    if not isinstance(found, Extension):
        raise ObjectNotInPrerequisiteState("cannot drop an extension because it is being modified")
    return found


def with_members(extension: Extension, member_ids: Iterable[int]) -> Extension:
    """Return an extension with other members, and without its notes on those that have left."""
    ids = set(member_ids)
    return replace(
        extension,
        member_ids=tuple(sorted(ids)),
        dumped_tables=tuple(each for each in extension.dumped_tables if each.table_id in ids),
        privileges=tuple(each for each in extension.privileges if each.object_id in ids),
    )


def with_privileges_of(
    extension: Extension, member: Descriptor, old: Descriptor | None = None
) -> Extension:
    """Note a member's privileges as its initial ones, as far as they differ from ``old``."""
    noted = {(each.object_id, each.position): each for each in extension.privileges}
    unchanged = [] if old is None else list(_privileges(old))
    for each in _privileges(member):
        if each not in unchanged:
            noted[each.object_id, each.position] = each
    return replace(
        extension, privileges=tuple(each for each in noted.values() if each.acl is not None)
    )


def _privileges(member: Descriptor) -> Iterator[InitialPrivileges]:
    yield InitialPrivileges(member.id, None, member.acl)
    if isinstance(member, Table | View):
        for position, acl in enumerate(column.acl for column in member.columns):
            yield InitialPrivileges(member.id, position, acl or None)


def follow_statement(env: DdlCatalog, statement: DdlStatement, mark: OverlayMark) -> None:
    """Enter in the open extension what a statement has done since a mark. Raises 55000."""
    overlay = env.overlay
    extension = before = current(overlay, overlay.open_extension_id)
    ids = set(extension.member_ids)
    for number in overlay.ids_since(mark):
        old, new = mark.snapshot.get(number), overlay.get(number)
        if new is None:
            ids.discard(number)
        elif old is None:
            if _can_be_member(env, new):
                ids.add(number)
        elif number not in ids and _is_replaced(statement, old, new):
            rule = "An extension is not allowed to replace an object that it does not own."
            raise _no_member(env, extension, new, rule)
        elif isinstance(statement, Grant):
            extension = with_privileges_of(extension, new, old)
    kept = _namesake(env, statement)
    if isinstance(kept, Descriptor) and kept.id not in ids and _can_be_member(env, kept):
        rule = (
            "An extension may only use CREATE ... IF NOT EXISTS to skip object creation"
            " if the conflicting object is one that it already owns."
        )
        raise _no_member(env, extension, kept, rule)
    if (extension := with_members(extension, ids)) != before:
        overlay.put(extension)


def _can_be_member(env: DdlCatalog, made: Descriptor) -> bool:
    if isinstance(made, InSchema | Schema):
        return not is_temporary(env, made.id if isinstance(made, Schema) else made.schema_id)
    return isinstance(made, _WITHOUT_SCHEMA)


def _is_replaced(statement: DdlStatement, old: Descriptor, new: Descriptor) -> bool:
    if isinstance(old, UserOperator) and isinstance(new, UserOperator):
        return old.function_id != new.function_id  # It was a shell.
    is_creation = isinstance(statement, CreateRoutine | CreateAggregate | CreateView)
    return is_creation and isinstance(new, Routine | View)


def _namesake(env: DdlCatalog, statement: DdlStatement) -> object:
    """Return what CREATE ... IF NOT EXISTS has made or has left in place; None for the rest."""
    if isinstance(statement, CreateForeignTable):
        statement = statement.table
    if not getattr(statement, "if_not_exists", False) or getattr(statement, "temporary", False):
        return None
    catalog, snapshot = env.catalog, env.overlay.snapshot
    match statement:
        case CreateSchema():
            owner = statement.authorization
            return snapshot.schema(
                catalog.database_id, statement.name or (owner.name if owner else "")
            )
        case CreateServer():
            return snapshot.find(ForeignServer, catalog.database_id, statement.name)
        case CreateTable() | CreateTableAs() | CreateSequence() | CreateCollation():
            name = statement.name
            schema_id = (
                catalog.schema_id(name.schema) if name.schema else catalog.creation_schema_id()
            )
            if isinstance(statement, CreateCollation):
                return snapshot.find(Collation, schema_id or 0, name.name)
            return find_in(env, schema_id or 0, name.name)
        case _:
            return None


def _no_member(
    env: DdlCatalog, extension: Extension, found: Descriptor, rule: str
) -> ObjectNotInPrerequisiteState:
    return ObjectNotInPrerequisiteState(
        f'{describe(env, found)} is not a member of extension "{extension.name}"', detail=rule
    )


def dump_rows_of(overlay: CatalogOverlay | None, table_id: int, condition: str) -> None:
    """Do pg_extension_config_dump(): have pg_dump write the rows of a member."""
    if overlay is None or not overlay.open_extension_id:
        raise FeatureNotSupported(
            "pg_extension_config_dump() can only be called from an SQL script executed by"
            " CREATE EXTENSION"
        )
    extension, table = current(overlay, overlay.open_extension_id), overlay.get(table_id)
    if not isinstance(table, Table | View | Sequence):
        raise UndefinedTable(f"OID {table_id} does not refer to a table")
    if table_id not in extension.member_ids:
        raise ObjectNotInPrerequisiteState(
            f'table "{table.name}" is not a member of the extension being created'
        )
    tables = {each.table_id: each for each in extension.dumped_tables}
    tables[table_id] = DumpedTable(table_id, condition)
    overlay.put(replace(extension, dumped_tables=tuple(tables.values())))
