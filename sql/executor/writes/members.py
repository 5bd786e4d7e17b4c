"""The tables that a statement writes by naming their ancestor, and what it notes of their rows.

A statement is compiled once, over rows as the named table lays them out. A *member* adds what is
its own: storage, constraints, foreign keys and row triggers. Statement triggers and transition
tables are the named table's alone.

Source: PostgreSQL docs, "Overview of Trigger Behavior".
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, Protocol

from sql.executor.constraints.foreign_keys import StatementChanges
from sql.executor.joins.join import LoopCode
from sql.executor.writes.routing import Conversion, RowRouter
from sql.executor.writes.table_events import TableEvents
from sql.executor.writes.target import ChangeNotes, TargetCode
from sql.executor.writes.triggers import NO_COLUMNS
from sql.types.base import Row

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from sql.catalog.descriptor import Table
    from sql.functions.context import ExecutionContext

_ROW_OPERATIONS: Final = {"INSERT": NO_COLUMNS, "DELETE": NO_COLUMNS}
"""What a member sees of a row that moves."""


@dataclass(frozen=True, slots=True)
class TreeMemberCode:
    """One table with rows; ``target`` has its row triggers only.

    ``changed`` gives its columns that change with some of the named table's, ``index_of`` its
    index that stands for one of the named table's.
    """

    target: TargetCode
    to_named: Conversion
    to_own: Conversion
    replaced: Callable[[Row, Row], Row]
    changed: Callable[[frozenset[int]], frozenset[int]]
    index_of: Callable[[int], int]

    def operations(self, named: Mapping[str, frozenset[int]]) -> dict[str, frozenset[int]]:
        """Return what a statement may do to its rows."""
        return {**_ROW_OPERATIONS, "UPDATE": self.changed(named.get("UPDATE", NO_COLUMNS))}

    def on_named(self, code: LoopCode | None) -> LoopCode | None:
        """Adapt what takes a row of the named table, followed by ``tableoid``, to its own rows."""
        if code is None:
            return None
        call, to_named, origin = code.call, self.to_named, (self.target.table.id,)
        return LoopCode(
            lambda row, context: call(to_named(row) + origin, context), is_async=code.is_async
        )


class TreeMembers(Protocol):
    """The members below one named table, each compiled when a row first comes to it."""

    @property
    def router(self) -> RowRouter:
        """Where the named table's rows belong."""

    @property
    def can_tell_order(self) -> bool:
        """Whether a trigger may notice in which order rows of different members are written."""

    def of(self, table_id: int) -> TreeMemberCode:
        """Return one of them."""


class HierarchyNotes:
    """What one execution notes. Implements ``ChangeNotes`` for the named table's triggers."""

    __slots__ = ("_by_member", "_context", "_events", "_operations", "is_merge", "is_moving")

    def __init__(
        self,
        named: TargetCode,
        operations: Mapping[str, frozenset[int]],
        context: ExecutionContext,
        *,
        is_merge: bool = False,
    ) -> None:
        """Begin the statement, with its BEFORE triggers."""
        self._operations = operations
        self._context = context
        self._by_member: dict[int, TreeMemberNotes] = {}
        self.is_merge = is_merge
        """Transition tables show a row that MERGE moves as deleted and inserted, not as updated."""
        self.is_moving = False
        """While set, rows that go and come are those of an UPDATE, which is noted apart."""
        self._events = None
        if named.triggers is not None:
            self._events = TableEvents(named.table, named.triggers, None, operations, context)
            self._events.begin()

    def of(self, member: TreeMemberCode) -> TreeMemberNotes:
        """Return the notes of a member."""
        target = member.target
        found = self._by_member.get(target.table.id)
        if found is None:
            own = target.begin(member.operations(self._operations), self._context)
            if isinstance(own, TableEvents):
                own.captures = False
            found = self._by_member[target.table.id] = TreeMemberNotes(self, member, own)
        return found

    @property
    def captures(self) -> bool:
        """Whether the rows that members write now go to transition tables as they are."""
        return self._events is not None and not self.is_moving

    def inserted(self, rows: Sequence[Row]) -> None:
        """Add rows of the named table to its transition tables."""
        if self._events is not None:
            self._events.capture("INSERT", (), rows)

    def updated(self, olds: Sequence[Row], news: Sequence[Row], _changed: frozenset[int]) -> None:
        """Add updated ones."""
        if self._events is not None:
            self._events.capture("UPDATE", olds, news)

    def deleted(self, rows: Sequence[Row]) -> None:
        """Add deleted ones."""
        if self._events is not None:
            self._events.capture("DELETE", rows, ())

    def moved(self, olds: Sequence[Row], news: Sequence[Row], _root: Table) -> None:
        """Add ones that have changed partitions: they are updated too."""
        self.updated(olds, news, NO_COLUMNS)

    async def end(self, context: ExecutionContext) -> None:
        """Do what follows the last row, or leave it to the statement's queue."""
        members, self._by_member = self._by_member, {}
        owns = (n.own.keys if isinstance(n.own, TableEvents) else n.own for n in members.values())
        keys = [each for each in owns if isinstance(each, StatementChanges)]
        if len(keys) > 1:
            await keys[-1].take_cascades(keys)
        for notes in members.values():
            await notes.end(context)
        if self._events is not None:
            await self._events.end(context)


@dataclass(frozen=True, slots=True)
class TreeMemberNotes:
    """Implements ``sql.executor.writes.target.ChangeNotes``."""

    whole: HierarchyNotes
    member: TreeMemberCode
    own: ChangeNotes | None

    def inserted(self, rows: Sequence[Row]) -> None:
        """Note inserted rows."""
        if self.whole.captures:
            self.whole.inserted(self._named(rows))
        if self.own is not None:
            self.own.inserted(rows)

    def updated(self, olds: Sequence[Row], news: Sequence[Row], changed: frozenset[int]) -> None:
        """Note rows that were updated where they are."""
        if self.whole.captures:
            self.whole.updated(self._named(olds), self._named(news), NO_COLUMNS)
        if self.own is not None:
            self.own.updated(olds, news, changed)

    def deleted(self, rows: Sequence[Row]) -> None:
        """Note deleted rows."""
        if self.whole.captures:
            self.whole.deleted(self._named(rows))
        if self.own is not None:
            self.own.deleted(rows)

    def moved(self, olds: Sequence[Row], news: Sequence[Row], root: Table) -> None:
        """Note rows that have left."""
        if self.own is not None:
            self.own.moved(olds, news, root)

    async def end(self, context: ExecutionContext) -> None:
        """See to its foreign keys."""
        if self.own is not None:
            await self.own.end(context)

    def _named(self, rows: Sequence[Row]) -> list[Row]:
        return list(map(self.member.to_named, rows))
