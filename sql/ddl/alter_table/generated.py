"""ALTER TABLE's actions on identity columns and generated columns.

Source: PostgreSQL docs, "ALTER TABLE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NoReturn

from sql.ast.ddl import GeneratedConstraint
from sql.ast.query import DefaultMarker
from sql.catalog.descriptor import Sequence
from sql.catalog.descriptors.publications import PublishedTable
from sql.ddl.alter_table.inheritance_tree import NOT_ONLY
from sql.ddl.alter_table.row_changes import refuse_stored_rows
from sql.ddl.clauses.places import without_position
from sql.ddl.distribution.succession import ValueChange
from sql.ddl.partitions.derived_keys import lock_partition_tree
from sql.ddl.tables.columns import add_identity, check_identity_type, set_generated
from sql.ddl.tables.not_nulls import require_valid
from sql.ddl.tables.sequence import change_sequence
from sql.errors import FeatureNotSupported, InvalidTableDefinition, ObjectNotInPrerequisiteState
from sql.versions import Change

if TYPE_CHECKING:
    from sql.ast.ddl import (
        AlterColumnAddIdentity,
        AlterColumnDropExpression,
        AlterColumnDropIdentity,
        AlterColumnSetExpression,
        AlterColumnSetIdentity,
    )
    from sql.catalog.descriptor import Column, Table
    from sql.ddl.alter_table.inheritance_tree import InheritanceTree
    from sql.ddl.environment import DdlCatalog
    from sql.ddl.tables.editor import TableEditor


def _shown(editor: TableEditor, column: Column) -> str:
    return f'column "{column.name}" of relation "{editor.table.name}"'


async def _identity_holder(tree: InheritanceTree, doing: str) -> TableEditor:
    """Return the named table, once the partitions that share its identities are locked; 42P16."""
    table = tree.root.table
    if Change.PARTITION_IDENTITY in tree.env.catalog.postgres.changes:
        if table.partitioning is not None and tree.only:
            raise InvalidTableDefinition(
                f"cannot {doing} of only the partitioned table", hint=NOT_ONLY
            )
        if table.is_partition:
            raise InvalidTableDefinition(f"cannot {doing} of a partition")
    if table.partitioning is not None:
        await lock_partition_tree(tree.env, table.id, "share")
    return tree.root


def refuse_own_identity(env: DdlCatalog, table: Table) -> None:
    """Raise 55000, under 18, if a table that is to become a partition has an identity column."""
    for column in table.visible_columns:
        if column.identity and Change.PARTITION_IDENTITY in env.catalog.postgres.changes:
            raise ObjectNotInPrerequisiteState(
                f'table "{table.name}" being attached contains an identity column "{column.name}"',
                detail="The new partition may not contain an identity column.",
            )


async def make_identity(tree: InheritanceTree, action: AlterColumnAddIdentity) -> None:
    """ADD GENERATED ... AS IDENTITY, which partitions share and child tables do not."""
    editor = await _identity_holder(tree, "add identity to a column")
    column = editor.column(action.name)
    check_identity_type(column)
    what = _shown(editor, column)
    require_valid(editor.table, column.not_null_constraint)
    if not column.not_null:
        raise ObjectNotInPrerequisiteState(
            f"{what} must be declared NOT NULL before identity can be added"
        )
    if column.identity:
        raise ObjectNotInPrerequisiteState(f"{what} is already an identity column")
    if column.default is not None or column.generated is not None:
        raise ObjectNotInPrerequisiteState(f"{what} already has a default value")
    await add_identity(editor, column, always=action.always, options=action.options)


async def set_identity(tree: InheritanceTree, action: AlterColumnSetIdentity) -> None:
    """SET GENERATED, and the options of an identity column's sequence."""
    editor = await _identity_holder(tree, "change identity column")
    column = editor.column(action.name)
    if not column.identity:
        raise ObjectNotInPrerequisiteState(f"{_shown(editor, column)} is not an identity column")
    if action.always is not None:
        editor.change_column(column.position, identity="always" if action.always else "by default")
    await change_sequence(editor.env, _sequence_of(editor, column), action.options)


def _sequence_of(editor: TableEditor, column: Column) -> Sequence:
    sequence = editor.env.overlay.snapshot.get(column.sequence_id)
    assert isinstance(sequence, Sequence), column
    return sequence


def _is_not(editor: TableEditor, column: Column, kind: str, *, if_exists: bool) -> None:
    """Raise 55000 for a column that is not of a kind, or say that it is skipped."""
    what = f"{_shown(editor, column)} is not {kind} column"
    if not if_exists:
        raise ObjectNotInPrerequisiteState(what)
    editor.env.notice("NOTICE", "00000", f"{what}, skipping")


async def drop_identity(tree: InheritanceTree, action: AlterColumnDropIdentity) -> None:
    """DROP IDENTITY."""
    editor = await _identity_holder(tree, "drop identity from a column")
    env, column = editor.env, editor.column(action.name)
    if not column.identity:
        _is_not(editor, column, "an identity", if_exists=action.if_exists)
        return
    sequence = _sequence_of(editor, column)
    await env.locks.lock_table(sequence.id, "access exclusive")
    env.overlay.delete(sequence.id)
    await env.storage.clear_sequence(sequence.storage_id)
    editor.change_column(column.position, identity="", sequence_id=0)


async def drop_expression(tree: InheritanceTree, action: AlterColumnDropExpression) -> None:
    """DROP EXPRESSION."""
    if tree.only and tree.root.table.child_ids:
        raise FeatureNotSupported(
            "ALTER TABLE / DROP EXPRESSION must be applied to child tables too"
        )
    if tree.root.column(action.name).inherited:
        raise InvalidTableDefinition("cannot drop generation expression from inherited column")
    for editor in await tree.reached():
        column = editor.column(action.name)
        if column.generated is None:
            is_reworded = Change.REWORDED_ERRORS in tree.env.catalog.postgres.changes
            kind = "a generated" if is_reworded else "a stored generated"
            _is_not(editor, column, kind, if_exists=action.if_exists)
        if column.is_virtual:
            _refuse_virtual(editor.table, column, "DROP")
        editor.change_column(column.position, generated=None)


async def set_expression(tree: InheritanceTree, action: AlterColumnSetExpression) -> None:
    """SET EXPRESSION, which writes the rows anew if the column is stored."""
    for editor in await tree.reached():
        table, column = editor.table, editor.column(action.name)
        if column.generated is None:
            _is_not(editor, column, "a generated", if_exists=False)
        if not column.is_virtual:
            refuse_stored_rows(tree.env, table)
            editor.convert(column.position, DefaultMarker(), ValueChange.GENERATED)
        elif table.checks:
            _refuse_virtual(table, column, "SET", " in tables with check constraints")
        elif any(tree.env.overlay.snapshot.users(table.id, PublishedTable)):
            _refuse_virtual(table, column, "SET", " in tables that are part of a publication")
        else:
            editor.validate_virtual(column)
        generation = GeneratedConstraint(action.expression, is_virtual=column.is_virtual)
        with without_position():
            set_generated(editor, column.position, generation)


def _refuse_virtual(table: Table, column: Column, verb: str, where: str = "") -> NoReturn:
    raise FeatureNotSupported(
        f"ALTER TABLE / {verb} EXPRESSION is not supported for virtual generated columns{where}",
        detail=f'Column "{column.name}" of relation "{table.name}" is a virtual generated column.',
    )
