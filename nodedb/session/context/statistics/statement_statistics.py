"""pg_stat_statements: what each statement text cost, by normalised text.

A call only appends its duration to a list. Lists are summed now and then, and the sums are also
entered in the process's ledger, under the text's form (``statement_ledger``).

Bounded: the least called half goes when there are more than ``ENTRIES_MAX``, or when their texts
have more than ``TEXTS_LENGTH_MAX`` characters together. A long text is cut. Passwords are not kept.
"""

from __future__ import annotations

from functools import cached_property
from operator import attrgetter, mul, sub
from typing import TYPE_CHECKING, Final, Protocol

from nodedb.runtime.statement_text import without_passwords
from nodedb.session.context.statistics.statement_costs import (
    Histogram,
    StatementCosts,
    add_histogram,
    histogram_of,
    percentile_ms,
)

if TYPE_CHECKING:
    from nodedb.runtime.waiter import Interrupts
    from nodedb.session.context.statistics.statement_ledger import LedgerAccount

_ARCHIVING: Final = "COPY nodedb_internal.log TO STDOUT"
ENTRIES_MAX: Final = 5000
TEXT_LENGTH_MAX: Final = 16 * 1024
TEXTS_LENGTH_MAX: Final = 4 * 1024 * 1024
RECENT_MAX: Final = 1024
Key = tuple[int, int, str]
"""Role, database, text."""


class Actor(Protocol):
    """A session, as far as it says for whom is counted."""

    user_id: int
    database_id: int


class StatementCounts:
    """One statement's counts. ``is_dropped``: it is counted no more, ask for another."""

    __slots__ = (
        "_entered",
        "account",
        "calls",
        "cpu_ms",
        "disk_bytes",
        "disk_wait_ms",
        "folded_rows_read",
        "is_dropped",
        "max_ms",
        "min_ms",
        "planning",
        "query_id",
        "recent",
        "round_trips",
        "rows",
        "rows_read",
        "since",
        "sum_of_squares",
        "times",
        "total_ms",
    )

    def __init__(self) -> None:
        self.is_dropped = False
        self.query_id = 0
        """That of its shape, if it is counted by that (``session.context.statement_tracking``)."""
        self.since = 0, 0
        """Of a shape: the SQL timestamps from which all counts hold, and the extremes."""
        self.planning: StatementCounts | None = None
        self.calls = 0
        self.rows = 0
        self.round_trips = 0
        self.disk_bytes = 0
        self.disk_wait_ms = 0.0
        self.folded_rows_read = 0
        self.rows_read = 0
        self.cpu_ms = 0.0
        """Like ``rows_read``, it only waits here to be entered in the ledger."""
        self.account: LedgerAccount | None = None
        self._entered = 0, 0
        """The rows and round trips that the ledger has been told of."""
        self.total_ms = 0.0
        self.min_ms = float("inf")
        self.max_ms = 0.0
        self.sum_of_squares = 0.0
        self.recent: list[float] = []
        """Seconds of executions of which only the rows are counted yet; see ``fold``."""
        self.times: Histogram | None = None
        """Made at the second call, to save memory on texts that come once."""

    def percentile_ms(self) -> float | None:
        """Return the 99th percentile of the calls that have been folded."""
        if self.times is None:
            return self.max_ms if self.calls else None
        return percentile_ms(self.times, 99, self.max_ms)

    def add(self, milliseconds: float, row_count: int) -> None:
        """Add one execution. The first is folded at once, for many texts have no other."""
        self.rows += row_count
        self.recent.append(milliseconds / 1000)
        if len(self.recent) > RECENT_MAX or not self.calls:
            self.fold()

    def take_waits(self, interrupts: Interrupts) -> None:
        """Enter the lock waits and retries that a session has counted since the last time."""
        if self.account is not None:
            costs = self.account.open_costs()
            costs.lock_wait_ms += interrupts.lock_wait_ms
            costs.retries += interrupts.retries
        interrupts.lock_wait_ms, interrupts.retries = 0.0, 0

    def add_disk_reads(self, byte_count: int, wait_ms: float) -> None:
        """Add what an execution has read from disk."""
        self.disk_bytes += byte_count
        self.disk_wait_ms += wait_ms
        if self.account is not None:
            costs = self.account.open_costs()
            costs.disk_bytes += byte_count
            costs.disk_wait_ms += wait_ms

    def fold(self) -> None:
        """Add the recent executions, all at once."""
        recent = self.recent
        if not recent:
            return
        recent.sort()
        times = sum(recent) * 1000, recent[0] * 1000, recent[-1] * 1000
        costs = StatementCosts(len(recent), *times, histogram_of(recent))
        if self.calls + costs.calls > 1:
            if self.times is None:
                self.times = histogram_of([self.total_ms / 1000] * self.calls)
            add_histogram(self.times, costs.histogram)
        self.calls += costs.calls
        self.total_ms += costs.total_ms
        self.sum_of_squares += sum(map(mul, recent, recent)) * 1_000_000
        self.min_ms = min(self.min_ms, costs.min_ms)
        self.max_ms = max(self.max_ms, costs.max_ms)
        recent.clear()
        if self.account is not None:
            entered, self._entered = self._entered, (self.rows, self.round_trips)
            costs.rows, costs.round_trips = map(sub, self._entered, entered)
            self.folded_rows_read += self.rows_read
            costs.rows_read, self.rows_read = self.rows_read, 0
            costs.cpu_ms, self.cpu_ms = self.cpu_ms, 0.0
            self.account.open_costs().add(costs)


class StatementStatistics:
    """Counts per (role, database, text)."""

    def __init__(self) -> None:
        self._entries: dict[Key, StatementCounts] = {}
        self._texts_length = 0
        self.shrink_count = 0
        self.reset_us = 0
        """When everything was last forgotten, by the wall clock."""
        self.is_by_shape = False
        self.snapshot: object = None
        """The catalog that has said so."""

    @cached_property
    def nested(self) -> StatementStatistics:
        """The counts of programs' statements."""
        return StatementStatistics()

    def entry(self, session: Actor, text: str) -> StatementCounts:
        """Return the counts of a text as this session runs it."""
        if len(text) > TEXT_LENGTH_MAX:
            text = text[:TEXT_LENGTH_MAX]
        key = (session.user_id, session.database_id, text)
        entry = self._entries.get(key)
        if entry is None and (shown := as_shown(text)) != text:
            text = shown
            key = (session.user_id, session.database_id, text)
            entry = self._entries.get(key)
        if entry is None:
            if len(self._entries) >= ENTRIES_MAX or self._texts_length >= TEXTS_LENGTH_MAX:
                self._shrink()
            self._texts_length += len(text)
            entry = self._entries[key] = StatementCounts()
        return entry

    def fold(self) -> None:
        """Add the recent executions of all entries."""
        for entry in filter(attrgetter("recent"), self._entries.values()):
            entry.fold()

    def _shrink(self) -> None:
        self.fold()
        self.shrink_count += 1
        ranked = sorted(self._entries.items(), key=lambda item: item[1].calls, reverse=True)
        self._entries = dict(ranked[: len(ranked) // 2])
        for _, entry in ranked[len(ranked) // 2 :]:
            entry.is_dropped = True
        self._texts_length = sum(len(text) for _, _, text in self._entries)

    def shaped(self) -> list[tuple[Key, StatementCounts]]:
        """Return the entries that are counted by shape, and have counted something."""
        self.fold()
        return [
            (key, entry)
            for key, entry in self._entries.items()
            if entry.query_id and (entry.calls or entry.planning)
        ]

    def called(self) -> list[tuple[Key, StatementCounts]]:
        """Return the entries of statements that have run."""
        self.fold()
        return [(key, entry) for key, entry in self._entries.items() if entry.calls]

    def forget(self, user_id: int, database_id: int, query_id: int, extremes_at: int = 0) -> None:
        """Forget the entries of a role, a database and a shape, or their extremes; 0 means any."""
        self.fold()
        for key, entry in list(self._entries.items()):
            is_meant = user_id in (0, key[0]) and database_id in (0, key[1])
            if not is_meant or query_id not in (0, entry.query_id):
                continue
            if extremes_at:
                entry.since = entry.since[0], extremes_at
                for counts in filter(None, (entry, entry.planning)):
                    counts.min_ms, counts.max_ms = float("inf"), 0.0
            else:
                entry.is_dropped = True
                self._texts_length -= len(key[2])
                del self._entries[key]

    def reset(self, now_us: int = 0) -> None:
        """Forget everything."""
        self.fold()
        self.shrink_count, self.reset_us = 0, now_us
        for entry in self._entries.values():
            entry.is_dropped = True
        self._entries.clear()
        self._texts_length = 0


def as_shown(text: str) -> str:
    """Return a text without passwords; an archiver's without its position, which is always new."""
    return _ARCHIVING if text.startswith(_ARCHIVING) else without_passwords(text)
