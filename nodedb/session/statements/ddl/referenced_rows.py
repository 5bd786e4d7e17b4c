"""Foreign keys checked by looking keys up, which needs no privilege and heeds no policy."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.session.execution import admission
from sql.catalog.inheritance.derived_keys import same_columns
from sql.catalog.inheritance.hierarchy import members
from sql.errors import ForeignKeyViolation
from sql.executor.constraints.foreign_keys import (
    check_parents,
    needs_parent,
    parents_anywhere,
    referenced_key,
)
from sql.executor.constraints.key_lookups import Constraint, constraint_of, pick
from sql.executor.spilling.backlog import close_backlog
from sql.executor.violations import describe_key

if TYPE_CHECKING:
    from collections.abc import Collection

    from nodedb.session.context.context import SessionContext
    from sql.catalog.descriptor import ForeignKey, Table
    from sql.executor.constraints.key_partitions import Key
    from sql.functions.context import ExecutionContext

_KEYS_AT_ONCE_MAX: Final = 200_000
"""Without an index the referencing table is read once for so many keys."""


async def validate_by_lookups(session: SessionContext, table: Table, key: ForeignKey) -> None:
    """Raise ForeignKeyViolation (23503) if a row refers to nothing."""
    session.end_command()
    context = await admission.new_context(session, (), None)
    constraint = constraint_of(context.catalog, table, key)
    assert constraint is not None, key
    cursor = context.store.scan(table, columns=frozenset(key.columns))
    while batch := await cursor.next_batch():
        keys = {pick(row, key.columns): None for row in batch}
        asked = [each for each in keys if needs_parent(key, each)]
        # Parents need no locks: their writers wait, or keep the key already.
        equals = None if constraint.cast is None else constraint.cast.equals(asked, context)
        found = await parents_anywhere(constraint, asked if equals is None else equals, context)
        settled = found if equals is None else {equals[each] for each in found}
        if doubtful := [each for each in asked if each not in settled]:
            try:
                await check_parents(constraint, doubtful, context, only_present=True)
            finally:
                close_backlog(context)
        await session.checkpoint()


async def validate_unreferenced(session: SessionContext, table: Table, key: ForeignKey) -> None:
    """Raise ForeignKeyViolation (23503) if a row of ``table`` has a parent by a derived key."""
    session.end_command()
    context = await admission.new_context(session, (), None)
    constraint = constraint_of(context.catalog, table, key)
    assert constraint is not None, key
    keys: dict[Key, None] = {}
    for member in members(context.catalog.snapshot, constraint.parent):
        columns = same_columns(constraint.parent, key.referenced_columns, member)
        cursor = context.store.scan(member)
        while batch := await cursor.next_batch():
            keys.update((each, None) for row in batch if None not in (each := pick(row, columns)))
            if len(keys) >= _KEYS_AT_ONCE_MAX:
                await _refuse_any(constraint, keys, context)
                keys = {}
            await session.checkpoint()
    if keys:
        await _refuse_any(constraint, keys, context)


async def _refuse_any(
    constraint: Constraint, keys: Collection[Key], context: ExecutionContext
) -> None:
    try:
        found = await referenced_key(constraint, keys, context)
    finally:
        close_backlog(context)
    if found is not None:
        partition, key = constraint.parent, constraint.key
        described = describe_key(constraint.child, key.columns, found, context)
        raise ForeignKeyViolation(
            f'removing partition "{partition.name}" violates foreign key constraint "{key.name}"',
            detail=f'{described} is still referenced from table "{constraint.child.name}".',
            schema=constraint.child_schema,
            table=constraint.child.name,
            constraint=key.name,
        )
