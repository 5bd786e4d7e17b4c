"""Verifying and pruning the archived log. No server is needed."""

from __future__ import annotations

from functools import partial
from itertools import pairwise
from typing import TYPE_CHECKING

from nodedb.backup.backups import StoredBackup
from nodedb.backup.errors import ObjectDamaged, ObjectMissing
from nodedb.backup.log.moments import gap_in_words
from nodedb.backup.log.replayed_catalog import read_saved, withheld_storages
from nodedb.backup.log.segments import (
    IDLE,
    PARTS,
    SEGMENTS,
    idle_stretches,
    read_part,
    read_segment,
    runs_of,
    start_of_part,
    stored_segments,
)
from nodedb.backup.log.starts import archived_starts, needless_starts
from nodedb.backup.parallel import map_ahead
from nodedb.backup.progress import SILENT, BackupProgress

if TYPE_CHECKING:
    from nodedb.backup.backups import BackupSummary
    from nodedb.backup.log.segments import SegmentName
    from nodedb.backup.object_store import StoredObject
    from nodedb.backup.repository import Repository


def log_faults(
    repository: Repository, since: int = 0, progress: BackupProgress = SILENT
) -> list[str]:
    """Read the log from a timestamp on; returns a sentence for each fault.

    The gap of a lost slot is no damage, and cannot be fixed: it is a note.
    """
    faults: list[str] = []
    archived_starts(repository, faults)
    idle = [each for each in idle_stretches(repository, faults) if each.end >= since]
    segments = stored_segments(repository, since)
    runs = runs_of([*idle, *segments])
    for before, after in pairwise(runs):
        if before.line == after.line:
            faults.append(gap_in_words(before.end, after.start, is_lost=False))
        else:
            progress.note(gap_in_words(before.end, after.start, is_lost=True))
    faults += (
        f"the log lacks changes of the catalog before {after.path}"
        for run in runs
        for before, after in pairwise(run.segments)
        if after.first_change > before.next_change
    )
    progress.begin("verify the log", sum(each.size for each in segments))
    try:
        for name, fault in zip(
            segments, map_ahead(partial(_fault, repository), segments), strict=True
        ):
            faults += filter(None, [fault])
            progress.advance(name.size)
    finally:
        progress.end()
    return faults


def _fault(repository: Repository, name: SegmentName) -> str:
    try:
        for part in read_segment(repository, name).parts:
            read_part(repository, part)
    except (ObjectMissing, ObjectDamaged) as error:
        is_pruned = name not in stored_segments(repository, name.end)
        return "" if is_pruned else str(error)
    return ""


def needs_earlier(repository: Repository, backup: BackupSummary) -> bool:
    """Tell whether the log can go on from a backup only with one before it."""
    if next(repository.list(SEGMENTS), None) is None:
        return False
    try:
        saved = read_saved(StoredBackup(repository, backup).catalog())
    except (ObjectMissing, ObjectDamaged):
        return True
    return bool(withheld_storages(saved))


def needless_log(repository: Repository, oldest_backup: int) -> list[StoredObject]:
    """Return what no restore from a backup's timestamp on needs, in the order of removal.

    The newest segment stays, by which an archiver goes on. Parts that no segment has, of an
    archiver that was killed, go with the segments of their time.
    """
    segments = stored_segments(repository)
    needed = [each for each in segments if each.end >= oldest_backup] or segments[-1:]
    gone = {each.path for each in segments}.difference(each.path for each in needed)
    gone.update(IDLE + each.line for each in idle_stretches(repository) if each.end < oldest_backup)
    first = min((each.start for each in needed), default=0)
    return [
        *(
            each
            for folder in (SEGMENTS, IDLE)
            for each in repository.list(folder)
            if each.name in gone
        ),
        *(each for each in repository.list(PARTS) if (start_of_part(each.name) or first) < first),
        *needless_starts(repository, oldest_backup),
    ]
