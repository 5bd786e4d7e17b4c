"""Moves the heap of a busy process into huge pages.

One statement touches code objects, types and dictionaries that are scattered over some 80 MB. With
pages of 4 kB the processor spends several per cent of its time translating their addresses, most
of all in a virtual machine. Linux 6.1 and later can merge small pages on request
(``MADV_COLLAPSE`` in ``madvise(2)``).

A process asks once, and only for memory that it has nearly filled. Unlike transparent huge pages
for all memory, this hardly makes it larger, and no later allocation waits for a huge page.
"""

from __future__ import annotations

import contextlib
import ctypes
import time
from mmap import PAGESIZE
from pathlib import Path
from threading import Thread
from typing import TYPE_CHECKING, Final

from nodedb.runtime.supervised import SupervisedTask

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.runtime.timers import Timers

HUGE_PAGE_BYTES: Final = 2 << 20
MEMORY_BYTES_MIN: Final = 1 << 30
"""A process with a lower limit has better uses for the few megabytes that merging costs."""
PERIOD_SECONDS: Final = 1.0
BUSY_SECONDS: Final = 0.25
"""A process is busy if it uses this much processor time in one period."""
SYSTEM_SETTING: Final = Path("/sys/kernel/mm/transparent_hugepage/enabled")
_FILLED_SHARE: Final = 7 / 8
_MADV_COLLAPSE: Final = 25


def are_allowed(setting: Path = SYSTEM_SETTING) -> bool:
    """Tell whether the machine's operator permits huge pages; the kernel itself would not ask."""
    try:
        return "[never]" not in setting.read_text(encoding="ascii")
    except OSError:
        return False


def merge_once_busy(timers: Timers) -> None:
    """Merge the heap's pages after the first period in which the process is busy."""
    before = time.process_time()

    def check() -> None:
        nonlocal before
        if time.process_time() - before < BUSY_SECONDS:
            before = time.process_time()
            task.schedule(PERIOD_SECONDS)
            return
        # The kernel may have to compact memory first, so the loop must not wait for it.
        with contextlib.suppress(RuntimeError):  # The process may start no further thread.
            Thread(target=merge_pages, name="huge pages", daemon=True).start()

    task = SupervisedTask(timers, "huge pages", check)
    task.schedule(PERIOD_SECONDS)


def merge_pages() -> None:
    """Ask the kernel for huge pages. Where it refuses, the small ones stay."""
    madvise = ctypes.CDLL(None).madvise
    madvise.argtypes = (ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int)
    with contextlib.suppress(OSError):
        for address in filled_blocks():
            madvise(address, HUGE_PAGE_BYTES, _MADV_COLLAPSE)


def filled_blocks() -> Iterator[int]:
    """Yield the addresses at which a huge page would replace mostly resident small ones."""
    mincore = ctypes.CDLL(None).mincore
    mincore.argtypes = (ctypes.c_void_p, ctypes.c_size_t, ctypes.c_char_p)
    resident = ctypes.create_string_buffer(HUGE_PAGE_BYTES // PAGESIZE)
    for start, end in _anonymous_mappings():
        first = start + -start % HUGE_PAGE_BYTES
        for address in range(first, end - HUGE_PAGE_BYTES + 1, HUGE_PAGE_BYTES):
            is_mapped = mincore(address, HUGE_PAGE_BYTES, resident) == 0
            if is_mapped and resident.raw.count(1) >= _FILLED_SHARE * len(resident):
                yield address


def _anonymous_mappings() -> Iterator[tuple[int, int]]:
    for line in Path("/proc/self/maps").read_bytes().splitlines():
        addresses, permissions, _, _, inode, *_ = line.split()
        if permissions == b"rw-p" and inode == b"0":
            start, end = addresses.split(b"-")
            yield int(start, 16), int(end, 16)
