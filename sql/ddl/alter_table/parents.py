"""A table that exists gets or loses a parent: INHERIT, NO INHERIT, and the same for partitions.

Source: PostgreSQL docs, "ALTER TABLE", "Inheritance".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.descriptor import Table
from sql.catalog.listed.not_nulls import not_nulls_of
from sql.ddl.alter_table.inheritance_tree import descendant_ids
from sql.ddl.expressions.comparing import is_same_expression
from sql.ddl.naming.objects import find_any, require_table, undefined
from sql.ddl.tables.inheritance import (
    inherited_twice,
    link_child,
    require_inheritable,
    require_same_generation,
    require_same_type,
    unlink_child,
)
from sql.ddl.tables.not_nulls import adopt_not_null
from sql.errors import (
    DatatypeMismatch,
    DuplicateTable,
    FeatureNotSupported,
    InvalidObjectDefinition,
    UndefinedTable,
    WrongObjectType,
)

if TYPE_CHECKING:
    from sql.ast.table_settings import SetParent
    from sql.catalog.descriptor import Check, Column
    from sql.ddl.environment import DdlCatalog
    from sql.ddl.tables.editor import TableEditor


async def set_parent(editor: TableEditor, action: SetParent) -> None:
    """INHERIT and NO INHERIT."""
    if editor.table.is_partition:
        raise WrongObjectType("cannot change inheritance of a partition")
    await (_inherit if action.is_added else _disinherit)(editor, action)


async def _inherit(editor: TableEditor, action: SetParent) -> None:
    env, table = editor.env, editor.table
    if table.of_type or table.partitioning is not None:
        kind = "typed" if table.of_type else "partitioned"
        raise WrongObjectType(f"cannot change inheritance of {kind} table")
    parent = require_table(env, action.parent, action="INHERIT")
    assert parent is not None
    await env.locks.lock_table(parent.id, "share update exclusive")
    if parent.is_partition and parent.partitioning is None:
        raise WrongObjectType("cannot inherit from a partition")
    require_inheritable(parent, table)
    below = descendant_ids(env.overlay.snapshot, table)
    for number in below:
        # Two sessions could otherwise each add one half of a circle.
        await env.locks.lock_table(number, "share update exclusive")
    if parent.id in (table.id, *below):
        raise DuplicateTable(
            "circular inheritance not allowed",
            detail=f'"{parent.name}" is already a child of "{table.name}".',
        )
    for trigger in table.triggers:
        if trigger.for_each_row and (trigger.old_table or trigger.new_table):
            raise FeatureNotSupported(
                f'trigger "{trigger.name}" prevents table "{table.name}" from becoming an'
                " inheritance child",
                detail="ROW triggers with transition tables are not supported in inheritance"
                " hierarchies.",
            )
    if parent.id in table.parent_ids:
        raise inherited_twice(parent)
    adopt(editor, parent)
    link_child(env, parent.id, table.id)


async def _disinherit(editor: TableEditor, action: SetParent) -> None:
    env, table = editor.env, editor.table
    parent = find_any(env, action.parent)
    if parent is None:
        raise undefined(env, action.parent)
    if not isinstance(parent, Table) or parent.id not in table.parent_ids:
        raise UndefinedTable(
            f'relation "{action.parent.name}" is not a parent of relation "{table.name}"'
        )
    await env.locks.lock_table(parent.id, "access share")
    await env.locks.lock_object(parent.id)
    disown(editor, parent)
    unlink_child(env, parent.id, table.id)


def adopt(editor: TableEditor, parent: Table) -> None:
    """Count a table's columns and checks as inherited; it must have all of the parent's.

    The parent is not told.
    """
    is_child = parent.partitioning is None
    not_nulls = not_nulls_of(editor.table)
    for wanted in parent.visible_columns:
        own = _matching_column(editor, wanted)
        editor.change_column(
            own.position, inherited=own.inherited + 1, is_local=own.is_local and is_child
        )
        adopt_not_null(editor, parent, own, not_nulls.get(own.position))
    for asked in sorted(parent.checks, key=lambda each: each.name):
        if not asked.no_inherit:
            check = _matching_check(editor.env, editor.table, asked)
            editor.change_check(
                check, inherited=check.inherited + 1, is_local=check.is_local and is_child
            )
    editor.change(parent_ids=(*editor.table.parent_ids, parent.id))


def _matching_column(child: TableEditor, wanted: Column) -> Column:
    own = child.table.column_by_name.get(wanted.name)
    if own is None:
        raise DatatypeMismatch(f'child table is missing column "{wanted.name}"')
    require_same_type(child, own, wanted)
    require_same_generation(child.env, own, wanted)
    return own


def _matching_check(env: DdlCatalog, child: Table, wanted: Check) -> Check:
    name = wanted.name
    own = next((each for each in child.checks if each.name == name), None)
    if own is None:
        raise DatatypeMismatch(f'child table is missing constraint "{name}"')
    if not is_same_expression(env, child, own.expression, wanted.expression):
        raise DatatypeMismatch(
            f'child table "{child.name}" has different definition for check constraint "{name}"'
        )
    for is_conflict, kind in (
        (own.no_inherit, "non-inherited"),
        (wanted.enforced and not own.enforced, "NOT ENFORCED"),
        (wanted.validated and not own.validated, "NOT VALID"),
    ):
        if is_conflict:
            raise InvalidObjectDefinition(
                f'constraint "{name}" conflicts with {kind} constraint on child table'
                f' "{child.name}"'
            )
    return own


def disown(editor: TableEditor, parent: Table) -> None:
    """Undo ``adopt``: what a table has from this parent alone becomes its own."""
    editor.change(parent_ids=tuple(i for i in editor.table.parent_ids if i != parent.id))
    recount(editor)


def recount(editor: TableEditor) -> None:
    """Count anew from how many parents a table has each column and check."""
    snapshot = editor.env.overlay.snapshot
    parents = list(filter(None, map(snapshot.table, editor.table.parent_ids)))
    for column in editor.table.visible_columns:
        count = sum(column.name in parent.column_by_name for parent in parents)
        if count != column.inherited:
            is_local = column.is_local or not count
            editor.change_column(column.position, inherited=count, is_local=is_local)
    names = [check.name for parent in parents for check in parent.checks if not check.no_inherit]
    for check in editor.table.checks:
        count = names.count(check.name)
        if count != check.inherited:
            editor.change_check(check, inherited=count, is_local=check.is_local or not count)
