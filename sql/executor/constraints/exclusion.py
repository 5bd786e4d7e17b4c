"""Exclusion constraints: before a row is written, the rows that it would conflict with are sought.

A transaction cannot see what another has not committed. So a writer first locks the values that the
constraint compares by ``=``, until its transaction ends: a conflicting writer locks
the same ones, and looks only afterwards (ADR 0070).

Source: PostgreSQL docs, "Exclusion Constraints", "CREATE TABLE" (EXCLUDE).
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import aclosing
from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple

from sql.catalog.descriptor import Index
from sql.errors import (
    CheckViolation,
    ExclusionViolation,
    ObjectNotInPrerequisiteState,
    WrongObjectType,
)
from sql.executor.after_queue import after_queue
from sql.executor.constraints.foreign_keys import DEFERRED
from sql.executor.constraints.key_search import KeySearch
from sql.executor.spilling.backlog import PlanPart
from sql.executor.store import TableAccess
from sql.functions.column_rights import may_read_key
from sql.functions.context import ExecutionContext
from sql.functions.definitions.relations import key_text
from sql.functions.definitions.stored_text import shown
from sql.indexes.differing_keys import possible_keys
from sql.types.base import Row, SqlType
from sql.types.io import text_output
from sql.types.ranges.periods import period_of

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Hashable, Sequence

    from sql.executor.store import ReadStore


@dataclass(frozen=True, slots=True)
class Exclusion(PlanPart):
    """One constraint, compiled. A *key* is a row's values in the constraint's index."""

    access: TableAccess
    definition: Index
    types: tuple[SqlType, ...]
    make_key: Callable[[Row], Row | None]
    """None for a row that the predicate leaves out."""
    conflicts: Callable[[Row, ExecutionContext], bool]
    """Of two keys, one behind the other."""
    equal_places: tuple[int, ...]
    """Where keys that conflict are equal."""
    search: KeySearch | None
    """Of an inverted index, or of an outdated one, for which it reads all rows."""

    def likeness(self) -> Hashable:
        """Return what is equal in all plans that were made from the same descriptors."""
        return id(self.definition), id(self.access.table)

    def key_of(self, row: Row) -> Row | None:
        """Return a row's key; None if it cannot conflict. An empty period is refused (23514)."""
        key, index = self.make_key(row), self.definition
        if key is None:
            return None
        if (
            index.without_overlaps
            and key[-1] is not None
            and not period_of(self.types[-1], key[-1])
        ):
            table = self.access.table
            raise CheckViolation(
                "empty WITHOUT OVERLAPS value found in column"
                f' "{table.columns[index.keys[-1].position].name}" in relation "{table.name}"'
            )
        return key if index.nulls_not_distinct or all(each is not None for each in key) else None

    async def obstacle(
        self, key: Row, context: ExecutionContext, *, own: Row | None = None, is_skipped: bool
    ) -> Row | None:
        """Return the key of a row that conflicts, once nobody is changing that row.

        ``own``: a key that one row has, which does not count. ``is_skipped``: the statement goes on
        without an error, so a transaction with one snapshot has to see the row (40001).
        """
        store, table = context.store, self.access.table
        for near in possible_keys(table, self.definition, key):
            equal = [(self.types[at], near[at]) for at in self.equal_places if near[at] is not None]
            await store.lock_values(table, self.definition.index_id, equal)
        while True:
            await store.catch_up(table)
            row = await self._first_conflict(store.current(), key, own, context)
            if row is None:
                return None
            view = store.parents() if is_skipped else store.current()
            (locked,) = await view.lock(table, [row], "share", "wait")
            if locked.row is not None and self._has_key(locked.row, found := self.key_of(row)):
                store.refuse_overlooked(table, locked.row)
                return found

    async def validate(self, context: ExecutionContext) -> None:
        """Raise ExclusionViolation (23P01) if two rows conflict; no other transaction may write."""
        cursor = context.store.scan(self.access.table)
        while rows := await cursor.next_batch():
            for key in filter(None, map(self.key_of, rows)):
                other = await self._first_conflict(context.store, key, key, context)
                if other is not None:
                    message = f'could not create exclusion constraint "{self.definition.name}"'
                    raise self._error(message, "", (key, self.make_key(other) or ()), context)
                await context.checkpoint()

    async def is_present(self, key: Row, context: ExecutionContext) -> bool:
        """Tell whether a row has this key. It need not conflict with itself, so all are read."""
        cursor = context.store.current().scan(self.access.table)
        while rows := await cursor.next_batch():
            if any(self._has_key(row, key) for row in rows):
                return True
            await context.checkpoint()
        return False

    def violation(self, key: Row, other: Row, context: ExecutionContext) -> ExclusionViolation:
        """Return the error for a new key."""
        message = f'conflicting key value violates exclusion constraint "{self.definition.name}"'
        return self._error(message, "existing ", (key, other), context)

    async def _first_conflict(
        self, store: ReadStore, key: Row, own: Row | None, context: ExecutionContext
    ) -> Row | None:
        async with aclosing(self._candidates(store, key, context)) as batches:
            async for rows in batches:
                for row in rows:
                    other = self.key_of(row)
                    if own is not None and other is not None and _is_same(other, own):
                        own = None
                    elif other is not None and self.conflicts(other + key, context):
                        return row
                await context.checkpoint()
        return None

    async def _candidates(
        self, store: ReadStore, key: Row, context: ExecutionContext
    ) -> AsyncGenerator[list[Row], None]:
        if self.search is None:
            (rows,) = await store.get_by_index(self.access, self.definition.index_id, [key])
            yield rows
            return
        async with aclosing(self.search.candidates(store, key, context)) as batches:
            async for rows in batches:
                yield rows

    def _has_key(self, row: Row, key: Row | None) -> bool:
        found = self.key_of(row)
        return found is not None and key is not None and _is_same(found, key)

    def _error(
        self, message: str, adjective: str, keys: tuple[Row, Row], context: ExecutionContext
    ) -> ExclusionViolation:
        table, index = self.access.table, self.definition
        detail = "Key conflicts with existing key." if adjective else "Key conflicts exist."
        if may_read_key(context.catalog, table, tuple(key.position for key in index.keys)):
            names = ", ".join(key_text(table, k, ordered=False, pretty=True) for k in index.keys)
            new, old = (f"({shown(context, names)})=({self._text(k, context)})" for k in keys)
            detail = f"Key {new} conflicts with {adjective}key {old}."
        schema = context.catalog.schema_name(table.schema_id)
        return ExclusionViolation(
            message, detail=detail, schema=schema, table=table.name, constraint=index.name
        )

    def _text(self, key: Row, context: ExecutionContext) -> str:
        pairs = zip(self.types, key, strict=True)
        return ", ".join(
            "null" if value is None else text_output(kind, context.format)(value)
            for kind, value in pairs
        )


class Timing(NamedTuple):
    """What SET CONSTRAINTS knows of a constraint."""

    id: int
    deferrable: bool
    initially_deferred: bool


class _WaitingKey(NamedTuple):
    """A written key of a deferrable constraint."""

    exclusion: Exclusion
    key: Row

    @property
    def constraint(self) -> Timing:
        index = self.exclusion.definition
        return Timing(index.constraint_id, index.deferrable, index.initially_deferred)

    @property
    def table_id(self) -> int:
        return self.exclusion.access.table.id

    def leave(self, context: ExecutionContext) -> None:
        """Have it checked at the end of the statement, or of the transaction."""
        deferred = context.cache.get(DEFERRED)
        if deferred is not None and deferred.defers(self.constraint):
            deferred.add(self, 1, context)
        else:
            after_queue(context).entries.add((_WaitingKey.run, self), 1, context)

    async def run(self, context: ExecutionContext) -> None:
        """Check it, unless its row has been changed again."""
        exclusion, key = self
        other = await exclusion.obstacle(key, context, own=key, is_skipped=False)
        if other is not None and await exclusion.is_present(key, context):
            raise exclusion.violation(key, other, context)


async def first_violation(
    exclusions: Sequence[Exclusion], old: Row | None, new: Row, context: ExecutionContext
) -> ExclusionViolation | None:
    """Check a row that is about to be written. Its unique keys have the first word."""
    for exclusion in exclusions:
        key, own = exclusion.key_of(new), None if old is None else exclusion.key_of(old)
        if key is None or (own is not None and _is_same(key, own)):
            continue
        if exclusion.definition.deferrable:
            _WaitingKey(exclusion, key).leave(context)
        elif other := await exclusion.obstacle(key, context, own=own, is_skipped=False):
            return exclusion.violation(key, other, context)
    return None


async def is_excluded(
    exclusions: Sequence[Exclusion], row: Row, context: ExecutionContext, *, does_update: bool
) -> bool:
    """Tell whether a row conflicts on one of these arbiters of ON CONFLICT; 42809, 55000."""
    for exclusion in exclusions:
        table, index = exclusion.access.table, exclusion.definition
        if does_update:
            raise WrongObjectType("ON CONFLICT DO UPDATE not supported with exclusion constraints")
        if index.deferrable:
            raise ObjectNotInPrerequisiteState(
                "ON CONFLICT does not support deferrable unique constraints/exclusion "
                "constraints as arbiters",
                schema=context.catalog.schema_name(table.schema_id),
                table=table.name,
                constraint=index.name,
            )
        key = exclusion.key_of(row)
        if key is not None and await exclusion.obstacle(key, context, is_skipped=True):
            return True
    return False


def _is_same(one: Row, other: Row) -> bool:
    return one == other or repr(one) == repr(other)  # NaN differs from itself.
