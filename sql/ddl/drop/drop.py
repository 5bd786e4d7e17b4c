"""DROP TABLE, INDEX, VIEW, SEQUENCE and SCHEMA, and TRUNCATE.

Source: PostgreSQL docs, "DROP TABLE", "DROP INDEX", "TRUNCATE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from sql.ast.deparse_names import quote_identifier
from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import Sequence, Table, View, is_plain_table
from sql.catalog.inheritance.hierarchy import Hierarchy
from sql.catalog.inheritance.partitioned_indexes import find_index, partition_tree_of
from sql.catalog.listed.key_triggers import has_triggers
from sql.catalog.replacements import Truncated, Truncation
from sql.catalog.snapshot import BUILTIN_SCHEMA_NAMES, IndexPlace
from sql.catalog.temporary import refuse_other_sessions
from sql.ddl.address import ObjectAddress
from sql.ddl.drop.dependency import constraint_name, drop_objects
from sql.ddl.drop.drop_programs import DROPPED_KINDS, find_dropped
from sql.ddl.drop_foreign import drop_foreign
from sql.ddl.naming.objects import (
    find_any,
    is_composite,
    kind_of,
    not_a,
    qualified,
    refuse_system,
    require_no_block,
    require_owner,
    required_by,
    shown_name,
    skip_missing,
    system_catalog,
    undefined,
)
from sql.ddl.tables.sequence import restart_sequence
from sql.ddl.tables.statistics import drop_statistics
from sql.errors import (
    DependentObjectsStillExist,
    FeatureNotSupported,
    InvalidSchemaName,
    UndefinedObject,
    UndefinedTable,
    WrongObjectType,
)

if TYPE_CHECKING:
    from sql.ast.ddl import Drop, Truncate
    from sql.ast.query import QualifiedName
    from sql.ddl.environment import DdlCatalog, DdlEnvironment

_MISSING: Final = {
    "table": UndefinedTable,
    "view": UndefinedTable,
    "materialized view": UndefinedTable,
    "sequence": UndefinedTable,
    "index": UndefinedObject,
    "foreign table": UndefinedObject,
}


async def drop(env: DdlEnvironment, statement: Drop) -> str:
    """DROP of relations and schemas."""
    tag = f"DROP {statement.kind.upper()}"
    if statement.kind == "schema":
        roots = _find_schemas(env, statement)
    elif statement.kind in DROPPED_KINDS:
        roots = find_dropped(env, statement)
    elif statement.kind in _MISSING:
        _check_concurrently(env, statement)
        roots = _find_relations(env, statement)
    elif statement.kind == "statistics":
        await drop_statistics(env, statement)
        return tag
    else:
        drop_foreign(env, statement)
        return tag
    if not roots:
        return tag
    for root in roots:
        if root.kind != "object":
            await env.locks.lock_table(root.id, "access exclusive")
    await drop_objects(env, roots, cascade=statement.behavior == "cascade")
    return tag


def _check_concurrently(env: DdlEnvironment, statement: Drop) -> None:
    if not statement.concurrently:
        return
    require_no_block(env, "DROP INDEX CONCURRENTLY")
    if len(statement.names) > 1:
        raise FeatureNotSupported(
            "DROP INDEX CONCURRENTLY does not support dropping multiple objects"
        )
    if statement.behavior == "cascade":
        raise FeatureNotSupported("DROP INDEX CONCURRENTLY does not support CASCADE")


def _find_schemas(env: DdlCatalog, statement: Drop) -> list[ObjectAddress]:
    roots: list[ObjectAddress] = []
    for name in statement.names:
        if name.name in BUILTIN_SCHEMA_NAMES:
            raise DependentObjectsStillExist(
                f"cannot drop schema {name.name} because it is required by the database system"
            )
        schema = env.overlay.snapshot.schema(env.catalog.database_id, name.name)
        if schema is None:
            if not statement.if_exists:
                raise InvalidSchemaName(f'schema "{name.name}" does not exist')
            skip_missing(env, f'schema "{name.name}"')
            continue
        require_owner(env, schema)
        _add(roots, ObjectAddress("object", schema.id))
    return roots


def _add(roots: list[ObjectAddress], address: ObjectAddress) -> None:
    if address not in roots:
        roots.append(address)


def _find_relations(env: DdlCatalog, statement: Drop) -> list[ObjectAddress]:
    kind = statement.kind
    roots: list[ObjectAddress] = []
    for name in statement.names:
        found = find_any(env, name)
        if found is None:
            _missing(env, name, kind, if_exists=statement.if_exists)
            continue
        if isinstance(found, VirtualTable) and kind in ("table", "view"):
            refuse_system(env, found)
        if kind_of(found) != kind:
            raise not_a(kind, found, name.name, to_drop=True)
        if isinstance(found, IndexPlace):
            _add(roots, _index_address(env, found, name.name))
            table = found.table
            if statement.concurrently and table.partitioning and not table.temporary_session:
                raise FeatureNotSupported(
                    f'cannot drop partitioned index "{name.name}" concurrently'
                )
        else:
            assert not isinstance(found, VirtualTable)
            schema = env.overlay.snapshot.get(found.schema_id)
            if not (schema is not None and env.catalog.owns(schema)):
                require_owner(env, found)
            _refuse_identity(env, found)
            _add(roots, ObjectAddress("object", found.id))
    return roots


def _refuse_identity(env: DdlCatalog, found: Table | View | Sequence) -> None:
    if isinstance(found, Sequence) and found.identity and found.owned_by:
        table = env.overlay.snapshot.table(found.owned_by[0])
        assert table is not None
        column = table.columns[found.owned_by[1]].name
        what = f"column {quote_identifier(column)} of table {shown_name(env, table)}"
        raise DependentObjectsStillExist(
            f"cannot drop sequence {shown_name(env, found)} because {what} requires it",
            hint=f"You can drop {what} instead.",
        )


def _index_address(env: DdlCatalog, place: IndexPlace, name: str) -> ObjectAddress:
    table, index = place
    require_owner(
        env, table if index is None else msgspec.structs.replace(index, owner=table.owner), "index"
    )
    parent_oid = table.primary_parent_oid if index is None else index.parent_oid
    if (whole := find_index(env.overlay.snapshot, parent_oid)) is not None:
        what = f"index {qualified(env, whole[0].schema_id, whole[1].name)}"
        raise required_by(f"index {qualified(env, table.schema_id, name)}", what)
    if index is None or index.constraint:
        constraint_id = table.primary_id + 1 if index is None else index.constraint_id
        shown = quote_identifier(constraint_name(table, constraint_id))
        what = f"constraint {shown} on table {shown_name(env, table)}"
        raise DependentObjectsStillExist(
            f"cannot drop index {quote_identifier(name)} because {what} requires it",
            hint=f"You can drop {what} instead.",
        )
    return ObjectAddress("index", table.id, index.index_id)


def _missing(env: DdlCatalog, name: QualifiedName, kind: str, *, if_exists: bool) -> None:
    if is_composite(env, name):
        article = "an" if kind == "index" else "a"
        raise WrongObjectType(
            f'"{name.name}" is not {article} {kind}', hint="Use DROP TYPE to remove a type."
        )
    if name.schema and env.catalog.schema_id(name.schema) is None:
        shown = f'schema "{name.schema}"'
        if not if_exists:
            raise InvalidSchemaName(f"{shown} does not exist")
    else:
        shown = f'{kind} "{name.name}"'
        if not if_exists:
            raise _MISSING[kind](f"{shown} does not exist")
    skip_missing(env, shown)


async def truncate(
    env: DdlEnvironment, statement: Truncate, *, checks_references: bool = True
) -> str:
    """TRUNCATE: each table gets a new storage, so a rollback finds the old rows untouched."""
    tables: dict[int, Table] = {}
    below: dict[int, Table] = {}
    for number, name in enumerate(statement.names):
        found = find_any(env, name)
        if found is None:
            raise undefined(env, name)
        if isinstance(found, VirtualTable):
            raise system_catalog(found)
        if not is_plain_table(found):
            raise WrongObjectType(f'"{name.name}" is not a table')
        env.catalog.check_privilege(found, "D")
        if number not in statement.only:
            below |= Hierarchy(env.overlay.snapshot, found, env.session_id).tables
            tables |= below
        elif found.partitioning is not None:
            raise WrongObjectType(
                "cannot truncate only a partitioned table",
                hint="Do not specify the ONLY keyword, or use TRUNCATE ONLY on the partitions "
                "directly.",
            )
        tables[found.id] = found
    if checks_references:
        _follow_references(env, tables, cascade=statement.behavior == "cascade")
    for table in tables.values():
        if table.id not in below:  # A parent's privilege stands for its children.
            env.catalog.check_privilege(table, "D")
        if statement.restart_identity:
            for sequence in env.overlay.snapshot.users(table.id, Sequence):
                require_owner(env, sequence)
    for table in tables.values():
        refuse_other_sessions(table, env.session_id, "truncate")
        await env.locks.lock_table(table.id, "access exclusive")
    for table in tables.values():
        env.locks.require_unused(table, "TRUNCATE")
    await env.fire_truncate(tables.values(), "BEFORE")
    if foreign := [each for each in tables.values() if each.foreign is not None]:
        await env.outside.truncate_foreign(foreign, statement)
    how = statement.behavior == "cascade", statement.restart_identity
    # As the triggers have left them.
    for table in filter(None, map(env.overlay.snapshot.table, tables)):
        new = msgspec.structs.replace(table, storage_id=env.overlay.allocate_id(), statistics=None)
        env.overlay.put(new)
        await env.storage.clear_storage(table.storage_id)
        if not table.temporary_session:
            env.overlay.replacements.append(Truncated(table.storage_id, table.id, *how))
        if statement.restart_identity:
            for sequence in env.overlay.snapshot.users(table.id, Sequence):
                await env.locks.lock_table(sequence.id, "access exclusive")
                await restart_sequence(env, sequence, sequence.start, is_called=False)
    if lasting := tuple(table.id for table in tables.values() if not table.temporary_session):
        env.overlay.note_truncation(Truncation(lasting, *how))
    await env.fire_truncate(tables.values(), "AFTER")
    return "TRUNCATE TABLE"


def _follow_references(env: DdlCatalog, tables: dict[int, Table], *, cascade: bool) -> None:
    snapshot, pending = env.overlay.snapshot, list(tables.values())
    while pending:
        table = pending.pop(0)
        if not (cascade or table.partitioning or has_triggers(snapshot, table)):
            continue  # No key that refers to it is enforced.
        holders = filter(None, map(snapshot.table, table.referenced_by))
        for other in (each for holder in holders for each in partition_tree_of(snapshot, holder)):
            if other.id in tables:
                continue
            if not cascade:
                raise FeatureNotSupported(
                    "cannot truncate a table referenced in a foreign key constraint",
                    detail=f'Table "{other.name}" references "{table.name}".',
                    hint=f'Truncate table "{other.name}" at the same time,'
                    " or use TRUNCATE ... CASCADE.",
                )
            env.notice("NOTICE", "00000", f'truncate cascades to table "{other.name}"')
            tables[other.id] = other
            pending.append(other)
