"""CREATE PUBLICATION and ALTER PUBLICATION.

Source: PostgreSQL docs, "CREATE PUBLICATION", "ALTER PUBLICATION".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.publications import AlterPublication, CreatePublication, TableToPublish
from sql.binder.scopes.scope import SYSTEM_COLUMNS
from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import Table, is_foreign, is_plain_table
from sql.catalog.descriptors.publications import (
    ACTIONS,
    Publication,
    PublicationMember,
    PublishedSchema,
    PublishedTable,
)
from sql.catalog.inheritance.hierarchy import Hierarchy
from sql.catalog.replication.publishing import publication_named
from sql.catalog.snapshot import BUILTIN_SCHEMA_NAMES
from sql.ddl.address import ObjectAddress
from sql.ddl.clauses.definition_items import DefinitionItems
from sql.ddl.drop.dependency import drop_objects
from sql.ddl.expressions.rewrite import columns_in
from sql.ddl.naming.objects import find_any, is_temporary, kinds_of, require_owner, undefined
from sql.ddl.privileges.owner import require_create_schema
from sql.ddl.replication.row_filters import stored_filter
from sql.errors import (
    DuplicateObject,
    InsufficientPrivilege,
    InvalidColumnReference,
    InvalidParameterValue,
    InvalidSchemaName,
    ObjectNotInPrerequisiteState,
    SqlSyntaxError,
    UndefinedColumn,
    UndefinedObject,
)

if TYPE_CHECKING:
    from sql.ast.query import QualifiedName
    from sql.ast.routines import DefinitionItem
    from sql.ddl.environment import DdlCatalog, DdlEnvironment, Handlers

_VIA_ROOT: Final = "publish_via_partition_root"
_GENERATED: Final = "publish_generated_columns"


async def create_publication(env: DdlEnvironment, statement: CreatePublication) -> None:
    """CREATE PUBLICATION."""
    catalog = env.catalog
    require_create_schema(env)
    if statement.all_tables and not catalog.is_superuser:
        raise InsufficientPrivilege("must be superuser to create FOR ALL TABLES publication")
    if env.overlay.snapshot.find(Publication, catalog.database_id, statement.name) is not None:
        raise DuplicateObject(f'publication "{statement.name}" already exists')
    publication = Publication(
        id=env.overlay.allocate_id(),
        name=statement.name,
        owner=catalog.user_id,
        database_id=catalog.database_id,
        all_tables=statement.all_tables,
    )
    publication = _with_options(env, publication, statement.options)
    env.overlay.put(publication)
    schema_ids = _schema_ids(env, statement.schemas)
    if schema_ids and not catalog.is_superuser:
        raise InsufficientPrivilege("must be superuser to create FOR TABLES IN SCHEMA publication")
    await _add(env, publication, statement.tables, schema_ids)


async def alter_publication(env: DdlEnvironment, statement: AlterPublication) -> None:
    """ALTER PUBLICATION."""
    publication = publication_named(env.overlay.snapshot, env.catalog.database_id, statement.name)
    require_owner(env, publication)
    await env.locks.lock_object(publication.id)
    if statement.options:
        changed = _with_options(env, publication, statement.options)
        _check_partitioned_members(env, changed)
        env.overlay.put(changed)
        return
    schema_ids = _schema_ids(env, statement.schemas)
    if schema_ids and statement.action != "drop" and not env.catalog.is_superuser:
        raise InsufficientPrivilege("must be superuser to add or set schemas")
    if publication.all_tables:
        raise ObjectNotInPrerequisiteState(
            f'publication "{publication.name}" is defined as FOR ALL TABLES',
            detail=f"{'Schemas' if schema_ids else 'Tables'} cannot be added to or dropped from"
            " FOR ALL TABLES publications.",
        )
    if statement.action == "drop":
        await _remove(env, publication, statement.tables, schema_ids)
        return
    if statement.action == "set":
        for member in env.overlay.snapshot.users(publication.id, PublicationMember):
            env.overlay.delete(member.id)
    await _add(env, publication, statement.tables, schema_ids)


def _with_options(
    env: DdlEnvironment, publication: Publication, options: tuple[DefinitionItem, ...]
) -> Publication:
    items, seen = DefinitionItems(env, options, {}), set()
    for name, span in ((each.name, each.span) for each in options):
        if name in seen:
            raise SqlSyntaxError("conflicting or redundant options", span=span)
        seen.add(name)
        if name == "publish":
            publication = replace(publication, actions=_actions(items.text(name)))
        elif name == _VIA_ROOT:
            publication = replace(publication, via_root=items.flag(name))
        elif name == _GENERATED:
            publication = replace(publication, sends_generated=_sends_generated(items))
        else:
            raise SqlSyntaxError(f'unrecognized publication parameter: "{name}"')
    return publication


def _sends_generated(items: DefinitionItems) -> bool:
    try:
        text = items.text(_GENERATED)
    except SqlSyntaxError:
        text = ""
    if text.lower() == "none":
        return False
    if text.lower() != "stored":
        raise SqlSyntaxError(
            f'invalid value for publication parameter "{_GENERATED}": "{text}"',
            detail='Valid values are "none" and "stored".',
        )
    return True


def _actions(text: str) -> tuple[str, ...]:
    words = [word.strip().lower() for word in text.split(",")] if text.strip() else []
    for word in words:
        if len(word.split()) != 1:
            raise SqlSyntaxError('invalid list syntax in parameter "publish"')
        if word not in ACTIONS:
            raise SqlSyntaxError(f'unrecognized value for publication option "publish": "{word}"')
    return tuple(action for action in ACTIONS if action in words)


def _check_partitioned_members(env: DdlCatalog, publication: Publication) -> None:
    """Raise 22023 if a filter or list is left that only applies to what goes out via the root."""
    snapshot = env.overlay.snapshot
    for listed in () if publication.via_root else snapshot.users(publication.id, PublishedTable):
        table = snapshot.table(listed.member_id)
        what = "WHERE clause" if listed.condition else "column list" if listed.columns else ""
        if what and table is not None and table.partitioning is not None:
            raise InvalidParameterValue(
                f'cannot set parameter "{_VIA_ROOT}" to false for publication "{publication.name}"',
                detail=f'The publication contains a {what} for partitioned table "{table.name}",'
                f' which is not allowed when "{_VIA_ROOT}" is false.',
            )


def _schema_ids(env: DdlCatalog, names: tuple[str, ...]) -> list[int]:
    found = []
    for name in names:
        if name:
            schema_id = env.catalog.schema_id(name)
            if schema_id is None:
                raise InvalidSchemaName(f'schema "{name}" does not exist')
        elif path := env.catalog.explicit_path:
            schema_id = path[0]
        else:
            raise InvalidSchemaName("no schema has been selected for CURRENT_SCHEMA")
        found.append(schema_id)
    return list(dict.fromkeys(found))


async def _named_tables(
    env: DdlEnvironment, items: tuple[TableToPublish, ...]
) -> list[tuple[Table, TableToPublish]]:
    """Lock and return a list's tables, each once, with child tables but without partitions."""
    found: dict[int, tuple[Table, TableToPublish]] = {}
    for item in items:
        root = _table_named(env, item.name)
        is_alone = item.only or root.partitioning is not None
        for table in (root,) if is_alone else Hierarchy(env.overlay.snapshot, root).tables.values():
            await env.locks.lock_table(table.id, "share update exclusive")
            if table.id not in found:
                found[table.id] = table, item
                continue
            both = item, found[table.id][1]
            conflict = f'conflicting or redundant {{}} for table "{root.name}"'
            if any(each.condition is not None for each in both):
                raise DuplicateObject(conflict.replace("{}", "WHERE clauses", 1))
            if any(each.columns for each in both):
                raise DuplicateObject(conflict.replace("{}", "column lists", 1))
    return list(found.values())


def _table_named(env: DdlCatalog, name: QualifiedName) -> Table:
    found = find_any(env, name)
    if found is None:
        raise undefined(env, name)
    if is_plain_table(found) and not is_foreign(found):
        return found
    is_system = isinstance(found, VirtualTable) and not found.is_view
    raise _not_publishable(name.name, "system tables" if is_system else kinds_of(found))


def _not_publishable(name: str, kinds: str) -> InvalidParameterValue:
    return InvalidParameterValue(
        f'cannot add relation "{name}" to publication',
        detail=f"This operation is not supported for {kinds}.",
    )


def _members(env: DdlCatalog, publication: Publication) -> dict[int, PublicationMember]:
    found = env.overlay.snapshot.users(publication.id, PublicationMember)
    return {each.member_id: each for each in found}


async def _add(
    env: DdlEnvironment,
    publication: Publication,
    items: tuple[TableToPublish, ...],
    schema_ids: list[int],
) -> None:
    known = _members(env, publication)
    has_schemas = bool(schema_ids) or any(isinstance(m, PublishedSchema) for m in known.values())
    for table, item in await _named_tables(env, items):
        listed = _listed(env, publication, table, item, has_schemas=has_schemas)
        if table.id in known:
            raise DuplicateObject(
                f'relation "{table.name}" is already member of publication "{publication.name}"'
            )
        env.overlay.put(listed)
    if schema_ids and any(isinstance(m, PublishedTable) and m.columns for m in known.values()):
        raise InvalidParameterValue(
            f'cannot add schema to publication "{publication.name}"',
            detail="Schemas cannot be added if any tables that specify a column list are already"
            " part of the publication.",
        )
    for schema_id in schema_ids:
        _add_schema(env, publication, schema_id, is_member=schema_id in known)


def _add_schema(
    env: DdlCatalog, publication: Publication, schema_id: int, *, is_member: bool
) -> None:
    name = env.catalog.schema_name(schema_id)
    if is_member:
        raise DuplicateObject(
            f'schema "{name}" is already member of publication "{publication.name}"'
        )
    refusal = f'cannot add schema "{name}" to publication'
    if name in BUILTIN_SCHEMA_NAMES:
        detail = "This operation is not supported for system schemas."
        raise InvalidParameterValue(refusal, detail=detail)
    if is_temporary(env, schema_id):
        raise InvalidParameterValue(refusal, detail="Temporary schemas cannot be replicated.")
    env.overlay.put(
        PublishedSchema(
            id=env.overlay.allocate_id(),
            name="",
            database_id=publication.database_id,
            publication_id=publication.id,
            member_id=schema_id,
        )
    )


def _listed(
    env: DdlCatalog,
    publication: Publication,
    table: Table,
    item: TableToPublish,
    *,
    has_schemas: bool,
) -> PublishedTable:
    """Return a table's entry in a publication, checked."""
    is_spread = table.partitioning is not None and not publication.via_root
    if item.condition is not None and is_spread:
        raise InvalidParameterValue(
            f'cannot use publication WHERE clause for relation "{table.name}"',
            detail="WHERE clause cannot be used for a partitioned table when"
            f" {_VIA_ROOT} is false.",
        )
    condition = None if item.condition is None else stored_filter(env, table, item.condition)
    if item.columns and (has_schemas or is_spread):
        schema = env.catalog.schema_name(table.schema_id)
        where = (
            "in publications containing FOR TABLES IN SCHEMA elements"
            if has_schemas
            else f"for partitioned tables when {_VIA_ROOT} is false"
        )
        raise InvalidParameterValue(
            f'cannot use column list for relation "{schema}.{table.name}" in publication'
            f' "{publication.name}"',
            detail=f"Column lists cannot be specified {where}.",
        )
    require_owner(env, table)
    if table.temporary_session or table.unlogged:
        raise _not_publishable(
            table.name, f"{'unlogged' if table.unlogged else 'temporary'} tables"
        )
    names = [] if condition is None else columns_in(condition)
    return PublishedTable(
        id=env.overlay.allocate_id(),
        name="",
        database_id=publication.database_id,
        publication_id=publication.id,
        member_id=table.id,
        columns=_positions(table, item.columns),
        condition=condition,
        condition_columns=tuple((name, table.column_by_name[name].position) for name in names),
    )


def _positions(table: Table, names: tuple[str, ...]) -> tuple[int, ...]:
    found: set[int] = set()
    for name in names:
        column, place = table.column_by_name.get(name), f'"{name}" in publication column list'
        if column is None and name in (*SYSTEM_COLUMNS, "tableoid"):
            raise InvalidColumnReference(f"cannot use system column {place}")
        if column is None:
            raise UndefinedColumn(f'column "{name}" of relation "{table.name}" does not exist')
        if column.is_virtual:
            raise InvalidColumnReference(f"cannot use virtual generated column {place}")
        if column.position in found:
            raise DuplicateObject(f"duplicate column {place}")
        found.add(column.position)
    return tuple(sorted(found))


async def _remove(
    env: DdlEnvironment,
    publication: Publication,
    items: tuple[TableToPublish, ...],
    schema_ids: list[int],
) -> None:
    known, gone = _members(env, publication), []
    for table, item in await _named_tables(env, items):
        if item.columns:
            raise SqlSyntaxError("column list must not be specified in ALTER PUBLICATION ... DROP")
        if table.id not in known:
            raise UndefinedObject(f'relation "{table.name}" is not part of the publication')
        if item.condition is not None:
            raise SqlSyntaxError(
                "cannot use a WHERE clause when removing a table from a publication"
            )
        gone.append(known[table.id].id)
    for schema_id in schema_ids:
        if schema_id not in known:
            name = env.catalog.schema_name(schema_id)
            raise UndefinedObject(f'tables from schema "{name}" are not part of the publication')
        gone.append(known[schema_id].id)
    await drop_objects(env, [ObjectAddress("object", number) for number in gone], cascade=False)


HANDLERS: Final[Handlers] = {
    CreatePublication: create_publication,
    AlterPublication: alter_publication,
}
