"""Which memory goes into huge pages, and when."""

import ctypes
import mmap
from types import SimpleNamespace
from unittest.mock import Mock

from nodedb.runtime import huge_pages
from nodedb.runtime.huge_pages import BUSY_SECONDS, PERIOD_SECONDS
from nodedb.runtime.system import page_merging
from nodedb.runtime.system.page_merging import HUGE_PAGE_BYTES
from tests.unit.nodedb.txn.simulation import SimulatedTimers


def test_only_filled_blocks_are_chosen():
    with mmap.mmap(-1, 4 * HUGE_PAGE_BYTES, flags=mmap.MAP_PRIVATE) as memory:
        if page_merging.are_allowed():
            memory.madvise(mmap.MADV_NOHUGEPAGE)  # Some systems fill a block at its first byte.
        start = ctypes.addressof(ctypes.c_char.from_buffer(memory))
        offset = -start % HUGE_PAGE_BYTES
        memory.seek(offset)
        memory.write(b"x" * (HUGE_PAGE_BYTES * 3 // 2))
        chosen = [
            at - start for at in page_merging.filled_blocks() if 0 <= at - start < len(memory)
        ]
    assert chosen == [offset]


def test_pages_are_merged_once_and_not_while_idle(monkeypatch):
    timers, thread, used = SimulatedTimers(), Mock(), Mock(return_value=0.0)
    monkeypatch.setattr(huge_pages, "Thread", thread)
    monkeypatch.setattr(huge_pages, "time", SimpleNamespace(process_time=used))
    huge_pages.merge_once_busy(timers)
    for seconds, count in ((BUSY_SECONDS / 2, 0), (BUSY_SECONDS, 1)):
        for _ in range(5):
            used.return_value += seconds
            timers.advance(PERIOD_SECONDS)
        assert thread.call_count == count


def test_the_system_may_forbid_huge_pages(tmp_path):
    setting = tmp_path / "enabled"
    assert not page_merging.are_allowed(setting)
    setting.write_text("always madvise [never]\n")
    assert not page_merging.are_allowed(setting)
    setting.write_text("always [madvise] never\n")
    assert page_merging.are_allowed(setting)
