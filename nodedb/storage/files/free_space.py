"""Accounts for the engine's free space, and for the reserve that it keeps for deleting.

Deleting needs space before it frees any: pages are copied before they are changed, and replaced
versions are kept for a while. So a part of the disk is kept for it (``reserve_bytes``), and
statements that add something are refused when that would be touched.

Three things count as free space: free disk, pages of the file that are free, and blocks allocated
behind its last page, the *tail*. On a disk that gets full the reserve is really allocated, as the
tail, where no other program can take it; the log borrows of it when it has to grow. Once there is
plenty of free disk again, all but a megabyte of the tail is given back.
"""

from collections.abc import Callable
from typing import Final, NamedTuple

from nodedb.runtime.errors import MapFull, StorageFull
from nodedb.storage.files.data_file import DataFile
from nodedb.storage.files.log_file import RealLogDirectory, free_bytes

TAIL_BYTES_MAX: Final = 256 * 1024 * 1024
"""A larger reserve is only counted, not allocated."""
SCARCE_FACTOR: Final = 4
"""A disk with less than so many tails left is getting full."""
_AMPLE_TAIL_BYTES_MAX: Final = 1024 * 1024
"""Kept on any disk, for the commit under way when another program fills it between two looks."""
_SMALL_COMMIT_PAGES: Final = 8
_FLOOR_DIVISOR: Final = 8
_LAST_DIVISOR: Final = 32
"""Of the reserve these parts are left to small entries alone, and to none."""
_COPY_SLACK_BYTES: Final = 8 * 1024 * 1024
_KEPT_DIVISOR: Final = 4
"""Of the tail this part is never lent, nor counted against free pages."""


class FreeSpace(NamedTuple):
    """Where a store stands.

    ``file_bytes``: up to the engine's last page; ``free_bytes``: of free pages among them, if that
    was counted; ``disk_free_bytes``: of the file system; ``reusable_bytes``: free pages inside the
    engine's file, and its tail; ``left_bytes``: what may be written until statements are refused,
    negative when they are; ``is_scarce``: the reserve is allocated, and freeing has become urgent.
    """

    file_bytes: int
    free_bytes: int
    disk_free_bytes: int
    reusable_bytes: int
    left_bytes: int
    is_scarce: bool


class SpaceAccount:
    """The account. The engine says how far its pages reach, and how many of them are in use."""

    def __init__(
        self,
        path: str,
        file: DataFile,
        count_used: Callable[[], int],
        *,
        map_bytes: int,
        reserve_bytes: int,
        page_bytes: int,
    ) -> None:
        """``count_used`` counts the pages in use, as of the last commit."""
        self._path = path
        self._file = file
        self._count_used = count_used
        self._map_bytes = map_bytes
        self._reserve_bytes = reserve_bytes
        self._tail_bytes = min(reserve_bytes, TAIL_BYTES_MAX)
        self._scarce_bytes = max(self._tail_bytes * SCARCE_FACTOR, 2 * reserve_bytes)
        self._page_bytes = page_bytes
        self._transaction_id = 0
        self._end = 0
        self._free = self._free_before = 0
        """Bytes of free pages, as of the last two commits; 0 while nobody has to know."""
        self._pinned_end = 0
        """Where the file ended when the oldest snapshot was opened, 0 without one."""
        self._has_holes = True
        self._lent_bytes = 0
        self._is_copied = False
        self.is_scarce = False

    def on_commit(self, last_page: int, transaction_id: int) -> None:
        """Take the newest commit's figures, before anything is written behind it."""
        self._end = (last_page + 1) * self._page_bytes
        if not self._pinned_end:
            if transaction_id != self._transaction_id:
                self._transaction_id = transaction_id
                self._free_before = self._free
            self._count_free()
        elif self._end > self._pinned_end:
            # The file grows only when no page is left that was free before the snapshot.
            self._free = self._free_before = 0
        self._keep_tail()

    def on_snapshots(self, count: int) -> None:
        """Note that a snapshot was opened or closed: what is freed under one cannot be used."""
        if not count:
            self._pinned_end = 0
            self._count_free()
        elif not self._pinned_end:
            self._pinned_end = self._end
            # Nor can what the last commit has freed.
            self._free = min(self._free, self._free_before)

    @property
    def is_tight(self) -> bool:
        """Whether free pages count, because the disk or the engine's size may soon be reached."""
        return self.is_scarce or self._end > self._map_bytes // 2

    def _count_free(self) -> None:
        self._free = 0
        if self.is_tight:
            self._free = max(self._end - self._count_used() * self._page_bytes, 0)

    def look(self) -> FreeSpace:
        """Return where the store stands, with the disk as it is now."""
        disk_free = free_bytes(self._path)
        reusable = self._reusable()
        left = min(
            disk_free + reusable - self._reserve_bytes, self._map_bytes - self._end + self._free
        )
        return FreeSpace(self._end, self._free, disk_free, reusable, left, self.is_scarce)

    def tail_bytes(self) -> int:
        """Return how much of the reserve is allocated."""
        return max(self._file.size() - self._end, 0)

    def claim(self) -> FreeSpace:
        """Allocate what is missing of the tail, and return where the store stands.

        Between commits too: nothing is cut.
        """
        self._keep_tail(may_cut=False)
        return self.look()

    def _reusable(self) -> int:
        """Return what can be written without another block of the disk."""
        return max(self._file.allocated_bytes() - self._end + self._free, 0)

    def ensure(self, byte_count: int) -> int:
        """Raise MapFull or StorageFull when that much more data would touch a reserve.

        Return how much fits besides, at least.
        """
        map_left = self._map_bytes - self._end + self._free - byte_count
        if map_left < 0:
            message = (
                f'the engine in "{self._path}" has reached its size of {self._map_bytes} bytes'
            )
            raise MapFull(message)
        left = free_bytes(self._path) - byte_count - self._reserve_bytes
        if left < 0:
            left += self._reusable()
        if left < 0:
            message = f'less than {self._reserve_bytes} bytes are free in "{self._path}"'
            raise StorageFull(message)
        return min(left, map_left)

    def can_take(self, byte_count: int) -> bool:
        """Tell whether the pages that an entry takes surely fit, reserve included."""
        if not self.is_scarce:
            return True
        kept = self._tail_bytes // (
            _FLOOR_DIVISOR if byte_count > self._page_bytes else _LAST_DIVISOR
        )
        return self._usable() - byte_count > kept

    def can_commit(self) -> bool:
        """Tell whether a commit of one key surely fits, and may let freed pages be used again."""
        return not self._pinned_end and self._usable() >= _SMALL_COMMIT_PAGES * self._page_bytes

    def _usable(self) -> int:
        # What the last commit has freed cannot be written over before the next but one.
        aging = max(self._free - self._free_before, 0)
        return free_bytes(self._path) + self._reusable() - aging

    def begin_copy(self, used_pages: int) -> bool:
        """Tell whether the disk has space for a copy of the pages in use, and some more.

        Right after a commit. Where free pages do for the reserve, the copy gets the tail's space,
        until ``end_copy`` or ``move``.
        """
        wanted = used_pages * self._page_bytes * 9 // 8 + _COPY_SLACK_BYTES
        if self._free > 2 * self._tail_bytes:
            self._file.cut(self._end)
            self._is_copied = True
        if free_bytes(self._path) > wanted:
            return True
        self.end_copy()
        return False

    def end_copy(self) -> None:
        """Keep a tail again."""
        self._is_copied = False

    def move(self, file: DataFile) -> None:
        """Go on with another file, under which there is no snapshot."""
        self._file = file
        self._has_holes = True
        self._pinned_end = 0
        self.end_copy()

    def lend(self, byte_count: int) -> bool:
        """Give that much of the tail back at the next commit, if it is long enough."""
        tail = self._file.size() - self._end
        if tail - byte_count < self._tail_bytes // _KEPT_DIVISOR:
            return False
        self._lent_bytes = byte_count
        return True

    def _keep_tail(self, *, may_cut: bool = True) -> None:
        """Allocate the tail on a disk that gets full, give it back when there is plenty."""
        if not self._tail_bytes or self._is_copied:
            return
        end, size = self._end, self._file.size()
        tail = max(size - end, 0)
        if self._lent_bytes and may_cut:
            self._file.cut(max(size - self._lent_bytes, end))
            self._lent_bytes = 0
            return
        disk_free = free_bytes(self._path)
        # Twice as much to get out of it as to get into it.
        factor = 2 if self.is_scarce else 1
        self.is_scarce = disk_free + tail < self._scarce_bytes * factor
        if not self.is_scarce:
            self._has_holes = True
            least = min(self._tail_bytes // _KEPT_DIVISOR, _AMPLE_TAIL_BYTES_MAX)
            if tail > least and may_cut:
                self._file.cut(end + least)
            elif tail < least // 2:
                self._file.allocate(end + tail, end + least)
            return
        if self._has_holes:
            self._has_holes = not self._file.allocate(0, end)
        # Free pages do as well, but for the few things that need several in a row.
        kept = self._tail_bytes // _KEPT_DIVISOR
        wanted = max(self._tail_bytes - self._free, kept)
        if tail > wanted + kept:
            if may_cut:
                self._file.cut(end + wanted)
        elif tail < wanted - kept // 2 and disk_free:
            self._file.allocate(end + tail, end + min(wanted, tail + disk_free))


class DirectoryBeside(RealLogDirectory):
    """A directory on the engine's disk whose owner keeps to the reserve, too.

    The part of it that is allocated as the tail counts as free here, or it would be kept twice.
    """

    __slots__ = ("_tail_bytes",)

    def __init__(self, path: str, tail_bytes: Callable[[], int]) -> None:
        super().__init__(path)
        self._tail_bytes = tail_bytes

    def free_bytes(self) -> int:
        """Return what is free, with the tail."""
        return super().free_bytes() + self._tail_bytes()
