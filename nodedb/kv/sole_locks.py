"""What stands in the lock table for rows that one owner has alone: one object for many rows."""

from bisect import bisect_left, bisect_right
from collections.abc import Hashable, Sequence
from operator import lt
from typing import Final

from nodedb.kv.lock_modes import ROW_UPDATE
from nodedb.kv.lock_queue import LockOwner


class SoleRowLock:
    """Stands for each row that one owner alone has locked in one mode below ROW_UPDATE.

    Under ROW_UPDATE the owner itself stands there, unless the rows are a batch.
    """

    __slots__ = ("mode", "owner")

    def __init__(self, owner: LockOwner | None, mode: int) -> None:
        self.owner = owner
        self.mode = mode

    def includes(self, owner: LockOwner, mode: int) -> bool:
        """Tell whether an owner that asks for a mode has nothing to gain."""
        return self.owner is owner and self.mode in (mode, ROW_UPDATE)


NO_ROW: Final = SoleRowLock(None, 0)


class RowBatch(SoleRowLock):
    """Rows that were locked by one call; it is their one entry of ``LockOwner.held`` too.

    So a million rows are released in a thousand steps, within one turn of the loop. Unless the
    batch ``is_ordered`` each has an entry in the table. That stays for some turns more, *stale*: it
    has no owner, and counts as absent.
    """

    __slots__ = ("is_ordered", "keys", "singled")

    def __init__(self, owner: LockOwner, mode: int, keys: Sequence[bytes]) -> None:
        super().__init__(owner, mode)
        self.keys = tuple(keys)  # The collector stops looking at a tuple of bytes.
        self.is_ordered = False
        self.singled: list[Hashable] = []
        """Those that have got a lock of their own since, for others wanted them too."""

    def release(self) -> list[Hashable]:
        """Let go of the rows; returns those that have to be released one by one."""
        self.owner, self.mode = None, 0
        return self.singled


class OrderedBatches:
    """Batches whose keys ascend, and lie between those of no other one; in order.

    That is what scans and loads lock. Their rows are found by bisection and need no entries: a
    dictionary of millions is slow, and stops the loop when it grows.
    """

    __slots__ = ("_firsts", "batches")

    def __init__(self) -> None:
        self.batches: list[RowBatch] = []
        self._firsts: list[bytes] = []

    def find(self, resource: Hashable) -> RowBatch | None:
        """Return the batch that a row is in."""
        if not isinstance(resource, bytes) or not (at := bisect_right(self._firsts, resource)):
            return None
        batch = self.batches[at - 1]
        keys = batch.keys
        is_there = resource <= keys[-1] and keys[bisect_left(keys, resource)] == resource
        return batch if is_there else None

    def has_any(self, keys: Sequence[bytes]) -> bool:
        """Tell whether one of some rows is in a batch."""
        if not self.batches or not keys or self._place(min(keys), max(keys)) is not None:
            return False
        return any(map(self.find, keys))

    def add(self, batch: RowBatch) -> bool:
        """Take a batch if it fits among the others."""
        keys = batch.keys
        at = self._place(keys[0], keys[-1]) if keys and all(map(lt, keys, keys[1:])) else None
        if at is not None:
            self.batches.insert(at, batch)
            self._firsts.insert(at, keys[0])
            batch.is_ordered = True
        return batch.is_ordered

    def remove(self, batch: RowBatch) -> None:
        """Forget a batch."""
        at = bisect_left(self._firsts, batch.keys[0])
        assert self.batches[at] is batch
        del self.batches[at], self._firsts[at]

    def count(self) -> int:
        """Return the number of rows that have no entry in the table."""
        return sum(len(batch.keys) - len(batch.singled) for batch in self.batches)

    def _place(self, first: bytes, last: bytes) -> int | None:
        """Return where a batch from one key to another belongs; None: it overlaps one."""
        at = bisect_right(self._firsts, last)
        return None if at and self.batches[at - 1].keys[-1] >= first else at


def is_stale(entry: object) -> bool:
    """Tell whether an entry of the table is that of a batch that was released."""
    return isinstance(entry, RowBatch) and entry.owner is None


def alone(compact: LockOwner | SoleRowLock) -> tuple[LockOwner, int]:
    """Return who has locked a row alone, and how."""
    if isinstance(compact, SoleRowLock):
        assert compact.owner is not None
        return compact.owner, compact.mode
    return compact, ROW_UPDATE
