"""The writes of a long transaction in the form that the one log takes.

``nodedb.txn.commit.slices`` decides when they are encoded, and where a slice ends.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import PREFIX, widen_spans
from nodedb.kv.log_commands import encode_slice

if TYPE_CHECKING:
    from nodedb.kv.recent_writes import Range
    from nodedb.txn.buffer.large_buffer import KeyBatch


class EncodedWrites:
    """The first writes of a transaction, in the order of their keys."""

    __slots__ = ("counts", "slices", "spans")

    def __init__(self) -> None:
        self.slices: list[bytes] = []
        """The slices that have not gone into the log yet."""
        self.counts: list[int] = []
        """The number of writes in each slice, also in those that have gone as chunks."""
        self.spans: dict[bytes, Range] = {}
        """The first and last encoded key of each index, by the index's prefix."""

    @property
    def byte_count(self) -> int:
        """The size of ``slices``."""
        return sum(map(len, self.slices))

    @property
    def next_key(self) -> bytes:
        """The key from which on the writes are still to be encoded."""
        return max((last + b"\0" for _, last in self.spans.values()), default=b"")

    def add_slice(self, batch: KeyBatch, start: int, end: int) -> None:
        """Encode the writes [start, end) of a sorted batch."""
        assert self is not NOT_ENCODED
        keys = list(batch.keys[start:end])
        writes = list(zip(batch.vshards[start:end], keys, batch.payloads[start:end], strict=True))
        is_one_index = keys[0][: PREFIX.size] == keys[-1][: PREFIX.size]
        widen_spans(self.spans, [keys[0], keys[-1]] if is_one_index else keys)
        self.slices.append(encode_slice(writes))
        self.counts.append(len(writes))


NOT_ENCODED: Final = EncodedWrites()
"""It stays empty. Transactions share it until they encode a slice, which a short one never does."""
