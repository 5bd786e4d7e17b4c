"""What a write keeps for later: in memory while it is little, and else in a temporary file.

Events, transition tables, keys and rows wait in ``Spool``s. All those of a statement share one
``Backlog``, which has their account and their file, however many partitions and cascades there are.
A spool's first few items are not measured, so a short statement has no backlog.

Items are pickled. The parts of plans that they name derive from ``PlanPart`` and stay in memory.
"""

from __future__ import annotations

import pickle
from bisect import bisect_right
from contextlib import AbstractContextManager, closing, nullcontext
from io import BytesIO
from itertools import chain, islice
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final, Generic, NamedTuple, Protocol, TypeVar

from sql.executor.node import BATCH_ROWS, FEW_ROWS, datum_bytes, row_bytes
from sql.executor.spilling.external_sort import BY_NUMBER, SortedRuns
from sql.executor.spilling.spill import OverflowingFile, SpillFile
from sql.types.reference import ByReference

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence

    from sql.functions.context import ExecutionContext, Extent, MemoryBudget

BACKLOG: Final = "executor.backlog"
_BACKLOG_SHARE: Final = 4
"""A backlog holds at most this part of the query's memory."""
_SPOOL_BYTES_MAX: Final = 4 << 20
"""A spool writes so much in one call, during which no other session runs."""
_UNMEASURED_ROWS: Final = FEW_ROWS // 4
_Item = TypeVar("_Item")
_first: Final = itemgetter(0)


class PlanPart(ByReference):
    """Something that items name, and that is kept alive for them while they are on disk."""

    __slots__ = ()

    def likeness(self) -> Hashable:
        """Return what is equal for parts that can stand for each other; only one is kept."""
        return id(self)


class _KeepingPickler(pickle.Pickler):
    """Keeps what it refers to: DDL may drop a plan or a type before an item is read again."""

    kept: dict[Hashable, ByReference]

    def reducer_override(self, value: Any) -> Any:
        if not isinstance(value, ByReference):
            return NotImplemented
        likeness = value.likeness() if isinstance(value, PlanPart) else id(value)
        return self.kept.setdefault(likeness, value).__reduce__()


class WrittenItems(NamedTuple):
    """Where a list of items is."""

    file: SpillFile
    block: Extent

    def read(self) -> list[Any]:
        """Return them."""
        items: list[Any] = self.file.read(self.block)
        return items


class Spillable(Protocol):
    """A container whose memory a backlog counts."""

    def spill(self) -> None:
        """Write what it has in memory, and have the backlog ``release`` it."""


class Backlog:
    """The account and the file of some containers."""

    __slots__ = ("_bytes", "_file", "_held", "_kept", "_memory", "_users", "on_close")

    def __init__(self, memory: MemoryBudget) -> None:
        self._memory = memory
        self._file = OverflowingFile(memory)
        self._held: dict[int, tuple[Spillable, int]] = {}
        self._bytes = 0
        self._kept: dict[Hashable, ByReference] = {}
        self._users = 1
        self.on_close: list[Callable[[], None]] = []

    def hold(self, holder: Spillable, byte_count: int, bytes_max: int | None = None) -> None:
        """Account for a container's growth, or have it spill, alone or with all the others."""
        memory, total = self._memory, self._bytes + byte_count
        own = self._held.get(id(holder), (holder, 0))[1] + byte_count
        if memory.new_file is not None:
            if total > memory.limit_bytes // _BACKLOG_SHARE or memory.is_short_for(total):
                holder.spill()
                for other, _ in list(self._held.values()):
                    other.spill()
                return
            if bytes_max is not None and own > bytes_max:
                holder.spill()
                return
        self._held[id(holder)], self._bytes = (holder, own), total
        memory.charge(byte_count)

    def release(self, holder: Spillable, byte_count: int | None = None) -> None:
        """Give back some of a container's memory, or all."""
        _, own = self._held.pop(id(holder), (holder, 0))
        if byte_count is not None and byte_count < own:
            self._held[id(holder)], own = (holder, own - byte_count), byte_count
        self._bytes -= own
        self._memory.release(own)

    def write(self, items: list[Any], *, may_exceed_limit: bool) -> WrittenItems:
        """Put items on disk; 53400 or 53100 if neither the disk nor the memory takes them."""
        data, file = BytesIO(), self._file
        pickler = _KeepingPickler(data, pickle.HIGHEST_PROTOCOL)
        pickler.kept = self._kept
        pickler.dump(items)
        file.may_exceed_limit = may_exceed_limit
        try:
            return WrittenItems(file, file.write_pickled(data.getvalue()))
        except BaseException:
            # The transaction may go on from a savepoint, and a new file then tries the disk again.
            if file.size:
                self.on_close.append(file.close)
                self._file = OverflowingFile(self._memory)
            else:
                file.close()
            raise

    def shared(self) -> Backlog:
        """Return itself for one more user, which has to close it too."""
        self._users += 1
        return self

    def close(self) -> None:
        """Give everything back, unless another user is left."""
        self._users -= 1
        if self._users > 0:
            return
        self._memory.release(self._bytes)
        self._bytes = 0
        self._held.clear()
        self._kept.clear()
        self._file.close()
        while self.on_close:
            self.on_close.pop()()


def backlog_of(context: ExecutionContext) -> Backlog:
    """Return the statement's backlog, which may be new."""
    backlog: Backlog | None = context.cache.get(BACKLOG)
    if backlog is None:
        backlog = context.cache[BACKLOG] = Backlog(context.memory)
    return backlog


def close_backlog(context: ExecutionContext) -> None:
    """End the statement's backlog, if it has one."""
    if BACKLOG in context.cache:
        context.cache.pop(BACKLOG).close()


class Spool(Generic[_Item]):
    """A list that grows at its end and is read in order. It lasts no longer than its statement."""

    length = 0
    may_exceed_limit = False
    """Whether what the disk refuses may take more than the query's memory."""
    _backlog: Backlog | None = None
    _written: Sequence[tuple[int, WrittenItems]] = ()
    """The items before the recent ones; each list of them follows the position of its end."""
    _measured = 0
    """So many of the recent items are accounted for."""
    _unmeasured_rows = 0

    def __init__(self) -> None:
        self._recent: list[Any] = []

    def add(self, item: _Item, row_count: int, context: ExecutionContext) -> None:
        """Append an item that holds about so many rows or keys."""
        self._recent.append(item)
        self.length += 1
        self._unmeasured_rows += row_count or 1
        if self._unmeasured_rows > _UNMEASURED_ROWS:
            self._account(sum(map(datum_bytes, self._recent[self._measured :])), context)

    def extend(self, items: Sequence[_Item], context: ExecutionContext) -> None:
        """Append items that are alike, such as rows."""
        self._recent += items
        self.length += len(items)
        if len(self._recent) - self._measured > _UNMEASURED_ROWS:
            fresh = self._recent[self._measured :]
            self._account(len(fresh) * row_bytes(fresh), context)

    def _account(self, byte_count: int, context: ExecutionContext) -> None:
        if self._backlog is None:
            self._backlog = self._find_backlog(context)
        self._measured, self._unmeasured_rows = len(self._recent), 0
        self._backlog.hold(self, byte_count, _SPOOL_BYTES_MAX)

    def _find_backlog(self, context: ExecutionContext) -> Backlog:
        return backlog_of(context)

    def spill(self) -> None:
        """Write the recent items. If that fails, nothing has changed."""
        assert self._backlog is not None
        written = self._written if isinstance(self._written, list) else []
        stored = self._backlog.write(self._recent, may_exceed_limit=self.may_exceed_limit)
        written.append((self.length, stored))
        self._written, self._recent, self._measured = written, [], 0
        self._backlog.release(self)

    def __len__(self) -> int:
        """Return the number of items."""
        return self.length

    def __iter__(self) -> Iterator[_Item]:
        """Give the items that it has now."""
        return iter(self.since(0))

    def kept_readable(self) -> AbstractContextManager[object]:
        """Keep the file for a block, which in a cursor may outlast the statement."""
        if self._backlog is None or not self._written:
            return nullcontext()
        return closing(self._backlog.shared())

    def since(self, start: int) -> Iterable[_Item]:
        """Give the items from a position up to its present end."""
        if not self._written:
            return self._recent[start:]
        recent = self._recent[max(start - self._written[-1][0], 0) :]
        skipped = bisect_right(self._written, start, key=_first)
        position = self._written[skipped - 1][0] if skipped else 0
        return chain(_read(self._written[skipped:], position, start), recent)

    def drain(self) -> Iterable[_Item]:
        """Give the items for the last time, and begin anew."""
        items: Iterable[_Item] = self._recent
        if self._backlog is not None:
            items = self.since(0)
            self._backlog.release(self)
            self._written, self._measured = (), 0
        self._recent, self.length = [], 0
        return items

    def drain_batches(self) -> Iterable[list[_Item]]:
        """Do as ``drain``, in batches."""
        if self._backlog is not None:
            return batches_of(self.drain())
        items, self._recent, self.length = self._recent, [], 0
        return (items,) if items else ()

    async def sort(self, context: ExecutionContext) -> None:
        """Order tuples by the number that each begins with; equal ones keep their order."""
        if not self._written:
            self._recent.sort(key=_first)
            return
        self.spill()
        written = self._written
        file = OverflowingFile(context.memory, may_exceed_limit=self.may_exceed_limit)
        runs = SortedRuns(context, BY_NUMBER, file=file)
        self.drain()
        try:
            for _, stored in written:
                items = stored.read()
                await runs.add(items, [item[:1] for item in items])
            batches: Iterator[Any] = await runs.finish()
            for batch in batches:
                self.extend(batch, context)
                await context.checkpoint()
        finally:
            runs.close()


class ChildSpool(Spool[_Item]):
    """A spool of a foreign key's rows. A cascade has to work on a full disk, whatever its size."""

    may_exceed_limit = True


class LastingSpool(Spool[_Item]):
    """A spool that outlives statements. It has a backlog of its own, so it has to be closed."""

    def _find_backlog(self, context: ExecutionContext) -> Backlog:
        return Backlog(context.memory.another())

    def keep_first(self, count: int) -> None:
        """Forget the items from a position on."""
        kept = count - (self.length - len(self._recent))
        if kept < 0:
            last = bisect_right(self._written, count - 1, key=_first)
            self._written, kept = [*self._written[:last], (count, self._written[last][1])], 0
        if self._backlog is not None and kept < self._measured:
            self._backlog.release(self, sum(map(datum_bytes, self._recent[kept : self._measured])))
            self._measured = kept
        del self._recent[kept:]
        self.length = count

    def close(self) -> None:
        """Give the disk back; idempotent."""
        if self._backlog is not None:
            self._backlog.close()


def _read(written: Sequence[tuple[int, WrittenItems]], position: int, start: int) -> Iterator[Any]:
    for end, stored in written:
        yield from stored.read()[max(start - position, 0) : end - position]
        position = end


def batches_of(items: Iterable[_Item]) -> Iterator[list[_Item]]:
    """Cut items into batches as they are read."""
    source = iter(items)
    while batch := list(islice(source, BATCH_ROWS)):
        yield batch
