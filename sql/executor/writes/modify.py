"""INSERT, UPDATE and DELETE: rows made, verified, locked, checked again, written; RETURNING.

Foreign keys and AFTER triggers at the end (``sql.executor.after_queue``).

A statement never sees its own writes (``sql.executor.store``), so input and writing go batch by
batch. All work is done before the first RETURNING row goes out. A row that changed between
reading and locking is taken in its newest version, and the condition is evaluated again with it
(PostgreSQL docs, "Read Committed Isolation Level").
"""

from __future__ import annotations

from abc import abstractmethod
from dataclasses import dataclass, replace
from functools import partial
from operator import attrgetter
from typing import TYPE_CHECKING, ClassVar, Final

from sql.binder.writes.conflict import no_arbiter
from sql.catalog.keys import never_null_position
from sql.errors import (
    CardinalityViolation,
    FeatureNotSupported,
    ObjectNotInPrerequisiteState,
    SqlError,
)
from sql.executor.after_queue import AFTER, end_writing
from sql.executor.constraints.exclusion import first_violation, is_excluded
from sql.executor.constraints.foreign_keys import StatementChanges
from sql.executor.constraints.key_piles import FEW_KEYS
from sql.executor.early import Windows, clustering_key, early_locks, gathered
from sql.executor.joins.join import LoopCode, run_code
from sql.executor.node import Batches, PlanNode, RunningNode
from sql.executor.spilling.backlog import BACKLOG, Spool
from sql.executor.store import ConflictRule, EarlyLocks, LockedRow, LockStrength
from sql.executor.wrappers import Details, ForeignChange
from sql.executor.writes.target import until_fault
from sql.executor.writes.touched_rows import TOUCHED_EARLIER, put_touched_aside
from sql.executor.writes.triggers import decide, refuse_changed

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.executor.writes.target import ChangeNotes, TargetCode
    from sql.executor.writes.triggers import TriggerCode
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

AFFECTED: Final = "executor.affected_rows"
_LAST_BATCH: Final = "executor.last_batch"
_has_changed: Final = attrgetter("changed")


class ModifyNode(PlanNode):
    """What the three statements share: counting, RETURNING, what is left for the end.

    ``operations`` are what it may do to rows, each with the columns that it assigns. ``before``
    are the triggers that decide upon each row.
    """

    verb = "Insert"
    before: Sequence[TriggerCode] = ()
    runs_programs = False
    """Whether it calls a volatile routine: that sees the rows before its own, and may write."""
    may_lock_early = False
    """Whether it waits for nothing but rows, so that it may read and lock ahead of its work."""
    has_one_batch = False
    """Whether its input is a short VALUES list, so that the end follows the first batch at once."""
    is_returned = False
    """Whether the statement that it is part of has RETURNING."""

    def __init__(
        self, layout: Sequence[int], child: PlanNode, target: TargetCode, returning: LoopCode | None
    ) -> None:
        super().__init__(layout, (child,))
        self.target = target
        self.alias = ""
        self.operations: dict[str, frozenset[int]] = {}
        self.view_check: LoopCode | None = None
        self.policy_check: LoopCode | None = None
        self.conflict_policy_check: LoopCode | None = None
        """Row security for new rows, and for those that ON CONFLICT DO UPDATE makes."""
        self.returning = returning

    def set_operations(self, operations: dict[str, frozenset[int]]) -> None:
        """Complete the node, at planning time."""
        self.operations = operations
        operation = self.verb.upper()
        if operation in operations:
            self.before = self.target.before(operation, operations[operation])

    def title(self) -> str:
        """Return EXPLAIN's name."""
        name = self.target.table.name
        alias = "" if self.alias in {"", name} else f" {self.alias}"
        return f"{self.verb} on {name}{alias}"

    def adopt_checks(
        self, named: ModifyNode, adapt: Callable[[LoopCode | None], LoopCode | None]
    ) -> None:
        """Ask of new rows what another node does, whose table may lay them out otherwise."""
        self.is_returned = named.is_returned or named.returning is not None
        self.view_check = adapt(named.view_check)
        self.policy_check = adapt(named.policy_check)
        self.conflict_policy_check = adapt(named.conflict_policy_check)

    def begin(self, context: ExecutionContext) -> ChangeNotes | None:
        """Begin an execution; None if nobody cares what it writes."""
        return self.target.begin(self.operations, context)

    async def run(self, context: ExecutionContext) -> Batches:
        """Do everything, then yield RETURNING's rows."""
        changes = self.begin(context)
        returned: Spool[Row] = Spool()
        count = 0
        operator = self.children[0].open(context)
        if self.runs_programs:
            operator = RunningNode(_one_by_one(operator))
        early = context.store.early_locks if self.may_lock_early else None
        if early is not None and not self.has_one_batch and early.is_remote(self.target.table):
            operator = RunningNode(gathered(operator, partial(self._note_last_batch, context)))
        try:
            while rows := await operator.next_batch():
                done = await self.apply(rows, context, changes)
                count += len(done)
                if self.returning is not None and done:
                    returned.extend(await run_code(self.returning, done, context), context)
                await context.checkpoint()
            operator.close()
            context.cache[AFFECTED, self] = count
            if changes is not None:
                await changes.end(context)
            if AFTER in context.cache:
                await context.cache[AFTER].run(context)
            for batch in returned.drain_batches():
                yield batch
        finally:
            operator.close()
            if BACKLOG in context.cache or AFTER in context.cache:
                end_writing(context)
            if early is not None:
                early.release()
                context.cache.pop((_LAST_BATCH, self), None)

    def _note_last_batch(self, context: ExecutionContext) -> None:
        context.cache[_LAST_BATCH, self] = True

    async def accepted(
        self, rows: Sequence[Row], context: ExecutionContext, verifier: TargetCode | None = None
    ) -> tuple[list[Row], SqlError | None]:
        """Verify rows as ``TargetCode.verified`` does, then against the views' check options.

        The standard tests these last: a row that only they refuse is returned with the fault, so
        that it is written, and meets the unique indexes, before the fault is raised.
        """
        done, fault = await (verifier or self.target).permitted(self.policy_check, rows, context)
        if self.view_check is not None:
            inside, outside = await until_fault(self.view_check, done, context)
            if outside is not None:
                return done[: len(inside) + 1], outside
        return done, fault

    def foreign_change(self) -> ForeignChange:
        """Return what it asks of a foreign table's wrapper."""
        triggers, operation = self.target.triggers, self.verb.upper()
        returns = self.is_returned or self.returning is not None or self.view_check is not None
        assigned = self.operations.get(operation, frozenset())
        if triggers is not None and triggers.of("AFTER", "ROW", operation, assigned):
            returns = True
        if self.before and operation == "UPDATE":
            assigned = frozenset(column.position for column in self.target.table.visible_columns)
        return ForeignChange(self.verb, returns, assigned)

    def foreign_details(self) -> Details:
        """Return what a foreign table's wrapper adds to EXPLAIN VERBOSE."""
        writer = self.target.foreign
        return [] if writer is None else writer.details(self.foreign_change())

    async def write_foreign(
        self, rows: list[Row], context: ExecutionContext
    ) -> tuple[list[int], list[Row]]:
        """Hand rows to a wrapper; returns the places of those it has written, and them as it has.

        Its server may change them, so the views' check options come afterwards.
        """
        writer, fault = self.target.foreign, None
        assert writer is not None
        if self.verb != "Delete":
            rows, fault = await self.target.permitted(self.policy_check, rows, context)
        if fault is not None:
            raise fault
        results = await writer.write(context, self.foreign_change(), rows)
        written = [row for row in results if row is not None]
        if self.view_check is not None:
            for row in written:
                await run_code(self.view_check, row, context)
        return [at for at, row in enumerate(results) if row is not None], written

    @abstractmethod
    async def apply(
        self, rows: list[Row], context: ExecutionContext, changes: ChangeNotes | None
    ) -> list[Row]:
        """Write a batch; returns what RETURNING is computed from, one per affected row."""


async def _one_by_one(operator: RunningNode) -> Batches:
    try:
        while rows := await operator.next_batch():
            for row in rows:
                yield [row]
    finally:
        operator.close()


@dataclass(frozen=True, slots=True)
class ConflictCode:
    """ON CONFLICT: over ``existing + excluded`` rows; without ``assign`` DO NOTHING.

    ``strength`` is how an existing row is locked; None: not at all. Of the ``arbiters`` those with
    a test of the parameters serve only where it is true.
    """

    arbiters: tuple[int, ...]
    assign: LoopCode | None
    where: LoopCode | None
    changed: frozenset[int]
    strength: LockStrength | None
    tests: dict[int, LoopCode]
    views: tuple[tuple[str, LoopCode], ...] = ()
    """The views that are written through, and whether each shows the existing row."""
    returns_old: bool = False
    """Whether RETURNING is computed from rows that ``with_old`` makes."""

    @property
    def rule(self) -> ConflictRule:
        """What storage has to know of it."""
        return ConflictRule(self.arbiters, self.strength, self.changed)

    async def chosen(self, context: ExecutionContext) -> tuple[int, ...]:
        """Return the arbiters of this execution; 42P10 when none is left."""
        found = []
        for index in self.arbiters:
            test = self.tests.get(index)
            holds = test is None or test.call(context)
            if test is not None and test.is_async:
                holds = await holds  # type: ignore[misc]
            if holds:
                found.append(index)
        if not found:
            raise no_arbiter()
        return tuple(found)


def with_old(new: Row, old: Row | None) -> Row:
    """Return an upserted row, the one that it has replaced, and ``ConflictPlan.presence``."""
    return new + (None,) * (len(new) + 1) if old is None else (*new, *old, True)


class InsertNode(ModifyNode):
    """INSERT. The input's rows are whole table rows."""

    verb = "Insert"

    def __init__(
        self,
        layout: Sequence[int],
        child: PlanNode,
        target: TargetCode,
        returning: LoopCode | None,
        conflict: ConflictCode | None,
    ) -> None:
        super().__init__(layout, child, target, returning)
        self._conflict = conflict

    async def apply(
        self, rows: list[Row], context: ExecutionContext, changes: ChangeNotes | None
    ) -> list[Row]:
        """Verify and insert; conflicting rows are skipped or updated."""
        if not self.before:
            return await self._insert(rows, context, changes)
        done: list[Row] = []
        for _, decided in self.target.decided(self.before, None, rows, context):
            done += await self._insert(decided, context, changes)
            await context.checkpoint()
        return done

    def foreign_change(self) -> ForeignChange:
        """Return what it asks of a wrapper; a foreign table has no index to name as an arbiter."""
        return super().foreign_change()._replace(skips_conflicts=self._conflict is not None)

    async def _insert(
        self, rows: list[Row], context: ExecutionContext, changes: ChangeNotes | None
    ) -> list[Row]:
        target = self.target
        if target.foreign is not None:
            _, rows = await self.write_foreign(rows, context)
            if changes is not None:
                changes.inserted(rows)
            return rows
        if self._conflict is not None:
            return await self._insert_each(rows, self._conflict, context, changes)
        rows, fault = await self.accepted(rows, context)
        is_last = self.has_one_batch or (_LAST_BATCH, self) in context.cache
        is_plain = fault is None and AFTER not in context.cache
        if is_last and is_plain and type(changes) is StatementChanges and changes.work.outgoing:
            await self._lock_with_parents(rows, changes, context)
        await target.insert(rows, context)
        if fault is not None:
            raise fault
        if changes is not None:
            changes.inserted(rows)
        return rows

    async def _lock_with_parents(
        self, rows: list[Row], changes: StatementChanges, context: ExecutionContext
    ) -> None:
        """Request the rows' keys together with the parents that the statement's end will lock."""
        early = context.store.early_locks
        if early is not None and self.may_lock_early:
            if early.is_remote(self.target.table):
                early.want_writes(self.target.access, (), rows)
            changes.work.want_parents_of(rows, early, context)
            await early.take()

    def want_conflicts(self, rows: Sequence[Row], early: EarlyLocks) -> None:
        """Announce rows for ON CONFLICT, unless something else is locked or run between them."""
        target, conflict = self.target, self._conflict
        is_plain = not (target.exclusions or target.foreign) and (
            target.triggers is None or not target.triggers.has_row_triggers
        )
        if conflict is not None and is_plain:
            early.want_conflicts(target.access, rows, conflict.rule)

    async def _insert_each(
        self,
        rows: list[Row],
        conflict: ConflictCode,
        context: ExecutionContext,
        changes: ChangeNotes | None,
    ) -> list[Row]:
        if conflict.tests:
            conflict = replace(conflict, arbiters=await conflict.chosen(context), tests={})
        rows, fault = await self.target.permitted(self.policy_check, rows, context)
        done = []
        is_batch = self.may_lock_early and len(rows) > 1
        early = early_locks(self.target.table, context) if is_batch else None
        windows = None if early is None else Windows(early, len(rows))
        for at, row in enumerate(rows):
            if windows is not None and (window := windows.due(at)):
                self.want_conflicts(rows[window], windows.early)
                await windows.early.take()
            result = await self._insert_one(row, conflict, context, changes)
            if result is not None:
                done.append(result)
        if early is not None:
            early.release()
        if fault is not None:
            raise fault
        return done

    async def _insert_one(
        self,
        row: Row,
        conflict: ConflictCode,
        context: ExecutionContext,
        changes: ChangeNotes | None,
    ) -> Row | None:
        target = self.target
        store = context.store
        violation = None
        if target.exclusions:
            ids, does_update = conflict.arbiters, conflict.assign is not None
            arbiters = [e for e in target.exclusions if not ids or e.definition.index_id in ids]
            if await is_excluded(arbiters, row, context, does_update=does_update):
                return None
            others = [each for each in target.exclusions if each not in arbiters]
            violation = await first_violation(others, None, row, context)
        existing = await store.insert_or_conflict(
            target.access, row, conflict.arbiters, conflict.strength
        )
        if existing is None:
            if violation is not None:
                raise violation
            if self.view_check is not None:
                await run_code(self.view_check, row, context)
            if changes is not None:
                changes.inserted([row])
            return with_old(row, None) if conflict.returns_old else row
        if conflict.assign is None:
            return None
        table = target.table
        if store.written_by_command(table, existing) or store.written_by_nested(table, existing):
            raise CardinalityViolation(
                "ON CONFLICT DO UPDATE command cannot affect row a second time",
                hint="Ensure that no rows proposed for insertion within the same command have "
                "duplicate constrained values.",
            )
        both = existing + row
        for view, shows in conflict.views:
            if not await run_code(shows, both, context):
                raise ObjectNotInPrerequisiteState(
                    f'conflicting row is not visible through view "{view}"'
                )
        if conflict.where is not None and not await run_code(conflict.where, both, context):
            return None
        new = await run_code(conflict.assign, both, context)
        if target.triggers is not None:
            new = await self._decide_update(existing, new, context)
            if new is None:
                return None
        if target.fits is not None and not target.fits(new):
            raise FeatureNotSupported(
                "invalid ON UPDATE specification",
                detail="The result tuple would appear in a different partition than the original "
                "tuple.",
            )
        verified, fault = await target.permitted(self.conflict_policy_check, (new,), context)
        if fault is not None:
            raise fault
        new = verified[0]
        await target.update([existing], [new], context, has_run_programs=self.runs_programs)
        if self.view_check is not None:
            await run_code(self.view_check, new, context)
        if changes is not None:
            changes.updated([existing], [new], conflict.changed)
        result: Row = with_old(new, existing) if conflict.returns_old else new
        return result

    async def _decide_update(self, old: Row, new: Row, context: ExecutionContext) -> Row | None:
        """Fire the BEFORE triggers of DO UPDATE."""
        target = self.target
        decided = decide(target.before("UPDATE", self.operations["UPDATE"]), old, new, context)
        if decided is not None:
            refuse_changed(target.table, old, context, "updated")
            await target.lock_moved([old], [decided], context)
        return decided


class TargetPlaces:
    """Where the input rows of an UPDATE or DELETE have the target table's columns.

    ``is_joined``: the input may bring a target row more than once. ``is_whole``: an input row is
    the target row and nothing else.
    """

    def __init__(self, positions: Sequence[int], input_width: int, *, is_joined: bool) -> None:
        self.positions = tuple(positions)
        self.is_joined = is_joined
        self.is_whole = not is_joined and self.positions == tuple(range(input_width))

    def old_row(self, joined: Row) -> Row:
        """Return the target's part of a joined row."""
        return tuple([joined[p] for p in self.positions])

    def renewed(self, joined: Row, current: Row) -> Row:
        """Put another version of the target row into a joined row."""
        fresh = list(joined)
        for position, value in zip(self.positions, current, strict=True):
            fresh[position] = value
        return tuple(fresh)


class ChangeNode(ModifyNode):
    """UPDATE or DELETE: locks the target's rows, rechecks changed ones, and applies ``action``."""

    def __init__(
        self,
        layout: Sequence[int],
        child: PlanNode,
        target: TargetCode,
        returning: LoopCode | None,
        *,
        action: ChangeAction,
        places: TargetPlaces,
        condition: LoopCode | None,
    ) -> None:
        super().__init__(layout, child, target, returning)
        self.verb = action.verb
        self.action = action
        self.places = places
        self.condition = condition

    def begin(self, context: ExecutionContext) -> ChangeNotes | None:
        """Begin an execution."""
        self.forget_rows(context)
        return self.target.begin(self.operations, context)

    def forget_rows(self, context: ExecutionContext) -> None:
        """Note that no row has come yet."""
        context.cache[self] = set()

    async def locked(
        self, rows: list[Row], context: ExecutionContext
    ) -> tuple[list[Row], list[Row]]:
        """Lock the target rows; returns (newest target rows, joined rows with them in place)."""
        olds = joined = rows
        if not self.places.is_whole:
            if len(context.cache[self]) > FEW_KEYS:
                await put_touched_aside(self, context)
            olds, joined = self._targets(rows, context)
        if self.target.foreign is not None:
            return olds, joined  # They were locked when they were read.
        results = await self.action.lock(self, olds, joined, context)
        if not any(map(_has_changed, results)):
            return olds, joined
        newest, final = [], []
        for (current, changed), row in zip(results, joined, strict=True):
            if (changed and self._is_done(self.places.old_row(row), context)) or current is None:
                continue
            if changed:
                row = self.places.renewed(row, current)  # noqa: PLW2901
                if self.condition is not None and not await run_code(self.condition, row, context):
                    continue
            newest.append(current)
            final.append(row)
        return newest, final

    async def want(self, rows: list[Row], early: EarlyLocks, context: ExecutionContext) -> None:
        """Announce the locks that ``apply`` will need for these rows."""
        await self.action.want(self, rows, early, context)

    def _targets(self, rows: list[Row], context: ExecutionContext) -> tuple[list[Row], list[Row]]:
        """Return the target rows that come for the first time, and the rows that they are in."""
        key, present = self.target.table.clustering_key, never_null_position(self.target.table)
        positions, is_joined = self.places.positions, self.places.is_joined
        touched: set[Row] = context.cache[self]
        earlier = context.cache.get(TOUCHED_EARLIER)
        olds, joined = [], []
        for row in rows:
            old = tuple([row[p] for p in positions])
            if is_joined:
                identity = tuple([old[p] for p in key])
                if identity in touched or old[present] is None:
                    continue
                if earlier is not None and earlier.get((id(self), *identity)):
                    continue
                touched.add(identity)
            olds.append(old)
            joined.append(row)
        return olds, joined

    def _is_done(self, old: Row, context: ExecutionContext) -> bool:
        """Tell whether another part of the statement has changed a row; 27000 if a program has."""
        participle = "updated" if self.before else f"{self.verb.lower()}d"
        refuse_changed(self.target.table, old, context, participle)
        return bool(context.store.written_by_command(self.target.table, old))

    async def apply(
        self, rows: list[Row], context: ExecutionContext, changes: ChangeNotes | None
    ) -> list[Row]:
        """Lock, then change."""
        olds, joined = await self.locked(rows, context)
        return await self.action.write(self, olds, joined, context, changes) if olds else []


class ChangeAction:
    """What a ``ChangeNode`` does to its target rows: how it locks them, and how it writes them."""

    verb: ClassVar[str]
    purpose: ClassVar[str]

    def __init__(self, strength: LockStrength) -> None:
        self._strength = strength

    async def lock(
        self, node: ChangeNode, olds: list[Row], joined: list[Row], context: ExecutionContext
    ) -> list[LockedRow]:
        """Lock target rows in the strength that the change needs."""
        del joined
        locked: list[LockedRow] = await context.store.lock(
            node.target.table, olds, self._strength, "wait", self.purpose
        )
        return locked

    async def want(
        self, node: ChangeNode, joined: list[Row], early: EarlyLocks, context: ExecutionContext
    ) -> None:
        """Announce the locks that these joined rows will need."""
        del context
        table, olds = node.target.table, list(map(node.places.old_row, joined))
        early.want_rows(table, [clustering_key(table, old) for old in olds], self._strength)
        if self.verb == "Delete":
            early.want_writes(node.target.access, olds, ())

    @abstractmethod
    async def write(
        self,
        node: ChangeNode,
        olds: list[Row],
        joined: list[Row],
        context: ExecutionContext,
        changes: ChangeNotes | None,
    ) -> list[Row]:
        """Change locked rows; returns what RETURNING is computed from."""


class UpdateAction(ChangeAction):
    """UPDATE. ``assign(row, context)`` makes the new row of a joined row.

    RETURNING sees new row + joined row.

    Rows whose keys are assigned what they are already need the weaker lock only, as in PostgreSQL:
    object mappers assign all columns, and children of such a row must not wait. ``keys`` are the
    assigned key columns and what computes their values, None where only the lock tells.
    """

    verb = "Update"
    purpose = "updating"
    drawn: tuple[int, ...] = ()
    """The sequences that ``assign`` draws from for each row (``sql.planner.analysis.draws``)."""

    def __init__(
        self,
        strength: LockStrength,
        assign: LoopCode,
        changed: frozenset[int],
        keys: tuple[tuple[int, ...], LoopCode] | None,
    ) -> None:
        super().__init__(strength)
        self.keys = keys
        self.assign = assign
        self.changed = changed

    async def lock(
        self, node: ChangeNode, olds: list[Row], joined: list[Row], context: ExecutionContext
    ) -> list[LockedRow]:
        """Lock target rows, weakly where their keys stay."""
        if self.keys is None or self._strength != "update":
            return await super().lock(node, olds, joined, context)
        early = early_locks(node.target.table, context) if len(olds) > 1 else None
        # If early locks are held, a caller has announced these rows together with others.
        windows = None if early is None or early.are_held else Windows(early, len(olds))
        table, store = node.target.table, context.store
        locked: list[LockedRow] = []
        try:
            for at, (old, row) in enumerate(zip(olds, joined, strict=True)):
                if windows is not None and (window := windows.due(at)):
                    await self.want(node, joined[window], windows.early, context)
                    await windows.early.take()
                strength = await self._strength_for(old, row, context)
                (result,) = await store.lock(table, [old], strength, "wait", self.purpose)
                newest = result.row
                if strength != "update" and result.changed and newest is not None:
                    # Its keys may have been changed since: then the weaker lock is not enough.
                    strength = await self._strength_for(newest, row, context)
                    if strength == "update":
                        (again,) = await store.lock(table, [newest], strength, "wait", self.purpose)
                        result = LockedRow(again.row, changed=True)
                locked.append(result)
        finally:
            if windows is not None:
                windows.early.release()
        return locked

    async def want(
        self, node: ChangeNode, joined: list[Row], early: EarlyLocks, context: ExecutionContext
    ) -> None:
        """Announce the locks that these joined rows will need, each in its strength."""
        if self.keys is None or self._strength != "update":
            await super().want(node, joined, early, context)
            return
        table = node.target.table
        for row in joined:
            old = node.places.old_row(row)
            strength = await self._strength_for(old, row, context)
            early.want_rows(table, (clustering_key(table, old),), strength)

    async def _strength_for(self, old: Row, joined: Row, context: ExecutionContext) -> LockStrength:
        """Return the lock that a row needs: the strong one only if its keys change."""
        assert self.keys is not None
        positions, assign = self.keys
        try:
            values = await run_code(assign, joined, context)
        except SqlError:
            return "update"  # The assignment says so itself, under the lock.
        same = all(old[p] == value for p, value in zip(positions, values, strict=True))
        return "no key update" if same else "update"

    async def write(
        self,
        node: ChangeNode,
        olds: list[Row],
        joined: list[Row],
        context: ExecutionContext,
        changes: ChangeNotes | None,
    ) -> list[Row]:
        """Compute, verify, write."""
        if self.drawn:
            with context.session.drawing(self.drawn, len(joined)):
                assigned, fault = await until_fault(self.assign, joined, context)
        else:
            assigned, fault = await until_fault(self.assign, joined, context)
        if fault is not None:
            olds, joined = olds[: len(assigned)], joined[: len(assigned)]
        if node.before or node.runs_programs:
            done = []
            for places, news in node.target.decided(node.before, olds, assigned, context):
                kept, rows = [olds[at] for at in places], [joined[at] for at in places]
                await node.target.lock_moved(kept, news, context)
                done += await self.store_rows(node, kept, news, rows, context, changes)
                await context.checkpoint()
        else:
            done = await self.store_rows(node, olds, assigned, joined, context, changes)
        if fault is not None:
            raise fault
        return done

    async def store_rows(
        self,
        node: ChangeNode,
        olds: list[Row],
        assigned: list[Row],
        joined: list[Row],
        context: ExecutionContext,
        changes: ChangeNotes | None,
    ) -> list[Row]:
        """Verify and write rows as assignments and triggers have left them."""
        if node.target.foreign is not None:
            at = node.target.table.clustering_key[0]
            pairs = zip(olds, assigned, strict=True)
            named = [(*new[:at], old[at], *new[at + 1 :]) for old, new in pairs]
            places, news = await node.write_foreign(named, context)
            olds, joined = [olds[at] for at in places], [joined[at] for at in places]
        else:
            verifier, assigned = node.target.for_update(olds, assigned, node.operations["UPDATE"])
            news, fault = await node.accepted(assigned, context, verifier)
            if fault is not None:
                olds = olds[: len(news)]
            await node.target.update(olds, news, context, has_run_programs=node.runs_programs)
            if fault is not None:
                raise fault
        if changes is not None:
            changes.updated(olds, news, self.changed)
        if node.returning is None:
            return news  # Only counted.
        return [new + row for new, row in zip(news, joined, strict=True)]


class DeleteAction(ChangeAction):
    """DELETE. RETURNING sees the joined row."""

    verb = "Delete"
    purpose = "deleting"

    async def write(
        self,
        node: ChangeNode,
        olds: list[Row],
        joined: list[Row],
        context: ExecutionContext,
        changes: ChangeNotes | None,
    ) -> list[Row]:
        """Delete."""
        if node.target.foreign is not None:
            return await self._delete_foreign(node, olds, joined, context, changes)
        if node.before:
            places = await node.target.delete_each(node.before, olds, context, changes)
            return [joined[at] for at in places]
        await context.store.delete(node.target.access, olds)
        if changes is not None:
            changes.deleted(olds)
        return joined

    async def _delete_foreign(
        self,
        node: ChangeNode,
        olds: list[Row],
        joined: list[Row],
        context: ExecutionContext,
        changes: ChangeNotes | None,
    ) -> list[Row]:
        done = []
        for old, row in zip(olds, joined, strict=True):
            if node.before and decide(node.before, old, None, context) is None:
                continue
            _, deleted = await node.write_foreign([old], context)
            if deleted:
                done.append(row)
                if changes is not None:
                    changes.deleted(deleted)
        return done
