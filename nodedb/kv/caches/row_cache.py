"""The row cache: decoded rows of tables and indexes that are scanned in full again and again.

Finding and decoding rows takes most of a scan's time. The first scan of a key range only registers
it, the second caches the rows that it decodes, and later scans take them from here. Any write to
the range evicts all of it, so the cache always holds the newest committed state. A reader whose
snapshot is older than a batch reads the engine (``CachedBatch.newest``). Where nothing is scanned,
a write costs one check of an empty dictionary.

Index searches cache the rows that they fetch in the same way, one by one
(``CachedScan.by_pointer``). In a table with tenants, the keys of one tenant are a range of their
own, which the writes of other tenants leave alone.

A scan evicts other ranges only if they have not been used since its own previous use. Two tables
that do not fit together therefore do not keep evicting each other.
"""

from __future__ import annotations

from collections import OrderedDict, deque
from itertools import islice
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from nodedb.kv.caches.posting_cache import PostingCache
from nodedb.kv.disposal import emptying
from nodedb.kv.keys import PREFIX
from sql.executor.node import row_bytes

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

    from nodedb.runtime.memory import NodeMemory

KEPT_BYTES_MAX: Final = 256 << 20
CACHE_SHARE: Final = 16
"""The cache takes at most the node's memory divided by this."""
_RANGES_MIN: Final = 256
_BYTES_PER_RANGE: Final = 16 << 10
"""One range is remembered for so many bytes that the cache may take."""
_BATCHES_FREED: Final = 8
_ROWS_FREED: Final = 8192
_POINTER_BYTES: Final = 100
_KINDS_MAX: Final = 8
_IDLE_LOOKS: Final = 16
"""The checks after which an unused range goes: every second at first, later once a minute."""
_PREFIX_BYTES: Final = PREFIX.size


def cache_bytes_max(memory: NodeMemory) -> int:
    """Return how much a node may keep."""
    return min(KEPT_BYTES_MAX, memory.limit_bytes // CACHE_SHARE)


class CachedBatch(NamedTuple):
    """Rows from one key to another: ``following`` is where the next ones begin, None at the end.

    ``newest`` is the latest commit timestamp among them.
    """

    rows: Sequence[Any]
    following: bytes | None
    newest: int


class CachedScan:
    """The cached rows of one key range in one form; ``batches`` are found by their first key."""

    __slots__ = (
        "_cache", "batches", "by_pointer", "byte_count", "is_growing", "last_use", "newest",
        "previous_use",
    )  # fmt: skip

    def __init__(self, cache: RowCache, use: int) -> None:
        self._cache = cache
        self.batches: dict[bytes, CachedBatch] = {}
        self.by_pointer: dict[bytes, Any] = {}
        self.newest = 0
        """For ``by_pointer``: no row of the range was committed later."""
        self.byte_count = 0
        self.is_growing = False
        """Whether the scan under way may add batches."""
        self.last_use = self.previous_use = use

    def add(self, start: bytes, batch: CachedBatch) -> None:
        """Cache rows if they fit."""
        is_one = batch.rows[0] is batch.rows[-1]
        size = len(batch.rows) * (8 if is_one else row_bytes(batch.rows))
        if self._grow(size):
            self.batches[start] = batch

    def add_fetched(self, pointers: list[bytes], rows: list[Any]) -> None:
        """Cache the newest versions of single rows if they fit."""
        new_count = len(set(pointers).difference(self.by_pointer))
        if self._grow(new_count * (row_bytes(rows) + _POINTER_BYTES)):
            self.by_pointer.update(zip(pointers, rows, strict=True))

    def _grow(self, size: int) -> bool:
        if self.is_growing and self._cache.make_room(size, self.previous_use):
            self.byte_count += size
            self._cache.byte_count += size
        else:
            self.is_growing = False
        return self.is_growing


class RowCache:
    """The row cache of one process. ``ranges`` has the cached scans by key prefix.

    Its data groups share it: only homes and tenants are cached, and each is in one group at a time.
    """

    def __init__(self) -> None:
        self.ranges: OrderedDict[bytes, dict[object, CachedScan]] = OrderedDict()
        """The one that was opened last comes last."""
        self._tenant_lengths: dict[bytes, set[int]] = {}
        """By index: the lengths of those prefixes in ``ranges`` that end with a tenant."""
        self.byte_count = 0
        self.postings = PostingCache()
        """The cache for inverted indexes, which may take as much memory again."""
        self._searches_at_looks = deque([0], maxlen=_IDLE_LOOKS)
        self.run_later: Callable[[Iterator[None]], object] = list
        """Receives the steps that free large numbers of evicted rows."""
        self._bytes_max = 0
        self._uses = 0
        self._uses_at_looks = deque([0], maxlen=_IDLE_LOOKS)

    def open(self, prefix: bytes, form: object, memory: NodeMemory) -> CachedScan | None:
        """Return the cached scan of a range, or None if this is its first scan.

        ``form`` identifies how the rows were decoded; rows of another form cannot be used.
        """
        self._uses += 1
        self._bytes_max = cache_bytes_max(memory)
        scans = self.ranges.get(prefix)
        if scans is not None:
            self.ranges.move_to_end(prefix)
        else:
            if len(self.ranges) >= max(_RANGES_MIN, self._bytes_max // _BYTES_PER_RANGE):
                self.forget(next(iter(self.ranges)))
            scans = self.ranges[prefix] = {}
            if len(prefix) > _PREFIX_BYTES:
                self._tenant_lengths.setdefault(prefix[:_PREFIX_BYTES], set()).add(len(prefix))
        scan = scans.get(form)
        if scan is None:
            if len(scans) >= _KINDS_MAX:
                self._drop(scans.pop(next(iter(scans))))
            scans[form] = CachedScan(self, self._uses)
            return None
        scan.previous_use, scan.last_use = scan.last_use, self._uses
        scan.is_growing = not memory.is_short
        return scan

    def forget_written(self, keys: Iterable[bytes]) -> None:
        """Forget the ranges in which these keys are."""
        lengths = self._tenant_lengths
        for key in keys:
            if key[:_PREFIX_BYTES] in self.ranges:
                self.forget(key[:_PREFIX_BYTES])
            if lengths:
                for length in lengths.get(key[:_PREFIX_BYTES], ()):
                    if key[:length] in self.ranges:
                        self.forget(key[:length])

    def forget_run(self, prefix: bytes, keys: Iterable[bytes]) -> None:
        """Forget the ranges in which some keys of one index are."""
        self.forget(prefix)
        if prefix in self._tenant_lengths:
            self.forget_written(keys)

    def forget(self, prefix: bytes) -> None:
        """Forget a range. Scans under way read on in the engine."""
        for scan in self.ranges.pop(prefix, {}).values():
            self._drop(scan)

    def forget_storage(self, prefix: bytes) -> None:
        """Forget all ranges with a prefix: a table's, or one index's."""
        self.postings.forget_storage(prefix)
        for found in [each for each in self.ranges if each.startswith(prefix)]:
            self.forget(found)
        for found in [each for each in self._tenant_lengths if each.startswith(prefix)]:
            del self._tenant_lengths[found]

    def clear(self) -> None:
        """Evict everything, because memory is short or the group's rows were replaced."""
        self.forget_storage(b"")

    def forget_idle(self) -> None:
        """Evict the ranges that no scan has opened during the last ``_IDLE_LOOKS`` calls."""
        before = self._uses_at_looks[0]
        if len(self._uses_at_looks) == _IDLE_LOOKS:
            for prefix, scans in list(self.ranges.items()):
                if all(scan.last_use <= before for scan in scans.values()):
                    self.forget(prefix)
            if self._searches_at_looks[0] == self.postings.use_count:
                self.postings.forget_storage(b"")
        self._uses_at_looks.append(self._uses)
        self._searches_at_looks.append(self.postings.use_count)

    def idle_first(self, release: Callable[[], None]) -> Callable[[], None]:
        """Wrap a function that releases unused memory, so that it evicts idle ranges first."""

        def release_all() -> None:
            self.forget_idle()
            release()

        return release_all

    def make_room(self, size: int, used_after: int) -> bool:
        """Make ``size`` bytes fit by evicting scans unused since ``used_after``; False if not."""
        while self.byte_count + size > self._bytes_max:
            oldest = dict(islice(self.ranges.items(), _RANGES_MIN))
            scans = [scan for each in oldest.values() for scan in each.values()]
            idle = [scan for scan in scans if scan.last_use < used_after]
            if filled := [scan for scan in idle if scan.byte_count]:
                self._drop(min(filled, key=lambda scan: scan.last_use))
            elif len(idle) == len(scans) and len(self.ranges) > _RANGES_MIN:
                for prefix in oldest:  # They are empty, and hide the ones after them.
                    self.forget(prefix)
            else:
                return False
        return True

    def _drop(self, scan: CachedScan) -> None:
        self.byte_count -= scan.byte_count
        scan.byte_count = 0
        if len(scan.batches) > _BATCHES_FREED:
            self.run_later(emptying(scan.batches, _BATCHES_FREED))
        if len(scan.by_pointer) > _ROWS_FREED:
            self.run_later(emptying(scan.by_pointer, _ROWS_FREED))
        scan.batches, scan.by_pointer = {}, {}
        scan.is_growing = False
