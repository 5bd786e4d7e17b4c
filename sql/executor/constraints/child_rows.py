"""The child rows of a foreign key's keys, a batch at a time, however many there are of either.

Their order decides which key an error names, and in which order triggers fire, so it does not
depend on memory. With an index it is that of ``in_batches``, and without one that of the table.
"""

from __future__ import annotations

from contextlib import closing
from operator import itemgetter
from typing import TYPE_CHECKING, Any

from sql.catalog.descriptor import PRIMARY_INDEX_ID
from sql.executor.constraints.key_lookups import child_index, finds_more, in_batches, pick
from sql.executor.constraints.key_partitions import Key, converted
from sql.executor.constraints.key_piles import counted, portions, settled
from sql.executor.node import BATCH_ROWS
from sql.executor.scan_counts import by_index, whole_table
from sql.executor.spilling.backlog import ChildSpool, Spool, batches_of
from sql.executor.spilling.spilled_map import SpilledMap
from sql.executor.store import KeySpan, TableAccess
from sql.types.base import Row

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Callable

    from sql.catalog.descriptor import Table
    from sql.executor.constraints.key_lookups import Constraint
    from sql.executor.constraints.key_piles import SettledKeys
    from sql.executor.store import ReadStore, Store
    from sql.functions.context import ExecutionContext

ChildRow = tuple[int, Row, Key | None, Any]
"""A number to sort by, the row, the one of the keys that it has, and that key's value."""


async def shares_by_child(
    constraint: Constraint, keys: SettledKeys, context: ExecutionContext
) -> list[tuple[Constraint, SettledKeys]]:
    """Do as ``Constraint.by_child``, with the keys' values, and have the store catch up."""
    if constraint.child.partitioning is None:
        await _store(constraint, keys, context).catch_up(constraint.child)
        return [(constraint, keys)]
    shares: list[tuple[Constraint, SettledKeys]]
    if isinstance(keys, dict):
        shares = [
            (part, keys if share is keys else {key: keys[key] for key in share})
            for part, share in constraint.by_child(context.catalog, keys)
        ]
    else:
        shares = await _large_shares(constraint, keys, context)
    await context.store.catch_up(*[part.child for part, _ in shares])
    return shares


def _store(constraint: Constraint, keys: SettledKeys, context: ExecutionContext) -> Store:
    is_short = isinstance(keys, dict) and len(keys) <= BATCH_ROWS
    store: Store = context.store
    return constraint.children_store(store, keys if is_short else ())


async def _large_shares(
    constraint: Constraint, keys: SettledKeys, context: ExecutionContext
) -> list[tuple[Constraint, SettledKeys]]:
    piles: dict[int, dict[Key, Any]] = {}
    samples: dict[int, Key] = {}
    for some in portions(keys):
        for part, share in constraint.by_child(context.catalog, some):
            table_id = part.child.id
            samples[table_id] = next(iter(share))
            if share is not some:  # Or else no key tells whether its children are there.
                piles.setdefault(table_id, {}).update({key: some[key] for key in share})
                piles[table_id] = counted(piles[table_id], context)
        await context.checkpoint()
    # One key of each partition gives the order that all keys at once would have given.
    return [
        (part, settled(piles[part.child.id]) if part.child.id in piles else keys)
        for part, _ in constraint.by_child(context.catalog, list(samples.values()))
    ]


def child_rows(
    constraint: Constraint, keys: SettledKeys, context: ExecutionContext, *, is_check: bool = False
) -> AsyncGenerator[list[ChildRow], None]:
    """Yield the child rows with one of these keys, as they are now. The store has caught up.

    With ``is_check``, all but the first row of each key may be left out.
    """
    store, index = _store(constraint, keys, context).current(), child_index(constraint)
    if index is None:
        return _scanned(constraint, keys, store, context)
    return _looked_up(constraint, keys, store, index, context, is_check=is_check)


def _may_hold(child: Table, index_id: int, columns: tuple[int, ...], key: Key) -> bool:
    """Tell whether an index can have a key with NULLs, which MATCH FULL asks for."""
    nulls = {at for at, value in zip(columns, key, strict=True) if value is None}
    return index_id != PRIMARY_INDEX_ID or nulls.issubset(child.nullable_tenant)


async def _looked_up(
    constraint: Constraint,
    keys: SettledKeys,
    store: ReadStore,
    index: tuple[int, list[int]],
    context: ExecutionContext,
    *,
    is_check: bool,
) -> AsyncGenerator[list[ChildRow], None]:
    child, columns, (index_id, order) = constraint.child, constraint.key.columns, index
    for values in portions(keys):
        for some in in_batches(values):
            spans = []
            for key in some:
                if None not in key or _may_hold(child, index_id, columns, key):
                    prefix = tuple([converted(child, columns[at], key[at]) for at in order])
                    spans.append(KeySpan(prefix, prefix))
            rows = store.first_rows(child, index_id, spans, BATCH_ROWS) if spans else []
            cursor = None
            if rows is None or len(rows) >= BATCH_ROWS:
                if index_id == PRIMARY_INDEX_ID:
                    cursor = store.scan(child, spans, limit=BATCH_ROWS)
                else:
                    cursor = store.scan_index(TableAccess(child), index_id, spans, limit=BATCH_ROWS)
                rows = await cursor.next_batch()
            store.count_scan(by_index(child, index_id), len(some), len(rows))
            await context.checkpoint()
            if not rows:
                continue
            ranks = dict(zip(some, range(len(some)), strict=True))
            key_of = constraint.finder(ranks)
            if cursor is None:
                if ranked := _ranked(constraint, rows, key_of, ranks, values):
                    yield sorted(ranked, key=itemgetter(0))
                continue
            found: Spool[ChildRow] = ChildSpool()
            firsts: dict[int, ChildRow] = {}
            while rows:
                ranked = _ranked(constraint, rows, key_of, ranks, values)
                if is_check:
                    ranked = [each for each in ranked if firsts.setdefault(each[0], each) is each]
                if len(some) == 1 and ranked:
                    yield ranked
                else:
                    found.extend(ranked, context)
                rows = await cursor.next_batch()
                store.count_scan(by_index(child, index_id), 0, len(rows))
                await context.checkpoint()
            await found.sort(context)
            for batch in found.drain_batches():
                yield batch


def _ranked(
    constraint: Constraint,
    rows: list[Row],
    key_of: Callable[[Row], Key | None],
    ranks: dict[Key, int],
    values: dict[Key, Any],
) -> list[ChildRow]:
    """Return the rows that an index has found, each with the place of its key."""
    return [
        (ranks[key], row, key, values[key]) if key else (len(ranks), row, None, None)
        for row in rows
        if (key := key_of(row)) or not finds_more(constraint)
    ]


async def _scanned(
    constraint: Constraint, keys: SettledKeys, store: ReadStore, context: ExecutionContext
) -> AsyncGenerator[list[ChildRow], None]:
    child = constraint.child
    with closing(SpilledMap(context)) as known:
        matching = await _matcher(constraint, keys, known)
        cursor = store.scan(child)
        store.count_scan(whole_table(child), 1, 0)
        found: list[ChildRow] = []
        while rows := await cursor.next_batch():
            store.count_scan(whole_table(child), 0, len(rows))
            found += matching(rows)
            if len(found) >= BATCH_ROWS:
                yield found[:BATCH_ROWS]
                del found[:BATCH_ROWS]
            await context.checkpoint()
    if found:
        yield found


async def _matcher(
    constraint: Constraint, keys: SettledKeys, known: SpilledMap
) -> Callable[[list[Row]], list[ChildRow]]:
    """Return what picks the children of keys. Keys on disk are put into ``known`` for it."""
    if isinstance(keys, dict):
        key_of = constraint.finder(keys)
        return lambda rows: [(0, row, key, keys[key]) for row in rows if (key := key_of(row))]
    compared, columns = constraint.compared or tuple, constraint.key.columns
    for batch in batches_of(keys.items()):
        known.recent.update({compared(item[0]): item for item in batch})
        await known.make_room()
    return lambda rows: [
        (0, row, item[0], item[1])
        for row in rows
        if (item := known.get(compared(pick(row, columns))))
    ]
