"""The rows that a referential action changes: locked, put in order, and given their new values.

All are found before any is changed, because one that has a new key must not be met again.
"""

from __future__ import annotations

from contextlib import aclosing, closing
from itertools import groupby
from operator import itemgetter
from typing import TYPE_CHECKING, Any, NamedTuple

from sql.catalog.inheritance.derived_keys import same_columns
from sql.executor.constraints.child_rows import child_rows
from sql.executor.constraints.key_piles import portions
from sql.executor.spilling.backlog import ChildSpool, Spool, batches_of
from sql.executor.spilling.spilled_map import SpilledMap

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.descriptor import Table
    from sql.executor.constraints.key_lookups import Constraint
    from sql.executor.constraints.key_partitions import Key
    from sql.executor.constraints.key_piles import SettledKeys
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

    Shares = list[tuple[Constraint, SettledKeys]]
    LockedChild = tuple[int, int, Row, Key, Any]
    """Its turn, the number of its share, the row, its parent's old key, and the new one."""


class FoundRows(NamedTuple):
    """A batch of locked rows of a table or of one of its partitions, and what becomes of them."""

    table: Table
    olds: list[Row]
    news: list[Row]


async def lock_children(
    shares: Shares, purpose: str, context: ExecutionContext
) -> Spool[LockedChild]:
    """Lock the newest children; 40001 for one that the transaction's snapshot does not show."""
    found: Spool[LockedChild] = ChildSpool()
    for number, (part, keys) in enumerate(shares):
        # As old as the read: a later view would take rows that change meanwhile for unchanged.
        view = context.store.parents()
        async with aclosing(child_rows(part, keys, context)) as batches:
            async for batch in batches:
                rows = list(map(itemgetter(1), batch))
                locked = await view.lock(part.child, rows, "update", "wait", purpose)
                children = [
                    (0, number, row, key, new)
                    for (row, _), (_, _, key, new) in zip(locked, batch, strict=True)
                    if row is not None and key
                ]
                if any(map(itemgetter(1), locked)):
                    children = await _matched_again(part, keys, children, context)
                found.extend(children, context)
                await context.checkpoint()
    return found


async def _matched_again(
    part: Constraint, keys: SettledKeys, children: list[LockedChild], context: ExecutionContext
) -> list[LockedChild]:
    """Return the children that still have one of the keys, after some were changed by others."""
    key_of = part.finder([each[3] for each in children])
    kept = {at: each for at, each in enumerate(children) if key_of(each[2]) == each[3]}
    strays = [(at, each) for at, each in enumerate(children) if at not in kept]
    for some in portions(keys) if strays else ():
        key_of = part.finder(some)
        for at, (turn, number, row, _, _) in strays:
            if key := key_of(row):
                kept[at] = turn, number, row, key, some[key]
        await context.checkpoint()
    return [kept[at] for at in sorted(kept)]


async def put_in_turns(
    found: Spool[LockedChild], keys: SettledKeys, context: ExecutionContext
) -> None:
    """Put rows behind those that have their new key still, which may be unique among them too."""
    if isinstance(keys, dict) and keys.keys().isdisjoint(keys.values()):
        return
    with closing(SpilledMap(context)) as successors, closing(SpilledMap(context)) as turns:
        for items in batches_of(keys.items()):
            successors.recent.update(items)
            await successors.make_room()
        for items in batches_of(keys.items()):
            for key, new in items:
                if successors.get(new) is not None:
                    await _number_chain(key, successors, turns)
            await context.checkpoint()
        for batch in found.drain_batches():
            found.extend([(turns.get(each[3]) or 0, *each[1:]) for each in batch], context)
            await context.checkpoint()
    await found.sort(context)


async def _number_chain(first: Key, successors: SpilledMap, turns: SpilledMap) -> None:
    """Give a key the turn after that of its new key, and so on. The keys may form a ring."""
    key, length = first, 0
    while (known := turns.get(key)) is None and (new := successors.get(key)) is not None:
        turns.recent[key] = 0
        key, length = new, length + 1
        await turns.make_room()
    key, least = first, 0 if known is None else known + 1
    for turn in reversed(range(least, least + length)):
        turns.recent[key] = turn
        key = successors.get(key)
        await turns.make_room()


def with_values(
    child: Table, shares: Shares, found: Spool[LockedChild], columns: tuple[int, ...], values: Key
) -> Iterator[FoundRows]:
    """Yield the rows with ``values`` in ``columns``, or else with their parents' new keys."""
    for number, run in groupby(found.drain(), itemgetter(1)):
        table = shares[number][0].child
        own = columns and same_columns(child, columns, table)
        for batch in batches_of(run):
            news = [_replaced(each[2], own, values or each[4]) for each in batch] if own else []
            yield FoundRows(table, list(map(itemgetter(2), batch)), news)


def _replaced(row: Row, columns: tuple[int, ...], values: Key) -> Row:
    fresh = list(row)
    for column, value in zip(columns, values, strict=True):
        fresh[column] = value
    return tuple(fresh)
