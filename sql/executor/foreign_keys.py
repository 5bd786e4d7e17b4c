"""Foreign keys: checks and referential actions at the end of each statement.

Or when the session says so.

Each written table has a ``ForeignKeyWork``; a statement notes its new keys (to look up in the
parents) and its vanished keys (to look up in the children) in ``StatementChanges``. Cascades
write through the same verification as statements and do their own foreign keys in turn. Parents
of new keys are locked FOR KEY SHARE.

A deferrable constraint that is deferred just now goes to ``context.cache[DEFERRED]``, a
``DeferredChecks`` that the session keeps for its transaction and runs by ``run_deferred`` at
COMMIT or SET CONSTRAINTS IMMEDIATE.

Source: PostgreSQL docs, "Foreign Keys", "CREATE TABLE" (REFERENCES), "SET CONSTRAINTS".
"""

from __future__ import annotations

import weakref
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import chain, count, groupby, islice, takewhile
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol

from sql.catalog.derived_keys import same_columns
from sql.catalog.descriptor import PRIMARY_INDEX_ID
from sql.catalog.publishing import check_identity
from sql.errors import ForeignKeyViolation, RestrictViolation
from sql.executor.after_queue import AFTER
from sql.executor.key_lookups import (
    Constraint,
    constraint_of,
    in_batches,
    index_keys,
    parent_rows,
    pick,
    referencing_rows,
)
from sql.executor.key_partitions import Key
from sql.executor.node import BATCH_ROWS, chunks, datum_bytes
from sql.executor.period_keys import (
    gaps_in_parents,
    lock_covering,
    referenced_within,
    whole_periods,
)
from sql.executor.ruled_actions import act_by_statements, has_rules
from sql.executor.scan_counts import by_index
from sql.executor.violations import describe_key
from sql.functions.trigger_functions import are_identical

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Sequence

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import ForeignKey, Table
    from sql.executor.join import LoopCode
    from sql.executor.store import EarlyLocks
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

DEFERRED: Final = "deferred"
_CHECKS_ONLY: Final = ("no action", "restrict")


class FoundRows(NamedTuple):
    """Locked rows of a table or of one of its partitions, and what becomes of them."""

    table: Table
    olds: list[Row]
    news: list[Row]


RowFinder = Callable[[], Awaitable[list[FoundRows]]]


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


class Deferrable(Protocol):
    """A constraint, as SET CONSTRAINTS knows it."""

    @property
    def id(self) -> int:
        """Its OID."""

    @property
    def deferrable(self) -> bool:
        """Whether it may wait."""

    @property
    def initially_deferred(self) -> bool:
        """Whether it does unless told otherwise."""


class DeferredEvent(Protocol):
    """Something that a deferred constraint has to do."""

    @property
    def constraint(self) -> Deferrable:
        """Whose it is."""

    @property
    def table_id(self) -> int:
        """The table whose writing has left it."""

    async def run(self, context: ExecutionContext) -> None:
        """Do it."""


class DeferredMark(NamedTuple):
    """What waited at a savepoint: the first ``length`` of a list that is only appended to."""

    events: list[DeferredEvent]
    length: int
    byte_count: int


class DeferredChecks:
    """Checks and triggers that wait for the end of the transaction, in the order they arose.

    ``is_deferred`` tells whether a constraint waits just now.
    """

    def __init__(self, is_deferred: Callable[[Deferrable], bool] | None = None) -> None:
        self._is_deferred = is_deferred or (lambda key: key.initially_deferred)
        self._events: list[DeferredEvent] = []
        self._byte_count = 0

    def defers(self, constraint: Deferrable) -> bool:
        """Tell whether the events of this constraint wait."""
        return constraint.deferrable and self._is_deferred(constraint)

    def add(self, event: DeferredEvent, byte_count: int, context: ExecutionContext) -> None:
        """Queue an event that holds rows; OutOfMemory (53200) beyond what a query may hold."""
        self._events.append(event)
        if byte_count:
            self._byte_count += byte_count
            context.memory.check(self._byte_count)

    def take(self, *, only_immediate: bool) -> list[DeferredEvent]:
        """Remove and return what waits: all, or what is not deferred any more."""
        taken: list[DeferredEvent] = []
        kept: list[DeferredEvent] = []
        for event in self._events:
            (kept if only_immediate and self.defers(event.constraint) else taken).append(event)
        if taken:
            self._byte_count = self._byte_count * len(kept) // len(self._events)
            self._events = kept
        return taken

    def mark(self) -> DeferredMark:
        """Return what waits now, for ``restore``."""
        return DeferredMark(self._events, len(self._events), self._byte_count)

    def has_newer(self, mark: DeferredMark) -> bool:
        """Tell whether an event waits that arose after a mark, even if older ones have run."""
        if self._events is mark.events:
            return len(self._events) > mark.length
        older = islice(mark.events, mark.length)
        return bool(self._events) and all(self._events[-1] is not event for event in older)

    def restore(self, mark: DeferredMark) -> None:
        """Go back to a mark, any number of times; later marks are void."""
        self._events, self._byte_count = mark.events, mark.byte_count
        del self._events[mark.length :]

    def keep_first(self, count: int) -> None:
        """Forget the last events, which hold no rows."""
        del self._events[count:]

    def concern(self, table_id: int) -> bool:
        """Tell whether something waits that writing this table has left."""
        return any(event.table_id == table_id for event in self._events)

    def __len__(self) -> int:
        """Return how many events wait."""
        return len(self._events)


@dataclass(frozen=True, slots=True)
class DeferredKeys:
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
        """Check the keys; a constraint that is gone by now has nothing to check."""
        constraint = _as_of_now(self.noted, context)
        if constraint is None:
            return
        if self.of_children:
            await check_parents(constraint, self.keys, context, only_present=True)
        else:
            await check_children(constraint, self.keys, context)


async def run_deferred(
    queue: DeferredChecks, context: ExecutionContext, *, only_immediate: bool = False
) -> None:
    """Run what waits, and what that leaves in turn; ForeignKeyViolation (23503)."""
    while events := queue.take(only_immediate=only_immediate):
        for event in _merged(events):
            await event.run(context)
            await context.checkpoint()


def _merged(events: list[DeferredEvent]) -> Iterator[DeferredEvent]:
    """Make one check of a constraint's keys where no trigger comes between them."""
    for are_keys, run in groupby(events, lambda event: isinstance(event, DeferredKeys)):
        if not are_keys:
            yield from run
            continue
        alike: dict[tuple[int, bool], list[DeferredKeys]] = {}
        for event in run:
            assert isinstance(event, DeferredKeys)
            alike.setdefault((event.constraint.id, event.of_children), []).append(event)
        for parts in alike.values():
            yield replace(parts[0], keys=tuple(dict.fromkeys(chain(*(p.keys for p in parts)))))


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
    new_keys: dict[int, dict[Key, None]] = field(default_factory=dict)
    old_keys: dict[int, dict[Key, Key | None]] = field(default_factory=dict)
    """By number of the incoming constraint: old key -> new key (None: deleted)."""
    moved_keys: dict[int, tuple[Constraint, set[Key]]] = field(default_factory=dict)
    """Those of them whose rows left for another partition, with the key that answers for that."""
    gathered: dict[int, tuple[Constraint, dict[Key, Key]]] = field(default_factory=dict)
    """What ``take_cascades`` has taken, by the id of the key that was declared."""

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

    def deleted(self, rows: Sequence[Row]) -> None:
        """Note deleted rows."""
        for number, constraint in enumerate(self.work.incoming):
            gone = self.old_keys.setdefault(number, {})
            for row in rows:
                key = pick(row, constraint.key.referenced_columns)
                if None not in key:
                    gone[key] = None

    def moved(self, olds: Sequence[Row], news: Sequence[Row], root: Table) -> None:
        """Note rows that an update of ``root`` takes out of this partition, in its layout.

        To keys that refer to a table that keeps the row it is updated; to the others, deleted.
        """
        for number, constraint in enumerate(self.work.incoming):
            columns = constraint.key.referenced_columns
            gone = self.old_keys.setdefault(number, {})
            if not constraint.above:
                gone.update((key, None) for row in olds if None not in (key := pick(row, columns)))
                continue
            _, left = self.moved_keys.setdefault(number, (constraint.within(root), set()))
            for old, new in zip(olds, news, strict=True):
                before, after = pick(old, columns), pick(new, columns)
                if None not in before and not are_identical(before, after):
                    gone[before] = after
                    left.add(before)

    def take_cascades(self, partitions: Iterable[StatementChanges]) -> None:
        """Act for all partitions that a statement has written, where new keys cascade.

        One's new key may be another's old one, whose children would get both in turn.
        """
        for other in partitions:
            for number, gone in other.old_keys.items():
                constraint = other.work.incoming[number]
                if not constraint.above or constraint.key.on_update != "cascade":
                    continue
                moved = {key: new for key, new in gone.items() if new is not None}
                whole = constraint.above[-1]
                self.gathered.setdefault(whole.key.id, (whole, {}))[1].update(moved)
                for key in moved:
                    del gone[key]

    async def end(self, context: ExecutionContext) -> None:
        """Run actions and checks, in their turn if the statement has a queue."""
        if AFTER in context.cache:
            context.cache[AFTER].entries.append(partial(self.work.finish, self))
        else:
            await self.work.finish(self, context)

    def _note_new(self, number: int, key: ForeignKey, rows: Sequence[Row]) -> None:
        wanted = self.new_keys.setdefault(number, {})
        columns = key.columns
        for row in rows:
            value = pick(row, columns)
            if None not in value or needs_parent(key, value):
                wanted[value] = None


def needs_parent(key: ForeignKey, value: Key) -> bool:
    """Tell whether a child's key is checked, in spite of its NULLs."""
    return None not in value or (key.match_full and any(v is not None for v in value))


class ForeignKeyWork:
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

    def begin(self) -> StatementChanges:
        """Start noting one statement's changes."""
        return StatementChanges(self)

    async def finish(self, changes: StatementChanges, context: ExecutionContext) -> None:
        """Run actions, then checks; ForeignKeyViolation (23503)."""
        held = sum(datum_bytes(k) for keys in changes.new_keys.values() for k in islice(keys, 4))
        context.memory.charge(held)
        try:
            await self._act(changes, context)
            await self._check(changes, context)
        finally:
            context.memory.release(held)

    async def _act(self, changes: StatementChanges, context: ExecutionContext) -> None:
        for number, gone in changes.old_keys.items():
            constraint = self.incoming[number]
            deleted: dict[Key, Key | None] = {}
            moved: dict[Key, Key | None] = {}
            for seen, (key, new) in enumerate(gone.items(), 1):
                (deleted if new is None else moved)[key] = new
                if not seen % BATCH_ROWS:
                    await context.checkpoint()
            if deleted:
                await self._act_on(constraint, constraint.key.on_delete, deleted, context)
            if number in changes.moved_keys and constraint.key.on_update in _CHECKS_ONLY:
                whole, left = changes.moved_keys[number]
                if far := {key: moved.pop(key) for key in left if key in moved}:
                    await self._act_on(whole, whole.key.on_update, far, context)
            if moved:
                await self._act_on(constraint, constraint.key.on_update, moved, context)
        for whole, gathered in changes.gathered.values():
            if gathered:
                await self._act_on(whole, "cascade", gathered, context)

    async def _act_on(
        self, constraint: Constraint, action: str, keys: dict[Key, Any], context: ExecutionContext
    ) -> None:
        if action in _CHECKS_ONLY:
            queue = context.cache.get(DEFERRED)
            if action == "no action" and queue is not None and queue.defers(constraint.key):
                queue.add(DeferredKeys(constraint, of_children=False, keys=(*keys,)), 0, context)
                return
            await check_children(constraint, keys, context, restrict=action == "restrict")
            return
        columns = constraint.key.columns
        if next(iter(keys.values())) is None:
            columns = () if action == "cascade" else constraint.key.on_delete_columns or columns
        event = "update" if columns else "delete"
        if constraint.child.rules and has_rules(constraint, event, context):
            await act_by_statements(constraint, action, keys, columns, context)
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
        keys: dict[Key, Any],
        columns: tuple[int, ...],
        context: ExecutionContext,
    ) -> list[FoundRows]:
        """Lock the children of keys; returns them, and what an action makes of ``columns``.

        All are found before any is changed: one that has a new key must not be met again.
        """
        if constraint.cast is not None:
            back = constraint.cast.back
            keys = {
                own: keys[key] and back.assigned(keys[key], context)
                for own, key in back.equals(keys, context).items()
            }
        parts = constraint.by_child(context.catalog, keys)
        await context.store.catch_up(*[part.child for part, _ in parts])
        purpose = "updating" if columns else "deleting"
        found = [
            (part, rows)
            for part, share in parts
            if (rows := await _lock_children(part, share, purpose, context))
        ]
        if not found or not columns:
            return [FoundRows(part.child, rows, []) for part, rows in found]
        values = await self._values(constraint.child, action, columns, context)
        result = []
        for part, rows in found if values else _in_turns(found, keys):
            own = same_columns(constraint.child, columns, part.child)
            news = await _with_values(part, rows, own, values or keys, context)
            result.append(FoundRows(part.child, rows, news))
        return result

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

    async def _check(self, changes: StatementChanges, context: ExecutionContext) -> None:
        early: EarlyLocks | None = context.store.early_locks
        if early is None:
            await self._check_each(changes, context)
            return
        try:
            for number, keys in changes.new_keys.items():
                _want_parents(self.outgoing[number], keys, early, context)
            await early.take()
            await self._check_each(changes, context)
        finally:
            early.release()

    def want_parents_of(
        self, rows: Sequence[Row], early: EarlyLocks, context: ExecutionContext
    ) -> None:
        """Announce the locks that the checks of new rows will need."""
        for constraint in self.outgoing:
            keys = dict.fromkeys(pick(row, constraint.key.columns) for row in rows)
            _want_parents(constraint, keys, early, context)

    async def _check_each(self, changes: StatementChanges, context: ExecutionContext) -> None:
        queue: DeferredChecks | None = context.cache.get(DEFERRED)
        for number, keys in changes.new_keys.items():
            if not keys:
                continue
            constraint = self.outgoing[number]
            if queue is not None and queue.defers(constraint.key):
                queue.add(DeferredKeys(constraint, of_children=True, keys=(*keys,)), 0, context)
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
        if part.key.referenced_index_id == PRIMARY_INDEX_ID and early.is_remote(part.parent):
            early.want_rows(part.parent, index_keys(part, share), "key share")


async def _lock_children(
    constraint: Constraint, keys: Collection[Key], purpose: str, context: ExecutionContext
) -> list[Row]:
    """Lock the newest children; 40001 for one that the transaction's snapshot does not show."""
    rows: list[Row] = []
    key_of = constraint.finder(keys)
    for batch in chunks(await referencing_rows(constraint, keys, context)):
        locked = await context.store.parents().lock(
            constraint.child, batch, "update", "wait", purpose
        )
        rows += [row for row, _ in locked if row is not None and key_of(row)]
        await context.checkpoint()
    return rows


async def _with_values(
    constraint: Constraint,
    rows: list[Row],
    columns: tuple[int, ...],
    values: Key | dict[Key, Any],
    context: ExecutionContext,
) -> list[Row]:
    """Return child rows with other values in ``columns``: the same for all, or by their keys."""
    news: list[Row] = []
    key_of = constraint.finder(values if isinstance(values, dict) else ())
    for batch in chunks(rows):
        if isinstance(values, dict):
            news += [_replaced(row, columns, values[key_of(row) or ()]) for row in batch]
        else:
            news += [_replaced(row, columns, values) for row in batch]
        await context.checkpoint()
    return news


def _in_turns(
    found: list[tuple[Constraint, list[Row]]], keys: dict[Key, Any]
) -> list[tuple[Constraint, list[Row]]]:
    """Put rows behind those that have their new key still, which may be unique among them too."""
    if keys.keys().isdisjoint(keys.values()):
        return found
    turns: dict[Key, int] = {}
    for first in keys:
        key, chain_of_keys = first, []
        while key in keys and key not in turns:
            turns[key] = 0
            chain_of_keys.append(key)
            key = keys[key]
        turns.update(zip(reversed(chain_of_keys), count(turns.get(key, -1) + 1)))
    placed = []
    for number, (part, rows) in enumerate(found):
        key_of = part.finder(keys)
        placed += [(turns[key_of(row) or ()], number, row) for row in rows]
    placed.sort(key=itemgetter(0, 1))
    runs = groupby(placed, itemgetter(1))
    return [(found[number][0], [each[2] for each in run]) for number, run in runs]


def _replaced(row: Row, columns: tuple[int, ...], values: Key) -> Row:
    fresh = list(row)
    for column, value in zip(columns, values, strict=True):
        fresh[column] = value
    return tuple(fresh)


async def check_parents(
    constraint: Constraint,
    keys: Collection[Key],
    context: ExecutionContext,
    *,
    only_present: bool = False,
) -> None:
    """Find and lock the parents of child keys; ForeignKeyViolation (23503) for a key without one.

    ``only_present``: keys that no child row has any more need no parent (deferred checks).
    """
    mixed = [key for key in keys if None in key] if constraint.key.match_full else []
    if mixed and (not only_present or await _present(constraint, mixed, context)):
        raise _violation(
            constraint,
            constraint.child,
            f'insert or update on table "{constraint.child.name}" violates foreign key '
            f'constraint "{constraint.key.name}"',
            "MATCH FULL does not allow mixing of null and nonnull key values.",
        )
    missing: list[Key] = []
    for batch in in_batches(keys):
        missing += await _without_parent(constraint, batch, context)
        if missing and not only_present:
            break
        await context.checkpoint()
    if missing and only_present:
        missing = await _present(constraint, missing, context)
    if missing:
        described = describe_key(constraint.child, constraint.key.columns, missing[0], context)
        raise _violation(
            constraint,
            constraint.child,
            f'insert or update on table "{constraint.child.name}" violates foreign key '
            f'constraint "{constraint.key.name}"',
            f'{described} is not present in table "{constraint.parent.name}".',
        )


async def _present(constraint: Constraint, keys: list[Key], context: ExecutionContext) -> list[Key]:
    """Return the keys that a child row still has."""
    await context.store.catch_up(constraint.child)
    rows = await referencing_rows(constraint, keys, context)
    present = {pick(row, constraint.key.columns) for row in rows}
    return [key for key in keys if key in present]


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
    if early is not None and constraint.key.referenced_index_id == PRIMARY_INDEX_ID:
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
    whole = index_keys(constraint, takewhile(lambda key: None not in key, keys))
    locked = 0
    try:
        locked = await early.lock_present(parent, whole, at_snapshot=at_snapshot)
    finally:
        if not is_announced or locked < len(whole):
            early.release()
    if locked:
        context.store.count_scan(by_index(parent, PRIMARY_INDEX_ID), locked, locked)
    return locked


def _has_other_key(constraint: Constraint, row: Row, newest: Row) -> bool:
    columns = constraint.key.referenced_columns
    return pick(row, columns) != pick(newest, columns)


async def check_children(
    constraint: Constraint,
    keys: Iterable[Key],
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
    constraint: Constraint, keys: Iterable[Key], context: ExecutionContext, *, restrict: bool
) -> Key | None:
    if constraint.key.has_period:
        gaps = await gaps_in_parents(constraint, list(keys), context)
        return await referenced_within(constraint, gaps, context) if gaps else None
    wanted: dict[Key, None] = {}
    for batch in in_batches(keys):
        back = () if restrict else await parents_anywhere(constraint, batch, context)
        wanted.update((key, None) for key in batch if key not in back)
        await context.checkpoint()
    return await referenced_key(constraint, wanted, context) if wanted else None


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
    equals = None if constraint.cast is None else constraint.cast.back.equals(keys, context)
    parts = constraint.by_child(context.catalog, keys if equals is None else equals)
    await context.store.catch_up(*[part.child for part, _ in parts])
    for part, share in parts:
        if rows := await referencing_rows(part, share, context):
            key = part.finder(share)(rows[0]) or pick(rows[0], part.key.columns)
            return key if equals is None else equals.get(key, key)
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
