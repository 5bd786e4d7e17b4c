"""Messages between a node and its backup process: ``BackupOrders`` and ``WorkerAnswer``.

Both are of one release, so this is no format. Neither holds a secret.
"""

from __future__ import annotations

from typing import Final, Literal

import msgspec

from nodedb.backup.scheduled.known import KnownRepository
from nodedb.backup.status import BackupsReport, JobKind

MESSAGE_BYTES_MAX: Final = 64 << 20


class BackupOrders(msgspec.Struct, frozen=True, kw_only=True):
    """The cluster's settings and the node's. ``location`` is fixed for each process.

    ``own_slot`` is the one that the cluster has on record as its archiver's: only that one may be
    made. It is to be dropped if it ``is_released``.
    """

    store: str
    user: str
    database: str
    key_file: str | None
    passphrase_file: str | None
    location: str
    cron: str
    full_seconds: float
    retention_seconds: float
    archive_seconds: float
    """Between two rounds; 0: the log is not archived."""
    own_slot: str
    is_released: bool
    known: KnownRepository
    """A repository is created only while none is known, and used only once it is."""


class WorkerEvent(msgspec.Struct, frozen=True):
    """Something for the cluster's list of events."""

    job: JobKind
    outcome: Literal["finished", "failed", "gap", "note"]
    message: str
    is_repeated: bool = False


class WorkerAnswer(msgspec.Struct, frozen=True, kw_only=True):
    """The report has a ``listing`` only when that has changed.

    ``wanted_slot`` is the repository's, once that is open; ``dropped_slot`` one that is gone.
    """

    report: BackupsReport
    events: list[WorkerEvent]
    wanted_slot: str
    dropped_slot: str
    is_overdue: bool
    found: KnownRepository | None = None
    """The repository, once it has been listed."""
    missing: str = ""
    """If the known repository is not at the location, what is there instead."""
