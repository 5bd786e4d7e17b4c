"""Remembers where the rows of a table lie in its copy.

A new key cannot be computed again: it may come from a sequence, or be a new row id. Nothing is kept
for as long as rows keep the bytes of their keys, as they do when an ``int`` becomes a ``bigint``.
"""

from __future__ import annotations

from operator import itemgetter
from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import PREFIX, vshard_of_key
from nodedb.storage.spill.spilling_map import SpillingMap
from nodedb.txn.encoding.table_codec import codec_of

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.derived.fill.batches import FillBatches
    from nodedb.txn.rows.cursors.routed_keys import ShardedKey

_without_prefix: Final = itemgetter(slice(PREFIX.size, None))


class MovedKeys:
    """The keys of one copy. It has to be closed."""

    def __init__(self, batches: FillBatches) -> None:
        self._disposal = batches.manager.disposal
        self._codec = codec_of(batches.table)
        self._map: SpillingMap[ShardedKey] = SpillingMap(batches.manager.spill)

    def close(self) -> None:
        """Give memory and disk back."""
        self._disposal.add(self._map.emptying())

    def note(self, olds: Sequence[bytes], news: Sequence[bytes], vshards: Sequence[int]) -> None:
        """Note the new keys and vshards of rows. Raises DiskFull (53100)."""
        are_same = list(map(_without_prefix, olds)) == list(map(_without_prefix, news))
        if self._map or self._codec.vshard_positions or not are_same:
            byte_count = sum(map(len, olds)) + sum(map(len, news))
            self._map.put_all(olds, zip(news, vshards, strict=True), byte_count)
        if self._map.refusal is not None:
            raise self._map.refusal

    def place_of(self, old: bytes) -> ShardedKey:
        """Return the key and the vshard under which a row was copied last."""
        key = self._codec.rows.prefix + old[PREFIX.size :]
        return self._map.get(old) or (key, vshard_of_key(key, self._codec.home))
