"""The real engine's file after a power loss at each sync: any unsynced blocks are missing."""

import os
import random
import shutil
from functools import partial

import lmdb
import pytest

from nodedb.runtime.errors import StorageError
from nodedb.storage.files import data_file
from nodedb.storage.files.data_file import FILE_NAME
from nodedb.storage.files.writeback import Writeback
from nodedb.storage.lmdb_engine import LmdbEngine
from nodedb.storage.stopped_store import ReadOnlyEngine
from tests.lib.errands import HeldErrands

BLOCK = 4096
SECTOR = 512


def open_engine(path):
    return LmdbEngine(str(path), map_bytes=1 << 26, map_reserve_bytes=0, disk_reserve_bytes=0)


def torn(durable, shown, chance):
    """Return what a disk may have; of the meta pages any sectors."""
    left = bytearray(durable.ljust(len(shown), b"\0"))
    share = chance.choice((0.0, 0.5, 0.95, 1.0))
    for at in range(0, 2 * BLOCK, SECTOR):
        if chance.random() < 0.7:
            left[at : at + SECTOR] = shown[at : at + SECTOR]
    for at in range(2 * BLOCK, len(shown), BLOCK):
        if chance.random() < share:
            left[at : at + BLOCK] = shown[at : at + BLOCK]
    return bytes(left)


def write_some(engine, state, index, chance):
    rows = engine.space("rows")
    for _ in range(200):
        key = b"%04d" % chance.randrange(1500)
        state[key] = b"%d," % index * 30
        rows.put(key, state[key])
    engine.set_applied(1, index, 1)


def test_a_whole_commit_is_left_for_which_there_is_log(tmp_path, monkeypatch):
    seed = random.randrange(1 << 30)
    print(f"seed {seed}")
    chance = random.Random(seed)
    file = tmp_path / "data" / FILE_NAME
    engine = open_engine(file.parent)
    errands = engine.jobs.errands = HeldErrands()
    durable, states, losses = [file.read_bytes()], [{}], []

    def sync(_fd):
        shown, needed = file.read_bytes(), engine.recyclable_applied(1)
        losses.extend((torn(durable[0], shown, chance), needed) for _ in range(3))
        durable[0] = shown

    with monkeypatch.context() as patch:
        patch.setattr(os, "fdatasync", sync)
        for index in range(1, 16):
            states.append(dict(states[-1]))
            write_some(engine, states[-1], index, chance)
            paced = partial(engine.begin_commit, Writeback(0.0))
            chance.choice((engine.commit, engine.begin_commit, paced, engine.sync))()
            if errands.held and chance.random() < 0.5:
                errands.answer()
            losses.append(
                (torn(durable[0], file.read_bytes(), chance), engine.recyclable_applied(1))
            )
        engine.close()

    monkeypatch.setattr(os, "fdatasync", lambda _fd: None)
    for image, needed in losses:
        path = tmp_path / "left"
        path.mkdir()
        (path / FILE_NAME).write_bytes(image)
        again = open_engine(path)
        index = again.applied(1)[0]
        assert index >= needed
        state = dict(states[index])
        assert dict(again.space("rows").scan(b"0", None, 9999)) == state
        write_some(again, state, 99, chance)
        again.close()
        again = open_engine(path)
        assert dict(again.space("rows").scan(b"0", None, 9999)) == state
        again.close()
        shutil.rmtree(path)


def left_amid_a_commit(path):
    engine = open_engine(path)
    engine.jobs.errands = HeldErrands()
    for value, commit in ((b"1", engine.commit), (b"2", engine.begin_commit)):
        engine.space("rows").put(b"key", value)
        commit()
    engine.abandon()
    engine._env.close()


def test_a_stopped_store_is_not_read_where_pages_may_be_missing(tmp_path, monkeypatch):
    left_amid_a_commit(tmp_path)
    stopped = ReadOnlyEngine(str(tmp_path))  # Killed: the system has all that was written.
    assert stopped.space("rows").get(b"key") == b"2"
    stopped.close()
    monkeypatch.setattr(data_file, "_boot", lambda: b"another start...")
    with pytest.raises(StorageError, match="start the node once"):
        ReadOnlyEngine(str(tmp_path))
    open_engine(tmp_path).close()
    stopped = ReadOnlyEngine(str(tmp_path))
    assert stopped.space("rows").get(b"key") == b"1"
    stopped.close()


def test_the_last_commit_of_store_format_3_is_kept(tmp_path):
    with lmdb.open(str(tmp_path), metasync=False, max_dbs=2, lib_version=0) as env:
        rows = env.open_db(b"rows")
        for value in (b"1", b"2"):
            with env.begin(rows, write=True) as txn:
                txn.put(b"key", value)
    for _ in range(2):
        engine = open_engine(tmp_path)
        assert engine.space("rows").get(b"key") == b"2"
        engine.abandon()
        engine.close()


def test_a_failed_sync_in_a_job_ends_the_engine_and_its_commit(tmp_path, monkeypatch):
    def fail(_fd):
        raise OSError(5, "Input/output error")

    engine, ends = open_engine(tmp_path), []
    engine.jobs.errands, engine.jobs.on_end = HeldErrands(), ends.append
    engine.space("rows").put(b"key", b"1")
    engine.begin_commit()
    with monkeypatch.context() as patch:
        patch.setattr(os, "fdatasync", fail)
        engine.jobs.errands.answer()
    assert [type(error) for error in ends] == [StorageError]
    with pytest.raises(StorageError, match="Input/output"):
        engine.commit()
    engine.close()
    engine = open_engine(tmp_path)
    assert engine.space("rows").get(b"key") is None
    engine.close()
