"""Foreign keys: checks and referential actions at the end of each statement.

Or when the session says so.

Each written table has a ``ForeignKeyWork``; a statement notes its new keys (to look up in the
parents) and its vanished keys (to look up in the children) in ``StatementChanges``. Cascades
write through the same verification as statements and do their own foreign keys in turn. Parents
of new keys are locked FOR KEY SHARE. Many keys go to disk (``sql.executor.constraints.key_piles``).

A deferrable constraint that is deferred just now goes to ``context.cache[DEFERRED]``, a
``DeferredChecks`` that the session keeps for its transaction and runs by ``run_deferred`` at
COMMIT or SET CONSTRAINTS IMMEDIATE.

Source: PostgreSQL docs, "Foreign Keys", "CREATE TABLE" (REFERENCES), "SET CONSTRAINTS".
"""

from __future__ import annotations

import weakref
from collections.abc import Awaitable, Callable, Iterator
from contextlib import aclosing, closing
from dataclasses import dataclass, field
from functools import partial
from itertools import groupby, islice, takewhile
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol

from sql.catalog.replication.publishing import check_identity
from sql.errors import ForeignKeyViolation, RestrictViolation
from sql.executor.after_queue import AFTER
from sql.executor.constraints.cascaded_rows import (
    FoundRows,
    lock_children,
    put_in_turns,
    with_values,
)
from sql.executor.constraints.child_rows import child_rows, shares_by_child
from sql.executor.constraints.key_lookups import (
    Constraint,
    constraint_of,
    in_batches,
    index_keys,
    parent_rows,
    pick,
)
from sql.executor.constraints.key_partitions import Key
from sql.executor.constraints.key_piles import (
    FEW_KEYS,
    KeyPile,
    KeysOnDisk,
    SettledKeys,
    counted,
    portions,
    settled,
    settled_distinct,
)
from sql.executor.constraints.period_keys import (
    gaps_in_parents,
    lock_covering,
    referenced_within,
    whole_periods,
)
from sql.executor.constraints.ruled_actions import act_by_statements, has_rules
from sql.executor.node import BATCH_ROWS
from sql.executor.scan_counts import by_index
from sql.executor.spilling.backlog import PlanPart, batches_of, close_backlog
from sql.executor.spilling.spilled_map import SpilledMap, entry_bytes
from sql.executor.violations import describe_key
from sql.functions.context import ExecutionContext
from sql.functions.services.trigger_functions import are_identical

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Sequence

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import ForeignKey, Table
    from sql.executor.constraints.deferred_checks import DeferredChecks
    from sql.executor.constraints.key_casts import KeyCast
    from sql.executor.joins.join import LoopCode
    from sql.executor.store import EarlyLocks
    from sql.types.base import Row

DEFERRED: Final = "deferred"
_CHECKS_ONLY: Final = ("no action", "restrict")
_CHANGES_BYTES: Final = 600
"""Of a ``StatementChanges`` without keys."""


RowFinder = Callable[[], Awaitable[Iterator[FoundRows] | None]]
"""Locks the rows of a referential action; None if there are none."""


class CascadeTarget(Protocol):
    """A table whose rows a referential action changes."""

    async def cascade(
        self, find: RowFinder, assigned: frozenset[int], context: ExecutionContext
    ) -> None:
        """Replace the locked rows that ``find`` returns; with nothing ``assigned`` delete them."""


class TargetSource(Protocol):
    """Where cascades find the compiled code of the tables they write."""

    def of_table(self, table: Table) -> CascadeTarget:
        """Return the code of a table."""

    def defaults(self, table: Table, columns: tuple[int, ...]) -> LoopCode:
        """Return ``f(context) -> tuple`` of the columns' defaults."""


class DeferredKeys(NamedTuple):
    """Keys of child rows that need a parent, or of parents that must have no child left."""

    noted: Constraint
    of_children: bool
    keys: tuple[Key, ...]

    @property
    def constraint(self) -> ForeignKey:
        """The foreign key."""
        return self.noted.key

    @property
    def table_id(self) -> int:
        """The table that was written."""
        return (self.noted.child if self.of_children else self.noted.parent).id

    async def run(self, context: ExecutionContext) -> None:
        """Check the keys."""
        await self.check(dict.fromkeys(self.keys), context)

    async def check(self, keys: SettledKeys, context: ExecutionContext) -> None:
        """Check keys like its own; a constraint that is gone by now has nothing to check."""
        constraint = _as_of_now(self.noted, context)
        if constraint is None:
            return
        if self.of_children:
            await check_parents(constraint, keys, context, only_present=True)
        else:
            await check_children(constraint, keys, context)


async def _defer(
    constraint: Constraint, keys: SettledKeys, context: ExecutionContext, *, of_children: bool
) -> None:
    queue: DeferredChecks = context.cache[DEFERRED]
    for batch in batches_of(keys):
        queue.add(DeferredKeys(constraint, of_children, tuple(batch)), len(batch), context)
        if len(batch) == BATCH_ROWS:
            await context.checkpoint()


async def run_deferred(
    queue: DeferredChecks, context: ExecutionContext, *, only_immediate: bool = False
) -> None:
    """Run what waits, and what that leaves in turn; ForeignKeyViolation (23503)."""
    while events := queue.take(only_immediate=only_immediate):
        for kind, run in groupby(events, type):
            if kind is DeferredKeys:
                await _check_together(run, context)
                continue
            for event in run:
                await event.run(context)
                await context.checkpoint()


async def _check_together(events: Iterable[Any], context: ExecutionContext) -> None:
    """Make one check of each constraint's ``DeferredKeys``; no trigger comes between them."""
    alike: dict[tuple[int, bool], tuple[DeferredKeys, dict[Key, None]]] = {}
    try:
        for event in events:
            kind = event.noted.key.id, event.of_children
            first, keys = alike.setdefault(kind, (event, {}))
            keys.update(dict.fromkeys(event.keys))
            if len(keys) > FEW_KEYS:
                alike[kind] = first, counted(keys, context)
                await context.checkpoint()
        for first, keys in alike.values():
            await first.check(await settled_distinct(keys, context), context)
            await context.checkpoint()
    finally:
        close_backlog(context)


def _as_of_now(noted: Constraint, context: ExecutionContext) -> Constraint | None:
    """Return a constraint with its tables as this transaction has them by now."""
    snapshot = context.catalog.snapshot
    child, parent = snapshot.table(noted.child.id), snapshot.table(noted.parent.id)
    if child is None or parent is None:
        return None
    for key in child.foreign_keys:
        if key.id == noted.key.id:
            return Constraint(key, child, parent, noted.child_schema)
    return None


@dataclass(slots=True)
class StatementChanges:
    """What one statement did to keys that take part in foreign keys."""

    work: ForeignKeyWork
    context: ExecutionContext
    new_keys: dict[int, dict[Key, None]] = field(default_factory=dict)
    old_keys: dict[int, dict[Key, Key | None]] = field(default_factory=dict)
    """By number of the incoming constraint: old key -> new key (None: deleted)."""
    moved_keys: dict[int, tuple[Constraint, dict[Key, Any]]] = field(default_factory=dict)
    """Those to be checked whose rows left for another partition, with the key that answers."""
    gathered: dict[int, tuple[Constraint, dict[Key, Key]]] = field(default_factory=dict)
    """What ``take_cascades`` has taken, by the id of the key that was declared."""

    def __sizeof__(self) -> int:
        """Estimate its memory in a queue, without the piles, which have their own accounts."""
        pairs = (*self.moved_keys.values(), *self.gathered.values())
        held = (*self.new_keys.values(), *self.old_keys.values(), *(keys for _, keys in pairs))
        return _CHANGES_BYTES + sum(len(k) * entry_bytes(k) for k in held if type(k) is dict)

    def inserted(self, rows: Sequence[Row]) -> None:
        """Note inserted rows."""
        for number, constraint in enumerate(self.work.outgoing):
            self._note_new(number, constraint.key, rows)

    def updated(self, olds: Sequence[Row], news: Sequence[Row], changed: frozenset[int]) -> None:
        """Note updated rows; only ``changed`` columns may differ."""
        for number, constraint in enumerate(self.work.outgoing):
            if changed.intersection(constraint.key.columns):
                columns = constraint.key.columns
                rows = [
                    new
                    for old, new in zip(olds, news, strict=True)
                    if pick(old, columns) != pick(new, columns)
                ]
                self._note_new(number, constraint.key, rows)
        for number, constraint in enumerate(self.work.incoming):
            columns = constraint.key.referenced_columns
            if changed.intersection(columns):
                gone = self.old_keys.setdefault(number, {})
                for old, new in zip(olds, news, strict=True):
                    before, after = pick(old, columns), pick(new, columns)
                    if None not in before and not are_identical(before, after):
                        gone[before] = after
                self.old_keys[number] = counted(gone, self.context)

    def deleted(self, rows: Sequence[Row]) -> None:
        """Note deleted rows."""
        for number, constraint in enumerate(self.work.incoming):
            gone = self.old_keys.setdefault(number, {})
            for row in rows:
                key = pick(row, constraint.key.referenced_columns)
                if None not in key:
                    gone[key] = None
            self.old_keys[number] = counted(gone, self.context)

    def moved(self, olds: Sequence[Row], news: Sequence[Row], root: Table) -> None:
        """Note rows that an update of ``root`` takes out of this partition, in its layout.

        To keys that refer to a table that keeps the row it is updated; to the others, deleted.
        """
        for number, constraint in enumerate(self.work.incoming):
            columns = constraint.key.referenced_columns
            gone = self.old_keys.setdefault(number, {})
            if not constraint.above:
                gone.update((key, None) for row in olds if None not in (key := pick(row, columns)))
                self.old_keys[number] = counted(gone, self.context)
                continue
            whole, left = self.moved_keys.get(number) or (constraint.within(root), {})
            keys = left if constraint.key.on_update in _CHECKS_ONLY else gone
            for old, new in zip(olds, news, strict=True):
                before, after = pick(old, columns), pick(new, columns)
                if None not in before and not are_identical(before, after):
                    keys[before] = after
            self.old_keys[number] = counted(gone, self.context)
            self.moved_keys[number] = whole, counted(left, self.context)

    async def take_cascades(self, partitions: Iterable[StatementChanges]) -> None:
        """Act for all partitions that a statement has written, where new keys cascade.

        One's new key may be another's old one, whose children would get both in turn.
        """
        for other in partitions:
            for number, gone in other.old_keys.items():
                constraint = other.work.incoming[number]
                if not constraint.above or constraint.key.on_update != "cascade":
                    continue
                whole = constraint.above[-1]
                whole, moved = self.gathered.get(whole.key.id) or (whole, {})
                other.old_keys[number], moved = await _divided(gone, moved, self.context)
                self.gathered[whole.key.id] = whole, counted(moved, self.context)

    async def end(self, context: ExecutionContext) -> None:
        """Run actions and checks, in their turn if the statement has a queue."""
        if AFTER in context.cache:
            context.cache[AFTER].entries.add((ForeignKeyWork.finish, self.work, self), 1, context)
        else:
            await self.work.finish(self, context)

    def _note_new(self, number: int, key: ForeignKey, rows: Sequence[Row]) -> None:
        wanted = self.new_keys.setdefault(number, {})
        columns = key.columns
        for row in rows:
            value = pick(row, columns)
            if None not in value or needs_parent(key, value):
                wanted[value] = None
        if len(wanted) > FEW_KEYS:
            self.new_keys[number] = counted(wanted, self.context)


async def _divided(
    gone: dict[Key, Any], moved: dict[Key, Any], context: ExecutionContext
) -> tuple[dict[Key, Any], dict[Key, Any]]:
    """Return the old keys that were deleted, and ``moved`` with those that were changed."""
    deleted: dict[Key, Any] = {}
    for seen, (key, new) in enumerate(settled(gone).items(), 1):
        (deleted if new is None else moved)[key] = new
        if not seen % BATCH_ROWS:
            deleted, moved = counted(deleted, context), counted(moved, context)
            await context.checkpoint()
    return deleted, moved


def needs_parent(key: ForeignKey, value: Key) -> bool:
    """Tell whether a child's key is checked, in spite of its NULLs."""
    return None not in value or (key.match_full and any(v is not None for v in value))


class ForeignKeyWork(PlanPart):
    """The foreign keys of one table: outgoing (it refers) and incoming (others refer to it).

    The source knows it too, so the plan's node keeps the source and here is a weak reference:
    plans come and go by the thousand, and cycles would leave them to the collector.
    """

    __slots__ = ("_source", "incoming", "outgoing")

    def __init__(
        self, outgoing: Sequence[Constraint], incoming: Sequence[Constraint], source: TargetSource
    ) -> None:
        self.outgoing = tuple(outgoing)
        self.incoming = tuple(incoming)
        self._source = weakref.ref(source)

    @property
    def targets(self) -> TargetSource:
        """The code of the tables that its actions write."""
        source = self._source()
        assert source is not None, "the plan that owns the source is gone"
        return source

    @classmethod
    def of(cls, table: Table, catalog: Catalog, source: TargetSource) -> ForeignKeyWork | None:
        """Return a table's work, None when it takes part in no foreign key that is enforced."""
        if catalog.is_replica:
            return None
        outgoing = [
            found
            for key in table.foreign_keys
            if key.enforced and not key.only_acts and key.id not in table.disabled_keys
            if (found := constraint_of(catalog, table, key)) is not None
        ]
        incoming = [
            found
            for child in filter(None, map(catalog.snapshot.table, table.referenced_by))
            for key in child.foreign_keys
            if key.referenced_table_id == table.id and key.acts and key.enforced
            if key.id not in table.disabled_keys and (found := constraint_of(catalog, child, key))
        ]
        if not outgoing and not incoming:
            return None
        return cls(outgoing, incoming, source)

    def begin(self, context: ExecutionContext) -> StatementChanges:
        """Start noting one statement's changes."""
        return StatementChanges(self, context)

    async def finish(self, changes: StatementChanges, context: ExecutionContext) -> None:
        """Run actions, then checks; ForeignKeyViolation (23503)."""
        if changes.old_keys or changes.gathered:
            await self._act(changes, context)
        new_keys: dict[int, Any] = changes.new_keys
        for number, keys in new_keys.items():
            if type(keys) is KeyPile:
                new_keys[number] = await settled_distinct(keys, context)
        await self._check(new_keys, context)
        new_keys.clear()

    async def _act(self, changes: StatementChanges, context: ExecutionContext) -> None:
        for number, gone in changes.old_keys.items():
            constraint = self.incoming[number]
            deleted, moved = await _divided(gone, {}, context)
            if keys := settled(deleted):
                await self._act_on(constraint, constraint.key.on_delete, keys, context)
            if number in changes.moved_keys:
                whole, left = changes.moved_keys[number]
                if keys := settled(left):
                    await self._act_on(whole, whole.key.on_update, keys, context)
            if keys := settled(moved):
                await self._act_on(constraint, constraint.key.on_update, keys, context)
        for whole, gathered in changes.gathered.values():
            if keys := settled(gathered):
                await self._act_on(whole, "cascade", keys, context)

    async def _act_on(
        self, constraint: Constraint, action: str, keys: SettledKeys, context: ExecutionContext
    ) -> None:
        if action in _CHECKS_ONLY:
            queue = context.cache.get(DEFERRED)
            if action == "no action" and queue is not None and queue.defers(constraint.key):
                await _defer(constraint, keys, context, of_children=False)
                return
            await check_children(constraint, keys, context, restrict=action == "restrict")
            return
        columns = constraint.key.columns
        if next(iter(keys.items()))[1] is None:
            columns = () if action == "cascade" else constraint.key.on_delete_columns or columns
        event = "update" if columns else "delete"
        if constraint.child.rules and has_rules(constraint, event, context):
            for some in portions(keys):
                await act_by_statements(constraint, action, some, columns, context)
            await check_children(constraint, keys, context)  # A rule may have kept some.
            return
        check_identity(context.catalog, constraint.child, event)
        find = partial(self._children, constraint, action, keys, columns, context)
        await self.targets.of_table(constraint.child).cascade(find, frozenset(columns), context)
        if action == "set default":
            # A default equal to the vanished key changed nothing above, and is missing its parent.
            await check_children(constraint, keys, context)

    async def _children(
        self,
        constraint: Constraint,
        action: str,
        keys: SettledKeys,
        columns: tuple[int, ...],
        context: ExecutionContext,
    ) -> Iterator[FoundRows] | None:
        """Lock the children of keys; returns them, and what an action makes of ``columns``."""
        if constraint.cast is not None:
            back = constraint.cast.back
            keys = await _cast(
                back, keys, lambda _, new: new and back.assigned(new, context), context
            )
        shares = await shares_by_child(constraint, keys, context)
        found = await lock_children(shares, "updating" if columns else "deleting", context)
        if not found.length:
            return None
        values = columns and await self._values(constraint.child, action, columns, context)
        if columns and not values:
            await put_in_turns(found, keys, context)
        return with_values(constraint.child, shares, found, columns, values)

    async def _values(
        self, child: Table, action: str, columns: tuple[int, ...], context: ExecutionContext
    ) -> Key:
        """Return what an action puts in all rows; nothing if that is each row's new key."""
        if action == "cascade":
            return ()
        values: Key = (None,) * len(columns)
        if action == "set default":
            defaults = self.targets.defaults(child, columns)
            found = defaults.call(context)
            values = await found if defaults.is_async else found
        return values

    async def _check(self, new_keys: dict[int, SettledKeys], context: ExecutionContext) -> None:
        early: EarlyLocks | None = context.store.early_locks
        if early is None:
            await self._check_each(new_keys, context)
            return
        try:
            for number, keys in new_keys.items():
                _want_parents(self.outgoing[number], keys, early, context)
            await early.take()
            await self._check_each(new_keys, context)
        finally:
            early.release()

    def want_parents_of(
        self, rows: Sequence[Row], early: EarlyLocks, context: ExecutionContext
    ) -> None:
        """Announce the locks that the checks of new rows will need."""
        for constraint in self.outgoing:
            keys = dict.fromkeys(pick(row, constraint.key.columns) for row in rows)
            _want_parents(constraint, keys, early, context)

    async def _check_each(
        self, new_keys: dict[int, SettledKeys], context: ExecutionContext
    ) -> None:
        queue: DeferredChecks | None = context.cache.get(DEFERRED)
        for number, keys in new_keys.items():
            if not keys:
                continue
            constraint = self.outgoing[number]
            if queue is not None and queue.defers(constraint.key):
                await _defer(constraint, keys, context, of_children=True)
            else:
                # Triggers, or other parts of the statement, may have changed the rows again.
                await check_parents(constraint, keys, context, only_present=AFTER in context.cache)


def _want_parents(
    constraint: Constraint, keys: Iterable[Key], early: EarlyLocks, context: ExecutionContext
) -> None:
    """Announce the first batch of parents, if their keys tell where they are."""
    queue: DeferredChecks | None = context.cache.get(DEFERRED)
    if constraint.cast is not None or (queue is not None and queue.defers(constraint.key)):
        return
    whole = [key for key in islice(keys, BATCH_ROWS) if None not in key]
    for part, share in constraint.by_parent(context.catalog, whole):
        head = part.before_parent_keys(context.store)
        if head is not None and early.is_remote(part.parent):
            early.want_rows(part.parent, [head + k for k in index_keys(part, share)], "key share")


async def _cast(
    cast: KeyCast, keys: SettledKeys, value_of: Callable[[Key, Any], Any], context: ExecutionContext
) -> SettledKeys:
    """Return what equals the keys at the other end, each with ``value_of(key, its value)``."""
    others: dict[Key, Any] = {}
    for some in portions(keys):
        for other, key in cast.equals(some, context).items():
            others[other] = value_of(key, some[key])
        others = counted(others, context)
        await context.checkpoint()
    return settled(others)


async def check_parents(
    constraint: Constraint,
    keys: Collection[Key] | KeysOnDisk,
    context: ExecutionContext,
    *,
    only_present: bool = False,
) -> None:
    """Find and lock the parents of child keys; ForeignKeyViolation (23503) for a key without one.

    ``only_present``: keys that no child row has any more need no parent (deferred checks).
    """
    mixed = await _with_nulls(keys, context) if constraint.key.match_full else None
    if mixed and (not only_present or await _first_present(constraint, mixed, context)):
        raise _violation(
            constraint,
            constraint.child,
            f'insert or update on table "{constraint.child.name}" violates foreign key '
            f'constraint "{constraint.key.name}"',
            "MATCH FULL does not allow mixing of null and nonnull key values.",
        )
    missing: dict[Key, None] = {}
    first = None
    for batch in in_batches(keys):
        if without := await _without_parent(constraint, batch, context):
            first = without[0]
            if not only_present:
                break
            missing.update(dict.fromkeys(without))
            missing = counted(missing, context)
        await context.checkpoint()
    if first and only_present:
        first = await _first_present(constraint, settled(missing), context)
    if first:
        described = describe_key(constraint.child, constraint.key.columns, first, context)
        raise _violation(
            constraint,
            constraint.child,
            f'insert or update on table "{constraint.child.name}" violates foreign key '
            f'constraint "{constraint.key.name}"',
            f'{described} is not present in table "{constraint.parent.name}".',
        )


async def _with_nulls(keys: Iterable[Key], context: ExecutionContext) -> SettledKeys:
    mixed: dict[Key, None] = {}
    for batch in batches_of(keys):
        mixed.update({key: None for key in batch if None in key})
        mixed = counted(mixed, context)
        await context.checkpoint()
    return settled(mixed)


async def _first_present(
    constraint: Constraint, keys: SettledKeys, context: ExecutionContext
) -> Key | None:
    """Return the first of the keys that a child row still has."""
    await context.store.catch_up(constraint.child)
    columns, compared = constraint.key.columns, constraint.compared or tuple
    with closing(SpilledMap(context)) as present:
        async with aclosing(child_rows(constraint, keys, context)) as batches:
            async for children in batches:
                present.recent.update({compared(pick(each[1], columns)): True for each in children})
                await present.make_room()
        for batch in batches_of(keys):
            if first := next((key for key in batch if present.get(compared(key))), None):
                return first
            await context.checkpoint()
    return None


async def _without_parent(
    constraint: Constraint, keys: list[Key], context: ExecutionContext
) -> list[Key]:
    """As ``_lock_parents``, for keys as the child has them."""
    if constraint.cast is None:
        return await _lock_parents(constraint, keys, context)
    equals = constraint.cast.equals(keys, context)
    for key in await _lock_parents(constraint, list(equals), context):
        del equals[key]
    found = set(equals.values())
    return [key for key in keys if key not in found]


async def _lock_parents(
    constraint: Constraint, keys: list[Key], context: ExecutionContext, *, at_snapshot: bool = True
) -> list[Key]:
    """Lock the parents of keys so that they stay; returns the keys that have none.

    As in PostgreSQL, a parent in a partition counts even if it is newer than the snapshot.
    """
    if constraint.parent.partitioning is not None:
        with_parent: set[Key] = set()
        for part, share in constraint.by_parent(context.catalog, keys):
            without = await _lock_parents(part, list(share), context, at_snapshot=False)
            with_parent |= set(share).difference(without)
        return [key for key in keys if key not in with_parent]
    if constraint.key.has_period:
        return await lock_covering(constraint, keys, context, at_snapshot=at_snapshot)
    missing: list[Key] = []
    early: EarlyLocks | None = context.store.early_locks
    if early is not None:
        keys = keys[await _lock_unread(constraint, keys, early, context, at_snapshot=at_snapshot) :]
    while keys:
        found = await parent_rows(constraint, keys, context, for_child=at_snapshot)
        missing += [key for key in keys if key not in found]
        pairs = list(found.items())
        view = context.store.parents() if at_snapshot else context.store.current()
        locked = await view.lock(constraint.parent, [row for _, row in pairs], "key share", "wait")
        # While we waited a parent may have gone, or got another key, or another row got this one.
        keys = [
            key
            for (key, row), (newest, changed) in zip(pairs, locked, strict=True)
            if newest is None or (changed and _has_other_key(constraint, row, newest))
        ]
    return missing


async def _lock_unread(
    constraint: Constraint,
    keys: list[Key],
    early: EarlyLocks,
    context: ExecutionContext,
    *,
    at_snapshot: bool,
) -> int:
    """Lock the leading parents that are there and free, without a read; return their number.

    The grant of a lock carries the row's newest version, which is all that the check needs.
    """
    parent, is_announced = constraint.parent, early.are_held
    if (head := constraint.before_parent_keys(context.store)) is None:
        return 0
    whole = index_keys(constraint, takewhile(lambda key: None not in key, keys))
    whole = [head + key for key in whole] if head else whole
    locked = 0
    try:
        locked = await early.lock_present(parent, whole, at_snapshot=at_snapshot)
    finally:
        if not is_announced or locked < len(whole):
            early.release()
    if locked:
        context.store.count_scan(
            by_index(parent, constraint.key.referenced_index_id), locked, locked
        )
    return locked


def _has_other_key(constraint: Constraint, row: Row, newest: Row) -> bool:
    columns = constraint.key.referenced_columns
    return pick(row, columns) != pick(newest, columns)


async def check_children(
    constraint: Constraint,
    keys: SettledKeys,
    context: ExecutionContext,
    *,
    restrict: bool = False,
) -> None:
    """Raise ForeignKeyViolation (23503) if a child row still has a key that left the parent.

    Unless ``restrict``, a key that the parent has again is no violation.
    """
    key = await _still_referenced(constraint, keys, context, restrict=restrict)
    if key is not None:
        described = describe_key(constraint.parent, constraint.key.referenced_columns, key, context)
        child = f'table "{constraint.child.name}"'
        change = f'update or delete on table "{constraint.parent.name}" violates'
        what = f'foreign key constraint "{constraint.key.name}" on {child}'
        detail = f"{described} is still referenced from {child}."
        error = _violation(constraint, constraint.child, f"{change} {what}", detail)
        if restrict:
            error.in_18(
                sqlstate=RestrictViolation.sqlstate,
                message=f"{change} RESTRICT setting of {what}",
                detail=f"{described} is referenced from {child}.",
            )
        raise error


async def _still_referenced(
    constraint: Constraint, keys: SettledKeys, context: ExecutionContext, *, restrict: bool
) -> Key | None:
    if constraint.key.has_period:
        for some in portions(keys):
            gaps = await gaps_in_parents(constraint, list(some), context)
            if gaps and (found := await referenced_within(constraint, gaps, context)):
                return found
        return None
    wanted: dict[Key, None] = {}
    for batch in in_batches(keys):
        back = () if restrict else await parents_anywhere(constraint, batch, context)
        wanted.update((key, None) for key in batch if key not in back)
        wanted = counted(wanted, context)
        await context.checkpoint()
    left = settled(wanted)
    return await _first_referenced(constraint, left, context) if left else None


async def parents_anywhere(
    constraint: Constraint, keys: Collection[Key], context: ExecutionContext
) -> Collection[Key]:
    """Return the keys that have their parents, in whichever partition."""
    if constraint.key.has_period:
        whole = {key: None for key in keys if None not in key}
        return whole.keys() - await gaps_in_parents(constraint, whole, context)
    found: dict[Key, Row] = {}
    for part, share in constraint.by_parent(context.catalog, keys):
        found |= await parent_rows(part, share, context)
    return found


async def referenced_key(
    constraint: Constraint, keys: Collection[Key], context: ExecutionContext
) -> Key | None:
    """Return one of a parent's keys that a child row has."""
    if constraint.key.has_period:
        return await referenced_within(constraint, whole_periods(constraint, keys), context)
    return await _first_referenced(constraint, dict.fromkeys(keys), context)


async def _first_referenced(
    constraint: Constraint, keys: SettledKeys, context: ExecutionContext
) -> Key | None:
    """Do as ``referenced_key`` for keys without a period, whose values are None."""
    if constraint.cast is not None:
        keys = await _cast(constraint.cast.back, keys, lambda key, _: key, context)
    for part, share in await shares_by_child(constraint, keys, context):
        async with aclosing(child_rows(part, share, context, is_check=True)) as batches:
            async for children in batches:
                _, row, key, uncast = children[0]
                return uncast or key or pick(row, part.key.columns)
    return None


def _violation(
    constraint: Constraint, table: Table, message: str, detail: str
) -> ForeignKeyViolation:
    return ForeignKeyViolation(
        message,
        detail=detail,
        schema=constraint.child_schema,
        table=table.name,
        constraint=constraint.key.name,
    )
