"""Looks over a SERIALIZABLE transaction's read set in steps, while pages may be missing.

Validation is one step that cannot wait (PROTOCOL rule 13), and a read set may be larger than
memory. So the request is held back while its set is read in batches, each after its fetch. From
before the first batch, every applied write is compared with the set. Validation then takes the
result in place of the rows, and makes all its other checks as ever (rule 191).
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from itertools import groupby
from typing import TYPE_CHECKING, Final

from nodedb.kv.group import NEWER_BATCH_BYTES
from nodedb.kv.keys import FIRST_TABLE_STORAGE_ID, HEADER, PREFIX, TIMESTAMP_MAX
from nodedb.kv.reads.range_reader import FIRST_STEP_ROWS, STEP_ROWS
from nodedb.kv.recent_writes import ReadSet
from nodedb.kv.requests import request as r
from nodedb.runtime.errors import DamagedValue
from nodedb.runtime.supervised import run_once

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from nodedb.kv.group import DataGroup
    from nodedb.kv.leader.state import LeaderState
    from nodedb.kv.log_commands import Write
    from nodedb.kv.recent_writes import Range
    from nodedb.runtime.timers import Timer
    from nodedb.storage.cold.fetch import PageFetch

HELD_SECONDS: Final = 2.0
"""After so long a request is told to come again, which its sender does without a time limit."""
KEPT_SECONDS: Final = 15.0
"""A check ends if its request has not come again for so long."""
_SEEK_ROWS: Final = 4
_REPEATED: Final = r.NOT_SERVED, r.BEFORE_TERM


class ReadCheck:
    """One transaction's. It follows the group's writes from its start until it is dropped."""

    def __init__(self, group: DataGroup, request: r.Commit | r.Prepare) -> None:
        self.is_changed = False
        self.is_complete = False
        """``is_changed`` speaks for the whole set."""
        self.is_running = True
        self.held: dict[Callable[[], None], Timer] = {}
        """What resumes each request that waits for it, and the timer that would put it off."""
        self.expiry: Timer | None = None
        self._group = group
        self._subject = request.snapshot, request.reads, request.ranges
        self._snapshot = request.snapshot
        self._newer = HEADER.pack(request.snapshot + 1, 0)
        """Versions from after the snapshot sort at or above this."""
        self._reads = ReadSet.of(request.reads, request.ranges)

    def is_about(self, request: r.Commit | r.Prepare) -> bool:
        """Tell whether a request has the same snapshot and read set."""
        return self._subject == (request.snapshot, request.reads, request.ranges)

    def note(self, timestamp: int, writes: Sequence[Write]) -> None:
        """Compare applied writes with the set, but not the rows that are another group's."""
        if self.is_changed or timestamp <= self._snapshot:
            return
        reads = self._reads
        met = [(n, key) for n, key, _ in writes if key in reads.keys or reads.covers(key)]
        if met:
            hidden = self._group.records.vshard_fences.hidden.at(TIMESTAMP_MAX)
            self.is_changed = any(n not in hidden or key < FIRST_TABLE_STORAGE_ID for n, key in met)

    def lose_track(self) -> None:
        """Assume the worst: the rows were replaced by a Raft snapshot."""
        self.is_changed = True

    def steps(self) -> Iterator[PageFetch | None]:
        """Read the set. Yield each fetch to wait for, and None where other work should run."""
        work = 0
        for fetch, count in self._batches():
            work += count
            if self.is_changed:
                break
            if fetch is not None or work >= STEP_ROWS:
                work = 0
                yield fetch
        self.is_complete = True

    def _batches(self) -> Iterator[tuple[PageFetch | None, int]]:
        group, keys = self._group, self._subject[1]
        for at in range(0, len(keys), STEP_ROWS):
            some = keys[at : at + STEP_ROWS]
            yield group.cold.rows.fetch_keys(some), 0
            # As stored: ``newest_version`` hides the first slices of a long entry until its last.
            self.is_changed |= any((group.rows.get(key) or b"") >= self._newer for key in some)
            yield None, len(some)
        for _, ranges in groupby(self._reads.ranges, lambda each: each[0][: PREFIX.size]):
            left, rows = list(ranges), FIRST_STEP_ROWS
            while left:
                yield group.cold.rows.fetch_ranges(left[:rows], rows), 0
                count, is_wide = self._read_some(left, rows)
                rows = count if is_wide else min(4 * rows, STEP_ROWS)
                yield None, STEP_ROWS if is_wide else count

    def _read_some(self, left: list[Range], rows: int) -> tuple[int, bool]:
        """Take some rows off ranges. Return about how many, and whether their bytes ended that."""
        group, snapshot = self._group, self._snapshot
        count, room = 0, NEWER_BATCH_BYTES
        while left and count < rows and room > 0:
            start, end = left.pop(0)
            values, bound = group.sparse.scan_values(start, end, snapshot, rows - count, room)
            if values and max(values) >= self._newer:
                self.is_changed |= group.has_newer(start, bound or end, snapshot)
            count += max(len(values), _SEEK_ROWS)
            room -= sum(map(len, values))
            if bound is not None:
                left.insert(0, (bound, end))
                break
        return count, room <= 0


class ReadChecks:
    """The checks at one group's leader."""

    def __init__(self, state: LeaderState) -> None:
        self.by_transaction: dict[int, ReadCheck] = {}
        self._state = state

    def verdict(self, request: r.Commit | r.Prepare) -> bool | None:
        """Tell whether a request's read set has a newer version now; None if that is not known."""
        check = self.by_transaction.get(request.transaction_id)
        return check.is_changed if check and check.is_complete and check.is_about(request) else None

    def hold(
        self, request: r.Commit | r.Prepare, go_on: Callable[[r.OnAnswer], None], reply: r.OnAnswer
    ) -> bool:
        """Call ``go_on`` once a request's set is checked; False if it need not wait at all."""
        state, name = self._state, request.transaction_id
        if state.records.outcome(name) is not None or state.pending.get(name) is not None:
            return False  # It is a duplicate, and is not validated.
        if name not in self.by_transaction:
            self._begin(request)
        if (check := self.by_transaction.get(name)) is None:
            return False
        if check.expiry is not None:
            check.expiry.cancel()
        check.expiry = state.timers.later(KEPT_SECONDS, partial(self._drop, name, check))

        def answered(answer: r.Answer | None) -> None:
            if not (isinstance(answer, r.Refused) and answer.reason in _REPEATED):
                self._drop(name, check)
            reply(answer)

        resume = partial(go_on, answered)

        def put_off() -> None:
            del check.held[resume]
            reply(r.Refused(r.NOT_SERVED, detail="its reads are checked", blockers=(name,)))

        if check.is_running:
            check.held[resume] = state.timers.later(HELD_SECONDS, put_off)
        else:
            resume()
        return True

    def _begin(self, request: r.Commit | r.Prepare) -> None:
        """Start a check, unless the set is small and in memory."""
        state, name = self._state, request.transaction_id
        check = ReadCheck(state.group, request)
        steps = check.steps()
        with suppress(StopIteration, DamagedValue):  # Validation deals with damage.
            first = next(steps)
            self.by_transaction[name] = check
            state.group.changes.follow(check)
            run_once(state.timers, "checking reads", self._run(name, check, first, steps))

    async def _run(
        self, name: int, check: ReadCheck, step: PageFetch | None, steps: Iterator[PageFetch | None]
    ) -> None:
        state = self._state
        try:
            with suppress(StopIteration, DamagedValue):
                while self.by_transaction.get(name) is check and state.core.is_leader:
                    await (state.pause(0.0) if step is None else step.wait())
                    step = next(steps)
        except Exception:
            self._end(name, check)
            raise
        self._end(name, check)

    def _end(self, name: int, check: ReadCheck) -> None:
        check.is_running = False
        if not check.is_complete:
            self._drop(name, check)
        while check.held:
            resume = next(iter(check.held))
            check.held.pop(resume).cancel()
            resume()

    def _drop(self, name: int, check: ReadCheck) -> None:
        if self.by_transaction.get(name) is check:
            del self.by_transaction[name]
            self._state.group.changes.unfollow(check)
            if check.expiry is not None:
                check.expiry.cancel()
                check.expiry = None
