"""Rows of a long transaction that are put in place before its decision (ADR 0096).

They are versions at a timestamp above the group's last, so nobody sees them, and the decision has
nothing left to apply. No entry says that they are staged: the log tells what it would without, and
is right whatever part of them a crash has left in the engine.

Layout: ``staged`` -> transaction, timestamp, number of whole slices, whether they are spoiled.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.kv.log_commands import Write
    from nodedb.kv.transaction_chunks import TransactionChunks
    from nodedb.storage.engine import Space

_KEY: Final = b"staged"


class StagedRows:
    """One group's, of one transaction at most; ``timestamp`` is 0 while there are none.

    ``put`` applies a slice in steps, and ``take_back`` removes the versions of some keys that have
    a timestamp; both tell bytes.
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
        """Put a transaction's pieces in place, step by step, until they are or it is of no use."""
        assert not self.timestamp, "one at a time"
        self.transaction_id, self.timestamp = transaction_id, timestamp
        self._save()
        for writes in self._chunks.slices(transaction_id):
            for byte_count in self._put(timestamp, writes):
                yield byte_count
                if self._is_spoiled or self.timestamp != timestamp:
                    return
            self._slice_count += 1
            self._save()

    def unstage(self) -> Iterator[int]:
        """Take back whatever is staged, step by step."""
        timestamp = self.timestamp
        self.spoil()
        while timestamp and self.timestamp == timestamp:
            # The slice behind the whole ones may be there in part.
            writes = self._chunks.slice_at(self.transaction_id, self._slice_count)
            byte_count = self._take_back(timestamp, writes)
            if self._slice_count:
                self._slice_count -= 1
                self._save()
            else:
                self._end()
            yield byte_count

    def spoil(self) -> None:
        """Note that a decision cannot build on what is staged."""
        if self.timestamp and not self._is_spoiled:
            self._is_spoiled = True
            self._save()

    def make_way(self, timestamp: int, writes: list[Write]) -> None:
        """Take back what is in the way of a commit's writes, or would be seen at its timestamp."""
        if timestamp > self.timestamp:
            for _ in self.unstage():
                pass
        elif timestamp < self.timestamp and self._take_back(self.timestamp, writes):
            self.spoil()

    def adopt(self, timestamp: int) -> int | None:
        """Leave the rows to their decision; returns how many slices are there, None: unstage."""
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
