"""The preconditions of an optimistic write.

The statement takes no row locks. At commit the leaders check that each key still has the value that
was read, or is still absent (PROTOCOL rule 84). This class stands in for the lock table and the
versions of a ``nodedb.txn.rows.row_locker.RowLocker``: every lock is granted, and every key is
absent unless it was read.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.txn.encoding.table_codec import index_values

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.recent_writes import ReadSet
    from nodedb.kv.requests.request import Modifications
    from nodedb.runtime.tracing import TraceSpan
    from nodedb.txn.encoding.table_codec import TableCodec, Values
    from sql.types.base import Row


class Preconditions:
    """One such write as a ``nodedb.txn.atomic_commit.last_agent_commit.CommittingTransaction``."""

    __slots__ = (
        "epoch",
        "id",
        "is_claimable",
        "issued",
        "lock_leases",
        "modifications",
        "open_until",
        "payloads",
        "reads",
        "snapshot",
        "timestamp_count",
        "trace",
        "was_claimed",
    )

    def __init__(self, name: int, epoch: int) -> None:
        self.id = self.snapshot = name
        self.epoch = epoch
        self.open_until = self.timestamp_count = self.issued = 0
        self.is_claimable = self.was_claimed = False
        self.payloads: dict[bytes, bytes | None] = {}
        """The expected payload of each key that it writes; None if the key must be absent."""
        self.modifications: Modifications = ()
        """For a read-modify-write. The one write then holds their operands, and not a row."""
        self.lock_leases: dict[int, int] = {}
        self.reads: dict[int, ReadSet] = {}
        self.trace: TraceSpan | None = None

    def claim(self, _owner: object, _key: bytes) -> bool:
        """Grant the lock on a key without taking it."""
        return True

    def newest(self, key: bytes) -> bytes | None:
        """Return what a key is expected to hold."""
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
                    self.payloads[entry_key], place = None, index.vshard_of(entry_key)
                put(entry_key, codec.encode_clustering(clustering), place)
        self.payloads[key] = None
        put(key, codec.payload_of(row), vshard)
        return clustering
