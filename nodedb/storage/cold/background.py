"""Fetching for work that goes over many rows in batches, behind the clients.

Such work asks its ``Space`` before each batch, and learns how long that batch may be::

    count = await space.pages.await_rows(position, end, BATCH_ROWS)
    items = space.scan(position, end, count)

While the whole file is in memory that neither waits nor shortens the batch. Otherwise anything may
have changed meanwhile, so the work checks afterwards whether it may go on (PROTOCOL rule 188).
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Final, Protocol

from nodedb.runtime.errors import DamagedValue
from nodedb.storage.cold.pages import BACKGROUND_LANES, ColdPages, SpacePages, no_trees
from nodedb.storage.cold.walk import PagedFile, PageWalk, Use

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from nodedb.runtime.waiter import Interrupts
    from nodedb.storage.cold.fetch import PageFetch

UNFETCHED_MAX: Final = 16
"""Work that cannot wait goes to so many places in a step, while pages may be missing."""
_SHORTENING: Final = 4
"""A batch with more pages than one walk visits is divided by this until it fits."""


class BackgroundPages(SpacePages):
    """The pages of one space, with the waits of background work."""

    __slots__ = ()

    @property
    def may_miss(self) -> bool:
        """False while the whole file is known to be in memory."""
        return self._pages.may_miss

    def fetch_rows(
        self, start: bytes, end: bytes, rows: int, interrupts: Interrupts | None = None
    ) -> PageFetch | None:
        """Fetch the first rows of a range, for a caller that waits later or not at all."""
        if not self._pages.may_miss:
            return None
        return self.fetch_ranges([(start, end)], rows, interrupts, is_background=True)

    async def await_rows(self, start: bytes, end: bytes, rows: int) -> int:
        """Wait for the first rows of a range. Return how many those are: fewer if they are wide."""

        def find(file: PagedFile) -> list[int]:
            nonlocal rows
            while True:
                walk = PageWalk(file, self._trees(), rows=rows)
                missing = walk.run([(start, end)])
                if rows <= 1 or not walk.is_cut_short:
                    return missing
                rows = max(rows // _SHORTENING, 1)

        pages = self._pages
        if pages.may_miss and start < end and (fetch := pages.fetch(find, None, BACKGROUND_LANES)):
            await fetch.wait()
        return rows

    async def await_keys(self, keys: Iterable[bytes], use: Use = Use.READ) -> None:
        """Wait for what some keys need."""
        if self._pages.may_miss and (fetch := self.fetch_keys(keys, use=use, is_background=True)):
            await fetch.wait()


class KeysWithPages(Protocol):
    """The part of a ``Space`` that ``await_front`` uses."""

    @property
    def pages(self) -> BackgroundPages:
        """What fetches its pages."""

    def scan_keys(self, start: bytes, end: bytes, limit: int, /) -> list[bytes]:
        """Return the first keys of a range."""


async def await_front(space: KeysWithPages, start: bytes, end: bytes, rows: int) -> int:
    """Do as ``await_rows``, for work that removes the first rows of a range again and again.

    A walk follows the last commit, which still has the rows that were removed since.
    """
    pages = space.pages
    if not pages.may_miss:
        return rows
    await pages.await_keys([start], Use.PUT)
    with suppress(DamagedValue):  # The work itself deals with it.
        start = min(space.scan_keys(start, end, 1), default=end)
    return await pages.await_rows(start, end, rows)


async def await_pages(pages: ColdPages, numbers: Sequence[int]) -> None:
    """Wait for pages by their numbers, for work that follows the trees itself."""

    def find(file: PagedFile) -> list[int]:
        return [each for each in numbers if file.cached.states(each * file.page_bytes, 1) == b"\0"]

    if pages.may_miss and (fetch := pages.fetch(find, None, BACKGROUND_LANES, rounds=1)):
        await fetch.wait()


IN_MEMORY: Final = BackgroundPages(ColdPages(), no_trees)
"""For a space that is in memory, or is read without an event loop."""
