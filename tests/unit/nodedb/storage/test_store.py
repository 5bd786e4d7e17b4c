"""The store's lock and manifest."""

import subprocess
import sys

import pytest

from nodedb.runtime.errors import StoreLocked, StoreMismatch, StoreTooNew
from nodedb.storage.files.small_files import RealRecordDirectory, SmallFiles
from nodedb.storage.membership_file import MembershipFile
from nodedb.storage.store import StoreDirectory
from tests.lib.small_disk import fill_to_the_last_byte, small_disk


def test_identity_survives(tmp_path):
    path = str(tmp_path / "store")
    store = StoreDirectory(path, new_id=lambda: "first")
    store.set_cluster_id("blue")
    store.close()
    store = StoreDirectory(path, new_id=lambda: "second")
    assert (store.manifest.store_id, store.manifest.cluster_id) == ("first", "blue")
    store.set_cluster_id("blue")
    with pytest.raises(StoreMismatch, match="belongs to cluster blue, not to red"):
        store.set_cluster_id("red")
    store.close()


def test_second_process_is_refused_and_told_where(tmp_path):
    path = str(tmp_path)
    store = StoreDirectory(path)
    script = f"""
from nodedb.runtime.errors import StoreLocked
from nodedb.storage.store import StoreDirectory
try:
    StoreDirectory({path!r})
except StoreLocked as error:
    print(error)
"""
    result = subprocess.run(
        [sys.executable, "-c", script], capture_output=True, text=True, check=False
    )
    assert result.stdout.strip() == (
        f'another process has the store open: "{path}/LOCK" is locked'
    ), result.stderr
    store.close()
    StoreDirectory(path).close()


def test_second_opening_in_one_process_is_refused_too(tmp_path):
    store = StoreDirectory(str(tmp_path))
    with pytest.raises(StoreLocked):
        StoreDirectory(str(tmp_path))
    store.close()


def test_newer_format_is_refused_and_leaves_the_lock(tmp_path):
    StoreDirectory(str(tmp_path)).close()
    manifest = tmp_path / "manifest.json"
    newer = manifest.read_text().replace('"format_version": 8', '"format_version": 9')
    SmallFiles(RealRecordDirectory(str(tmp_path))).replace(manifest.name, newer.encode())
    for _ in range(2):
        with pytest.raises(StoreTooNew, match="has format 9, newest known is 8"):
            StoreDirectory(str(tmp_path))
    assert manifest.read_text() == newer


@pytest.mark.parametrize("is_edited", [False, True])
@pytest.mark.parametrize("version", [1, 2, 3, 4, 5, 6, 7])
def test_an_older_format_is_raised(tmp_path, version, is_edited):
    StoreDirectory(str(tmp_path)).close()
    manifest = tmp_path / "manifest.json"
    newest = manifest.read_text()
    older = newest.replace('"format_version": 8', f'"format_version": {version}')
    assert older != newest
    (tmp_path / "manifest.json.copy").unlink()
    manifest.write_text(older.replace("\n", " ") if is_edited else older)
    store = StoreDirectory(str(tmp_path))
    assert store.manifest.format_version == 8
    assert manifest.read_text() == newest
    store.close()


def test_small_files_are_replaced_on_a_full_disk(tmp_path):
    with small_disk(tmp_path / "disk", 4 << 20) as disk:
        store = StoreDirectory(str(disk / "store"))
        membership = MembershipFile(store)
        for _ in range(3):
            fill_to_the_last_byte(disk / "somebody's")
            before = membership.raise_incarnation()
            store.set_cluster_id("c1")
            store.close()
            store = StoreDirectory(str(disk / "store"))
            assert store.manifest.cluster_id == "c1"
            membership = MembershipFile(store)
            assert membership.raise_incarnation() == before + 1
            (disk / "somebody's").unlink()
            membership.raise_incarnation()
        store.close()


def test_other_engine_is_refused(tmp_path):
    StoreDirectory(str(tmp_path)).close()
    manifest = tmp_path / "manifest.json"
    other = manifest.read_bytes().replace(b"lmdb-0.9", b"lmdb-1.0")
    SmallFiles(RealRecordDirectory(str(tmp_path))).replace(manifest.name, other)
    with pytest.raises(StoreTooNew, match="lmdb"):
        StoreDirectory(str(tmp_path))


def test_broken_manifest(tmp_path):
    (tmp_path / "manifest.json").write_text("{")
    with pytest.raises(StoreMismatch, match="is not a manifest"):
        StoreDirectory(str(tmp_path))
