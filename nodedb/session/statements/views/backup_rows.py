"""Rows of SHOW BACKUPS and SHOW BACKUP JOBS, from what the processes have in memory.

Nobody waits for the repository here: the process that runs the backups has read it before.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from cluster.metadata.settings import text_of
from nodedb.backup.catalog.saved import STAGING_DATABASE
from nodedb.backup.status import (
    BACKUP_PROGRESS,
    RESTORE_PROGRESS,
    WORKER_APPLICATION,
    BackupBoard,
    BackupJob,
    BackupsReport,
)
from nodedb.runtime.clock import sql_timestamp
from nodedb.session.context.progress import progress_of
from nodedb.session.statements.admin.node_reports import quick_reports

if TYPE_CHECKING:
    from nodedb.session.context.context import NodeContext, SessionContext
    from sql.types.base import Row

QUIET_US_MAX: Final = 30_000_000
"""A restore that has asked for nothing for so long counts as interrupted."""


async def report_backups(node: NodeContext, arguments: tuple[int, ...] = ()) -> BackupsReport:
    """Return this process's; with an argument the listing too."""
    scheduled, restore = (
        node.attached.ensure(BackupBoard).scheduled,
        node.attached.ensure(BackupBoard).restore,
    )
    jobs = list(scheduled.jobs)
    for session in node.sessions.all():
        sending = progress_of(session).get(BACKUP_PROGRESS)
        if sending and session.settings.get("application_name") != WORKER_APPLICATION:
            jobs.append(_command_backup(session.process_id, sending))
        if restore is not None and RESTORE_PROGRESS in progress_of(session):
            restore.seen_us = node.clock.wall_us()
    if restore is not None:
        is_quiet = node.clock.wall_us() - restore.seen_us > QUIET_US_MAX
        is_left = restore.status == "running" and is_quiet
        jobs.append(replace(restore, status="interrupted") if is_left else restore)
    return replace(scheduled, jobs=jobs, listing=scheduled.listing if arguments else None)


def _command_backup(process_id: int, sending: dict[str, int | str]) -> BackupJob:
    done, total = int(sending["tables_done"]), int(sending["tables"])
    return BackupJob(
        kind="backup",
        is_scheduled=False,
        description=f"for session {process_id}: {done} of {total} tables",
        status="running",
        started_us=int(sending["started_us"]),
        progress=done / total if total else None,
        byte_count=int(sending["bytes"]),
    )


async def _reports(session: SessionContext, *arguments: int) -> list[tuple[int, BackupsReport]]:
    found = await quick_reports(
        session, "backups", lambda node: report_backups(node, arguments), arguments
    )
    machine_of = session.node.metadata.cluster.machine_of
    return [(machine_of(answer.node_id), report) for report, answer in found if report is not None]


def _is_set_up(session: SessionContext) -> bool:
    return bool(
        text_of("backup_location", session.node.metadata.cluster.setting("backup_location"))
    )


async def backup_rows(session: SessionContext) -> list[Row]:
    """Return the backups, oldest first. A warning says so if the repository could not be read."""
    if not _is_set_up(session):
        return []
    reports = [report for _, report in await _reports(session, 1)]
    for report in reports:
        if (listing := report.listing) is None:
            continue
        since_us, until_us = report.archived
        return [
            (
                each.name,
                each.kind,
                sql_timestamp(each.taken_us),
                sql_timestamp(max(each.until_us, until_us * (since_us <= each.until_us))),
                each.parent,
                each.table_count,
                each.row_count,
                each.byte_count,
                listing.is_encrypted,
                listing.location,
            )
            for each in listing.backups
        ]
    errors = (job.error for each in reports for job in each.jobs if job.is_scheduled)
    session.notice("WARNING", "01000", "the repository has not been read yet", next(errors, ""))
    return []


async def repository_rows(session: SessionContext) -> list[Row]:
    """Return the size of the repository, once it has been measured."""
    for _, report in await _reports(session, 1) if _is_set_up(session) else ():
        if (listing := report.listing) is not None and listing.measured_us:
            return [(listing.location, listing.stored_bytes, sql_timestamp(listing.measured_us))]
    return []


async def backup_job_rows(session: SessionContext) -> list[Row]:
    """Return the cluster's own jobs, the backups of commands, and the last restore."""
    found = [(node_id, job) for node_id, each in await _reports(session) for job in each.jobs]
    jobs: list[tuple[int | None, BackupJob]] = [each for each in found if each[1].kind != "restore"]
    jobs.sort(key=lambda each: not each[1].is_scheduled)
    if _is_set_up(session) and not any(job.is_scheduled for _, job in jobs):
        jobs.insert(0, (None, BackupJob(kind="backup", description="no node runs it at present")))
    restores = sorted((e for e in found if e[1].kind == "restore"), key=lambda e: e[1].seen_us)
    staging = session.node.metadata.catalog.database(STAGING_DATABASE)
    if staging is not None:
        left = BackupJob(
            kind="restore", is_scheduled=False, description=staging.comment, status="interrupted"
        )
        own = [each for each in restores if each[1].description == staging.comment]
        jobs.append(own[-1] if own else (None, left))
    elif restores and restores[-1][1].status in ("succeeded", "failed"):
        jobs.append(restores[-1])
    return [
        (
            job.kind,
            job.is_scheduled,
            job.description,
            job.status,
            node_id,
            *(
                sql_timestamp(t) if t else None
                for t in (job.started_us, job.succeeded_us, job.next_us)
            ),
            job.progress,
            job.byte_count,
            job.failures,
            job.error or None,
        )
        for node_id, job in jobs
    ]
