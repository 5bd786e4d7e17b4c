"""Has Linux merge this process's small pages into huge ones. Other systems keep the small ones."""

from __future__ import annotations

import contextlib
import ctypes
from mmap import PAGESIZE
from pathlib import Path
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterator

HUGE_PAGE_BYTES: Final = 2 << 20
SYSTEM_SETTING: Final = Path("/sys/kernel/mm/transparent_hugepage/enabled")
_FILLED_SHARE: Final = 7 / 8
_MADV_COLLAPSE: Final = 25


def are_allowed(setting: Path = SYSTEM_SETTING) -> bool:
    """Tell whether the machine's operator permits huge pages; the kernel itself would not ask."""
    try:
        return "[never]" not in setting.read_text(encoding="ascii")
    except OSError:
        return False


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
