"""What a coordinator knows of each key, once a transaction has too many for dictionaries.

``SpilledKeys`` has a record for each lock that the leaders have granted. Each grant is one numbered
write of a map, so a rollback to a savepoint is one cut. A log of the keys says what the leaders
have to release then. A statement looks at a batch's keys several times, so the records that were
used last are in a dictionary too.
"""

from __future__ import annotations

from collections.abc import Mapping
from itertools import chain, repeat
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final, Generic, TypeVar

from nodedb.kv.keys import widen_spans
from nodedb.kv.locks.held import LongHeld
from nodedb.kv.locks.modes import ROW_SHARE_LOCK
from nodedb.kv.locks.spilled import overflow_of
from nodedb.storage.spill.spilling_list import SpillingList
from nodedb.storage.spill.spilling_map import SpillingMap
from nodedb.txn.groups.places import Place, Version

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

    from nodedb.kv.recent_writes import Range
    from nodedb.storage.spill.space import SpillSpace

LockRecord = tuple[int, int, Version]
MODE: Final = 0
GROUP: Final = 1
VERSION: Final = 2
UNLOCKED: Final[LockRecord] = 0, 0, (0, None)
CACHED_KEYS: Final = 8192
_RECORD_BYTES: Final = 64
_SPANNED_KEYS: Final = 512
_Value = TypeVar("_Value")


class SpilledKeys:
    """One transaction's locked keys. ``held`` is its ``Transaction.held``, which counts them."""

    def __init__(self, space: SpillSpace) -> None:
        self._space = space
        self.held = LongHeld()
        self.granted_count = 0
        """How many locks it has ever had. A leader may still hold those of a rollback."""
        self._present_count = self._present_bytes = 0
        self._records: SpillingMap[LockRecord] = SpillingMap(space)
        self._cached: dict[bytes, LockRecord] = {}
        self._log: SpillingList[Place] = SpillingList(space)
        self._stretches = [(0, 0)]
        """Pairs of a write's number and its position in the log, from which on both run alike."""
        self._dropped: list[tuple[int, bytes]] = []
        self._spans: dict[int, dict[bytes, Range]] = {}
        self._unspanned: dict[int, list[bytes]] = {}

    # Reading

    def get(self, key: bytes) -> LockRecord:
        """Return a key's record, or ``UNLOCKED``."""
        record = self._cached.get(key)
        if record is None:
            if len(self._cached) > CACHED_KEYS:
                self._cached.clear()
            record = self._cached[key] = self._records.get(key) or UNLOCKED
        return record

    def fields(self, keys: Sequence[bytes], field: int) -> list[Any]:
        """Return one field of many keys' records."""
        records: list[Any] = list(map(self._cached.get, keys))
        if not all(records):
            if len(self._cached) > CACHED_KEYS:
                self._cached.clear()
            records = [each or UNLOCKED for each in self._records.get_all(keys)]
            self._cached.update(zip(keys, records, strict=True))
        return list(map(itemgetter(field), records))

    def __iter__(self) -> Iterator[bytes]:
        """Yield the locked keys."""
        for keys, records in self._records.batches():
            yield from (key for key, record in zip(keys, records, strict=True) if record[MODE])

    def spans(self) -> dict[int, dict[bytes, Range]]:
        """Return by group the first and the last key that it has ever locked in each index."""
        for group_id, keys in self._unspanned.items():
            widen_spans(self._spans.setdefault(group_id, {}), keys)
        self._unspanned.clear()
        return self._spans

    def replaced_bytes(self, write_count: int) -> int:
        """Estimate the size of the versions that so many writes replace."""
        return self._present_bytes * write_count // max(self._present_count, write_count, 1)

    def check_disk(self) -> None:
        """Raise DiskFull (53100), once, if the disk has refused too much."""
        if (refusal := overflow_of(self._records, self._space)) is not None:
            self._records.refusal = None
            raise refusal

    # Writing

    def add(self, key: bytes, record: LockRecord) -> None:
        """Record a new lock, or a stronger one."""
        mode, group_id, (_, payload) = record
        self._records.put(key, record, len(key) + len(payload or b"") + _RECORD_BYTES)
        self._log.append((group_id, key))
        self._cached[key] = record
        self.held.row_count += 1
        if mode:
            self._count(group_id, (key,), mode, [payload] if payload else [])

    def add_all(
        self, keys: list[bytes], mode: int, granted: list[tuple[int, list[bytes], list[Version]]]
    ) -> None:
        """Record locks on different keys. ``granted`` has them by group, with their versions."""
        byte_count = _RECORD_BYTES * len(keys) + sum(map(len, keys))
        for group_id, some, versions in granted:
            made = zip(repeat(mode), repeat(group_id), versions)
            self._cached.update(zip(some, made, strict=True))
            payloads = list(filter(None, map(itemgetter(1), versions)))
            byte_count += self._count(group_id, some, mode, payloads)
        records = list(map(self._cached.__getitem__, keys))
        self._records.put_all(keys, records, byte_count)
        self._log.extend(zip(map(itemgetter(GROUP), records), keys, strict=True))
        self.held.row_count += len(keys)

    def _count(self, group_id: int, keys: Sequence[bytes], mode: int, payloads: list[bytes]) -> int:
        """Add locks to what the commit needs to know of all, and return their payloads' size."""
        self.granted_count += len(keys)
        unspanned = self._unspanned.setdefault(group_id, [])
        unspanned += keys
        if len(unspanned) > _SPANNED_KEYS:
            self.spans()
        byte_count = sum(map(len, payloads))
        if mode > ROW_SHARE_LOCK:
            self._present_count += len(payloads)
            self._present_bytes += byte_count + len(payloads) * len(keys[0])
        return byte_count

    def drop(self, key: bytes) -> None:
        """Forget a lock whenever it was taken. No rollback brings it back."""
        if self.get(key)[MODE]:
            self._dropped.append((self._records.count, key))
            self.add(key, UNLOCKED)

    # Rolling back

    def count_after(self, count: int) -> int:
        """Return how many changes have followed the first so many."""
        return self._records.count - count

    def places_after(self, count: int) -> Iterator[Place]:
        """Return the keys that were locked after so many changes. They are read on demand."""
        parts, end = [], self._records.count
        for first, at in reversed(self._stretches):
            parts.append(self._log.between(at + max(count - first, 0), at + end - first))
            if (end := first) <= count:
                break
        return filter(itemgetter(0), chain.from_iterable(reversed(parts)))

    def cut(self, count: int, *, keeps_log: bool) -> None:
        """Keep the first so many changes; ``keeps_log`` if ``places_after`` is still being read."""
        self._records.cut(count)
        self._cached.clear()
        self.held.row_count = count
        first, at = self._stretches[-1]
        if first <= count and not keeps_log:
            self._log.cut(at + count - first)
        else:
            self._stretches = [each for each in self._stretches if each[0] < count]
            self._stretches.append((count, len(self._log)))
        revived = []
        while self._dropped and self._dropped[-1][0] >= count:
            revived.append(self._dropped.pop()[1])
        for key in revived:
            self.drop(key)

    def emptying(self) -> Iterator[None]:
        """Return the short steps that give memory and disk back."""
        return chain(self._records.emptying(), self._log.emptying())


class RecordField(Mapping[bytes, Any]):
    """One field of the records, for code that reads it from a dictionary while they are few."""

    def __init__(self, keys: SpilledKeys, field: int) -> None:
        self._keys = keys
        self._field = field

    def get(self, key: bytes, default: Any = None) -> Any:
        """Return the field of a locked key, or the default."""
        record = self._keys.get(key)
        return record[self._field] if record[MODE] else default

    def __getitem__(self, key: bytes) -> Any:
        """Return the field of a locked key."""
        if (value := self.get(key)) is None:
            raise KeyError(key)
        return value

    def __contains__(self, key: object) -> bool:
        """Tell whether a key is locked."""
        return isinstance(key, bytes) and self._keys.get(key)[MODE] > 0

    def __iter__(self) -> Iterator[bytes]:
        """Yield the locked keys."""
        return iter(self._keys)

    def __len__(self) -> int:
        """Return how many keys the leaders hold at most."""
        return self._keys.granted_count


class SpilledNotes(Generic[_Value]):
    """Takes the place of a dictionary from which nothing is removed. ``size`` measures a value."""

    def __init__(
        self, space: SpillSpace, first: dict[bytes, _Value], size: Callable[[_Value], int]
    ) -> None:
        self._map: SpillingMap[_Value] = SpillingMap(space)
        self._size = size
        self.update(first.items())

    def get(self, key: bytes, default: Any = None) -> Any:
        """Return a key's value, or the default."""
        value = self._map.get(key)
        return default if value is None else value

    def __getitem__(self, key: bytes) -> _Value:
        """Return the value of a key that is there."""
        if (value := self._map.get(key)) is None:
            raise KeyError(key)
        return value

    def __setitem__(self, key: bytes, value: _Value) -> None:
        """Give a key a value."""
        self._map.put(key, value, len(key) + self._size(value))

    def update(self, items: Iterable[tuple[bytes, _Value]]) -> None:
        """Give keys their values."""
        for key, value in items:
            self[key] = value
