"""A table that a statement writes: its compiled checks, foreign keys and triggers.

Statements, COPY and referential actions all write through this, so that the same holds for a row
however it is changed.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from itertools import compress
from operator import itemgetter
from typing import TYPE_CHECKING, Protocol, cast

from sql.catalog.keys import key_positions
from sql.errors import SqlError
from sql.executor.after_queue import after_queue
from sql.executor.constraints.exclusion import Exclusion, first_violation
from sql.executor.constraints.foreign_keys import ForeignKeyWork
from sql.executor.joins.join import LoopCode
from sql.executor.store import TableAccess
from sql.executor.wrappers import ForeignWriter
from sql.executor.writes.table_events import TableEvents
from sql.executor.writes.triggers import TableTriggers, decide, decide_ahead, refuse_changed
from sql.functions.containers.domains import check_value
from sql.functions.context import ExecutionContext
from sql.functions.services.trigger_functions import are_identical
from sql.types.base import Row

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from sql.catalog.descriptor import Table
    from sql.executor.constraints.foreign_keys import RowFinder
    from sql.executor.writes.triggers import TriggerCode


class ChangeNotes(Protocol):
    """Takes note of what a statement writes, for foreign keys and AFTER triggers."""

    def inserted(self, rows: Sequence[Row]) -> None:
        """Note inserted rows."""

    def updated(self, olds: Sequence[Row], news: Sequence[Row], changed: frozenset[int], /) -> None:
        """Note updated rows, and the columns that the statement has changed."""

    def deleted(self, rows: Sequence[Row]) -> None:
        """Note deleted rows."""

    def moved(self, olds: Sequence[Row], news: Sequence[Row], root: Table, /) -> None:
        """Note rows that an UPDATE of ``root`` has taken to another partition."""

    async def end(self, context: ExecutionContext) -> None:
        """Do what follows the last row, or leave it to the statement's queue."""


@dataclass(frozen=True, slots=True)
class Exemption:
    """The updates that need no EXECUTE on the functions of indexes and generated columns."""

    inputs: tuple[int, ...]
    """The columns whose values must stay."""
    kept: frozenset[int]
    """The generated columns that the writer may not compute."""

    def exempt_row(self, old: Row, new: Row, changed: frozenset[int]) -> Row | None:
        """Return the new row with the ``kept`` values of the old one, or None if it is refused."""
        before, after = (tuple([row[at] for at in self.inputs]) for row in (old, new))
        if changed & self.kept or not are_identical(before, after):
            return None
        return tuple([old[at] if at in self.kept else value for at, value in enumerate(new)])


@dataclass(frozen=True, slots=True)
class TargetCode:
    """A written table: how storage is reached, and ``verify(row, context) -> row``.

    ``verify`` fills generated columns and raises for NOT NULL (23502) and CHECK (23514).
    """

    access: TableAccess
    verify: LoopCode
    foreign_keys: ForeignKeyWork | None
    triggers: TableTriggers | None
    has_routines: bool = False
    """Whether writing a row may call any. A referential action does so as the table's owner."""
    with_generated: Callable[[frozenset[int]], frozenset[int]] = frozenset
    """Adds to the columns that a referential action sets those that are generated from them."""
    participle: str = ""
    """What errors say is to be done to a row, where the operation does not tell."""
    exclusions: tuple[Exclusion, ...] = ()
    fits: Callable[[Row], bool] | None = None
    """Of a partition: whether a row is within its bounds."""
    move: Callable[[list[Row], list[Row], ExecutionContext], Awaitable[None]] | None = None
    """Takes rows to other partitions for a referential action, where that may do so."""
    complete: Callable[[], LoopCode] | None = None
    """Returns what only fills a row's generated columns, if it has any."""
    foreign: ForeignWriter | None = None
    """Of a foreign table: what writes its rows in place of the store."""
    exempt: tuple[Exemption, TargetCode] | None = None
    """Where ``verify`` refuses all rows (42501): the updates that other code verifies instead."""

    @property
    def table(self) -> Table:
        """The table."""
        return self.access.table

    def for_update(
        self, olds: Sequence[Row], news: list[Row], changed: frozenset[int]
    ) -> tuple[TargetCode, list[Row]]:
        """Return the code that verifies updated rows, and the rows to give it."""
        if self.exempt is None:
            return self, news
        exemption, target = self.exempt
        rows = [exemption.exempt_row(*pair, changed) for pair in zip(olds, news, strict=True)]
        return (self, news) if None in rows else (target, cast("list[Row]", rows))

    async def verified(
        self, rows: Sequence[Row], context: ExecutionContext
    ) -> tuple[list[Row], SqlError | None]:
        """Verify rows up to the first refused one; returns them and why that one was refused.

        The caller writes them before it raises: rows are checked one after the other, so that
        a duplicate key of an earlier row is reported rather than a NULL of a later one.
        """
        return await until_fault(self.verify, rows, context)

    async def permitted(
        self, policy: LoopCode | None, rows: Sequence[Row], context: ExecutionContext
    ) -> tuple[list[Row], SqlError | None]:
        """Verify rows likewise, each after row security has passed it."""
        if policy is None:
            return await self.verified(rows, context)
        fault = None
        if self.complete is not None:
            rows, fault = await until_fault(self.complete(), rows, context)
        passed, refusal = await until_fault(policy, rows, context)
        done, violation = await self.verified(rows[: len(passed)], context)
        return done, violation or refusal or fault

    async def insert(self, rows: Sequence[Row], context: ExecutionContext) -> None:
        """Store verified rows; 23505, 23P01."""
        if not self.exclusions:
            await context.store.insert(self.access, rows)
            return
        for row in rows:
            violation = await first_violation(self.exclusions, None, row, context)
            await context.store.insert(self.access, (row,))
            if violation is not None:
                raise violation
            await context.checkpoint()

    async def update(
        self,
        olds: Sequence[Row],
        news: Sequence[Row],
        context: ExecutionContext,
        *,
        has_run_programs: bool = False,
    ) -> None:
        """Store verified rows in place of locked ones; 23505, 23P01.

        27000 if a program, such as a function in a check, has changed one since it was locked.
        """
        for old in olds if has_run_programs or self.has_routines else ():
            refuse_changed(self.table, old, context, self.participle or "updated")
        if not self.exclusions:
            await context.store.update(self.access, olds, news)
            return
        for old, new in zip(olds, news, strict=True):
            violation = await first_violation(self.exclusions, old, new, context)
            await context.store.update(self.access, (old,), (new,))
            if violation is not None:
                raise violation
            await context.checkpoint()

    def begin(
        self, operations: Mapping[str, frozenset[int]], context: ExecutionContext
    ) -> ChangeNotes | None:
        """Begin a statement, with its BEFORE triggers; None if nobody cares what it writes."""
        if self.triggers is None:
            return None if self.foreign_keys is None else self.foreign_keys.begin(context)
        events = TableEvents(self.table, self.triggers, self.foreign_keys, operations, context)
        events.begin()
        return events

    def before(self, operation: str, assigned: frozenset[int]) -> Sequence[TriggerCode]:
        """Return the BEFORE ROW triggers of an operation."""
        if self.triggers is None:
            return ()
        return self.triggers.of("BEFORE", "ROW", operation, assigned)

    def decided(
        self,
        codes: Sequence[TriggerCode],
        olds: Sequence[Row] | None,
        news: Sequence[Row],
        context: ExecutionContext,
    ) -> Iterator[tuple[Sequence[int], list[Row]]]:
        """Fire the BEFORE triggers of rows to insert, or to put in place of the locked ``olds``.

        Yields rows to write, with their places in ``news``. The caller writes them before it asks
        for more, since a trigger sees the rows before its own.
        """
        ahead = decide_ahead(codes, olds, news, context) if len(news) > 1 else ()
        for old in (olds or ())[: len(ahead)]:
            refuse_changed(self.table, old, context, "updated")
        if ahead and all(ahead):
            yield range(len(ahead)), cast("list[Row]", ahead)
        elif any(ahead):
            yield [at for at, row in enumerate(ahead) if row], list(filter(None, ahead))
        for at in range(len(ahead), len(news)):
            if olds is None:
                row = decide(codes, None, news[at], context)
            else:
                row = self.decide_upon(codes, olds[at], news[at], context)
            if row is not None:
                yield (at,), [row]

    def decide_upon(
        self, codes: Sequence[TriggerCode], old: Row, new: Row | None, context: ExecutionContext
    ) -> Row | None:
        """Fire BEFORE triggers for a stored row, which neither they nor earlier ones may change."""
        refuse_changed(self.table, old, context, "updated")
        row = decide(codes, old, new, context)
        if row is not None:
            participle = self.participle or ("deleted" if new is None else "updated")
            refuse_changed(self.table, old, context, participle)
        return row

    async def lock_moved(
        self, olds: Sequence[Row], news: Sequence[Row], context: ExecutionContext
    ) -> None:
        """Take the strong lock on rows whose keys change: triggers may have decided so."""
        if self.foreign is not None:
            return
        keys = itemgetter(*key_positions(self.table), *self.table.clustering_key)
        moved = [old for old, new in zip(olds, news, strict=True) if keys(old) != keys(new)]
        if moved:
            await context.store.lock(self.table, moved, "update", "wait", "updating")

    async def delete_each(
        self,
        codes: Sequence[TriggerCode],
        rows: Sequence[Row],
        context: ExecutionContext,
        changes: ChangeNotes | None,
    ) -> list[int]:
        """Delete the locked rows that BEFORE triggers agree to; returns their places."""
        places = []
        for at, row in enumerate(rows):
            if self.decide_upon(codes, row, None, context) is not None:
                await context.store.delete(self.access, (row,))
                places.append(at)
            await context.checkpoint()
        if changes is not None:
            changes.deleted([rows[at] for at in places])
        return places

    async def cascade(
        self,
        find: RowFinder,
        assigned: frozenset[int],
        context: ExecutionContext,
    ) -> None:
        """Carry out a referential action, as a foreign key's ``CascadeTarget``."""
        if self.triggers is None and not self.has_routines:
            await self._cascade(find, assigned, context)
            return
        # A command of its own: what triggers have done to the rows so far is in its past.
        await context.store.catch_up()
        context.store = context.store.following()
        with context.session.programs.referential_action(self.table.owner):
            await self._cascade(find, assigned, context)

    async def _cascade(
        self,
        find: RowFinder,
        assigned: frozenset[int],
        context: ExecutionContext,
    ) -> None:
        operation = "UPDATE" if assigned else "DELETE"
        changed = self.with_generated(assigned)
        changes = self.begin({operation: changed}, context)
        found = await find()
        for _, olds, news in found or ():
            await self.act(olds, news, changed, context, changes)
        if changes is not None and (found or self.triggers is not None):
            after_queue(context)  # Level by level, as in PostgreSQL, and so to any depth.
            await changes.end(context)

    async def act(
        self,
        olds: list[Row],
        news: list[Row],
        changed: frozenset[int],
        context: ExecutionContext,
        changes: ChangeNotes | None,
    ) -> None:
        """Replace a batch of locked rows for a referential action; without ``news`` delete them."""
        codes = self.before("UPDATE" if news else "DELETE", changed)
        for column in self.table.columns if news else ():
            if column.position in changed and column.generated is None and column.type.kind == "d":
                for row in news:
                    check_value(context, column.type, row[column.position])
        if news and codes:
            for places, rows in self.decided(codes, olds, news, context):
                await self._update([olds[at] for at in places], rows, changed, context, changes)
        elif codes:
            await self.delete_each(codes, olds, context, changes)
        elif news:
            await self._update(olds, news, changed, context, changes)
        else:
            await context.store.delete(self.access, olds)
            if changes is not None:
                changes.deleted(olds)
        await context.checkpoint()

    async def _update(
        self,
        olds: list[Row],
        news: list[Row],
        assigned: frozenset[int],
        context: ExecutionContext,
        changes: ChangeNotes | None,
    ) -> None:
        if self.move is not None and self.fits is not None:
            stays = list(map(self.fits, news))
            leaves = [not each for each in stays]
            if any(leaves):
                await self.move([*compress(olds, leaves)], [*compress(news, leaves)], context)
                olds, news = [*compress(olds, stays)], [*compress(news, stays)]
        verifier, news = self.for_update(olds, news, assigned)
        news, fault = await verifier.verified(news, context)
        if fault is not None:
            raise fault
        await self.update(olds, news, context)
        if changes is not None:
            changes.updated(olds, news, assigned)


async def until_fault(
    code: LoopCode, rows: Sequence[Row], context: ExecutionContext
) -> tuple[list[Row], SqlError | None]:
    """Apply ``code(row, context)`` to rows up to the first error."""
    call = code.call
    if code.ahead is not None:
        work = partial(until_fault, LoopCode(call, is_async=True), rows, context)
        return await code.ahead.around(work, rows, context)
    done: list[Row] = []
    append = done.append
    try:
        if code.is_async:
            for row in rows:
                append(await call(row, context))
        else:
            for row in rows:
                append(call(row, context))
    except SqlError as fault:
        return done, fault
    return done, None
