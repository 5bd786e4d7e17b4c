"""Pruning: what stays can be restored, beside backups and restores, and if it is cut short."""

import itertools
import os
import threading
from pathlib import Path

import pytest

from nodedb.backup import lease
from nodedb.backup.backups import BackupSummary, StoredBackup, backup_ids, list_backups
from nodedb.backup.errors import BackupFailed, StoreFailed
from nodedb.backup.lease import PRUNE, RepositoryLease, RepositoryUse, reading
from nodedb.backup.parallel import in_background
from nodedb.backup.pruning import Retention, prune
from nodedb.backup.repository import Repository
from nodedb.backup.taking import take_backup
from tests.lib.backup_source import CLUSTER, Notes, SendingCluster, Tables, random_rows, rows_in

DAY = 86_400
ROWS = random_rows(200, seed=1)


@pytest.fixture
def repository(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Repository:
    monkeypatch.setattr(lease, "_POLL_SECONDS", 0.01)
    return Repository.open_or_create(str(tmp_path), None, CLUSTER)


def state(day: int) -> Tables:
    """One table that stays, one that is patched, one that is all new."""
    return {1: ROWS[:50], 2: [b"day %d" % day, *ROWS], 3: random_rows(20, seed=100 + day)}


def days(repository: Repository, *ages: int) -> list[BackupSummary]:
    return [take_backup(repository, SendingCluster(state(n), age_seconds=n * DAY)) for n in ages]


def names(repository: Repository) -> set[str]:
    return {each.name for each in repository.list("")}


def needed(repository: Repository) -> set[str]:
    found = {"repository.json", "repository.copy.json"}
    for each in list_backups(repository).backups:
        found |= {f"backups/{each.id}", f"manifests/{each.id}"}
        found |= StoredBackup(repository, each).stored.objects().keys()
    return found


@pytest.mark.parametrize(
    ("retention", "staying"),
    [
        (Retention(), 1),
        (Retention(keep_count=3), 3),
        (Retention(keep_count=9), 4),
        (Retention(keep_seconds=DAY), 1),
        (Retention(keep_seconds=3 * DAY), 2),
        (Retention(keep_seconds=5 * DAY, keep_count=2), 3),
        (Retention(keep_seconds=99 * DAY), 4),
    ],
)
def test_what_stays_is_whole_and_nothing_else_stays(
    repository: Repository, retention: Retention, staying: int
) -> None:
    ages = (8, 6, 4, 2)
    taken, before = days(repository, *ages), names(repository)
    foretold = prune(repository, retention, is_dry_run=True)
    assert names(repository) == before
    assert prune(repository, retention) == foretold
    assert backup_ids(repository) == foretold.kept == [each.id for each in taken[-staying:]]
    assert names(repository) == needed(repository)
    assert foretold.object_count == len(before - names(repository))
    for summary, age in list(zip(taken, ages, strict=True))[-staying:]:
        assert rows_in(repository, summary) == state(age)


def test_one_backup_is_removed_by_name(repository: Repository) -> None:
    first, second = days(repository, 2, 1)
    with pytest.raises(BackupFailed, match="has no backup other"):
        prune(repository, Retention(remove_ids=("other",)))
    assert prune(repository, Retention(remove_ids=(first.id,))).kept == [second.id]
    assert rows_in(repository, second) == state(1)


@pytest.mark.parametrize("lost", ["summary", "manifest", "piece"])
def test_a_damaged_backup_does_not_push_out_a_whole_one(
    repository: Repository, tmp_path: Path, lost: str
) -> None:
    _, whole, damaged = days(repository, 3, 2, 1)
    stored = StoredBackup(repository, damaged).stored
    name = {"summary": f"backups/{damaged.id}", "manifest": f"manifests/{damaged.id}"}
    (tmp_path / name.get(lost, stored.tables[3][0].name)).write_bytes(b"cut")
    progress = Notes()
    assert prune(repository, Retention(), progress=progress).kept == [whole.id, damaged.id]
    assert rows_in(repository, whole) == state(2)
    assert stored.objects().keys() <= names(repository)
    assert damaged.id in progress.notes[0]


def test_a_backup_that_is_being_read_stays(repository: Repository) -> None:
    read, other, _ = days(repository, 3, 2, 1)
    with reading(repository, read.id, "restore"):
        pruned = prune(repository, Retention())
        assert (pruned.removed, pruned.held) == ([other.id], [read.id])
        assert rows_in(repository, read) == state(3)
    assert prune(repository, Retention()).removed == [read.id]
    with pytest.raises(BackupFailed, match="was pruned just now"):
        with reading(repository, read.id, "restore"):
            pass


def test_a_backup_that_runs_loses_nothing(repository: Repository) -> None:
    (base,) = days(repository, 2)
    cluster = SendingCluster(state(1))
    cluster.amid = lambda: prune(repository, Retention(remove_ids=(base.id,)))
    summary = take_backup(repository, cluster)
    assert backup_ids(repository) == [summary.id]
    assert rows_in(repository, summary) == state(1)


def test_a_backup_waits_for_a_pruner_and_sees_what_he_took(repository: Repository) -> None:
    days(repository, 2)
    is_waiting, progress = threading.Event(), Notes()
    progress.note = lambda sentence: is_waiting.set()
    with RepositoryLease(repository, RepositoryUse(PRUNE)):
        backup = in_background(
            lambda: take_backup(repository, SendingCluster(state(1)), progress=progress)
        )
        assert is_waiting.wait(30)
        with pytest.raises(BackupFailed, match=r"is being pruned from .* already"):
            prune(repository, Retention())
        for each in list(repository.list("pieces/")):
            repository.delete(each.name)
    assert rows_in(repository, backup.result(30)) == state(1)


def test_a_restore_waits_only_until_the_pruner_has_chosen(
    repository: Repository, monkeypatch: pytest.MonkeyPatch
) -> None:
    (summary,) = days(repository, 1)
    monkeypatch.setattr(lease, "WAIT_SECONDS_MAX", 0)
    with RepositoryLease(repository, RepositoryUse(PRUNE)) as pruner:
        with pytest.raises(BackupFailed, match="try again when that has ended"):
            with reading(repository, summary.id, "restore"):
                pass
        pruner.let_readers_in()
        with reading(repository, summary.id, "restore"):
            assert rows_in(repository, summary) == state(1)
        with pytest.raises(BackupFailed, match="try again when that has ended"):
            days(repository, 0)


def test_what_the_killed_have_left_goes(repository: Repository, tmp_path: Path) -> None:
    (summary,) = days(repository, 1)
    repository.put_record("leases/backup", RepositoryUse("backup", "dead"))
    repository.put_record("leases/prune", RepositoryUse(PRUNE))
    repository.put("pieces/dead/piece", b"rows")
    repository.put("manifests/never-finished", b"")
    unfinished = tmp_path / "pieces" / summary.series / ".unfinished-1"
    unfinished.touch()
    for path in (*tmp_path.glob("leases/*"), unfinished):
        os.utime(path, (1, path.stat().st_mtime - lease.EXPIRY_SECONDS - 5))
    prune(repository, Retention())
    assert names(repository) == needed(repository)
    assert not unfinished.exists()


def test_a_backup_whose_lease_has_lapsed_is_not_finished(
    repository: Repository, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster, later = SendingCluster(state(1)), lease.boot_seconds() + lease.EXPIRY_SECONDS
    cluster.amid = lambda: monkeypatch.setattr(lease, "boot_seconds", lambda: later)
    with pytest.raises(BackupFailed, match="could not renew its lease"):
        take_backup(repository, cluster)
    assert backup_ids(repository) == []


def test_a_lease_is_renewed(repository: Repository, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lease, "RENEW_SECONDS", 0.001)
    written, put = threading.Semaphore(0), repository.store.put
    monkeypatch.setattr(repository.store, "put", lambda *a: (put(*a), written.release()))
    with RepositoryLease(repository, RepositoryUse("backup", "series")):
        assert all(written.acquire(timeout=30) for _ in range(3))
    assert names(repository) == {"repository.json", "repository.copy.json"}


@pytest.mark.parametrize("removals", range(7))
def test_pruning_may_be_cut_short_anywhere(
    repository: Repository, monkeypatch: pytest.MonkeyPatch, removals: int
) -> None:
    ages = {each.id: n for n in (3, 2, 1) for each in days(repository, n)}
    failing = Repository.open(repository.location, None)
    count = itertools.count()

    def delete(name: str) -> None:
        if not name.startswith("leases/") and next(count) >= removals:
            raise StoreFailed(name)
        repository.delete(name)

    monkeypatch.setattr(failing.store, "delete", delete)
    with pytest.raises(StoreFailed):
        prune(failing, Retention())
    for summary in list_backups(repository).backups:
        assert rows_in(repository, summary) == state(ages[summary.id])
    prune(repository, Retention())
    assert names(repository) == needed(repository)


@pytest.mark.thorough
def test_backups_pruners_and_readers_at_once(repository: Repository) -> None:
    days(repository, 1)

    def back_up(first: int) -> None:
        for day in range(first, first + 12):
            take_backup(repository, SendingCluster(state(day)), is_full=day % 5 == 0)

    writers = [in_background(lambda first=first: back_up(first)) for first in (0, 100)]

    def read() -> None:
        while not all(each.done() for each in writers):
            for summary in list_backups(repository).backups:
                try:
                    with reading(repository, summary.id, "restore"):
                        tables = rows_in(repository, summary)
                        assert tables == state(int(tables[2][0].split()[1]))
                except BackupFailed as error:
                    if "was pruned just now" not in str(error):
                        raise

    reader = in_background(read)
    while not reader.done():
        prune(repository, Retention())
        for summary in list_backups(repository).backups:
            assert StoredBackup(repository, summary).faults() == []
    for each in (reader, *writers):
        each.result(60)
