"""Decides for which of a group's reads and writes pages are fetched (``nodedb.storage.cold``).

Asking whether a key's pages are in memory costs about as much as a point read, so not every key is
asked for. Callers first test ``ColdRows.pages.may_miss``. Beyond that, an index is *cold* until
``WARM_HITS`` of its keys in a row were in memory. Of a *warm* one, only a sample of the keys is
checked, and one miss makes it cold again. Long scans are always checked, which costs little a row.
So is an index's first use after a pause or a major fault, since its pages may have been evicted;
but if that use is for hundreds of keys, their sample tells enough.
An index with long values never becomes warm, because a few of its rows are hundreds of pages.
"""

from __future__ import annotations

from bisect import bisect_right
from itertools import chain
from operator import itemgetter
from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import PREFIX
from nodedb.kv.versions.new_versions import RUN_ROWS_MAX, RUN_ROWS_MIN
from nodedb.runtime.clock import SystemClock
from nodedb.storage.cold.fetch import PageFetch, all_of
from nodedb.storage.cold.pages import NO_PAGES, ColdPages, SpacePages
from nodedb.storage.cold.walk import Use

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from nodedb.kv.log_commands import Write
    from nodedb.runtime.waiter import Interrupts
    from nodedb.storage.cold.walk import Range

WARM_HITS: Final = 256
TRUST_SECONDS: Final = 0.1
SAMPLE_STEP: Final = 17
"""One in so many keys of warm indexes is checked. A prime does not keep hitting the same index."""
TELLING_KEYS: Final = 16 * SAMPLE_STEP
"""Of so many keys, only a few can be cold if their whole sample is in memory."""
SHORT_ROWS: Final = 64
"""A read of a range for no more rows counts as one of a key."""
AHEAD_ROWS: Final = 256
"""A scan whose batches have grown to this size is likely to go on, and reads ahead."""
_INDEX: Final = slice(PREFIX.size)
_index_of: Final = itemgetter(_INDEX)
_key_of: Final = itemgetter(1)
_payload_of: Final = itemgetter(2)
_now: Final = SystemClock().monotonic


class IndexWarmth:
    """The indexes in one space, and the fetches for their keys. A fetch is None if none is due."""

    __slots__ = ("_faults", "_hits", "_pages", "_space", "_trusted_until", "_turn", "_warm")

    def __init__(self, pages: ColdPages, space: SpacePages) -> None:
        self._pages = pages
        self._space = space
        self._hits: dict[bytes, int] = {}
        self._warm: set[bytes] = set()
        self._faults = 0
        self._trusted_until = 0.0
        self._turn = 0
        """So many keys of warm indexes pass before the next is checked."""

    def lacks_keys(self, keys: Sequence[bytes]) -> bool:
        """Tell a caller that cannot wait whether it should leave some keys to one that can."""
        cold = self._doubtful(keys, Use.READ)
        return bool(cold) and self._note(cold, is_miss=self._space.lacks_keys(chain(*cold)))

    def lacks_ranges(self, ranges: Sequence[Range], rows: int, *, reverse: bool = False) -> bool:
        """Tell the same of the first rows of ascending ranges, or the last."""
        return self._doubts_ranges(ranges, rows, reverse=reverse) and self._note(
            [ranges[0][:1]], is_miss=self._space.lacks_ranges(ranges, rows, reverse=reverse)
        )

    def doubts_any(self, prefixes: Sequence[bytes]) -> bool:
        """Tell a caller that does not know its keys yet whether some indexes are to be checked."""
        warm = self._warm_now()
        self._turn = (self._turn - 1) % SAMPLE_STEP
        if not self._turn:
            warm.difference_update(prefixes)
        return not warm.issuperset(prefixes)

    def fetch_keys(
        self, keys: Sequence[bytes], interrupts: Interrupts | None = None, use: Use = Use.READ
    ) -> PageFetch | None:
        """Fetch the pages of keys, which may be of several indexes."""
        if not (cold := self._doubtful(keys, use)):
            return None
        fetch = self._space.fetch_keys(chain(*cold), interrupts, use=use)
        self._note(cold, is_miss=fetch is not None)
        return fetch

    def fetch_ranges(
        self,
        ranges: Sequence[Range],
        rows: int,
        interrupts: Interrupts | None = None,
        *,
        reverse: bool = False,
        may_read_ahead: bool = True,
    ) -> PageFetch | None:
        """Fetch the pages of the first rows of one index's ascending ranges, or of the last."""
        if not self._doubts_ranges(ranges, rows, reverse=reverse):
            return None
        reads_ahead = may_read_ahead and rows >= AHEAD_ROWS and len(ranges) < rows
        fetch = self._space.fetch_ranges(
            ranges, rows, interrupts, reverse=reverse, reads_ahead=reads_ahead
        )
        self._note([ranges[0][:1]], is_miss=fetch is not None)
        return fetch

    def _warm_now(self) -> set[bytes]:
        """Return the prefixes of the warm indexes that were checked a moment ago."""
        now, faults = _now(), self._pages.counts.faults
        if now > self._trusted_until or faults != self._faults:
            self._trusted_until, self._faults = now + TRUST_SECONDS, faults
            self._warm.clear()
        return self._warm

    def _doubtful(self, keys: Sequence[bytes], use: Use) -> list[Sequence[bytes]]:
        """Return the keys that have to be checked, by index."""
        warm, cold = self._warm_now(), []
        for run in _by_index(keys):
            prefix = run[0][_INDEX]
            is_trusted = prefix in warm or (
                len(run) >= TELLING_KEYS and self._hits.get(prefix, 0) >= WARM_HITS
            )
            if not is_trusted or (
                (sample := run[self._sample(len(run))]) and self._space.lacks_keys(sample, use)
            ):
                cold.append(run)
        return cold

    def _doubts_ranges(self, ranges: Sequence[Range], rows: int, *, reverse: bool) -> bool:
        if not ranges:
            return False
        if rows > SHORT_ROWS:
            self._pages.look()
        if ranges[0][0][_INDEX] not in self._warm_now() or rows > SHORT_ROWS * len(ranges):
            return True
        sample = ranges[self._sample(len(ranges))]
        share = rows * len(sample) // len(ranges) + 1
        return bool(sample) and self._space.lacks_ranges(sample, share, reverse=reverse)

    def _sample(self, count: int) -> slice:
        first, self._turn = self._turn, (self._turn - count) % SAMPLE_STEP
        return slice(first, None, SAMPLE_STEP)

    def _note(self, runs: Sequence[Sequence[bytes]], *, is_miss: bool) -> bool:
        hits, is_cold = self._hits, is_miss or self._space.has_met_long
        for run in runs:
            prefix = run[0][_INDEX]
            count = hits[prefix] = 0 if is_cold else hits.get(prefix, 0) + len(run)
            (self._warm.add if count >= WARM_HITS else self._warm.discard)(prefix)
        return is_miss


class ColdRows:
    """The fetches of one data group."""

    __slots__ = ("_awaited", "_history", "pages", "rows")

    def __init__(self, pages: ColdPages, rows: SpacePages, history: SpacePages) -> None:
        self.pages = pages
        self.rows = IndexWarmth(pages, rows)
        self._history = IndexWarmth(pages, history)
        self._awaited: PageFetch | None = None

    def fetch_writes(self, writes: Sequence[Write]) -> PageFetch | None:
        """Fetch what applying needs: the newest versions, and their places in ``history``."""
        keys = sorted(map(_key_of, writes))
        use = Use.READ if all(map(_payload_of, writes)) else Use.DELETE
        fetches = [self.rows.fetch_keys(keys, use=use), self._history.fetch_keys(keys, use=Use.PUT)]
        if len(keys) >= RUN_ROWS_MIN:
            # A run of writes begins by scanning its range, to learn how dense they lie in it.
            fetches += [
                self.rows.fetch_ranges(
                    [(run[0], run[-1] + b"\0")], len(run) + RUN_ROWS_MIN, may_read_ahead=False
                )
                for run in _runs(keys)
            ]
        return all_of(fetches)

    def before_slice(self, writes: Sequence[Write]) -> Iterator[int]:
        """Yield an empty step in front of a slice whose pages are missing; see ``take_awaited``."""
        return self.before(self.fetch_writes(writes) if self.pages.may_miss else None)

    def before(self, fetch: PageFetch | None) -> Iterator[int]:
        """Yield such a step for any fetch."""
        if fetch is not None:
            self._awaited = fetch
            yield 0

    def take_awaited(self) -> PageFetch | None:
        """Return what the next slice should wait for. Whoever runs slices asks after each step."""
        fetch, self._awaited = self._awaited, None
        return None if fetch is None or fetch.is_done else fetch


def _by_index(keys: Sequence[bytes]) -> list[Sequence[bytes]]:
    """Sort keys, and cut them where another index begins."""
    if len(keys) == 1:
        return [keys]
    runs: list[Sequence[bytes]] = []
    keys, start = sorted(keys), 0
    while start < len(keys):
        end = bisect_right(keys, keys[start][_INDEX], start, key=_index_of)
        runs.append(keys[start:end])
        start = end
    return runs


def _runs(keys: list[bytes]) -> Iterator[Sequence[bytes]]:
    for own in _by_index(keys):
        yield from (own[at : at + RUN_ROWS_MAX] for at in range(0, len(own), RUN_ROWS_MAX))


NEVER_COLD: Final = ColdRows(ColdPages(), NO_PAGES, NO_PAGES)
"""For rows that are held in memory."""
