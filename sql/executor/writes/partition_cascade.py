"""A referential action on a partitioned table: one statement over the rows of its partitions."""

from __future__ import annotations

from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING

from sql.executor.after_queue import after_queue
from sql.executor.writes.hierarchy_changes import move_rows
from sql.executor.writes.members import HierarchyNotes
from sql.executor.writes.routed_insert import RoutedInsertNode

if TYPE_CHECKING:
    from sql.executor.constraints.foreign_keys import RowFinder
    from sql.executor.writes.members import TreeMemberNotes
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row


@dataclass(frozen=True, slots=True)
class PartitionCascade:
    """Implements a foreign key's ``CascadeTarget``; ``goal`` takes rows that move."""

    goal: RoutedInsertNode
    runs_programs: bool

    async def cascade(
        self, find: RowFinder, assigned: frozenset[int], context: ExecutionContext
    ) -> None:
        """Carry out the action, with the statement triggers of the partitioned table."""
        if not self.runs_programs:
            await self._cascade(find, assigned, context)
            return
        await context.store.catch_up()
        context.store = context.store.following()
        with context.session.programs.referential_action(self.goal.target.table.owner):
            await self._cascade(find, assigned, context)

    async def _cascade(
        self, find: RowFinder, assigned: frozenset[int], context: ExecutionContext
    ) -> None:
        root = self.goal.target
        operations = {"UPDATE" if assigned else "DELETE": root.with_generated(assigned)}
        notes = HierarchyNotes(root, operations, context)
        found = await find()
        if not found and root.triggers is None:
            return
        for table, olds, news in found or ():
            member = self.goal.members.of(table.id)
            own = notes.of(member)
            target = replace(member.target, move=partial(self._move, own))
            await target.act(olds, news, member.changed(assigned), context, own)
        after_queue(context)
        await notes.end(context)

    async def _move(
        self, source: TreeMemberNotes, olds: list[Row], news: list[Row], context: ExecutionContext
    ) -> None:
        step = 1 if self.goal.members.can_tell_order else len(olds)
        for at in range(0, len(olds), step):
            await move_rows(self.goal, source, olds[at : at + step], news[at : at + step], context)
