"""What ``nodedb backup`` does without a server: its words and flags, reports, and progress."""

import io
import json
import os
from pathlib import Path
from types import SimpleNamespace

import pytest

from nodedb.backup import repository as repository_module
from nodedb.backup.backups import BackupSummary, StoredBackup, backup_ids
from nodedb.backup.errors import StoreFailed
from nodedb.backup.folder_store import FolderStore
from nodedb.backup.keys import make_key_file
from nodedb.backup.repository import Repository
from nodedb.backup.taking import take_backup
from nodedb.cli.backup.progress import ProgressAsLines, size_in_words
from nodedb.cli.main import main
from tests.lib.backup_source import CLUSTER, SendingCluster, random_rows


class Desk:
    """A repository with two backups, named by the variables."""

    def __init__(self, folder: Path, capsys: pytest.CaptureFixture[str]) -> None:
        self.folder = folder / "r"
        self.repository = Repository.open_or_create("r", make_key_file(Path("key")), CLUSTER)
        self.old, self.new = (self._take(count, age) for count, age in ((1000, 7200), (1200, 60)))
        self._capsys = capsys

    def _take(self, count: int, age: int) -> BackupSummary:
        tables = {1: random_rows(count, seed=1), 2: []}
        return take_backup(self.repository, SendingCluster(tables, age_seconds=age))

    def run(self, words: str, status: int = 0) -> str:
        assert main(["backup", *words.split()]) == status
        return "".join(self._capsys.readouterr())


@pytest.fixture
def desk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys) -> Desk:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("NODEDB_BACKUP_REPOSITORY", "r")
    monkeypatch.setenv("NODEDB_BACKUP_KEY_FILE", "key")
    monkeypatch.setenv("NODEDB_URL", "no server is asked")
    return Desk(tmp_path, capsys)


def test_list(desk: Desk) -> None:
    said = desk.run("list")
    assert "encrypted with the key" in said
    old, new = (line.split("|") for line in said.splitlines() if "Z |" in line)
    assert [cell.strip() for cell in old[:5]] == [
        desk.old.id,
        "full",
        desk.old.taken_at,
        "2",
        "1,000",
    ]
    assert new[1].strip() == "incremental"
    assert "the moment of each backup" in said
    listed = json.loads(desk.run("list r --json"))
    files = [path for path in desk.folder.rglob("*") if path.is_file()]
    assert listed["stored_bytes"] == sum(path.stat().st_size for path in files)
    assert [each["from"] for each in listed["restorable"]] == [desk.old.taken_at, desk.new.taken_at]
    (desk.folder / "backups" / desk.old.id).write_bytes(b"")
    said = desk.run("list", 1)
    assert f"{desk.old.id} is damaged" in said
    assert desk.new.id in said


def test_plan_tells_what_a_restore_fetches(desk: Desk, monkeypatch: pytest.MonkeyPatch) -> None:
    plan = json.loads(desk.run(f"plan --backup {desk.old.id} --json"))
    backup, get, fetched = StoredBackup(desk.repository, desk.old), desk.repository.store.get, {}
    monkeypatch.setattr(desk.repository.store, "get", lambda n: fetched.setdefault(n, get(n)))
    backup.catalog()
    assert plan["load_bytes"] == sum(map(len, backup.chunks(1)))
    assert (plan["object_count"], plan["row_count"]) == (len(fetched), 1000)
    assert plan["fetch_bytes"] == sum(map(len, fetched.values()))
    said = desk.run("plan --database shop")
    for part in (desk.new.id, "1,200 rows", desk.repository.encryption, "0.1.0 or later"):
        assert part in said
    assert 'no database "other", only shop' in desk.run("plan --database other", 1)
    name = backup.stored.catalog.name
    desk.repository.delete(name)
    assert f"{name} is missing (the catalog)" in desk.run("plan", 1)


def test_verify(desk: Desk) -> None:
    assert desk.run("verify").splitlines()[:2] == [
        f"backup {each.id}: whole" for each in (desk.new, desk.old)
    ]
    assert "verify" in desk.run("verify r --progress bar")
    (desk.folder / "manifests" / desk.old.id).unlink()
    said = desk.run("verify", 1)
    assert f"backup {desk.old.id}: damaged\n  r/manifests/{desk.old.id} is missing" in said
    assert desk.run(f"verify --backup {desk.new.id}") == f"backup {desk.new.id}: whole\n"


def test_prune(desk: Desk) -> None:
    assert "removed 0 backups" in desk.run("prune --keep 1h")
    assert f"would remove backup {desk.old.id}" in desk.run("prune --keep 30s --dry-run")
    assert len(backup_ids(desk.repository)) == 2
    assert f"removed backup {desk.old.id}" in desk.run("prune --keep 30s")
    assert backup_ids(desk.repository) == [desk.new.id]


def test_rekey(desk: Desk, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(repository_module, "SCRYPT_COST", 8)
    monkeypatch.setattr("sys.stdin", io.StringIO("some long words\n"))
    assert "now encrypted with a passphrase" in desk.run("rekey --new-passphrase-file -")
    assert "give it with --passphrase-file" in desk.run("list", 1)
    Path("words").write_text("some long words\r\n")
    desk.run("verify --passphrase-file words")
    key_id = desk.run("keygen second").split()[2]
    assert key_id in desk.run("rekey --passphrase-file words --new-key-file second")
    desk.run("verify --key-file second")


@pytest.mark.quick_sample(4)
@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("prune", "say either what stays"),
        ("prune --keep 1d --backup x", "say either what stays"),
        ("prune --keep 14", "--keep is a number and one of"),
        ("prune --keep-last 0", "1 at least"),
        ("--dry-run", "--dry-run is not for taking a backup"),
        ("list --keep-last 0", "--keep-last is not for list"),
        ("lsit --repository r", "lsit is no action"),
        ("new --key-file key", "only a repository is encrypted"),
        ("r", "r is a repository: say --repository r"),
        ("list elsewhere", "elsewhere is no repository"),
        ("verify --backup x", "has no backup x"),
        ("keygen", "keygen FILE"),
        ("keygen key", "exists already"),
        ("rekey", "say with what"),
    ],
)
def test_what_is_refused_changes_nothing(desk: Desk, words: str, message: str) -> None:
    before = sorted(desk.folder.parent.rglob("*"))
    assert message in desk.run(words, 1)
    assert sorted(desk.folder.parent.rglob("*")) == before


def test_progress_in_lines(capsys: pytest.CaptureFixture[str]) -> None:
    clock = SimpleNamespace(monotonic=iter([0, 1, 10, 11, 20, 21, 30, 31]).__next__)
    progress = ProgressAsLines(clock, tells_of_short_phases=False)
    progress.begin("backup", 4_000_000)
    for byte_count in (500_000, 500_000, 1_000_000, 3_000_000):
        progress.advance(byte_count)
    progress.begin("too short to tell of", None)
    progress.advance(1)
    progress.end()
    assert capsys.readouterr().err.splitlines() == [
        "backup: 1.0 MB of 4.0 MB (25 %), 30 s left, 100.0 kB/s",
        "backup: 5.0 MB, 250.0 kB/s",
        "backup: 5.0 MB in 21.0 s",
    ]
    assert [size_in_words(n) for n in (999, 999_999, 10**16)] == ["999 B", "1.0 MB", "10000.0 TB"]


@pytest.mark.parametrize("style", ["bar", "lines", "none"])
def test_a_warning_is_shown_with_every_style_of_progress(
    desk: Desk, monkeypatch: pytest.MonkeyPatch, style: str
) -> None:
    def refuse(*_: object) -> None:
        raise StoreFailed("it is read-only")

    monkeypatch.setattr(FolderStore, "put", refuse)
    said = desk.run(f"verify --backup {desk.new.id} --progress {style}")
    assert "nodedb: it is read-only; going on, but nothing keeps this backup" in said
    assert f"backup {desk.new.id}: whole" in said


def test_a_terminal_gets_a_bar_even_if_it_has_no_size(desk: Desk, monkeypatch) -> None:
    ours, theirs = os.openpty()
    with open(ours, "rb", buffering=0) as screen, open(theirs, "w") as terminal:
        with monkeypatch.context() as patch:
            patch.setattr("sys.stderr", terminal)
            desk.run(f"verify --backup {desk.new.id}")
        print("the end", file=terminal, flush=True)
        shown = b""
        while b"the end" not in shown:
            shown += screen.read(4096)
    assert f"verify {desk.new.id}: 100%|" in shown.decode()
