"""Backups into a repository: what they store, that all comes back, and what damage does."""

import hashlib
import random
import shutil
from pathlib import Path

import msgspec
import pytest

from nodedb.backup import chunks
from nodedb.backup.backups import BACKUPS, MANIFESTS, StoredBackup, find_backup, list_backups
from nodedb.backup.errors import BackupFailed, ObjectDamaged
from nodedb.backup.keys import BackupSecret
from nodedb.backup.repository import Repository
from nodedb.backup.stream import join_rows
from nodedb.backup.taking import take_backup
from nodedb.backup.verifying import verify_backups
from tests.lib.backup_source import CLUSTER, Notes, SendingCluster, random_rows, rows_in

ROWS = random_rows(8000, seed=1)


@pytest.fixture
def repository(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Repository:
    """Has chunks of a 32nd of their size, and cuts them at the same rows in every run."""
    for name in ("CHUNK_BYTES_MIN", "CHUNK_BYTES_MEAN", "CHUNK_BYTES_MAX"):
        monkeypatch.setattr(chunks, name, getattr(chunks, name) // 32)
    with monkeypatch.context() as patch:
        patch.setattr("secrets.token_bytes", bytes)
        return Repository.open_or_create(str(tmp_path), BackupSecret("key", bytes(32)), CLUSTER)


def verdicts(repository: Repository) -> list[list[str]]:
    """Return the faults of each backup, oldest first."""
    ids = [each.name.removeprefix(BACKUPS) for each in repository.list(BACKUPS)]
    return [each.faults for each in verify_backups(repository, ids, Notes())][::-1]


def flip(path: Path) -> None:
    data = path.read_bytes()
    path.write_bytes(data[:-1] + bytes([data[-1] ^ 1]))


def test_all_kinds_of_tables_come_back(repository: Repository) -> None:
    tables = {
        1: ROWS,
        2: [],
        3: [b""],
        4: [b"same" * 10] * 10_000,
        5: [b"x" * 900_000, b"y"],
        6: ROWS,
    }
    progress = Notes()
    summary = take_backup(repository, SendingCluster(tables), progress=progress)
    assert rows_in(repository, summary) == tables
    assert (summary.kind, summary.row_count) == ("full", sum(map(len, tables.values())))
    assert progress.byte_count == sum(len(join_rows(rows)) for rows in tables.values())
    stored = sum(each.size for folder in ("pieces/", MANIFESTS) for each in repository.list(folder))
    assert summary.stored_bytes == summary.uploaded_bytes == stored < len(join_rows(ROWS)) * 0.6
    sizes = [each.size for each in StoredBackup(repository, summary).stored.tables[4]]
    assert max(sizes) <= chunks.CHUNK_BYTES_MAX + 44
    assert verdicts(repository) == [[]]


def test_nothing_of_the_rows_shows(repository: Repository, tmp_path: Path) -> None:
    take_backup(repository, SendingCluster({1: ROWS[:2]}))
    digest = hashlib.sha256(join_rows(ROWS[:2]))
    files = [path for path in tmp_path.rglob("*") if path.is_file()]
    seen = b"".join(str(path).encode() + path.read_bytes() for path in files)
    assert len(files) == 6
    for secret in (
        b"customer",
        b"table_1",
        b"shop",
        b"catalog",
        ROWS[0][-12:],
        digest.digest()[:8],
    ):
        assert secret not in seen
    assert digest.hexdigest()[:16].encode() not in seen


def test_rows_that_are_the_same_are_not_stored_again(repository: Repository) -> None:
    cluster = SendingCluster({1: ROWS})
    take_backup(repository, cluster)
    before = list(repository.list("pieces/"))
    cluster.batch = 77
    second = take_backup(repository, cluster)
    assert (second.kind, list(repository.list("pieces/"))) == ("incremental", before)
    assert rows_in(repository, second) == {1: ROWS}


@pytest.mark.sample(1)
@pytest.mark.parametrize(
    "changed",
    [
        [b"first", *ROWS],
        ROWS[:4000] + ROWS[4080:],
        [row if n % 100 else row[:-5] + b"other" for n, row in enumerate(ROWS)],
        [row for n, row in enumerate(ROWS) if n % 100],
    ],
    ids=["one in front", "a range deleted", "scattered updates", "scattered deletes"],
)
def test_a_small_change_stores_little(repository: Repository, changed: list[bytes]) -> None:
    first = take_backup(repository, SendingCluster({1: ROWS}))
    second = take_backup(repository, SendingCluster({1: changed}))
    assert second.uploaded_bytes < first.uploaded_bytes * 0.05
    assert rows_in(repository, second) == {1: changed}
    assert rows_in(repository, first) == {1: ROWS}


@pytest.mark.thorough
def test_a_long_series_never_needs_a_chain(repository: Repository) -> None:
    seed = random.randrange(1 << 32)
    print("seed", seed)
    chance, rows, taken = random.Random(seed), ROWS[:2000], []
    for _ in range(15):
        rows = list(rows)
        for new in random_rows(100, chance.randrange(1 << 32)):
            at = chance.randrange(len(rows))
            rows[at : at + chance.randrange(3)] = [new]
        taken.append((take_backup(repository, SendingCluster({1: rows})), rows))
    for summary, rows in taken:
        assert rows_in(repository, summary) == {1: rows}
        for chunk in StoredBackup(repository, summary).stored.all_chunks():
            assert len(chunk.bases) <= 2
            assert not any(base.bases for base in chunk.bases)


def test_a_full_backup_shares_nothing(repository: Repository) -> None:
    cluster = SendingCluster({1: ROWS})
    taken = [take_backup(repository, cluster, is_full=is_full) for is_full in (False, True, False)]
    first, full, after = (StoredBackup(repository, each).stored.objects().keys() for each in taken)
    assert not first & full
    assert after == full


@pytest.mark.parametrize("damage", ["missing", "cut"])
def test_a_lost_chunk_is_named_and_not_relied_on(
    repository: Repository, tmp_path: Path, damage: str
) -> None:
    backup = StoredBackup(repository, take_backup(repository, SendingCluster({1: ROWS, 2: [b"a"]})))
    name = backup.stored.tables[1][3].name
    (tmp_path / name).unlink() if damage == "missing" else (tmp_path / name).write_bytes(b"cut")
    for (fault,) in (backup.faults(), *verdicts(repository)):
        assert name in fault
        assert 'table "shop"."public"."table_1"' in fault
    assert backup.faults([2]) == []
    assert rows_in(repository, take_backup(repository, SendingCluster({1: ROWS}))) == {1: ROWS}


def test_a_changed_bit_is_found_in_every_backup_that_needs_it(
    repository: Repository, tmp_path: Path
) -> None:
    first = take_backup(repository, SendingCluster({1: ROWS}))
    take_backup(repository, SendingCluster({1: [b"new", *ROWS]}))
    take_backup(repository, SendingCluster({1: ROWS}), is_full=True)
    flip(tmp_path / StoredBackup(repository, first).stored.tables[1][0].name)
    assert [len(each) for each in verdicts(repository)] == [1, 1, 0]
    with pytest.raises(ObjectDamaged):
        rows_in(repository, first)


def test_a_damaged_base_is_told_of_and_not_used(repository: Repository, tmp_path: Path) -> None:
    first = take_backup(repository, SendingCluster({1: ROWS}))
    name = StoredBackup(repository, first).stored.tables[1][0].name
    flip(tmp_path / name)
    progress = Notes()
    second = take_backup(repository, SendingCluster({1: [b"new", *ROWS]}), progress=progress)
    assert rows_in(repository, second) == {1: [b"new", *ROWS]}
    assert [name in note for note in progress.notes] == [True]


@pytest.mark.parametrize("folder", [BACKUPS, MANIFESTS])
def test_after_a_damaged_backup_comes_a_full_one(
    repository: Repository, tmp_path: Path, folder: str
) -> None:
    cluster = SendingCluster({1: ROWS[:10]})
    take_backup(repository, cluster)
    flip(tmp_path / folder / take_backup(repository, cluster).id)
    with pytest.raises(ObjectDamaged):
        StoredBackup(repository, find_backup(repository))
    assert take_backup(repository, cluster).kind == "full"
    assert [len(each) for each in verdicts(repository)] == [0, 1, 0]


def test_chunks_in_another_order_are_found(repository: Repository) -> None:
    backup = StoredBackup(repository, take_backup(repository, SendingCluster({1: ROWS})))
    backup.stored.tables[1].reverse()
    repository.put_record(MANIFESTS + backup.summary.id, backup.stored)
    assert "are not those that the server sent" in verdicts(repository)[0][0]


def test_a_backup_that_breaks_off_is_none(repository: Repository) -> None:
    def lose() -> None:
        raise ConnectionError

    cluster = SendingCluster({1: ROWS})
    cluster.amid = lose
    with pytest.raises(ConnectionError):
        take_backup(repository, cluster)
    assert list_backups(repository) == ([], {})
    assert list(repository.list("leases/")) == []
    with pytest.raises(BackupFailed, match="has no backup yet"):
        find_backup(repository)


def test_a_repository_that_was_replaced_gets_no_backup(
    repository: Repository, tmp_path: Path
) -> None:
    shutil.rmtree(tmp_path)
    Repository.open_or_create(str(tmp_path), None, CLUSTER)
    with pytest.raises(BackupFailed, match="is another repository than it was"):
        take_backup(repository, SendingCluster({}))
    cluster, opened = SendingCluster({}), Repository.open(str(tmp_path), None)
    cluster.amid = (tmp_path / "repository.json").unlink
    with pytest.raises(BackupFailed, match="is no repository"):
        take_backup(opened, cluster)
    assert list(opened.list(BACKUPS)) == []


def test_a_strange_file_is_no_backup(repository: Repository, tmp_path: Path) -> None:
    summary = take_backup(repository, SendingCluster({}))
    (tmp_path / BACKUPS / "Thumbs.db").touch()
    assert list_backups(repository) == ([summary], {})


def test_a_backup_is_found_by_its_id(repository: Repository) -> None:
    old, new = (take_backup(repository, SendingCluster({}, age_seconds=age)) for age in (60, 0))
    assert (find_backup(repository), find_backup(repository, old.id)) == (new, old)
    with pytest.raises(BackupFailed, match=r"has no backup \.\./x"):
        find_backup(repository, "../x")
    with pytest.raises(BackupFailed, match=r"format 2: release 9\.9 wrote it"):
        StoredBackup(repository, msgspec.structs.replace(new, format=2, release="9.9"))
