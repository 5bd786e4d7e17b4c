"""A file that ends before its last page: sound if nothing there is in use, else refused."""

import os
from pathlib import Path

import lmdb
import pytest

from nodedb.runtime.errors import StoreCorrupted
from nodedb.storage.lmdb.environment import LmdbEnvironment

PAGE_BYTES = 4096


def opened(path: Path) -> LmdbEnvironment:
    return LmdbEnvironment(str(path), map_bytes=1 << 26, map_reserve_bytes=0)


def test_pages_that_were_never_written_are_not_missed(tmp_path: Path) -> None:
    with lmdb.open(str(tmp_path), lib_version=0) as env:
        for number in range(6):
            with env.begin(write=True) as txn:
                txn.put(b"kept", b"%d" % number)
        with env.begin(write=True) as txn:
            txn.put(b"gone", bytes(100_000))
            txn.delete(b"gone")
        assert (tmp_path / "data.mdb").stat().st_size <= env.info()["last_pgno"] * PAGE_BYTES
    environment = opened(tmp_path)
    with environment.lmdb.begin() as txn:
        assert txn.get(b"kept") == b"5"
    environment.close()


@pytest.mark.parametrize("pages", [2, 200])
def test_a_file_that_was_cut_is_refused(tmp_path: Path, pages: int) -> None:
    with lmdb.open(str(tmp_path), max_dbs=1, lib_version=0) as env:
        rows = env.open_db(b"rows")
        with env.begin(write=True, db=rows) as txn:
            for number in range(2000):
                txn.put(b"%05d" % number, bytes(500))
    os.truncate(tmp_path / "data.mdb", pages * PAGE_BYTES)
    with pytest.raises(StoreCorrupted, match=f"has {pages * PAGE_BYTES} bytes of"):
        opened(tmp_path)
