"""Finds out, a piece at a time, whether the whole data file is in memory; and may read it in."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.runtime.system.page_cache import PAGE_BYTES

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.storage.cold.walk import PagedFile

PIECE_BYTES: Final = 4 << 20
STEP_PIECES: Final = 32
"""One step looks at so many pieces, which takes about a millisecond."""
HOLES_MAX: Final = 256
_STRIDE: Final = 0.618
"""The part of the file between two samples, which spreads any number of them evenly."""


class Sweep:
    """Passes over the pages in use, again and again.

    During its first pass it may hand the offsets of missing pages to ``preload``, which calls
    ``step`` when they have come. In later passes it stays at a missing page, which costs little.
    """

    def __init__(
        self,
        file: PagedFile,
        used_bytes: Callable[[], int],
        preload: Callable[[list[int]], None] | None = None,
    ) -> None:
        self.is_spoiled = False
        """A page was found missing during this pass, perhaps behind it."""
        self._cached = file.cached
        self._used_bytes = used_bytes
        self._preload = preload
        self._offset = 0
        self._sampled = 0.0

    def finds_evicted(self) -> bool:
        """Sample one piece. A file that only grows at its end loses old pages without a fault."""
        end = self._used_bytes()
        self._sampled = (self._sampled + _STRIDE) % 1
        start = int(self._sampled * end) // PIECE_BYTES * PIECE_BYTES
        states = self._cached.states(start, min(PIECE_BYTES, end - start) // PAGE_BYTES)
        missing = {states.find(0), states.rfind(0)} - {-1}
        return not all(self._cached.is_hole(start + at * PAGE_BYTES) for at in missing)

    def step(self) -> bool:
        """Go on; True at the end of a pass that has found every page in memory."""
        end, holes_left = self._used_bytes(), HOLES_MAX
        for _ in range(STEP_PIECES):
            start = self._offset
            if start >= end:
                is_whole, self.is_spoiled = not self.is_spoiled, False
                self._offset, self._preload = 0, None
                return is_whole
            stop = min(start - start % PIECE_BYTES + PIECE_BYTES, end)
            states = self._cached.states(start, -(-(stop - start) // PAGE_BYTES))
            at = states.find(0)
            if at >= 0 and self._preload is not None:
                self._offset, self.is_spoiled = stop, True
                self._preload([start + n * PAGE_BYTES for n, has in enumerate(states) if not has])
                return False
            while at >= 0:
                # LMDB does not write a page that it has taken and freed within one transaction.
                self._offset = start + at * PAGE_BYTES
                holes_left -= 1
                if holes_left < 0 or not self._cached.is_hole(self._offset):
                    return False
                at = states.find(0, at + 1)
            self._offset = start + len(states) * PAGE_BYTES
        return False
