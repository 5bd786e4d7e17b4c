"""Takes a test's own files out of the page cache, and tells what has become of their pages."""

import ctypes
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from nodedb.runtime.system.page_cache import PAGE_BYTES, CachedPages, major_faults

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


def written_page_count(path: Path) -> int:
    """Count a file's pages without its holes, which LMDB leaves where it has freed a new page."""
    with path.open("rb") as file:
        cached = CachedPages(file.fileno(), 1)
        return sum(not cached.is_hole(at) for at in range(0, path.stat().st_size, PAGE_BYTES))


class PageHistory:
    """What the kernel has done with the pages of one file since ``evict``.

    Some virtual machines take pages that were read but are not mapped yet out of memory every few
    seconds, although memory is free. The kernel remembers such a page until it is read again.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._has_lost_pages = False

    def read_count(self) -> int | None:
        """Count the pages that have been read or written, whether or not they are still in memory.

        So only the first read of a page raises the count. None if the kernel does not tell.
        """
        if sys.platform != "linux":
            return None
        whole, counts = (ctypes.c_uint64 * 2)(), (ctypes.c_uint64 * 5)()
        with self._path.open("rb") as file:
            if ctypes.CDLL(None).syscall(_CACHESTAT, file.fileno(), whole, counts, 0):
                return None
        cached, _dirty, _in_writeback, evicted, _recently_evicted = counts
        self._has_lost_pages |= evicted > 0
        return cached + evicted

    def has_lost_pages(self) -> bool:
        """Tell whether the kernel has been seen to take pages of this file out of memory."""
        self.read_count()
        return self._has_lost_pages


@contextmanager
def without_faults(history: PageHistory) -> Iterator[None]:
    """Require that this thread waits for no page of a file, unless the kernel had taken it away."""
    read_count, faults = history.read_count(), major_faults()
    yield
    if waits := major_faults() - faults:
        assert read_count is not None, f"{waits} major faults"
        unfetched = history.read_count() - read_count
        assert unfetched <= 0, f"{waits} major faults, and {unfetched} pages that nobody had read"
