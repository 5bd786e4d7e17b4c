"""Prunes old backups, the chunks that only they need, and the log before the oldest that stays.

Summaries go first, so a backup is never listed while it lacks something, and a pruning that is cut
short leaves only garbage, which the next one takes. What others hold by a lease stays.

Where there is no space for its own lease, no other client can begin either. It then removes one
object at a time, and looks at everything anew as soon as it has its lease or another client has got
one.
"""

from __future__ import annotations

import contextlib
from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple

from cluster.metadata.oracle import physical_ms
from nodedb.backup.backups import (
    BACKUPS,
    MANIFESTS,
    BackupSummary,
    RepositoryManifest,
    id_start,
    list_backups,
)
from nodedb.backup.chunks import CHUNKS
from nodedb.backup.errors import BackupFailed, ObjectDamaged, ObjectMissing
from nodedb.backup.lease import EXPIRY_SECONDS, PRUNE, TRIAL, RepositoryLease, RepositoryUse
from nodedb.backup.log.maintenance import needless_log, needs_earlier
from nodedb.backup.log.segments import PARTS
from nodedb.backup.parallel import map_ahead
from nodedb.backup.progress import SILENT, BackupProgress

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.backup.object_store import StoredObject
    from nodedb.backup.repository import Repository


@dataclass(frozen=True, slots=True)
class Retention:
    """The retention policy: it keeps whatever one of its rules keeps, and the newest backup.

    ``keep_seconds``: what it takes to restore any moment of that span, so also the last backup
    before it. ``keep_count``: so many of the newest. One that lacks an object counts for neither.
    With ``remove_ids`` there are no rules: just those backups go.
    """

    keep_seconds: float = 0
    keep_count: int = 1
    remove_ids: tuple[str, ...] = ()


class Pruned(NamedTuple):
    """The ids of the backups that went, that stay, and of those that stay for a lease only."""

    removed: list[str]
    kept: list[str]
    held: list[str]
    object_count: int
    byte_count: int


def prune(
    repository: Repository,
    retention: Retention,
    *,
    is_dry_run: bool = False,
    progress: BackupProgress = SILENT,
) -> Pruned:
    """Remove what the retention does not keep, or tell what that is. Raises BackupFailed."""
    repository.require_in_place()
    record = RepositoryUse(TRIAL if is_dry_run else PRUNE)
    with RepositoryLease(repository, record, progress) as lease:
        return _Pruning(repository, lease, progress, is_dry_run=is_dry_run).run(retention)


class _LookAgain(Exception):
    """Others may have begun since a pruning without a lease has looked."""


class _Pruning:
    def __init__(
        self,
        repository: Repository,
        lease: RepositoryLease,
        progress: BackupProgress,
        *,
        is_dry_run: bool,
    ) -> None:
        self._repository = repository
        self._lease = lease
        self._progress = progress
        self._is_dry_run = is_dry_run
        self._removed: set[str] = set()
        self._object_count = self._byte_count = 0

    def run(self, retention: Retention) -> Pruned:
        while True:
            self._look()
            with contextlib.suppress(_LookAgain):
                return self._prune(retention)

    def _look(self) -> None:
        repository = self._repository
        # Leases before backups: one that ends in between has its summary before its lease goes.
        self._others = self._lease.others()
        if pruner := next((each for each in self._others if each.purpose == PRUNE), None):
            raise BackupFailed(f"{repository.location} is being pruned from {pruner.host} already")
        listing = list_backups(repository)
        self._summaries = {each.id: each for each in listing.backups}
        self._ids = sorted([*self._summaries, *listing.damaged])
        self._chunks = {each.name: each for each in repository.list(CHUNKS)}
        self._needed: set[str] = set()
        self._spared_folders = {f"{CHUNKS}{each.series}/" for each in self._others if each.series}
        self._is_whole: dict[str, bool] = {}

    def _prune(self, retention: Retention) -> Pruned:
        wanted = self._wanted(retention)
        held = {each.backup_id for each in self._others}.intersection(self._ids) - wanted
        kept = wanted | held
        for backup_id in sorted(kept):
            self._keep(backup_id)
        self._removed = self._removed.union(self._ids) - kept
        removed = sorted(self._removed)
        names = {BACKUPS + each for each in removed}
        self._remove(each for each in self._repository.list(BACKUPS) if each.name in names)
        if not self._is_dry_run:
            self._lease.let_readers_in()
        # A backup that runs may have written its manifest, and not yet its summary.
        is_backing_up = any(each.series for each in self._others)
        self._remove(
            each
            for each in self._repository.list(MANIFESTS)
            if (backup_id := each.name.removeprefix(MANIFESTS)) not in kept
            and (backup_id in removed or not is_backing_up)
        )
        spared = tuple(self._spared_folders)
        self._remove(
            each
            for name, each in self._chunks.items()
            if name not in self._needed and not name.startswith(spared)
        )
        # The time of a backup that runs is not known yet, and may be before all that stay.
        timestamps = [each.timestamp for each in self._summaries.values() if each.id in kept]
        if timestamps and not is_backing_up:
            needless = needless_log(self._repository, min(timestamps))
            self._remove(each for each in needless if not each.name.startswith(PARTS))
            self._remove(each for each in needless if each.name.startswith(PARTS))
        if not self._is_dry_run:
            for name in self._lease.expired:
                self._repository.delete(name)
            self._repository.store.sweep(self._lease.store_time - EXPIRY_SECONDS)
        return Pruned(removed, sorted(kept), sorted(held), self._object_count, self._byte_count)

    def _wanted(self, retention: Retention) -> set[str]:
        if retention.remove_ids:
            if unknown := sorted(set(retention.remove_ids).difference(self._ids, self._removed)):
                raise BackupFailed(f"{self._repository.location} has no backup {unknown[0]}")
            return set(self._ids).difference(retention.remove_ids)
        start_ms = (self._lease.store_time - retention.keep_seconds) * 1000
        count = 0
        for summary in reversed(self._summaries.values()):
            if not self._keep(summary.id):
                continue
            count += 1
            is_far_enough = not retention.keep_seconds or physical_ms(summary.timestamp) <= start_ms
            if count >= retention.keep_count and is_far_enough:
                if needs_earlier(self._repository, summary):
                    continue
                damaged = set(self._ids).difference(self._summaries)
                oldest = id_start(summary.timestamp)
                return {*self._is_whole, *(each for each in damaged if each >= oldest)}
        return set(self._ids)

    def _keep(self, backup_id: str) -> bool:
        """Note what a backup needs; tells whether all of it is there."""
        if backup_id not in self._is_whole:
            self._is_whole[backup_id] = self._note_needs(backup_id, self._summaries.get(backup_id))
        return self._is_whole[backup_id]

    def _note_needs(self, backup_id: str, summary: BackupSummary | None) -> bool:
        try:
            manifest = self._repository.get_record(MANIFESTS + backup_id, RepositoryManifest)
        except (ObjectMissing, ObjectDamaged) as error:
            # An operator may have a copy of the manifest, but removed chunks are gone for good.
            self._spared_folders.add(CHUNKS if summary is None else f"{CHUNKS}{summary.series}/")
            self._progress.note(f"{error}: all chunks stay that backup {backup_id} may need")
            return False
        objects = manifest.objects()
        self._needed.update(objects)
        is_whole = summary is not None and all(
            name in self._chunks and self._chunks[name].size == size
            for name, size in objects.items()
        )
        if not is_whole:
            self._progress.note(f"backup {backup_id} is damaged: see nodedb backup verify")
        return is_whole

    def _remove(self, objects: Iterable[StoredObject]) -> None:
        def remove(each: StoredObject) -> int:
            if not self._is_dry_run:
                if self._lease.is_written:
                    self._lease.require_held()
                elif self._lease.try_again() or self._lease.others() != self._others:
                    raise _LookAgain
                self._repository.delete(each.name)
            return each.size

        for size in (map_ahead if self._lease.is_written else map)(remove, list(objects)):
            self._object_count += 1
            self._byte_count += size
