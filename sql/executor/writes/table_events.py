"""What one statement does to a table with triggers: noted as it writes, fired when it has.

Events fire row by row, and for each row by the triggers' names. Foreign keys take the place that
PostgreSQL's internal triggers have among these.

Source: PostgreSQL docs, "Overview of Trigger Behavior", "CREATE TRIGGER".
"""

from __future__ import annotations

from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace
from itertools import zip_longest
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.executor.after_queue import after_queue
from sql.executor.constraints.foreign_keys import DEFERRED
from sql.executor.writes.triggers import NO_COLUMNS

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from sql.catalog.descriptor import Table
    from sql.catalog.descriptors.triggers import Trigger
    from sql.executor.after_queue import Transition
    from sql.executor.constraints.deferred_checks import DeferredChecks
    from sql.executor.constraints.foreign_keys import ForeignKeyWork, StatementChanges
    from sql.executor.writes.triggers import TableTriggers, TriggerCode
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

    _RowEvent = tuple[Row | None, Row | None, Sequence[TriggerCode]]
    """OLD, NEW, and the triggers whose WHEN held."""

FOREIGN_KEYS_NAME: Final = "RI_ConstraintTrigger"


class TableEvents:
    """Implements ``sql.executor.writes.modify.ChangeNotes``.

    ``operations`` are what the statement may do, each with the columns that it assigns. Without
    ``captures`` the caller fills the transition tables.
    """

    __slots__ = (
        "_context",
        "_operations",
        "_queue",
        "_role_id",
        "_table",
        "_triggers",
        "_work",
        "captures",
        "keys",
    )

    def __init__(
        self,
        table: Table,
        triggers: TableTriggers,
        work: ForeignKeyWork | None,
        operations: Mapping[str, frozenset[int]],
        context: ExecutionContext,
    ) -> None:
        self.captures = True
        self._table = table
        self._triggers = triggers
        self._work = work
        self._operations = operations
        self._context = context
        self._queue = after_queue(context)
        self._role_id = context.session.programs.event_role()
        self.keys = None if work is None else work.begin(context)
        """Of rows that fire no trigger: their foreign keys are seen to all at once."""

    def begin(self) -> None:
        """Fire the BEFORE STATEMENT triggers."""
        for operation, assigned in self._operations.items():
            transition = self._queue.transition(self._table.id, operation)
            if not transition.has_begun:
                transition.has_begun = True
                for code in self._triggers.of("BEFORE", "STATEMENT", operation, assigned):
                    if code.holds(None, None, self._context):
                        code.fire(None, None, self._context)

    def inserted(self, rows: Sequence[Row]) -> None:
        """Note inserted rows."""
        self._note("INSERT", (), rows)

    def updated(self, olds: Sequence[Row], news: Sequence[Row], _changed: frozenset[int]) -> None:
        """Note updated rows; triggers may have changed any column."""
        self._note("UPDATE", olds, news)

    def deleted(self, rows: Sequence[Row]) -> None:
        """Note deleted rows."""
        self._note("DELETE", rows, ())

    def moved(self, olds: Sequence[Row], news: Sequence[Row], root: Table) -> None:
        """Note rows that have left for another partition: to triggers they are deleted."""
        if self.keys is not None:
            self.keys.moved(olds, news, root)
        self._note("DELETE", olds, (), has_keys=False)

    async def end(self, context: ExecutionContext) -> None:
        """Queue what follows the last row."""
        if self.keys is not None:
            await self.keys.end(context)
        for operation, assigned in reversed(list(self._operations.items())):
            codes = self._triggers.of("AFTER", "STATEMENT", operation, assigned)
            if codes:
                transition = self._queue.transition(self._table.id, operation)
                transition.end_count += 1
                codes = [code for code in codes if code.holds(None, None, context)]
                self._enqueue((_fire_statement, codes, transition, transition.end_count), 1)

    def capture(self, operation: str, olds: Sequence[Row], news: Sequence[Row]) -> None:
        """Add rows to the transition tables that some trigger reads."""
        # MERGE deletes and inserts the rows that it moves, even if it has no such actions.
        queue, assigned = self._queue, self._operations.get(operation, NO_COLUMNS)
        transition = queue.transition(self._table.id, operation)
        codes = self._triggers.of("AFTER", "ROW", operation, assigned)
        readers = (*codes, *self._triggers.of("AFTER", "STATEMENT", operation, assigned))
        if any(code.call.old_table for code in readers):
            transition.old_rows.extend(self._triggers.shape.narrow_all(olds), self._context)
        if any(code.call.new_table for code in readers):
            transition.new_rows.extend(self._triggers.shape.narrow_all(news), self._context)

    def _note(
        self, operation: str, olds: Sequence[Row], news: Sequence[Row], *, has_keys: bool = True
    ) -> None:
        if self.captures:
            self.capture(operation, olds, news)
        queue = self._queue
        codes = self._triggers.of("AFTER", "ROW", operation, self._operations[operation])
        if codes:
            transition = queue.transition(self._table.id, operation)
            events = self._row_events(codes, olds, news)
            work = self._work if has_keys else None
            if events:
                self._enqueue((_fire_rows, events, transition, self._role_id, work), len(events))
        elif self.keys is not None and has_keys:
            _note_keys(self.keys, olds, news)

    def _enqueue(self, entry: tuple[Any, ...], row_count: int) -> None:
        if self._role_id:
            entry = _fire_as_role, self._role_id, entry
        self._queue.entries.add(entry, row_count, self._context)

    def _row_events(
        self, codes: Sequence[TriggerCode], olds: Sequence[Row], news: Sequence[Row]
    ) -> list[_RowEvent]:
        """Evaluate WHEN as the rows are written: what it does not hold for need not wait."""
        if all(code.condition is None for code in codes):
            return [(old, new, codes) for old, new in zip_longest(olds, news)]
        events: list[_RowEvent] = []
        for old, new in zip_longest(olds, news):
            held = tuple(code for code in codes if code.holds(old, new, self._context))
            if held or self._work is not None:
                events.append((old, new, held))
        return events


async def _fire_rows(
    events: list[_RowEvent],
    transition: Transition,
    role_id: int,
    keys: ForeignKeyWork | None,
    context: ExecutionContext,
) -> None:
    deferred: DeferredChecks = context.cache[DEFERRED]
    for old, new, codes in events:
        work = keys
        for code in codes:
            if work is not None and code.trigger.name > FOREIGN_KEYS_NAME:
                await _finish_keys(work, old, new, context)
                work = None
            if deferred.defers(code.trigger):
                event = DeferredTrigger(code, old, new, role_id)
                deferred.add(event, 1, context)
            else:
                _fire(code, old, new, transition, context)
        if work is not None:
            await _finish_keys(work, old, new, context)
        await context.checkpoint()


async def _fire_as_role(role_id: int, entry: tuple[Any, ...], context: ExecutionContext) -> None:
    with _acting(role_id, context):
        await entry[0](*entry[1:], context)


def _acting(role_id: int, context: ExecutionContext) -> AbstractContextManager[None]:
    return context.session.programs.as_event_role(role_id) if role_id else nullcontext()


def _note_keys(keys: StatementChanges, olds: Sequence[Row], news: Sequence[Row]) -> None:
    if not olds:
        keys.inserted(news)
    elif not news:
        keys.deleted(olds)
    else:
        keys.updated(olds, news, frozenset(range(len(news[0]))))


async def _finish_keys(
    work: ForeignKeyWork, old: Row | None, new: Row | None, context: ExecutionContext
) -> None:
    keys = work.begin(context)
    _note_keys(keys, () if old is None else (old,), () if new is None else (new,))
    await work.finish(keys, context)


async def _fire_statement(
    codes: Sequence[TriggerCode], transition: Transition, end_count: int, context: ExecutionContext
) -> None:
    """Fire AFTER STATEMENT triggers, unless they are queued again behind more rows."""
    if transition.end_count == end_count:
        for code in codes:
            _fire(code, None, None, transition, context)


def _fire(
    code: TriggerCode,
    old: Row | None,
    new: Row | None,
    transition: Transition,
    context: ExecutionContext,
) -> None:
    if code.call.old_table or code.call.new_table:
        transition.is_closed = True
    code.fire(old, new, context, transition.old_rows, transition.new_rows)


class DeferredTrigger(NamedTuple):
    """A constraint trigger's event, which may wait for the commit as a ``DeferredEvent``."""

    code: TriggerCode
    old: Row | None
    new: Row | None
    role_id: int

    @property
    def constraint(self) -> Trigger:
        """The trigger."""
        return self.code.trigger

    @property
    def table_id(self) -> int:
        """The table that was written."""
        return self.code.call.relation.id

    async def run(self, context: ExecutionContext) -> None:
        """Fire the trigger under the names of now, unless it has been dropped."""
        code, table = self.code, context.catalog.snapshot.table(self.table_id)
        if table is None:
            return
        for trigger in table.triggers:
            if trigger.id == code.trigger.id:
                if (trigger.name, table.name) != (code.call.name, code.call.relation.name):
                    code = replace(code, call=replace(code.call, name=trigger.name, relation=table))
                with _acting(self.role_id, context):
                    code.fire(self.old, self.new, context)
