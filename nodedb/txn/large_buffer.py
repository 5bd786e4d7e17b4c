"""The write buffer of a transaction with many keys: no step takes longer as it grows.

One dictionary stops the loop whenever it doubles, and costs a tuple and a miss of the processor's
cache for each key. So a batch of ascending keys stays as it came, a *run*, found by bisection: that
is what loads and scans write. All other writes are spread over many dictionaries.

Invariants: the ranges of runs do not overlap. A key that is both in a run and in a dictionary was
written again since, and the chain of that write ends in the run's.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import deque
from itertools import chain, repeat
from operator import and_, contains, itemgetter, lt, setitem
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from nodedb.txn.disposal import FREED_AT_ONCE, emptying
from nodedb.txn.sliced_sort import in_sorted_pieces

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

COMMAND: Final = 0
PAYLOAD: Final = 1
VSHARD: Final = 2
OLDER: Final = 3
BufferedWrite = tuple[int, bytes, int, Any]
RUN_KEYS_MIN: Final = 64
"""Shorter runs would be too many for a sorted list."""
_TABLE_COUNT: Final = 128
_SLOT_MASK: Final = 4095
_TABLE_OF_SLOT: Final = tuple(
    int(_TABLE_COUNT * (2 ** (slot / (_SLOT_MASK + 1)) - 1)) for slot in range(_SLOT_MASK + 1)
)
"""The first table gets twice the keys of the last, so that they double one after the other."""


class Batch(NamedTuple):
    """Different keys in ascending order, and what they get."""

    keys: Sequence[bytes]
    payloads: Sequence[bytes]
    vshards: Sequence[int]


NOTHING: Final = Batch((), (), ())


class _Run:
    """The first writes of some keys, by one command; of ``keys`` the first ``count`` are left."""

    __slots__ = ("command", "count", "keys", "payloads", "rewritten_count", "vshards")

    def __init__(self, command: int, batch: Batch) -> None:
        self.command = command
        # The collector stops looking at such tuples.
        self.keys = tuple(batch.keys)
        self.payloads = tuple(batch.payloads)
        self.vshards = tuple(batch.vshards)
        self.count = len(self.keys)
        self.rewritten_count = 0

    def batch(self) -> Batch:
        count = self.count
        return Batch(self.keys[:count], self.payloads[:count], self.vshards[:count])

    def items(self) -> Iterator[tuple[bytes, BufferedWrite]]:
        writes = zip(repeat(self.command), self.payloads, self.vshards, repeat(None))
        return zip(self.keys[: self.count], writes, strict=False)


class LargeBuffer:
    """Stands in for the dictionary from keys to their newest writes; it keeps no order.

    Keys are removed in the reverse order of their coming.
    """

    __slots__ = ("_count", "_firsts", "_runs", "_slots", "_spread_max", "_tables", "run_key_count")

    def __init__(self, writes: dict[bytes, BufferedWrite]) -> None:
        self._runs: list[_Run] = []
        self._firsts: list[bytes] = []
        self._tables: list[dict[bytes, BufferedWrite]] = [{} for _ in range(_TABLE_COUNT)]
        self._slots = itemgetter(*_TABLE_OF_SLOT)(self._tables)
        self._spread_max = b""
        """No key in the tables is above it."""
        self._count = len(writes)
        self.run_key_count = 0
        self._spread(list(writes), writes.values())

    def __len__(self) -> int:
        """Return the number of keys."""
        return self._count

    def get(self, key: bytes) -> BufferedWrite | None:
        """Return a key's newest write."""
        write: BufferedWrite | None = self._slots[hash(key) & _SLOT_MASK].get(key)
        if write is not None or not self._runs or (found := self._find(key)) is None:
            return write
        run, at = found
        return run.command, run.payloads[at], run.vshards[at], None

    def __contains__(self, key: bytes) -> bool:
        """Tell whether a key was written."""
        return self.get(key) is not None

    def __getitem__(self, key: bytes) -> BufferedWrite:
        """Return the newest write of a key that was written."""
        write = self.get(key)
        if write is None:
            raise KeyError(key)
        return write

    def __setitem__(self, key: bytes, write: BufferedWrite) -> None:
        """Put a write in front of a key's newest, or go back to an older one."""
        table = self._slots[hash(key) & _SLOT_MASK]
        if key in table:
            if write[OLDER] is None and (found := self._find(key)) is not None:
                del table[key]
                found[0].rewritten_count -= 1
                return
        else:
            if write[OLDER] is None:
                self._count += 1
            else:
                found = self._find(key)
                assert found is not None, key
                found[0].rewritten_count += 1
            if key > self._spread_max:  # noqa: PLR1730  a call for each row
                self._spread_max = key
        table[key] = write

    def __delitem__(self, key: bytes) -> None:
        """Forget the key that came last, which has one write."""
        self._count -= 1
        if self._slots[hash(key) & _SLOT_MASK].pop(key, None) is not None:
            return
        at = bisect_right(self._firsts, key) - 1
        run = self._runs[at]
        run.count -= 1
        assert run.keys[run.count] == key
        self.run_key_count -= 1
        if not run.count:
            del self._runs[at], self._firsts[at]

    def __iter__(self) -> Iterator[bytes]:
        """Yield the keys."""
        return map(itemgetter(0), self.items())

    def values(self) -> Iterator[BufferedWrite]:
        """Yield the newest writes."""
        return map(itemgetter(1), self.items())

    def items(self) -> Iterator[tuple[bytes, BufferedWrite]]:
        """Yield the keys with their newest writes."""
        spread = map(dict.items, self._tables)
        return chain.from_iterable(chain(spread, map(self._unchanged_items, self._runs)))

    def has_any(self, keys: Sequence[bytes]) -> bool:
        """Tell whether one of some keys was written."""
        first = min(keys)
        if first <= self._spread_max and any(map(contains, self._tables_of(keys), keys)):
            return True
        return self._place(first, max(keys)) is None and any(map(self._find, keys))

    def add_all(self, command: int, batch: Batch) -> None:
        """Take different keys, in any order, none of which was written before."""
        keys = batch.keys
        self._count += len(keys)
        is_run = len(keys) >= RUN_KEYS_MIN and all(map(lt, keys, keys[1:]))
        if is_run and (at := self._place(keys[0], keys[-1])) is not None:
            self._runs.insert(at, _Run(command, batch))
            self._firsts.insert(at, keys[0])
            self.run_key_count += len(keys)
        else:
            self._spread(keys, zip(repeat(command), batch.payloads, batch.vshards, repeat(None)))

    def take_run(self, last: bytes, count_max: int) -> Batch:
        """Remove the run that the newest write of all ends, if it is one and is no longer."""
        found = self._find(last)
        if found is None or (run := found[0]).rewritten_count or run.count > count_max:
            return NOTHING
        return self._remove(bisect_left(self._firsts, run.keys[0]))

    def used_up(self) -> Iterator[Batch]:
        """Take all newest writes out in short steps, some of which yield nothing.

        They come in the order of their keys, but for those that lie amid a run.
        """
        runs = self._runs
        for run in [run for run in runs if run.rewritten_count]:
            unchanged = dict(self._unchanged_items(run))
            self._remove(bisect_left(self._firsts, run.keys[0]))
            self._count += run.count
            self._spread(list(unchanged), unchanged.values())
            yield NOTHING
        for keys in in_sorted_pieces(chain.from_iterable(self._tables)):
            start = 0
            while keys and runs and runs[0].keys[0] < keys[-1]:
                end = bisect_left(keys, runs[0].keys[0], start)
                yield self._take(keys[start:end])
                yield self._remove(0)
                start = end
            yield self._take(keys[start:])
        while runs:
            yield self._remove(0)

    def emptying(self) -> Iterator[None]:
        """Free everything, in steps for ``nodedb.txn.disposal``."""
        freed_to = self._count
        while self._runs:
            self._remove(len(self._runs) - 1)
            if freed_to - self._count >= FREED_AT_ONCE // 2:
                freed_to = self._count
                yield
        self.run_key_count = 0
        for table in filter(None, self._tables):
            self._count = max(self._count - len(table), 0)
            yield from emptying(table)
            yield

    def _tables_of(self, keys: Iterable[bytes]) -> Iterator[dict[bytes, BufferedWrite]]:
        return map(self._slots.__getitem__, map(and_, map(hash, keys), repeat(_SLOT_MASK)))

    def _spread(self, keys: Sequence[bytes], writes: Iterable[BufferedWrite]) -> None:
        deque(map(setitem, self._tables_of(keys), keys, writes), maxlen=0)
        self._spread_max = max(self._spread_max, max(keys, default=b""))

    def _take(self, keys: list[bytes]) -> Batch:
        self._count -= len(keys)
        return _batch_of(keys, list(map(dict.pop, self._tables_of(keys), keys)))

    def _remove(self, at: int) -> Batch:
        run = self._runs.pop(at)
        del self._firsts[at]
        self._count -= run.count
        self.run_key_count -= run.count
        return run.batch()

    def _unchanged_items(self, run: _Run) -> Iterable[tuple[bytes, BufferedWrite]]:
        if not run.rewritten_count:
            return run.items()
        slots = self._slots
        return [item for item in run.items() if item[0] not in slots[hash(item[0]) & _SLOT_MASK]]

    def _find(self, key: bytes) -> tuple[_Run, int] | None:
        """Return the run that a key is in, and where."""
        if not (number := bisect_right(self._firsts, key)):
            return None
        run = self._runs[number - 1]
        keys = run.keys
        if key > keys[run.count - 1]:
            return None
        at = bisect_left(keys, key)
        return (run, at) if keys[at] == key else None

    def _place(self, first: bytes, last: bytes) -> int | None:
        """Return where a run from one key to another belongs; None: it overlaps one."""
        at = bisect_right(self._firsts, last)
        if at and (before := self._runs[at - 1]).keys[before.count - 1] >= first:
            return None
        return at


def used_up(writes: dict[bytes, BufferedWrite] | LargeBuffer) -> Iterator[Batch]:
    """Do as ``LargeBuffer.used_up`` for a buffer of either kind."""
    if isinstance(writes, LargeBuffer):
        return writes.used_up()
    return (_batch_of(keys, list(map(writes.pop, keys))) for keys in in_sorted_pieces(writes))


def _batch_of(keys: list[bytes], writes: list[BufferedWrite]) -> Batch:
    return Batch(
        keys, list(map(itemgetter(PAYLOAD), writes)), list(map(itemgetter(VSHARD), writes))
    )
