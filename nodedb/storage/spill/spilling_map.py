"""A map from keys to the values that were written under them, which can be rolled back."""

from __future__ import annotations

from bisect import bisect_left, insort
from collections import deque
from itertools import groupby, islice
from operator import attrgetter, itemgetter, lt
from typing import TYPE_CHECKING, Final, Generic, TypeVar

from nodedb.storage.spill.key_filter import BloomFilter
from nodedb.storage.spill.lane import IndexLane
from nodedb.storage.spill.pile import WritePile
from nodedb.storage.spill.runs import WRITE_BYTES, RunPage, RunSegment, SegmentFile
from nodedb.storage.spill.space import RETRY_BYTES, SHARE_BYTES_MIN
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from nodedb.storage.spill.space import SpillSpace

LANE_BYTES: Final = 6
"""So many first bytes of a key name its index."""
ABOVE_KEYS: Final = b"\xff" * 32
BATCH_KEYS: Final = 4096
SEGMENT_KEYS_MIN: Final = 128
"""Shorter ascending batches would make too many segments."""
RECENT_KEYS: Final = 4096
"""A rollback of so many writes does not look at the others."""
WASTED_PAGES_MAX: Final = 128
"""Reading so many takes about as long as a step that makes reads cheaper."""
RUNS_MAX: Final = 256
"""A lane with more is merged even without readers, because a read holds a page of each run."""
PILED_RUNS_MAX: Final = 64
"""Each pile may begin a run. A lane with so many goes on with loose writes, whose runs are long."""
_STEPS_FOR_SEGMENT: Final = 4
_SEGMENTS_FOR_STEP: Final = 256
"""Freeing merged runs looks at all segments, so it waits for a step for each so many of them."""
_lane_of: Final = itemgetter(slice(LANE_BYTES))
_unsorted_bytes: Final = attrgetter("unsorted_bytes")
_Value = TypeVar("_Value")


class SpillingMap(Generic[_Value]):
    """Its keys begin with an index's prefix. Its values are what ``marshal`` can store, but None.

    ``count`` is the number of writes, and so the position of the next. A write does not look for
    earlier ones. What the disk refuses stays in memory, and ``refusal`` then has the reason.
    """

    def __init__(self, space: SpillSpace) -> None:
        self.count = 0
        self.refusal: SqlError | None = None
        self._space = space
        self._file = SegmentFile(space)
        self._lanes: dict[bytes, IndexLane] = {}
        self._prefixes: list[bytes] = []
        self._resident: deque[RunSegment] = deque()
        self._resident_bytes = 0
        self._room_bytes = SHARE_BYTES_MIN
        """How much may be written until it looks at its memory again."""
        self._recent: deque[bytes] = deque(maxlen=RECENT_KEYS)
        """The keys of the last writes."""
        self._loose_from = 0
        """No segment has a write at this position or a later one."""
        self._steps_until_freeing = 0
        self._filter: BloomFilter | None = None

    def __bool__(self) -> bool:
        """Tell whether it has a key."""
        return bool(self._lanes)

    @property
    def key_count_max(self) -> int:
        """How many different keys it has at most."""
        return sum(lane.key_count_max for lane in self._lanes.values())

    @property
    def memory_bytes(self) -> int:
        """About how much its unspilled writes take."""
        return self._resident_bytes + sum(map(_unsorted_bytes, self._lanes.values()))

    @property
    def spilled_bytes(self) -> int:
        """The size of its file."""
        return self._file.file.size

    # Reading

    def get(self, key: bytes) -> _Value | None:
        """Return a key's newest value."""
        if (lane := self._lanes.get(key[:LANE_BYTES])) is None:
            return None
        if lane.pile is not None or lane.wasted_pages > WASTED_PAGES_MAX:
            self._prepare(lane)
        value: _Value | None = lane.get(key)
        return value

    def get_all(self, keys: Sequence[bytes]) -> list[_Value | None]:
        """Return the newest values of keys. Neighbours in ascending order are read as a range."""
        if not self.has_any(keys):
            return [None] * len(keys)
        found: dict[bytes, _Value] = {}
        if len(keys) >= SEGMENT_KEYS_MIN and all(map(lt, keys, keys[1:])):
            for near, values in self.batches(keys[0], keys[-1] + b"\0", limit=len(keys)):
                found.update(zip(near, values, strict=True))
                if len(found) > 2 * len(keys):
                    break
            else:
                return list(map(found.get, keys))
        return list(map(self.get, keys))

    def has_any(self, keys: Sequence[bytes]) -> bool:
        """Tell whether one of some keys was written."""
        if not keys or not self._lanes:
            return False
        first, last = min(keys), max(keys)
        if _lane_of(first) != _lane_of(last):
            by_lane = groupby(sorted(keys, key=_lane_of), _lane_of)
            return any(self.has_any(list(some)) for _, some in by_lane)
        if (lane := self._lanes.get(_lane_of(first))) is None:
            return False
        if lane.pile is not None:
            self._prepare(lane)
        return lane.loose.has_any(keys, first, last) or any(
            value is not None for value in map(self.get, lane.candidates(keys, first, last))
        )

    def versions(self, key: bytes) -> Iterator[tuple[int, _Value]]:
        """Yield a key's positions and values, newest first. Nothing may use the map meanwhile."""
        if (lane := self._lanes.get(key[:LANE_BYTES])) is None:
            return iter(())
        if lane.pile is not None or lane.wasted_pages > WASTED_PAGES_MAX:
            self._prepare(lane)
        return lane.versions(key)

    def oldest_under(self, prefix: bytes) -> _Value | None:
        """Return the value of the first write to an index."""
        lane = self._lanes.get(prefix)
        return None if lane is None else lane.oldest[1]

    def batches(
        self, start: bytes = b"", end: bytes = ABOVE_KEYS, *, reverse: bool = False, limit: int = 0
    ) -> Iterator[tuple[Sequence[bytes], Sequence[_Value]]]:
        """Yield the keys of [start, end) in order, with their newest values.

        A batch has keys of one index, perhaps none. The first has about ``limit``, and later ones
        more. The map may change between two batches.
        """
        limit, prefixes = limit or BATCH_KEYS, self._prefixes
        chosen = prefixes[bisect_left(prefixes, _lane_of(start)) : bisect_left(prefixes, end)]
        for prefix in reversed(chosen) if reverse else chosen:
            low, high = start, end
            while low < high and (lane := self._lanes.get(prefix)) is not None:
                if lane.pile is not None or lane.wasted_pages > WASTED_PAGES_MAX:
                    self._prepare(lane)
                keys, values, bound = lane.read(low, high, limit, reverse=reverse)
                low, high = (low, bound) if reverse else (bound, high)
                limit = min(4 * limit, BATCH_KEYS)
                yield keys, values

    def _prepare(self, lane: IndexLane) -> None:
        """End a lane's piling for its first reader, or make it cheaper to read."""
        if lane.pile is None:
            self._improve(lane)
        else:
            self._sort_pile(lane)
            lane.pile = None

    def _improve(self, lane: IndexLane) -> None:
        """Do a step that makes the reads of a lane cheaper, if the disk allows."""
        self._steps_until_freeing -= 1
        try:
            may_merge = not lane.filter_some(self._key_filter) and not self.refusal
            if may_merge and lane.merge_some() and self._steps_until_freeing < 0:
                self._free_unused()
        except SqlError as error:
            self.refusal = error.with_traceback(None)
        lane.wasted_pages = 0

    def _key_filter(self) -> BloomFilter:
        self._filter = self._filter or BloomFilter(self._space.share_of(self) // 2)
        return self._filter

    # Writing

    def put(self, key: bytes, value: _Value, byte_count: int) -> None:
        """Add a write. ``byte_count`` is the length of its key and of the strings in its value."""
        position = self.count
        self._recent.append(key)
        self.count += 1
        byte_count += WRITE_BYTES
        lane = self._lanes.get(key[:LANE_BYTES]) or self._add_lane(key, position, value)
        if lane.pile is None:
            lane.loose.put(key, position, value, byte_count)
        else:
            self._pile_up(lane, RunPage((key,), (position,), (value,), byte_count))
        self._room_bytes -= byte_count
        if self._room_bytes < 0:
            self._make_room()

    def put_all(self, keys: Sequence[bytes], values: Iterable[_Value], byte_count: int) -> None:
        """Do as ``put`` for many keys, which take ``byte_count`` together."""
        if not keys:
            return
        if len(keys) == 1:
            self.put(keys[0], next(iter(values)), byte_count)
            return
        is_ascending = len(keys) >= SEGMENT_KEYS_MIN and all(map(lt, keys, keys[1:]))
        first, last = (keys[0], keys[-1]) if is_ascending else (min(keys), max(keys))
        if _lane_of(first) != _lane_of(last):
            values = iter(values)
            for _, group in groupby(keys, _lane_of):
                some = list(group)
                self.put_all(some, values, byte_count * len(some) // len(keys))
            return
        position, taken = self.count, tuple(islice(values, len(keys)))
        byte_count += WRITE_BYTES * len(keys)
        recent, self._recent = self._recent, deque(maxlen=RECENT_KEYS)
        self.count += len(keys)
        lane = self._lanes.get(_lane_of(first)) or self._add_lane(first, position, taken[0])
        page = RunPage(tuple(keys), range(position, self.count), taken, byte_count)
        if is_ascending and lane.may_append(keys):
            self._add_segment(lane, page, position, self.count)
        elif lane.pile is not None:
            self._pile_up(lane, page)
        else:
            lane.loose.put_all(keys, position, taken, byte_count)
        recent += keys
        self._recent = recent
        self._room_bytes -= byte_count
        if self._room_bytes < 0:
            self._make_room()

    def _pile_up(self, lane: IndexLane, batch: RunPage) -> None:
        assert lane.pile is not None
        lane.pile.add(batch)
        if lane.pile.is_full:
            self._sort_pile(lane)

    def _sort_pile(self, lane: IndexLane) -> None:
        """Make a resident segment of a lane's pile."""
        if lane.pile is not None and lane.pile.count:
            following = WritePile() if len(lane.runs) + 1 < PILED_RUNS_MAX else None
            self._add_segment(lane, lane.pile.in_order(), *lane.pile.bounds)
            lane.pile = following

    def _add_segment(self, lane: IndexLane, page: RunPage, oldest: int, limit: int) -> None:
        self._loose_from = max(self._loose_from, limit)
        self._resident.append(lane.add(page, oldest, limit))
        self._resident_bytes += page.byte_count

    def _add_lane(self, key: bytes, position: int, value: _Value) -> IndexLane:
        lane = self._lanes[_lane_of(key)] = IndexLane(self._file, (position, value))
        insort(self._prefixes, _lane_of(key))
        return lane

    def _make_room(self) -> None:
        """Spill what exceeds its share, but at most twice what has come since the last time."""
        share = self._space.share_of(self)
        self._file.cache_bytes_max = share // 4
        excess = min(self.memory_bytes - share, 2 * (SHARE_BYTES_MIN - self._room_bytes))
        self.refusal, self._room_bytes = None, SHARE_BYTES_MIN
        fullest: list[IndexLane] = []
        try:
            while excess > 0 and (self._resident or self._sweep(fullest)):
                segment = self._resident[0]
                assert segment.resident is not None
                byte_count = segment.resident.byte_count
                self._file.store(segment)
                self._resident.popleft()
                self._resident_bytes -= byte_count
                excess -= byte_count
        except SqlError as error:
            self.refusal, self._room_bytes = error.with_traceback(None), RETRY_BYTES

    def _sweep(self, fullest: list[IndexLane]) -> bool:
        """Make a resident segment of a pile or of loose writes, if there are any.

        ``fullest`` keeps the lanes for the next call, the one with the most such bytes last.
        """
        if not fullest:
            fullest += sorted(self._lanes.values(), key=_unsorted_bytes)
        lane = fullest.pop()
        if lane.pile is not None and lane.pile.count:
            self._sort_pile(lane)
            return True
        if not lane.loose.key_count:
            lane.loose.count = lane.loose.byte_count = 0
            return False
        for _ in range(_STEPS_FOR_SEGMENT if len(lane.runs) > RUNS_MAX else 0):
            self._improve(lane)
        page = lane.loose.next_swept()
        self._add_segment(lane, page, min(page.positions), max(page.positions) + 1)
        lane.loose.remove_swept(page)
        insort(fullest, lane, key=_unsorted_bytes)
        return True

    # Taking back

    def cut(self, count: int) -> None:
        """Keep the first so many writes. This neither reads nor writes the file."""
        if count >= self.count:
            return
        if self.count - count <= len(self._recent):
            keys = list(islice(reversed(self._recent), self.count - count))
            lanes = self._lanes_left(set(map(_lane_of, keys)), count)
            for key in keys:
                if (lane := lanes.get(_lane_of(key))) is not None:
                    lane.loose.cut_key(key, count)
        else:
            self._recent.clear()
            keys, lanes = [], self._lanes_left(list(self._lanes), count)
            for lane in lanes.values():
                lane.loose.cut(count)
        for lane in lanes.values():
            if lane.pile is not None:
                lane.pile.cut(count)
        if count < self._loose_from:
            for lane in lanes.values():
                lane.cut_runs(count)
            self._free_unused()
            self._loose_from = count
        if self.refusal is not None and self.memory_bytes <= self._space.share_of(self):
            self.refusal = None
        for _ in keys:
            self._recent.pop()
        self.count = count

    def _lanes_left(self, prefixes: Iterable[bytes], count: int) -> dict[bytes, IndexLane]:
        """Drop those of some lanes that have none of the first writes, and return the others."""
        left = {}
        for prefix in filter(self._lanes.__contains__, prefixes):
            if (lane := self._lanes[prefix]).oldest[0] < count:
                left[prefix] = lane
            else:
                del self._lanes[prefix]
        if len(self._prefixes) != len(self._lanes):
            self._prefixes = sorted(self._lanes)
        return left

    def forget(self, prefixes: tuple[bytes, ...]) -> None:
        """Drop whole indexes or storages. The other writes keep their positions."""
        assert all(len(prefix) <= LANE_BYTES for prefix in prefixes)
        self._lanes = {at: lane for at, lane in self._lanes.items() if not at.startswith(prefixes)}
        self._free_unused()

    def _free_unused(self) -> None:
        self._prefixes = sorted(self._lanes)
        segments = [segment for lane in self._lanes.values() for segment in lane.segments()]
        self._resident = deque(each for each in segments if each.resident is not None)
        self._resident_bytes = sum(each.resident.byte_count for each in segments if each.resident)
        self._file.keep_only(segments)
        self._steps_until_freeing = len(segments) // _SEGMENTS_FOR_STEP

    def close(self) -> None:
        """Give memory and disk back. The map is empty afterwards."""
        deque(self.emptying(), maxlen=0)

    def emptying(self) -> Iterator[None]:
        """Empty the map at once, and return the short steps that give memory and disk back."""
        steps = _freeing(list(self._lanes.values()), self._resident, self._file)
        self._lanes, self._prefixes, self._resident = {}, [], deque()
        self._file = SegmentFile(self._space)
        self._recent.clear()
        self._filter = self.refusal = None
        self.count = self._resident_bytes = self._loose_from = 0
        self._space.leave(self)
        return steps


def _freeing(
    lanes: list[IndexLane], resident: deque[RunSegment], file: SegmentFile
) -> Iterator[None]:
    yield from file.file.shrinking()
    for segment in resident:
        segment.resident = None
        yield
    while lanes:
        yield from lanes.pop().loose.emptying()
