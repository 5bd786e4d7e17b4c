"""Reads several sorted sources as one, a stretch of keys at a time.

No state outlives a stretch, so the sources may change between two of them.
"""

from __future__ import annotations

from bisect import bisect_left
from itertools import chain
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final

from nodedb.storage.spill.runs import PAGE_KEYS, RunPage

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.storage.spill.runs import Source

STRETCH_BYTES: Final = 4 << 20
"""Pages that an earlier stretch has begun do not count: with many runs they would fill it alone."""


def next_stretch(
    sources: Sequence[Source], start: bytes, end: bytes, limit: int, *, reverse: bool
) -> tuple[list[RunPage], bytes]:
    """Return about the first ``limit`` writes of [start, end), and the bound that they reach.

    The pages are in the order of their sources, and have all writes up to that bound.
    """
    coming = [(n[0], at, n[1]) for at, each in enumerate(sources) if (n := next(each, None))]
    # Each source costs a page that the last stretch has begun, so as many new ones are read.
    pages_min = 2 * len(coming) - 1
    taken: list[tuple[int, RunPage]] = []
    count = byte_count = 0
    while coming:
        coming.sort(reverse=not reverse)
        edge, at, load = coming.pop()
        if edge <= start if reverse else edge >= end:
            break
        is_enough = byte_count >= STRETCH_BYTES or (count >= limit and len(taken) >= pages_min)
        if is_enough and start < edge < end:
            start, end = (edge, end) if reverse else (start, edge)
            break
        page = load()
        if edge <= end if reverse else edge >= start:
            byte_count += page.byte_count
        taken.append((at, page))
        low, high = bisect_left(page.keys, start), bisect_left(page.keys, end)
        if high - low > limit and reverse:
            start = page.keys[high - limit]
        elif high - low > limit:
            end = page.keys[low + limit - 1] + b"\0"
        count += high - low
        if following := next(sources[at], None):
            coming.append((following[0], at, following[1]))
    taken.sort(key=itemgetter(0))
    pages = [_within(page, start, end) for _, page in taken]
    if count > 2 * (enough := max(limit, PAGE_KEYS * len(pages))):
        return _shortened(pages, start, end, enough, reverse=reverse)
    return pages, start if reverse else end


def _shortened(
    pages: list[RunPage], start: bytes, end: bytes, limit: int, *, reverse: bool
) -> tuple[list[RunPage], bytes]:
    """Keep about ``limit`` writes of a stretch, to which each resident page may give as many."""
    keys = max((page.keys for page in pages), key=len)
    kept = max(len(keys) * limit // max(sum(len(page.keys) for page in pages), 1), 1)
    if kept < len(keys):
        start, end = (keys[-kept], end) if reverse else (start, keys[kept - 1] + b"\0")
    return [_within(page, start, end) for page in pages], start if reverse else end


def _within(page: RunPage, start: bytes, end: bytes) -> RunPage:
    keys = page.keys
    if not keys or (start <= keys[0] and keys[-1] < end):
        return page
    return page.part(bisect_left(keys, start), bisect_left(keys, end))


def newest_of(pages: Sequence[RunPage], *, reverse: bool) -> tuple[Sequence[bytes], Sequence[Any]]:
    """Return the keys of a stretch in order, each with its last value."""
    if len(pages) == 1 and type(pages[0].positions) is range and not reverse:
        return pages[0].keys, pages[0].values  # An ascending batch, as it came.
    newest: dict[bytes, Any] = {}
    for page in pages:
        newest.update(zip(page.keys, page.values, strict=True))
    keys = sorted(newest, reverse=reverse)
    return keys, list(map(newest.__getitem__, keys))


def all_of(pages: Sequence[RunPage]) -> RunPage | None:
    """Return all writes of a stretch as one page, or None if it has none."""
    writes = chain.from_iterable(zip(p.keys, p.positions, p.values, strict=True) for p in pages)
    if not (ordered := sorted(writes, key=itemgetter(0))):
        return None
    keys, positions, values = (tuple(map(itemgetter(at), ordered)) for at in range(3))
    return RunPage(keys, positions, values, sum(page.byte_count for page in pages))
