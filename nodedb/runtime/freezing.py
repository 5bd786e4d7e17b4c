"""Keeps a large cache out of the garbage collector's full passes (ADR 0157).

A pass over a gigabyte of plans stops the process for longer than a leader may be silent. So after
each ``STEP_BYTES`` of new entries, what has survived a pass is frozen. Reference counts still free
frozen objects. Cycles among them wait until the cache is small again, as it becomes when memory
runs short.
"""

from __future__ import annotations

import gc
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from nodedb.runtime.sized_cache import SizedCache

LARGE_BYTES: Final = 128 << 20
STEP_BYTES: Final = 64 << 20


class Freezer:
    """Freezes and thaws the process's objects as one cache grows and shrinks."""

    def __init__(self, cache: SizedCache) -> None:
        self._cache = cache
        self._frozen_at = 0
        """The cache's ``proven_total`` at the last freeze; 0 while nothing of it is frozen."""

    def look(self) -> None:
        """Freeze or thaw, if it is time to."""
        cache = self._cache
        if cache.proven_total - self._frozen_at >= STEP_BYTES and cache.byte_count >= LARGE_BYTES:
            gc.collect()
            gc.freeze()
            self._frozen_at = cache.proven_total
        elif self._frozen_at and cache.byte_count < LARGE_BYTES // 2:
            gc.unfreeze()
            gc.collect()
            self._frozen_at = 0
