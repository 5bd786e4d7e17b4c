"""Another process reads an engine's commits, and the engine minds it (PROTOCOL rule 201)."""

import multiprocessing
import os
import shutil
import signal
import time
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from concurrent.futures.process import BrokenProcessPool

import pytest

from nodedb.runtime.errors import ReplicaWithdrawn, StorageError
from nodedb.storage.lmdb_engine import LmdbEngine
from nodedb.storage.sharing import reader_locks, shared_file
from nodedb.storage.sharing.foreign_file import ForeignFile, ForeignSpaces

pytestmark = pytest.mark.thorough
KEYS = [b"key %04d" % number for number in range(500)]
_opened = {}


# In the reader's process


def _open(folder, number, spaces):
    if "spaces" not in _opened:
        _opened["spaces"] = ForeignSpaces(ForeignFile(folder))
    return _opened["spaces"].open_commit(number, spaces)


def _values():
    try:
        return {value[:4] for _, value in _opened["spaces"].space("rows").scan(b"", None, 1000)}
    except ReplicaWithdrawn:
        return "damaged" if _opened["spaces"].file.has_met_damage else "closed"


def _close():
    _opened["spaces"].file.close()


class Reader:
    def __init__(self, pool):
        self._pool = pool
        self.pid = self.call(os.getpid)

    def call(self, function, *arguments):
        return self._pool.submit(function, *arguments).result(60)

    def open(self, engine, number=None):
        assert engine.sharing.admit()
        spaces = {"rows": engine.stored_space("rows")}
        return self.call(_open, engine.sharing.folder, number or engine.commit_number, spaces)


@pytest.fixture
def reader():
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        yield Reader(pool)


@pytest.fixture
def engine(tmp_path):
    engine = LmdbEngine(str(tmp_path), disk_reserve_bytes=0)
    write(engine, b"aaaa")
    yield engine
    engine.close()


def write(engine, value, times=1):
    for _ in range(times):
        engine.space("rows").put_many((key, value * 100) for key in KEYS)
        engine.commit()


def is_over_soon(condition):
    deadline = time.monotonic() + 60
    return any(condition() for _ in iter(lambda: time.monotonic() < deadline, False))


def test_a_commit_stands_still_and_only_the_newest_can_be_opened(engine, reader):
    assert reader.open(engine)
    write(engine, b"bbbb", 5)
    assert not reader.open(engine, engine.commit_number - 1)
    assert reader.call(_values) == {b"aaaa"}
    assert reader.open(engine)
    assert reader.call(_values) == {b"bbbb"}


def test_a_commit_stands_still_after_the_file_was_written_anew(engine, reader):
    assert engine.begin_rewrite()
    assert not engine.sharing.admit()
    assert is_over_soon(lambda: not engine.step_rewrite())
    assert engine.is_rewritten
    assert reader.open(engine)
    write(engine, b"bbbb", 5)
    assert reader.call(_values) == {b"aaaa"}


def test_the_file_is_replaced_only_after_its_readers_have_left(engine, reader):
    assert reader.open(engine)
    folder = engine.sharing.folder
    assert engine.begin_rewrite()
    assert is_over_soon(lambda: engine.step_rewrite() and engine.copied_bytes() is None)
    assert all(engine.step_rewrite() for _ in range(20))
    reader.call(_close)
    assert reader.call(_values) == "closed"
    assert not engine.step_rewrite()
    assert engine.is_rewritten
    with pytest.raises(StorageError, match="No such file"):
        ForeignFile(folder)


def test_readers_are_minded_and_admitted_again_if_their_folder_is_removed(engine, reader):
    assert reader.open(engine)
    shutil.rmtree(engine.sharing.folder)
    for now in (0, 100):
        engine.sharing.watch(now)
    assert not engine.sharing.admit()
    reader.call(_close)
    engine.sharing.watch(101)
    assert engine.sharing.admit()


def test_an_engine_opens_only_after_the_readers_of_the_last_one_have_left(engine, reader):
    assert reader.open(engine)
    engine.close()
    with ThreadPoolExecutor(1) as pool:
        opening = pool.submit(lambda: LmdbEngine(engine.path).close())
        with pytest.raises(TimeoutError):
            opening.result(0.3)
        reader.call(_close)
        opening.result(60)
    assert sorted(os.listdir(engine.path)) == ["data.mdb", "lock.mdb"]


def test_an_engine_that_opens_kills_a_frozen_reader(engine, reader, monkeypatch):
    monkeypatch.setattr(reader_locks, "FROZEN_SECONDS", 1.0)
    assert reader.open(engine)
    os.kill(reader.pid, signal.SIGSTOP)
    engine.close()
    LmdbEngine(engine.path).close()
    with pytest.raises(BrokenProcessPool):
        reader.call(_values)


def test_a_frozen_reader_is_killed_once_the_file_grows_and_its_pages_come_back(
    engine, reader, monkeypatch
):
    monkeypatch.setattr(shared_file, "PINNED_BYTES_MAX", 1 << 20)
    assert reader.open(engine)
    write(engine, b"bbbb")
    for now in (0, 100):
        engine.sharing.watch(now)
    assert reader.call(_values) == {b"aaaa"}
    write(engine, b"bbbb", 8)
    engine.sharing.watch(101)
    assert is_over_soon(lambda: not reader_locks.reader_pids(engine.sharing.folder))
    assert is_over_soon(
        lambda: engine.sharing.watch(102) or str(reader.pid) not in engine.environment.readers()
    )
    size = engine.used_bytes()
    write(engine, b"cccc", 8)
    assert engine.used_bytes() == size


def test_a_barred_reader_that_stays_is_killed(engine, reader):
    assert reader.open(engine)
    engine.sharing.bar()
    for now in (0, 9):
        engine.sharing.watch(now)
    assert not engine.sharing.admit()
    assert reader.call(_values) == {b"aaaa"}
    assert is_over_soon(lambda: engine.sharing.watch(11) or not engine.sharing.is_read)
    assert engine.sharing.admit()


def test_no_reader_is_admitted_while_free_pages_count(tmp_path):
    engine = LmdbEngine(str(tmp_path), map_bytes=400_000, disk_reserve_bytes=0)
    assert engine.sharing.admit()
    write(engine, b"aaaa")
    engine.sharing.watch(0)
    assert not engine.sharing.is_read
    assert not engine.sharing.admit()
    engine.close()


@pytest.mark.parametrize("found", [b"aaaaaaaa", b"key 0250"])
def test_a_reader_repairs_nothing_and_returns_nothing_damaged(engine, reader, found):
    assert reader.open(engine)
    with open(f"{engine.path}/data.mdb", "r+b") as file:
        content = file.read()
        file.seek(0)
        file.write(damaged := content.replace(found, found[:-1] + bytes([found[-1] ^ 0x40])))
        file.flush()
        assert reader.call(_values) == "damaged"
        file.seek(0)
        assert file.read() == damaged
