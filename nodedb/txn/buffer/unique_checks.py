"""Deferrable unique constraints: keys that several rows may share until they are checked.

The index entries of such a constraint include their rows' clustering keys, so a transaction may
write a second row with a key before it moves or deletes the first. The writer of an entry locks the
part that must be unique until its transaction ends. No other transaction can therefore change that
key's entries between the check and the commit.

A key that already had a row when another was written waits in ``unchecked`` for the end of the
statement. If the constraint is deferred, the key then waits in ``deferred`` for SET CONSTRAINTS
IMMEDIATE or COMMIT. When very many keys wait, the further ones of an index spill, and wait there as
one entry under the index's prefix. A rollback may leave keys in such an entry, which are then
checked in vain.

Source: PostgreSQL docs, "CREATE TABLE" (DEFERRABLE), "SET CONSTRAINTS".
"""

from __future__ import annotations

import pickle
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from nodedb.kv.keys import PREFIX
from nodedb.storage.spill.spilling_list import SpillingList

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator

    from nodedb.storage.spill.space import SpillSpace
    from sql.catalog.descriptor import Index
    from sql.errors import UniqueViolation

UNSPILLED_KEYS_MAX: Final = 8192
SLICE_KEYS: Final = 512
"""So many keys are checked before other sessions get their turn."""


class UniqueCheck(NamedTuple):
    """A key that may have several rows; ``violation`` makes the error from its ``values``."""

    table_id: int
    constraint: Index
    violation: Callable[[tuple[Any, ...]], UniqueViolation]
    refuse_overlooked: Callable[[Any, bytes], Awaitable[None]]
    """Given a statement's store and the key, raises 40001 if that comes before the violation."""
    values: tuple[Any, ...]
    is_optimistic: bool = False
    """No second row was seen, because the key's group was not asked."""
    spilled: SpillingList[tuple[bytes, bytes]] | None = None
    """If set, it stands for all these keys of its index, each with its pickled values."""


WaitingKeys = dict[bytes, UniqueCheck]


def is_initially_deferred(index: Index) -> bool:
    """Tell whether a constraint is deferred in a transaction without SET CONSTRAINTS."""
    return index.initially_deferred


class UniqueChecks:
    """The keys of one transaction that wait to be checked."""

    __slots__ = ("_spill", "deferred", "unchecked")

    def __init__(self, spill: SpillSpace) -> None:
        self._spill = spill
        self.unchecked: WaitingKeys = {}
        """The keys that may have several rows since the present statement."""
        self.deferred: WaitingKeys = {}
        """Those of earlier statements, whose check is deferred."""

    def add(self, key: bytes, check: UniqueCheck) -> None:
        """Have a key checked at the end of the statement, or later."""
        unchecked, prefix = self.unchecked, key[: PREFIX.size]
        if len(unchecked) + len(self.deferred) < UNSPILLED_KEYS_MAX:
            unchecked[key] = check
            return
        if prefix not in unchecked:
            unchecked[prefix] = check._replace(spilled=SpillingList(self._spill, SLICE_KEYS))
        spilled = unchecked[prefix].spilled
        assert spilled is not None
        spilled.append((key, pickle.dumps(check.values)))

    def check_of(self, key: bytes) -> UniqueCheck | None:
        """Return the pending check of a key."""
        return self.unchecked.get(key) or self.deferred.get(key)

    def forget(self, key: bytes) -> None:
        """Let a key wait no more."""
        self.unchecked.pop(key, None)
        self.deferred.pop(key, None)

    def chosen_keys(self, chosen: Callable[[UniqueCheck], bool] | None = None) -> list[bytes]:
        """Return the keys that await a check, for all constraints or for the chosen ones."""
        return [
            key
            for waiting in (self.deferred, self.unchecked)
            for key, check in waiting.items()
            if chosen is None or chosen(check)
        ]

    def in_slices(self, keys: list[bytes]) -> Iterator[list[bytes]]:
        """Yield waiting keys for the caller to check, a few at a time.

        The keys of a spilled entry come last, and wait by themselves once they have been yielded.
        """
        single = [key for key in keys if len(key) > PREFIX.size]
        for start in range(0, len(single), SLICE_KEYS):
            yield single[start : start + SLICE_KEYS]
        for prefix in (key for key in keys if len(key) == PREFIX.size):
            for waiting in (self.deferred, self.unchecked):
                if (check := waiting.get(prefix)) is not None and check.spilled is not None:
                    for start in range(0, len(check.spilled), SLICE_KEYS):
                        some = dict(check.spilled[start : start + SLICE_KEYS])
                        for key, pickled in some.items():
                            values = pickle.loads(pickled)  # noqa: S301 - ``add`` has made it.
                            waiting[key] = check._replace(values=values, spilled=None)
                        yield list(some)
                    del waiting[prefix]

    def defer(self, defers: Callable[[Index], bool]) -> None:
        """At the end of a statement, set aside the keys of constraints that are deferred."""
        unchecked = self.unchecked
        keys = [key for key, check in unchecked.items() if defers(check.constraint)]
        _join(self.deferred, {key: unchecked.pop(key) for key in keys})

    def set_aside(self) -> WaitingKeys:
        """Begin a nested statement: return its caller's ``unchecked`` keys, for ``put_back``."""
        outer, self.unchecked = self.unchecked, {}
        return outer

    def put_back(self, outer: WaitingKeys) -> None:
        """End a nested statement, during which its caller's ``unchecked`` keys were set aside."""
        if self.unchecked:
            _join(outer, self.unchecked)
        self.unchecked = outer

    def copy(self) -> tuple[WaitingKeys, WaitingKeys]:
        """Return what waits now, for ``restore``."""
        return self.unchecked.copy(), self.deferred.copy()

    def restore(self, copied: tuple[WaitingKeys, WaitingKeys] | None) -> None:
        """Go back to what ``copy`` has returned, or with None to no keys."""
        self.unchecked, self.deferred = ({}, {}) if copied is None else map(dict, copied)


def _join(waiting: WaitingKeys, more: WaitingKeys) -> None:
    """Add to the keys that wait. Two spilled entries of one index become one."""
    for key, check in more.items():
        present = waiting[key].spilled if key in waiting else None
        if check.spilled is None or present is None:
            waiting[key] = check
            continue
        for start in range(0, len(check.spilled), SLICE_KEYS):
            present.extend(check.spilled[start : start + SLICE_KEYS])
