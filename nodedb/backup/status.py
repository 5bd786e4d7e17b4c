"""A process's status of backups and restores, for SHOW BACKUPS and SHOW BACKUP JOBS.

Nothing of it is stored: the repository is the record of backups, the staging database that of a
restore. Times are microseconds since 1970, 0 for none.
"""

from __future__ import annotations

# Its coroutines work for one session, and may wait inside ``sql``.
__suspension_class__ = "session"

from typing import Final, Literal

import msgspec

JobKind = Literal["backup", "archive", "prune", "restore"]
JobStatus = Literal["running", "waiting", "failed", "succeeded", "interrupted"]
WORKER_APPLICATION: Final = "nodedb scheduled backup"
"""The ``application_name`` of the sessions that the cluster opens itself."""
BACKUP_PROGRESS: Final = "backup"
RESTORE_PROGRESS: Final = "restore"
"""What a session that is amid one has in its ``progress``."""


class BackupJob(msgspec.Struct, kw_only=True):
    """A row of SHOW BACKUP JOBS. ``failures`` are those in a row, ``error`` is the last one's."""

    kind: JobKind
    is_scheduled: bool = True
    description: str = ""
    status: JobStatus = "waiting"
    started_us: int = 0
    succeeded_us: int = 0
    next_us: int = 0
    progress: float | None = None
    byte_count: int = 0
    failures: int = 0
    error: str = ""
    seen_us: int = 0
    """When it was last known to get on."""


class ListedBackup(msgspec.Struct, frozen=True):
    """A backup in the repository; the archived log goes on from it to ``until_us``."""

    name: str
    kind: str
    taken_us: int
    until_us: int
    parent: str | None
    table_count: int
    row_count: int
    byte_count: int


class RepositoryListing(msgspec.Struct, frozen=True):
    """What was in the repository when it was last read, oldest first."""

    location: str
    is_encrypted: bool
    backups: list[ListedBackup]
    stored_bytes: int = 0
    """The size of all its objects, the archived log included."""
    measured_us: int = 0
    """Earlier releases do not measure it."""


class BackupsReport(msgspec.Struct, kw_only=True):
    """Of one process. Only the one that runs the schedule has a ``listing``.

    ``archived`` is the unbroken stretch of the log that it adds to.
    """

    jobs: list[BackupJob] = []
    listing: RepositoryListing | None = None
    archived: tuple[int, int] = (0, 0)


class BackupBoard:
    """``scheduled`` is of the cluster's own work, ``restore`` the last that came by here."""

    def __init__(self) -> None:
        self.scheduled = BackupsReport()
        self.restore: BackupJob | None = None
