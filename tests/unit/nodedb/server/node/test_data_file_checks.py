"""What the start of a standalone node reads of its data file, and which damage stops it."""

import contextlib
import os
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest

from nodedb.runtime.errors import DamagedValue, StorageError, StoreCorrupted
from nodedb.server.node import data_file_checks
from nodedb.storage.crash_report import CrashReport
from nodedb.storage.lmdb_engine import LmdbEngine
from nodedb.storage.store import StoreDirectory
from tests.lib.flipped_bits import flip_in_store

PAGE_BYTES = 4096


@pytest.fixture
def store(tmp_path: Path) -> Iterator[StoreDirectory]:
    with contextlib.closing(StoreDirectory(str(tmp_path))) as opened:
        engine = LmdbEngine(opened.engine_path)
        engine.space("group1.rows").put_many((b"%04d" % n, bytes(100)) for n in range(300))
        engine.space("group1.meta").put(b"journal", b"<of the journal>")
        engine.space("metadata.descriptors").put(b"table", b"<of the catalog>")
        engine.close()
        yield opened


def start(store: StoreDirectory) -> None:
    make_engine = partial(LmdbEngine, store.engine_path)
    with contextlib.closing(CrashReport(store.path)) as report:
        wal = SimpleNamespace(groups=list)
        data_file_checks.open_checked_engine(store, wal, report, make_engine).close()


def end_with(store: StoreDirectory, error: StorageError) -> bool:
    """End a run with a failure, and tell whether a member would start again."""
    with contextlib.closing(CrashReport(store.path)) as report:
        report.clear()
        report.write(error)
        return report.calls_for_start(error)


def test_the_spaces_of_a_large_file_are_checked_only_after_a_failure(store, monkeypatch) -> None:
    path = Path(store.engine_path, "data.mdb")
    data = path.read_bytes()
    with path.open("r+b") as file:
        for at in range(0, len(data), PAGE_BYTES):
            if data[at + 10] == 1:  # LMDB's P_BRANCH
                os.pwrite(file.fileno(), bytes(PAGE_BYTES), at)
    monkeypatch.setattr(data_file_checks, "THOROUGH_BYTES", 0)
    with pytest.raises(StoreCorrupted, match=r"page \d+ is damaged"):
        start(store)
    monkeypatch.setattr(data_file_checks, "BRANCHES_BYTES", 0)
    start(store)
    end_with(store, StoreCorrupted("a page is of the wrong kind"))
    with pytest.raises(StoreCorrupted, match=r"page \d+ is damaged"):
        start(store)


def test_a_damaged_catalog_stops_a_start_and_a_damaged_journal_does_not(store) -> None:
    flip_in_store(Path(store.path), b"<of the journal>")
    start(store)
    flip_in_store(Path(store.path), b"<of the catalog>")
    with pytest.raises(StoreCorrupted, match=r"metadata\.descriptors.* restore a backup"):
        start(store)


def test_a_member_starts_again_only_once_for_a_damaged_value(store) -> None:
    assert end_with(store, DamagedValue("group1.rows", b"one"))
    assert not end_with(store, DamagedValue("group1.rows", b"one"))
    assert end_with(store, DamagedValue("group1.rows", b"other"))
    assert not end_with(store, StorageError("the log failed"))
