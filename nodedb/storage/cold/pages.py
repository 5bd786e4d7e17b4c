"""The interface for fetching: ``ColdPages`` for an engine, and ``SpacePages`` for one space."""

from __future__ import annotations

import os
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Final

from nodedb.runtime.clock import SystemClock
from nodedb.runtime.memory import UNLIMITED_BYTES, address_space_limit
from nodedb.runtime.supervised import SupervisedTask
from nodedb.runtime.system.page_cache import CachedPages, may_ask, read_exactly
from nodedb.storage.cold.counts import ReadCounts
from nodedb.storage.cold.faults import ROWS_MAX, LoopFaults
from nodedb.storage.cold.fetch import PageFetch
from nodedb.storage.cold.readers import THREADS_MAX, Readers, ReadRequest, runs_of
from nodedb.storage.cold.sweep import Sweep
from nodedb.storage.cold.walk import PagedFile, PageWalk, Range, SpaceTrees, Use

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from nodedb.runtime.timers import Timers
    from nodedb.runtime.waiter import Interrupts

ROUNDS_MAX: Final = 12
"""A fetch walks so often at most: once for each level of a space's trees, and for long values."""
BACKGROUND_LANES: Final = 8
PRELOAD_LANES: Final = 2
AHEAD_FACTOR: Final = 4
"""A scan that has had to wait goes on to fetch so many times the rows that it has asked for."""
TICK_SECONDS: Final = 0.1
QUICK_TICK_SECONDS: Final = 0.001
"""While the loop has faults it is looked at so often, to tell those of its iterations apart."""
QUICK_SECONDS: Final = 1.0
LOOK_SECONDS: Final = 0.01
STALL_SECONDS: Final = 3.0
"""If no read ends for so long, callers read for themselves. The loop then stands still, so that a
disk which has stopped costs its node the lead."""
HUNG_SECONDS: Final = 10.0
"""The same holds for the callers of a single read that takes so long, although others end."""
SCAN_PAGES_MAX: Final = 8192
"""A walk for a scan covers its first batch even if each row is as long as a row can be."""
END_OF_KEYS: Final = b"\xff" * 512
_WINDOWS_MAX: Final = 16_384
_LIMITED_THREADS_MAX: Final = 4
"""Under ``ulimit -v``: the C library takes 64 MiB of addresses for each thread."""
_now: Final = SystemClock().monotonic

Finder = Callable[[PagedFile], list[int]]
"""Returns the missing pages that can be found now."""


class ColdPages:
    """The fetches of one engine. Until ``start`` it fetches nothing, and all reads are direct."""

    def __init__(self) -> None:
        self.may_miss = False
        """False while the whole file is known to be in memory. Hot paths test only this."""
        self.counts = ReadCounts()
        self._file: PagedFile | None = None
        self._used_bytes: Callable[[], int] = int
        self._is_limited = address_space_limit() < UNLIMITED_BYTES
        self._is_blind = False
        """Without ``mincore`` a walk would read cold pages singly, and so undo the read-around."""
        self._readers: Readers | None = None
        self._faults: LoopFaults | None = None
        self._sweep: Sweep | None = None
        self._task: SupervisedTask | None = None
        self._in_flight: dict[int, ReadRequest] = {}
        """By page."""
        self._is_preload_waiting = self._is_stalled = False
        self._progress = 0
        self._progressed_at = self._looked_at = self._swept_at = self._quick_until = 0.0

    # The engine's and the node's side

    def attach(self, path: str, page_bytes: int, used_bytes: Callable[[], int]) -> None:
        """Go on with a data file, the first or the one that has replaced it. Raises OSError."""
        fd = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        read_exactly(fd)
        cached = CachedPages(fd, 1 if self._is_limited else _WINDOWS_MAX)
        self._file, self._used_bytes = PagedFile(fd, page_bytes, cached), used_bytes
        if self._readers is not None:
            self._sweep, self.may_miss = Sweep(self._file, used_bytes), True

    def start(
        self, timers: Timers, post: Callable[[Callable[[], None]], object], preload_bytes: int
    ) -> None:
        """Begin on the loop's thread. A file of up to ``preload_bytes`` is read in meanwhile."""
        assert self._file is not None
        self._is_blind = not may_ask()
        threads_max = _LIMITED_THREADS_MAX if self._is_limited else THREADS_MAX
        self._readers = Readers(post, self.counts, threads_max)
        self._faults = LoopFaults(self.counts, self._note_miss)
        fits = self._used_bytes() <= preload_bytes
        self._sweep = Sweep(self._file, self._used_bytes, self._preload if fits else None)
        self.may_miss = True
        self._step_sweep()
        self._task = SupervisedTask(timers, "cold pages", self._tick, period=TICK_SECONDS)
        self._task.schedule()

    def delay_reads(self, seconds: float, fetch_seconds: float = 0.0) -> None:
        """Make each read slower, for tests, and count the faults of an iteration anew.

        The threads' reads take ``fetch_seconds`` on top of that, and the loop's faults do not.
        """
        if self._readers is not None and self._faults is not None and self._task is not None:
            self._faults.end_iterations()
            self._readers.delay_seconds = seconds + fetch_seconds
            self._faults.delay_seconds = seconds
            self.counts.iteration_faults_max = 0
            if seconds:
                self._task.reschedule(QUICK_TICK_SECONDS)

    def close(self) -> None:
        """Stop. What waits for a fetch is not resumed."""
        if self._task is not None and self._readers is not None:
            self._task.stop()
            self._readers.close()
        self._readers, self._faults, self._sweep, self.may_miss = None, None, None, False
        self.detach()

    def give_up(self) -> None:
        """Stop, but resume what waits for a fetch."""
        if self._readers is not None:
            self._readers.give_up()
        self.close()

    def detach(self) -> None:
        """Let go of the data file."""
        # A thread that still reads finds the descriptor closed or reused, which does no harm.
        if (file := self._file) is not None:
            self._file, self._in_flight = None, {}
            file.cached.close()
            os.close(file.fd)

    # The readers' side

    @property
    def file(self) -> PagedFile | None:
        """The data file, for reading pages directly; None once the engine is closed."""
        return self._file

    @property
    def batch_rows(self) -> int:
        """The most rows for a batch, which is few if the last ones have had major faults."""
        return ROWS_MAX if self._faults is None else self._faults.batch_rows

    def look(self) -> bool:
        """Count the loop's faults before a batch; False if that was done a moment ago."""
        if self._faults is None or (now := _now()) < self._looked_at + LOOK_SECONDS:
            return False
        self._looked_at = now
        self._faults.look()
        return True

    def find(self, finder: Finder) -> list[int]:
        """Return the pages that are missing, as far as can be told without reading any."""
        if self._file is None or self._sweep is None or self._is_stalled or self._is_blind:
            return []
        missing = finder(self._file)
        if missing:
            self._note_miss()
        return missing

    def fetch(
        self, finder: Finder, interrupts: Interrupts | None, lanes: int, rounds: int = ROUNDS_MAX
    ) -> PageFetch | None:
        """Read pages until a finder names no more; None if it names none at all."""
        if not (missing := self.find(finder)) or self._readers is None:
            return None
        fetch = PageFetch(self._readers, self.counts, interrupts)

        def go_on(rounds_left: int) -> None:
            is_reading = False
            try:
                if rounds_left and not fetch.is_unwanted and (pages := self.find(finder)):
                    then = partial(go_on, rounds_left - 1)
                    is_reading = self._read(pages, interrupts, lanes, then)
            finally:  # Even after a MemoryError, or the applier would wait for ever.
                if not is_reading:
                    fetch.end()

        return fetch if self._read(missing, interrupts, lanes, partial(go_on, rounds - 1)) else None

    def _read(
        self, pages: list[int], interrupts: Interrupts | None, lanes: int, then: Callable[[], None]
    ) -> bool:
        """Have pages read, and join the requests that have some already; False if none can be."""
        file, readers, in_flight = self._file, self._readers, self._in_flight
        assert file is not None
        assert readers is not None
        requests = list(dict.fromkeys(filter(None, map(in_flight.get, pages))))
        if new := [page for page in dict.fromkeys(pages) if page not in in_flight]:
            runs = runs_of(new, file.page_bytes)
            request = ReadRequest(file.fd, runs, lanes)
            if not readers.requests:
                self._progressed_at = _now()
            if not readers.begin(request):
                return False
            in_flight.update(dict.fromkeys(new, request))
            request.on_end.append(partial(_forget, in_flight, new))
            requests.append(request)
            if interrupts is not None:
                interrupts.disk_reads += len(runs)
                interrupts.disk_bytes += request.byte_count
            if interrupts is None or not interrupts.is_accounted:
                self.counts.unowned_bytes += request.byte_count

        def end_one() -> None:
            requests.pop()
            if not requests:
                then()

        for each in requests:
            each.on_end.append(end_one)
        return True

    # Watching

    def _note_miss(self) -> None:
        assert self._sweep is not None
        self.may_miss = self._sweep.is_spoiled = True

    def _tick(self) -> None:
        faults, task = self._faults, self._task
        assert faults is not None
        assert task is not None
        has_faults = faults.end_iterations() > 0
        task.period = TICK_SECONDS
        now = _now()
        if has_faults:
            self._quick_until = now + QUICK_SECONDS
        if faults.delay_seconds or now < self._quick_until:
            task.period = QUICK_TICK_SECONDS
        if now < self._swept_at + TICK_SECONDS * 0.9:
            return
        self._swept_at = now
        if self.may_miss:
            self._step_sweep()
            self._watch_progress(now)
        elif self._file is not None and self._sweep is not None and self._sweep.finds_evicted():
            self._note_miss()

    def _watch_progress(self, now: float) -> None:
        readers = self._readers
        assert readers is not None
        if readers.progress != self._progress or not readers.requests:
            self._progress, self._progressed_at = readers.progress, now
        if now - self._progressed_at > STALL_SECONDS:
            overdue = list(readers.requests)
        else:
            overdue = [each for each in readers.reading_since(now - HUNG_SECONDS) if each.on_end]
        self._is_stalled = bool(overdue)
        for request in overdue:
            request.end()

    def _step_sweep(self) -> None:
        sweep = None if self._file is None or self._is_preload_waiting else self._sweep
        if sweep is not None and sweep.step():
            self.may_miss = bool(self._readers and self._readers.requests)

    def _preload(self, offsets: list[int]) -> None:
        assert self._file is not None
        page_bytes = self._file.page_bytes
        pages = list(dict.fromkeys([offset // page_bytes for offset in offsets]))
        pages = [page for page in pages if page not in self._in_flight]
        self.counts.preloaded_bytes += len(pages) * page_bytes
        self._is_preload_waiting = bool(pages) and self._read(
            pages, None, PRELOAD_LANES, self._end_preload
        )

    def _end_preload(self) -> None:
        self._is_preload_waiting = False
        if not self._is_stalled:
            self._step_sweep()


def _forget(in_flight: dict[int, ReadRequest], pages: list[int]) -> None:
    for page in pages:
        del in_flight[page]


class SpacePages:
    """The pages of one space, in its newest commit or in a snapshot.

    A ``fetch_`` method returns None if nothing is missing. ``interrupts`` are those of the
    statement that is charged for the reads. Background work has fewer reads in flight.
    """

    __slots__ = ("_pages", "_trees", "has_met_long")

    def __init__(self, pages: ColdPages, trees: Callable[[], SpaceTrees]) -> None:
        self.has_met_long = False
        """The last walk has met values that take pages of their own."""
        self._pages = pages
        self._trees = trees

    def lacks_keys(self, keys: Iterable[bytes], use: Use = Use.READ) -> bool:
        """Tell whether a page for some keys is missing, and fetch nothing."""
        return bool(self._pages.find(self._key_finder(keys, use)))

    def lacks_ranges(self, ranges: Sequence[Range], rows: int, *, reverse: bool = False) -> bool:
        """Tell the same of what ``fetch_ranges`` would fetch."""
        return bool(self._pages.find(self._range_finder(ranges, rows, reverse=reverse)))

    def fetch_keys(
        self,
        keys: Iterable[bytes],
        interrupts: Interrupts | None = None,
        *,
        use: Use = Use.READ,
        is_background: bool = False,
    ) -> PageFetch | None:
        """Fetch what some keys need, present or not. They may come in any order."""
        lanes = BACKGROUND_LANES if is_background else THREADS_MAX
        return self._pages.fetch(self._key_finder(keys, use), interrupts, lanes)

    def fetch_ranges(
        self,
        ranges: Sequence[Range],
        rows: int,
        interrupts: Interrupts | None = None,
        *,
        reverse: bool = False,
        reads_ahead: bool = False,
        is_background: bool = False,
    ) -> PageFetch | None:
        """Fetch the first ``rows`` keys of some ranges with their values, or the last ones.

        The ranges ascend and do not overlap. With ``reads_ahead`` the following rows are read too,
        while the caller already works on these.
        """
        pages, lanes = self._pages, BACKGROUND_LANES if is_background else THREADS_MAX
        fetch = pages.fetch(self._range_finder(ranges, rows, reverse=reverse), interrupts, lanes)
        if fetch is not None and reads_ahead:

            def read_ahead() -> None:
                if not fetch.is_unwanted:
                    finder = self._range_finder(ranges, AHEAD_FACTOR * rows, reverse=reverse)
                    pages.fetch(finder, interrupts, lanes, rounds=1)

            fetch.on_end(read_ahead)
        return fetch

    def _key_finder(self, keys: Iterable[bytes], use: Use) -> Finder:
        left = [(key, key) for key in sorted(set(keys))]

        def find(file: PagedFile) -> list[int]:
            if not left:
                return []
            walk = PageWalk(file, self._trees(), use=use)
            missing, self.has_met_long = walk.run(left), walk.has_met_long
            left[:] = sorted(set(walk.unsure))
            return missing

        return find

    def _range_finder(self, ranges: Sequence[Range], rows: int, *, reverse: bool) -> Finder:
        ranges = [(start, end) for start, end in ranges if start < end]

        def find(file: PagedFile) -> list[int]:
            walk = PageWalk(
                file, self._trees(), rows=rows, reverse=reverse, pages_max=SCAN_PAGES_MAX
            )
            missing, self.has_met_long = walk.run(ranges), walk.has_met_long
            return missing

        return find


def no_trees() -> SpaceTrees:
    """Return the trees of a space that has no pages."""
    return SpaceTrees([], None, lambda _data: [])


NO_PAGES: Final = SpacePages(ColdPages(), no_trees)
"""For a space that is in memory, or is read without an event loop."""
