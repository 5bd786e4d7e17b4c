"""The engine's file: what is found at start is made durable, and the reserve is allocated."""

import sys
from pathlib import Path

import lmdb

from nodedb.storage.files.data_file import FILE_NAME, DataFile, settle_file, settle_meta
from nodedb.storage.lmdb_engine import LmdbEngine

sys.path.insert(0, str(Path(__file__).parents[3] / "fault"))
from simulated_disk import SimulatedDisk


def newest(path):
    """Return what a state shows that is opened read-only."""
    env = lmdb.open(str(path), readonly=True, lock=False)
    with env.begin() as txn:
        value = txn.get(b"commit")
    env.close()
    return value


def test_a_meta_page_that_a_failed_fsync_has_forgotten(tmp_path):
    """The page cache shows the last commit's, the disk has the one before; nothing is dirty."""
    env = lmdb.open(str(tmp_path / "env"), metasync=False, map_size=1 << 20)
    images = []
    for number in range(4):
        with env.begin(write=True) as txn:
            txn.put(b"commit", b"%d" % number)
        images.append((tmp_path / "env" / FILE_NAME).read_bytes())
    env.close()
    page = 4096
    shown, before = images[-1], images[-2]
    assert shown[: 2 * page] != before[: 2 * page]
    for is_settled, expected in ((False, b"2"), (True, b"3")):
        disk = SimulatedDisk(1)
        file = disk.open(FILE_NAME, create=True)
        file.fallocate(0, len(shown))
        file.pwrite(before[: 2 * page] + shown[2 * page :], 0)
        file.fdatasync()
        disk.sync()
        file.pwrite(shown[: 2 * page], 0)
        disk.files[FILE_NAME].dirty.clear()
        if is_settled:
            settle_meta(file)
        disk.power_loss()
        left = tmp_path / f"left-{is_settled}"
        left.mkdir()
        (left / FILE_NAME).write_bytes(bytes(disk.files[FILE_NAME].durable))
        assert newest(left) == expected


def test_settling_leaves_every_file_as_it_is(tmp_path):
    assert settle_file(str(tmp_path)) == 0
    path = tmp_path / FILE_NAME
    for content in (b"", b"short", b"garbage" * 2000):
        path.write_bytes(content)
        assert settle_file(str(tmp_path)) == len(content)
        assert path.read_bytes() == content


def test_the_engine_syncs_its_directories(tmp_path, monkeypatch):
    """A new file is lost with the power as long as no directory that leads to it is synced."""
    synced = []
    monkeypatch.setattr("nodedb.storage.lmdb.environment.sync_directory", synced.append)
    LmdbEngine(str(tmp_path / "data"), map_bytes=1 << 20, disk_reserve_bytes=0).close()
    assert synced == [str(tmp_path), str(tmp_path / "data")]


def test_allocating_goes_as_far_as_there_is_space(tmp_path, monkeypatch):
    (tmp_path / FILE_NAME).write_bytes(b"kept")
    file = DataFile(str(tmp_path))
    real, free_space = __import__("os").posix_fallocate, 5 << 20

    def allocate(fd, start, length):
        if start + length > free_space:
            raise OSError(28, "No space left on device")
        real(fd, start, length)

    monkeypatch.setattr("os.posix_fallocate", allocate)
    assert file.allocate(0, 4 << 20)
    assert not file.allocate(0, 16 << 20)
    assert 4 << 20 <= file.size() <= free_space
    assert file.allocated_bytes() >= 4 << 20
    assert (tmp_path / FILE_NAME).read_bytes()[:4] == b"kept"
    file.cut(4)
    assert file.size() == 4
    file.close()
