"""Runs scheduled backups in a child process of the node that runs the schedules.

Here that process is started, given the settings, asked how things stand, and killed. It keeps
nothing: the next leader starts another, which reads from the repository what is due.

The repository's id is replicated before the first backup, so that no node begins a second one.
The name of the archiver's slot is replicated too (``BACKUP_SLOT``), before the slot is made.
So it is released when it is wanted no more, by whichever node, and without the repository.

Without a location and without a slot there is no process and no timer.
"""

from __future__ import annotations

import logging
import zlib
from collections import Counter
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.metadata.command import Setting
from cluster.metadata.settings import BACKUP_REPOSITORY, BACKUP_SLOT, text_of, value_of
from cluster.transport.api import TransportError
from nodedb.backup.scheduled.known import KnownRepository
from nodedb.backup.scheduled.message import (
    MESSAGE_BYTES_MAX,
    BackupOrders,
    WorkerAnswer,
    WorkerEvent,
)
from nodedb.backup.status import BackupBoard, BackupJob, BackupsReport
from nodedb.runtime.errors import MessageTooLong, ProcessEnded, StorageError
from nodedb.runtime.supervised import SupervisedTask
from nodedb.runtime.waiter import Interrupts
from nodedb.runtime.workers.process import ChildProcess
from sql.catalog.descriptor import Database, Role
from sql.errors import QueryCanceled, SqlError

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from nodedb.session.manager import SessionManager

ASK_SECONDS: Final = 0.5
SILENCE_SECONDS: Final = 60.0
"""A process that does not answer for so long is replaced."""
RESTART_SECONDS_MAX: Final = 60.0
BEHIND_SECONDS: Final = 60.0
"""Beyond two of its intervals: so long the log may go unarchived without an alert."""
_WORKER: Final = "nodedb.cli.backup.worker"
_FAILED: Final = "NodedbBackupFailed"
_OVERDUE: Final = "NodedbBackupOverdue"
_BEHIND: Final = "NodedbArchiveBehind"
_MISSING: Final = "NodedbBackupRepositoryMissing"
_MISSING_ACTION: Final = (
    "Give every node the same folder or bucket under backup_location. If the repository is lost "
    "for good, ALTER CLUSTER RESET backup_location and set it again, which begins a new one."
)
_LOGGER: Final = logging.getLogger("nodedb.backup")


class BackupScheduler:
    """Works while the node leads. ``failures`` are counted by job, since the node's start."""

    def __init__(self, node: SessionManager, is_leading: Callable[[], bool]) -> None:
        self.failures: Counter[str] = Counter()
        self._node = node
        self._is_leading = is_leading
        self._is_started = False
        self._task = SupervisedTask(node.timers, "scheduled backups", self._round)
        self._child: ChildProcess | None = None
        self._asking = Interrupts()
        self._death = ""
        self._deaths = 0
        """Of processes, in a row."""
        node.metadata.on_cluster_change.append(lambda _: self.follow())

    def run(self) -> None:
        """Begin, now that the node takes connections."""
        self._is_started = True
        self.follow()

    def stop(self) -> None:
        """End the process at once: another node leads, or this one ends."""
        if self._child is not None:
            self._child.kill()
            self._asking.interrupt(ProcessEnded())

    def lag_seconds(self) -> float | None:
        """Return for how long commits may not have been archived; None where that is not done."""
        for job in self._node.attached.ensure(BackupBoard).scheduled.jobs:
            if job.kind == "archive" and self._archive_seconds():
                return max(self._node.clock.wall_us() - (job.seen_us or job.started_us), 0) / 1e6
        return None

    def _text(self, name: str) -> str:
        return text_of(name, self._node.metadata.cluster.setting(name))

    def _value(self, name: str) -> float:
        return value_of(name, self._node.metadata.cluster.setting(name))

    def _archive_seconds(self) -> float:
        is_on = self._text("backup_location") and self._value("backup_archive_log")
        return self._value("backup_archive_interval") if is_on else 0.0

    def _slot(self) -> tuple[str, str]:
        """Return the slot that is on record, and the location that it is for."""
        slot, _, location = (self._node.metadata.cluster.setting(BACKUP_SLOT) or "").partition(" ")
        return slot, location

    def _known(self, location: str) -> KnownRepository:
        text = self._node.metadata.cluster.setting(BACKUP_REPOSITORY)
        slot, slot_location = self._slot()
        if text is None and slot_location == _mark(location):
            # Earlier releases recorded only the slot, which is named after the repository.
            return KnownRepository(slot.rpartition("_")[2])
        return KnownRepository.decode(text or "", location)

    def _is_wanted(self) -> bool:
        if not (self._is_started and self._is_leading()) or self._node.is_draining:
            return False
        return bool(self._text("backup_location") or self._slot()[0])

    def follow(self) -> None:
        """Begin if there is something to do here now; the end is found by looking."""
        if not self._task.is_in_round and self._is_wanted():
            self._task.schedule()

    async def _round(self) -> None:
        try:
            await self._keep()
        except Exception:
            self._task.schedule(RESTART_SECONDS_MAX)
            raise
        finally:
            self._deaths = 0
            self._node.attached.ensure(BackupBoard).scheduled = BackupsReport()
            self._judge(is_overdue=False)

    async def _keep(self) -> None:
        while self._is_wanted():
            try:
                await self._run_process(self._text("backup_location"))
            except (OSError, ProcessEnded, MessageTooLong, QueryCanceled) as error:
                self._note_death(str(error) or "it has ended; was it killed, or short of memory?")
                await self._pause(
                    min(ASK_SECONDS * 2 ** min(self._deaths, 10), RESTART_SECONDS_MAX)
                )

    async def _pause(self, seconds: float) -> None:
        while seconds > 0 and self._is_wanted():
            await self._task.sleep(ASK_SECONDS)
            seconds -= ASK_SECONDS

    async def _run_process(self, location: str) -> None:
        """Have one process work, until it is not wanted or its location is not."""
        child = self._child = ChildProcess(_WORKER, MESSAGE_BYTES_MAX)
        self._node.attached.ensure(BackupBoard).scheduled, wanted_slot = BackupsReport(), ""
        was_known = bool(self._known(location).id)
        try:
            while (
                child.is_alive and self._is_wanted() and location == self._text("backup_location")
            ):
                answer = await self._ask(child, self._orders(location, wanted_slot))
                if was_known and not self._known(location).id:
                    return  # The location was reset and set again: a new process starts afresh.
                await self._record_repository(answer.found, location)
                was_known |= bool(self._known(location).id)
                wanted_slot = answer.wanted_slot
                self._take(answer)
                self._task.note_recovery()
                await self._record_slot(answer, location)
                await self._pause(ASK_SECONDS)
        except ProcessEnded:
            if child.is_alive:
                raise
        finally:
            child.kill()
            self._child = None

    async def _ask(self, child: ChildProcess, orders: BackupOrders) -> WorkerAnswer:
        interrupts = self._asking = Interrupts()
        silent = QueryCanceled("it does not answer")
        timer = self._node.timers.later(SILENCE_SECONDS, lambda: interrupts.interrupt(silent))
        try:
            child.send(msgspec.msgpack.encode(orders))
            return msgspec.msgpack.decode(await child.receive(interrupts), type=WorkerAnswer)
        finally:
            timer.cancel()

    def _orders(self, location: str, wanted_slot: str) -> BackupOrders:
        config, catalog = self._node.config, self._node.metadata.catalog
        assert config is not None
        users = [role.name for role in catalog.all(Role) if role.superuser and role.login]
        # Nobody copies or drops a database that has a session: best one that nobody uses.
        places = [d for d in catalog.all(Database) if d.allow_connections]
        places.sort(key=lambda each: (each.name != "postgres", each.is_template))
        slot, slot_location = self._slot()
        archive_seconds = self._archive_seconds()
        is_in_use = (
            archive_seconds and slot_location == _mark(location) and wanted_slot in ("", slot)
        )
        return BackupOrders(
            store=str(config.node_store or config.store),
            user=users[0] if users else "",
            database=places[0].name if places else "",
            key_file=_path_text(config.backup_key_file),
            passphrase_file=_path_text(config.backup_passphrase_file),
            location=location,
            cron=self._text("backup_schedule"),
            full_seconds=self._value("backup_full_interval"),
            retention_seconds=self._value("backup_retention"),
            archive_seconds=archive_seconds,
            own_slot=slot,
            is_released=bool(slot and not is_in_use),
            known=self._known(location),
        )

    async def _record_repository(self, found: KnownRepository | None, location: str) -> None:
        known = self._known(location)
        if found is None or found == known or location != self._text("backup_location"):
            return
        if found.id.startswith(known.id):
            await self._record(BACKUP_REPOSITORY, found.encode(location))

    async def _record_slot(self, answer: WorkerAnswer, location: str) -> None:
        """Forget a slot that is dropped, or put the one on record that is to be made."""
        slot, slot_location = self._slot()
        if slot and slot == answer.dropped_slot:
            value = None
            if slot_location == _mark(location) and answer.wanted_slot not in ("", slot):
                said = "backup_location was set anew, and has another repository than before"
                self._node.health.events.record(
                    "backup repository changed", said, severity="warning"
                )
        elif not slot and answer.wanted_slot and self._archive_seconds():
            value = f"{answer.wanted_slot} {_mark(location)}"
        else:
            return
        await self._record(BACKUP_SLOT, value)

    async def _record(self, name: str, value: str | None) -> None:
        try:
            await self._node.propose_metadata(Setting(0, name, value))
        except (SqlError, StorageError, TransportError) as error:
            _LOGGER.info("%s is not yet on record: %s", name, error)

    # What is shown

    def _take(self, answer: WorkerAnswer) -> None:
        board, report = self._node.attached.ensure(BackupBoard), answer.report
        report.listing = None if answer.missing else report.listing or board.scheduled.listing
        board.scheduled = report
        for event in answer.events:
            self._note(event)
        backup = next((job for job in report.jobs if job.kind == "backup"), None)
        if backup is not None and self._deaths:
            # A process that dies amid each backup must not look well whenever it has just begun.
            if backup.seen_us:
                self._deaths = 0
            else:
                backup.failures += self._deaths
                backup.error = backup.error or self._death
        self._judge(is_overdue=answer.is_overdue, missing=answer.missing)

    def _note(self, event: WorkerEvent) -> None:
        is_bad = event.outcome in ("failed", "gap")
        if event.outcome == "failed":
            self.failures[event.job] += 1
        if not event.is_repeated:
            kind = f"{event.job} {event.outcome}"
            _LOGGER.log(logging.WARNING if is_bad else logging.INFO, "%s: %s", kind, event.message)
            self._node.health.events.record(
                kind, event.message, severity="error" if is_bad else "info"
            )

    def _note_death(self, reason: str) -> None:
        self._death = f"the backup process failed: {reason}"
        self._note(WorkerEvent("backup", "failed", self._death, is_repeated=self._deaths > 0))
        self._deaths += 1
        job = BackupJob(kind="backup", status="failed", failures=self._deaths, error=self._death)
        self._node.attached.ensure(BackupBoard).scheduled.jobs = [job]
        self._judge(is_overdue=False)

    def _judge(self, *, is_overdue: bool, missing: str = "") -> None:
        """Hold the alerts whose cause is there, and end the others."""
        if missing:
            said = f"this node cannot find the cluster's backups, and takes none: {missing}"
            self._node.health.alerts.hold(_MISSING, "", said, _MISSING_ACTION, "page")
        else:
            self._node.health.alerts.end(_MISSING, "")
        jobs = {job.kind: job for job in self._node.attached.ensure(BackupBoard).scheduled.jobs}
        again = "It is tried again by itself; SHOW BACKUP JOBS has the last error."
        for kind in ("backup", "prune"):
            job = jobs.get(kind)
            said = f"{kind} fails: {job.error}" if job is not None and job.failures else ""
            self._alert(_FAILED, kind, said, again)
        said = "a backup was due more than an hour ago, and is not finished" if is_overdue else ""
        self._alert(
            _OVERDUE, "", said, "SHOW BACKUP JOBS and SHOW LOCK WAITS tell what holds it up."
        )
        lag = self.lag_seconds() or 0.0
        is_behind = lag > BEHIND_SECONDS + 2 * self._archive_seconds()
        said = f"the log has not been archived for {lag:.0f} s" if is_behind else ""
        self._alert(_BEHIND, "", said, f"{again} Beyond max_slot_wal_keep_size it gets a gap.")

    def _alert(self, name: str, subject: str, summary: str, action: str) -> None:
        if summary:
            self._node.health.alerts.hold(name, subject, summary, action)
        else:
            self._node.health.alerts.end(name, subject)


def _path_text(path: Path | None) -> str | None:
    return None if path is None else str(path)


def _mark(location: str) -> str:
    """Return a few characters for a location; its options, as a timeout, leave it the same."""
    return format(zlib.crc32(location.partition("?")[0].rstrip("/").encode()), "08x")
