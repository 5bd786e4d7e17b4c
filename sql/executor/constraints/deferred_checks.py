"""The checks and triggers that wait for the end of a transaction, in the order in which they arose.

They are in a log that only a rollback shortens, and whose older part is on disk. The events of one
constraint on one table always run together, so a position tells which of them still wait. Thus a
savepoint costs the same however many there are, and events that have run can wait again.

Source: PostgreSQL docs, "SET CONSTRAINTS".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from sql.catalog.descriptor import ForeignKey
from sql.executor.spilling.backlog import LastingSpool

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from sql.functions.context import ExecutionContext


class Deferrable(Protocol):
    """A constraint, as SET CONSTRAINTS knows it."""

    @property
    def id(self) -> int:
        """Its OID."""

    @property
    def deferrable(self) -> bool:
        """Whether it may wait."""

    @property
    def initially_deferred(self) -> bool:
        """Whether it does unless told otherwise."""


class DeferredEvent(Protocol):
    """Something that a deferred constraint has to do. It is a tuple that can be pickled."""

    @property
    def constraint(self) -> Deferrable:
        """Whose it is."""

    @property
    def table_id(self) -> int:
        """The table whose writing has left it."""

    async def run(self, context: ExecutionContext) -> None:
        """Do it."""


_Kind = tuple[int, int, bool]
"""The table, the constraint, and whether that was initially deferred."""
_Waiting = dict[_Kind, tuple[int, Deferrable]]
"""For each kind, the position from which its events wait. Marks share it, so it never changes."""
_Log = LastingSpool[tuple[_Kind, DeferredEvent]]
DeferredMark = tuple[_Log, int, _Waiting] | None
"""What waited at a savepoint, with the log and its length."""


class DeferredChecks:
    """One transaction's events. Its owner has to ``clear`` it if there is a ``log``.

    ``is_deferred`` tells whether a constraint waits just now.
    """

    def __init__(self, is_deferred: Callable[[Deferrable], bool] | None = None) -> None:
        self._is_deferred = is_deferred or (lambda key: key.initially_deferred)
        self.log: _Log | None = None
        self.waiting: _Waiting = {}

    def defers(self, constraint: Deferrable) -> bool:
        """Tell whether the events of this constraint wait."""
        return constraint.deferrable and self._is_deferred(constraint)

    def add(self, event: DeferredEvent, row_count: int, context: ExecutionContext) -> None:
        """Queue an event that holds so many rows or keys; 53400, 53100."""
        log, constraint = self.log, event.constraint
        if log is None:
            log = self.log = LastingSpool()
        kind = event.table_id, constraint.id, constraint.initially_deferred
        if kind not in self.waiting:
            self.waiting = {**self.waiting, kind: (log.length, constraint)}
            log.may_exceed_limit |= isinstance(constraint, ForeignKey)
        log.add((kind, event), row_count, context)

    def take(self, *, only_immediate: bool) -> Iterable[DeferredEvent]:
        """Remove and give what waits: all, or what is not deferred any more; () if nothing."""
        taken, self.waiting = self.waiting, {}
        if only_immediate:
            self.waiting = {kind: each for kind, each in taken.items() if self.defers(each[1])}
            taken = {kind: each for kind, each in taken.items() if kind not in self.waiting}
        return self._events(taken, min(taken.values())[0]) if taken else ()

    def _events(self, kinds: _Waiting, start: int) -> Iterator[DeferredEvent]:
        entries = enumerate(() if self.log is None else self.log.since(start), start)
        return (event for at, (kind, event) in entries if kind in kinds and at >= kinds[kind][0])

    def mark(self) -> DeferredMark:
        """Return what waits now, for ``restore``."""
        return None if self.log is None else (self.log, self.log.length, self.waiting)

    def has_newer(self, mark: DeferredMark) -> bool:
        """Tell whether an event waits that arose after a mark, even if older ones have run."""
        if mark is None or mark[0] is not self.log:
            return bool(self.waiting)
        return next(self._events(self.waiting, mark[1]), None) is not None

    def restore(self, mark: DeferredMark) -> None:
        """Go back to a mark, any number of times; later marks are void."""
        if mark is None or mark[0] is not self.log:
            self.clear()
        else:
            log, length, self.waiting = mark
            log.keep_first(length)

    def clear(self) -> None:
        """Forget all events, and give the disk back."""
        if self.log is not None:
            self.log.close()
            self.log, self.waiting = None, {}

    def concern(self, table_id: int) -> bool:
        """Tell whether something waits that writing this table has left."""
        return any(kind[0] == table_id for kind in self.waiting)

    def __bool__(self) -> bool:
        """Tell whether any event waits."""
        return bool(self.waiting)

    def __len__(self) -> int:
        """Count the events that wait, by reading the whole log."""
        return sum(1 for _ in self._events(self.waiting, 0))
