"""What follows when a statement has changed the fields of a composite type or of a row type.

Stored values stay as they are: the columns that hold them get the new layout, by which a new field
is NULL and a dropped one is passed over. What that cannot express is refused, as in PostgreSQL.

Source: PostgreSQL docs, "ALTER TYPE", "ALTER TABLE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.ast.query import Star
from sql.ast.walk import walk
from sql.catalog.descriptor import Table, View
from sql.catalog.descriptors.user_types import TYPE_OF_FIELD, Composite, Domain
from sql.catalog.lookup.row_types import attributes_in, layouts_of, types_within
from sql.ddl.alter_table.column_type import refuse_readers
from sql.ddl.distribution.succession import clear_unless_kept, rewritten
from sql.ddl.expressions.stored_constants import TypeChange, follow_type
from sql.ddl.expressions.type_use import (
    columns_holding,
    holders_of,
    is_stored_in,
    lock_type,
    type_defined_by,
    type_users,
)
from sql.ddl.naming.names import index_column_names
from sql.ddl.naming.routine_names import shown_types
from sql.ddl.tables.typed_tables import require_as_type
from sql.errors import FeatureNotSupported, InvalidTableDefinition
from sql.planner.compiler.domains import compile_check
from sql.types.catalog import known_type

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from sql.catalog.base import Descriptor
    from sql.catalog.descriptors.user_types import Attribute
    from sql.ddl.environment import DdlCatalog, DdlEnvironment
    from sql.types.base import SqlType


async def follow_row_changes(
    env: DdlEnvironment, changed: Iterable[tuple[Descriptor | None, Descriptor | None]]
) -> bool:
    """Bring in line what uses the rows of changed objects; tell whether any has other fields."""
    has_followed = False
    for old, new in changed:
        if old is None or not isinstance(new, Table | View | Composite):
            continue
        if isinstance(old, Table) and isinstance(new, Table) and old.columns is new.columns:
            continue
        before, after = attributes_in(old) or (), attributes_in(new) or ()
        if before == after:
            continue
        if isinstance(old, Table) and isinstance(new, Table):
            require_as_type(env, old, new)
        await _follow(env, new, before, after)
        has_followed = True
    return has_followed


async def _follow(
    env: DdlEnvironment,
    owner: Table | View | Composite,
    before: tuple[Attribute, ...],
    after: tuple[Attribute, ...],
) -> None:
    sql_type = type_defined_by(owner)
    await lock_type(env, sql_type)
    if any(holder.id == owner.id for holder in holders_of(env.overlay.snapshot, sql_type)):
        raise InvalidTableDefinition(
            f"composite type {shown_types(env, owner.id)} cannot be made a member of itself"
        )
    kept = list(zip(before, after, strict=False))
    retyped = {
        at: b.name
        for at, (a, b) in enumerate(kept)
        if not b.dropped and TYPE_OF_FIELD(a) != TYPE_OF_FIELD(b)
    }
    columns = columns_holding(env, sql_type)
    if columns and (retyped or _adds_values(owner, len(before))):
        table, column = columns[0]
        if isinstance(owner, Composite):
            raise is_stored_in(owner.name, table, column)
        refuse_stored_rows(env, owner)
    if retyped:
        _refuse_index_keys(env, owner, sql_type)
    for position, name in retyped.items():
        refuse_readers(env, owner, position, name)
    follow_type(env, sql_type, TypeChange(before=before, after=after))
    for domain in env.overlay.snapshot.users(owner.id, Domain) if retyped else ():
        for check in domain.checks:
            compile_check(env.catalog, domain, check.expression)  # It must suit the new type.
    holders = {table.id for table, _ in columns}
    for table_id in sorted(holders):
        await _lay_out(env, table_id)
    if any(b.dropped and not a.dropped for a, b in kept) or _adds_values(owner, len(before)):
        for user in tables_indexed_by(env, owner):
            await make_keys_anew(env, user)


def tables_indexed_by(env: DdlCatalog, owner: Table | View | Composite) -> Iterator[Table]:
    """Yield the tables that have rows of a relation or a composite type in their keys."""
    sql_type = type_defined_by(owner)
    holders = {table.id for table, _ in columns_holding(env, sql_type)}
    users = {user.id for user in type_users(env.overlay.snapshot, sql_type)}
    for user in map(env.overlay.snapshot.table, sorted({owner.id, *holders, *users})):
        if user is not None and _is_indexed_by(env, user, sql_type):
            yield user


def refuse_stored_rows(env: DdlCatalog, owner: Table | View) -> None:
    """Raise 0A000 if a column holds rows of a relation, which a rewrite of that would miss."""
    for table, column in columns_holding(env, type_defined_by(owner)):
        raise FeatureNotSupported(
            f'cannot alter table "{owner.name}"'
            f' because column "{table.name}.{column.name}" uses its row type'
        )


def _refuse_index_keys(env: DdlCatalog, owner: Descriptor, sql_type: SqlType) -> None:
    """Raise 0A000 if an index of another table has values of a type whose fields are retyped."""
    for user in type_users(env.overlay.snapshot, sql_type):
        for index in user.indexes if isinstance(user, Table) and user.id != owner.id else ():
            for key in index.keys:
                if key.expression and sql_type in types_within(
                    env.catalog, known_type(key.type_oid)
                ):
                    [name] = index_column_names([key.expression])
                    used = f'because column "{index.name}.{name}" uses'
                    raise FeatureNotSupported(
                        f'cannot alter type "{owner.name}" {used} it'
                        if isinstance(owner, Composite)
                        else f'cannot alter table "{owner.name}" {used} its row type'
                    )


def _adds_values(owner: Descriptor, count: int) -> bool:
    """Tell whether columns behind the first ``count`` are more than NULL in the rows there are."""
    return isinstance(owner, Table) and any(
        column.default or (column.generated and not column.is_virtual) or column.identity
        for column in owner.columns[count:]
    )


async def _lay_out(env: DdlEnvironment, table_id: int) -> None:
    """Give a table's columns their new layouts."""
    await env.locks.lock_table(table_id, "access exclusive")
    table = env.overlay.snapshot.table(table_id)
    assert table is not None, table_id
    columns = tuple(
        column if column.dropped else replace(column, layouts=layouts_of(env.catalog, column.type))
        for column in table.columns
    )
    env.overlay.put(replace(table, columns=columns))


async def make_keys_anew(env: DdlEnvironment, table: Table) -> None:
    """Rewrite a table with the same rows."""
    await env.locks.lock_table(table.id, "access exclusive")
    env.locks.require_unused(table, "ALTER TABLE")
    moved = replace(table, storage_id=env.overlay.allocate_id())
    moved = rewritten(env, table, moved, {}, keeps_keys=False)
    env.overlay.put(moved)
    await env.rows.rewrite_table(table, moved, {})
    await clear_unless_kept(env.storage, table, moved)


def _is_indexed_by(env: DdlCatalog, table: Table, sql_type: SqlType) -> bool:
    keys = [key for index in table.indexes for key in index.keys]
    positions = [*table.clustering_key, *(key.position for key in keys if key.expression is None)]
    oids = [table.columns[position].type_oid for position in positions]
    oids += [key.type_oid for key in keys if key.expression is not None]
    if any(
        isinstance(node, Star) for key in keys if key.expression for node in walk(key.expression)
    ):
        oids.append(type_defined_by(table).oid)
    return any(sql_type in types_within(env.catalog, known_type(oid)) for oid in oids)
