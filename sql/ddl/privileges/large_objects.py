"""DDL on large objects: their privileges, owners and comments, and what roles have of them.

Owners and privileges are changed in the objects' rows. Only comments are in the catalog.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.ddl import AlterOwner, Comment, DdlStatement, Drop, Grant, Rename
from sql.catalog.descriptor import Database, LargeObject
from sql.catalog.large_objects import find_store, new_store
from sql.catalog.replication.replication_store import HIDDEN_SCHEMAS
from sql.ddl.distribution.localities import refuse_hashing
from sql.ddl.naming.objects import role_id
from sql.ddl.privileges.grants import changed_acl, checked_grantees, require_grantor
from sql.ddl.privileges.owner import handed_over
from sql.ddl.privileges.role_rights import require_set_role
from sql.errors import InsufficientPrivilege, InvalidGrantOperation
from sql.executor.large_objects import ObjectRow, undefined_object

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from sql.ast.query import QualifiedName
    from sql.ddl.environment import DdlCatalog, DdlEnvironment
    from sql.ddl.services import DdlLocks
    from sql.executor.large_objects import ObjectRows
    from sql.executor.store import LockStrength


async def create_store(env: DdlEnvironment) -> str:
    """Make the relations of the database's large objects, unless another session just has."""
    database_id = env.catalog.database_id
    if find_store(env.overlay.snapshot, database_id) is None:
        refuse_hashing(env.overlay.snapshot.get(database_id), "large objects")
        schema, tables = new_store(database_id, env.overlay.allocate_id)
        for descriptor in (schema, *tables):
            env.overlay.put(descriptor)
        await env.storage.begin_sequence(tables.oids, tables.oids.start, is_called=False)
    return ""


def refuse_store_change(statement: DdlStatement) -> None:
    """Raise 42501 for a statement that would drop, rename or give away a hidden schema."""
    names: tuple[QualifiedName, ...] = ()
    if isinstance(statement, Drop | Rename | AlterOwner) and statement.kind == "schema":
        names = statement.names if isinstance(statement, Drop) else (statement.name,)
    for name in names:
        if name.name in HIDDEN_SCHEMAS:
            raise InsufficientPrivilege(f'permission denied: "{name.name}" is a system schema')


def described(found: ObjectRow, database_id: int) -> LargeObject:
    """Return an object as what knows about privileges takes it."""
    return LargeObject(
        id=0, name=str(found.oid), owner=found.owner, acl=found.acl, database_id=database_id
    )


async def alter_large_object(env: DdlEnvironment, statement: Grant | AlterOwner | Comment) -> None:
    """GRANT, REVOKE, ALTER ... OWNER TO and COMMENT."""
    match statement:
        case Grant():
            await _grant(env, statement)
        case AlterOwner():
            await _alter_owner(env, statement)
        case Comment():
            await _comment(env, statement)


async def _find(
    env: DdlEnvironment, name: QualifiedName, lock: LockStrength | None
) -> tuple[ObjectRows, ObjectRow]:
    rows = await env.storage.large_objects(env.catalog.database_id)
    if rows is None:
        raise undefined_object(int(name.name))
    return rows, await rows.find(int(name.name), lock)


async def _grant(env: DdlEnvironment, statement: Grant) -> None:
    require_grantor(env, statement)
    for name in statement.names:
        await _find(env, name, None)
    grantees = checked_grantees(env, statement)
    if any(privilege.columns for privilege in statement.privileges):
        raise InvalidGrantOperation("column privileges are only valid for relations")
    for name in statement.names:
        rows, found = await _find(env, name, "no key update")
        target = described(found, env.catalog.database_id)
        items = changed_acl(env, statement, target, grantees, f'"large object {found.oid}"')
        if items is not None:
            await _change(env.locks, rows, found, found._replace(acl=items))


async def _alter_owner(env: DdlEnvironment, statement: AlterOwner) -> None:
    owner = role_id(env, statement.role)
    rows, found = await _find(env, statement.name, "no key update")
    if found.owner == owner:
        return
    _require_owner(env, found)
    require_set_role(env, owner)
    await _change(env.locks, rows, found, _given(found, owner))


async def _comment(env: DdlEnvironment, statement: Comment) -> None:
    _, found = await _find(env, statement.name, "no key update")
    _require_owner(env, found)
    await drop_comment(env, found.oid)
    if statement.text:
        env.overlay.put(
            LargeObject(
                id=env.overlay.allocate_id(),
                name=str(found.oid),
                database_id=env.catalog.database_id,
                comment=statement.text,
            )
        )


async def drop_comment(env: DdlCatalog, oid: int) -> str:
    """Take an object's comment out of the catalog, if it has one."""
    found = env.overlay.snapshot.find(LargeObject, env.catalog.database_id, str(oid))
    if found is not None:
        env.overlay.delete(found.id)
    return ""


def _require_owner(env: DdlCatalog, found: ObjectRow) -> None:
    if not env.catalog.owns(described(found, env.catalog.database_id)):
        raise InsufficientPrivilege(f"must be owner of large object {found.oid}")


def _given(found: ObjectRow, owner: int) -> ObjectRow:
    return ObjectRow(found.oid, owner, handed_over(found.acl, found.owner, owner))


async def _change(locks: DdlLocks, rows: ObjectRows, old: ObjectRow, new: ObjectRow) -> None:
    for role in sorted({new.owner, *new.grant_roles} - {old.owner, *old.grant_roles}):
        await locks.keep_role(role)
    await rows.change(old, new)


# Roles


async def _naming(rows: ObjectRows | None, roles: set[int]) -> AsyncIterator[ObjectRow]:
    if rows is not None:
        async for found in rows.all():
            if found.owner in roles or found.grant_roles & roles:
                yield found


async def objects_of_role(env: DdlEnvironment, role: int) -> AsyncIterator[tuple[int, ObjectRow]]:
    """Yield the objects that a role owns or has privileges on, each with its database's id."""
    for database in list(env.overlay.snapshot.all(Database)):
        async for found in _naming(await env.storage.large_objects(database.id), {role}):
            yield database.id, found


async def reassign_large_objects(env: DdlEnvironment, roles: set[int], owner: int) -> None:
    """Do REASSIGN OWNED's part."""
    rows = await env.storage.large_objects(env.catalog.database_id)
    async for seen in _naming(rows, roles):
        assert rows is not None
        found = await rows.find(seen.oid, "no key update")
        if found.owner in roles:
            await _change(env.locks, rows, found, _given(found, owner))


async def drop_large_objects(env: DdlEnvironment, roles: set[int]) -> None:
    """Do DROP OWNED's part."""
    rows = await env.storage.large_objects(env.catalog.database_id)
    async for seen in _naming(rows, roles):
        assert rows is not None
        found = await rows.find(seen.oid, "update" if seen.owner in roles else "no key update")
        if found.owner in roles:
            await rows.remove(await rows.find(seen.oid, "update"))
            await drop_comment(env, found.oid)
            env.dropped_large_objects.append(found.oid)
        elif found.acl is not None:
            kept = tuple(item for item in found.acl if not {item.grantee, item.grantor} & roles)
            await rows.change(found, found._replace(acl=kept))
