"""Writes past the page cache and through it make one file."""

import errno
import fcntl
import os
from contextlib import closing
from pathlib import Path

import pytest

from nodedb.storage.files.log_file import RealLogDirectory
from nodedb.storage.files.wal_format import BLOCK_BYTES as BLOCK

WRITES = [(0, 40 * BLOCK), (BLOCK, BLOCK), (BLOCK + 5, 9), (0, 16 * BLOCK), (7, BLOCK), (0, BLOCK)]


@pytest.mark.parametrize("is_refused", [False, True])
def test_each_read_shows_all_writes_before_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, is_refused: bool
) -> None:
    def refuse(*_: object) -> None:
        raise OSError(errno.EINVAL, "no direct writes here")

    if is_refused:
        monkeypatch.setattr(fcntl, "fcntl", refuse)
    expected = bytearray()
    with closing(RealLogDirectory(str(tmp_path)).open("log", create=True)) as file:
        for number, (offset, size) in enumerate(WRITES, 1):
            expected[offset : offset + size] = data = bytes([number]) * size
            file.pwrite(data, offset)
            assert file.read(3, len(expected)) == expected[3:]
    assert (tmp_path / "log").read_bytes() == expected


def test_a_failed_write_is_not_tried_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail_once(*_: object) -> None:
        monkeypatch.undo()
        raise OSError(errno.EIO, "broken")

    with closing(RealLogDirectory(str(tmp_path)).open("log", create=True)) as file:
        monkeypatch.setattr(os, "pwrite", fail_once)
        with pytest.raises(OSError, match="broken"):
            file.pwrite(bytes(BLOCK), 0)
