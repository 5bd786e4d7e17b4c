"""The rows of long transactions, stored in chunks until their outcome is in the log.

A log entry goes to each peer as one message, and later entries wait behind it. A transaction of
more than a few megabytes is therefore logged as several ``RowsChunk`` entries, each durable and
invisible. They lie in the group's meta space, so a Raft snapshot carries them and a new leader
finds them.

Layout: ``long/<transaction:8>`` -> number of slices; ``slice/<transaction:8><number:4>`` -> slice.
"""

from __future__ import annotations

from itertools import chain
from typing import TYPE_CHECKING, Final

from nodedb.kv.log_commands import decode_slice, encode_slice

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.kv.cold_rows import ColdRows
    from nodedb.kv.log_commands import RowsChunk, Write
    from nodedb.storage.engine import Space

_COUNT: Final = b"long/"
_SLICE: Final = b"slice/"
_NO_ROWS: Final = encode_slice([])
STEP_SLICES: Final = 8
"""The slices that are dropped in one event-loop iteration."""
STEP_EMPTY_SLICES: Final = 1024
FREED_SLICE_BYTES: Final = 32 << 10
"""What freeing a slice counts for, so that no engine commit has to list too many free pages."""


def _count_key(transaction_id: int) -> bytes:
    return _COUNT + transaction_id.to_bytes(8, "big")


def _slice_key(transaction_id: int, number: int) -> bytes:
    return _SLICE + transaction_id.to_bytes(8, "big") + number.to_bytes(4, "big")


class TransactionChunks:
    """One group's chunks. ``counts`` has the number of slices of each transaction."""

    def __init__(self, meta: Space, cold: ColdRows) -> None:
        self._meta = meta
        self.cold = cold
        self.counts: dict[int, int] = {}

    def load(self) -> None:
        """Read again which transactions there are."""
        found = self._meta.scan(_COUNT, _COUNT + b"\xff" * 9, 1 << 20)
        self.counts = {
            int.from_bytes(key[len(_COUNT) :], "big"): int.from_bytes(value, "big")
            for key, value in found
        }

    def keep(self, chunk: RowsChunk) -> None:
        """Apply an entry; the second time changes nothing."""
        for number, rows in enumerate(chunk.slices, chunk.first):
            self._meta.put(_slice_key(chunk.transaction_id, number), rows)
        count = chunk.first + len(chunk.slices)
        self.counts[chunk.transaction_id] = count
        self._save_count(chunk.transaction_id, count)

    def _save_count(self, transaction_id: int, count: int) -> None:
        self._meta.put(_count_key(transaction_id), count.to_bytes(4, "big"))

    def are_whole(self, transaction_id: int) -> bool:
        """Tell whether a transaction has all its chunks: a drop always takes the first one."""
        return self._meta.get(_slice_key(transaction_id, 0)) is not None

    def before_reading(self, transaction_id: int, first: int, count: int = 1) -> Iterator[int]:
        """Yield a step that waits for some slices, if they are no longer in memory."""
        if self.cold.pages.may_miss:
            keys = _slice_key(transaction_id, first), _slice_key(transaction_id, first + count)
            yield from self.cold.before(self._meta.pages.fetch_ranges([keys], count))

    def slice_at(self, transaction_id: int, number: int) -> list[Write]:
        """Read one slice. The slice after the last one is empty."""
        if number == self.counts[transaction_id]:
            return []
        rows = self._meta.get(_slice_key(transaction_id, number))
        assert rows is not None, (transaction_id, number)
        return decode_slice(rows)

    def take(self, transaction_id: int, applied_count: int = 0) -> Iterator[list[Write]]:
        """Yield the slices to apply; the first ``applied_count`` are yielded without rows.

        A slice is emptied once the next is asked for, or freeing them all would block the loop. The
        engine commits that with the slice's versions, so after a crash just the rest is applied.
        """
        for number in range(self.counts[transaction_id]):
            for _ in self.before_reading(transaction_id, number):
                yield []
            yield [] if number < applied_count else self.slice_at(transaction_id, number)
            self.empty(transaction_id, number)
        for _ in self._shorten(transaction_id, self.counts[transaction_id], STEP_EMPTY_SLICES):
            yield []

    def empty(self, transaction_id: int, number: int) -> None:
        """Free the rows of a slice that has been applied."""
        self._meta.put(_slice_key(transaction_id, number), _NO_ROWS)

    def forget(self, transaction_id: int) -> None:
        """Drop a transaction's rows, if there are any: they are in effect, or never will be."""
        if count := self.counts.pop(transaction_id, 0):
            self._delete(transaction_id, 0, count)
        self._meta.delete(_count_key(transaction_id))

    def drop(self, transaction_id: int) -> Iterator[int] | None:
        """Do as ``forget`` for rows that were not applied, and return any steps still to be run.

        The first step is taken at once: on a full disk it makes the space that the others wait for.
        """
        if not self.are_many(transaction_id):
            self.forget(transaction_id)
            return None
        steps = self._dropping(transaction_id, self.counts.pop(transaction_id))
        return chain([next(steps)], steps)

    def are_many(self, transaction_id: int) -> bool:
        """Tell whether ``drop`` would take several steps."""
        return self.counts.get(transaction_id, 0) > STEP_SLICES

    def drop_emptied(self, transaction_id: int) -> Iterator[int]:
        """Drop most slices before the last one, in steps. Only the last can be read afterwards."""
        for end in range(STEP_EMPTY_SLICES, self.counts[transaction_id], STEP_EMPTY_SLICES):
            self._delete(transaction_id, 0, end)
            yield FREED_SLICE_BYTES

    def _dropping(self, transaction_id: int, count: int) -> Iterator[int]:
        yield from self._shorten(transaction_id, count, STEP_SLICES)
        self._delete(transaction_id, 0, count)
        self.forget(transaction_id)

    def _shorten(self, transaction_id: int, count: int, step: int) -> Iterator[int]:
        """Drop all but a few slices, last first, so that a crash leaves a shorter transaction."""
        for left in range(count - step, 0, -step):
            self._delete(transaction_id, left, count)
            self._save_count(transaction_id, left)
            yield step * FREED_SLICE_BYTES
            yield from self.before_reading(transaction_id, max(left - step, 0), min(left, step))

    def _delete(self, transaction_id: int, start: int, end: int) -> None:
        bounds = _slice_key(transaction_id, start), _slice_key(transaction_id, end)
        self._meta.delete_range(*bounds, end - start)
