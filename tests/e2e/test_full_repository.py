"""A repository without free space can be verified, restored from and pruned."""

import errno
import os
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from nodedb.backup import s3_store
from nodedb.backup.backups import BackupSummary, backup_ids
from nodedb.backup.errors import StoreFailed, StoreFull
from nodedb.backup.lease import RepositoryLease, RepositoryUse
from nodedb.backup.pruning import Retention, prune
from nodedb.backup.repository import Repository
from nodedb.backup.taking import take_backup
from nodedb.cli.main import main
from tests.lib.backup_source import CLUSTER, SendingCluster, Tables, random_rows, rows_in
from tests.lib.object_store import ENVIRONMENT, FaultyProxy, S3Server, running_s3

DAY = 86_400


@pytest.fixture(scope="module")
def server() -> Iterator[S3Server]:
    with pytest.MonkeyPatch.context() as patch:
        for name, value in ENVIRONMENT.items():
            patch.setenv(name, value)
        patch.setattr(s3_store, "_PAUSE_SECONDS_FIRST", 0.001)
        with running_s3() as running:
            yield running


@pytest.fixture
def proxy(server: S3Server) -> Iterator[FaultyProxy]:
    with FaultyProxy(server.port) as running:
        yield running


@pytest.fixture
def location(server: S3Server, proxy: FaultyProxy) -> str:
    return f"s3://{server.new_bucket()}/r?endpoint=http://127.0.0.1:{proxy.port}&attempts=3"


def state(age: int) -> Tables:
    return {1: random_rows(20, seed=1), 2: random_rows(20, seed=100 + age)}


def filled(location: str) -> tuple[Repository, list[BackupSummary]]:
    repository = Repository.open_or_create(location, None, CLUSTER)
    clusters = (SendingCluster(state(age), age_seconds=age * DAY) for age in (9, 5, 3))
    return repository, [take_backup(repository, each, is_full=True) for each in clusters]


@pytest.mark.parametrize("answer", ["full", "quota", "hard quota"])
def test_a_bucket_at_its_quota(
    location: str, proxy: FaultyProxy, answer: str, capsys: pytest.CaptureFixture[str]
) -> None:
    repository, taken = filled(location)
    proxy.rule = lambda method, _: answer if method == "PUT" else ""
    with pytest.raises(StoreFull):
        take_backup(repository, SendingCluster(state(0)))
    assert main(["backup", "verify", "--repository", location]) == 0
    assert capsys.readouterr().out.count(": whole") == 3
    retention = Retention(keep_seconds=4 * DAY)
    foretold = prune(repository, retention, is_dry_run=True)
    assert foretold.removed == [taken[0].id]
    assert prune(repository, retention) == foretold
    assert backup_ids(repository) == foretold.kept
    assert [rows_in(repository, each) for each in taken[1:]] == [state(5), state(3)]


@pytest.mark.parametrize("needed", [1, 2, 3, 99])
def test_on_a_full_disk_a_pruner_takes_its_lease_once_it_has_made_space(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, needed: int
) -> None:
    repository, (first, second, third) = filled(str(tmp_path))
    make, delete = tempfile.mkstemp, repository.delete
    leased: list[bool] = []

    def make_if_there_is_room(**where: Any) -> tuple[int, str]:
        if len(leased) < needed:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        return make(**where)

    def note_and_delete(name: str) -> None:
        if not name.startswith("leases/"):
            leased.append(any(repository.list("leases/")))
        delete(name)

    monkeypatch.setattr(tempfile, "mkstemp", make_if_there_is_room)
    monkeypatch.setattr(repository, "delete", note_and_delete)
    pruned = prune(repository, Retention(remove_ids=(first.id, second.id)))
    assert (pruned.removed, pruned.kept) == ([first.id, second.id], [third.id])
    assert leased == [at >= needed for at in range(pruned.object_count)]
    assert {each.name.split("/")[1] for each in repository.list("pieces/")} == {third.series}
    assert rows_in(repository, third) == state(3)


def test_a_pruner_without_a_lease_spares_what_others_hold(
    location: str, proxy: FaultyProxy
) -> None:
    repository, (first, second, _) = filled(location)
    with RepositoryLease(repository, RepositoryUse("restore", backup_id=first.id)):
        proxy.rule = lambda method, _: "quota" if method == "PUT" else ""
        pruned = prune(repository, Retention())
    assert (pruned.removed, pruned.held) == ([second.id], [first.id])
    assert rows_in(repository, first) == state(9)


def test_a_repeated_delete_may_be_answered_with_404(location: str, proxy: FaultyProxy) -> None:
    repository, taken = filled(location)

    def rule(method: str, path: str) -> str:
        if method != "DELETE":
            return ""
        return "gone" if proxy.requests.count((method, path)) > 1 else "lose"

    proxy.rule = rule
    assert prune(repository, Retention()).kept == backup_ids(repository) == [taken[-1].id]
    proxy.rule = lambda *_: "no bucket"
    with pytest.raises(StoreFailed, match="NoSuchBucket"):
        repository.delete("leases/any")
