"""A relation's triggers as a plan has them, and the firing of those that decide upon a row.

Rows here are the table's own, with hidden and dropped columns; a trigger's function sees the
visible ones only (``RowShape``). What fires after the rows are written is in
``sql.executor.writes.table_events``.

Source: PostgreSQL docs, "Overview of Trigger Behavior".
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from operator import add, itemgetter
from typing import TYPE_CHECKING, Any, Final

from sql.catalog.descriptors.triggers import Trigger
from sql.errors import FeatureNotSupported, SqlError, TriggeredDataChangeViolation
from sql.executor.joins.join import LoopCode
from sql.executor.spilling.backlog import PlanPart
from sql.functions.programs import TriggerCall
from sql.functions.services.trigger_functions import BUILT_IN_TRIGGERS
from sql.types.base import Row

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterable, Sequence

    from sql.catalog.descriptor import Table
    from sql.functions.context import ExecutionContext

NO_COLUMNS: Final[frozenset[int]] = frozenset()
TRIGGER_TIMES: Final = "executor.trigger_times"
"""Under EXPLAIN ANALYZE: a ``Measure`` for each (relation's name, trigger's name)."""
_DATA_EXCEPTIONS: Final = "22"


class RowShape:
    """Converts between a table's rows and rows of its visible columns."""

    __slots__ = ("_merge", "is_whole", "narrow")

    def __init__(self, table: Table) -> None:
        visible = [column.position for column in table.visible_columns]
        width = len(table.columns)
        # What a trigger puts into a generated column is lost, even to the next trigger.
        places = {p: n for n, p in enumerate(visible) if table.columns[p].generated is None}
        self.is_whole = len(places) == width
        self.narrow = picker(visible)
        self._merge = picker([places.get(p, len(visible) + p) for p in range(width)])

    def widen(self, visible: Row, row: Row) -> Row:
        """Return a table's row with other values in its visible columns."""
        return visible if self.is_whole else self._merge(visible + row)

    def narrow_all(self, rows: Sequence[Row]) -> Sequence[Row]:
        """Do ``narrow`` for many."""
        return rows if self.is_whole else list(map(self.narrow, rows))

    def widen_all(self, visible: list[Row], rows: Sequence[Row]) -> list[Row]:
        """Do ``widen`` for as many rows as there are in ``visible``."""
        return visible if self.is_whole else list(map(self._merge, map(add, visible, rows)))


def picker(positions: list[int]) -> Callable[[Row], Row]:
    """Return what makes a row of some columns of another."""
    start = positions[0] if positions else 0
    end = start + len(positions)
    if positions == list(range(start, end)):
        return itemgetter(slice(start, end))
    return itemgetter(*positions)


@dataclass(frozen=True, slots=True)
class TriggerCode(PlanPart):
    """One trigger for one operation. ``condition`` is its WHEN, over ``(old, new)``."""

    trigger: Trigger
    call: TriggerCall
    shape: RowShape
    condition: LoopCode | None
    is_condition_pure: bool
    """Whether WHEN may be evaluated ahead of its time, and again."""
    source_columns: frozenset[int] = NO_COLUMNS
    """Like those of UPDATE OF, but its built-in function's own."""
    fits: Callable[[Row], bool] | None = None
    """Of a partitioned table's BEFORE INSERT trigger: what a row that it changes must satisfy."""

    def likeness(self) -> Hashable:
        """Return what is equal in all plans that were made from the same descriptors."""
        return id(self.trigger), id(self.call.relation), self.call.schema_name, self.call.operation

    def holds(self, old: Row | None, new: Row | None, context: ExecutionContext) -> bool:
        """Evaluate WHEN."""
        if self.condition is None:
            return True
        result = self.condition.call((old, new), context)
        return bool(context.session.programs.wait(result) if self.condition.is_async else result)

    def fire(
        self,
        old: Row | None,
        new: Row | None,
        context: ExecutionContext,
        old_rows: Iterable[Row] = (),
        new_rows: Iterable[Row] = (),
    ) -> Row | None:
        """Call the function; the transition tables and the result have visible columns only."""
        call, shape = self.call, self.shape
        if not shape.is_whole:
            old, new = old and shape.narrow(old), new and shape.narrow(new)
        times = context.cache.get(TRIGGER_TIMES)
        started = 0 if times is None else context.clock()
        if call.routine_id in BUILT_IN_TRIGGERS:
            row = BUILT_IN_TRIGGERS[call.routine_id](call, context, old, new)
        else:
            row = context.session.programs.fire(call, context, old, new, old_rows, new_rows)
        if times is not None:
            measure = times[call.relation.name, call.name]
            measure.loops += 1
            measure.total_us += context.clock() - started
        return row


@dataclass(frozen=True, slots=True)
class TableTriggers:
    """The triggers of a table or view that fire in the plan's session, in firing order."""

    shape: RowShape
    codes: dict[tuple[str, str, str], list[TriggerCode]]
    """By timing, level and operation, in the words of ``TriggerCall``."""

    def of(
        self, timing: str, level: str, operation: str, assigned: frozenset[int] = NO_COLUMNS
    ) -> Sequence[TriggerCode]:
        """Return those of one kind; an UPDATE's ``assigned`` columns decide upon UPDATE OF."""
        found = self.codes.get((timing, level, operation), ())
        if operation != "UPDATE" or not found:
            return found
        return [
            code
            for code in found
            if not code.trigger.columns or not assigned.isdisjoint(code.trigger.columns)
            if not code.source_columns or not assigned.isdisjoint(code.source_columns)
        ]

    @property
    def are_conditions_pure(self) -> bool:
        """Whether no WHEN can tell which rows have been written."""
        return all(code.is_condition_pure for codes in self.codes.values() for code in codes)

    @property
    def has_row_triggers(self) -> bool:
        """Whether any fires for each row."""
        return any(level == "ROW" for _, level, _ in self.codes)

    def for_each_row(self) -> TableTriggers | None:
        """Return those that fire for each row; None if there is none."""
        codes = {kind: each for kind, each in self.codes.items() if kind[1] == "ROW"}
        return TableTriggers(self.shape, codes) if codes else None


def decide(
    codes: Sequence[TriggerCode], old: Row | None, new: Row | None, context: ExecutionContext
) -> Row | None:
    """Fire BEFORE or INSTEAD OF triggers for a row; returns it as they leave it, None to skip."""
    for code in codes:
        if code.condition is None or code.holds(old, new, context):
            result = code.fire(old, new, context)
            if result is None:
                return None
            if new is not None:
                given, new = new, code.shape.widen(result, new)
                if code.fits is not None and new != given and not code.fits(new):
                    raise _moved_by(code.call)
    return old if new is None else new


def _moved_by(call: TriggerCall) -> FeatureNotSupported:
    return FeatureNotSupported(
        "moving row to another partition during a BEFORE FOR EACH ROW trigger is not supported",
        detail=f'Before executing trigger "{call.name}", the row was to be in partition '
        f'"{call.schema_name}.{call.relation.name}".',
    )


def decide_ahead(
    codes: Sequence[TriggerCode],
    olds: Sequence[Row] | None,
    news: Sequence[Row],
    context: ExecutionContext,
) -> Sequence[Row | None]:
    """Do ``decide`` for the first rows, for as long as triggers do nothing but compute.

    Nobody can tell then that the earlier rows have not been written yet, so they may go to storage
    as one batch. The row at which this stops has to be decided upon in its turn.
    """
    rows: Sequence[Any] = news
    for code in codes:
        if not code.is_condition_pure or TRIGGER_TIMES in context.cache:
            return []
        if code.condition is None and all(rows):
            rows = _fire_ahead(code, olds and olds[: len(rows)], rows, context)
        else:
            rows = _fire_some_ahead(code, olds, list(rows), context)
        if code.fits is not None:
            outside = (at for at, row in enumerate(rows) if row and not code.fits(row))
            rows = rows[: next(outside, len(rows))]
    return rows


def _fire_some_ahead(
    code: TriggerCode, olds: Sequence[Row] | None, rows: list[Any], context: ExecutionContext
) -> list[Row | None]:
    """Fire a trigger for the rows that others have left and its WHEN lets through."""
    chosen = []
    for at, row in enumerate(rows):
        try:
            if row is not None and code.holds(olds[at] if olds else None, row, context):
                chosen.append(at)
        except SqlError as error:
            if not error.sqlstate.startswith(_DATA_EXCEPTIONS):
                raise
            del rows[at:]  # It fails again in its turn.
    olds = olds and [olds[at] for at in chosen]
    results = _fire_ahead(code, olds, [rows[at] for at in chosen], context)
    for at, result in zip(chosen, results, strict=False):
        rows[at] = result
    return rows if len(results) == len(chosen) else rows[: chosen[len(results)]]


def _fire_ahead(
    code: TriggerCode, olds: Sequence[Row] | None, news: Sequence[Row], context: ExecutionContext
) -> Sequence[Row | None]:
    shape = code.shape
    results: list[Any] = []
    if code.call.routine_id not in BUILT_IN_TRIGGERS:
        results = context.session.programs.fire_without_effects(
            code.call, context, olds and shape.narrow_all(olds), shape.narrow_all(news)
        )
    elif olds is not None:
        results = [code.fire(old, new, context) for old, new in zip(olds, news, strict=True)]
    if all(results):
        return shape.widen_all(results, news)
    pairs = zip(results, news, strict=False)
    return [None if result is None else shape.widen(result, row) for result, row in pairs]


def refuse_changed(table: Table, row: Row, context: ExecutionContext, participle: str) -> None:
    """Raise 27000 if a program that the statement has called changed a row ahead of it."""
    if table.foreign is None and context.store.written_by_nested(table, row):
        raise TriggeredDataChangeViolation(
            f"tuple to be {participle} was already modified by an operation triggered by the "
            "current command",
            hint="Consider using an AFTER trigger instead of a BEFORE trigger to propagate "
            "changes to other rows.",
        )
