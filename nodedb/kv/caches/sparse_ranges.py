"""Key ranges that hold mostly tombstones, remembered with their other keys so that scans skip them.

A deleted key keeps its tombstone for as long as a snapshot may read its old value. An emptied table
and the head of a queue are then long runs of tombstones, and with random keys the remaining rows
lie scattered among them. The first scan that meets such a range records it, as does a large delete.
Later scans look up the listed keys and read nothing else there.

Invariant: a reader at or above a range's ``since`` finds rows in it only under its ``keys``. So a
key is listed before it gets a row (PROTOCOL rule 177); deletes and garbage collection cannot break
the invariant. An older reader scans the engine as if there were no range. The ranges are hints in
one replica's memory, and any of them may be dropped at any time.

Nothing here can wait for the disk. A survey ends at a page that is not in memory, and a scan whose
listed keys are cold reads the engine instead, for which its caller has fetched.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from operator import attrgetter
from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import HEADER, HEADER_BYTES, PREFIX, TIMESTAMP_MAX
from nodedb.runtime.errors import DamagedValue
from nodedb.storage.cold.background import UNFETCHED_MAX

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.storage.engine import KeyValue, Space

RANGES_MAX: Final = 1024
"""With more ranges than this, the half with the fewest tombstones is forgotten."""
RANGE_BYTES_MAX: Final = 16 << 10
"""The memory for one range's keys. Ranges grow by joining to half of this, and split above it."""
TOMBSTONES_MIN: Final = 32
"""Fewer tombstones than this are as quick to read as to skip."""
STEPS_MAX: Final = 16
"""The most engine reads of one survey: about a millisecond."""
_SPARSE_FACTOR: Final = 3
"""Looking a key up takes as long as scanning this many."""
_STOPPING_WEIGHT: Final = 512
"""A scan ends its batch early only in front of a range with this many tombstones."""
_STALE_DIVISOR: Final = 4
"""Deleted keys stay listed until they are this part of a read, so that ``since`` rises seldom."""
_UNSURVEYED_RUNS: Final = 7
"""A survey reaches back over so many runs of a large delete, and one more."""
_KEY_BYTES: Final = 41
"""The memory of a listed key, apart from its own bytes."""
_STEP_ROWS_FIRST: Final = 4
_STEP_ROWS_MAX: Final = 128
_ANY_BYTES: Final = 1 << 62


def is_worth_a_survey(stored_count: int, row_count: int, bound: bytes | None) -> bool:
    """Tell whether a batch of a scan has so few rows that it may lie in a sparse range."""
    if stored_count < TOMBSTONES_MIN:
        return stored_count > 0 and not row_count and bound is not None
    return row_count * _SPARSE_FACTOR <= stored_count


def _memory_of(keys: list[bytes]) -> int:
    return sum(map(len, keys)) + _KEY_BYTES * len(keys)


class SparseRange:
    """The keys of [start, end); ``weight`` estimates how many tombstones are left out."""

    __slots__ = ("byte_count", "end", "is_doubtful", "keys", "since", "start", "weight")

    def __init__(
        self, start: bytes, end: bytes, keys: list[bytes], since: int, weight: int
    ) -> None:
        self.start = start
        self.end = end
        self.keys = keys
        self.since = since
        self.weight = weight
        self.byte_count = _memory_of(keys)
        self.is_doubtful = False
        """It is one half of a range that was split, and the other may have all the tombstones."""


class SparseRanges:
    """The sparse ranges of one group's ``rows``, sorted and without overlap, and scans by them."""

    def __init__(self, rows: Space) -> None:
        self._rows = rows
        self.ranges: list[SparseRange] = []
        self._starts: list[bytes] = []
        self._dense_key = b""
        """Where a large delete has last been taken to leave many rows."""
        self._unsurveyed_count = 0
        self._displaced_since = 0
        """The highest ``since`` of the ranges that had to make room, which happens amid scans."""

    # Reading

    def scan(
        self, start: bytes, end: bytes, timestamp: int, limit: int, *, reverse: bool
    ) -> tuple[list[KeyValue], bytes | None]:
        """Return the first stored pairs of [start, end), and the bound to continue from.

        Keys that are deleted at ``timestamp`` may be left out, so a short batch is not the end.
        """
        at, edge = self._enter(start, end, timestamp, reverse=reverse)
        if at >= 0:
            wanted, bound = self._listed(at, start, end, limit, reverse=reverse)
            if len(wanted) <= UNFETCHED_MAX or self._are_in_memory(wanted):
                keys, values = self._look_up(at, wanted, timestamp, _ANY_BYTES)
                return [(key, values[number]) for number, key in enumerate(keys)], bound
        start, end = (edge or start, end) if reverse else (start, edge or end)
        items = self._rows.scan(start, end, limit, reverse)
        if len(items) < limit:
            return items, edge
        return items, items[-1][0] if reverse else items[-1][0] + b"\0"

    def scan_values(
        self, start: bytes, end: bytes, timestamp: int, limit: int, bytes_max: int
    ) -> tuple[list[bytes], bytes | None]:
        """Do the same in ascending order, for values of not many more bytes than ``bytes_max``."""
        at, edge = self._enter(start, end, timestamp, reverse=False)
        if at < 0:
            values, bound = self._rows.scan_values(start, edge or end, limit, bytes_max)
            return values, bound or edge
        wanted, bound = self._listed(at, start, end, limit, reverse=False)
        if len(wanted) > UNFETCHED_MAX and not self._are_in_memory(wanted):
            return self._rows.scan_values(start, end, limit, bytes_max)
        keys, values = self._look_up(at, wanted, timestamp, bytes_max)
        if keys and keys[-1] != wanted[-1] and sum(map(len, values)) >= bytes_max:
            return values, keys[-1] + b"\0"
        return values, bound

    def _are_in_memory(self, keys: list[bytes]) -> bool:
        """Tell whether some keys can be looked up. If not, they are fetched for the next batch."""
        pages = self._rows.pages
        return not pages.may_miss or pages.fetch_keys(keys) is None

    def newest_skipped(self, start: bytes, end: bytes, timestamp: int) -> int:
        """Return an upper bound for the tombstones that scans of a range have just skipped."""
        low, high = bisect_right(self._starts, start), bisect_left(self._starts, end)
        met = [each.since for each in self.ranges[max(low - 1, 0) : high] if each.end > start]
        return min(max([self._displaced_since, *met]), timestamp)

    def _enter(
        self, start: bytes, end: bytes, timestamp: int, *, reverse: bool
    ) -> tuple[int, bytes | None]:
        """Return the position of the usable range in which a scan begins.

        If there is none, return -1 and where the scan should stop to enter the next, if it should.
        """
        if start >= end:
            return -1, None
        at, is_inside = self._place(start, end, reverse=reverse)
        if not is_inside and self._touches(at, start, end, reverse=reverse):
            self._survey(start, end, timestamp, 0, reverse=reverse)  # The tombstones may go on.
            at, is_inside = self._place(start, end, reverse=reverse)
        if is_inside:
            return at if self.ranges[at].since <= timestamp and self._is_sparse(at) else -1, None
        ahead = at if reverse else at + 1
        if not 0 <= ahead < len(self.ranges):
            return -1, None
        found = self.ranges[ahead]
        edge = found.end if reverse else found.start
        stops = start < edge < end and found.weight >= _STOPPING_WEIGHT and found.since <= timestamp
        return -1, edge if stops else None

    def _place(self, start: bytes, end: bytes, *, reverse: bool) -> tuple[int, bool]:
        """Return the last range that starts up to where a scan begins, and whether it is inside."""
        if reverse:
            at = bisect_left(self._starts, end) - 1
            return at, at >= 0 and end <= self.ranges[at].end
        at = bisect_right(self._starts, start) - 1
        return at, at >= 0 and start < self.ranges[at].end

    def _touches(self, at: int, start: bytes, end: bytes, *, reverse: bool) -> bool:
        """Tell whether a scan begins exactly where it would leave a range."""
        if reverse:
            return at + 1 < len(self.ranges) and self._starts[at + 1] == end
        return at >= 0 and self.ranges[at].end == start

    def _is_sparse(self, at: int) -> bool:
        """Check a doubtful range against the engine, and forget it if it has few tombstones."""
        found = self.ranges[at]
        if not found.is_doubtful:
            return True
        wanted = max(len(found.keys) * _SPARSE_FACTOR, TOMBSTONES_MIN)
        if _is_cold(self._rows, found.start, found.end, wanted, reverse=False):
            return False
        try:
            is_sparse = len(self._rows.scan_keys(found.start, found.end, wanted)) == wanted
        except DamagedValue:
            is_sparse = False
        found.is_doubtful, found.weight = False, max(found.weight, _STOPPING_WEIGHT)
        if not is_sparse:
            self._replace(at, at + 1, [])
        return is_sparse

    def _listed(
        self, at: int, start: bytes, end: bytes, limit: int, *, reverse: bool
    ) -> tuple[list[bytes], bytes | None]:
        """Return the first keys that a range lists within [start, end), and the scan's bound."""
        found = self.ranges[at]
        keys = found.keys
        low, high = bisect_left(keys, start), bisect_left(keys, end)
        if reverse:
            if high - low > limit:
                return keys[high - limit : high][::-1], keys[high - limit]
            return keys[low:high][::-1], found.start if found.start > start else None
        if high - low > limit:
            return keys[low : low + limit], keys[low + limit]
        return keys[low:high], found.end if found.end < end else None

    def _look_up(
        self, at: int, wanted: list[bytes], timestamp: int, bytes_max: int
    ) -> tuple[list[bytes], list[bytes]]:
        """Return those of a range's keys that are stored, and their values, up to ``bytes_max``."""
        if not wanted:
            return [], []
        keys, values = wanted, self._rows.get_short(wanted) or []
        absent: list[bytes] = []
        if not values or sum(map(len, values)) > bytes_max:
            keys, values = [], []
            for key in wanted:
                value = self._rows.get(key)
                if value is None:
                    absent.append(key)
                    continue
                keys.append(key)
                values.append(value)
                bytes_max -= len(value)
                if bytes_max <= 0:
                    break
        if absent or min(map(len, values)) == HEADER_BYTES:
            dead = _tombstones([(key, values[n]) for n, key in enumerate(keys)], timestamp)
            if len(dead) * _STALE_DIVISOR >= len(keys):
                self._unlist(at, absent + [key for key, _ in dead], _newest(dead), timestamp)
            elif absent:
                self._unlist(at, absent, 0, timestamp)
        return keys, values

    def _unlist(self, at: int, gone: list[bytes], since: int, timestamp: int) -> None:
        found, unwanted = self.ranges[at], set(gone)
        found.keys = [key for key in found.keys if key not in unwanted]
        found.byte_count -= _memory_of(gone)
        found.since = max(found.since, since)
        found.weight += len(gone)
        self._join(at, timestamp)

    # Recording

    def pass_over(
        self,
        start: bytes,
        end: bytes,
        timestamp: int,
        read_count: int,
        bound: bytes | None,
        *,
        reverse: bool,
    ) -> bytes | None:
        """Survey a scan's range after a batch of mostly tombstones, and return a better bound."""
        found = self._survey(start, end, timestamp, read_count, reverse=reverse)
        if bound is None or found is None:
            return bound
        if reverse:
            bound = min(bound, found.keys[-1] + b"\0" if found.keys else found.start)
        else:
            bound = max(bound, found.keys[0] if found.keys else found.end)
        return bound if start < bound < end else None

    def _survey(
        self, start: bytes, end: bytes, timestamp: int, read_count: int, *, reverse: bool
    ) -> SparseRange | None:
        """Record the sparse range in which a scan begins, or the first part of a long one.

        The first ``read_count`` keys are expected to be mostly tombstones. Returns what was found,
        even if it is too short to be recorded.
        """
        at, is_inside = self._place(start, end, reverse=reverse)
        if is_inside:
            return None
        before = self.ranges[at].end if at >= 0 else None
        after = self._starts[at + 1] if at + 1 < len(self.ranges) else None
        start, end = max(start, before or start), min(end, after or end)
        step = min(max(read_count, _STEP_ROWS_FIRST), _STEP_ROWS_MAX)
        found = _surveyed(self._rows, start, end, timestamp, step, reverse=reverse)
        if found is not None and (
            found.weight >= TOMBSTONES_MIN or found.start == before or found.end == after
        ):
            self._replace(at + 1, at + 1, [found])
            self._join(at + 1, timestamp)
            self._limit_count()
        return found

    def note_deleted(self, last: bytes) -> None:
        """Look for a sparse range where many keys of an index were just deleted, up to ``last``.

        A delete that leaves many rows is likely to go on so, and its next runs are not surveyed.
        """
        prefix = last[: PREFIX.size]
        if self._unsurveyed_count and prefix <= self._dense_key < last:
            self._unsurveyed_count -= 1
        else:
            found = self._survey(prefix, last + b"\0", TIMESTAMP_MAX, TOMBSTONES_MIN, reverse=True)
            is_dense = found is not None and found.weight < TOMBSTONES_MIN
            self._unsurveyed_count = _UNSURVEYED_RUNS if is_dense else 0
        self._dense_key = last

    def overlaps(self, first: bytes, last: bytes) -> bool:
        """Tell whether a range has any key from one to another."""
        at = bisect_right(self._starts, last) - 1
        return at >= 0 and first < self.ranges[at].end

    def note_written(self, keys: Iterable[bytes]) -> None:
        """List keys in the ranges that they lie in: they may have rows from now on."""
        for key in keys:
            at = bisect_right(self._starts, key) - 1
            if at < 0 or key >= self.ranges[at].end:
                continue
            found = self.ranges[at]
            place = bisect_left(found.keys, key)
            if place == len(found.keys) or found.keys[place] != key:
                found.keys.insert(place, key)
                found.byte_count += len(key) + _KEY_BYTES
                if found.byte_count > RANGE_BYTES_MAX and len(found.keys) > 1:
                    self._split(at)

    def forget_up_to(self, timestamp: int) -> None:
        """Forget the ranges whose skipped tombstones are all at or below a timestamp."""
        kept = [each for each in self.ranges if each.since > timestamp]
        self._replace(0, len(self.ranges), kept)

    def _split(self, at: int) -> None:
        whole = self.ranges[at]
        keys, half, weight = whole.keys, len(whole.keys) // 2, whole.weight // 2
        left = SparseRange(whole.start, keys[half], keys[:half], whole.since, weight)
        right = SparseRange(keys[half], whole.end, keys[half:], whole.since, weight)
        left.is_doubtful = right.is_doubtful = True
        self._replace(at, at + 1, [left, right])
        self._limit_count()

    def _join(self, at: int, timestamp: int) -> None:
        """Join a range with those that it touches, if they list few keys and suit a reader."""
        for first in (at, at - 1):
            if not 0 <= first < len(self.ranges) - 1:
                continue
            left, right = self.ranges[first], self.ranges[first + 1]
            since = max(left.since, right.since)
            fits = left.byte_count + right.byte_count <= RANGE_BYTES_MAX // 2
            if left.end == right.start and fits and since <= timestamp:
                keys, weight = left.keys + right.keys, left.weight + right.weight
                joined = SparseRange(left.start, right.end, keys, since, weight)
                joined.is_doubtful = left.is_doubtful and right.is_doubtful
                self._replace(first, first + 2, [joined])

    def _limit_count(self) -> None:
        if len(self.ranges) > RANGES_MAX:
            by_weight = sorted(self.ranges, key=attrgetter("weight"))
            lighter, heavier = by_weight[: -RANGES_MAX // 2], by_weight[-RANGES_MAX // 2 :]
            self._displaced_since = max([self._displaced_since, *[each.since for each in lighter]])
            self._replace(0, len(self.ranges), sorted(heavier, key=attrgetter("start")))

    def _replace(self, low: int, high: int, ranges: list[SparseRange]) -> None:
        self.ranges[low:high] = ranges
        self._starts[low:high] = [each.start for each in ranges]


def _is_cold(rows: Space, start: bytes, end: bytes, count: int, *, reverse: bool) -> bool:
    pages = rows.pages
    return pages.may_miss and pages.lacks_ranges([(start, end)], count, reverse=reverse)


def _surveyed(
    rows: Space, start: bytes, end: bytes, timestamp: int, step: int, *, reverse: bool
) -> SparseRange | None:
    """Read [start, end) from one side for as long as it is sparse, and return that part."""
    keys: list[bytes] = []
    since = weight = 0
    low, high, last_dead = start, end, b""
    for _ in range(STEPS_MAX):
        if _is_cold(rows, low, high, step, reverse=reverse):
            break
        try:
            items = rows.scan(low, high, step, reverse) if low < high else []
        except DamagedValue:
            break  # It is for the scan to meet, if it goes that far.
        dead = _tombstones(items, timestamp)
        is_sparse = (len(items) - len(dead)) * _SPARSE_FACTOR <= len(items)
        if is_sparse and 0 < len(dead) < len(items) == step:
            # If all rows follow the tombstones, as behind the head of a queue, more rows will.
            is_sparse = dead[-1] is not items[len(dead) - 1]
        if not is_sparse:
            dead = [item for number, item in enumerate(dead) if item is items[number]]
        elif len(dead) < len(items):
            skipped = {key for key, _ in dead}
            keys += [key for key, _ in items if key not in skipped]
        if dead:
            since, weight, last_dead = max(since, _newest(dead)), weight + len(dead), dead[-1][0]
        if is_sparse and len(items) < step:
            return SparseRange(start, end, sorted(keys), since, weight)
        if not is_sparse or _memory_of(keys) > RANGE_BYTES_MAX // 2:
            break
        low, high = (low, items[-1][0]) if reverse else (items[-1][0] + b"\0", high)
        step = min(step * 4, _STEP_ROWS_MAX)
    if not weight:
        return None
    start, end = (last_dead, end) if reverse else (start, last_dead + b"\0")
    inside = sorted([key for key in keys if start <= key < end])
    return SparseRange(start, end, inside, since, weight)


def _tombstones(items: list[KeyValue], timestamp: int) -> list[KeyValue]:
    """Return the items that were deleted up to a timestamp."""
    bound = HEADER.pack(timestamp, 0xFFFF)
    return [item for item in items if len(item[1]) == HEADER_BYTES and item[1] <= bound]


def _newest(items: list[KeyValue]) -> int:
    """Return the latest commit timestamp of some items, 0 for none."""
    newest: int = HEADER.unpack_from(max([value for _, value in items]))[0] if items else 0
    return newest
