"""Compact lock table entries for rows with a single holder: one object serves many rows."""

from bisect import bisect_left, bisect_right
from collections.abc import Hashable, Iterator, Sequence
from itertools import repeat
from operator import lt
from typing import Final

from nodedb.kv.locks.modes import ROW_UPDATE
from nodedb.kv.locks.queue import LockOwner
from nodedb.kv.ranged_dict import RangedDict


class SoleRowLock:
    """The shared entry of the rows that one owner alone has locked in a mode below ROW_UPDATE.

    For ROW_UPDATE the entry is the owner itself, unless the rows are a batch.
    """

    __slots__ = ("mode", "owner")

    def __init__(self, owner: LockOwner | None, mode: int) -> None:
        self.owner = owner
        self.mode = mode

    def includes(self, owner: LockOwner, mode: int) -> bool:
        """Tell whether this entry already gives an owner the mode that it asks for."""
        return self.owner is owner and self.mode in (mode, ROW_UPDATE)


NO_ROW: Final = SoleRowLock(None, 0)


class RowBatch(SoleRowLock):
    """Rows that one call has locked. The batch is also their only entry in ``LockOwner.held``.

    A million rows are thus released in a thousand steps, within one event-loop iteration.
    """

    __slots__ = ("is_ordered", "keys", "singled")

    def __init__(self, owner: LockOwner, mode: int, keys: Sequence[bytes]) -> None:
        super().__init__(owner, mode)
        self.keys = tuple(keys)  # Python's collector stops tracking a tuple of bytes.
        self.is_ordered = False
        self.singled: list[Hashable] = []
        """The rows that have since got their own entry, because another owner wanted them."""

    def release(self) -> list[Hashable]:
        """Release the rows, and return those that have to be released one by one."""
        self.owner, self.mode = None, 0
        return self.singled


class RowBatches:
    """The batches of a lock table. Their rows have no entries there unless others want them too.

    A dictionary of millions is slow, and blocks the loop when it grows. Scans and loads lock
    batches whose keys ascend and lie between those of no other one: these are found by bisection.
    The rows of the others are *loose*. Their entries here outlive a release by a few event-loop
    iterations, and are ignored meanwhile.
    """

    __slots__ = ("_firsts", "_loose", "_ordered", "held")

    def __init__(self) -> None:
        self.held: dict[RowBatch, None] = {}
        self._ordered: list[RowBatch] = []
        self._firsts: list[bytes] = []
        self._loose: RangedDict[RowBatch | None] = RangedDict({})

    @property
    def _has_loose(self) -> bool:
        return len(self.held) > len(self._ordered)

    def find(self, resource: Hashable) -> RowBatch | None:
        """Return the batch that a row is in."""
        if not isinstance(resource, bytes):
            return None
        if at := bisect_right(self._firsts, resource):
            keys = self._ordered[at - 1].keys
            if resource <= keys[-1] and keys[bisect_left(keys, resource)] == resource:
                return self._ordered[at - 1]
        batch = self._loose.get(resource) if self._has_loose else None
        return batch if batch in self.held else None

    def has_any(self, keys: Sequence[bytes]) -> bool:
        """Tell whether one of some rows is in a batch."""
        if not self.held or not keys:
            return False
        if self._place(min(keys), max(keys)) is None:
            return any(map(self.find, keys))
        return self._has_loose and any(map(self.held.__contains__, self._loose.get_all(keys, None)))

    def add(self, batch: RowBatch) -> bool:
        """Take a batch of rows that are in no other; False if one of them comes twice."""
        keys = batch.keys
        at = self._place(keys[0], keys[-1]) if keys and all(map(lt, keys, keys[1:])) else None
        if at is not None:
            self._ordered.insert(at, batch)
            self._firsts.insert(at, keys[0])
            batch.is_ordered = True
        elif len(set(keys)) < len(keys):
            return False
        else:
            self._loose.set_all(keys, repeat(batch))
        self.held[batch] = None
        return True

    def remove(self, batch: RowBatch) -> None:
        """Forget a batch; ``sweep`` has to follow."""
        del self.held[batch]
        if batch.is_ordered:
            at = bisect_left(self._firsts, batch.keys[0])
            assert self._ordered[at] is batch
            del self._ordered[at], self._firsts[at]

    def sweep(self, batches: list[RowBatch]) -> Iterator[None]:
        """Free in steps what is left of batches that were removed."""
        tables: list[dict[bytes, RowBatch | None]] = []
        while batches or tables:
            if not self._has_loose and self._loose.tables != [{}]:
                tables += self._loose.tables
                self._loose = RangedDict({})
            if tables:
                tables.pop().clear()
            if batches:
                batch = batches.pop()
                keys, batch.keys = batch.keys, ()
                if self._has_loose and not batch.is_ordered:
                    for key, found in zip(keys, self._loose.get_all(keys, None), strict=True):
                        if found is batch:
                            del self._loose[key]
            yield

    def count(self) -> int:
        """Return the number of rows that have no entry in the table."""
        return sum(len(batch.keys) - len(batch.singled) for batch in self.held)

    def _place(self, first: bytes, last: bytes) -> int | None:
        """Return where a batch from one key to another belongs; None: it overlaps one."""
        at = bisect_right(self._firsts, last)
        return None if at and self._ordered[at - 1].keys[-1] >= first else at


def alone(compact: LockOwner | SoleRowLock) -> tuple[LockOwner, int]:
    """Return the only holder of a row, and its mode."""
    if isinstance(compact, SoleRowLock):
        assert compact.owner is not None
        return compact.owner, compact.mode
    return compact, ROW_UPDATE
