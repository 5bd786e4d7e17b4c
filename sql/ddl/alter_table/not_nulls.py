"""ALTER TABLE's actions on NOT NULL constraints, in the table that it names and in those below.

A child's constraint is matched with its parent's by the column, not by the name. A session of 15
may have taken it from the child alone, so a child need not have it.

Source: PostgreSQL docs, "ALTER TABLE".
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.catalog.base import NotNull
from sql.catalog.inheritance.identities import shown_column
from sql.catalog.listed.not_nulls import (
    listed_not_nulls,
    not_nulls_of,
    oid_of_not_null,
    parent_count,
)
from sql.catalog.snapshot import constraint_names
from sql.ddl.address import DroppedObject, ObjectAddress
from sql.ddl.alter_table.inheritance_tree import NOT_ONLY
from sql.ddl.tables.constraints import primary_positions
from sql.ddl.tables.not_nulls import (
    MAKE_INHERITABLE,
    constrained_position,
    is_own,
    named_not_null,
    require_fit_for_key,
    require_valid,
)
from sql.errors import (
    FeatureNotSupported,
    InvalidTableDefinition,
    ObjectNotInPrerequisiteState,
    SqlSyntaxError,
)
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Collection

    from sql.ddl.alter_table.inheritance_tree import InheritanceTree
    from sql.ddl.tables.editor import TableEditor


def _binds_children(tree: InheritanceTree) -> bool:
    return Change.INHERITED_NOT_NULL in tree.env.catalog.postgres.changes


def _on_column(editor: TableEditor, name: str) -> tuple[int, NotNull | None]:
    position = editor.column(name).position
    return position, not_nulls_of(editor.table).get(position)


def _create(editor: TableEditor, position: int, wanted: NotNull) -> NotNull:
    taken = constraint_names(editor.table)
    taken.update(each.name for each in not_nulls_of(editor.table).values())
    made = named_not_null(editor, position, wanted, taken)
    editor.put_not_null(position, made)
    return made


def _cannot_change(editor: TableEditor, own: NotNull) -> str:
    return (
        f'cannot change NO INHERIT status of NOT NULL constraint "{own.name}" on relation'
        f' "{editor.table.name}"'
    )


def _require_alike(editor: TableEditor, own: NotNull, wanted: NotNull) -> None:
    if own.no_inherit != wanted.no_inherit:
        raise ObjectNotInPrerequisiteState(_cannot_change(editor, own), hint=MAKE_INHERITABLE)
    if wanted.validated:
        require_valid(editor.table, own)


async def add_not_null(
    tree: InheritanceTree, name: str, wanted: NotNull, *, spared: Collection[TableEditor] = ()
) -> None:
    """ADD CONSTRAINT ... NOT NULL. Some children may be ``spared``, with all below them."""
    root = tree.root
    position = constrained_position(root, name, wanted)
    own = not_nulls_of(root.table).get(position)
    if own is not None:
        _require_alike(root, own, wanted)
        if wanted.name not in ("", own.name):
            raise ObjectNotInPrerequisiteState(
                f'cannot create not-null constraint "{wanted.name}" on column "{name}" of table'
                f' "{root.table.name}"',
                detail=f'A not-null constraint named "{own.name}" already exists for this column.',
            )
        root.put_not_null(position, replace(own, is_local=True))
        return
    made = _create(root, position, wanted)
    if made.no_inherit:
        return
    tree.require_whole("constraint must be added to child tables too")
    gainers = [root]
    for parent in gainers:
        for child in await tree.children(parent):
            if child in spared or child in gainers:
                continue
            position, own = _on_column(child, name)
            if own is None:
                _create(child, position, replace(made, is_local=False))
                gainers.append(child)
            else:
                _require_alike(child, own, made)
                child.put_not_null(position, replace(own, is_local=is_own(child, position, own)))


async def set_not_null(tree: InheritanceTree, name: str) -> None:
    """SET NOT NULL."""
    root = tree.root
    position, own = _on_column(root, name)
    is_alone = tree.only and bool(root.table.child_ids)
    if own is None:
        if is_alone and root.table.partitioning is not None:
            await _require_in_partitions(tree, name)
        no_inherit = is_alone and _binds_children(tree)
        _create(root, position, NotNull("", no_inherit=no_inherit, is_explicit=no_inherit))
    elif own.no_inherit and not tree.only:
        raise FeatureNotSupported(_cannot_change(root, own))
    else:
        root.put_not_null(position, replace(own, is_local=True))
        await validate_not_null(tree, position)
    if not tree.only:
        await _pass_on(tree, position)


async def _require_in_partitions(tree: InheritanceTree, name: str) -> None:
    message = "constraint must be added to child tables too"
    if _binds_children(tree):
        raise InvalidTableDefinition(message, hint=NOT_ONLY)
    for child in await tree.descendants():
        if not child.column(name).not_null:
            raise InvalidTableDefinition(
                message,
                detail=f'Column "{name}" of relation "{child.table.name}" is not already NOT NULL.',
                hint=NOT_ONLY,
            )


async def _pass_on(tree: InheritanceTree, position: int) -> None:
    """See to it that all tables below have the named table's constraint, and no less valid."""
    table = tree.root.table
    wanted = not_nulls_of(table)[position]
    for child in await tree.descendants():
        at, own = _on_column(child, table.columns[position].name)
        if own is None:
            _create(child, at, replace(wanted, validated=True, comment="", is_local=False))
        elif own.no_inherit:
            raise FeatureNotSupported(_cannot_change(child, own))
        else:
            validated = own.validated or wanted.validated
            child.put_not_null(
                at, replace(own, validated=validated, is_local=is_own(child, at, own))
            )


async def set_for_primary_key(tree: InheritanceTree, name: str) -> None:
    """Make a column of a new primary key NOT NULL."""
    root = tree.root
    position = constrained_position(root, name, NotNull(""))
    require_fit_for_key(root.table, position)
    if root.table.columns[position].not_null:
        if not (tree.only or _binds_children(tree)):
            await _pass_on(tree, position)
    elif not _binds_children(tree):
        await set_not_null(tree, name)
    elif tree.only:
        for child in await tree.children(root):
            at, own = _on_column(child, name)
            if own is None:
                raise InvalidTableDefinition(
                    f'column "{name}" of table "{child.table.name}" is not marked NOT NULL'
                ).in_18(sqlstate="XX000")  # PostgreSQL has given it no code.
            require_fit_for_key(child.table, at)
        _create(root, position, NotNull(""))
        await _pass_on(tree, position)
    else:
        await add_not_null(tree, name, NotNull(""))


async def validate_not_null(tree: InheritanceTree, position: int) -> None:
    """VALIDATE CONSTRAINT."""
    table = tree.root.table
    wanted = not_nulls_of(table)[position]
    if wanted.validated:
        return
    if not wanted.no_inherit:
        tree.require_whole("constraint must be validated on child tables too")
    for editor in (tree.root,) if wanted.no_inherit else await tree.reached():
        at, own = _on_column(editor, table.columns[position].name)
        if own is not None:
            editor.put_not_null(at, replace(own, validated=True))


async def set_inheritable(tree: InheritanceTree, position: int, *, is_inheritable: bool) -> None:
    """ALTER CONSTRAINT ... [NO] INHERIT. Children keep what they have inherited, as their own."""
    root, table = tree.root, tree.root.table
    own = not_nulls_of(table)[position]
    if not is_inheritable and table.partitioning is not None:
        raise FeatureNotSupported(
            f'not-null constraint "{own.name}" on partitioned table "{table.name}" cannot be'
            " NO INHERIT"
        )
    if not is_inheritable and parent_count(tree.env.overlay.snapshot, table, position):
        raise ObjectNotInPrerequisiteState(
            f'cannot alter inherited constraint "{own.name}" on relation "{table.name}"'
        )
    if own.no_inherit != is_inheritable:
        return
    root.put_not_null(position, replace(own, no_inherit=not is_inheritable, is_explicit=True))
    await (_pass_on if is_inheritable else _leave_to_children)(tree, position)


async def _leave_to_children(tree: InheritanceTree, position: int) -> None:
    for child in await tree.children(tree.root):
        at, own = _on_column(child, tree.root.table.columns[position].name)
        if own is not None:
            child.put_not_null(at, replace(own, is_local=True))


async def drop_not_null(tree: InheritanceTree, name: str) -> None:
    """DROP NOT NULL."""
    env, table = tree.env, tree.root.table
    position, own = _on_column(tree.root, name)
    is_constraint = _binds_children(tree) or (own is not None and own.is_explicit)
    if shown_column(env.catalog, table, table.columns[position]).identity:
        raise SqlSyntaxError(_is_identity(tree.root, name))
    if not is_constraint:
        for editor in await tree.reached():
            _remove(editor, name)
    if table.is_partition:
        await env.locks.lock_table(table.parent_ids[0], "access share")
        if parent_count(env.overlay.snapshot, table, position):
            raise InvalidTableDefinition(f'column "{name}" is marked NOT NULL in parent table')
    if is_constraint and own is not None:
        await drop_not_null_constraint(tree, position)


async def drop_not_null_constraint(tree: InheritanceTree, position: int) -> None:
    """DROP CONSTRAINT: children lose what they have only from tables that lose it."""
    snapshot, table = tree.env.overlay.snapshot, tree.root.table
    dropped, name = not_nulls_of(table)[position], table.columns[position].name
    if parent_count(snapshot, table, position):
        raise InvalidTableDefinition(
            f'cannot drop inherited constraint "{dropped.name}" of relation "{table.name}"'
        )
    if tree.only and not dropped.no_inherit:
        await _leave_to_children(tree, position)
    losers = [tree.root]
    lost: Counter[TableEditor] = Counter()
    for parent in () if tree.only or dropped.no_inherit else losers:
        for child in await tree.children(parent):
            at, own = _on_column(child, name)
            lost[child] += 1
            if own and not own.is_local and lost[child] == parent_count(snapshot, child.table, at):
                losers.append(child)
    for editor in losers:
        _remove(editor, name)


def _is_identity(editor: TableEditor, name: str) -> str:
    return f'column "{name}" of relation "{editor.table.name}" is an identity column'


def _remove(editor: TableEditor, name: str) -> None:
    """Take a column's constraint from one table, unless something there relies on it."""
    env, table, position = editor.env, editor.table, editor.column(name).position
    primary = primary_positions(table)
    if primary is not None and position in primary[1]:
        raise InvalidTableDefinition(f'column "{name}" is in a primary key')
    for index in table.indexes:
        if index.id == table.replica_index and position in (key.position for key in index.keys):
            raise InvalidTableDefinition(f'column "{name}" is in index used as replica identity')
    if table.columns[position].identity:
        raise ObjectNotInPrerequisiteState(_is_identity(editor, name))
    if position in listed_not_nulls(table, env.catalog.postgres):
        address = ObjectAddress("constraint", table.id, oid_of_not_null(table, position))
        env.dropped.append(DroppedObject(address, is_original=True, is_cascaded=False))
    editor.change_column(position, not_null=False, not_null_constraint=None)
    if position in table.distribute_by:
        editor.follow_distribution_key()
