"""Finds the pages that a read will touch and that are not in memory, by a walk from a tree's root.

A walk reads only pages that are in memory, so it stops at a missing branch page, and has to be
repeated once that has come. It follows a commit, whereas reads go through the open transaction.
That does no harm: the pages that have changed since are in memory.

Nothing protects a walk from later commits or from damage, so it may read anything. It visits a
bounded number of pages, and gives up in silence at one that makes no sense.
"""

from __future__ import annotations

import contextlib
import struct
from bisect import bisect_left, bisect_right
from enum import Enum
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.storage.page_layout import BRANCH, DEPTH_MAX, IN_OVERFLOW, LEAF, NODE, PAGE, Tree

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from nodedb.runtime.system.page_cache import CachedPages

Range = tuple[bytes, bytes]
"""Half-open. If its start is its end, it stands for a lookup of that key."""

PAGES_MAX: Final = 2048
RANGE_PAGES_MAX: Final = 64
"""A walk visits ``PAGES_MAX`` pages at most, and so many more for each range or key."""
_FANOUT: Final = 100
"""A guess at the children of a branch page that cannot be read yet."""
_PROOF_KEYS: Final = 2
"""A read that does not find its key verifies so many on each side (``lmdb.seek``)."""
_SPARSE_SHARE: Final = 0.3
"""LMDB merges a leaf with its neighbour once a deletion leaves it less than a quarter full."""
_DENSE_KEYS: Final = 4
"""More keys of one leaf are not looked up singly."""
_NUMBER_BYTES: Final = 5
"""So much of a page number is read, which keeps a damaged one within the offsets of a file."""
_FLAGS_AT: Final = 4
_KEY_AT: Final = NODE.size
_ALL_ROWS: Final = 1 << 62


class Use(Enum):
    """What is about to be done with some keys, which decides the pages that they need."""

    READ = "read"
    """Their values are read or replaced."""
    DELETE = "delete"
    """They are read, and some may be removed."""
    PUT = "put"
    """They are new, and nothing is read."""


class SpaceTrees(NamedTuple):
    """The B-trees of a space in one commit."""

    keys: list[Tree]
    chunks: Tree | None
    chunks_in: Callable[[bytes], list[Range]]
    """Returns the ranges of ``chunks`` to which the values in some stored bytes refer."""


class PagedFile(NamedTuple):
    """The data file."""

    fd: int
    page_bytes: int
    cached: CachedPages


class TreePage:
    """A branch or a leaf. Its methods raise IndexError if it is damaged."""

    __slots__ = ("count", "data", "free_bytes", "offsets")

    def __init__(self, data: bytes, lower: int, upper: int) -> None:
        self.data = data
        self.offsets = memoryview(data)[PAGE.size : lower & ~1].cast("H")
        self.count = len(self.offsets)
        self.free_bytes = upper - lower

    def key_at(self, offset: int) -> bytes:
        """Return the key of the node at one of ``offsets``."""
        data, start = self.data, offset + _KEY_AT
        return data[start : start + data[start - 2] + (data[start - 1] << 8)]

    def child(self, at: int) -> int:
        """Return the page that a node of a branch leads to."""
        offset = self.offsets[at]
        return int.from_bytes(self.data[offset : offset + _NUMBER_BYTES], "little")

    def overflow_pages(self, at: int) -> range:
        """Return the pages in which the value of a leaf's node lies, if not in the leaf itself."""
        data, offset = self.data, self.offsets[at]
        size, flags, key_bytes = NODE.unpack_from(data, offset)
        if flags != IN_OVERFLOW:
            return range(0)
        start = offset + _KEY_AT + key_bytes
        first = int.from_bytes(data[start : start + _NUMBER_BYTES], "little")
        return range(first, first - (PAGE.size + size) // -len(data))

    def place_of(self, key: bytes) -> int:
        """Return how many nodes of a leaf lie before a key."""
        return bisect_left(self.offsets, key, key=self.key_at)

    def bytes_without(self, keys: Sequence[bytes]) -> int:
        """Return the bytes that a leaf would use without some keys, at the least."""
        used = len(self.data) - self.free_bytes
        for key in keys:
            if (at := self.place_of(key)) < self.count:
                size, _, key_bytes = NODE.unpack_from(self.data, self.offsets[at])
                used -= _KEY_AT + key_bytes + size
        return used

    def shares(self, ranges: Sequence[Range]) -> Iterator[tuple[int, int, Sequence[Range]]]:
        """Yield a branch's first and last child for each run of ranges that share them."""
        offsets, key_at, low = self.offsets, self.key_at, 0
        while low < len(ranges):
            # LMDB ignores the first key of a branch.
            at = bisect_right(offsets, ranges[low][0], 1, key=key_at) - 1
            if at + 1 == self.count:
                yield at, at, ranges[low:]
                return
            bound = key_at(offsets[at + 1])
            high = bisect_left(ranges, (bound,), low + 1)
            if (end := ranges[high - 1][1]) <= bound:
                yield at, at, ranges[low:high]
            else:
                if high - 1 > low:
                    yield at, at, ranges[low : high - 1]
                yield at, bisect_left(offsets, end, 1, key=key_at) - 1, ranges[high - 1 : high]
            low = high


class PageWalk:
    """One pass over ascending, disjoint ranges, for their first ``rows`` or their last."""

    def __init__(
        self,
        file: PagedFile,
        trees: SpaceTrees,
        *,
        rows: int = _ALL_ROWS,
        reverse: bool = False,
        use: Use = Use.READ,
        pages_max: int = PAGES_MAX,
    ) -> None:
        self.missing: list[int] = []
        self.unsure: list[Range] = []
        """The ranges that may need further pages once the missing ones have come."""
        self.has_met_long = False
        """A leaf had values that lie outside it."""
        self._file = file
        self._trees = trees
        self._rows = rows
        self._reverse = reverse
        self._use = use
        self._pages_left = pages_max
        self._rows_per_leaf = 1
        self._has_overflow = self._has_chunks = False
        self._is_one_read = False
        """It is for reading one key. That is not worth another walk for a neighbour of its leaf."""
        self._is_in_memory: dict[int, bool] = {}
        self._chunks: list[Range] = []

    @property
    def is_cut_short(self) -> bool:
        """Tell whether it has run into its limit of pages, so that more may be missing."""
        return self._pages_left <= 0

    def run(self, ranges: Sequence[Range]) -> list[int]:
        """Return the numbers of the missing pages."""
        trees, rows = self._trees, self._rows
        self._is_one_read = self._use is Use.READ and len(ranges) == 1
        self._pages_left += RANGE_PAGES_MAX * len(ranges)
        self._has_chunks = bool(trees.chunks and trees.chunks.depth) and self._use is not Use.PUT
        with contextlib.suppress(IndexError, struct.error):
            for tree in trees.keys:
                self._rows = rows
                self._visit(tree, ranges)
            if self._chunks and trees.chunks is not None:
                unsure, self.unsure = self.unsure, []
                self._rows, self._reverse, self._has_chunks = _ALL_ROWS, False, False
                self._visit(trees.chunks, sorted(set(self._chunks)))
                self.unsure = unsure
        return self.missing

    def _visit(self, tree: Tree, ranges: Sequence[Range]) -> None:
        if 0 < tree.depth <= DEPTH_MAX and tree.leaf_count and ranges:
            self._rows_per_leaf = max(tree.entry_count // tree.leaf_count, 1)
            self._has_overflow = tree.overflow_count > 0 and self._use is not Use.PUT
            root = tree.root % (1 << 8 * _NUMBER_BYTES)
            self._descend(root, tree.depth, ranges, None, is_inside=False)

    def _descend(
        self,
        number: int,
        depth: int,
        ranges: Sequence[Range],
        place: tuple[TreePage, int] | None,
        *,
        is_inside: bool,
    ) -> None:
        """Visit a subtree. ``place`` is its parent's node; ``is_inside``: one range covers it."""
        if not self._need(number):
            if depth > 1 or self._has_overflow or self._has_chunks or not self._is_one_read:
                self.unsure += ranges
            self._rows -= self._rows_per_leaf * _FANOUT ** (depth - 1) if is_inside else len(ranges)
            return
        if depth == 1 and self._use is Use.PUT:
            return
        data = self._file.cached.read(number * self._file.page_bytes, self._file.page_bytes)
        own, kind, lower, upper = PAGE.unpack_from(data)
        if (own, kind) != (
            number,
            LEAF if depth == 1 else BRANCH,
        ) or not PAGE.size < lower <= upper:
            return
        page = TreePage(data, lower, upper)
        if depth == 1:
            self._take_leaf(page, ranges, place, is_inside=is_inside)
            return
        step = -1 if self._reverse else 1
        shares = page.shares(ranges)
        for first, last, some in reversed(list(shares)) if self._reverse else shares:
            for at in range(first, last + 1)[::step]:
                if self._rows <= 0 or self._pages_left <= 0:
                    return
                is_whole = is_inside or first < at < last
                self._descend(page.child(at), depth - 1, some, (page, at), is_inside=is_whole)

    def _take_leaf(
        self,
        page: TreePage,
        ranges: Sequence[Range],
        place: tuple[TreePage, int] | None,
        *,
        is_inside: bool,
    ) -> None:
        """Count a leaf's rows, and look for the pages of their values and of their neighbours."""
        count, data = page.count, page.data
        self._rows_per_leaf = max(count, 1)
        has_chunks = self._has_chunks and bool(self._trees.chunks_in(data))
        has_long = has_chunks or (
            self._has_overflow and IN_OVERFLOW in [data[at + _FLAGS_AT] for at in page.offsets]
        )
        if is_inside and not has_long and count < self._rows:
            self._rows -= count
            return
        if has_long:
            self.unsure += ranges
            self.has_met_long = True
        is_sparse = self._use is Use.DELETE and (
            len(ranges) > _DENSE_KEYS
            or page.bytes_without([key for key, _ in ranges]) < _SPARSE_SHARE * len(data)
        )
        needs_left = needs_right = is_sparse
        if len(ranges) > _DENSE_KEYS and not has_long and ranges[0][0] == ranges[0][1]:
            ranges = ranges[0], ranges[-1]
        for start, end in ranges[::-1] if self._reverse else ranges:
            low, high, margin = self._rows_in(page, start, end)
            needs_left |= low < margin
            # After a leaf's last key is deleted, LMDB's cursor moves on to the next leaf.
            needs_right |= high + (margin or self._use is Use.DELETE) > count
            if has_long:
                for at in range(max(low - margin, 0), min(high + margin, count)):
                    self._take_value(page, at, has_chunks=has_chunks and low <= at < high)
        if place is not None:
            parent, at = place
            if needs_left and at:
                self._need(parent.child(at - 1))
            if needs_right and at + 1 < parent.count:
                self._need(parent.child(at + 1))

    def _rows_in(self, page: TreePage, start: bytes, end: bytes) -> tuple[int, int, int]:
        """Return the nodes of a leaf that a read returns, and how many it verifies on each side."""
        low = page.place_of(start)
        if start == end:
            is_there = low < page.count and page.key_at(page.offsets[low]) == start
            return low, low + is_there, 0 if is_there else _PROOF_KEYS
        high = page.place_of(end)
        count = max(min(high - low, self._rows), 0)
        self._rows -= count
        return (high - count, high, 1) if self._reverse else (low, low + count, 1)

    def _take_value(self, page: TreePage, at: int, *, has_chunks: bool) -> None:
        data, offset = page.data, page.offsets[at]
        size, flags, key_bytes = NODE.unpack_from(data, offset)
        if flags == IN_OVERFLOW:
            for number in page.overflow_pages(at)[: max(self._pages_left, 0)]:
                self._need(number)
        elif has_chunks:
            start = offset + _KEY_AT + key_bytes
            self._chunks += self._trees.chunks_in(data[start : start + size])

    def _need(self, number: int) -> bool:
        """Note that a page is needed, and tell whether it is in memory."""
        self._pages_left -= 1
        is_in_memory = self._is_in_memory.get(number)
        if is_in_memory is None:
            file = self._file
            is_in_memory = file.cached.states(number * file.page_bytes, 1) != b"\0"
            self._is_in_memory[number] = is_in_memory
            if not is_in_memory:
                self.missing.append(number)
        return is_in_memory
