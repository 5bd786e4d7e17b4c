"""Takes a test's own files out of the page cache."""

import os
from pathlib import Path

import pytest

from nodedb.runtime.system.page_cache import CachedPages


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
