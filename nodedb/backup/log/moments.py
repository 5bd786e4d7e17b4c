"""Parses recovery targets, and finds the spans of time that a repository can restore."""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta
from itertools import pairwise
from typing import TYPE_CHECKING, Final, NamedTuple

from cluster.metadata.oracle import COUNTER_BITS, physical_ms
from nodedb.backup.backups import list_backups
from nodedb.backup.errors import BackupFailed
from nodedb.backup.log.segments import log_runs
from nodedb.backup.log.starts import last_timestamp, on_clock
from nodedb.backup.manifest import moment_of

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cluster.metadata.oracle_starts import OracleStarts
    from nodedb.backup.log.segments import LogRun
    from nodedb.backup.repository import Repository

LATEST: Final = "latest"
SPANS_SHOWN: Final = 6
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_EXAMPLE: Final = "as in '2031-02-03 04:05:06+01' or 2031-02-03T03:05:06.789Z"


class RestorableSpan(NamedTuple):
    """Every moment from a backup's packed timestamp to ``end``; without a log they are equal."""

    start: int
    end: int

    def __str__(self) -> str:
        """Say it for people."""
        start, end = moment_of(self.start), moment_of(self.end)
        return start if start == end else f"{start} to {end}"

    def on_clock(self, starts: OracleStarts) -> RestorableSpan:
        """Return it in times of the clock, as a restore takes them; a stretch stays one."""
        start, end = on_clock(starts, self.start), on_clock(starts, self.end)
        return RestorableSpan(start, end if self.start == self.end else end + 1)


def parse_moment(text: str) -> int | None:
    """Return the last timestamp of a time's millisecond, None for ``latest``. BackupFailed."""
    text = text.strip()
    if text.lower() == LATEST:
        return None
    try:
        moment = datetime.fromisoformat(re.sub(r"(?i)\s*(utc|z)$|\s+(?=[+-]\d)", _zone, text))
        moment = moment.astimezone(UTC) if moment.tzinfo else moment
    except (ValueError, OverflowError):
        raise BackupFailed(f'"{text}" is no time: give one {_EXAMPLE}, or {LATEST}') from None
    if moment.tzinfo is None:
        raise BackupFailed(f'"{text}" has no time zone: give one, {_EXAMPLE}')
    milliseconds = max((moment - _EPOCH) // timedelta(milliseconds=1), 0)
    return ((milliseconds + 1) << COUNTER_BITS) - 1


def _zone(match: re.Match[str]) -> str:
    return "Z" if match[1] else ""


def restorable(repository: Repository) -> list[RestorableSpan]:
    """Return what can be restored, oldest first."""
    timestamps = [each.timestamp for each in list_backups(repository).backups]
    return spans_of(timestamps, log_runs(repository, min(timestamps))) if timestamps else []


def spans_of(backups: Sequence[int], runs: Sequence[LogRun]) -> list[RestorableSpan]:
    """Return the same, of backups' timestamps in order and the log."""
    spans: list[RestorableSpan] = []
    for timestamp in backups:
        if not spans or spans[-1].end < timestamp:
            ends = (run.end for run in runs if run.start <= timestamp <= run.end)
            spans.append(RestorableSpan(timestamp, max(ends, default=timestamp)))
    return spans


def place_time(time: int, spans: Sequence[RestorableSpan], starts: OracleStarts) -> int:
    """Return the timestamp of a time of the clock.

    A backup is listed by its timestamp. Where the log does not tell better, that names it too.
    """
    placed = last_timestamp(starts, time)
    if not any(_has(span, placed, starts) for span in spans):
        listed = (span.start for span in spans if physical_ms(span.start) == physical_ms(time))
        return next(listed, placed)
    return placed


def _has(span: RestorableSpan, timestamp: int, starts: OracleStarts) -> bool:
    return span.start <= timestamp <= last_timestamp(starts, on_clock(starts, span.end))


def choose_moment(
    wanted: int | None,
    spans: Sequence[RestorableSpan],
    runs: Sequence[LogRun],
    starts: OracleStarts,
    location: str,
) -> int:
    """Return the timestamp to restore. Raises BackupFailed, which says what there is instead."""
    if not spans:
        raise BackupFailed(f"{location} has no backup yet")
    if wanted is None:
        if not runs or runs[-1].end <= spans[-1].end:
            return spans[-1].end
        end = moment_of(on_clock(starts, runs[-1].end))
        why = f"the log goes on to {end}, but behind a gap and without a backup"
    else:
        for span in reversed(spans):
            if _has(span, wanted, starts):
                return min(wanted, span.end)
        why = _why_not(wanted, spans, runs, starts)
    shown = ", ".join(str(span.on_clock(starts)) for span in spans[-SPANS_SHOWN:])
    more = f" and {len(spans) - SPANS_SHOWN} earlier" if len(spans) > SPANS_SHOWN else ""
    what = "the latest moment" if wanted is None else moment_of(on_clock(starts, wanted))
    raise BackupFailed(f"{location} cannot restore {what}: {why}. It can restore {shown}{more}")


def _why_not(
    wanted: int, spans: Sequence[RestorableSpan], runs: Sequence[LogRun], starts: OracleStarts
) -> str:
    if wanted < spans[0].start:
        return "that is before its oldest backup"
    if not runs:
        return "it has no archived log (see nodedb backup archive)"
    if wanted > runs[-1].end:
        return f"the log is archived up to {moment_of(on_clock(starts, runs[-1].end))}"
    for before, after in pairwise(runs):
        if before.end < wanted and not any(before.end < each.start <= wanted for each in spans):
            return gap_in_words(before.end, after.start, is_lost=before.line != after.line)
    return "the log does not reach back to a backup before that"


def gap_in_words(start: int, end: int, *, is_lost: bool) -> str:
    """Return what is said of a gap between two runs of the log."""
    why = "its slot was lost or dropped" if is_lost else "segments are missing"
    return f"the log has a gap from {moment_of(start)} to {moment_of(end)}, for {why}"
