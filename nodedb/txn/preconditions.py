"""The keys of a statement that locks nothing, and commits only if they are as it has presumed.

It stands in for the lock table and the versions of a ``nodedb.txn.rows.store.StatementStore``:
every key is to be had, and absent unless it was read. The leaders check that when they validate
(PROTOCOL rule 84).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.kv.keys import vshard_of
from nodedb.txn.table_codec import index_values

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.recent_writes import ReadSet
    from nodedb.kv.request import Modifications
    from nodedb.runtime.tracing import TraceSpan
    from nodedb.txn.table_codec import TableCodec, Values
    from sql.types.base import Row


class Preconditions:
    """One transaction's. Implements ``nodedb.txn.last_agent_commit.CommittingTransaction``."""

    __slots__ = (
        "epoch",
        "id",
        "lock_leases",
        "modifications",
        "open_until",
        "payloads",
        "reads",
        "snapshot",
        "trace",
    )

    def __init__(self, name: int, epoch: int) -> None:
        self.id = self.snapshot = name
        self.epoch = epoch
        self.open_until = 0
        self.payloads: dict[bytes, bytes | None] = {}
        """Of keys that it writes."""
        self.modifications: Modifications = ()
        """Its one write is no row, but the operands of these."""
        self.lock_leases: dict[int, int] = {}
        self.reads: dict[int, ReadSet] = {}
        self.trace: TraceSpan | None = None

    def claim(self, _owner: object, _key: bytes) -> bool:
        """Take a key for free."""
        return True

    def newest(self, key: bytes) -> bytes | None:
        """Return what a key is presumed to hold."""
        return self.payloads.setdefault(key, None)

    def insert(
        self,
        put: Callable[[bytes, bytes, int], None],
        codec: TableCodec,
        makers: dict[int, Any],
        row: Row,
    ) -> Values:
        """``put`` a new row of a table whose indexes are all ordered; returns its clustering key.

        With nothing to lock or to look up, that takes no store.
        """
        clustering = codec.clustering_of(row)
        key = codec.rows.key(clustering)
        vshard = codec.vshard(key, clustering)
        for index in codec.filled_indexes:
            if (values := index_values(index, makers, row)) is not None:
                entry_key, is_exclusive = index.entry_key(values, clustering)
                place = vshard
                if is_exclusive:
                    self.payloads[entry_key], place = None, vshard_of(entry_key[6:])
                put(entry_key, codec.encode_clustering(clustering), place)
        self.payloads[key] = None
        put(key, codec.encode(row), vshard)
        return clustering
