"""What exceeds a worker's memory goes to its folder, which gives way to the store and leaves no trace."""

import os

import pytest

from nodedb.derived.columns import message as m
from nodedb.derived.columns import worker_state
from nodedb.derived.columns.folders import WorkerFolders
from nodedb.derived.columns.worker import disk, tables
from nodedb.derived.columns.worker.engine import ColumnServer
from nodedb.kv.keys import HEADER
from tests.unit.nodedb.derived.columns.column_world import ColumnSessions, explained

MEMORY_BYTES = 16 << 20
ROWS, LENGTH = 40_000, 1000
TOTAL = "SELECT count(*), sum(octet_length(c0)) FROM t"


@pytest.fixture
def settings(tmp_path, monkeypatch):
    monkeypatch.setattr(tables, "_PENDING_BYTES", 1 << 20)
    return m.Configure(MEMORY_BYTES, "k", "WIDE", str(tmp_path / "columns-1"))


def load(server):
    """Fill a copy with more than twice the memory, and return the last answer."""
    server.answer(m.CreateCopy("t", [m.CopiedColumn(0, "c0", "bytea", "BLOB", 0, "", b"")]))
    values = [HEADER.pack(1, 0) + m.encode([os.urandom(LENGTH)]) for _ in range(1000)]
    for start in range(0, ROWS, len(values)):
        items = [(b"prefix%d" % number, value) for number, value in enumerate(values, start)]
        if isinstance(answer := server.answer(m.LoadVersions("t", 1, items)), m.Declined):
            return answer
    return server.answer(m.SettleCopy("t"))


def result(server, text):
    return m.decode_batch(server.answer(m.RunQuery(text, [])).batches[0])


def test_a_copy_larger_than_the_memory_is_read_and_changed(settings):
    server = ColumnServer(settings)
    assert load(server) == m.Settled([])
    assert disk.used_bytes(settings) > MEMORY_BYTES
    server.answer(m.ReplaceRows("t", [(b"prefix7", b""), (b"prefix8", m.encode([b"x"]))]))
    server.answer(m.SettleCopy("t"))
    assert result(server, TOTAL) == [[ROWS - 1], [(ROWS - 2) * LENGTH + 1]]
    server.answer(m.DropCopies(["t"]))
    assert disk.used_bytes(settings) == 0


@pytest.mark.parametrize("room", [0, 8 << 20])
def test_a_worker_takes_at_most_half_of_the_room(settings, monkeypatch, room):
    monkeypatch.setattr(disk, "room_bytes", lambda _: room)
    assert load(ColumnServer(settings)) == m.Declined(
        "the worker is out of memory or of disk space"
    )
    assert disk.used_bytes(settings) <= room // 2


def test_a_worker_with_files_ends_when_the_store_needs_the_space(settings, tmp_path, monkeypatch):
    (tmp_path / "columns-1").mkdir()
    (tmp_path / "columns-1" / "block").write_bytes(b"x")
    rooms, ends = [-1, 5], []
    monkeypatch.setattr(disk, "_WATCH_SECONDS", 0)
    monkeypatch.setattr(disk, "room_bytes", lambda _: rooms.pop())
    monkeypatch.setattr(os, "_exit", ends.append)
    disk.end_when_short(settings)
    assert (rooms, ends, list(tmp_path.iterdir())) == ([], [1], [])


def test_a_worker_runs_only_queries_and_reads_no_file_of_the_store(settings, tmp_path):
    (tmp_path / "data").write_text("rows")
    server = ColumnServer(settings)
    for text in (f"FROM read_text('{tmp_path}/data')", "SET threads = 9", "SELECT 1; SELECT 2"):
        assert isinstance(server.answer(m.RunQuery(text, [])), m.Declined)


@pytest.mark.parametrize(("reserve_bytes", "fits"), [(0, True), (1 << 60, False)])
def test_a_copy_is_made_only_if_the_disk_has_room(tmp_path, monkeypatch, reserve_bytes, fits):
    monkeypatch.setattr(worker_state, "COPIES_SHARE", 0.0)
    user = ColumnSessions(folders=WorkerFolders(tmp_path, reserve_bytes)).user()
    user.run("CREATE TABLE t AS SELECT 1 AS v")
    assert ("never executed" if fits else "fit neither") in explained(user, "SELECT sum(v) FROM t")


def test_folders_go_with_their_workers_and_after_a_crash(tmp_path):
    for name in ("columns-7/left", "wal"):
        (tmp_path / name).mkdir(parents=True)
    world = ColumnSessions(folders=WorkerFolders(tmp_path, 0))
    assert os.listdir(tmp_path) == ["wal"]
    world.user().run("CREATE TABLE t AS SELECT 1 AS v; SELECT sum(v) FROM t")
    os.makedirs(f"{world.requests[0].folder}/block")
    world.pool.close()
    assert os.listdir(tmp_path) == ["wal"]
