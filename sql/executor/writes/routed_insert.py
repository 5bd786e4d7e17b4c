"""INSERT into a partitioned table: each row goes to the partition that its key says.

Source: PostgreSQL docs, "Table Partitioning", "INSERT".
"""

from __future__ import annotations

from dataclasses import replace
from itertools import groupby, repeat
from typing import TYPE_CHECKING, Any

from sql.catalog.keys import key_positions
from sql.executor.early import Windows, early_locks
from sql.executor.joins.join import LoopCode, run_code
from sql.executor.node import BATCH_ROWS, PlanNode
from sql.executor.wrappers import MOVED_INTO
from sql.executor.writes.members import HierarchyNotes, TreeMemberCode, TreeMembers
from sql.executor.writes.modify import ConflictCode, InsertNode, ModifyNode

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from sql.executor.store import EarlyLocks
    from sql.executor.writes.target import ChangeNotes, TargetCode
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row


class RoutedInsertNode(ModifyNode):
    """Routes rows to the ``InsertNode`` that it has for each partition.

    RETURNING and the views' checks see the named table's row, followed by ``tableoid``.
    """

    def __init__(
        self,
        layout: Sequence[int],
        child: PlanNode,
        target: TargetCode,
        returning: LoopCode | None,
        conflict: ConflictCode | None,
        *,
        members: TreeMembers,
    ) -> None:
        super().__init__(layout, child, target, returning)
        self._conflict = conflict
        self.members = members
        self._nodes: dict[int, tuple[TreeMemberCode, InsertNode]] = {}

    def begin(self, context: ExecutionContext) -> HierarchyNotes:
        """Begin an execution."""
        return HierarchyNotes(self.target, self.operations, context)

    async def apply(
        self, rows: list[Row], context: ExecutionContext, changes: ChangeNotes | None
    ) -> list[Row]:
        """Route and insert; the error is that of the first row at fault."""
        assert isinstance(changes, HierarchyNotes)
        ids, fault = await self.members.router.route_all(rows, context)
        done = None
        if len(ids) > 1 and self._conflict is None and not self.members.can_tell_order:
            done = await self._insert_grouped(rows, ids, context, changes)
        if done is None:
            done = await self._insert_in_order(rows, ids, context, changes)
        if fault is not None:
            raise fault
        return done

    async def _insert_in_order(
        self, rows: list[Row], ids: list[int], context: ExecutionContext, changes: HierarchyNotes
    ) -> list[Row]:
        """Insert each run of rows that go to one partition."""
        is_batch = self.may_lock_early and self._conflict is not None and len(ids) > 1
        early = early_locks(self.target.table, context) if is_batch else None
        windows = None if early is None or self.members.can_tell_order else Windows(early, len(ids))
        runs = [(table_id, len(list(run))) for table_id, run in groupby(ids)]
        done: list[Row] = []
        at = 0
        for table_id, length in runs if windows is None else zip(ids, repeat(1)):
            if windows is not None and (window := windows.due(at)):
                await self._lock_for_conflicts(rows[window], ids[window], windows.early)
            start, at = at, at + length
            member, node = self._node(table_id)
            if changes.is_moving and member.target.foreign is not None:
                context.cache[MOVED_INTO, table_id] = True
            own = list(map(member.to_own, rows[start:at]))
            written = await node.apply(own, context, changes.of(member))
            if self._conflict is not None and self._conflict.returns_old:
                done += [(*_both_named(row, member), table_id) for row in written]
            else:
                done += [(*member.to_named(row), table_id) for row in written]
            await context.checkpoint()
        if early is not None:
            early.release()
        return done

    async def _lock_for_conflicts(self, rows: list[Row], ids: list[int], early: EarlyLocks) -> None:
        for table_id, places in _by_partition(ids).items():
            member, node = self._node(table_id)
            own = [member.to_own(rows[at]) for at in places]
            # These rows are not verified yet, and a NULL makes no key.
            columns = member.target.table.visible_columns
            required = [c.position for c in columns if c.refuses_null and not c.is_virtual]
            node.want_conflicts(
                [r for r in own if all(r[at] is not None for at in required)], early
            )
        await early.take()

    async def _insert_grouped(
        self, rows: list[Row], ids: list[int], context: ExecutionContext, changes: HierarchyNotes
    ) -> list[Row] | None:
        """Insert one batch for each partition; None, and nothing is written, if any is refused."""
        batches = []
        for table_id, places in _batches(_by_partition(ids)):
            member, node = self._node(table_id)
            to_own = member.to_own
            own, fault = await node.accepted([to_own(rows[at]) for at in places], context)
            if fault is not None:
                return None
            batches.append((member, places, own))
            await context.checkpoint()
        done = rows[: len(ids)]
        early = early_locks(self.target.table, context) if len(batches) > 1 else None
        try:
            if early is not None and len(ids) <= BATCH_ROWS:
                for member, _, own in batches:
                    early.want_writes(member.target.access, (), own)
                await early.take()
            for member, places, own in batches:
                await member.target.insert(own, context)
                changes.of(member).inserted(own)
                if self.returning is not None or changes.is_moving:
                    for at, row in zip(places, own, strict=True):
                        done[at] = (*member.to_named(row), ids[at])
                await context.checkpoint()
        finally:
            if early is not None:
                early.release()
        return done

    def _node(self, table_id: int) -> tuple[TreeMemberCode, InsertNode]:
        found = self._nodes.get(table_id)
        if found is None:
            member = self.members.of(table_id)
            conflict = self._conflict and _own_conflict(self._conflict, member)
            node = InsertNode((), self.children[0], member.target, None, conflict)
            node.set_operations(member.operations(self.operations))
            node.adopt_checks(self, member.on_named)
            found = self._nodes[table_id] = member, node
        return found


def _both_named(row: Row, member: TreeMemberCode) -> Row:
    """Convert both rows in what ``modify.with_old`` has made for a partition."""
    width = len(member.target.table.columns)
    return (*member.to_named(row[:width]), *member.to_named(row[width:-1]), row[-1])


def _by_partition(ids: list[int]) -> dict[int, list[int]]:
    """Return the positions of each partition's rows."""
    groups: dict[int, list[int]] = {}
    for at, table_id in enumerate(ids):
        groups.setdefault(table_id, []).append(at)
    return groups


def _batches(groups: dict[int, list[int]]) -> Iterator[tuple[int, list[int]]]:
    for table_id, places in groups.items():
        for start in range(0, len(places), BATCH_ROWS):
            yield table_id, places[start : start + BATCH_ROWS]


def _own_conflict(conflict: ConflictCode, member: TreeMemberCode) -> ConflictCode:
    """Return ON CONFLICT over a partition's own rows and indexes."""
    table, to_named = member.target.table, member.to_named
    width = len(table.columns)

    def adapted(code: LoopCode) -> LoopCode:
        def call(both: Row, context: ExecutionContext) -> Any:
            return code.call((*to_named(both[:width]), *to_named(both[width:]), table.id), context)

        return LoopCode(call, is_async=code.is_async)

    own = replace(
        conflict,
        arbiters=tuple(map(member.index_of, conflict.arbiters)),
        tests={member.index_of(index): test for index, test in conflict.tests.items()},
    )
    if conflict.assign is None:
        return own
    assign, changed = adapted(conflict.assign), member.changed(conflict.changed)

    async def assign_own(both: Row, context: ExecutionContext) -> Row:
        return member.replaced(await run_code(assign, both, context), both[:width])

    return replace(
        own,
        assign=LoopCode(assign_own, is_async=True),
        where=conflict.where and adapted(conflict.where),
        changed=changed,
        strength="update" if changed & key_positions(table) else "no key update",
        views=tuple((view, adapted(shows)) for view, shows in conflict.views),
    )
