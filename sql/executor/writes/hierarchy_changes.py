"""UPDATE, DELETE and MERGE of a table with partitions or child tables, and row movement.

The input tells of each row which member it is in, and has it as that member stores it. Each member
gets a node like that of a plain table, over the input's rows followed by its own columns.

Source: PostgreSQL docs, "UPDATE" (Notes), "Overview of Trigger Behavior".
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, NamedTuple

from sql.catalog.keys import key_positions
from sql.executor.early import early_locks
from sql.executor.joins.join import LoopCode
from sql.executor.writes.members import HierarchyNotes, TreeMemberCode, TreeMemberNotes, TreeMembers
from sql.executor.writes.merge import MergeNode
from sql.executor.writes.modify import (
    ChangeAction,
    ChangeNode,
    DeleteAction,
    ModifyNode,
    TargetPlaces,
    UpdateAction,
)
from sql.executor.writes.routed_insert import RoutedInsertNode
from sql.executor.writes.triggers import NO_COLUMNS

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.executor.node import PlanNode
    from sql.executor.writes.target import ChangeNotes
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row


class RowOrigin(NamedTuple):
    """Where the input has a row's ``tableoid``, and the row as it is stored."""

    table_id: int
    stored: int


class HierarchyChange(ModifyNode):
    """Hands each row to its member's node, which is made of ``named``, that of the named table.

    RETURNING sees what ``named`` gives it, followed by ``tableoid``.
    """

    def __init__(
        self, named: ChangeNode | MergeNode, members: TreeMembers, origin: RowOrigin
    ) -> None:
        super().__init__(named.layout, named.children[0], named.target, named.returning)
        self.verb, self.alias, self.operations = named.verb, named.alias, named.operations
        self._named = named
        self._members = members
        self._origin = origin
        self.details = named.details
        self._nodes: dict[int, ChangeNode | MergeNode] = {}

    def begin(self, context: ExecutionContext) -> HierarchyNotes:
        """Begin an execution."""
        context.cache[self] = set()
        return HierarchyNotes(self.target, self.operations, context, is_merge=self.verb == "Merge")

    async def apply(
        self, rows: list[Row], context: ExecutionContext, changes: ChangeNotes | None
    ) -> list[Row]:
        """Change a batch, member by member."""
        if self.verb != "Merge" or not self._members.can_tell_order:
            return await self._apply(rows, context, changes)
        done = []
        for row in rows:
            done += await self._apply([row], context, changes)
        return done

    async def _apply(
        self, rows: list[Row], context: ExecutionContext, changes: ChangeNotes | None
    ) -> list[Row]:
        origin, stored = self._origin
        groups: dict[Any, list[Row]] = {}
        for row in rows:
            groups.setdefault(row[origin], []).append(row)
        unmatched = groups.pop(None, None)
        done = []
        is_batch = self.may_lock_early and len(groups) > 1 and not self._members.can_tell_order
        early = early_locks(self.target.table, context) if is_batch else None
        if early is not None:
            for table_id, group in groups.items():
                joined = [row + row[stored] for row in group]
                await self._node(table_id, context).want(joined, early, context)
            await early.take()
        for table_id, group in groups.items():
            node = self._node(table_id, context)
            done += await node.apply([row + row[stored] for row in group], context, changes)
            await context.checkpoint()
        if early is not None:
            early.release()
        if unmatched and isinstance(self._named, MergeNode):
            done += await self._named.apply(unmatched, context, changes)
        return done

    def _node(self, table_id: int, context: ExecutionContext) -> ChangeNode | MergeNode:
        node = self._nodes.get(table_id)
        if node is None:
            node = self._nodes[table_id] = self._made(self._members.of(table_id))
        if table_id not in context.cache[self]:
            context.cache[self].add(table_id)
            node.forget_rows(context)
        return node

    def _made(self, member: TreeMemberCode) -> ChangeNode | MergeNode:
        named = self._named
        if isinstance(named, ChangeNode):
            return self._change(named, member)
        member = replace(member, target=replace(member.target, participle=named.target.participle))
        actions = tuple(
            replace(each, node=self._change(each.node, member))
            if isinstance(each.node, ChangeNode)
            else each
            for each in named.actions
        )
        return MergeNode(
            (), self.children[0], member.target, named.returning, join=named.join, actions=actions
        )

    def _change(self, named: ChangeNode, member: TreeMemberCode) -> ChangeNode:
        action: ChangeAction
        if isinstance(named.action, UpdateAction):
            action = TreeMemberUpdate(named, named.action, member, self._members)
        else:
            action = TreeMemberDelete(named, member)
        node = ChangeNode(
            (),
            named.children[0],
            member.target,
            named.returning,
            action=action,
            places=TreeMemberPlaces(named, member),
            condition=named.condition,
        )
        node.set_operations(member.operations(self.operations))
        node.runs_programs = self.runs_programs
        node.adopt_checks(named, member.on_named)
        return node


def _own_places(child: PlanNode, member: TreeMemberCode) -> range:
    return range(len(child.layout), len(child.layout) + len(member.target.table.columns))


class TreeMemberPlaces(TargetPlaces):
    """A member's columns follow those of the input, which has the row as the named table's too."""

    def __init__(self, named: ChangeNode, member: TreeMemberCode) -> None:
        child = named.children[0]
        super().__init__(
            _own_places(child, member), len(child.layout), is_joined=named.places.is_joined
        )
        self.is_whole = False
        self._named = named.places
        self._member = member
        self._width = len(child.layout)

    def old_row(self, joined: Row) -> Row:
        """Return the member's part of a joined row."""
        return joined[self._width :]

    def renewed(self, joined: Row, current: Row) -> Row:
        """Put another version of the member's row into a joined row."""
        return self._named.renewed(joined[: self._width], self._member.to_named(current)) + current


def _notes(changes: ChangeNotes | None, member: TreeMemberCode) -> TreeMemberNotes:
    assert isinstance(changes, HierarchyNotes)
    return changes.of(member)


class TreeMemberDelete(DeleteAction):
    """DELETE from one member."""

    def __init__(self, named: ChangeNode, member: TreeMemberCode) -> None:
        super().__init__("update")
        self._member = member
        self._width = len(named.children[0].layout)

    async def write(
        self,
        node: ChangeNode,
        olds: list[Row],
        joined: list[Row],
        context: ExecutionContext,
        changes: ChangeNotes | None,
    ) -> list[Row]:
        """Delete."""
        done = await super().write(node, olds, joined, context, _notes(changes, self._member))
        if node.returning is None:
            return done
        return [(*row[: self._width], node.target.table.id) for row in done]


class TreeMemberUpdate(UpdateAction):
    """UPDATE of one member, whose rows may leave it. ``update`` is the action of ``named``."""

    def __init__(
        self, named: ChangeNode, update: UpdateAction, member: TreeMemberCode, members: TreeMembers
    ) -> None:
        self._member = member
        self._width = len(named.children[0].layout)
        table, changed = member.target.table, member.changed(update.changed)
        keys = changed & key_positions(table)
        assign = _own_assignment(update.assign, member, self._width)
        super().__init__("update" if keys else "no key update", assign, changed, None)
        self.drawn = update.drawn
        if keys and update.keys is not None:
            names = [named.target.table.columns[position].name for position in update.keys[0]]
            places = tuple(table.column_by_name[name].position for name in names)
            if keys.issubset(places):
                self.keys = places, update.keys[1]
        self._arrivals = None
        if named.target.table.partitioning is not None:
            self._arrivals = arrivals(named, members)

    async def store_rows(
        self,
        node: ChangeNode,
        olds: list[Row],
        assigned: list[Row],
        joined: list[Row],
        context: ExecutionContext,
        changes: ChangeNotes | None,
    ) -> list[Row]:
        """Verify and write; a row that is outside of its partition now goes to another one."""
        fits = node.target.fits
        if self._arrivals is None or fits is None or all(map(fits, assigned)):
            return await self._keep(node, olds, assigned, joined, context, changes)
        stays = list(map(fits, assigned))
        runs = [[at] for at in range(len(olds))]
        if not self._arrivals.members.can_tell_order:
            runs = [[at for at, each in enumerate(stays) if each is kind] for kind in (False, True)]
        done: dict[int, Row] = {}
        for run in filter(None, runs):
            write = self._keep if stays[run[0]] else self._move
            before, after, rows = ([each[at] for at in run] for each in (olds, assigned, joined))
            done.update(
                zip(run, await write(node, before, after, rows, context, changes), strict=False)
            )
        return [done[at] for at in sorted(done)]

    async def _keep(
        self,
        node: ChangeNode,
        olds: list[Row],
        assigned: list[Row],
        joined: list[Row],
        context: ExecutionContext,
        changes: ChangeNotes | None,
    ) -> list[Row]:
        done = await super().store_rows(
            node, olds, assigned, joined, context, _notes(changes, self._member)
        )
        if node.returning is None:
            return done
        table, to_named = node.target.table, self._member.to_named
        own = len(table.columns)
        return [(*to_named(row[:own]), *row[own : own + self._width], table.id) for row in done]

    async def _move(
        self,
        node: ChangeNode,
        olds: list[Row],
        assigned: list[Row],
        joined: list[Row],
        context: ExecutionContext,
        changes: ChangeNotes | None,
    ) -> list[Row]:
        del node  # Called in place of ``_keep``, with the same arguments.
        assert self._arrivals is not None
        done = await move_rows(
            self._arrivals, _notes(changes, self._member), olds, assigned, context
        )
        return [
            (*new[:-1], *row[: self._width], new[-1])
            for new, row in zip(done, joined, strict=False)
        ]


def _own_assignment(assign: LoopCode, member: TreeMemberCode, width: int) -> LoopCode:
    call, replaced = assign.call, member.replaced

    async def awaiting(row: Row, context: ExecutionContext) -> Row:
        return replaced(await call(row, context), row[width:])

    if assign.is_async:
        return LoopCode(awaiting, is_async=True)
    return LoopCode(lambda row, context: replaced(call(row, context), row[width:]), is_async=False)


def arrivals(named: ModifyNode, members: TreeMembers) -> RoutedInsertNode:
    """Make what inserts the rows that an UPDATE moves."""
    node = RoutedInsertNode((), named.children[0], named.target, None, None, members=members)
    node.adopt_checks(named, lambda code: code)
    return node


async def move_rows(
    goal: RoutedInsertNode,
    source: TreeMemberNotes,
    olds: Sequence[Row],
    news: Sequence[Row],
    context: ExecutionContext,
) -> list[Row]:
    """Delete locked rows and insert what has become of them, as ``RoutedInsertNode.apply``.

    Row triggers see a DELETE and an INSERT, and may prevent either; then there is one row at most.
    """
    member, whole, router = source.member, source.whole, goal.members.router
    named = list(map(member.to_named, news))
    for row in named:
        if not router.fits(row):
            router.refuse(row, context)
    target = member.target
    codes = target.before("DELETE", NO_COLUMNS)
    if codes and target.decide_upon(codes, olds[0], None, context) is None:
        return []
    await context.store.move_out(target.access, olds)
    source.moved(olds, news, goal.target.table)
    if whole.is_merge:
        whole.deleted([*map(member.to_named, olds)])
        return await goal.apply(named, context, whole)
    whole.is_moving = True
    done = await goal.apply(named, context, whole)
    whole.is_moving = False
    if whole.captures:
        whole.moved([*map(member.to_named, olds)], [row[:-1] for row in done], goal.target.table)
    return done
