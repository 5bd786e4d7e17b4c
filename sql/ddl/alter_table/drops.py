"""DROP COLUMN and DROP CONSTRAINT: children lose what they have from this parent alone.

Source: PostgreSQL docs, "ALTER TABLE".
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from sql.catalog.listed.not_nulls import listed_not_nulls, not_nulls_of, position_named
from sql.ddl.address import ObjectAddress
from sql.ddl.alter_table.columns import require_outside_key
from sql.ddl.alter_table.not_nulls import drop_not_null_constraint
from sql.ddl.alter_table.parents import recount
from sql.ddl.drop.dependency import drop_objects
from sql.ddl.expressions.system_names import SYSTEM_COLUMNS
from sql.ddl.naming.objects import skip_missing
from sql.ddl.partitions.keys import require_droppable
from sql.ddl.tables.constraints import constraint_id
from sql.errors import (
    FeatureNotSupported,
    InvalidTableDefinition,
    UndefinedColumn,
    UndefinedObject,
)

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.ast.ddl import DropColumn, DropConstraint
    from sql.catalog.descriptor import Check, Column, Table
    from sql.ddl.alter_table.inheritance_tree import InheritanceTree


async def drop_column(tree: InheritanceTree, action: DropColumn) -> None:
    """DROP COLUMN."""
    await tree.store()
    table, name = tree.root.table, action.name
    column = table.column_by_name.get(name)
    if column is None and name in SYSTEM_COLUMNS:
        raise FeatureNotSupported(f'cannot drop system column "{name}"')
    if column is None:
        what = f'column "{name}" of relation "{table.name}"'
        if not action.if_exists:
            raise UndefinedColumn(f"{what} does not exist")
        skip_missing(tree.env, what)
        return
    if column.inherited:
        raise InvalidTableDefinition(f'cannot drop inherited column "{name}"')
    require_outside_key(table, column, "drop")
    tree.require_all_partitions("drop column")
    addresses = []
    for loser in reversed(await _losers(tree, lambda each: each.column_by_name[name])):
        own = loser.column_by_name[name]
        require_outside_key(loser, own, "drop")
        addresses.append(ObjectAddress("column", loser.id, own.position))
    if tree.only:
        for child in await tree.children(tree.root):
            child.change_column(child.column(name).position, is_local=True)
    await _drop(tree, addresses, cascade=action.behavior == "cascade", is_inherited=True)


async def drop_constraint(tree: InheritanceTree, action: DropConstraint) -> None:
    """DROP CONSTRAINT."""
    await tree.store()
    table, name, cascade = tree.root.table, action.name, action.behavior == "cascade"
    # IF EXISTS passes over a constraint that the session's version does not show.
    postgres = tree.env.catalog.postgres
    not_nulls = listed_not_nulls(table, postgres) if action.if_exists else not_nulls_of(table)
    if (position := position_named(not_nulls, name)) is not None:
        await drop_not_null_constraint(tree, position)
    elif any(check.name == name and not check.no_inherit for check in table.checks):
        await _drop_check(tree, name, cascade=cascade)
    elif address := _constraint_address(tree, action):
        await _drop(tree, [address], cascade=cascade, is_inherited=False)


def _constraint_address(tree: InheritanceTree, action: DropConstraint) -> ObjectAddress | None:
    env, table = tree.env, tree.root.table
    for trigger in table.triggers:
        if trigger.constraint_id and trigger.name == action.name:
            return ObjectAddress("trigger", table.id, trigger.id)
    found = constraint_id(table, action.name)
    if found is None:
        what = f'constraint "{action.name}" of relation "{table.name}"'
        if not action.if_exists:
            raise UndefinedObject(f"{what} does not exist")
        skip_missing(env, what)
        return None
    require_droppable(env, table, action.name)
    return ObjectAddress("constraint", table.id, found)


async def _drop_check(tree: InheritanceTree, name: str, *, cascade: bool) -> None:
    def check_of(table: Table) -> Check:
        return next(check for check in table.checks if check.name == name)

    table = tree.root.table
    if check_of(table).inherited:
        raise InvalidTableDefinition(
            f'cannot drop inherited constraint "{name}" of relation "{table.name}"'
        )
    losers = await _losers(tree, check_of)
    addresses = [ObjectAddress("constraint", each.id, check_of(each).id) for each in losers]
    if tree.only:
        for child in await tree.children(tree.root):
            child.change_check(check_of(child.table), is_local=True)
    await _drop(tree, addresses, cascade=cascade, is_inherited=True)


async def _losers(
    tree: InheritanceTree, participants_of: Callable[[Table], Column | Check]
) -> list[Table]:
    """Return the named table, and those below that have a part only from others that lose it."""
    losers = [tree.root]
    lost: Counter[int] = Counter()
    for parent in () if tree.only else losers:
        for child in await tree.children(parent):
            part = participants_of(child.table)
            lost[child.table.id] += 1
            if lost[child.table.id] == part.inherited and not part.is_local:
                losers.append(child)
    return [each.table for each in losers]


async def _drop(
    tree: InheritanceTree, addresses: list[ObjectAddress], *, cascade: bool, is_inherited: bool
) -> None:
    await tree.store()
    await drop_objects(tree.env, addresses, cascade=cascade)
    if is_inherited:
        for child in await tree.descendants():
            recount(child)
        await tree.store()
