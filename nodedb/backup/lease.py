"""Leases on a repository, which keep pruning from removing objects that are in use.

Each client first writes a lease, then lists the others'. So of two that overlap, at least one sees
the other: a pruner spares what the leases that it sees hold, and a client that sees a pruner's
lease waits until it is gone before relying on anything. A reader waits until the pruner has removed
the summaries of the backups that go: those that still have one are safe. A pruner never waits.

A lease is written anew every ``RENEW_SECONDS`` and counts for ``EXPIRY_SECONDS``, both ends read
from the store's clock. Its holder trusts it for two thirds of that, by its own.

A store without space takes no lease. A reader then goes on without one. So does a pruner, which is
there to free space: it asks for its lease again before each object that it removes.
"""

from __future__ import annotations

import contextlib
import secrets
import socket
import threading
import time
from typing import TYPE_CHECKING, Final

import msgspec

from nodedb.backup.backups import backup_ids
from nodedb.backup.errors import BackupFailed, ObjectDamaged, ObjectMissing, StoreFailed, StoreFull
from nodedb.backup.parallel import in_background
from nodedb.backup.progress import SILENT, BackupProgress
from nodedb.runtime.clock import boot_seconds

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.backup.repository import Repository

LEASES: Final = "leases/"
RENEW_SECONDS: Final = 20.0
EXPIRY_SECONDS: Final = 300.0
WAIT_SECONDS_MAX: Final = 1800.0
_POLL_SECONDS: Final = 0.5
_RELEASE_SECONDS: Final = 5.0
PRUNE: Final = "prune"
TRIAL: Final = "dry run"


class RepositoryUse(msgspec.Struct, frozen=True):
    """The work that a lease covers: all chunks of a series, or a backup and the log after it."""

    purpose: str
    series: str = ""
    backup_id: str = ""
    host: str = ""
    has_chosen: bool = False


class RepositoryLease:
    """One's own lease, for a ``with`` block."""

    def __init__(
        self, repository: Repository, record: RepositoryUse, progress: BackupProgress = SILENT
    ) -> None:
        self._repository = repository
        self._record = msgspec.structs.replace(record, host=socket.gethostname())
        self._progress = progress
        self._name = LEASES + secrets.token_hex(12)
        self._is_over = threading.Event()
        self._writing = threading.Lock()
        self._renewed = 0.0
        self.is_written = False
        self.store_time = 0.0
        """When it was last seen written, by the store's clock."""
        self.expired: list[str] = []
        """The names of the leases that ``others`` has found expired."""

    def __enter__(self) -> RepositoryLease:
        """Write it and, unless it is a pruner's, wait until nobody prunes."""
        try:
            self._write()
        except StoreFull as error:
            if self._record.purpose not in (PRUNE, TRIAL):
                raise
            self._progress.note(f"{error}; going on without a lease until there is space for one")
        try:
            if self._record.purpose != PRUNE:
                self._wait_for_pruners()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        """Remove it; if the store does not answer, it expires."""
        self._is_over.set()
        with contextlib.suppress(BackupFailed, TimeoutError):
            in_background(self._remove).result(_RELEASE_SECONDS)

    def try_again(self) -> bool:
        """Write a lease for which there was no space; tells whether there is now."""
        with contextlib.suppress(StoreFull):
            self._write()
        return self.is_written

    def require_held(self) -> None:
        """Raise BackupFailed if others may have taken it for expired, now or at any time before."""
        if self._has_lapsed():
            raise BackupFailed(
                f"the {self._record.purpose} could not renew its lease in "
                f"{self._repository.location} for minutes, and has stopped: run it again"
            )

    def let_readers_in(self) -> None:
        """Tell, as a pruner, that no more summaries are removed."""
        if self.is_written:
            # Without space they wait until the next renewal.
            with self._writing, contextlib.suppress(StoreFull):
                self._record = msgspec.structs.replace(self._record, has_chosen=True)
                self._repository.put_record(self._name, self._record)

    def others(self) -> list[RepositoryUse]:
        """Return the others' leases that count. One that cannot be read raises BackupFailed."""
        listed = {each.name: each.modified for each in self._repository.list(LEASES)}
        if self.is_written and self._name not in listed:
            raise BackupFailed(
                f"{self._repository.location} does not list {self._name}, which was just written: "
                "a repository needs a store whose listings are up to date"
            )
        self.store_time = listed.pop(self._name, 0) or self._repository.store.now()
        self.expired = [n for n, at in listed.items() if at < self.store_time - EXPIRY_SECONDS]
        records = []
        for name in sorted(listed.keys() - self.expired):
            with contextlib.suppress(ObjectMissing):
                records.append(self._repository.get_record(name, RepositoryUse))
        return records

    def _write(self) -> None:
        self._renewed = boot_seconds()
        self._repository.put_record(self._name, self._record)
        self.is_written = True
        threading.Thread(target=self._renew, name="lease", daemon=True).start()

    def _wait_for_pruners(self) -> None:
        deadline = boot_seconds() + WAIT_SECONDS_MAX
        is_told = False
        while pruner := next(filter(self._is_in_the_way, self.others()), None):
            state = f"{self._repository.location} is being pruned from {pruner.host}"
            if boot_seconds() > deadline:
                raise BackupFailed(f"{state}: try again when that has ended")
            if not is_told:
                minutes = EXPIRY_SECONDS / 60
                self._progress.note(f"{state}: waiting ({minutes:.0f} minutes if it was killed)")
                is_told = True
            time.sleep(_POLL_SECONDS)

    def _is_in_the_way(self, other: RepositoryUse) -> bool:
        return other.purpose == PRUNE and not (other.has_chosen and self._record.backup_id)

    def _has_lapsed(self) -> bool:
        return boot_seconds() - self._renewed > EXPIRY_SECONDS * 2 / 3

    def _renew(self) -> None:
        while not self._is_over.wait(RENEW_SECONDS):
            began = boot_seconds()
            with self._writing, contextlib.suppress(BackupFailed):
                if self._is_over.is_set():
                    return
                self._repository.put_record(self._name, self._record)
                if not self._has_lapsed():
                    self._renewed = began

    def _remove(self) -> None:
        with self._writing:
            self._repository.delete(self._name)


@contextlib.contextmanager
def reading(
    repository: Repository, backup_id: str, purpose: str, progress: BackupProgress = SILENT
) -> Iterator[None]:
    """Keep a backup, and the log after it, from being pruned.

    A reader that may not write, or finds no free space, goes on without a lease: a restore must not
    fail for that.
    """
    with contextlib.ExitStack() as stack:
        record = RepositoryUse(purpose, backup_id=backup_id)
        try:
            stack.enter_context(RepositoryLease(repository, record, progress))
        except (StoreFailed, ObjectDamaged) as error:
            progress.note(f"{error}; going on, but nothing keeps this backup from being pruned")
        if backup_id not in backup_ids(repository):
            raise BackupFailed(f"backup {backup_id} in {repository.location} was pruned just now")
        yield
