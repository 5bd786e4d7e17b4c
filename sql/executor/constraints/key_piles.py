"""The keys that wait for a foreign key's check or action, in the order in which they first came.

They are gathered in a plain dictionary. Beyond ``FEW_KEYS``, ``counted`` replaces that by a
``KeyPile``, which the statement's backlog may empty into its file at any time. So they are read
only through ``settled``.
"""

from __future__ import annotations

from contextlib import closing
from itertools import chain
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final

from sql.executor.constraints.key_partitions import Key
from sql.executor.node import BATCH_ROWS
from sql.executor.spilling.backlog import PlanPart, WrittenItems, backlog_of, batches_of
from sql.executor.spilling.spilled_map import SpilledMap, entry_bytes

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from sql.functions.context import ExecutionContext

FEW_KEYS: Final = BATCH_ROWS // 4


class KeysOnDisk:
    """At least one key, each with its value. They can be read in order, any number of times."""

    def __init__(self, written: list[WrittenItems]) -> None:
        self._written = written

    def items(self) -> Iterator[tuple[Key, Any]]:
        """Give the keys with their values."""
        return chain.from_iterable(map(WrittenItems.read, self._written))

    def __iter__(self) -> Iterator[Key]:
        """Give the keys."""
        return map(itemgetter(0), self.items())


SettledKeys = dict[Key, Any] | KeysOnDisk


class KeyPile(PlanPart, dict[Key, Any]):  # type: ignore[misc]  # Its one slot is __weakref__.
    """The newest of many keys. The others are on disk."""

    def __init__(self, keys: dict[Key, Any], context: ExecutionContext) -> None:
        super().__init__(keys)
        self._backlog = backlog_of(context)
        self._written: list[WrittenItems] = []
        self._measured = 0

    def account(self) -> None:
        """Tell the backlog of the keys that have come."""
        count = len(self) - self._measured
        if count > FEW_KEYS:
            self._measured = len(self)
            self._backlog.hold(self, count * entry_bytes(self))

    def spill(self) -> None:
        """Write the keys that are in memory."""
        for batch in batches_of(self.items()):
            self._written.append(self._backlog.write(batch, may_exceed_limit=True))
        self._forget()

    def take(self) -> SettledKeys:
        """Give all keys away. One that came again after it was written is there twice."""
        if self._written:
            self.spill()
            return KeysOnDisk(self._written)
        keys = dict(self)
        self._forget()
        return keys

    def _forget(self) -> None:
        self.clear()
        self._measured = 0
        self._backlog.release(self)


def counted(keys: dict[Key, Any], context: ExecutionContext) -> dict[Key, Any]:
    """Account for keys that have grown; returns where to put the next ones."""
    if len(keys) <= FEW_KEYS:
        return keys
    pile = keys if isinstance(keys, KeyPile) else KeyPile(keys, context)
    pile.account()
    return pile


def settled(keys: dict[Key, Any]) -> SettledKeys:
    """End the gathering of keys of which none came twice."""
    return keys.take() if type(keys) is KeyPile else keys


async def settled_distinct(keys: dict[Key, Any], context: ExecutionContext) -> SettledKeys:
    """End the gathering of keys that have no values, and may have come several times."""
    found = settled(keys)
    if isinstance(found, dict):
        return found
    distinct: dict[Key, Any] = {}
    with closing(SpilledMap(context)) as seen:
        for batch in batches_of(found):
            fresh = {key: None for key in batch if not seen.get(key)}
            seen.recent.update(dict.fromkeys(fresh, True))
            distinct.update(fresh)
            distinct = counted(distinct, context)
            await seen.make_room()
            await context.checkpoint()
    return settled(distinct)


def portions(keys: SettledKeys) -> Iterable[dict[Key, Any]]:
    """Give keys in dictionaries: all at once if they are in memory, and else a batch at a time."""
    return (keys,) if isinstance(keys, dict) else map(dict, batches_of(keys.items()))
