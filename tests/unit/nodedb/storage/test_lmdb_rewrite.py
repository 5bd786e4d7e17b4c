"""The engine's file is written anew while all goes on, and gets as small as what it holds."""

import os
import time
from unittest.mock import Mock

import pytest

from nodedb.storage.lmdb.rewrite import DIRECTORY_NAME
from nodedb.storage.lmdb_engine import LmdbEngine
from tests.simulation.whole.miniatures import SPILLING, set_constants

LONG = b"long" * 3000


@pytest.fixture
def path(tmp_path):
    return str(tmp_path / "data")


def open_engine(path):
    return LmdbEngine(path, map_bytes=1 << 26, disk_reserve_bytes=0)


@pytest.fixture
def engine(path):
    """One whose file is mostly free."""
    engine = open_engine(path)
    rows = engine.space("rows")
    rows.put_many([(b"%08d" % number, b"x" * 1000) for number in range(8000)])
    engine.commit()
    while rows.delete_range(b"00000100", None, 1000):
        engine.commit()
    rows.put(b"long", LONG)
    engine.set_applied(1, 7, 2)
    engine.commit()
    yield engine
    engine.close()


def end(engine):
    deadline = time.monotonic() + 60
    while engine.step_rewrite():
        assert time.monotonic() < deadline
        time.sleep(0.001)


def test_the_file_shrinks_and_has_what_changed_meanwhile(engine, path):
    rows = engine.space("rows")
    before = engine.free_space().file_bytes
    assert engine.begin_rewrite()
    assert not engine.begin_rewrite(), "one at a time"
    rows.put(b"uncommitted", b"1")
    rows.put_many([(b"m%03d" % number, LONG) for number in range(9)])
    rows.delete(b"00000001")
    rows.delete_range(b"00000010", b"00000020", 99)
    engine.commit()
    rows.put(b"long", b"short now")
    engine.space("new").put(b"k" * 600, b"2")
    engine.set_applied(1, 8, 2)
    expected = rows.scan(b"", None, 1000)
    end(engine)
    assert engine.free_space().file_bytes < before // 10
    assert engine.is_rewritten
    assert os.path.getsize(os.path.join(path, "data.mdb")) < before // 10
    assert not os.path.exists(os.path.join(path, DIRECTORY_NAME))
    for _ in range(2):
        assert rows.scan(b"", None, 1000) == expected
        assert engine.space("new").get(b"k" * 600) == b"2"
        assert engine.applied(1) == (8, 2)
        rows.put(b"after", LONG)
        engine.commit()
        rows.delete(b"after")
        engine.sync()
    other = open_engine_again(engine, path)
    assert other.space("rows").scan(b"", None, 1000) == expected
    assert other.recyclable_applied(1) == 8
    other.close()


def open_engine_again(engine, path):
    engine.close()
    return open_engine(path)


def test_an_open_snapshot_is_waited_for(engine):
    snapshot = engine.read_snapshot()
    assert engine.begin_rewrite()
    for _ in range(200):
        assert engine.step_rewrite()
        time.sleep(0.001)
    assert snapshot.count("rows") == 101
    snapshot.close()
    end(engine)
    assert engine.space("rows").count() == 101


def test_a_crash_amid_of_it_leaves_the_file(engine, path):
    engine.read_snapshot()  # Never closed, so that it does not come to an end.
    assert engine.begin_rewrite()
    engine.space("rows").put(b"lost", b"")
    while engine._rewrite._thread.is_alive():
        time.sleep(0.001)
    engine.step_rewrite()
    engine.abandon()
    assert os.path.exists(os.path.join(path, DIRECTORY_NAME))
    engine._rewrite._target = None
    engine._rewrite = None
    engine._env.close()
    again = open_engine(path)
    assert not os.path.exists(os.path.join(path, DIRECTORY_NAME))
    assert again.space("rows").count() == 101
    again.close()


def test_no_database_goes_during_a_rewrite(engine):
    """The copy could not follow that."""
    engine.stage_space("other").put(b"key", b"value")
    engine.commit()
    assert engine.begin_rewrite()
    engine.discard_staged(["other"])
    assert not engine.trim_dropped()
    end(engine)
    assert engine.is_rewritten
    assert engine.space_names() == ["rows"]


def test_one_that_fails_changes_nothing(engine, path, monkeypatch):
    before = engine.free_space().file_bytes
    monkeypatch.setattr(
        "nodedb.storage.lmdb.rewrite.LmdbEnvironment",
        lambda *_, **__: (_ for _ in ()).throw(OSError()),
    )
    assert engine.begin_rewrite()
    count = engine.space("rows").count()
    end(engine)
    assert not engine.is_rewritten
    assert engine.free_space().file_bytes >= before
    assert engine.space("rows").count() == count
    assert not os.path.exists(os.path.join(path, DIRECTORY_NAME))
    engine.space("rows").put(b"more", LONG)
    engine.sync()


def test_no_space_for_a_copy(engine, monkeypatch):
    monkeypatch.setattr("nodedb.storage.files.free_space.free_bytes", lambda _: 1 << 20)
    assert not engine.begin_rewrite()


def test_a_step_that_follows_an_unexpected_error_loses_no_change(engine, monkeypatch):
    assert engine.begin_rewrite()
    engine.space("rows").put(b"new", b"1")
    with monkeypatch.context() as patch:
        patch.setattr(engine, "_txn", Mock(get=Mock(side_effect=MemoryError)))
        with pytest.raises(MemoryError):
            end(engine)
    end(engine)
    assert engine.space("rows").get(b"new") == b"1"


@pytest.mark.parametrize("free_bytes", [0, 1 << 40])
def test_it_ends_however_many_keys_change(engine, monkeypatch, free_bytes):
    set_constants(SPILLING, monkeypatch.setattr)
    monkeypatch.setattr("nodedb.storage.lmdb.rewrite.CHANGED_KEYS_MAX", 10)
    monkeypatch.setattr("nodedb.storage.lmdb.rewrite.CARRIED_KEYS", 47)
    monkeypatch.setattr("nodedb.storage.files.temporary_files.free_bytes", lambda _: free_bytes)
    rows, before = engine.space("rows"), engine.free_space().file_bytes
    assert engine.begin_rewrite()
    for turn in range(3):
        rows.delete_many(rows.scan_keys(b"", None, 11))
        rows.put_many([(b"m%03d" % (100 * turn + n), b"%d" % turn) for n in range(200)])
        assert engine.step_rewrite()
        assert not any(engine._rewrite.changes.keys.values())
    expected = rows.scan(b"", None, 1000)
    end(engine)
    assert engine.free_space().file_bytes < before // 10
    assert rows.scan(b"", None, 1000) == expected
