"""The row locks of an owner that has very many. They lie in a map that spills to disk.

Each change of a lock is one numbered write of the map, so a savepoint's locks go by one cut, and
all of them by closing the map. Each row mode conflicts with all that a weaker one does, so only the
strongest is kept.

A value is ``number:32 x 4 | mode:4``. The numbers, one for each mode, are those of the last
requests for the row at a group's leader (PROTOCOL rule 75). The mode 0 marks a released row.
"""

from __future__ import annotations

from itertools import groupby
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final, cast

from nodedb.kv.locks.held import LongHeld
from nodedb.kv.locks.modes import ROW_MODES
from nodedb.storage.spill.spilling_map import SpillingMap

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterator, Sequence

    from nodedb.kv.lock_parcels import RowLockState
    from nodedb.storage.spill.space import SpillSpace
    from sql.errors import SqlError

_MODE: Final = 0xF
_NUMBER: Final = 0xFFFF_FFFF
_SHIFTS: Final = {mode: 4 + 32 * at for at, mode in enumerate(reversed(ROW_MODES))}


def overflow_of(locks: SpillingMap[Any], space: SpillSpace) -> SqlError | None:
    """Return why the disk has refused locks, once the memory has no room for them either.

    Until then they stay in memory, because a DELETE has to work on a full disk.
    """
    refusal = locks.refusal
    if refusal is None or space.may_keep(locks, locks.memory_bytes):
        return None
    return type(refusal)(refusal.message, detail=refusal.detail)


def _state(value: int) -> RowLockState:
    return value & _MODE, *(value >> _SHIFTS[mode] & _NUMBER for mode in ROW_MODES)


def _value(state: RowLockState) -> int:
    return state[0] + sum(n << _SHIFTS[m] for m, n in zip(ROW_MODES, state[1:], strict=True))


class SpilledLocks:
    """One owner's rows. ``held`` is its ``LockOwner.held``, in which they are counted."""

    __slots__ = ("_map", "_space", "held", "number")

    def __init__(self, space: SpillSpace) -> None:
        self._map: SpillingMap[int] = SpillingMap(space)
        self._space = space
        self.held = LongHeld()
        self.number = 0
        """The number of the request that is being granted."""

    @property
    def refusal(self) -> SqlError | None:
        """Why the owner may lock no more rows until it releases some."""
        return overflow_of(self._map, self._space)

    def mode_of(self, key: bytes) -> int:
        """Return the mode in which a row is held, or 0."""
        return (self._map.get(key) or 0) & _MODE

    def mode_at(self, key: bytes, mark: int) -> int:
        """Return the mode that a row had when ``held`` had ``mark`` entries, or 0."""
        count = self.held.rows_below(mark)
        for position, value in self._map.versions(key):
            if position < count:
                return value & _MODE
        return 0

    def strongest_of(self, keys: Sequence[bytes]) -> int:
        """Return the strongest mode in which one of some rows is held, or 0."""
        return max(self._modes(keys)) if keys and self._map.has_any(keys) else 0

    def weakest_of(self, keys: Sequence[bytes]) -> int:
        """Return the mode in which all of some rows are held at least, or 0."""
        return min(self._modes(keys))

    def _modes(self, keys: Sequence[bytes]) -> list[int]:
        return [(value or 0) & _MODE for value in set(self._map.get_all(keys))]

    def asked_since(self, keys: Sequence[bytes], number: int) -> list[tuple[int, int]]:
        """Return each row's mode, and the modes (bits) that requests above a number asked for."""
        values = [value or 0 for value in self._map.get_all(keys)]
        decoded = {
            value: (
                value & _MODE,
                sum(mode for mode, shift in _SHIFTS.items() if value >> shift & _NUMBER > number),
            )
            for value in set(values)
        }
        return list(map(decoded.__getitem__, values))

    def items(self) -> Iterator[tuple[bytes, int]]:
        """Yield all rows with their modes."""
        for keys, values in self._map.batches():
            yield from ((k, v & _MODE) for k, v in zip(keys, values, strict=True) if v & _MODE)

    def states(self) -> Iterator[tuple[list[bytes], list[RowLockState]]]:
        """Yield all rows in batches, each with its mode and its numbers."""
        for keys, values in self._map.batches():
            states = {value: _state(value) for value in set(values)}
            yield list(keys), list(map(states.__getitem__, values))

    def state_of(self, key: bytes) -> RowLockState:
        """Return the same for one row."""
        return _state(self._map.get(key) or 0)

    def set_states(self, keys: list[bytes], states: list[RowLockState]) -> None:
        """Take over a batch of another leader's ``states``."""
        values = {state: _value(state) for state in set(states)}
        self._map.put_all(keys, map(values.__getitem__, states), sum(map(len, keys)))
        self.held.row_count += len(keys)

    def replay(self, changes: list[tuple[Hashable, int]]) -> None:
        """Take over an owner's earlier locks: rows with their modes, and other entries with 0."""
        for mode, stretch in groupby(changes, itemgetter(1)):
            entries = [entry for entry, _ in stretch]
            if mode:
                self.set_all(cast("list[bytes]", entries), mode)
            else:
                self.held.extend(entries)

    def add(self, key: bytes, mode: int) -> None:
        """Hold a row in a mode at least."""
        before, shift = self._map.get(key) or 0, _SHIFTS[mode]
        numbers = before & ~(_NUMBER << shift | _MODE) | self.number << shift
        if (value := numbers | max(before & _MODE, mode)) != before:
            self._put(key, value)

    def weaken(self, key: bytes, mode: int) -> None:
        """Hold a row in just this mode."""
        self._put(key, (self._map.get(key) or 0) & ~_MODE | mode)

    def set_all(self, keys: Sequence[bytes], mode: int) -> None:
        """Hold rows in just this mode, or with 0 release them."""
        value = mode and mode | self.number << _SHIFTS[mode]
        self._map.put_all(keys, [value] * len(keys), sum(map(len, keys)))
        self.held.row_count += len(keys)
        if not mode:
            self._map.refusal = None

    def _put(self, key: bytes, value: int) -> None:
        self._map.put(key, value, len(key))
        self.held.row_count += 1

    def cut(self) -> None:
        """Take back the changes that were removed from ``held``."""
        self._map.cut(self.held.row_count)
        self._map.refusal = None

    def emptying(self) -> Iterator[None]:
        """Return the short steps that give memory and disk back."""
        return self._map.emptying()
