"""Rows of a long transaction that are put in place before its decision (ADR 0096).

They are versions above the group's last timestamp, so no reader sees them, and the decision has
nothing left to apply. Staging is not logged. The log is the same as without it, and replay is
correct whatever part of the rows a crash has left in the engine.

Layout: ``staged`` -> transaction, timestamp, number of whole slices, whether they are spoiled.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.kv.log_commands import Write
    from nodedb.kv.transactions.transaction_chunks import TransactionChunks
    from nodedb.storage.engine import Space

_KEY: Final = b"staged"


class StagedRows:
    """The staged rows of a group, of one transaction at most. ``timestamp`` is 0 without any.

    ``put`` applies a slice in steps, and ``take_back`` removes some keys' versions at a timestamp.
    Both report the bytes that they changed.
    """

    def __init__(
        self,
        meta: Space,
        chunks: TransactionChunks,
        put: Callable[[int, list[Write]], Iterator[int]],
        take_back: Callable[[int, list[Write]], int],
    ) -> None:
        self._meta = meta
        self._chunks = chunks
        self._put = put
        self._take_back = take_back
        self.transaction_id = self.timestamp = self._slice_count = 0
        self._is_spoiled = False

    def load(self) -> None:
        """Read what is durable."""
        saved = self._meta.get(_KEY)
        state = (0, 0, 0, False) if saved is None else msgspec.msgpack.decode(saved)
        self.transaction_id, self.timestamp, self._slice_count, self._is_spoiled = state

    def stage(self, transaction_id: int, timestamp: int) -> Iterator[int]:
        """Store a transaction's chunks step by step, until they are all there or are spoiled."""
        assert not self.timestamp, "one at a time"
        if transaction_id not in self._chunks.counts:
            return  # Another leader has dropped them.
        self.transaction_id, self.timestamp = transaction_id, timestamp
        self._save()
        for number in range(self._chunks.counts[transaction_id]):
            for byte_count in self._stage_slice(number):
                yield byte_count
                if self._is_spoiled or self.timestamp != timestamp:
                    return
            self._slice_count += 1
            self._save()

    def _stage_slice(self, number: int) -> Iterator[int]:
        yield from self._chunks.before_reading(self.transaction_id, number)
        yield from self._put(self.timestamp, self._chunks.slice_at(self.transaction_id, number))

    def unstage(self) -> Iterator[int]:
        """Take back whatever is staged, step by step."""
        timestamp = self.timestamp
        self.spoil()
        while timestamp and self.timestamp == timestamp:
            for byte_count in self._before_taking_back():
                yield byte_count
                if self.timestamp != timestamp:
                    return
            # The slice after the whole ones may be there in part.
            writes = self._chunks.slice_at(self.transaction_id, self._slice_count)
            byte_count = self._take_back(timestamp, writes)
            if self._slice_count:
                self._slice_count -= 1
                self._save()
            else:
                self._end()
            yield byte_count

    def _before_taking_back(self) -> Iterator[int]:
        chunks, transaction_id = self._chunks, self.transaction_id
        if chunks.cold.pages.may_miss:
            yield from chunks.before_reading(transaction_id, self._slice_count)
            yield from chunks.cold.before_slice(chunks.slice_at(transaction_id, self._slice_count))

    def spoil(self) -> None:
        """Note that a decision cannot build on what is staged."""
        if self.timestamp and not self._is_spoiled:
            self._is_spoiled = True
            self._save()

    def make_way(self, timestamp: int, writes: list[Write]) -> None:
        """Remove the staged versions that conflict with a commit, or that it would make visible."""
        if timestamp > self.timestamp:
            for _ in self.unstage():
                pass
        elif timestamp < self.timestamp and self._take_back(self.timestamp, writes):
            self.spoil()

    def adopt(self, timestamp: int) -> int | None:
        """Hand the rows to their decision; returns the slice count, or None if unusable."""
        if self._is_spoiled or timestamp != self.timestamp:
            return None
        count = self._slice_count
        self._end()
        return count

    def _save(self) -> None:
        state = self.transaction_id, self.timestamp, self._slice_count, self._is_spoiled
        self._meta.put(_KEY, msgspec.msgpack.encode(state))

    def _end(self) -> None:
        self._meta.delete(_KEY)
        self.load()
