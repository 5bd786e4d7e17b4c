"""The rows at the two ends of a foreign key with PERIOD, which is the last value of each key.

The parents that equal a child's key in the other values must cover its period together. A child's
writer locks all of these FOR KEY SHARE. So a parent's writer, once it has that row's lock, finds
every child that relies on it, and need look only at the part of its period that it has given up.

Source: PostgreSQL docs, "CREATE TABLE" (REFERENCES).
"""

from __future__ import annotations

from collections import defaultdict
from contextlib import aclosing
from typing import TYPE_CHECKING

from sql.catalog.inheritance.derived_keys import same_columns
from sql.executor.constraints.child_rows import child_rows
from sql.executor.constraints.key_lookups import pick
from sql.executor.constraints.key_partitions import converted
from sql.executor.constraints.key_search import KeySearch
from sql.executor.scan_counts import by_index
from sql.types.compare import hash_key
from sql.types.ranges.periods import overlap, period_of, uncovered

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

    from sql.catalog.descriptor import Index, Table
    from sql.executor.constraints.key_lookups import Constraint
    from sql.executor.constraints.key_partitions import Key
    from sql.executor.store import ReadStore
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row
    from sql.types.ranges.periods import Period


class _End:
    """The columns of the foreign key in one table, compared by the types of the parent's."""

    def __init__(self, constraint: Constraint, table: Table, columns: tuple[int, ...]) -> None:
        self.table = table
        self.columns = columns
        self._types = [
            constraint.parent.columns[at].type.base for at in constraint.key.referenced_columns
        ]
        self._equalities = [hash_key(each) for each in self._types[:-1]]

    def subject(self, key: Key) -> Key:
        """Return what is equal for keys that differ only in their periods."""
        pairs = zip(self._equalities, key, strict=False)
        return tuple([value if same is None else same(value) for same, value in pairs])

    def period(self, key: Key) -> Period:
        """Return a key's period."""
        return period_of(self._types[-1], key[-1])

    def gaps(self, key: Key, rows: Iterable[Row]) -> Period:
        """Return the part of a key's period that none of these rows covers."""
        cover = [each for row in rows for each in self.period(pick(row, self.columns))]
        return uncovered(self.period(key), cover)

    def gist_index(self) -> Index | None:
        """Return an index of just these columns that takes the parent's values as they are."""
        if [self.table.columns[at].type.base for at in self.columns] != self._types:
            return None
        for index in self.table.indexes:
            is_usable = index.state == "public" and index.method == "gist" and not index.predicate
            if is_usable and {key.position for key in index.keys} == set(self.columns):
                return index
        return None

    async def overlapping(
        self, index: Index, store: ReadStore, key: Key, context: ExecutionContext
    ) -> list[Row]:
        """Return the rows with a key's subject whose periods overlap its own."""
        table, columns = self.table, self.columns
        values = {at: converted(table, at, value) for at, value in zip(columns, key, strict=True)}
        positions = [each.position for each in index.keys]
        search = KeySearch(table, index, ["&&" if at == columns[-1] else "=" for at in positions])
        sought = tuple([values[at] for at in positions])
        subject, period = self.subject(tuple([values[at] for at in columns])), self.period(key)
        found: list[Row] = []
        async with aclosing(search.candidates(store, sought, context)) as batches:
            async for rows in batches:
                found += [
                    row
                    for row in rows
                    if None not in (own := pick(row, columns))
                    if self.subject(own) == subject and overlap(self.period(own), period)
                ]
        store.count_scan(by_index(table, index.index_id), 1, len(found))
        await context.checkpoint()
        return found


def _parent_end(constraint: Constraint) -> tuple[_End, Index]:
    parent, key = constraint.parent, constraint.key
    index = next(each for each in parent.indexes if each.index_id == key.referenced_index_id)
    return _End(constraint, parent, key.referenced_columns), index


async def lock_covering(
    constraint: Constraint, keys: list[Key], context: ExecutionContext, *, at_snapshot: bool
) -> list[Key]:
    """Lock the parents of keys in a table with rows; return the keys that they do not cover."""
    (end, index), missing = _parent_end(constraint), []
    while keys:
        await context.store.catch_up(end.table)
        view = context.store.parents() if at_snapshot else context.store.current()
        relied_on: list[tuple[Key, Row]] = []
        for key in keys:
            rows = [] if None in key else await end.overlapping(index, view, key, context)
            if rows and not end.gaps(key, rows):
                relied_on += [(key, row) for row in rows]
            else:
                missing.append(key)
        locked = await view.lock(end.table, [row for _, row in relied_on], "key share", "wait")
        # While we waited, a parent may have gone, or left a part of its period to another row.
        doubtful = (
            key
            for (key, row), (newest, changed) in zip(relied_on, locked, strict=True)
            if newest is None or (changed and pick(newest, end.columns) != pick(row, end.columns))
        )
        keys = list(dict.fromkeys(doubtful))
    return missing


async def gaps_in_parents(
    constraint: Constraint, keys: Collection[Key], context: ExecutionContext
) -> dict[Key, Period]:
    """Return the keys that parents do not cover now, each with the part that is missing."""
    gaps = whole_periods(constraint, keys)
    for part, share in constraint.by_parent(context.catalog, keys):
        end, index = _parent_end(part)
        await context.store.catch_up(end.table)
        for key in share:
            if rows := await end.overlapping(index, context.store.current(), key, context):
                gaps[key] = end.gaps(key, rows)
                if not gaps[key]:
                    del gaps[key]
    return gaps


def whole_periods(constraint: Constraint, keys: Collection[Key]) -> dict[Key, Period]:
    """Return the period of each key."""
    period_type = constraint.parent.columns[constraint.key.referenced_columns[-1]].type
    return {key: period_of(period_type, key[-1]) for key in keys}


async def referenced_within(
    constraint: Constraint, gaps: dict[Key, Period], context: ExecutionContext
) -> Key | None:
    """Return one of a parent's keys that a child row needs in the given part of its period."""
    cast = constraint.cast
    equals = {key: key for key in gaps} if cast is None else cast.back.equals(gaps, context)
    parts = constraint.without_period.by_child(context.catalog, {k[:-1]: None for k in equals})
    await context.store.catch_up(*[part.child for part, _ in parts])
    for part, share in parts:
        columns = same_columns(constraint.child, constraint.key.columns, part.child)
        end = _End(constraint, part.child, columns)
        keys = [key for key in equals if key[:-1] in share]
        needed: dict[Key, Period] = defaultdict(list)
        for row in await _children(part, end, keys, context):
            if None not in (own := pick(row, columns)):
                needed[end.subject(own)] += end.period(own)
        for key in keys:
            if overlap(needed[end.subject(key)], gaps[equals[key]]):
                return equals[key]
            await context.checkpoint()
    return None


async def _children(
    without_period: Constraint, end: _End, keys: list[Key], context: ExecutionContext
) -> list[Row]:
    """Return at least the rows of a referencing table that overlap one of the keys."""
    index = end.gist_index()
    if index is None:
        batches = child_rows(without_period, {key[:-1]: None for key in keys}, context)
        return [each[1] async for batch in batches for each in batch]
    rows: list[Row] = []
    for key in keys:
        rows += await end.overlapping(index, context.store.current(), key, context)
    return rows
