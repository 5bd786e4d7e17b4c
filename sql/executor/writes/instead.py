"""What runs in place of writing: a view's INSTEAD OF triggers, and the commands made by rules.

Source: PostgreSQL docs, "Overview of Trigger Behavior", "Rules and Command Status".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.executor.joins.join import run_code
from sql.executor.node import PlanNode
from sql.executor.spilling.spill import ReadPosition, SpooledRows
from sql.executor.writes.modify import AFFECTED, ModifyNode
from sql.executor.writes.triggers import decide

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from sql.binder.bound import OutputColumn
    from sql.executor.joins.join import LoopCode
    from sql.executor.node import Batches
    from sql.executor.writes.target import ChangeNotes
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row


class InsteadNode(ModifyNode):
    """INSERT, UPDATE or DELETE on a view; its input and RETURNING are as on a table.

    ``positions`` are those of the old row in the input, ``assign`` makes an UPDATE's new one.
    """

    positions: Sequence[int] | None = None
    assign: LoopCode | None = None

    async def apply(
        self,
        rows: list[Row],
        context: ExecutionContext,
        changes: ChangeNotes | None,  # noqa: ARG002
    ) -> list[Row]:
        """Hand each row to the triggers."""
        triggers = self.target.triggers
        codes = () if triggers is None else triggers.of("INSTEAD OF", "ROW", self.verb.upper())
        done = []
        for row in rows:
            old: Row | None = None
            new: Row | None = row
            if self.positions is not None:
                old = tuple([row[position] for position in self.positions])
                new = None if self.assign is None else await run_code(self.assign, row, context)
            result = decide(codes, old, new, context)
            if result is not None:
                if self.view_check is not None:
                    await run_code(self.view_check, result, context)
                done.append((() if new is None else result) + (() if old is None else row))
            await context.checkpoint()
        return done


class RuleNode(PlanNode):
    """Commands one after the other, each seeing what the last has written.

    The statement's count is that of ``counted``: what it writes, or else the rows that it yields.
    Its rows are those of ``returned``. The steps in ``selected`` are SELECTs with their columns;
    their rows are dropped unless ``keep_selected`` is called.
    """

    def __init__(
        self,
        steps: Sequence[PlanNode],
        *,
        counted: PlanNode | None,
        returned: PlanNode | None,
        selected: Mapping[PlanNode, tuple[OutputColumn, ...]],
    ) -> None:
        super().__init__(() if returned is None else returned.layout, steps)
        self.counted = counted
        self._returned = returned
        self.selected = selected

    def keep_selected(self, context: ExecutionContext) -> dict[PlanNode, int]:
        """Have a run yield the rows of its SELECTs; returns how many each has, once they ran."""
        counts = context.cache[RuleNode, self] = dict.fromkeys(self.selected, 0)
        return counts

    async def run(self, context: ExecutionContext) -> Batches:
        """Do everything, then yield the rows that go out."""
        kept = SpooledRows(context)
        context.cache[AFFECTED, self] = 0
        counts: dict[PlanNode, int] = context.cache.get((RuleNode, self), {})
        try:
            for number, step in enumerate(self.children):
                if number:
                    await context.store.catch_up()
                    context.store = context.store.following()
                operator = step.open(context)
                try:
                    while rows := await operator.next_batch():
                        if step is self.counted:
                            context.cache[AFFECTED, self] += len(rows)
                        if step in counts:
                            counts[step] += len(rows)
                        if step is self._returned or step in counts:
                            kept.append(rows)
                finally:
                    operator.close()
            place = ReadPosition()
            while rows := kept.read(place):
                yield rows
        finally:
            kept.close()
