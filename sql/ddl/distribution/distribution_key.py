"""The option ``distribute_by``: which columns name a row's tenant.

The option says what the user has asked for, and ``Table.distribute_by`` how the present storage
is hashed. They differ while the option waits for a primary key to make its columns NOT NULL. A
later statement that cannot honor the option warns. A column may be nullable if the word NULL
follows its name.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from sql.ast.deparse_names import quote_identifier
from sql.catalog.inheritance.partitioned_indexes import all_indexes
from sql.catalog.keys import has_rowid, identifying_positions, row_identity
from sql.catalog.tenants import NO_TENANT, TenantKey, tenant_key
from sql.ddl.clauses.options import DISTRIBUTE_BY, is_loading_dump
from sql.ddl.distribution.row_layout import follow_primary_key, laid_out, with_rowid
from sql.ddl.keys.key_collations import may_cluster_by
from sql.ddl.naming.objects import split_name
from sql.ddl.naming.types import check_indexable
from sql.errors import (
    SUCCESS,
    DuplicateColumn,
    InvalidTableDefinition,
    SqlError,
    UndefinedColumn,
    UndefinedObject,
)

if TYPE_CHECKING:
    from sql.catalog.descriptor import Column, Table
    from sql.ddl.environment import DdlCatalog

_REFUSALS: Final = (UndefinedColumn, DuplicateColumn, InvalidTableDefinition)
_UNQUOTED_COMMA: Final = re.compile(r'"[^"]*"|(,)')
_NULLABLE: Final = re.compile(r"(.*\S)\s+null", re.IGNORECASE | re.DOTALL)


class NamedColumn(NamedTuple):
    """One entry of the option."""

    name: str
    is_nullable: bool = False

    def __str__(self) -> str:
        """Spell it as the option does."""
        return quote_identifier(self.name) + " NULL" * self.is_nullable


def named_tenant(env: DdlCatalog, table: Table, option: str) -> TenantKey:
    """Return the columns that a value of the option names. Raises 42703, 42701, 42P16."""
    return _tenant_of(env, table, _entries_in(table, option))


def _tenant_of(env: DdlCatalog, table: Table, entries: list[NamedColumn]) -> TenantKey:
    columns, nullable = _hashable_columns(env, table, entries), []
    for column, entry in zip(columns, entries, strict=True):
        if entry.is_nullable:
            if column.position not in row_identity(table):
                nullable.append(column.position)
        elif not column.not_null:
            raise InvalidTableDefinition(
                f'column "{column.name}" named in distribute_by must be NOT NULL',
                detail=f'A row of table "{table.name}" with NULL there would have no tenant.',
                hint=f"Write {entry} NULL to make such rows one more tenant.",
            )
    return TenantKey(tuple(column.position for column in columns), tuple(nullable))


def _hashable_columns(env: DdlCatalog, table: Table, entries: list[NamedColumn]) -> list[Column]:
    names = [entry.name for entry in entries]
    for name in names:
        if name not in table.column_by_name:
            raise UndefinedColumn(f'column "{name}" named in distribute_by does not exist')
        if names.count(name) > 1:
            raise DuplicateColumn(f'column "{name}" appears twice in distribute_by')
        _require_hashable(env, table.column_by_name[name])
    return [table.column_by_name[name] for name in names]


def _require_hashable(env: DdlCatalog, column: Column) -> None:
    """Raise 42P16 unless a column's values are stored, and equal ones have equal keys."""
    reason = ""
    if column.is_virtual:
        reason = "It is a virtual generated column."
    elif not may_cluster_by(env, column):
        reason = "Its collation may take different values for equal."
    try:
        check_indexable(column.type)
    except UndefinedObject:
        reason = f"Type {column.type.display_name} has no default btree operator class."
    if reason:
        raise InvalidTableDefinition(
            f'column "{column.name}" named in distribute_by cannot be hashed', detail=reason
        )


def with_first_distribution_key(env: DdlCatalog, table: Table) -> Table:
    """Return a new table with its option checked and applied. Raises as ``named_tenant``."""
    if (option := dict(table.options).get(DISTRIBUTE_BY)) is None:
        return table
    try:
        return _applied(env, table, named_tenant(env, table, option))
    except _REFUSALS as error:
        # Earlier releases could leave an option without effect, and so in dumps and in parents.
        is_handed_on = is_loading_dump(env.catalog) or _has_waiting_parent(env, table)
        may_get_key = table.stored_query is None and not any(i.primary for i in all_indexes(table))
        if not is_handed_on:
            _hashable_columns(env, table, _entries(table))
            if not may_get_key:
                raise
        if not may_get_key or isinstance(error, UndefinedColumn):
            return _without_option(env, table, error)
        message = f'distribute_by takes effect when table "{table.name}" gets its primary key'
        env.notice("NOTICE", SUCCESS, message, _reason(error))
        return table


def _has_waiting_parent(env: DdlCatalog, table: Table) -> bool:
    parent = env.overlay.snapshot.table(table.parent_ids[0]) if table.is_partition else None
    return parent is not None and not parent.distribute_by and bool(_entries(parent))


def with_distribution_key(env: DdlCatalog, table: Table, *, may_wait: bool = False) -> Table:
    """Return a table whose option follows its changed primary key or columns.

    If that changes ``Table.distribute_by``, the table needs a new storage.
    """
    if not (entries := _in_effect(table) or _entries(table)):
        return table
    try:
        tenant = _tenant_of(env, table, entries)
    except _REFUSALS as error:
        tenant, table = NO_TENANT, table if may_wait else _without_option(env, table, error)
    return table if tenant == tenant_key(table) else _applied(env, table, tenant)


def altered_tenant(env: DdlCatalog, table: Table, option: str | None) -> TenantKey:
    """Return the columns to hash after SET, or with None after RESET."""
    present = dict(table.options).get(DISTRIBUTE_BY)
    if option is None:
        return tenant_key(table) if present is None else NO_TENANT
    if option == present and table.distribute_by:
        return tenant_key(table)
    return named_tenant(env, table, option)


def after_drops(env: DdlCatalog, old: Table, new: Table) -> Table:
    """Return a table that has lost parts; in a new storage if its rows were clustered by one."""
    has_lost_key = not has_rowid(old) and not identifying_positions(new)
    if gone := [name for name, _ in _entries(old) if name not in new.column_by_name]:
        new = _without_option(env, new, UndefinedColumn(f'the table has no column "{gone[0]}"'))
    elif has_lost_key:
        new = replace(new, options=options_by_present_names(old))
    if has_lost_key:
        new = with_distribution_key(env, with_rowid(new), may_wait=True)
    elif any(new.columns[position].dropped for position in new.distribute_by):
        new = _applied(env, new, NO_TENANT)
    else:
        return new
    return replace(new, storage_id=env.overlay.allocate_id())


def _applied(env: DdlCatalog, table: Table, tenant: TenantKey) -> Table:
    return follow_primary_key(env, table, laid_out(env, table, tenant))


def options_by_present_names(
    table: Table, old: str = "", new: str = ""
) -> tuple[tuple[str, str], ...]:
    """Return a table's options, with ``distribute_by`` spelled anew and one column renamed."""
    entries = (each._replace(name=new) if each.name == old else each for each in _entries(table))
    names = ", ".join(map(str, entries))
    return tuple((key, names if key == DISTRIBUTE_BY else text) for key, text in table.options)


def _entries(table: Table) -> list[NamedColumn]:
    """Return the columns that the option names; none if it is not set."""
    text = dict(table.options).get(DISTRIBUTE_BY)
    return [] if text is None else _in_effect(table) or _entries_in(table, text)


def _in_effect(table: Table) -> list[NamedColumn]:
    columns, nullable = table.columns, table.nullable_tenant
    return [NamedColumn(columns[at].name, at in nullable) for at in table.distribute_by]


def _entries_in(table: Table, text: str) -> list[NamedColumn]:
    parts = _UNQUOTED_COMMA.sub(lambda found: "\0" if found[1] else found[0], text).split("\0")
    return [_entry(table, part.strip()) for part in parts]


def _entry(table: Table, part: str) -> NamedColumn:
    name, marked = _column_name(table, part), _NULLABLE.fullmatch(part)
    if marked is None or name in table.column_by_name:
        return NamedColumn(name)
    return NamedColumn(_column_name(table, marked[1]), is_nullable=True)


def _column_name(table: Table, part: str) -> str:
    """Read an identifier. Earlier releases wrote the name of a renamed column without quotes."""
    is_quoted = re.fullmatch('"(?:[^"]|"")+"', part)
    name = part[1:-1].replace('""', '"') if is_quoted else split_name(part)[-1]
    return part if name not in table.column_by_name and part in table.column_by_name else name


def _reason(error: SqlError) -> str:
    return f"The reason is that {error.message}."


def _without_option(env: DdlCatalog, table: Table, error: SqlError) -> Table:
    if DISTRIBUTE_BY in dict(table.options):
        message = f'table "{table.name}" loses its option distribute_by'
        env.notice("WARNING", "01000", message, _reason(error))
    return with_option(table, None)


def with_option(table: Table, option: str | None) -> Table:
    """Return a table with another value of the option, or without it. Its storage is unchanged."""
    options = dict(table.options) | {DISTRIBUTE_BY: option}
    return replace(table, options=tuple((k, v) for k, v in options.items() if v is not None))
