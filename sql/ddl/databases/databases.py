"""CREATE, ALTER and DROP DATABASE.

Source: PostgreSQL docs, "CREATE DATABASE", "DROP DATABASE", "ALTER DATABASE", "Template Databases".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.ast.ddl import UpdateDatabase
from sql.catalog.database_copy import DatabaseCopy
from sql.catalog.derived import contents
from sql.catalog.descriptor import Database, Role, Schema, Sequence, Table
from sql.catalog.descriptors.subscriptions import Subscription
from sql.catalog.key_versions.key_changes import rebuild_reason
from sql.ddl.databases.database_locale import require_same_locale, with_locale
from sql.ddl.databases.database_options import DatabaseOptions
from sql.ddl.naming.objects import require_no_block, require_owner, skip_missing
from sql.ddl.privileges.role_rights import require_set_role
from sql.errors import (
    DuplicateDatabase,
    InsufficientPrivilege,
    InvalidCatalogName,
    InvalidParameterValue,
    ObjectInUse,
    UndefinedObject,
    WrongObjectType,
)

if TYPE_CHECKING:
    from sql.ast.ddl import AlterDatabase, CreateDatabase, Drop
    from sql.ddl.environment import DdlCatalog, DdlEnvironment
    from sql.ddl.services import DdlOutside


async def require_unused(outside: DdlOutside, database: Database, what: str = "database") -> None:
    """ObjectInUse (55006) if other sessions are in a database, and do not leave soon."""
    if others := await outside.sessions_staying(database.id):
        plural = "is 1 other session" if others == 1 else f"are {others} other sessions"
        raise ObjectInUse(
            f'{what} "{database.name}" is being accessed by other users',
            detail=f"There {plural} using the database.",
        )


def _new_owner(env: DdlCatalog, name: str) -> int:
    """Return the owner of a database that the user makes, who may name another role."""
    snapshot = env.overlay.snapshot
    user = snapshot.role_by_id(env.catalog.user_id)
    assert user is not None
    role = snapshot.role(name) if name else user
    if role is None:
        raise UndefinedObject(f'role "{name}" does not exist')
    if not (user.superuser or user.create_db):
        raise InsufficientPrivilege("permission denied to create database")
    require_set_role(env, role.id)
    return role.id


async def create_database(env: DdlEnvironment, statement: CreateDatabase) -> str:
    """CREATE DATABASE: a copy of its template, without that one's settings and privileges."""
    require_no_block(env, "CREATE DATABASE")
    options = DatabaseOptions(statement.options)
    options.check_values()
    owner = _new_owner(env, options.text("owner"))
    options.check_tablespace()
    snapshot = env.overlay.snapshot
    name = options.text("template") or "template1"
    template = snapshot.database(name)
    if template is None:
        raise InvalidCatalogName(f'template database "{name}" does not exist')
    if not (template.is_template or env.catalog.owns(template)):
        raise InsufficientPrivilege(f'permission denied to copy database "{name}"')
    if snapshot.database(statement.name) is not None:
        raise DuplicateDatabase(f'database "{statement.name}" already exists')
    made = Database(
        id=env.overlay.allocate_id(),
        name=statement.name,
        owner=owner,
        connection_limit=options.connection_limit,
        allow_connections=options.flag("allow_connections", default=True),
        template_mark=options.flag("is_template", default=False) or None,
    )
    originals = [
        each
        for each in contents(snapshot, template.id)
        if not (isinstance(each, Schema) and each.name.startswith("pg_temp_"))
    ]
    is_empty = all(isinstance(each, Schema) and each.name == "public" for each in originals)
    made = with_locale(env, made, options, template, is_empty=is_empty)
    if is_empty:
        # Unlike in PostgreSQL, neither its sessions nor its locale matter: it is empty.
        DatabaseCopy(env.overlay, template.id, made).put(originals)
    else:
        require_same_locale(made, template)
        await require_unused(env.outside, template, "source database")
        await env.copy_database(template, made)
    return "CREATE DATABASE"


async def drop_database(env: DdlEnvironment, statement: Drop) -> str:
    """DROP DATABASE with everything in it; WITH (FORCE) ends its sessions first."""
    require_no_block(env, "DROP DATABASE")
    name = statement.names[0].name
    database = env.overlay.snapshot.database(name)
    if database is None:
        if not statement.if_exists:
            raise InvalidCatalogName(f'database "{name}" does not exist')
        skip_missing(env, f'database "{name}"')
        return "DROP DATABASE"
    require_owner(env, database)
    if database.is_template:
        raise WrongObjectType("cannot drop a template database")
    if database.id == env.catalog.database_id:
        raise ObjectInUse("cannot drop the currently open database")
    _require_no_subscriptions(env, database)
    if statement.force:
        await env.outside.end_sessions(database.id)
    await require_unused(env.outside, database)
    await env.locks.lock_object(database.id, to_drop=True)
    for item in contents(env.overlay.snapshot, database.id):
        if isinstance(item, Table) and any(rebuild_reason(item, each) for each in item.indexes):
            await env.locks.lock_table(
                item.id, "access exclusive"
            )  # A renewal may be adding entries.
    snapshot = env.overlay.snapshot
    if snapshot.get(database.id) != database:  # While its sessions were leaving.
        return await drop_database(env, statement)
    _require_no_subscriptions(env, database)
    for item in contents(snapshot, database.id):
        env.overlay.delete(item.id)
        if isinstance(item, Table):
            await env.storage.clear_storage(item.storage_id)
        elif isinstance(item, Sequence):
            await env.storage.clear_sequence(item.storage_id)
    for role in list(snapshot.all(Role)):
        kept = tuple(s for s in role.settings if s[0] != database.id)
        acls = tuple(d for d in role.default_acls if d.database_id != database.id)
        if kept != role.settings or acls != role.default_acls:
            env.overlay.put(replace(role, settings=kept, default_acls=acls))
    env.overlay.delete(database.id)
    return "DROP DATABASE"


def _require_no_subscriptions(env: DdlCatalog, database: Database) -> None:
    """Raise 55006 if dropping a database would leave slots behind at publishers."""
    subscriptions = env.overlay.snapshot.all(Subscription)
    if count := sum(each.database_id == database.id for each in subscriptions):
        raise ObjectInUse(
            f'database "{database.name}" is being used by logical replication subscription',
            detail=f"There are {count} subscriptions." if count > 1 else "There is 1 subscription.",
        )


async def alter_database(env: DdlCatalog, statement: AlterDatabase) -> str:
    """ALTER DATABASE with options, or the UPDATE of pg_database that stands for it."""
    options = DatabaseOptions(statement.options, alter=True)
    database = env.overlay.snapshot.database(statement.name)
    is_update = isinstance(statement, UpdateDatabase)
    if is_update and not env.catalog.is_superuser:
        raise InsufficientPrivilege("permission denied for table pg_database")
    if is_update and database is None:
        return "UPDATE 0"
    if database is None:
        raise InvalidCatalogName(f'database "{statement.name}" does not exist')
    require_owner(env, database)
    is_template = options.flag("is_template", default=database.is_template)
    if is_template != database.is_template:
        database = replace(database, template_mark=is_template)
    options.check_tablespace()
    if "connection_limit" in options:
        database = replace(database, connection_limit=options.connection_limit)
    if "allow_connections" in options:
        allowed = options.flag("allow_connections", default=True)
        if not (allowed or is_update) and database.id == env.catalog.database_id:
            raise InvalidParameterValue("cannot disallow connections for current database")
        database = replace(database, allow_connections=allowed)
    env.overlay.put(database)
    return "UPDATE 1" if is_update else "ALTER DATABASE"
