"""Tracks a restore by its requests, for SHOW BACKUP JOBS and SHOW EVENTS."""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING

from nodedb.backup.status import RESTORE_PROGRESS, BackupBoard, BackupJob
from nodedb.backup.stream import FinishRestore, LoadRows, RestoreTables, TryRestore
from nodedb.session.context.progress import in_progress
from sql.errors import LockNotAvailable, ObjectInUse, SqlError

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.backup.stream import RestoreRequest
    from nodedb.session.context.context import SessionContext


@contextmanager
def shown_as_job(session: SessionContext, request: RestoreRequest) -> Iterator[None]:
    """Show a request while it is done within, and afterwards what became of it."""
    step = request.step if isinstance(request, RestoreTables) else ""
    if isinstance(request, TryRestore) or step == "try":
        yield
        return
    node = session.node
    before = job = node.attached.ensure(BackupBoard).restore
    if job is None or job.description != request.name or job.status == "succeeded":
        job = BackupJob(kind="restore", is_scheduled=False, description=request.name)
        job.started_us = node.clock.wall_us()
    job.status, node.attached.ensure(BackupBoard).restore = "running", job
    try:
        with in_progress(session, RESTORE_PROGRESS):
            yield
    except ObjectInUse:  # Another restore is under way, and stays the one to show.
        node.attached.ensure(BackupBoard).restore = before
        raise
    except LockNotAvailable:  # It waits in short turns.
        raise
    except SqlError as error:
        job.status, job.error, job.failures = "failed", error.message, job.failures + 1
        raise
    finally:
        job.seen_us = node.clock.wall_us()
    job.error, job.failures = "", 0
    if isinstance(request, LoadRows) and request.total_bytes:
        job.byte_count, job.progress = request.done_bytes, request.done_bytes / request.total_bytes
    elif isinstance(request, FinishRestore) or step == "finish":
        job.status, job.progress, job.succeeded_us = "succeeded", 1.0, job.seen_us
        node.health.events.record("restore finished", request.name)
