"""Takes a test's own files out of the page cache."""

import ctypes
import os
from pathlib import Path

import pytest

from nodedb.runtime.system.page_cache import CachedPages

_CACHESTAT = 451
"""The number of that system call, which Linux has since 6.5."""


def evict(path: Path) -> None:
    """Make a file cold. No process may have it mapped. Skips the test on a file system in memory."""
    descriptor = os.open(path, os.O_RDONLY)
    cached = CachedPages(descriptor, 1)
    try:
        os.fsync(descriptor)
        os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)
        if cached.states(0, 1) != b"\0":
            pytest.skip("this file system keeps its files in memory")
    finally:
        cached.close()
        os.close(descriptor)


class Reclaiming:
    """Tells whether the kernel may have taken pages of an evicted file out of memory by itself.

    Some virtual machines do that every few seconds to pages that were read but are not mapped yet,
    although memory is free. Such a page counts as evicted, and as a refault once it is read again.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._refaults = _refaults()

    @property
    def has_happened(self) -> bool:
        if self._refaults is None:
            return False
        whole, counts = (ctypes.c_uint64 * 2)(), (ctypes.c_uint64 * 5)()
        with self._path.open("rb") as file:
            ctypes.CDLL(None).syscall(_CACHESTAT, file.fileno(), whole, counts, 0)
        _cached, _dirty, _in_writeback, evicted, _recently_evicted = counts
        return evicted > 0 or _refaults() != self._refaults


def _refaults() -> str | None:
    counts = Path("/proc/vmstat")
    lines = counts.read_text().splitlines() if counts.exists() else []
    return dict(map(str.split, lines)).get("workingset_refault_file")
