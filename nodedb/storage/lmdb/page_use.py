"""How the pages of a range of keys are used, from a bounded sample of the last commit's pages.

Each function reads within one call, during which no commit can reuse a page. Damage makes a page
count as empty; finding it is the job of ``page_check`` and of the checksums.
"""

from __future__ import annotations

import os
import struct
from bisect import bisect_left, bisect_right
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.storage.checksums import CHECKSUM_BYTES
from nodedb.storage.cold.walk import TreePage
from nodedb.storage.lmdb.value_chunks import chunk_bytes_max, chunked_bytes
from nodedb.storage.page_layout import BRANCH, DEPTH_MAX, IN_OVERFLOW, LEAF, NODE, PAGE

if TYPE_CHECKING:
    from nodedb.storage.cold.walk import PagedFile
    from nodedb.storage.page_layout import Tree

SAMPLE_PAGES: Final = 32
"""So many pages are read of each level, besides the two at the ends of the range."""
RUN_LEAVES: Final = 48
"""Packing so many takes a few milliseconds."""
LOOSE_SHARE: Final = 0.75
"""Leaves are worth packing if they are less full. Random inserts leave them 69 % full."""
_RUN_LEAVES_MIN: Final = 4
_GLANCE_STRIDE: Final = 8
_GLANCE_SHARE: Final = 0.82
"""If every eighth leaf of a run is so full, the others are not read."""
_GOLDEN: Final = 0.6180339887
_OFFSET_BYTES: Final = 2
_PAGE_NUMBER_BYTES: Final = 8
_CHUNK_NODE_BYTES: Final = 30
_DAMAGE: Final = IndexError, struct.error


class CommittedPages:
    """Reads pages from the file. Unless ``reads_cold``, those not in memory are only listed."""

    def __init__(self, file: PagedFile, *, reads_cold: bool) -> None:
        self.page_bytes = file.page_bytes
        self.missing: list[int] = []
        self._file = file
        self._reads_cold = reads_cold

    def read(self, number: int, depth: int) -> TreePage | None:
        """Return a page that is so many levels high; None if it is missing or damaged."""
        file = self._file
        try:
            if not self._reads_cold and file.cached.states(number * file.page_bytes, 1) == b"\0":
                self.missing.append(number)
                return None
            data = os.pread(file.fd, file.page_bytes, number * file.page_bytes)
            own, kind, lower, upper = PAGE.unpack_from(data)
        except (OSError, struct.error):
            return None
        is_sound = (own, kind) == (number, LEAF if depth == 1 else BRANCH)
        return TreePage(data, lower, upper) if is_sound and PAGE.size + 1 < lower <= upper else None


class PageUse:
    """Sums of bytes. An entry counts with its key, its checksums and LMDB's node."""

    def __init__(self, empty_bytes: int) -> None:
        """Values of ``empty_bytes`` are counted apart."""
        self.page_bytes = 0.0
        self.entry_bytes = 0.0
        self.empty_entry_bytes = 0.0
        """The part of ``entry_bytes`` that belongs to such values."""
        self._empty_bytes = empty_bytes

    def add_range(self, pages: CommittedPages, trees: list[Tree], start: bytes, end: bytes) -> None:
        """Add [start, end) of a space's trees, of which only the first has checksums."""
        for number, tree in enumerate(trees):
            if tree.leaf_count and 0 < tree.depth <= DEPTH_MAX:
                empty_bytes = self._empty_bytes + (0 if number else CHECKSUM_BYTES)
                try:
                    self._add_tree(pages, tree, (start, end), empty_bytes)
                except _DAMAGE:
                    continue

    def _add_tree(
        self, pages: CommittedPages, tree: Tree, keys: tuple[bytes, bytes], empty_bytes: int
    ) -> None:
        level = [_Visit(tree.root, 1.0, has_start=True, has_end=True)]
        for depth in range(tree.depth, 1, -1):
            self.page_bytes += pages.page_bytes * sum(
                [each.weight for each in level if not (each.has_start or each.has_end)]
            )
            level = _next_level(pages, level, depth, *keys)
        for visit in level:
            if (leaf := pages.read(visit.number, 1)) is not None:
                self._add_leaf(leaf, keys, visit.weight, empty_bytes)

    def _add_leaf(
        self, leaf: TreePage, keys: tuple[bytes, bytes], weight: float, empty_bytes: int
    ) -> None:
        """Add a leaf's keys within a range, with their share of the leaf and their long values."""
        data, page_bytes = leaf.data, len(leaf.data)
        inside = empty = outside = outside_pages = 0
        for offset in leaf.offsets[leaf.place_of(keys[0]) : leaf.place_of(keys[1])]:
            size, flags, key_bytes = NODE.unpack_from(data, offset)
            value_at = offset + NODE.size + key_bytes
            if flags == IN_OVERFLOW:
                outside += size
                outside_pages += -(-(PAGE.size + size) // page_bytes) * page_bytes
                size = _PAGE_NUMBER_BYTES
            elif length := chunked_bytes(data, value_at, size):
                outside += length
                outside_pages += _chunks_take(length, page_bytes)
            node_bytes = (NODE.size + _OFFSET_BYTES + key_bytes + size + 1) & ~1
            inside += node_bytes
            if size == empty_bytes:
                empty += node_bytes
        used = max(page_bytes - PAGE.size - leaf.free_bytes, inside, 1)
        self.page_bytes += weight * (page_bytes * inside / used + outside_pages)
        self.entry_bytes += weight * (inside + outside)
        self.empty_entry_bytes += weight * empty


def _chunks_take(length: int, page_bytes: int) -> int:
    """Return the room for a value's chunks. A last one of under half a page lies in a leaf."""
    whole, rest = divmod(length, chunk_bytes_max(page_bytes))
    last = page_bytes if 2 * rest > page_bytes else rest
    return whole * page_bytes + last + (whole + 1) * _CHUNK_NODE_BYTES


class _Visit(NamedTuple):
    """A page that stands for ``weight`` pages, and which ends of the range may lie below it."""

    number: int
    weight: float
    has_start: bool = False
    has_end: bool = False


def _next_level(
    pages: CommittedPages, level: list[_Visit], depth: int, start: bytes, end: bytes
) -> list[_Visit]:
    """Return the children at the ends of a range, and a sample of those between them."""
    ends: list[_Visit] = []
    runs: list[tuple[TreePage, range, float]] = []
    for number, weight, has_start, has_end in level:
        if (page := pages.read(number, depth)) is None:
            continue
        # LMDB ignores the first key of a branch.
        first = bisect_right(page.offsets, start, 1, key=page.key_at) - 1 if has_start else 0
        last = (bisect_left(page.offsets, end, 1, key=page.key_at) if has_end else page.count) - 1
        if has_start:
            ends.append(_Visit(page.child(first), 1.0, True, has_end and first == last))  # noqa: FBT003  fields
        if has_end and not (has_start and first == last):
            ends.append(_Visit(page.child(last), 1.0, has_end=True))
        runs.append((page, range(first + has_start, last + 1 - has_end), weight))
    return ends + _sample(runs)


def _sample(runs: list[tuple[TreePage, range, float]]) -> list[_Visit]:
    """Choose children evenly by weight. The same pages give the same choice."""
    if sum([len(places) for _, places, _ in runs]) <= SAMPLE_PAGES:
        return [_Visit(page.child(at), weight) for page, places, weight in runs for at in places]
    share = sum([len(places) * weight for _, places, weight in runs]) / SAMPLE_PAGES
    marks = [(count + (count + 1) * _GOLDEN % 1) * share for count in range(SAMPLE_PAGES)]
    chosen: list[_Visit] = []
    passed = 0.0
    for page, places, weight in runs:
        reached = passed + len(places) * weight
        for mark in marks[bisect_left(marks, passed) : bisect_left(marks, reached)]:
            at = places[min(int((mark - passed) / weight), len(places) - 1)]
            chosen.append(_Visit(page.child(at), share))
        passed = reached
    return chosen


class LeafRun(NamedTuple):
    """The keys of some neighbouring leaves; ``end`` is None behind the last leaf."""

    start: bytes
    end: bytes | None
    leaf_count: int
    is_loose: bool
    """They are all in memory, and worth packing."""


def leaf_run_at(pages: CommittedPages, tree: Tree, position: bytes) -> LeafRun:
    """Return the leaves from the one that has a key on; all of a branch that cannot be read."""
    number, start = tree.root, b""
    end: bytes | None = None
    try:
        for depth in range(min(tree.depth, DEPTH_MAX), 1, -1):
            if (page := pages.read(number, depth)) is None:
                break
            at = bisect_right(page.offsets, position, 1, key=page.key_at) - 1
            count, is_loose = _judge(pages, page, at) if depth == 2 else (1, False)
            start = page.key_at(page.offsets[at]) if at else start
            end = page.key_at(page.offsets[at + count]) if at + count < page.count else end
            if end is not None and end <= position:  # The page is damaged.
                return LeafRun(start, None, 0, is_loose=False)
            if depth == 2:
                return LeafRun(start, end, count, is_loose)
            number = page.child(at)
    except _DAMAGE:
        pass
    return LeafRun(start, end, 0, is_loose=False)


def _judge(pages: CommittedPages, branch: TreePage, first: int) -> tuple[int, bool]:
    """Return how many children of a branch make the next run, and whether it is loose."""
    left = branch.count - first
    count = -(-left // -(-left // RUN_LEAVES))
    numbers = [branch.child(at) for at in range(first, first + count)]
    glanced = [pages.read(number, 1) for number in numbers[::_GLANCE_STRIDE]]
    if _fill(glanced) > _GLANCE_SHARE:
        return count, False
    leaves = [pages.read(number, 1) for number in numbers]
    if None in leaves:
        return count, False
    # Packing a leaf would also copy the pages of its long values, which may be a hundred.
    heavy = [at for at, leaf in enumerate(leaves) if leaf is not None and _has_overflow(leaf)]
    if heavy and heavy[0] < _RUN_LEAVES_MIN:
        return heavy[-1] + 1, False
    count = heavy[0] if heavy else count
    return count, count >= _RUN_LEAVES_MIN and _fill(leaves[:count]) < LOOSE_SHARE


def _fill(leaves: list[TreePage | None]) -> float:
    """Return the mean share of some leaves that is in use. One that was not read counts as full."""
    free = [leaf.free_bytes / len(leaf.data) for leaf in leaves if leaf is not None]
    return 1 - sum(free) / len(leaves)


def _has_overflow(leaf: TreePage) -> bool:
    return IN_OVERFLOW in [NODE.unpack_from(leaf.data, offset)[1] for offset in leaf.offsets]
