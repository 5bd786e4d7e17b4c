"""Fetches whole trees ahead of a thread that reads them through the map, as LMDB's copy does.

Without read-around that thread would wait for the disk once for each page. It goes through the
trees depth first, so the pages are fetched in that order, a bounded distance ahead of it.
"""

from __future__ import annotations

import struct
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from nodedb.storage.cold.background import await_pages
from nodedb.storage.lmdb.page_use import CommittedPages
from nodedb.storage.page_layout import DEPTH_MAX

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator

    from nodedb.storage.cold.pages import ColdPages
    from nodedb.storage.page_layout import Tree

AHEAD_BYTES: Final = 32 << 20
BATCH_PAGES: Final = 256


async def fetch_ahead_of(
    pages: ColdPages,
    trees: list[Tree],
    read_bytes: Callable[[], int | None],
    pause: Callable[[float], Awaitable[None]],
    pause_seconds: float,
) -> None:
    """Keep ahead of a reader, which tells how far it has got, or None once it has ended."""
    if (file := pages.file) is None:
        return
    committed, fetched_bytes = CommittedPages(file, reads_cold=True), 0
    for tree in trees:
        if not (tree.leaf_count and 0 < tree.depth <= DEPTH_MAX):
            continue
        for numbers in _batches(committed, [tree.root], tree.depth, tree):
            while (done := read_bytes()) is not None and fetched_bytes > done + AHEAD_BYTES:
                await pause(pause_seconds)
            await await_pages(pages, numbers)
            await pause(0)
            if read_bytes() is None or pages.file is not file:  # Another copy may have begun.
                return
            fetched_bytes += len(numbers) * file.page_bytes


def _batches(
    committed: CommittedPages, numbers: list[int], depth: int, tree: Tree
) -> Iterator[list[int]]:
    """Yield some pages of one level, and once they have come, those below them."""
    yield numbers
    if depth == 1 and not tree.overflow_count:
        return
    values: list[int] = []
    for number in numbers:
        if (page := committed.read(number, depth)) is None:
            continue
        with suppress(IndexError, struct.error):  # The reader meets the damage itself.
            if depth > 1:
                children = list(map(page.child, range(page.count)))
                yield from _batches(committed, children, depth - 1, tree)
            else:
                for at in range(page.count):
                    values += page.overflow_pages(at)[:BATCH_PAGES]
        if len(values) >= BATCH_PAGES:
            yield values
            values = []
    if values:
        yield values
