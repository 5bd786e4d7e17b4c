"""The emitters of INSERT, UPDATE and DELETE, and the work that their text calls.

A write collects the rows of its input, and then does to all of them what its operator does to one
batch (``sql.executor.writes.modify``), with the same generated functions. It gives one row for each
affected row: that of RETURNING, or the table's if there is none.

Left to operators are statement triggers, BEFORE DELETE triggers, exclusion and deferrable unique
constraints, foreign tables, and statements that name a partitioned table.
"""

# ruff: noqa: SLF001  an emitter is a second form of its operator

from __future__ import annotations

from itertools import repeat
from typing import TYPE_CHECKING, Any, Final

from sql.catalog.key_versions.input_records import may_differ
from sql.catalog.keys import key_positions, never_null_position
from sql.executor.at_once import GivesUp, at_once
from sql.executor.writes.modify import ChangeNode, InsertNode, UpdateAction, with_old
from sql.executor.writes.triggers import decide, picker
from sql.planner.compiled_plans.after_triggers import ShortTriggers
from sql.planner.compiled_plans.foreign_keys import WRITE_COST, ShortKeys
from sql.planner.compiled_plans.writer import Flow, NotCompilable

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from sql.executor.joins.join import LoopCode
    from sql.executor.store import LockStrength
    from sql.executor.writes.modify import ConflictCode, ModifyNode
    from sql.functions.context import ExecutionContext
    from sql.planner.compiled_plans.after_triggers import RowEvent
    from sql.planner.compiled_plans.writer import Emitter, PlanWriter
    from sql.types.base import Row

    _OfRow = Callable[[Row, ExecutionContext], Any]
    _Events = list[RowEvent] | None


def _plain(code: LoopCode) -> _OfRow:
    """Return a generated function of one row as one that is not awaited."""
    call = code.call
    return (lambda row, context: at_once(call(row, context))) if code.is_async else call


def _verifier(node: ModifyNode, policy: LoopCode | None) -> _OfRow:
    """Return what completes a new row, and raises if a constraint, policy or view refuses it."""
    verify = _plain(node.target.verify)
    if policy is None and node.view_check is None:
        return verify
    complete = None if node.target.complete is None else _plain(node.target.complete())
    permit = None if policy is None else _plain(policy)
    check_views = None if node.view_check is None else _plain(node.view_check)

    def verify_all(row: Row, context: ExecutionContext) -> Row:
        if permit is not None:
            permit(row if complete is None else complete(row, context), context)
        verified: Row = verify(row, context)
        if check_views is not None:
            check_views(verified, context)
        return verified

    return verify_all


class ShortWrite:
    """What the three statements share."""

    def __init__(self, node: ModifyNode) -> None:
        target = self._target = node.target
        table = target.table
        if node.runs_programs or target.foreign or target.exclusions:
            raise NotCompilable
        if may_differ(table) or any(index.deferrable for index in table.indexes):
            raise NotCompilable
        if target.exempt is not None:
            raise NotCompilable
        self._table, self._access = table, target.access
        keys = None if target.foreign_keys is None else ShortKeys(target.foreign_keys)
        self.after = ShortTriggers.of(node, keys)
        self._keys = keys if self.after is None else None
        assigned = node.operations.get("UPDATE")
        self._before_update = () if assigned is None else target.before("UPDATE", assigned)
        self._unique_keys = picker(sorted(key_positions(table)))

    def run(self, rows: list[Row], context: ExecutionContext, events: _Events) -> list[Row]:
        """Write the input's rows, and return what RETURNING is computed from.

        If it has triggers to fire ``after`` that, it adds the old and new rows to ``events``.
        """
        raise NotImplementedError

    def _decide_update(self, old: Row, new: Row, context: ExecutionContext) -> Row | None:
        """Fire the BEFORE triggers of a locked row, and lock it more if they change its keys."""
        decided = decide(self._before_update, old, new, context)
        if decided is not None and self._unique_keys(old) != self._unique_keys(decided):
            context.store.lock_now(self._table, (old,), "update")
        return decided


class ShortInsert(ShortWrite):
    """INSERT."""

    def __init__(self, node: InsertNode) -> None:
        super().__init__(node)
        self._before = node.before
        self._verify = _verifier(node, node.policy_check)

    def _accepted(self, rows: list[Row], context: ExecutionContext) -> list[Row]:
        if self._before:
            rows = [new for row in rows if (new := decide(self._before, None, row, context))]
        verify = self._verify
        return [verify(row, context) for row in rows]

    def run(self, rows: list[Row], context: ExecutionContext, events: _Events) -> list[Row]:
        """Insert rows, and return them as they are stored."""
        rows = self._accepted(rows, context)
        if rows:
            context.store.insert_now(self._access, rows)
            if self._keys is not None:
                self._keys.inserted(rows, context)
            if events is not None:
                events += zip(repeat(None), rows)
        return rows


class ShortUpsert(ShortInsert):
    """INSERT with ON CONFLICT."""

    def __init__(self, node: InsertNode, conflict: ConflictCode) -> None:
        super().__init__(node)
        if conflict.tests or conflict.views or node.view_check is not None:
            raise NotCompilable
        self._returns_old = conflict.returns_old
        self._rule = conflict.arbiters, conflict.strength
        self._assign = None if conflict.assign is None else _plain(conflict.assign)
        self._where = None if conflict.where is None else _plain(conflict.where)
        self._verify_update = _verifier(node, node.conflict_policy_check)
        self._may_postpone = (
            self._where is None
            and self._target.triggers is None
            and all(
                index.predicate is None and all(key.position >= 0 for key in index.keys)
                for index in self._table.indexes
                if index.unique
            )
        )
        """No later row depends on an update that keeps its unique keys, unless it has the same."""

    def run(self, rows: list[Row], context: ExecutionContext, events: _Events) -> list[Row]:
        """Insert rows or update those in their way, and return all that are written."""
        store, access = context.store, self._access
        written, inserted, olds, news = [], [], [], []
        done, keys_of = 0, self._unique_keys
        for row in self._accepted(rows, context):
            old = store.conflict_now(access, row, *self._rule)
            if old is None:
                store.insert_now(access, (row,))
                inserted.append(row)
                written.append(row)
            elif (new := self._replacement(old, row, context)) is not None:
                olds.append(old)
                news.append(new)
                written.append(new)
                if not self._may_postpone or keys_of(old) != keys_of(new):
                    store.update_now(access, olds[done:], news[done:])
                    done = len(olds)
            else:
                continue
            if events is not None:
                events.append((old, written[-1]))
            if self._returns_old:
                written[-1] = with_old(written[-1], old)
        if done < len(olds):
            store.update_now(access, olds[done:], news[done:])
        if self._keys is not None:
            self._keys.updated(olds, news, context, inserted)
        return written

    def _replacement(self, old: Row, excluded: Row, context: ExecutionContext) -> Row | None:
        """Return what DO UPDATE makes of a locked row; None if the row stays."""
        if self._assign is None:
            return None
        if context.store.written_by_command(self._table, old):
            raise GivesUp
        both = old + excluded
        if self._where is not None and not self._where(both, context):
            return None
        new = self._assign(both, context)
        if self._target.triggers is not None:
            new = self._decide_update(old, new, context)
        if new is None:
            return None
        if self._target.fits is not None and not self._target.fits(new):
            raise GivesUp
        verified: Row = self._verify_update(new, context)
        return verified


class ShortChange(ShortWrite):
    """What UPDATE and DELETE share."""

    def __init__(self, node: ChangeNode) -> None:
        super().__init__(node)
        self._is_whole = node.places.is_whole
        self._old_row = picker(list(node.places.positions))
        self._clustering_of = picker(list(self._table.clustering_key))
        self._present = never_null_position(self._table)
        self._strength = node.action._strength

    def _targets(self, rows: list[Row]) -> tuple[list[Row], list[Row]]:
        """Return each target row once, and the input rows in which they come first."""
        if self._is_whole:
            return rows, rows
        firsts: dict[Row, tuple[Row, Row]] = {}
        for row in rows:
            old = self._old_row(row)
            if old[self._present] is not None:
                firsts.setdefault(self._clustering_of(old), (old, row))
        return [old for old, _ in firsts.values()], [row for _, row in firsts.values()]


class ShortUpdate(ShortChange):
    """UPDATE."""

    def __init__(self, node: ChangeNode, action: UpdateAction) -> None:
        super().__init__(node)
        self._assign = _plain(action.assign)
        self._verify = _verifier(node, node.policy_check)
        self._is_returned = node.returning is not None
        self._assigned_keys = None
        """Gives a row's assigned keys, if only a row in which they change needs the strong lock."""
        if action.keys is not None and self._strength == "update":
            self._assigned_keys = picker(list(action.keys[0]))

    def run(self, rows: list[Row], context: ExecutionContext, events: _Events) -> list[Row]:
        """Update the target rows, and return what RETURNING is computed from."""
        olds, rows = self._targets(rows)
        if not olds:
            return []
        store, assign, verify = context.store, self._assign, self._verify
        if (keys_of := self._assigned_keys) is None:
            store.lock_now(self._table, olds, self._strength)
            news = [assign(row, context) for row in rows]
        else:
            news = [assign(row, context) for row in rows]
            by_strength: dict[LockStrength, list[Row]] = {}
            for old, new in zip(olds, news, strict=True):
                is_same = keys_of(old) == keys_of(new)
                by_strength.setdefault("no key update" if is_same else "update", []).append(old)
            for strength, locked in by_strength.items():
                store.lock_now(self._table, locked, strength)
        if self._before_update:
            pairs = zip(olds, news, strict=True)
            news = [self._decide_update(old, new, context) for old, new in pairs]
            olds = [old for old, new in zip(olds, news, strict=True) if new is not None]
            rows = [row for row, new in zip(rows, news, strict=True) if new is not None]
        news = [verify(new, context) for new in news if new is not None]
        if news:
            store.update_now(self._access, olds, news)
            if self._keys is not None:
                self._keys.updated(olds, news, context)
            if events is not None:
                events += zip(olds, news, strict=True)
        if not self._is_returned:
            return news
        return [new + row for new, row in zip(news, rows, strict=True)]


class ShortDelete(ShortChange):
    """DELETE."""

    def __init__(self, node: ChangeNode) -> None:
        super().__init__(node)
        if node.before:
            raise NotCompilable

    def run(self, rows: list[Row], context: ExecutionContext, events: _Events) -> list[Row]:
        """Delete the target rows, and return what RETURNING is computed from."""
        olds, rows = self._targets(rows)
        if olds:
            context.store.lock_now(self._table, olds, self._strength)
            context.store.delete_now(self._access, olds)
            if self._keys is not None:
                self._keys.deleted(olds, context)
            if events is not None:
                events += zip(olds, repeat(None))
        return rows


def _write(writer: PlanWriter, node: ModifyNode, write: ShortWrite) -> Flow:
    rows = writer.rows(node.children[0])
    writer.line(f"allowance.spend({WRITE_COST:d} * len({rows}))")
    events = "None" if write.after is None else writer.local("[]")
    rows = writer.local(writer.apply(write.run, rows, "context", events))
    if node.returning is not None:
        writer.line(f"if {rows}: {rows} = {writer.invoke(node.returning, rows, 'context')}")
        writer.line(f"if len({rows}) > 1: allowance.spend_on_values({rows})")
    if write.after is not None:
        writer.line(writer.apply(write.after.fire, events, "context"))
    return Flow(rows)


def _insert(writer: PlanWriter, node: InsertNode) -> Iterator[Flow]:
    conflict = node._conflict
    write = ShortInsert(node) if conflict is None else ShortUpsert(node, conflict)
    yield _write(writer, node, write)


def _change(writer: PlanWriter, node: ChangeNode) -> Iterator[Flow]:
    action = node.action
    write = ShortUpdate(node, action) if isinstance(action, UpdateAction) else ShortDelete(node)
    yield _write(writer, node, write)


WRITE_EMITTERS: Final[dict[type, Emitter]] = {InsertNode: _insert, ChangeNode: _change}
