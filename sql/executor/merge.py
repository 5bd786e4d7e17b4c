"""MERGE: each joined row goes to the first WHEN that takes it.

Rows that another transaction changed meanwhile are decided upon again, with their newest version
and under their lock. Source: PostgreSQL docs, "MERGE", "Read Committed Isolation Level".
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from sql.errors import CardinalityViolation
from sql.executor.join import LoopCode, run_code
from sql.executor.modify import ChangeNode, ModifyNode
from sql.executor.triggers import refuse_changed

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.executor.node import PlanNode
    from sql.executor.store import EarlyLocks
    from sql.executor.target import ChangeNotes, TargetCode
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row


@dataclass(frozen=True, slots=True)
class MergeAction:
    """One WHEN over joined rows. ``node`` writes, None: DO NOTHING.

    ``values`` makes the row of an INSERT, and draws from the sequences ``drawn`` for it.
    """

    is_matched: bool
    condition: LoopCode | None
    node: ModifyNode | None
    values: LoopCode | None
    drawn: tuple[int, ...] = ()


class MergeNode(ModifyNode):
    """MERGE. ``match`` is the join's condition, ``positions`` are those of the target's columns."""

    verb = "Merge"

    def __init__(
        self,
        child: PlanNode,
        target: TargetCode,
        match: LoopCode,
        positions: Sequence[int],
        actions: tuple[MergeAction, ...],
    ) -> None:
        super().__init__((), child, target, None)
        self.match = match
        self._positions = tuple(positions)
        self._key = tuple(self._positions[p] for p in target.table.clustering_key)
        self.actions = actions
        self.presence = self._key[0]
        """Where a row has NULL only if it has no target."""

    def begin(self, context: ExecutionContext) -> ChangeNotes | None:
        """Begin an execution."""
        self.forget_rows(context)
        return super().begin(context)

    def forget_rows(self, context: ExecutionContext) -> None:
        """Note that no row has come yet."""
        context.cache[self] = set(), set()

    async def apply(
        self, rows: list[Row], context: ExecutionContext, changes: ChangeNotes | None
    ) -> list[Row]:
        """Act upon a batch; row by row where triggers can tell the order."""
        triggers = self.target.triggers
        if triggers is None or not triggers.has_row_triggers:
            return await self._merge(rows, context, changes)
        done: list[Row] = []
        for row in rows:
            done += await self._merge([row], context, changes)
        return done

    async def want(self, rows: list[Row], early: EarlyLocks, context: ExecutionContext) -> None:
        """Announce the locks of matched rows, if it takes no condition to tell their WHEN."""
        first = next((action for action in self.actions if action.is_matched), None)
        if first is not None and first.condition is None and isinstance(first.node, ChangeNode):
            await first.node.want(rows, early, context)

    async def _merge(
        self, rows: list[Row], context: ExecutionContext, changes: ChangeNotes | None
    ) -> list[Row]:
        """Decide upon every row, then act, one WHEN after the other."""
        done: list[Row] = []
        while rows:
            chosen: list[list[Row]] = [[] for _ in self.actions]
            for row in rows:
                number = await self._choose(row, context)
                if number is not None:
                    chosen[number].append(row)
            rows = []
            for action, taken in zip(self.actions, chosen, strict=True):
                if isinstance(action.node, ChangeNode) and taken:
                    rows += await self._change(action.node, taken, context, changes, done)
            for action, taken in zip(self.actions, chosen, strict=True):
                if action.values is not None and action.node is not None and taken:
                    with context.session.drawing(action.drawn, len(taken)):
                        news = [await run_code(action.values, row, context) for row in taken]
                    done += await action.node.apply(news, context, changes)
        return done

    async def _choose(self, row: Row, context: ExecutionContext) -> int | None:
        """Return the number of the WHEN that takes a row."""
        is_matched = row[self.presence] is not None
        for number, action in enumerate(self.actions):
            if action.is_matched is not is_matched:
                continue
            if action.condition is None or await run_code(action.condition, row, context):
                return number if action.node is not None else None
        return None

    async def _change(
        self,
        node: ChangeNode,
        rows: list[Row],
        context: ExecutionContext,
        changes: ChangeNotes | None,
        done: list[Row],
    ) -> list[Row]:
        """Update or delete; returns the rows that others have changed, as they are now."""
        locked = await node.action.lock(
            node, [node.places.old_row(row) for row in rows], rows, context
        )
        touched, renewed = context.cache[self]
        olds, joined, again = [], [], []
        for (current, changed), row in zip(locked, rows, strict=True):
            identity = tuple([row[p] for p in self._key])
            if changed:
                participle = "updated" if node.before else self.target.participle
                refuse_changed(self.target.table, node.places.old_row(row), context, participle)
            if identity in touched:
                raise CardinalityViolation(
                    "MERGE command cannot affect row a second time",
                    hint="Ensure that not more than one source row matches any one target row.",
                )
            if current is None or (changed and identity not in renewed):
                # Locked from here on: the next look finds what this one has found.
                renewed.add(identity)
                again.append(await self._matched_anew(node, row, current, context))
                continue
            touched.add(identity)
            olds.append(current)
            joined.append(row)
        if olds:
            written = await node.action.write(node, olds, joined, context, changes)
            done += written
            if not written:  # A trigger has skipped the row: another source row may take it.
                touched.discard(tuple([joined[0][p] for p in self._key]))
        return again

    async def _matched_anew(
        self, node: ChangeNode, row: Row, current: Row | None, context: ExecutionContext
    ) -> Row:
        """Return the joined row of now: without a target if that is gone or matches no more."""
        if current is not None:
            fresh = node.places.renewed(row, current)
            if await run_code(self.match, fresh, context):
                return fresh
        return node.places.renewed(row, (None,) * len(self._positions))
