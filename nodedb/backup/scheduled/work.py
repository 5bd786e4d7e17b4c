"""The work of the backup process: one thread backs up and prunes, another archives the log.

Each looks at the orders and the repository again and again, and takes the next step. Whatever
fails is shown and tried again; the process may be killed at any time.
"""

from __future__ import annotations

import contextlib
import copy
import threading
from collections import deque
from pathlib import Path
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.backup import keys
from nodedb.backup.backups import backup_ids, list_backups
from nodedb.backup.errors import NoRepository, StoreFull
from nodedb.backup.log.archiver import Archiver, ArchiveStatus, slot_name
from nodedb.backup.log.segments import log_runs
from nodedb.backup.log.starts import archived_starts, on_clock
from nodedb.backup.progress import BackupProgress
from nodedb.backup.pruning import Retention, prune
from nodedb.backup.repository import Repository
from nodedb.backup.scheduled import timetable
from nodedb.backup.scheduled.known import KnownRepository
from nodedb.backup.scheduled.message import WorkerAnswer, WorkerEvent
from nodedb.backup.scheduled.timetable import microseconds
from nodedb.backup.status import BackupJob, BackupsReport, ListedBackup, RepositoryListing
from nodedb.backup.taking import cluster_of, take_backup

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.backup.backups import BackupSummary
    from nodedb.backup.log.archiver import LogConnection
    from nodedb.backup.scheduled.message import BackupOrders
    from nodedb.runtime.clock import Clock

LOOK_SECONDS: Final = 0.25
IDS_US: Final = 15_000_000
"""So often the repository is asked whether others have added or removed backups."""
LISTING_US: Final = 600_000_000
"""So often all of it is listed, for a log that another archives."""
FIRST_ROUND_US: Final = 30_000_000
"""A backup waits so long for the archiver's first round: the log is to reach back to it."""
ERROR_CHARACTERS_MAX: Final = 1000


class ScheduledWork:
    """Between ``start`` and the end of the process."""

    def __init__(
        self, orders: BackupOrders, connect: Callable[[BackupOrders], LogConnection], clock: Clock
    ) -> None:
        self._orders = orders
        self._connect: Callable[[], LogConnection] = lambda: connect(self._orders)
        self._now = clock.wall_us
        self._events: deque[WorkerEvent] = deque(maxlen=100)
        self._backup = BackupJob(kind="backup")
        self._archive = BackupJob(kind="archive", started_us=self._now())
        self._prune = BackupJob(kind="prune")
        self._repository: Repository | None = None
        self._found: KnownRepository | None = None
        self._missing = ""
        self._backups: list[BackupSummary] = []
        self._ids: list[str] = []
        self._listing: RepositoryListing | None = None
        self._told_listing: RepositoryListing | None = None
        self._listed_us = self._looked_us = self._began_us = 0
        self._due_us: int | None = None
        self._retry_us = {"backup": 0, "prune": 0}
        self._is_prune_wanted = True
        self._log = ArchiveStatus()
        """Of the unbroken stretch that this process adds to."""
        self._stop_archiver = threading.Event()
        self._dropped_slot = ""

    def start(self) -> None:
        """Begin to work."""
        for step in (self._backup_step, self._archive_step):
            threading.Thread(target=_repeat, args=(step,), daemon=True).start()

    def answer(self, orders: BackupOrders) -> WorkerAnswer:
        """Take new orders, and tell how things stand."""
        before, self._orders = self._orders, orders
        if _archiving(orders) != _archiving(before):
            self._stop_archiver.set()
        if not orders.is_released:
            self._dropped_slot = ""  # It may be made again under the same name.
        if replace(orders, known=before.known) != before:
            self._retry_us = {"backup": 0, "prune": 0}
            self._is_prune_wanted |= orders.retention_seconds != before.retention_seconds
        self._backup.description = f"on schedule {orders.cron}" if orders.cron else "no schedule"
        jobs = [self._backup] if orders.location else []
        jobs += [self._archive] if orders.archive_seconds or orders.is_released else []
        jobs += [self._prune] if orders.location and orders.retention_seconds else []
        listing = self._listing
        is_new, self._told_listing = listing is not self._told_listing, listing
        log, due_us = self._log, self._due_us
        since, until = on_clock(log.starts, log.since), log.until_time
        return WorkerAnswer(
            report=BackupsReport(
                jobs=list(map(copy.copy, jobs)),
                listing=listing if is_new else None,
                archived=(microseconds(since), microseconds(until)),
            ),
            events=[self._events.popleft() for _ in range(len(self._events))],
            wanted_slot="" if self._repository is None else slot_name(self._repository),
            dropped_slot=self._dropped_slot,
            is_overdue=bool(due_us and timetable.is_overdue(self._backups, due_us, self._now())),
            found=self._found,
            missing=self._missing,
        )

    @contextlib.contextmanager
    def _attempt(self, job: BackupJob) -> Iterator[None]:
        """Show what goes wrong within as a job's failure, and say when it is tried again."""
        try:
            yield
        except Exception as error:  # noqa: BLE001  nobody is above a thread
            self._fail(job, getattr(error, "whole_message", "") or str(error) or repr(error))
            job.next_us = self._retry_us[job.kind] = self._now() + timetable.retry_us(job.failures)

    def _fail(self, job: BackupJob, reason: str) -> None:
        reason = reason[:ERROR_CHARACTERS_MAX]
        self._events.append(WorkerEvent(job.kind, "failed", reason, is_repeated=job.failures > 0))
        job.status, job.progress, job.error = "failed", None, reason
        job.failures += 1

    # Backups and pruning

    def _backup_step(self) -> None:
        orders = self._orders
        if not orders.location:
            return
        if self._now() >= self._retry_us["backup"]:
            with self._attempt(self._backup):
                try:
                    self._maybe_back_up(orders)
                except NoRepository as error:
                    self._repository, self._missing = None, str(error)
                    raise
        repository, is_time = self._repository, self._now() >= self._retry_us["prune"]
        if repository and self._is_prune_wanted and is_time and orders.retention_seconds:
            with self._attempt(self._prune):
                self._prune_now(repository, orders)

    def _opened(self, orders: BackupOrders) -> Repository:
        if self._repository is None:
            secret = None
            if orders.key_file is not None:
                secret = keys.read_key_file(Path(orders.key_file))
            elif orders.passphrase_file is not None:
                secret = keys.read_passphrase_file(Path(orders.passphrase_file))
            with contextlib.closing(self._connect()) as connection:
                cluster = cluster_of(connection)
            if orders.known.id:
                repository = Repository.open_known(
                    orders.location, secret, cluster, orders.known.id
                )
            else:
                repository = Repository.open_or_create(orders.location, secret, cluster)
            self._repository, self._missing = repository, ""
        return self._repository

    def _maybe_back_up(self, orders: BackupOrders) -> None:
        job = self._backup
        if job.failures:
            # Open it again: the key may have been fixed, or the folder is another since it was
            # mounted.
            self._repository, self._listed_us = None, 0
        is_due = self._is_due(self._opened(orders), orders)
        if is_due and orders.known.id and not self._waits_for_archiver(orders):
            # Nobody could read what is written where the repository has been removed since.
            self._repository = None
            repository = self._opened(orders)
            self._back_up(repository, orders)
            self._is_due(repository, orders)
            _settle(job)
            job.seen_us = self._now()

    def _is_due(self, repository: Repository, orders: BackupOrders) -> bool:
        """Tell whether a backup is; if not, all is well, and the job says when one will be."""
        self._look(repository)
        log_since = self._log.since if orders.archive_seconds else 0
        due_us = self._due_us = timetable.next_backup(
            self._backups, orders.cron, log_since=log_since, began_us=self._began_us
        )
        if due_us is not None and due_us <= self._now():
            return True
        self._backup.next_us, self._backup.seen_us = due_us or 0, self._now()
        _settle(self._backup)
        return False

    def _waits_for_archiver(self, orders: BackupOrders) -> bool:
        job = self._archive
        is_early = self._now() - job.started_us < FIRST_ROUND_US
        return bool(orders.archive_seconds and is_early and not (job.seen_us or job.failures))

    def _back_up(self, repository: Repository, orders: BackupOrders) -> None:
        job, began_us = self._backup, self._now()
        job.status, job.started_us, job.next_us, job.byte_count = "running", began_us, 0, 0
        is_full = timetable.is_full_due(self._backups, orders.full_seconds, began_us)
        with contextlib.closing(self._connect()) as connection:
            progress = _JobProgress(job, self._events)
            try:
                taken = take_backup(repository, connection, is_full=is_full, progress=progress)
            except StoreFull:
                self._is_prune_wanted = True  # No backup can succeed until that has freed space.
                raise
        self._began_us, self._listed_us, self._due_us = began_us, 0, None
        self._is_prune_wanted = True
        said = f"{taken.kind} backup {taken.id}: {taken.row_count} rows in {taken.seconds:.1f} s"
        self._events.append(WorkerEvent("backup", "finished", said))

    def _prune_now(self, repository: Repository, orders: BackupOrders) -> None:
        job = self._prune
        job.description = "after a backup, when an older one has expired"
        if not timetable.has_expired(self._backups, orders.retention_seconds, self._now()):
            # A pruner that is killed keeps others waiting until its lease expires: none in vain.
            self._is_prune_wanted = False
            _settle(job)
            return
        job.status, job.started_us, job.next_us = "running", self._now(), 0
        pruned = prune(repository, Retention(keep_seconds=orders.retention_seconds))
        self._is_prune_wanted = False
        if pruned.removed:
            self._listed_us = 0
            said = f"removed {len(pruned.removed)} backups, up to {pruned.removed[-1]}"
            self._events.append(WorkerEvent("prune", "finished", said))
        job.succeeded_us, job.byte_count = self._now(), pruned.byte_count
        _settle(job)

    def _look(self, repository: Repository) -> None:
        """Read the repository's list again, if that may have changed."""
        now = self._now()
        is_old = not 0 <= now - self._listed_us < LISTING_US
        if not is_old and 0 <= now - self._looked_us < IDS_US:
            return
        repository.require_in_place()
        ids, self._looked_us = backup_ids(repository), now
        if not is_old and ids == self._ids:
            return
        self._note_newest(repository, max(ids, default=""))
        backups = list_backups(repository).backups
        runs = log_runs(repository, backups[0].timestamp) if backups else []
        starts = archived_starts(repository, [])
        listed, last_of_series = [], dict[str, str]()
        for each in backups:
            ends = (on_clock(starts, r.end) for r in runs if r.start <= each.timestamp <= r.end)
            times = microseconds(each.timestamp), microseconds(max(ends, default=each.timestamp))
            sizes = each.table_count, each.row_count, each.byte_count
            listed.append(
                ListedBackup(each.id, each.kind, *times, last_of_series.get(each.series), *sizes)
            )
            last_of_series[each.series] = each.id
        stored_bytes = sum(each.size for each in repository.store.list(""))
        self._ids, self._backups, self._listed_us = ids, backups, now
        self._listing = RepositoryListing(
            repository.location, repository.is_encrypted, listed, stored_bytes, now
        )
        self._backup.succeeded_us = listed[-1].taken_us if listed else 0

    def _note_newest(self, repository: Repository, newest: str) -> None:
        """Report a backup that has vanished. Work goes on: an operator may have removed it."""
        expected = (self._found or self._orders.known).newest_backup
        if newest < expected:
            said = (
                f"{repository.location} lacks the newest backup, {expected}: "
                "it was removed, or this node sees an older copy of the repository"
            )
            self._events.append(WorkerEvent("backup", "gap", said))
        self._found = KnownRepository(repository.id, newest)

    # The log

    def _archive_step(self) -> None:
        self._stop_archiver.clear()
        orders, repository, job = self._orders, self._repository, self._archive
        if orders.is_released:
            if self._dropped_slot != orders.own_slot and self._now() >= job.next_us:
                with self._attempt(job):
                    self._release(orders.own_slot)
        elif not orders.archive_seconds:
            job.started_us, job.seen_us = self._now(), 0
        elif repository is not None and slot_name(repository) == orders.own_slot:
            job.description = f"by slot {orders.own_slot}"
            archiver = Archiver(repository, self._connect, orders.archive_seconds)
            archiver.run(self._note_round, self._stop_archiver)

    def _release(self, slot: str) -> None:
        job = self._archive
        job.description, self._log = f"releasing slot {slot}", ArchiveStatus()
        with contextlib.closing(self._connect()) as connection:
            connection.run(
                "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots "
                f"WHERE slot_name = '{slot}'"
            )
        job.started_us, job.seen_us, job.next_us = self._now(), 0, 0
        _settle(job)
        self._dropped_slot = slot

    def _note_round(self, status: ArchiveStatus) -> None:
        job = self._archive
        if status.error:
            self._fail(job, status.error)
            self._looked_us = 0  # Have the other thread see whether the repository is there.
            return
        if status.gap:
            self._events.append(WorkerEvent("archive", "gap", status.gap))
        self._log = status
        _settle(job)
        job.status, job.byte_count = "running", status.byte_count
        job.succeeded_us, job.seen_us = microseconds(status.until_time), self._now()


class _JobProgress(BackupProgress):
    def __init__(self, job: BackupJob, events: deque[WorkerEvent]) -> None:
        self._job = job
        self._events = events
        self._total_bytes = 0

    def begin(self, what: str, total_bytes: int | None) -> None:  # noqa: ARG002  it has one phase
        self._total_bytes = total_bytes or 0

    def advance(self, byte_count: int) -> None:
        job = self._job
        job.byte_count += byte_count
        if self._total_bytes:  # The last backup's, so a guess.
            job.progress = min(job.byte_count / self._total_bytes, 0.99)

    def note(self, sentence: str) -> None:
        self._events.append(WorkerEvent(self._job.kind, "note", sentence))


def _settle(job: BackupJob) -> None:
    job.status, job.progress, job.failures, job.error = "waiting", None, 0, ""


def _archiving(orders: BackupOrders) -> tuple[float, str, bool]:
    return orders.archive_seconds, orders.own_slot, orders.is_released


def _repeat(step: Callable[[], None]) -> None:
    pause = threading.Event()
    while True:
        step()
        pause.wait(LOOK_SECONDS)
