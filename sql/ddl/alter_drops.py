"""DROP COLUMN and DROP CONSTRAINT: children lose what they have from this parent alone.

Source: PostgreSQL docs, "ALTER TABLE".
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from sql.ddl.address import ObjectAddress
from sql.ddl.alter_columns import require_outside_key
from sql.ddl.constraints import constraint_id
from sql.ddl.dependency import drop_objects
from sql.ddl.objects import skip_missing
from sql.ddl.parents import recount
from sql.ddl.partition_keys import require_droppable
from sql.ddl.system_names import SYSTEM_COLUMNS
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
    from sql.ddl.inheritance_tree import Family


async def drop_column(family: Family, action: DropColumn) -> None:
    """DROP COLUMN."""
    await family.store()
    table, name = family.root.table, action.name
    column = table.column_by_name.get(name)
    if column is None and name in SYSTEM_COLUMNS:
        raise FeatureNotSupported(f'cannot drop system column "{name}"')
    if column is None:
        what = f'column "{name}" of relation "{table.name}"'
        if not action.if_exists:
            raise UndefinedColumn(f"{what} does not exist")
        skip_missing(family.env, what)
        return
    if column.inherited:
        raise InvalidTableDefinition(f'cannot drop inherited column "{name}"')
    require_outside_key(table, column, "drop")
    family.require_all_partitions("drop column")
    addresses = []
    for loser in reversed(await _losers(family, lambda each: each.column_by_name[name])):
        own = loser.column_by_name[name]
        require_outside_key(loser, own, "drop")
        addresses.append(ObjectAddress("column", loser.id, own.position))
    if family.only:
        for child in await family.children(family.root):
            child.change_column(child.column(name).position, is_local=True)
    await _drop(family, addresses, cascade=action.behavior == "cascade", is_inherited=True)


async def drop_constraint(family: Family, action: DropConstraint) -> None:
    """DROP CONSTRAINT."""
    await family.store()
    table, name, cascade = family.root.table, action.name, action.behavior == "cascade"
    if any(check.name == name and not check.no_inherit for check in table.checks):
        await _drop_check(family, name, cascade=cascade)
    elif address := _constraint_address(family, action):
        await _drop(family, [address], cascade=cascade, is_inherited=False)


def _constraint_address(family: Family, action: DropConstraint) -> ObjectAddress | None:
    env, table = family.env, family.root.table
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


async def _drop_check(family: Family, name: str, *, cascade: bool) -> None:
    def check_of(table: Table) -> Check:
        return next(check for check in table.checks if check.name == name)

    table = family.root.table
    if check_of(table).inherited:
        raise InvalidTableDefinition(
            f'cannot drop inherited constraint "{name}" of relation "{table.name}"'
        )
    family.require_all_partitions("remove constraint")
    losers = await _losers(family, check_of)
    addresses = [ObjectAddress("constraint", each.id, check_of(each).id) for each in losers]
    if family.only:
        for child in await family.children(family.root):
            child.change_check(check_of(child.table), is_local=True)
    await _drop(family, addresses, cascade=cascade, is_inherited=True)


async def _losers(family: Family, part_of: Callable[[Table], Column | Check]) -> list[Table]:
    """Return the named table, and those below that have a part only from others that lose it."""
    losers = [family.root]
    lost: Counter[int] = Counter()
    for parent in () if family.only else losers:
        for child in await family.children(parent):
            part = part_of(child.table)
            lost[child.table.id] += 1
            if lost[child.table.id] == part.inherited and not part.is_local:
                losers.append(child)
    return [each.table for each in losers]


async def _drop(
    family: Family, addresses: list[ObjectAddress], *, cascade: bool, is_inherited: bool
) -> None:
    await family.store()
    await drop_objects(family.env, addresses, cascade=cascade)
    if is_inherited:
        for child in await family.descendants():
            recount(child)
        await family.store()
