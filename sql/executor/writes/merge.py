"""MERGE: each joined row goes to the first WHEN that takes it.

Rows that another transaction changed meanwhile are decided upon again, with their newest version
and under their lock. Source: PostgreSQL docs, "MERGE", "Read Committed Isolation Level".
"""

from __future__ import annotations

from dataclasses import dataclass
from operator import itemgetter
from typing import TYPE_CHECKING

from sql.ast.query import MergeMatch
from sql.errors import CardinalityViolation
from sql.executor.constraints.key_piles import FEW_KEYS
from sql.executor.early import clustering_key
from sql.executor.joins.join import LoopCode, run_code
from sql.executor.writes.modify import ChangeNode, ModifyNode
from sql.executor.writes.touched_rows import TOUCHED_EARLIER, put_touched_aside
from sql.executor.writes.triggers import refuse_changed
from sql.types.base import Row

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.executor.node import PlanNode
    from sql.executor.store import EarlyLocks
    from sql.executor.writes.target import ChangeNotes, TargetCode
    from sql.functions.context import ExecutionContext


@dataclass(frozen=True, slots=True)
class MergeAction:
    """One WHEN over joined rows. ``node`` writes, None: DO NOTHING.

    ``values`` makes the row of an INSERT, and draws from the sequences ``drawn`` for it.
    """

    match: MergeMatch
    condition: LoopCode | None
    node: ModifyNode | None
    values: LoopCode | None
    drawn: tuple[int, ...] = ()


@dataclass(frozen=True, slots=True)
class MergeJoin:
    """The join of source and target; the fields are those of ``MergePlan``, as code and places.

    ``positions`` are those of the named table's columns.
    """

    condition: LoopCode
    visibility: LoopCode | None
    source_presence: int | None
    target_presence: int
    positions: tuple[int, ...]

    def match_of(self, row: Row) -> MergeMatch:
        """Tell which sides a joined row has."""
        if row[self.target_presence] is None:
            return "NOT MATCHED BY TARGET"
        if self.source_presence is not None and row[self.source_presence] is None:
            return "NOT MATCHED BY SOURCE"
        return "MATCHED"

    async def matches_now(
        self, before: MergeMatch, fresh: Row | None, context: ExecutionContext
    ) -> list[MergeMatch]:
        """Tell what a row is now that its target has changed, or is gone (``fresh`` is None).

        A pair that matches no more falls into its two sides. No new partners are looked for.
        """
        source: list[MergeMatch] = ["NOT MATCHED BY TARGET"] if before == "MATCHED" else []
        if fresh is None or (
            self.visibility and not await run_code(self.visibility, fresh, context)
        ):
            return source
        if source and await run_code(self.condition, fresh, context):
            return ["MATCHED"]
        return ["NOT MATCHED BY SOURCE", *source]


_Candidate = tuple[int, MergeMatch, Row]
"""A joined row, after its place in the batch and the kind of WHEN that may take it."""


class MergeNode(ModifyNode):
    """MERGE. RETURNING sees what it sees for an UPDATE, followed by the name of the action."""

    verb = "Merge"

    def __init__(
        self,
        layout: Sequence[int],
        child: PlanNode,
        target: TargetCode,
        returning: LoopCode | None,
        *,
        join: MergeJoin,
        actions: tuple[MergeAction, ...],
    ) -> None:
        super().__init__(layout, child, target, returning)
        self.join = join
        self.actions = actions

    def begin(self, context: ExecutionContext) -> ChangeNotes | None:
        """Begin an execution."""
        self.forget_rows(context)
        return super().begin(context)

    def forget_rows(self, context: ExecutionContext) -> None:
        """Note that no row has come yet."""
        context.cache[self] = set()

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
        first = next((action for action in self.actions if action.match == "MATCHED"), None)
        if first is not None and first.condition is None and isinstance(first.node, ChangeNode):
            matched = [row for row in rows if self.join.match_of(row) == "MATCHED"]
            await first.node.want(matched, early, context)

    async def _merge(
        self, rows: list[Row], context: ExecutionContext, changes: ChangeNotes | None
    ) -> list[Row]:
        """Decide upon every row, then act, one WHEN after the other, and INSERTs last."""
        done: list[tuple[int, Row]] = []
        waiting = [(at, self.join.match_of(row), row) for at, row in enumerate(rows)]
        are_newest = False
        while waiting:
            chosen, waiting = await self._choose(waiting, context), []
            for action, taken in chosen:
                node, ready = action.node, taken
                assert node is not None
                if isinstance(node, ChangeNode):
                    ready, again = await self._lock(node, taken, context, are_newest=are_newest)
                    waiting += again
                if not ready:
                    continue
                written = await self._write(action, [row for _, _, row in ready], context, changes)
                # Only a trigger skips a row, and then rows come one by one.
                for (at, _, row), result in zip(ready, written, strict=False):
                    done.append((at, self._returned(node, row, result) if self.returning else row))
            are_newest = True
        return [row for _, row in sorted(done, key=itemgetter(0))]

    async def _choose(
        self, candidates: list[_Candidate], context: ExecutionContext
    ) -> list[tuple[MergeAction, list[_Candidate]]]:
        """Return each WHEN that writes with the rows that it takes."""
        chosen: list[tuple[MergeAction, list[_Candidate]]] = [(each, []) for each in self.actions]
        for candidate in candidates:
            _, match, row = candidate
            for action, taken in chosen:
                test = action.condition
                if action.match == match and (test is None or await run_code(test, row, context)):
                    taken.append(candidate)
                    break
        chosen.sort(key=lambda each: each[0].values is not None)
        return [(action, taken) for action, taken in chosen if taken and action.node is not None]

    async def _lock(
        self,
        node: ChangeNode,
        taken: list[_Candidate],
        context: ExecutionContext,
        *,
        are_newest: bool,
    ) -> tuple[list[_Candidate], list[_Candidate]]:
        """Lock target rows; returns those to write, and those that others have changed since."""
        table, touched = self.target.table, context.cache[self]
        if len(touched) > FEW_KEYS:
            await put_touched_aside(self, context)
        earlier = context.cache.get(TOUCHED_EARLIER)
        rows = [row for _, _, row in taken]
        olds = list(map(node.places.old_row, rows))
        locked = await node.action.lock(node, olds, rows, context)
        ready: list[_Candidate] = []
        again: list[_Candidate] = []
        for (current, changed), old, (at, match, row) in zip(locked, olds, taken, strict=True):
            identity = clustering_key(table, old)
            if changed:
                participle = "updated" if node.before else self.target.participle
                refuse_changed(table, old, context, participle)
            is_touched = identity in touched or (earlier and earlier.get((id(self), *identity)))
            if is_touched or (changed and context.store.written_by_command(table, old)):
                raise CardinalityViolation(
                    "MERGE command cannot affect row a second time",
                    hint="Ensure that not more than one source row matches any one target row.",
                )
            if current is None or (changed and not are_newest):
                # Locked from here on: the next look finds what this one has found.
                fresh = None if current is None else node.places.renewed(row, current)
                matches = await self.join.matches_now(match, fresh, context)
                again += [(at, each, fresh or row) for each in matches]
            else:
                touched.add(identity)
                ready.append((at, match, row))
        return ready, again

    async def _write(
        self,
        action: MergeAction,
        rows: list[Row],
        context: ExecutionContext,
        changes: ChangeNotes | None,
    ) -> list[Row]:
        """Carry out a WHEN; returns what its node gives to RETURNING."""
        node = action.node
        assert node is not None
        if isinstance(node, ChangeNode):
            olds = list(map(node.places.old_row, rows))
            written = await node.action.write(node, olds, rows, context, changes)
            if not written:  # A trigger has skipped the row: another source row may take it.
                context.cache[self].discard(clustering_key(self.target.table, olds[0]))
            return written
        if action.values is not None:
            with context.session.drawing(action.drawn, len(rows)):
                rows = [await run_code(action.values, row, context) for row in rows]
        return await node.apply(rows, context, changes)

    def _returned(self, node: ModifyNode, joined: Row, result: Row) -> Row:
        """Complete a node's result: an INSERT's lacks the joined row, a DELETE's the new one."""
        positions = self.join.positions
        if node.verb == "Insert":
            width = len(positions)
            result = result[:width] + joined[: len(self.children[0].layout)] + result[width:]
        elif node.verb == "Delete":
            result = tuple([joined[at] for at in positions]) + result
        return (*result, node.verb.upper())
