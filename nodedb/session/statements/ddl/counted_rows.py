"""A multiset of stored rows in a fixed memory, for REFRESH MATERIALIZED VIEW CONCURRENTLY."""

from __future__ import annotations

from hashlib import blake2b
from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import index_prefix
from nodedb.storage.spill.spilling_list import SpillingList
from nodedb.storage.spill.spilling_map import SpillingMap

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.txn.manager import TransactionManager

_PREFIX: Final = index_prefix(0, 0)
_DIGEST_BYTES: Final = 32


def _key_of(row: bytes) -> bytes:
    return _PREFIX + blake2b(row, digest_size=_DIGEST_BYTES).digest()


class CountedRows:
    """It has to be closed. Adding and taking raise DiskFull (53100)."""

    def __init__(self, manager: TransactionManager) -> None:
        self._disposal = manager.disposal
        self._counts: SpillingMap[int] = SpillingMap(manager.spill)
        self._batches: SpillingList[list[bytes]] = SpillingList(manager.spill, page_items=1)

    def close(self) -> None:
        """Give memory and disk back."""
        self._disposal.add(self._counts.emptying())
        self._disposal.add(self._batches.emptying())

    def add(self, rows: list[bytes]) -> list[bytes]:
        """Add rows, and return those that it has had already."""
        self._batches.append(rows)
        repeated = []
        for row in rows:
            if count := self._counts.get(key := _key_of(row)) or 0:
                repeated.append(row)
            self._put(key, count + 1)
        return repeated

    def take(self, row: bytes) -> bool:
        """Remove a row once; False if none is left."""
        if count := self._counts.get(key := _key_of(row)):
            self._put(key, count - 1)
        return bool(count)

    def take_rest(self) -> Iterator[list[bytes]]:
        """Yield what is left of each batch, perhaps nothing."""
        for rows in self._batches:
            yield list(filter(self.take, rows))

    def _put(self, key: bytes, count: int) -> None:
        self._counts.put(key, count, len(key))
        if refusal := self._counts.refusal or self._batches.refusal:
            raise refusal
