"""Cuts a commit's writes into slices, each of which is applied in one iteration of the loop."""

from __future__ import annotations

from bisect import bisect_left
from itertools import accumulate
from operator import itemgetter
from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import PREFIX
from nodedb.storage.codecs.long_values import CHUNK_BYTES, CHUNKS_INDEX_ID

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.kv.log_commands import Write

SLICE_BYTES: Final = 1 << 20
"""It is above ``SHARED_BYTES_MAX``, so a step that is cut by its bytes is alone in its entry."""
FEW_WRITES: Final = 8
"""The bytes of so few are not counted, which spares the short commits."""
_INDEX: Final = slice(4, PREFIX.size)
_CHUNKS: Final = CHUNKS_INDEX_ID.to_bytes(2, "big")
_payload_of: Final = itemgetter(2)


def is_long(writes: list[Write]) -> bool:
    """Tell whether writes have too many bytes for one step. Deletes may share an entry."""
    return len(writes) > FEW_WRITES and sum(map(len, map(_payload_of, writes))) > SLICE_BYTES


def slices_of(writes: list[Write], rows_max: int) -> Iterator[list[Write]]:
    """Yield the writes in order, and one empty slice if there are none.

    A long value's chunk counts in full even if it is deleted, since its version moves to history.
    """
    for start in range(0, len(writes) or 1, rows_max):
        part = writes[start : start + rows_max]
        sizes = [len(payload) or (key[_INDEX] == _CHUNKS) * CHUNK_BYTES for _, key, payload in part]
        if sum(sizes) <= SLICE_BYTES:
            yield part
            continue
        ends, low = list(accumulate(sizes, initial=0)), 0
        while low < len(part):
            high = bisect_left(ends, ends[low] + SLICE_BYTES, low + 1)
            yield part[low:high]
            low = high
