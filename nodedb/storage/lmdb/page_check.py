"""Checks the structure of LMDB's own pages, which have no checksums.

LMDB trusts its file. A wrong page number may lead it to an old copy of a page, whose values have
good checksums, and a wrong free list makes it overwrite pages that are in use. This module reads
the file without LMDB, so nothing in it can crash the process. It requires that every page belongs
to exactly one tree or to the free list, that keys are in order, and that the counts agree.

The *quick* check reads no leaf of a space, and so about a hundredth of the file. The *thorough* one
reads all pages but those of long values. ``check_lists`` reads no page of a space. A *seal* holds
the checksums of the pages that the next commit builds on.
"""

from __future__ import annotations

import contextlib
import os
import struct
from collections import deque
from dataclasses import dataclass
from operator import lt
from typing import TYPE_CHECKING, Final, NamedTuple

from zlib_ng.zlib_ng import crc32

from nodedb.runtime.errors import StoreCorrupted
from nodedb.storage.checksums import is_key_intact
from nodedb.storage.files.data_file import FILE_NAME, settled_meta
from nodedb.storage.files.log_file import RealLogFile
from nodedb.storage.lmdb.databases import CHECKED
from nodedb.storage.page_layout import (
    BRANCH,
    DEPTH_MAX,
    IN_OVERFLOW,
    LEAF,
    NO_PAGE,
    NODE,
    PAGE,
    TREE,
    Tree,
)

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from nodedb.storage.files.log_file import LogFile

_OVERFLOW_PAGE: Final = struct.Struct("<Q2xHI")
"""Number, kind, length in pages."""
_META: Final = struct.Struct(f"<10xH4xII16x{TREE.size}s{TREE.size}sQQ")
"""Kind, magic, version, the free list's tree, the main tree, last page, number of the commit."""
_WORD: Final = struct.Struct("<Q")
_OVERFLOW: Final = 4
_META_IDENTITY: Final = 8, 0xBEEFC0DE, 1
_IS_TREE: Final = 2
_INTEGER_KEYS: Final = 8
_UNWRITTEN_PAGES_MAX: Final = 1 << 26
"""Free pages may lie behind the file's end, but no sound file lacks so many."""
SEALED_BYTES_MAX: Final = 256 * 1024
"""A seal covers so much of a tree. Of the free list that is the oldest part, which LMDB uses first:
up to 32,000 pages."""


class _Node(NamedTuple):
    """A key of a page; ``size`` is that of its value, which begins at ``start``."""

    key: bytes
    size: int
    flags: int
    start: int

    @property
    def child(self) -> int:
        """The page that a node of a branch leads to."""
        return self.size | self.flags << 32


@dataclass(slots=True)
class _Walk:
    """One tree, and what has been found of it. Its values are read if ``records`` is a list."""

    tree: Tree
    reads_leaves: bool
    records: list[tuple[bytes, bytes]] | None = None
    has_checksums: bool = False
    branch_count: int = 0
    leaf_count: int = 0
    overflow_count: int = 0
    entry_count: int = 0


def check_pages(directory: str, *, is_thorough: bool) -> Iterator[Sequence[int]]:
    """Check an engine's newest commit, one page a step. Raises StoreCorrupted, OSError.

    Each step yields the pages that its own leads to and that will be read, for the caller to fetch.
    For an open engine, take the first step right after ``read_snapshot``, and keep that snapshot
    open until the last.
    """
    with contextlib.closing(_open(directory)) as file:
        if file.size():
            yield from _PageCheck(file, directory).run(is_thorough=is_thorough)


def check_lists(directory: str) -> None:
    """Check only the meta pages, the free list and the list of databases. Raises the same."""
    with contextlib.closing(_open(directory)) as file:
        if file.size():
            deque(_PageCheck(file, directory).walk_lists([]), maxlen=0)


def _open(directory: str) -> RealLogFile:
    descriptor = os.open(os.path.join(directory, FILE_NAME), os.O_RDONLY | os.O_CLOEXEC)
    return RealLogFile(FILE_NAME, descriptor)


class Seal:
    """The checksums of a commit's meta page, free list and main tree, as they were written.

    LMDB reads these pages again for the next commit. If a bit of them has flipped meanwhile, that
    commit may overwrite pages that are in use, and must not be made. Every commit pays for a seal,
    so its cost must grow neither with the file nor with the free list.
    """

    def __init__(self, file: LogFile, directory: str, page_bytes: int, commit: int) -> None:
        """Read the pages of the commit that was just made. Raises StoreCorrupted, OSError."""
        self._file = file
        self._directory = directory
        check = _PageCheck(file, directory)
        self._checksums = check.seal(page_bytes, commit)

    def verify(self) -> None:
        """Raise StoreCorrupted if the pages have changed."""
        for offset, length, checksum in self._checksums:
            if crc32(self._file.read(offset, length)) != checksum:
                raise _damage(self._directory, f"the page at byte {offset} has changed by itself")


def _damage(directory: str, trouble: str) -> StoreCorrupted:
    return StoreCorrupted(f'the data file in "{directory}" is damaged: {trouble}')


def _are_in_order(keys: list[bytes], low: bytes, high: bytes | None) -> bool:
    return low <= keys[0] and (high is None or keys[-1] < high) and all(map(lt, keys, keys[1:]))


class _PageCheck:
    """One pass over a file."""

    def __init__(self, file: LogFile, directory: str) -> None:
        self._file = file
        self._directory = directory
        self._page_bytes = 0
        self._page_count = 0
        self._is_claimed = bytearray()
        self._unread_count = 0
        """Pages of long values that only their tree's record tells of."""
        self._checksums: list[tuple[int, int, int]] | None = None
        """For a seal, the offset, length and checksum of the bytes in use."""

    def seal(self, page_bytes: int, commit: int) -> list[tuple[int, int, int]]:
        """Walk the free list and the main tree of a commit, and return what was read."""
        self._page_bytes, self._checksums = page_bytes, []
        meta_page = self._read(commit % 2, _META.size)
        self._note(commit % 2, meta_page)
        for tree in self._trees_of(meta_page):
            if self._has_pages(tree):
                self._seal_subtree(tree.root, tree.depth, SEALED_BYTES_MAX)
        return self._checksums

    def _seal_subtree(self, number: int, depth: int, byte_count: int) -> int:
        """Add the first ``byte_count`` bytes of a subtree to the seal, and return the rest."""
        page = self._read(number, self._page_bytes)
        byte_count -= len(page)
        for node in self._nodes(number, page, LEAF if depth == 1 else BRANCH):
            if byte_count <= 0:
                break
            if depth > 1:
                byte_count = self._seal_subtree(node.child, depth - 1, byte_count)
            elif node.flags == IN_OVERFLOW:
                (first,) = _WORD.unpack_from(page, node.start)
                data = self._read(first, min(PAGE.size + node.size, byte_count))
                self._note(first, data)
                byte_count -= len(data)
        return byte_count

    def run(self, *, is_thorough: bool) -> Iterator[Sequence[int]]:
        """Walk the free list, the main tree and the trees that it names."""
        spaces: list[tuple[bytes, Tree]] = []
        yield from self.walk_lists(spaces)
        for name, tree in spaces:
            has_checksums = name.startswith(CHECKED.encode())
            yield from self._walk(_Walk(tree, is_thorough, has_checksums=has_checksums))
        lost = self._is_claimed.count(0) - self._unread_count
        self._require(not lost, f"the count of its pages is off by {lost}")

    def walk_lists(self, spaces: list[tuple[bytes, Tree]]) -> Iterator[Sequence[int]]:
        """Walk the free list and the main tree, and add the trees that it names to ``spaces``."""
        free_tree, main_tree = self._read_meta()
        self._is_claimed = bytearray(self._page_count)
        self._is_claimed[:2] = b"\1\1"
        free: list[tuple[bytes, bytes]] = []
        named: list[tuple[bytes, bytes]] = []
        yield from self._walk(_Walk(free_tree, reads_leaves=True, records=free))
        yield from self._walk(_Walk(main_tree, reads_leaves=True, records=named))
        for _, value in free:
            self._claim_free(value)
            yield ()
        for name, value in named:
            self._require(len(value) == TREE.size, f"the record of {name!r} has a wrong size")
            tree = Tree(*TREE.unpack(value))
            self._require(tree[:2] == (0, 0), f"the record of {name!r} has wrong flags")
            spaces.append((name, tree))

    def _read_meta(self) -> tuple[Tree, Tree]:
        pages = settled_meta(self._file)
        self._require(len(pages) > 2 * _META.size, "it has no meta pages")
        page_bytes = self._page_bytes = len(pages) // 2
        metas = _META.unpack_from(pages), _META.unpack_from(pages, page_bytes)
        for meta in metas:
            is_meta = meta[:3] == _META_IDENTITY and TREE.unpack(meta[3])[0] == page_bytes
            self._require(is_meta, "a meta page is damaged")
        return self._trees_of(pages[max(metas[0][-1], metas[1][-1]) % 2 * page_bytes :])

    def _trees_of(self, meta_page: bytes) -> tuple[Tree, Tree]:
        *_, free, main, last_page, _ = _META.unpack_from(meta_page)
        trees = Tree(*TREE.unpack(free)), Tree(*TREE.unpack(main))
        last_max = self._file.size() // self._page_bytes + _UNWRITTEN_PAGES_MAX
        is_sound = trees[0].flags == _INTEGER_KEYS and trees[1][:2] == (0, 0)
        self._require(is_sound and 0 < last_page < last_max, "a meta page is damaged")
        self._page_count = last_page + 1
        return trees

    # Trees

    def _has_pages(self, tree: Tree) -> bool:
        is_empty = tree.root == NO_PAGE
        self._require(is_empty != (0 < tree.depth <= DEPTH_MAX), "a tree has a wrong depth")
        return not is_empty

    def _walk(self, walk: _Walk) -> Iterator[Sequence[int]]:
        tree = walk.tree
        if self._has_pages(tree):
            yield from self._descend(walk, tree.root, tree.depth, b"", None)
        if not walk.reads_leaves:
            walk.overflow_count, walk.entry_count = tree.overflow_count, tree.entry_count
            self._unread_count += tree.overflow_count
        found = walk.branch_count, walk.leaf_count, walk.overflow_count, walk.entry_count
        self._require(found == tree[3:7], f"the tree at page {tree.root} has wrong counts")

    def _descend(
        self, walk: _Walk, number: int, depth: int, low: bytes, high: bytes | None
    ) -> Iterator[Sequence[int]]:
        """Check the subtree at a page, whose keys must lie in [low, high)."""
        self._claim(number)
        is_leaf = depth == 1
        walk.leaf_count += is_leaf
        walk.branch_count += not is_leaf
        if is_leaf and not walk.reads_leaves:
            return
        page = self._read(number, self._page_bytes)
        nodes = self._nodes(number, page, LEAF if is_leaf else BRANCH)
        step = -1 if walk.tree.flags == _INTEGER_KEYS else 1  # These are little-endian.
        keys = [node.key[::step] for node in nodes]
        if not is_leaf:
            keys[0] = low  # LMDB ignores the first key of a branch.
        is_ordered = _are_in_order(keys, low, high)
        if not is_ordered and is_leaf and walk.has_checksums:
            # A read that meets a damaged key restores it or fails, so the file can still be used.
            intact = [node.key for node in nodes if self._is_key_intact(page, node)]
            is_ordered = not intact or _are_in_order(intact, low, high)
        self._require(is_ordered, f"page {number} has keys out of order")
        if is_leaf:
            below = [_WORD.unpack_from(page, n.start)[0] for n in nodes if n.flags == IN_OVERFLOW]
        else:
            below = [node.child for node in nodes] if depth > 2 or walk.reads_leaves else []
        yield [each for each in below if each < self._page_count]
        if is_leaf:
            self._take_values(walk, page, nodes)
            return
        for node, start, end in zip(nodes, keys, [*keys[1:], high], strict=True):
            yield from self._descend(walk, node.child, depth - 1, start, end)

    def _is_key_intact(self, page: bytes, node: _Node) -> bool:
        entry = page[node.start :]
        if node.flags == IN_OVERFLOW:
            entry = self._read(_WORD.unpack_from(entry)[0], self._page_bytes)[PAGE.size :]
        return is_key_intact(node.key, entry)

    def _nodes(self, number: int, page: bytes, kind: int) -> list[_Node]:
        """Return a page's nodes in key order. They must fill its end without gap or overlap."""
        trouble = f"page {number} is damaged"
        *identity, lower, upper = PAGE.unpack_from(page)
        self._require(identity == [number, kind], trouble)
        self._require(PAGE.size < lower <= upper < len(page) and not lower % 2, trouble)
        offsets = struct.unpack_from(f"<{(lower - PAGE.size) // 2}H", page, PAGE.size)
        self._require(max(offsets) + NODE.size <= len(page), trouble)
        nodes, ends = [], []
        for offset in offsets:
            size, flags, key_bytes = NODE.unpack_from(page, offset)
            start = end = offset + NODE.size + key_bytes
            if kind == LEAF:
                end += _WORD.size if flags == IN_OVERFLOW else size
            nodes.append(_Node(page[offset + NODE.size : start], size, flags, start))
            ends.append(end + end % 2)
        self._require([*sorted(offsets), len(page)] == [upper, *sorted(ends)], trouble)
        self._note(number, page, end=lower)
        self._note(number, page, start=upper)
        return nodes

    def _take_values(self, walk: _Walk, page: bytes, nodes: list[_Node]) -> None:
        walk.entry_count += len(nodes)
        is_main = walk.records is not None and not walk.tree.flags
        plain = _IS_TREE if is_main else 0
        for key, size, flags, start in nodes:
            if flags != plain:
                self._require(flags == IN_OVERFLOW, f"key {key[:32].hex()} has wrong flags")
                (first,) = _WORD.unpack_from(page, start)
                walk.overflow_count += self._claim_overflow(first, size)
                if walk.records is not None:
                    data = self._read(first, PAGE.size + size)
                    walk.records.append((key, data[PAGE.size :]))
            elif walk.records is not None:
                walk.records.append((key, page[start : start + size]))

    # Pages

    def _claim_overflow(self, first: int, size: int) -> int:
        """Claim the pages of a long value, and return how many there are."""
        self._claim(first)
        number, kind, count = _OVERFLOW_PAGE.unpack(self._read(first, _OVERFLOW_PAGE.size))
        fits = PAGE.size + size <= count * self._page_bytes
        self._require((number, kind) == (first, _OVERFLOW) and fits, f"page {first} is damaged")
        for following in range(first + 1, first + count):
            self._claim(following)
        return int(count)

    def _claim_free(self, value: bytes) -> None:
        """Claim the pages in a record of the free list: a count, and numbers that descend."""
        words = struct.unpack_from(f"<{len(value) // _WORD.size}Q", value)
        self._require(bool(words) and words[0] < len(words), "its free list is damaged")
        numbers = words[1 : words[0] + 1]
        self._require(all(map(lt, numbers[1:], numbers)), "its free list is out of order")
        for number in numbers:
            self._claim(number)

    def _claim(self, number: int) -> None:
        if number >= len(self._is_claimed) or self._is_claimed[number]:
            raise _damage(self._directory, f"page {number} is used twice, or lies behind the last")
        self._is_claimed[number] = 1

    def _read(self, number: int, byte_count: int) -> bytes:
        self._require(number < max(self._page_count, 2), f"page {number} lies behind the last")
        data = self._file.read(number * self._page_bytes, byte_count)
        if len(data) < byte_count:
            needed = self._page_count * self._page_bytes
            raise _damage(self._directory, f"it has {self._file.size()} bytes of {needed}")
        return data

    def _note(self, number: int, data: bytes, start: int = 0, end: int | None = None) -> None:
        """Add a part of a page to the seal, if one is being made."""
        if self._checksums is not None:
            part = data[start:end]
            self._checksums.append((number * self._page_bytes + start, len(part), crc32(part)))

    def _require(self, is_true: bool, trouble: str) -> None:  # noqa: FBT001  as an assertion
        if not is_true:
            raise _damage(self._directory, trouble)
