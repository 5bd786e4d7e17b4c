"""ALTER TABLE's actions on columns, in the table that it names and in those below.

Source: PostgreSQL docs, "ALTER TABLE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.ast.query import NullLiteral
from sql.catalog.inheritance.identities import shown_column
from sql.catalog.lookup.standard_domains import domain_of
from sql.ddl.address import DroppedObject, ObjectAddress
from sql.ddl.alter_table.column_type import alter_type
from sql.ddl.alter_table.not_nulls import add_not_null
from sql.ddl.clauses.places import placed_in_18, without_position
from sql.ddl.distribution.succession import ValueChange
from sql.ddl.expressions.rewrite import columns_in, has_whole_row, nextval
from sql.ddl.tables.columns import (
    add_column,
    analyze_definition,
    append_column,
    bind_default,
    set_generated,
)
from sql.ddl.tables.foreign_options import set_column_options
from sql.ddl.tables.inheritance import (
    inherited_column,
    require_same_generation,
    require_same_type,
    whole_row_error,
)
from sql.errors import (
    DuplicateColumn,
    FeatureNotSupported,
    InvalidTableDefinition,
    SqlSyntaxError,
    WrongObjectType,
)
from sql.span import NO_SPAN
from sql.versions import Change

if TYPE_CHECKING:
    from sql.ast.ddl import (
        AddColumn,
        AlterColumnDefault,
        AlterColumnType,
        TableConstraint,
    )
    from sql.ast.query import Expression
    from sql.catalog.descriptor import Column, Table
    from sql.catalog.descriptors.user_types import Domain
    from sql.ddl.alter_table.inheritance_tree import InheritanceTree
    from sql.ddl.environment import DdlCatalog, DdlEnvironment
    from sql.ddl.tables.editor import TableEditor


async def add(tree: InheritanceTree, action: AddColumn) -> list[TableConstraint]:
    """ADD COLUMN; returns the constraints of its definition, which are still to be added."""
    editor, name = tree.root, action.definition.name
    table = editor.table
    if table.is_partition:
        raise WrongObjectType("cannot add column to a partition")
    if name in table.column_by_name:
        what = f'column "{name}" of relation "{table.name}" already exists'
        if not action.if_not_exists:
            raise DuplicateColumn(what)
        tree.env.notice("NOTICE", "42701", f"{what}, skipping")
        return []
    definition = analyze_definition(tree.env, action.definition, table.name)
    tree.require_whole("column must be added to child tables too")
    if definition.identity is not None and table.inheritor_ids:
        raise InvalidTableDefinition(
            "cannot recursively add identity column to table that has child tables"
        )
    with without_position():
        column = await add_column(editor, definition)
        await set_column_options(editor, column.name, definition.source.foreign_options)
        if definition.generated is not None:
            set_generated(editor, column.position, definition.generated)
        column = editor.table.columns[column.position]
        missing = await _missing_value(tree.env, column)
    _fill(editor, column, missing)
    waiting = (await tree.children(editor))[::-1]
    changes = tree.env.catalog.postgres.changes
    spared = []
    while waiting:
        child = waiting.pop()
        if not _merge(child, column):
            own = append_column(child, inherited_column(column, child.table))
            _fill(child, own, missing)
            if column.identity:  # The parent is stored later, so its identity is not found yet.
                child.convert(own.position, nextval(column.sequence_id))
            waiting += reversed(await tree.children(child))
        elif child.column(name).is_local and Change.INHERITED_NOT_NULL not in changes:
            spared.append(child)
    if definition.not_null_constraint is not None:
        await add_not_null(tree, name, definition.not_null_constraint, spared=spared)
    return definition.table_constraints


def _domains_of(env: DdlCatalog, column: Column) -> list[Domain]:
    """Return a column's domain, and those below it."""
    domains = []
    found = domain_of(env.overlay.snapshot, column.type_oid)
    while found is not None:
        domains.append(found)
        found = domain_of(env.overlay.snapshot, found.base_oid)
    return domains


def _default_of(env: DdlCatalog, column: Column) -> Expression | None:
    domains = _domains_of(env, column)
    return column.default or (domains[0].default if domains else None)


async def _missing_value(env: DdlEnvironment, column: Column) -> bytes | None:
    """Return a new column's value in the rows there are; None if each row must be written anew."""
    if column.generated is not None or column.identity:
        return b"" if column.is_virtual else None
    if any(domain.checks or domain.not_null for domain in _domains_of(env, column)):
        return None
    default = _default_of(env, column)
    return (
        b"" if default is None else await env.rows.missing_value(replace(column, default=default))
    )


def _fill(editor: TableEditor, column: Column, missing: bytes | None) -> None:
    if missing is None:
        editor.needs_rewrite = True
        change = ValueChange.OTHER if column.generated is None else ValueChange.GENERATED
        editor.value_changes[column.position] = change
    else:
        editor.change_column(column.position, missing_value=missing)


def _merge(child: TableEditor, column: Column) -> bool:
    """Count a child's column of that name as inherited; False if it has none."""
    own = child.table.column_by_name.get(column.name)
    if own is None:
        return False
    require_same_type(child, own, column, is_new=True)
    if own.is_virtual or column.is_virtual:
        require_same_generation(child.env, own, column)
    child.change_column(own.position, inherited=own.inherited + 1)
    message = f'merging definition of column "{own.name}" for child "{child.table.name}"'
    child.env.notice("NOTICE", "00000", message)
    return True


def require_outside_key(table: Table, column: Column, verb: str) -> None:
    """Raise InvalidTableDefinition (42P16) for a column that a table is partitioned by."""
    for key in () if table.partitioning is None else table.partitioning.keys:
        if key.position == column.position or (
            key.expression is not None
            and (column.name in columns_in(key.expression) or has_whole_row(key.expression))
        ):
            raise InvalidTableDefinition(
                f'cannot {verb} column "{column.name}" because it is part of the partition key of'
                f' relation "{table.name}"'
            )


async def set_type(tree: InheritanceTree, action: AlterColumnType) -> None:
    """ALTER COLUMN ... TYPE."""
    root, name = tree.root, action.name
    with placed_in_18(action.span):
        if root.table.of_type and action.span is not NO_SPAN:  # Else ALTER TYPE cascades to it.
            raise WrongObjectType("cannot alter column type of typed table")
        column = root.column(name)
        if column.inherited:
            raise InvalidTableDefinition(f'cannot alter inherited column "{name}"')
        require_outside_key(root.table, column, "alter")
    old = (root.old or root.table).columns[column.position]
    if (column.type_oid, column.typmod) != (old.type_oid, old.typmod):
        raise FeatureNotSupported(f'cannot alter type of column "{name}" twice')
    await alter_type(root, action)
    tree.require_whole(f'type of inherited column "{name}" must be changed in child tables too')
    for child, parent_count in (await tree.descendants()).items():
        own = child.column(name)
        if own.inherited > parent_count:
            raise InvalidTableDefinition(
                f'cannot alter inherited column "{name}" of relation "{child.table.name}"'
            )
        with placed_in_18(action.span):
            require_outside_key(child.table, own, "alter")
        _refuse_whole_row(action.using, root.table)
        await alter_type(child, action)


def _refuse_whole_row(using: Expression | None, parent: Table) -> None:
    names = set() if using is None else set(columns_in(using)) - parent.column_by_name.keys()
    if using is not None and (has_whole_row(using) or parent.name in names):
        raise whole_row_error("USING expression contains a whole-row table reference.")


def set_default(editor: TableEditor, action: AlterColumnDefault) -> None:
    """SET DEFAULT and DROP DEFAULT in one table."""
    column = shown_column(editor.env.catalog, editor.table, editor.column(action.name))
    expression = action.expression
    if column.identity or column.generated is not None:
        kind, word = (
            ("an identity", "IDENTITY") if column.identity else ("a generated", "EXPRESSION")
        )
        hint = f"Use ALTER TABLE ... ALTER COLUMN ... DROP {word} instead."
        error = SqlSyntaxError(
            f"{_shown(editor, column)} is {kind} column", hint=hint if expression is None else ""
        )
        if expression is not None and not column.identity:
            error.in_18(hint="Use ALTER TABLE ... ALTER COLUMN ... SET EXPRESSION instead.")
        raise error
    if editor.old is not None and column.position >= len(editor.old.columns):
        # Should the statement rewrite the rows, they get the default that it was added with.
        first = _default_of(editor.env, column) or NullLiteral()
        editor.conversions.setdefault(column.position, first)
    if expression is None:
        address = ObjectAddress("default", editor.table.id, column.position)
        editor.env.dropped.append(DroppedObject(address, is_original=True, is_cascaded=False))
        editor.change_column(column.position, default=None)
    else:
        with without_position():
            default = bind_default(editor, column, expression)
        editor.change_column(column.position, default=default)


def _shown(editor: TableEditor, column: Column) -> str:
    return f'column "{column.name}" of relation "{editor.table.name}"'
