"""Read sets, and their validation for SERIALIZABLE at a coordinator.

A transaction reads at its snapshot and commits at a later timestamp. It is serializable at the
commit timestamp if nothing that it read was written in between. That covers keys and whole ranges,
gaps included, so a row inserted into a scanned range (a phantom) is a conflict too. Every
SERIALIZABLE transaction that writes is validated in this way, in the event-loop iteration that
proposes its entry. The serial order is then that of the timestamps, and agrees with real time. A
transaction that only reads is serializable at its snapshot and needs no validation.

``ReadSet`` is what a transaction has read. ``RecentWrites`` is what was written since the oldest
snapshot that may still be validated. It records writes when they are *proposed*, because the next
transaction may be validated before they are applied (PROTOCOL rules 1, 2). If such an entry is then
refused, its keys stay here for a while, which at worst causes a needless retry.

``RecentWrites`` starts empty and forgets old commits. It knows nothing below its ``floor``, and a
transaction with an older snapshot is refused (rule 14).

In a cluster, each group's leader validates the reads and holds read locks from the
prepare to the outcome; see ``nodedb.kv.leader.validation``.

Source: Kung and Robinson 1981, "On Optimistic Methods for Concurrency Control", section 3 (backward
validation).
"""

from __future__ import annotations

from bisect import bisect_right
from collections import deque
from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import TIMESTAMP_MAX

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

READ_KEYS_MAX: Final = 16_384
"""Beyond this many single keys, each index's keys become one range from first to last."""
READ_RANGES_MAX: Final = 4_096
"""Beyond this many ranges, each index's ranges are merged into one."""
RECENT_KEYS_MAX: Final = 1_000_000
"""Beyond this many written keys, the oldest commits are forgotten."""
_PREFIX_BYTES: Final = 6
Range = tuple[bytes, bytes]
"""Half open: [start, end)."""
_Commit = tuple[int, "Collection[bytes]", "Collection[Range]"]
"""What one commit wrote: (timestamp, keys, spans), spans where the keys are too many to keep."""


class ReadSet:
    """The keys and ranges a transaction has read, absent ones and gaps included.

    It may cover more than was read, never less.
    """

    __slots__ = ("_ends", "_is_sorted", "_ranges", "_starts", "keys")

    def __init__(self) -> None:
        self.keys: set[bytes] = set()
        self._ranges: list[Range] = []
        self._is_sorted = True
        self._starts: list[bytes] = []
        self._ends: list[bytes] = []

    def add_key(self, key: bytes) -> None:
        """Add one key, there or not."""
        self.keys.add(key)
        if len(self.keys) > READ_KEYS_MAX:
            self._widen_keys()

    def add_keys(self, keys: Iterable[bytes]) -> None:
        """Do as ``add_key`` for each."""
        self.keys.update(keys)
        if len(self.keys) > READ_KEYS_MAX:
            self._widen_keys()

    def add_range(self, start: bytes, end: bytes) -> None:
        """Add [start, end); the batches of one scan follow each other and become one range."""
        if start >= end:
            return
        ranges = self._ranges
        self._is_sorted = False
        if ranges:
            last_start, last_end = ranges[-1]
            if last_end == start:
                ranges[-1] = (last_start, end)
                return
            if last_start == end:
                ranges[-1] = (start, last_end)
                return
            if last_start <= start and end <= last_end:
                return
        ranges.append((start, end))
        if len(ranges) > READ_RANGES_MAX:
            self._widen_ranges()

    @classmethod
    def of(cls, keys: Collection[bytes], ranges: Collection[Range]) -> ReadSet:
        """Return the set of these keys and ranges."""
        made = cls()
        made.keys.update(keys)
        made._ranges.extend(ranges)
        made._is_sorted = not ranges
        return made

    @property
    def ranges(self) -> list[Range]:
        """The ranges, in order, those that touch joined."""
        if not self._is_sorted:
            self._sort()
        return self._ranges

    def __bool__(self) -> bool:
        """Tell whether anything was read."""
        return bool(self.keys or self._ranges)

    def find(self, written: Collection[bytes]) -> bytes | None:
        """Return a written key that was read, None when there is none."""
        keys = self.keys
        if not self._ranges:
            return next((key for key in written if key in keys), None)
        covers = self.covers
        return next((key for key in written if key in keys or covers(key)), None)

    def covers(self, key: bytes) -> bool:
        """Tell whether a key lies in a range that was read."""
        if not self._is_sorted:
            self._sort()
        at = bisect_right(self._starts, key) - 1
        return at >= 0 and key < self._ends[at]

    def overlaps(self, first: bytes, last: bytes) -> bool:
        """Tell whether any key of [first, last] was read."""
        if any(first <= key <= last for key in self.keys):
            return True
        if not self._is_sorted:
            self._sort()
        at = bisect_right(self._starts, last) - 1
        return at >= 0 and first < self._ends[at]

    def _sort(self) -> None:
        """Put the ranges in order, those that touch joined."""
        joined: list[Range] = []
        for start, end in sorted(self._ranges):
            if joined and start <= joined[-1][1]:
                joined[-1] = (joined[-1][0], max(end, joined[-1][1]))
            else:
                joined.append((start, end))
        self._ranges = joined
        self._starts = [start for start, _ in joined]
        self._ends = [end for _, end in joined]
        self._is_sorted = True

    def _widen_keys(self) -> None:
        spans: dict[bytes, Range] = {}
        for key in self.keys:
            prefix = key[:_PREFIX_BYTES]
            first, last = spans.get(prefix, (key, key))
            spans[prefix] = min(first, key), max(last, key)
        self.keys = set()
        for first, last in spans.values():
            self.add_range(first, last + b"\0")

    def _widen_ranges(self) -> None:
        self._sort()
        spans: dict[bytes, Range] = {}
        for start, end in self._ranges:
            prefix = start[:_PREFIX_BYTES]
            first, last = spans.get(prefix, (start, end))
            spans[prefix] = min(first, start), max(last, end)
        self._ranges = list(spans.values())
        self._is_sorted = False


class RecentWrites:
    """What the latest commits of a group have written, oldest first.

    Commits are recorded only while a transaction that may need validation is running, between its
    ``watch`` and ``unwatch``.
    """

    def __init__(self) -> None:
        self.floor = 0
        self.is_watched = False
        """Whether commits are to be noted."""
        self._watchers: dict[int, int] = {}
        self._commits: deque[_Commit] = deque()
        self._key_count = 0

    def watch(self, transaction_id: int, snapshot: int) -> None:
        """Keep what is written above ``snapshot``, the newest applied state, for a transaction.

        For the first watcher, the caller must also record the commits that are in flight.
        """
        if not self._watchers:
            self.floor = snapshot
            self.is_watched = True
        self._watchers[transaction_id] = snapshot

    def unwatch(self, transaction_id: int) -> None:
        """Stop watching for a transaction. After the last one, forget all commits."""
        self._watchers.pop(transaction_id, None)
        if not self._watchers:
            self.is_watched = False
            self._commits.clear()
            self._key_count = 0

    def note(self, timestamp: int, keys: Collection[bytes], spans: Collection[Range] = ()) -> None:
        """Record the writes of a commit that was just proposed.

        A bulk commit passes ``spans`` instead: the first and last key that it writes in each index.
        """
        commits = self._commits
        assert not commits or timestamp > commits[-1][0], "timestamps grow"
        # Snapshots are taken in the order in which transactions begin to watch.
        oldest = next(iter(self._watchers.values()))
        while commits and commits[0][0] <= oldest:
            self._forget_first()
        commits.append((timestamp, keys, spans))
        self._key_count += len(keys)
        while self._key_count > RECENT_KEYS_MAX and len(commits) > 1:
            self._forget_first()

    def conflict(self, reads: ReadSet, snapshot: int, until: int = TIMESTAMP_MAX) -> bytes | None:
        """Return a key that was read at ``snapshot`` and has been written since, None if none was.

        ``until`` leaves out what was committed later than that. Returns b"" if the snapshot is
        below the floor; the transaction must then be retried too.
        """
        if snapshot < self.floor:
            return b""
        for timestamp, keys, spans in reversed(self._commits):
            if timestamp <= snapshot:
                break
            if timestamp > until:
                continue
            found = reads.find(keys)
            if found is not None:
                return found
            for first, last in spans:
                if reads.overlaps(first, last):
                    return first
        return None

    def __len__(self) -> int:
        """Return the number of commits that are kept."""
        return len(self._commits)

    def _forget_first(self) -> None:
        self.floor, keys, _ = self._commits.popleft()
        self._key_count -= len(keys)
