"""The archived log in a repository.

* ``log/segments/DAY/END-START-LINE-FIRST-NEXT-KIND``: an ``ArchivedSegment``: the commits in
  (START, END] and the catalog's changes [FIRST, NEXT). KIND is ``c`` if the catalog needs it.
* ``log/parts/START-TOKEN-NUMBER``: rows of a long segment, which is written after them.
* ``log/idle/LINE``: an ``IdleStretch``, written anew while nothing happens.

Numbers are hexadecimal, DAY is the beginning of END. A *line* is the lifetime of one slot. Nothing
is ever replaced but the idle stretch, so archivers need no lock: their segments may overlap, and
who reads takes each commit from the first segment that has it.
"""

from __future__ import annotations

import re
from bisect import bisect_left
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

from nodedb.backup.errors import BackupFailed, ObjectDamaged, ObjectMissing
from nodedb.backup.log_stream import LOG_FORMAT_VERSION, LoggedChange

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.backup.repository import Repository

SEGMENTS: Final = "log/segments/"
PARTS: Final = "log/parts/"
IDLE: Final = "log/idle/"
_DAY_DIGITS: Final = 5
"""Of a timestamp: they stay the same for 19 hours."""
_NAME: Final = re.compile(
    rf"{SEGMENTS}\w+/([0-9a-f]{{16}})-([0-9a-f]{{16}})-(\w+)-([0-9a-f]+)-([0-9a-f]+)-([cr])"
)


class SegmentPart(msgspec.Struct, frozen=True):
    """An object with a list of ``LogRows`` and ``LongValuePart``, of these storages."""

    name: str
    storage_ids: list[int]


class ArchivedSegment(msgspec.Struct, frozen=True):
    """What a server has sent (``nodedb.backup.log_stream``); ``rows`` follow those of ``parts``."""

    format: int
    changes: list[LoggedChange] = []
    finished: dict[int, int] = {}
    sequences: list[tuple[bytes, bytes]] = []
    parts: list[SegmentPart] = []
    rows: list[bytes] = []


class IdleStretch(msgspec.Struct, frozen=True):
    """Nothing was committed in (start, end]."""

    start: int
    end: int
    change_count: int


class SegmentName(NamedTuple):
    """What a listing tells of a segment; an idle stretch has no ``size``."""

    end: int
    start: int
    line: str
    first_change: int
    next_change: int
    has_catalog: bool = False
    size: int = 0

    @property
    def path(self) -> str:
        """Its object's name."""
        changes = f"{self.first_change:x}-{self.next_change:x}-{'c' if self.has_catalog else 'r'}"
        return f"{_path_start(self.end)}-{self.start:016x}-{self.line}-{changes}"


class LogRun(NamedTuple):
    """Segments of one line without a gap; each ends later than the one before."""

    line: str
    start: int
    segments: list[SegmentName]

    @property
    def end(self) -> int:
        """Up to here it has all commits."""
        return self.segments[-1].end

    def between(self, start: int, end: int) -> list[SegmentName]:
        """Return the segments that it takes from one of its timestamps to another."""
        later = [each for each in self.segments if each.end >= start]
        return later[: bisect_left(later, end, key=lambda each: each.end) + 1]


def _path_start(end: int) -> str:
    digits = f"{end:016x}"
    return f"{SEGMENTS}{digits[:_DAY_DIGITS]}/{digits}"


def part_name(start: int, token: str, number: int) -> str:
    """Return what a part of a segment is called."""
    return f"{PARTS}{start:016x}-{token}-{number}"


def start_of_part(name: str) -> int | None:
    """Return the start of a part's segment, None for an object that is none."""
    match = re.fullmatch(rf"{PARTS}([0-9a-f]{{16}})-\w+-\d+", name)
    return int(match[1], 16) if match else None


def stored_segments(repository: Repository, since: int = 0) -> list[SegmentName]:
    """Return the segments that end at a timestamp or later, by their ends."""
    found = []
    for each in repository.list(SEGMENTS, _path_start(since)):
        if match := _NAME.fullmatch(each.name):
            end, start, first, following = (int(match[n], 16) for n in (1, 2, 4, 5))
            has_catalog = match[6] == "c"
            found.append(
                SegmentName(end, start, match[3], first, following, has_catalog, each.size)
            )
    return found


def idle_stretches(repository: Repository, faults: list[str] | None = None) -> list[SegmentName]:
    """Return each line's last one. A damaged one only makes the log end earlier."""
    found = []
    for each in repository.list(IDLE):
        try:
            idle = repository.get_record(each.name, IdleStretch)
        except ObjectMissing:
            continue
        except ObjectDamaged as error:
            if faults is not None:
                faults.append(str(error))
            continue
        line, count = each.name.removeprefix(IDLE), idle.change_count
        found.append(SegmentName(idle.end, idle.start, line, count, count))
    return found


def log_runs(repository: Repository, since: int = 0) -> list[LogRun]:
    """Return the log from a timestamp on, by the ends of its runs."""
    idle = [each for each in idle_stretches(repository) if each.end >= since]
    return runs_of([*idle, *stored_segments(repository, since)])


def runs_of(segments: Iterable[SegmentName]) -> list[LogRun]:
    """Join segments to runs. Of those that overlap, only the ones stay that lead further."""
    runs: list[LogRun] = []
    for each in sorted(segments, key=lambda each: (each.line, each.start, -each.end)):
        if not runs or runs[-1].line != each.line or runs[-1].end < each.start:
            runs.append(LogRun(each.line, each.start, [each]))
        elif each.end > runs[-1].end:
            runs[-1].segments.append(each)
    return sorted(runs, key=lambda run: run.end)


def read_segment(repository: Repository, name: SegmentName) -> ArchivedSegment:
    """Fetch a segment, without its parts. Raises BackupFailed."""
    if not name.size:
        return ArchivedSegment(LOG_FORMAT_VERSION)
    segment = repository.get_record(name.path, ArchivedSegment)
    if segment.format > LOG_FORMAT_VERSION:
        raise BackupFailed(
            f"{repository.location}/{name.path} is of format {segment.format}: a newer release "
            f"wrote it, this one reads up to {LOG_FORMAT_VERSION}"
        )
    if [each.number for each in segment.changes] != [*range(name.first_change, name.next_change)]:
        raise ObjectDamaged(f"{repository.location}/{name.path} lacks changes of the catalog")
    return segment


def read_part(repository: Repository, part: SegmentPart) -> list[bytes]:
    """Fetch the messages of a part. Raises BackupFailed."""
    return msgspec.msgpack.decode(repository.get(part.name), type=list[bytes])
