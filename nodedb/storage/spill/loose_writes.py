"""The writes of a lane that came in no order, and are not in a segment yet.

One dictionary would block the event loop whenever it doubles or has to be sorted. Here each range
of a few thousand keys has a dictionary of its own, which is split when it is full.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right, insort
from collections import deque
from functools import partial
from itertools import count, islice, repeat
from operator import contains, itemgetter, setitem
from typing import TYPE_CHECKING, Any, Final

from nodedb.storage.spill.runs import RunPage, reaching

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from nodedb.storage.spill.runs import Source

TABLE_KEYS_MAX: Final = 4096
"""Splitting a table of this size takes two milliseconds."""
SEGMENT_BYTES: Final = 2 << 20
_UNEVEN: Final = 523
"""Tables are split at different places, or keys in no order would fill all at the same time."""
_INSERTED_MAX: Final = 32
POSITION: Final = 0
VALUE: Final = 1
OLDER: Final = 2
Link = tuple[int, Any, Any]
"""A write's position and value, and the same key's loose write before it or None."""
_position_of, _value_of, _older_of = map(itemgetter, (POSITION, VALUE, OLDER))


class LooseWrites:
    """``count`` is the number of writes. Each is taken to have an equal part of ``byte_count``."""

    __slots__ = ("_firsts", "_orders", "_swept_to", "_tables", "byte_count", "count")

    def __init__(self) -> None:
        self._tables: list[dict[bytes, Link]] = [{}]
        self._firsts: list[bytes] = []
        """Where each table begins, except the first."""
        self._orders: dict[int, list[bytes]] = {}
        """By a table's id, as many of its oldest keys as have been sorted."""
        self._swept_to = b""
        self.count = self.byte_count = 0

    @property
    def key_count(self) -> int:
        """How many different keys there are."""
        return sum(map(len, self._tables))

    def get(self, key: bytes) -> Link | None:
        """Return a key's newest write."""
        return self._tables[bisect_right(self._firsts, key)].get(key)

    def has_any(self, keys: Sequence[bytes], first: bytes, last: bytes) -> bool:
        """Tell whether one of some keys is here, given the least and the greatest of them."""
        at = bisect_right(self._firsts, first)
        if at == bisect_right(self._firsts, last):
            return bool(self._tables[at]) and not self._tables[at].keys().isdisjoint(keys)
        return any(map(contains, self._tables_of(keys), keys))

    def _tables_of(self, keys: Iterable[bytes]) -> Iterator[dict[bytes, Link]]:
        return map(self._tables.__getitem__, map(bisect_right, repeat(self._firsts), keys))

    def put(self, key: bytes, position: int, value: object, byte_count: int) -> None:
        """Add a write."""
        self.count += 1
        self.byte_count += byte_count
        at = bisect_right(self._firsts, key)
        table = self._tables[at]
        table[key] = position, value, table.get(key)
        if len(table) > TABLE_KEYS_MAX:
            self._split(at)

    def put_all(
        self, keys: Sequence[bytes], position: int, values: Iterable[object], byte_count: int
    ) -> None:
        """Add writes at consecutive positions."""
        self.count += len(keys)
        self.byte_count += byte_count
        tables = list(self._tables_of(keys))
        links = zip(count(position), values, map(dict.get, tables, keys))
        deque(map(setitem, tables, keys, links), maxlen=0)
        while (most := max(sizes := list(map(len, self._tables)))) > TABLE_KEYS_MAX:
            self._split(sizes.index(most))

    def _split(self, at: int) -> None:
        table, third = self._tables[at], TABLE_KEYS_MAX // 3
        keys = self._order(table)
        del self._orders[id(table)]
        while len(keys) > TABLE_KEYS_MAX:
            moved = keys[-third - len(self._tables) * _UNEVEN % third :]
            tables, firsts = self._tables.copy(), self._firsts.copy()
            tables.insert(at + 1, dict(zip(moved, map(table.__getitem__, moved), strict=True)))
            firsts.insert(at, moved[0])
            self._tables, self._firsts = tables, firsts
            deque(map(table.pop, moved), maxlen=0)
            del keys[-len(moved) :]
        self._orders[id(table)] = keys

    def _order(self, table: dict[bytes, Link]) -> list[bytes]:
        """Return a table's keys in order. A dictionary has its newest keys last."""
        keys = self._orders.pop(id(table), [])
        fresh = list(islice(reversed(table), len(table) - len(keys)))
        if len(fresh) > _INSERTED_MAX:
            keys += fresh
            keys.sort()
        else:
            for key in fresh:
                insort(keys, key)
        self._orders[id(table)] = keys
        return keys

    def pages(self, start: bytes, end: bytes, limit: int, *, reverse: bool) -> Source:
        """Yield the newest writes of [start, end), ``limit`` on a page."""
        for at in reaching([b"", *self._firsts], start, end, reverse=reverse):
            table = self._tables[at]
            order = self._order(table)
            low, high = bisect_left(order, start), bisect_left(order, end)
            starts = range(low, high, limit)
            for first in starts[::-1] if reverse else starts:
                keys = order[first : min(first + limit, high)]
                yield keys[-1] + b"\0" if reverse else keys[0], partial(_newest, table, keys)

    def next_swept(self) -> RunPage:
        """Return all writes of the keys that leave next. There must be some.

        The keys leave in ascending order, round and round, so each round makes one run.
        """
        while True:
            at = bisect_right(self._firsts, self._swept_to)
            order = self._order(table := self._tables[at])
            if (low := bisect_left(order, self._swept_to)) < len(order):
                break
            self._swept_to = self._firsts[at] if at < len(self._firsts) else b""
        keys = order[low : low + 1 + SEGMENT_BYTES * self.key_count // max(self.byte_count, 1)]
        links = list(map(table.__getitem__, keys))
        if any(map(_older_of, links)):
            pairs = [(key, link) for key in reversed(keys) for link in chain_of(table[key])][::-1]
            keys, links = [key for key, _ in pairs], [link for _, link in pairs]
        positions, values = tuple(map(_position_of, links)), tuple(map(_value_of, links))
        return RunPage(tuple(keys), positions, values, self.byte_count * len(keys) // self.count)

    def remove_swept(self, page: RunPage) -> None:
        """Remove what ``next_swept`` has returned."""
        at = bisect_right(self._firsts, page.keys[0])
        table = self._tables[at]
        del self._orders[id(table)]
        deque(map(table.pop, page.keys, repeat(None)), maxlen=0)
        self._swept_to = page.keys[-1] + b"\0"
        self._forget(len(page.keys))
        if not table and self._firsts:
            del self._tables[at], self._firsts[max(at - 1, 0)]

    def _forget(self, write_count: int) -> None:
        self.byte_count -= self.byte_count * write_count // max(self.count, 1)
        self.count -= write_count

    def cut_key(self, key: bytes, limit: int) -> None:
        """Take back one key's writes at positions from ``limit`` on."""
        table = self._tables[bisect_right(self._firsts, key)]
        if (link := table.get(key)) is None:
            return
        while link is not None and link[POSITION] >= limit:
            link = link[OLDER]
            self._forget(1)
        if link is not None:
            table[key] = link
            return
        del table[key]
        order = self._orders.get(id(table), [])
        if (at := bisect_left(order, key)) < len(order) and order[at] == key:
            del order[at]

    def cut(self, limit: int) -> None:
        """Take back all writes at positions from ``limit`` on."""
        self._orders.clear()
        for table in self._tables:
            gone = [
                key
                for key, link in table.items()
                if link[POSITION] >= limit and link[OLDER] is None
            ]
            deque(map(table.pop, gone), maxlen=0)
            self._forget(len(gone))
            for key in [key for key, link in table.items() if link[POSITION] >= limit]:
                self.cut_key(key, limit)

    def emptying(self) -> Iterator[None]:
        """Free the tables, one in each step."""
        for table in filter(None, self._tables):
            self._orders.pop(id(table), None)
            table.clear()
            yield


def chain_of(link: Link | None) -> Iterator[Link]:
    """Yield a key's loose writes, the newest first."""
    while link is not None:
        yield link
        link = link[OLDER]


def _newest(table: dict[bytes, Link], keys: list[bytes]) -> RunPage:
    return RunPage(keys, (), list(map(_value_of, map(table.__getitem__, keys))), 0)
