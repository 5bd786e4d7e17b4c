"""The log archiver: it writes a cluster's commits to the repository, a segment at a time.

The slot moves only when the next request names a segment that is durable. So an archiver may be
killed at any time, and several may run: at worst a stretch is stored twice.
"""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

from cluster.metadata.oracle import physical_ms
from cluster.metadata.oracle_starts import OracleStarts, read_oracle_starts
from nodedb.backup.backups import backup_ids, find_backup
from nodedb.backup.log.moments import gap_in_words
from nodedb.backup.log.segments import SegmentName, runs_of, stored_segments
from nodedb.backup.log.starts import on_clock, write_starts
from nodedb.backup.log.writing import SegmentWriter
from nodedb.backup.taking import BackupConnection, cluster_of

if TYPE_CHECKING:
    import threading
    from collections.abc import Callable

    from nodedb.backup.repository import Repository

SLOT_PREFIX: Final = "nodedb_archive_"
INTERVAL_SECONDS: Final = 5.0
IDLE_SECONDS_MAX: Final = 60.0
"""While nothing is committed that is written down less and less often, but at least so often."""
SILENCE_SECONDS: Final = 60.0
"""A server that sends nothing for so long is given up."""
RETRY_SECONDS: Final = 0.5


class LogConnection(BackupConnection, Protocol):
    """A superuser's connection that is the archiver's alone."""

    def give_up_after(self, seconds: float) -> None:
        """Have statements fail when the server is silent for so long."""

    def close(self) -> None:
        """Close it."""


class ArchiveStatus(NamedTuple):
    """The repository has all commits in (since, until], packed timestamps.

    ``byte_count`` is what this archiver has stored. ``needs_backup``: no backup lies in that span,
    so nothing of it can be restored. ``gap`` is said once; ``error`` is that of the last attempt.
    """

    until: int = 0
    since: int = 0
    byte_count: int = 0
    needs_backup: bool = False
    gap: str = ""
    error: str = ""
    starts: OracleStarts = OracleStarts()

    @property
    def until_time(self) -> int:
        """The time of the clock, packed, by which a restore names ``until``."""
        return on_clock(self.starts, self.until)


def slot_name(repository: Repository) -> str:
    """Return the name of the replication slot that keeps what a repository lacks."""
    return SLOT_PREFIX + repository.id[:16]


def stop_archiving(repository: Repository, connect: Callable[[], LogConnection]) -> bool:
    """Drop the slot, so that the cluster keeps nothing any more; tells whether there was one."""
    with contextlib.closing(connect()) as connection:
        dropped = connection.run(
            "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots "
            f"WHERE slot_name = '{slot_name(repository)}'"
        )
        return bool(dropped.rows)


class Archiver:
    """Of one repository, for one thread."""

    def __init__(
        self,
        repository: Repository,
        connect: Callable[[], LogConnection],
        interval_seconds: float = INTERVAL_SECONDS,
    ) -> None:
        self.status = ArchiveStatus()
        self._repository = repository
        self._connect = connect
        self._interval_seconds = interval_seconds
        self._connection: LogConnection | None = None
        self._last: SegmentName | None = None
        """The newest segment that is known to be durable."""
        self._is_listed = False
        self._gap = ""
        self._backed_up_at = 0

    def run(self, report: Callable[[ArchiveStatus], None], stop: threading.Event) -> None:
        """Archive until told to stop, and report after each attempt. Whatever fails is retried."""
        pause = RETRY_SECONDS
        while not stop.is_set():
            try:
                status = self.step(may_skip=True)
            except Exception as error:  # noqa: BLE001  the connection's errors are its own
                reason = getattr(error, "whole_message", "") or str(error) or repr(error)
                report(self.status._replace(error=reason))
                stop.wait(min(pause, self._interval_seconds))
                pause = min(2 * pause, self._interval_seconds)
            else:
                report(status)
                pause = RETRY_SECONDS
                stop.wait(self._interval_seconds)
        self.close()

    def step(self, *, may_skip: bool = False) -> ArchiveStatus:
        """Archive all that was committed before this call; make the slot if there is none.

        Raises BackupFailed and what the connection raises; then it may be called again.
        """
        try:
            self._repository.require_in_place()
            if not self._is_listed:
                self._list()
            while self._archive_segment(may_skip=may_skip):
                pass
            if self._backed_up_at < self.status.since and backup_ids(self._repository):
                self._backed_up_at = find_backup(self._repository).timestamp
        except BaseException:
            self.close()
            raise
        self.status = self.status._replace(needs_backup=self._backed_up_at < self.status.since)
        gap, self._gap = self._gap, ""
        return self.status._replace(gap=gap)

    def close(self) -> None:
        """Close the connection; the slot stays."""
        connection, self._connection = self._connection, None
        if connection is not None:
            connection.close()

    def _list(self) -> None:
        if runs := runs_of(stored_segments(self._repository)):
            self._last = runs[-1].segments[-1]
            self.status = self.status._replace(until=runs[-1].end, since=runs[-1].start)
        self._is_listed = True

    def _connected(self) -> LogConnection:
        if self._connection is None:
            self._connection = self._connect()
            self._connection.give_up_after(SILENCE_SECONDS)
            self._repository.require_cluster(cluster_of(self._connection))
        return self._connection

    def _archive_segment(self, *, may_skip: bool) -> bool:
        """Tell whether the server has more."""
        last, options = self._last, f"slot '{slot_name(self._repository)}'"
        if last is not None:
            options += f", line '{last.line}', start '{last.start}', until '{last.end}'"
        writer = SegmentWriter(self._repository)
        self._connected().receive(f"COPY nodedb_internal.log TO STDOUT ({options})", writer.take)
        name, end = writer.received()
        starts = read_oracle_starts(end.oracle_starts)
        if starts.starts and starts != self.status.starts:
            write_starts(self._repository, starts)
            self.status = self.status._replace(starts=starts)
        if not _follows(name, last):
            last = self._last = self._written_by_another(name) or last
        is_first = not _follows(name, last)
        if end.is_needed or is_first:
            writer.finish()
            # The slot moves past this segment next, so it must not lie under a bare mount point.
            self._repository.require_in_place()
            self._last = name
        elif may_skip and not self._is_due(name):
            return False
        else:
            self._repository.require_in_place()
            writer.finish_idle()
        status = self.status
        if is_first and last is not None:
            self._gap = gap_in_words(status.until, name.start, is_lost=name.line != last.line)
        self.status = status._replace(
            until=name.end,
            since=name.start if is_first else status.since,
            byte_count=status.byte_count + writer.byte_count,
        )
        return end.has_more

    def _written_by_another(self, segment: SegmentName) -> SegmentName | None:
        """Return the segment that the slot was moved behind, if it is in the repository."""
        later = stored_segments(self._repository, segment.start)
        found = next((each for each in later if _follows(segment, each)), None)
        if found is not None and (self._last is None or self._last.line != found.line):
            self._list()  # It has begun a line, and has named the gap.
        return found

    def _is_due(self, idle: SegmentName) -> bool:
        """Tell whether an idle stretch has doubled since it was written, or grown by the limit."""
        start, written, now = map(physical_ms, (idle.start, self.status.until, idle.end))
        return now - written >= min(written - start, IDLE_SECONDS_MAX * 1000)


def _follows(segment: SegmentName, last: SegmentName | None) -> bool:
    return (
        last is not None and last.line == segment.line and last.start <= segment.start <= last.end
    )
