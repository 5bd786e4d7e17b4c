"""A commit's pages are written ahead of its sync; nobody waits for that, and no error is lost."""

import ctypes
import errno
import queue

import pytest

from nodedb.runtime.errors import StorageError
from nodedb.runtime.system import files
from nodedb.storage.files.data_file import FILE_NAME
from nodedb.storage.files.disk_jobs import DiskThread
from nodedb.storage.files.writeback import CHUNK_COUNT, Writeback
from tests.fault.test_engine_power_loss import open_engine

FOR_EVER = 1e6


@pytest.fixture
def engine(tmp_path):
    engine = open_engine(tmp_path)
    engine.posted, engine.ends = queue.SimpleQueue(), []
    thread = engine.jobs.errands = DiskThread("disk", engine.posted.put)
    engine.jobs.on_end = engine.ends.append
    engine.space("rows").put(b"key", b"1")
    yield engine
    engine.close()
    thread.close()


@pytest.fixture
def chunks(monkeypatch):
    chunks, call = queue.SimpleQueue(), files._sync_file_range

    def noting(fd, offset, length, flags):
        chunks.put((offset, offset + length))
        return call(fd, offset, length, flags)

    monkeypatch.setattr(files, "_sync_file_range", noting)
    return chunks


def after_a_crash(engine):
    engine.abandon()
    engine.close()
    again = open_engine(engine.path)
    value = again.space("rows").get(b"key")
    again.close()
    return value


def test_the_chunks_cover_the_file_and_the_commit_is_confirmed(engine, chunks, tmp_path):
    engine.begin_commit(Writeback(0.0))
    engine.posted.get(timeout=60)()
    starts, ends = zip(*(chunks.get_nowait() for _ in range(CHUNK_COUNT)), strict=True)
    assert starts == (0, *ends[:-1])
    assert ends[-1] >= (tmp_path / FILE_NAME).stat().st_size
    assert (engine.ends, after_a_crash(engine)) == ([None], b"1")


@pytest.mark.parametrize("call", ["commit", "begin_commit", "sync", "close"])
def test_who_needs_the_engine_ends_the_pauses(engine, chunks, call):
    engine.begin_commit(Writeback(FOR_EVER))
    chunks.get(timeout=60)
    assert (engine.jobs.is_waiting, engine.jobs.is_pressing) == (True, False)
    getattr(engine, call)()
    assert (chunks.empty(), after_a_crash(engine)) == (True, b"1")


def test_the_loop_makes_no_pauses_itself(engine, chunks):
    engine.jobs.stop_waiting()
    engine.begin_commit(Writeback(FOR_EVER))
    assert (chunks.empty(), after_a_crash(engine)) == (True, b"1")


@pytest.mark.parametrize(
    ("code", "is_fatal"),
    [(errno.ENOSYS, False), (errno.EPERM, False), (errno.EIO, True), (errno.ENOSPC, True)],
)
def test_only_a_failed_write_ends_the_commit(engine, monkeypatch, code, is_fatal):
    def fail(*_):
        ctypes.set_errno(code)
        return -1

    monkeypatch.setattr(files, "_sync_file_range", fail)
    engine.begin_commit(Writeback(FOR_EVER))
    engine.posted.get(timeout=60)()
    assert [isinstance(end, StorageError) for end in engine.ends] == [is_fatal]
    assert after_a_crash(engine) == (None if is_fatal else b"1")
