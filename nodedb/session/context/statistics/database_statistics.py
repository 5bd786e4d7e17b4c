"""One process's counters for one database, shown by ``statements.views.table_rows``.

A transaction counts for itself (``nodedb.txn.statistics.counts``) and hands its counts over when it
ends. A statement of the fast path that is a transaction by itself holds a ``Tally`` and adds one to
it. Nothing is ever set back: a reset notes where the count stands.

Source: PostgreSQL docs, "The Cumulative Statistics System"; docs/adr/0080.
"""

from __future__ import annotations

from itertools import product
from typing import TYPE_CHECKING, Final, Literal

from nodedb.txn.statistics.counts import FOUND_KEYS, RESET, SCANS, SPENT_US, undo_writes, version_of

if TYPE_CHECKING:
    from collections.abc import Collection

    from nodedb.txn.statistics.counts import CountKey
    from sql.catalog.snapshot import CatalogSnapshot

SessionEnding = Literal["orderly", "abandoned", "fatal", "killed"]
GONE: Final = 0
"""The OID under which the counts of dropped objects stay, for the database's sums."""


class Tally:
    """One count, and where it stood at its object's last reset."""

    __slots__ = ("count", "key", "seen", "zero")

    def __init__(self, key: CountKey) -> None:
        self.key = key
        self.count = 0
        self.zero = 0
        self.seen = 0
        """Where it stood at the last ``date_scans``."""


class DatabaseStatistics:
    """Transactions, sessions, and the objects' tallies."""

    __slots__ = (
        "_by_oid",
        "abandoned",
        "active_seconds",
        "commits",
        "disk_bytes",
        "disk_wait_ms",
        "fatal",
        "idle_seconds",
        "inserted_at_vacuum",
        "killed",
        "lost_at",
        "rollbacks",
        "session_seconds",
        "sessions",
        "tallies",
        "temporary_bytes",
        "temporary_files",
        "times",
        "zero",
    )

    def __init__(self) -> None:
        self.commits = 0
        self.rollbacks = 0
        self.sessions = 0
        self.abandoned = 0
        self.fatal = 0
        self.killed = 0
        self.disk_bytes = 0
        self.disk_wait_ms = 0.0
        self.temporary_files = 0
        self.temporary_bytes = 0
        self.session_seconds = 0.0
        self.active_seconds = 0.0
        """These two of sessions that are over."""
        self.idle_seconds = 0.0
        """In transaction blocks."""
        self.tallies: dict[CountKey, Tally] = {}
        self._by_oid: dict[int, list[Tally]] = {}
        self.times: dict[tuple[int, int], int] = {}
        """When something was last done to an object, by OID and kind; OID 0: to the database."""
        self.inserted_at_vacuum: dict[int, int] = {}
        self.zero: dict[str, float] = {}
        """The database's own figures at its last reset."""
        self.lost_at = 0
        """In those of database 0: when the process last began without its earlier counts."""

    def tally(self, key: CountKey) -> Tally:
        """Return a count; it stays in use as long as its object has that version."""
        found = self.tallies.get(key)
        if found is None:
            found = self.tallies[key] = Tally(key)
            self._by_oid.setdefault(key[0], []).append(found)
        return found

    def tallies_of(self, oids: Collection[int]) -> list[Tally]:
        """Return the counts of some objects; without any, those of all."""
        return [tally for oid in oids or self._by_oid for tally in self._by_oid.get(oid, ())]

    def times_of(self, oids: Collection[int]) -> list[tuple[int, int, int]]:
        """Return their ``times`` and the database's likewise, each as OID, kind and time."""
        keys = list(product((0, *oids), (SCANS, RESET, *SPENT_US))) if oids else list(self.times)
        return [(*key, self.times[key]) for key in keys if key in self.times]

    def end_transaction(self, counts: dict[CountKey, int], *, committed: bool) -> None:
        """Take over what a transaction has counted."""
        if not committed:
            undo_writes(counts, {})
        tallies = self.tallies
        for key, count in counts.items():
            (tallies.get(key) or self.tally(key)).count += count

    def end_session(self, lasted_us: int, ending: SessionEnding) -> None:
        """Count the end of a session whose client was connected here."""
        self.session_seconds += lasted_us * 1e-6
        self.abandoned += ending == "abandoned"
        self.fatal += ending == "fatal"
        self.killed += ending == "killed"

    def note(self, oid: int, kind: int, now: int, began: int) -> None:
        """Count that a table was vacuumed or analysed."""
        self.tally((oid, kind, 0)).count += 1
        self.tally((oid, SPENT_US[kind], 0)).count += max(0, now - began)
        self.times[oid, kind] = now

    def date_scans(self, now: int, oids: Collection[int] = ()) -> None:
        """Give the scans since the last call this time, so that no scan has to read the clock."""
        for tally in self.tallies_of(oids):
            oid, kind, _ = tally.key
            if kind in (SCANS, FOUND_KEYS) and tally.count != tally.seen:
                tally.seen = tally.count
                self.times[oid, SCANS] = now

    def reset(self, oid: int, now: int) -> None:
        """Count anew for an object, or with 0 for all."""
        for key, tally in self.tallies.items():
            if oid in (0, key[0]):
                tally.zero = tally.seen = tally.count
        self.times = {key: at for key, at in self.times.items() if oid not in (0, key[0])}
        self.times[oid, RESET] = now

    def sweep(self, catalog: CatalogSnapshot) -> None:
        """Merge the tallies of earlier versions, and of what is dropped."""

        def is_there(oid: int) -> bool:
            return oid == GONE or catalog.get(oid) is not None or bool(catalog.index_by_id(oid))

        for (oid, kind, version), tally in list(self.tallies.items()):
            table = catalog.table(oid) if version else None
            if not is_there(oid):
                merged = self.tally((GONE, kind, 0))
            elif table is not None and version != version_of(table):
                merged = self.tally((oid, kind, 0))
            else:
                continue
            merged.count += tally.count
            merged.zero += tally.zero
            del self.tallies[tally.key]
            self._by_oid[oid].remove(tally)
            if not self._by_oid[oid]:
                del self._by_oid[oid]
        self.times = {key: at for key, at in self.times.items() if is_there(key[0])}
        self.inserted_at_vacuum = {o: n for o, n in self.inserted_at_vacuum.items() if is_there(o)}


class SessionTimes:
    """How long one session has worked; the rest of a transaction block it was idle."""

    __slots__ = ("_before_block", "_statistics", "active_seconds")

    def __init__(self, statistics: DatabaseStatistics) -> None:
        self._statistics = statistics
        self.active_seconds = 0.0
        self._before_block = 0.0

    def begin_block(self) -> None:
        """Note BEGIN."""
        self._before_block = self.active_seconds

    def end_block(self, lasted_us: int) -> None:
        """Note COMMIT or ROLLBACK, which has come so long after BEGIN."""
        idle = lasted_us * 1e-6 - self.active_seconds + self._before_block
        if idle > 0:
            self._statistics.idle_seconds += idle

    def end_work(self) -> None:
        """Hand the time over: the session is closed."""
        self._statistics.active_seconds += self.active_seconds
        self.active_seconds = 0.0
