"""Repositories in a folder: keys, sealing, and what is not a repository of ours."""

import json
import shutil
import stat
from pathlib import Path

import pytest

from nodedb.backup import keys
from nodedb.backup import repository as repository_module
from nodedb.backup.errors import (
    BackupFailed,
    NoRepository,
    ObjectDamaged,
    ObjectMissing,
    StoreFailed,
)
from nodedb.backup.location import S3Location, parse_location
from nodedb.backup.parallel import TRANSFERS_MAX, map_ahead
from nodedb.backup.repository import Repository

KEY = keys.BackupSecret("key", bytes(range(32)))
OTHER_KEY = keys.BackupSecret("key", bytes(32))
either = pytest.mark.parametrize("secret", [KEY, None], ids=["encrypted", "plain"])


def new(path: Path, secret: keys.BackupSecret | None = KEY) -> Repository:
    return Repository.open_or_create(str(path), secret, "1")


@either
def test_objects_are_written_listed_in_order_and_removed(tmp_path: Path, secret) -> None:
    repository = new(tmp_path / "a" / "r", secret)
    names = ["log/1", "log/1.5", "log/10/x", "log/2", "other/1"]
    for name in reversed(names):
        repository.put(name, name.encode() * 1000)
    again = Repository.open(str(tmp_path / "a" / "r"), secret)
    assert [each.name for each in again.list("log/")] == names[:4]
    assert [each.name for each in again.list("log/", "log/1.5")] == names[2:4]
    assert [each.name for each in again.list("log/", "log/10/x")] == ["log/2"]
    assert again.get("log/2") == b"log/2" * 1000
    assert all(each.size < 200 for each in again.list("log/"))
    again.delete("log/2")
    again.delete("log/2")
    with pytest.raises(ObjectMissing, match="r/log/2 is missing"):
        again.get("log/2")
    for path in (tmp_path / "a").rglob("*"):
        assert stat.S_IMODE(path.stat().st_mode) & 0o077 == 0, path


@either
def test_no_byte_can_be_changed_and_no_object_swapped(tmp_path: Path, secret) -> None:
    repository, other = new(tmp_path / "r", secret), new(tmp_path / "other", secret)
    for each in (repository, other):
        each.put("a", b"the first")
        each.put("b", b"the second")
    path = tmp_path / "r" / "a"
    good = path.read_bytes()
    flipped = [good[:n] + bytes([good[n] ^ 1]) + good[n + 1 :] for n in range(len(good))]
    cut = [good[:n] for n in range(len(good))]
    swapped = [(tmp_path / "r" / "b").read_bytes(), (tmp_path / "other" / "a").read_bytes()]
    for bad in (*flipped, *cut, good + b"\0", *swapped):
        path.write_bytes(bad)
        with pytest.raises(ObjectDamaged, match="r/a is damaged"):
            repository.get("a")


def test_a_copy_of_a_repository_is_one(tmp_path: Path) -> None:
    new(tmp_path / "r").put("a", b"data")
    shutil.copytree(tmp_path / "r", tmp_path / "copy")
    assert Repository.open(str(tmp_path / "copy"), KEY).get("a") == b"data"


def test_hashes_differ_between_repositories_of_one_key(tmp_path: Path) -> None:
    assert new(tmp_path / "a").keyed_hash(b"rows") != new(tmp_path / "b").keyed_hash(b"rows")


def test_a_wrong_or_missing_key_is_named(tmp_path: Path) -> None:
    new(tmp_path)
    with pytest.raises(BackupFailed, match=f"key {KEY.key_id}: give it with --key-file"):
        Repository.open(str(tmp_path), None)
    with pytest.raises(BackupFailed, match="give it with --key-file"):
        Repository.open(str(tmp_path), keys.passphrase("words"))
    with pytest.raises(BackupFailed, match=f"{KEY.key_id}, which is not .* {OTHER_KEY.key_id}"):
        Repository.open(str(tmp_path), OTHER_KEY)


def test_who_gives_a_key_never_writes_in_the_clear(tmp_path: Path) -> None:
    new(tmp_path, None)
    with pytest.raises(BackupFailed, match="is not encrypted, but a key was given"):
        new(tmp_path)


def test_another_secret_opens_what_was_written_before(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(repository_module, "SCRYPT_COST", 8)
    repository = new(tmp_path)
    repository.put("a", b"data")
    repository.change_secret(keys.passphrase("caf\N{LATIN SMALL LETTER E WITH ACUTE}"))
    composed = keys.passphrase("cafe\N{COMBINING ACUTE ACCENT}")
    assert Repository.open(str(tmp_path), composed).get("a") == b"data"
    with pytest.raises(BackupFailed, match="give it with --passphrase-file"):
        Repository.open(str(tmp_path), KEY)
    with pytest.raises(BackupFailed, match=r"a passphrase, which is not the one given$"):
        Repository.open(str(tmp_path), keys.passphrase("cafe"))


def test_key_files(tmp_path: Path) -> None:
    path = tmp_path / "key"
    made = keys.make_key_file(path)
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    with pytest.raises(BackupFailed, match="exists already"):
        keys.make_key_file(path)
    assert keys.read_key_file(path) == made
    assert repr(made) == "BackupSecret(kind='key')"
    for text in (b"", b"\xff\xfe", path.read_bytes()[:-3], made.value.hex().encode()):
        path.write_bytes(text)
        with pytest.raises(BackupFailed, match="is no key file"):
            keys.read_key_file(path)
    with pytest.raises(BackupFailed, match=r"cannot read .*none: No such file"):
        keys.read_key_file(tmp_path / "none")
    path.write_bytes(b"\nsecond line")
    with pytest.raises(BackupFailed, match="the passphrase is empty"):
        keys.read_passphrase_file(path)


def test_what_is_no_repository_is_left_alone(tmp_path: Path) -> None:
    with pytest.raises(NoRepository, match="none is no repository"):
        Repository.open(str(tmp_path / "none"), None)
    (tmp_path / "letter.txt").write_text("hello")
    with pytest.raises(BackupFailed, match=r"not empty \(it has letter.txt\)"):
        new(tmp_path)
    with pytest.raises(StoreFailed, match="Not a directory"):
        new(tmp_path / "letter.txt")
    assert [path.name for path in tmp_path.iterdir()] == ["letter.txt"]


def test_another_cluster_may_not_write(tmp_path: Path) -> None:
    new(tmp_path)
    with pytest.raises(BackupFailed, match=r"another cluster \(1, this is 2\)"):
        Repository.open_or_create(str(tmp_path), KEY, "2")


def test_a_folder_that_is_gone_is_not_made_anew(tmp_path: Path) -> None:
    repository = new(tmp_path / "mount")
    shutil.rmtree(tmp_path / "mount")
    with pytest.raises(StoreFailed, match=r"cannot write .*mount/log/1"):
        repository.put("log/1", b"")
    assert not (tmp_path / "mount").exists()


def test_a_description_that_is_damaged_or_newer(tmp_path: Path) -> None:
    new(tmp_path)
    path = tmp_path / "repository.json"
    good = json.loads(path.read_text())
    for text, message in (
        (path.read_text()[:50], "is damaged, or not nodedb's"),
        ('{"name": "of another program"}', "is damaged, or not nodedb's"),
        (json.dumps(good | {"cluster": "2"}), "its checksum is another"),
        ('{"nodedb_repository": 2, "release": "9.9"}', "format 2: release 9.9 wrote it"),
    ):
        path.write_text(text)
        with pytest.raises(BackupFailed, match=message):
            new(tmp_path)


def test_the_spare_description_has_the_newest_key(tmp_path: Path) -> None:
    repository = new(tmp_path)
    repository.put("a", b"data")
    repository.change_secret(OTHER_KEY)
    (tmp_path / "repository.json").write_bytes(b"")
    with pytest.raises(BackupFailed, match=r"put a copy of repository\.copy\.json in its place"):
        Repository.open(str(tmp_path), OTHER_KEY)
    shutil.copy(tmp_path / "repository.copy.json", tmp_path / "repository.json")
    assert Repository.open(str(tmp_path), OTHER_KEY).get("a") == b"data"


def test_who_make_it_at_once_get_the_same(tmp_path: Path) -> None:
    made = list(map_ahead(lambda _: new(tmp_path / "r"), range(TRANSFERS_MAX)))
    assert len({each.keyed_hash(b"") for each in made}) == 1


def test_work_ahead_is_bounded_and_in_order() -> None:
    taken = []
    results = map_ahead(lambda n: n * n, (taken.append(n) or n for n in range(100)))
    assert (next(results), len(taken)) == (0, TRANSFERS_MAX)
    assert list(results) == [n * n for n in range(1, 100)]


def test_locations() -> None:
    assert parse_location("a/b") == Path("a/b")
    assert parse_location("s3://b") == S3Location("b", "")
    whole = parse_location("s3://b/p/q/?endpoint=http://127.0.0.1:1&region=r&timeout=2&attempts=3")
    assert whole == S3Location("b", "p/q/", "http://127.0.0.1:1", "r", None, 2, 3)
    assert str(whole) == "s3://b/p/q"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "is empty"),
        ("gs://b", "not gs://"),
        ("s3:///p", "no name of a bucket"),
        ("s3://id:hush@b/p", "holds no credentials"),
        ("s3://id:hush/hush@b/p", "holds no credentials"),
        ("s3://b?endpoint=http://id:hush@127.0.0.1", "holds no credentials"),
        ("s3://b?secret_key=hush", "no option 'secret_key'"),
        ("s3://b?endpoint=127.0.0.1", "begins with https://"),
        ("s3://b?timeout=nan", "timeout of a location is a number"),
        ("s3://b?attempts=0", "attempts of a location is a number"),
    ],
)
def test_bad_locations(text: str, message: str) -> None:
    with pytest.raises(BackupFailed, match=message) as raised:
        parse_location(text)
    assert "hush" not in str(raised.value)
