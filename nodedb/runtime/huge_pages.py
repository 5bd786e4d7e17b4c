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
import time
from threading import Thread
from typing import TYPE_CHECKING, Final

from nodedb.runtime.supervised import SupervisedTask
from nodedb.runtime.system.page_merging import merge_pages

if TYPE_CHECKING:
    from nodedb.runtime.timers import Timers

MEMORY_BYTES_MIN: Final = 1 << 30
"""A process with a lower limit has better uses for the few megabytes that merging costs."""
PERIOD_SECONDS: Final = 1.0
BUSY_SECONDS: Final = 0.25
"""A process is busy if it uses this much processor time in one period."""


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
