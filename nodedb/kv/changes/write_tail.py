"""The writes that a replica has applied lately, for the readers of its data file (rule 199).

The data file shows only the engine's last commit. The *tail* has what follows: the new versions,
and a mark for each commit. It is a bounded buffer in memory, which exists only while readers ask.
"""

from __future__ import annotations

import secrets
from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import PREFIX
from nodedb.kv.requests.tail_requests import AppliedVersions, BulkWrite, CommitMark, TailRecord
from nodedb.runtime.errors import DamagedValue

if TYPE_CHECKING:
    from nodedb.kv.log_commands import Write
    from nodedb.storage.engine import Space

KEPT_BYTES: Final = 1 << 20
"""The tail has at least the last so many bytes, and at most twice as many."""
BULK_BYTES: Final = 256 << 10
"""Of a larger write, the tail has only the prefixes of its indexes."""
_RECORD_BYTES: Final = 200
_KEY_BYTES: Final = 100


class WriteTail:
    """One group's tail. A *position* counts the records since the tail with this ``id`` began."""

    def __init__(self) -> None:
        self.id = secrets.randbits(62) + 1
        self._start = 0
        self._records: list[TailRecord] = []
        self._last_mark = -1
        self._byte_count = 0
        self._older_count = 0
        """So many records go when the newer ones have reached ``KEPT_BYTES``."""

    def note_written(self, rows: Space, writes: list[Write], byte_count: int) -> None:
        """Record writes that have just been applied to ``rows``."""
        keys = [write[1] for write in writes]
        if byte_count <= BULK_BYTES:
            try:
                # Applying may skip a write, so this takes what is stored.
                versions = AppliedVersions(keys, rows.get_many(keys))
            except DamagedValue:
                pass
            else:
                self._add(versions, byte_count + _KEY_BYTES * len(keys))
                return
        self.note_bulk(sorted({key[: PREFIX.size] for key in keys}))

    def note_bulk(self, prefixes: list[bytes]) -> None:
        """Record that some indexes have changed in ways that the tail does not show."""
        self._add(BulkWrite(prefixes), _KEY_BYTES * len(prefixes))

    def note_commit(self, mark: CommitMark) -> None:
        """Record that the engine has just committed."""
        self._last_mark = self._start + len(self._records)
        self._add(mark, 0)

    def _add(self, record: TailRecord, byte_count: int) -> None:
        self._records.append(record)
        self._byte_count += byte_count + _RECORD_BYTES
        if self._byte_count > KEPT_BYTES:
            del self._records[: self._older_count]
            self._start += self._older_count
            self._older_count, self._byte_count = len(self._records), 0

    def after(self, tail_id: int, position: int) -> tuple[int, list[TailRecord]] | None:
        """Return the records from a reader's position on, or else from the last mark on.

        The result begins with the position of the first one. None: both are gone.
        """
        if tail_id != self.id or position < self._start:
            position = self._last_mark
        if position < self._start:
            return None
        return position, self._records[position - self._start :]
